//! Sends the final requests, after all faults and changes have ended.

use std::time::{Duration, Instant};

use crate::check::JUDGE;
use crate::clients::send_request;
use crate::history::{Answer, Call};
use crate::node::Node;
use crate::remotes::Remote;
use crate::testbed::Testbed;

/// Time for unfinished work to complete.
const INDEXING_TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Requests the state of every repository that ever existed, updates the existing ones, and searches through every
/// node. The checks evaluate the answers later.
pub(crate) fn request_final_state(testbed: &Testbed, remotes: &[Remote], gone: &[String]) {
    let until = Instant::now() + INDEXING_TIMEOUT;
    let mut turn = testbed.nodes.iter().cycle();
    let mut present = Vec::new();
    let mut ask_next =
        |call: Call| turn.next().map(|node| send_request(testbed, JUDGE, node, call, ""));
    for name in gone {
        ask_next(Call::Show(name.clone()));
    }
    for remote in remotes {
        // Commits whose sync was acknowledged must be indexed without another request.
        loop {
            let shown = ask_next(Call::Show(remote.name.clone()));
            let is_done = match &shown {
                Some(Answer::Shown { state, commit: Some(commit) }) => {
                    state == "ready" && remote.promised.contains(commit)
                }
                Some(Answer::Unknown) => true,
                _ => false,
            };
            if is_done || Instant::now() >= until {
                if matches!(shown, Some(Answer::Shown { .. })) {
                    present.push(remote);
                }
                break;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }
    for remote in &present {
        ask_next(Call::Sync(remote.name.clone()));
    }
    for remote in &present {
        loop {
            let shown = ask_next(Call::Show(remote.name.clone()));
            let is_newest = matches!(&shown, Some(Answer::Shown { state, commit: Some(commit) })
                if state == "ready" && *commit == remote.newest_id);
            if is_newest || Instant::now() >= until {
                break;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }
    for node in &testbed.nodes {
        search(testbed, node, until);
    }
}

/// Repeats a search until the answer is complete.
fn search(testbed: &Testbed, node: &Node, until: Instant) {
    loop {
        let answer =
            send_request(testbed, JUDGE, node, Call::Search { require_complete: false }, "");
        if matches!(answer, Answer::Found { complete: true, .. }) || Instant::now() >= until {
            return;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}
