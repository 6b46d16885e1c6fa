//! Compresses units of content with LZ4: quickly, or with a [stronger encoder](super::lz4_encoder) and a dictionary for
//! each segment.
//!
//! Units are small, so that a search decompresses little that it does not need. Small units compress badly, which the
//! dictionary makes up for: `docs/decisions/0004` has the measurements. It is used as plain history, as if it
//! preceded each unit.
#![allow(unsafe_code, reason = "calls LZ4")]

use std::cell::RefCell;
use std::ffi::{c_char, c_int};

// This crate builds the C library, but does not declare all of its functions. One more is declared below.
use lz4_sys::{LZ4_compress_default, LZ4_compressBound};

use super::lz4_encoder::Encoder;
use crate::IndexError;

// From lz4.h of version 1.10.0, which `lz4-sys` builds.
unsafe extern "C" {
    fn LZ4_decompress_safe_usingDict(
        source: *const c_char,
        target: *mut c_char,
        source_length: c_int,
        target_length: c_int,
        dictionary: *const c_char,
        dictionary_length: c_int,
    ) -> c_int;
}

pub(crate) struct Compressor {
    encoder: Encoder,
    buffer: Vec<u8>,
}

impl Compressor {
    pub(crate) fn new(dictionary: &[u8]) -> Self {
        Self { encoder: Encoder::new(dictionary), buffer: Vec::new() }
    }

    /// Returns the stored form of a unit: compressed, or unchanged if that is not smaller.
    pub(crate) fn compress<'a>(&'a mut self, unit: &'a [u8]) -> Result<&'a [u8], IndexError> {
        if !self.encoder.has_room(unit) {
            return compress_quickly(unit, &mut self.buffer);
        }
        self.buffer.clear();
        self.encoder.encode(unit, &mut self.buffer);
        Ok(smaller(unit, &self.buffer))
    }
}

/// Like [`Compressor::compress`] without a dictionary. It is three times as fast, and its result is larger.
pub(crate) fn compress_quickly<'a>(
    unit: &'a [u8],
    buffer: &'a mut Vec<u8>,
) -> Result<&'a [u8], IndexError> {
    let length = length_of(unit)?;
    // SAFETY: only computes a number.
    let bound = unsafe { LZ4_compressBound(length) };
    buffer.resize(usize::try_from(bound).unwrap_or_default(), 0);
    // SAFETY: source and target are slices with the passed lengths.
    let written = unsafe {
        LZ4_compress_default(unit.as_ptr().cast(), buffer.as_mut_ptr().cast(), length, bound)
    };
    match usize::try_from(written) {
        Ok(0) | Err(_) => Err(failed("LZ4 refused")),
        Ok(written) => Ok(smaller(unit, &buffer[..written])),
    }
}

fn smaller<'a>(unit: &'a [u8], compressed: &'a [u8]) -> &'a [u8] {
    if compressed.len() < unit.len() { compressed } else { unit }
}

fn length_of(bytes: &[u8]) -> Result<c_int, IndexError> {
    c_int::try_from(bytes.len()).map_err(|_| failed("a unit is too large"))
}

fn failed(detail: &str) -> IndexError {
    IndexError::io("cannot compress", "a unit of content")(std::io::Error::other(detail.to_owned()))
}

thread_local! {
    static DECODER: RefCell<Decoder> = RefCell::default();
}

/// Reverses [`Compressor::compress`] for a unit of `length` bytes. Returns `false` if the stored bytes are invalid.
/// `owner` identifies the dictionary.
pub(crate) fn decompress(
    stored: &[u8],
    length: usize,
    owner: u64,
    dictionary: &[u8],
    unit: &mut Vec<u8>,
) -> bool {
    if dictionary.is_empty() && stored.len() != length {
        unit.resize(length, 0);
        return decode(stored, &[], unit);
    }
    unit.clear();
    if stored.len() == length {
        unit.extend_from_slice(stored);
        return true;
    }
    DECODER.with_borrow_mut(|decoder| {
        let text = decoder.decompress(stored, length, owner, dictionary);
        text.is_some_and(|text| {
            unit.extend_from_slice(text);
            true
        })
    })
}

/// Buffer in which a thread decompresses units.
///
/// A unit is written right after a copy of the dictionary. LZ4 then decodes twice as fast as with a dictionary
/// elsewhere, since matches in it are like any others. The copy is reused for the next unit.
#[derive(Default)]
struct Decoder {
    /// The dictionary, followed by space for a unit.
    bytes: Vec<u8>,
    dictionary_length: usize,
    /// Identifies the dictionary.
    owner: Option<u64>,
}

impl Decoder {
    fn decompress(
        &mut self,
        stored: &[u8],
        length: usize,
        owner: u64,
        dictionary: &[u8],
    ) -> Option<&[u8]> {
        if self.owner != Some(owner) {
            self.bytes.clear();
            self.bytes.extend_from_slice(dictionary);
            (self.dictionary_length, self.owner) = (dictionary.len(), Some(owner));
        }
        if self.bytes.len() < self.dictionary_length + length {
            self.bytes.resize(self.dictionary_length + length, 0);
        }
        let (dictionary, unit) = self.bytes.split_at_mut(self.dictionary_length);
        let unit = &mut unit[..length];
        decode(stored, dictionary, unit).then_some(unit)
    }
}

/// Returns whether `stored` fills `unit` exactly.
fn decode(stored: &[u8], dictionary: &[u8], unit: &mut [u8]) -> bool {
    let lengths = (length_of(stored), length_of(unit), length_of(dictionary));
    let (Ok(stored_length), Ok(wanted), Ok(dictionary_length)) = lengths else { return false };
    // SAFETY: pointers and lengths belong to three slices. The library stays within them, whatever the bytes are.
    let written = unsafe {
        LZ4_decompress_safe_usingDict(
            stored.as_ptr().cast(),
            unit.as_mut_ptr().cast(),
            stored_length,
            wanted,
            dictionary.as_ptr().cast(),
            dictionary_length,
        )
    };
    written == wanted
}

#[cfg(test)]
mod tests {
    use super::super::dictionary::{DICTIONARY_BYTES, Samples};
    use super::*;

    fn texts() -> Vec<Vec<u8>> {
        let line = |n: u32| format!("static int device_{}_probe(struct device *{n})\n", n % 97);
        (0..400u32).map(|n| (n..n + 40).map(line).collect::<String>().into_bytes()).collect()
    }

    fn dictionary() -> Vec<u8> {
        let mut samples = Samples::default();
        texts().iter().for_each(|text| samples.add(text));
        samples.train()
    }

    #[test]
    fn units_round_trip_and_are_smaller_with_a_dictionary() {
        let dictionary = dictionary();
        assert!(!dictionary.is_empty() && dictionary.len() <= DICTIONARY_BYTES);
        let mut sizes = Vec::new();
        for dictionary in [&[], dictionary.as_slice()] {
            let mut compressor = Compressor::new(dictionary);
            let mut size = 0;
            for text in texts() {
                let stored = compressor.compress(&text).unwrap();
                size += stored.len();
                let mut unit = Vec::new();
                let owner = dictionary.len() as u64;
                assert!(decompress(stored, text.len(), owner, dictionary, &mut unit));
                assert!(unit == text);
            }
            sizes.push(size);
        }
        assert!(sizes[1] * 2 < sizes[0], "{sizes:?}");
    }

    #[test]
    fn incompressible_units_are_stored_unchanged() {
        let dictionary = dictionary();
        let noise: Vec<u8> = (0..500u32)
            .flat_map(|n| xxhash_rust::xxh3::xxh3_64(&n.to_le_bytes()).to_le_bytes())
            .collect();
        let mut compressor = Compressor::new(&dictionary);
        assert_eq!(compressor.compress(&noise).unwrap(), noise);
        assert_eq!(compressor.compress(b"a").unwrap(), b"a");
        assert_eq!(compress_quickly(&noise, &mut Vec::new()).unwrap(), noise);
    }

    #[test]
    fn damage_is_reported() {
        let dictionary = dictionary();
        let text = &texts()[7];
        let mut compressor = Compressor::new(&dictionary);
        let stored = compressor.compress(text).unwrap().to_vec();
        let read = |stored: &[u8], length, owner, dictionary: &[u8]| {
            let mut unit = Vec::new();
            decompress(stored, length, owner, dictionary, &mut unit).then_some(unit)
        };
        assert_eq!(read(&stored[..stored.len() - 1], text.len(), 1, &dictionary), None);
        assert_eq!(read(&stored, text.len() - 1, 1, &dictionary), None);
        assert_eq!(read(&stored, text.len(), 2, &[]), None, "matches reach into the dictionary");
        assert_eq!(read(&stored, text.len(), 1, &dictionary).as_ref(), Some(text));
    }
}
