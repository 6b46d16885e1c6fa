//! Hides statistics from callers who may not find every repository, so that responses depend only
//! on visible repositories.
//!
//! Texts of several repositories share the units of an index. The numbers of candidates and of
//! bytes read would therefore reveal which trigrams occur in hidden repositories.

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use aeterna_access::{Caller, SignIn};
use aeterna_index::search::{Explain, Match, Output, Progress, Ranked, SearchResponse};

use super::AppState;

/// Returns whether the caller may find all repositories, regardless of the policies.
pub fn finds_everything(state: &AppState, caller: &Caller) -> bool {
    !state.access.is_on() || caller.sign_in == SignIn::AdministratorToken
}

/// Replaces the engine's statistics by the number of documents found.
pub fn restrict(response: &mut SearchResponse) {
    let found = response.counts.documents.value;
    if let Some(explain) = &mut response.explain {
        let Explain { tree, plan, .. } = std::mem::take(explain);
        *explain = Explain { tree, plan, candidates: found, verified: found, ..Explain::default() };
    }
}

/// Passes results through, and reports their number as the progress instead of the engine's counters.
pub struct Restricted<'a> {
    output: &'a dyn Output,
    begun: AtomicBool,
    sent: AtomicU64,
}

impl<'a> Restricted<'a> {
    pub fn new(output: &'a dyn Output) -> Self {
        Self { output, begun: AtomicBool::new(false), sent: AtomicU64::new(0) }
    }

    fn report(&self, sent: u64) {
        self.output.progress(Progress { verified: sent, candidates: sent });
    }
}

impl Output for Restricted<'_> {
    fn write(&self, found: Match, into: &mut Vec<u8>) {
        self.output.write(found, into);
    }

    fn send(&self, ranked: Vec<Ranked>) -> ControlFlow<()> {
        let documents = ranked.len() as u64;
        self.output.send(ranked)?;
        self.report(self.sent.fetch_add(documents, Ordering::Relaxed) + documents);
        ControlFlow::Continue(())
    }

    fn pinned(&self, cursor: &str, closed: &[u32]) -> bool {
        self.output.pinned(cursor, closed)
    }

    fn in_parts(&self, found: Vec<Ranked>) -> bool {
        self.output.in_parts(found)
    }

    fn pause(&self, so_far: &SearchResponse) -> ControlFlow<()> {
        self.output.pause(so_far)
    }

    fn is_live(&self) -> bool {
        self.output.is_live()
    }

    fn progress(&self, _: Progress) {
        if !self.begun.swap(true, Ordering::Relaxed) {
            self.report(0);
        }
    }
}
