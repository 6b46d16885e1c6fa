//! Finds the definitions of a document whose names match an atom.

use aeterna_query::tree::Case;

use super::containers::Containers;
use super::line_feeds::count_line_feeds;
use super::verifier::{AtomMatches, Hit, Interrupted, SYMBOL_STEPS, Verifier};
use crate::search::compile::query::{Atom, Finds, SymbolScope};
use crate::search::running::pace::{Pace, Stopped};
use crate::segment::tables::{Blob, Piece};

impl Verifier<'_> {
    pub(super) fn definitions(
        &mut self,
        number: usize,
        scope: &SymbolScope,
        segment: u32,
        document: u32,
    ) -> Result<AtomMatches, Interrupted> {
        let mut found = AtomMatches::default();
        let atom = &self.query.atoms[number];
        let view = &self.segments[segment as usize].view;
        let blob = view.documents.get(document).blob;
        if !self.segments[segment as usize].may_define(number, blob) {
            return Ok(found);
        }
        let record = view.blobs.get(blob);
        let pieces = self.candidate_pieces(number, segment, &record);
        if pieces.is_empty() {
            return Ok(found);
        }
        let Some(file) = self.segments[segment as usize].loaded.symbols.as_ref() else {
            return Ok(found);
        };
        // A generated file can have a hundred thousand definitions in other pieces. They matter only as containers.
        let symbols = if scope.container.is_empty() {
            let ranges = pieces.iter().map(|(offset, piece)| *offset..offset + piece.length);
            file.symbols_within(blob, &Vec::from_iter(ranges))?
        } else {
            file.symbols(blob)?
        };
        let mut containers = Containers::new(&atom.pattern, &symbols, segment, document);
        // Letters that differ only in case can differ in length.
        let name = if atom.pattern.case == Case::Sensitive { scope.name.as_ref() } else { None };
        for (offset, piece) in pieces {
            let [first, end] = [offset, offset + piece.length]
                .map(|start| symbols.partition_point(|symbol| symbol.start < start));
            let mut counted = 0;
            let mut line = piece.line;
            for symbol in &symbols[first..end] {
                self.pace.take(SYMBOL_STEPS)?;
                let length = symbol.length as usize;
                if scope.kind.is_some_and(|kind| kind != symbol.kind)
                    || name.is_some_and(|name| name.len() != length)
                    || length < atom.plan.min_len
                {
                    continue;
                }
                let slot = self.load(segment, piece.unit)?;
                let at = (symbol.start - offset) as usize;
                let end = symbol.start + symbol.length;
                let text = self.slice(slot, segment, &piece)?;
                let matches = match text.get(at..at + length) {
                    Some(name) => matches_name(atom, name, &self.pace)?,
                    // The name continues in the next piece, as its line is longer than a unit.
                    None => {
                        let name = self.text(segment, &record, symbol.start..end)?;
                        matches_name(atom, &name, &self.pace)?
                    }
                };
                if !matches || !containers.enclose(self, symbol, &scope.container)? {
                    continue;
                }
                // Reading other pieces may have replaced this one in its slot.
                line += count_line_feeds(&self.piece_text(segment, &piece)?[counted..at]);
                counted = at;
                // Parsing limits the number of definitions per content, so all are kept.
                found.lines += u64::from(found.hits.last().is_none_or(|last| last.line != line));
                found.count += 1;
                let start = symbol.start;
                let number = number as u16;
                found.hits.push(Hit {
                    start,
                    end,
                    line,
                    atom: number,
                    word_start: true,
                    word_end: true,
                });
                if self.has_enough(atom, &found) {
                    return Ok(found);
                }
            }
        }
        Ok(found)
    }

    /// Returns the pieces of a content in which a name with a match of an atom may start, each with its offset.
    fn candidate_pieces(&self, number: usize, segment: u32, blob: &Blob) -> Vec<(u32, Piece)> {
        let candidates = &self.segments[segment as usize];
        let mut pieces = Vec::<(u32, Piece)>::new();
        let mut offset = blob.length;
        for piece in blob.piece_range().rev().map(|piece| candidates.view.pieces.get(piece)) {
            offset = offset.saturating_sub(piece.length);
            let continues = pieces.last().is_some_and(|(_, next)| next.line == piece.line);
            if continues || candidates.may_hold(number, piece.unit) {
                pieces.push((offset, piece));
            }
        }
        pieces.reverse();
        pieces
    }
}

/// A pattern like `^name$` does not match one line of a longer name. The table of names could not find that line.
fn matches_name(atom: &Atom, name: &[u8], pace: &Pace) -> Result<bool, Stopped> {
    if let Some(names) = atom.similar_names() {
        return Ok(names.accepts(name));
    }
    let is_one_line = !atom.plan.crosses_lines
        && matches!(&atom.finds, Finds::Regex(expression) if expression.is_anchored());
    Ok(atom.finds.is_match(name, pace)?
        && !(is_one_line && memchr::memchr2(b'\n', b'\r', name).is_some()))
}
