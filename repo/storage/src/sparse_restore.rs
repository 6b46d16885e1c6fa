//! The download of a manifest's files, during which their shard can be searched.
//!
//! All files are created sparse. Searches fill in the ranges that they need, and the download fetches the rest. Which
//! bytes are present is known only in memory, so the folder is worthless after a crash.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::{fs, io};

use aeterna_index::{RemoteFile, RemoteFiles};
use aeterna_macros::boxed;
use futures_util::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use tokio::sync::watch;

use super::calls::Calls;
use super::priority::ShortParts;
use super::restore::{create_sparse, download};
use super::sparse_file::{Lane, SparseFile};
use super::upload::blocking;
use super::{ColdError, ColdManifest, ColdProgress, ColdStorage};

/// Extensions of the files that the index reads page by page. It reads all others whole.
const PAGED_EXTENSIONS: [&str; 2] = ["segment", "symbols"];
/// Files up to this size are fetched whole at once.
const SMALL_FILE_BYTES: u64 = 64 << 10;
const SMALL_FILES_AT_ONCE: usize = 64;
/// Bytes at the end of each sparse file that are requested at once, since opening the shard reads each footer.
const FOOTER_BYTES: u64 = 64 << 10;

/// Ends when it is dropped.
#[derive(derive_more::Debug)]
#[debug("restore of {}, {}", manifest.place, manifest.position)]
pub struct SparseRestore {
    manifest: ColdManifest,
    calls: Arc<Calls>,
    files: Vec<Arc<SparseFile>>,
    /// The files whose download has ended, with the error of those that are lost.
    settled: Mutex<BTreeMap<PathBuf, Option<ColdError>>>,
    has_ended: watch::Sender<bool>,
    short_parts: OnceLock<ShortParts>,
}

struct PagedFiles(BTreeMap<PathBuf, Arc<SparseFile>>);

impl RemoteFiles for PagedFiles {
    fn file(&self, path: &Path) -> Option<Arc<dyn RemoteFile>> {
        Some(Arc::<SparseFile>::clone(self.0.get(path)?))
    }
}

#[boxed]
impl ColdStorage {
    /// Creates the files of a manifest in a folder, without content. The folder must be empty or that of an `earlier`
    /// restore. That restore ends, and the files that it has in common with the manifest keep their bytes.
    pub async fn begin_restore(
        &self,
        manifest: &ColdManifest,
        into: &Path,
        earlier: Option<Arc<SparseRestore>>,
    ) -> Result<SparseRestore, ColdError> {
        let has_ended = watch::Sender::new(false);
        let mut files = Vec::new();
        for (name, object) in manifest.files() {
            let path = into.join(name);
            files.push(SparseFile::new(&self.calls, object.clone(), path, has_ended.subscribe()));
        }
        let folder = into.to_owned();
        let files = blocking(move || {
            create_files(&files, &folder, earlier.as_deref())?;
            Ok(files)
        })
        .await?;
        Ok(SparseRestore {
            manifest: manifest.clone(),
            calls: Arc::clone(&self.calls),
            files,
            settled: Mutex::default(),
            has_ended,
            short_parts: OnceLock::new(),
        })
    }
}

#[boxed]
impl SparseRestore {
    pub fn manifest(&self) -> &ColdManifest {
        &self.manifest
    }

    /// Fetches what opening the shard needs, ahead of all downloads. Lost files are removed.
    pub async fn prepare_for_searches(&self) -> Result<(), ColdError> {
        self.short_parts.get_or_init(|| self.calls.priority.shorten_parts());
        let mut small = Vec::new();
        for file in &self.files {
            if is_paged(file) {
                file.request(std::slice::from_ref(&footer(file)));
            } else {
                small.push(Arc::clone(file));
            }
        }
        self.settle_all(&small, Lane::Urgent, SMALL_FILES_AT_ONCE, &|| {}).await
    }

    /// Returns the source of the bytes that are missing after [`Self::prepare_for_searches`], for the index.
    pub fn files(&self) -> Arc<dyn RemoteFiles> {
        let paged = self.files.iter().filter(|file| is_paged(file));
        Arc::new(PagedFiles(paged.map(|file| (file.path.clone(), Arc::clone(file))).collect()))
    }

    /// Starts to fetch the footers again, in case damage in transit has kept the shard from opening.
    pub fn refetch_footers(&self) {
        for file in self.files.iter().filter(|file| is_paged(file)) {
            file.fetch_again(footer(file));
        }
    }

    pub fn missing_bytes(&self) -> u64 {
        self.files.iter().map(|file| file.object.bytes - file.present_bytes()).sum()
    }

    /// Returns the keys of the files that have been found lost.
    pub fn lost(&self) -> Vec<String> {
        let lost = self.files.iter().filter(|file| self.is_lost(file));
        lost.map(|file| file.object.key.clone()).collect()
    }

    /// Fails with the error of the first file that has been found lost.
    pub fn check_whole(&self) -> Result<(), ColdError> {
        let Some(file) = self.files.iter().find(|file| self.is_lost(file)) else { return Ok(()) };
        let key = file.object.key.clone();
        Err(match self.settled.lock().get(&file.path) {
            Some(Some(ColdError::Damaged { detail, .. })) => {
                ColdError::Damaged { key, detail: detail.clone() }
            }
            _ => ColdError::Missing { key },
        })
    }

    fn is_lost(&self, file: &SparseFile) -> bool {
        self.settled.lock().get(&file.path).is_some_and(Option::is_some)
    }

    /// Cancels the fetches of searches, and fails those that need a missing byte. Afterwards the folder may be reused.
    pub fn end(&self) {
        self.has_ended.send_replace(true);
    }

    /// Fetches the missing bytes, verifies each file, and removes the [lost](Self::lost) ones. The caller must sync the
    /// others. After an error or a cancellation, another call continues the download.
    pub async fn download(&self, progress: ColdProgress) -> Result<(), ColdError> {
        let total = self.manifest.bytes();
        let report = || progress(total.saturating_sub(self.missing_bytes()), total);
        report();
        let at_once = self.calls.limits.files.max(1);
        self.settle_all(&self.files, Lane::Download, at_once, &report).await
    }

    async fn settle_all(
        &self,
        files: &[Arc<SparseFile>],
        lane: Lane,
        at_once: usize,
        report: &(dyn Fn() + Sync),
    ) -> Result<(), ColdError> {
        let mut fetching = Vec::new();
        for file in files {
            if !self.settled.lock().contains_key(&file.path) {
                fetching.push(self.settle(Arc::clone(file), lane, report));
            }
        }
        stream::iter(fetching).buffer_unordered(at_once).try_collect::<()>().await
    }

    async fn settle(
        &self,
        file: Arc<SparseFile>,
        lane: Lane,
        report: &(dyn Fn() + Sync),
    ) -> Result<(), ColdError> {
        let loss = match download(&file, self.manifest.xxh3_of(&file.object), lane, report).await {
            Ok(()) => None,
            Err(error) if error.is_lost() => {
                tracing::error!(%error, "a file of a shard is lost");
                file.set_lost(&error);
                fs::remove_file(&file.path).map_err(ColdError::io("cannot remove", &file.path))?;
                Some(error)
            }
            Err(error) => return Err(error),
        };
        self.settled.lock().insert(file.path.clone(), loss);
        Ok(())
    }
}

impl Drop for SparseRestore {
    fn drop(&mut self) {
        self.end();
    }
}

fn is_paged(file: &SparseFile) -> bool {
    file.object.bytes > SMALL_FILE_BYTES
        && PAGED_EXTENSIONS.iter().any(|it| file.path.extension() == Some(it.as_ref()))
}

fn footer(file: &SparseFile) -> Range<u64> {
    file.object.bytes.saturating_sub(FOOTER_BYTES)..file.object.bytes
}

fn create_files(
    files: &[Arc<SparseFile>],
    into: &Path,
    earlier: Option<&SparseRestore>,
) -> Result<(), ColdError> {
    let mut kept = BTreeSet::new();
    if let Some(earlier) = earlier {
        earlier.end();
        let usable = earlier.files.iter().filter(|old| !earlier.is_lost(old));
        let usable: BTreeMap<_, _> =
            usable.map(|old| ((&old.path, &old.object.sha256), old)).collect();
        for file in files {
            if let Some(old) = usable.get(&(&file.path, &file.object.sha256)) {
                file.adopt(old);
                kept.insert(file.path.clone());
            }
        }
        remove_others(into, &kept).map_err(ColdError::io("cannot clean", into))?;
    }
    for file in files.iter().filter(|file| !kept.contains(&file.path)) {
        if let Some(folder) = file.path.parent().filter(|folder| *folder != into) {
            fs::create_dir_all(folder).map_err(ColdError::io("cannot create", folder))?;
        }
        create_sparse(&file.path, file.object.bytes)?;
    }
    Ok(())
}

fn remove_others(folder: &Path, kept: &BTreeSet<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            remove_others(&entry.path(), kept)?;
        } else if !kept.contains(&entry.path()) {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}
