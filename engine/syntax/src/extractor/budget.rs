//! The limit on the work for one file. It counts steps instead of time, so that it does not depend on the machine's
//! load.

use std::ops::ControlFlow;
use std::time::Duration;

use super::limits::{DEFAULT_TIME, Limits, SymbolError};

/// Steps for each byte. Source code takes about one, and tables of short numbers up to four.
const STEPS_PER_BYTE: u128 = 16;
/// Steps for each byte of the densest source code.
const DENSE_STEPS_PER_BYTE: u64 = 4;
/// Maximum steps for a file of any size. A syntax tree takes about 30 bytes per step, so this also caps it at 512 MiB.
const MAX_STEPS: u128 = 1 << 24;
/// Smaller files get the budget of this size, since a small file can be complicated throughout.
const MIN_BYTES: u128 = 32 << 10;
/// Number of bytes read by a lexer that count as one step. Lexers are charged because they read an unterminated string
/// to its end from every possible start.
const BYTES_PER_STEP: u64 = 64;
/// Steps of tree-sitter's parser between two calls of its progress callback.
pub(super) const STEPS_BETWEEN_CHECKS: u32 = 100;
/// Number of checks between two calls of `cancelled`.
const CANCELLATION_INTERVAL: u32 = 64;

pub(super) struct Budget<'a> {
    limit: Duration,
    steps: u64,
    checks: u32,
    cancelled: &'a dyn Fn() -> bool,
}

impl<'a> Budget<'a> {
    pub(super) fn new(limits: &Limits, bytes: usize, cancelled: &'a dyn Fn() -> bool) -> Self {
        let usual = ((bytes as u128).max(MIN_BYTES) * STEPS_PER_BYTE).min(MAX_STEPS);
        let steps = usual.saturating_mul(limits.time.as_micros()) / DEFAULT_TIME.as_micros();
        let steps = u64::try_from(steps).unwrap_or(u64::MAX);
        Self { limit: limits.time, steps, checks: 0, cancelled }
    }

    pub(super) fn steps_of_bytes(bytes: u64) -> u32 {
        u32::try_from(bytes / BYTES_PER_STEP).unwrap_or(u32::MAX)
    }

    /// Whether enough steps are left to parse this many bytes of valid code.
    pub(super) fn allows_parsing(&self, bytes: usize) -> bool {
        self.steps / DENSE_STEPS_PER_BYTE >= bytes as u64 && !self.is_cancelled()
    }

    /// Counts completed steps. Breaks if none are left or the extraction was cancelled.
    pub(super) fn spend(&mut self, steps: u32) -> ControlFlow<()> {
        self.checks += 1;
        if self.checks == CANCELLATION_INTERVAL {
            self.checks = 0;
            if (self.cancelled)() {
                return ControlFlow::Break(());
            }
        }
        match self.steps.checked_sub(u64::from(steps)) {
            Some(left) => {
                self.steps = left;
                ControlFlow::Continue(())
            }
            None => ControlFlow::Break(()),
        }
    }

    pub(super) fn is_cancelled(&self) -> bool {
        (self.cancelled)()
    }

    pub(super) fn error(&self) -> SymbolError {
        SymbolError::TimedOut { limit: self.limit }
    }
}
