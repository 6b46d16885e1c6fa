//! Keeps the cache within its limit by removing the repositories that were unused the longest.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use aeterna_repo::manager::WorkingFolder;
use aeterna_repo::{DEFAULT_TENANT, ListFilter, ManagerError, Repository};
use tokio::task::spawn_blocking;

use crate::server::LocalServer;

/// Interval at which the size is checked while no new folder is indexed.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// Time limit for the removal of one repository, and the interval at which its end is checked.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(30);
const REMOVAL_CHECK: Duration = Duration::from_millis(20);
/// Maximum number of repositories that are considered for removal at once.
const MAX_LISTED: u32 = 10_000;

impl LocalServer {
    /// Frees space before an update. Fails for a new folder if the repositories in use fill the cache.
    pub(crate) async fn make_room(
        &self,
        folder: &WorkingFolder,
        is_new: bool,
    ) -> Result<(), String> {
        let mut checked = self.projects.space.lock().await;
        if !is_new && checked.is_some_and(|at| at.elapsed() < CHECK_INTERVAL) {
            return Ok(());
        }
        let has_room =
            self.remove_unused(folder.repository()).await.map_err(|error| error.to_string())?;
        *checked = Some(Instant::now());
        match has_room || !is_new {
            true => Ok(()),
            false => Err(format!(
                "the folders in use fill the cache of {} bytes (`local.cache_bytes`)",
                self.state.config.local_cache_bytes
            )),
        }
    }

    /// Returns whether the cache is within its limit in the end.
    async fn remove_unused(&self, spared: RepositoryId) -> Result<bool, ManagerError> {
        if self.is_within_limit().await {
            return Ok(true);
        }
        let repositories = self.state.manager.for_tenant(DEFAULT_TENANT);
        let mut all = repositories
            .list(ListFilter {
                tenant: String::new(),
                name: None,
                state: None,
                after: None,
                limit: MAX_LISTED,
            })
            .await?;
        let uses = self.projects.uses();
        all.sort_by_key(|one| (uses.get(&one.id).copied(), one.indexed_at));
        for Repository { id, .. } in all.into_iter().filter(|one| one.id != spared) {
            let Ok(_unused) = self.projects.lock_of(id).try_write_owned() else { continue };
            self.projects.forget_repository(id);
            #[expect(clippy::disallowed_methods, reason = "the server removes it, not a caller")]
            repositories.remove(id).await?;
            let until = Instant::now() + REMOVAL_TIMEOUT;
            while self.state.manager.catalog().record(id).await?.is_some() && Instant::now() < until
            {
                tokio::time::sleep(REMOVAL_CHECK).await;
            }
            if self.is_within_limit().await {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn is_within_limit(&self) -> bool {
        let config = &self.state.config;
        let folders = [config.base_path.clone(), config.data.join("index")];
        let size = spawn_blocking(move || {
            folders.iter().map(|folder| size_of_folder(folder)).sum::<u64>()
        });
        size.await.is_ok_and(|bytes| bytes <= config.local_cache_bytes)
    }
}

fn size_of_folder(folder: &Path) -> u64 {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let size = |entry: fs::DirEntry| match entry.metadata() {
        Ok(file) if file.is_dir() => size_of_folder(&entry.path()),
        file => file.map_or(0, |file| file.len()),
    };
    entries.map(size).sum()
}
