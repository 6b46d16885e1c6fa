//! Entry points for the fuzz targets of the codecs, and of the readers of pushed files.
//!
//! Checksums do not exclude malicious bytes, as the author of a file can compute them, too. Invalid bytes must be an
//! error, never a panic or a read out of bounds.

#![allow(clippy::expect_used)]

use std::path::Path;

use crate::CodeOwners;
use crate::bits::Bits;
use crate::encoding::notebook::{code, text as notebook_text};
use crate::search::{RankKey, cursor_at, place_of};
use crate::segment::compression::{Compressor, decompress};
use crate::segment::file::{SectionFile, SectionWriter};
use crate::segment::postings::{Directory, ListReader, ListSections};
use crate::segment::symbols::{decode_symbols, encode_symbols};
use crate::segment::tables::encode;

const SECTIONS: ListSections = ListSections { grams: 1, places: 2, lists: 3, directory: 4 };

/// Checks that an owner of a path is mentioned in its `CODEOWNERS`, by the rules of both forges.
pub fn code_owners(path: &[u8], content: &[u8]) {
    for place in [".github/CODEOWNERS", ".gitlab/CODEOWNERS"] {
        let Some(owners) = CodeOwners::parse(place, content) else { continue };
        assert!(owners.of(path).last().is_none_or(|owner| owners.mentions(owner)));
    }
}

/// Checks that the code of a notebook keeps the offsets of its text.
pub fn notebook(json: &str) {
    if let Some(text) = notebook_text(json) {
        assert_eq!(code(text.as_bytes()).1.len(), text.len());
    }
}

/// Checks that a text survives compression, and that decompressing invalid bytes does no harm.
///
/// # Panics
/// If the text does not survive.
pub fn unit(dictionary: &[u8], text: &[u8], hostile: &[u8]) {
    let mut compressor = Compressor::new(dictionary);
    let stored = compressor.compress(text).expect("a text can be compressed").to_vec();
    let mut unit = Vec::new();
    // `decompress` caches the dictionary under this key, so different dictionaries need different keys.
    let owner = xxhash_rust::xxh3::xxh3_64(dictionary);
    assert!(decompress(&stored, text.len(), owner, dictionary, &mut unit));
    assert_eq!(unit, text);
    decompress(hostile, text.len(), owner, dictionary, &mut unit);
}

/// Checks that reading arbitrary bytes as posting lists does not panic.
///
/// # Panics
/// If the file cannot be written.
pub fn lists(path: &Path, places: &[u32], lists: &[u8], units: u16) {
    let units = u32::from(units);
    let mut writer = SectionWriter::create(path).expect("the file can be made");
    let grams: Vec<u32> = (0..places.len() as u32).collect();
    for (section, bytes) in [(1, encode(&grams)), (2, encode(places))] {
        writer.section(section, &bytes).expect("the file can be written");
    }
    writer.section(3, lists).and_then(|()| writer.finish()).expect("the file can be written");
    let file = SectionFile::open(path).expect("the file is whole");
    std::fs::remove_file(path).expect("the file can be removed");
    let directory = Directory::default();
    let reader =
        ListReader::open(&file, SECTIONS, &directory, units).expect("each gram has a place");
    for gram in grams {
        if let Ok(Some(place)) = reader.find(gram) {
            let mut found = Bits::none(units);
            if reader.read(place, &mut found).is_ok() {
                assert!(found.iter().all(|unit| unit < units));
            }
        }
    }
}

/// Checks that a key decoded from arbitrary bytes encodes to the same bytes.
///
/// # Panics
/// If the bytes differ.
pub fn key(bytes: &[u8]) {
    if let Some(key) = RankKey::decode(bytes) {
        assert_eq!(key.encode(), bytes);
        assert!(RankKey::decode(&key.encode()) == Some(key));
    }
}

/// Checks that moving a valid cursor to another place gives a valid cursor.
pub fn cursor(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    if let Some(moved) = cursor_at(text, 1, u64::MAX) {
        assert_eq!(place_of(&moved), Some((1, u64::MAX)));
    }
}

/// Checks that symbols decoded from arbitrary bytes survive encoding.
pub fn symbols(bytes: &[u8]) {
    let read = decode_symbols(bytes, u32::MAX);
    let is_in_order = read.is_sorted_by_key(|symbol| symbol.start);
    if is_in_order {
        assert_eq!(decode_symbols(&encode_symbols(&read), u32::MAX), read);
    }
}
