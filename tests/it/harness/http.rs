//! The tests' requests and replies, which panic in place of errors.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use aeterna_testkit::http;
pub(crate) use aeterna_testkit::http::escape;
use serde_json::Value;

use super::evidence;

const TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Clone, Debug)]
pub(crate) struct Request {
    /// Method and target.
    line: String,
    inner: http::Request,
}

#[derive(Clone, Debug)]
pub(crate) struct Reply {
    pub status: u16,
    pub headers: Vec<(String, String)>,
    pub body: Vec<u8>,
}

impl Request {
    pub(crate) fn new(method: &str, target: &str) -> Self {
        Self { line: format!("{method} {target}"), inner: http::Request::new(method, target) }
    }

    /// Adds a header; `Host` replaces the default one.
    pub(crate) fn header(self, name: &str, value: &str) -> Self {
        Self { inner: self.inner.header(name, value), ..self }
    }

    pub(crate) fn json(self, body: &Value) -> Self {
        Self { inner: self.inner.json(body), ..self }
    }

    pub(crate) fn body(self, kind: &str, body: &[u8]) -> Self {
        Self { inner: self.inner.body(kind, body), ..self }
    }

    /// Sends the request. An error means that the connection broke.
    pub(crate) fn try_send(&self, address: SocketAddr) -> std::io::Result<Reply> {
        let reply = Reply::from(self.inner.send(address, TIMEOUT)?);
        let request = format!("{} at {address}", self.line);
        evidence::record_answer(&request, reply.status.into(), &[&reply.body]);
        Ok(reply)
    }

    pub(crate) fn parse_reply(bytes: &[u8]) -> std::io::Result<Reply> {
        http::Reply::from_bytes(bytes, "GET").map(Reply::from)
    }

    pub(crate) fn send(&self, address: SocketAddr) -> Reply {
        self.try_send(address).unwrap_or_else(|error| panic!("{self:?}: {error}"))
    }
}

impl From<http::Reply> for Reply {
    fn from(reply: http::Reply) -> Self {
        let headers = reply.headers();
        let headers = headers.map(|(name, value)| (name.to_ascii_lowercase(), value.to_owned()));
        let headers = headers.collect();
        Self { status: reply.status, headers, body: reply.body }
    }
}

impl Reply {
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(other, _)| other == name).map(|(_, value)| value.as_str())
    }

    pub(crate) fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    pub(crate) fn json(&self) -> Value {
        // Unlike `from_slice`, this is compiled in serde_json, which is optimised.
        let parsed = std::str::from_utf8(&self.body).expect("JSON is UTF-8").parse();
        parsed.unwrap_or_else(|error| panic!("{error}: {}", self.text()))
    }

    /// Checks that the answer is a complete problem document with this status and code.
    #[track_caller]
    pub(crate) fn assert_problem(&self, status: u16, code: &str) -> Value {
        let text = self.text();
        assert_eq!(self.status, status, "{text}");
        assert_eq!(self.header("content-type"), Some("application/problem+json"), "{text}");
        let problem = self.json();
        assert_eq!(problem["code"], code, "{text}");
        assert_eq!(problem["status"], status, "{text}");
        assert_eq!(problem["type"], format!("urn:aeterna:problem:{code}"));
        assert!(problem["title"].as_str().is_some_and(|title| !title.is_empty()), "{text}");
        assert!(problem["detail"].as_str().is_some_and(|detail| !detail.is_empty()), "{text}");
        assert_eq!(problem["requestId"].as_str(), self.header("x-request-id"), "{text}");
        problem
    }
}

/// Opens a connection, sends `sent` and reads until `answer` has come.
pub(crate) fn connection(address: SocketAddr, sent: &str, answer: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    stream.write_all(sent.as_bytes()).unwrap();
    let mut read = Vec::new();
    while !String::from_utf8_lossy(&read).contains(answer) {
        let mut byte = [0];
        stream.read_exact(&mut byte).unwrap();
        read.extend(byte);
    }
    stream
}

/// Sends the headers of a request but never its body, so that the request stays open.
pub(crate) fn request_without_end(address: SocketAddr, target: &str) -> TcpStream {
    let head = format!(
        "POST {target} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n\
         Content-Length: 100\r\nExpect: 100-continue\r\n\r\n"
    );
    connection(address, &head, "100 Continue\r\n\r\n")
}
