//! Sends one request within the budget, and turns the response into a body or an error.

use std::sync::atomic::Ordering;
use std::time::Duration;

use aeterna_access::http_client;
use aeterna_access::network::{AddressPolicy, RefusedUrl};
use aeterna_macros::boxed;
use reqwest::header::{ACCEPT, CONTENT_TYPE, HeaderMap, HeaderValue, IF_NONE_MATCH};
use reqwest::{Method, Response, StatusCode};
use serde_json::Value;
use url::Url;

use super::{Http, Reply};
use crate::address::Kind;
use crate::budget::{CORE, Charge, Meter, RateLimit};
use crate::error::{ForgeError, quoted};
use crate::pauses::{self, pause};

/// Largest response, in bytes. A hundred repositories with long descriptions take half a MiB.
const MAX_RESPONSE_BYTES: usize = 16 << 20;
/// Maximum number of bytes read from an error response.
const MAX_ERROR_BYTES: usize = 16 << 10;
/// Longest message of a forge that errors quote, in characters.
const MAX_MESSAGE: usize = 200;

#[boxed]
impl Http {
    /// Sends a request, and repeats it after the pauses of a rate limit. With an entity tag, the forge only sends a body
    /// that has changed.
    pub async fn execute(
        &self,
        method: Method,
        url: &Url,
        body: Option<&Value>,
        tag: Option<&HeaderValue>,
    ) -> Result<Option<Reply>, ForgeError> {
        let mut waited = Duration::ZERO;
        loop {
            let reply = self.attempt(method.clone(), url, body, tag).await;
            let Err(ForgeError::Limited { wait, .. }) = reply else { return reply };
            if !pauses::wait(self.pauses.as_ref(), wait, waited, &self.login).await {
                return reply;
            }
            waited += wait;
        }
    }

    /// Sends a request unless the budget holds it back, and reports the response to the budget.
    async fn attempt(
        &self,
        method: Method,
        url: &Url,
        body: Option<&Value>,
        tag: Option<&HeaderValue>,
    ) -> Result<Option<Reply>, ForgeError> {
        let Some(budget) = &self.budget else {
            let response = self.request(method, url, body, tag).await?;
            return self.reply(url, response, tag.is_some()).await;
        };
        let path = url.path().strip_prefix(self.base.path()).unwrap_or_default();
        let resource = if path.starts_with("search/") { "search" } else { CORE };
        let meter = Meter { resource, is_anonymous: !self.has_login() };
        let is_member_list = path.ends_with("/members/all");
        if is_member_list {
            self.member_lists.wait().await;
        }
        if let Some(wait) = budget.delay(meter).await {
            return Err(ForgeError::Limited { url: self.shown(url), wait });
        }
        let response = self.request(method, url, body, tag).await?;
        let is_free = self.kind == Kind::Github
            && !meter.is_anonymous
            && response.status() == StatusCode::NOT_MODIFIED;
        let status = response.status();
        let headers = response.headers();
        let limit = RateLimit::of(self.kind, headers);
        let named = pauses::named_wait(headers);
        let is_accepted = !status.is_client_error() && !status.is_server_error();
        budget.record(meter, Charge { is_counted: !is_free, is_accepted, limit });
        if is_member_list && limit.is_some() {
            self.member_lists.record();
        }
        let mut reply = self.reply(url, response, tag.is_some()).await;
        if let Err(ForgeError::Limited { wait, .. }) = &mut reply {
            *wait = budget.pause(meter, named).await;
        }
        reply
    }

    /// Sends a request once. Returns the response's headers whatever its status, and its body or error.
    pub(crate) async fn inspect(
        &self,
        url: &Url,
    ) -> Result<(HeaderMap, Result<Option<Vec<u8>>, ForgeError>), ForgeError> {
        let response = self.request(Method::GET, url, None, None).await?;
        let headers = response.headers().clone();
        let reply = self.reply(url, response, false).await;
        Ok((headers, reply.map(|reply| reply.map(|reply| reply.body))))
    }

    async fn request(
        &self,
        method: Method,
        url: &Url,
        body: Option<&Value>,
        tag: Option<&HeaderValue>,
    ) -> Result<Response, ForgeError> {
        if self.public_only {
            AddressPolicy::public().check_host(url)?;
        }
        let mut request = self.client.request(method, url.clone());
        if self.kind != Kind::List {
            request = request.header(ACCEPT, "application/json");
        }
        if let Some(body) = body {
            request = request.header(CONTENT_TYPE, "application/json").body(body.to_string());
        }
        if self.kind == Kind::Azure {
            // Without this header, a refused credential gets the sign-in page.
            request = request.header("x-tfs-fedauthredirect", "Suppress");
        }
        if let Some(tag) = tag {
            request = request.header(IF_NONE_MATCH, tag);
        }
        let login = self.login.lock().clone();
        request = match login {
            None => request,
            Some(login) if login.is_bearer_for(self.kind) => {
                request.bearer_auth(login.password.expose())
            }
            Some(login) => request.basic_auth(&login.user, Some(login.password.expose())),
        };
        request.send().await.map_err(|error| failure(&self.shown(url), &error.without_url()))
    }

    async fn reply(
        &self,
        url: &Url,
        response: Response,
        is_conditional: bool,
    ) -> Result<Option<Reply>, ForgeError> {
        let url = self.shown(url);
        let failed = |error: reqwest::Error| failure(&url, &error.without_url());
        let status = response.status();
        if let Some(RateLimit { limit, remaining, .. }) =
            RateLimit::of(self.kind, response.headers())
        {
            self.is_limit_low.store(remaining < limit / 3, Ordering::Relaxed);
        }
        let is_unchanged = is_conditional && status == StatusCode::NOT_MODIFIED;
        if self.kind == Kind::Azure && status == StatusCode::NON_AUTHORITATIVE_INFORMATION {
            let has_login = self.has_login();
            let message = "its sign-in page".to_owned();
            return Err(ForgeError::SignIn { url, status: status.as_u16(), has_login, message });
        }
        if !status.is_success() && !is_unchanged {
            return self.refusal(url, response).await;
        }
        let headers = response.headers().clone();
        let body = http_client::read_body(response, MAX_RESPONSE_BYTES).await.map_err(failed)?;
        let reason = format!("more than {MAX_RESPONSE_BYTES} bytes");
        let body = body.ok_or(ForgeError::Unexpected { url, reason })?;
        Ok(Some(Reply { is_unchanged, headers, body }))
    }

    async fn refusal(&self, url: String, response: Response) -> Result<Option<Reply>, ForgeError> {
        let status = response.status();
        let headers = response.headers().clone();
        let message = message(response).await;
        if let Some(wait) = pause(status, &headers, &message) {
            return Err(ForgeError::Limited { url, wait });
        }
        Err(match status {
            // Gitea answers 405 when it is asked for the teams of a repository that a user owns.
            StatusCode::NOT_FOUND | StatusCode::GONE | StatusCode::METHOD_NOT_ALLOWED => {
                return Ok(None);
            }
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => {
                let has_login = self.has_login();
                ForgeError::SignIn { url, status: status.as_u16(), has_login, message }
            }
            status if status.is_server_error() => {
                ForgeError::Server { url, status: status.to_string() }
            }
            status if status.is_redirection() => ForgeError::Moved { url },
            status => {
                ForgeError::Unexpected { url, reason: format!("{status}{}", quoted(&message)) }
            }
        })
    }
}

/// Extracts the forge's message from an error response.
async fn message(mut response: Response) -> String {
    let mut body = Vec::new();
    // If the body is unreadable, the error has only the status.
    while let Ok(Some(chunk)) = response.chunk().await
        && body.len() < MAX_ERROR_BYTES
    {
        body.extend_from_slice(&chunk);
    }
    let json: Value = serde_json::from_slice(&body).unwrap_or_default();
    let places = ["/message", "/error/message", "/error_description", "/errors/0/message"];
    let message = places.into_iter().find_map(|place| json.pointer(place)?.as_str());
    let message = message.unwrap_or_default().chars().filter(|char| !char.is_control());
    message.take(MAX_MESSAGE).collect()
}

fn failure(url: &str, error: &reqwest::Error) -> ForgeError {
    let causes =
        std::iter::successors(Some(error as &(dyn std::error::Error + 'static)), |error| {
            error.source()
        });
    let cause = causes.last().unwrap_or(error);
    match cause.downcast_ref::<RefusedUrl>() {
        Some(refused) => refused.clone().into(),
        None => {
            let mut reason = cause.to_string();
            if reason.contains("invalid peer certificate") {
                reason.push_str(
                    "; to trust it, name the file with its certificate or that of its issuer in GIT_SSL_CAINFO \
                     where the server is started",
                );
            }
            ForgeError::Unreachable { url: url.to_owned(), reason }
        }
    }
}
