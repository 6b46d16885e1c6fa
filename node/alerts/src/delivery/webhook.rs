//! Posts messages to URLs, and signs them as <https://www.standardwebhooks.com> specifies.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use aeterna_access::network::{
    CheckedResolver, RefusedUrl, SystemResolver, retry_after, root_cause,
};
use aeterna_access::token::Secret;
use aeterna_access::trusted;
use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper_util::client::proxy::matcher::Matcher;
use reqwest::header::CONTENT_TYPE;
use reqwest::redirect::Policy;
use reqwest::{Client, Response, StatusCode};
use serde_json::json;
use time::OffsetDateTime;

use super::channels::{AllowedUrl, address_policy, refusal};
use super::{Message, SendError};

pub(super) const SECRET_PREFIX: &str = "whsec_";
/// Longest pause that a receiver can ask for with `Retry-After`.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(3600);

/// Slack's reasons that no retry changes.
const FINAL_REASONS: [&str; 10] = [
    "action_prohibited",
    "channel_is_archived",
    "channel_not_found",
    "invalid_token",
    "no_active_hooks",
    "no_service",
    "no_team",
    "posting_to_general_channel_denied",
    "team_disabled",
    "user_not_found",
];
const MAX_REASON_BYTES: usize = 64;

#[derive(Clone, Copy, PartialEq)]
enum Route {
    Public,
    Private,
    /// To a public host, through the proxy that the environment names.
    Proxy,
}

impl Route {
    async fn to(to: &AllowedUrl) -> Result<Self, SendError> {
        if to.is_private {
            return Ok(Self::Private);
        }
        let origin = to.url.origin().ascii_serialization().parse();
        if !origin.is_ok_and(|origin| Matcher::from_env().intercept(&origin).is_some()) {
            return Ok(Self::Public);
        }
        // The proxy resolves the name. Behind one, a node often can resolve only internal names, which are refused.
        let host = to.url.host_str().unwrap_or_default();
        for address in tokio::net::lookup_host((host, 0)).await.into_iter().flatten() {
            let checked = address_policy(false).check_address(host, address.ip());
            checked.map_err(|refused| SendError::Permanent(refusal(&refused)))?;
        }
        Ok(Self::Proxy)
    }
}

/// An HTTP client for each [`Route`]. Each is built on first use, because building a client reads the system's
/// certificates.
#[derive(Default)]
pub(super) struct Clients([OnceLock<Result<Client, String>>; 3]);

impl Clients {
    fn get(&self, route: Route) -> &Result<Client, String> {
        self.0[route as usize].get_or_init(|| {
            let mut builder = Client::builder()
                .tls_backend_preconfigured(trusted::client_config_of_readable()?)
                .user_agent("aeterna")
                .redirect(Policy::none())
                .pool_max_idle_per_host(1);
            if route != Route::Proxy {
                let policy = address_policy(route == Route::Private);
                let resolver = CheckedResolver { resolver: Arc::new(SystemResolver), policy };
                builder = builder.no_proxy().dns_resolver(resolver);
            }
            builder.build().map_err(|error| root_cause(&error).to_string())
        })
    }

    /// Posts JSON.
    pub(super) async fn post(
        &self,
        to: AllowedUrl,
        signing_secret: Option<&Secret>,
        message: &Message,
        body: Vec<u8>,
    ) -> Result<(), SendError> {
        let client = self.get(Route::to(&to).await?).clone().map_err(SendError::Temporary)?;
        let id = message.id.to_string();
        let mut request =
            client.post(to.url).header(CONTENT_TYPE, "application/json").header("webhook-id", &id);
        if let Some(secret) = signing_secret {
            let timestamp = OffsetDateTime::now_utc().unix_timestamp();
            request = request
                .header("webhook-timestamp", timestamp)
                .header("webhook-signature", signature(secret, &id, timestamp, &body)?);
        }
        match request.body(body).send().await {
            Ok(response) => outcome_of(response).await,
            Err(error) => {
                let error = error.without_url();
                let cause = root_cause(&error);
                Err(match cause.downcast_ref::<RefusedUrl>() {
                    Some(refused) => SendError::Permanent(refusal(refused)),
                    None => SendError::Temporary(format!("cannot reach the receiver: {cause}")),
                })
            }
        }
    }
}

pub(super) fn body(message: &Message) -> Vec<u8> {
    let Message { alert, event, page, .. } = message;
    aeterna_node_api::json(&json!({
        "type": if event.test { "alert.test" } else { "alert.matched" },
        "timestamp": event.created_at,
        "data": {
            "alert": {"id": alert.id, "name": alert.name, "query": alert.query, "owner": alert.owner, "url": page},
            "event": event,
        },
    }))
}

fn signature(secret: &Secret, id: &str, timestamp: i64, body: &[u8]) -> Result<String, SendError> {
    let key = secret.expose().strip_prefix(SECRET_PREFIX).and_then(|key| STANDARD.decode(key).ok());
    let key = key.ok_or_else(|| {
        SendError::Permanent("the signing secret is damaged; create the alert again".to_owned())
    })?;
    let signed = [format!("{id}.{timestamp}.").as_bytes(), body].concat();
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), &signed);
    Ok(format!("v1,{}", STANDARD.encode(tag)))
}

async fn outcome_of(response: Response) -> Result<(), SendError> {
    let status = response.status();
    if status.is_success() {
        return Ok(());
    }
    let pause = retry_after(response.headers());
    let reason = reason_of(response).await;
    let error = match &reason {
        Some(reason) => format!("the receiver answered {status}: {reason}"),
        None => format!("the receiver answered {status}"),
    };
    let is_final = status == StatusCode::GONE
        || status.is_client_error() && reason.is_some_and(|one| FINAL_REASONS.contains(&&*one));
    Err(match pause {
        _ if status.is_redirection() => {
            SendError::Permanent(format!("{error}; redirects are not followed"))
        }
        _ if is_final => SendError::Permanent(error),
        Some(pause) => SendError::Postponed(error, pause.min(MAX_RETRY_AFTER)),
        None => SendError::Temporary(error),
    })
}

/// Returns the body if it is a code as Slack sends, such as `no_service`. Any other body stays hidden, so that an
/// alert cannot be used to read from an internal host.
async fn reason_of(mut response: Response) -> Option<String> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.ok()? {
        body.extend_from_slice(&chunk);
        if body.len() > MAX_REASON_BYTES {
            return None;
        }
    }
    let code = str::from_utf8(&body).ok()?.trim();
    let is_code = code.contains('_') && code.bytes().all(|c| c.is_ascii_lowercase() || c == b'_');
    is_code.then(|| code.to_owned())
}
