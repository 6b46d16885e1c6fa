//! Finds the differing lines of two texts within a time limit.
//!
//! `imara-diff` cannot be interrupted, and may take minutes for large texts. The texts are therefore split at their
//! unique common lines, as in patience diff, and the parts are compared one after another.

use std::collections::HashMap;
use std::ops::Range;
use std::time::Instant;

use gix::diff::blob::{
    Algorithm, Diff, Hunk, IndentHeuristic, IndentLevel, InternedInput, Interner, Token,
};

/// Maximum number of lines of each text in a comparison.
const PART_LINES: usize = 16 << 10;
/// Width of a tab when lines are compared by their indentation, as in git.
const TAB_WIDTH: u8 = 8;
const BLOCK_BYTES: usize = 256;
/// Bytes of the common prefix and suffix that are still compared, because hunks may slide into them.
const MARGIN_BYTES: usize = 1 << 10;

type RangePair = (Range<usize>, Range<usize>);

/// Returns the differences in order, or `None` if the deadline passes. Most changes are small, so the common prefix and
/// suffix are skipped.
pub(crate) fn hunks(
    algorithm: Algorithm,
    before: &[u8],
    after: &[u8],
    until: Instant,
) -> Option<Vec<Hunk>> {
    // Most changes of a first commit are new files, whose lines need no comparison.
    if before.is_empty() != after.is_empty() {
        return Some(vec![Hunk { before: 0..count_lines(before), after: 0..count_lines(after) }]);
    }
    let blocks = before.chunks_exact(BLOCK_BYTES).zip(after.chunks_exact(BLOCK_BYTES));
    let same =
        (blocks.take_while(|(a, b)| a == b).count() * BLOCK_BYTES).saturating_sub(MARGIN_BYTES);
    let start = memchr::memrchr(b'\n', &before[..same]).map_or(0, |end| end + 1);
    let skipped = memchr::memchr_iter(b'\n', &before[..start]).count() as u32;
    let before = &before[start..];
    let after = &after[start..];

    let blocks = before.rchunks_exact(BLOCK_BYTES).zip(after.rchunks_exact(BLOCK_BYTES));
    let same =
        (blocks.take_while(|(a, b)| a == b).count() * BLOCK_BYTES).saturating_sub(MARGIN_BYTES);
    let rest =
        memchr::memchr(b'\n', &before[before.len() - same..]).map_or(0, |end| same - end - 1);
    let before = &before[..before.len() - rest];
    let after = &after[..after.len() - rest];

    let hunks = hunks_in_parts(algorithm, before, after, until)?;
    Some(hunks.into_iter().map(|hunk| moved(hunk, skipped, skipped)).collect())
}

pub(crate) fn count_lines(text: &[u8]) -> u32 {
    let is_open = text.last().is_some_and(|last| *last != b'\n');
    memchr::memchr_iter(b'\n', text).count() as u32 + u32::from(is_open)
}

fn moved(Hunk { before, after }: Hunk, old: u32, new: u32) -> Hunk {
    Hunk { before: before.start + old..before.end + old, after: after.start + new..after.end + new }
}

fn hunks_in_parts(
    algorithm: Algorithm,
    before: &[u8],
    after: &[u8],
    until: Instant,
) -> Option<Vec<Hunk>> {
    let is_over = || Instant::now() >= until;
    let input = InternedInput::new(before, after);
    if is_over() {
        return None;
    }
    let mut hunks = Vec::new();
    for part in parts(&input) {
        let mut rest = part;
        while !(rest.0.is_empty() && rest.1.is_empty()) {
            if is_over() {
                return None;
            }
            let first = |lines: &Range<usize>| lines.start..lines.end.min(lines.start + PART_LINES);
            let mut these = (first(&rest.0), first(&rest.1));
            let mut found = compare(algorithm, &input, &these);
            if these != rest {
                // Differing lines at the end may match lines that follow.
                trim_trailing_hunk(&mut these, &mut found);
            }
            hunks.extend(found);
            rest = (these.0.end..rest.0.end, these.1.end..rest.1.end);
        }
    }
    Some(hunks)
}

/// Shortens a part so that it ends before its trailing hunk, unless that hunk covers the whole part.
fn trim_trailing_hunk((before, after): &mut RangePair, found: &mut Vec<Hunk>) {
    let reaches_end = |hunk: &Hunk| {
        hunk.before.end as usize == before.end && hunk.after.end as usize == after.end
    };
    if let Some(last) = found.pop_if(|last| reaches_end(last)) {
        let start_before = last.before.start as usize;
        let start_after = last.after.start as usize;
        if (start_before, start_after) == (before.start, after.start) {
            found.push(last);
        } else {
            (before.end, after.end) = (start_before, start_after);
        }
    }
}

fn compare(
    algorithm: Algorithm,
    input: &InternedInput<&[u8]>,
    (before, after): &RangePair,
) -> Vec<Hunk> {
    let old = &input.before[before.clone()];
    let new = &input.after[after.clone()];
    if old == new {
        return Vec::new();
    }
    // Renumber the tokens, because the time of a comparison grows with the highest token number.
    let mut numbers: HashMap<Token, Token> = HashMap::new();
    let is_whole = (old.len(), new.len()) == (input.before.len(), input.after.len());
    let mut renumbered = |lines: &[Token]| -> Vec<Token> {
        if is_whole {
            return lines.to_vec();
        }
        let number = |line: &Token| {
            let next = Token(numbers.len() as u32);
            *numbers.entry(*line).or_insert(next)
        };
        lines.iter().map(number).collect()
    };
    let small_old = renumbered(old);
    let small_new = renumbered(new);
    let mut diff = Diff::default();
    let tokens = if is_whole { input.interner.num_tokens() } else { numbers.len() as u32 };
    diff.compute_with(algorithm, &small_old, &small_new, tokens);
    diff.postprocess_with(old, new, indentation(&input.interner));
    diff.hunks().map(|hunk| moved(hunk, before.start as u32, after.start as u32)).collect()
}

fn indentation(lines: &Interner<&[u8]>) -> IndentHeuristic<impl Fn(Token) -> IndentLevel> {
    IndentHeuristic::new(move |line| {
        IndentLevel::for_ascii_line(lines[line].iter().copied(), TAB_WIDTH)
    })
}

fn parts(input: &InternedInput<&[u8]>) -> Vec<RangePair> {
    let before = &input.before;
    let after = &input.after;
    let mut parts = Vec::new();
    let mut start = (0, 0);
    if before.len().max(after.len()) > PART_LINES {
        let mut last = (0, 0);
        for line in common_unique_lines(input) {
            let is_large =
                |(old, new): (usize, usize)| (old - start.0).max(new - start.1) > PART_LINES;
            if is_large(line) && last != start {
                parts.push((start.0..last.0, start.1..last.1));
                start = last;
            }
            last = line;
        }
        // End the part at the last common line, because the remaining text may be large and need not be compared with
        // earlier lines.
        if last != start {
            parts.push((start.0..last.0, start.1..last.1));
            start = last;
        }
    }
    parts.push((start.0..before.len(), start.1..after.len()));
    parts
}

/// Returns the positions of the longest sequence of lines that occur exactly once in each text, in the same order.
fn common_unique_lines(input: &InternedInput<&[u8]>) -> Vec<(usize, usize)> {
    const NONE: u32 = u32::MAX;
    const MANY: u32 = u32::MAX - 1;
    let places = |lines: &[Token]| {
        let mut places = vec![NONE; input.interner.num_tokens() as usize];
        for (at, line) in (0..).zip(lines) {
            let place = &mut places[line.0 as usize];
            *place = if *place == NONE { at } else { MANY };
        }
        places
    };
    let old = places(&input.before);
    let new = places(&input.after);
    let is_once = |place: u32| place < MANY;
    let mut common: Vec<(u32, u32)> =
        old.into_iter().zip(new).filter(|(old, new)| is_once(*old) && is_once(*new)).collect();
    common.sort_unstable();
    // Find the longest increasing subsequence by patience sorting. `ends` holds the smallest last element of a
    // subsequence of each length.
    let mut ends: Vec<usize> = Vec::new();
    let mut before: Vec<Option<usize>> = Vec::with_capacity(common.len());
    for (number, (_, place)) in common.iter().enumerate() {
        let length = ends.partition_point(|end| common[*end].1 < *place);
        before.push(length.checked_sub(1).map(|shorter| ends[shorter]));
        match ends.get_mut(length) {
            Some(end) => *end = number,
            None => ends.push(number),
        }
    }
    let mut row = Vec::with_capacity(ends.len());
    let mut next = ends.last().copied();
    while let Some(number) = next {
        row.push((common[number].0 as usize, common[number].1 as usize));
        next = before[number];
    }
    row.reverse();
    row
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use aeterna_testkit::Random;

    use super::*;

    fn soon() -> Instant {
        Instant::now() + Duration::from_secs(60)
    }

    fn text(lines: impl Iterator<Item = usize>) -> Vec<u8> {
        lines.flat_map(|line| format!("{line}\n").into_bytes()).collect()
    }

    /// Returns the new lines of `after`, and the removed lines of `before`.
    fn changed(before: &[u8], after: &[u8]) -> (Vec<u32>, Vec<u32>) {
        let hunks = hunks(Algorithm::Histogram, before, after, soon()).unwrap();
        let new = hunks.iter().flat_map(|hunk| hunk.after.clone()).collect();
        (new, hunks.iter().flat_map(|hunk| hunk.before.clone()).collect())
    }

    #[test]
    fn large_texts_differ_where_they_were_changed() {
        let count = 3 * PART_LINES;
        let before = text(0..count);
        let block = PART_LINES + 9;
        let inserted = text((0..7).chain(count..count + block).chain(7..count));
        let new = changed(&before, &inserted);
        assert_eq!(new, ((7..7 + block as u32).collect(), Vec::new()));
        let removed = changed(&inserted, &before);
        assert_eq!(removed, (Vec::new(), (7..7 + block as u32).collect()));
        let scattered =
            text((0..count).map(|line| if line % 1_000 == 9 { line + count } else { line }));
        let lines: Vec<u32> = (0..count as u32).filter(|line| line % 1_000 == 9).collect();
        assert_eq!(changed(&before, &scattered), (lines.clone(), lines));
    }

    #[test]
    fn new_and_deleted_texts_have_the_hunks_of_a_comparison() {
        for text in ["\n", "a", "a\n", "a\n\nb", "a\r\nb\r\n", "a\rb"].map(str::as_bytes) {
            for (before, after) in [(&[][..], text), (text, &[][..])] {
                let compared = hunks_in_parts(Algorithm::Myers, before, after, soon());
                assert_eq!(hunks(Algorithm::Myers, before, after, soon()), compared);
            }
        }
    }

    #[test]
    fn texts_without_unique_lines_are_compared() {
        let count = 2 * PART_LINES;
        let mut random = Random::new(1);
        let before = text((0..count).map(|_| random.index(600)));
        let mut after = b"new\nnew\nnew\n".to_vec();
        after.extend_from_slice(&before);
        assert_eq!(changed(&before, &after), (vec![0, 1, 2], Vec::new()));
    }

    #[test]
    fn a_comparison_stops_at_its_deadline() {
        let before = text(0..10);
        let after = text(5..15);
        assert_eq!(hunks(Algorithm::Histogram, &before, &after, Instant::now()), None);
    }
}
