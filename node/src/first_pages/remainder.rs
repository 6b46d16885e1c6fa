//! Continues a search after a cached page, by repeating it and skipping the results of that page.

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicUsize, Ordering};

use aeterna_index::search::{Match, Output, Progress, Ranked, SearchResponse};

/// Passes on the results after the first `left` documents.
pub struct Remainder<'a> {
    output: &'a dyn Output,
    /// Documents that are still to be skipped.
    left: AtomicUsize,
}

impl<'a> Remainder<'a> {
    pub fn new(output: &'a dyn Output, sent: usize) -> Self {
        Self { output, left: AtomicUsize::new(sent) }
    }
}

impl Output for Remainder<'_> {
    fn write(&self, found: Match, into: &mut Vec<u8>) {
        self.output.write(found, into);
    }

    fn send(&self, mut ranked: Vec<Ranked>) -> ControlFlow<()> {
        // Only one thread sends results, so no stronger ordering is needed.
        let left = self.left.load(Ordering::Relaxed);
        let passed_over = left.min(ranked.len());
        self.left.store(left - passed_over, Ordering::Relaxed);
        let rest = ranked.split_off(passed_over);
        if rest.is_empty() { ControlFlow::Continue(()) } else { self.output.send(rest) }
    }

    // The cached page has already called `pinned` and `in_parts` on the output.
    fn pinned(&self, _: &str, _: &[u32]) -> bool {
        true
    }

    fn in_parts(&self, _: Vec<Ranked>) -> bool {
        true
    }

    fn pause(&self, so_far: &SearchResponse) -> ControlFlow<()> {
        match self.left.load(Ordering::Relaxed) {
            0 => self.output.pause(so_far),
            _ => ControlFlow::Continue(()),
        }
    }

    fn progress(&self, progress: Progress) {
        self.output.progress(progress);
    }
}
