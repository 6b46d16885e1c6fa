//! Downloads the files of a manifest into a folder, and verifies their checksums.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use aeterna_index::Shard;
use aeterna_repo_boxed::boxed;
use futures_util::{StreamExt, TryStreamExt};
use parking_lot::Mutex;

use super::calls::FetchedPart;
use super::checksums::Hasher;
use super::layout::commits_name;
use super::manifest::{ColdFile, ColdManifest};
use super::upload::blocking;
use super::{ColdError, ColdProgress, ColdStorage};

pub(crate) const CONCURRENT_PARTS: usize = 4;

struct HashingWriter {
    file: File,
    hasher: Hasher,
}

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
        self.restore_files(manifest, into, progress, None).await?;
        let (manifest, into) = (manifest.clone(), into.to_owned());
        blocking(move || sync_files(&manifest, &into)).await
    }

    /// Like [`ColdStorage::restore`], but continues without lost files and returns their keys. The
    /// caller must sync the files (`sync_files`).
    #[doc(hidden)]
    pub async fn restore_available(
        &self,
        manifest: &ColdManifest,
        into: &Path,
        progress: ColdProgress,
    ) -> Result<Vec<String>, ColdError> {
        let lost = Mutex::default();
        self.restore_files(manifest, into, progress, Some(&lost)).await?;
        Ok(lost.into_inner())
    }

    async fn restore_files(
        &self,
        manifest: &ColdManifest,
        into: &Path,
        progress: ColdProgress,
        lost: Option<&Mutex<Vec<String>>>,
    ) -> Result<(), ColdError> {
        if manifest.files().any(|(path, _)| commits_name(path).is_some()) {
            let folder = into.join(Shard::COMMITS_FOLDER);
            fs::create_dir_all(&folder).map_err(ColdError::io("cannot create", folder))?;
        }
        let total = manifest.bytes();
        progress(0, total);
        let done = AtomicU64::new(0);
        let advance = |bytes| progress(done.fetch_add(bytes, Ordering::Relaxed) + bytes, total);
        let advance = &advance;
        let files: Vec<(PathBuf, ColdFile)> =
            manifest.files().map(|(name, file)| (into.join(name), file.clone())).collect();
        let fetching = files.into_iter().map(|(path, file)| async move {
            let restored =
                self.restore_file((&file, manifest.xxh3_of(&file)), &path, advance).await;
            match (restored, lost) {
                (Err(error), Some(lost)) if error.is_lost() => {
                    tracing::error!(%error, "a file of a shard is lost");
                    let removed = fs::remove_file(&path);
                    removed.map_err(ColdError::io("cannot remove", path))?;
                    lost.lock().push(file.key.clone());
                    Ok(())
                }
                (result, _) => result,
            }
        });
        futures_util::stream::iter(fetching)
            .buffer_unordered(self.calls.limits.files.max(1))
            .try_collect::<()>()
            .await
    }

    /// Fetches and verifies a file, but does not sync it.
    pub(crate) async fn restore_file(
        &self,
        (file, xxh3): (&ColdFile, Option<&str>),
        path: &Path,
        report: &impl Fn(u64),
    ) -> Result<(), ColdError> {
        let damaged = |detail: String| ColdError::Damaged { key: file.key.clone(), detail };
        let (hasher, checksum) = Hasher::of(file, xxh3);
        let created = path.to_owned();
        let mut writing = blocking(move || {
            let file =
                File::create_new(&created).map_err(ColdError::io("cannot create", created))?;
            Ok(HashingWriter { file, hasher })
        })
        .await?;
        let fetching = self.calls.parts(file.bytes).map(|range| async move {
            let wanted = range.end - range.start;
            let part = self.calls.part(&file.key, range).await;
            part.map(|part| (part, wanted))
        });
        let mut parts = futures_util::stream::iter(fetching).buffered(CONCURRENT_PARTS);
        while let Some(fetched) = parts.next().await {
            let (part, wanted) = match fetched {
                Ok(fetched) => fetched,
                Err(error) => {
                    drop(parts);
                    return Err(self.calls.cause(file, error).await);
                }
            };
            if part.bytes().len() as u64 != wanted {
                return Err(damaged(format!("it has fewer than its {} bytes", file.bytes)));
            }
            writing = write(writing, part, path).await?;
            report(wanted);
        }
        drop(parts);
        writing.hasher.check(file, checksum)
    }
}

async fn write(
    mut writing: HashingWriter,
    part: FetchedPart,
    path: &Path,
) -> Result<HashingWriter, ColdError> {
    let path = path.to_owned();
    blocking(move || {
        writing.hasher.update(part.bytes());
        writing.file.write_all(part.bytes()).map_err(ColdError::io("cannot write", path))?;
        Ok(writing)
    })
    .await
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
    aeterna_files::sync_folder(folder).map_err(ColdError::io("cannot sync", folder))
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
