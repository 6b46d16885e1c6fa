//! Restricts fetches to public addresses, so that users cannot make this server connect to services
//! in its own network. This checks the addresses that are actually connected to, also after
//! redirects.

use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::process::{Command, Stdio};
use std::sync::{Arc, OnceLock};

use aeterna_access::network::{AddressPolicy, RefusedUrl};
use aeterna_access::proxies::PublicResolver;
use reqwest::Proxy;
use reqwest::blocking::ClientBuilder;
use reqwest::dns::{Name, Resolve, Resolving};

use super::fetch::FetchContext;
use super::{GitError, SshUrl};

/// Address without a listener, to which forbidden requests are sent.
const NOWHERE: &str = "http://127.0.0.1:0";

pub(super) type Refused = Arc<OnceLock<RefusedUrl>>;

pub(super) fn refused(location: String, refused: &RefusedUrl) -> GitError {
    GitError::AddressNotAllowed { location, reason: refused.to_string() }
}

#[derive(Clone)]
pub(super) struct Guard {
    refused: Refused,
    resolver: PublicResolver,
}

impl Guard {
    pub(super) fn new(proxies: &[String], refused: &Refused) -> Self {
        Self { refused: Arc::clone(refused), resolver: PublicResolver::new(proxies) }
    }

    /// Installs a resolver that checks host names. IP addresses in URLs bypass the resolver, so requests to forbidden
    /// addresses are routed to [`NOWHERE`].
    pub(super) fn apply(&self, builder: ClientBuilder) -> ClientBuilder {
        let refused = Arc::clone(&self.refused);
        let literal = Proxy::custom(move |url| {
            let error = AddressPolicy::public().check_host(url).err()?;
            // Only the first refusal is reported.
            let _ = refused.set(error);
            Some(NOWHERE)
        });
        builder.dns_resolver(Arc::new(self.clone())).proxy(literal)
    }
}

impl Resolve for Guard {
    fn resolve(&self, name: Name) -> Resolving {
        let resolving = self.resolver.resolve(name);
        let refused = Arc::clone(&self.refused);
        Box::pin(async move {
            resolving.await.inspect_err(|error| {
                if let Some(error) = error.downcast_ref::<RefusedUrl>() {
                    let _ = refused.set(error.clone());
                }
            })
        })
    }
}

/// Returns options that make `ssh` connect to the checked address. Hosts that the operator's ssh
/// configuration maps or proxies are not checked.
pub(super) fn ssh_options(
    url: &SshUrl,
    context: &FetchContext<'_>,
) -> Result<Vec<String>, GitError> {
    let program = &context.config.ssh_program;
    let mut command = Command::new(program);
    if let Some(port) = url.port {
        command.args(["-p", &port.to_string()]);
    }
    let output = command.args(["-G", "--", &url.host]).stdin(Stdio::null()).output();
    let output = output.map_err(GitError::io("cannot start", program))?;
    let text = String::from_utf8_lossy(&output.stdout);
    let value = |name: &str| {
        let lines = text.lines().filter_map(|line| line.split_once(' '));
        lines.filter(|(key, _)| *key == name).map(|(_, value)| value.trim()).next()
    };
    let is_set = |name: &str| value(name).is_some_and(|value| value != "none");
    let leads = value("hostname").is_some_and(|name| !name.eq_ignore_ascii_case(&url.host));
    if leads || is_set("proxyjump") || is_set("proxycommand") {
        return Ok(Vec::new());
    }
    let port = value("port").and_then(|port| port.parse().ok()).unwrap_or(22);
    let resolved = (url.host.as_str(), port).to_socket_addrs();
    let resolved: Vec<SocketAddr> = match resolved {
        Ok(resolved) => resolved.collect(),
        // `ssh` reports the error itself.
        Err(_) => return Ok(Vec::new()),
    };
    let addresses: Vec<IpAddr> = resolved.iter().map(SocketAddr::ip).collect();
    for address in &addresses {
        let checked = AddressPolicy::public().check_address(&url.host, *address);
        checked.map_err(|error| refused(context.location.clone(), &error))?;
    }
    let Some(address) = addresses.first() else { return Ok(Vec::new()) };
    let known_as = match port {
        22 => url.host.to_lowercase(),
        port => format!("[{}]:{port}", url.host.to_lowercase()),
    };
    Ok(vec![format!("HostName={address}"), format!("HostKeyAlias={known_as}")])
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;

    use super::*;

    fn get(url: &str, proxies: &[&str]) -> (Refused, reqwest::Result<reqwest::blocking::Response>) {
        let refused = Refused::default();
        let proxies: Vec<String> = proxies.iter().map(|proxy| (*proxy).to_owned()).collect();
        let guard = Guard::new(&proxies, &refused);
        let client = guard.apply(ClientBuilder::new().no_proxy()).build().unwrap();
        let answer = client.get(url).send();
        (refused, answer)
    }

    /// Starts a server on loopback that answers one request.
    fn server(answer: &'static str) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        std::thread::spawn(move || {
            if let Ok((mut stream, _)) = listener.accept() {
                let _ = stream.read(&mut [0; 1024]);
                let _ = stream.write_all(answer.as_bytes());
            }
        });
        address
    }

    #[test]
    fn neither_names_nor_addresses_lead_to_this_machine() {
        for url in ["http://localhost:1/a", "http://127.0.0.1:1/a", "http://[::1]:1/a"] {
            let (refused, answer) = get(url, &[]);
            answer.unwrap_err();
            let refused = refused.get().unwrap().to_string();
            assert!(refused.contains("loopback"), "{url}: {refused}");
        }
    }

    #[test]
    fn a_redirect_is_checked_too() {
        let address = server(
            "HTTP/1.1 302 Found\r\nLocation: http://127.0.0.1:1/\r\nContent-Length: 0\r\n\r\n",
        );
        let port = address.rsplit(':').next().unwrap();
        // The guard allows a proxy's host name. Naming `localhost` as a proxy lets the first request through, so that
        // the redirect is tested.
        let (refused, answer) =
            get(&format!("http://localhost:{port}/"), &["http://localhost:3128"]);
        answer.unwrap_err();
        assert!(refused.get().unwrap().to_string().starts_with("127.0.0.1 has the loopback"));
    }
}
