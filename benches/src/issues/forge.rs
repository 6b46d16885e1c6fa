//! A fake Gitea with one repository and many issues, whose content is generated from their numbers.

use std::collections::HashMap;
use std::fmt::Write as _;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, LazyLock};

use aeterna_testkit::Random;
use aeterna_xtask::http::Client;
use anyhow::{Context, Result, bail};
use parking_lot::Mutex;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

const OWNER: &str = "bench";
const REPOSITORY: &str = "app";
/// Size of the vocabulary. The frequency of a word depends on its rank, as in natural text.
const WORDS: u64 = 60_000;
/// Beginnings, middles and ends of syllables. Words made of them have about as many distinct substrings as English.
const BEGINNINGS: &str = "b bl br c ch cl cr d dr f fl fr g gl gr h j k l m n p pl pr qu r s sc sh sk sl sp st str t th tr v w";
const MIDDLES: &str = "a ai e ea ee i o oa oo ou u ie y";
const ENDS: &str = "b ck d ft g l ld m mp n nd ng nt p r rd rk rm rn s sh ss st t th x";
/// Unix time at which the first issue was created.
const FIRST: i64 = 1_500_000_000;
const EVERY: i64 = 200;
/// Block size of SHA-256 in bytes, for HMAC.
const BLOCK: usize = 64;

/// The fake forge. It runs until this program ends.
pub(super) struct Forge {
    address: SocketAddr,
    shared: Arc<Shared>,
}

struct Shared {
    issues: u64,
    /// Comments added during the benchmark, as (time, text) by issue number.
    comments: Mutex<HashMap<u64, (i64, String)>>,
}

pub(super) fn word(rank: u64) -> &'static str {
    static ALL: LazyLock<Vec<String>> = LazyLock::new(|| (0..WORDS).map(made).collect());
    &ALL[(rank % WORDS) as usize]
}

fn made(rank: u64) -> String {
    let mut random = Random::new(rank << 20);
    let syllables = 1 + u64::from(rank > 100) + random.next_u64() % 2;
    let mut word = String::new();
    for _ in 0..syllables {
        for parts in [BEGINNINGS, MIDDLES, ENDS] {
            let count = parts.split(' ').count() as u64;
            word.extend(parts.split(' ').nth((random.next_u64() % count) as usize));
        }
    }
    word
}

fn words(random: &mut Random, count: u64) -> String {
    let mut text = String::new();
    for place in 0..count {
        let part = (random.next_u64() >> 11) as f64 / (1u64 << 53) as f64;
        let rank = (WORDS as f64).powf(part) as u64;
        let space = if place == 0 { "" } else { " " };
        // Writing to a string does not fail.
        let _ = write!(text, "{space}{}", word(rank - 1));
    }
    text
}

impl Forge {
    pub(super) fn start(issues: u64) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?;
        let shared = Arc::new(Shared { issues, comments: Mutex::default() });
        let serving = Arc::clone(&shared);
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let shared = Arc::clone(&serving);
                // The client may have closed the connection.
                std::thread::spawn(move || shared.serve(stream, address));
            }
        });
        Ok(Self { address, shared })
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.address
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}/{OWNER}", self.address)
    }

    /// Adds a comment to an issue, and sends the webhook message to the server.
    pub(super) fn comment(&self, client: &Client, issue: u64, text: &str) -> Result<()> {
        let now = time::OffsetDateTime::now_utc().unix_timestamp();
        let mut comments = self.shared.comments.lock();
        comments.insert(issue, (now, text.to_owned()));
        drop(comments);
        let all = client.get("/api/v1/connections", &[])?.json()?;
        let id = all["connections"][0]["id"].as_str().context("a connection without an id")?;
        let one = client.get(&format!("/api/v1/connections/{id}"), &[])?.json()?;
        let [path, secret] = ["path", "secret"].map(|name| one["webhook"][name].as_str());
        let (path, secret) = path.zip(secret).context("a connection without a webhook")?;
        let body = json!({"action": "created", "repository": {"id": 1}});
        let signature = signature(secret.as_bytes(), body.to_string().as_bytes());
        let headers = [("X-Gitea-Event", "issue_comment"), ("X-Gitea-Signature", &signature)];
        let answer = client.post_with(path, &body, &headers)?;
        if answer.status != 202 {
            bail!("the webhook is answered with {}", answer.status);
        }
        Ok(())
    }
}

impl Shared {
    fn serve(&self, mut stream: TcpStream, address: SocketAddr) -> Option<()> {
        stream.set_nodelay(true).ok()?;
        let mut reader = BufReader::new(stream.try_clone().ok()?);
        loop {
            let (mut first, mut length) = (String::new(), 0);
            reader.read_line(&mut first).ok().filter(|read| *read > 0)?;
            loop {
                let mut line = String::new();
                reader.read_line(&mut line).ok()?;
                let line = line.trim_end().to_ascii_lowercase();
                if line.is_empty() {
                    break;
                }
                length = line
                    .strip_prefix("content-length: ")
                    .map_or(length, |text| text.parse().unwrap_or_default());
            }
            reader.by_ref().take(length).read_to_end(&mut Vec::new()).ok()?;
            let target = first.split(' ').nth(1)?;
            let (path, query) = target.split_once('?').unwrap_or((target, ""));
            let parameters: HashMap<&str, &str> =
                query.split('&').filter_map(|one| one.split_once('=')).collect();
            let document = self.document(path, &parameters, address);
            let (status, body) = match document {
                Some(document) => ("200 OK", document.to_string()),
                None => ("404 Not Found", "{}".to_owned()),
            };
            let head = format!(
                "HTTP/1.1 {status}\r\nContent-Length: {}\r\nX-Total-Count: {}\r\n\r\n",
                body.len(),
                self.issues
            );
            // Head and body are sent together. Separately, the body would be delayed until the client acknowledges the
            // head.
            stream.write_all((head + &body).as_bytes()).ok()?;
        }
    }

    fn document(
        &self,
        path: &str,
        parameters: &HashMap<&str, &str>,
        address: SocketAddr,
    ) -> Option<Value> {
        let page: u64 = parameters.get("page").and_then(|page| page.parse().ok()).unwrap_or(1);
        let repository = || {
            json!({
                "id": 1, "full_name": format!("{OWNER}/{REPOSITORY}"), "private": false, "internal": false,
                "clone_url": format!("http://{address}/{OWNER}/{REPOSITORY}.git"), "fork": false, "archived": false,
                "empty": false, "topics": [], "description": "", "size": 1, "updated_at": "2026-01-01T00:00:00Z",
            })
        };
        let issues = format!("/api/v1/repos/{OWNER}/{REPOSITORY}/issues");
        match path.strip_prefix("/api/v1")? {
            "/users/bench" => Some(json!({"id": 7, "login": OWNER})),
            "/repos/search" if page == 1 => Some(json!({"ok": true, "data": [repository()]})),
            "/repos/search" => Some(json!({"ok": true, "data": []})),
            "/repositories/1" => Some(repository()),
            _ if path == issues => {
                let limit: u64 = parameters.get("limit")?.parse().ok()?;
                Some(Value::Array(match parameters.get("since") {
                    None => {
                        let newest = self.issues.saturating_sub((page - 1) * limit);
                        let oldest = newest.saturating_sub(limit);
                        (oldest + 1..=newest).rev().map(|number| self.issue(number)).collect()
                    }
                    Some(_) if page > 1 => Vec::new(),
                    Some(since) => {
                        let since = since.replace("%3A", ":");
                        let comments = self.comments.lock();
                        let new = comments.iter().filter(|(_, (at, _))| text_of(*at) >= since);
                        let changed: Vec<u64> = new.map(|(number, _)| *number).collect();
                        drop(comments);
                        changed.into_iter().map(|number| self.issue(number)).collect()
                    }
                }))
            }
            _ => {
                let number = path.strip_prefix(&issues)?.strip_prefix('/')?;
                let number: u64 = number.strip_suffix("/comments")?.parse().ok()?;
                Some(self.comments_of(number))
            }
        }
    }

    fn issue(&self, number: u64) -> Value {
        let mut random = Random::new(number);
        let title = {
            let count = 4 + random.next_u64() % 6;
            words(&mut random, count)
        };
        let body = {
            let count = 20 + random.next_u64() % 200;
            words(&mut random, count)
        };
        let created = FIRST + number as i64 * EVERY;
        let comments = self.comments.lock();
        let later = comments.get(&number).map(|(at, _)| *at);
        let labels = ["kind/bug", "kind/feature", "area/parser", "area/ui"];
        json!({
            "number": number, "title": title, "body": body, "user": {"login": format!("user{}", random.next_u64() % 1000)},
            "state": if random.next_u64().is_multiple_of(4) { "open" } else { "closed" },
            "labels": [{"name": labels[(random.next_u64() % 4) as usize]}],
            "html_url": format!("https://git.example/{OWNER}/{REPOSITORY}/issues/{number}"),
            "created_at": text_of(created), "updated_at": text_of(later.unwrap_or(created + EVERY)),
            "comments": number % 2 + u64::from(later.is_some()),
        })
    }

    fn comments_of(&self, number: u64) -> Value {
        let mut random = Random::new(number << 32);
        let comment = |text: String, at| json!({"body": text, "created_at": text_of(at), "user": {"login": "user1"}});
        let mut all = vec![comment(words(&mut random, 40), FIRST)];
        let comments = self.comments.lock();
        all.extend(comments.get(&number).map(|(at, text)| comment(text.clone(), *at)));
        Value::Array(all)
    }
}

fn text_of(seconds: i64) -> String {
    let format = time::format_description::well_known::Rfc3339;
    let time = time::OffsetDateTime::from_unix_timestamp(seconds).ok();
    time.and_then(|time| time.format(&format).ok()).unwrap_or_default()
}

fn signature(secret: &[u8], text: &[u8]) -> String {
    let mut key = [0; BLOCK];
    key[..secret.len().min(BLOCK)].copy_from_slice(&secret[..secret.len().min(BLOCK)]);
    let padded = |with: u8| key.map(|byte| byte ^ with);
    let inner = Sha256::new().chain_update(padded(0x36)).chain_update(text).finalize();
    let outer = Sha256::new().chain_update(padded(0x5c)).chain_update(inner).finalize();
    outer.iter().map(|byte| format!("{byte:02x}")).collect()
}
