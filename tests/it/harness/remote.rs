//! A fake web server for URLs at which git finds no repository, or needs a password.

use std::net::Ipv4Addr;

use aeterna_testkit::server::{Response, Server};

/// A server that sends the same answer to every request until it is dropped.
pub(crate) struct Remote(Server);

impl Remote {
    /// Starts a host with ordinary web pages.
    pub(crate) fn with_pages() -> Self {
        Self::start(200, "Content-Type: text/html", "<html>no git here</html>")
    }

    /// Starts a host that requires authentication.
    pub(crate) fn private() -> Self {
        Self::start(401, "WWW-Authenticate: Basic realm=\"git\"", "who are you?")
    }

    pub(crate) fn without_it() -> Self {
        Self::start(404, "", "no such repository")
    }

    fn start(status: u16, headers: &str, body: &str) -> Self {
        let answer = Response::new(status, body).headers(headers);
        Self(Server::start(Ipv4Addr::LOCALHOST.into(), move |_| Some(answer.clone())).unwrap())
    }

    pub(crate) fn url(&self) -> String {
        format!("http://{}/owner/name.git", self.0.address)
    }
}
