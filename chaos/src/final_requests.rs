//! Sends the final requests, after all faults and changes have ended.

use std::time::{Duration, Instant};

use aeterna_xtask::workload::{Kind, Read, unreported};
use anyhow::{Context, Result};

use crate::check::{self, JUDGE};
use crate::disks;
use crate::history::{Answer, Call, Entry};
use crate::patient::{Patient, has_current_answer, is_ready};
use crate::remotes::Remote;
use crate::testbed::Testbed;

/// Time for unfinished work to complete.
const INDEXING_TIMEOUT: Duration = Duration::from_secs(120);
/// Longer than the first four pauses between attempts to send a message.
const ALERT_TIMEOUT: Duration = Duration::from_secs(180);
/// Time for the nodes to delete moved shards. A node that has stepped aside keeps them for some minutes.
const DELETION_TIMEOUT: Duration = Duration::from_secs(660);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Requests the state of every repository that ever existed, updates the existing ones, sends every kind of request, and
/// waits for the alert's messages. The checks evaluate the answers later.
pub(crate) fn request_final_state(testbed: &Testbed, remotes: &[Remote], gone: &[String]) {
    let mut judge = Patient::new(testbed, JUDGE, INDEXING_TIMEOUT);
    for name in gone {
        judge.repeat(&Call::Show(name.clone()), "", |_| true);
    }
    let mut present = Vec::new();
    for remote in remotes {
        // Commits whose sync was acknowledged must be indexed without another request.
        let is_done = |answer: &Answer| {
            *answer == Answer::Unknown || is_ready(remote, remote.promised, answer)
        };
        if matches!(judge.repeat(&Call::Show(remote.name()), "", is_done), Answer::Shown { .. }) {
            present.push(remote);
        }
    }
    for remote in &present {
        judge.repeat(&Call::Sync(remote.name()), "", |answer| *answer == Answer::Accepted);
    }
    for remote in &present {
        judge.wait_until_indexed(remote);
    }
    for node in &testbed.nodes {
        let reads =
            [Kind::Commits, Kind::Diffs].map(|kind| Call::Read(Read { kind, ..Read::all_code() }));
        for call in [Call::Search { require_complete: false }].iter().chain(&reads) {
            let is_done = |answer: &Answer| {
                matches!(answer, Answer::Found { complete: true, .. })
                    && present.iter().all(|remote| has_current_answer(remote, call, answer))
            };
            judge.repeat_through(node, call, is_done);
        }
    }
    for remote in &present {
        for kind in Kind::ALL.into_iter().filter(|kind| !kind.can_cover_all()) {
            judge.read(remote, kind);
        }
    }
    wait_for_alerts(testbed, &present);
}

/// Waits until the disks have only what their nodes hold, and records them.
pub(crate) fn read_final_disks(testbed: &Testbed) -> Result<()> {
    let until = Instant::now() + DELETION_TIMEOUT;
    loop {
        let read = disks::read(testbed, None);
        let is_clean = read
            .as_ref()
            .is_some_and(|read| read.disks.iter().all(|disk| check::excess(disk).is_none()));
        if is_clean || Instant::now() >= until {
            let read = read.context("at the end the shard map is unavailable or still changes")?;
            testbed.history.add(Entry::FinalDisks(read));
            return Ok(());
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

fn wait_for_alerts(testbed: &Testbed, remotes: &[&Remote]) {
    let until = Instant::now() + ALERT_TIMEOUT;
    let watched = testbed.history.inspect(check::watched_since);
    for Remote { repository, .. } in remotes {
        let Some(first) = watched.get(&repository.name) else { continue };
        let is_done =
            || unreported(&testbed.receiver.messages(), &repository.commits, *first).is_empty();
        while !is_done() && Instant::now() < until {
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}
