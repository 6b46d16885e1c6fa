//! Reads a document of the shortlist, and notes the terms in its passages and in the names of its definitions.

use std::ops::Range;

use aeterna_query::SymbolKind;

use super::passages;
use super::scan::{Occurrence, scan};
use super::shortlist::SetWeights;
use super::terms::{Question, TermSet};
use super::weights;
use crate::search::candidates::order::Candidate;
use crate::search::candidates::segment::SegmentCandidates;
use crate::search::verify::line_feeds::count_line_feeds;
use crate::search::verify::verifier::{Interrupted, Verifier};
use crate::segment::symbols::StoredSymbol;
use crate::segment::tables::Piece;
use crate::sort::SharedSort;

/// Only this many pieces of a large document are read, so that it does not use up the budget.
pub(super) const MAX_PIECES: usize = 6;

/// The terms, passages and definitions found in a document. They do not depend on the weights of the terms, which are
/// not final yet.
pub(super) struct Reading {
    pub(super) candidate: Candidate,
    /// Ascending and without overlaps.
    pub(super) occurrences: Vec<Occurrence>,
    /// Passages with occurrences, ascending.
    pub(super) passages: Vec<Passage>,
    /// Definitions with occurrences in their names, ascending.
    pub(super) definitions: Vec<Definition>,
    pub(super) pieces: Vec<PieceTerms>,
    /// Length of the text that was read, in bytes.
    pub(super) bytes: u32,
}

pub(super) struct Passage {
    /// Place in the content, without blank lines at its ends.
    pub(super) bytes: Range<u32>,
    /// Indexes in [`Reading::occurrences`].
    pub(super) occurrences: Range<usize>,
}

pub(super) struct Definition {
    pub(super) role: Role,
    /// Indexes in [`Reading::occurrences`].
    pub(super) occurrences: Range<usize>,
    /// Share of the name that terms cover.
    pub(super) share: f32,
    /// Weight of the question's name that equals this one, or 0.
    pub(super) named: f32,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Type,
    Function,
    /// A constant, a field or the like. It starts no passage.
    Other,
}

/// A sample of how far trigram lists overstate the frequency of terms.
pub(super) struct PieceTerms {
    /// Terms that the piece may contain, according to the trigram lists.
    pub(super) listed: TermSet,
    pub(super) found: TermSet,
}

impl Role {
    /// Returns the weight of a term in the name of this kind of definition.
    pub(super) fn factor(self) -> f32 {
        if self == Self::Other { weights::OTHER_DEFINITION } else { 1.0 }
    }

    pub(super) fn for_kind(kind: SymbolKind) -> Self {
        match kind {
            SymbolKind::Class
            | SymbolKind::Struct
            | SymbolKind::Enum
            | SymbolKind::Union
            | SymbolKind::Interface
            | SymbolKind::Trait
            | SymbolKind::Object
            | SymbolKind::Type
            | SymbolKind::Module => Self::Type,
            SymbolKind::Function
            | SymbolKind::Method
            | SymbolKind::Constructor
            | SymbolKind::Macro
            | SymbolKind::Impl => Self::Function,
            SymbolKind::Constant
            | SymbolKind::Variable
            | SymbolKind::Namespace
            | SymbolKind::Event
            | SymbolKind::Property
            | SymbolKind::Field
            | SymbolKind::EnumMember => Self::Other,
        }
    }
}

impl Reading {
    /// Reads the most promising pieces of a document. Returns `None` if the document does not satisfy the qualifiers.
    /// `units` has the terms of each unit of its segment, and `buffer` is for reuse.
    pub(super) fn new(
        question: &Question,
        verifier: &mut Verifier,
        candidate: Candidate,
        units: &[TermSet],
        weights: &SetWeights,
        buffer: &mut Vec<u8>,
    ) -> Result<Option<Self>, Interrupted> {
        let Candidate { segment, document } = candidate;
        if !verifier.satisfies(segment, document)? {
            return Ok(None);
        }
        let candidates = &verifier.segments[segment as usize];
        let blob = candidates.view.documents.get(document).blob;
        let symbols = verifier.stored_symbols(segment, blob, u32::MAX)?;
        candidates.view.check_pieces(document)?;
        let pieces = best_pieces(question, candidates, blob, &symbols, units, weights);
        let mut reading = Self {
            candidate,
            occurrences: Vec::new(),
            passages: Vec::new(),
            definitions: Vec::new(),
            pieces: Vec::new(),
            bytes: 0,
        };
        for (offset, piece) in pieces {
            let text = verifier.piece_text(segment, &piece)?;
            let occurrences = scan(question, text, buffer);
            let found = occurrences.iter().fold(0, |terms, one| terms | 1 << one.term);
            reading.pieces.push(PieceTerms { listed: units[piece.unit as usize], found });
            reading.bytes += piece.length;
            if !occurrences.is_empty() {
                let symbols = within(&symbols, offset, &piece);
                let first = reading.occurrences.len();
                reading.add_occurrences(text, offset, piece.line, occurrences);
                reading.add_passages(text, offset, symbols, first);
                reading.add_definitions(question, text, offset, symbols, first);
            }
        }
        Ok(Some(reading))
    }

    fn add_occurrences(&mut self, text: &[u8], offset: u32, mut line: u32, found: Vec<Occurrence>) {
        let mut counted = 0;
        self.occurrences.extend(found.into_iter().map(|one| {
            line += count_line_feeds(&text[counted..one.start as usize]);
            counted = one.start as usize;
            Occurrence { start: offset + one.start, end: offset + one.end, line, ..one }
        }));
    }

    /// Returns the index of the first occurrence from `from` on that starts at `offset` or later.
    fn skip_to(&self, from: usize, offset: u32) -> usize {
        from + self.occurrences[from..].iter().take_while(|one| one.start < offset).count()
    }

    /// Adds the passages of a piece, whose occurrences are those from `next` on.
    fn add_passages(
        &mut self,
        text: &[u8],
        offset: u32,
        symbols: &[StoredSymbol],
        mut next: usize,
    ) {
        let starting = symbols.iter().filter(|symbol| Role::for_kind(symbol.kind) != Role::Other);
        for range in passages::cut(text, starting.map(|symbol| (symbol.start - offset) as usize)) {
            let occurrences = next..self.skip_to(next, offset + range.end as u32);
            next = occurrences.end;
            if !occurrences.is_empty() {
                let text = &text[range.clone()];
                let start = range.end - text.trim_ascii_start().len();
                let end = range.start + text.trim_ascii_end().len();
                let bytes = offset + start as u32..offset + end as u32;
                self.passages.push(Passage { bytes, occurrences });
            }
        }
    }

    /// Adds the definitions of a piece, whose occurrences are those from `next` on.
    fn add_definitions(
        &mut self,
        question: &Question,
        text: &[u8],
        offset: u32,
        symbols: &[StoredSymbol],
        mut next: usize,
    ) {
        for symbol in symbols {
            next = self.skip_to(next, symbol.start);
            let occurrences = next..self.skip_to(next, symbol.start + symbol.length);
            let start = (symbol.start - offset) as usize;
            let Some(name) = text.get(start..start + symbol.length as usize) else { continue };
            if occurrences.is_empty() {
                continue;
            }
            let letters = name.iter().filter(|byte| !byte.is_ascii_punctuation()).count();
            let covered =
                self.occurrences[occurrences.clone()].iter().map(|one| one.end - one.start);
            let share = (covered.sum::<u32>() as f32 / letters.max(1) as f32).min(1.0);
            let role = Role::for_kind(symbol.kind);
            let named = named(question, name);
            self.definitions.push(Definition { role, occurrences, share, named });
        }
    }
}

/// Returns the most promising pieces of a blob in ascending order, with their offsets.
pub(super) fn best_pieces(
    question: &Question,
    segment: &SegmentCandidates,
    blob: u32,
    symbols: &[StoredSymbol],
    units: &[TermSet],
    weights: &SetWeights,
) -> Vec<(u32, Piece)> {
    let mut pieces = Vec::from_iter(segment.pieces_of(segment.view.blobs.get(blob)));
    if pieces.len() > MAX_PIECES {
        // Positive numbers are ordered like their bits.
        pieces.order_by_key(|(offset, piece)| {
            let names = may_define(question, within(symbols, *offset, piece));
            let promise = weights.sum(units[piece.unit as usize]) * (1.0 + f32::from(names));
            std::cmp::Reverse(promise.abs().to_bits())
        });
        pieces.truncate(MAX_PIECES);
        pieces.order_by_key(|(offset, _)| *offset);
    }
    pieces
}

/// Returns the symbols whose names start in a piece.
fn within<'a>(symbols: &'a [StoredSymbol], offset: u32, piece: &Piece) -> &'a [StoredSymbol] {
    let before = |end: u32| symbols.partition_point(|symbol| symbol.start < end);
    &symbols[before(offset)..before(offset + piece.length)]
}

/// Returns whether one of the symbols is as long as a name of the question.
fn may_define(question: &Question, symbols: &[StoredSymbol]) -> bool {
    let mut lengths = question.names.iter().map(|name| name.written.len());
    lengths.any(|length| symbols.iter().any(|symbol| symbol.length as usize == length))
}

/// Returns the weight with which the question asks for a definition's name, or for its last part.
fn named(question: &Question, name: &[u8]) -> f32 {
    let last = name.rsplit(|byte| matches!(byte, b'.' | b':')).next().unwrap_or(name);
    let weights = question.names.iter().map(|asked| match asked.written.as_bytes() {
        written if written == last => asked.weight,
        written if written.eq_ignore_ascii_case(last) => asked.weight * weights::OTHER_CASE,
        _ => 0.0,
    });
    weights.fold(0.0, f32::max)
}
