//! Audits a shard or mirror: whether all files of its manifests exist unchanged, and which objects
//! no manifest needs.

use std::collections::BTreeMap;

use aeterna_macros::boxed;
use futures_util::{StreamExt, TryStreamExt};
use serde::Serialize;
use uuid::Uuid;

use super::calls::ranges;
use super::checksums::Hasher;
use super::manifest::{ColdFile, ColdManifest};
use super::{ColdError, ColdStorage, ManifestScope, Position, layout};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    /// Checks that every object exists and has the right size.
    Sizes,
    /// Also reads every object and compares its checksum.
    Contents,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AuditProblem {
    pub key: String,
    pub message: String,
    /// Whether the newest content cannot be restored without the object. Problems with older content are harmless.
    pub is_needed: bool,
}

/// Superseded manifests and unreferenced files. The shard's owner removes them after a grace period.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Garbage {
    pub manifests: u64,
    /// Number of files that no manifest names, including those of a running upload.
    pub files: u64,
    pub bytes: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verification {
    pub manifests: u64,
    pub files: u64,
    pub bytes: u64,
    /// Missing and damaged objects, sorted by key.
    pub problems: Vec<AuditProblem>,
    pub garbage: Garbage,
}

struct ReferencedFile {
    file: ColdFile,
    by: Position,
}

#[boxed]
impl ColdStorage {
    /// Audits every manifest of a shard or mirror, and the files that they list. Writes nothing, and may run
    /// concurrently with uploads and garbage collection. `read` receives the number of checksummed bytes. Lost objects
    /// are reported as problems, not as errors.
    pub async fn verify(
        &self,
        place: impl Into<ManifestScope>,
        depth: Depth,
        read: &(dyn Fn(u64) + Sync),
    ) -> Result<Verification, ColdError> {
        let place = place.into();
        let mut verified = Verification::default();
        let positions = self.positions(place, None).await?;
        let mut lost = Vec::new();
        let (newest, named) =
            self.verify_manifests(place, &positions, &mut verified, &mut lost).await?;
        // List files after reading the manifests, as files are uploaded before their manifest.
        let listed = self.calls.list(&layout::files(place), None).await?;
        let stored: BTreeMap<&str, u64> =
            listed.iter().map(|(key, meta)| (key.as_str(), meta.size)).collect();
        verified.files = named.len() as u64;
        verified.bytes = named.values().map(|named| named.file.bytes).sum();
        let mut sound = Vec::new();
        for named in named.values() {
            match size_mismatch(&named.file, stored.get(named.file.key.as_str()).copied()) {
                Some(error) => lost.push((named.by, error)),
                None => sound.push(named),
            }
        }
        if depth == Depth::Contents {
            lost.extend(self.verify_contents(sound, read).await?);
        }
        for (by, error) in lost {
            verified.problems.extend(self.problem(place, by, error, newest).await?);
        }
        verified.problems.sort();
        verified.problems.dedup();
        let Some(newest) = newest else { return Ok(verified) };
        verified.garbage.manifests = positions.iter().filter(|at| **at < newest).count() as u64;
        for (key, bytes) in stored.into_iter().filter(|(key, _)| !named.contains_key(*key)) {
            // Files of a later epoch are not garbage: their owner may not have written its manifest yet.
            if layout::epoch_of_file(place, key).is_some_and(|epoch| epoch <= newest.epoch) {
                verified.garbage.files += 1;
                verified.garbage.bytes += bytes;
            }
        }
        Ok(verified)
    }

    /// Reads every manifest. Returns the position of the newest content, and the files of all manifests.
    async fn verify_manifests(
        &self,
        place: ManifestScope,
        positions: &[Position],
        verified: &mut Verification,
        lost: &mut Vec<(Position, ColdError)>,
    ) -> Result<(Option<Position>, BTreeMap<String, ReferencedFile>), ColdError> {
        let reading = positions.iter().rev().copied().map(|at| async move {
            let read: Result<ColdManifest, ColdError> = self.read_manifest(place, at).await;
            (at, read)
        });
        let mut read = futures_util::stream::iter(reading).buffered(self.calls.limits.files.max(1));
        let mut newest = None;
        let mut named = BTreeMap::new();
        while let Some((at, manifest)) = read.next().await {
            let manifest = match manifest {
                Ok(manifest) => manifest,
                // Other errors abort the audit. For example, this program cannot verify a manifest in a newer format.
                Err(error) if error.is_lost() => {
                    lost.push((at, error));
                    continue;
                }
                Err(error) => return Err(error),
            };
            verified.manifests += 1;
            if manifest.files.is_some() && newest.is_none() {
                newest = Some(at);
            }
            for file in manifest.files.into_iter().flat_map(BTreeMap::into_values) {
                named.entry(file.key.clone()).or_insert(ReferencedFile { file, by: at });
            }
        }
        Ok((newest, named))
    }

    async fn verify_contents(
        &self,
        named: Vec<&ReferencedFile>,
        read: &(dyn Fn(u64) + Sync),
    ) -> Result<Vec<(Position, ColdError)>, ColdError> {
        let checking = named.into_iter().map(|named| async move {
            let wrong = self.verify_content(&named.file, read).await?;
            Ok::<_, ColdError>(wrong.map(|error| (named.by, error)))
        });
        // The compiler cannot prove a future `Send` that holds a closure over references.
        let checking: Vec<_> = checking.collect();
        let checked: Vec<_> = futures_util::stream::iter(checking)
            .buffer_unordered(self.calls.limits.files.max(1))
            .try_collect()
            .await?;
        Ok(checked.into_iter().flatten().collect())
    }

    pub(super) async fn verify_content(
        &self,
        file: &ColdFile,
        read: &(dyn Fn(u64) + Sync),
    ) -> Result<Option<ColdError>, ColdError> {
        let mut hasher = Hasher::sha256();
        for range in ranges(file.bytes, self.calls.limits.part_bytes) {
            match self.calls.part(&file.key, range).await {
                Ok(part) => {
                    hasher.update(part.bytes());
                    read(part.bytes().len() as u64);
                }
                Err(error) if error.is_lost() => return Ok(Some(error)),
                Err(error) => return Err(error),
            }
        }
        Ok(hasher.check(file, &file.sha256).err())
    }

    /// Converts an error to a problem, or to `None` if the manifest that needed the object was
    /// removed meanwhile.
    async fn problem(
        &self,
        place: ManifestScope,
        by: Position,
        error: ColdError,
        newest: Option<Position>,
    ) -> Result<Option<AuditProblem>, ColdError> {
        let (ColdError::Missing { key } | ColdError::Damaged { key, .. }) = &error else {
            return Err(error);
        };
        if matches!(error, ColdError::Missing { .. })
            && self.calls.size(&layout::manifest(place, by)).await?.is_none()
        {
            return Ok(None);
        }
        let is_needed = newest.is_none_or(|newest| by >= newest);
        Ok(Some(AuditProblem { key: key.clone(), message: error.to_string(), is_needed }))
    }

    pub async fn mirrors(&self) -> Result<Vec<Uuid>, ColdError> {
        self.calls.folders(layout::MIRRORS).await
    }

    /// Lists the repositories that have a folder of archives. In a local store, the folder may be empty.
    pub async fn archived(&self) -> Result<Vec<Uuid>, ColdError> {
        self.calls.folders(layout::ARCHIVES).await
    }

    /// Returns the folders of a repository's mirror and of its archives, each only if it has objects.
    pub async fn git_folders(&self, id: Uuid) -> Result<[Option<String>; 2], ColdError> {
        let mut folders = [None, None];
        for (at, parent) in [layout::MIRRORS, layout::ARCHIVES].into_iter().enumerate() {
            let folder = format!("{parent}/{id}");
            self.pace_upkeep(1).await;
            let is_empty = self.calls.list(&folder, None).await?.is_empty();
            folders[at] = (!is_empty).then_some(folder);
        }
        Ok(folders)
    }

    pub async fn shards(&self) -> Result<Vec<u32>, ColdError> {
        self.calls.folders(layout::SHARDS).await
    }
}

pub(super) fn size_mismatch(file: &ColdFile, stored: Option<u64>) -> Option<ColdError> {
    let key = file.key.clone();
    match stored {
        None => Some(ColdError::Missing { key }),
        Some(bytes) if bytes != file.bytes => {
            let detail = format!("it has {bytes} bytes, not {}", file.bytes);
            Some(ColdError::Damaged { key, detail })
        }
        Some(_) => None,
    }
}
