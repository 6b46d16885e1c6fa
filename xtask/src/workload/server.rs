//! A small HTTP server with a thread for each connection, and one request on each connection.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};

/// Longer than any fault keeps a client from sending.
const TIMEOUT: Duration = Duration::from_secs(60);
const MAX_REQUEST_BYTES: u64 = 1 << 20;

pub(super) struct Request {
    pub(super) method: String,
    pub(super) target: String,
    headers: Vec<(String, String)>,
    pub(super) body: Vec<u8>,
}

pub(super) struct Response {
    /// Code and reason, such as `200 OK`.
    pub(super) status: String,
    /// Lines without their ends.
    pub(super) headers: Vec<String>,
    pub(super) body: Vec<u8>,
}

/// Dropping the server closes its port.
pub(super) struct Server {
    pub(super) address: SocketAddr,
    is_stopped: Arc<AtomicBool>,
}

impl Request {
    /// Returns the value of a header, or an empty text.
    pub(super) fn header(&self, name: &str) -> &str {
        let found = self.headers.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
        found.map_or("", |(_, value)| value)
    }

    fn read(stream: &TcpStream) -> Result<Self> {
        let mut reader = BufReader::new(stream.take(MAX_REQUEST_BYTES));
        let mut lines = reader.by_ref().lines();
        let first = lines.next().context("no request")??;
        let mut words = first.split(' ').map(str::to_owned);
        let (method, target) = words.next().zip(words.next()).context("no target")?;
        let mut request = Self { method, target, headers: Vec::new(), body: Vec::new() };
        while let Some((name, value)) = lines.next().context("no end of headers")??.split_once(':')
        {
            request.headers.push((name.to_owned(), value.trim().to_owned()));
        }
        let length = request.header("content-length").parse().unwrap_or(0);
        let read = reader.take(length).read_to_end(&mut request.body)?;
        ensure!(read as u64 == length, "the body broke off");
        Ok(request)
    }
}

impl Response {
    pub(super) fn empty(status: &str) -> Self {
        Self { status: status.to_owned(), headers: Vec::new(), body: Vec::new() }
    }

    fn write(&self, mut stream: &TcpStream) -> Result<()> {
        let (status, length) = (&self.status, self.body.len());
        let mut head =
            format!("HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {length}\r\n");
        head.extend(self.headers.iter().flat_map(|line| [line.as_str(), "\r\n"]));
        Ok(stream.write_all(&[head.as_bytes(), b"\r\n", &self.body].concat())?)
    }
}

impl Server {
    /// Listens on a free port. If `answer` fails, the connection is closed without a response.
    pub(super) fn start(
        ip: IpAddr,
        answer: impl Fn(&Request) -> Result<Response> + Send + Sync + 'static,
    ) -> Result<Self> {
        let listener =
            TcpListener::bind((ip, 0)).with_context(|| format!("cannot listen on {ip}"))?;
        let server = Self { address: listener.local_addr()?, is_stopped: Arc::default() };
        let (is_stopped, answer) = (Arc::clone(&server.is_stopped), Arc::new(answer));
        std::thread::spawn(move || {
            let streams = listener.incoming().take_while(|_| !is_stopped.load(Ordering::SeqCst));
            for stream in streams.flatten() {
                let answer = Arc::clone(&answer);
                // Clients are killed at any time, so a broken connection is no error.
                std::thread::spawn(move || -> Result<()> {
                    stream.set_read_timeout(Some(TIMEOUT))?;
                    stream.set_write_timeout(Some(TIMEOUT))?;
                    answer(&Request::read(&stream)?)?.write(&stream)
                });
            }
        });
        Ok(server)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.is_stopped.store(true, Ordering::SeqCst);
        // Wakes the thread that accepts connections.
        let _ = TcpStream::connect_timeout(&self.address, Duration::from_secs(1));
    }
}
