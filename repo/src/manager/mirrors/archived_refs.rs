//! Caches the refs of an archived history, which polls and lookups of tags need, in a mirror without objects.
//!
//! The cache is a temporary folder, so it is deleted at each start and when the shard moves.

use std::fs;
use std::path::{Path, PathBuf};

use aeterna_index::RepositoryId;

use super::MirrorBackup;
use crate::ManagerError;
use crate::git::{GitError, Mirror, remove_folder};
use crate::manager::state::inner::Inner;

/// File with the key of the bundle that the refs belong to.
const SOURCE_FILE: &str = "source";

impl Inner {
    pub(crate) fn archived_refs_path(&self, id: RepositoryId) -> PathBuf {
        self.config.base_path.join(format!("tmp-{id}.refs"))
    }

    /// Returns the folder of the mirror that [`Self::open_refs`] opens.
    pub(crate) fn refs_path(&self, id: RepositoryId) -> PathBuf {
        match self.history_archive(id) {
            Some(_) => self.archived_refs_path(id),
            None => self.config.mirror_path(id),
        }
    }

    /// Opens a mirror that has a repository's refs, and perhaps no objects. Blocks.
    pub(crate) fn open_refs(
        &self,
        id: RepositoryId,
        stop: &(dyn Fn() -> bool + Sync),
    ) -> Result<Option<Mirror>, ManagerError> {
        let Some(bundle) = self.history_archive(id) else {
            return Ok(Mirror::open(&self.config.mirror_path(id))?);
        };
        let home = self.archived_refs_path(id);
        if !is_from(&home, &bundle) {
            let cold = self.archives()?;
            let backup = MirrorBackup { inner: self, cold: &cold, id, stop };
            let folder = self.config.temporary_path();
            let downloaded = download(&backup, &bundle, &folder, &home);
            remove_folder(&folder)?;
            // A concurrent call may have been first.
            if !is_from(&home, &bundle) {
                downloaded?;
            }
        }
        Ok(Mirror::open(&home)?)
    }
}

fn is_from(home: &Path, bundle: &str) -> bool {
    fs::read(home.join(SOURCE_FILE)).is_ok_and(|key| key == bundle.as_bytes())
}

fn download(
    backup: &MirrorBackup<'_>,
    bundle: &str,
    folder: &Path,
    home: &Path,
) -> Result<(), ManagerError> {
    let files = backup.wait(backup.cold.read_archive(bundle))?.files;
    let new = folder.join("mirror");
    let metadata = backup.download_metadata(&files, folder)?;
    Mirror::create_like(&new, &metadata)?.write_refs(&metadata.refs()?)?;
    fs::write(new.join(SOURCE_FILE), bundle).map_err(GitError::io("cannot write", &new))?;
    if !is_from(home, bundle) {
        remove_folder(home)?;
        fs::rename(&new, home).map_err(GitError::io("cannot move into place", home))?;
    }
    Ok(())
}
