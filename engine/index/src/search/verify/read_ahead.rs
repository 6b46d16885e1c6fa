//! Fetches the records, texts and symbols of many documents together, before they are read one by one.

use std::ops::Range;

use aeterna_query::Field;

use super::verifier::Verified;
use crate::IndexError;
use crate::residency::{are_all_cold, has_faulted};
use crate::rounds::{self, Pause};
use crate::search::candidates::order::Candidate;
use crate::search::candidates::segment::SegmentCandidates;
use crate::search::compile::query::{Atom, Compiled};
use crate::search::running::shared::Running;

/// Number of documents of a long window whose records are fetched together.
const BATCH_DOCUMENTS: usize = 8 << 10;
/// Compressed text that is requested at once, in bytes. The next part is requested before one is verified.
const PART_BYTES: u64 = 8 << 20;

/// Returns whether some of the segments may be cold.
pub(crate) fn may_be_cold(segments: &[SegmentCandidates]) -> bool {
    has_faulted() || has_remote(segments)
}

/// Returns whether so much is cold that it pays to ask for all pages of a step before trying any.
pub(crate) fn is_mostly_cold(segments: &[SegmentCandidates]) -> bool {
    are_all_cold() || has_remote(segments)
}

fn has_remote(segments: &[SegmentCandidates]) -> bool {
    segments.iter().any(|segment| segment.loaded.segment.file().is_remote())
}

/// Returns the documents of each segment that has candidates and may be cold.
fn by_segment<'s, 'a>(
    segments: &'s [SegmentCandidates<'a>],
    candidates: impl IntoIterator<Item = Candidate>,
) -> Vec<(&'s SegmentCandidates<'a>, Vec<u32>)> {
    let mut all: Vec<_> = segments.iter().map(|segment| (segment, Vec::new())).collect();
    candidates.into_iter().for_each(|one| all[one.segment as usize].1.push(one.document));
    all.retain(|(segment, documents)| !documents.is_empty() && segment.view.may_be_cold());
    all
}

/// Fetches what [`SegmentCandidates::blob_of`] reads.
pub(crate) fn fetch_blobs(segments: &[SegmentCandidates], candidates: &[Candidate]) {
    if may_be_cold(segments) {
        let all = by_segment(segments, candidates.iter().copied());
        let works = all.iter().map(|(segment, documents)| segment.view.fetch_blobs(documents));
        rounds::complete(rounds::all(works.collect()));
    }
}

pub(crate) fn fetch_paths(
    segments: &[SegmentCandidates],
    candidates: impl Iterator<Item = Candidate>,
) {
    if may_be_cold(segments) {
        let works = by_segment(segments, candidates).into_iter().map(|(segment, documents)| {
            let runs: Vec<_> = documents.into_iter().map(|one| one..one + 1).collect();
            async move { segment.view.fetch_paths(&runs).await }
        });
        rounds::complete(rounds::all(works.collect()));
    }
}

/// Fetches the records of documents down to their pieces, with their paths and content ids.
fn fetch_pieces(segments: &[SegmentCandidates], candidates: &[Candidate]) {
    if may_be_cold(segments) {
        let all = by_segment(segments, candidates.iter().copied());
        let works = all.iter().map(|(segment, documents)| segment.view.fetch_pieces(documents));
        rounds::complete(rounds::all(works.collect()));
    }
}

/// Fetches the records of documents down to their pieces, and their symbols.
pub(crate) fn fetch_symbols(
    segments: &[SegmentCandidates],
    candidates: &[Candidate],
) -> Result<(), IndexError> {
    let all = by_segment(segments, candidates.iter().copied());
    let works = all.iter().map(|(segment, documents)| async move {
        segment.view.fetch_documents(documents.iter().map(|one| *one..one + 1)).await;
        let blobs = segment.view.blobs_of(documents);
        let symbols = async {
            match &segment.loaded.symbols {
                Some(symbols) => symbols.fetch_symbols(&blobs).await,
                None => Ok(()),
            }
        };
        rounds::both(segment.view.fetch_pieces_of(documents, &blobs), symbols).await.1
    });
    rounds::complete(rounds::all(works.collect())).into_iter().collect()
}

/// Units of several segments, each with the index of its segment.
#[derive(Default)]
pub(crate) struct Units(Vec<(u32, u32)>);

impl Units {
    pub(crate) fn add(&mut self, segment: u32, unit: u32) {
        if self.0.last() != Some(&(segment, unit)) {
            self.0.push((segment, unit));
        }
    }

    /// Adds the units of some pieces.
    pub(crate) fn add_pieces(
        &mut self,
        segments: &[SegmentCandidates],
        segment: u32,
        pieces: Range<u32>,
    ) {
        let view = &segments[segment as usize].view;
        pieces.for_each(|piece| self.add(segment, view.pieces.get(piece).unit));
    }

    fn request(
        &self,
        segments: &[SegmentCandidates],
        part: Range<usize>,
        request: impl Fn(&SegmentCandidates, &[u32]) -> Pause,
    ) {
        for units in self.0[part].chunk_by(|a, b| a.0 == b.0) {
            let numbers: Vec<u32> = units.iter().map(|(_, unit)| *unit).collect();
            rounds::complete(request(&segments[units[0].0 as usize], &numbers));
        }
    }

    fn request_records(&self, segments: &[SegmentCandidates]) {
        self.request(segments, 0..self.0.len(), |one, units| one.view.fetch_unit_records(units));
    }

    fn request_texts(&self, segments: &[SegmentCandidates], part: Range<usize>) {
        self.request(segments, part, |segment, units| segment.view.fetch_units(units));
    }

    /// Fetches the records of the units, and requests their texts.
    pub(crate) fn fetch(mut self, segments: &[SegmentCandidates]) {
        self.0.sort_unstable();
        self.0.dedup();
        self.request_records(segments);
        self.request_texts(segments, 0..self.0.len());
    }

    /// Adds the units that verifying a document is expected to read.
    pub(crate) fn add_searched(&mut self, running: Running, candidate: Candidate) {
        let Running { query, segments, .. } = running;
        let segment = &segments[candidate.segment as usize];
        let blob = segment.blob_of(candidate.document);
        let all = blob.piece_range();
        let mut added = all.start;
        for piece in all.clone() {
            let unit = segment.view.pieces.get(piece).unit;
            for (number, atom) in query.atoms.iter().enumerate() {
                if segment.may_hold(number, unit) {
                    let reach = reach(query, atom).max(u32::from(blob.cut_line));
                    let end = all.end.min(piece.saturating_add(reach).saturating_add(1));
                    let pieces = piece.saturating_sub(reach).max(added)..end;
                    self.add_pieces(segments, candidate.segment, pieces);
                    added = added.max(end);
                }
            }
        }
    }
}

/// Returns how many pieces on each side of a candidate piece the search for an atom is expected to read.
fn reach(query: &Compiled, atom: &Atom) -> u32 {
    if atom.is_narrowed() || query.history.is_some() {
        u32::MAX
    } else {
        u32::from(atom.runs.is_some())
    }
}

/// Returns the document with the message of a change's commit.
fn message_of(segments: &[SegmentCandidates], change: Candidate) -> Option<Candidate> {
    let commit = segments[change.segment as usize].view.commits().of(change.document)?;
    Some(Candidate { document: commit.documents.start, ..change })
}

/// Calls `verify` for the parts of a window, and tells it whether their pages were requested. If not, it may stop when
/// they turn out to be cold, and return the remaining candidates.
pub(crate) fn verify_in_parts(
    running: Running,
    window: &[Candidate],
    mut verify: impl FnMut(&[Candidate], bool) -> Result<Vec<Candidate>, IndexError>,
) -> Result<(), IndexError> {
    for batch in window.chunks(BATCH_DOCUMENTS) {
        if running.budget.has_run_out() {
            break;
        }
        let batch =
            if is_mostly_cold(running.segments) { batch.to_vec() } else { verify(batch, false)? };
        if batch.is_empty() {
            continue;
        }
        let (units, parts) = parts_of(running, &batch)?;
        let request = |number: usize| {
            if let Some(part) = parts.get(number) {
                units.request_texts(running.segments, part.units.clone());
            }
        };
        request(0);
        for (number, part) in parts.iter().enumerate() {
            request(number + 1);
            verify(&batch[part.documents.clone()], true)?;
            if running.budget.has_run_out() {
                break;
            }
        }
    }
    Ok(())
}

/// Requests the pages of candidates that later windows will probably verify, up to the size of one part.
pub(crate) fn request_ahead(
    running: Running,
    candidates: impl Iterator<Item = Candidate>,
) -> Result<(), IndexError> {
    let batch: Vec<Candidate> = candidates.take(BATCH_DOCUMENTS).collect();
    let (units, parts) = parts_of(running, &batch)?;
    if let Some(part) = parts.first() {
        units.request_texts(running.segments, part.units.clone());
    }
    Ok(())
}

/// Adjacent documents of a batch and their units, as indexes.
struct Part {
    documents: Range<usize>,
    units: Range<usize>,
}

/// Fetches all that verifying a batch reads, except the texts of its units, by whose size it divides the batch.
fn parts_of(running: Running, batch: &[Candidate]) -> Result<(Units, Vec<Part>), IndexError> {
    let Running { query, segments, mode, .. } = running;
    let reads_messages = query.history.is_some()
        && query.atoms.iter().any(|atom| atom.field == Some(Field::Message));
    let message = |one: &Candidate| reads_messages.then(|| message_of(segments, *one)).flatten();
    let all: Vec<_> = batch.iter().copied().chain(batch.iter().filter_map(message)).collect();
    if !query.reads_content() {
        fetch_pieces(segments, &all);
        return Ok((Units::default(), vec![Part { documents: 0..batch.len(), units: 0..0 }]));
    }
    if mode.only_counts() && !query.asks_for_definitions() {
        fetch_pieces(segments, &all);
    } else {
        fetch_symbols(segments, &all)?;
    }
    let mut units = Units::default();
    let mut ends = Vec::with_capacity(batch.len());
    for candidate in batch {
        let documents = message(candidate).into_iter().chain([*candidate]);
        documents.for_each(|document| units.add_searched(running, document));
        ends.push(units.0.len());
    }
    units.request_records(segments);
    let stored = |(segment, unit): &(u32, u32)| {
        u64::from(segments[*segment as usize].view.units.get(*unit).stored)
    };
    let mut parts = Vec::new();
    let mut bytes = 0;
    let mut part = Part { documents: 0..0, units: 0..0 };
    for end in ends {
        bytes += units.0[part.units.end..end].iter().map(stored).sum::<u64>();
        (part.documents.end, part.units.end) = (part.documents.end + 1, end);
        if bytes >= PART_BYTES || part.documents.end == batch.len() {
            let next = Part { documents: part.documents.end..part.documents.end, units: end..end };
            parts.push(std::mem::replace(&mut part, next));
            bytes = 0;
        }
    }
    Ok((units, parts))
}

/// Fetches what making results reads beyond verifying: lines of context, and the messages and changes of commits.
pub(crate) fn fetch_results(running: Running, found: &[Verified]) {
    let Running { query, segments, request, .. } = running;
    let context = u32::try_from(request.context_lines).unwrap_or(u32::MAX);
    let has_context = request.chunks && context > 0 && query.question.is_none();
    if !(has_context || query.history.is_some()) || !may_be_cold(segments) {
        return;
    }
    let mut units = Units::default();
    let found = found.iter().filter(|verified| verified.written.is_none());
    if query.history.is_some() {
        let changes = found.map(|one| Candidate { segment: one.segment, document: one.document });
        let messages = changes.clone().filter_map(|change| message_of(segments, change));
        let mut all: Vec<_> = messages.collect();
        if request.chunks {
            all.extend(changes);
        }
        fetch_pieces(segments, &all);
        for Candidate { segment, document } in all {
            let pieces = segments[segment as usize].blob_of(document).piece_range();
            units.add_pieces(segments, segment, pieces);
        }
        return units.fetch(segments);
    }
    for verified in found {
        let segment = &segments[verified.segment as usize];
        let hits = &verified.hits[..verified.hits.len().min(running.matches_of_result())];
        let mut next_line = u32::MAX;
        let blob = segment.blob_of(verified.document);
        // Only the bytes around a match in a long line are shown, and verification has fetched those.
        if blob.cut_line {
            continue;
        }
        for piece in blob.piece_range().rev() {
            let piece = segment.view.pieces.get(piece);
            let first = hits.partition_point(|hit| hit.line.saturating_add(context) < piece.line);
            if hits.get(first).is_some_and(|hit| hit.line.saturating_sub(context) < next_line) {
                units.add(verified.segment, piece.unit);
            }
            next_line = piece.line;
        }
    }
    units.fetch(segments);
}
