//! Tracks writers in a shard's folder, and waits for them when the shard is closed.
//!
//! Another process may use the folder once the shard is closed, so every writer must enter the gate first.

use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Condvar, Mutex};

use crate::options::ProgressSink;

#[derive(Default)]
pub(super) struct Gate {
    /// Changed only while `writers` is locked, so that nothing enters once closing waits for the last writer.
    closed: AtomicBool,
    writers: Mutex<usize>,
    left: Condvar,
}

impl Gate {
    /// Keeps the shard from closing until the guard is dropped. Returns `None` once the gate is closed.
    /// The gate is reentrant.
    pub(super) fn enter(&self) -> Option<impl Drop> {
        let mut writers = self.writers.lock();
        if self.is_closed() {
            return None;
        }
        *writers += 1;
        Some(scopeguard::guard(self, |gate| {
            *gate.writers.lock() -= 1;
            gate.left.notify_all();
        }))
    }

    pub(super) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Acquire)
    }

    /// Refuses new writers and waits until all others have left.
    pub(super) fn close(&self) {
        let mut writers = self.writers.lock();
        self.closed.store(true, Ordering::Release);
        while *writers > 0 {
            self.left.wait(&mut writers);
        }
    }
}

/// Cancels when the shard is closed or the caller's [`ProgressSink`] cancels.
pub(super) struct UntilClosed<'a> {
    pub(super) gate: &'a Gate,
    pub(super) progress: &'a dyn ProgressSink,
}

impl ProgressSink for UntilClosed<'_> {
    fn progress(&self, contents_done: u64, contents_total: u64, bytes_done: u64) {
        self.progress.progress(contents_done, contents_total, bytes_done);
    }

    fn cancelled(&self) -> bool {
        self.gate.is_closed() || self.progress.cancelled()
    }
}
