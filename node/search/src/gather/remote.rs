//! Another node's part of a search, received over a streaming call.

use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use aeterna_access::{Actor, SignInMethod};
use aeterna_cluster::name::NodeName;
use aeterna_cluster::peers::NodeClient;
use aeterna_index::search::{Place, Progress, RankKey, Ranked, SearchRequest, SourceEnd};
use aeterna_node_api::json;
use aeterna_node_api::problem::Refusal;
use aeterna_node_request::problem::Problem;
use aeterna_node_service::access::encode_caller;
use aeterna_node_service::cluster::{Cluster, reason_of};
use aeterna_node_service::telemetry::request::current;
use aeterna_node_service::telemetry::traces;
use aeterna_proto::{self as proto, search_part};
use futures_util::StreamExt;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tonic::metadata::{AsciiMetadataKey, AsciiMetadataValue, BinaryMetadataValue, MetadataMap};
use tonic::{Code, Status};
use tracing::Instrument;
use uuid::Uuid;

use super::inbox;
use super::part::{CancelOnDrop, PartStream};
use super::plan::Assignment;
use super::shards::UnservedShard;
use super::{Begin, GatherFailure, NodeFailure, NodeMessage};
use crate::parsed::ParsedRequest;

/// Error text for a node that would ignore the caller's permissions.
pub const WITHOUT_ACCESS: &str =
    "it has no access control; upgrade it, or give it the settings of this node";
/// Metadata of a search call with the maximum number of matches per result. Earlier releases return at most 1,000, and
/// mark the results that have more.
pub const RANGES_METADATA: &str = "aeterna-ranges-per-file";
/// Metadata of a search call with the maximum length of a line that is returned whole. Earlier releases cut lines of
/// more than 2,048 bytes, and mark their chunks.
pub const LINE_BYTES_METADATA: &str = "aeterna-line-bytes";
/// Metadata of a search call whose results may be frames of the lines format. Earlier releases send JSON regardless.
pub const LINES_METADATA: &str = "aeterna-lines";
/// Metadata of a search call that only counts, with the name of the method. Earlier releases count exactly, but not by folder.
pub const COUNT_METADATA: &str = "aeterna-count";
/// Metadata of a search call in file order, with the encoded position. Earlier releases answer in rank order.
pub const AFTER_METADATA: &str = "aeterna-after-bin";
/// Metadata of a search call in which a replica leaves the copies that are behind to their owners. Earlier releases ignore it.
pub const DECLINE_METADATA: &str = "aeterna-may-decline";
/// Maximum number of messages that are passed on together: the beginning, the results and the end of a usual page.
const MAX_BATCH: usize = 3;

/// Starts a search on another node. It fails if the node sends nothing for [`Cluster::peer_timeout`].
pub fn start(
    cluster: &Arc<Cluster>,
    caller: &Actor,
    request: ParsedRequest,
    assignment: &Assignment,
    until: Instant,
) -> PartStream {
    let (sender, parts) = inbox::channel();
    let (more, wanted_more) = mpsc::channel(1);
    let guard = CancelOnDrop::new(request.cancel.clone());
    let client = cluster.client(&assignment.node, &assignment.address);
    let left = until.saturating_duration_since(Instant::now());
    let message = message(caller, &request, assignment, left);
    let has_signed_in = caller.sign_in != SignInMethod::Local;
    let responded = Arc::new(AtomicBool::new(false));
    let timer = LatencyTimer {
        cluster: Arc::clone(cluster),
        node: assignment.node.clone(),
        responded: Arc::clone(&responded),
        since: Instant::now(),
        has_signed_in,
    };
    let span = tracing::debug_span!(
        "search on another node",
        otel.kind = "client",
        node = %assignment.node,
        shards = assignment.shards.len()
    );
    let call = async move {
        let call = async {
            match ask_node(client, message, &request, left, &timer, &sender, wanted_more).await {
                Ok(()) => {}
                Err(failed) => {
                    traces::failed(|| match &failed {
                        // The reason may quote the query, which must not appear in traces.
                        NodeFailure::Refused(_) => format!("{} refuses", timer.node),
                        failed => failed.message(&timer.node),
                    });
                    drop(sender.send(vec![NodeMessage::Failed(failed)]).await);
                }
            }
        };
        // Dropping the call cancels the search on the other node.
        tokio::select! {
            () = call => {}
            () = sender.closed() => {}
        }
    };
    tokio::spawn(call.instrument(span));
    PartStream { parts, responded, more, _guard: guard }
}

/// Records the time to the first results, for metrics and hedging.
struct LatencyTimer {
    cluster: Arc<Cluster>,
    node: NodeName,
    responded: Arc<AtomicBool>,
    since: Instant,
    /// Whether the caller has signed in, so that the node must check permissions.
    has_signed_in: bool,
}

impl LatencyTimer {
    fn observe(&self, part: &NodeMessage) {
        if matches!(part, NodeMessage::Ranked(_) | NodeMessage::Paused(_) | NodeMessage::End(_))
            && !self.responded.swap(true, Ordering::AcqRel)
        {
            let elapsed = self.since.elapsed();
            self.cluster.hedging().record_latency(elapsed);
            self.cluster.metrics().waited_for(self.node.as_str(), elapsed);
            traces::searched(std::iter::once(("first_results", elapsed)));
        }
    }
}

impl Drop for LatencyTimer {
    fn drop(&mut self) {
        // Also record nodes that failed, or whose hedged calls were faster.
        if !self.responded.load(Ordering::Acquire) {
            self.cluster.metrics().waited_for(self.node.as_str(), self.since.elapsed());
        }
    }
}

fn message(
    caller: &Actor,
    request: &SearchRequest,
    assignment: &Assignment,
    left: Duration,
) -> proto::SearchRequest {
    let deadline = request.limits.deadline.min(left);
    let ids = current();
    proto::SearchRequest {
        request_id: ids.request,
        trace_id: ids.trace,
        tenant: caller.tenant.clone(),
        caller: encode_caller(caller).into(),
        query: request.query.clone(),
        page_size: request.page_size as u64,
        context_lines: request.context_lines as u64,
        chunks: request.chunks,
        facets: request.facets,
        explain: request.explain,
        require_complete: request.require_complete,
        shards: assignment
            .shards
            .iter()
            .map(|(shard, epoch)| proto::ShardAt { shard: *shard, epoch: *epoch })
            .collect(),
        cursor: request.cursor.clone().unwrap_or_default(),
        deadline_ms: u64::try_from(deadline.as_millis()).unwrap_or(u64::MAX),
        share: request.share,
        max_results: request.limits.documents as u64,
        held_bytes: request.limits.held_bytes as u64,
        max_matches: request.limits.matches,
        first: request.first.unwrap_or_default() as u64,
        search: Uuid::new_v4().as_u64_pair().1,
    }
}

/// Adds the options for which the message has no fields.
fn add_options(metadata: &mut MetadataMap, request: &ParsedRequest) {
    metadata.insert(RANGES_METADATA, (request.limits.ranges_per_document as u64).into());
    metadata.insert(LINE_BYTES_METADATA, (request.limits.line_bytes as u64).into());
    if request.takes_lines {
        metadata.insert(LINES_METADATA, 1_u64.into());
    }
    if request.may_decline {
        metadata.insert(DECLINE_METADATA, 1_u64.into());
    }
    if let Some(method) = request.count_method {
        metadata.insert(COUNT_METADATA, AsciiMetadataValue::from_static(method.as_str()));
    }
    if let Some(after) = &request.file_order {
        metadata.insert_bin(AFTER_METADATA, BinaryMetadataValue::from_bytes(&after.encode()));
    }
}

/// Wraps a message for another node, with the headers of the current trace.
pub fn traced_request<T>(message: T) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    for (name, value) in traces::outgoing_headers() {
        if let (Ok(name), Ok(value)) = (AsciiMetadataKey::from_str(&name), value.parse()) {
            request.metadata_mut().insert(name, value);
        }
    }
    request
}

async fn ask_node(
    client: Result<NodeClient, Status>,
    message: proto::SearchRequest,
    options: &ParsedRequest,
    left: Duration,
    timer: &LatencyTimer,
    sender: &inbox::Sender,
    mut wanted_more: mpsc::Receiver<()>,
) -> Result<(), NodeFailure> {
    let mut client = client.map_err(failed)?;
    let search = message.search;
    let mut request = traced_request(message);
    add_options(request.metadata_mut(), options);
    request.set_timeout(left);
    let peer_timeout = timer.cluster.peer_timeout().min(left);
    let answered =
        timeout(peer_timeout, client.search(request)).await.map_err(|_| NodeFailure::Silent)?;
    let mut stream = answered.map_err(failed)?.into_inner().ready_chunks(MAX_BATCH);
    loop {
        let parts = tokio::select! {
            parts = timeout(peer_timeout, stream.next()) => parts,
            Some(()) = wanted_more.recv() => {
                resume(&mut client, search, peer_timeout).await?;
                continue;
            }
        };
        let Some(parts) = parts.map_err(|_| NodeFailure::Silent)? else { break };
        let mut batch = Vec::with_capacity(parts.len());
        let outcome = parts.into_iter().try_for_each(|part| {
            let part = decoded(part.map_err(failed)?, timer.has_signed_in);
            let part = part.map_err(|what| NodeFailure::Broken(what.to_owned()))?;
            timer.observe(&part);
            batch.push(part);
            Ok(())
        });
        let ended = matches!(batch.last(), Some(NodeMessage::End(_)));
        if sender.send(batch).await.is_err() || ended {
            return Ok(());
        }
        outcome?;
    }
    Err(NodeFailure::Broken("it broke off".to_owned()))
}

async fn resume(
    client: &mut NodeClient,
    search: u64,
    peer_timeout: Duration,
) -> Result<(), NodeFailure> {
    let mut request = tonic::Request::new(proto::ResumeRequest { search });
    request.set_timeout(peer_timeout);
    let resumed = timeout(peer_timeout, client.resume(request)).await;
    resumed.map_err(|_| NodeFailure::Silent)?.map_err(failed)?;
    Ok(())
}

/// Converts a problem to a gRPC status, from which the calling node decodes it again.
pub fn refusal_status(problem: Problem) -> Status {
    let refusal = problem.into_refusal();
    let details = json(&refusal).into();
    Status::with_details(Code::Aborted, refusal.body.detail, details)
}

pub(super) fn failure_status(failed: NodeFailure) -> Status {
    match failed {
        NodeFailure::Refused(error) => refusal_status(error.into()),
        NodeFailure::Silent => Status::deadline_exceeded("no answer"),
        NodeFailure::Broken(what) => Status::unavailable(what),
    }
}

fn failed(status: Status) -> NodeFailure {
    if let Ok(refusal) = serde_json::from_slice::<Refusal>(status.details()) {
        return NodeFailure::Refused(GatherFailure::Refused(refusal));
    }
    match status.code() {
        Code::DeadlineExceeded | Code::Cancelled => NodeFailure::Silent,
        _ => NodeFailure::Broken(reason_of(&status).to_owned()),
    }
}

/// Decodes a message. Refuses a node without access control if the caller has signed in.
fn decoded(part: proto::SearchPart, has_signed_in: bool) -> Result<NodeMessage, &'static str> {
    const MALFORMED: &str = "it sent a malformed message";
    // Nodes of a later version may send other messages, which count as keepalives.
    let Some(part) = part.part else { return Ok(NodeMessage::Progress(None)) };
    Ok(match part {
        search_part::Part::Found(found) => NodeMessage::Ranked(ranked(found).ok_or(MALFORMED)?),
        search_part::Part::InParts(found) => NodeMessage::InParts(ranked(found).ok_or(MALFORMED)?),
        search_part::Part::Begin(begin) if has_signed_in && !begin.for_caller => {
            return Err(WITHOUT_ACCESS);
        }
        search_part::Part::Begin(begin) => {
            let away = begin.away.into_iter();
            let away =
                away.map(|away| UnservedShard { shard: away.shard, elsewhere: away.elsewhere });
            let (map_version, pinned) = (begin.map_version, begin.pinned);
            NodeMessage::Begin(Begin { map_version, away: away.collect(), pinned })
        }
        search_part::Part::Progress(progress) => {
            NodeMessage::Progress(progress.known.then_some(Progress {
                verified: progress.verified,
                candidates: progress.candidates,
            }))
        }
        search_part::Part::End(end) => NodeMessage::End(Box::new(ending(end).ok_or(MALFORMED)?)),
        search_part::Part::Paused(end) => {
            NodeMessage::Paused(Box::new(ending(end).ok_or(MALFORMED)?))
        }
    })
}

fn ranked(found: proto::Found) -> Option<Vec<Ranked>> {
    let ranked = found.ranked.into_iter().map(|one| {
        let key = RankKey::decode(&one.key)?;
        let results = one.results.into_iter().map(|result| result.to_vec()).collect();
        Some(Ranked { key, results, window: one.window, within: one.within })
    });
    ranked.collect()
}

fn encoded_ranked(ranked: Vec<Ranked>) -> proto::Found {
    let ranked = ranked.into_iter().map(|one| proto::Ranked {
        key: one.key.encode().into(),
        results: one.results.into_iter().map(Into::into).collect(),
        window: one.window,
        within: one.within,
    });
    proto::Found { ranked: ranked.collect() }
}

fn ending(end: proto::End) -> Option<SourceEnd> {
    let next = end.more.then_some(Place { window: end.window, within: end.within });
    Some(SourceEnd::new(serde_json::from_slice(&end.summary).ok()?, end.pinned, next))
}

fn encoded_ending(end: &SourceEnd) -> proto::End {
    let place = end.next.unwrap_or_default();
    proto::End {
        summary: json(&end.summary).into(),
        pinned: end.pinned.clone(),
        more: end.next.is_some(),
        window: place.window,
        within: place.within,
    }
}

/// Encodes a message. `for_caller` states whether this node has access control.
pub(crate) fn encode_message(
    part: NodeMessage,
    for_caller: bool,
) -> Result<proto::SearchPart, NodeFailure> {
    let part = match part {
        NodeMessage::Ranked(ranked) => search_part::Part::Found(encoded_ranked(ranked)),
        NodeMessage::InParts(ranked) => search_part::Part::InParts(encoded_ranked(ranked)),
        NodeMessage::Begin(Begin { map_version, away, pinned }) => {
            let away = away.into_iter();
            let away =
                away.map(|away| proto::Away { shard: away.shard, elsewhere: away.elsewhere });
            let away = away.collect();
            search_part::Part::Begin(proto::Begin { map_version, away, pinned, for_caller })
        }
        NodeMessage::Progress(None) => search_part::Part::Progress(proto::Progress::default()),
        NodeMessage::Progress(Some(progress)) => search_part::Part::Progress(proto::Progress {
            known: true,
            verified: progress.verified,
            candidates: progress.candidates,
        }),
        NodeMessage::Paused(end) => search_part::Part::Paused(encoded_ending(&end)),
        NodeMessage::End(end) => search_part::Part::End(encoded_ending(&end)),
        NodeMessage::Failed(failed) => return Err(failed),
    };
    Ok(proto::SearchPart { part: Some(part) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_without_access_control_refuse_signed_in_callers() {
        let begin = || Begin { map_version: 7, away: Vec::new(), pinned: String::new() };
        let guarded = encode_message(NodeMessage::Begin(begin()), true).unwrap();
        let open = encode_message(NodeMessage::Begin(begin()), false).unwrap();
        let old = proto::Begin { map_version: 7, ..Default::default() };
        let old = proto::SearchPart { part: Some(search_part::Part::Begin(old)) };
        assert!(decoded(guarded, true).is_ok());
        for open in [open, old] {
            assert!(decoded(open.clone(), false).is_ok());
            assert_eq!(decoded(open, true).err(), Some(WITHOUT_ACCESS));
        }
    }
}
