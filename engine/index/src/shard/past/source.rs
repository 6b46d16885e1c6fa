//! The traits through which a search reads commits that are not indexed.

use std::collections::BTreeMap;
use std::ops::Range;

use aeterna_query::PastRevision;

use crate::CommitKey;
use crate::document::{ContentSource, FileEntry, RepositoryId, RepositoryInfo, RevisionName};

/// Reason why a source cannot look up a commit.
#[derive(Debug)]
pub enum SourceError {
    /// The history must be restored first.
    Archived,
    /// Any other reason, for people.
    Unreadable(String),
}

impl From<String> for SourceError {
    fn from(why: String) -> Self {
        Self::Unreadable(why)
    }
}

/// Gives searches access to commits that are not indexed. Errors are shown to the caller of the search.
pub trait RevisionSource: Send + Sync {
    /// Returns whether searches may read commits that are not indexed.
    fn is_enabled(&self) -> bool;

    /// Returns the names of all tags of a repository, if they can be read without opening it or waiting. `indexed` are
    /// the commits of its indexed revisions.
    fn tags_at_hand(
        &self,
        repository: RepositoryId,
        indexed: &BTreeMap<RevisionName, String>,
    ) -> Option<Vec<String>>;

    /// Opens a repository, given the commits of its indexed revisions.
    ///
    /// # Errors
    /// When its history cannot be read on this node.
    fn open(
        &self,
        repository: &RepositoryInfo,
        indexed: BTreeMap<RevisionName, String>,
    ) -> Result<Box<dyn CommitSource>, SourceError>;
}

/// The commits of one repository. Its methods fail when `stop` returns true.
pub trait CommitSource {
    /// Returns the id of a commit in hex, or `None` if no commit that may be read has this name.
    ///
    /// # Errors
    /// When the name is ambiguous, or the history cannot be read.
    fn resolve(
        &self,
        wanted: &PastRevision,
        stop: &dyn Fn() -> bool,
    ) -> Result<Option<String>, SourceError>;

    /// Returns the names of all tags.
    ///
    /// # Errors
    /// When some may be unknown.
    fn tags(&self) -> Result<Vec<String>, String>;

    /// Lists every file of a commit.
    ///
    /// # Errors
    /// When the commit cannot be read.
    fn list(&self, commit: &str, stop: &dyn Fn() -> bool) -> Result<Vec<FileEntry>, String>;

    /// Lists the files of several commits, each with the positions of consecutive commits that have it.
    fn list_versions(
        &self,
        commits: &[&str],
        stop: &dyn Fn() -> bool,
    ) -> Result<Vec<(FileEntry, Range<usize>)>, String> {
        let mut all = Vec::new();
        for (place, commit) in commits.iter().enumerate() {
            all.extend(self.list(commit, stop)?.into_iter().map(|file| (file, place..place + 1)));
        }
        Ok(all)
    }

    /// Lists a commit and its ancestors. The walk ends at commits that are older than `since`, in seconds since 1970.
    ///
    /// # Errors
    /// When the history cannot be read. The default implementation always fails.
    fn ancestors(
        &self,
        _commit: &str,
        _since: u32,
        _stop: &dyn Fn() -> bool,
    ) -> Result<Vec<CommitKey>, String> {
        Err("the ancestors of commits are not known".to_owned())
    }

    /// Returns the source of the files' contents.
    fn contents(&self) -> Box<dyn ContentSource + '_>;
}
