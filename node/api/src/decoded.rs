//! Adjusts the offsets in chunks of files that are not UTF-8.

use std::borrow::Cow;

use super::search::{Chunk, Position};

impl Chunk {
    /// Returns the chunk with offsets that count bytes of the decoded text instead of the file, so
    /// that they point into `content`.
    pub fn readable(&self) -> Cow<'_, Self> {
        if self.encoding.is_none() {
            return Cow::Borrowed(self);
        }
        let mut chunk = self.clone();
        (chunk.content_base64, chunk.encoding) = (None, None);
        let symbols = chunk.symbols.iter_mut().map(|symbol| &mut symbol.range);
        for range in chunk.ranges.iter_mut().chain(symbols) {
            for position in [&mut range.start, &mut range.end] {
                position.offset = self.start.offset + self.place(*position) as u64;
            }
        }
        Cow::Owned(chunk)
    }

    /// Converts a line and column to an offset in `content`.
    fn place(&self, position: Position) -> usize {
        let Some(line) = position.line.checked_sub(self.start.line) else { return 0 };
        let first = if line == 0 { self.start.column } else { 1 };
        let mut rest = self.content.as_str();
        for _ in 0..line {
            let Some((_, after)) = rest.split_once('\n') else { return self.content.len() };
            rest = after;
        }
        let characters = position.column.saturating_sub(first) as usize;
        let within = rest.char_indices().nth(characters).map_or(rest.len(), |(at, _)| at);
        self.content.len() - rest.len() + within
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::Range;

    #[test]
    fn offsets_point_into_the_text() {
        let position = |offset, line, column| Position { offset, line, column };
        let chunk = Chunk {
            content: "é größe\nüß größe".to_owned(),
            content_base64: Some("not looked at".to_owned()),
            encoding: Some("UTF-16LE".to_owned()),
            start: position(20, 4, 3),
            ranges: vec![
                Range { start: position(24, 4, 5), end: position(34, 4, 10) },
                Range { start: position(42, 5, 4), end: position(52, 5, 9) },
            ],
            symbols: Vec::new(),
            cut: false,
        };
        let readable = chunk.readable();
        for range in &readable.ranges {
            let inside = |at: Position| (at.offset - chunk.start.offset) as usize;
            assert_eq!(&readable.content[inside(range.start)..inside(range.end)], "größe");
        }
        assert_eq!((&readable.content_base64, &readable.encoding), (&None, &None));
    }
}
