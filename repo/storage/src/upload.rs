//! Uploads a shard's index incrementally: first the files that cold storage lacks, then a manifest.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use aeterna_index::{MANIFEST_FILE, Shard};
use aeterna_macros::boxed;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt};
use tokio::runtime::{Handle, RuntimeFlavor};

use super::checksums::Checksums;
use super::ledger::Ledger;
use super::losses::StoredFiles;
use super::manifest::{ColdFile, ColdManifest};
use super::multipart::ObjectUpload;
use super::{ColdAction, ColdError, ColdProgress, ColdStorage, ManifestScope, ShardFence, layout};

#[derive(Debug, Default)]
pub(crate) struct ResumeState {
    /// `None` if cold storage was not listed.
    files: Option<StoredFiles>,
    /// Uploaded parts of incomplete files.
    ledger: Ledger,
}

#[derive(Clone, Copy)]
pub(crate) struct Target<'a> {
    pub(crate) place: ManifestScope,
    pub(crate) epoch: u64,
    pub(crate) before: &'a ResumeState,
}

pub struct LocalFile {
    pub name: String,
    pub path: PathBuf,
    pub bytes: u64,
}

impl LocalFile {
    pub(crate) async fn read(&self, range: Range<u64>) -> Result<Bytes, ColdError> {
        let path = self.path.clone();
        blocking(move || read(&path, range)).await
    }
}

#[boxed]
impl ColdStorage {
    /// Uploads the files in `exported` that cold storage lacks or has lost, then a manifest of all files.
    /// Finally checks whether the shard was taken over meanwhile. `generation` is that of the
    /// exported index.
    ///
    /// An interrupted upload continues under the same epoch: files, and parts of large files, are
    /// not sent again.
    ///
    /// # Errors
    /// Fails with [`ColdError::Fenced`] if another writer has taken over the shard. Uploads with
    /// this fence then have no effect any more. After other errors, the upload may be repeated.
    pub async fn upload(
        &self,
        fence: &mut ShardFence,
        exported: &Path,
        generation: u64,
        progress: ColdProgress,
    ) -> Result<ColdManifest, ColdError> {
        let before = self.prepare_upload(fence).await?;
        let (mut files, missing) =
            compare(exported, fence.content.as_ref(), before.files.as_ref())?;
        let total = missing.iter().map(|local| local.bytes).sum();
        let done = AtomicU64::new(0);
        let advance = |bytes| progress(done.fetch_add(bytes, Ordering::Relaxed) + bytes, total);
        let shard = fence.shard;
        let epoch = fence.epoch;
        fence.may_have_sent = true;
        let into = Target { place: shard.into(), epoch, before: &before };
        let (sent, checksums) = self.upload_files(into, missing, &advance).await?;
        files.extend(sent);
        self.abort_other_uploads(&before.ledger, |_| false).await;
        #[cfg(feature = "mistakes")]
        if super::mistakes::former_owners_upload() {
            self.move_fence(fence).await?;
        }
        let at = fence.position.next();
        let manifest = ColdManifest::uploaded(shard.into(), at, fence.writer, generation, files)
            .with_checksums(checksums, fence.content.as_ref());
        self.put_manifest(&manifest, shard, epoch).await?;
        fence.position = at;
        fence.content = Some(manifest.clone());
        fence.may_have_sent = false;
        self.check_fence(fence).await?;
        Ok(manifest)
    }

    /// Adopts this writer's last manifest if the write succeeded but its response was lost. The manifest would
    /// otherwise be mistaken for another writer's.
    async fn adopt_unacknowledged_manifest(&self, fence: &mut ShardFence) -> Result<(), ColdError> {
        match self.read_manifest(fence.shard.into(), fence.position.next()).await {
            Ok(manifest) if manifest.writer == fence.writer => {
                fence.position = manifest.position;
                fence.content = Some(manifest);
                fence.may_have_sent = false;
                Ok(())
            }
            Err(error) if !error.is_lost() => Err(error),
            _ => Ok(()),
        }
    }

    /// Checks the fence, or a former owner could upload much data before it notices the takeover. Returns the files and
    /// parts that cold storage has from earlier uploads, also interrupted ones. One listing serves both purposes.
    async fn prepare_upload(&self, fence: &mut ShardFence) -> Result<ResumeState, ColdError> {
        let place = ManifestScope::Shard(fence.shard);
        let mut before = ResumeState::default();
        let checked = if fence.may_have_sent || fence.unchecked_uploads == 0 {
            let stored = before.files.insert(self.stored_in(&place.to_string()).await?);
            fence.unchecked_uploads = stored.further_pages();
            fence.check(&stored.manifests())
        } else {
            fence.unchecked_uploads -= 1;
            self.check_fence(fence).await
        };
        match checked {
            Err(ColdError::Fenced { .. }) if fence.may_have_sent => {
                self.adopt_unacknowledged_manifest(fence).await?;
                self.check_fence(fence).await?;
            }
            checked => checked?,
        }
        if let (Some(stored), Some(content)) = (&before.files, &fence.content) {
            stored.log_losses(content);
        }
        if let Some(path) = &fence.ledger {
            let folder = layout::files_of(place, fence.epoch);
            before.ledger = Ledger::open(path);
            self.abort_other_uploads(&before.ledger, |key| key.starts_with(&folder)).await;
        }
        Ok(before)
    }

    async fn abort_other_uploads(&self, ledger: &Ledger, wanted: impl Fn(&str) -> bool) {
        for (key, begun) in ledger.take_others(wanted) {
            self.calls.abort_upload(&key, &begun).await;
        }
    }

    pub(crate) async fn upload_files(
        &self,
        into: Target<'_>,
        files: Vec<LocalFile>,
        sent: &(impl Fn(u64) + Sync),
    ) -> Result<(Vec<(String, ColdFile)>, Vec<Checksums>), ColdError> {
        let sending = files.into_iter().map(|local| async move {
            let checksums = checksums_of(&local).await?;
            let sha256 = checksums.sha256.clone();
            let key = layout::file(into.place, into.epoch, &local.name, &sha256);
            let file = ColdFile { key, bytes: local.bytes, sha256 };
            let file = self.put_file(file, &local, into.before, sent).await?;
            Ok::<_, ColdError>(((local.name, file), checksums))
        });
        let limit = self.calls.limits.files.max(1);
        let sending = futures_util::stream::iter(sending).buffer_unordered(limit);
        Ok(sending.try_collect::<Vec<_>>().await?.into_iter().unzip())
    }

    pub(crate) async fn upload_as(
        &self,
        key: String,
        local: &LocalFile,
    ) -> Result<ColdFile, ColdError> {
        let file = ColdFile { key, bytes: local.bytes, sha256: checksums_of(local).await?.sha256 };
        self.put_file(file, local, &ResumeState::default(), &|_| {}).await
    }

    async fn put_file(
        &self,
        file: ColdFile,
        local: &LocalFile,
        before: &ResumeState,
        sent: &impl Fn(u64),
    ) -> Result<ColdFile, ColdError> {
        let bytes = file.bytes;
        if before.files.as_ref().is_some_and(|stored| stored.has(&file)) {
            sent(bytes);
            return Ok(file);
        }
        if bytes <= self.calls.limits.part_bytes {
            let content = local.read(0..bytes).await?;
            if !self.calls.create(&file.key, content.clone()).await? {
                // A key is only used for one content, so the stored object is damaged.
                self.calls.delete(&file.key).await?;
                if !self.calls.create(&file.key, content).await? {
                    return Err(other_content(&file.key));
                }
            }
            sent(bytes);
            return Ok(file);
        }
        match self.calls.size(&file.key).await? {
            Some(stored) if stored == bytes => sent(bytes),
            _ => {
                let object = ObjectUpload { key: &file.key, local, ledger: &before.ledger };
                self.calls.send(object, sent).await?;
                match self.calls.size(&file.key).await? {
                    Some(stored) if stored == bytes => {}
                    Some(_) => return Err(other_content(&file.key)),
                    None => {
                        let reason = "what was sent is not there";
                        return Err(ColdError::unavailable(ColdAction::Write, &file.key, reason));
                    }
                }
            }
        }
        Ok(file)
    }
}

async fn checksums_of(local: &LocalFile) -> Result<Checksums, ColdError> {
    let path = local.path.clone();
    let bytes = local.bytes;
    blocking(move || Checksums::of(&path, bytes)).await
}

pub(crate) fn other_content(key: &str) -> ColdError {
    ColdError::damaged(key, "it holds other bytes than were sent")
}

/// Splits an index's files into those already in cold storage and those to upload. A file name always has the same
/// content, except for the manifests.
fn compare(
    exported: &Path,
    before: Option<&ColdManifest>,
    listed: Option<&StoredFiles>,
) -> Result<(BTreeMap<String, ColdFile>, Vec<LocalFile>), ColdError> {
    let before = before.and_then(|manifest| manifest.files.as_ref());
    let mut stored = BTreeMap::new();
    let mut missing = Vec::new();
    let mut files = list(exported)?;
    if let Some(at) = files.iter().position(|local| local.name == Shard::COMMITS_FOLDER) {
        let commits = list(&files.remove(at).path)?.into_iter();
        files.extend(
            commits.map(|local| LocalFile { name: layout::commits_path(&local.name), ..local }),
        );
    }
    for local in files {
        let known = before.and_then(|files| files.get(&local.name));
        let known = known.filter(|file| listed.is_none_or(|listed| listed.has(file)));
        match known.filter(|file| file.bytes == local.bytes && !local.path.ends_with(MANIFEST_FILE))
        {
            Some(file) => drop(stored.insert(local.name, file.clone())),
            None => missing.push(local),
        }
    }
    Ok((stored, missing))
}

fn list(folder: &Path) -> Result<Vec<LocalFile>, ColdError> {
    let entries = fs::read_dir(folder).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let mut entries = entries.map_err(ColdError::io("cannot list", folder))?;
    // The order must not depend on the file system.
    entries.sort_by_key(fs::DirEntry::file_name);
    let local = |entry: fs::DirEntry| {
        let path = entry.path();
        let name = entry.file_name().to_string_lossy().into_owned();
        if !layout::is_file_name(&name) {
            let source = std::io::Error::other("its name is none of a shard's file");
            return Err(ColdError::Io { action: "cannot upload", path, source });
        }
        let bytes = entry.metadata().map_err(ColdError::io("cannot read", &path))?.len();
        Ok(LocalFile { name, path, bytes })
    };
    entries.into_iter().map(local).collect()
}

fn read(path: &Path, range: Range<u64>) -> Result<Bytes, ColdError> {
    let file = File::open(path).map_err(ColdError::io("cannot open", path))?;
    let length = usize::try_from(range.end - range.start).unwrap_or(usize::MAX);
    let mut buffer = vec![0; length];
    file.read_exact_at(&mut buffer, range.start).map_err(ColdError::io("cannot read", path))?;
    Ok(buffer.into())
}

/// Runs short blocking work on another thread. On a single-threaded runtime, such as the simulation's, the work runs
/// inline, so that results do not depend on thread timing.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ColdError> + Send + 'static,
) -> Result<T, ColdError> {
    if Handle::current().runtime_flavor() == RuntimeFlavor::CurrentThread {
        return work();
    }
    let done = tokio::task::spawn_blocking(work).await;
    done.unwrap_or_else(|error| {
        let source = std::io::Error::other(error.to_string());
        Err(ColdError::Io { action: "cannot work on", path: PathBuf::from("files"), source })
    })
}
