//! The released form of the merging of several searches.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::results::SearchResponse;
use super::wire::{Skipped, Summary};
use crate::search::{
    GatheredPage, Gatherer, Place, Progress, Ranked, SearchOutcome, SourceEnd, Step,
};

/// The last message of a source.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[deprecated(note = "use `SourceEnd`")]
pub struct Ending {
    /// Counts, facets and everything else besides the results.
    pub summary: Summary,
    /// See [`SearchResponse::pinned`]. It is empty if the search cannot continue after its results.
    pub pinned: String,
    /// Position from which further results follow, if there are any.
    pub next: Option<Place>,
}

impl From<SourceEnd> for Ending {
    fn from(from: SourceEnd) -> Self {
        Self { summary: from.summary.into(), pinned: from.pinned, next: from.next }
    }
}

impl From<Ending> for SourceEnd {
    fn from(from: Ending) -> Self {
        Self { summary: from.summary.into(), pinned: from.pinned, next: from.next }
    }
}

impl From<SearchResponse> for Ending {
    fn from(response: SearchResponse) -> Self {
        SourceEnd::from(SearchOutcome::from(response)).into()
    }
}

impl Ending {
    /// Converts the ending to a response without results and steps.
    pub fn into_response(self, elapsed: Duration) -> SearchResponse {
        SourceEnd::from(self).into_response(elapsed).into()
    }
}

/// The merged answer.
#[derive(Debug)]
#[deprecated(note = "use `GatheredPage`")]
pub struct Gathered {
    /// The answer without its results and without a cursor, which the caller makes from the other fields.
    pub response: SearchResponse,
    /// Whether there is a next page.
    pub more: bool,
    /// Cursor of each source for the next page. Sources without further results are included, since every page reports
    /// their counts and missing results. `None` stands for a source that failed or stopped early, whose further results
    /// are not known.
    pub cursors: Vec<Option<(String, Place)>>,
    /// Results taken so far that will arrive again on later pages, for [`Gather::pass_over`].
    pub repeats: Vec<u128>,
    /// Number of multi-part repositories taken so far, for [`Gather::pass_over_united`].
    pub united: usize,
}

/// Merges the results of all sources in rank order.
#[derive(Debug)]
#[deprecated(note = "use `Gatherer`")]
pub struct Gather(Gatherer);

impl Gather {
    /// See [`Gatherer::new`].
    pub fn new(begin: &[Place], page: usize) -> Self {
        Self(Gatherer::new(begin, page))
    }

    /// See [`Gatherer::pass_over`].
    pub fn pass_over(&mut self, repeats: impl IntoIterator<Item = u128>) {
        self.0.pass_over(repeats);
    }

    /// See [`Gatherer::pass_over_united`].
    pub fn pass_over_united(&mut self, taken: usize) {
        self.0.pass_over_united(taken);
    }

    /// See [`Gatherer::in_parts`].
    pub fn in_parts(&mut self, source: usize, found: Vec<Ranked>) {
        self.0.in_parts(source, found);
    }

    /// See [`Gatherer::begin`].
    pub fn begin(&mut self, source: usize, pinned: String) {
        self.0.begin(source, pinned);
    }

    /// See [`Gatherer::push`].
    pub fn push(&mut self, source: usize, ranked: Vec<Ranked>) {
        self.0.push(source, ranked);
    }

    /// See [`Gatherer::progress`].
    pub fn progress(&mut self, source: usize, progress: Progress) -> Progress {
        self.0.progress(source, progress)
    }

    /// See [`Gatherer::pause`].
    pub fn pause(&mut self, source: usize, so_far: Ending) {
        self.0.pause(source, so_far.into());
    }

    /// See [`Gatherer::end_paused`].
    pub fn end_paused(&mut self, source: usize) -> bool {
        self.0.end_paused(source)
    }

    /// See [`Gatherer::end`].
    pub fn end(&mut self, source: usize, ending: Ending) {
        self.0.end(source, ending.into());
    }

    /// See [`Gatherer::fail`].
    pub fn fail(&mut self, source: usize, why: Skipped) {
        self.0.fail(source, why.into());
    }

    /// See [`Gatherer::miss`].
    pub fn miss(&mut self, why: Skipped) {
        self.0.miss(why.into());
    }

    /// See [`Gatherer::add`].
    pub fn add(&mut self, begin: Place) -> usize {
        self.0.add(begin)
    }

    /// See [`Gatherer::leave_out`].
    pub fn leave_out(&mut self, source: usize) -> bool {
        self.0.leave_out(source)
    }

    /// See [`Gatherer::step`].
    pub fn step(&mut self) -> Step {
        self.0.step()
    }

    /// See [`Gatherer::is_over`].
    pub fn is_over(&self) -> bool {
        self.0.is_over()
    }

    /// See [`Gatherer::finish`].
    pub fn finish(self, elapsed: Duration) -> Gathered {
        let GatheredPage { response, more, cursors, repeats, united } = self.0.finish(elapsed);
        Gathered { response: response.into(), more, cursors, repeats, united }
    }
}
