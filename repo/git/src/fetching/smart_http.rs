//! The requests of git's smart HTTP protocol, for gix's transport.
//!
//! gix's own client refuses servers that git accepts. As in git's `http.c` and `remote-curl.c`, only the first request
//! follows redirects, any request may be asked to sign in, a request has a known length, a response may be compressed,
//! and only the advertisement needs a content type.

use std::cell::RefCell;
use std::error::Error;
use std::io::{self, BufRead, BufReader, Cursor, ErrorKind, Read, Write};
use std::rc::Rc;
use std::time::Duration;

use aeterna_access::network::retry_after;
use flate2::bufread::{DeflateDecoder, GzDecoder, ZlibDecoder};
use gix::protocol::transport::client::blocking_io::http::{
    GetResponse, Http, PostBodyDataKind, PostResponse,
};
use reqwest::StatusCode;
use reqwest::blocking::{Client, Response};
use reqwest::header::{CONTENT_ENCODING, CONTENT_TYPE, HeaderName, LOCATION};
use url::Url;

use super::advertisement;
use super::login::SignIn;

const REFS: &str = "/info/refs?service=git-upload-pack";
const UPLOAD_PACK: &str = "/git-upload-pack";
const ADVERTISEMENT: &str = "application/x-git-upload-pack-advertisement";
/// The headers that gix is given, since it compares content types literally.
const REFS_HEADERS: &[u8] = b"Content-Type: application/x-git-upload-pack-advertisement\n";
const RESULT_HEADERS: &[u8] = b"Content-Type: application/x-git-upload-pack-result\n";
/// The limit of git.
const MAX_REDIRECTS: usize = 20;
/// Pause after a rate limit if the host does not say how long to wait.
const PAUSE: Duration = Duration::from_secs(60);
const LONGEST_PAUSE: Duration = Duration::from_secs(3600);
const MAX_ENCODINGS: usize = 4;
const BUFFER_BYTES: usize = 64 << 10;
/// Beginning of the error for a redirect to a URL that the credential does not cover.
pub(crate) const MOVED: &str = "it has moved to";

type Body = Box<dyn BufRead>;

#[derive(Clone)]
pub(crate) struct SmartHttp(Rc<RefCell<Session>>);

struct Session {
    client: Client,
    /// URL of the repository, after redirects.
    base: String,
    sign_in: Option<SignIn>,
    /// The status with which the host has refused the credential. A public repository is then read without one.
    refusal: Option<StatusCode>,
    pause: Option<Duration>,
}

impl SmartHttp {
    pub(crate) fn new(client: Client, url: &Url, sign_in: Option<SignIn>) -> Self {
        let base = url.to_string();
        Self(Rc::new(RefCell::new(Session { client, base, sign_in, refusal: None, pause: None })))
    }

    /// Returns how long the host wants to be left alone, if it has refused a request for that reason.
    pub(crate) fn pause(&self) -> Option<Duration> {
        self.0.borrow().pause
    }

    /// Returns the repository's URL after all redirects.
    pub(crate) fn reached(&self) -> String {
        self.0.borrow().base.clone()
    }
}

impl Http for SmartHttp {
    type Headers = &'static [u8];
    type ResponseBody = ResponseBody;
    type PostBody = RequestBody;

    fn get(
        &mut self,
        _: &str,
        _: &str,
        headers: impl IntoIterator<Item = impl AsRef<str>>,
    ) -> gix::Result<GetResponse<Self::Headers, ResponseBody>> {
        let mut headers = owned(headers);
        headers.push("Pragma: no-cache".to_owned());
        let refs = self.0.borrow_mut().advertisement(&headers).map_err(gix::Error::from_error)?;
        let body = ResponseBody { unsent: None, body: Box::new(Cursor::new(refs)) };
        Ok(GetResponse { headers: REFS_HEADERS, body })
    }

    fn post(
        &mut self,
        _: &str,
        _: &str,
        headers: impl IntoIterator<Item = impl AsRef<str>>,
        _: PostBodyDataKind,
    ) -> gix::Result<PostResponse<Self::Headers, ResponseBody, RequestBody>> {
        let request = RequestBody::default();
        let unsent =
            Unsent { session: Rc::clone(&self.0), headers: owned(headers), body: request.clone() };
        let body = ResponseBody { unsent: Some(unsent), body: Box::new(io::empty()) };
        Ok(PostResponse { post_body: request, headers: RESULT_HEADERS, body })
    }

    fn configure(&mut self, _: &dyn std::any::Any) -> gix::Result<()> {
        Ok(())
    }
}

fn owned(headers: impl IntoIterator<Item = impl AsRef<str>>) -> Vec<String> {
    headers.into_iter().map(|header| header.as_ref().to_owned()).collect()
}

impl Session {
    fn advertisement(&mut self, headers: &[String]) -> io::Result<Vec<u8>> {
        let response = self.send(REFS, headers, None)?;
        let Some(base) = response.url().as_str().strip_suffix(REFS) else {
            let page = shown(response.url());
            return Err(io::Error::other(format!("it redirects to the page {page}")));
        };
        base.clone_into(&mut self.base);
        let kind = values(&response, CONTENT_TYPE).pop().unwrap_or_default();
        let kind = kind.split(';').next().unwrap_or_default().trim();
        if kind != ADVERTISEMENT {
            return Err(io::Error::other(format!(
                "it answers with the content type {kind:.80?} instead of git's smart protocol"
            )));
        }
        advertisement::read(decoded(response)?)
    }

    /// Sends a POST request if there is a body, and otherwise a GET request.
    fn send(
        &mut self,
        tail: &str,
        headers: &[String],
        body: Option<&[u8]>,
    ) -> io::Result<Response> {
        let mut url = Url::parse(&format!("{}{tail}", self.base)).map_err(io::Error::other)?;
        let mut redirects = 0;
        loop {
            let mut request = match body {
                Some(body) => self.client.post(url.clone()).body(body.to_vec()),
                None => self.client.get(url.clone()),
            };
            for (name, value) in headers.iter().filter_map(|header| header.split_once(':')) {
                request = request.header(name, value.trim());
            }
            let is_covered = self.sign_in.as_ref().is_some_and(|one| one.covers(&url, tail));
            if is_covered && let Some(sign_in) = &self.sign_in {
                request = sign_in.sign(request);
            }
            let response = request.send().map_err(|error| unanswered(&error))?;
            let status = response.status();
            if status.is_success() {
                return Ok(response);
            }
            // The limits of requests without a credential must not pause the credential.
            self.pause = if self.refusal.is_none() { requested_pause(&response) } else { None };
            if status == StatusCode::UNAUTHORIZED
                && let Some(sign_in) = &mut self.sign_in
            {
                if !is_covered {
                    return Err(moved(&url, sign_in));
                }
                if sign_in.try_next_scheme() {
                    continue;
                }
            }
            let is_refused = matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN);
            if is_covered && is_refused && self.pause.is_none() {
                (self.sign_in, self.refusal) = (None, Some(status));
                continue;
            }
            let may_follow = status.is_redirection() && body.is_none();
            let location = if may_follow { response.headers().get(LOCATION) } else { None };
            let Some(location) = location else {
                let status = match self.refusal {
                    Some(refusal) if status.is_client_error() => refusal,
                    _ => status,
                };
                return Err(io::Error::other(format!("Received HTTP status {}", status.as_str())));
            };
            redirects += 1;
            if redirects > MAX_REDIRECTS {
                return Err(io::Error::other("it redirects too often"));
            }
            url = redirected(&url, &String::from_utf8_lossy(location.as_bytes()))?;
        }
    }
}

fn requested_pause(response: &Response) -> Option<Duration> {
    let requested = retry_after(response.headers());
    let wait = match response.status() {
        StatusCode::TOO_MANY_REQUESTS => requested.unwrap_or(PAUSE),
        StatusCode::FORBIDDEN | StatusCode::SERVICE_UNAVAILABLE => requested?,
        _ => return None,
    };
    Some(wait.clamp(Duration::from_secs(1), LONGEST_PAUSE))
}

fn redirected(from: &Url, location: &str) -> io::Result<Url> {
    let mut url =
        from.join(location).map_err(|_| io::Error::other("it redirects to an invalid URL"))?;
    // Removing these only fails for URLs without a host, which are refused below.
    let _ = (url.set_username(""), url.set_password(None));
    url.set_fragment(None);
    if url.scheme() == "https" || url.scheme() == from.scheme() {
        Ok(url)
    } else {
        Err(io::Error::other(format!(
            "it redirects to {}, which does not begin with https://",
            shown(&url)
        )))
    }
}

fn moved(url: &Url, sign_in: &SignIn) -> io::Error {
    let url = shown(url);
    io::Error::other(format!(
        "{MOVED} {}, where the credential {} is not sent; add it by that URL, with a credential for it",
        url.trim_end_matches("/info/refs"),
        sign_in.prefix()
    ))
}

/// Leaves out the query, which may hold a secret.
fn shown(url: &Url) -> String {
    url[..url::Position::AfterPath].chars().take(200).collect()
}

/// Returns an error with the innermost cause, and with a kind that marks failures of the network.
fn unanswered(error: &reqwest::Error) -> io::Error {
    let causes = std::iter::successors(Some(error as &dyn Error), |&error| error.source());
    let kind = if error.is_timeout() { ErrorKind::TimedOut } else { ErrorKind::HostUnreachable };
    io::Error::new(kind, causes.last().map(ToString::to_string).unwrap_or_default())
}

/// Returns the values of a header in lower case.
fn values(response: &Response, name: HeaderName) -> Vec<String> {
    let values = response.headers().get_all(name).into_iter();
    values.map(|value| String::from_utf8_lossy(value.as_bytes()).to_ascii_lowercase()).collect()
}

fn decoded(response: Response) -> io::Result<Body> {
    let encodings = values(&response, CONTENT_ENCODING).join(",");
    decode(buffered(response), &encodings)
}

fn decode(mut body: Body, encodings: &str) -> io::Result<Body> {
    for (number, encoding) in encodings.rsplit(',').map(str::trim).enumerate() {
        body = match encoding {
            "" | "identity" | "none" => body,
            "gzip" | "x-gzip" if number < MAX_ENCODINGS => buffered(GzDecoder::new(body)),
            // Some servers leave out the header of zlib, which begins with the method 8.
            "deflate" if number < MAX_ENCODINGS => {
                if body.fill_buf()?.first().is_some_and(|byte| byte & 0x0f == 8) {
                    buffered(ZlibDecoder::new(body))
                } else {
                    buffered(DeflateDecoder::new(body))
                }
            }
            _ => {
                let detail = format!("it answers in the unsupported encoding {encodings:.80}");
                return Err(io::Error::other(detail));
            }
        };
    }
    Ok(body)
}

fn buffered(reader: impl Read + 'static) -> Body {
    Box::new(BufReader::with_capacity(BUFFER_BYTES, reader))
}

#[derive(Clone, Default)]
pub(crate) struct RequestBody(Rc<RefCell<Vec<u8>>>);

impl Write for RequestBody {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.borrow_mut().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct Unsent {
    session: Rc<RefCell<Session>>,
    headers: Vec<String>,
    body: RequestBody,
}

/// gix takes a response before it writes the request, so the request is sent at the first read.
pub(crate) struct ResponseBody {
    unsent: Option<Unsent>,
    body: Body,
}

impl ResponseBody {
    fn received(&mut self) -> io::Result<&mut Body> {
        if let Some(Unsent { session, headers, body }) = self.unsent.take() {
            let body = body.0.take();
            let response = session.borrow_mut().send(UPLOAD_PACK, &headers, Some(&body))?;
            self.body = decoded(response)?;
        }
        Ok(&mut self.body)
    }
}

impl Read for ResponseBody {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.received()?.read(into)
    }
}

impl BufRead for ResponseBody {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        self.received()?.fill_buf()
    }

    fn consume(&mut self, amount: usize) {
        self.body.consume(amount);
    }
}

#[cfg(test)]
mod tests {
    use flate2::Compression;
    use flate2::read::{DeflateEncoder, GzEncoder, ZlibEncoder};

    use super::*;

    #[test]
    fn the_encodings_of_curl_are_decoded() {
        let text = &b"0000"[..];
        let level = Compression::fast();
        let twice = GzEncoder::new(ZlibEncoder::new(text, level), level);
        for (encodings, body) in [
            ("identity", buffered(text)),
            ("x-gzip", buffered(GzEncoder::new(text, level))),
            ("deflate", buffered(ZlibEncoder::new(text, level))),
            ("deflate", buffered(DeflateEncoder::new(text, level))),
            ("deflate, gzip", buffered(twice)),
        ] {
            let read = io::read_to_string(decode(body, encodings).unwrap());
            assert_eq!(read.unwrap(), "0000", "{encodings}");
        }
        for encodings in ["br", "gzip,gzip,gzip,gzip,gzip"] {
            assert!(decode(buffered(text), encodings).is_err(), "{encodings}");
        }
    }

    #[test]
    fn a_redirect_never_gives_up_encryption() {
        let from = Url::parse("https://git.example/a/info/refs").unwrap();
        let to = |location| redirected(&from, location).map(String::from).ok();
        assert_eq!(to("../../b#c").as_deref(), Some("https://git.example/b"));
        assert_eq!(to("https://me:pw@other.example/b").as_deref(), Some("https://other.example/b"));
        assert_eq!((to("http://git.example/b"), to("file:///b")), (None, None));
    }
}
