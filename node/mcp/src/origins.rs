//! Results from other branches, pull requests and submodules.
//!
//! The title of such a result names the file in its own repository, and the revision with which the other tools read
//! it. For a pull request, that is `pr:NUMBER`, which cannot be the name of a branch.

use std::collections::HashMap;

use aeterna_node_api::change_lines::short_commit;
use aeterna_node_api::revision_names::at_revision;
use aeterna_node_api::search::SearchResult;
use aeterna_query::Qualifier;

use super::api::Failure;
use super::rows::{one_line, short_line};

/// Returns the repository of a result, with `@REVISION` if its default branch lacks the file.
pub(crate) fn source(result: &SearchResult) -> String {
    match result.submodule {
        // The result's other revision is one of the parent.
        Some(_) => result.repository.clone(),
        None => at_revision(&result.repository, result.other_revision.as_deref()),
    }
}

/// Returns the revision of a result from a pull request or submodule.
pub(crate) fn revision(result: &SearchResult) -> Option<String> {
    match (&result.pull_request, &result.submodule) {
        (Some(one), _) => Some(Qualifier::PullRequest.with(&one.number.to_string())),
        (None, Some(_)) => Some(short_commit(&result.commit).to_owned()),
        (None, None) => None,
    }
}

/// Returns the number in a revision such as `pr:7`.
pub(crate) fn pull_request(revision: Option<&str>) -> Option<u64> {
    revision?.trim().strip_prefix(Qualifier::PullRequest.name())?.strip_prefix(':')?.parse().ok()
}

/// Fails for a pull request, whose commits and unchanged files are not indexed.
pub(crate) fn refuse_pull_request(revision: Option<&str>) -> Result<(), Failure> {
    let Some(number) = pull_request(revision) else { return Ok(()) };
    Err(Failure(format!(
        "only `read` and `list` take a pull request as `revision`; search `pr:{number} type:diff` with `repo:` for its \
         changes, or put `pr:{number}` into `filter` for names"
    )))
}

/// The title with which an answer first showed each pull request.
#[derive(Debug, Default)]
pub(crate) struct Described(HashMap<String, String>);

impl Described {
    /// Adds the place of a submodule to a title, or a line about the pull request to the title of its first file.
    pub(crate) fn add(&mut self, result: &SearchResult, title: &mut String) {
        if let Some(one) = &result.submodule {
            title.push_str(&one_line(&format!(" (submodule {}:{})", one.repository, one.path)));
        }
        let Some(one) = &result.pull_request else { return };
        let key = format!("{}#{}", result.repository, one.number);
        if *self.0.entry(key).or_insert_with(|| title.clone()) == *title {
            let about = short_line(&one.described().replace(char::is_control, " "));
            title.push_str(&format!("\npull request #{} {about}", one.number));
        }
    }
}
