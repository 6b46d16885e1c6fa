//! Starts a node with a wrong clock. The cluster refuses it, but it still reaches the database and the object store.

use std::time::Duration;

use aeterna_testkit::Random;
use aeterna_xtask::http::escape;
use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::{lasting, subject};
use crate::http::Request;
use crate::node::Node;
use crate::preload;
use crate::testbed::Testbed;

const PROBES: usize = 3;
/// An offset in seconds at which the cluster refuses a node, but nothing seems to have expired.
const SLIGHTLY_OFF: i64 = 300;
const TWO_YEARS: i64 = 730 * 24 * 3_600;
/// Time for the expiries that a node runs at its start.
const EXPIRY_MILLISECONDS: u64 = 10_000;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Calls `strike` when the fault begins. Returns the node that it hit, and what happened.
pub(super) fn misdate(
    testbed: &Testbed,
    mut random: Random,
    strike: impl FnOnce(),
) -> Result<(usize, String)> {
    let library = preload::clock(&testbed.folder)?;
    subject::with_probes(testbed, PROBES, |probes| {
        // A session that this node began two years ago would have expired on all others.
        let _alone = testbed.writing.write();
        random.shuffle(probes);
        let repository = probes[0].name();
        let place = subject::placement(testbed, &repository)?.owner;
        let [victim, other] =
            [place, place + 1].map(|place| &testbed.nodes[place % testbed.nodes.len()]);
        let restart = |offset: i64| {
            victim.kill()?;
            victim.start_with(&[
                ("LD_PRELOAD", &library),
                ("CHAOS_CLOCK_SECONDS", &offset.to_string()),
            ])?;
            lasting::wait("the node with the wrong clock has not started", || {
                victim.cluster().is_some()
            })
        };
        strike();
        restart(SLIGHTLY_OFF)?;
        let token = json!({"description": "outlasts a wrong clock", "principal": "ann", "roles": ["developer"], "expiresInDays": 30});
        send(victim, &Request::new("POST", "/api/v1/tokens").json(&token))?;
        lasting::wait_until_aside(testbed, victim)?;
        lasting::expect_answers(testbed, victim, probes)?;
        let before = records(victim, other, &repository)?;
        for offset in [TWO_YEARS, -TWO_YEARS] {
            restart(offset)?;
            testbed.pause(EXPIRY_MILLISECONDS);
            lasting::expect_answers(testbed, victim, probes)?;
        }
        restart(SLIGHTLY_OFF)?;
        let after = records(victim, other, &repository)?;
        let lost = Vec::from_iter(before.iter().filter(|record| !after.contains(record)));
        ensure!(lost.is_empty(), "the wrong clock of {} has erased {lost:?}", victim.name);
        victim.kill()?;
        victim.start()?;
        Ok((
            place,
            format!(
                "{} ran two years ahead, then behind; the audit log, tokens and events are intact",
                victim.name
            ),
        ))
    })
}

/// Returns data that expires: the start of the verified audit log, the tokens, and the events of a repository.
fn records(victim: &Node, other: &Node, repository: &str) -> Result<Vec<String>> {
    let audit = send(victim, &Request::new("GET", "/api/v1/audit/verify"))?;
    ensure!(audit["first"].as_u64() <= audit["last"].as_u64(), "the audit log is empty: {audit}");
    let mut records = vec![format!("audit record {}", audit["first"])];
    let events = format!("/api/v1/repos/{}/events?limit=1000", escape(repository));
    records.extend(items(other, &events, "events")?.iter().map(Value::to_string));
    // The rest of a token's record changes with its use.
    let tokens = items(victim, "/api/v1/tokens?all=true", "tokens")?;
    records.extend(tokens.iter().map(|token| format!("token {}", token["id"])));
    Ok(records)
}

fn items(node: &Node, target: &str, list: &str) -> Result<Vec<Value>> {
    let answer = send(node, &Request::new("GET", target))?;
    let items = answer[list].as_array().cloned().unwrap_or_default();
    ensure!(!items.is_empty(), "there are no {list}: {answer}");
    Ok(items)
}

fn send(node: &Node, request: &Request) -> Result<Value> {
    let reply = request.send(&node.host, REQUEST_TIMEOUT)?;
    ensure!(reply.status < 300, "{} answers {}: {}", node.name, reply.status, reply.text());
    Ok(reply.json())
}
