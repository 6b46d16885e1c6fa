//! Sends HTTP requests to nodes. Each uses a new connection and has a time limit, so that the history matches exactly
//! what was sent and received.

use std::net::{Ipv4Addr, SocketAddr};
use std::thread::Builder;
use std::time::Duration;

use anyhow::{Result, anyhow};
use serde_json::Value;

use crate::network::Host;

/// The HTTP port of each node, on its host's loopback.
pub(crate) const PORT: u16 = 8080;
/// On loopback, connecting takes this long only if the node accepts no connections.
const CONNECT: Duration = Duration::from_millis(500);

#[derive(Clone, Debug)]
pub(crate) struct Request {
    method: &'static str,
    target: String,
    headers: &'static [(&'static str, &'static str)],
    body: Option<String>,
}

#[derive(Clone, Debug)]
pub(crate) struct Reply {
    pub(crate) status: u16,
    pub(crate) body: Vec<u8>,
}

impl Request {
    pub(crate) fn new(method: &'static str, target: impl Into<String>) -> Self {
        Self { method, target: target.into(), headers: &[], body: None }
    }

    pub(crate) fn headers(self, headers: &'static [(&'static str, &'static str)]) -> Self {
        Self { headers, ..self }
    }

    pub(crate) fn json(self, body: &Value) -> Self {
        Self { body: Some(body.to_string()), ..self }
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
        let config = ureq::Agent::config_builder()
            .timeout_connect(Some(CONNECT))
            .timeout_global(Some(within))
            .http_status_as_error(false)
            .proxy(None)
            .build();
        // Use a new agent, so that no pooled connection is reused that the node may have closed.
        let agent = ureq::Agent::from(config);
        let request = ureq::http::Request::builder()
            .method(self.method)
            .uri(format!("http://{address}{}", self.target));
        let request = self
            .headers
            .iter()
            .fold(request, |request, (name, value)| request.header(*name, *value));
        let mut response = match &self.body {
            Some(body) => agent
                .run(request.header("Content-Type", "application/json").body(body.as_str())?)?,
            None => agent.run(request.body(())?)?,
        };
        let status = response.status().as_u16();
        Ok(Reply { status, body: response.body_mut().read_to_vec()? })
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

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Write};
    use std::net::TcpListener;

    use super::*;

    /// Returns the reply to a request, from a server that sends these bytes and closes the connection.
    fn answered(request: &Request, bytes: &'static [u8]) -> Result<Reply> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let server = std::thread::spawn(move || {
            let (stream, _) = listener.accept().unwrap();
            let mut lines = BufReader::new(&stream).lines().map(Result::unwrap);
            let first = lines.next().unwrap();
            assert!(lines.any(|line| line.is_empty()));
            (&stream).write_all(bytes).unwrap();
            first
        });
        let reply = request.send_request(address, Duration::from_secs(10));
        let Request { method, target, .. } = request;
        assert_eq!(server.join().unwrap(), format!("{method} {target} HTTP/1.1"));
        reply
    }

    #[test]
    fn a_truncated_response_is_an_error() {
        let whole = b"HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\n{ } ".as_slice();
        let chunked = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n";
        for method in ["GET", "POST", "DELETE"] {
            let request = Request::new(method, "/a?b=c");
            assert_eq!(answered(&request, whole).unwrap().status, 200);
            assert_eq!(answered(&request, chunked).unwrap().json(), serde_json::json!({}));
        }
        let request = Request::new("GET", "/");
        for text in [whole, chunked.as_slice()] {
            // Every truncated response is an error, unless only the final line break is missing.
            for end in 0..text.len() - 2 {
                assert!(answered(&request, &text[..end]).is_err(), "{end}");
            }
        }
    }

    #[test]
    fn an_error_status_is_a_response() {
        let no = b"HTTP/1.1 503 Service Unavailable\r\nContent-Length: 2\r\n\r\nno";
        let reply = answered(&Request::new("GET", "/"), no).unwrap();
        assert_eq!((reply.status, reply.text().as_str()), (503, "no"));
    }
}
