//! Builds segments. Several threads read, classify, split and compress contents, each into a separate block. Full
//! blocks are appended to the open segment.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use aeterna_syntax::languages;
use aeterna_syntax::languages::Language;
use parking_lot::Mutex;

use super::block::{Block, BlockOutput, Codec};
use super::classify::classify;
use super::dictionary::{LARGEST_SAMPLED, SAMPLED_TEXTS, Samples, sampled};
use super::file::discard;
use super::source::{Reader, Source};
use super::tables::{Document, Encoded, Layout, flag};
use super::write::{Described, OpenSegment, number_of};
use crate::IndexError;
use crate::document::{FileEntry, FileKind, OmitReason, ReadError, RepositoryId};
use crate::encoding::{Encoding, has_notebook_name, is_plain};
use crate::options::{ProgressSink, ShardOptions, yield_to_searches};
use crate::sort::SharedSort;

/// Number of contents that a thread takes at a time. They are close to each other in the source.
pub(super) const BATCH: usize = 128;

pub(crate) struct NewDocument {
    pub(crate) repository: RepositoryId,
    pub(crate) entry: FileEntry,
    /// Facts copied from an existing segment, so that they need not be computed again.
    pub(crate) known: Option<StoredFacts>,
}

/// Facts about a document in an existing segment.
#[derive(Clone, Copy)]
pub(crate) struct StoredFacts {
    pub(crate) language: Option<Language>,
    pub(crate) flags: u8,
    pub(crate) attributes: u8,
    pub(crate) omitted: Option<(OmitReason, u32)>,
    pub(crate) encoded: KnownEncoding,
    pub(crate) place: BlobLocation,
}

impl StoredFacts {
    /// Returns the document's record, whose `repository` and `path_end` are not set yet.
    pub(super) fn record(self, blob: u32, language: u16) -> Document {
        let Self { flags, attributes, .. } = self;
        Document { repository: 0, blob, path_end: 0, language, flags, attributes }
    }
}

/// Location of a blob in the segments that are merged.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct BlobLocation {
    pub(crate) segment: usize,
    pub(crate) blob: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum KnownEncoding {
    /// The content's record; `None` for UTF-8.
    Decided(Option<Encoded>),
    /// The segment has no encoding records, as it is too old.
    Unknown,
}

pub(crate) struct Built {
    pub(crate) id: u64,
    pub(crate) path: PathBuf,
    pub(crate) bytes: u64,
    pub(crate) content_bytes: u64,
    pub(crate) contents: u64,
    pub(crate) by_repository: BTreeMap<RepositoryId, Stored>,
    /// For each document of the segment, its index in the input.
    pub(crate) order: Vec<u32>,
}

/// The contents that a segment has of one repository.
#[derive(Clone, Copy, Default)]
pub(crate) struct Stored {
    pub(crate) contents: u64,
    pub(crate) bytes: u64,
    pub(crate) omitted: u64,
}

pub(crate) struct Builder<'a> {
    pub(crate) folder: &'a Path,
    pub(crate) options: &'a ShardOptions,
    pub(crate) source: Source<'a>,
    pub(crate) progress: &'a dyn ProgressSink,
    pub(crate) repository: &'a str,
    pub(crate) next_id: &'a AtomicU64,
    pub(crate) own_contents: bool,
    pub(crate) layout: Layout,
    /// Whether a few new contents are compressed as quickly as many.
    pub(crate) is_hurried: bool,
}

/// A content and its documents, which are a range of [`Build::by_content`].
struct Content<'a> {
    first: &'a NewDocument,
    documents: Range<usize>,
    /// A number for the set of repositories that have it.
    owners: u32,
}

/// The state that the threads of one build share.
pub(super) struct Build<'a> {
    pub(super) builder: &'a Builder<'a>,
    pub(super) documents: &'a [NewDocument],
    /// In the order of reading.
    contents: &'a [Content<'a>],
    by_content: &'a [u32],
    /// Ranges of `contents`, which a thread takes one at a time.
    batches: &'a [Range<usize>],
    dictionary: &'a [u8],
    pub(super) is_quick: bool,
    next: AtomicUsize,
    contents_done: AtomicU64,
    bytes_done: AtomicU64,
    stop: AtomicBool,
    state: Mutex<BuildOutput>,
}

#[derive(Default)]
struct BuildOutput {
    open: Option<OpenSegment>,
    built: Vec<Built>,
    error: Option<IndexError>,
}

struct Worker<'a> {
    reader: Reader<'a>,
    buffer: Vec<u8>,
    block: Block,
    described: Described,
}

impl Builder<'_> {
    pub(crate) fn build(&self, documents: &[NewDocument]) -> Result<Vec<Built>, IndexError> {
        if documents.is_empty() {
            return Ok(Vec::new());
        }
        let (mut contents, by_content) = group(documents, self.source);
        number_owners(&mut contents, documents, &by_content);
        contents.order_by_key(|Content { first, owners, .. }| {
            (*owners, self.source.locality(first), first.entry.content)
        });
        let batches = batches(&contents);
        let is_large = contents.len() >= SAMPLED_TEXTS;
        // Compress new code quickly, so that it is searchable sooner. It is recompressed later.
        let is_quick = (is_large || self.is_hurried)
            && self.layout == Layout::Code
            && matches!(self.source, Source::Repositories(_));
        let dictionary =
            if is_large && !is_quick { self.dictionary(&contents)? } else { Vec::new() };
        let build = Build {
            builder: self,
            documents,
            contents: &contents,
            by_content: &by_content,
            batches: &batches,
            dictionary: &dictionary,
            is_quick,
            next: AtomicUsize::new(0),
            contents_done: AtomicU64::new(0),
            bytes_done: AtomicU64::new(0),
            stop: AtomicBool::new(false),
            state: Mutex::default(),
        };
        let threads = self.options.threads.clamp(1, batches.len());
        std::thread::scope(|scope| {
            for _ in 0..threads {
                scope.spawn(|| {
                    if let Err(error) = build.work() {
                        build.stop.store(true, Ordering::Relaxed);
                        build.state.lock().error.get_or_insert(error);
                    }
                });
            }
        });
        let mut state = std::mem::take(&mut *build.state.lock());
        let last = match (state.error, state.open) {
            (Some(error), _) => Err(error),
            (None, Some(open)) => open.finish(&build).map(|built| state.built.push(built)),
            (None, None) => Ok(()),
        };
        if last.is_err() {
            state.built.iter().for_each(|built| discard(&built.path));
        }
        last.map(|()| state.built)
    }

    /// Returns a compression dictionary for the contents, which is empty if there are few.
    fn dictionary(&self, contents: &[Content]) -> Result<Vec<u8>, IndexError> {
        let mut reader = self.source.reader();
        let mut samples = Samples::default();
        let mut buffer = Vec::new();
        for document in sampled(contents.len()).map(|place| contents[place].first) {
            if document.entry.kind != FileKind::File {
                continue;
            }
            match reader.read(document, LARGEST_SAMPLED, &mut buffer) {
                Ok(()) if classify(&mut buffer, None).is_ok() => samples.add(&buffer),
                Err(error @ ReadError::Failed(_)) => return Err(self.failed(error)),
                _ => {}
            }
            if self.progress.cancelled() {
                return Err(IndexError::Cancelled);
            }
        }
        Ok(samples.train())
    }

    fn failed(&self, source: ReadError) -> IndexError {
        IndexError::Source { repository: self.repository.to_owned(), source }
    }

    /// Reads the text of a document into `buffer`.
    pub(super) fn read(
        &self,
        document: &NewDocument,
        reader: &mut Reader<'_>,
        buffer: &mut Vec<u8>,
    ) -> Result<Reading, IndexError> {
        buffer.clear();
        match document.entry.kind {
            FileKind::Symlink => return Ok(Err((OmitReason::Symlink, 0))),
            FileKind::Submodule => return Ok(Err((OmitReason::Submodule, 0))),
            FileKind::File => {}
        }
        if let Some(StoredFacts { omitted: Some((reason, length)), .. }) = document.known {
            return Ok(Err((reason, u64::from(length))));
        }
        match reader.read(document, self.options.content_limit(), buffer) {
            Ok(()) => Ok(match document.known.map(|known| known.encoded) {
                Some(KnownEncoding::Decided(encoded)) => Ok(encoded),
                Some(KnownEncoding::Unknown) => Ok((!is_plain(buffer)).then(Encoded::undecided)),
                None => {
                    let length = buffer.len() as u64;
                    classify(buffer, named_encoding(&document.entry))
                        .map_err(|reason| (reason, length))
                }
            }),
            Err(ReadError::Missing) => Ok(Err((OmitReason::Missing, 0))),
            Err(ReadError::Corrupt(_)) => Ok(Err((OmitReason::Corrupt, 0))),
            Err(ReadError::TooLarge(length)) => Ok(Err((OmitReason::TooLarge, length))),
            Err(error) => Err(self.failed(error)),
        }
    }
}

impl Build<'_> {
    fn work(&self) -> Result<(), IndexError> {
        let Builder { folder, options, source, progress, layout, .. } = *self.builder;
        yield_to_searches(options.nice);
        let codec = if self.is_quick {
            Codec::Quick(Vec::new())
        } else {
            Codec::new(layout, self.dictionary)?
        };
        let block = Block::new(folder, codec);
        let described = Described::default();
        let mut worker = Worker { reader: source.reader(), buffer: Vec::new(), block, described };
        while let Some(batch) = self.batches.get(self.next.fetch_add(1, Ordering::Relaxed)) {
            // All texts of a unit belong to the same repositories. The grouping of texts into units must not depend on
            // thread scheduling.
            let mut owners = None;
            for content in &self.contents[batch.clone()] {
                if self.stop.load(Ordering::Relaxed) {
                    return Ok(());
                }
                if owners.replace(content.owners) != Some(content.owners) {
                    worker.block.close_unit()?;
                }
                let bytes = self.add(content, &mut worker)?;
                self.bytes_done.fetch_add(bytes, Ordering::Relaxed);
            }
            let done = batch.len() as u64;
            let done = self.contents_done.fetch_add(done, Ordering::Relaxed) + done;
            let bytes = self.bytes_done.load(Ordering::Relaxed);
            progress.progress(done, self.contents.len() as u64, bytes);
            if progress.cancelled() {
                return Err(IndexError::Cancelled);
            }
        }
        if worker.described.ids.is_empty() {
            return Ok(());
        }
        self.flush(&worker.block.take()?, worker.described)
    }

    /// Adds one content and its documents to the worker's block. Returns the text's length.
    fn add(&self, content: &Content, worker: &mut Worker) -> Result<u64, IndexError> {
        let Worker { reader, buffer, block, described } = worker;
        let documents = &self.by_content[content.documents.clone()];
        let read = self.builder.read(content.first, reader, buffer)?;
        let text: &[u8] = if read.is_err() { &[] } else { buffer };
        if block.is_full_before(text) {
            let output = block.take()?;
            self.flush(&output, std::mem::take(described))?;
            block.reuse(output);
        }
        let encoded = encoding_record(content.first, read);
        let record = |number: &u32| {
            let facts = describe(&self.documents[*number as usize], text);
            (*number, number_of(&mut described.languages, facts.language), facts)
        };
        let mut documents: Vec<_> = documents.iter().map(record).collect();
        // A blob has one language, in which its symbols are extracted. So a document's symbols do not depend on other
        // documents.
        if read.is_ok() {
            documents.order_by_key(|(_, language, _)| *language);
        }
        for documents in documents.chunk_by(|a, b| read.is_err() || a.1 == b.1) {
            let blob = described.ids.len() as u32;
            described.ids.push(content.first.entry.content);
            described.encoded.extend(encoded.map(|encoded| Encoded { blob, ..encoded }));
            for &(number, language, facts) in documents {
                described.documents.push((number, facts.record(blob, language)));
            }
            match read {
                Err((reason, length)) => block.add_omitted(reason, length),
                Ok(_) => block.add(text, documents[0].1)?,
            }
        }
        Ok(text.len() as u64)
    }

    fn flush(&self, output: &BlockOutput, described: Described) -> Result<(), IndexError> {
        let full = {
            let mut state = self.state.lock();
            let mut open = match state.open.take() {
                Some(open) => open,
                None => {
                    let id = self.builder.next_id.fetch_add(1, Ordering::Relaxed);
                    OpenSegment::create(self.builder.folder, id, self.dictionary)?
                }
            };
            open.append(output, described)?;
            if open.has_room(self.builder.options.max_segment_units) {
                state.open = Some(open);
                return Ok(());
            }
            open
        };
        let built = full.finish(self)?;
        self.state.lock().built.push(built);
        Ok(())
    }
}

/// The encoding of a text unless that is UTF-8, or why the text is omitted, with its length.
pub(super) type Reading = Result<Option<Encoded>, (OmitReason, u64)>;

pub(super) fn encoding_record(document: &NewDocument, read: Reading) -> Option<Encoded> {
    match read {
        Ok(encoded) => encoded,
        Err((OmitReason::Binary, _)) => encoding_of_binary(document),
        Err(_) => None,
    }
}

/// Returns the encoding that was considered when a content was found to be binary.
fn encoding_of_binary(document: &NewDocument) -> Option<Encoded> {
    match document.known.map(|known| known.encoded) {
        Some(KnownEncoding::Decided(encoded)) => encoded,
        Some(KnownEncoding::Unknown) => Some(Encoded::undecided()),
        None => {
            let named = named_encoding(&document.entry);
            named.map(|named| Encoded::new(None, Some(named)))
        }
    }
}

/// Groups documents by content, and sorts the documents of a content by repository and path.
///
/// Repositories share a content only if the source allows it and each of them supplied the content. A repository whose
/// object could not be read never gets another repository's text.
fn group<'a>(documents: &'a [NewDocument], source: Source) -> (Vec<Content<'a>>, Vec<u32>) {
    let mut of: HashMap<_, Vec<u32>> = HashMap::new();
    for (number, document) in documents.iter().enumerate() {
        let entry = &document.entry;
        let known = document.known.map(|known| (known.omitted, known.encoded));
        let named = if known.is_none() { named_encoding(entry) } else { None };
        let key = (entry.content, entry.kind, named, known, source.group_of(document.repository));
        of.entry(key).or_default().push(number as u32);
    }
    let mut by_content = Vec::with_capacity(documents.len());
    let mut contents = Vec::with_capacity(of.len());
    for mut numbers in of.into_values() {
        numbers.order_by_key(|number| {
            let document = &documents[*number as usize];
            (document.repository, &document.entry.path)
        });
        let first = &documents[numbers[0] as usize];
        let start = by_content.len();
        by_content.extend(numbers);
        contents.push(Content { first, documents: start..by_content.len(), owners: 0 });
    }
    (contents, by_content)
}

/// Gives the same number to the contents of the same set of repositories.
fn number_owners(contents: &mut [Content], documents: &[NewDocument], by_content: &[u32]) {
    let mut sets: BTreeMap<Vec<RepositoryId>, Vec<&mut Content>> = BTreeMap::new();
    for content in contents {
        let numbers = by_content[content.documents.clone()].iter();
        let mut repositories: Vec<RepositoryId> =
            numbers.map(|number| documents[*number as usize].repository).collect();
        repositories.dedup();
        sets.entry(repositories).or_default().push(content);
    }
    for (set, contents) in (0..).zip(sets.into_values()) {
        contents.into_iter().for_each(|content| content.owners = set);
    }
}

/// Divides the reading order into batches. How the contents of a repository are divided does not depend on others.
fn batches(contents: &[Content]) -> Vec<Range<usize>> {
    let mut batches: Vec<Range<usize>> = Vec::new();
    let mut end = 0;
    for same in contents.chunk_by(|a, b| a.owners == b.owners) {
        for part in same.chunks(BATCH) {
            let start = end;
            end += part.len();
            match batches.last_mut() {
                Some(last) if last.len() + part.len() <= BATCH => last.end = end,
                _ => batches.push(start..end),
            }
        }
    }
    batches
}

/// Returns the encoding that the file's name implies, or that its repository specifies.
pub(crate) fn named_encoding(entry: &FileEntry) -> Option<Encoding> {
    if has_notebook_name(&entry.path) {
        Some(Encoding::NOTEBOOK)
    } else {
        entry.attributes.encoding
    }
}

/// Returns a code for the entry's kind and the attributes that the repository sets for the path. A changed code means
/// that the document must be indexed again. The code records whether a language is set, but not which. 0 stands for a
/// file without attributes.
pub(crate) fn attribute_code(entry: &FileEntry) -> u8 {
    let attributes = &entry.attributes;
    let digit = |value: Option<bool>| value.map_or(0u8, |value| 1 + u8::from(value));
    let digits = [
        digit(attributes.vendored),
        digit(attributes.generated),
        digit(attributes.documentation),
        entry.kind as u8,
    ];
    let named = u8::from(attributes.language.is_some());
    digits.iter().fold(named, |code, digit| code * 3 + digit)
}

/// Returns whether an [`attribute_code`] says that the repository sets the language.
pub(super) fn states_language(code: u8) -> bool {
    code >= 3_u8.pow(4)
}

pub(super) fn states_vendored(code: u8) -> bool {
    !(code / 3_u8.pow(3)).is_multiple_of(3)
}

pub(super) fn states_generated(code: u8) -> bool {
    !(code / 3_u8.pow(2)).is_multiple_of(3)
}

pub(super) fn describe(document: &NewDocument, text: &[u8]) -> StoredFacts {
    if let Some(known) = document.known {
        return known;
    }
    let path = &document.entry.path;
    let attributes = &document.entry.attributes;
    let language = attributes.language.or_else(|| languages::detect(path, text));
    let bit = |set: bool, bit: u8| if set { bit } else { 0 };
    let flags =
        bit(attributes.vendored.unwrap_or_else(|| languages::is_vendored(path)), flag::VENDORED)
            | bit(
                attributes.generated.unwrap_or_else(|| languages::is_generated(path, text)),
                flag::GENERATED,
            )
            | bit(languages::is_test(path), flag::TEST)
            | bit(
                attributes.documentation.unwrap_or_else(|| languages::is_documentation(path)),
                flag::DOCUMENTATION,
            );
    StoredFacts {
        language,
        flags,
        attributes: attribute_code(&document.entry),
        omitted: None,
        encoded: KnownEncoding::Decided(None),
        place: BlobLocation::default(),
    }
}
