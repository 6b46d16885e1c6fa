//! Kills a node, later pauses one that shared shards with it, and counts the answers that this spoils.

use std::time::{Duration, Instant};

use aeterna_testkit::Random;
use anyhow::Result;
use nix::sys::signal::Signal;

use super::subject;
use crate::clients::send_request;
use crate::history::{Call, Span};
use crate::remotes::Remote;
use crate::statistics;
use crate::testbed::Testbed;

const CLIENT: &str = "pusher";
const PROBES: usize = 12;
/// Seconds after the kill.
const PAUSE_AT: u64 = 35;
const CONTINUE_AT: u64 = 50;
const END_AT: u64 = 65;

/// Calls `strike` at the kill. Returns the two nodes, and what happened.
pub(super) fn kill_then_pause(
    testbed: &Testbed,
    mut random: Random,
    strike: impl FnOnce(),
) -> Result<([usize; 2], String)> {
    subject::with_probes(testbed, PROBES, |probes| {
        testbed.settle(subject::PATIENCE)?;
        random.shuffle(probes);
        let held = subject::placement(testbed, &probes[0].name())?;
        let next = (held.owner + 1) % testbed.nodes.len();
        let victims = [held.owner, held.replicas.first().copied().unwrap_or(next)];
        strike();
        let span = push_through_faults(testbed, victims, probes)?;
        testbed.nodes[held.owner].start()?;
        let names = victims.map(|place| testbed.nodes[place].name.as_str());
        let spoiled = testbed.history.inspect(|entries| statistics::spoiled(entries, span, &names));
        Ok((
            victims,
            format!("{} killed, {} paused {PAUSE_AT} s later: {spoiled}", names[0], names[1]),
        ))
    })
}

fn push_through_faults(
    testbed: &Testbed,
    victims: [usize; 2],
    probes: &mut [Remote],
) -> Result<Span> {
    let [killed, paused] = victims.map(|place| &testbed.nodes[place]);
    let healthy = (0..testbed.nodes.len()).filter(|place| !victims.contains(place));
    let (begun, started) = (testbed.history.now(), Instant::now());
    killed.kill()?;
    std::thread::scope(|scope| {
        for (second, via) in (1..=END_AT).zip(healthy.cycle()) {
            let probe = &mut probes[second as usize % PROBES];
            probe.push(testbed)?;
            let call = Call::Sync(probe.name());
            // A sync that waits for a lost owner must not lower the rate.
            scope.spawn(move || send_request(testbed, CLIENT, &testbed.nodes[via], call, ""));
            std::thread::sleep(Duration::from_secs(second).saturating_sub(started.elapsed()));
            match second {
                PAUSE_AT => paused.signal(Signal::SIGSTOP)?,
                CONTINUE_AT => paused.signal(Signal::SIGCONT)?,
                _ => {}
            }
        }
        Ok(Span { begun, ended: testbed.history.now() })
    })
}
