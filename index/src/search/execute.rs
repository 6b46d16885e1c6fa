//! Runs a search: finds the candidates of every segment, verifies windows of them in order, and returns a page.

use std::cell::Cell;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use rayon::{ThreadPool, ThreadPoolBuilder};

use super::budget::Budget;
use super::candidates::{SegmentCandidates, candidates};
use super::collect::{Collector, Page};
use super::compile::{Compiled, Expr, Linguist, compile_query};
use super::cursor::Cursor;
use super::definitions;
use super::deliver::{Delivery, written_repositories};
use super::key::RankKey;
use super::left_out::{outdated_symbols, reasons, refuse_incomplete};
use super::order::Order;
use super::output::Output;
use super::pace::Pace;
use super::past::add_commits;
use super::pin::{Pinned, not_open, pin};
use super::question::Shortlist;
use super::repositories::{count_repositories, unknown_attributes};
use super::response::{
    Count, Explain, Match, SearchError, SearchRequest, SearchResponse, SkipReason, Skipped,
    StepTime,
};
use super::running::Running;
use super::turns::Turns;
use super::unindexed;
use super::unit_cache::UnitCache;
use super::units::rarest_first;
use super::windows::{Windows, first_window, next_window, order_of};
use super::workers::Workers;
use crate::IndexError;
use crate::query::tree::{Count as Wanted, QueryOptions, ResultType, Select};
use crate::query::{About, ParseOptions, parse};
use crate::shard::past::PastRevisions;
use crate::shard::snapshot::Loaded;
use crate::shard::{Shard, Snapshot, shard_number};

/// Maximum number of results to look for after a pause.
const MOST_AGAIN: usize = 1 << 16;
/// Number of segments whose lists are read at once, to estimate how common a match is.
const SAMPLE: usize = 4;
/// Maximum number of damaged files that one search sets aside before it fails.
const DAMAGE_TRIES: u32 = 8;

/// Runs searches on the threads that request them, assisted by a thread pool.
pub(crate) struct Searcher {
    pool: ThreadPool,
    turns: Turns,
    pub(crate) past: PastRevisions,
}

/// Settings that follow from the query and the request.
pub(crate) struct Mode {
    /// Whether every candidate is verified before the first result is returned.
    pub(crate) exhaustive: bool,
    pub(crate) page: usize,
    /// Content of the first window, in bytes.
    pub(crate) first_window: u64,
    /// Maximum content of each later window, in bytes.
    pub(crate) next_window: u64,
    pub(crate) repositories: bool,
    pub(crate) symbols: bool,
}

/// Returns the number of results per page that a request asks for. For definitions, it counts the documents that
/// contain them.
///
/// # Errors
/// Returns an error if the query is invalid.
pub fn page_of(request: &SearchRequest) -> Result<usize, SearchError> {
    let query = parse(&request.query, &ParseOptions::new(&Linguist))?;
    Ok(page(&query.options, request))
}

fn page(options: &QueryOptions, request: &SearchRequest) -> usize {
    match options.count {
        Some(Wanted::Limit(count)) => count.min(request.limits.documents),
        Some(Wanted::All) => request.limits.documents,
        None => request.page_size,
    }
}

impl Mode {
    fn of(query: &Compiled, request: &SearchRequest, cursor: &Cursor) -> Self {
        let all = query.options.count == Some(Wanted::All);
        let repositories = query.options.result_type == ResultType::Repository
            || query.options.select == Some(Select::Repository);
        let symbols = query.wants_symbols();
        let exhaustive = all || request.facets || repositories || query.question.is_some();
        Self {
            exhaustive,
            page: page(&query.options, request),
            first_window: match query.history {
                // The order is known beforehand, so a larger window would not find better results.
                Some(_) => first_window(cursor.share.saturating_mul(4)),
                None => first_window(cursor.share),
            },
            next_window: next_window(cursor.share),
            repositories,
            symbols,
        }
    }
}

impl Searcher {
    pub(crate) fn new(threads: usize, past: PastRevisions) -> Result<Self, IndexError> {
        let pool = ThreadPoolBuilder::new()
            .num_threads(threads.max(1))
            .thread_name(|number| format!("search-{number}"))
            .build()
            .map_err(|error| {
                IndexError::io("cannot start threads for", "searches")(std::io::Error::other(error))
            })?;
        Ok(Self { pool, turns: Turns::new(threads), past })
    }

    /// Answers a request from the open `shards`; `count` is the total number of shards, open or not. With an output,
    /// the results go there.
    pub(crate) fn search(
        &self,
        shards: &[Arc<Shard>],
        count: u32,
        request: &SearchRequest,
        output: Option<&dyn Output>,
    ) -> Result<SearchResponse, SearchError> {
        let started = Instant::now();
        let sent = Cell::new(false);
        let mut tries = 0;
        loop {
            let error = match self.run(shards, count, request, output, &sent) {
                Err(SearchError::Index(error @ IndexError::Damaged { .. })) => error,
                answer => return answer,
            };
            // The shard sets the damaged file aside, and the next attempt searches the rest.
            shards.iter().for_each(|shard| shard.report(&error));
            tries += 1;
            if request.cursor.is_some() {
                return Err(SearchError::ExpiredCursor);
            }
            let late = started.elapsed() >= request.limits.deadline;
            if tries == DAMAGE_TRIES || late || sent.get() {
                return Err(error.into());
            }
        }
    }

    fn run(
        &self,
        shards: &[Arc<Shard>],
        count: u32,
        request: &SearchRequest,
        output: Option<&dyn Output>,
        sent: &Cell<bool>,
    ) -> Result<SearchResponse, SearchError> {
        let mut steps = Steps::start();
        let mut query = compile_query(&request.query)?;
        query.weights = request.weights;
        let budget = Budget::start(&request.limits, query.options.timeout, request.cancel.clone());
        self.past.evict();
        let mut pinned = pin(shards, count, request, &self.past)?;
        let without_commits = add_commits(&self.past, &query, request, &mut pinned)?;
        let Pinned { shards, snapshots, cursor, closed } = pinned;
        let mode = Mode::of(&query, request, &cursor);
        let beginning = || Cursor { window: 0, within: 0, ..cursor.clone() }.encode();
        let are_elsewhere = output.is_some_and(|output| output.pinned(&beginning(), &closed));
        steps.end("plan");

        let is_short = !closed.is_empty() && !are_elsewhere;
        let mut skipped = Vec::from_iter(is_short.then(|| not_open(&closed)));
        let is_searched = |id| {
            let number = shard_number(id, count);
            shards.iter().any(|shard| shard.number() == number)
        };
        let missed = unindexed::missed(&query, request, &snapshots, is_searched);
        skipped.extend(missed.skipped.into_iter().chain(without_commits));
        // This precedes sorting, since the order depends on text that the caller may not see.
        let plan = if request.explain { query.plan_text() } else { String::new() };
        let workers = Workers::new(&self.pool, &self.turns, request.caller);
        let (candidates, unit_cache) = (OnceLock::new(), UnitCache::default());
        let begun = workers.run(|| {
            let plans = query.atoms.iter_mut().map(|atom| &mut atom.plan);
            rarest_first(plans.chain(&mut query.wording.texts), &snapshots, &request.visible)?;
            let states = (&*shards, &*snapshots);
            let sharing = (&workers, &budget);
            let segments = all_candidates(&query, &mode, states, request, sharing, &mut skipped)?;
            query.alerts.extend(definitions::alert(&query, &segments));
            sort_by_cost(&mut query.expr, &segments);
            let (order, shortlist) = match &query.question {
                Some(question) => {
                    let shortlist = Shortlist::new(&query, question, &segments, &workers)?;
                    (Order::of(&segments, shortlist.candidates()), Some(shortlist))
                }
                None => (order_of(&query, &mode, &segments, &workers)?, None),
            };
            let (query, segments, shortlist) =
                candidates.get_or_init(|| (query, segments, shortlist));
            steps.end("candidates");

            let (mode, budget, snapshots, workers) = (&mode, &budget, &*snapshots, &workers);
            let (unit_cache, shortlist) = (&unit_cache, shortlist.as_ref());
            let running = Running {
                query,
                mode,
                request,
                snapshots,
                segments,
                budget,
                output,
                workers,
                unit_cache,
                shortlist,
            };
            let collector = Collector::new(running)?;
            let windows = Windows::new(running, order, &cursor)?;
            let mut pager = Pager {
                cursor: &cursor,
                collector,
                windows,
                skipped,
                archived: missed.archived,
                plan,
                steps,
                returned: 0,
                parts_elsewhere: false,
                repositories: None,
            };
            let most = request.first.map_or(mode.page, |first| first.clamp(1, mode.page.max(1)));
            let batch = pager.next(most)?;
            Ok::<_, SearchError>((pager, batch))
        });
        let (mut pager, mut batch) = begun?;
        loop {
            let ResultBatch { page, delivery } = batch;
            let results = delivery.finish(sent)?;
            pager.steps.end("collect");
            pager.refuse_incomplete()?;
            let output = output.filter(|_| pager.may_continue(&page));
            let response = pager.response(page, results);
            let Some(output) = output else { return Ok(response) };
            let paused = Instant::now();
            if output.pause(&response).is_break() {
                return Ok(response);
            }
            budget.search_again(paused.elapsed());
            pager.steps.resume();
            // Most callers need few further results, and hardly any needs all of them.
            let most = pager.returned.clamp(1, MOST_AGAIN);
            batch = workers.run(|| pager.next(most))?;
        }
    }
}

/// State of a search that returns its page in batches.
struct Pager<'a> {
    cursor: &'a Cursor,
    collector: Collector<'a>,
    windows: Windows<'a>,
    /// Reasons, known before verification, why results may be missing.
    skipped: Vec<Skipped>,
    archived: Vec<String>,
    /// The trigram expressions, if an explanation is requested.
    plan: String,
    steps: Steps,
    /// Number of results returned so far.
    returned: usize,
    /// Whether the output merges the repositories that are indexed in parts.
    parts_elsewhere: bool,
    /// Number of repositories found, for `type:repository`.
    repositories: Option<Count>,
}

/// One batch of results.
struct ResultBatch<'a> {
    page: Page,
    delivery: Delivery<'a>,
}

impl<'a> Pager<'a> {
    /// Finds the next results and makes the first of them. Call it within [`Workers::run`].
    fn next(&mut self, most: usize) -> Result<ResultBatch<'a>, SearchError> {
        let running = self.collector.running;
        let mut page = match running.mode.repositories && self.returned > 0 {
            // The first call has verified all candidates and found every repository.
            true => self.windows.so_far(),
            false => self.windows.page(most, &mut self.collector)?,
        };
        self.steps.end("verify");
        self.refuse_incomplete()?;
        running.budget.allow_results();
        let delivery = if running.mode.repositories {
            let first = usize::try_from(self.cursor.within).unwrap_or(usize::MAX);
            let first = first.saturating_add(self.returned);
            let all = self.repositories();
            let found = repositories_of_page(all, (first, most), &mut page);
            self.returned += found.len();
            Delivery::of_repositories(running, found, first)
        } else {
            let places = std::mem::take(&mut page.places);
            self.returned += page.results.len();
            Delivery::start(running, std::mem::take(&mut page.results), places)?
        };
        Ok(ResultBatch { page, delivery })
    }

    /// Returns every repository found, except for parts that the output merges.
    fn repositories(&mut self) -> Vec<(RankKey, Match)> {
        let is_part = |(_, found): &(RankKey, Match)| found.repository.part.is_some();
        let all = self.collector.repository_results();
        let (parts, mut others): (Vec<_>, Vec<_>) = all.into_iter().partition(is_part);
        if let Some(output) = self.collector.running.output
            && self.returned == 0
            && !parts.is_empty()
        {
            let parts = written_repositories(output, parts.clone(), 0);
            self.parts_elsewhere = output.in_parts(parts);
        }
        if self.collector.running.query.options.result_type == ResultType::Repository {
            self.repositories = Some(count_repositories(&others, &parts, self.parts_elsewhere));
        }
        if !self.parts_elsewhere {
            others.extend(parts);
            others.sort_by(|(a, _), (b, _)| a.cmp(b));
        }
        others
    }

    /// Returns whether the caller may request more results. A caller that merges searches may exceed the page size,
    /// since it skips results that it has already.
    fn may_continue(&self, page: &Page) -> bool {
        let Running { request, budget, .. } = self.collector.running;
        request.first.is_some() && page.next.is_some() && budget.stopped().is_none()
    }

    fn refuse_incomplete(&self) -> Result<(), SearchError> {
        refuse_incomplete(self.collector.running, &self.skipped)
    }

    /// Returns the answer so far; `results` are those that were not sent to an output.
    fn response(&self, page: Page, results: Vec<Match>) -> SearchResponse {
        let Self { cursor, collector, steps, .. } = self;
        let running = collector.running;
        let Running { query, request, segments, budget, shortlist, .. } = running;
        let skipped: Vec<Skipped> = self.skipped.iter().cloned().chain(reasons(running)).collect();
        let stopped = budget.stopped().is_some();
        let is_cut = shortlist.is_some_and(|shortlist| shortlist.is_cut);
        let all_looked_at = page.looked_at == page.of
            && !stopped
            && !is_cut
            && !skipped.iter().any(Skipped::hides_documents);
        let at = |(window, within)| Cursor { window, within, ..(*cursor).clone() }.encode();
        let next = page.next.filter(|_| !stopped).map(at);
        let pinned = if stopped { String::new() } else { at((0, 0)) };
        let explain = request.explain.then(|| Explain {
            tree: query.tree.clone(),
            plan: self.plan.clone(),
            segments: segments.iter().filter(|segment| segment.is_searched()).count(),
            candidates: page.of as u64,
            verified: page.looked_at as u64,
            bytes_read: budget.bytes(),
            posting_bytes: segments.iter().map(SegmentCandidates::posting_bytes).sum::<u64>()
                + shortlist.map_or(0, |shortlist| shortlist.posting_bytes),
        });
        let mut counts = collector.counts(all_looked_at && cursor.window == 0);
        if let Some(Count { value, relation }) = self.repositories {
            counts.documents = Count { value, relation: relation.max(counts.documents.relation) };
        }
        SearchResponse {
            counts,
            facets: request.facets.then(|| collector.facets(all_looked_at)),
            results,
            complete: !stopped && skipped.is_empty(),
            skipped,
            alerts: query
                .alerts
                .iter()
                .cloned()
                .chain(unknown_attributes(running))
                .chain(outdated_symbols(running))
                .chain(unindexed::archived_alert(&self.archived))
                .collect(),
            archived: self.archived.clone(),
            next,
            pinned,
            explain,
            steps: steps.times.clone(),
            parts: running.parts(),
            elapsed: steps.started.elapsed(),
        }
    }
}

struct Steps {
    started: Instant,
    last: Instant,
    times: Vec<StepTime>,
}

impl Steps {
    fn start() -> Self {
        let now = Instant::now();
        Self { started: now, last: now, times: Vec::new() }
    }

    fn end(&mut self, step: &'static str) {
        let now = Instant::now();
        let elapsed = now - self.last;
        match self.times.iter_mut().find(|time| time.step == step) {
            Some(time) => time.elapsed += elapsed,
            None => self.times.push(StepTime { step, elapsed }),
        }
        self.last = now;
    }

    /// Excludes the time since the last step, such as a pause.
    fn resume(&mut self) {
        self.last = Instant::now();
    }
}

fn all_candidates<'a>(
    query: &Compiled,
    mode: &Mode,
    (shards, snapshots): (&[Arc<Shard>], &'a [Arc<Snapshot>]),
    request: &SearchRequest,
    (workers, budget): (&Workers, &Budget),
    skipped: &mut Vec<Skipped>,
) -> Result<Vec<SegmentCandidates<'a>>, SearchError> {
    let parts: Vec<(usize, &Snapshot, &Loaded)> = snapshots
        .iter()
        .enumerate()
        .flat_map(|(shard, snapshot)| {
            snapshot.segments.iter().map(move |loaded| (shard, &**snapshot, loaded))
        })
        .collect();
    let wants_all = mode.exhaustive
        || query.about != About::Code
        || query.history.is_some()
        || query.atoms.iter().any(|atom| atom.symbol.is_some());
    let of_segment = |(): &mut (), (number, part): (usize, (usize, &'a Snapshot, &'a Loaded))| {
        let (shard, snapshot, loaded) = part;
        let found =
            candidates(query, snapshot, loaded, &request.visible, &Pace::new(budget, workers));
        let found = found.and_then(|found| {
            if wants_all || number < SAMPLE {
                found.read_lists(query)?;
            }
            Ok(found)
        });
        (shard, found)
    };
    let found = workers.map(parts.into_iter().enumerate().collect(), 1, || (), of_segment);
    let mut segments = Vec::with_capacity(found.len());
    for (shard, result) in found {
        match result {
            Ok(candidates) => segments.push(candidates),
            Err(SearchError::Index(error @ IndexError::Damaged { .. })) => {
                shards[shard].report(&error);
                skipped.push(Skipped {
                    reason: SkipReason::ShardRestoring,
                    message: "a part of the index was damaged and is being rebuilt".to_owned(),
                    items: Vec::new(),
                });
            }
            Err(error) => return Err(error),
        }
    }
    Ok(segments)
}

/// Sorts children by the number of units to read, so that documents are rejected early.
fn sort_by_cost(expr: &mut Expr, segments: &[SegmentCandidates]) {
    match expr {
        Expr::And(children) | Expr::Or(children) => {
            children.iter_mut().for_each(|child| sort_by_cost(child, segments));
            children.sort_by_cached_key(|child| cost(child, segments));
        }
        Expr::Not(child) => sort_by_cost(child, segments),
        _ => {}
    }
}

fn cost(expr: &Expr, segments: &[SegmentCandidates]) -> u64 {
    match expr {
        Expr::All | Expr::Nothing | Expr::Filter(_) => 0,
        Expr::Atom(number) => {
            segments.iter().map(|segment| u64::from(segment.unit_count(*number))).sum::<u64>() + 1
        }
        Expr::Not(child) => cost(child, segments),
        Expr::And(children) | Expr::Or(children) => {
            children.iter().map(|child| cost(child, segments)).sum()
        }
    }
}

fn repositories_of_page(
    mut all: Vec<(RankKey, Match)>,
    (first, most): (usize, usize),
    page: &mut Page,
) -> Vec<(RankKey, Match)> {
    let start = first.min(all.len());
    let end = all.len().min(start.saturating_add(most));
    page.next = (end < all.len()).then_some((0, end as u64));
    all.drain(start..end).collect()
}
