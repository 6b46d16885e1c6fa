//! A part of the name index in tantivy's format, with a document for each blob.
//!
//! Earlier versions read only this form. Its dictionary must be at hand as a whole, so this version reads it only if
//! the part has no [table of names](super::names).

use std::collections::HashMap;
use std::fmt;
use std::io;
use std::ops::{Deref, Range};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use stable_deref_trait::StableDeref;
use tantivy::directory::error::{DeleteError, OpenReadError, OpenWriteError};
use tantivy::directory::{
    FileHandle, OwnedBytes, RamDirectory, WatchCallback, WatchHandle, WritePtr,
};
use tantivy::indexer::SingleSegmentIndexWriter;
use tantivy::postings::TermInfo;
use tantivy::schema::{Field, IndexRecordOption, Schema, TextFieldIndexing, TextOptions};
use tantivy::{
    Directory, DocSet, Index, InvertedIndexReader, SegmentReader, TERMINATED, TantivyDocument,
};

use super::names::{MAX_PREFIX_NAMES, Named, TableWriter};
use super::{GRAM_TABLE, NAME_TABLE, failed};
use crate::IndexError;
use crate::rounds::fetch;
use crate::segment::file::{SectionFile, SectionWriter};

/// Memory limit for one part while it is built.
const PART_MEMORY: usize = 48 << 20;
const FIELD: &str = "name";

/// A part that is being built in memory.
pub(super) struct NameBatch {
    names: SingleSegmentIndexWriter,
    field: Field,
    first: u32,
}

impl NameBatch {
    pub(super) fn new(first: u32) -> Result<Self, IndexError> {
        let mut schema = Schema::builder();
        let indexing = TextFieldIndexing::default()
            .set_tokenizer("raw")
            .set_index_option(IndexRecordOption::Basic)
            .set_fieldnorms(false);
        let field =
            schema.add_text_field(FIELD, TextOptions::default().set_indexing_options(indexing));
        let names = Index::builder()
            .schema(schema.build())
            .single_segment_index_writer(RamDirectory::create(), PART_MEMORY)
            .map_err(failed)?;
        Ok(Self { names, field, first })
    }

    pub(super) fn is_full(&self) -> bool {
        self.names.mem_usage() > PART_MEMORY
    }

    /// Adds the names of the next blob.
    pub(super) fn add(&mut self, names: &[String]) -> Result<(), IndexError> {
        let mut document = TantivyDocument::new();
        for name in names {
            document.add_text(self.field, name);
        }
        self.names.add_document(document).map_err(failed)
    }

    /// Appends the files of the index, a table of its names, and the table of their `grams`.
    pub(super) fn write(
        self,
        grams: Vec<u8>,
        writer: &mut SectionWriter,
        files: &mut Vec<(u32, PathBuf, usize)>,
    ) -> Result<(), IndexError> {
        let index = self.names.finalize().map_err(failed)?;
        let mut append = |name: PathBuf, bytes: Vec<u8>| {
            files.push((self.first, name, bytes.len()));
            writer.append(&bytes)
        };
        let directory = index.directory();
        for name in directory.list_managed_files() {
            // The list can have files that do not exist.
            if directory.exists(&name).map_err(failed)? {
                let bytes = directory.atomic_read(&name).map_err(failed)?;
                append(name, bytes)?;
            }
        }
        append(NAME_TABLE.into(), name_table(&index).map_err(failed)?)?;
        append(GRAM_TABLE.into(), grams)
    }
}

fn name_table(index: &Index) -> tantivy::Result<Vec<u8>> {
    let (mut table, mut blobs) = (TableWriter::default(), Vec::new());
    if let Some(names) = names_of(index)? {
        let mut terms = names.terms().stream()?;
        while terms.advance() {
            blobs.clear();
            add_blobs(&names, terms.value(), &mut blobs)?;
            table.add(terms.key(), &blobs);
        }
    }
    Ok(table.finish())
}

/// Returns the names in the only segment of an index.
fn names_of(index: &Index) -> tantivy::Result<Option<Arc<InvertedIndexReader>>> {
    let field = index.schema().get_field(FIELD)?;
    let segments = index.searchable_segments()?;
    segments.first().map(|segment| SegmentReader::open(segment)?.inverted_index(field)).transpose()
}

fn add_blobs(names: &InvertedIndexReader, term: &TermInfo, blobs: &mut Vec<u32>) -> io::Result<()> {
    let mut postings = names.read_postings_from_terminfo(term, IndexRecordOption::Basic)?;
    let mut blob = postings.doc();
    while blob != TERMINATED {
        blobs.push(blob);
        blob = postings.advance();
    }
    Ok(())
}

/// A part that is opened by its first lookup.
pub(super) struct TantivyNames {
    bundle: Bundle,
    names: OnceLock<Option<Arc<InvertedIndexReader>>>,
}

impl TantivyNames {
    pub(super) fn new(file: Arc<SectionFile>, files: HashMap<PathBuf, Range<usize>>) -> Self {
        Self { bundle: Bundle { file, files: Arc::new(files) }, names: OnceLock::new() }
    }

    pub(super) async fn look_up(
        &self,
        name: &str,
        wants_longer: bool,
    ) -> Result<Named, IndexError> {
        let Bundle { file, files } = &self.bundle;
        let names = match self.names.get() {
            Some(names) => names,
            None => {
                fetch(file, files.values().cloned()).await;
                let opened = self.open()?;
                self.names.get_or_init(|| opened)
            }
        };
        let Some(names) = names else { return Ok(Named::default()) };
        find(names, name.as_bytes(), wants_longer).map_err(|error| file.damaged(error.to_string()))
    }

    fn open(&self) -> Result<Option<Arc<InvertedIndexReader>>, IndexError> {
        let Bundle { file, files } = &self.bundle;
        // A page that cannot be fetched must fail here: in an error of tantivy, it would count as damage.
        for range in files.values() {
            file.bytes(range.clone())?;
        }
        let names = Index::open(self.bundle.clone()).and_then(|index| names_of(&index));
        names.map_err(|error| file.damaged(error.to_string()))
    }
}

fn find(names: &InvertedIndexReader, name: &[u8], wants_longer: bool) -> io::Result<Named> {
    let mut named = Named::default();
    if let Some(term) = names.terms().get(name)? {
        add_blobs(names, &term, &mut named.exact)?;
    }
    if !wants_longer {
        return Ok(named);
    }
    let (mut terms, mut longer) = (names.terms().range().gt(name).into_stream()?, Vec::new());
    while terms.advance() && terms.key().starts_with(name) {
        if longer.len() == MAX_PREFIX_NAMES {
            return Ok(Named { is_common: true, ..named });
        }
        longer.push(terms.value().clone());
    }
    longer.iter().try_for_each(|term| add_blobs(names, term, &mut named.longer))?;
    Ok(named)
}

/// A read-only tantivy directory over the sections of a file.
#[derive(Clone)]
struct Bundle {
    file: Arc<SectionFile>,
    files: Arc<HashMap<PathBuf, Range<usize>>>,
}

impl fmt::Debug for Bundle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Bundle").field(&self.file.path()).finish()
    }
}

/// Bytes of a memory-mapped file, which stays mapped as long as they are used.
struct Mapped {
    file: Arc<SectionFile>,
    range: Range<usize>,
}

impl Deref for Mapped {
    type Target = [u8];
    fn deref(&self) -> &[u8] {
        self.file.mapped(self.range.clone())
    }
}

// SAFETY: the bytes belong to a memory map, which is neither moved nor unmapped while `file` is held.
unsafe impl StableDeref for Mapped {}

impl fmt::Debug for Mapped {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Mapped").field("range", &self.range).finish()
    }
}

impl FileHandle for Mapped {
    fn read_bytes(&self, range: Range<usize>) -> io::Result<OwnedBytes> {
        let range = self.range.start + range.start..self.range.start + range.end;
        // Checks the pages. Tantivy then reads them through the map.
        self.file.bytes(range.clone()).map_err(io::Error::other)?;
        Ok(OwnedBytes::new(Self { file: Arc::clone(&self.file), range }))
    }
}

impl Bundle {
    fn find(&self, path: &Path) -> Result<Mapped, OpenReadError> {
        match self.files.get(path) {
            Some(range) => Ok(Mapped { file: Arc::clone(&self.file), range: range.clone() }),
            None => Err(OpenReadError::FileDoesNotExist(path.to_owned())),
        }
    }
}

fn read_only() -> io::Error {
    io::Error::new(io::ErrorKind::ReadOnlyFilesystem, "a segment's files never change")
}

impl Directory for Bundle {
    fn get_file_handle(&self, path: &Path) -> Result<Arc<dyn FileHandle>, OpenReadError> {
        Ok(Arc::new(self.find(path)?))
    }

    fn delete(&self, path: &Path) -> Result<(), DeleteError> {
        Err(DeleteError::IoError { io_error: Arc::new(read_only()), filepath: path.to_owned() })
    }

    fn exists(&self, path: &Path) -> Result<bool, OpenReadError> {
        Ok(self.files.contains_key(path))
    }

    fn open_write(&self, path: &Path) -> Result<WritePtr, OpenWriteError> {
        Err(OpenWriteError::wrap_io_error(read_only(), path.to_owned()))
    }

    fn atomic_read(&self, path: &Path) -> Result<Vec<u8>, OpenReadError> {
        let mapped = self.find(path)?;
        let bytes = self.file.bytes(mapped.range).map_err(|error| {
            OpenReadError::wrap_io_error(io::Error::other(error), path.to_owned())
        })?;
        Ok(bytes.to_vec())
    }

    fn atomic_write(&self, path: &Path, _: &[u8]) -> io::Result<()> {
        // When tantivy opens an index, it writes a list of the files that it manages. A read-only index needs none.
        if path == Path::new(".managed.json") { Ok(()) } else { Err(read_only()) }
    }

    fn sync_directory(&self) -> io::Result<()> {
        Ok(())
    }

    fn acquire_lock(
        &self,
        _: &tantivy::directory::Lock,
    ) -> Result<tantivy::directory::DirectoryLock, tantivy::directory::error::LockError> {
        // Locks only keep tantivy's writers apart, and there are none.
        Ok(tantivy::directory::DirectoryLock::from(Box::new(())))
    }

    fn watch(&self, _: WatchCallback) -> tantivy::Result<WatchHandle> {
        Ok(WatchHandle::empty())
    }
}
