//! Offers what a single word probably stands for: a commit, or a name that the code spells differently.

use std::cmp::Reverse;
use std::collections::HashSet;
use std::time::{Duration, Instant};

use aeterna_node_api::search::{Chunk, SearchAnswer, SearchNotice, SearchResult, Span};
use aeterna_node_api::similar::{COMMIT_ID, OTHER_SPELLING};
use aeterna_query::past::is_commit_id;
use aeterna_query::{OnlyWord, Qualifier};

use super::{Advisor, add_correction};
use crate::request::Output;

/// Shorter names are one typo away from too many others.
const MIN_LETTERS: usize = 5;
const MAX_LETTERS: usize = 63;
/// Nodes of earlier releases return all names that contain the typed one.
const MAX_TYPOS: usize = 2;
/// Number of files that are searched for spellings, and of matches in each.
const FILES: usize = 30;
const MATCHES: usize = 20;
const MAX_OFFERS: usize = 3;
/// Limits of the search for spellings. On a large index, the definitions of the best files are compared first.
const TIME_LIMIT: Duration = Duration::from_secs(1);
const MAX_BYTES: u64 = 64 << 20;
/// The start of a name. It has a limited length, so that the engine can look the name up in its table.
const NAME_START: &str = "_?_?_?";

fn offer(word: &OnlyWord, code: &str, message: String, rewrite: String) -> SearchNotice {
    let position = Some(Span::from((word.position.start, word.position.end)));
    SearchNotice { rewrite: Some(rewrite), position, ..SearchNotice::new(code, message) }
}

/// Finds the id in `3f5d5b6`, `acme/api@3f5d5b6`, a forge's link to a commit, `v1.2-4-g3f5d5b6` and a version of Go.
fn commit_id(word: &str) -> Option<&str> {
    let word = word.split(['?', '#']).next()?.trim_end_matches(['/', '.', ',']);
    let is_version = word.trim_start_matches('v').starts_with(|c: char| c.is_ascii_digit());
    let id = match word.rsplit_once(['/', '@', '-']) {
        None => word,
        Some((before, id)) if before.ends_with("/commit") || before.ends_with("/commits") => id,
        Some((before, id)) if word[before.len()..].starts_with('@') => id,
        Some((_, id)) if is_version && word.contains('.') => id.trim_start_matches('g'),
        Some(_) => return None,
    };
    is_commit_id(id).then_some(id)
}

impl Advisor<'_> {
    /// Adds the commit that a word names: as the results of an empty answer, and else as an alert.
    pub(super) fn offer_commit(&self, word: &OnlyWord, is_empty: bool, answer: &mut SearchAnswer) {
        if word.is_symbol {
            return;
        }
        let Some(id) = commit_id(&word.text) else { return };
        let typed = self.typed();
        if typed.has(Qualifier::Type) || typed.has(Qualifier::Select) {
            return;
        }
        let query = typed.with_term(word.position.clone(), id).with_type("commit");
        let Some((mut results, response)) = self.first_page(&query) else { return };
        // The query also finds the newer commits whose messages mention the id.
        let id = id.to_ascii_lowercase();
        results.sort_by_key(|result| !result.commit.starts_with(&id));
        let Some(commit) = results.first().filter(|it| it.commit.starts_with(&id)) else { return };
        let query = query.text().to_owned();
        // A pipe's reader expects lines of files.
        if is_empty && self.search.request.output() != Output::Lines {
            add_correction(query, (results, response), answer);
        } else {
            let message = format!("`{id}` is the id of a commit in `{}`", commit.repository);
            answer.alerts.push(offer(word, COMMIT_ID, message, query));
        }
    }

    /// Adds an alert for each of the nearest names: those with the same words, or else definitions with a typo less.
    pub(super) fn offer_spellings(&self, word: &OnlyWord, answer: &mut SearchAnswer) {
        let Some(name) = Name::new(&word.text) else { return };
        let typed = self.typed();
        // An empty answer must stay cheap for programs.
        let is_for_programs =
            self.search.request.output() == Output::Lines || typed.has(Qualifier::Case);
        if is_for_programs || typed.has(Qualifier::Type) && !word.is_symbol {
            return;
        }
        let advisor = Advisor { until: self.until.min(Instant::now() + TIME_LIMIT), ..*self };
        let find = |term: String, is_typo: bool| {
            let request = self.probe(typed.with_term(word.term.clone(), &term), FILES);
            let request = request.with_chunks(true).with_context(0).with_ranges(MATCHES);
            let request = request.with_bytes(MAX_BYTES).with_similar_names(is_typo);
            let (results, _) = advisor.run(request)?;
            let names = name.nearest(results.iter().flat_map(matched_names), &word.text);
            (!names.is_empty()).then_some(names)
        };
        // The dictionaries have only definitions, but a name in another style may also be a key or come from a library.
        let same_words = name.has_several_words().then(|| {
            if word.is_symbol {
                Qualifier::Symbol.matching(&format!("^{NAME_START}{}$", name.in_any_style()))
            } else {
                Qualifier::Content.matching(&format!(r"\b{NAME_START}{}\b", name.in_any_style()))
            }
        });
        let names = same_words.and_then(|term| find(term, false));
        let names = names.or_else(|| find(Qualifier::Symbol.with(&word.text), true));
        for near in names.unwrap_or_default() {
            let rewrite = typed.with_term(word.position.clone(), &near).to_string();
            let message = format!("did you mean `{near}`?");
            answer.alerts.push(offer(word, OTHER_SPELLING, message, rewrite));
        }
    }
}

fn matched_names(result: &SearchResult) -> Vec<String> {
    let of_chunk = |chunk: &Chunk| {
        let texts = chunk.ranges.iter().filter_map(|range| {
            let line = range.start.line.checked_sub(chunk.start.line)?;
            let first = if line == 0 { chunk.start.column } else { 1 };
            let text = chunk.content.split('\n').nth(line as usize)?.chars();
            let text = text.skip(range.start.column.checked_sub(first)? as usize);
            Some(text.take(range.end.column.checked_sub(range.start.column)? as usize).collect())
        });
        texts.collect::<Vec<String>>()
    };
    result.chunks.iter().flat_map(of_chunk).collect()
}

/// An identifier, apart from its case and the signs between its words.
struct Name {
    /// Each letter in lower case, and whether a word may begin with it.
    letters: Vec<(char, bool)>,
}

impl Name {
    fn new(text: &str) -> Option<Self> {
        let is_name = text.starts_with(|c: char| c.is_alphabetic() || c == '_')
            && text.chars().all(|c| c.is_alphanumeric() || c == '_' || c == '-');
        let characters: Vec<char> = text.chars().take(2 * MAX_LETTERS).collect();
        let mut letters = Vec::new();
        for (at, c) in characters.iter().enumerate().filter(|(_, c)| c.is_alphanumeric()) {
            let begins = !letters.is_empty() && {
                let before = characters[at - 1];
                let next = characters.get(at + 1);
                !before.is_alphanumeric()
                    || before.is_numeric() != c.is_numeric()
                    || c.is_uppercase()
                        && (before.is_lowercase() || next.is_some_and(|c| c.is_lowercase()))
            };
            letters.push((c.to_lowercase().next().unwrap_or(*c), begins));
        }
        (is_name && (MIN_LETTERS..=MAX_LETTERS).contains(&letters.len()))
            .then_some(Self { letters })
    }

    fn has_several_words(&self) -> bool {
        self.letters.iter().any(|(_, begins)| *begins)
    }

    /// Returns a regular expression for the words, with or without a sign between them.
    fn in_any_style(&self) -> String {
        let mut pattern = String::new();
        for (letter, begins) in &self.letters {
            pattern.push_str(if *begins { "[_-]?" } else { "" });
            pattern.push(*letter);
        }
        pattern
    }

    /// Returns the number of typos between this name and another.
    fn distance(&self, other: &str) -> usize {
        let letters: String = self.letters.iter().map(|(letter, _)| letter).collect();
        strsim::osa_distance(&letters, &other.to_lowercase().replace(['_', '-'], ""))
    }

    /// Returns the distinct names that are nearest, the most frequent first.
    fn nearest(&self, found: impl Iterator<Item = String>, typed: &str) -> Vec<String> {
        let mut names: Vec<(usize, Reverse<usize>, String)> = Vec::new();
        for name in found.filter(|name| name != typed) {
            match names.iter_mut().find(|(.., known)| *known == name) {
                Some((_, Reverse(count), _)) => *count += 1,
                None => names.push((self.distance(&name), Reverse(1), name)),
            }
        }
        names.retain(|(distance, ..)| *distance <= MAX_TYPOS);
        names.sort_by_key(|(distance, count, _)| (*distance, *count));
        let best = names.first().map(|(distance, ..)| *distance);
        let names = names.into_iter().filter(|(distance, ..)| Some(*distance) == best);
        let mut names: Vec<String> = names.map(|(.., name)| name).collect();
        // Names that differ only in case have the same results.
        let mut seen = HashSet::new();
        names.retain(|name| seen.insert(name.to_lowercase()));
        names.truncate(MAX_OFFERS);
        names
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commit_ids_are_found_in_links_and_versions() {
        for text in [
            "3f5d5b6",
            "acme/api@3f5d5b6",
            "https://example.org/acme/api/-/commit/3f5d5b6?view=inline#a",
            "v1.2-4-g3f5d5b6",
            "v0.0.0-20260131102231-3f5d5b6",
        ] {
            assert_eq!(commit_id(text), Some("3f5d5b6"), "{text}");
        }
        for text in ["3f5d5b", "src/3f5d5b6", "123e4567-e89b-12d3-a456-426614174000"] {
            assert_eq!(commit_id(text), None, "{text}");
        }
    }

    #[test]
    fn only_the_nearest_names_are_offered_and_each_in_one_case() {
        let found = ["read_flie2", "readFiles2", "READ_FILE2", "read_file2", "read_file2"];
        let name = Name::new("readFile2").unwrap();
        assert_eq!(name.in_any_style(), "read[_-]?file[_-]?2");
        assert_eq!(name.nearest(found.map(str::to_owned).into_iter(), "readFile2"), ["read_file2"]);
    }
}
