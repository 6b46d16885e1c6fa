//! A local file that has the full length of its object, and is filled in any order: by searches with the ranges that
//! they need, and by the download with the rest.

mod mending;

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use aeterna_index::RemoteFile;
use parking_lot::{Condvar, Mutex, MutexGuard};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::watch;

use super::calls::{Calls, FetchedPart, ranges};
use super::counters::{ColdAction, ColdOutcome};
use super::priority::{Need, Refusal, Ticket};
use super::range_set::RangeSet;
use super::upload::blocking;
use super::{ColdError, ColdFile};

/// Ranges are widened to whole blocks.
const BLOCK_BYTES: u64 = 4 << 10;
/// The block for a range that was not announced, as its neighbours are likely to be read next.
const AWAITED_BLOCK_BYTES: u64 = 64 << 10;
/// Ranges with at most this many bytes between them are fetched by one call.
const MAX_GAP_BYTES: u64 = 16 << 10;
pub(crate) const MAX_RANGE_BYTES: u64 = 512 << 10;
/// An unannounced read that follows this many present bytes counts as a scan.
const SCAN_BYTES: u64 = 256 << 10;
const READ_AHEAD_BYTES: u64 = 4 << 20;
/// Time limit of a search's range, with all attempts.
const RANGE_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval at which a waiting search asks again while too many ranges are pending.
const FULL_RETRY: Duration = Duration::from_millis(20);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lane {
    Download,
    /// Ahead of all downloads. The caller must hold the slot of a [`Ticket`].
    Urgent,
}

pub(crate) struct SparseFile {
    pub(crate) object: ColdFile,
    pub(crate) path: PathBuf,
    pub(crate) calls: Arc<Calls>,
    runtime: Handle,
    has_ended: watch::Receiver<bool>,
    state: Mutex<State>,
    changed: Condvar,
    /// Held during a write, so that no byte is written twice.
    writing: Mutex<()>,
    this: Weak<Self>,
}

#[derive(Default)]
struct State {
    present: RangeSet,
    /// Ranges that are being fetched for searches. The parts of the download are not among them, as searches must not
    /// wait for those.
    pending: RangeSet,
    /// Present ranges that a search has found damaged, and that are being fetched again.
    doubted: RangeSet,
    /// Ranges that were fetched again, or are doubted.
    refetched: RangeSet,
    /// Why the last range failed.
    failure: String,
    is_lost: bool,
}

impl State {
    /// Returns the calls that fetch the bytes of `wanted` that are neither present nor pending.
    fn plan(&self, wanted: &RangeSet) -> Vec<Range<u64>> {
        let absent = wanted.ranges().flat_map(|range| self.present.gaps(&range));
        let mut merged: Vec<Range<u64>> = Vec::new();
        for gap in absent.flat_map(|range| self.pending.gaps(&range)) {
            match merged.last_mut() {
                Some(last)
                    if gap.start - last.end <= MAX_GAP_BYTES
                        && !self.pending.overlaps(&(last.end..gap.start)) =>
                {
                    last.end = gap.end;
                }
                _ => merged.push(gap),
            }
        }
        let split = |Range { start, end }: Range<u64>| {
            ranges(end - start, MAX_RANGE_BYTES).map(move |one| start + one.start..start + one.end)
        };
        merged.into_iter().flat_map(split).collect()
    }

    fn is_readable(&self, range: &Range<u64>) -> bool {
        self.present.covers(range) && !self.doubted.overlaps(range)
    }

    fn expects(&self, range: &Range<u64>) -> bool {
        self.present.gaps(range).iter().all(|gap| self.pending.covers(gap))
    }
}

impl SparseFile {
    /// The file at `path` must have the length of `object`. Must be called in a runtime.
    pub(crate) fn new(
        calls: &Arc<Calls>,
        object: ColdFile,
        path: PathBuf,
        has_ended: watch::Receiver<bool>,
    ) -> Arc<Self> {
        Arc::new_cyclic(|this| Self {
            object,
            path,
            calls: Arc::clone(calls),
            runtime: Handle::current(),
            has_ended,
            state: Mutex::default(),
            changed: Condvar::new(),
            writing: Mutex::default(),
            this: Weak::clone(this),
        })
    }

    pub(crate) fn present_bytes(&self) -> u64 {
        self.state.lock().present.ranges().map(|range| range.end - range.start).sum()
    }

    /// Continues with the bytes that an ended restore has written to the same file.
    pub(crate) fn adopt(&self, earlier: &Self) {
        let earlier = earlier.state.lock();
        let mut state = self.state.lock();
        earlier.present.ranges().for_each(|range| state.present.insert(range));
    }

    /// Returns the parts of `range` that the file lacks.
    fn gaps(&self, range: &Range<u64>) -> Vec<Range<u64>> {
        self.state.lock().present.gaps(range)
    }

    pub(crate) fn set_lost(&self, error: &ColdError) {
        let mut state = self.state.lock();
        (state.is_lost, state.failure) = (true, error.to_string());
        self.changed.notify_all();
    }

    /// Fetches a part from its first missing byte to its last.
    pub(crate) async fn fill(
        self: &Arc<Self>,
        part: &Range<u64>,
        lane: Lane,
    ) -> Result<(), ColdError> {
        let gaps = self.gaps(part);
        let Some((first, last)) = gaps.first().zip(gaps.last()) else { return Ok(()) };
        let range = first.start..last.end;
        let file = Arc::clone(self);
        let fetched = self.fetch(&range, lane).await?;
        blocking(move || file.write(&range, fetched.bytes())).await
    }

    async fn fetch(&self, range: &Range<u64>, lane: Lane) -> Result<FetchedPart, ColdError> {
        let part = match lane {
            Lane::Download => self.calls.part(&self.object.key, range.clone()).await?,
            Lane::Urgent => self.calls.urgent_part(&self.object, range.clone()).await?,
        };
        if part.bytes().len() as u64 != range.end - range.start {
            let detail = format!("it has fewer than its {} bytes", self.object.bytes);
            return Err(ColdError::Damaged { key: self.object.key.clone(), detail });
        }
        Ok(part)
    }

    /// The file is opened for each write, since a node may restore more files than it can keep open.
    fn open(&self) -> io::Result<File> {
        let file = File::options().read(true).write(true).open(&self.path)?;
        // After the end, the path may name a file of another restore.
        if *self.has_ended.borrow() { Err(ended()) } else { Ok(file) }
    }

    /// Writes the fetched bytes of `range` that the file lacks. Blocks.
    fn write(&self, range: &Range<u64>, bytes: &[u8]) -> Result<(), ColdError> {
        let failed = |error| ColdError::io("cannot write", &self.path)(error);
        let file = self.open().map_err(failed)?;
        let _writing = self.writing.lock();
        for gap in self.gaps(range) {
            let within = (gap.start - range.start) as usize..(gap.end - range.start) as usize;
            file.write_all_at(&bytes[within], gap.start).map_err(failed)?;
        }
        self.state.lock().present.insert(range.clone());
        self.changed.notify_all();
        Ok(())
    }

    /// Starts the fetches for the blocks of `wanted`. Fails if any is refused.
    fn start(&self, wanted: &[Range<u64>], block: u64, need: Need) -> Result<(), Refusal> {
        let mut blocks = RangeSet::default();
        let size = self.object.bytes;
        for range in wanted.iter().filter(|range| range.start < range.end.min(size)) {
            let end = range.end.min(size).next_multiple_of(block).min(size);
            blocks.insert(range.start - range.start % block..end);
        }
        let Some(this) = self.this.upgrade() else { return Ok(()) };
        let mut started = Vec::new();
        let mut refusal = Ok(());
        let mut state = self.state.lock();
        if state.is_lost || *self.has_ended.borrow() {
            return Ok(());
        }
        for range in state.plan(&blocks) {
            match self.calls.priority.admit(range.end - range.start, need) {
                Ok(ticket) => {
                    state.pending.insert(range.clone());
                    started.push(Fetch { file: Arc::clone(&this), range, ticket });
                }
                Err(error) => refusal = Err(error),
            }
        }
        // A runtime that has stopped drops the task at once, and that locks the state.
        drop(state);
        for fetch in started {
            self.runtime.spawn(fetch.run());
        }
        refusal
    }

    fn fetch_and_wait(&self, range: &Range<u64>, deadline: Instant) -> io::Result<()> {
        let mut started = self.start_awaited(range);
        let mut state = self.state.lock();
        loop {
            if state.is_readable(range) {
                return Ok(());
            }
            if *self.has_ended.borrow() {
                return Err(ended());
            }
            let is_expected = state.expects(range);
            match started {
                _ if state.is_lost => return Err(io::Error::other(state.failure.clone())),
                Ok(()) if !is_expected => return Err(io::Error::other(state.failure.clone())),
                Err(Refusal::Failing) if !is_expected => {
                    return Err(io::Error::other("reads from cold storage are failing"));
                }
                _ if Instant::now() >= deadline => return Err(io::ErrorKind::TimedOut.into()),
                Err(Refusal::Full) => {
                    self.changed.wait_until(&mut state, deadline.min(Instant::now() + FULL_RETRY));
                    started = MutexGuard::unlocked(&mut state, || self.start_awaited(range));
                }
                Ok(()) | Err(Refusal::Failing) => _ = self.changed.wait_until(&mut state, deadline),
            }
        }
    }

    /// Starts the fetch of a range unless it is present or pending, and reads ahead of a scan.
    fn start_awaited(&self, range: &Range<u64>) -> Result<(), Refusal> {
        let state = self.state.lock();
        if state.expects(range) {
            return Ok(());
        }
        let before = range.start.checked_sub(SCAN_BYTES).map(|start| start..range.start);
        let is_scan = before.is_some_and(|before| state.present.covers(&before));
        drop(state);
        self.start(std::slice::from_ref(range), AWAITED_BLOCK_BYTES, Need::Awaited)?;
        if is_scan {
            let ahead = range.end..range.end.saturating_add(READ_AHEAD_BYTES);
            self.request(std::slice::from_ref(&ahead));
        }
        Ok(())
    }
}

impl RemoteFile for SparseFile {
    fn request(&self, ranges: &[Range<u64>]) {
        // A refused range is asked for again when a search waits for it.
        let _ = self.start(ranges, BLOCK_BYTES, Need::Announced);
    }

    fn fetch_again(&self, range: Range<u64>) {
        if let Some(this) = self.this.upgrade() {
            this.doubt(range);
        }
    }

    fn wait_for(&self, range: Range<u64>, deadline: Instant) -> io::Result<()> {
        if range.end > self.object.bytes {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if self.state.lock().is_readable(&range) {
            return Ok(());
        }
        let is_threaded = |runtime: Handle| runtime.runtime_flavor() == RuntimeFlavor::MultiThread;
        if Handle::try_current().is_ok_and(is_threaded) {
            // A worker of the runtime must hand over its tasks, as the fetch may be among them.
            tokio::task::block_in_place(|| self.fetch_and_wait(&range, deadline))
        } else {
            self.fetch_and_wait(&range, deadline)
        }
    }
}

fn ended() -> io::Error {
    io::Error::other("the restore of the shard has ended")
}

/// A range that is fetched for searches. Dropping it wakes those that wait for it.
struct Fetch {
    file: Arc<SparseFile>,
    range: Range<u64>,
    ticket: Ticket,
}

impl Fetch {
    async fn run(self) {
        let mut has_ended = self.file.has_ended.clone();
        let fetched = tokio::select! {
            biased;
            _ = has_ended.wait_for(|has_ended| *has_ended) => return,
            fetched = self.fetch() => fetched,
        };
        match fetched {
            Ok(()) => {}
            Err(error) if error.is_lost() => self.file.set_lost(&error),
            Err(error) => {
                tracing::debug!(%error, "cannot fetch a range for a search");
                self.file.state.lock().failure = error.to_string();
            }
        }
    }

    async fn fetch(&self) -> Result<(), ColdError> {
        let calls = &self.file.calls;
        let object = &self.file.object;
        let unavailable =
            |reason: &str| ColdError::unavailable(ColdAction::Read, &object.key, reason);
        let _slot = self.ticket.slot().await;
        if self.file.state.lock().present.covers(&self.range) {
            return Ok(());
        }
        if self.ticket.is_futile() {
            return Err(unavailable("other reads have just failed"));
        }
        let fetching = self.file.fetch(&self.range, Lane::Urgent);
        let fetched = tokio::time::timeout(RANGE_TIMEOUT, fetching).await.unwrap_or_else(|_| {
            let reason = format!("no answer within {RANGE_TIMEOUT:?}");
            calls.counters.failed(ColdAction::Read, ColdOutcome::Failed, &reason);
            Err(unavailable(&reason))
        });
        if fetched.as_ref().is_err_and(|error| !error.is_lost()) {
            calls.priority.note_failure();
        }
        let part = fetched?;
        let file = Arc::clone(&self.file);
        let range = self.range.clone();
        calls.counters.fetched_for_search(part.bytes().len() as u64);
        blocking(move || file.write(&range, part.bytes())).await
    }
}

impl Drop for Fetch {
    fn drop(&mut self) {
        self.file.state.lock().pending.remove(&self.range);
        self.file.changed.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn near_ranges_are_merged_and_none_is_fetched_twice_at_once() {
        let set = |ranges: &[(u64, u64)]| {
            let mut set = RangeSet::default();
            ranges.iter().for_each(|(start, end)| set.insert(start << 10..end << 10));
            set
        };
        let present = set(&[(4, 8), (200, 300)]);
        let pending = set(&[(104, 108)]);
        let state = State { present, pending, ..State::default() };
        let wanted = set(&[(0, 12), (20, 24), (100, 112), (196, 304), (1000, 1600)]);
        let planned = state.plan(&wanted).into_iter().map(|one| (one.start >> 10, one.end >> 10));
        assert_eq!(
            planned.collect::<Vec<_>>(),
            [(0, 24), (100, 104), (108, 112), (196, 200), (300, 304), (1000, 1512), (1512, 1600)]
        );
    }
}
