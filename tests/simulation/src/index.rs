//! Simulates a shard's index on a node's disk. The files are real, so that `ColdStorage` can upload and restore them,
//! but they only list the indexed documents.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use aeterna_index::MANIFEST_FILE;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::catalog::Document;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Manifest {
    generation: u64,
    /// Random for each commit, as in a real index. The next owner of a shard may use the same generation for other
    /// contents.
    stamp: u64,
    segments: Vec<String>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Index {
    folder: PathBuf,
    manifest: Manifest,
    documents: BTreeSet<Document>,
}

impl Index {
    /// Opens the index in a folder; a missing one is empty.
    pub(crate) fn open(folder: &Path) -> io::Result<Self> {
        let mut index = Self { folder: folder.to_owned(), ..Self::default() };
        match fs::read(folder.join(MANIFEST_FILE)) {
            Ok(text) => index.manifest = serde_json::from_slice(&text)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(index),
            Err(error) => return Err(error),
        }
        for segment in &index.manifest.segments {
            let documents: Vec<Document> =
                serde_json::from_slice(&fs::read(folder.join(segment))?)?;
            index.documents.extend(documents);
        }
        Ok(index)
    }

    pub(crate) fn is_open(&self) -> bool {
        !self.folder.as_os_str().is_empty()
    }

    /// Returns whether the index is open and its files still exist. There are none before the first commit.
    pub(crate) fn is_on_disk(&self) -> bool {
        self.is_open() && (self.generation() == 0 || self.folder.join(MANIFEST_FILE).exists())
    }

    pub(crate) fn generation(&self) -> u64 {
        self.manifest.generation
    }

    pub(crate) fn documents(&self) -> &BTreeSet<Document> {
        &self.documents
    }

    /// Adds documents in a new segment, and then writes the manifest that names it.
    ///
    /// # Errors
    /// When the index is not open, which only a deliberate bug causes, or a file cannot be written.
    pub(crate) fn commit(&mut self, documents: &[Document]) -> io::Result<()> {
        if self.folder.as_os_str().is_empty() {
            return Err(io::Error::other("the index is not open yet"));
        }
        let mut manifest = self.manifest.clone();
        manifest.generation += 1;
        (manifest.stamp, _) = Uuid::new_v4().as_u64_pair();
        let segment = format!("{:010}.segment", manifest.generation);
        fs::create_dir_all(&self.folder)?;
        fs::write(self.folder.join(&segment), serde_json::to_vec(documents)?)?;
        manifest.segments.push(segment);
        let written = self.folder.join("next");
        fs::write(&written, serde_json::to_vec(&manifest)?)?;
        fs::rename(&written, self.folder.join(MANIFEST_FILE))?;
        self.manifest = manifest;
        self.documents.extend(documents);
        Ok(())
    }

    /// Links the files of the last commit into another folder.
    pub(crate) fn export(&self, into: &Path) -> io::Result<()> {
        empty(into)?;
        // There are no files before the first commit.
        let manifest = (self.manifest.generation > 0).then_some(MANIFEST_FILE);
        let names = self.manifest.segments.iter().map(String::as_str).chain(manifest);
        for name in names {
            fs::hard_link(self.folder.join(name), into.join(name))?;
        }
        Ok(())
    }
}

pub(crate) fn empty(folder: &Path) -> io::Result<()> {
    remove(folder)?;
    fs::create_dir_all(folder)
}

fn remove(folder: &Path) -> io::Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}
