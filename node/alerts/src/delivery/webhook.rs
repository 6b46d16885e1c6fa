//! Posts messages to URLs, and signs them as <https://www.standardwebhooks.com> specifies.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use aeterna_access::network::{CheckedResolver, RefusedUrl, SystemResolver, root_cause};
use aeterna_access::token::Secret;
use aeterna_access::trusted;
use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use reqwest::header::{CONTENT_TYPE, RETRY_AFTER};
use reqwest::redirect::Policy;
use reqwest::{Client, Response, StatusCode};
use serde_json::json;
use time::OffsetDateTime;

use super::channels::{AllowedUrl, address_policy, refusal};
use super::{Message, SendError};

pub(super) const SECRET_PREFIX: &str = "whsec_";
/// Longest pause that a receiver can ask for with `Retry-After`.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(3600);

/// An HTTP client for public hosts and another for private hosts. Each is built on first use,
/// because building a client reads the system's certificates.
#[derive(Default)]
pub(super) struct Clients([OnceLock<Result<Client, String>>; 2]);

impl Clients {
    fn get(&self, is_private: bool) -> &Result<Client, String> {
        self.0[usize::from(is_private)].get_or_init(|| {
            let policy = address_policy(is_private);
            Client::builder()
                .tls_backend_preconfigured(trusted::client_config_of_readable()?)
                .user_agent("aeterna")
                .redirect(Policy::none())
                // A proxy would resolve the name itself, and so bypass the check of its addresses.
                .no_proxy()
                .dns_resolver(CheckedResolver { resolver: Arc::new(SystemResolver), policy })
                .pool_max_idle_per_host(1)
                .build()
                .map_err(|error| root_cause(&error).to_string())
        })
    }

    /// Posts JSON. The body of the response is never read.
    pub(super) async fn post(
        &self,
        to: AllowedUrl,
        signing_secret: Option<&Secret>,
        message: &Message,
        body: Vec<u8>,
    ) -> Result<(), SendError> {
        let client = self.get(to.is_private).clone().map_err(SendError::Temporary)?;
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
            Ok(response) => outcome_of(&response),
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

fn outcome_of(response: &Response) -> Result<(), SendError> {
    let status = response.status();
    let error = format!("the receiver answered {status}");
    let seconds =
        response.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
    match seconds {
        _ if status.is_success() => Ok(()),
        _ if status.is_redirection() => {
            Err(SendError::Permanent(format!("{error}; redirects are not followed")))
        }
        _ if status == StatusCode::GONE => Err(SendError::Permanent(error)),
        Some(seconds) => {
            Err(SendError::Postponed(error, Duration::from_secs(seconds).min(MAX_RETRY_AFTER)))
        }
        None => Err(SendError::Temporary(error)),
    }
}
