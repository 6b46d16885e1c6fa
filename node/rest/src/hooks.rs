//! `/hooks`: receives webhooks of forges.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_access::token::Secret;
use aeterna_forge::Kind;
use aeterna_forge::webhook::{self, AccessChange, Message, RequestError};
use aeterna_node_follow::Forges;
use aeterna_node_http::extract::{Parameters, unread};
use aeterna_node_http::problem::Problem;
use aeterna_node_http::state::ServerState;
use aeterna_repo::ManagerError;
use aeterna_repo::catalog::deliveries::Delivery;
use aws_lc_rs::digest;
use axum::body::{Body, HttpBody};
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode, header};
use futures_util::StreamExt;
use serde::Deserialize;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use utoipa::IntoParams;
use uuid::Uuid;

/// Maximum size of a message. GitHub sends up to 25 MB of JSON, which form encoding enlarges: each
/// quote and brace takes three bytes.
const MAX_MESSAGE: usize = 50 << 20;
/// Maximum total size of the messages in memory. A form counts twice, as it is decoded.
const MAX_MESSAGES: usize = 160 << 20;
/// How long a delivery is reserved for one request. A redelivery after this time is handled again.
const LEASE: Duration = Duration::from_secs(120);
/// Time limit for the response. Forges wait for 5 to 10 seconds; the work continues afterwards.
const ANSWER_WITHIN: Duration = Duration::from_secs(3);
/// Interval at which a redelivery checks whether the first delivery has been handled.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct HookParameters {
    /// The connection's secret; only for Gerrit, which cannot sign its messages.
    #[param(value_type = Option<String>)]
    token: Option<Secret>,
}

pub struct MessageBudget(Arc<Semaphore>);

impl Default for MessageBudget {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(MAX_MESSAGES)))
    }
}

/// A request body, with the part of the memory budget that it holds.
struct Received {
    body: Vec<u8>,
    _room: Option<OwnedSemaphorePermit>,
}

impl Received {
    /// Verifying and parsing a large message takes a while, so it gets a thread.
    async fn parse<T: Send + 'static>(
        self,
        read: impl FnOnce(&[u8]) -> T + Send + 'static,
    ) -> Result<T, Problem> {
        let read = move || {
            // The closure must own the permit, too: it runs on if the sender disconnects.
            let Self { _room, body } = self;
            read(&body)
        };
        tokio::task::spawn_blocking(read).await.map_err(|error| {
            tracing::error!(%error, "cannot parse a webhook message");
            Problem::internal()
        })
    }
}

impl MessageBudget {
    /// Receives a body. The budget is charged as bytes arrive, so a large `Content-Length` alone cannot block other
    /// senders.
    async fn receive(&self, body: Body, is_form: bool) -> Result<Received, Problem> {
        // The allocation uses no memory until data is written to it.
        let expected = body.size_hint().exact().and_then(|bytes| usize::try_from(bytes).ok());
        let mut whole = Vec::with_capacity(expected.unwrap_or(0).min(MAX_MESSAGE));
        let mut room = None::<OwnedSemaphorePermit>;
        let mut parts = body.into_data_stream();
        while let Some(part) = parts.next().await {
            let part = part.map_err(|error| {
                unread(StatusCode::BAD_REQUEST, format!("cannot read the body: {error}"))
            })?;
            if whole.len() + part.len() > MAX_MESSAGE {
                let detail = format!("a webhook message may have at most {MAX_MESSAGE} bytes");
                return Err(unread(StatusCode::PAYLOAD_TOO_LARGE, detail));
            }
            let bytes = part.len() * if is_form { 2 } else { 1 };
            let more = u32::try_from(bytes).unwrap_or(u32::MAX);
            let more = Arc::clone(&self.0).try_acquire_many_owned(more).map_err(|_| {
                let detail = "too many webhook messages are in progress; send this one again";
                Problem::unavailable("too-many-messages", detail)
            })?;
            match &mut room {
                Some(room) => room.merge(more),
                None => room = Some(more),
            }
            whole.extend_from_slice(&part);
        }
        Ok(Received { body: whole, _room: room })
    }
}

/// Receives a forge's webhook, and fetches the repository that was pushed to.
#[utoipa::path(post, path = "/hooks/{kind}/{connection}", tag = "repositories", operation_id = "hook", request_body = String,
    params(("kind" = String, Path, description = "`github`, `gitlab`, `gitea`, `bitbucket`, `bitbucket-dc`, `azure` or `gerrit`"), ("connection" = String, Path, description = "Id of the connection"), HookParameters), responses(
    (status = 202, description = "The message was accepted"),
    (status = 400, description = "The body is neither JSON nor a form with JSON"),
    (status = 401, description = "The message is not signed with the connection's secret"),
    (status = 413, description = "The body is too large"),
    (status = 503, description = "The message cannot be handled now; it may be sent again"),
))]
pub(crate) async fn take(
    State(state): State<Arc<ServerState>>,
    State(messages): State<Arc<MessageBudget>>,
    State(forges): State<Arc<Forges>>,
    Path((kind, connection)): Path<(String, String)>,
    Parameters(HookParameters { token }): Parameters<HookParameters>,
    headers: HeaderMap,
    body: Body,
) -> Result<StatusCode, Problem> {
    // All failures have the same response, so that it does not reveal which connections exist.
    let refused = || problem_of(RequestError::NotSigned);
    let kind: Kind = kind.parse().map_err(|_| refused())?;
    let names = webhook::headers(kind).ok_or_else(refused)?;
    let id = Uuid::parse_str(&connection).map_err(|_| refused())?;
    let header = |name| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let proof = match &token {
        Some(token) if names.proof.is_empty() => token.expose().to_owned(),
        _ => header(names.proof).to_owned(),
    };
    if proof.is_empty() {
        return Err(refused());
    }
    let secrets = forges.webhook_secrets(id).await.map_err(Problem::from)?;
    let [event, delivery] = [names.event, names.delivery].map(|name| header(name).to_owned());
    let content_type = header(header::CONTENT_TYPE.as_str()).to_owned();
    let request =
        webhook::Request { event: &event, proof: &proof, content_type: &content_type, body: &[] };
    let received = messages.receive(body, request.is_form()).await?;
    let read = received.parse(move |body| {
        let request =
            webhook::Request { event: &event, proof: &proof, content_type: &content_type, body };
        read(request, kind, id, &secrets, &delivery)
    });
    let (message, change, delivery) = read.await?.map_err(problem_of)?;
    let since = Instant::now();
    if let Some(delivery) = &delivery
        && !reserve(&state, delivery, since).await?
    {
        return Ok(StatusCode::ACCEPTED);
    }
    // The work continues if the forge stops waiting for the response.
    let handling = tokio::spawn(handle(Arc::clone(&state), forges, id, message, change, delivery));
    match tokio::time::timeout(ANSWER_WITHIN.saturating_sub(since.elapsed()), handling).await {
        Ok(Ok(handled)) => handled?,
        Ok(Err(error)) => {
            tracing::error!(%error, "cannot handle a webhook message");
            return Err(Problem::internal());
        }
        Err(_) => {}
    }
    Ok(StatusCode::ACCEPTED)
}

/// Parses a message, and returns the key that identifies its redeliveries.
fn read(
    request: webhook::Request<'_>,
    kind: Kind,
    connection: Uuid,
    secrets: &[Secret],
    delivery: &str,
) -> Result<(Message, Option<AccessChange>, Option<String>), RequestError> {
    let (message, change) = request.read(kind, secrets)?;
    if delivery.is_empty() {
        return Ok((message, change, None));
    }
    // GitLab sends all messages about an action with the same id, so the digest includes the body.
    let mut marks = digest::Context::new(&digest::SHA256);
    marks.update(connection.as_bytes());
    marks.update(digest::digest(&digest::SHA256, delivery.as_bytes()).as_ref());
    marks.update(request.body);
    let digest = faster_hex::hex_string(marks.finish().as_ref());
    Ok((message, change, Some(digest)))
}

/// Returns whether this request should handle the message. Waits while another request is handling the same message.
async fn reserve(state: &ServerState, delivery: &str, since: Instant) -> Result<bool, Problem> {
    loop {
        match state.manager.catalog().begin_delivery(delivery, LEASE).await? {
            Delivery::New => return Ok(true),
            Delivery::Handled => return Ok(false),
            Delivery::InProgress if since.elapsed() < ANSWER_WITHIN => {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            Delivery::InProgress => {
                let detail = "the same message is being handled; send it again if that fails";
                return Err(Problem::unavailable("message-in-progress", detail));
            }
        }
    }
}

/// Handles a message. After a success, its delivery key is stored so that redeliveries are ignored.
async fn handle(
    state: Arc<ServerState>,
    forges: Arc<Forges>,
    connection: Uuid,
    message: Message,
    change: Option<AccessChange>,
    delivery: Option<String>,
) -> Result<(), ManagerError> {
    let handled = forges.handle_webhook(connection, message, change).await;
    if let Err(error) = &handled {
        tracing::warn!(%connection, %error, "cannot apply a webhook message");
    }
    if let Some(delivery) = delivery {
        let ended = state.manager.catalog().end_delivery(&delivery, handled.is_ok()).await;
        if let Err(error) = ended {
            // If the forge sends the message again, it will be handled again.
            tracing::warn!(%connection, %error, "cannot record a webhook delivery");
        }
    }
    handled
}

fn problem_of(error: RequestError) -> Problem {
    let (status, code) = match error {
        RequestError::NotSigned => (StatusCode::UNAUTHORIZED, "webhook-not-signed"),
        RequestError::NotRead => (StatusCode::BAD_REQUEST, "webhook-not-read"),
    };
    Problem::new(status, code, error.to_string())
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn a_message_is_charged_until_it_is_parsed_even_if_its_sender_leaves() {
        let budget = MessageBudget::default();
        let received = budget.receive(Body::from("12345"), false).await.unwrap();
        let (start, started) = oneshot::channel();
        let (finish, finished) = oneshot::channel();
        let request = tokio::spawn(received.parse(move |_| {
            start.send(()).unwrap();
            finished.blocking_recv().unwrap();
        }));
        started.await.unwrap();
        request.abort();
        assert!(request.await.is_err());
        assert_eq!(budget.0.available_permits(), MAX_MESSAGES - 5);
        finish.send(()).unwrap();
        let all = budget.0.acquire_many(u32::try_from(MAX_MESSAGES).unwrap());
        assert!(tokio::time::timeout(Duration::from_secs(60), all).await.is_ok());
    }
}
