//! Runs the clients that search with ordinary API tokens and browser sessions, and the one that issues and revokes them.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU32, Ordering};

use aeterna_testkit::Random;
use aeterna_xtask::http::escape;
use aeterna_xtask::workload::Read;
use anyhow::{Context, Result, ensure};
use parking_lot::Mutex;
use serde_json::json;

use crate::clients::{self, ANSWER_TIMEOUT};
use crate::history::{
    Admission, Call, CredentialUse, Entry, Issued, Operation, Revocation, SignIn, Span,
};
use crate::http::{Reply, Request};
use crate::node::Node;
use crate::remotes::STEADY_MARK;
use crate::testbed::Testbed;

const CLIENT: &str = "user";
const SEARCH: Call = Call::Search { require_complete: false };
/// Few enough that each node soon sees a credential after its revocation.
const MAX_IN_USE: usize = 12;
const REVOKED_PERCENT: u64 = 40;

/// The credentials of a run.
#[derive(Default)]
pub(crate) struct Credentials {
    issued: AtomicU32,
    /// Those that the users choose from, revoked ones included; the oldest first.
    in_use: Mutex<VecDeque<Credential>>,
}

#[derive(Clone)]
pub(crate) struct Credential {
    number: u32,
    sign_in: SignIn,
    /// The token, or the session's cookie with its name.
    secret: String,
    /// The id of the token. Each session is started with a token of its own.
    token_id: String,
}

/// Issues credentials for the users, and revokes some of them.
pub(crate) fn administer(testbed: &Testbed, mut random: Random) {
    while !testbed.is_over() {
        let writing = testbed.writing.read();
        let node = &testbed.nodes[random.index(testbed.nodes.len())];
        // Revocations follow only a success: a long outage would otherwise leave no credential that is certainly valid.
        if let Ok(credential) = Credential::issue(testbed, node, random.pick(&SignIn::ALL)) {
            testbed.credentials.add(credential);
            if random.percent(REVOKED_PERCENT)
                && let Some(credential) = testbed.credentials.choose(&mut random)
            {
                credential.revoke(testbed, node, &mut random);
            }
        }
        drop(writing);
        testbed.pause(random.between(500, 2500));
    }
}

/// Searches through one node, with a random credential each time.
pub(crate) fn search(testbed: &Testbed, node: &Node, mut random: Random) {
    while !testbed.is_over() {
        if let Some(credential) = testbed.credentials.choose(&mut random) {
            credential.search(testbed, node);
        }
        testbed.pause(random.between(500, 2000));
    }
}

impl Credentials {
    fn add(&self, credential: Credential) {
        let mut in_use = self.in_use.lock();
        if in_use.len() == MAX_IN_USE {
            in_use.pop_front();
        }
        in_use.push_back(credential);
    }

    fn choose(&self, random: &mut Random) -> Option<Credential> {
        let in_use = self.in_use.lock();
        in_use.get(random.index(in_use.len())).cloned()
    }
}

impl Credential {
    /// Creates a credential of a new developer, and records it.
    pub(crate) fn issue(testbed: &Testbed, node: &Node, sign_in: SignIn) -> Result<Self> {
        let number = testbed.credentials.issued.fetch_add(1, Ordering::Relaxed);
        let principal = format!("user-{number}");
        let body = json!({"description": "chaos", "principal": principal, "roles": ["developer"]});
        let request = Request::new("POST", "/api/v1/tokens").json(&body);
        let created = send(node, &request, 201)?.json();
        let token = created["secret"].as_str().context("a token without a secret")?;
        let token_id = created["token"]["id"].as_str().context("a token without an id")?.to_owned();
        let secret = match sign_in {
            SignIn::Token => token.to_owned(),
            SignIn::Session => {
                let form = format!("token={}", escape(token));
                let request = Request::anonymous("POST", "/sign-in").form(&form);
                send(node, &request, 303)?.cookie.context("a sign-in without a cookie")?
            }
        };
        let at = testbed.history.now();
        testbed.history.add(Entry::Issued(Issued { credential: number, sign_in, at }));
        Ok(Self { number, sign_in, secret, token_id })
    }

    /// Revokes the token, or signs the session out, and records that. Returns whether the node has acknowledged it.
    pub(crate) fn revoke(&self, testbed: &Testbed, node: &Node, random: &mut Random) -> bool {
        let begun = testbed.history.now();
        let sent = if self.sign_in == SignIn::Session && random.percent(50) {
            send(node, &self.request("POST", "/sign-out"), 303)
        } else {
            send(node, &Request::new("DELETE", format!("/api/v1/tokens/{}", self.token_id)), 204)
        };
        let span = Span { begun, ended: testbed.history.now() };
        let is_acknowledged = sent.is_ok();
        let revocation = Revocation { credential: self.number, span, is_acknowledged };
        testbed.history.add(Entry::Revocation(revocation));
        is_acknowledged
    }

    /// Searches, and records whether the node has accepted the credential. A token's results are recorded too.
    pub(crate) fn search(&self, testbed: &Testbed, node: &Node) {
        let target = match self.sign_in {
            SignIn::Token => Read::all_code().target(),
            SignIn::Session => format!("/search?q={STEADY_MARK}+path:steady/1.txt"),
        };
        let begun = testbed.history.now();
        let sent = self.request("GET", &target).send(&node.host, ANSWER_TIMEOUT);
        let span = Span { begun, ended: testbed.history.now() };
        let admission = match &sent {
            Ok(reply) => admission(reply),
            Err(error) => Admission::Failed(format!("no answer: {error}")),
        };
        if let Ok(reply) = &sent
            && self.sign_in == SignIn::Token
            && admission == Admission::Accepted
        {
            testbed.history.add(Entry::Operation(Operation {
                client: CLIENT.to_owned(),
                node: node.name.clone(),
                span,
                call: SEARCH,
                answer: clients::answer(&SEARCH, reply),
            }));
        }
        let node = node.name.clone();
        let used = CredentialUse { credential: self.number, node, span, admission };
        testbed.history.add(Entry::CredentialUse(used));
    }

    fn request(&self, method: &str, target: &str) -> Request {
        let request = Request::anonymous(method, target);
        match self.sign_in {
            SignIn::Token => request.bearer(&self.secret),
            SignIn::Session => request.headers(&[("Cookie", self.secret.as_str())]),
        }
    }
}

fn send(node: &Node, request: &Request, expected: u16) -> Result<Reply> {
    let reply = request.send(&node.host, ANSWER_TIMEOUT)?;
    ensure!(reply.status == expected, "{} answers with status {}", node.name, reply.status);
    Ok(reply)
}

fn admission(reply: &Reply) -> Admission {
    match reply.status {
        200 => Admission::Accepted,
        // A page redirects to the sign-in.
        303 | 401 => Admission::Refused,
        status => {
            let body = reply.json();
            let code = body["code"].as_str().unwrap_or("none");
            Admission::Failed(format!("{status} {code}"))
        }
    }
}
