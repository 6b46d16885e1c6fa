//! A part of the name index in tantivy's format, with a document for each blob.
//!
//! Its dictionary is an FST, which an automaton searches for [similar names](super::similar). It must be at hand as a
//! whole, so exact names are looked up in it only if the part has no [table of names](super::names).
#![allow(unsafe_code, reason = "lends mapped bytes to tantivy")]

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
use tantivy::index::SegmentComponent::{Positions, Postings, Terms};
use tantivy::postings::{InvertedIndexSerializer, TermInfo};
use tantivy::schema::{Field, IndexRecordOption, Schema, TextFieldIndexing, TextOptions};
use tantivy::{
    Directory, DocSet, Index, InvertedIndexReader, SegmentReader, TERMINATED, TantivyDocument,
};

use super::name_list::NameList;
use super::names::{MAX_PREFIX_NAMES, Named, TableWriter};
use super::similar::SimilarNames;
use crate::IndexError;
use crate::rounds::fetch;
use crate::segment::file::SectionFile;

/// Memory for tantivy's writer, which gets no names.
const WRITER_MEMORY: usize = 256 << 10;
const FIELD: &str = "name";

/// Builds the index of a part in memory, and adds the same names to `table`.
///
/// Tantivy's writer would hash each name and sort them again. So it only creates an index of empty documents, whose
/// files of terms are then replaced.
pub(super) fn build(names: NameList, table: &mut TableWriter) -> tantivy::Result<Index> {
    let (index, field) = index_without_names(names.blobs())?;
    let segments = index.searchable_segments()?;
    let segment = segments.first().ok_or_else(|| io::Error::other("an index has no segment"))?;
    for component in [Terms, Postings, Positions] {
        index.directory().delete(&segment.relative_path(component)).map_err(io::Error::other)?;
    }
    let mut files = InvertedIndexSerializer::open(segment)?;
    let mut terms = files.new_field(field, names.names() as u64, None)?;
    names.for_each_name(|name, blobs| {
        table.add(name, blobs);
        terms.new_term_without_freq(name)?;
        blobs.iter().for_each(|blob| terms.write_doc(*blob, 0, &[]));
        terms.close_term()
    })?;
    terms.close()?;
    files.close()?;
    Ok(index)
}

fn index_without_names(blobs: u32) -> tantivy::Result<(Index, Field)> {
    let mut schema = Schema::builder();
    let indexing = TextFieldIndexing::default()
        .set_tokenizer("raw")
        .set_index_option(IndexRecordOption::Basic)
        .set_fieldnorms(false);
    let field = schema.add_text_field(FIELD, TextOptions::default().set_indexing_options(indexing));
    let mut writer = Index::builder()
        .schema(schema.build())
        .single_segment_index_writer(RamDirectory::create(), WRITER_MEMORY)?;
    for _ in 0..blobs {
        writer.add_document(TantivyDocument::new())?;
    }
    Ok((writer.finalize()?, field))
}

/// Returns the name and the bytes of each file of an index.
pub(super) fn read_files(index: &Index) -> tantivy::Result<Vec<(PathBuf, Vec<u8>)>> {
    let (directory, mut files) = (index.directory(), Vec::new());
    for name in directory.list_managed_files() {
        // The list can have files that do not exist.
        if directory.exists(&name)? {
            let bytes = directory.atomic_read(&name)?;
            files.push((name, bytes));
        }
    }
    Ok(files)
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
        if self.names.get().is_none() {
            fetch(file, files.values().cloned()).await;
        }
        let Some(names) = self.names()? else { return Ok(Named::default()) };
        find(names, name.as_bytes(), wants_longer).map_err(|error| file.damaged(error.to_string()))
    }

    pub(super) fn defining_similar(&self, similar: &SimilarNames) -> Result<Vec<u32>, IndexError> {
        let Some(names) = self.names()? else { return Ok(Vec::new()) };
        find_similar(names, similar).map_err(|error| self.bundle.file.damaged(error.to_string()))
    }

    fn names(&self) -> Result<Option<&InvertedIndexReader>, IndexError> {
        if let Some(names) = self.names.get() {
            return Ok(names.as_deref());
        }
        let opened = self.open()?;
        Ok(self.names.get_or_init(|| opened).as_deref())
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

fn find_similar(names: &InvertedIndexReader, similar: &SimilarNames) -> io::Result<Vec<u32>> {
    let (mut terms, mut blobs) = (names.terms().search(similar).into_stream()?, Vec::new());
    while terms.advance() {
        add_blobs(names, terms.value(), &mut blobs)?;
    }
    Ok(blobs)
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

#[cfg(test)]
mod tests {
    use super::super::name_list::BlobNames;
    use super::*;

    #[test]
    fn the_index_has_the_blobs_of_each_name() {
        let mut list = NameList::default();
        // Tantivy packs the blobs of a name in blocks of 128.
        for blob in 0..300 {
            let mut names = BlobNames::default();
            for name in ["Init".to_owned(), "init".to_owned(), format!("probe_{}", blob / 2)] {
                names.add(name.as_bytes());
            }
            list.add(&names);
        }
        let index = build(list, &mut TableWriter::default()).unwrap();
        assert!(index.validate_checksum().unwrap().is_empty());
        let names = names_of(&index).unwrap().unwrap();
        let look_up = |name: &str| find(&names, name.as_bytes(), true).unwrap();
        assert_eq!(look_up("init").exact, Vec::from_iter(0..300));
        let Named { exact, longer, .. } = look_up("probe_14");
        assert_eq!((exact, longer), (vec![28, 29], Vec::from_iter(280..300)));
        assert_eq!(look_up("other"), Named::default());
    }

    #[test]
    fn a_part_may_have_no_blobs() {
        let index = build(NameList::default(), &mut TableWriter::default()).unwrap();
        let names = names_of(&index).unwrap().unwrap();
        assert_eq!(find(&names, b"a", true).unwrap(), Named::default());
    }
}
