//! Runs the clients. Some add repositories, push to them and remove them; others search. Each call goes to a random
//! node.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_testkit::Random;
use anyhow::Result;
use serde_json::{Value, json};

use crate::history::{Answer, Call, Entry, FoundFiles, Operation, Span};
use crate::http::{Reply, Request, escape};
use crate::node::Node;
use crate::remotes::{self, Remote};
use crate::testbed::Testbed;

/// Time limit for an answer: longer than a search may take, but shorter than an outage of a node.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(12);
/// How long a client waits until its commit is indexed.
const INDEXING_TIMEOUT: Duration = Duration::from_secs(15);
const MAX_REPOSITORIES: usize = 5;

/// Calls a node, and records the call and its answer.
pub(crate) fn send_request(
    testbed: &Testbed,
    client: &str,
    node: &Node,
    call: Call,
    url: &str,
) -> Answer {
    let begun = testbed.history.now();
    let answer = match request(&call, url).send(&node.host, ANSWER_TIMEOUT) {
        Ok(reply) => answer(&call, &reply),
        Err(error) => Answer::Failed(error.to_string()),
    };
    let span = Span { begun, ended: testbed.history.now() };
    let (client, node) = (client.to_owned(), node.name.clone());
    testbed.history.add(Entry::Operation(Operation {
        client,
        node,
        span,
        call,
        answer: answer.clone(),
    }));
    answer
}

fn request(call: &Call, url: &str) -> Request {
    let path = |name: &str| format!("/api/v1/repos/{}", escape(name));
    match call {
        Call::Add(name) => {
            Request::new("POST", "/api/v1/repos").json(&json!({"url": url, "name": name}))
        }
        Call::Sync(name) => Request::new("POST", format!("{}/sync", path(name))),
        Call::Show(name) => Request::new("GET", path(name)),
        Call::Remove(name) => Request::new("DELETE", path(name)),
        Call::Search { require_complete } => {
            let query = escape(&format!("{} count:all", remotes::MARK));
            let target = format!("/api/v1/search?q={query}&requireComplete={require_complete}");
            Request::new("GET", target)
        }
    }
}

fn answer(call: &Call, reply: &Reply) -> Answer {
    let body = reply.json();
    match (call, reply.status) {
        (Call::Add(_) | Call::Sync(_), 202) | (Call::Remove(_), 204) => Answer::Accepted,
        (Call::Show(_), 200) => shown(&body),
        (Call::Search { .. }, 200) => found(&body),
        (_, 404) if body["code"] == "repository-not-found" => Answer::Unknown,
        (_, status) => {
            let code = body["code"].as_str().unwrap_or("none").to_owned();
            Answer::Refused { status, code }
        }
    }
}

fn shown(body: &Value) -> Answer {
    let commit = body["revisions"][0]["commit"].as_str().map(str::to_owned);
    Answer::Shown { state: body["state"].as_str().unwrap_or_default().to_owned(), commit }
}

fn found(body: &Value) -> Answer {
    let empty = Vec::new();
    let list = |value: &Value| value.as_array().unwrap_or(&empty).clone();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let mut files: BTreeMap<String, (String, BTreeMap<String, String>)> = BTreeMap::new();
    for result in list(&body["results"]) {
        let content: String =
            list(&result["chunks"]).iter().map(|chunk| text(&chunk["content"])).collect();
        let (id, files) = files.entry(text(&result["repository"])).or_default();
        // Different commit ids are concatenated, which gives an id that the checks reject.
        let commit = text(&result["commit"]);
        if *id != commit {
            id.push_str(&commit);
        }
        files.insert(text(&result["path"]), content);
    }
    let seen = |(name, (id, files)): (String, (String, BTreeMap<String, String>))| {
        let seen: FoundFiles = remotes::seen(&name, &id, files);
        (name, seen)
    };
    let skipped = list(&body["skipped"]).iter().map(|skipped| text(&skipped["reason"])).collect();
    // Only the first page is read, so an answer with further pages is incomplete.
    let complete = body["complete"] == true && body["nextCursor"].is_null();
    Answer::Found { complete, skipped, repositories: files.into_iter().map(seen).collect() }
}

pub(crate) fn search(testbed: &Arc<Testbed>, client: &str, mut random: Random) {
    while !testbed.is_over() {
        let node = &testbed.nodes[random.index(testbed.nodes.len())];
        let call = Call::Search { require_complete: random.percent(30) };
        send_request(testbed, client, node, call, "");
        testbed.pause(random.between(20, 250));
    }
}

/// A client's progress with a repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    /// The add request has not been acknowledged yet.
    Adding,
    Added,
    /// The remove request has not been acknowledged yet.
    Removing,
}

pub(crate) struct Writer<'a> {
    client: String,
    random: Random,
    folder: &'a Path,
    remotes: Vec<(Remote, Step)>,
    gone: Vec<String>,
    made: u32,
}

/// The repositories that a writing client has at the end of the run.
#[derive(Default)]
pub(crate) struct WriterState {
    /// Repositories that were added and not certainly removed.
    pub(crate) remotes: Vec<Remote>,
    pub(crate) gone: Vec<String>,
}

impl<'a> Writer<'a> {
    pub(crate) fn new(client: &str, random: Random, folder: &'a Path) -> Self {
        Self {
            client: client.to_owned(),
            random,
            folder,
            remotes: Vec::new(),
            gone: Vec::new(),
            made: 0,
        }
    }

    pub(crate) fn work(mut self, testbed: &Arc<Testbed>) -> Result<WriterState> {
        while !testbed.is_over() {
            let choice = self.random.below(100);
            let last = self.remotes.len();
            if last < MAX_REPOSITORIES && (last == 0 || choice < 20) {
                self.made += 1;
                let name = format!("chaos/{}-{}", self.client, self.made);
                let remote = Remote::new(self.folder, &name, &mut self.random, &testbed.history)?;
                self.remotes.push((remote, Step::Adding));
                self.retry(testbed, last);
            } else if last > 0 {
                let place = self.random.index(last);
                if choice > 92 && self.remotes[place].1 == Step::Added {
                    self.remotes[place].1 = Step::Removing;
                }
                match self.remotes[place].1 {
                    Step::Added => self.push(testbed, place)?,
                    Step::Adding | Step::Removing => self.retry(testbed, place),
                }
            }
            testbed.pause(self.random.between(50, 600));
        }
        let remotes = self.remotes.into_iter().map(|(remote, _)| remote).collect();
        Ok(WriterState { remotes, gone: self.gone })
    }

    fn retry(&mut self, testbed: &Testbed, place: usize) {
        let (remote, step) = &self.remotes[place];
        let (name, url) = (remote.name.clone(), remote.url());
        match step {
            Step::Adding => {
                if self.send_request(testbed, Call::Add(name.clone()), &url) == Answer::Accepted {
                    let (remote, step) = &mut self.remotes[place];
                    *step = Step::Added;
                    remote.promise();
                    self.wait_for(testbed, &name);
                }
            }
            Step::Removing => {
                let answer = self.send_request(testbed, Call::Remove(name), &url);
                if matches!(answer, Answer::Accepted | Answer::Unknown) {
                    let (remote, _) = self.remotes.swap_remove(place);
                    self.gone.push(remote.name);
                }
            }
            Step::Added => {}
        }
    }

    fn push(&mut self, testbed: &Testbed, place: usize) -> Result<()> {
        let remote = &mut self.remotes[place].0;
        remote.push(&testbed.history)?;
        let name = remote.name.clone();
        if self.send_request(testbed, Call::Sync(name.clone()), "") == Answer::Accepted {
            self.remotes[place].0.promise();
            if self.random.percent(70) {
                self.wait_for(testbed, &name);
            }
        }
        Ok(())
    }

    /// Polls a repository until it is ready, as a user would.
    fn wait_for(&mut self, testbed: &Testbed, name: &str) {
        let until = Instant::now() + INDEXING_TIMEOUT;
        while !testbed.is_over() && Instant::now() < until {
            let shown = self.send_request(testbed, Call::Show(name.to_owned()), "");
            if matches!(shown, Answer::Shown { state, .. } if state == "ready") {
                return;
            }
            testbed.pause(self.random.between(50, 300));
        }
    }

    fn send_request(&mut self, testbed: &Testbed, call: Call, url: &str) -> Answer {
        let node = &testbed.nodes[self.random.index(testbed.nodes.len())];
        send_request(testbed, &self.client, node, call, url)
    }
}
