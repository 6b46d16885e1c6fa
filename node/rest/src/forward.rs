//! Forwards repository operations to the owner of the repository's shard, as the original HTTP
//! request. A request is forwarded only once. [`super::reads`] forwards requests that a replica can answer too.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_access::{Action, Actor};
use aeterna_cluster::name::NodeName;
use aeterna_index::RepositoryId;
use aeterna_node_access::encode_caller;
use aeterna_node_api::repos::AddRequest;
use aeterna_node_cluster::{Cluster, Location, REFRESH_TIMEOUT, map_version_of, reason_of};
use aeterna_node_http::access::ForwardedActor;
use aeterna_node_http::context::REQUEST_ID;
use aeterna_node_http::problem::Problem;
use aeterna_node_http::state::ServerState;
use aeterna_node_search::request::number_of;
use aeterna_node_telemetry::request::current;
use aeterna_node_telemetry::traces;
use aeterna_proto as proto;
use aeterna_repo::ManagerError;
use aeterna_repo::manager::Relatives;
use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{FromRequest, Request};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header, request};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use futures_util::{Stream, StreamExt, stream};
use tokio::sync::mpsc;
use tonic::{Code, Status, Streaming};
use tower::ServiceExt;
use uuid::Uuid;

use super::call::Call;
use super::hidden::find_instead;

/// Maximum size of another node's response that is read whole.
pub(crate) const MAX_FORWARDED: usize = 64 << 20;
const PART_BYTES: usize = 256 << 10;
/// Responses below this size are buffered, so that they have a `Content-Length` and cannot fail halfway.
const HELD_BYTES: usize = 1 << 20;
/// Number of body parts that are buffered for the client.
const PARTS_AHEAD: usize = 16;
pub(crate) const FORWARD_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a request waits for a new owner to open its shard.
pub(crate) const SHARD_OPEN_TIMEOUT: Duration = Duration::from_secs(3);
pub(crate) const OPENING_PAUSE: Duration = Duration::from_millis(50);
/// A forwarded request waits at least this long, as a failed check of its node may be out of date.
const MIN_PATIENCE: Duration = Duration::from_secs(3);
const HEALTH_INTERVAL: Duration = Duration::from_millis(200);
/// Headers that belong to one connection (RFC 9110, 7.6.1), or that each node sets itself.
const HOP_HEADERS: [HeaderName; 6] = [
    header::CONNECTION,
    header::TRANSFER_ENCODING,
    header::UPGRADE,
    header::CONTENT_LENGTH,
    header::ACCEPT_ENCODING,
    header::HOST,
];

type Messages = Streaming<proto::ForwardResponse>;

/// The id for a new repository, which determines its shard.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NewId(pub RepositoryId);

/// Chooses the id for a repository that a caller adds. In a cluster, it maps to a shard that is being served.
pub(crate) async fn new_id(
    call: &Call,
    url: &str,
    name: Option<&str>,
) -> Result<RepositoryId, Problem> {
    let state = &call.state;
    let may_find = call.may_find();
    let relatives = if state.access.is_on() { Relatives::Among(&may_find) } else { Relatives::Any };
    state.access.refresh_readers().await?;
    let choice = call.operations().choose_shard(url, name, relatives).await?;
    Ok(match &state.cluster {
        Some(cluster) => cluster.id_in(&choice).await,
        None => choice.id(state.manager.index()),
    })
}

/// Forwards the addition of a repository to the owner of its shard.
pub(crate) async fn add_at_owner(
    call: Call,
    request: Request,
    next: Next,
) -> Result<Response, Problem> {
    if call.state.cluster.is_none() || ForwardedActor::find(request.extensions()).is_some() {
        return Ok(next.run(request).await);
    }
    let (parts, body) = request.into_parts();
    let body = match Bytes::from_request(Request::from_parts(parts.clone(), body), &()).await {
        Ok(body) => body,
        Err(rejection) => return Ok(rejection.into_response()),
    };
    // An invalid body is not refused here: the handler does that, on this node or on the owner.
    let add = serde_json::from_slice::<AddRequest>(&body).ok();
    let (url, name) = add.map(|add| (add.url, add.name)).unwrap_or_default();
    let mut request = Request::from_parts(parts, Body::from(body));
    let id = new_id(&call, &url, name.as_deref()).await?;
    request.extensions_mut().insert(NewId(id));
    Ok(forward(&call, id, request).await?.or_run(next).await)
}

/// Forwards a request about a repository to the owner of its shard.
pub(crate) async fn to_owner(
    call: Call,
    request: Request,
    next: Next,
) -> Result<Response, Problem> {
    if call.state.cluster.is_none() || ForwardedActor::find(request.extensions()).is_some() {
        return Ok(next.run(request).await);
    }
    let id = match named_repository(&call).await {
        Ok(id) => id,
        // The handler decides whether its route accepts a hidden repository.
        Err(missing) => find_instead(&call, Action::SearchRepository, missing).await?.repository.id,
    };
    Ok(forward(&call, id, request).await?.or_run(next).await)
}

/// Finds the repository that the request's path names, and checks the route's permission on it.
pub(crate) async fn named_repository(call: &Call) -> Result<RepositoryId, Problem> {
    let repository = call.repository().await?;
    // Only the first part of a split repository is public; clients cannot address the other parts.
    if repository.is_further_part() {
        // Respond as for an unknown id.
        let what = call.subject.chars().take(200).collect();
        return Err(ManagerError::NotFound { what }.into());
    }
    Ok(repository.id)
}

pub(crate) enum Forwarding {
    Answered(Response),
    /// No other node has performed the request, and this node must.
    Here(Request),
}

impl Forwarding {
    async fn or_run(self, next: Next) -> Response {
        match self {
            Self::Answered(response) => response,
            Self::Here(request) => next.run(request).await,
        }
    }
}

/// Forwards a request to the owner of a repository's shard, unless it was forwarded to this node. If the shard is
/// changing its owner, this waits up to [`SHARD_OPEN_TIMEOUT`].
pub(crate) async fn forward(
    call: &Call,
    id: RepositoryId,
    request: Request,
) -> Result<Forwarding, Problem> {
    let Call { state, caller, .. } = call;
    let is_forwarded = ForwardedActor::find(request.extensions()).is_some();
    let cluster = match &state.cluster {
        Some(cluster) if !is_forwarded => cluster,
        _ => return Ok(Forwarding::Here(request)),
    };
    let place = cluster.wait_for_location(id, Instant::now() + SHARD_OPEN_TIMEOUT).await;
    if let Location::Here = place {
        return Ok(Forwarding::Here(request));
    }
    // The permit bounds the memory that forwarded requests use.
    let _permit =
        state.forward_slots.try_admit(number_of(caller)).ok_or_else(|| too_many(state, cluster))?;
    let (parts, body) = request.into_parts();
    let mut message = message_of(caller, &parts);
    let new = parts.extensions.get::<NewId>();
    message.repository_id = new.map(|NewId(id)| id.to_string()).unwrap_or_default();
    // `from_request` enforces the configured body limits.
    message.body = match Bytes::from_request(Request::from_parts(parts.clone(), body), &()).await {
        Ok(body) => body,
        Err(rejection) => return Ok(Forwarding::Answered(rejection.into_response())),
    };
    let started = Instant::now();
    let mut place = place;
    let mut tries = 0;
    while let Location::There { node, address, shard } = place {
        let message = proto::ForwardRequest { shard: Some(shard), ..message.clone() };
        let called = send(state, cluster, &node, &address, message, started);
        match unless_lost(called, MIN_PATIENCE, || cluster.cannot_call(&node)).await {
            Ok(answer) => return Ok(Forwarding::Answered(answer)),
            // Retrying is safe, because the node rejected the request: its shard map has another version, or it has not
            // opened the shard yet.
            Err(status)
                if status.code() == Code::FailedPrecondition
                    && (tries == 0 || started.elapsed() < SHARD_OPEN_TIMEOUT) =>
            {
                if tries > 0 {
                    tokio::time::sleep(OPENING_PAUSE).await;
                }
                tries += 1;
                let newer = map_version_of(&status);
                if let Err(error) = cluster.router().refresh(newer, REFRESH_TIMEOUT).await {
                    tracing::debug!(%error, "no newer shard map");
                }
                place = cluster.wait_for_location(id, started + SHARD_OPEN_TIMEOUT).await;
            }
            Err(status) => {
                cluster.metrics().forward_failed();
                return Err(unavailable(&node, shard.shard, &status));
            }
        }
    }
    match place {
        Location::Here => Ok(Forwarding::Here(Request::from_parts(parts, message.body.into()))),
        place => Err(not_served(place)),
    }
}

/// Gives up a call once its node is lost. The connection itself takes up to 15 seconds to notice dropped packets.
async fn unless_lost<T>(
    call: impl Future<Output = Result<T, Status>>,
    patience: Duration,
    is_lost: impl Fn() -> bool,
) -> Result<T, Status> {
    let mut call = Box::pin(call);
    let mut wait = patience;
    loop {
        match tokio::time::timeout(wait, &mut call).await {
            Ok(answer) => return answer,
            Err(_) if is_lost() => {
                return Err(Status::unavailable("it may have received the request"));
            }
            Err(_) => wait = HEALTH_INTERVAL,
        }
    }
}

pub(crate) fn not_served(place: Location) -> Problem {
    Problem::shard_unavailable(match place {
        Location::Nowhere(reason) => reason,
        Location::Here | Location::There { .. } => {
            "the repository's shard is moving to another node; try again in a moment".to_owned()
        }
    })
}

/// Encodes a request, without its shard and its body.
pub(crate) fn message_of(caller: &Actor, parts: &request::Parts) -> proto::ForwardRequest {
    let mut headers = parts.headers.clone();
    for (name, value) in traces::outgoing_headers() {
        if let (Ok(name), Ok(value)) =
            (HeaderName::from_bytes(name.as_bytes()), HeaderValue::from_str(&value))
        {
            headers.insert(name, value);
        }
    }
    proto::ForwardRequest {
        request_id: current().request,
        method: parts.method.as_str().to_owned(),
        uri: parts.uri.path_and_query().map_or("/", |uri| uri.as_str()).to_owned(),
        headers: headers_of(&headers),
        caller: encode_caller(caller).into(),
        ..Default::default()
    }
}

pub(crate) async fn send(
    state: &ServerState,
    cluster: &Arc<Cluster>,
    node: &NodeName,
    address: &str,
    message: proto::ForwardRequest,
    started: Instant,
) -> Result<Response, Status> {
    let mut request = tonic::Request::new(message);
    request.set_timeout(FORWARD_TIMEOUT.saturating_sub(started.elapsed()));
    let mut client = cluster.client(node, address)?;
    let mut parts = client.forward_in_parts(request).await?.into_inner();
    let head = parts.message().await?;
    let head = head.ok_or_else(|| Status::internal("the owner's answer is empty"))?;
    let body = receive_body(parts, Duration::from_secs(state.config.write_timeout_seconds)).await?;
    cluster.metrics().forwarded();
    let status = u16::try_from(head.status).ok().and_then(|code| StatusCode::from_u16(code).ok());
    let status = status.ok_or_else(|| Status::internal("the owner's answer has no status"))?;
    let mut response = Response::new(body);
    *response.status_mut() = status;
    put_headers(&head.headers, response.headers_mut());
    Ok(response)
}

/// Buffers a small body and streams a large one. The client must accept each part within
/// `patience`, as unread parts hold memory on both nodes.
async fn receive_body(mut parts: Messages, patience: Duration) -> Result<Body, Status> {
    let mut held = Vec::new();
    while held.len() < HELD_BYTES {
        match parts.message().await? {
            Some(part) => held.extend_from_slice(&part.body),
            None => return Ok(Body::from(held)),
        }
    }
    let (sender, receiver) = mpsc::channel(PARTS_AHEAD);
    tokio::spawn(pass_on(held.into(), parts, sender, patience));
    let parts = stream::unfold(Some(receiver), async |receiver| {
        let mut receiver = receiver?;
        match receiver.recv().await {
            Some(Ok(part)) if part.is_empty() => None,
            Some(Ok(part)) => Some((Ok(part), Some(receiver))),
            Some(Err(status)) => Some((Err(io::Error::other(status)), None)),
            None => Some((Err(io::Error::other("the client was too slow")), None)),
        }
    });
    Ok(Body::from_stream(parts))
}

/// Forwards parts as they arrive, and an empty part to mark the end.
async fn pass_on(
    first: Bytes,
    mut parts: Messages,
    sender: mpsc::Sender<Result<Bytes, Status>>,
    patience: Duration,
) {
    let mut next = Ok(first);
    loop {
        let is_last = next.as_ref().map_or(true, Bytes::is_empty);
        match tokio::time::timeout(patience, sender.send(next)).await {
            Ok(Ok(())) if !is_last => {}
            // The whole body was sent, or the client has disconnected.
            Ok(_) => return,
            Err(_) => {
                return tracing::warn!(
                    ?patience,
                    "forwarded response aborted: the client reads too slowly"
                );
            }
        }
        next = loop {
            match parts.message().await {
                Ok(Some(part)) if part.body.is_empty() => {}
                Ok(Some(part)) => break Ok(part.body),
                Ok(None) => break Ok(Bytes::new()),
                Err(status) => break Err(status),
            }
        };
    }
}

pub(crate) fn too_many(state: &ServerState, cluster: &Cluster) -> Problem {
    cluster.metrics().forward_shed();
    Problem::too_many_forwards(cluster.name().as_str(), state.config.concurrent_forwards)
}

pub(crate) fn unavailable(node: &NodeName, shard: u32, status: &Status) -> Problem {
    let fault = match status.code() {
        Code::FailedPrecondition => "is opening it or handing it over".to_owned(),
        _ => format!("does not answer ({})", reason_of(status)),
    };
    Problem::shard_unavailable(format!(
        "{node}, which has the repository's shard {shard}, {fault}; try again in a moment"
    ))
}

fn headers_of(headers: &HeaderMap) -> Vec<proto::Header> {
    headers
        .iter()
        .filter(|(name, _)| !HOP_HEADERS.contains(name))
        .map(|(name, value)| proto::Header {
            name: name.as_str().to_owned(),
            value: value.as_bytes().to_vec().into(),
        })
        .collect()
}

fn put_headers(from: &[proto::Header], into: &mut HeaderMap) {
    for one in from {
        if let Ok(name) = HeaderName::from_bytes(one.name.as_bytes())
            && let Ok(value) = HeaderValue::from_bytes(&one.value)
            && !HOP_HEADERS.contains(&name)
        {
            into.append(name, value);
        }
    }
}

/// Handles a forwarded request. Fails with [`Code::FailedPrecondition`] unless this node owns the
/// shard under the request's epoch, or has a copy of it and the request is a read.
pub(crate) async fn answer(
    state: &ServerState,
    cluster: &Cluster,
    router: &Router,
    message: proto::ForwardRequest,
) -> Result<Response, Status> {
    let shard = message
        .shard
        .ok_or_else(|| Status::invalid_argument("the forwarded request names no shard"))?;
    let repository = match message.repository_id.as_str() {
        "" => None,
        id => Some(RepositoryId(
            Uuid::parse_str(id).map_err(|_| Status::invalid_argument("invalid repository id"))?,
        )),
    };
    let method = Method::from_bytes(message.method.as_bytes())
        .map_err(|_| Status::invalid_argument("invalid HTTP method"))?;
    if method.is_safe() {
        cluster.check_readable(shard)?;
    } else {
        cluster.check_owned(shard)?;
    }
    let mut request = Request::builder()
        .method(method)
        .uri(message.uri)
        .body(Body::from(message.body))
        .map_err(|_| Status::invalid_argument("invalid request path"))?;
    put_headers(&message.headers, request.headers_mut());
    if let Ok(id) = HeaderValue::from_str(&message.request_id) {
        request.headers_mut().insert(REQUEST_ID, id);
    }
    let caller = state.access.decode_actor(&message.caller, &message.request_id)?;
    let Some(_permit) = state.forward_slots.try_admit(number_of(&caller)) else {
        return Ok(too_many(state, cluster).into_response());
    };
    request.extensions_mut().insert(ForwardedActor::new(caller));
    if let Some(id) = repository {
        request.extensions_mut().insert(NewId(id));
    }
    let Ok(response) = router.clone().oneshot(request).await;
    Ok(response)
}

/// Encodes a response as several messages: status and headers, then the parts of the body.
pub(crate) fn in_parts(
    answer: Response,
) -> impl Stream<Item = Result<proto::ForwardResponse, Status>> {
    let (parts, body) = answer.into_parts();
    let body = body.into_data_stream().flat_map(|frame| {
        let (mut left, mut failed) = match frame {
            Ok(bytes) => (bytes, None),
            Err(error) => (Bytes::new(), Some(Status::internal(error.to_string()))),
        };
        stream::iter(std::iter::from_fn(move || {
            if left.is_empty() {
                return failed.take().map(Err);
            }
            let body = left.split_to(PART_BYTES.min(left.len()));
            Some(Ok(proto::ForwardResponse { body, ..Default::default() }))
        }))
    });
    let status = u32::from(parts.status.as_u16());
    let headers = headers_of(&parts.headers);
    stream::iter([Ok(proto::ForwardResponse { status, headers, body: Bytes::new() })]).chain(body)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_slow_call_is_given_up_only_if_its_node_is_lost() {
        let checked = tokio::sync::Notify::new();
        let slow = async {
            checked.notified().await;
            Ok(())
        };
        let is_lost = || {
            checked.notify_one();
            false
        };
        unless_lost(slow, Duration::ZERO, is_lost).await.unwrap();
        let lost = unless_lost::<()>(std::future::pending(), Duration::ZERO, || true).await;
        assert_eq!(lost.unwrap_err().code(), Code::Unavailable);
    }
}
