//! Requests to the provider. They go to allowed addresses only, follow no redirects, and have limits for time and size.

use std::sync::Arc;
use std::time::Duration;

use reqwest::dns::Resolve;
use reqwest::header::ACCEPT;
use reqwest::redirect::Policy;
use reqwest::{Client, RequestBuilder, StatusCode};
use serde::de::DeserializeOwned;
use url::Url;

use super::error::ProviderError;
use crate::network::{AddressPolicy, CheckedResolver, RefusedUrl, root_cause};
use crate::token::Secret;
use crate::trusted;

const CONNECT_DEADLINE: Duration = Duration::from_secs(5);
/// Deadline of a request, including the whole response body.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// Key sets with certificates take tens of kilobytes.
const MAX_RESPONSE_BYTES: usize = 256 << 10;

pub(super) struct Http {
    client: Client,
    policy: AddressPolicy,
}

/// A response with any status below 500.
pub(super) struct HttpResponse {
    url: String,
    status: StatusCode,
    body: Vec<u8>,
}

/// Returns a client that refuses names which resolve to addresses outside `policy`, and follows no redirects.
pub(crate) fn checked_client(
    policy: AddressPolicy,
    resolver: Arc<dyn Resolve>,
) -> Result<Client, String> {
    let mut builder = Client::builder()
        .tls_backend_preconfigured(trusted::client_config_of_readable()?)
        .user_agent("aeterna")
        .connect_timeout(CONNECT_DEADLINE)
        .timeout(RESPONSE_TIMEOUT)
        .redirect(Policy::none())
        .dns_resolver(CheckedResolver { resolver, policy });
    if !policy.allows_proxies() {
        builder = builder.no_proxy();
    }
    builder.build().map_err(|error| root_cause(&error).to_string())
}

impl Http {
    pub(super) fn new(policy: AddressPolicy, resolver: Arc<dyn Resolve>) -> Result<Self, String> {
        Ok(Self { client: checked_client(policy, resolver)?, policy })
    }

    pub(super) async fn get<T: DeserializeOwned>(&self, url: &Url) -> Result<T, ProviderError> {
        self.document(url, self.client.get(url.clone())).await
    }

    pub(super) async fn get_as<T: DeserializeOwned>(
        &self,
        url: &Url,
        access_token: &Secret,
    ) -> Result<T, ProviderError> {
        self.document(url, self.client.get(url.clone()).bearer_auth(access_token.expose())).await
    }

    async fn document<T: DeserializeOwned>(
        &self,
        url: &Url,
        request: RequestBuilder,
    ) -> Result<T, ProviderError> {
        let answer = self.send(url, request).await?;
        match answer.status {
            StatusCode::OK => answer.json(),
            status if status.is_redirection() => {
                Err(answer.unexpected(format!("{status}; redirects are not followed")))
            }
            status => Err(answer.unexpected(status.to_string())),
        }
    }

    /// Posts a form, with HTTP basic authentication if there is a `user`.
    pub(super) async fn post(
        &self,
        url: &Url,
        user: Option<(&str, &str)>,
        form: &[(&str, &str)],
    ) -> Result<HttpResponse, ProviderError> {
        let mut request = self.client.post(url.clone()).form(form);
        if let Some((name, password)) = user {
            request = request.basic_auth(name, Some(password));
        }
        self.send(url, request).await
    }

    pub(super) fn check(&self, url: &Url) -> Result<(), RefusedUrl> {
        self.policy.check_url(url)
    }

    async fn send(
        &self,
        url: &Url,
        request: RequestBuilder,
    ) -> Result<HttpResponse, ProviderError> {
        self.check(url)?;
        let failed = |error| failure(url, &error);
        let mut response =
            request.header(ACCEPT, "application/json").send().await.map_err(failed)?;
        let (url, status) = (url.to_string(), response.status());
        if status.is_server_error() {
            return Err(ProviderError::Unreachable { url, reason: status.to_string() });
        }
        let mut answer = HttpResponse { url, status, body: Vec::new() };
        while let Some(chunk) = response.chunk().await.map_err(failed)? {
            if answer.body.len() + chunk.len() > MAX_RESPONSE_BYTES {
                return Err(answer.unexpected(format!("more than {MAX_RESPONSE_BYTES} bytes")));
            }
            answer.body.extend_from_slice(&chunk);
        }
        Ok(answer)
    }
}

impl HttpResponse {
    pub(super) fn is_success(&self) -> bool {
        self.status.is_success()
    }

    pub(super) fn json<T: DeserializeOwned>(&self) -> Result<T, ProviderError> {
        serde_json::from_slice(&self.body).map_err(|error| {
            // The error's own text may quote secrets from the body.
            let (line, column) = (error.line(), error.column());
            let reason = format!("{}, unexpected JSON at {line}:{column}", self.status);
            self.unexpected(reason)
        })
    }

    pub(super) fn unexpected(&self, reason: String) -> ProviderError {
        ProviderError::Unexpected { url: self.url.clone(), reason }
    }
}

/// Converts an error of a request that got no response.
fn failure(url: &Url, error: &reqwest::Error) -> ProviderError {
    let cause = root_cause(error);
    match cause.downcast_ref::<RefusedUrl>() {
        Some(refused) => refused.clone().into(),
        None => ProviderError::Unreachable { url: url.to_string(), reason: cause.to_string() },
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, TcpListener};

    use super::super::testing::{DISCOVERY, FakeProvider, FixedResolver};
    use super::super::{AddressRange, Provider, Settings, SignInError};
    use super::*;

    #[tokio::test]
    async fn a_name_that_resolves_to_a_refused_address_is_not_contacted() {
        let fake = FakeProvider::start().await;
        // The issuer has a public name, which resolves to loopback.
        let port = Url::parse(fake.issuer()).unwrap().port().unwrap();
        let settings = Settings::new(format!("https://login.example.com:{port}"), "aeterna");
        let resolver = Arc::new(FixedResolver(vec![Ipv4Addr::LOCALHOST.into()]));
        let provider = Provider::with_resolver(settings, resolver).unwrap();
        let error = provider.identify(&fake.token("ann")).await.unwrap_err();
        let refused = ProviderError::Url(RefusedUrl::Address {
            host: "login.example.com".to_owned(),
            address: Ipv4Addr::LOCALHOST.into(),
            range: AddressRange::Loopback,
        });
        assert!(matches!(error, SignInError::Provider(error) if error == refused));
        assert!(fake.requests(DISCOVERY).is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_provider_causes_a_timeout() {
        let silent = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = Url::parse(&format!("http://{}", silent.local_addr().unwrap())).unwrap();
        let policy = AddressPolicy::of_provider(&url, false);
        let http = Http::new(policy, Arc::new(FixedResolver(Vec::new()))).unwrap();
        let error = http.get::<serde_json::Value>(&url).await.unwrap_err();
        assert!(matches!(error, ProviderError::Unreachable { .. }), "{error}");
    }
}
