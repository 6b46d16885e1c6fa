//! Translates an update into new live sets and a list of files that no segment has.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use aeterna_syntax::languages::Language;
use roaring::RoaringBitmap;

use super::live::Live;
use super::snapshot::{Loaded, Snapshot};
use crate::IndexError;
use crate::document::{ContentId, FileEntry, FileKind, OmitReason, RepositoryId, RevisionChange};
use crate::encoding::Encoding;
use crate::segment::View;
use crate::segment::build::{attribute_code, named_encoding};
use crate::segment::tables::Blob;

/// Changes of an update, relative to one snapshot.
#[derive(Default)]
pub(crate) struct Changes {
    /// New live sets by segment number.
    pub(crate) live: BTreeMap<u64, Live>,
    /// Files that no segment has, with the revisions that hold them.
    pub(crate) missing: Vec<(FileEntry, Vec<String>)>,
    pub(crate) removed: u64,
}

/// Properties that distinguish two files of a repository.
type Key = (Vec<u8>, ContentId, u8, Option<Language>, Option<Encoding>);

fn key(entry: &FileEntry) -> Key {
    let attributes = &entry.attributes;
    let code = attribute_code(entry);
    (entry.path.clone(), entry.content, code, attributes.language, attributes.encoding)
}

/// Whether an omitted content may be readable now. For a missing or damaged content, only the source can tell.
pub(super) fn may_be_readable(blob: &Blob, limit: u64) -> bool {
    match OmitReason::from_u8(blob.omitted) {
        Some(OmitReason::Missing | OmitReason::Corrupt) => true,
        Some(OmitReason::TooLarge) => u64::from(blob.length) <= limit,
        Some(
            OmitReason::Binary
            | OmitReason::BinarySource
            | OmitReason::Symlink
            | OmitReason::Submodule
            | OmitReason::LfsPointer
            | OmitReason::NoDefinitions
            | OmitReason::SomeDefinitions,
        )
        | None => false,
    }
}

struct Open<'a> {
    loaded: &'a Loaded,
    view: View<'a>,
    documents: Range<u32>,
    limit: u64,
}

impl Open<'_> {
    /// Returns the document with this file, unless indexing the file again could give a different result.
    fn find_as_read(&self, file: &FileEntry) -> Result<Option<u32>, IndexError> {
        let Some(number) = self.find(file)? else { return Ok(None) };
        let is_same = self.view.is_read_as(number, named_encoding(file))?;
        Ok(is_same.then_some(number))
    }

    /// Returns the document with this file. A deleted document can be restored, unless it may have a content of another
    /// repository.
    fn find(&self, file: &FileEntry) -> Result<Option<u32>, IndexError> {
        let code = attribute_code(file);
        for number in self.view.documents_at(self.documents.clone(), &file.path) {
            let document = self.view.documents.get(number);
            if document.attributes == code
                && self.is_in_language(document.language, file)
                && self.view.content_id(document.blob)? == file.content
                && !may_be_readable(&self.view.blobs.get(document.blob), self.limit)
                && (self.loaded.segment.meta.own_contents || self.loaded.alive.contains(number))
            {
                return Ok(Some(number));
            }
        }
        Ok(None)
    }

    /// Whether a document has the language that the repository sets, if it sets one.
    fn is_in_language(&self, number: u16, file: &FileEntry) -> bool {
        let own = self.loaded.segment.language(number);
        file.attributes.language.is_none_or(|language| own == Some(language))
    }
}

/// Finds the files of one repository in the segments of a snapshot.
pub(super) struct Locator<'a> {
    segments: Vec<Open<'a>>,
}

impl<'a> Locator<'a> {
    pub(super) fn new(
        snapshot: &'a Snapshot,
        repository: RepositoryId,
        limit: u64,
    ) -> Result<Self, IndexError> {
        let mut segments = Vec::new();
        for loaded in &snapshot.segments {
            let view = loaded.segment.view()?;
            let documents = view.documents_in(repository);
            if !documents.is_empty() {
                segments.push(Open { loaded, view, documents, limit });
            }
        }
        Ok(Self { segments })
    }

    /// Returns the numbers of the segment and the document with a file.
    pub(super) fn find(&self, file: &FileEntry) -> Result<Option<(u64, u32)>, IndexError> {
        for open in &self.segments {
            if let Some(document) = open.find_as_read(file)? {
                return Ok(Some((open.loaded.entry.id, document)));
            }
        }
        Ok(None)
    }

    /// Returns the languages of the live documents with a path, in the segments whose numbers are below `end`.
    pub(super) fn languages_at(&self, path: &[u8], end: u64) -> Vec<Option<Language>> {
        let mut all = Vec::new();
        for open in self.segments.iter().filter(|open| open.loaded.entry.id < end) {
            for number in open.view.documents_at(open.documents.clone(), path) {
                if open.loaded.alive.contains(number) {
                    all.push(
                        open.loaded.segment.language(open.view.documents.get(number).language),
                    );
                }
            }
        }
        all
    }
}

impl Changes {
    /// Computes the changes of one repository, starting from the live sets that the changes of other repositories have
    /// left. `limit` is the size limit for contents.
    pub(crate) fn plan(
        live: BTreeMap<u64, Live>,
        snapshot: &Snapshot,
        repository: RepositoryId,
        revisions: &[RevisionChange],
        limit: u64,
    ) -> Result<Self, IndexError> {
        let Locator { segments } = Locator::new(snapshot, repository, limit)?;
        let changes = Self { live, ..Self::default() };
        let mut planner = Planner { repository, segments, missing: HashMap::new(), changes };
        for change in revisions {
            match change {
                RevisionChange::Replace { name, files, .. } => planner.replace(name, files)?,
                RevisionChange::Update { name, removed, added, .. } => {
                    planner.update(name, removed, added)?;
                }
                RevisionChange::Remove { name } => planner.replace(name, &[])?,
            }
        }
        let mut changes = planner.changes;
        changes.missing = planner.missing.into_values().collect();
        Ok(changes)
    }
}

struct Planner<'a> {
    repository: RepositoryId,
    segments: Vec<Open<'a>>,
    missing: HashMap<Key, (FileEntry, Vec<String>)>,
    changes: Changes,
}

impl<'a> Planner<'a> {
    fn current(&self, segment: usize, name: &str) -> RoaringBitmap {
        let loaded = self.segments[segment].loaded;
        let live = self.changes.live.get(&loaded.entry.id).unwrap_or(&loaded.live);
        live.of(self.repository).and_then(|of| of.get(name)).cloned().unwrap_or_default()
    }

    fn set(&mut self, segment: usize, name: &str, documents: RoaringBitmap) {
        let before = self.current(segment, name);
        if before == documents {
            return;
        }
        self.changes.removed += (before - &documents).len();
        let loaded = self.segments[segment].loaded;
        self.changes.live.entry(loaded.entry.id).or_insert_with(|| (*loaded.live).clone()).set(
            self.repository,
            name,
            documents,
        );
    }

    fn replace(&mut self, name: &str, files: &[FileEntry]) -> Result<(), IndexError> {
        let empty = vec![RoaringBitmap::new(); self.segments.len()];
        self.add(name, empty, files, Open::find_as_read)
    }

    fn update(
        &mut self,
        name: &str,
        removed: &[(Vec<u8>, ContentId)],
        added: &[FileEntry],
    ) -> Result<(), IndexError> {
        let mut sets: Vec<RoaringBitmap> =
            (0..self.segments.len()).map(|segment| self.current(segment, name)).collect();
        for (path, content) in removed {
            for (open, set) in self.segments.iter().zip(&mut sets) {
                for number in open.view.documents_at(open.documents.clone(), path) {
                    let blob = open.view.documents.get(number).blob;
                    if open.view.content_id(blob)? == *content {
                        set.remove(number);
                    }
                }
            }
        }
        self.add(name, sets, added, Open::find)
    }

    /// Gives a revision the documents of `sets`, which has a set for each segment, and `files`.
    fn add(
        &mut self,
        name: &str,
        mut sets: Vec<RoaringBitmap>,
        files: &[FileEntry],
        find: impl Fn(&Open<'a>, &FileEntry) -> Result<Option<u32>, IndexError>,
    ) -> Result<(), IndexError> {
        'files: for file in files {
            for (open, set) in self.segments.iter().zip(&mut sets) {
                if let Some(document) = find(open, file)? {
                    set.insert(document);
                    continue 'files;
                }
            }
            let (_, revisions) =
                self.missing.entry(key(file)).or_insert_with(|| (file.clone(), Vec::new()));
            revisions.push(name.to_owned());
        }
        for (segment, set) in sets.into_iter().enumerate() {
            self.set(segment, name, set);
        }
        Ok(())
    }
}

pub(crate) fn omitted_kind(reason: OmitReason) -> FileKind {
    match reason {
        OmitReason::Symlink => FileKind::Symlink,
        OmitReason::Submodule => FileKind::Submodule,
        _ => FileKind::File,
    }
}
