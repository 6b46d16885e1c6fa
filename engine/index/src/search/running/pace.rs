//! Lets long work check the limits of its search and give way to other searches.

use std::cell::Cell;

use super::budget::Budget;
use super::workers::Workers;

/// Number of steps between two checks of the clock: about a millisecond, as a step takes some nanoseconds.
const STEPS_PER_CHECK: usize = 1 << 18;

/// One thread's handle to the limits of a search and to its share of the processors.
pub(crate) struct Pace<'a> {
    budget: &'a Budget,
    workers: Option<&'a Workers<'a>>,
    /// Number of steps until the next check of the clock.
    left: Cell<usize>,
}

/// Error for a search that has reached a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Stopped;

impl<'a> Pace<'a> {
    /// Creates the limits for one thread of a search. Use them during the search's turn.
    pub(crate) fn new(budget: &'a Budget, workers: &'a Workers<'a>) -> Self {
        Self { budget, workers: Some(workers), left: Cell::new(STEPS_PER_CHECK) }
    }

    pub(crate) fn alone(budget: &'a Budget) -> Self {
        Self { budget, workers: None, left: Cell::new(STEPS_PER_CHECK) }
    }

    /// Charges `steps` of work in advance, and checks the clock every [`STEPS_PER_CHECK`] steps.
    #[inline]
    pub(crate) fn take(&self, steps: usize) -> Result<(), Stopped> {
        match self.left.get().checked_sub(steps) {
            Some(left) => {
                self.left.set(left);
                Ok(())
            }
            None => self.check(),
        }
    }

    #[cold]
    fn check(&self) -> Result<(), Stopped> {
        self.left.set(STEPS_PER_CHECK);
        if self.go_on() { Ok(()) } else { Err(Stopped) }
    }

    /// Gives way to other searches if it is their turn. Returns whether this one may go on afterwards.
    pub(crate) fn go_on(&self) -> bool {
        self.give_way();
        self.budget.go_on()
    }

    /// Like [`go_on`](Self::go_on), and counts bytes that were read.
    pub(crate) fn read(&self, bytes: usize) -> bool {
        self.give_way();
        self.budget.read(bytes)
    }

    /// Like [`go_on`](Self::go_on), and counts matches.
    pub(crate) fn matched(&self, matches: u64) -> bool {
        self.give_way();
        self.budget.matched(matches)
    }

    /// Returns whether a limit was reached, according to the last check by any thread.
    pub(crate) fn has_run_out(&self) -> bool {
        self.budget.has_run_out()
    }

    fn give_way(&self) {
        if let Some(workers) = self.workers {
            workers.give_way();
        }
    }
}
