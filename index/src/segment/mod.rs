//! A segment: an immutable file of documents, their contents and trigram lists.

mod binary_names;
pub(crate) mod block;
pub(crate) mod build;
mod classify;
pub(crate) mod commits;
pub(crate) mod compression;
mod dictionary;
pub(crate) mod file;
mod fours;
pub(crate) mod grams;
mod mailmaps;
pub(crate) mod postings;
pub(crate) mod read_symbols;
pub(crate) mod recompress;
pub(crate) mod sieve;
mod sketch;
pub(crate) mod source;
pub(crate) mod symbols;
pub(crate) mod tables;
mod tickets;
mod unit_documents;
mod unit_owners;
mod write;
mod zstd_units;

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;

pub(crate) use self::binary_names::has_binary_name;
use self::build::KnownEncoding;
use self::commits::{Commits, FormerPath};
use self::compression::decompress;
use self::file::SectionFile;
use self::postings::ListReader;
use self::sieve::{NARROWEST, Sieve};
use self::sketch::Sketch;
use self::tables::{
    Blob, CONTENT_LISTS, Document, Encoded, Layout, Meta, PATH_BLOCK, PATH_LISTS, Piece, READING,
    Record, Table, Unit, flag, section,
};
use self::tickets::Tickets;
use self::unit_documents::UnitDocuments;
use self::unit_owners::UnitOwners;
pub(crate) use self::write::file_name;
use self::zstd_units::ZstdDecompressor;
use crate::IndexError;
use crate::bits::Bits;
use crate::document::{ContentId, OmitReason, RepositoryId};
use crate::encoding::{Encoding, has_notebook_name, is_plain};
use crate::languages::Language;
use crate::owners::CodeOwners;
use crate::plan::RowExpr;
use crate::trigram::FOLD_VERSION;

/// Size limit of a unit in all versions, before compression.
const LARGEST_UNIT: usize = 64 << 10;
/// Bytes of a SHA-1.
const SHORT_ID: usize = 20;

static OPENED: AtomicU64 = AtomicU64::new(0);

/// Identity of a text: its content, and the encoding that it was decoded from; `None` if the text is the content's
/// bytes.
pub(crate) type TextId = (ContentId, Option<Encoding>);

pub(crate) struct Segment {
    /// Unique among the segments that this process has opened. Identifies the segment's dictionary.
    number: u64,
    file: SectionFile,
    pub(crate) meta: Meta,
    /// Languages by their number in the segment.
    pub(crate) languages: Vec<Option<Language>>,
    /// Documents whose content was omitted, by reason. This field and the next ones are computed when first needed.
    omitted: OnceLock<Vec<(OmitReason, Bits)>>,
    base_priors: OnceLock<Vec<(u8, Bits)>>,
    unit_documents: OnceLock<UnitDocuments>,
    unit_owners: OnceLock<UnitOwners>,
    sketch: OnceLock<Sketch>,
    tickets: OnceLock<Tickets>,
    commits: OnceLock<Commits>,
    former_paths: OnceLock<Vec<FormerPath>>,
    mailmaps: OnceLock<Vec<mailmaps::MailmapFile>>,
    /// The parsed `CODEOWNERS` that were asked for, by document.
    pub(crate) code_owners: Mutex<BTreeMap<u32, Option<Arc<CodeOwners>>>>,
    zstd: OnceLock<ZstdDecompressor>,
    /// Blobs with documents of several repositories.
    shared: OnceLock<Vec<u32>>,
    /// Documents that this version would read differently.
    outdated: OnceLock<Vec<u32>>,
    /// Ranges of units that one match may span, for patterns within a line and for patterns that cross lines.
    wide: [OnceLock<Vec<(u32, u32)>>; 2],
}

impl Segment {
    pub(crate) fn open(path: &Path) -> Result<Self, IndexError> {
        let file = SectionFile::open(path)?;
        let meta: Meta = serde_json::from_slice(file.section(section::META)?)
            .map_err(|error| file.damaged(error.to_string()))?;
        if meta.fold_version != FOLD_VERSION {
            return Err(file.damaged(format!(
                "its trigrams were folded by version {}, this is version {FOLD_VERSION}",
                meta.fold_version
            )));
        }
        let languages = meta.languages.iter().map(|name| Language::from_name(name)).collect();
        let segment = Self {
            number: OPENED.fetch_add(1, Ordering::Relaxed),
            file,
            meta,
            languages,
            omitted: OnceLock::new(),
            base_priors: OnceLock::new(),
            unit_documents: OnceLock::new(),
            unit_owners: OnceLock::new(),
            sketch: OnceLock::new(),
            tickets: OnceLock::new(),
            commits: OnceLock::new(),
            former_paths: OnceLock::new(),
            mailmaps: OnceLock::new(),
            code_owners: Mutex::default(),
            zstd: OnceLock::new(),
            shared: OnceLock::new(),
            outdated: OnceLock::new(),
            wide: Default::default(),
        };
        segment.check_lengths()?;
        Ok(segment)
    }

    fn check_lengths(&self) -> Result<(), IndexError> {
        let meta = &self.meta;
        let expect = [
            (section::UNITS, meta.units as usize * Unit::BYTES),
            (section::PIECES, meta.pieces as usize * Piece::BYTES),
            (section::BLOBS, meta.blobs as usize * Blob::BYTES),
            (section::BLOB_IDS, meta.blobs as usize * usize::from(meta.id_bytes)),
            (section::DOCUMENTS, meta.documents as usize * Document::BYTES),
            (section::BLOB_STARTS, (meta.blobs as usize + 1) * 4),
            (section::BLOB_DOCUMENTS, meta.documents as usize * 4),
        ];
        for (number, bytes) in expect {
            if self.file.range(number).len() != bytes {
                return Err(self.file.damaged(format!("section {number} has another length")));
            }
        }
        Ok(())
    }

    pub(crate) fn file(&self) -> &SectionFile {
        &self.file
    }

    /// Returns the tables for one search or change, after verifying their checksums.
    pub(crate) fn view(&self) -> Result<View<'_>, IndexError> {
        Ok(View {
            segment: self,
            units: Table::new(self.file.section(section::UNITS)?),
            pieces: Table::new(self.file.section(section::PIECES)?),
            blobs: Table::new(self.file.section(section::BLOBS)?),
            ids: self.file.section(section::BLOB_IDS)?,
            documents: Table::new(self.file.section(section::DOCUMENTS)?),
            paths: self.file.section(section::PATHS)?,
            blob_starts: Table::new(self.file.section(section::BLOB_STARTS)?),
            blob_documents: Table::new(self.file.section(section::BLOB_DOCUMENTS)?),
            unlisted: Table::new(self.file.section(section::UNLISTED)?),
            content: self.file.range(section::CONTENT),
            dictionary: self.file.section(section::DICTIONARY)?,
            encoded: Table::new(self.file.section(section::ENCODED)?),
            sieves: self.sieves()?,
        })
    }

    /// Returns the sieves, indexed by how many times their rows were halved.
    fn sieves(&self) -> Result<[Table<'_, Sieve>; NARROWEST + 1], IndexError> {
        let mut sieves = [Table::new(&[]); NARROWEST + 1];
        for (number, sieves) in (section::SIEVES..).zip(&mut sieves) {
            *sieves = Table::new(self.file.section(number)?);
        }
        Ok(sieves)
    }

    pub(crate) fn omitted(&self, view: &View) -> &[(OmitReason, Bits)] {
        self.omitted.get_or_init(|| {
            let mut sets: Vec<(OmitReason, Bits)> = Vec::new();
            for blob in 0..view.blobs.len() {
                let Some(reason) = OmitReason::from_u8(view.blobs.get(blob).omitted) else {
                    continue;
                };
                for document in view.documents_of(blob) {
                    // Only the name can tell whether an unread content is binary.
                    let is_unread = matches!(reason, OmitReason::TooLarge | OmitReason::Missing);
                    let reason = match is_unread && has_binary_name(view.path(document)) {
                        true => OmitReason::Binary,
                        false => reason,
                    };
                    let known = sets.iter().position(|(known, _)| *known == reason);
                    let at = known.unwrap_or_else(|| {
                        sets.push((reason, Bits::none(view.documents.len())));
                        sets.len() - 1
                    });
                    sets[at].1.insert(document);
                }
            }
            sets
        })
    }

    /// Returns the documents grouped by the part of their prior that does not depend on the query.
    pub(crate) fn base_priors(&self, view: &View) -> &[(u8, Bits)] {
        self.base_priors.get_or_init(|| {
            let mut classes: BTreeMap<u8, Bits> = BTreeMap::new();
            for number in 0..view.documents.len() {
                let prior = base_prior(view.documents.get(number).flags);
                let class =
                    classes.entry(prior).or_insert_with(|| Bits::none(view.documents.len()));
                class.insert(number);
            }
            classes.into_iter().collect()
        })
    }

    pub(crate) fn unit_documents(&self, view: &View) -> &UnitDocuments {
        self.unit_documents.get_or_init(|| UnitDocuments::new(view))
    }

    /// Returns the units with texts of the kept repositories; `None` if all are kept. Texts of the others must not
    /// influence which results a search finds first.
    pub(crate) fn units_of(
        &self,
        view: &View,
        is_kept: impl Fn(&RepositoryId) -> bool,
    ) -> Option<Bits> {
        let is_kept: Vec<bool> = self.meta.repositories.iter().map(is_kept).collect();
        if is_kept.iter().all(|is_kept| *is_kept) {
            return None;
        }
        if !is_kept.contains(&true) {
            return Some(Bits::none(view.units.len()));
        }
        Some(self.unit_owners.get_or_init(|| UnitOwners::new(view)).units(&is_kept))
    }

    /// Whether units have texts of several repositories, as in segments of earlier versions.
    pub(crate) fn mixes_repositories(&self) -> bool {
        !self.meta.own_units && self.meta.repositories.len() > 1
    }

    pub(crate) fn sketch(&self, view: &View) -> &Sketch {
        self.sketch.get_or_init(|| Sketch::new(view))
    }

    pub(crate) fn tickets(&self, view: &View) -> &Tickets {
        self.tickets.get_or_init(|| Tickets::new(view))
    }

    pub(crate) fn shared(&self, view: &View) -> &[u32] {
        self.shared.get_or_init(|| {
            let repository = |document: u32| view.documents.get(document).repository;
            let is_shared = |blob: &u32| {
                let mut documents = view.documents_of(*blob).map(repository);
                documents.next().is_some_and(|first| documents.any(|other| other != first))
            };
            (0..view.blobs.len()).filter(is_shared).collect()
        })
    }

    pub(crate) fn outdated(&self, view: &View) -> &[u32] {
        self.outdated.get_or_init(|| {
            if self.meta.reading < READING {
                return (0..view.documents.len()).filter(|one| view.is_outdated(*one)).collect();
            }
            let records = (0..view.encoded.len()).map(|at| view.encoded.get(at));
            let undecided = records.filter(Encoded::is_undecided);
            let documents = undecided.flat_map(|record| view.documents_of(record.blob));
            documents.filter(|document| view.is_outdated(*document)).collect()
        })
    }

    /// Returns one range of units for each blob in which a match can span units. With `crosses_lines`, that is every
    /// blob of several pieces. Without it, only a blob that was cut in the middle of a line qualifies.
    pub(crate) fn wide(&self, view: &View, crosses_lines: bool) -> &[(u32, u32)] {
        let place = &self.wide[usize::from(crosses_lines)];
        place.get_or_init(|| {
            let blobs = (0..view.blobs.len()).map(|number| view.blobs.get(number));
            blobs
                .filter(|blob| blob.pieces > 1 && (crosses_lines || blob.cut_line))
                .map(|blob| {
                    let last = blob.first_piece + blob.pieces - 1;
                    (view.pieces.get(blob.first_piece).unit, view.pieces.get(last).unit + 1)
                })
                .collect()
        })
    }

    pub(crate) fn content_lists(&self) -> Result<ListReader<'_>, IndexError> {
        ListReader::open(&self.file, CONTENT_LISTS, self.meta.units)
    }

    /// Returns the lists for paths. Their units are blocks of [`PATH_BLOCK`] documents.
    pub(crate) fn path_lists(&self) -> Result<ListReader<'_>, IndexError> {
        ListReader::open(&self.file, PATH_LISTS, self.meta.documents.div_ceil(PATH_BLOCK))
    }
}

/// The unit that a reader of blobs decompressed last.
#[derive(Default)]
pub(crate) struct LastUnit {
    /// Numbers of the segment and of the unit.
    key: Option<(u64, u32)>,
    text: Vec<u8>,
}

#[derive(Clone)]
pub(crate) struct View<'a> {
    pub(crate) segment: &'a Segment,
    pub(crate) units: Table<'a, Unit>,
    pub(crate) pieces: Table<'a, Piece>,
    pub(crate) blobs: Table<'a, Blob>,
    ids: &'a [u8],
    pub(crate) documents: Table<'a, Document>,
    paths: &'a [u8],
    blob_starts: Table<'a, u32>,
    blob_documents: Table<'a, u32>,
    /// Units that are candidates for every query.
    pub(crate) unlisted: Table<'a, u32>,
    content: Range<usize>,
    dictionary: &'a [u8],
    encoded: Table<'a, Encoded>,
    sieves: [Table<'a, Sieve>; NARROWEST + 1],
}

impl<'a> View<'a> {
    /// Returns the table of commits, for a segment of the history.
    pub(crate) fn commits(&self) -> &'a Commits {
        self.segment.commits.get_or_init(|| Commits::new(self))
    }

    /// Whether there are sieves. Segments of earlier versions and small segments have none.
    pub(crate) fn has_sieves(&self) -> bool {
        self.sieves.iter().any(|sieves| sieves.len() > 0)
    }

    /// Removes the units whose sieve bits do not satisfy `rows`.
    pub(crate) fn sift(&self, rows: &RowExpr, units: &mut Bits) -> Result<(), IndexError> {
        if rows.is_always() {
            return Ok(());
        }
        let mut held = Vec::new();
        let all = self.sieves.iter().enumerate();
        let all = all.flat_map(|(narrowing, sieves)| {
            (0..sieves.len()).map(move |number| (narrowing, sieves.get(number)))
        });
        for (narrowing, sieve) in all {
            if !units.any_in(sieve.first, sieve.first + sieve.units) {
                continue;
            }
            let start = self.content.start + sieve.offset as usize;
            units.copy_from(sieve.first, sieve.units, &mut held);
            rows.narrow(&mut held, &|row, held| {
                let at = start + (row as usize >> narrowing) * sieve.stride();
                let bytes = self.segment.file.bytes(at..at + sieve.stride())?;
                for (held, word) in held.iter_mut().zip(bytes.chunks_exact(8)) {
                    *held &= word.iter().rev().fold(0, |word, byte| word << 8 | u64::from(*byte));
                }
                Ok::<_, IndexError>(())
            })?;
            units.keep_from(sieve.first, sieve.units, &held);
        }
        Ok(())
    }

    pub(crate) fn path(&self, document: u32) -> &'a [u8] {
        self.paths(document..document + 1)
    }

    /// Returns the paths of adjacent documents, one after another.
    pub(crate) fn paths(&self, documents: Range<u32>) -> &'a [u8] {
        let before = |document: u32| match document.checked_sub(1) {
            Some(previous) => self.documents.get(previous).path_end as usize,
            None => 0,
        };
        &self.paths[before(documents.start)..before(documents.end)]
    }

    /// Returns the content id of a blob. A segment that has both SHA-1 and longer ids pads the SHA-1 ids with zeros. A
    /// long id is assumed never to end in twelve zero bytes.
    pub(crate) fn content_id(&self, blob: u32) -> Result<ContentId, IndexError> {
        let bytes = usize::from(self.segment.meta.id_bytes);
        let mut raw = &self.ids[blob as usize * bytes..][..bytes];
        if raw.len() > SHORT_ID && raw[SHORT_ID..].iter().all(|byte| *byte == 0) {
            raw = &raw[..SHORT_ID];
        }
        ContentId::from_bytes(raw)
            .ok_or_else(|| self.segment.file.damaged("content ids have an impossible length"))
    }

    /// Returns the blobs that have an encoding record.
    pub(crate) fn encoded_blobs(&self) -> impl Iterator<Item = u32> {
        (0..self.encoded.len()).map(|at| self.encoded.get(at).blob)
    }

    /// Returns the encoding record of a blob; `None` for UTF-8.
    pub(crate) fn encoded(&self, blob: u32) -> Option<Encoded> {
        let (mut low, mut high) = (0, self.encoded.len());
        while low < high {
            let middle = low + (high - low) / 2;
            let record = self.encoded.get(middle);
            match record.blob.cmp(&blob) {
                std::cmp::Ordering::Less => low = middle + 1,
                std::cmp::Ordering::Equal => return Some(record),
                std::cmp::Ordering::Greater => high = middle,
            }
        }
        None
    }

    /// Returns the encoding of a document's content, without the blob's number, so that equal encodings compare equal.
    pub(crate) fn known_encoding(&self, document: u32) -> KnownEncoding {
        let blob = self.documents.get(document).blob;
        match self.segment.meta.encodings {
            true if self.is_outdated(document) => {
                KnownEncoding::Decided(Some(Encoded::undecided()))
            }
            true => KnownEncoding::Decided(
                self.encoded(blob).map(|encoded| Encoded { blob: 0, ..encoded }),
            ),
            false => KnownEncoding::Unknown,
        }
    }

    /// Whether this version would read a document differently than the version that wrote the segment.
    pub(crate) fn is_outdated(&self, document: u32) -> bool {
        let (blob, path) = (self.documents.get(document).blob, self.path(document));
        let is_earlier = || {
            self.segment.meta.reading < READING
                || self.encoded(blob).is_some_and(|encoded| encoded.is_undecided())
        };
        match OmitReason::from_u8(self.blobs.get(blob).omitted) {
            None => has_notebook_name(path) && is_earlier(),
            Some(OmitReason::Binary) => !has_binary_name(path) && is_earlier(),
            Some(_) => false,
        }
    }

    /// Returns the identity of a blob's text. Repositories can specify different encodings for the same content, which
    /// gives different texts.
    pub(crate) fn text_id(&self, blob: u32) -> Result<TextId, IndexError> {
        let encoding = self.encoded(blob).and_then(|encoded| encoded.encoding());
        Ok((self.content_id(blob)?, encoding))
    }

    /// Whether decoding a file with the encoding that its repository specifies would give the stored text. In a segment
    /// without encoding records, this checks the text.
    pub(crate) fn is_read_as(
        &self,
        document: u32,
        named: Option<Encoding>,
    ) -> Result<bool, IndexError> {
        if self.is_outdated(document) {
            return Ok(false);
        }
        let blob = self.documents.get(document).blob;
        let omitted = OmitReason::from_u8(self.blobs.get(blob).omitted);
        if omitted.is_some_and(|reason| reason != OmitReason::Binary) {
            return Ok(true);
        }
        match self.known_encoding(document) {
            KnownEncoding::Decided(None) => Ok(omitted.is_none() || named.is_none()),
            KnownEncoding::Decided(Some(encoded)) => {
                Ok(!encoded.is_undecided() && encoded.is_named(named))
            }
            KnownEncoding::Unknown if omitted.is_some() => Ok(false),
            KnownEncoding::Unknown => {
                let mut text = Vec::new();
                self.read_blob(blob, &mut text)?;
                Ok(is_plain(&text))
            }
        }
    }

    pub(crate) fn documents_of(&self, blob: u32) -> impl Iterator<Item = u32> + use<'a> {
        let table = self.blob_documents;
        (self.blob_starts.get(blob)..self.blob_starts.get(blob + 1)).map(move |at| table.get(at))
    }

    pub(crate) fn pieces_of(&self, unit: u32) -> Range<u32> {
        let end = if unit + 1 < self.units.len() {
            self.units.get(unit + 1).first_piece
        } else {
            self.pieces.len()
        };
        self.units.get(unit).first_piece..end
    }

    /// Returns the documents of a repository, which are adjacent.
    pub(crate) fn documents_in(&self, repository: RepositoryId) -> Range<u32> {
        let Ok(place) = self.segment.meta.repositories.binary_search(&repository) else {
            return 0..0;
        };
        let place = place as u32;
        let first = self.partition(|document| self.documents.get(document).repository < place);
        let last = self.partition(|document| self.documents.get(document).repository <= place);
        first..last
    }

    /// Returns the first document for which `before` is false, by binary search.
    fn partition(&self, before: impl Fn(u32) -> bool) -> u32 {
        let (mut low, mut high) = (0, self.documents.len());
        while low < high {
            let middle = low + (high - low) / 2;
            if before(middle) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        low
    }

    pub(crate) fn documents_at(&self, within: Range<u32>, path: &[u8]) -> Range<u32> {
        let end = within.end;
        let at = |document: u32| document.clamp(within.start, end);
        let first = self.partition(|document| {
            document < within.start || document < end && self.path(document) < path
        });
        let last = self.partition(|document| {
            document < within.start || document < end && self.path(document) <= path
        });
        at(first)..at(last)
    }

    pub(crate) fn read_unit(&self, unit: u32, into: &mut Vec<u8>) -> Result<(), IndexError> {
        let record = self.units.get(unit);
        let start = self.content.start + record.offset as usize;
        let stored = self.segment.file.bytes(start..start + record.stored as usize)?;
        let length = record.length as usize;
        if length > LARGEST_UNIT {
            return Err(self.segment.file.damaged(format!("unit {unit} is larger than a unit")));
        }
        let is_valid = match self.segment.meta.layout {
            Layout::Code | Layout::Temporary => {
                decompress(stored, length, self.segment.number, self.dictionary, into)
            }
            Layout::History => {
                let zstd = self.segment.zstd.get_or_init(|| ZstdDecompressor::new(self.dictionary));
                zstd.decompress(stored, length, into)
            }
        };
        match is_valid {
            true => Ok(()),
            false => Err(self.segment.file.damaged(format!("unit {unit} does not decompress"))),
        }
    }

    /// Releases the mapped pages of adjacent blobs, for callers that read a segment only once.
    pub(crate) fn release_blobs(&self, blobs: Range<u32>) {
        let mut units = blobs
            .map(|blob| self.blobs.get(blob))
            .filter(|blob| blob.pieces > 0)
            .map(|blob| self.units.get(self.pieces.get(blob.first_piece).unit));
        let Some(first) = units.next() else { return };
        let last = units.next_back().unwrap_or(first);
        let at = |offset: u64| self.content.start + offset as usize;
        self.segment.file.release(at(first.offset)..at(last.offset + u64::from(last.stored)));
    }

    pub(crate) fn read_blob(&self, blob: u32, into: &mut Vec<u8>) -> Result<(), IndexError> {
        self.read_next_blob(blob, &mut LastUnit::default(), into)
    }

    /// Like [`View::read_blob`], for callers that read blobs in order. Small blobs share a unit, which is then
    /// decompressed only once.
    pub(crate) fn read_next_blob(
        &self,
        blob: u32,
        last: &mut LastUnit,
        into: &mut Vec<u8>,
    ) -> Result<(), IndexError> {
        for number in self.blobs.get(blob).piece_range() {
            let piece = self.pieces.get(number);
            let key = Some((self.segment.number, piece.unit));
            if last.key != key {
                last.key = None;
                self.read_unit(piece.unit, &mut last.text)?;
                last.key = key;
            }
            let range = piece.start as usize..(piece.start + piece.length) as usize;
            let text = last.text.get(range).ok_or_else(|| {
                self.segment.file.damaged(format!("piece {number} reaches out of its unit"))
            })?;
            into.extend_from_slice(text);
        }
        Ok(())
    }
}

fn base_prior(flags: u8) -> u8 {
    let losses =
        [(flag::VENDORED, 4), (flag::GENERATED, 4), (flag::TEST, 3), (flag::DOCUMENTATION, 1)];
    losses.iter().filter(|(bit, _)| flags & bit != 0).fold(12, |prior, (_, loss)| prior - loss)
}
