//! Starts a restore that takes seconds, and checks that searches are answered while the object store fails.

use aeterna_testkit::Random;
use anyhow::Result;
use serde_json::Value;

use super::subject::{self, Placement};
use crate::clients::send_request;
use crate::history::{Answer, Call};
use crate::remotes::ballast_of_a_part;
use crate::testbed::Testbed;

const CLIENT: &str = "restore";
const NAME: &str = "chaos/restored";

/// Returns the placement of a repository that fills a part. The first call adds it.
pub(super) fn large_shard(testbed: &Testbed, random: &mut Random) -> Result<Placement> {
    let is_added = testbed.survivors.lock().iter().any(|remote| remote.name() == NAME);
    if !is_added {
        let remote = subject::add(testbed, CLIENT, NAME, ballast_of_a_part(random))?;
        testbed.survivors.lock().push(remote);
    }
    subject::placement(testbed, NAME)
}

/// Returns the name of the node that, by a status, searches a shard while it restores it.
pub(super) fn heir(status: &Value, shard: u64) -> Option<&str> {
    let searches = |node: &&Value| {
        node["searchedWhileRestoring"].as_array().is_some_and(|all| all.contains(&shard.into()))
    };
    status["holdings"].as_array()?.iter().find(searches)?["node"].as_str()
}

/// Records a problem unless a node answers a search in time. The answer may be incomplete.
pub(super) fn expect_answer(testbed: &Testbed, place: usize) {
    let node = &testbed.nodes[place];
    let answer = send_request(testbed, CLIENT, node, Call::Search { require_complete: false }, "");
    if let Answer::Failed(error) = answer {
        let name = &node.name;
        testbed.history.wrong(format!("{name} restores without the object store: {error}"));
    }
}
