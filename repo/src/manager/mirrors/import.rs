//! Uploads the mirror of a stopped single server, from which the first owner of its shard restores it.

use std::path::Path;

use super::backup::Files;
use super::upload::{bundle_name, indexed_ref, is_same, write_metadata};
use super::{files_of, recorded_commits};
use crate::cold_storage::ColdStorage;
use crate::git::{Git, GitError, Mirror};
use crate::repository::Repository;
use crate::{GitConfig, ManagerError, blocking};

/// The uploads of all owners supersede one under this epoch.
const EPOCH: u64 = 0;

/// Uploads a mirror unless cold storage has its state. The mirror is only read, and its bundle passes through the empty
/// folder `temporary`.
pub async fn import_mirror(
    cold: &ColdStorage,
    repository: &Repository,
    mirror: &Mirror,
    config: &GitConfig,
    temporary: &Path,
) -> Result<(), ManagerError> {
    let id = repository.id.0;
    let (mut contents, tips) = write_metadata(mirror, temporary)?;
    if let (Some(newest), stored) = cold.check_mirror(id).await? {
        if is_same(temporary, &tips, &newest) && stored.has_all(&newest) {
            return Ok(());
        }
        cold.remove_mirror(id).await?;
    }
    let mirror = mirror.clone();
    let mut indexed = recorded_commits(repository);
    let config = config.clone();
    let bundle = temporary.join(bundle_name(0));
    blocking::run("import-mirror", move || {
        let objects = mirror.objects(1)?;
        if let Some(commit) = indexed.iter().find(|commit| !objects.has(commit)) {
            let detail = format!("it lacks the indexed commit {commit}");
            return Err(GitError::Mirror { path: mirror.path().to_owned(), detail }.into());
        }
        // Alerts compare the next push with the indexed commits, which a fetched forced push may have overwritten.
        indexed.retain(|commit| tips.binary_search(commit).is_err());
        contents.refs.extend(indexed.into_iter().map(indexed_ref));
        let program = &config.git_program;
        let timeout = config.bundle_timeout;
        let git = Git { program, timeout, stop: &|| false };
        Ok(git.create_bundle(&mirror, &contents, &bundle)?)
    })
    .await?;
    cold.upload_mirror(id, EPOCH, None, files_of(temporary)?, Files::new()).await?;
    Ok(())
}
