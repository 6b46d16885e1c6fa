//! A fake forge API with configurable answers.

use std::collections::HashMap;
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use serde_json::Value;

/// Status, a header, and body.
type Answer = (u16, String, Value);

/// A fake API server that needs no authentication.
pub struct ApiHost {
    address: SocketAddr,
    answers: Arc<Mutex<HashMap<String, Answer>>>,
}

impl ApiHost {
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let answers = Arc::<Mutex<HashMap<String, Answer>>>::default();
        let shared = Arc::clone(&answers);
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let answers = Arc::clone(&shared);
                // The client may have closed the connection.
                std::thread::spawn(move || answer(stream, &answers));
            }
        });
        Self { address, answers }
    }

    /// Sets the answer for a path. An answer for a path with a query takes precedence.
    pub fn set_answer(&self, target: &str, status: u16, header: &str, body: Value) {
        self.answers.lock().unwrap().insert(target.to_owned(), (status, header.to_owned(), body));
    }

    pub fn url(&self, path: &str) -> String {
        format!("http://{}/{path}", self.address)
    }
}

fn answer(mut stream: TcpStream, answers: &Mutex<HashMap<String, Answer>>) -> Option<()> {
    let mut lines = BufReader::new(stream.try_clone().ok()?).lines();
    let first = lines.next()?.ok()?;
    let target = first.split(' ').nth(1)?;
    for line in lines {
        if line.ok()?.is_empty() {
            break;
        }
    }
    let path = target.split('?').next().unwrap_or_default();
    let found = {
        let answers = answers.lock().unwrap();
        answers.get(target).or_else(|| answers.get(path)).cloned()
    };
    let (status, header, body) = found.unwrap_or((404, String::new(), Value::Null));
    let header = if header.is_empty() { header } else { format!("{header}\r\n") };
    let body = body.to_string();
    let length = body.len();
    write!(
        stream,
        "HTTP/1.1 {status} -\r\nConnection: close\r\n{header}Content-Length: {length}\r\n\r\n{body}"
    )
    .ok()
}
