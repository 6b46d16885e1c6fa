//! Recognises pasted code: files have its lines themselves, and do not print them.

use std::collections::HashSet;

use aeterna_node_api::pasted::{Author, Certainty, PastedText};
use aeterna_node_api::search::{Chunk, SearchResult};

use super::candidates::Line;
use super::evidence::is_same_file;
use super::lines::MAX_MESSAGES;
use super::template::is_word;

/// A string literal that covers this share of a pasted line prints it.
const PRINTED_SHARE: f32 = 0.9;

/// Returns one result for each place that has half of the pasted lines, the best first. Lines of one word do not count.
pub(super) fn places(pasted: &PastedText, lines: &[Line]) -> Option<Vec<SearchResult>> {
    let text = Vec::from_iter(pasted.without_colours().lines().map(str::trim));
    let is_printed = |line: &Line| line.is_in_code && line.fit.share > PRINTED_SHARE;
    if text.len() < 2
        || pasted.certainty() == Certainty::Log
        || pasted.outline().has_trace
        || pasted.outline().author == Author::Person
        || lines.first().is_some_and(is_printed)
    {
        return None;
    }
    let has_words = |line: &&str| {
        line.split(|c: char| !c.is_alphanumeric()).filter(|word| is_word(word)).count() > 1
    };
    let telling: HashSet<&str> = text.iter().copied().filter(has_words).collect();
    let is_pasted = |line: &&Line| marked_line(&line.result).is_some_and(|it| telling.contains(it));
    let mut places: Vec<Vec<&Line>> = Vec::new();
    for line in lines.iter().filter(is_pasted) {
        let is_near = |other: &&Line| {
            is_same_file(&other.result, &line.result)
                && (other.number.abs_diff(line.number) as usize) < text.len()
        };
        match places.iter_mut().find(|place| place.iter().any(is_near)) {
            Some(place) => place.push(line),
            None => places.push(vec![line]),
        }
    }
    places.retain(|place| 2 * place.len() >= telling.len().min(MAX_MESSAGES));
    places.sort_by_key(|place| std::cmp::Reverse(place.len()));
    (!places.is_empty()).then(|| places.into_iter().filter_map(joined).collect())
}

/// Returns the first line of a result with a mark, without its indentation.
pub(super) fn marked_line(result: &SearchResult) -> Option<&str> {
    let chunk = result.chunks.first()?;
    let line = chunk.ranges.first()?.start.line.checked_sub(chunk.start.line)?;
    chunk.content.lines().nth(line as usize).map(str::trim)
}

/// Returns the result of the best line, with the chunks of all.
fn joined(mut lines: Vec<&Line>) -> Option<SearchResult> {
    let match_count = lines.len() as u64;
    let mut result =
        SearchResult { chunks: Vec::new(), match_count, ..lines.first()?.result.clone() };
    lines.sort_by_key(|line| line.number);
    for chunk in lines.iter().flat_map(|line| &line.result.chunks) {
        if !result.chunks.last_mut().is_some_and(|last| append(last, chunk)) {
            result.chunks.push(chunk.clone());
        }
    }
    Some(result)
}

/// Adds a later chunk to one that it touches or overlaps. Returns whether it does.
fn append(chunk: &mut Chunk, later: &Chunk) -> bool {
    let end = chunk.start.line.saturating_add(chunk.content.lines().count() as u32);
    let is_exact = |one: &Chunk| !one.cut && one.content_base64.is_none();
    let Some(shared) = end.checked_sub(later.start.line) else { return false };
    let can_join = chunk.start == later.start || is_exact(chunk) && is_exact(later);
    if !can_join {
        return false;
    }
    chunk.content.extend(later.content.split_inclusive('\n').skip(shared as usize));
    let last = chunk.ranges.last().map(|range| range.end.offset);
    chunk.ranges.extend(later.ranges.iter().filter(|range| Some(range.start.offset) >= last));
    true
}
