//! A minimal HTTP/1.1 client for timed searches. This program is not optimised, so ureq needs over a millisecond for a
//! first page, and takes processor time from the server when there are many clients.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use aeterna_xtask::http::{Answer, escape};
use anyhow::{Context, Result, bail};

/// Longer than the slowest answer of any engine.
const DEADLINE: Duration = Duration::from_secs(120);
/// Size limit of a body in bytes.
const LARGEST_BODY: usize = 2 << 30;
const BUFFER: usize = 64 << 10;

/// A connection to a server on loopback, which is kept alive between requests.
pub(crate) struct Connection {
    stream: BufReader<TcpStream>,
    address: SocketAddr,
}

impl Connection {
    pub(crate) fn open(address: SocketAddr) -> Result<Self> {
        let stream =
            TcpStream::connect(address).with_context(|| format!("cannot connect to {address}"))?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(DEADLINE))?;
        stream.set_write_timeout(Some(DEADLINE))?;
        Ok(Self { stream: BufReader::with_capacity(BUFFER, stream), address })
    }

    pub(crate) fn get(&mut self, path: &str, query: &[(&str, String)]) -> Result<Answer> {
        let pairs = query.iter().map(|(name, value)| format!("{name}={}", escape(value)));
        let query = pairs.collect::<Vec<_>>().join("&");
        self.send(&format!("GET {path}?{query} HTTP/1.1\r\nHost: {}\r\n\r\n", self.address))
    }

    pub(crate) fn post(&mut self, path: &str, body: &serde_json::Value) -> Result<Answer> {
        let body = body.to_string();
        self.send(&format!(
            "POST {path} HTTP/1.1\r\nHost: {}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
            self.address,
            body.len()
        ))
    }

    fn send(&mut self, request: &str) -> Result<Answer> {
        let started = Instant::now();
        self.stream.get_mut().write_all(request.as_bytes())?;
        let (status, body) = read_response(&mut self.stream)?;
        Ok(Answer { status, body, elapsed: started.elapsed() })
    }
}

fn read_response(from: &mut impl BufRead) -> Result<(u16, Vec<u8>)> {
    let status = read_line(from)?.split(' ').nth(1).and_then(|status| status.parse().ok());
    let status = status.context("a response without a status")?;
    let mut length = None;
    while let Some((name, value)) = read_line(from)?.split_once(':') {
        if name.eq_ignore_ascii_case("content-length") {
            length = Some(value.trim().parse()?);
        }
    }
    let mut body = Vec::new();
    if let Some(length) = length {
        append(from, length, &mut body)?;
        return Ok((status, body));
    }
    loop {
        let length = usize::from_str_radix(read_line(from)?.trim_end(), 16)
            .context("a response with neither a length nor chunks")?;
        append(from, length, &mut body)?;
        read_line(from)?;
        if length == 0 {
            return Ok((status, body));
        }
    }
}

fn read_line(from: &mut impl BufRead) -> Result<String> {
    let mut line = String::new();
    if from.read_line(&mut line)? == 0 {
        bail!("the server closed the connection");
    }
    Ok(line)
}

fn append(from: &mut impl Read, length: usize, body: &mut Vec<u8>) -> Result<()> {
    if length > LARGEST_BODY - body.len() {
        bail!("a response is larger than {LARGEST_BODY} bytes");
    }
    body.reserve(length);
    if from.take(length as u64).read_to_end(body)? < length {
        bail!("the response broke off");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn successive_responses_are_read_to_their_ends() {
        let text = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\na\r\n0123456789\r\n1\r\n\n\r\n0\r\n\r\n\
                    HTTP/1.1 503 Busy\r\ncontent-length: 2\r\n\r\nno\
                    HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nshort";
        let mut from = text.as_bytes();
        assert_eq!(read_response(&mut from).unwrap(), (200, b"0123456789\n".to_vec()));
        assert_eq!(read_response(&mut from).unwrap(), (503, b"no".to_vec()));
        assert!(read_response(&mut from).is_err());
    }
}
