//! Orders the candidates of a search, and widens its first window to hold those that decide the first results.
//!
//! Searches that share the work on a query divide the first window among them. But the best candidates may all be in
//! the shards of one search, or be more than any window holds. The first results would then depend on where and in
//! which order the documents are stored.

use super::order::{Candidate, Order, unordered};
use super::segment::{SegmentCandidates, read_all_lists};
use crate::IndexError;
use crate::search::compile::mode::Mode;
use crate::search::compile::query::Compiled;
use crate::search::paging::cursor::Cursor;
use crate::search::running::workers::Workers;
use crate::search::snapshots::pin::ENLARGED;
use crate::search::verify::read_ahead::fetch_blobs;
use crate::search::verify::window_size::MAX_PROMISING_BYTES;

/// Bytes that a candidate counts for in a window besides its content.
const CANDIDATE_COST: u64 = 512;
/// Number of candidates whose sizes are fetched first. A first window of source files has about as many.
const FIRST_SIZES: usize = 48;
/// Each later step fetches this many times more sizes, up to [`MAX_SIZES`].
const SIZES_GROWTH: usize = 4;
const MAX_SIZES: usize = 4 << 10;

/// How the size of the first window is decided.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Widening {
    /// On a first page, by the candidates. A search that `is_merged` with others may stop dividing its windows.
    ByCandidates { is_merged: bool },
    /// On a later page, by its cursor.
    AsBefore { is_enlarged: bool },
}

/// Returns the order of the candidates, sets the size of the windows in `mode`, and records that size in `cursor`.
///
/// The first window holds all candidates of a rare word, and otherwise all promising ones. If even these are too many,
/// it has the size that it has on a single server.
pub(crate) fn order_and_widen(
    query: &Compiled,
    mode: &mut Mode,
    cursor: &mut Cursor,
    widening: Widening,
    segments: &[SegmentCandidates],
    workers: &Workers,
) -> Result<Order, IndexError> {
    let undivided = mode.window_size.undivided(query);
    let is_divided = widening == (Widening::ByCandidates { is_merged: true })
        && cursor.share > 1
        && !mode.exhaustive
        && query.history.is_none();
    if is_divided && fit(query, segments, unordered(segments), undivided.first_bytes) {
        (mode.window_size, cursor.share) = (undivided, 1);
    }
    let mut order = order_of(query, mode, segments, workers)?;
    if widening == (Widening::AsBefore { is_enlarged: false }) {
        return Ok(order);
    }
    let promising = promising_bytes(query, &mut order, segments, workers)?;
    if is_divided && promising.is_none_or(|bytes| bytes >= mode.window_size.first_bytes) {
        // Later pages have the same order, since the candidates exceed the undivided window too.
        (mode.window_size, cursor.share) = (undivided, 1);
    }
    if let Some(bytes) = promising.filter(|bytes| *bytes > mode.window_size.first_bytes) {
        mode.window_size.first_bytes = bytes;
        if matches!(widening, Widening::ByCandidates { .. }) {
            cursor.request ^= ENLARGED;
        }
    }
    Ok(order)
}

/// Chooses the order of the candidates. If they exceed the first window, they are ordered by prior, and further
/// segments are read only as needed. Otherwise, or if every candidate is verified anyway, all segments are read and the
/// order does not matter.
fn order_of(
    query: &Compiled,
    mode: &Mode,
    segments: &[SegmentCandidates],
    workers: &Workers,
) -> Result<Order, IndexError> {
    loop {
        if !mode.exhaustive
            && !fit(query, segments, unordered(segments), mode.window_size.first_bytes)
        {
            return Order::by_prior(query, segments, workers);
        }
        let unread: Vec<_> = segments.iter().filter(|segment| segment.read().is_none()).collect();
        if unread.is_empty() {
            return Ok(Order::plain(segments));
        }
        read_all_lists(query, unread, workers)?;
    }
}

/// Returns the size of a window with all promising candidates, or `None` if it exceeds [`MAX_PROMISING_BYTES`].
fn promising_bytes(
    query: &Compiled,
    order: &mut Order,
    segments: &[SegmentCandidates],
    workers: &Workers,
) -> Result<Option<u64>, IndexError> {
    let reads = query.reads_content();
    loop {
        let bytes = with_costs(segments, order.promising(), reads)
            .try_fold(0, |bytes, (_, cost)| {
                Some(bytes + cost).filter(|bytes| *bytes <= MAX_PROMISING_BYTES)
            });
        if bytes.is_none()
            || !order.may_promise_more()
            || !order.read_more(query, segments, workers)?
        {
            return Ok(bytes);
        }
    }
}

fn fit(
    query: &Compiled,
    segments: &[SegmentCandidates],
    candidates: impl Iterator<Item = Candidate>,
    mut room: u64,
) -> bool {
    with_costs(segments, candidates, query.reads_content()).all(|(_, cost)| {
        room = room.saturating_sub(cost);
        room > 0
    })
}

/// Returns each candidate with the bytes that it counts for. Its content counts if the search `reads` it.
pub(crate) fn with_costs(
    segments: &[SegmentCandidates],
    mut candidates: impl Iterator<Item = Candidate>,
    reads: bool,
) -> impl Iterator<Item = (Candidate, u64)> {
    let mut count = FIRST_SIZES;
    let batches = std::iter::from_fn(move || {
        let batch: Vec<Candidate> = candidates.by_ref().take(count).collect();
        count = MAX_SIZES.min(count * SIZES_GROWTH);
        if reads {
            fetch_blobs(segments, &batch);
        }
        (!batch.is_empty()).then_some(batch)
    });
    batches.flatten().map(move |candidate| {
        let segment = &segments[candidate.segment as usize];
        let content = if reads { segment.blob_of(candidate.document).length } else { 0 };
        (candidate, CANDIDATE_COST + u64::from(content))
    })
}
