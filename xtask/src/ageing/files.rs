//! Measures and searches the folders of running nodes, whose files may vanish at any time.

use std::fs::{self, Metadata};
use std::io;
use std::path::{Path, PathBuf};

use anyhow::Result;

fn unless_gone<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

pub(super) fn files_in(folder: &Path) -> Result<Vec<(PathBuf, Metadata)>> {
    let mut files = Vec::new();
    for entry in unless_gone(fs::read_dir(folder))?.into_iter().flatten() {
        let path = entry?.path();
        match unless_gone(path.symlink_metadata())? {
            Some(metadata) if metadata.is_dir() => files.extend(files_in(&path)?),
            Some(metadata) if metadata.is_file() => files.push((path, metadata)),
            _ => {}
        }
    }
    Ok(files)
}

pub(super) fn bytes_in(folder: &Path) -> Result<u64> {
    Ok(files_in(folder)?.iter().map(|(_, metadata)| metadata.len()).sum())
}

/// A password in a commit that has no children.
pub(super) struct Secret {
    pub(super) password: String,
    pub(super) commit: String,
}

impl Secret {
    /// Lists the files that hold the secret. Where the password is compressed, the id of its commit gives it away: in
    /// the index of a pack, the index of commits, the header of a bundle, or the name of a loose object.
    pub(super) fn traces_in(&self, folder: &Path) -> Result<Vec<PathBuf>> {
        let byte = |at| u8::from_str_radix(&self.commit[at..at + 2], 16);
        let id = (0..self.commit.len()).step_by(2).map(byte).collect::<Result<Vec<u8>, _>>()?;
        let mut found = Vec::new();
        for (path, _) in files_in(folder)? {
            let content = unless_gone(fs::read(&path))?.unwrap_or_default();
            let has = |part: &[u8]| content.windows(part.len()).any(|window| window == part);
            if has(self.password.as_bytes())
                || has(&id)
                || path.to_string_lossy().contains(".bundle") && has(self.commit.as_bytes())
                || path.ends_with(&self.commit[2..])
            {
                found.push(path);
            }
        }
        Ok(found)
    }
}
