//! Takes over a shard, so that later writes of its former owner have no effect.

use std::path::PathBuf;

use aeterna_repo_boxed::boxed;
use bytes::Bytes;
use uuid::Uuid;

use super::layout::{self, ManifestScope, Position};
use super::{ColdError, ColdManifest, ColdStorage};

/// Maximum number of attempts to write a fence, as another writer may take its position first.
const MAX_ATTEMPTS: u32 = 5;
/// A copy that is further behind than this lists the manifests instead of reading each.
const MANIFESTS_AT_ONCE: usize = 8;

/// Permission to write a shard, until another writer takes it over.
#[derive(Clone, Debug)]
pub struct ShardFence {
    pub shard: u32,
    pub epoch: u64,
    pub(crate) writer: Uuid,
    pub(crate) position: Position,
    /// Content of the shard in cold storage; `None` if nothing was uploaded yet.
    pub content: Option<ColdManifest>,
    /// Whether an interrupted upload may have left files that no manifest names.
    pub(crate) may_have_sent: bool,
    /// Uploads that are left until the next listing of the stored files.
    pub(crate) unchecked_uploads: usize,
    /// File that records the uploaded parts of large files.
    pub(crate) ledger: Option<PathBuf>,
}

impl ShardFence {
    /// Records the uploaded parts of large files in `file`, so that an interrupted upload resumes, even after a
    /// restart.
    pub fn keep_parts_in(&mut self, file: PathBuf) {
        self.ledger = Some(file);
    }
}

#[boxed]
impl ColdStorage {
    /// Takes over a shard and its content under an epoch. From then on, manifests from earlier owners, or from other
    /// processes under the same epoch, are ignored.
    ///
    /// The existing content is looked up after the fence is written. So a former owner's manifest is either found by
    /// this lookup, or the former owner finds the fence.
    ///
    /// # Errors
    /// Fails with [`ColdError::Fenced`] if there is a manifest of a later epoch.
    pub async fn fence(&self, shard: u32, epoch: u64) -> Result<ShardFence, ColdError> {
        let writer = Uuid::new_v4();
        let mut fenced = None;
        for _ in 0..MAX_ATTEMPTS {
            match self.try_fence(shard, epoch, writer).await {
                Err(error @ ColdError::Fenced { by, .. }) if by.epoch <= epoch => {
                    fenced = Some(error);
                }
                other => return other,
            }
        }
        let by = Position { epoch, sequence: 0 };
        Err(fenced.unwrap_or(ColdError::Fenced { shard, epoch, by }))
    }

    async fn try_fence(
        &self,
        shard: u32,
        epoch: u64,
        writer: Uuid,
    ) -> Result<ShardFence, ColdError> {
        let mut fence = ShardFence {
            shard,
            epoch,
            writer,
            position: Position { epoch, sequence: 0 },
            content: None,
            may_have_sent: true,
            unchecked_uploads: 0,
            ledger: None,
        };
        if let Some(top) = self.positions(shard.into(), None).await?.last() {
            if top.epoch > epoch {
                return Err(ColdError::Fenced { shard, epoch, by: *top });
            }
            if top.epoch == epoch {
                fence.position = top.next();
            }
        }
        self.put_manifest(
            &ColdManifest::fence(shard.into(), fence.position, writer),
            (shard, epoch),
        )
        .await?;
        let positions = self.positions(shard.into(), None).await?;
        if let Some(by) = positions.last().filter(|last| **last > fence.position) {
            return Err(ColdError::Fenced { shard, epoch, by: *by });
        }
        if let Some(found) = self.newest_of(shard.into(), &positions).await? {
            let adopted = found.adopted(fence.position.next(), writer);
            self.put_manifest(&adopted, (shard, epoch)).await?;
            fence.position = adopted.position;
            fence.content = Some(adopted);
        }
        Ok(fence)
    }

    pub async fn check_fence(&self, fence: &ShardFence) -> Result<(), ColdError> {
        #[cfg(feature = "mistakes")]
        if super::mistakes::former_owners_upload() {
            return Ok(());
        }
        let later = self.positions(fence.shard.into(), Some(fence.position)).await?;
        match later.last() {
            Some(by) => Err(ColdError::Fenced { shard: fence.shard, epoch: fence.epoch, by: *by }),
            None => Ok(()),
        }
    }

    pub async fn newest(&self, shard: u32) -> Result<Option<ColdManifest>, ColdError> {
        let positions = self.positions(shard.into(), None).await?;
        self.newest_of(shard.into(), &positions).await
    }

    pub async fn newest_below(
        &self,
        shard: u32,
        below: Position,
    ) -> Result<Option<ColdManifest>, ColdError> {
        let mut positions = self.positions(shard.into(), None).await?;
        positions.retain(|at| *at < below);
        self.newest_of(shard.into(), &positions).await
    }

    /// Returns the highest position and the newest content among the manifests after position `above`.
    pub async fn newest_above(
        &self,
        shard: u32,
        above: Option<Position>,
    ) -> Result<(Option<Position>, Option<ColdManifest>), ColdError> {
        let positions = self.positions(shard.into(), above).await?;
        Ok((positions.last().copied(), self.newest_of(shard.into(), &positions).await?))
    }

    /// Reads the manifests that directly follow `after`. Unless there are many, this needs no listing, but misses the
    /// manifests of another owner. Returns the highest position and the newest content found.
    pub async fn following(
        &self,
        shard: u32,
        after: Position,
    ) -> Result<(Option<Position>, Option<ColdManifest>), ColdError> {
        let (mut at, mut last, mut content) = (after.next(), None, None);
        for _ in 0..MANIFESTS_AT_ONCE {
            match self.read_manifest(shard.into(), at).await {
                Ok(manifest) if manifest.files.is_some() => content = Some(manifest),
                Ok(_) => {}
                Err(ColdError::Missing { .. }) => return Ok((last, content)),
                Err(error) if error.is_lost() => {
                    tracing::error!(shard, %error, "a manifest is lost; waiting for a newer one");
                }
                Err(error) => return Err(error),
            }
            last = Some(at);
            at = at.next();
        }
        let (newest, newer) = self.newest_above(shard, last).await?;
        Ok((newest.or(last), newer.or(content)))
    }

    /// Skips manifests that are damaged or missing, as older content is better than none.
    pub(crate) async fn newest_of(
        &self,
        place: ManifestScope,
        positions: &[Position],
    ) -> Result<Option<ColdManifest>, ColdError> {
        for at in positions.iter().rev() {
            match self.read_manifest(place, *at).await {
                Ok(manifest) if manifest.files.is_some() => return Ok(Some(manifest)),
                Ok(_) => {}
                Err(error) if error.is_lost() => {
                    tracing::error!(%place, %error, "a manifest is lost; trying an older one");
                }
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    pub(crate) async fn read_manifest(
        &self,
        place: ManifestScope,
        at: Position,
    ) -> Result<ColdManifest, ColdError> {
        let key = layout::manifest(place, at);
        let mut refetches = super::restore::MAX_REFETCHES;
        while let Some(bytes) = self.calls.read(&key, self.calls.limits.manifest_bytes).await? {
            match ColdManifest::decode(place, at, &bytes) {
                // The damage may have happened in transit.
                Err(ColdError::Damaged { .. }) if refetches > 0 => refetches -= 1,
                decoded => return decoded,
            }
        }
        Err(ColdError::Missing { key })
    }

    /// Writes a manifest for the owner of a shard. Fails if its position is taken.
    pub(crate) async fn put_manifest(
        &self,
        manifest: &ColdManifest,
        (shard, epoch): (u32, u64),
    ) -> Result<(), ColdError> {
        if self.create_manifest(manifest).await? {
            Ok(())
        } else {
            Err(ColdError::Fenced { shard, epoch, by: manifest.position })
        }
    }

    pub(crate) async fn create_manifest(&self, manifest: &ColdManifest) -> Result<bool, ColdError> {
        let bytes = Bytes::from(manifest.encode()?);
        self.calls.create(&layout::manifest(manifest.place, manifest.position), bytes).await
    }

    pub(crate) async fn positions(
        &self,
        place: ManifestScope,
        above: Option<Position>,
    ) -> Result<Vec<Position>, ColdError> {
        let after = above.map(|at| layout::manifest(place, at));
        let listed = self.calls.list(&layout::manifests(place), after.as_deref()).await?;
        let names = listed.iter().filter_map(|(key, _)| key.rsplit('/').next());
        let positions = names.filter_map(layout::position);
        // Some stores include the key after which the listing should start.
        Ok(positions.filter(|at| above.is_none_or(|above| *at > above)).collect())
    }
}
