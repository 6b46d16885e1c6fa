//! Git mirrors in cold storage: their refs, and bundles of their objects.
//!
//! Mirrors need no fence: every uploaded state was once a state of the remote, and the next fetch after a restore
//! brings it up to date. If two owners upload a mirror, the higher epoch wins.

use std::collections::BTreeMap;

use aeterna_macros::boxed;
use uuid::Uuid;

use super::layout::{ManifestScope, Position};
use super::manifest::{ColdFile, ColdManifest};
use super::upload::{LocalFile, ResumeState, Target};
use super::{ColdAction, ColdError, ColdStorage, StoredFiles};

/// Maximum number of attempts to write a manifest, as another writer may take its position first.
const MAX_ATTEMPTS: u32 = 5;

#[boxed]
impl ColdStorage {
    pub async fn newest_mirror(&self, id: Uuid) -> Result<Option<ColdManifest>, ColdError> {
        let place = ManifestScope::Mirror(id);
        let listed = self.manifests(place, None).await?;
        self.newest_of(place, &listed).await
    }

    /// Like [`Self::newest_mirror`], and also returns the stored files. Logs if some of the manifest are lost.
    pub async fn check_mirror(
        &self,
        id: Uuid,
    ) -> Result<(Option<ColdManifest>, StoredFiles), ColdError> {
        let place = ManifestScope::Mirror(id);
        let stored = self.stored_in(&place.to_string()).await?;
        let newest = self.newest_of(place, &stored.manifests()).await?;
        if let Some(newest) = &newest {
            stored.log_losses(newest);
        }
        Ok((newest, stored))
    }

    /// Like [`Self::newest_mirror`], but lists only the manifests after `known`, as long as that one exists.
    pub async fn newest_mirror_from(
        &self,
        id: Uuid,
        known: Option<Position>,
    ) -> Result<Option<ColdManifest>, ColdError> {
        let place = ManifestScope::Mirror(id);
        if let Some(known) = known {
            let mut listed = vec![(known, 0)];
            listed.extend(self.manifests(place, Some(known)).await?);
            if let Some(newest) = self.newest_of(place, &listed).await? {
                return Ok(Some(newest));
            }
        }
        self.newest_mirror(id).await
    }

    /// Returns whether a mirror has a manifest after `known`, without reading any.
    pub async fn has_newer_mirror(&self, id: Uuid, known: Position) -> Result<bool, ColdError> {
        Ok(!self.positions(ManifestScope::Mirror(id), Some(known)).await?.is_empty())
    }

    /// Uploads files of a mirror under the epoch of its shard's owner. Files in `kept` were uploaded before. `known`
    /// is the position of the newest manifest, which the caller has just looked up.
    pub async fn upload_mirror(
        &self,
        id: Uuid,
        epoch: u64,
        known: Option<Position>,
        files: Vec<LocalFile>,
        kept: BTreeMap<String, ColdFile>,
    ) -> Result<ColdManifest, ColdError> {
        let place = ManifestScope::Mirror(id);
        let mut all = kept;
        let into = Target { place, epoch, before: &ResumeState::default() };
        let (sent, _) = self.upload_files(into, files, &|_| {}).await?;
        all.extend(sent);
        let mut top = known;
        for _ in 0..MAX_ATTEMPTS {
            let at = match top.filter(|top| top.epoch >= epoch) {
                // Safe without a fence: positions under this epoch sort below those of any later owner.
                Some(top) if top.epoch == epoch => top.next(),
                Some(by) => return Err(ColdError::Outdated { place, epoch, by }),
                None => Position { epoch, sequence: 0 },
            };
            let manifest = ColdManifest::uploaded(place, at, Uuid::new_v4(), 0, all.clone());
            if self.create_manifest(&manifest).await? {
                return Ok(manifest);
            }
            top = self.positions(place, Some(at)).await?.pop().or(Some(at));
        }
        let key = format!("{place}/manifests");
        Err(ColdError::unavailable(ColdAction::Write, &key, "other writers were always first"))
    }

    /// Returns whether the newest upload of a mirror has all its files.
    pub async fn has_mirror(&self, id: Uuid) -> Result<bool, ColdError> {
        let (newest, stored) = self.check_mirror(id).await?;
        Ok(newest.is_some_and(|newest| stored.has_all(&newest)))
    }

    /// Only for an import, before a cluster has claimed the store. A cluster leaves deletions to its upkeep.
    pub async fn remove_mirror(&self, id: Uuid) -> Result<(), ColdError> {
        self.collect_folder(&ManifestScope::Mirror(id).to_string()).await
    }
}
