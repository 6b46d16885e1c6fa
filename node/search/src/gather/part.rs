//! This node's own part of a search: the engine's results, sent through a bounded channel.

use std::collections::BTreeMap;
use std::mem;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use aeterna_access::Caller;
use aeterna_index::search::{
    Cancel, Ending, Ranked, SearchError, SearchEvent, SearchResponse, Skipped,
};
use aeterna_node_service::access::Access;
use aeterna_node_service::cluster::Cluster;
use aeterna_node_service::cluster::metrics::PartRunning;
use aeterna_node_service::telemetry::request::ACCESS_LOG;
use aeterna_node_service::telemetry::traces;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tokio::time::timeout;

use super::shards::{LocalShards, UnservedShard, searchable_shards};
use super::{Begin, Message, PartFailure};
use crate::first_pages::{FirstPages, LocalSearch, Reader};
use crate::parsed::ParsedRequest;
use crate::slots::Slot;

/// Capacity of the channel, in messages.
const PARTS_AHEAD: usize = 4;
/// Bytes of results per message; a single result may be larger.
const PART_BYTES: usize = 256 << 10;
/// Minimum time between two progress messages.
const PROGRESS_EVERY: Duration = Duration::from_millis(100);
/// Keepalives are only sent while there is nothing else to send.
pub const KEEPALIVE_INTERVAL: Duration = Duration::from_millis(250);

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

    /// Returns the next message, or a keepalive after `KEEPALIVE_INTERVAL`; `None` after the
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
    mut request: ParsedRequest,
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
            searchable_shards((&manager, &access), &map, &wanted, (&caller, &request.parsed()));
        request.shards = Some(serving);
        request.visible = visible;
        request.unindexed = manager.unindexed();
        let is_refused = request.require_complete && !skipped.is_empty();
        let mut outbox = Outbox {
            sender,
            slot,
            begin: Begin { map_version: map.version(), away, pinned: String::new() },
            responded: response_flag,
            more: wanted_more,
            skipped,
            held: Vec::new(),
            reported: started,
            started: Some(started),
            shards: wanted.len(),
        };
        let answer = match is_refused {
            true => Err(SearchError::Incomplete(outbox.skipped.clone())),
            false => outbox.run(LocalSearch::start(&pages, &request, Reader::Merger)),
        };
        outbox.end(match answer {
            Ok(response) => {
                traces::searched(response.steps.iter().map(|step| (step.step, step.elapsed)));
                Message::End(outbox.ending(response))
            }
            Err(SearchError::Index(error)) if error.is_unfetched() => {
                tracing::warn!(%error, "cannot search a shard that is being restored");
                let why = "it is restoring a shard, and cold storage fails";
                Message::Failed(PartFailure::Broken(why.to_owned()))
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

/// Sends the events of a search to a channel. Messages that follow each other quickly are sent together, so that the
/// receiver wakes only once.
struct Outbox {
    sender: mpsc::Sender<Message>,
    /// The slot of another node's search; `None` for this node's own searches.
    slot: Option<Slot>,
    begin: Begin,
    responded: Arc<AtomicBool>,
    more: mpsc::Receiver<()>,
    /// Warnings about this node's copies of shards.
    skipped: Vec<Skipped>,
    held: Vec<Message>,
    /// Time of the last progress message.
    reported: Instant,
    /// When the search started or last resumed; `None` once that work has been logged.
    started: Option<Instant>,
    shards: usize,
}

impl Outbox {
    /// Forwards the events of a search, and resumes the search whenever the receiver asks for more.
    fn run(&mut self, mut search: LocalSearch) -> Result<SearchResponse, SearchError> {
        loop {
            for event in &mut search {
                if self.pass_on(event?).is_break() {
                    return Err(SearchError::Cancelled);
                }
            }
            let response = search.response()?;
            if !search.can_resume() {
                return Ok(response);
            }
            self.end(Message::Paused(self.ending(response.clone())));
            // The channel closes when the receiver has enough results, or has gone.
            if wait(self.slot.as_ref(), self.more.recv()).is_none() {
                return Ok(response);
            }
            self.started = Some(Instant::now());
            search.resume();
        }
    }

    /// Returns `Break` if the receiver has gone.
    fn pass_on(&mut self, event: SearchEvent) -> ControlFlow<()> {
        match event {
            SearchEvent::Pinned { cursor, closed } => {
                let mut begin = Begin { pinned: cursor, ..self.begin.clone() };
                // These shards moved to another node just before the search.
                let moved = |shard| UnservedShard { shard, elsewhere: true };
                begin.away.extend(closed.into_iter().map(moved));
                let is_urgent = !begin.away.is_empty();
                self.held.push(Message::Begin(begin));
                if is_urgent {
                    self.flush()?;
                }
            }
            SearchEvent::InParts(found) => self.held.push(Message::InParts(found)),
            SearchEvent::Results(ranked) => self.pass_on_results(ranked)?,
            SearchEvent::Progress(progress) if self.reported.elapsed() >= PROGRESS_EVERY => {
                self.reported = Instant::now();
                self.flush()?;
                // If the channel is full, a later progress message replaces this one.
                let _ = self.sender.try_send(Message::Progress(Some(progress)));
            }
            SearchEvent::Progress(_) => {}
        }
        ControlFlow::Continue(())
    }

    fn pass_on_results(&mut self, ranked: Vec<Ranked>) -> ControlFlow<()> {
        let mut batch = Vec::new();
        let mut bytes = 0;
        for one in ranked {
            bytes += one.results.iter().map(Vec::len).sum::<usize>();
            batch.push(one);
            if bytes >= PART_BYTES {
                self.held.push(Message::Ranked(mem::take(&mut batch)));
                self.flush()?;
                bytes = 0;
            }
        }
        if !batch.is_empty() {
            self.held.push(Message::Ranked(batch));
        }
        ControlFlow::Continue(())
    }

    fn ending(&self, response: SearchResponse) -> Box<Ending> {
        let mut ending = Ending::from(response);
        ending.summary.complete &= self.skipped.is_empty();
        ending.summary.skipped.extend(self.skipped.iter().cloned());
        Box::new(ending)
    }

    fn flush(&mut self) -> ControlFlow<()> {
        for part in mem::take(&mut self.held) {
            if matches!(
                part,
                Message::Ranked(_) | Message::Paused(_) | Message::End(_) | Message::Failed(_)
            ) {
                self.responded.store(true, Ordering::Release);
            }
            if wait(self.slot.as_ref(), self.sender.send(part)).is_err() {
                return ControlFlow::Break(());
            }
        }
        ControlFlow::Continue(())
    }

    /// Sends the last message, or the last one before a pause.
    fn end(&mut self, part: Message) {
        if let Some(started) = self.started.take() {
            let (duration_ms, shards) = (started.elapsed().as_secs_f64() * 1e3, self.shards);
            tracing::info!(target: ACCESS_LOG, duration_ms, shards, "searched a part");
        }
        self.held.push(part);
        // The receiver may have gone.
        let _ = self.flush();
    }
}

/// Waits for the receiver. During a long wait, the slot is released for other searches.
fn wait<T>(slot: Option<&Slot>, receiver: impl Future<Output = T>) -> T {
    let runtime = Handle::current();
    match slot {
        Some(slot) => slot.wait(&runtime, receiver),
        None => runtime.block_on(receiver),
    }
}
