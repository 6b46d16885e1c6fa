//! Marks the repositories whose text is indexed, while their commits are only in an archive.

use super::Shard;
use crate::IndexError;
use crate::document::RepositoryId;

impl Shard {
    /// Returns the name of the archive that has a repository's commits.
    pub fn history_archive(&self, id: RepositoryId) -> Option<String> {
        self.snapshot().manifest.repositories.get(&id)?.history_archive.clone()
    }

    /// With an archive, removes a repository's commits, which searches then report as archived. With `None`, they are
    /// due to be read again.
    ///
    /// # Errors
    /// When a manifest cannot be written.
    pub fn set_history_archive(
        &self,
        id: RepositoryId,
        archive: Option<&str>,
    ) -> Result<(), IndexError> {
        self.change_state(id, |state| state.history_archive = archive.map(str::to_owned))?;
        let is_archived = archive.is_some() && self.repository(id).is_some();
        if is_archived { self.remove_commits(id) } else { Ok(()) }
    }
}
