//! The rows of the tool `commit` that name a commit's first tag, branches and backports.

use aeterna_node_api::releases::{NOT_IN_HISTORY, Releases, unknown_line};

use super::answer::Row;
use super::api::{Api, Call, HistoryCall, ask};
use super::rows::one_line;

pub(crate) async fn rows(api: &impl Api, repository: &str, commit: &str) -> Vec<Row> {
    let call = HistoryCall::new(repository, "releases", None).with("commits", Some(commit));
    let found: Result<Releases, _> = ask(api, Call::History(call)).await;
    let lines = match found {
        Ok(found) => match found.commits.first() {
            Some(commit) => commit.lines(),
            None => vec![unknown_line(NOT_IN_HISTORY)],
        },
        Err(failure) => vec![unknown_line(&failure.0)],
    };
    lines.iter().map(|line| Row::plain(one_line(line))).collect()
}
