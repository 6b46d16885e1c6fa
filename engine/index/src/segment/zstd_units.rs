//! Compresses the units of the history with Zstandard.
//!
//! The history has several times as much text as the code, and is searched less often. So its units are smaller on
//! disk than with LZ4, and take longer to decompress.

use std::cell::RefCell;

use zstd::zstd_safe::{DCtx, DDict, compress_bound};

use crate::IndexError;

/// Higher levels save little space and slow down indexing.
const LEVEL: i32 = 6;

pub(super) struct ZstdCompressor {
    context: zstd::bulk::Compressor<'static>,
    buffer: Vec<u8>,
}

impl ZstdCompressor {
    pub(super) fn new(dictionary: &[u8]) -> Result<Self, IndexError> {
        let context = zstd::bulk::Compressor::with_dictionary(LEVEL, dictionary).map_err(failed)?;
        Ok(Self { context, buffer: Vec::new() })
    }

    pub(super) fn compress(&mut self, unit: &[u8]) -> Result<&[u8], IndexError> {
        self.buffer.clear();
        self.buffer.reserve(compress_bound(unit.len()));
        self.context.compress_to_buffer(unit, &mut self.buffer).map_err(failed)?;
        Ok(&self.buffer)
    }
}

fn failed(error: std::io::Error) -> IndexError {
    IndexError::io("cannot compress", "a unit of the history")(error)
}

thread_local! {
    static CONTEXT: RefCell<Option<DCtx<'static>>> = RefCell::new(DCtx::try_create());
}

/// Decompresses the units of one segment. It holds the segment's dictionary, or `None` if that is invalid.
pub(super) struct ZstdDecompressor(Option<DDict<'static>>);

impl ZstdDecompressor {
    pub(super) fn new(dictionary: &[u8]) -> Self {
        Self(DDict::try_create(dictionary))
    }

    /// Returns `false` unless the stored bytes are a unit of `length` bytes.
    pub(super) fn decompress(&self, stored: &[u8], length: usize, unit: &mut Vec<u8>) -> bool {
        unit.clear();
        unit.reserve(length);
        CONTEXT.with_borrow_mut(|context| {
            context.as_mut().zip(self.0.as_ref()).is_some_and(|(context, dictionary)| {
                context.decompress_using_ddict(unit, stored, dictionary) == Ok(length)
            })
        })
    }
}
