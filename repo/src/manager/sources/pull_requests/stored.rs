//! The state of a companion repository, which its mirror stores with the branches.

use std::collections::BTreeMap;

use aeterna_index::{ExclusionRules, OwnersFile, PullRequest, PullRequests};
use serde::{Deserialize, Serialize};

use crate::ManagerError;
use crate::catalog::pushes::UnindexedPullRequests;
use crate::git::{self, GitError, Mirror, RefSnapshot};
use crate::manager::model::document_source::{
    MAX_LISTED_PULL_REQUESTS, OpenPullRequest, OpenPullRequests,
};

const MAX_TITLE_CHARS: usize = 256;
const MAX_AUTHOR_CHARS: usize = 100;
const MAX_URL_CHARS: usize = 1000;
/// Alerts report a pull request as not searched after this many failed attempts.
const REPORTED_FAILURES: u32 = 5;

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Stored {
    /// The highest number comes first.
    pub(super) entries: Vec<Entry>,
    has_unlisted: bool,
    /// These three are copied from the code repository.
    pub(crate) rules: ExclusionRules,
    pub(crate) owners: Option<OwnersFile>,
    pub(crate) license: Option<String>,
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Entry {
    pub(super) shown: PullRequest,
    /// The head according to the forge's API, which its ref may lag behind.
    pub(super) listed_head: String,
    pub(super) head_ref: String,
    pub(super) base_ref: String,
    /// The commit of the base branch that the head was last compared with.
    pub(super) base: String,
    /// See [`git::ForkPoint::first_commits`].
    pub(super) first_commits: Vec<String>,
    pub(super) bytes: u64,
    /// The time from which a poll requests a fetch, in milliseconds since 1970. `None` if it is up to date.
    pub(super) due_at: Option<i64>,
    pub(super) failures: u32,
}

impl Entry {
    pub(super) fn renew(&mut self) {
        (self.due_at, self.failures) = (Some(0), 0);
    }

    /// Removes the branch until the pull request changes.
    pub(super) fn leave_out(&mut self, reason: String) {
        self.shown.tip.clear();
        self.shown.head.clear();
        (self.shown.left_out, self.bytes, self.due_at) = (Some(reason), 0, None);
    }
}

impl Stored {
    /// A state that cannot be parsed counts as empty, so that everything is fetched again.
    pub(crate) fn read(mirror: &Mirror) -> Result<Self, GitError> {
        let bytes = git::pull_request_state(mirror)?.unwrap_or_default();
        Ok(serde_json::from_slice(&bytes).unwrap_or_default())
    }

    pub(super) fn encoded(&self) -> Result<String, ManagerError> {
        serde_json::to_string(self).map_err(|error| ManagerError::Internal(error.to_string()))
    }

    /// Drops the closed pull requests, and makes the new and changed ones due.
    pub(super) fn relist(&mut self, listed: OpenPullRequests, max_indexed: usize) {
        let mut known = BTreeMap::<u64, Entry>::new();
        known.extend(self.entries.drain(..).map(|one| (one.shown.number, one)));
        // A listing repeats a pull request if its pages shift.
        let mut open = BTreeMap::<u64, OpenPullRequest>::new();
        open.extend(listed.open.into_iter().map(|one| (one.number, one)));
        self.has_unlisted = !listed.is_complete || open.len() > MAX_LISTED_PULL_REQUESTS;
        for (number, one) in open.into_iter().rev().take(MAX_LISTED_PULL_REQUESTS) {
            let is_indexed = self.entries.len() < max_indexed;
            let before = match known.remove(&number) {
                Some(before) if is_indexed => before,
                _ => Entry::default(),
            };
            let mut entry = before.clone();
            entry.shown.number = number;
            entry.shown.title = one_line(&one.title, MAX_TITLE_CHARS);
            entry.shown.author = one_line(&one.author, MAX_AUTHOR_CHARS);
            entry.shown.url = one_line(&one.url, MAX_URL_CHARS);
            if is_indexed {
                entry.listed_head = one.head.to_ascii_lowercase();
                entry.head_ref = one.head_ref;
                entry.base_ref = format!("refs/heads/{}", one.base_branch);
                if entry != before {
                    entry.renew();
                }
            } else {
                entry.leave_out(format!("only the newest {max_indexed} pull requests are indexed"));
            }
            self.entries.push(entry);
        }
    }

    pub(super) fn branches(&self) -> RefSnapshot {
        let mut branches = RefSnapshot::default();
        for Entry { shown, .. } in &self.entries {
            if let Ok(tip) = shown.tip.parse() {
                branches.refs.insert(format!("refs/heads/{}", shown.branch()).into(), tip);
            }
        }
        branches
    }

    pub(crate) fn unindexed(&self) -> UnindexedPullRequests {
        let mut found = UnindexedPullRequests::default();
        for one in self.entries.iter().filter(|one| one.shown.left_out.is_some()) {
            // Entries beyond the limit on their number have no ref. Reporting them would add an event for each new one.
            let is_refused = one.due_at.is_none() && !one.head_ref.is_empty();
            if is_refused || one.failures >= REPORTED_FAILURES {
                found.left_out.push(one.shown.branch());
            } else if one.shown.tip.is_empty() {
                found.waiting.push(one.shown.branch());
            }
        }
        found
    }

    pub(crate) fn shown(&self) -> PullRequests {
        let open = self.entries.iter().rev().map(|one| one.shown.clone()).collect();
        PullRequests { open, has_unlisted: self.has_unlisted, is_outdated: false }
    }
}

fn one_line(text: &str, limit: usize) -> String {
    text.trim().chars().take(limit).map(|c| if c.is_control() { ' ' } else { c }).collect()
}
