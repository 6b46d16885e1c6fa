//! Stops the database for a while, and searches meanwhile with credentials that no node has seen in a search.

use std::time::Duration;

use aeterna_testkit::Random;
use anyhow::{Result, ensure};

use super::subject;
use crate::check::COPY_DELAY;
use crate::history::SignIn;
use crate::testbed::Testbed;
use crate::users::Credential;

pub(super) const SHORT: Duration = Duration::from_secs(5);
/// Longer than the ten minutes for which a node trusts its copy of the credentials while a member cannot be heard.
pub(super) const LONG: Duration = Duration::from_secs(11 * 60);
const PROBES: usize = 3;

/// Calls `strike` when the database stops, and returns what happened. The checks judge the searches.
pub(super) fn stop_database(
    testbed: &Testbed,
    duration: Duration,
    mut random: Random,
    strike: impl FnOnce(),
) -> Result<String> {
    // The writers would leave each of their repositories with an unanswered removal, after which any answer is right.
    subject::with_probes(testbed, PROBES, |_| {
        let for_the_start = issue(testbed, &mut random)?;
        let for_the_end = issue(testbed, &mut random)?;
        let revoked = issue(testbed, &mut random)?;
        search_everywhere(testbed, &revoked);
        for credential in &revoked {
            let node = &testbed.nodes[random.index(testbed.nodes.len())];
            ensure!(credential.revoke(testbed, node, &mut random), "{} revokes nothing", node.name);
        }
        std::thread::sleep(Duration::from_micros(COPY_DELAY));
        strike();
        testbed.database.without(|| {
            search_everywhere(testbed, &for_the_start);
            std::thread::sleep(duration);
            search_everywhere(testbed, &for_the_end);
            search_everywhere(testbed, &revoked);
        })?;
        Ok(format!("the database was down for more than {duration:?}"))
    })
}

/// Returns a token and a session.
fn issue(testbed: &Testbed, random: &mut Random) -> Result<Vec<Credential>> {
    let node = &testbed.nodes[random.index(testbed.nodes.len())];
    SignIn::ALL.into_iter().map(|sign_in| Credential::issue(testbed, node, sign_in)).collect()
}

fn search_everywhere(testbed: &Testbed, credentials: &[Credential]) {
    std::thread::scope(|scope| {
        for node in &testbed.nodes {
            scope.spawn(move || {
                for credential in credentials {
                    credential.search(testbed, node);
                }
            });
        }
    });
}
