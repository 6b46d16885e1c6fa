//! This node's own part of a search: the engine's results, sent through a bounded channel.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use aeterna_access::Caller;
use aeterna_index::search::{
    Cancel, Ending, Match, Output, Progress, Ranked, SearchError, SearchRequest, SearchResponse,
    Skipped, about,
};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tokio::time::timeout;

use super::shards::{LocalShards, UnservedShard, searchable_shards};
use super::{Begin, Message, PartFailure};
use crate::access::Access;
use crate::api::result::write_result;
use crate::cluster::Cluster;
use crate::cluster::metrics::PartRunning;
use crate::first_pages::FirstPages;
use crate::slots::Slot;
use crate::telemetry::request::ACCESS_LOG;
use crate::telemetry::traces;

/// Capacity of the channel, in messages.
const PARTS_AHEAD: usize = 4;
/// Bytes of results per message; a single result may be larger.
const PART_BYTES: usize = 256 << 10;
/// Minimal time between two progress messages.
const PROGRESS_EVERY: Duration = Duration::from_millis(100);
/// Keepalives are only sent while there is nothing else to send.
const KEEPALIVE_INTERVAL: Duration = Duration::from_millis(250);

/// A running part of another node's search, which occupies a slot.
#[derive(Debug)]
pub struct PartSlot {
    pub _permit: OwnedSemaphorePermit,
    pub _counted: PartRunning,
}

/// Requested shards, each with the epoch in the caller's shard map.
pub type ShardEpochs = BTreeMap<u32, u64>;

/// The receiving end of a search. Dropping it cancels the search.
#[derive(Debug)]
pub struct MessageStream {
    pub parts: mpsc::Receiver<Message>,
    /// Whether results or the end have arrived.
    pub responded: Arc<AtomicBool>,
    /// Resumes a paused search.
    pub more: mpsc::Sender<()>,
    pub _guard: CancelOnDrop,
}

impl MessageStream {
    /// Returns a stream that only reports this failure, for a node that was not called.
    pub fn failed(failed: PartFailure) -> Self {
        let (sender, parts) = mpsc::channel(1);
        // The new channel has room for one message.
        let _ = sender.try_send(Message::Failed(failed));
        let guard = CancelOnDrop::new(Cancel::default());
        let (more, _) = mpsc::channel(1);
        Self { parts, responded: Arc::default(), more, _guard: guard }
    }

    /// Returns the next message, or a keepalive after [`KEEPALIVE_INTERVAL`]; `None` after the
    /// last.
    pub async fn next_or_keepalive(&mut self) -> Option<Message> {
        timeout(KEEPALIVE_INTERVAL, self.parts.recv())
            .await
            .unwrap_or(Some(Message::Progress(None)))
    }
}

#[derive(Debug)]
pub struct CancelOnDrop(Cancel);

impl CancelOnDrop {
    pub fn new(cancel: Cancel) -> Self {
        Self(cancel)
    }
}

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

/// Starts to search the wanted shards that this node serves; the first message lists the remaining
/// shards. Access is checked now, not when the request was made. `running` is dropped when the
/// search ends.
pub fn start(
    (cluster, access, pages): (&Cluster, &Arc<Access>, &Arc<FirstPages>),
    caller: &Caller,
    mut request: SearchRequest,
    wanted: &ShardEpochs,
    running: Option<PartSlot>,
) -> MessageStream {
    let (sender, parts) = mpsc::channel(PARTS_AHEAD);
    let (more, wanted_more) = mpsc::channel(1);
    let (map, wanted, caller) = (cluster.map(), wanted.clone(), caller.clone());
    let responded = Arc::new(AtomicBool::new(false));
    let response_flag = Arc::clone(&responded);
    let guard = CancelOnDrop::new(request.cancel.clone());
    let (manager, access) = (Arc::clone(cluster.manager()), Arc::clone(access));
    let pages = Arc::clone(pages);
    let span = tracing::Span::current();
    let slot = running.as_ref().map(|running| Slot::new(running._permit.semaphore()));
    // If the thread panics, the channel closes, and the receiver reports an interrupted search.
    tokio::task::spawn_blocking(move || {
        let _running = running;
        let _entered = span.enter();
        // This span exists only in traces, so that log lines name the request's span.
        let searching =
            || tracing::debug_span!("search of shards", shards = wanted.len()).entered();
        let _searching = traces::is_on().then(searching);
        let started = Instant::now();
        let (LocalShards { serving, away, stale: skipped }, visible) =
            searchable_shards((&manager, &access), &map, &wanted, (&caller, about(&request.query)));
        request.shards = Some(serving);
        request.visible = visible;
        request.unindexed = manager.unindexed();
        let output = PartOutput {
            begin: Begin { map_version: map.version(), away, pinned: String::new() },
            more: Mutex::new(wanted_more),
            held: Mutex::default(),
            progress: Mutex::new(started),
            responded: response_flag,
            shards: wanted.len(),
            sender,
            slot,
            skipped,
            started: Mutex::new(started),
            is_logged: AtomicBool::new(false),
        };
        let refused = request.require_complete && !output.skipped.is_empty();
        let answer = match refused {
            true => Err(SearchError::Incomplete(output.skipped.clone())),
            false => pages.search(&request, &output),
        };
        output.end(match answer {
            Ok(response) => {
                traces::searched(response.steps.iter().map(|step| (step.step, step.elapsed)));
                Message::End(Box::new(output.ending(response)))
            }
            Err(SearchError::Index(error)) => {
                tracing::error!(%error, "a search failed");
                Message::Failed(PartFailure::Broken(
                    "its index failed; its log has the cause".to_owned(),
                ))
            }
            Err(error) => Message::Failed(PartFailure::Refused(error.into())),
        });
    });
    MessageStream { parts, responded, more, _guard: guard }
}

/// Sends the engine's results to a channel. Results that arrive in quick succession are sent
/// together, so that the receiver wakes only once.
struct PartOutput {
    sender: mpsc::Sender<Message>,
    /// The slot of another node's search; `None` for this node's own searches.
    slot: Option<Slot>,
    begin: Begin,
    responded: Arc<AtomicBool>,
    more: Mutex<mpsc::Receiver<()>>,
    /// Warnings about this node's copies of shards.
    skipped: Vec<Skipped>,
    held: Mutex<Vec<Message>>,
    /// Time of the last progress message.
    progress: Mutex<Instant>,
    /// Time at which the search started or was last resumed.
    started: Mutex<Instant>,
    shards: usize,
    /// Whether the work done so far has been logged.
    is_logged: AtomicBool,
}

impl Output for PartOutput {
    fn write(&self, found: Match, into: &mut Vec<u8>) {
        write_result(&found, into);
    }

    fn send(&self, ranked: Vec<Ranked>) -> ControlFlow<()> {
        let mut batch = Vec::new();
        let mut bytes = 0;
        for one in ranked {
            bytes += one.results.iter().map(Vec::len).sum::<usize>();
            batch.push(one);
            if bytes >= PART_BYTES {
                self.hold(Message::Ranked(std::mem::take(&mut batch)));
                self.flush()?;
                bytes = 0;
            }
        }
        if !batch.is_empty() {
            self.hold(Message::Ranked(batch));
        }
        ControlFlow::Continue(())
    }

    fn pinned(&self, cursor: &str, closed: &[u32]) -> bool {
        let mut begin = Begin { pinned: cursor.to_owned(), ..self.begin.clone() };
        // These shards moved to another node just before the search.
        begin
            .away
            .extend(closed.iter().map(|shard| UnservedShard { shard: *shard, elsewhere: true }));
        let is_urgent = !begin.away.is_empty();
        self.hold(Message::Begin(begin));
        if is_urgent {
            // The receiver may have gone.
            let _ = self.flush();
        }
        true
    }

    fn in_parts(&self, found: Vec<Ranked>) -> bool {
        self.hold(Message::InParts(found));
        true
    }

    fn pause(&self, so_far: &SearchResponse) -> ControlFlow<()> {
        self.end(Message::Paused(Box::new(self.ending(so_far.clone()))));
        match self.wait(self.more.lock().recv()) {
            Some(()) => {
                *self.started.lock() = Instant::now();
                self.is_logged.store(false, Ordering::Relaxed);
                ControlFlow::Continue(())
            }
            // The receiver has enough results, or has gone.
            None => ControlFlow::Break(()),
        }
    }

    fn progress(&self, progress: Progress) {
        let mut last = self.progress.lock();
        if last.elapsed() >= PROGRESS_EVERY {
            *last = Instant::now();
            // Failures are ignored: the receiver may have gone, and if the channel is full, another
            // progress message follows.
            let _ = self.flush();
            let _ = self.sender.try_send(Message::Progress(Some(progress)));
        }
    }
}

impl PartOutput {
    fn ending(&self, response: SearchResponse) -> Ending {
        let mut ending = Ending::from(response);
        ending.summary.complete &= self.skipped.is_empty();
        ending.summary.skipped.extend(self.skipped.iter().cloned());
        ending
    }

    fn hold(&self, part: Message) {
        self.held.lock().push(part);
    }

    /// Waits for the receiver. During a long wait, the search slot is released for other searches.
    fn wait<T>(&self, merging: impl Future<Output = T>) -> T {
        let runtime = Handle::current();
        match &self.slot {
            Some(slot) => slot.wait(&runtime, merging),
            None => runtime.block_on(merging),
        }
    }

    fn flush(&self) -> ControlFlow<()> {
        for part in std::mem::take(&mut *self.held.lock()) {
            if matches!(
                part,
                Message::Ranked(_) | Message::Paused(_) | Message::End(_) | Message::Failed(_)
            ) {
                self.responded.store(true, Ordering::Release);
            }
            if self.wait(self.sender.send(part)).is_err() {
                return ControlFlow::Break(());
            }
        }
        ControlFlow::Continue(())
    }

    /// Sends the last message, or the last one before a pause.
    fn end(&self, part: Message) {
        // Skip the log line if the search ends without being resumed: its work was logged at the pause.
        if !self.is_logged.swap(true, Ordering::Relaxed) {
            let elapsed = self.started.lock().elapsed();
            let (duration_ms, shards) = (elapsed.as_secs_f64() * 1e3, self.shards);
            tracing::info!(target: ACCESS_LOG, duration_ms, shards, "searched a part");
        }
        self.hold(part);
        // The receiver may have gone.
        let _ = self.flush();
    }
}
