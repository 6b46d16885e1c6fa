//! Takes over a shard, so that later writes of its former owner have no effect.

use std::path::PathBuf;

use aeterna_macros::boxed;
use bytes::Bytes;
use object_store::ObjectMeta;
use uuid::Uuid;

use super::layout::{self, ManifestScope, Position};
use super::{ColdError, ColdManifest, ColdStorage};

/// Maximum number of attempts to write a fence, as another writer may take its position first.
const MAX_ATTEMPTS: u32 = 5;
/// A copy that is further behind than this lists the manifests instead of reading each.
const MANIFESTS_AT_ONCE: usize = 8;

/// The position and the size of a manifest in a listing.
pub(crate) type ListedManifest = (Position, u64);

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
    fn new(shard: u32, position: Position, writer: Uuid) -> Self {
        Self {
            shard,
            epoch: position.epoch,
            writer,
            position,
            content: None,
            may_have_sent: true,
            unchecked_uploads: 0,
            ledger: None,
        }
    }

    /// Returns the position of this writer's last manifest.
    pub fn position(&self) -> Position {
        self.position
    }

    /// Fails if the last manifest of a listing is that of a later writer.
    pub(crate) fn check(&self, listed: &[ListedManifest]) -> Result<(), ColdError> {
        #[cfg(feature = "mistakes")]
        if super::mistakes::former_owners_upload() {
            return Ok(());
        }
        match listed.last().filter(|(last, _)| *last > self.position) {
            Some(&(by, _)) => Err(ColdError::Fenced { shard: self.shard, epoch: self.epoch, by }),
            None => Ok(()),
        }
    }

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

    /// Like [`Self::fence`], but writes nothing if the fence at `own` is still the last manifest. The caller must have
    /// written that fence, found no content behind it, and attempted no upload since.
    pub async fn resume_fence(&self, shard: u32, own: Position) -> Result<ShardFence, ColdError> {
        if self.positions(shard.into(), None).await?.last() == Some(&own) {
            Ok(ShardFence::new(shard, own, Uuid::new_v4()))
        } else {
            self.fence(shard, own.epoch).await
        }
    }

    async fn try_fence(
        &self,
        shard: u32,
        epoch: u64,
        writer: Uuid,
    ) -> Result<ShardFence, ColdError> {
        let mut fence = ShardFence::new(shard, Position { epoch, sequence: 0 }, writer);
        if let Some(top) = self.positions(shard.into(), None).await?.last() {
            if top.epoch > epoch {
                return Err(ColdError::Fenced { shard, epoch, by: *top });
            }
            if top.epoch == epoch {
                fence.position = top.next();
            }
        }
        self.put_manifest(&ColdManifest::fence(shard.into(), fence.position, writer), shard, epoch)
            .await?;
        let listed = self.manifests(shard.into(), None).await?;
        if let Some(&(by, _)) = listed.last().filter(|(last, _)| *last > fence.position) {
            return Err(ColdError::Fenced { shard, epoch, by });
        }
        if let Some(found) = self.newest_of(shard.into(), &listed).await? {
            let adopted = found.adopted(fence.position.next(), writer);
            self.put_manifest(&adopted, shard, epoch).await?;
            fence.position = adopted.position;
            fence.content = Some(adopted);
        }
        Ok(fence)
    }

    pub async fn check_fence(&self, fence: &ShardFence) -> Result<(), ColdError> {
        fence.check(&self.manifests(fence.shard.into(), Some(fence.position)).await?)
    }

    pub async fn newest(&self, shard: u32) -> Result<Option<ColdManifest>, ColdError> {
        Ok(self.newest_above(shard, None).await?.1)
    }

    pub async fn newest_below(
        &self,
        shard: u32,
        below: Position,
    ) -> Result<Option<ColdManifest>, ColdError> {
        let mut listed = self.manifests(shard.into(), None).await?;
        listed.retain(|(at, _)| *at < below);
        self.newest_of(shard.into(), &listed).await
    }

    /// Returns the highest position and the newest content among the manifests after position `above`.
    pub async fn newest_above(
        &self,
        shard: u32,
        above: Option<Position>,
    ) -> Result<(Option<Position>, Option<ColdManifest>), ColdError> {
        let listed = self.manifests(shard.into(), above).await?;
        Ok((listed.last().map(|(at, _)| *at), self.newest_of(shard.into(), &listed).await?))
    }

    /// Reads the manifests that directly follow `after`. Unless there are many, this needs no listing, but misses the
    /// manifests of another owner. Returns the highest position and the newest content found.
    pub async fn following(
        &self,
        shard: u32,
        after: Position,
    ) -> Result<(Option<Position>, Option<ColdManifest>), ColdError> {
        let mut at = after.next();
        let mut last = None;
        let mut content = None;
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
        listed: &[ListedManifest],
    ) -> Result<Option<ColdManifest>, ColdError> {
        for (at, bytes) in listed.iter().rev() {
            // Each takeover adds a fence. Their size spares reading them, as a manifest that names a file is longer.
            if ColdManifest::fence(place, *at, Uuid::nil()).encode()?.len() as u64 == *bytes {
                continue;
            }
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
        shard: u32,
        epoch: u64,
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
        Ok(self.manifests(place, above).await?.into_iter().map(|(at, _)| at).collect())
    }

    pub(crate) async fn manifests(
        &self,
        place: ManifestScope,
        above: Option<Position>,
    ) -> Result<Vec<ListedManifest>, ColdError> {
        let after = above.map(|at| layout::manifest(place, at));
        let listed = self.calls.list(&layout::manifests(place), after.as_deref()).await?;
        let manifests = listed.iter().filter_map(|(key, meta)| listed_manifest(key, meta));
        // Some stores include the key after which the listing should start.
        Ok(manifests.filter(|(at, _)| Some(*at) > above).collect())
    }
}

/// Returns `None` for other objects than manifests.
pub(crate) fn listed_manifest(key: &str, meta: &ObjectMeta) -> Option<ListedManifest> {
    Some((layout::position(key.rsplit_once("/manifests/")?.1)?, meta.size))
}
