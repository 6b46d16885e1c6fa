//! Removes objects that no manifest needs any more, after a grace period, as another node may still
//! be restoring them.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use aeterna_repo_boxed::boxed;
use futures_util::StreamExt;
use object_store::ObjectMeta;

use super::layout::{self, ManifestScope, Position};
use super::{ColdError, ColdManifest, ColdStorage, ShardFence};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CollectedGarbage {
    pub manifests: u64,
    pub files: u64,
    pub bytes: u64,
}

#[boxed]
impl ColdStorage {
    /// Removes superseded manifests and unreferenced files that are older than `grace` by the store's clock. Keeps the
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

    #[doc(hidden)]
    pub async fn collect_mirror_garbage(
        &self,
        newest: &ColdManifest,
        grace: Duration,
    ) -> Result<CollectedGarbage, ColdError> {
        self.collect(newest, newest.position.epoch, grace).await
    }

    async fn collect(
        &self,
        newest: &ColdManifest,
        epoch: u64,
        grace: Duration,
    ) -> Result<CollectedGarbage, ColdError> {
        let mut collected = CollectedGarbage::default();
        let place = newest.place;
        // Files must be listed before the manifests that may name them are read.
        let files = self.calls.list(&layout::files(place), None).await?;
        for folder in [layout::manifests(place), layout::files(place)] {
            self.calls.remove_unfinished(&folder, grace).await;
        }
        let manifests = self.calls.list(&layout::manifests(place), None).await?;
        let mut kept = Vec::new();
        for (key, meta) in &manifests {
            let Some(at) = key.rsplit('/').next().and_then(layout::position) else { continue };
            if at < newest.position && is_old(meta, grace) {
                self.calls.delete(key).await?;
                collected.manifests += 1;
            } else {
                kept.push(at);
            }
        }
        let is_ours =
            |key: &str| layout::epoch_of_file(place, key).is_some_and(|written| written <= epoch);
        let old = files.iter().filter(|(key, meta)| is_ours(key) && is_old(meta, grace));
        let mut unnamed: BTreeMap<String, u64> =
            old.map(|(key, meta)| (key.clone(), meta.size)).collect();
        spare_files_of(newest, &mut unnamed);
        self.spare_named(place, kept, &mut unnamed).await?;
        for (key, bytes) in unnamed {
            self.calls.delete(&key).await?;
            collected.files += 1;
            collected.bytes += bytes;
        }
        Ok(collected)
    }

    /// Takes the files that the manifests at `kept` name out of `unnamed`. Manifests are read only while files remain.
    async fn spare_named(
        &self,
        place: ManifestScope,
        kept: Vec<Position>,
        unnamed: &mut BTreeMap<String, u64>,
    ) -> Result<(), ColdError> {
        let reading = futures_util::stream::iter(kept).map(|at| self.read_manifest(place, at));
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

fn spare_files_of(manifest: &ColdManifest, unnamed: &mut BTreeMap<String, u64>) {
    for (_, file) in manifest.files() {
        unnamed.remove(&file.key);
    }
}

fn is_old(meta: &ObjectMeta, grace: Duration) -> bool {
    let written = SystemTime::from(meta.last_modified);
    written.elapsed().is_ok_and(|age| age >= grace)
}
