//! The lines format: the answer of a search as frames, for clients that print matching lines.
//!
//! A frame is a byte for its kind, the length of its payload as 8 bytes in big-endian order, and the payload. The
//! last frame is of the kind [`END`]. An answer without it was cut.

use std::io::{self, Read};

use aeterna_index::search::FileLines;

/// Media type of the format.
pub const LINES_TYPE: &str = "application/vnd.aeterna.lines";
/// Upper bound of `pageSize` in this format.
pub const MAX_LINES_PAGE: u64 = 10_000;

/// Value of the header `Prefer` that asks for results by repository and path, with cursors that do not expire.
pub const FILE_ORDER: &str = "order=files";

/// Kind of a frame with the matching lines of a file: its repository, NUL, its path, NUL, and [`FileLines::text`].
/// It has no revision, so a file that the default branch lacks comes as a [`RESULT`].
pub const FILE: u8 = b'F';
/// Kind of a frame with a [`SearchResult`](super::search::SearchResult) as JSON.
pub const RESULT: u8 = b'R';
/// Kind of a frame with the [`SearchAnswer`](super::search::SearchAnswer) as JSON, without its results.
pub const END: u8 = b'E';

const HEADER_BYTES: usize = 9;

/// Returns the start of a frame.
pub fn header(kind: u8, length: usize) -> [u8; HEADER_BYTES] {
    let mut header = [kind; HEADER_BYTES];
    header[1..].copy_from_slice(&(length as u64).to_be_bytes());
    header
}

/// Reads the start of a frame. Returns its kind and the length of its payload.
pub fn read_header(from: &mut impl Read) -> io::Result<(u8, u64)> {
    let mut header = [0; HEADER_BYTES];
    from.read_exact(&mut header)?;
    let [kind, length @ ..] = header;
    Ok((kind, u64::from_be_bytes(length)))
}

/// Writes a whole [`FILE`] frame.
pub fn write_file(file: FileLines<'_>, into: &mut Vec<u8>) {
    let payload: [&[u8]; 5] = [file.repository.as_bytes(), b"\0", file.path, b"\0", file.text];
    let length: usize = payload.iter().map(|part| part.len()).sum();
    into.reserve_exact(HEADER_BYTES + length);
    into.extend_from_slice(&header(FILE, length));
    payload.iter().for_each(|part| into.extend_from_slice(part));
}

/// Splits the payload of a [`FILE`] frame into repository, path and lines.
pub fn split_file(payload: &[u8]) -> Option<[&[u8]; 3]> {
    let mut parts = payload.splitn(3, |byte| *byte == 0);
    Some([parts.next()?, parts.next()?, parts.next()?])
}
