//! An HTTP client for servers on loopback, which measures response times.

use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use serde::de::DeserializeOwned;

use crate::children::Running;

/// Longer than the slowest answer of any engine.
const DEADLINE: Duration = Duration::from_secs(120);
/// Size limit in bytes, which guards against an endless response.
const LARGEST_ANSWER: u64 = 4 << 30;

/// A client that keeps its connection open between requests.
#[derive(Clone)]
pub struct Client {
    agent: ureq::Agent,
    root: String,
    authorization: Option<String>,
}

/// A response, and the time until its last byte arrived.
pub struct Answer {
    pub status: u16,
    pub body: Vec<u8>,
    pub elapsed: Duration,
}

impl Answer {
    pub fn json(&self) -> Result<serde_json::Value> {
        self.read()
    }

    pub fn read<T: DeserializeOwned>(&self) -> Result<T> {
        if !(200..300).contains(&self.status) {
            bail!("status {}: {}", self.status, String::from_utf8_lossy(&self.body));
        }
        serde_json::from_slice(&self.body).context("the answer is not the JSON that was expected")
    }
}

impl Client {
    pub fn new(address: SocketAddr) -> Self {
        let config = ureq::Agent::config_builder()
            .timeout_global(Some(DEADLINE))
            .http_status_as_error(false)
            .proxy(None)
            .build();
        Self { agent: config.into(), root: format!("http://{address}"), authorization: None }
    }

    pub(crate) fn with_authorization(self, authorization: String) -> Self {
        Self { authorization: Some(authorization), ..self }
    }

    fn authorized<B>(&self, request: ureq::RequestBuilder<B>) -> ureq::RequestBuilder<B> {
        match &self.authorization {
            Some(authorization) => request.header("Authorization", authorization),
            None => request,
        }
    }

    pub fn get(&self, path: &str, query: &[(&str, &str)]) -> Result<Answer> {
        self.get_with(path, query, &[])
    }

    pub fn get_with(
        &self,
        path: &str,
        query: &[(&str, &str)],
        headers: &[(&str, &str)],
    ) -> Result<Answer> {
        let started = Instant::now();
        let mut request = self.authorized(self.agent.get(format!("{}{path}", self.root)));
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        for (name, value) in query {
            request = request.query(*name, *value);
        }
        let response = request.call().with_context(|| format!("GET {path}"))?;
        Self::finish(started, response)
    }

    pub fn post(&self, path: &str, body: &serde_json::Value) -> Result<Answer> {
        self.send(self.agent.post(format!("{}{path}", self.root)), path, body)
    }

    pub fn post_with(
        &self,
        path: &str,
        body: &serde_json::Value,
        headers: &[(&str, &str)],
    ) -> Result<Answer> {
        let request = self.agent.post(format!("{}{path}", self.root));
        let request =
            headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        self.send(request, path, body)
    }

    pub fn patch(&self, path: &str, body: &serde_json::Value) -> Result<Answer> {
        self.send(self.agent.patch(format!("{}{path}", self.root)), path, body)
    }

    fn send(
        &self,
        request: ureq::RequestBuilder<ureq::typestate::WithBody>,
        path: &str,
        body: &serde_json::Value,
    ) -> Result<Answer> {
        let body = serde_json::to_vec(body)?;
        let started = Instant::now();
        let response = self
            .authorized(request)
            .header("Content-Type", "application/json")
            .send(&body[..])
            .with_context(|| format!("sending to {path}"))?;
        Self::finish(started, response)
    }

    pub fn delete(&self, path: &str) -> Result<Answer> {
        let started = Instant::now();
        let request = self.authorized(self.agent.delete(format!("{}{path}", self.root)));
        Self::finish(started, request.call().with_context(|| format!("DELETE {path}"))?)
    }

    fn finish(started: Instant, mut response: ureq::http::Response<ureq::Body>) -> Result<Answer> {
        let status = response.status().as_u16();
        let body = response
            .body_mut()
            .with_config()
            .limit(LARGEST_ANSWER)
            .read_to_vec()
            .context("the answer broke off")?;
        Ok(Answer { status, body, elapsed: started.elapsed() })
    }
}

pub fn wait_for_listener(
    server: &mut Running,
    address: SocketAddr,
    patience: Duration,
) -> Result<()> {
    let until = Instant::now() + patience;
    while TcpStream::connect(address).is_err() {
        if let Some(status) = server.child().try_wait()? {
            bail!("the server at {address} ended while starting: {status}");
        }
        if Instant::now() > until {
            bail!("the server at {address} does not listen after {patience:?}");
        }
        std::thread::sleep(Duration::from_millis(2));
    }
    Ok(())
}

/// Escapes a segment of a path, or a value in a query.
pub fn escape(text: &str) -> String {
    let mut escaped = String::new();
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            escaped.push(char::from(byte));
        } else {
            escaped.push_str(&format!("%{byte:02X}"));
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_escaped() {
        assert_eq!(escape("a/b c"), "a%2Fb%20c");
    }
}
