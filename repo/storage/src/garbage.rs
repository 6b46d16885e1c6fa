//! Removes objects that no manifest needs any more, after a grace period, as another node may still
//! be restoring them.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use aeterna_macros::boxed;
use futures_util::{StreamExt, TryStreamExt};
use object_store::ObjectMeta;
use uuid::Uuid;

use super::archive::ARCHIVE_MANIFEST;
use super::layout::{self, ManifestScope, Position};
use super::{ColdError, ColdManifest, ColdStorage, ShardFence, StoredFiles};

/// The budget of a node's upkeep. Uploads of repaired and rewritten files have the limits of all uploads.
pub(crate) const UPKEEP_REQUESTS_PER_SECOND: u64 = 200;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CollectedGarbage {
    pub manifests: u64,
    pub files: u64,
    pub bytes: u64,
}

#[boxed]
impl ColdStorage {
    /// Removes manifests that were superseded `grace` ago, and older files that no other manifest names. Keeps the
    /// newest content with its files, and all objects of later epochs. Only the shard's owner may call this. A
    /// concurrent takeover is safe: no object that the new owner needs is removed.
    ///
    /// # Errors
    /// Fails with [`ColdError::Fenced`] if another writer has taken over the shard. After an error,
    /// some objects may have been removed.
    pub async fn collect_garbage(
        &self,
        fence: &ShardFence,
        grace: Duration,
    ) -> Result<CollectedGarbage, ColdError> {
        self.check_fence(fence).await?;
        // If nothing was uploaded yet, nothing is superseded.
        match &fence.content {
            Some(content) => self.collect(content, fence.epoch, grace).await,
            None => Ok(CollectedGarbage::default()),
        }
    }

    pub async fn collect_mirror_garbage(
        &self,
        newest: &ColdManifest,
        grace: Duration,
    ) -> Result<CollectedGarbage, ColdError> {
        self.collect(newest, newest.position.epoch, grace).await
    }

    /// Removes the mirror and the archives of a removed repository.
    pub async fn collect_removed(&self, id: Uuid) -> Result<(), ColdError> {
        for folder in [layout::MIRRORS, layout::ARCHIVES] {
            self.collect_folder(&format!("{folder}/{id}")).await?;
        }
        Ok(())
    }

    /// Removes a mirror or archives. Manifests go first, so that the rest of an interrupted removal passes for neither.
    pub async fn collect_folder(&self, folder: &str) -> Result<(), ColdError> {
        self.pace_upkeep(1).await;
        self.calls.remove_unfinished(folder, Duration::ZERO).await;
        let keys = self.stored_in(folder).await?.0.into_keys();
        let (manifests, files): (Vec<String>, Vec<String>) =
            keys.partition(|key| key.contains("/manifests/") || key.ends_with(ARCHIVE_MANIFEST));
        self.delete_paced(manifests).await?;
        self.delete_paced(files).await
    }

    /// Waits until the budget of the upkeep allows more requests.
    pub async fn pace_upkeep(&self, requests: u64) {
        self.calls.upkeep.take(requests).await;
    }

    async fn delete_paced(&self, keys: Vec<String>) -> Result<(), ColdError> {
        let deleting = futures_util::stream::iter(keys).map(|key| async move {
            self.pace_upkeep(1).await;
            self.calls.delete(&key).await
        });
        deleting.buffer_unordered(self.calls.limits.files.max(1)).try_collect().await
    }

    async fn collect(
        &self,
        newest: &ColdManifest,
        epoch: u64,
        grace: Duration,
    ) -> Result<CollectedGarbage, ColdError> {
        self.pace_upkeep(1).await;
        let files = self.stored_in(&layout::files(newest.place)).await?;
        self.collect_among(files, newest, epoch, grace).await
    }

    /// Like [`Self::collect_garbage`], for files that were listed while `newest` was the newest content and no upload
    /// ran. Later uploads may run meanwhile.
    pub async fn collect_among(
        &self,
        files: StoredFiles,
        newest: &ColdManifest,
        epoch: u64,
        grace: Duration,
    ) -> Result<CollectedGarbage, ColdError> {
        let place = newest.place;
        self.calls.remove_unfinished(&place.to_string(), grace).await;
        self.pace_upkeep(1 + files.further_pages() as u64).await;
        let listed = self.calls.list(&layout::manifests(place), None).await?;
        let (superseded, kept) = split_manifests(&listed, newest.position, grace);
        let manifests = superseded.len() as u64;
        self.delete_paced(superseded.iter().map(|at| layout::manifest(place, *at)).collect())
            .await?;
        let is_ours =
            |key: &str| layout::epoch_of_file(place, key).is_some_and(|written| written <= epoch);
        let old = files.0.iter().filter(|(key, meta)| is_ours(key) && is_old(meta, grace));
        let mut unnamed: BTreeMap<String, u64> =
            old.map(|(key, meta)| (key.clone(), meta.size)).collect();
        spare_files_of(newest, &mut unnamed);
        self.spare_named(place, kept, &mut unnamed).await?;
        let files = unnamed.len() as u64;
        let bytes = unnamed.values().sum();
        self.delete_paced(unnamed.into_keys().collect()).await?;
        Ok(CollectedGarbage { manifests, files, bytes })
    }

    /// Takes the files that the manifests at `kept` name out of `unnamed`. Manifests are read only while files remain.
    async fn spare_named(
        &self,
        place: ManifestScope,
        kept: Vec<Position>,
        unnamed: &mut BTreeMap<String, u64>,
    ) -> Result<(), ColdError> {
        let reading = futures_util::stream::iter(kept).map(|at| async move {
            self.pace_upkeep(1).await;
            self.read_manifest(place, at).await
        });
        let mut manifests = reading.buffered(self.calls.limits.files.max(1));
        while !unnamed.is_empty()
            && let Some(manifest) = manifests.next().await
        {
            match manifest {
                Ok(manifest) => spare_files_of(&manifest, unnamed),
                // The files of a lost manifest are unknown. Deleting them is safe, because the manifest cannot be
                // restored.
                Err(error) if error.is_lost() => {
                    tracing::warn!(%place, %error, "a manifest is lost");
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

/// Returns the manifests to delete, and those to keep. A restore may begin until a manifest has a successor, so its
/// grace period begins then, however old it is itself.
fn split_manifests(
    listed: &[(String, ObjectMeta)],
    newest: Position,
    grace: Duration,
) -> (Vec<Position>, Vec<Position>) {
    let position = |key: &str| key.rsplit('/').next().and_then(layout::position);
    let old = listed.iter().filter(|(_, meta)| is_old(meta, grace));
    let first_kept = old.filter_map(|(key, _)| position(key)).filter(|at| *at <= newest).max();
    listed.iter().filter_map(|(key, _)| position(key)).partition(|at| Some(*at) < first_kept)
}

fn spare_files_of(manifest: &ColdManifest, unnamed: &mut BTreeMap<String, u64>) {
    for (_, file) in manifest.files() {
        unnamed.remove(&file.key);
    }
}

fn is_old(meta: &ObjectMeta, grace: Duration) -> bool {
    let written = SystemTime::from(meta.last_modified);
    written.elapsed().is_ok_and(|age| age >= grace)
}
