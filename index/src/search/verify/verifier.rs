//! Checks candidates against their content, so that the results equal those of a full scan.

use std::ops::Range;
use std::sync::Arc;

use aeterna_query::HistoryKind;
use aeterna_query::tree::Case;

use super::containers::Containers;
use super::line_feeds::count_line_feeds;
use super::scan::Scan;
use crate::IndexError;
use crate::search::candidates::segment::SegmentCandidates;
use crate::search::compile::query::{Compiled, Expr, SymbolScope};
use crate::search::results::unit_cache::{Key, UnitCache};
use crate::search::running::pace::{Pace, Stopped};
use crate::segment::symbols::StoredSymbol;
use crate::segment::tables::{Blob, Piece};

/// Number of decompressed units that a thread caches. Neighbouring documents share units, and all patterns of a query
/// are searched in the same ones.
const CACHED_UNITS: usize = 16;
const NO_UNIT: Key = (u32::MAX, u32::MAX);
/// Steps, as counted by `Pace`, that one definition costs besides the search in its name.
pub(crate) const SYMBOL_STEPS: usize = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Hit {
    pub(crate) start: u32,
    pub(crate) end: u32,
    /// 0-based line of the start.
    pub(crate) line: u32,
    pub(crate) atom: u16,
    /// Whether a word starts at `start`, and whether one ends at `end`.
    pub(crate) word_start: bool,
    pub(crate) word_end: bool,
}

/// Matches of one atom in one document.
#[derive(Clone, Default)]
pub(crate) struct AtomMatches {
    /// The first matches, as many as the verifier keeps.
    pub(crate) hits: Vec<Hit>,
    /// Number of all matches.
    pub(crate) count: u64,
    pub(crate) lines: u64,
    /// Whether the atom matches the content, the path or a symbol.
    pub(crate) matched: bool,
}

pub(crate) struct Verified {
    pub(crate) segment: u32,
    pub(crate) document: u32,
    /// Matches of all positive atoms, ascending and without overlaps.
    pub(crate) hits: Vec<Hit>,
    pub(crate) count: u64,
    pub(crate) lines: u64,
    pub(crate) path_ranges: Vec<(u32, u32)>,
    /// For a question, the bytes whose lines are shown. The hits lie in these lines.
    pub(crate) passage: Option<Range<u32>>,
    pub(crate) score: f32,
    /// The serialized result, if it was made during verification.
    pub(crate) written: Option<Vec<u8>>,
}

impl Verified {
    /// Returns the number of matches in the content, or in the path if the content has none.
    pub(crate) fn matches(&self) -> u64 {
        if self.count > 0 { self.count } else { self.path_ranges.len() as u64 }
    }
}

/// Reason why verification ended early: a limit, or an index that cannot be read.
pub(crate) enum Interrupted {
    Budget,
    Index(IndexError),
}

impl From<IndexError> for Interrupted {
    fn from(error: IndexError) -> Self {
        Self::Index(error)
    }
}

impl From<Stopped> for Interrupted {
    fn from(Stopped: Stopped) -> Self {
        Self::Budget
    }
}

pub(crate) struct Verifier<'a> {
    pub(crate) query: &'a Compiled,
    pub(crate) segments: &'a [SegmentCandidates<'a>],
    pub(crate) pace: Pace<'a>,
    pub(crate) keep_hits: usize,
    cache: Vec<(Key, Arc<Vec<u8>>)>,
    next_slot: usize,
    /// Units that other verifiers of the search have read.
    kept: Option<&'a UnitCache>,
    pub(crate) whole: Vec<u8>,
    /// Segment and number of the content in `whole`.
    whole_of: Option<(u32, u32)>,
    pub(crate) found: Vec<Option<AtomMatches>>,
    /// For each atom, the cached matches of the last content, keyed by segment and content number.
    shared: Vec<Option<((u32, u32), AtomMatches)>>,
}

impl<'a> Verifier<'a> {
    /// Creates a verifier that counts all matches of a document and keeps the first `keep`.
    pub(crate) fn new(
        query: &'a Compiled,
        segments: &'a [SegmentCandidates<'a>],
        pace: Pace<'a>,
        keep: usize,
    ) -> Self {
        Self {
            query,
            segments,
            pace,
            keep_hits: keep,
            cache: Vec::new(),
            next_slot: 0,
            kept: None,
            whole: Vec::new(),
            whole_of: None,
            found: Vec::new(),
            shared: vec![None; query.atoms.len()],
        }
    }

    /// Reads units from `kept` if possible, instead of decompressing them again.
    pub(crate) fn with_cache(self, kept: Option<&'a UnitCache>) -> Self {
        Self { kept, ..self }
    }

    /// Keeps the cached texts of a matching document, from which its result will be made.
    pub(crate) fn keep_texts(&self, verified: &Verified, kept: &UnitCache) {
        let candidates = &self.segments[verified.segment as usize];
        let unit = |piece| candidates.view.pieces.get(piece).unit;
        let pieces = candidates.blob_of(verified.document).piece_range();
        let (Some(first), Some(last)) = (pieces.clone().next(), pieces.last()) else { return };
        let units = unit(first)..=unit(last);
        for (key, text) in &self.cache {
            if key.0 == verified.segment && units.contains(&key.1) {
                kept.keep(*key, text);
            }
        }
    }

    /// Returns the matches and the score of a document, or `None` if it does not satisfy the query.
    pub(crate) fn verify(
        &mut self,
        segment: u32,
        document: u32,
    ) -> Result<Option<Verified>, Interrupted> {
        let Some(verified) = self.count(segment, document)? else { return Ok(None) };
        Ok(Some(Verified { score: self.score(&verified)?, ..verified }))
    }

    /// Like [`verify`](Self::verify), without a score.
    pub(crate) fn count(
        &mut self,
        segment: u32,
        document: u32,
    ) -> Result<Option<Verified>, Interrupted> {
        if !self.satisfies(segment, document)? {
            return Ok(None);
        }
        for number in 0..self.query.atoms.len() {
            if self.query.atoms[number].positive {
                self.find(number, segment, document)?;
            }
        }
        let mut verified = Verified {
            segment,
            document,
            hits: Vec::new(),
            count: 0,
            lines: 0,
            path_ranges: self.path_ranges(segment, document)?,
            passage: None,
            score: 0.0,
            written: None,
        };
        self.merge_hits(&mut verified)?;
        Ok(Some(verified))
    }

    /// Returns whether a document satisfies the query.
    pub(crate) fn satisfies(&mut self, segment: u32, document: u32) -> Result<bool, Interrupted> {
        if self.query.reads_content() {
            self.segments[segment as usize].view.check_pieces(document)?;
        }
        self.found.clear();
        self.found.resize(self.query.atoms.len(), None);
        self.holds(&self.query.expr, segment, document)
    }

    fn holds(&mut self, expr: &'a Expr, segment: u32, document: u32) -> Result<bool, Interrupted> {
        Ok(match expr {
            Expr::All => true,
            Expr::Nothing => false,
            Expr::Filter(number) => {
                self.segments[segment as usize].filters[*number].contains(document)
            }
            Expr::Not(child) => !self.holds(child, segment, document)?,
            Expr::Atom(number) => {
                self.find(*number, segment, document)?;
                self.found[*number].as_ref().is_some_and(|found| found.matched)
            }
            Expr::And(children) => {
                for child in children {
                    if !self.holds(child, segment, document)? {
                        return Ok(false);
                    }
                }
                true
            }
            Expr::Or(children) => {
                for child in children {
                    if self.holds(child, segment, document)? {
                        return Ok(true);
                    }
                }
                false
            }
        })
    }

    /// Searches for an atom, once per document.
    fn find(&mut self, number: usize, segment: u32, document: u32) -> Result<(), Interrupted> {
        if self.found[number].is_some() {
            return Ok(());
        }
        let atom = &self.query.atoms[number];
        let candidates = &self.segments[segment as usize];
        let blob = candidates.view.documents.get(document).blob;
        let mut found = match &atom.symbol {
            Some(scope) => self.symbols(number, scope, segment, document)?,
            None if atom.in_content && self.query.history == Some(HistoryKind::Diff) => {
                self.changed_lines(number, segment, document)?
            }
            None if atom.is_narrowed() => self.narrowed(number, segment, document)?,
            None if atom.in_content => self.content_once(number, segment, blob)?,
            None => AtomMatches::default(),
        };
        found.matched |= found.count > 0 || candidates.paths[number].contains(document);
        self.found[number] = Some(found);
        Ok(())
    }

    /// Scans a content once for all of its documents that are verified in a row, such as those of forks.
    fn content_once(
        &mut self,
        number: usize,
        segment: u32,
        blob: u32,
    ) -> Result<AtomMatches, Interrupted> {
        if let Some((key, found)) = &self.shared[number]
            && *key == (segment, blob)
        {
            return match self.pace.matched(found.count) {
                true => Ok(found.clone()),
                false => Err(Interrupted::Budget),
            };
        }
        let found = self.content(number, segment, blob)?;
        // Copying the matches costs less than reading whether the content has further documents.
        self.shared[number] = Some(((segment, blob), found.clone()));
        Ok(found)
    }

    pub(crate) fn content(
        &mut self,
        number: usize,
        segment: u32,
        blob: u32,
    ) -> Result<AtomMatches, Interrupted> {
        let atom = &self.query.atoms[number];
        let candidates = &self.segments[segment as usize];
        let record = candidates.view.blobs.get(blob);
        let mut found = AtomMatches::default();
        if record.omitted != 0 {
            return Ok(found);
        }
        if record.pieces > 1 && atom.plan.crosses_lines && !record.cut_line {
            self.scan_spans(number, segment, blob, &mut found)?;
            return Ok(found);
        }
        if record.pieces == 0 || record.cut_line {
            let first =
                record.piece_range().next().map(|piece| candidates.view.pieces.get(piece).unit);
            if first.is_some_and(|unit| !candidates.may_hold(number, unit)) {
                return Ok(found);
            }
            self.load_whole(segment, blob)?;
            let scan = Scan { atom, number, offset: 0, line: 0, last: true };
            scan.run(&self.whole, &mut found, self.keep_hits, &self.pace)?;
            return Ok(found);
        }
        let mut offset = 0;
        for piece in record.piece_range() {
            let last = piece + 1 == record.first_piece + record.pieces;
            let piece = candidates.view.pieces.get(piece);
            if candidates.may_hold(number, piece.unit) {
                let slot = self.load(segment, piece.unit)?;
                let text = self.slice(slot, segment, &piece)?;
                let scan = Scan { atom, number, offset, line: piece.line, last };
                scan.run(text, &mut found, self.keep_hits, &self.pace)?;
            }
            offset += piece.length;
        }
        Ok(found)
    }

    /// Returns the cache slot of a unit, which is read if necessary.
    pub(crate) fn load(&mut self, segment: u32, unit: u32) -> Result<usize, Interrupted> {
        let key = (segment, unit);
        if let Some(slot) = self.cache.iter().position(|(cached, _)| *cached == key) {
            return Ok(slot);
        }
        let kept = self.kept.and_then(|kept| kept.get(key));
        let view = &self.segments[segment as usize].view;
        if kept.is_none() && !self.pace.read(view.units.get(unit).length as usize) {
            return Err(Interrupted::Budget);
        }
        let slot = self.next_slot;
        self.next_slot = (slot + 1) % CACHED_UNITS;
        if slot == self.cache.len() {
            self.cache.push((NO_UNIT, Arc::default()));
        }
        let entry = &mut self.cache[slot];
        // Invalidate the slot first, so that it is not mistaken for its previous unit if reading fails.
        entry.0 = NO_UNIT;
        match kept {
            Some(text) => entry.1 = text,
            None => {
                // The previous text may still be in use elsewhere.
                if Arc::get_mut(&mut entry.1).is_none() {
                    entry.1 = Arc::default();
                }
                view.read_unit(unit, Arc::make_mut(&mut entry.1))?;
            }
        }
        entry.0 = key;
        Ok(slot)
    }

    pub(crate) fn unit(&self, slot: usize) -> Arc<Vec<u8>> {
        Arc::clone(&self.cache[slot].1)
    }

    pub(crate) fn slice(
        &self,
        slot: usize,
        segment: u32,
        piece: &Piece,
    ) -> Result<&[u8], Interrupted> {
        let range = piece.start as usize..piece.start as usize + piece.length as usize;
        self.cache[slot].1.get(range).ok_or_else(|| {
            let file = self.segments[segment as usize].loaded.segment.file();
            Interrupted::Index(file.damaged("a piece reaches out of its unit"))
        })
    }

    /// Joins the pieces of a content in `whole`.
    pub(crate) fn load_whole(&mut self, segment: u32, blob: u32) -> Result<(), Interrupted> {
        if self.whole_of == Some((segment, blob)) {
            return Ok(());
        }
        self.load_pieces(
            segment,
            self.segments[segment as usize].view.blobs.get(blob).piece_range(),
        )?;
        self.whole_of = Some((segment, blob));
        Ok(())
    }

    /// Joins some pieces in `whole`.
    pub(crate) fn load_pieces(
        &mut self,
        segment: u32,
        pieces: Range<u32>,
    ) -> Result<(), Interrupted> {
        self.whole_of = None;
        self.whole.clear();
        let view = &self.segments[segment as usize].view;
        view.fetch_text(pieces.clone());
        for piece in pieces {
            let piece = view.pieces.get(piece);
            let slot = self.load(segment, piece.unit)?;
            let range = piece.start as usize..piece.start as usize + piece.length as usize;
            let Some(text) = self.cache[slot].1.get(range) else {
                let file = self.segments[segment as usize].loaded.segment.file();
                return Err(file.damaged("a piece reaches out of its unit").into());
            };
            self.whole.extend_from_slice(text);
        }
        Ok(())
    }

    /// Returns a range of a content, which may span several pieces.
    pub(crate) fn text(
        &mut self,
        segment: u32,
        blob: &Blob,
        range: Range<u32>,
    ) -> Result<Vec<u8>, Interrupted> {
        let mut bytes = Vec::with_capacity(range.len());
        let mut offset = 0;
        for piece in blob.piece_range() {
            let piece = self.segments[segment as usize].view.pieces.get(piece);
            let (from, to) = (range.start.max(offset), range.end.min(offset + piece.length));
            if from < to {
                let slot = self.load(segment, piece.unit)?;
                let text = self.slice(slot, segment, &piece)?;
                bytes.extend_from_slice(&text[(from - offset) as usize..(to - offset) as usize]);
            }
            offset += piece.length;
            if offset >= range.end {
                break;
            }
        }
        Ok(bytes)
    }

    /// Returns the symbols of a content, at least up to the offset `end`. There are none until they are indexed.
    pub(crate) fn stored_symbols(
        &self,
        segment: u32,
        blob: u32,
        end: u32,
    ) -> Result<Vec<StoredSymbol>, Interrupted> {
        match &self.segments[segment as usize].loaded.symbols {
            Some(file) => Ok(file.symbols_until(blob, end)?),
            None => Ok(Vec::new()),
        }
    }

    fn symbols(
        &mut self,
        number: usize,
        scope: &SymbolScope,
        segment: u32,
        document: u32,
    ) -> Result<AtomMatches, Interrupted> {
        let mut found = AtomMatches::default();
        let blob = self.segments[segment as usize].view.documents.get(document).blob;
        let symbols = self.stored_symbols(segment, blob, u32::MAX)?;
        let atom = &self.query.atoms[number];
        let candidates = &self.segments[segment as usize];
        let record = candidates.view.blobs.get(blob);
        let mut pieces = record.piece_range().peekable();
        let mut offset = 0;
        let mut counted = (0, 0);
        let mut containers = Containers::new(&atom.pattern, &symbols, segment, document);
        // Letters that differ only in case can differ in length.
        let name = scope.name.as_ref().filter(|_| atom.pattern.case == Case::Sensitive);
        for symbol in &symbols {
            self.pace.take(SYMBOL_STEPS)?;
            if scope.kind.is_some_and(|kind| kind != symbol.kind)
                || name.is_some_and(|name| name.len() != symbol.length as usize)
            {
                continue;
            }
            let mut piece = None;
            while let Some(next) = pieces.peek() {
                let next = candidates.view.pieces.get(*next);
                if symbol.start < offset + next.length {
                    piece = Some(next);
                    break;
                }
                offset += next.length;
                counted = (0, 0);
                pieces.next();
            }
            let Some(piece) = piece else { break };
            if !candidates.may_hold(number, piece.unit) {
                continue;
            }
            let slot = self.load(segment, piece.unit)?;
            let text = self.slice(slot, segment, &piece)?;
            let at = (symbol.start - offset) as usize;
            let lines = count_line_feeds(&text[counted.0..at]) + counted.1;
            counted = (at, lines);
            let end = symbol.start + symbol.length;
            let matches = match text.get(at..at + symbol.length as usize) {
                Some(name) => atom.finds.is_match(name, &self.pace)?,
                // The name continues in the next piece, as its line is longer than a unit.
                None => {
                    let name = self.text(segment, &record, symbol.start..end)?;
                    atom.finds.is_match(&name, &self.pace)?
                }
            };
            if !matches {
                continue;
            }
            if !containers.enclose(self, symbol, &scope.container)? {
                continue;
            }
            let hit = Hit {
                start: symbol.start,
                end,
                line: piece.line + lines,
                atom: number as u16,
                word_start: true,
                word_end: true,
            };
            found.push_symbol(hit);
        }
        Ok(found)
    }

    fn path_ranges(&self, segment: u32, document: u32) -> Result<Vec<(u32, u32)>, Stopped> {
        let candidates = &self.segments[segment as usize];
        let path = self.query.path_of(&candidates.view, document).unwrap_or_default();
        let mut ranges = Vec::new();
        for (number, atom) in self.query.atoms.iter().enumerate() {
            if atom.positive && atom.in_path && candidates.paths[number].contains(document) {
                let (prepared, mut at) = (atom.finds.prepare(path), 0);
                while at <= path.len()
                    && let Some((start, end)) = atom.finds.find_at(prepared, at, &self.pace)?
                {
                    if end > start {
                        ranges.push((start as u32, end as u32));
                    }
                    at = end.max(start + 1);
                }
            }
        }
        ranges.sort_unstable_by_key(|range| (range.0, std::cmp::Reverse(range.1)));
        ranges.dedup_by(|next, before| next.0 < before.1);
        Ok(ranges)
    }

    pub(crate) fn found(&self, number: usize) -> Option<&AtomMatches> {
        self.found.get(number).and_then(Option::as_ref)
    }
}

impl AtomMatches {
    /// Adds a definition. Parsing limits their number per content, so all are kept.
    fn push_symbol(&mut self, hit: Hit) {
        self.lines += u64::from(self.hits.last().is_none_or(|last| last.line != hit.line));
        self.count += 1;
        self.hits.push(hit);
    }
}
