//! Records the results of a search for the cache.

use std::collections::HashMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use aeterna_index::search::{
    Match, Output, Progress, Ranked, SearchResponse, SkipReason, Skipped, states_of,
};
use aeterna_index::{RepositoryId, RepositoryInfo};
use parking_lot::{Mutex, RwLock};

use super::key::States;
use super::page::{Page, StoredResult};
use crate::cache::{Computation, MAX_VALUE_BYTES};

/// Passes on the results of a search, and records them.
///
/// Results are held back until the page is shared. Otherwise a deadlock is possible: other searches
/// wait for this search, which waits for its reader, which waits for those other searches.
pub struct Recorder<'a> {
    output: &'a dyn Output,
    /// Expected states of the searched shards. If they differ, the page is not cached.
    states: States,
    /// The repositories among the results.
    found: RwLock<HashMap<RepositoryId, Arc<RepositoryInfo>>>,
    recorded: Mutex<Recorded<'a>>,
}

struct Recorded<'a> {
    page: Page,
    bytes: usize,
    /// Whether the page has changed since it was last shared.
    is_newer: bool,
    /// `None` if the page cannot be cached.
    computation: Option<Computation<'a>>,
    /// Results that are held back.
    held: Vec<Ranked>,
}

impl<'a> Recorder<'a> {
    pub fn new(output: &'a dyn Output, computation: Computation<'a>, states: States) -> Self {
        let recorded = Recorded {
            page: Page::default(),
            bytes: 0,
            is_newer: true,
            computation: Some(computation),
            held: Vec::new(),
        };
        Self { output, states, found: RwLock::default(), recorded: Mutex::new(recorded) }
    }

    /// Shares the final page, and sends the rest of the results.
    pub fn end(self, response: &SearchResponse) -> ControlFlow<()> {
        self.share(response, false)
    }

    /// Shares the current page unless it is unchanged, and sends the results that were held back.
    fn share(&self, response: &SearchResponse, has_paused: bool) -> ControlFlow<()> {
        let mut recorded = self.recorded.lock();
        let is_newer = std::mem::take(&mut recorded.is_newer);
        let Recorded { page, computation, held, .. } = &mut *recorded;
        if let Some(computation) = computation
            && is_newer
        {
            let found = self.found.read();
            let found = found.values();
            page.found = found.map(|one| (one.tenant.clone(), one.whole().0.as_u128())).collect();
            page.end(response, has_paused);
            computation.share(page, is_cacheable(response));
        }
        let held = std::mem::take(held);
        drop(recorded);
        if held.is_empty() { ControlFlow::Continue(()) } else { self.output.send(held) }
    }
}

impl Output for Recorder<'_> {
    fn write(&self, found: Match, into: &mut Vec<u8>) {
        let id = found.repository.id;
        if !self.found.read().contains_key(&id) {
            let mut known = self.found.write();
            known.insert(id, Arc::clone(&found.repository));
        }
        self.output.write(found, into);
    }

    fn send(&self, ranked: Vec<Ranked>) -> ControlFlow<()> {
        let mut recorded = self.recorded.lock();
        recorded.add(&ranked, |page| &mut page.ranked);
        recorded.held.extend(ranked);
        if recorded.computation.is_some() {
            return ControlFlow::Continue(());
        }
        let held = std::mem::take(&mut recorded.held);
        drop(recorded);
        self.output.send(held)
    }

    fn pinned(&self, cursor: &str, closed: &[u32]) -> bool {
        let mut recorded = self.recorded.lock();
        // A second call means that a damaged segment was set aside, and the search has restarted.
        let is_first = recorded.page.begin.is_empty();
        if !is_first || !closed.is_empty() || states_of(cursor).as_ref() != Some(&self.states) {
            recorded.computation = None;
        }
        cursor.clone_into(&mut recorded.page.begin);
        drop(recorded);
        self.output.pinned(cursor, closed)
    }

    fn in_parts(&self, found: Vec<Ranked>) -> bool {
        self.recorded.lock().add(&found, |page| &mut page.in_parts);
        let are_elsewhere = self.output.in_parts(found);
        if !are_elsewhere {
            // The output does not handle repositories in parts separately, so they will be recorded
            // among the other results.
            self.recorded.lock().page.in_parts.clear();
        }
        are_elsewhere
    }

    fn pause(&self, so_far: &SearchResponse) -> ControlFlow<()> {
        self.share(so_far, true)?;
        self.output.pause(so_far)?;
        // The page must be shared again at the end, even without further results, because
        // `has_paused` changes.
        self.recorded.lock().is_newer = true;
        ControlFlow::Continue(())
    }

    fn progress(&self, progress: Progress) {
        self.output.progress(progress);
    }
}

impl Recorded<'_> {
    /// Adds results to a list of the page. Gives up on caching if the page becomes too large.
    fn add(&mut self, ranked: &[Ranked], list: impl FnOnce(&mut Page) -> &mut Vec<StoredResult>) {
        if self.computation.is_none() {
            return;
        }
        self.is_newer = true;
        let found = ranked.iter().map(StoredResult::from);
        let before = list(&mut self.page);
        for one in found {
            self.bytes += one.size();
            if self.bytes > MAX_VALUE_BYTES {
                self.computation = None;
                return;
            }
            before.push(one);
        }
    }
}

/// Returns whether repeating the search on the same snapshots would give the same response. This
/// can be true of an incomplete response, too.
fn is_cacheable(response: &SearchResponse) -> bool {
    let is_cacheable = |skipped: &Skipped| match skipped.reason {
        SkipReason::RevisionNotIndexed
        | SkipReason::FileNotIndexed
        | SkipReason::RepositoryNotIndexed => true,
        SkipReason::ShardRestoring
        | SkipReason::ShardUnavailable
        | SkipReason::ShardTimeout
        | SkipReason::MatchLimit
        | SkipReason::IndexStale => false,
    };
    !response.pinned.is_empty() && response.skipped.iter().all(is_cacheable)
}
