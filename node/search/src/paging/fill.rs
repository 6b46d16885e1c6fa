//! Fills a page with results that no earlier page has.

use std::collections::HashSet;
use std::ops::ControlFlow;
use std::time::Instant;

use aeterna_index::search::{Progress, Ranked, SearchOutcome};
use aeterna_node_request::problem::Problem;

use super::cursor::{Fingerprint, fingerprint, from_text, to_text};
use crate::parsed::ParsedRequest;
use crate::sink::Sink;

/// Maximum number of results that one search fetches only to skip them.
const MAX_SKIPPED: usize = 10_000;

/// A place in the order of one state of the index and one placement of its shards.
#[derive(Debug, Default)]
pub struct Shortcut {
    /// A cursor of the engine or the cluster; `None` for the beginning.
    cursor: Option<String>,
    /// Results that were returned, but may still follow `cursor`.
    repeats: HashSet<Fingerprint>,
    /// Expected number of repeats before the next page is full.
    ahead: usize,
}

impl Shortcut {
    /// Returns the beginning of a search whose earlier pages had these results.
    pub fn restart(returned: impl IntoIterator<Item = Fingerprint>) -> Self {
        let repeats: HashSet<Fingerprint> = returned.into_iter().collect();
        Self { cursor: None, ahead: repeats.len(), repeats }
    }

    pub fn into_cursor(self) -> Option<String> {
        self.cursor
    }

    pub fn encode(&self) -> String {
        let mut repeats = Vec::from_iter(self.repeats.iter().copied());
        repeats.sort_unstable();
        let cursor = self.cursor.as_deref().unwrap_or_default();
        format!("{} {} {cursor}", self.ahead, to_text(&repeats))
    }

    pub fn decode(text: &str) -> Option<Self> {
        let (ahead, rest) = text.split_once(' ')?;
        let (repeats, cursor) = rest.split_once(' ')?;
        Some(Self {
            cursor: (!cursor.is_empty()).then(|| cursor.to_owned()),
            repeats: from_text(repeats)?.into_iter().collect(),
            ahead: ahead.parse().ok()?,
        })
    }
}

/// Runs one search with a cursor of the engine or the cluster.
pub type Search<'a> = &'a dyn Fn(&ParsedRequest, &mut dyn Sink) -> Result<SearchOutcome, Problem>;

pub struct Page<'a> {
    pub request: &'a ParsedRequest,
    pub search: Search<'a>,
    pub sink: &'a mut dyn Sink,
    /// The results that the sink has received, also from searches that then failed.
    pub sent: Vec<Fingerprint>,
}

impl Page<'_> {
    /// Sends results from `at` on until the page is full. Returns the response, and the place of the next page if there
    /// is one. After the deadline no further search begins, and the page is shorter.
    pub fn fill(&mut self, mut at: Shortcut) -> Result<(SearchOutcome, Option<Shortcut>), Problem> {
        let started = Instant::now();
        let mut earlier: Option<SearchOutcome> = None;
        loop {
            let mut request = self.request.clone();
            request.cursor.clone_from(&at.cursor);
            request.can_restart = true;
            let is_plain = at.repeats.is_empty() && self.sent.is_empty();
            let room = if is_plain { usize::MAX } else { self.room() };
            if !is_plain {
                request.page_size = room.saturating_add(at.ahead.min(MAX_SKIPPED)).max(1);
                request.limits.documents = request.limits.documents.min(request.page_size);
            }
            let before = self.sent.len();
            let mut filter = Filter {
                sink: &mut *self.sink,
                sent: &mut self.sent,
                repeats: &at.repeats,
                room,
                skipped: Vec::new(),
                has_overflowed: false,
            };
            let mut response = (self.search)(&request, &mut filter)?;
            let Filter { skipped, has_overflowed, .. } = filter;
            let next = response.next.take();
            let response = match earlier.take() {
                Some(earlier) => with_gaps_of(earlier, response),
                None => response,
            };
            if has_overflowed {
                // `next` is behind results that were not sent, so the next page begins where this search began.
                at.repeats.extend(&self.sent[before..]);
                at.ahead = skipped.len() + self.sent.len() - before;
                return Ok((response, Some(at)));
            }
            let Some(next) = next else { return Ok((response, None)) };
            at.cursor = Some(next);
            skipped.iter().for_each(|one| _ = at.repeats.remove(one));
            if skipped.is_empty() || self.room() == 0 {
                return Ok((response, Some(Shortcut { ahead: 0, ..at })));
            }
            let expected = at.ahead.saturating_sub(skipped.len()).max(2 * skipped.len());
            at.ahead = expected.min(at.repeats.len());
            if started.elapsed() >= self.request.limits.deadline {
                return Ok((response, Some(at)));
            }
            earlier = Some(response);
        }
    }

    fn room(&self) -> usize {
        // The search reports an invalid query.
        let size = self.request.results_per_page().unwrap_or(self.request.page_size);
        size.saturating_sub(self.sent.len())
    }
}

/// Adds to a response what a later search for the same page lacks.
fn with_gaps_of(mut response: SearchOutcome, later: SearchOutcome) -> SearchOutcome {
    response.complete &= later.complete;
    response.elapsed += later.elapsed;
    for gap in later.skipped {
        if !response.skipped.contains(&gap) {
            response.skipped.push(gap);
        }
    }
    response
}

/// Passes on up to `room` results that are not `repeats`.
struct Filter<'a> {
    sink: &'a mut dyn Sink,
    sent: &'a mut Vec<Fingerprint>,
    repeats: &'a HashSet<Fingerprint>,
    room: usize,
    /// The repeats that came before any overflow.
    skipped: Vec<Fingerprint>,
    /// Whether a new result found no room.
    has_overflowed: bool,
}

impl Sink for Filter<'_> {
    fn send(&mut self, mut ranked: Vec<Ranked>) -> ControlFlow<()> {
        ranked.retain(|one| {
            let id = fingerprint(one);
            if self.has_overflowed {
                return false;
            }
            if self.repeats.contains(&id) {
                self.skipped.push(id);
                return false;
            }
            self.has_overflowed = self.room == 0;
            if !self.has_overflowed {
                self.room -= 1;
                self.sent.push(id);
            }
            !self.has_overflowed
        });
        self.sink.send(ranked)
    }

    fn progress(&mut self, progress: Progress) {
        self.sink.progress(progress);
    }

    fn is_live(&self) -> bool {
        self.sink.is_live()
    }
}
