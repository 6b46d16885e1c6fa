//! Compares the results of a query before and after a push.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;
use std::ops::Range;

use aeterna_index::search::{Finding, MatchRange, Position};
use aeterna_node_api::dependencies::{Dependency, Precision};
use aeterna_repo::catalog::alerts::AlertMatch;

/// Number of characters kept before the first match of a line. Events truncate long lines, which
/// could otherwise cut off the match.
const LEADING_CHARS: usize = 150;
/// In a longer line, as in a minified file, each match is compared by itself, with `CONTEXT_BYTES` on either side.
const LONG_LINE_BYTES: usize = 2_048;
const CONTEXT_BYTES: usize = 256;

/// A line, or the part of a long line around one match.
struct Line {
    number: u32,
    /// The text without surrounding white space, by which lines are compared.
    text: String,
    shown: String,
}

impl Line {
    /// Takes the bytes `part` of a line. It is shown from shortly before the match that starts at `first_match`.
    fn new(number: u32, line: &str, part: Range<usize>, first_match: usize) -> Self {
        let leading = line[..first_match].char_indices().rev().take(LEADING_CHARS);
        let start = leading.last().map_or(0, |(at, _)| at);
        let before = if start > 0 { "…" } else { "" };
        let after = if part.end < line.len() { "…" } else { "" };
        let shown = format!("{before}{}{after}", line[start..part.end].trim());
        Self { number, text: line[part].trim().to_owned(), shown }
    }
}

/// Returns a short line as a whole, and a long one as one part for each match. `matches` are ranges of bytes.
fn split(number: u32, line: &str, matches: &[Range<usize>]) -> Vec<Line> {
    if line.len() <= LONG_LINE_BYTES || matches.is_empty() {
        let first_match = matches.first().map_or(0, |first| first.start);
        return vec![Line::new(number, line, 0..line.len(), first_match)];
    }
    let around = |found: &Range<usize>| {
        let start = line.floor_char_boundary(found.start.saturating_sub(CONTEXT_BYTES));
        let end = line.floor_char_boundary(found.end + CONTEXT_BYTES);
        Line::new(number, line, start..end, found.start)
    };
    matches.iter().map(around).collect()
}

/// Returns the bytes of the matches that start in a line, in one pass over it.
fn matches_in(number: u32, line: &str, ranges: &[MatchRange]) -> Vec<Range<usize>> {
    let mut characters = line.char_indices().zip(1_u32..).peekable();
    let mut offset_of = |position: Position| {
        if position.line > number {
            return line.len();
        }
        while characters.next_if(|(_, column)| *column < position.column).is_some() {}
        characters.peek().map_or(line.len(), |((offset, _), _)| *offset)
    };
    let first = ranges.partition_point(|range| range.start.line < number);
    let mut matches = Vec::new();
    for range in ranges[first..].iter().take_while(|range| range.start.line == number) {
        let start = offset_of(range.start);
        matches.push(start..offset_of(range.end).max(start));
    }
    matches
}

/// Dependencies are compared by package and version, because the version is often on another line or in another file.
fn dependency_line(dependency: Dependency) -> Line {
    let note = if dependency.precision == Precision::Range { " (declared range)" } else { "" };
    let text = format!("{} {}{note}", dependency.package, dependency.version);
    Line { number: dependency.line, shown: text.clone(), text }
}

fn lines(found: &Finding) -> Vec<Line> {
    if !found.dependencies.is_empty() {
        return found.dependencies.iter().map(Dependency::from).map(dependency_line).collect();
    }
    let mut lines = Vec::new();
    for chunk in &found.chunks {
        let content = match &chunk.decoded {
            Some(decoded) => decoded.text.as_str().into(),
            None => String::from_utf8_lossy(&chunk.content),
        };
        for (number, line) in (chunk.start.line..).zip(content.lines()) {
            lines.extend(split(number, line, &matches_in(number, line, &chunk.ranges)));
        }
    }
    lines
}

/// Counts the old lines that no new line has been paired with yet.
struct Unpaired<K>(HashMap<K, usize>);

impl<K: Eq + Hash> Unpaired<K> {
    fn new(keys: impl IntoIterator<Item = (K, usize)>) -> Self {
        let mut counts = HashMap::new();
        keys.into_iter().for_each(|(key, count)| *counts.entry(key).or_default() += count);
        Self(counts)
    }

    /// Pairs a new line with an old line of the same key. Returns false if no such old line is
    /// left.
    fn take(&mut self, key: &K) -> bool {
        let count = self.0.get_mut(key).filter(|count| **count > 0);
        count.map(|count| *count -= 1).is_some()
    }
}

/// Returns the new matches in code. A line is new if its text matches more often in the changed
/// files than before the push. A file that matches without lines is new unless its path or its
/// content matched before.
pub(super) fn in_code(old: &[Finding], new: &[Finding]) -> Vec<AlertMatch> {
    let old_lines = old.iter().flat_map(|found| {
        lines(found).into_iter().map(|line| ((found.path.as_slice(), line.text), 1))
    });
    let mut in_same_file = Unpaired::new(old_lines);
    let paths: HashSet<_> = old.iter().map(|found| &found.path).collect();
    let contents: HashSet<_> = old.iter().map(|found| found.content).collect();
    let mut unpaired = Vec::new();
    for found in new {
        let path = String::from_utf8_lossy(&found.path).into_owned();
        let file = AlertMatch { path, ..AlertMatch::default() };
        for Line { number, text, shown } in lines(found) {
            let key = (found.path.as_slice(), text);
            if !in_same_file.take(&key) {
                unpaired.push((
                    AlertMatch { line: Some(number), text: shown, ..file.clone() },
                    Some(key.1),
                ));
            }
        }
        let is_known = paths.contains(&found.path) || contents.contains(&found.content);
        unpaired.extend((found.chunks.is_empty() && !is_known).then_some((file, None)));
    }
    let left = in_same_file.0.into_iter().map(|((_, text), count)| (text, count));
    let mut elsewhere = Unpaired::new(left);
    unpaired.sort_by(|(a, _), (b, _)| (&a.path, a.line).cmp(&(&b.path, b.line)));
    unpaired.retain(|(_, text)| text.as_ref().is_none_or(|text| !elsewhere.take(text)));
    unpaired.into_iter().map(|(one, _)| one).collect()
}

/// Drops the matches that the earlier version of a pull request had too. Lines may have moved to other files.
pub(super) fn subtract(found: &mut Vec<AlertMatch>, earlier: &[AlertMatch]) {
    let key =
        |one: &AlertMatch| (one.path.clone(), one.line.map(|_| (one.removed, one.text.clone())));
    let mut in_same_file = Unpaired::new(earlier.iter().map(|one| (key(one), 1)));
    found.retain(|one| !in_same_file.take(&key(one)));
    let left = in_same_file.0.into_iter().map(|((_, line), count)| (line, count));
    let mut elsewhere = Unpaired::new(left);
    found.retain(|one| one.line.is_none() || !elsewhere.take(&key(one).1));
}

/// Returns the issues or pull requests that did not match before or have a new matching line,
/// unless they were last changed before `since`, in seconds since 1970.
pub(super) fn in_tickets(old: &[Finding], new: &[Finding], since: i64) -> Vec<AlertMatch> {
    let numbered = |found: &Finding| Some((found.ticket.as_ref()?.number, lines(found)));
    let mut old: HashMap<_, _> = old.iter().filter_map(numbered).collect();
    let new_match = |found: &Finding| {
        let ticket = found.ticket.as_ref().filter(|ticket| ticket.updated_at >= since)?;
        let before = old.remove(&ticket.number);
        let has_matched = before.is_some();
        let mut known = Unpaired::new(before.into_iter().flatten().map(|line| (line.text, 1)));
        let text =
            lines(found).into_iter().find(|line| !known.take(&line.text)).map(|line| line.shown);
        (text.is_some() || !has_matched).then(|| AlertMatch {
            text: text.unwrap_or_default(),
            title: Some(ticket.title.clone()),
            author: Some(ticket.author.clone()),
            number: ticket.number,
            url: Some(ticket.url.clone()),
            ..AlertMatch::default()
        })
    };
    let mut matches: Vec<_> = new.iter().filter_map(new_match).collect();
    matches.sort_by_key(|one| one.number);
    matches
}

/// Returns one match for each commit of `type:commit`, and for each changed line of `type:diff`.
pub(super) fn in_history(results: &[Finding]) -> Vec<AlertMatch> {
    let mut matches = Vec::new();
    for found in results {
        let Some(change) = &found.change else { continue };
        let whole = AlertMatch {
            path: String::from_utf8_lossy(&found.path).into_owned(),
            text: lines(found).into_iter().next().map(|line| line.shown).unwrap_or_default(),
            commit: Some(found.commit.clone()),
            title: Some(change.subject.clone()),
            author: Some(change.author.clone()),
            ..AlertMatch::default()
        };
        let before = matches.len();
        for line in change.hunks.iter().flat_map(|hunk| &hunk.lines) {
            if line.ranges.is_empty() {
                continue;
            }
            let ranges: Vec<_> = line.ranges.iter().map(|(start, end)| *start..*end).collect();
            for part in split(line.line, &line.text, &ranges) {
                matches.push(AlertMatch {
                    line: Some(part.number),
                    text: part.shown,
                    removed: !line.is_added,
                    ..whole.clone()
                });
            }
        }
        if matches.len() == before {
            matches.push(whole);
        }
    }
    matches
}
