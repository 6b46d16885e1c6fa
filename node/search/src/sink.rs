//! The receiver of a search's results, which arrive as JSON and in rank order.

use std::ops::ControlFlow;

use aeterna_index::search::{Progress, Ranked};

pub trait Sink {
    /// Receives the next results. Waiting for a slow client does not count against the search's deadline. `Break`
    /// cancels the search.
    fn send(&mut self, ranked: Vec<Ranked>) -> ControlFlow<()>;

    /// Must not block.
    fn progress(&mut self, _progress: Progress) {}

    /// Returns whether a client reads the results as they are sent, so that they must not be held back.
    fn is_live(&self) -> bool {
        false
    }
}

impl Sink for Vec<Ranked> {
    fn send(&mut self, ranked: Vec<Ranked>) -> ControlFlow<()> {
        self.extend(ranked);
        ControlFlow::Continue(())
    }
}

/// Passes results on after a function has seen them. It may remove some.
pub(crate) struct Inspected<'a>(pub &'a mut dyn Sink, pub &'a mut dyn FnMut(&mut Vec<Ranked>));

impl Sink for Inspected<'_> {
    fn send(&mut self, mut ranked: Vec<Ranked>) -> ControlFlow<()> {
        self.1(&mut ranked);
        self.0.send(ranked)
    }

    fn progress(&mut self, progress: Progress) {
        self.0.progress(progress);
    }

    fn is_live(&self) -> bool {
        self.0.is_live()
    }
}
