//! Sends HTTP requests to nodes. Each uses a new connection and has a time limit, so that the history matches exactly
//! what was sent and received.

use std::net::{Ipv4Addr, SocketAddr};
use std::thread::Builder;
use std::time::{Duration, Instant};

use aeterna_testkit::http::{self, Connection};
use anyhow::{Result, anyhow};
use serde_json::Value;

use crate::network::Host;

/// The HTTP port of each node, on its host's loopback.
pub(crate) const PORT: u16 = 8080;
/// The administrator token of all nodes.
pub(crate) const TOKEN: &str = "the-administrator-token-of-a-chaos-run-in-a-private-network";
/// On loopback, connecting takes this long only if the node accepts no connections.
const CONNECT: Duration = Duration::from_millis(500);

#[derive(Clone, Debug)]
pub(crate) struct Request(http::Request);

#[derive(Clone, Debug)]
pub(crate) struct Reply {
    pub(crate) status: u16,
    pub(crate) body: Vec<u8>,
    /// The cookie that the response sets, as `NAME=VALUE`.
    pub(crate) cookie: Option<String>,
}

impl Request {
    /// Returns a request with the administrator token.
    pub(crate) fn new(method: &str, target: impl AsRef<str>) -> Self {
        Self::anonymous(method, target.as_ref()).bearer(TOKEN)
    }

    pub(crate) fn anonymous(method: &str, target: &str) -> Self {
        Self(http::Request::new(method, target))
    }

    pub(crate) fn bearer(self, token: &str) -> Self {
        Self(self.0.header("Authorization", &format!("Bearer {token}")))
    }

    pub(crate) fn headers(self, headers: &[(&str, &str)]) -> Self {
        Self(headers.iter().fold(self.0, |request, (name, value)| request.header(name, value)))
    }

    pub(crate) fn json(self, body: &Value) -> Self {
        Self(self.0.json(body))
    }

    pub(crate) fn form(self, fields: &str) -> Self {
        Self(self.0.body("application/x-www-form-urlencoded", fields.as_bytes()))
    }

    /// Sends the request from within a host's network namespace to the node that runs there.
    pub(crate) fn send(&self, host: &Host, within: Duration) -> Result<Reply> {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, PORT));
        let request = self.clone();
        // A new thread inherits the network namespace of the thread that starts it. The host's own thread stays free
        // for other work.
        let ask = move || request.send_request(address, within);
        let asked = host.run(move || Builder::new().name("request".to_owned()).spawn(ask))??;
        asked.join().map_err(|_| anyhow!("a client panicked"))?
    }

    fn send_request(&self, address: SocketAddr, within: Duration) -> Result<Reply> {
        let begun = Instant::now();
        let mut connection = Connection::open(address, CONNECT.min(within))?;
        let reply = connection.send(&self.0, within.saturating_sub(begun.elapsed()))?;
        let cookie = reply.header("set-cookie").and_then(|cookie| cookie.split(';').next());
        let cookie = cookie.map(str::to_owned);
        Ok(Reply { status: reply.status, body: reply.body, cookie })
    }
}

impl Reply {
    pub(crate) fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// Returns the body as JSON, or null if it is not valid.
    pub(crate) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or(Value::Null)
    }
}
