//! Receivers of alerts: an HTTP server whose responses the test chooses, and a real mail server.

use std::collections::HashMap;
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};

use aeterna_testkit::server::Request;
use aeterna_testkit::services;
use serde_json::Value;
use tempfile::TempDir;

use super::SETTLED;

pub(crate) struct WebhookReceiver {
    pub address: SocketAddr,
    requests: Receiver<Posted>,
}

/// A request, whose connection stays open until it is answered or dropped.
#[derive(Debug)]
pub(crate) struct Posted {
    pub target: String,
    /// The names are in lower case.
    pub headers: HashMap<String, String>,
    pub body: Vec<u8>,
    stream: TcpStream,
}

impl WebhookReceiver {
    pub(crate) fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let (sender, requests) = channel();
        std::thread::spawn(move || {
            let mut all = listener.incoming().flatten().filter_map(Posted::read);
            all.try_for_each(|posted| sender.send(posted).ok())
        });
        Self { address, requests }
    }

    pub(crate) fn url(&self, path: &str) -> String {
        format!("http://{}/{path}", self.address)
    }

    #[track_caller]
    pub(crate) fn receive(&self) -> Posted {
        self.requests.recv_timeout(SETTLED).expect("a request")
    }

    /// Returns the number of requests that have arrived since the last call or `receive`.
    pub(crate) fn unread(&self) -> usize {
        self.requests.try_iter().count()
    }
}

impl Posted {
    fn read(stream: TcpStream) -> Option<Self> {
        let Request { target, headers, body, .. } =
            Request::read(&mut BufReader::new(&stream)).ok()?;
        Some(Self { target, headers, body, stream })
    }

    pub(crate) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap()
    }

    /// Responds with a status. Header lines may follow the status in the same string.
    pub(crate) fn answer(self, status: &str) -> Self {
        self.answer_with(status, "")
    }

    pub(crate) fn answer_with(mut self, status: &str, body: &str) -> Self {
        let length = body.len();
        let all = format!(
            "HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}"
        );
        self.stream.write_all(all.as_bytes()).unwrap();
        self
    }
}

pub(crate) fn python() -> Command {
    let [program, packages] = [services::PYTHON, services::SMTP_PACKAGES].map(services::require);
    let mut command = Command::new(program);
    command.env("PYTHONPATH", packages);
    command
}

/// `tests/servers/smtp.py`, with a self-signed certificate.
pub(crate) struct MailServer {
    child: Child,
    ports: Value,
    lines: Receiver<String>,
    folder: TempDir,
}

impl MailServer {
    pub(crate) const PASSWORD: &str = "password-of-the-mail-server";

    pub(crate) fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let [certificate, key, password] =
            ["certificate.pem", "key.pem", "password"].map(|name| folder.path().join(name));
        let signed = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        std::fs::write(&certificate, signed.cert.pem()).unwrap();
        std::fs::write(&key, signed.signing_key.serialize_pem()).unwrap();
        std::fs::write(password, Self::PASSWORD).unwrap();
        let script = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("servers/smtp.py");
        let mut command = python();
        command
            .args(["-W", "ignore"])
            .args([script, certificate, key])
            .args(["aeterna", Self::PASSWORD]);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let output = BufReader::new(child.stdout.take().unwrap());
        let (sender, lines) = channel();
        std::thread::spawn(move || {
            output.lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
        });
        let mut server = Self { child, ports: Value::Null, lines, folder };
        server.ports = server.receive();
        server
    }

    /// Returns the settings for sending to `example.com`, with this value of `smtp.security`.
    pub(crate) fn settings(&self, security: &str) -> Vec<String> {
        let folder = self.folder.path().display();
        let mut settings = vec![
            "smtp.host=127.0.0.1".to_owned(),
            format!("smtp.port={}", self.ports[security]),
            format!("smtp.security={security}"),
            format!("smtp.ca_certificate={folder}/certificate.pem"),
            format!("smtp.password_file={folder}/password"),
            "smtp.from=Aeterna <search@example.org>".to_owned(),
            "alerts.mail_domains=example.com".to_owned(),
        ];
        settings.extend((security != "none").then(|| "smtp.user=aeterna".to_owned()));
        settings
    }

    #[track_caller]
    pub(crate) fn receive(&self) -> Value {
        serde_json::from_str(&self.lines.recv_timeout(SETTLED).expect("an e-mail")).unwrap()
    }
}

impl Drop for MailServer {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
