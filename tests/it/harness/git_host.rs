//! Fake git hosts with private repositories: git's HTTP backend with a password, and an OpenSSH server.

use std::collections::HashMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex};

use aeterna_testkit::services;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::free_address;

#[derive(Default)]
struct State {
    /// Accepted `user:password` in base64.
    account: String,
    /// Prefixes of paths that accept another account.
    guarded: HashMap<String, String>,
    /// `Authorization` headers that were received.
    seen: Vec<String>,
    /// Whether connections of git are closed without an answer.
    is_cut: bool,
    /// Prefix of the paths that answer `502 Bad Gateway`.
    bad_gateway: Option<String>,
    /// Answers of the API, by path.
    documents: HashMap<String, Value>,
    /// Paths of the API that are refused, with the status.
    refused: HashMap<String, String>,
    /// Prefixes of paths that redirect, each with its replacement.
    moved: Vec<(String, String)>,
    /// The next request with this prefix waits until the channel is closed.
    hold: Option<(String, Receiver<()>)>,
}

pub struct GitHost {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
}

impl GitHost {
    /// Serves the repositories in a folder to this account, `user:password` in base64.
    pub fn start(root: PathBuf, account: &str) -> Self {
        let state = Arc::new(Mutex::new(State { account: account.to_owned(), ..State::default() }));
        let shared = Arc::clone(&state);
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let (root, state) = (root.clone(), Arc::clone(&shared));
                // The client may have closed the connection.
                std::thread::spawn(move || answer(stream, &root, &state));
            }
        });
        Self { address, state }
    }

    /// With an empty account, the host needs no sign-in.
    pub fn change_account(&self, account: &str) {
        self.state.lock().unwrap().account = account.to_owned();
    }

    /// Sets or removes the account that the paths with a prefix need instead.
    pub fn guard(&self, start: &str, account: Option<&str>) {
        let guarded = &mut self.state.lock().unwrap().guarded;
        match account {
            Some(account) => drop(guarded.insert(start.to_owned(), account.to_owned())),
            None => drop(guarded.remove(start)),
        }
    }

    /// Redirects the paths with a prefix, after the sign-in.
    pub fn redirect(&self, from: &str, to: &str) {
        self.state.lock().unwrap().moved.push((from.to_owned(), to.to_owned()));
    }

    pub fn end_redirects(&self) {
        self.state.lock().unwrap().moved.clear();
    }

    /// Sets whether connections of git are closed without an answer. The API still answers.
    pub fn cut(&self, is_cut: bool) {
        self.state.lock().unwrap().is_cut = is_cut;
    }

    /// Holds the next request with this prefix until the result is dropped.
    pub fn hold(&self, start: &str) -> Sender<()> {
        let (release, released) = channel();
        self.state.lock().unwrap().hold = Some((start.to_owned(), released));
        release
    }

    /// Returns whether the request for [`Self::hold`] has arrived.
    pub fn is_holding(&self) -> bool {
        self.state.lock().unwrap().hold.is_none()
    }

    /// Makes paths with this prefix answer `502 Bad Gateway`, like a proxy without a server.
    pub fn fail_below(&self, start: &str) {
        self.state.lock().unwrap().bad_gateway = Some(start.to_owned());
    }

    /// Sets or removes the API's answer for a path. Further pages of a list have paths that end in `?page=` and their
    /// number.
    pub fn set_answer(&self, path: &str, document: Option<Value>) {
        let documents = &mut self.state.lock().unwrap().documents;
        match document {
            Some(document) => drop(documents.insert(path.to_owned(), document)),
            None => drop(documents.remove(path)),
        }
    }

    /// Makes a path of the API answer with a status such as `403 Forbidden`.
    pub fn refuse(&self, path: &str, status: &str) {
        self.state.lock().unwrap().refused.insert(path.to_owned(), status.to_owned());
    }

    /// Returns the `Authorization` header of each request so far.
    pub fn seen(&self) -> Vec<String> {
        self.state.lock().unwrap().seen.clone()
    }

    pub fn name(&self) -> String {
        self.address.to_string()
    }

    pub fn url(&self, path: &str) -> String {
        format!("http://{}/{path}", self.address)
    }
}

fn answer(mut stream: TcpStream, root: &Path, state: &Mutex<State>) -> Option<()> {
    let mut reader = BufReader::new(stream.try_clone().ok()?);
    let mut first = String::new();
    reader.read_line(&mut first).ok()?;
    let (method, target) = first.trim_end().split_once(' ')?;
    let (target, _) = target.rsplit_once(' ')?;
    let mut headers = Vec::new();
    loop {
        let mut line = String::new();
        reader.read_line(&mut line).ok()?;
        let Some((name, value)) = line.trim_end().split_once(": ") else { break };
        headers.push((name.to_ascii_lowercase(), value.to_owned()));
    }
    let header = |name: &str| {
        let found = headers.iter().find(|(known, _)| known == name);
        found.map(|(_, value)| value.clone()).unwrap_or_default()
    };
    if state.lock().unwrap().bad_gateway.as_ref().is_some_and(|start| target.starts_with(start)) {
        let failure = "HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
        return stream.write_all(failure.as_bytes()).ok();
    }
    let hold = state.lock().unwrap().hold.take_if(|(start, _)| target.starts_with(start.as_str()));
    if let Some((_, released)) = hold {
        let _ = released.recv();
    }
    let given = header("authorization");
    let accepted = {
        let mut state = state.lock().unwrap();
        if !given.is_empty() {
            state.seen.push(given.clone());
        }
        let guard = state.guarded.iter().find(|(start, _)| target.starts_with(start.as_str()));
        let account = guard.map_or(&state.account, |(_, account)| account);
        account.is_empty() || given.strip_prefix("Basic ") == Some(account.as_str())
    };
    if !accepted {
        let refusal = "HTTP/1.1 401 Unauthorized\r\nWWW-Authenticate: Basic realm=\"git\"\r\n\
                       Content-Length: 0\r\nConnection: close\r\n\r\n";
        return stream.write_all(refusal.as_bytes()).ok();
    }
    let mut body = Vec::new();
    match header("content-length").parse() {
        Ok(length) => drop(reader.take(length).read_to_end(&mut body).ok()?),
        Err(_) if header("transfer-encoding") == "chunked" => read_chunks(&mut reader, &mut body)?,
        Err(_) => {}
    }
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    // The API can also be below a base path.
    if path.contains("/api/") || path.contains("/_apis/") || path.ends_with("/projects/") {
        return answer_api(stream, path, query, state);
    }
    if state.lock().unwrap().is_cut {
        return None;
    }
    let moved = state.lock().unwrap().moved.clone();
    if let Some((from, to)) = moved.iter().find(|(from, _)| target.starts_with(from)) {
        let head = "HTTP/1.1 301 Moved Permanently\r\nContent-Length: 0\r\nConnection: close";
        return write!(stream, "{head}\r\nLocation: {}\r\n\r\n", target.replacen(from, to, 1)).ok();
    }
    let mut backend = Command::new("git")
        .arg("http-backend")
        .env("GIT_PROJECT_ROOT", root)
        .env("GIT_HTTP_EXPORT_ALL", "1")
        .envs([("GIT_CONFIG_COUNT", "1"), ("GIT_CONFIG_KEY_0", "safe.directory")])
        .env("GIT_CONFIG_VALUE_0", "*")
        .envs([("REQUEST_METHOD", method), ("PATH_INFO", path), ("QUERY_STRING", query)])
        .env("CONTENT_TYPE", header("content-type"))
        .env("CONTENT_LENGTH", body.len().to_string())
        .env("HTTP_CONTENT_ENCODING", header("content-encoding"))
        .env("HTTP_GIT_PROTOCOL", header("git-protocol"))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .ok()?;
    backend.stdin.take()?.write_all(&body).ok()?;
    let output = backend.wait_with_output().ok()?.stdout;
    let end = output.windows(4).position(|window| window == b"\r\n\r\n")?;
    let head = String::from_utf8_lossy(&output[..end]);
    let status = head.lines().find_map(|line| line.strip_prefix("Status: ")).unwrap_or("200 OK");
    let content = &output[end + 4..];
    let length = content.len();
    write!(stream, "HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {length}\r\n")
        .ok()?;
    for line in head.lines().filter(|line| !line.starts_with("Status: ")) {
        write!(stream, "{line}\r\n").ok()?;
    }
    stream.write_all(b"\r\n").ok()?;
    stream.write_all(content).ok()
}

/// Answers a request to the API. Lists have one page, unless further ones were set.
fn answer_api(mut stream: TcpStream, path: &str, query: &str, state: &Mutex<State>) -> Option<()> {
    let page = query.split('&').find(|one| one.starts_with("page=")).unwrap_or("page=1");
    let state = state.lock().unwrap();
    let documents = &state.documents;
    let further = documents.get(&format!("{path}?{page}")).cloned();
    let is_first = page == "page=1" || further.is_some();
    let document = further.or_else(|| documents.get(path).cloned());
    let (status, document) = match document {
        _ if state.refused.contains_key(path) => (&*state.refused[path], json!({"message": "no"})),
        // Gerrit's lists skip a number of entries.
        Some(_) if query.split('&').any(|one| one.starts_with("S=") && one != "S=0") => {
            ("200 OK", json!({}))
        }
        Some(document) if is_first => ("200 OK", document),
        Some(Value::Array(_)) => ("200 OK", json!([])),
        Some(_) => ("200 OK", json!({"ok": true, "data": []})),
        None => ("404 Not Found", json!({"message": "not found"})),
    };
    let body = document.to_string();
    let length = body.len();
    write!(
        stream,
        "HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}"
    )
    .ok()
}

fn read_chunks(reader: &mut impl BufRead, body: &mut Vec<u8>) -> Option<()> {
    loop {
        let mut size = String::new();
        reader.read_line(&mut size).ok()?;
        let size = usize::from_str_radix(size.trim(), 16).ok()?;
        let mut chunk = vec![0; size + 2];
        reader.read_exact(&mut chunk).ok()?;
        body.extend_from_slice(&chunk[..size]);
        if size == 0 {
            return Some(());
        }
    }
}

/// An OpenSSH server for the user who runs the tests.
pub struct SshHost {
    child: Child,
    folder: TempDir,
    address: SocketAddr,
}

impl SshHost {
    /// Starts a server that only accepts a newly generated key.
    pub fn start() -> Self {
        // Its package also brings `ssh-keygen`.
        let sshd = services::require(services::SSHD);
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name).display().to_string();
        for key in ["host", "user"] {
            let options = ["-q", "-t", "ed25519", "-N", "", "-f", &path(key)];
            assert!(Command::new("ssh-keygen").args(options).status().unwrap().success());
        }
        // As root, sshd requires this folder, which its system service would create.
        let _ = std::fs::create_dir_all("/run/sshd");
        let address = free_address();
        let options = [
            format!("ListenAddress={address}"),
            format!("HostKey={}", path("host")),
            format!("AuthorizedKeysFile={}", path("user.pub")),
            "PidFile=none".to_owned(),
            "StrictModes=no".to_owned(),
            "UsePAM=no".to_owned(),
            "PasswordAuthentication=no".to_owned(),
        ];
        let mut command = Command::new(sshd);
        command.args(["-D", "-f", "/dev/null", "-E", &path("log")]);
        command.args(options.iter().flat_map(|option| ["-o", option]));
        let mut child = command.spawn().expect("openssh-server is installed");
        let deadline = std::time::Instant::now() + std::time::Duration::from_secs(30);
        while TcpStream::connect(address).is_err() {
            let ended = child.try_wait().unwrap();
            let log = std::fs::read_to_string(path("log")).unwrap_or_default();
            assert!(ended.is_none() && std::time::Instant::now() < deadline, "sshd: {log}");
            std::thread::sleep(std::time::Duration::from_millis(20));
        }
        Self { child, folder, address }
    }

    pub fn key(&self) -> PathBuf {
        self.folder.path().join("user")
    }

    pub fn host_key(&self) -> PathBuf {
        self.folder.path().join("host.pub")
    }

    pub fn name(&self) -> String {
        self.address.to_string()
    }

    pub fn url(&self, path: &Path) -> String {
        let user = Command::new("id").arg("-un").output().unwrap().stdout;
        let user = String::from_utf8(user).unwrap();
        format!("ssh://{}@{}{}", user.trim(), self.address, path.display())
    }
}

impl Drop for SshHost {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
