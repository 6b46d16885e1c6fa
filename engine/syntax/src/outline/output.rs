//! The text of an outline, with the origin of each part.

use std::ops::Range;

use super::declaration::Head;
use crate::symbols::Symbol;

/// A range of bytes in the content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Span {
    pub(super) start: u32,
    pub(super) end: u32,
}

impl Span {
    pub(super) fn of(self, content: &[u8]) -> &[u8] {
        content.get(self.start as usize..self.end as usize).unwrap_or_default()
    }

    pub(super) fn is_empty(self) -> bool {
        self.start >= self.end
    }
}

#[derive(Clone, Copy)]
struct Piece {
    /// Start in the outline.
    at: u32,
    /// Start in the content.
    source: u32,
    /// Whether the part was copied from the content. If not, all its bytes map to the byte at `source`.
    verbatim: bool,
}

#[derive(Default)]
pub(super) struct Output {
    text: Vec<u8>,
    pieces: Vec<Piece>,
}

impl Output {
    pub(super) fn text(&self) -> &[u8] {
        &self.text
    }

    fn piece(&mut self, source: u32, verbatim: bool) {
        // An outline is shorter than four times its content. Text beyond 4 GiB has no position.
        let at = u32::try_from(self.text.len()).unwrap_or(u32::MAX);
        self.pieces.push(Piece { at, source, verbatim });
    }

    /// Appends text that is not in the content. All its bytes map to the content offset `source`.
    pub(super) fn literal(&mut self, text: &[u8], source: u32) {
        self.piece(source, false);
        self.text.extend_from_slice(text);
    }

    pub(super) fn verbatim(&mut self, content: &[u8], span: Span) {
        self.piece(span.start, true);
        self.text.extend_from_slice(span.of(content));
    }

    pub(super) fn verbatim_byte(&mut self, byte: u8, at: u32) {
        self.piece(at, true);
        self.text.push(byte);
    }

    /// Appends `struct tag {`.
    pub(super) fn aggregate(&mut self, content: &[u8], head: &Head, is_typedef: bool, open: u32) {
        if is_typedef {
            self.literal(b"typedef ", head.start);
        }
        self.verbatim(content, head.keyword);
        self.literal(b" ", head.keyword.end);
        if let Some(tag) = head.tag {
            self.verbatim(content, tag);
        }
        self.verbatim_byte(b'{', open);
    }

    /// Returns the current end of the outline, for [`Self::undo`].
    pub(super) fn mark(&self) -> (usize, usize) {
        (self.text.len(), self.pieces.len())
    }

    /// Removes everything that was written since `mark`.
    pub(super) fn undo(&mut self, mark: (usize, usize)) {
        self.text.truncate(mark.0);
        self.pieces.truncate(mark.1);
    }

    /// Converts a symbol's positions from the outline to the content.
    pub(super) fn map_symbol(&self, symbol: &mut Symbol) {
        for range in [&mut symbol.name, &mut symbol.extent] {
            *range = self.map_range(range);
        }
        // The first word of a definition may have been moved.
        symbol.extent.start = symbol.extent.start.min(symbol.name.start);
        symbol.extent.end = symbol.extent.end.max(symbol.name.end);
    }

    /// Converts a range from the outline to the content.
    pub(super) fn map_range(&self, range: &Range<u32>) -> Range<u32> {
        let start = self.source(range.start);
        let end = self.source(range.end.saturating_sub(1)).saturating_add(1);
        start..end.max(start)
    }

    fn source(&self, at: u32) -> u32 {
        let index = self.pieces.partition_point(|piece| piece.at <= at);
        match index.checked_sub(1).and_then(|index| self.pieces.get(index)) {
            Some(piece) if piece.verbatim => piece.source + (at - piece.at),
            Some(piece) => piece.source,
            None => 0,
        }
    }
}
