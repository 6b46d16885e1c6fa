//! Fills the page of a search from verified windows, and hands out its results in batches.

use std::collections::VecDeque;
use std::mem;
use std::time::{Duration, Instant};

use aeterna_query::tree::ResultType;

use super::cursor::Cursor;
use crate::search::candidates::context::Report;
use crate::search::candidates::order::Order;
use crate::search::candidates::segment::SegmentCandidates;
use crate::search::gaps::files_left_out::{content_elsewhere, unsearched};
use crate::search::gaps::gap::Gap;
use crate::search::gaps::left_out::{outdated_symbols, reasons, refuse_incomplete};
use crate::search::rank::collect::Collector;
use crate::search::results::deliver::{Pending, written_repositories};
use crate::search::results::event::{Ranked, SearchEvent};
use crate::search::results::finding::Finding;
use crate::search::results::repositories::{count_repositories, unknown_attributes};
use crate::search::results::response::{Count, Explain, Progress, SearchFailure, SearchOutcome};
use crate::search::running::shared::Running;
use crate::search::running::turns::Turn;
use crate::search::submodules::SubmoduleReport;
use crate::search::verify::windows::{Page, Windows};
use crate::sort::SharedSort;

/// Maximum number of results to look for after a pause.
const MOST_AGAIN: usize = 1 << 16;
/// Minimum time between two reports of progress. After each one, the search has to wait for its turn again.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(50);
/// Replaces [`PROGRESS_INTERVAL`] while other searches wait, since each report then costs a wait for all of them.
const BUSY_PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) struct Pager {
    report: Report,
    collector: Collector,
    windows: Windows,
    phase: Phase,
    page: Page,
    /// Number of results wanted on `page`.
    wanted: usize,
    /// Number of results on all pages so far.
    returned: usize,
    events: VecDeque<SearchEvent>,
    /// The results, if they are not serialized.
    matches: Vec<Finding>,
    /// Number of repositories found, for `type:repository`.
    repositories: Option<Count>,
}

enum Phase {
    Verifying,
    /// The results are repositories, and the caller has received those that are indexed in parts.
    Listing,
    Writing(Pending),
    Done,
}

impl Pager {
    pub(crate) fn new(
        running: Running,
        order: Order,
        report: Report,
    ) -> Result<Self, SearchFailure> {
        let Running { mode, request, .. } = running;
        let windows = Windows::new(running, order, &report.cursor)?;
        // An exhaustive search has only one window, so it cannot report progress in between.
        let start = mode.exhaustive.then(|| SearchEvent::Progress(windows.progress()));
        let mut collector = Collector::new(running);
        if mode.lists_repositories {
            collector.count_by_repository(running);
        }
        Ok(Self {
            report,
            collector,
            windows,
            phase: Phase::Verifying,
            page: Page::default(),
            wanted: request.first.map_or(mode.page, |first| first.clamp(1, mode.page.max(1))),
            returned: 0,
            events: start.into_iter().collect(),
            matches: Vec::new(),
            repositories: None,
        })
    }

    /// Returns the next event, or `None` at the end of the page. If `turn` is `None` and there is work, this waits for
    /// a turn.
    pub(crate) fn next<'a>(
        &mut self,
        running: Running<'a>,
        mut turn: Option<Turn<'a>>,
    ) -> Result<Option<SearchEvent>, SearchFailure> {
        let mut take_turn = || _ = turn.get_or_insert_with(|| running.workers.turn());
        while self.events.is_empty() {
            match &self.phase {
                Phase::Verifying => {
                    take_turn();
                    self.verify(running)?;
                }
                Phase::Listing => {
                    take_turn();
                    self.list_repositories(running, false);
                }
                Phase::Writing(pending) if !pending.is_empty() && running.budget.go_on() => {
                    take_turn();
                    self.make_results(running)?;
                }
                Phase::Writing(_) => {
                    self.phase = Phase::Done;
                    self.report.steps.end("collect");
                    refuse_incomplete(running, &self.report.skipped)?;
                }
                Phase::Done => break,
            }
            running.check_reads()?;
        }
        Ok(self.events.pop_front())
    }

    /// Verifies windows until progress is due, or until the page is full and its first results are made.
    fn verify(&mut self, running: Running) -> Result<(), SearchFailure> {
        let started = Instant::now();
        // All repositories were found for the first page.
        let mut is_full = running.mode.repositories && self.returned > 0;
        let interval =
            || if running.workers.are_busy() { BUSY_PROGRESS_INTERVAL } else { PROGRESS_INTERVAL };
        while !is_full && started.elapsed() < interval() {
            let Self { windows, page, wanted, collector, .. } = self;
            is_full = windows.fill(running, page, *wanted, collector)?;
        }
        let progress = self.windows.progress();
        self.events.push_back(SearchEvent::Progress(progress));
        if !is_full {
            return Ok(());
        }
        if progress.verified == progress.candidates
            && running.budget.stopped().is_none()
            && let Err(error) = self.collector.count_few(running)
        {
            tracing::debug!(%error, "results are returned without facets");
        }
        self.report.steps.end("verify");
        refuse_incomplete(running, &self.report.skipped)?;
        running.budget.allow_results();
        if running.mode.repositories {
            self.list_repositories(running, self.returned == 0);
            return Ok(());
        }
        let documents = mem::take(&mut self.page.results);
        self.returned += documents.len();
        self.phase = Phase::Writing(Pending::new(documents, mem::take(&mut self.page.places)));
        self.make_results(running)
    }

    /// Makes the next batch of results, or all of them if they are not serialized.
    fn make_results(&mut self, running: Running) -> Result<(), SearchFailure> {
        let Phase::Writing(pending) = &mut self.phase else { return Ok(()) };
        match running.serializer {
            Some(serializer) => {
                self.events.extend(results(pending.write_batch(running, serializer)?))
            }
            None => self.matches = pending.make_all(running)?,
        }
        Ok(())
    }

    /// Makes a page of repositories. With `parts_first`, those that are indexed in parts are an event of their own, and
    /// the page follows it.
    fn list_repositories(&mut self, running: Running, parts_first: bool) {
        let all = self.collector.repository_results(running).into_iter();
        // Like the parts of a repository, the submodules of a parent may be on several nodes.
        let is_parent = |id| running.mounts.iter().any(|mount| mount.parent.info.id == id);
        let (parts, mut found): (Vec<_>, Vec<_>) = all.partition(|(_, result)| {
            result.repository.part.is_some() || is_parent(result.repository.id)
        });
        if let Some(serializer) = running.serializer
            && parts_first
            && !parts.is_empty()
        {
            let parts = written_repositories(serializer, parts, 0);
            self.events.push_back(SearchEvent::InParts(parts));
            self.phase = Phase::Listing;
            return;
        }
        let is_type = running.query.options.result_type == ResultType::Repository;
        if is_type || running.mode.count.is_some() {
            self.repositories = Some(count_repositories(&found, &parts, running));
        }
        if !running.request.is_merged {
            found.extend(parts);
            found.order_by(|(a, _), (b, _)| a.cmp(b));
        }
        let before = usize::try_from(self.report.cursor.within).unwrap_or(usize::MAX);
        let start = before.saturating_add(self.returned).min(found.len());
        let end = start.saturating_add(self.wanted).min(found.len());
        self.page.next = (end < found.len()).then_some((0, end as u64));
        self.returned += end - start;
        let found = found.drain(start..end).collect();
        match running.serializer {
            Some(serializer) => {
                self.events.extend(results(written_repositories(serializer, found, start)));
            }
            None => self.matches = found.into_iter().map(|(_, result)| result).collect(),
        }
        self.phase = Phase::Writing(Pending::default());
    }

    /// Excludes time spent waiting for the caller from the deadline and from the step times.
    pub(crate) fn exclude(&mut self, running: Running, waited: Duration) {
        running.budget.extend(waited);
        self.report.steps.exclude(waited);
    }

    /// A caller that merges searches may exceed the page size, since it skips results that it has already.
    pub(crate) fn can_resume(&self, running: Running) -> bool {
        matches!(self.phase, Phase::Done)
            && running.request.first.is_some()
            && self.page.next.is_some()
            && running.budget.stopped().is_none()
    }

    pub(crate) fn resume(&mut self, running: Running) {
        running.budget.search_again();
        // Most callers need few further results, and hardly any needs all of them.
        self.wanted = self.returned.clamp(1, MOST_AGAIN);
        // In file order, the caller skips no results, so it never needs more than a page.
        if running.mode.file_order.is_some() && self.returned < running.mode.page {
            self.wanted = self.wanted.min(running.mode.page - self.returned);
        }
        (self.page, self.phase) = (Page::default(), Phase::Verifying);
    }

    pub(crate) fn response(&mut self, running: Running) -> SearchOutcome {
        let Running { query, request, segments, budget, shortlist, .. } = running;
        let Report { cursor, skipped, caveats, gitlinks, plan, steps } = &self.report;
        let skipped: Vec<Gap> = skipped.iter().cloned().chain(reasons(running)).collect();
        let Progress { verified, candidates } = self.windows.progress();
        let stopped = budget.stopped().is_some();
        let is_cut = shortlist.is_some_and(|shortlist| shortlist.is_cut);
        let lacks_only_absent = verified == candidates
            && !stopped
            && !is_cut
            && skipped.iter().all(|gap| !gap.hides_documents() || gap.is_absence());
        let all_verified = lacks_only_absent && !skipped.iter().any(Gap::hides_documents);
        let at = |(window, within)| Cursor { window, within, ..cursor.clone() }.encode();
        let explain = request.explain.then(|| Explain {
            tree: query.tree.clone(),
            plan: plan.clone(),
            segments: segments.iter().filter(|segment| segment.is_searched()).count(),
            candidates,
            verified,
            bytes_read: budget.bytes(),
            posting_bytes: segments.iter().map(SegmentCandidates::posting_bytes).sum::<u64>()
                + shortlist.map_or(0, |shortlist| shortlist.posting_bytes),
        });
        let after = running.mode.file_order.as_ref().and_then(|order| order.after.repository());
        let mut counts =
            self.collector.counts(all_verified && cursor.window == 0 && after.is_none());
        if let Some(Count { value, relation }) = self.repositories {
            counts.documents = Count { value, relation: relation.max(counts.documents.relation) };
        }
        let alerts = query.alerts.iter().cloned().chain(unknown_attributes(running));
        let alerts = alerts.chain(outdated_symbols(running));
        let mut facets =
            self.collector.has_facets.then(|| self.collector.facets(running, lacks_only_absent));
        let has_exact_repositories = facets.as_ref().is_some_and(|facets| facets.exact);
        facets.iter_mut().for_each(|facets| facets.exact &= all_verified);
        SearchOutcome {
            counts,
            facets,
            folders: self.collector.folders.clone(),
            unlisted_languages: self.collector.unlisted_languages(),
            is_estimate: self.collector.is_estimate,
            results: mem::take(&mut self.matches),
            complete: !stopped,
            skipped,
            alerts: alerts.collect(),
            caveats: Vec::new(),
            has_exact_repositories,
            content_elsewhere: content_elsewhere(segments),
            submodules: SubmoduleReport {
                listed: gitlinks.clone(),
                unsearched: unsearched(segments),
            },
            next: if stopped { None } else { self.page.next.map(at) },
            pinned: if stopped { String::new() } else { at((0, 0)) },
            explain,
            steps: steps.times.clone(),
            parts: running.parts(),
            elapsed: steps.started.elapsed(),
        }
        .with_gaps(caveats.iter().cloned())
    }
}

fn results(batch: Vec<Ranked>) -> Option<SearchEvent> {
    (!batch.is_empty()).then_some(SearchEvent::Results(batch))
}
