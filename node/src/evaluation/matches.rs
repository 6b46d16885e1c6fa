//! Compares the results of a query before and after a push.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;

use aeterna_index::Ticket;
use aeterna_index::search::{FoundChange, Match};
use aeterna_repo::catalog::alerts::AlertMatch;

/// Returns the matching lines of a result with their numbers, without surrounding white space.
fn lines(found: &Match) -> Vec<(u32, String)> {
    let mut lines = Vec::new();
    for chunk in &found.chunks {
        let text = match &chunk.decoded {
            Some(decoded) => decoded.text.as_str().into(),
            None => String::from_utf8_lossy(&chunk.content),
        };
        lines.extend((chunk.start.line..).zip(text.lines().map(|line| line.trim().to_owned())));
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

    /// Returns whether an old line with this key was left.
    fn take(&mut self, key: &K) -> bool {
        let count = self.0.get_mut(key).filter(|count| **count > 0);
        count.map(|count| *count -= 1).is_some()
    }
}

/// Returns the matching lines whose text did not match as often before, in any of the changed
/// files. A file that matches without lines is new unless its path or its content matched before.
pub(super) fn in_code(old: &[Match], new: &[Match]) -> Vec<AlertMatch> {
    let old_lines = old.iter().flat_map(|found| {
        lines(found).into_iter().map(|(_, text)| ((found.path.as_slice(), text), 1))
    });
    let mut in_same_file = Unpaired::new(old_lines);
    let paths: HashSet<_> = old.iter().map(|found| &found.path).collect();
    let contents: HashSet<_> = old.iter().map(|found| found.content).collect();
    let mut matches = Vec::new();
    for found in new {
        let path = String::from_utf8_lossy(&found.path).into_owned();
        let file = AlertMatch { path, ..AlertMatch::default() };
        for (line, text) in lines(found) {
            let key = (found.path.as_slice(), text);
            if !in_same_file.take(&key) {
                matches.push(AlertMatch { line: Some(line), text: key.1, ..file.clone() });
            }
        }
        let is_known = paths.contains(&found.path) || contents.contains(&found.content);
        matches.extend((found.chunks.is_empty() && !is_known).then_some(file));
    }
    let mut elsewhere =
        Unpaired::new(in_same_file.0.into_iter().map(|((_, text), count)| (text, count)));
    matches.sort_by(|a, b| (&a.path, a.line).cmp(&(&b.path, b.line)));
    matches.retain(|one| one.line.is_none() || !elsewhere.take(&one.text));
    matches
}

/// Returns the issues or pull requests that did not match before or have a new matching line,
/// unless they were last changed before `since`, in seconds since 1970.
pub(super) fn in_tickets(old: &[Match], new: &[Match], since: i64) -> Vec<AlertMatch> {
    let numbered = |found: &Match| Some((Ticket::of_path(&found.path)?.number, lines(found)));
    let mut old: HashMap<_, _> = old.iter().filter_map(numbered).collect();
    let new_match = |found: &Match| {
        let ticket = Ticket::of_path(&found.path).filter(|ticket| ticket.updated_at >= since)?;
        let before = old.remove(&ticket.number);
        let has_matched = before.is_some();
        let mut known = Unpaired::new(before.into_iter().flatten().map(|(_, text)| (text, 1)));
        let text = lines(found).into_iter().map(|(_, text)| text).find(|text| !known.take(text));
        (text.is_some() || !has_matched).then(|| AlertMatch {
            text: text.unwrap_or_default(),
            title: Some(ticket.title),
            author: Some(ticket.author),
            number: ticket.number,
            url: Some(ticket.url),
            ..AlertMatch::default()
        })
    };
    let mut matches: Vec<_> = new.iter().filter_map(new_match).collect();
    matches.sort_by_key(|one| one.number);
    matches
}

/// Returns one match for each commit of `type:commit`, and for each changed line of `type:diff`.
pub(super) fn in_history(results: &[Match]) -> Vec<AlertMatch> {
    let mut matches = Vec::new();
    for found in results {
        let Some(change) = FoundChange::of(found) else { continue };
        let whole = AlertMatch {
            path: String::from_utf8_lossy(&found.path).into_owned(),
            text: lines(found).into_iter().next().map(|(_, text)| text).unwrap_or_default(),
            commit: Some(found.commit.clone()),
            title: Some(change.subject),
            author: Some(change.author),
            ..AlertMatch::default()
        };
        let before = matches.len();
        let changed = change.hunks.iter().flat_map(|hunk| &hunk.lines);
        matches.extend(changed.filter(|line| !line.ranges.is_empty()).map(|line| AlertMatch {
            line: Some(line.line),
            text: line.text.trim().to_owned(),
            removed: !line.is_added,
            ..whole.clone()
        }));
        if matches.len() == before {
            matches.push(whole);
        }
    }
    matches
}
