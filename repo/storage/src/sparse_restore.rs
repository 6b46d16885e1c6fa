//! A restore whose shard can be searched from its start.
//!
//! The small files are fetched first, and the large ones are created sparse. Searches fill in the ranges that they need,
//! and the download fetches the rest. Which bytes are present is known only in memory, so the folder is worthless after
//! a crash.

use std::collections::HashMap;
use std::fmt;
use std::fs::{self, File};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aeterna_index::{RemoteFile, RemoteFiles};
use aeterna_repo_boxed::boxed;
use futures_util::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use tokio::sync::watch;

use super::calls::{Calls, ranges};
use super::checksums::Hasher;
use super::priority::ShortParts;
use super::restore::{CONCURRENT_PARTS, empty_folder};
use super::sparse_file::{MAX_RANGE_BYTES, SparseFile};
use super::upload::blocking;
use super::{ColdError, ColdManifest, ColdProgress, ColdStorage};

/// Extensions of the files that the index reads page by page. It reads all others whole.
const PAGED_EXTENSIONS: [&str; 2] = ["segment", "symbols"];
/// Files up to this size are fetched whole at once.
const SMALL_FILE_BYTES: u64 = 64 << 10;
const SMALL_FILES_AT_ONCE: usize = 64;
/// Bytes at the end of each sparse file that are requested at once, since opening the shard reads each footer.
const FOOTER_BYTES: u64 = 64 << 10;
const READ_BYTES: u64 = 256 << 10;

/// Ends when it is dropped.
pub struct SparseRestore {
    manifest: ColdManifest,
    calls: Arc<Calls>,
    files: Arc<Files>,
    /// The files whose download has ended, and whether each is lost.
    settled: Mutex<HashMap<PathBuf, bool>>,
    has_ended: watch::Sender<bool>,
    _short_parts: ShortParts,
}

/// The files that began sparse.
struct Files(HashMap<PathBuf, Arc<SparseFile>>);

impl RemoteFiles for Files {
    fn file(&self, path: &Path) -> Option<Arc<dyn RemoteFile>> {
        Some(Arc::<SparseFile>::clone(self.0.get(path)?))
    }
}

#[boxed]
impl ColdStorage {
    /// Empties a folder, fetches the small files of a manifest into it ahead of all downloads, and creates the others
    /// sparse. No earlier restore into this folder may be running.
    ///
    /// # Errors
    /// Fails with [`ColdError::Missing`] or [`ColdError::Damaged`] if a small file is lost.
    #[doc(hidden)]
    pub async fn begin_restore(
        &self,
        manifest: &ColdManifest,
        into: &Path,
    ) -> Result<SparseRestore, ColdError> {
        let (content, folder) = (manifest.clone(), into.to_owned());
        blocking(move || create_files(&content, &folder)).await?;
        let has_ended = watch::Sender::new(false);
        let (mut small, mut sparse) = (Vec::new(), HashMap::new());
        for (name, object) in manifest.files() {
            let place = (object.clone(), into.join(name));
            let file = SparseFile::new(&self.calls, place, has_ended.subscribe());
            let is_paged =
                PAGED_EXTENSIONS.iter().any(|it| file.path.extension() == Some(it.as_ref()));
            if is_paged && object.bytes > SMALL_FILE_BYTES {
                let footer = object.bytes.saturating_sub(FOOTER_BYTES)..object.bytes;
                file.request(std::slice::from_ref(&footer));
                sparse.insert(file.path.clone(), file);
            } else {
                small.push(file);
            }
        }
        let restore = SparseRestore {
            manifest: manifest.clone(),
            calls: Arc::clone(&self.calls),
            files: Arc::new(Files(sparse)),
            settled: Mutex::default(),
            has_ended,
            _short_parts: self.calls.priority.shorten_parts(),
        };
        let fetching: Vec<_> = small.into_iter().map(|file| restore.fetch_small(file)).collect();
        stream::iter(fetching).buffer_unordered(SMALL_FILES_AT_ONCE).try_collect::<()>().await?;
        Ok(restore)
    }
}

#[boxed]
impl SparseRestore {
    pub fn manifest(&self) -> &ColdManifest {
        &self.manifest
    }

    /// Returns the source of the missing bytes, for the index.
    pub fn files(&self) -> Arc<dyn RemoteFiles> {
        Arc::<Files>::clone(&self.files)
    }

    pub fn missing_bytes(&self) -> u64 {
        self.files.0.values().map(|file| file.object.bytes - file.present_bytes()).sum()
    }

    /// Cancels the fetches of searches, and fails those that need a missing byte. Afterwards the folder may be reused.
    pub fn end(&self) {
        self.has_ended.send_replace(true);
    }

    /// Fetches the missing bytes and verifies each file. Removes the files that are lost, and returns their keys. The
    /// caller must sync the others. After an error or a cancellation, another call continues the download.
    pub async fn download(&self, progress: ColdProgress) -> Result<Vec<String>, ColdError> {
        let mut files: Vec<Arc<SparseFile>> = self.files.0.values().cloned().collect();
        files.sort_by(|a, b| a.path.cmp(&b.path));
        let total = self.manifest.bytes();
        let report = || progress(total.saturating_sub(self.missing_bytes()), total);
        let mut fetching = Vec::new();
        for file in &files {
            if !self.settled.lock().contains_key(&file.path) {
                fetching.push(self.settle(Arc::clone(file), &report));
            }
        }
        let at_once = self.calls.limits.files.max(1);
        stream::iter(fetching).buffer_unordered(at_once).try_collect::<()>().await?;
        report();
        let settled = self.settled.lock();
        let lost = files.iter().filter(|file| settled.get(&file.path) == Some(&true));
        Ok(lost.map(|file| file.object.key.clone()).collect())
    }

    async fn settle(
        &self,
        file: Arc<SparseFile>,
        report: &(dyn Fn() + Sync),
    ) -> Result<(), ColdError> {
        let is_lost = match self.download_file(&file, report).await {
            Ok(()) => false,
            Err(error) if error.is_lost() => {
                tracing::error!(%error, "a file of a shard is lost");
                file.set_lost(&error);
                fs::remove_file(&file.path).map_err(ColdError::io("cannot remove", &file.path))?;
                true
            }
            Err(error) => return Err(error),
        };
        self.settled.lock().insert(file.path.clone(), is_lost);
        Ok(())
    }

    async fn download_file(
        &self,
        file: &Arc<SparseFile>,
        report: &(dyn Fn() + Sync),
    ) -> Result<(), ColdError> {
        let (mut hasher, checksum) = Hasher::of(&file.object, self.manifest.xxh3_of(&file.object));
        let filling = self.calls.parts(file.object.bytes).map(|range| self.fill(file, range));
        let mut parts = stream::iter(filling).buffered(CONCURRENT_PARTS);
        while let Some(filled) = parts.next().await {
            let range = match filled {
                Ok(range) => range,
                Err(error) => {
                    drop(parts);
                    return Err(self.calls.cause(&file.object, error).await);
                }
            };
            hasher = hash(hasher, file.path.clone(), range).await?;
            report();
        }
        hasher.check(&file.object, checksum)
    }

    /// Fetches a part from its first missing byte to its last. Returns the part.
    async fn fill(
        &self,
        file: &Arc<SparseFile>,
        part: Range<u64>,
    ) -> Result<Range<u64>, ColdError> {
        let gaps = file.gaps(&part);
        let Some((first, last)) = gaps.first().zip(gaps.last()) else { return Ok(part) };
        let (range, file) = (first.start..last.end, Arc::clone(file));
        let fetched = self.calls.part(&file.object.key, range.clone()).await?;
        blocking(move || file.write(&range, fetched.bytes())).await?;
        Ok(part)
    }

    async fn fetch_small(&self, file: Arc<SparseFile>) -> Result<(), ColdError> {
        let file = &file;
        let fetching = ranges(file.object.bytes, MAX_RANGE_BYTES).map(|range| async move {
            let ticket = self.calls.priority.admit_always(range.end - range.start);
            let _slot = ticket.slot().await;
            let fetched = self.calls.urgent_part(&file.object, range.clone()).await?;
            let file = Arc::clone(file);
            blocking(move || file.write(&range, fetched.bytes())).await
        });
        stream::iter(fetching).buffer_unordered(CONCURRENT_PARTS).try_collect::<()>().await?;
        let (hasher, checksum) = Hasher::of(&file.object, self.manifest.xxh3_of(&file.object));
        hash(hasher, file.path.clone(), 0..file.object.bytes).await?.check(&file.object, checksum)
    }
}

impl Drop for SparseRestore {
    fn drop(&mut self) {
        self.end();
    }
}

impl fmt::Debug for SparseRestore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "restore of {}, {}", self.manifest.place, self.manifest.position)
    }
}

fn create_files(manifest: &ColdManifest, into: &Path) -> Result<(), ColdError> {
    empty_folder(into)?;
    for (name, object) in manifest.files() {
        let path = into.join(name);
        if let Some(folder) = path.parent().filter(|folder| *folder != into) {
            fs::create_dir_all(folder).map_err(ColdError::io("cannot create", folder))?;
        }
        let created = File::create_new(&path).and_then(|file| file.set_len(object.bytes));
        created.map_err(ColdError::io("cannot create", path))?;
    }
    Ok(())
}

/// Adds a range of the local file to a checksum, which thus covers the bytes that searches have fetched too.
async fn hash(mut hasher: Hasher, path: PathBuf, range: Range<u64>) -> Result<Hasher, ColdError> {
    blocking(move || {
        let failed = |error| ColdError::io("cannot read", &path)(error);
        let (file, length) = (File::open(&path).map_err(failed)?, range.end - range.start);
        let mut buffer = vec![0; length.min(READ_BYTES) as usize];
        for piece in ranges(length, READ_BYTES) {
            let bytes = &mut buffer[..(piece.end - piece.start) as usize];
            file.read_exact_at(bytes, range.start + piece.start).map_err(failed)?;
            hasher.update(bytes);
        }
        Ok(hasher)
    })
    .await
}
