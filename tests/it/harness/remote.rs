//! A fake web server for URLs at which git finds no repository, or needs a password.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::thread::JoinHandle;

/// A server that sends the same answer to every request until it is dropped.
pub struct Remote {
    address: SocketAddr,
    thread: Option<JoinHandle<()>>,
}

impl Remote {
    /// Starts a host with ordinary web pages.
    pub fn with_pages() -> Self {
        Self::start("200 OK", "Content-Type: text/html\r\n", "<html>no git here</html>")
    }

    /// Starts a host that requires authentication.
    pub fn private() -> Self {
        Self::start("401 Unauthorized", "WWW-Authenticate: Basic realm=\"git\"\r\n", "who are you?")
    }

    pub fn without_it() -> Self {
        Self::start("404 Not Found", "", "no such repository")
    }

    fn start(status: &str, headers: &str, body: &str) -> Self {
        let answer = format!(
            "HTTP/1.1 {status}\r\n{headers}Content-Length: {}\r\nConnection: close\r\n\r\n{body}",
            body.len()
        );
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let thread = std::thread::spawn(move || {
            for stream in listener.incoming() {
                let Ok(mut stream) = stream else { return };
                let mut request = Vec::new();
                let mut buffer = [0; 1024];
                while !request.windows(4).any(|w| w == b"\r\n\r\n") {
                    match stream.read(&mut buffer) {
                        Ok(0) | Err(_) => break,
                        Ok(read) => request.extend_from_slice(&buffer[..read]),
                    }
                }
                if request.starts_with(b"STOP") {
                    return;
                }
                // The client may have closed the connection, which must not stop the server.
                let _ = stream.write_all(answer.as_bytes());
            }
        });
        Self { address, thread: Some(thread) }
    }

    pub fn url(&self) -> String {
        format!("http://{}/owner/name.git", self.address)
    }
}

impl Drop for Remote {
    fn drop(&mut self) {
        if let Ok(mut stream) = std::net::TcpStream::connect(self.address) {
            let _ = stream.write_all(b"STOP\r\n\r\n");
        }
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}
