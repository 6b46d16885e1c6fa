//! Limits maintenance to merges for working folders that no query has asked for. [`Shard::possible_files`] needs no more.

use super::Shard;
use super::snapshot::Loaded;
use crate::document::RepositoryId;

impl Shard {
    /// Returns whether a repository's default branch is one of its
    /// [working folders](crate::BranchKind::WorkingFolders).
    pub fn has_working_folders(&self, id: RepositoryId) -> bool {
        self.snapshot().folders.contains(&id)
    }

    /// Returns whether a repository of [working folders](crate::BranchKind::WorkingFolders) waits for
    /// [`Shard::expect_queries`]. Until then, [`Shard::maintain`] neither extracts its symbols nor recompresses it.
    pub fn is_text_only(&self, id: RepositoryId) -> bool {
        let snapshot = self.snapshot();
        snapshot.manifest.repositories.get(&id).is_some_and(|state| state.is_of_working_folders())
            && !self.queried.lock().contains(&id)
    }

    /// Makes all maintenance of a repository due, until the shard is closed. Returns whether this is the first call.
    pub fn expect_queries(&self, id: RepositoryId) -> bool {
        self.queried.lock().insert(id)
    }

    /// Returns whether a segment has documents of no repository that needs more than its text.
    pub(super) fn has_text_only(&self, loaded: &Loaded) -> bool {
        let mut live = loaded.live.iter().peekable();
        live.peek().is_some() && live.all(|(id, ..)| self.is_text_only(id))
    }
}
