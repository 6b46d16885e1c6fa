//! Scanning functions. The lexer reads ahead only through these, so tests can count the bytes that it reads.

#[cfg(test)]
thread_local! {
    pub static BYTES_READ: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

fn record(_bytes: usize) {
    #[cfg(test)]
    BYTES_READ.set(BYTES_READ.get() + _bytes + 1);
}

/// Returns the position of the first byte at or after `from` that `accepts` refuses, or the end of the text.
pub(super) fn skip(text: &[u8], from: usize, accepts: impl Fn(u8) -> bool) -> usize {
    let rest = text.get(from..).unwrap_or_default();
    let length = rest.iter().position(|byte| !accepts(*byte)).unwrap_or(rest.len());
    record(length);
    text.len() - rest.len() + length
}

pub(super) fn find(text: &[u8], from: usize, wanted: &[u8]) -> Option<usize> {
    let rest = text.get(from..)?;
    let found = memchr::memmem::find(rest, wanted);
    record(found.unwrap_or(rest.len()));
    found.map(|at| from + at)
}

pub(super) fn line_end(text: &[u8], from: usize) -> usize {
    skip(text, from, |byte| !matches!(byte, b'\n' | b'\r'))
}

/// Returns the start of the next line, or the end of the text.
pub(super) fn next_line(text: &[u8], from: usize) -> usize {
    text.len().min(skip(text, from, |byte| byte != b'\n') + 1)
}

pub(crate) fn skip_blanks(text: &[u8], from: usize) -> usize {
    skip(text, from, |byte| matches!(byte, b' ' | b'\t'))
}

pub(super) fn is_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || byte >= 0x80
}
