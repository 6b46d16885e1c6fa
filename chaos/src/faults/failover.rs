//! Makes the database lose its last commits, like a failover to a replica that was behind.

use std::time::Instant;

use aeterna_xtask::workload::Kind;
use anyhow::{Result, ensure};

use super::subject::{self, PATIENCE};
use crate::history::{Answer, Call, Entry, Failover, Span};
use crate::patient::{Patient, has_current_answer};
use crate::remotes::Remote;
use crate::testbed::Testbed;

const CLIENT: &str = "failover";
const SEARCH: Call = Call::Search { require_complete: false };

/// Loses an addition, a push and a removal. Calls `strike` when the database fails, and returns what happened.
///
/// # Errors
/// When the nodes do not come to agree with the database by themselves.
pub(super) fn lose_commits(testbed: &Testbed, strike: impl FnOnce()) -> Result<String> {
    subject::with_probes(testbed, 2, |probes| {
        // Nobody could tell whether a request that overlaps the snapshot is lost.
        let _alone = testbed.writing.write();
        let earlier_messages = testbed.receiver.messages().len();
        testbed.database.snapshot()?;
        let begun = testbed.history.now();
        let added = change(testbed, probes)?;
        let lost = Span { begun, ended: testbed.history.now() };
        strike();
        testbed.database.go_back()?;
        let back = Instant::now();
        let messages = testbed.receiver.messages().into_iter().skip(earlier_messages);
        let events = messages.map(|message| message.id).collect();
        let agreed = expect_agreement(testbed, probes, &added.name());
        let recovered = testbed.history.now();
        testbed.history.add(Entry::Failover(Failover { lost, recovered, events }));
        testbed.survivors.lock().push(added);
        agreed?;
        Ok(format!("the database went back; all nodes agreed with it after {:.1?}", back.elapsed()))
    })
}

/// Removes the first probe, pushes to the second, and returns a repository that it has added.
fn change(testbed: &Testbed, probes: &mut [Remote]) -> Result<Remote> {
    let mut client = Patient::new(testbed, CLIENT, PATIENCE);
    let is_done = |answer: &Answer| matches!(answer, Answer::Accepted | Answer::Unknown);
    let answer = client.repeat(&Call::Remove(probes[0].name()), "", is_done);
    ensure!(is_done(&answer), "the removal of {} is answered with {answer:?}", probes[0].name());
    let sync = Call::Sync(probes[1].name());
    subject::push(testbed, &mut client, &mut probes[1], &sync)?;
    subject::add(testbed, CLIENT, &format!("chaos/lost-{}", testbed.history.now()), Vec::new())
}

fn expect_agreement(testbed: &Testbed, probes: &[Remote], forgotten: &str) -> Result<()> {
    let mut client = Patient::new(testbed, CLIENT, PATIENCE);
    // The readers seldom hit the seconds before the lost push is recorded again. The checks judge every attempt.
    for kind in [Kind::File, Kind::Blame, Kind::Definition] {
        let wrong = client.read(&probes[1], kind);
        ensure!(wrong.is_none(), "the {} of the lost push stays {wrong:?}", kind.name());
    }
    let agrees = |answer: &Answer| {
        matches!(answer, Answer::Found { repositories, .. } if !repositories.contains_key(forgotten))
            && probes.iter().all(|probe| has_current_answer(probe, &SEARCH, answer))
    };
    for node in &testbed.nodes {
        let answer = client.repeat_through(node, &SEARCH, agrees);
        ensure!(agrees(&answer), "a search through {} stays {answer:?}", node.name);
    }
    for probe in probes {
        ensure!(client.wait_until_indexed(probe), "{} is not shown as indexed", probe.name());
    }
    Ok(())
}
