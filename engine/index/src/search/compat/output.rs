//! Pushes the results of a search to a receiver, for callers that prefer callbacks to iterating over a search.

use std::ops::ControlFlow;

use super::results::{Match, SearchError, SearchResponse};
use super::run::Search;
use crate::search::{Progress, Ranked, SearchEvent};

/// Receiver of the results of a search, in rank order, while later ones are still being made.
///
/// ```
/// # #![allow(deprecated)]
/// use std::ops::ControlFlow;
/// use std::sync::Mutex;
///
/// use aeterna_index::search::{Match, Output, Ranked};
///
/// /// Lists paths, one a line.
/// #[derive(Default)]
/// struct Paths(Mutex<Vec<u8>>);
///
/// impl Output for Paths {
///     fn write(&self, found: Match, into: &mut Vec<u8>) {
///         into.extend_from_slice(&found.path);
///         into.push(b'\n');
///     }
///
///     fn send(&self, ranked: Vec<Ranked>) -> ControlFlow<()> {
///         let results = ranked.into_iter().flat_map(|ranked| ranked.results);
///         self.0.lock().unwrap().extend(results.flatten());
///         ControlFlow::Continue(())
///     }
/// }
/// ```
#[deprecated(note = "iterate over a `SearchRun`")]
pub trait Output: Sync {
    /// Serializes one result. The search's threads call this as soon as a result's lines are cut, concurrently and in
    /// any order.
    fn write(&self, found: Match, into: &mut Vec<u8>);

    /// Receives the next serialized results in rank order, on the thread that called the search. It may block on a slow
    /// reader, since the search's deadline is extended by that time. `Break` cancels the search.
    fn send(&self, ranked: Vec<Ranked>) -> ControlFlow<()>;

    /// Receives a cursor for the beginning of the results, and the requested shards that are not open. The thread that
    /// called the search calls this before it sends anything, and again after a damaged file was set aside. Returns
    /// whether others search the closed shards. If not, the answer reports them as missing.
    fn pinned(&self, _cursor: &str, _closed: &[u32]) -> bool {
        false
    }

    /// Receives the repositories found that are indexed in parts, in rank order, if the search is for repositories.
    /// This precedes all results. Returns whether the caller merges them with the parts found elsewhere. If not, they
    /// are among the results.
    fn in_parts(&self, _found: Vec<Ranked>) -> bool {
        false
    }

    /// Receives the answer so far, without its results, after the number of results in
    /// [`SearchRequest::first`](crate::search::SearchRequest::first) if there are more. It blocks the thread that called the
    /// search until more results are needed; the search's deadline is extended by that time. `Break` ends the search.
    fn pause(&self, _so_far: &SearchResponse) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    /// Returns whether a client reads the results as they are sent, and not as one response. They must not be held back
    /// then.
    fn is_live(&self) -> bool {
        false
    }

    /// Receives the progress now and then. It must not block.
    fn progress(&self, _progress: Progress) {}
}

impl Search<'_> {
    /// Passes all events to `output`, and returns the response. The search must serialize with [`Output::write`].
    ///
    /// # Errors
    /// When the search fails, possibly after some results were sent, or when `output` cancels it.
    pub fn send_to(&mut self, output: &dyn Output) -> Result<SearchResponse, SearchError> {
        loop {
            match self.next().transpose()? {
                Some(SearchEvent::Pinned { cursor, closed }) => {
                    self.0.task.closed_elsewhere = output.pinned(&cursor, &closed);
                }
                Some(SearchEvent::InParts(found)) => {
                    self.0.task.parts_elsewhere = output.in_parts(found);
                }
                Some(SearchEvent::Results(ranked)) => {
                    if output.send(ranked).is_break() {
                        self.0.task.request.cancel.cancel();
                        return Err(SearchError::Cancelled);
                    }
                }
                Some(SearchEvent::Progress(progress)) => output.progress(progress),
                None => {
                    let response = self.response()?;
                    if !self.can_resume() || output.pause(&response).is_break() {
                        return Ok(response);
                    }
                    self.resume();
                }
            }
        }
    }
}
