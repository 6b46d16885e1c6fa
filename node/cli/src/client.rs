//! The HTTP client that commands call the server with.

use std::error::Error;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use aeterna_access::http_client::{self, Route, Trust};
use aeterna_access::network::is_loopback;
use aeterna_access::token::Secret;
use aeterna_node_api::access::{Credential, LoginSession};
use aeterna_node_api::counts::{CountProgress, CountReader, Counts, PREFER_PROGRESS};
use aeterna_node_api::problem::{PROBLEM_TYPE, ProblemBody};
use aeterna_node_control::{Home, Needs, Session, SocketPath};
use parking_lot::Mutex;
use reqwest::header::{CONTENT_TYPE, HeaderValue};
use reqwest::{Method, RequestBuilder, Response, StatusCode};
use rustls::CertificateError;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tempfile::{SpooledTempFile, spooled_tempfile};
use url::Url;

use super::CommandError;
use super::credentials::{self, CredentialsError, TOKEN_VARIABLE};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// This timeout only catches a server that hangs: the server enforces the deadlines of searches itself.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(600);
/// Bytes of a response that are buffered in memory.
const IN_MEMORY: usize = 8 << 20;
/// Page size of list requests.
pub(crate) const PAGE: &str = "1000";

#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    #[error("`{0}` is not the address of a server; give one such as http://127.0.0.1:8080")]
    Address(String),
    #[error(
        "no server answers at {server}; start one with:\n\n  {program} serve --index .\n\n\
         or name another with --server URL or AETERNA_SERVER; `search --local` needs none"
    )]
    NotRunning {
        server: String,
        /// The program's name as the user typed it.
        program: String,
    },
    #[error("cannot connect securely to {server}: {reason}; {advice}")]
    Tls { server: String, reason: String, advice: &'static str },
    #[error("{}", .0.detail)]
    Problem(Box<ProblemBody>),
    /// The response does not come from this API.
    #[error("{server} did not answer as an Aeterna server does ({detail}); check --server")]
    Unexpected { server: String, detail: String },
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    #[error("cannot write the answer to a temporary file: {0}; free space there or set TMPDIR")]
    File(io::Error),
    #[error("the connection to {server} failed: {detail}")]
    Broken { server: String, detail: String },
}

#[derive(Clone, Debug)]
pub struct Client {
    http: reqwest::Client,
    base: Url,
    token: Arc<Mutex<Option<Secret>>>,
    /// The server's URL as typed, if the token was stored by `aeterna login`.
    stored_for: Option<String>,
    /// The socket of the local server, if requests go there.
    socket: Option<Arc<SocketPath>>,
    /// The folder and the needs of the local session, with which it is opened again.
    session: Option<(PathBuf, Needs)>,
}

impl Client {
    /// Creates a client that signs in with `AETERNA_TOKEN`, or else with the token that `aeterna login` has stored.
    pub fn new(server: &str) -> Result<Self, ClientError> {
        let client = Self::anonymous(server, None)?;
        let given = aeterna_common::text::variable(TOKEN_VARIABLE);
        let stored = match &given {
            Some(_) => None,
            None => credentials::of(server)?,
        };
        let stored_for = stored.is_some().then(|| server.to_owned());
        let token = given.or(stored.map(|stored| stored.token)).map(Secret::new);
        Ok(Self { token: Arc::new(Mutex::new(token)), stored_for, ..client })
    }

    /// Creates a client for a session of the local server. A request starts that server again, once, if it dies before its
    /// answer is complete. A file of its cache that is truncated while it is mapped has this effect, and the next server
    /// sets the file aside.
    pub(crate) fn local(
        session: &Session,
        folder: &Path,
        needs: Needs,
    ) -> Result<Self, CommandError> {
        let home = Home::of_user();
        let socket =
            home.http_socket().map_err(|error| CommandError::other(home.unusable(error)))?;
        let client = Self::anonymous(&session.url, Some(socket))?;
        client.set_token(&session.token);
        Ok(Self { session: Some((folder.to_owned(), needs)), ..client })
    }

    /// Returns whether the client has a new local session.
    async fn reopen(&self) -> bool {
        let Some((folder, needs)) = &self.session else { return false };
        let opened = super::local::session(folder, *needs, super::local::Audience::Program).await;
        opened.inspect(|session| self.set_token(&session.token)).is_ok()
    }

    fn anonymous(server: &str, socket: Option<SocketPath>) -> Result<Self, ClientError> {
        let wrong = || ClientError::Address(server.to_owned());
        let base = Url::parse(server).map_err(|_| wrong())?;
        if !matches!(base.scheme(), "http" | "https") || base.host().is_none() {
            return Err(wrong());
        }
        let broken = |detail| ClientError::Broken { server: server.to_owned(), detail };
        let builder = |trust| http_client::builder(Route::Environment, trust, None).map_err(broken);
        let builder = if is_loopback(&base) && base.scheme() == "http" {
            // Plain HTTP needs no certificates, and loading them would take longer than most commands.
            builder(Trust::Custom)?.tls_certs_only([])
        } else {
            builder(Trust::Default)?
        };
        let mut builder = builder.connect_timeout(CONNECT_TIMEOUT).timeout(ANSWER_TIMEOUT);
        if let Some(socket) = &socket {
            builder = builder.unix_socket(socket.path());
        }
        let http = builder.build().map_err(|error| broken(error.to_string()))?;
        Ok(Self {
            http,
            base,
            token: Arc::default(),
            stored_for: None,
            socket: socket.map(Arc::new),
            session: None,
        })
    }

    /// Starts a request for a path below the base URL. Each segment is escaped.
    pub fn request(&self, method: Method, segments: &[&str]) -> RequestBuilder {
        let mut url = self.base.clone();
        if let Ok(mut path) = url.path_segments_mut() {
            path.pop_if_empty().extend(segments);
        }
        self.http.request(method, url)
    }

    /// Starts a request for a path below `/api/v1`, to which the paths of the next methods refer too.
    pub(crate) fn api(&self, method: Method, path: &[&str]) -> RequestBuilder {
        self.request(method, &[&["api", "v1"][..], path].concat())
    }

    pub(crate) async fn get<T: DeserializeOwned>(
        &self,
        path: &[&str],
        query: &[(&str, &str)],
    ) -> Result<T, ClientError> {
        self.json(self.api(Method::GET, path).query(query)).await
    }

    /// Returns the last page of a list, with the items of all pages. `parts` selects a page's items and its cursor.
    pub(crate) async fn get_all<T: DeserializeOwned, I>(
        &self,
        path: &[&str],
        query: &impl Serialize,
        parts: fn(&mut T) -> (&mut Vec<I>, &mut Option<String>),
    ) -> Result<T, ClientError> {
        let mut all = Vec::new();
        let mut cursor = None::<String>;
        loop {
            let paging = [("limit", Some(PAGE)), ("cursor", cursor.as_deref())];
            let request = self.api(Method::GET, path).query(query).query(&paging);
            let mut page: T = self.json(request).await?;
            let (items, next) = parts(&mut page);
            all.append(items);
            cursor = next.take();
            if cursor.is_none() {
                *items = all;
                return Ok(page);
            }
        }
    }

    pub(crate) async fn submit<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &[&str],
        body: &impl Serialize,
    ) -> Result<T, ClientError> {
        self.json(self.api(method, path).json(body)).await
    }

    pub(crate) async fn delete(&self, path: &[&str]) -> Result<(), ClientError> {
        self.bytes(self.api(Method::DELETE, path)).await.map(drop)
    }

    /// Sends a request, and returns the headers of a successful response.
    pub(crate) async fn headers(
        &self,
        request: RequestBuilder,
    ) -> Result<reqwest::header::HeaderMap, ClientError> {
        let response = with_retry(request, |request| self.answer(request), self.reopen()).await?;
        Ok(response.headers().clone())
    }

    pub async fn json<T: DeserializeOwned>(
        &self,
        request: RequestBuilder,
    ) -> Result<T, ClientError> {
        let bytes = self.bytes(request).await?;
        serde_json::from_slice(&bytes).map_err(|error| self.unexpected(error.to_string()))
    }

    pub async fn post_bytes(
        &self,
        segments: &[&str],
        body: &impl Serialize,
    ) -> Result<Vec<u8>, ClientError> {
        self.bytes(self.request(Method::POST, segments).json(body)).await
    }

    /// Returns the body of a successful response, and its media type. A body larger than `IN_MEMORY` is written to a
    /// temporary file.
    pub(crate) async fn file(
        &self,
        request: RequestBuilder,
    ) -> Result<(SpooledTempFile, Option<HeaderValue>), ClientError> {
        with_retry(request, |request| self.file_once(request), self.reopen()).await
    }

    async fn file_once(
        &self,
        request: RequestBuilder,
    ) -> Result<(SpooledTempFile, Option<HeaderValue>), ClientError> {
        let mut response = self.answer(request).await?;
        let mut file = spooled_tempfile(IN_MEMORY);
        while let Some(part) = response.chunk().await.map_err(|error| self.failed(&error))? {
            file.write_all(&part).map_err(ClientError::File)?;
        }
        Ok((file, response.headers_mut().remove(CONTENT_TYPE)))
    }

    /// Sends a request, and returns the body of a successful response.
    pub async fn bytes(&self, request: RequestBuilder) -> Result<Vec<u8>, ClientError> {
        with_retry(request, |request| self.bytes_once(request), self.reopen()).await
    }

    async fn bytes_once(&self, request: RequestBuilder) -> Result<Vec<u8>, ClientError> {
        let response = self.answer(request).await?;
        let bytes = response.bytes().await.map_err(|error| self.failed(&error))?;
        Ok(bytes.to_vec())
    }

    /// Sends the request of a count, and reports its progress until the answer arrives.
    pub(crate) async fn counts(
        &self,
        request: RequestBuilder,
        report: &(dyn Fn(CountProgress) + Sync),
    ) -> Result<Counts, ClientError> {
        let once = |request| async move {
            let mut response = self.answer(request).await?;
            let mut reader = CountReader::default();
            while let Some(part) = response.chunk().await.map_err(|error| self.failed(&error))? {
                if let Some(progress) = reader.read(&part) {
                    report(progress);
                }
            }
            let answer = reader.finish().ok_or_else(|| self.unexpected("no counts".to_owned()))?;
            answer.map_err(ClientError::Problem)
        };
        with_retry(request.header("prefer", PREFER_PROGRESS), once, self.reopen()).await
    }

    /// Sends a request, and retries once after renewing an expired sign-in. An error status becomes an error.
    async fn answer(&self, request: RequestBuilder) -> Result<Response, ClientError> {
        let again = if self.stored_for.is_some() { request.try_clone() } else { None };
        let mut response = self.send(request).await?;
        if response.status() == StatusCode::UNAUTHORIZED
            && let Some(again) = again
            && self.renew().await
        {
            response = self.send(again).await?;
        }
        let status = response.status();
        if status.is_success() {
            return Ok(response);
        }
        Err(self.refused(status, response).await)
    }

    async fn send(&self, request: RequestBuilder) -> Result<Response, ClientError> {
        let request = match self.token() {
            Some(token) => request.bearer_auth(token.expose()),
            None => request,
        };
        request.send().await.map_err(|error| self.failed(&error))
    }

    /// Renews an expired stored credential, and returns whether that worked.
    async fn renew(&self) -> bool {
        let Some(server) = &self.stored_for else { return false };
        // Many providers accept a refresh token only once, and end the sign-in if it is reused.
        let locked = match credentials::lock().await {
            Ok(locked) => locked,
            Err(error) => {
                eprintln!("warning: {error}");
                return false;
            }
        };
        let Ok(Some(Credential { session, token, .. })) = credentials::of(server) else {
            return false;
        };
        let is_renewed = self.token().is_some_and(|known| !known.matches(&token));
        if is_renewed {
            // Another command has renewed the credential in the meantime.
            self.set_token(&token);
            return true;
        }
        let request = self.api(Method::POST, &["login", "refresh"]).json(&LoginSession { session });
        let Ok(response) = request.send().await else { return false };
        if !response.status().is_success() {
            return false;
        }
        let Ok(credential) = response.json::<Credential>().await else { return false };
        self.set_token(&credential.token);
        if let Err(error) = locked.store(server, credential) {
            eprintln!("warning: {error}");
        }
        true
    }

    fn token(&self) -> Option<Secret> {
        self.token.lock().clone()
    }

    fn set_token(&self, token: &str) {
        *self.token.lock() = Some(Secret::new(token));
    }

    async fn refused(&self, status: StatusCode, response: Response) -> ClientError {
        let is_problem = response
            .headers()
            .get(CONTENT_TYPE)
            .is_some_and(|value| value.as_bytes().starts_with(PROBLEM_TYPE.as_bytes()));
        let body = response.bytes().await.unwrap_or_default();
        match serde_json::from_slice::<ProblemBody>(&body) {
            Ok(problem) if is_problem => ClientError::Problem(Box::new(problem)),
            _ if matches!(status.as_u16(), 302 | 303 | 401 | 403) => self.unexpected(format!(
                "status {status}; a proxy that signs people in must let /api/ pass, for API tokens"
            )),
            _ => self.unexpected(format!("status {status}")),
        }
    }

    fn failed(&self, error: &reqwest::Error) -> ClientError {
        let server = match self.socket {
            Some(_) => "the local server".to_owned(),
            None => self.base.to_string(),
        };
        if let Some(error) = tls_error(error) {
            return ClientError::Tls { server, reason: error.to_string(), advice: advice(error) };
        }
        if error.is_connect() && self.socket.is_none() && is_loopback(&self.base) {
            return ClientError::NotRunning { server, program: super::program() };
        }
        let mut detail = error.to_string();
        let mut source = std::error::Error::source(error);
        while let Some(inner) = source {
            detail = inner.to_string();
            source = inner.source();
        }
        ClientError::Broken { server, detail }
    }

    fn unexpected(&self, detail: String) -> ClientError {
        ClientError::Unexpected { server: self.base.to_string(), detail }
    }
}

/// Repeats a request once if its connection breaks and `reopen` then returns true.
async fn with_retry<T, F: Future<Output = Result<T, ClientError>>>(
    request: RequestBuilder,
    send: impl Fn(RequestBuilder) -> F,
    reopen: impl Future<Output = bool>,
) -> Result<T, ClientError> {
    let again = request.try_clone();
    let broken = match send(request).await {
        Err(broken @ ClientError::Broken { .. }) => broken,
        result => return result,
    };
    match again {
        Some(again) if reopen.await => send(again).await,
        _ => Err(broken),
    }
}

fn tls_error<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a rustls::Error> {
    let mut next = Some(error);
    while let Some(error) = next {
        if let Some(found) = error.downcast_ref() {
            return Some(found);
        }
        // `io::Error::source` skips the error that it wraps.
        let held = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref);
        next = held.map(|held| held as &(dyn Error + 'static)).or_else(|| error.source());
    }
    None
}

fn advice(error: &rustls::Error) -> &'static str {
    match error {
        // A bad signature means that a trusted authority has the same name but another key.
        rustls::Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        ) => {
            "if the certificate is from an authority of your own, trust it: set SSL_CERT_FILE to the authority's \
             PEM file, or add it to the system's trusted certificates"
        }
        rustls::Error::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
        ) => "use a name in --server that the certificate is for",
        rustls::Error::InvalidCertificate(
            CertificateError::Expired | CertificateError::ExpiredContext { .. },
        ) => "renew the server's certificate, or set this machine's clock",
        rustls::Error::InvalidMessage(_) => {
            "the server may speak plain HTTP: try http:// in --server"
        }
        _ => "check the server's certificate (`http.tls_certificate`)",
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::net::TcpListener;

    use super::*;

    /// Starts a server that gives one answer to each request, and announces a body of five bytes in each.
    fn answering(answers: &'static [(u16, &'static str)]) -> Client {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        std::thread::spawn(move || {
            for ((status, body), mut stream) in answers.iter().zip(listener.incoming().flatten()) {
                let head = BufReader::new(&stream).lines().map_while(Result::ok);
                head.take_while(|line| !line.is_empty()).for_each(drop);
                write!(
                    stream,
                    "HTTP/1.1 {status} -\r\nConnection: close\r\nContent-Length: 5\r\n\r\n{body}"
                )
                .unwrap();
            }
        });
        let client = Client::anonymous(&url, None).unwrap();
        client.set_token("token");
        client
    }

    #[tokio::test]
    async fn only_a_broken_answer_is_requested_again_and_only_once() {
        let ask = async |answers, reopens: bool| {
            let client = answering(answers);
            let send = |request| client.bytes_once(request);
            with_retry(client.request(Method::GET, &[]), send, async { reopens }).await
        };
        assert_eq!(ask(&[(200, "wh"), (200, "whole")][..], true).await.unwrap(), b"whole");
        let twice = ask(&[(200, "wh"), (200, "wh"), (200, "whole")], true).await;
        assert!(matches!(twice, Err(ClientError::Broken { .. })), "{twice:?}");
        let closed = ask(&[(200, "wh"), (200, "whole")], false).await;
        assert!(matches!(closed, Err(ClientError::Broken { .. })), "{closed:?}");
        let refused = ask(&[(500, "wrong"), (200, "whole")], true).await;
        assert!(matches!(refused, Err(ClientError::Unexpected { .. })), "{refused:?}");
    }

    #[test]
    fn names_are_escaped_into_one_segment() {
        let client = Client::new("http://127.0.0.1:8080/below/").unwrap();
        let request =
            client.request(Method::GET, &["api", "v1", "repos", "owner/na me?#"]).build().unwrap();
        assert_eq!(
            request.url().as_str(),
            "http://127.0.0.1:8080/below/api/v1/repos/owner%2Fna%20me%3F%23"
        );
    }

    #[test]
    fn an_address_must_be_http() {
        for bad in ["", "127.0.0.1:8080", "ftp://host", "localhost:8080", "http://"] {
            assert!(matches!(Client::new(bad), Err(ClientError::Address(_))), "{bad}");
        }
    }
}
