//! Breaks one node's disk or a part of its network, and mends it only when the cluster serves and indexes everything again.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use aeterna_testkit::Random;
use aeterna_xtask::workload::{Kind, Read};
use anyhow::{Context, Result, anyhow, bail, ensure};
use serde_json::Value;

use super::subject::{self, PATIENCE};
use crate::clients::send_request;
use crate::history::{Answer, Call};
use crate::node::Node;
use crate::patient::{Patient, has_current_answer};
use crate::remotes::Remote;
use crate::testbed::{PEER_PORT, Testbed};

const CLIENT: &str = "lasting";
const PROBES: usize = 3;
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const SEARCH: Call = Call::Search { require_complete: false };

/// The packets that a node loses, or its disk.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Loss {
    CallsIn,
    CallsOut,
    Database,
    Bucket,
    /// All that it sends to other nodes, or that they send to it, or both.
    Peers {
        out: bool,
        into: bool,
    },
    Fragments,
    Disk {
        of_leader: bool,
    },
}

impl Loss {
    fn set(self, testbed: &Testbed, victim: &Node, is_lost: bool) -> Result<()> {
        let calls = |from: &Node, to: &Node| {
            from.host.lose_port(SocketAddr::from((to.host.address, PEER_PORT)), is_lost)
        };
        let packets = |is_hit: bool, from: &Node, to: &Node| match (is_hit, is_lost) {
            (false, _) => Ok(()),
            (true, true) => from.host.lose(to.host.address),
            (true, false) => from.host.deliver(to.host.address),
        };
        let mut others = others(testbed, victim);
        match self {
            Self::CallsIn => others.try_for_each(|other| calls(other, victim)),
            Self::CallsOut => others.try_for_each(|other| calls(victim, other)),
            Self::Database => victim.host.lose_port(testbed.database.address, is_lost),
            Self::Bucket => victim.host.lose_port(testbed.store.address, is_lost),
            Self::Peers { out, into } => others.try_for_each(|other| {
                packets(out, victim, other)?;
                packets(into, other, victim)
            }),
            Self::Fragments => victim.host.lose_fragments(is_lost),
            Self::Disk { .. } => victim.set_disk_hung(is_lost),
        }
    }
}

fn others<'a>(testbed: &'a Testbed, victim: &'a Node) -> impl Iterator<Item = &'a Node> {
    testbed.nodes.iter().filter(move |node| node.name != victim.name)
}

/// Calls `strike` when the fault begins. Returns the node that it hit, and what happened.
///
/// # Errors
/// When the cluster does not overcome the fault.
pub(super) fn outlast(
    testbed: &Testbed,
    loss: Loss,
    mut random: Random,
    strike: impl FnOnce(),
) -> Result<(usize, String)> {
    subject::with_probes(testbed, PROBES, |probes| {
        random.shuffle(probes);
        let leader = testbed.leader();
        let owner =
            |probe: &Remote| subject::placement(testbed, &probe.name()).map(|held| held.owner);
        let of_leader = probes.iter().position(|probe| owner(probe).ok() == leader);
        let hits_leader = loss == Loss::Disk { of_leader: true };
        if let Some(of_leader) = of_leader
            && (hits_leader || random.percent(50))
        {
            probes.swap(0, of_leader);
        }
        let place = if hits_leader { leader.context("nobody leads")? } else { owner(&probes[0])? };
        let victim = &testbed.nodes[place];
        let who =
            format!("{}{}", victim.name, if leader == Some(place) { ", the leader," } else { "" });
        strike();
        loss.set(testbed, victim, true)?;
        let overcome = overcome(testbed, loss, victim, probes);
        loss.set(testbed, victim, false)?;
        let how = overcome.with_context(|| format!("while {who} had the fault"))?;
        Ok((place, format!("{who} {how}")))
    })
}

/// Cuts off the owner of a new repository, and removes it through the other nodes. The former owner then gets every kind
/// of read at once, before a refused write can tell it of the takeover; the checks judge its answers. Returns that node.
pub(super) fn remove_while_cut_off(testbed: &Testbed, strike: impl FnOnce()) -> Result<usize> {
    let name = format!("chaos/removed-{}", testbed.history.now());
    let remote = subject::add(testbed, CLIENT, &name, Vec::new())?;
    let place = subject::placement(testbed, &name)?.owner;
    let victim = &testbed.nodes[place];
    let loss = Loss::Peers { out: true, into: true };
    strike();
    loss.set(testbed, victim, true)?;
    wait_until_aside(testbed, victim)?;
    let is_done = |answer: &Answer| matches!(answer, Answer::Accepted | Answer::Unknown);
    let mut client = Patient::new(testbed, CLIENT, PATIENCE).avoiding(victim);
    let answer = client.repeat(&Call::Remove(name.clone()), "", is_done);
    ensure!(is_done(&answer), "the removal of {name} is answered with {answer:?}");
    let first = remote.repository.commits[0].as_str();
    let reads = Kind::ALL.map(|kind| Call::Read(Read::new(kind, &name, 1, first)));
    std::thread::scope(|scope| {
        for call in [SEARCH].into_iter().chain(reads) {
            scope.spawn(|| send_request(testbed, CLIENT, victim, call, ""));
        }
    });
    loss.set(testbed, victim, false)?;
    testbed.survivors.lock().push(remote);
    Ok(place)
}

fn overcome(
    testbed: &Testbed,
    loss: Loss,
    victim: &Node,
    probes: &mut Vec<Remote>,
) -> Result<String> {
    let begun = Instant::now();
    let react = || -> Result<_> {
        let what = match loss {
            Loss::Fragments => rejoin(testbed, victim).map(|()| "was killed, and had rejoined")?,
            _ => wait_until_aside(testbed, victim).map(|()| "had stepped aside")?,
        };
        Ok((what, begun.elapsed()))
    };
    let client = || Patient::new(testbed, CLIENT, PATIENCE).avoiding(victim);
    let push = |probe: &mut Remote| {
        let call = Call::Sync(probe.name());
        subject::push(testbed, &mut client(), probe, &call)
    };
    // This push goes to a shard of the broken node, before any node has noticed.
    let (pushed, reaction) = std::thread::scope(|scope| {
        let reaction = scope.spawn(react);
        (push(&mut probes[0]), reaction.join())
    });
    let (what, after) = reaction.map_err(|_| anyhow!("the watch of the node panicked"))??;
    pushed?;
    probes.iter_mut().take(PROBES).try_for_each(push)?;
    subject::add_probe(testbed, &mut client(), probes)?;
    expect_answers(testbed, victim, probes)?;
    Ok(format!("{what} after {after:.1?}; all was indexed and found after {:.1?}", begun.elapsed()))
}

/// The largest messages of gossip are those to a node that has just started.
fn rejoin(testbed: &Testbed, victim: &Node) -> Result<()> {
    victim.kill()?;
    victim.start()?;
    victim.wait_until_it_answers()?;
    testbed.settle(PATIENCE).map(drop)
}

pub(super) fn wait_until_aside(testbed: &Testbed, victim: &Node) -> Result<()> {
    let is_other = |name: &Value| name.as_str().is_some_and(|name| name != victim.name);
    let sees_it_aside = |node: &Node| {
        let map = node.get("/api/v1/cluster/shards")?.json();
        let have_moved = map["shards"].as_array()?.iter().all(|shard| is_other(&shard["owner"]));
        Some(have_moved && is_other(&node.cluster()?["raft"]["leader"]))
    };
    wait("other nodes have not taken all its shards and the leadership", || {
        others(testbed, victim).all(|node| sees_it_aside(node) == Some(true))
    })
}

pub(super) fn expect_answers(testbed: &Testbed, victim: &Node, probes: &[Remote]) -> Result<()> {
    let mut client = Patient::new(testbed, CLIENT, PATIENCE).avoiding(victim);
    let is_current =
        |answer: &Answer| probes.iter().all(|probe| has_current_answer(probe, &SEARCH, answer));
    let is_ready = |node: &Node| node.get("/readyz").is_some_and(|reply| reply.status == 200);
    for node in others(testbed, victim) {
        let answer = client.repeat_through(node, &SEARCH, is_current);
        ensure!(is_current(&answer), "a search through {} stays {answer:?}", node.name);
        wait(&format!("{} is not ready", node.name), || is_ready(node))?;
    }
    for kind in Kind::ALL {
        if let Some(answer) = client.read(&probes[0], kind) {
            bail!("{} of {} stays {answer:?}", kind.name(), probes[0].name());
        }
    }
    wait("it is ready, but its answers are incomplete or old", || {
        !is_ready(victim) || is_current(&send_request(testbed, CLIENT, victim, SEARCH, ""))
    })
}

pub(super) fn wait(problem: &str, mut holds: impl FnMut() -> bool) -> Result<()> {
    let until = Instant::now() + PATIENCE;
    while !holds() {
        ensure!(Instant::now() < until, "after {PATIENCE:?}, {problem}");
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}
