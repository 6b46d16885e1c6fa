//! Runs the clients. Some add repositories, push to them and remove them; others search and read. Each node has its own
//! searcher; all other calls go to a random node.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use aeterna_testkit::Random;
use aeterna_xtask::http::escape;
use aeterna_xtask::workload::{Kind, Read, Reading};
use anyhow::Result;
use serde_json::{Value, json};

use crate::history::{Answer, Call, Entry, Operation, Span};
use crate::http::{Reply, Request};
use crate::node::Node;
use crate::remotes::{self, Remote};
use crate::testbed::Testbed;

/// Time limit for an answer: longer than a search may take, but shorter than an outage of a node.
pub(crate) const ANSWER_TIMEOUT: Duration = Duration::from_secs(12);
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
    let client = client.to_owned();
    let node = node.name.clone();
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
        Call::Read(read) => Request::new("GET", read.target()),
        Call::Search { require_complete } => {
            let target = Read::all_code().target();
            Request::new("GET", format!("{target}&requireComplete={require_complete}"))
        }
    }
}

pub(crate) fn answer(call: &Call, reply: &Reply) -> Answer {
    let body = reply.json();
    let found = match call {
        Call::Search { .. } => found(&Read::all_code(), reply, &body),
        Call::Read(read) => found(read, reply, &body),
        _ => None,
    };
    if let Some(found) = found {
        return found;
    }
    match (call, reply.status) {
        (Call::Add(_) | Call::Sync(_), 202) | (Call::Remove(_), 204) => Answer::Accepted,
        (Call::Show(_), 200) => shown(&body),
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

fn found(read: &Read, reply: &Reply, body: &Value) -> Option<Answer> {
    let Reading { complete, skipped, repositories } = read.parse(reply.status, body)?;
    Some(Answer::Found { complete, skipped, repositories })
}

/// Searches through one node, so that a node that hangs does not keep the others from being measured.
pub(crate) fn search(testbed: &Arc<Testbed>, client: &str, node: &Node, mut random: Random) {
    while !testbed.is_over() {
        let call = Call::Search { require_complete: random.percent(30) };
        send_request(testbed, client, node, call, "");
        testbed.pause(random.between(100, 800));
    }
}

/// Sends the other kinds of requests, about repositories and commits that were reported as indexed.
pub(crate) fn read(testbed: &Arc<Testbed>, client: &str, mut random: Random) {
    while !testbed.is_over() {
        let indexed = Vec::from_iter(testbed.indexed.lock().clone());
        if let Some((name, commits)) = random.choose(&indexed) {
            let kind = random.pick(&Kind::ALL);
            let old = random.index(commits.len());
            let read = Read::new(kind, name, old as u32 + 1, &commits[old]);
            // `search` asks for the code of all repositories.
            let read = if kind != Kind::Code && random.percent(50) { read.widened() } else { read };
            let node = &testbed.nodes[random.index(testbed.nodes.len())];
            send_request(testbed, client, node, Call::Read(read), "");
        }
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

pub(crate) struct Writer {
    client: String,
    random: Random,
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

impl Writer {
    pub(crate) fn new(client: &str, random: Random) -> Self {
        Self { client: client.to_owned(), random, remotes: Vec::new(), gone: Vec::new(), made: 0 }
    }

    pub(crate) fn work(mut self, testbed: &Arc<Testbed>) -> Result<WriterState> {
        while !testbed.is_over() {
            if testbed.writers_wait.load(Ordering::Acquire) {
                testbed.pause(100);
                continue;
            }
            let writing = testbed.writing.read();
            let choice = self.random.below(100);
            let last = self.remotes.len();
            if last < MAX_REPOSITORIES && (last == 0 || choice < 20) {
                self.made += 1;
                let name = format!("chaos/{}-{}", self.client, self.made);
                let remote = Remote::new(testbed, &name, remotes::ballast(&mut self.random))?;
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
            drop(writing);
            testbed.pause(self.random.between(50, 600));
        }
        let remotes = self.remotes.into_iter().map(|(remote, _)| remote).collect();
        Ok(WriterState { remotes, gone: self.gone })
    }

    fn retry(&mut self, testbed: &Testbed, place: usize) {
        let (remote, step) = &self.remotes[place];
        let name = remote.name();
        let url = remote.repository.url.clone();
        match step {
            Step::Adding => {
                if self.send_request(testbed, Call::Add(name), &url) == Answer::Accepted {
                    let (remote, step) = &mut self.remotes[place];
                    *step = Step::Added;
                    remote.promise();
                    self.wait_for(testbed, place);
                }
            }
            Step::Removing => {
                let answer = self.send_request(testbed, Call::Remove(name), &url);
                if matches!(answer, Answer::Accepted | Answer::Unknown) {
                    let (remote, _) = self.remotes.swap_remove(place);
                    testbed.indexed.lock().remove(&remote.name());
                    self.gone.push(remote.name());
                }
            }
            Step::Added => {}
        }
    }

    fn push(&mut self, testbed: &Testbed, place: usize) -> Result<()> {
        let remote = &mut self.remotes[place].0;
        remote.push(testbed)?;
        let name = remote.name();
        if self.send_request(testbed, Call::Sync(name), "") == Answer::Accepted {
            self.remotes[place].0.promise();
            if self.random.percent(70) {
                self.wait_for(testbed, place);
            }
        }
        Ok(())
    }

    /// Polls a repository until it is ready, as a user would.
    fn wait_for(&mut self, testbed: &Testbed, place: usize) {
        let name = self.remotes[place].0.name();
        let until = Instant::now() + INDEXING_TIMEOUT;
        while !testbed.is_over() && Instant::now() < until {
            let shown = self.send_request(testbed, Call::Show(name.clone()), "");
            if let Answer::Shown { state, commit } = shown
                && state == "ready"
            {
                let remote = &self.remotes[place].0;
                if let Some(number) = commit.and_then(|id| remote.number_of(&id)) {
                    let commits = remote.repository.commits[..number as usize].to_vec();
                    testbed.indexed.lock().insert(name, commits);
                }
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
