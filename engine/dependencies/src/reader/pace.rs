//! Limits the work for one file, and lets the caller interrupt it.

use std::cell::{Cell, OnceCell};

use crate::Unread;

/// A step, such as reading one value, takes well under a microsecond.
const STEPS_PER_CHECK: usize = 1 << 12;
/// The limit on the work for a file, including the related files that it is the first to need.
const MAX_STEPS: usize = 1 << 24;

pub(crate) struct Pace<'a> {
    go_on: &'a dyn Fn() -> bool,
    steps: Cell<usize>,
    stopped: OnceCell<Unread>,
}

impl<'a> Pace<'a> {
    pub(crate) fn new(go_on: &'a dyn Fn() -> bool) -> Self {
        Self { go_on, steps: Cell::new(0), stopped: OnceCell::new() }
    }

    pub(crate) fn without_deadline() -> Self {
        Self::new(&|| true)
    }

    /// Counts work. After one failure all calls fail, so only the last one needs to report it.
    pub(crate) fn take(&self, steps: usize) -> Result<(), Unread> {
        let before = self.steps.replace(self.steps.get().saturating_add(steps));
        if self.steps.get() > MAX_STEPS {
            self.stop(Unread::TooLarge);
        } else if before / STEPS_PER_CHECK != self.steps.get() / STEPS_PER_CHECK && !(self.go_on)()
        {
            self.stop(Unread::Interrupted);
        }
        self.stopped.get().cloned().map_or(Ok(()), Err)
    }

    pub(crate) fn stop(&self, cause: Unread) {
        self.stopped.get_or_init(|| cause);
    }

    pub(crate) fn steps(&self) -> usize {
        self.steps.get()
    }
}
