//! Merges the answers of several searches, each over a part of an index, into the answer that one search over all of it
//! would give.
//!
//! A *source*, such as another node, searches one part. It sends results in rank order, and then a [`SourceEnd`]. This
//! module neither waits nor communicates: its caller asks for the next [`Step`].
//!
//! Sources return every value of a facet. Reasons for missing results are judged once all sources have ended, since one
//! source may have a revision that another lacks.
//!
//! Sources report their parts of repositories that are indexed in parts before their results. These parts are merged
//! first, and the merged repositories are then ranked among the other results.
//!
//! When a source fails, others may replace it, even if some of its results were taken. They continue from its position,
//! and repeated results are skipped. Counts and facets are those of the replacements. If they searched another state of
//! the index, the answer says so.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet, VecDeque};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::cursor::{cursor_at, place_of, states_of};
use crate::search::gaps::gap::{Gap, GapReason};
use crate::search::results::event::Ranked;
use crate::search::results::response::{Progress, SearchOutcome};
use crate::search::results::summary::{SourceSummary, Together};
use crate::sort::SharedSort;

/// Position of a source's cursor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    /// Number of candidates before the window.
    pub window: u64,
    /// Number of the window's results before the position.
    pub within: u64,
}

/// The last message of a source.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SourceEnd {
    /// Counts, facets and everything else besides the results.
    pub summary: SourceSummary,
    /// See [`SearchOutcome::pinned`]. It is empty if the search cannot continue after its results.
    pub pinned: String,
    /// Position from which further results follow, if there are any.
    pub next: Option<Place>,
}

impl From<SearchOutcome> for SourceEnd {
    fn from(response: SearchOutcome) -> Self {
        let next = response.next.as_deref().and_then(place_of);
        Self {
            pinned: response.pinned.clone(),
            next: next.map(|(window, within)| Place { window, within }),
            summary: response.into(),
        }
    }
}

impl SourceEnd {
    /// Converts the ending to a response without results and steps.
    pub fn into_response(self, elapsed: Duration) -> SearchOutcome {
        let next = self.next.and_then(|next| cursor_at(&self.pinned, next.window, next.within));
        SearchOutcome { next, pinned: self.pinned, ..self.summary.into_response(elapsed) }
    }
}

/// The next action of the caller.
#[derive(Debug)]
pub enum Step {
    /// Return this result. For a multi-part repository, it contains one result from each source with a part, and the
    /// caller merges them.
    Take(Ranked),
    /// Wait for results from this source, or for its end.
    Wait(usize),
    /// Ask this paused source for more results, and wait as for [`Step::Wait`].
    Resume(usize),
    /// Return the page, which is full or has all results. Sources that have not ended are still awaited.
    Done,
}

/// Merges the results of all sources in rank order.
#[derive(Debug)]
pub struct Gatherer {
    sources: Vec<Source>,
    /// Number of results still needed for the page.
    wanted: usize,
    together: Together,
    /// Results that will arrive again: they were taken from sources that were replaced, or are on earlier pages.
    repeats: HashSet<u128>,
    /// States of the shards that replaced sources searched.
    before: HashMap<u32, u64>,
    /// Merged repositories that are indexed in parts, in order. `None` until all sources have reported theirs.
    united: Option<VecDeque<Ranked>>,
    /// Number of merged repositories that this page and earlier pages have taken.
    united_taken: usize,
}

#[derive(Debug)]
struct Source {
    /// Results in rank order that are not taken yet.
    ready: VecDeque<Ranked>,
    /// Whether results arrived after the page was full.
    passed_over: bool,
    /// Parts of repositories that are indexed in parts.
    parts: Vec<Ranked>,
    /// Results taken from this source, by [`RankKey::identity`](crate::search::RankKey::identity). Cleared when it ends.
    taken: Vec<u128>,
    /// Cursor of the index state that the source searches; empty until the source reports it.
    pinned: String,
    /// Position after the last result taken.
    at: Place,
    progress: Progress,
    /// The ending of a paused source, which applies unless more results are requested.
    paused: Option<SourceEnd>,
    end: Option<End>,
}

#[derive(Debug)]
enum End {
    /// Further results may follow at `next`, in the state of the cursor `pinned`.
    Whole { next: Option<Place>, pinned: String },
    /// Further results are not known.
    Lost,
}

/// The merged answer.
#[derive(Debug)]
pub struct GatheredPage {
    /// The answer without its results and without a cursor, which the caller makes from the other fields.
    pub response: SearchOutcome,
    /// Whether there is a next page.
    pub more: bool,
    /// Cursor of each source for the next page. Sources without further results are included, since every page reports
    /// their counts and missing results. `None` stands for a source that failed or stopped early, whose further results
    /// are not known.
    pub cursors: Vec<Option<(String, Place)>>,
    /// Results taken so far that will arrive again on later pages, for [`Gatherer::pass_over`].
    pub repeats: Vec<u128>,
    /// Number of multi-part repositories taken so far, for [`Gatherer::pass_over_united`].
    pub united: usize,
}

impl Source {
    fn new(at: Place) -> Self {
        Self {
            ready: VecDeque::new(),
            passed_over: false,
            parts: Vec::new(),
            taken: Vec::new(),
            pinned: String::new(),
            at,
            progress: Progress { verified: 0, candidates: 0 },
            paused: None,
            end: None,
        }
    }
}

impl Gatherer {
    /// Creates a merger for sources that begin at these places; the default place is the beginning. `page` is the
    /// number of results wanted, from [`results_per_page`](crate::search::results_per_page). The sources must be
    /// asked with [`SearchRequest::first`](crate::search::SearchRequest::first), so that they pause instead of ending
    /// with a page.
    pub fn new(begin: &[Place], page: usize) -> Self {
        Self {
            sources: begin.iter().copied().map(Source::new).collect(),
            wanted: page,
            together: Together::default(),
            repeats: HashSet::new(),
            before: HashMap::new(),
            united: None,
            united_taken: 0,
        }
    }

    /// Skips results that will arrive again, as [`GatheredPage::repeats`] of the previous page lists them.
    pub fn pass_over(&mut self, repeats: impl IntoIterator<Item = u128>) {
        self.repeats.extend(repeats);
    }

    /// Skips the multi-part repositories that earlier pages took, as counted by [`GatheredPage::united`].
    pub fn pass_over_united(&mut self, taken: usize) {
        self.united_taken = taken;
    }

    /// Adds the repositories that a source has parts of, from [`InParts`](crate::search::SearchEvent::InParts). This must
    /// precede the source's results.
    pub fn in_parts(&mut self, source: usize, found: Vec<Ranked>) {
        self.sources[source].parts = found;
    }

    /// Sets the state that a source searches, from [`Pinned`](crate::search::SearchEvent::Pinned).
    pub fn begin(&mut self, source: usize, pinned: String) {
        self.sources[source].pinned = pinned;
    }

    /// Adds the next results of a source.
    ///
    /// # Panics
    /// Panics if there is no source with this number, as do all methods that take one.
    pub fn push(&mut self, source: usize, ranked: Vec<Ranked>) {
        let source = &mut self.sources[source];
        if self.wanted == 0 {
            source.passed_over |= !ranked.is_empty();
        } else {
            source.ready.extend(ranked);
        }
    }

    /// Sets the progress of a source, and returns the sum over all sources.
    pub fn progress(&mut self, source: usize, progress: Progress) -> Progress {
        self.sources[source].progress = progress;
        let all = || self.sources.iter().map(|source| source.progress);
        Progress {
            verified: all().map(|progress| progress.verified).sum(),
            candidates: all().map(|progress| progress.candidates).sum(),
        }
    }

    /// Marks a source as paused. `so_far` is its ending unless more results are requested.
    pub fn pause(&mut self, source: usize, so_far: SourceEnd) {
        self.sources[source].paused = Some(so_far);
    }

    /// Ends a source if it is paused. Returns whether it was.
    pub fn end_paused(&mut self, source: usize) -> bool {
        match self.sources[source].paused.take() {
            Some(ending) => {
                self.end(source, ending);
                true
            }
            None => false,
        }
    }

    /// Ends a source.
    pub fn end(&mut self, source: usize, ending: SourceEnd) {
        let SourceEnd { summary, pinned, next } = ending;
        self.together.add(summary);
        let source = &mut self.sources[source];
        source.taken = Vec::new();
        let searched = if pinned.is_empty() { &source.pinned } else { &pinned };
        let states =
            (!self.before.is_empty()).then(|| states_of(searched)).flatten().unwrap_or_default();
        let is_other =
            |(shard, state): &(u32, u64)| self.before.get(shard).is_some_and(|was| was != state);
        let other: Vec<_> = states.iter().filter(|state| is_other(state)).collect();
        if !other.is_empty() {
            let message = "a node failed, and the copy that went on for it is of another commit";
            let shards = other.into_iter().map(|(shard, _)| *shard);
            self.together.skip(Gap::new(GapReason::IndexStale, message).with_shards(shards));
        }
        source.end = Some(if pinned.is_empty() { End::Lost } else { End::Whole { next, pinned } });
    }

    /// Ends a source that has failed, and reports `why`. Its earlier results remain valid.
    pub fn fail(&mut self, source: usize, why: Gap) {
        self.together.miss(why);
        self.sources[source].end = Some(End::Lost);
    }

    /// Reports a part of the index that no source could search.
    pub fn miss(&mut self, why: Gap) {
        self.together.miss(why);
    }

    /// Adds a source that begins at this place, and returns its number.
    pub fn add(&mut self, begin: Place) -> usize {
        self.sources.push(Source::new(begin));
        self.sources.len() - 1
    }

    /// Removes a source that has not ended, so that others can replace it from its position. Results that were taken
    /// from it remain, and are skipped when they arrive again. Returns whether it had not ended.
    pub fn leave_out(&mut self, source: usize) -> bool {
        let source = &mut self.sources[source];
        if source.end.is_some() {
            return false;
        }
        let left = std::mem::replace(source, Source::new(source.at));
        source.end = Some(End::Lost);
        if !left.taken.is_empty() {
            self.before.extend(states_of(&left.pinned).unwrap_or_default());
            self.repeats.extend(left.taken);
        }
        true
    }

    /// Returns whether every source has ended.
    pub fn is_over(&self) -> bool {
        self.sources.iter().all(|source| source.end.is_some())
    }

    /// Returns the next action.
    pub fn step(&mut self) -> Step {
        loop {
            if self.wanted == 0 {
                return Step::Done;
            }
            // Any source that may still send results could have the next one.
            let silent = |source: &Source| source.ready.is_empty() && source.end.is_none();
            let paused = |source: &Source| silent(source) && source.paused.is_some();
            if let Some(source) = self.sources.iter().position(paused) {
                self.sources[source].paused = None;
                return Step::Resume(source);
            }
            if let Some(source) = self.sources.iter().position(silent) {
                return Step::Wait(source);
            }
            self.unite();
            let Some(ranked) = self.take_first() else { return Step::Done };
            if let Some(ranked) = ranked {
                self.wanted -= 1;
                return Step::Take(ranked);
            }
        }
    }

    /// Merges the parts of multi-part repositories, on the first call only. All sources must have reported their parts.
    fn unite(&mut self) {
        if self.united.is_some() {
            return;
        }
        let mut wholes: HashMap<u128, Ranked> = HashMap::new();
        for one in self.sources.iter_mut().flat_map(|source| std::mem::take(&mut source.parts)) {
            match wholes.entry(one.key.identity()) {
                Entry::Occupied(mut whole) => {
                    let whole = whole.get_mut();
                    whole.key.unite(&one.key);
                    whole.results.extend(one.results);
                }
                Entry::Vacant(place) => drop(place.insert(one)),
            }
        }
        let mut wholes: Vec<Ranked> = wholes.into_values().collect();
        wholes.order_by(|a, b| a.key.cmp(&b.key));
        self.united = Some(wholes.into_iter().skip(self.united_taken).collect());
    }

    /// Takes the next merged repository if it precedes all other results.
    fn take_united(&mut self) -> Option<Ranked> {
        let united = self.united.as_mut()?;
        let first = &united.front()?.key;
        let others = self.sources.iter().filter_map(|source| source.ready.front());
        if others.map(|other| &other.key).any(|other| other < first) {
            return None;
        }
        self.united_taken += 1;
        united.pop_front()
    }

    /// Takes the first available result in rank order. Returns `Some(None)` if it is a repeated one.
    fn take_first(&mut self) -> Option<Option<Ranked>> {
        if let Some(united) = self.take_united() {
            return Some(Some(united));
        }
        let ready = self.sources.iter_mut().filter(|source| !source.ready.is_empty());
        let source = ready.min_by(|a, b| a.ready[0].key.cmp(&b.ready[0].key))?;
        let ranked = source.ready.pop_front()?;
        source.at = Place { window: ranked.window, within: ranked.within };
        let identity = ranked.key.identity();
        // In file order, a replacement begins after the last result and repeats none.
        if source.end.is_none() && ranked.key.file_position().is_none() {
            source.taken.push(identity);
        }
        Some((!self.repeats.remove(&identity)).then_some(ranked))
    }

    /// Returns the answer. A source that has not ended counts as lost; the caller gives the reason with
    /// [`Gatherer::fail`]. `elapsed` is the duration of the whole search.
    pub fn finish(mut self, elapsed: Duration) -> GatheredPage {
        if !self.is_over() {
            self.together.mark_incomplete();
        }
        let mut more = self.united.is_some_and(|united| !united.is_empty());
        let cursors = self.sources.into_iter().map(|source| {
            let Some(End::Whole { next, pinned }) = source.end else { return None };
            if source.passed_over || !source.ready.is_empty() {
                more = true;
                return Some((pinned, source.at));
            }
            more |= next.is_some();
            Some((pinned, next.unwrap_or(source.at)))
        });
        let cursors = cursors.collect();
        let repeats = self.repeats.into_iter().collect();
        let united = self.united_taken;
        GatheredPage { response: self.together.response(elapsed), more, cursors, repeats, united }
    }
}
