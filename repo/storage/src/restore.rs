//! Downloads files and verifies their checksums. A file counts as damaged only if fetching it again does not help.

use std::fs::{self, File};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use aeterna_index::Shard;
use aeterna_macros::boxed;
use futures_util::{StreamExt, stream};
use tokio::sync::watch;

use super::calls::ranges;
use super::checksums::Hasher;
use super::manifest::{ColdFile, ColdManifest};
use super::sparse_file::{Lane, MAX_RANGE_BYTES, SparseFile};
use super::upload::blocking;
use super::{ColdError, ColdProgress, ColdStorage};

const CONCURRENT_PARTS: usize = 4;
const READ_BYTES: u64 = 256 << 10;
/// Number of times that an object with a wrong checksum is fetched again.
pub(crate) const MAX_REFETCHES: usize = 2;

#[boxed]
impl ColdStorage {
    /// Writes the files of a manifest to an empty folder, verifies them and syncs them. The folder
    /// must not be used before this returns.
    ///
    /// # Errors
    /// Fails with [`ColdError::Missing`] or [`ColdError::Damaged`] if a file is lost.
    pub async fn restore(
        &self,
        manifest: &ColdManifest,
        into: &Path,
        progress: ColdProgress,
    ) -> Result<(), ColdError> {
        let restore = self.begin_restore(manifest, into, None).await?;
        restore.download(progress).await?;
        restore.check_whole()?;
        let manifest = manifest.clone();
        let into = into.to_owned();
        blocking(move || sync_files(&manifest, &into)).await
    }

    /// Fetches and verifies a file of a mirror or archive, but does not sync it.
    pub async fn restore_mirror_file(
        &self,
        object: &ColdFile,
        path: &Path,
    ) -> Result<(), ColdError> {
        let created = path.to_owned();
        let bytes = object.bytes;
        blocking(move || create_sparse(&created, bytes)).await?;
        let (_running, has_ended) = watch::channel(false);
        let file = SparseFile::new(&self.calls, object.clone(), path.to_owned(), has_ended);
        download(&file, None, Lane::Download, &|| {}).await
    }
}

impl ColdManifest {
    /// Like [`ColdFile::is_at`], by the fastest checksum that this manifest has of the file.
    pub fn has_file_at(&self, file: &ColdFile, path: &Path) -> bool {
        let (hasher, checksum) = Hasher::of(file, self.xxh3_of(file));
        fs::metadata(path).is_ok_and(|found| found.is_file() && found.len() == file.bytes)
            && hash(hasher, path, 0..file.bytes).is_ok_and(|hasher| hasher.finish() == checksum)
    }
}

pub(crate) fn create_sparse(path: &Path, bytes: u64) -> Result<(), ColdError> {
    let created = File::create_new(path).and_then(|file| file.set_len(bytes));
    created.map_err(ColdError::io("cannot create", path))
}

/// Fetches the missing bytes of a file and verifies it. Calls `report` after each part.
pub(crate) async fn download(
    file: &Arc<SparseFile>,
    xxh3: Option<&str>,
    lane: Lane,
    report: &(dyn Fn() + Sync),
) -> Result<(), ColdError> {
    let mut refetches = 0;
    loop {
        let (hasher, checksum) = Hasher::of(&file.object, xxh3);
        let hasher = match fetch_parts(file, hasher, lane, refetches > 0, report).await {
            Ok(hasher) => hasher,
            Err(error) if lane == Lane::Urgent => return Err(error),
            Err(error) => return Err(file.calls.cause(&file.object, error).await),
        };
        match hasher.check(&file.object, checksum) {
            Err(_) if refetches < MAX_REFETCHES => refetches += 1,
            checked => return checked,
        }
        let key = &file.object.key;
        tracing::warn!(key, "a downloaded file has a wrong checksum; fetching it again");
    }
}

/// Fills or mends each part, and hashes the local file. The checksum thus covers the bytes that searches have fetched.
async fn fetch_parts(
    file: &Arc<SparseFile>,
    mut hasher: Hasher,
    lane: Lane,
    mends: bool,
    report: &(dyn Fn() + Sync),
) -> Result<Hasher, ColdError> {
    let longest = if lane == Lane::Urgent { MAX_RANGE_BYTES } else { u64::MAX };
    let parts = file.calls.parts(file.object.bytes, longest);
    let fetching = parts.map(|part| fetch_part(file, part, lane, mends));
    let mut parts = stream::iter(fetching).buffered(CONCURRENT_PARTS);
    while let Some(part) = parts.next().await {
        let part = part?;
        let path = file.path.clone();
        hasher = blocking(move || hash(hasher, &path, part)).await?;
        report();
    }
    Ok(hasher)
}

async fn fetch_part(
    file: &Arc<SparseFile>,
    part: Range<u64>,
    lane: Lane,
    mends: bool,
) -> Result<Range<u64>, ColdError> {
    let admit = || file.calls.priority.admit_always(part.end - part.start);
    let ticket = (lane == Lane::Urgent).then(admit);
    let _slot = match &ticket {
        Some(ticket) => ticket.slot().await,
        None => None,
    };
    if mends {
        file.mend(&part, lane).await?;
    } else {
        file.fill(&part, lane).await?;
    }
    Ok(part)
}

fn hash(mut hasher: Hasher, path: &Path, range: Range<u64>) -> Result<Hasher, ColdError> {
    let failed = |error| ColdError::io("cannot read", path)(error);
    let file = File::open(path).map_err(failed)?;
    let length = range.end - range.start;
    let mut buffer = vec![0; length.min(READ_BYTES) as usize];
    for piece in ranges(length, READ_BYTES) {
        let bytes = &mut buffer[..(piece.end - piece.start) as usize];
        file.read_exact_at(bytes, range.start + piece.start).map_err(failed)?;
        hasher.update(bytes);
    }
    Ok(hasher)
}

/// Syncs the files of a manifest in a folder. Some may have been removed meanwhile.
pub fn sync_files(manifest: &ColdManifest, folder: &Path) -> Result<(), ColdError> {
    for (name, _) in manifest.files() {
        let path = folder.join(name);
        match File::open(&path).and_then(|file| file.sync_all()) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                return Err(ColdError::io("cannot sync", path)(error));
            }
            _ => {}
        }
    }
    let commits = folder.join(Shard::COMMITS_FOLDER);
    if commits.exists() {
        sync_folder(&commits)?;
    }
    sync_folder(folder)
}

pub fn sync_folder(folder: &Path) -> Result<(), ColdError> {
    aeterna_common::files::sync_folder(folder).map_err(ColdError::io("cannot sync", folder))
}

pub fn empty_folder(folder: &Path) -> Result<(), ColdError> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            return Err(ColdError::io("cannot remove", folder)(error));
        }
        _ => {}
    }
    fs::create_dir_all(folder).map_err(ColdError::io("cannot create", folder))
}
