//! Waits for the bytes of a remote file, within the limits of the work that reads them.
//!
//! Reads happen deep inside tables, lists and tantivy, so a search does not pass its limits down. It makes them those of
//! its threads instead.

use std::cell::RefCell;
use std::io::ErrorKind;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::RemoteFile;
use crate::IndexError;
use crate::residency::{Faults, Watching, watch};

/// Longest wait for one range.
const MAX_WAIT: Duration = Duration::from_secs(10);
/// Time after which a wait notices that it was cancelled.
const STEP: Duration = Duration::from_millis(50);

/// Work that limits its waits, and learns of all failed reads, even those whose errors are dropped.
pub(crate) trait Waiter: Send + Sync {
    fn faults(&self) -> Arc<Faults>;
    /// Begins a wait, and returns how long it may last.
    fn begin(&self) -> Duration;
    fn end(&self, waited: Duration);
    /// Whether further waiting is useless.
    fn has_given_up(&self) -> bool;
    fn note_failure(&self, path: &Path);
}

thread_local! {
    static WAITER: RefCell<Option<Arc<dyn Waiter>>> = const { RefCell::new(None) };
}

/// Guard that restores the thread's previous waiter.
#[must_use]
pub(crate) struct Entered {
    previous: Option<Arc<dyn Waiter>>,
    _watching: Option<Watching>,
}

impl Drop for Entered {
    fn drop(&mut self) {
        WAITER.set(self.previous.take());
    }
}

/// Sets the waiter for the reads of this thread.
pub(crate) fn enter(waiter: Option<Arc<dyn Waiter>>) -> Entered {
    let _watching = waiter.as_ref().map(|waiter| watch(waiter.faults()));
    Entered { previous: WAITER.replace(waiter), _watching }
}

pub(crate) fn current() -> Option<Arc<dyn Waiter>> {
    WAITER.with_borrow(Clone::clone)
}

/// Blocks until bytes are in the local file at `path`.
pub(crate) fn for_bytes(
    file: &dyn RemoteFile,
    path: &Path,
    range: Range<u64>,
) -> Result<(), IndexError> {
    let is_pending = |outcome: &std::io::Result<()>| {
        outcome.as_ref().is_err_and(|error| error.kind() == ErrorKind::TimedOut)
    };
    let started = Instant::now();
    let mut outcome = file.wait_for(range.clone(), started);
    if is_pending(&outcome) {
        let waiter = current();
        let limit = waiter.as_ref().map_or(MAX_WAIT, |waiter| waiter.begin().min(MAX_WAIT));
        let has_given_up = || waiter.as_ref().is_some_and(|waiter| waiter.has_given_up());
        while is_pending(&outcome) && started.elapsed() < limit && !has_given_up() {
            outcome = file.wait_for(range.clone(), (started + limit).min(Instant::now() + STEP));
        }
        if let Some(waiter) = &waiter {
            waiter.end(started.elapsed());
        }
    }
    outcome.map_err(|error| failure(path, error.to_string()))
}

/// Returns the error for bytes that did not arrive, or not intact.
pub(crate) fn failure(path: &Path, detail: String) -> IndexError {
    if let Some(waiter) = current() {
        waiter.note_failure(path);
    }
    IndexError::unfetched(path, detail)
}
