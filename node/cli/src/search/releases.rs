//! Asks for the first tags, the branches and the backports of the commits on a page of results.

use std::collections::HashMap;
use std::time::Duration;

use aeterna_node_api::releases::{MAX_COMMITS, NOT_IN_HISTORY, Releases, unknown_line};
use aeterna_node_cli_print::listing::ReleaseLines;
use tokio::time::{Instant, timeout_at};

use crate::client::Client;

/// Limits of all requests for one page. Each request is for one repository.
const MAX_WAIT: Duration = Duration::from_secs(5);
const MAX_REQUESTS: usize = 50;
const OVER_LIMIT: &str = "the page has too many repositories, or the server is slow";

/// Returns the lines for each commit of these repositories.
pub(super) async fn lines(client: &Client, repositories: &[(String, Vec<String>)]) -> ReleaseLines {
    let until = Instant::now() + MAX_WAIT;
    let mut lines: ReleaseLines = HashMap::new();
    let mut requests = 0;
    for (repository, commits) in repositories {
        for commits in commits.chunks(MAX_COMMITS) {
            requests += 1;
            let answer = if requests > MAX_REQUESTS || Instant::now() >= until {
                Err(OVER_LIMIT.to_owned())
            } else {
                ask(client, repository, commits, until).await
            };
            for commit in commits {
                lines.insert((repository.clone(), commit.clone()), lines_for(commit, &answer));
            }
        }
    }
    lines
}

async fn ask(
    client: &Client,
    repository: &str,
    commits: &[String],
    until: Instant,
) -> Result<Releases, String> {
    let path = ["repos", repository, "releases"];
    let commits = commits.join(",");
    let query = [("commits", commits.as_str())];
    match timeout_at(until, client.get::<Releases>(&path, &query)).await {
        Ok(answer) => answer.map_err(|error| error.to_string()),
        Err(_) => Err(OVER_LIMIT.to_owned()),
    }
}

fn lines_for(commit: &str, answer: &Result<Releases, String>) -> Vec<String> {
    match answer {
        Ok(releases) => match releases.commits.iter().find(|one| one.commit.id == commit) {
            Some(found) => found.lines(),
            None => vec![unknown_line(NOT_IN_HISTORY)],
        },
        Err(reason) => vec![unknown_line(reason)],
    }
}
