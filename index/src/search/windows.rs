//! Verifies candidates in order, one window at a time, until a page is full.

use std::vec;

use super::candidates::SegmentCandidates;
use super::collect::{Collector, Page};
use super::compile::Compiled;
use super::cursor::Cursor;
use super::execute::Mode;
use super::held::Held;
use super::order::{Candidate, Order};
use super::output::Output;
use super::response::Progress;
use super::running::Running;
use super::verify::{Interrupted, Verified, Verifier};
use super::workers::Workers;
use crate::IndexError;

/// Content of the first window, in bytes. Results are ranked within a window. It must be large enough to contain the
/// best results of a common word, and small enough to take a few milliseconds. Searches that share the work on a query
/// divide it among them.
const FIRST_WINDOW: u64 = 1 << 20;
/// Minimum content of the first window of each of these searches, in bytes.
const SMALLEST_WINDOW: u64 = 64 << 10;
/// Maximum content of each later window, in bytes, divided likewise. A later window has at most as many candidates as
/// all earlier ones together, so that a nearly full page does not wait for much more than it needs.
const NEXT_WINDOW: u64 = 16 << 20;
const WINDOW_CANDIDATES: usize = 1 << 16;
/// Bytes that a candidate counts for in a window besides its content.
const CANDIDATE_COST: u64 = 512;
/// Number of documents that a thread takes at a time.
const BATCH: usize = 16;
/// Minimum number of matches kept per document for ranking, however few are returned.
const RANKED_HITS: usize = 1_000;
/// Number of matches kept per document while all candidates are verified, as long as there is memory.
const KEPT_HITS: usize = 64;

pub(crate) fn first_window(share: u32) -> u64 {
    (FIRST_WINDOW / u64::from(share.max(1))).max(SMALLEST_WINDOW)
}

pub(crate) fn next_window(share: u32) -> u64 {
    (NEXT_WINDOW / u64::from(share.max(1))).max(FIRST_WINDOW)
}

/// Cursor positions after each result of a page.
#[derive(Default)]
pub(crate) struct Places(Vec<Taken>);

/// Results that a page takes from one window.
struct Taken {
    /// Index on the page of the first of them.
    first: usize,
    /// Number of candidates before the window.
    window: u64,
    /// Number of the window's results that earlier pages have.
    skipped: u64,
    /// Index on the page after the last of them.
    end: usize,
    /// Cursor position after the last of them.
    after: (u64, u64),
}

impl Places {
    /// Returns the cursor position after the result with this index on the page.
    pub(crate) fn after(&self, result: usize) -> (u64, u64) {
        let taken = self.0.partition_point(|taken| taken.first <= result);
        let Some(taken) = taken.checked_sub(1).and_then(|last| self.0.get(last)) else {
            return (0, 0);
        };
        match result + 1 == taken.end {
            true => taken.after,
            false => (taken.window, taken.skipped + (result - taken.first) as u64 + 1),
        }
    }
}

pub(crate) struct Windows<'a> {
    running: Running<'a>,
    order: Order,
    /// Output that writes results during verification, while their text is in memory.
    at_once: Option<&'a dyn Output>,
    held: Held,
    /// Start of the window from which results are taken.
    start: usize,
    /// Number of results taken from that window.
    within: usize,
    /// The window's other results, once it is verified.
    ready: Option<vec::IntoIter<Verified>>,
    /// Number of candidates verified, from the first.
    looked_at: usize,
}

impl<'a> Windows<'a> {
    /// Starts at the cursor, with nothing verified.
    pub(crate) fn new(
        running: Running<'a>,
        mut order: Order,
        cursor: &Cursor,
    ) -> Result<Self, IndexError> {
        let Running { query, segments, workers, .. } = running;
        let mode = running.mode;
        // Every matching document is on the page, whatever its rank.
        let is_result_each = !mode.symbols && !mode.repositories && mode.page >= order.len();
        let at_once = running.output.filter(|_| mode.exhaustive && is_result_each);
        let start = usize::try_from(cursor.window).unwrap_or(usize::MAX);
        while order.len() < start && order.read_more(query, segments, workers)? {}
        let start = start.min(order.len());
        let within = usize::try_from(cursor.within).unwrap_or(usize::MAX);
        let held = Held::default();
        Ok(Self { running, order, at_once, held, start, within, ready: None, looked_at: start })
    }

    /// Returns up to `most` further results. Windows are verified until there are enough or no candidate is left.
    pub(crate) fn page(
        &mut self,
        most: usize,
        collector: &mut Collector,
    ) -> Result<Page, IndexError> {
        let mut page = self.so_far();
        self.report_progress();
        loop {
            let (first, skipped) = (page.results.len(), self.within);
            let mut ready = match self.ready.take() {
                Some(ready) => ready,
                None => self.next_window(collector)?,
            };
            let is_last = self.is_last()?;
            (page.looked_at, page.of) = (self.looked_at, self.order.len());
            page.results.extend(ready.by_ref().take(most.saturating_sub(first)));
            self.within = skipped.saturating_add(page.results.len() - first);
            let (window, end) = (self.start as u64, self.looked_at);
            let here = (window, self.within as u64);
            let is_whole = self.start == 0 && is_last;
            let left = ready.len();
            // After the last result of a window, the cursor moves to the next window. If there is only one, it stays,
            // so that the counts on the following page are as exact as on this one.
            let after = if left > 0 || is_whole { here } else { (end as u64, 0) };
            page.places.0.push(Taken {
                first,
                window,
                skipped: skipped as u64,
                end: page.results.len(),
                after,
            });
            if left > 0 {
                page.next = Some(here);
                // Only a search that pauses continues with them.
                self.ready = self.running.request.first.is_some().then_some(ready);
                return Ok(page);
            }
            if is_last || !self.running.budget.go_on() {
                return Ok(page);
            }
            (self.start, self.within) = (end, 0);
            if page.results.len() >= self.enough(most) {
                page.next = Some((end as u64, 0));
                return Ok(page);
            }
        }
    }

    /// Returns the number of results after which no further window is verified. A search that is merged with others
    /// stops at half of `most`, as the others may supply the rest.
    fn enough(&self, most: usize) -> usize {
        if self.running.request.first.is_some() { most.div_ceil(2) } else { most }
    }

    /// Verifies the window at `start`. Returns its results in order, without those that earlier pages have.
    fn next_window(
        &mut self,
        collector: &mut Collector,
    ) -> Result<vec::IntoIter<Verified>, IndexError> {
        let window = self.window(self.start)?;
        let found = match self.running.query.question.as_ref().zip(self.running.shortlist) {
            Some((question, shortlist)) if self.start == 0 => {
                shortlist.answer(question, self.running)?
            }
            // The shortlist is the only window.
            Some(_) => Vec::new(),
            None => self.verify(&window)?,
        };
        self.looked_at = self.start + window.len();
        self.report_progress();
        let mut ready = collector.take_window(found).into_iter();
        ready.by_ref().take(self.within).for_each(drop);
        Ok(ready)
    }

    /// Returns the progress so far, as a page without results.
    pub(crate) fn so_far(&self) -> Page {
        Page { looked_at: self.looked_at, of: self.order.len(), ..Page::default() }
    }

    fn report_progress(&self) {
        if let Some(output) = self.running.output {
            let (verified, candidates) = (self.looked_at as u64, self.order.len() as u64);
            output.progress(Progress { verified, candidates });
        }
    }

    fn is_last(&mut self) -> Result<bool, IndexError> {
        while self.looked_at == self.order.len() {
            if !self.read_more()? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn read_more(&mut self) -> Result<bool, IndexError> {
        let Running { query, segments, workers, .. } = self.running;
        self.order.read_more(query, segments, workers)
    }

    fn window(&mut self, start: usize) -> Result<Vec<Candidate>, IndexError> {
        if self.running.mode.exhaustive {
            return Ok(self.order.from(start).collect());
        }
        let reads = self.running.query.reads_content();
        let (limit, most) = match start {
            0 => (self.running.mode.first_window, WINDOW_CANDIDATES),
            _ => (self.running.mode.next_window, WINDOW_CANDIDATES.min(start)),
        };
        let mut bytes = 0;
        let mut window = Vec::new();
        loop {
            for candidate in self.order.from(start + window.len()) {
                bytes += cost(self.running.segments, &candidate, reads);
                window.push(candidate);
                if window.len() == most || bytes >= limit {
                    return Ok(window);
                }
            }
            if !self.read_more()? {
                return Ok(window);
            }
        }
    }

    /// Verifies candidates in parallel. Documents of one unit are neighbours, so that few threads read the same unit.
    fn verify(&self, window: &[Candidate]) -> Result<Vec<Verified>, IndexError> {
        let mut by_place: Vec<(u32, u32, u32)> = window
            .iter()
            .map(|candidate| {
                let segment = &self.running.segments[candidate.segment as usize];
                let first_piece = segment.blob_of(candidate.document).first_piece;
                (candidate.segment, first_piece, candidate.document)
            })
            .collect();
        by_place.sort_unstable();
        let returned = self.running.request.limits.ranges_per_document;
        let parts: Vec<Result<Vec<Verified>, IndexError>> = self.running.workers.map(
            by_place.chunks(BATCH).collect(),
            1,
            || self.running.verifier(returned.max(RANKED_HITS)),
            |verifier, batch| {
                let mut found = Vec::new();
                for (segment, _, document) in batch {
                    match self.verify_one(verifier, *segment, *document) {
                        Ok(verified) => found.extend(verified),
                        Err(Interrupted::Budget) => break,
                        Err(Interrupted::Index(error)) => return Err(error),
                    }
                }
                Ok(found)
            },
        );
        let mut all = Vec::new();
        for part in parts {
            all.extend(part?);
        }
        Ok(all)
    }

    fn verify_one(
        &self,
        verifier: &mut Verifier,
        segment: u32,
        document: u32,
    ) -> Result<Option<Verified>, Interrupted> {
        let Some(mut verified) = verifier.verify(segment, document)? else { return Ok(None) };
        let has_room = self.held.has_room(self.running.request.limits.held_bytes);
        match self.at_once {
            Some(output) if has_room => {
                if let Some(result) = self.running.results_of(verifier, &verified)?.pop() {
                    let mut written = Vec::new();
                    output.write(result, &mut written);
                    self.held.add(written.len());
                    verified.written = Some(written);
                }
                verified.hits = Vec::new();
            }
            // Any number of documents may be found before the page is known, so few matches are kept of each.
            _ if self.running.mode.exhaustive => {
                verified.hits.truncate(if has_room { KEPT_HITS } else { 0 });
                verified.hits.shrink_to_fit();
                self.held.add(size_of_val(&*verified.hits));
            }
            _ => verifier.keep_texts(&verified, self.running.unit_cache),
        }
        Ok(Some(verified))
    }
}

/// Chooses the order of the candidates. If they exceed the first window, they are ordered by prior, and further
/// segments are read only as needed. Otherwise, or if every candidate is verified anyway, all segments are read and the
/// order does not matter.
pub(crate) fn order_of(
    query: &Compiled,
    mode: &Mode,
    segments: &[SegmentCandidates],
    workers: &Workers,
) -> Result<Order, IndexError> {
    let reads = query.reads_content();
    loop {
        let plain = Order::plain(segments);
        let mut room = mode.first_window;
        let fits = |candidate: Candidate| {
            room = room.saturating_sub(cost(segments, &candidate, reads));
            room > 0
        };
        if !mode.exhaustive && !plain.from(0).all(fits) {
            return Order::by_prior(query, segments, workers);
        }
        let unread: Vec<_> = segments.iter().filter(|segment| segment.read().is_none()).collect();
        if unread.is_empty() {
            return Ok(plain);
        }
        let read = |(): &mut (), segment: &SegmentCandidates| segment.read_lists(query).map(drop);
        workers.map(unread, 1, || (), read).into_iter().collect::<Result<(), IndexError>>()?;
    }
}

fn cost(segments: &[SegmentCandidates], candidate: &Candidate, reads: bool) -> u64 {
    let segment = &segments[candidate.segment as usize];
    let content = if reads { segment.blob_of(candidate.document).length } else { 0 };
    CANDIDATE_COST + u64::from(content)
}
