//! An OpenTelemetry collector that discards all traces.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context, Result};

/// The collector runs until this program exits.
pub(super) struct Collector {
    address: SocketAddr,
    bytes: Arc<AtomicU64>,
}

impl Collector {
    pub(super) fn start() -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?;
        let bytes = Arc::<AtomicU64>::default();
        let all = Arc::clone(&bytes);
        std::thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let all = Arc::clone(&all);
                std::thread::spawn(move || {
                    if let Err(error) = serve(&stream, &all) {
                        eprintln!("a sender of traces was cut off: {error:#}");
                    }
                });
            }
        });
        Ok(Self { address, bytes })
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Returns the size of all received traces, in bytes.
    pub(super) fn received(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }
}

fn serve(stream: &TcpStream, all: &AtomicU64) -> Result<()> {
    let mut reader = BufReader::new(stream);
    while let Some(length) = length_of_request(&mut reader)? {
        let read = std::io::copy(&mut reader.by_ref().take(length), &mut std::io::sink())?;
        all.fetch_add(read, Ordering::Relaxed);
        (&mut &*stream).write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")?;
    }
    Ok(())
}

/// Reads the head of a request, and returns the length of its body; `None` if the connection was closed.
fn length_of_request(reader: &mut impl BufRead) -> Result<Option<u64>> {
    let (mut line, mut length) = (String::new(), 0);
    if reader.read_line(&mut line)? == 0 {
        return Ok(None);
    }
    loop {
        line.clear();
        reader.read_line(&mut line)?;
        let Some((name, value)) = line.trim_end().split_once(':') else { return Ok(Some(length)) };
        if name.eq_ignore_ascii_case("content-length") {
            length = value.trim().parse().context("invalid Content-Length")?;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn traces_are_taken_and_counted() {
        let collector = Collector::start().unwrap();
        let client = aeterna_xtask::http::Client::new(collector.address);
        for body in [12345, 678] {
            let answer = client.post("/v1/traces", &body.into()).unwrap();
            assert_eq!(answer.status, 200);
        }
        assert_eq!(collector.received(), 8);
    }
}
