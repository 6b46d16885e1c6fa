//! Compares the results of a query before and after a push.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;

use aeterna_index::search::Finding;
use aeterna_node_api::dependencies::{Dependency, Precision};
use aeterna_repo::catalog::alerts::AlertMatch;

/// Number of characters kept before the first match of a line. Events truncate long lines, which
/// could otherwise cut off the match.
const LEADING_CHARS: usize = 150;

struct Line {
    number: u32,
    /// The text without surrounding white space, by which lines are compared.
    text: String,
    shown: String,
}

/// Cuts off the start of a line, up to shortly before its first match. `offset` is the position of
/// that match in characters.
fn shown(line: &str, offset: usize) -> String {
    match offset.saturating_sub(LEADING_CHARS) {
        0 => line.trim().to_owned(),
        skipped => format!("…{}", line.chars().skip(skipped).collect::<String>().trim()),
    }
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
            let first = chunk.ranges.partition_point(|range| range.start.line < number);
            let first = chunk.ranges.get(first).filter(|range| range.start.line == number);
            let start = if number == chunk.start.line { chunk.start.column } else { 1 };
            let offset = first.map_or(0, |range| range.start.column.saturating_sub(start));
            lines.push(Line {
                number,
                text: line.trim().to_owned(),
                shown: shown(line, offset as usize),
            });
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
            let Some((start, _)) = line.ranges.first() else { continue };
            let offset = line.text.char_indices().take_while(|(at, _)| at < start).count();
            let (text, removed) = (shown(&line.text, offset), !line.is_added);
            matches.push(AlertMatch { line: Some(line.line), text, removed, ..whole.clone() });
        }
        if matches.len() == before {
            matches.push(whole);
        }
    }
    matches
}
