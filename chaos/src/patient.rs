//! A client that repeats its requests until they succeed, for the states that the cluster must reach eventually.

use std::time::{Duration, Instant};

use aeterna_xtask::workload::{Found, Kind, Read};

use crate::clients::send_request;
use crate::history::{Answer, Call};
use crate::node::Node;
use crate::remotes::Remote;
use crate::testbed::Testbed;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) struct Patient<'a> {
    testbed: &'a Testbed,
    client: &'a str,
    /// After this time, each request is sent only once.
    until: Instant,
    nodes: Vec<&'a Node>,
    sent: usize,
}

impl<'a> Patient<'a> {
    pub(crate) fn new(testbed: &'a Testbed, client: &'a str, patience: Duration) -> Self {
        Self {
            testbed,
            client,
            until: Instant::now() + patience,
            nodes: testbed.nodes.iter().collect(),
            sent: 0,
        }
    }

    pub(crate) fn avoiding(mut self, broken: &Node) -> Self {
        self.nodes.retain(|node| node.name != broken.name);
        self
    }

    /// Sends a request to each node in turn until `is_done`, and returns the last answer.
    pub(crate) fn repeat(
        &mut self,
        call: &Call,
        url: &str,
        is_done: impl Fn(&Answer) -> bool,
    ) -> Answer {
        let Self { testbed, client, until, nodes, sent } = self;
        poll(*until, is_done, || {
            *sent += 1;
            let node = nodes[*sent % nodes.len()];
            send_request(testbed, client, node, call.clone(), url)
        })
    }

    pub(crate) fn repeat_through(
        &self,
        node: &Node,
        call: &Call,
        is_done: impl Fn(&Answer) -> bool,
    ) -> Answer {
        poll(self.until, is_done, || {
            send_request(self.testbed, self.client, node, call.clone(), "")
        })
    }

    /// Returns whether the newest commit was reported as indexed in time.
    pub(crate) fn wait_until_indexed(&mut self, remote: &Remote) -> bool {
        let is_done = |answer: &Answer| is_ready(remote, remote.repository.newest(), answer);
        is_done(&self.repeat(&Call::Show(remote.name()), "", is_done))
    }

    /// Repeats a request until its answer is complete and current. Returns the last answer if that does not happen.
    pub(crate) fn read(&mut self, remote: &Remote, kind: Kind) -> Option<Answer> {
        let old = remote.repository.newest().div_ceil(2);
        let id = &remote.repository.commits[old as usize - 1];
        let call = Call::Read(Read::new(kind, &remote.repository.name, old, id));
        let is_done = |answer: &Answer| has_current_answer(remote, &call, answer);
        Some(self.repeat(&call, "", is_done)).filter(|answer| !is_done(answer))
    }
}

fn poll(
    until: Instant,
    is_done: impl Fn(&Answer) -> bool,
    mut send: impl FnMut() -> Answer,
) -> Answer {
    loop {
        let answer = send();
        if is_done(&answer) || Instant::now() >= until {
            return answer;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Returns whether a repository is shown as ready, with the commit `number` or a later one.
pub(crate) fn is_ready(remote: &Remote, number: u32, answer: &Answer) -> bool {
    matches!(answer, Answer::Shown { state, commit: Some(id) }
        if state == "ready" && remote.number_of(id).is_some_and(|shown| shown >= number))
}

/// Returns whether an answer is complete, and has the requested commit of a repository or else its newest.
pub(crate) fn has_current_answer(remote: &Remote, call: &Call, answer: &Answer) -> bool {
    let Answer::Found { complete: true, repositories, .. } = answer else { return false };
    let wanted = call.past_commit().unwrap_or(remote.repository.newest());
    let found = repositories.get(&remote.repository.name);
    matches!(found, Some(Found::Commit { number, .. }) if *number == wanted)
}
