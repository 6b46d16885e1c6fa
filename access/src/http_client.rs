//! The only builder of HTTP clients; `clippy.toml` forbids others.
//!
//! By default, a client follows no [`redirects`], trusts the [`trusted`] certificates, and uses the proxies of the
//! environment. It never uses a proxy for a loopback address, which the proxy would take for its own.

pub mod redirects;

use std::env;
use std::net::Ipv4Addr;
use std::sync::{Arc, OnceLock};

use reqwest::dns::{Name, Resolve, Resolving};
use reqwest::redirect::Policy;
use reqwest::{ClientBuilder, NoProxy, Proxy, Response};
use rustls::ClientConfig;
use url::Url;

use crate::network::{AddressPolicy, CheckedResolver, RefusedUrl, SystemResolver};
use crate::{proxies, trusted};

const LOOPBACK: &str = "localhost,127.0.0.0/8,::1";
/// Address without a listener, to which forbidden requests are sent.
const NOWHERE: &str = "http://127.0.0.1:0";

pub enum Route<'a> {
    /// The proxies of the environment. A variable in upper case overrides the one in lower case.
    Environment,
    /// The proxy with this URL. `no_proxy` still applies.
    Proxy(&'a str),
    Direct,
}

pub enum Trust<'a> {
    Default,
    /// A configuration from [`trusted`] or [`crate::tls`], such as one with a service's own authority.
    Config(&'a ClientConfig),
    /// The caller sets the certificates on the builder.
    Custom,
}

/// Returns a builder, to which the caller adds its deadlines. Without a guard, the client connects to any address.
pub fn builder(
    route: Route<'_>,
    trust: Trust<'_>,
    guard: Option<Guard>,
) -> Result<ClientBuilder, String> {
    #[allow(clippy::disallowed_methods, reason = "all clients are built here")]
    let builder = ClientBuilder::new().user_agent("aeterna").redirect(Policy::none()).no_proxy();
    let mut builder = match trust {
        Trust::Default => builder.tls_backend_preconfigured(trusted::client_config_of_readable()?),
        Trust::Config(config) => builder.tls_backend_preconfigured(config.clone()),
        Trust::Custom => builder,
    };
    let variable = |name: &str| env::var_os(name.to_uppercase()).or_else(|| env::var_os(name));
    let (urls, proxies) = match route {
        Route::Environment => proxies::of_environment(&variable),
        // The URL may contain a password, so the error does not quote it.
        Route::Proxy(url) => {
            (vec![url.to_owned()], vec![Proxy::all(url).map_err(|_| "invalid URL of a proxy")?])
        }
        Route::Direct => Default::default(),
    };
    if let Some(guard) = guard {
        let guard = guard.with_proxies(&urls);
        // The client uses the first proxy that matches.
        builder =
            builder.dns_resolver(guard.clone()).proxy(Proxy::custom(move |url| guard.divert(url)));
    }
    let direct = format!("{LOOPBACK},{}", variable("no_proxy").unwrap_or_default().display());
    let direct = NoProxy::from_string(&direct);
    Ok(proxies
        .into_iter()
        .fold(builder, |builder, one| builder.proxy(one.no_proxy(direct.clone()))))
}

/// Reads the body of a response. Returns `None` if it has more than `limit` bytes.
pub async fn read_body(mut response: Response, limit: usize) -> reqwest::Result<Option<Vec<u8>>> {
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        if body.len() + chunk.len() > limit {
            return Ok(None);
        }
        body.extend_from_slice(&chunk);
    }
    Ok(Some(body))
}

/// Refuses connections to addresses outside a policy, also after a redirect. The operator's proxies may have any
/// address, and they resolve the names that are requested through them.
#[derive(Clone)]
pub struct Guard {
    policy: AddressPolicy,
    pub(crate) resolver: Arc<dyn Resolve>,
    proxy_hosts: Vec<String>,
    /// The first refusal, for callers that do not get the client's errors.
    pub refused: Arc<OnceLock<RefusedUrl>>,
}

impl Guard {
    pub fn new(policy: AddressPolicy) -> Self {
        let resolver = Arc::new(SystemResolver);
        Self { policy, resolver, proxy_hosts: Vec::new(), refused: Arc::default() }
    }

    pub(crate) fn with_proxies(self, urls: &[String]) -> Self {
        Self { proxy_hosts: urls.iter().map(|url| proxies::host_of(url)).collect(), ..self }
    }

    fn is_proxy(&self, host: &str) -> bool {
        self.proxy_hosts.iter().any(|proxy| proxy == host)
    }

    /// Checks the hosts that the resolver does not: IP addresses, and `localhost` if a proxy has that name.
    fn divert(&self, url: &Url) -> Option<&'static str> {
        let checked = match url.host_str() {
            Some(host @ "localhost") if self.is_proxy(host) => {
                self.policy.check_address(host, Ipv4Addr::LOCALHOST.into())
            }
            _ => self.policy.check_host(url),
        };
        let _ = self.refused.set(checked.err()?);
        Some(NOWHERE)
    }
}

impl Resolve for Guard {
    fn resolve(&self, name: Name) -> Resolving {
        if self.is_proxy(name.as_str()) {
            return self.resolver.resolve(name);
        }
        let Self { policy, resolver, refused, .. } = self.clone();
        let resolving = CheckedResolver { resolver, policy }.resolve(name);
        Box::pin(async move {
            resolving.await.inspect_err(|error| {
                if let Some(error) = error.downcast_ref::<RefusedUrl>() {
                    let _ = refused.set(error.clone());
                }
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Starts a server that answers each request with a status and headers, and returns its port.
    fn server(status: u16, headers: &str) -> u16 {
        let answer = aeterna_testkit::server::Response::new(status, "body").headers(headers);
        aeterna_testkit::server::serve(move |_| Some(answer.clone())).unwrap().port()
    }

    fn client(route: Route<'_>, guard: Option<&Guard>) -> ClientBuilder {
        builder(route, Trust::Default, guard.cloned()).unwrap()
    }

    async fn get(client: ClientBuilder, host: &str, port: u16) -> reqwest::Result<Response> {
        client.build().unwrap().get(format!("http://{host}:{port}/")).send().await
    }

    #[tokio::test]
    async fn only_loopback_bypasses_the_proxy() {
        let proxy = format!("http://localhost:{}", server(202, ""));
        let port = server(200, "");
        for (host, status) in [("localhost", 200), ("127.0.0.1", 200), ("git.invalid", 202)] {
            let answer = get(client(Route::Proxy(&proxy), None), host, port).await.unwrap();
            assert_eq!(answer.status().as_u16(), status, "{host}");
        }
    }

    #[tokio::test]
    async fn neither_names_nor_addresses_lead_to_this_machine() {
        let port = server(200, "");
        let proxy = format!("http://localhost:{port}");
        for host in ["localhost", "127.0.0.1", "[::ffff:127.0.0.1]"] {
            for route in [Route::Direct, Route::Proxy(&proxy)] {
                let guard = Guard::new(AddressPolicy::public());
                get(client(route, Some(&guard)), host, port).await.unwrap_err();
                assert!(guard.refused.get().is_some(), "{host}");
            }
        }
        let url = Url::parse("http://[::1]/").unwrap();
        assert_eq!(Guard::new(AddressPolicy::public()).divert(&url), Some(NOWHERE));
    }

    #[tokio::test]
    #[allow(
        clippy::disallowed_methods,
        reason = "the guard must not depend on the rule for redirects"
    )]
    async fn a_redirect_is_followed_only_on_request_and_is_checked_too() {
        let head = format!("Location: http://127.0.0.1:{}/", server(200, ""));
        let proxy = format!("http://localhost:{}", server(302, &head));
        let guard = Guard::new(AddressPolicy::public());
        let guarded = || client(Route::Proxy(&proxy), Some(&guard));
        assert!(get(guarded(), "git.invalid", 80).await.unwrap().status().is_redirection());
        get(guarded().redirect(Policy::default()), "git.invalid", 80).await.unwrap_err();
        assert!(guard.refused.get().unwrap().to_string().starts_with("127.0.0.1 has the loopback"));
    }

    #[tokio::test]
    async fn a_body_above_the_limit_is_refused() {
        let port = server(200, "");
        for (limit, body) in [(4, Some(b"body".to_vec())), (3, None)] {
            let answer = get(client(Route::Direct, None), "127.0.0.1", port).await.unwrap();
            assert_eq!(read_body(answer, limit).await.unwrap(), body);
        }
    }
}
