//! The fixed-size records of a segment and the numbers of its sections.

use std::ops::Range;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::postings::ListSections;
use crate::IndexError;
use crate::encoding::Encoding;

/// Section numbers, which must never get another meaning.
pub(crate) mod section {
    /// Compressed units.
    pub(crate) const CONTENT: u32 = 1;
    /// [`super::Unit`] records.
    pub(crate) const UNITS: u32 = 2;
    /// [`super::Piece`] records.
    pub(crate) const PIECES: u32 = 3;
    /// [`super::Blob`] records.
    pub(crate) const BLOBS: u32 = 4;
    /// Content ids of `Meta::id_bytes` each, in the order of blobs.
    pub(crate) const BLOB_IDS: u32 = 5;
    /// [`super::Document`] records, sorted by repository, path and content.
    pub(crate) const DOCUMENTS: u32 = 6;
    /// The documents' paths, one after another.
    pub(crate) const PATHS: u32 = 7;
    /// For each blob, the start of its documents in `BLOB_DOCUMENTS`, and the end of the last.
    pub(crate) const BLOB_STARTS: u32 = 8;
    /// Documents, sorted by blob.
    pub(crate) const BLOB_DOCUMENTS: u32 = 9;
    /// Units without lists, which are candidates for every query. Only versions up to 0.4.0 wrote any.
    pub(crate) const UNLISTED: u32 = 10;
    /// [`super::Meta`] as JSON.
    pub(crate) const META: u32 = 11;
    /// Compression dictionary of the units; may be missing.
    pub(crate) const DICTIONARY: u32 = 12;
    /// [`super::Encoded`] records, sorted by blob; may be missing.
    pub(crate) const ENCODED: u32 = 13;
    /// [`Sieve`](crate::segment::sieve::Sieve) records, sorted by unit; may be missing. Their rows are among the
    /// compressed units. Sieves with half as many rows are in the next section, and so on up to
    /// [`NARROWEST`](crate::segment::sieve::NARROWEST).
    pub(crate) const SIEVES: u32 = 14;
    /// The rows of a [packed sieve](crate::segment::sieve) of all units; may be missing.
    pub(crate) const PACKED_SIEVE: u32 = 18;
    /// [`Cut`](crate::segment::cuts::Cut) records, sorted by unit. Versions up to 0.4.0 cut lines without them, and without
    /// an overlap.
    pub(crate) const CUTS: u32 = 28;
    /// Units with so many distinct grams that they pass most rows of a sieve; may be missing.
    pub(crate) const DENSE: u32 = 29;
    /// What every search needs. This section and the next ones are [derived](crate::segment::derived), and may be
    /// missing.
    pub(crate) const SUMMARY: u32 = 30;
    /// The documents of each unit.
    pub(crate) const UNIT_DOCUMENTS: u32 = 31;
    /// The range of units of each blob with several pieces.
    pub(crate) const WIDE: u32 = 32;
    /// The documents of each language.
    pub(crate) const LANGUAGES: u32 = 33;
    /// A sample of the contents.
    pub(crate) const SKETCH: u32 = 34;
    /// The commits and people of a segment of the history.
    pub(crate) const COMMITS: u32 = 35;
    /// The tests, and the documents that belong to further languages.
    pub(crate) const PATH_SETS: u32 = 36;
}

pub(crate) const CONTENT_LISTS: ListSections =
    ListSections { grams: 20, places: 21, lists: 22, directory: 26 };
pub(crate) const PATH_LISTS: ListSections =
    ListSections { grams: 23, places: 24, lists: 25, directory: 27 };
/// Number of documents whose paths form one unit of the path lists.
pub(crate) const PATH_BLOCK: u32 = 64;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Meta {
    pub(crate) units: u32,
    pub(crate) pieces: u32,
    pub(crate) blobs: u32,
    pub(crate) documents: u32,
    /// Length of a content id.
    pub(crate) id_bytes: u8,
    /// Size of the contents before compression.
    pub(crate) content_bytes: u64,
    /// Version of the case folding of the grams.
    pub(crate) fold_version: u32,
    /// Repositories in ascending order. Documents refer to them by index.
    pub(crate) repositories: Vec<crate::RepositoryId>,
    /// Names of languages. Documents refer to them by index.
    pub(crate) languages: Vec<String>,
    /// Whether contents that are not in UTF-8 have an [`Encoded`] record. Earlier versions stored their bytes
    /// unchanged.
    #[serde(default)]
    pub(crate) encodings: bool,
    /// Whether each document, live or deleted, has a content that its own repository supplied. Merges of earlier
    /// versions joined the documents of all repositories by content id.
    #[serde(default)]
    pub(crate) own_contents: bool,
    /// Whether all texts of a unit belong to the same repositories. In segments of earlier versions, the texts of one
    /// repository influence which documents of another are candidates.
    #[serde(default)]
    pub(crate) own_units: bool,
    /// The [`READING`] version with which files were read.
    #[serde(default)]
    pub(crate) reading: u32,
    /// Version of the [rules](super::path_flags) that the flags of all documents follow. Earlier releases drop the field
    /// when they rewrite a segment.
    #[serde(default)]
    pub(crate) path_rules: u32,
    #[serde(default, skip_serializing_if = "Layout::is_code")]
    pub(crate) layout: Layout,
    /// Whether the units were compressed quickly, and are still to be [recompressed](super::recompress).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_quick: bool,
}

impl Meta {
    /// `path` is the segment's path, which is used only in errors.
    pub(super) fn encode(&self, path: &Path) -> Result<Vec<u8>, IndexError> {
        serde_json::to_vec(self)
            .map_err(|error| IndexError::io("cannot encode", path)(error.into()))
    }
}

/// How a segment stores its documents.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Layout {
    #[default]
    Code,
    /// For [commits](crate::commit). Units are compressed with Zstandard, sieves are narrow, and the path lists have
    /// only the paths of changed files.
    History,
    /// For files that a search waits for. Units are not compressed and have no sieve, and the file is not synced.
    Temporary,
}

impl Layout {
    fn is_code(&self) -> bool {
        *self == Self::Code
    }
}

/// Version of the rules for what is text, and how files are decoded. Raise it when these change: files that would be
/// read differently are then read again ([`View::is_outdated`](super::View::is_outdated)).
pub(crate) const READING: u32 = 1;

pub(crate) const NO_LANGUAGE: u16 = u16::MAX;

pub(crate) mod flag {
    pub(crate) const VENDORED: u8 = 1;
    pub(crate) const GENERATED: u8 = 2;
    pub(crate) const TEST: u8 = 4;
    pub(crate) const DOCUMENTATION: u8 = 8;
}

/// A fixed-size record in little-endian order.
pub(crate) trait Record: Sized {
    const BYTES: usize;
    fn write(&self, bytes: &mut Vec<u8>);
    /// Reads a record from exactly [`Record::BYTES`] bytes.
    fn read(bytes: &[u8]) -> Self;

    #[inline]
    fn read_next(bytes: &mut &[u8]) -> Self {
        let (first, rest) = bytes.split_at(Self::BYTES);
        *bytes = rest;
        Self::read(first)
    }
}

macro_rules! numbers {
    ($($number:ty),*) => {$(
        impl Record for $number {
            const BYTES: usize = size_of::<$number>();
            fn write(&self, bytes: &mut Vec<u8>) {
                bytes.extend_from_slice(&self.to_le_bytes());
            }
            #[inline]
            fn read(bytes: &[u8]) -> Self {
                Self::from_le_bytes(bytes.as_chunks().0[0])
            }
        }
    )*};
}

numbers!(u8, u16, u32, u64);

impl Record for bool {
    const BYTES: usize = 1;
    fn write(&self, bytes: &mut Vec<u8>) {
        bytes.push(u8::from(*self));
    }
    #[inline]
    fn read(bytes: &[u8]) -> Self {
        bytes[0] != 0
    }
}

/// Declares a struct that is stored as its fields, without padding. Their order and types are part of the file format.
macro_rules! record {
    ($(#[$meta:meta])* pub(crate) struct $name:ident {
        $($(#[$doc:meta])* pub(crate) $field:ident: $kind:ty,)*
    }) => {
        $(#[$meta])*
        pub(crate) struct $name {
            $($(#[$doc])* pub(crate) $field: $kind,)*
        }

        impl Record for $name {
            const BYTES: usize = 0 $(+ <$kind>::BYTES)*;
            fn write(&self, bytes: &mut Vec<u8>) {
                $(self.$field.write(bytes);)*
            }
            #[inline]
            fn read(mut bytes: &[u8]) -> Self {
                Self { $($field: <$kind>::read_next(&mut bytes),)* }
            }
        }
    };
}
pub(super) use record;

record! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub(crate) struct Unit {
        /// Offset in [`section::CONTENT`].
        pub(crate) offset: u64,
        /// Size after compression.
        pub(crate) stored: u32,
        /// Size before compression.
        pub(crate) length: u32,
        /// Index of the unit's first piece. Its pieces end where those of the next unit begin.
        pub(crate) first_piece: u32,
    }
}

record! {
    /// The part of a blob in one unit.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub(crate) struct Piece {
        pub(crate) blob: u32,
        pub(crate) unit: u32,
        /// Byte offset in the unit.
        pub(crate) start: u32,
        pub(crate) length: u32,
        /// Number of the blob's line ends before this piece.
        pub(crate) line: u32,
    }
}

record! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub(crate) struct Blob {
        pub(crate) first_piece: u32,
        pub(crate) pieces: u32,
        /// Size in bytes; for an omitted content, as far as known.
        pub(crate) length: u32,
        /// Number of the [`crate::OmitReason`]; 0 if the content is stored.
        pub(crate) omitted: u8,
        /// Whether a line was cut between two units, so that a match may span them.
        pub(crate) cut_line: bool,
        /// Language in which its symbols are extracted.
        pub(crate) language: u16,
    }
}

impl Blob {
    pub(crate) fn piece_range(&self) -> Range<u32> {
        self.first_piece..self.first_piece + self.pieces
    }
}

record! {
    /// Encoding of a content that is not in UTF-8. Other contents have no such record.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
    pub(crate) struct Encoded {
        /// The blob, which is set when the record is written.
        pub(crate) blob: u32,
        /// Number of the [`Encoding`] that the text was decoded from; 0 if the bytes were stored unchanged.
        pub(crate) encoding: u8,
        /// Number of the encoding that the repository specifies, or 0.
        pub(crate) named: u8,
    }
}

/// Stands for an encoding that an earlier version did not determine.
const UNDECIDED: u8 = u8::MAX;

impl Encoded {
    /// Creates the record of a content that an earlier version decoded, and that this version may decode differently.
    pub(crate) fn undecided() -> Self {
        Self { blob: 0, encoding: UNDECIDED, named: 0 }
    }

    pub(crate) fn is_undecided(&self) -> bool {
        self.encoding == UNDECIDED
    }

    pub(crate) fn new(encoding: Option<Encoding>, named: Option<Encoding>) -> Self {
        let number = |encoding: Option<Encoding>| encoding.map_or(0, Encoding::number);
        Self { blob: 0, encoding: number(encoding), named: number(named) }
    }

    pub(crate) fn encoding(&self) -> Option<Encoding> {
        Encoding::from_number(self.encoding)
    }

    /// Whether the repository still specifies the same encoding.
    pub(crate) fn is_named(&self, named: Option<Encoding>) -> bool {
        self.named == named.map_or(0, Encoding::number)
    }
}

record! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub(crate) struct Document {
        /// Index in [`Meta::repositories`].
        pub(crate) repository: u32,
        pub(crate) blob: u32,
        /// End of its path in [`section::PATHS`]. It starts at the end of the previous document's path.
        pub(crate) path_end: u32,
        /// Index in [`Meta::languages`], or [`NO_LANGUAGE`].
        pub(crate) language: u16,
        /// Bits of [`flag`].
        pub(crate) flags: u8,
        /// Attributes that the repository sets: see [`super::build::attribute_code`].
        pub(crate) attributes: u8,
    }
}

/// Bytes of a SHA-1.
const SHORT_ID: usize = 20;

/// Returns the bytes of a stored content id. A segment that has both SHA-1 and longer ids pads the SHA-1 ids with
/// zeros. A long id is assumed never to end in twelve zero bytes.
pub(super) fn unpadded(id: &[u8]) -> &[u8] {
    match id.split_at_checked(SHORT_ID) {
        Some((short, rest)) if rest.iter().all(|byte| *byte == 0) => short,
        _ => id,
    }
}

pub(crate) fn encode<R: Record>(records: &[R]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(records.len() * R::BYTES);
    records.iter().for_each(|record| record.write(&mut bytes));
    bytes
}

#[derive(Clone, Copy)]
pub(crate) struct Table<'a, R> {
    bytes: &'a [u8],
    kind: std::marker::PhantomData<R>,
}

impl<'a, R: Record> Table<'a, R> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, kind: std::marker::PhantomData }
    }

    pub(crate) fn len(&self) -> u32 {
        (self.bytes.len() / R::BYTES) as u32
    }

    /// Returns the record at an index.
    ///
    /// # Panics
    /// If `at` is out of range. Indexes in records are valid, as the checksums of their pages were checked.
    #[inline]
    pub(crate) fn get(&self, at: u32) -> R {
        let start = at as usize * R::BYTES;
        R::read(&self.bytes[start..start + R::BYTES])
    }

    pub(crate) fn iter(self) -> impl ExactSizeIterator<Item = R> + use<'a, R> {
        (0..self.len()).map(move |at| self.get(at))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::segment::cuts::Cut;
    use crate::segment::sieve::Sieve;

    #[track_caller]
    fn is_stored_as<R: Record + Copy + PartialEq + std::fmt::Debug>(record: R, bytes: &[u8]) {
        assert_eq!(R::BYTES, bytes.len());
        assert_eq!(encode(&[record]), bytes);
        assert_eq!(R::read(bytes), record);
    }

    #[test]
    fn records_keep_their_layout() {
        let words = |numbers: &[u32]| encode(numbers);
        is_stored_as(0x0403_0201_u32, &[1, 2, 3, 4]);
        let unit = Unit { offset: 0x2_0000_0001, stored: 3, length: 4, first_piece: 5 };
        is_stored_as(unit, &words(&[1, 2, 3, 4, 5]));
        let piece = Piece { blob: 1, unit: 2, start: 3, length: 4, line: 5 };
        is_stored_as(piece, &words(&[1, 2, 3, 4, 5]));
        let blob =
            Blob { first_piece: 1, pieces: 2, length: 3, omitted: 4, cut_line: true, language: 5 };
        is_stored_as(blob, &words(&[1, 2, 3, 0x0005_0104]));
        let document =
            Document { repository: 1, blob: 2, path_end: 3, language: 4, flags: 5, attributes: 6 };
        is_stored_as(document, &words(&[1, 2, 3, 0x0605_0004]));
        is_stored_as(Encoded { blob: 1, encoding: 2, named: 3 }, &[1, 0, 0, 0, 2, 3]);
        is_stored_as(Sieve { first: 1, units: 2, offset: 0x4_0000_0003 }, &words(&[1, 2, 3, 4]));
        is_stored_as(Cut { unit: 1, column: 2 }, &words(&[1, 2]));
    }
}
