//! Offers what a single word probably stands for: a commit, or a name that the code spells differently.

use std::cmp::Reverse;
use std::collections::HashSet;
use std::ops::Range;
use std::time::{Duration, Instant};

use aeterna_node_api::search::{Chunk, SearchAnswer, SearchNotice, SearchResult, Span};
use aeterna_node_api::similar::{COMMIT_ID, OTHER_SPELLING};
use aeterna_node_request::search::Output;
use aeterna_query::past::is_commit_id;
use aeterna_query::{OnlyWord, Qualifier, any_of};

use super::{Advisor, add_correction};

/// Shorter names are one typo away from too many others.
const MIN_LETTERS: usize = 5;
const MAX_LETTERS: usize = 64;
/// Names of this many letters may have two typos next to each other.
const LONG_NAME: usize = 8;
/// Each place for a typo is a term of the search, which every segment is tested for.
const MAX_GAPS: usize = 8;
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
    SearchNotice { code: code.to_owned(), message, rewrite: Some(rewrite), position }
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
        let Some(id) = commit_id(&word.text).filter(|_| !word.is_symbol) else { return };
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
        let whole = name.pattern(0..name.letters.len(), Style::Any);
        let same_words = match word.is_symbol {
            true => Qualifier::Symbol.matching(&format!("^{NAME_START}{whole}$")),
            false => Qualifier::Content.matching(&format!(r"\b{NAME_START}{whole}\b")),
        };
        let searches = match name.has_several_words() {
            true => vec![same_words, name.typos(Style::Typed), name.typos(Style::Opposite)],
            false => vec![name.typos(Style::Typed)],
        };
        let mut names = Vec::new();
        for terms in searches {
            let request = self.probe(typed.with_term(word.term.clone(), &terms), FILES);
            let request = request.with_chunks(true).with_context(0).with_ranges(MATCHES);
            let Some((results, _)) = advisor.run(request.with_bytes(MAX_BYTES)) else { break };
            let found = names.into_iter().chain(results.iter().flat_map(matched_names));
            names = name.nearest(found, &word.text);
            if names.first().is_some_and(|near| name.distance(near) <= 1) {
                break;
            }
        }
        for near in names {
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
    /// The patterns for the signs that were typed before each letter.
    signs: Vec<String>,
}

/// The signs between the words of a name.
#[derive(Clone, Copy)]
enum Style {
    Typed,
    /// None if any were typed, and otherwise one between all words.
    Opposite,
    /// Together with a gap for a typo, this would leave the index little to select by.
    Any,
}

impl Name {
    fn new(text: &str) -> Option<Self> {
        let is_name = text.starts_with(|c: char| c.is_alphabetic() || c == '_')
            && text.chars().all(|c| c.is_alphanumeric() || c == '_' || c == '-');
        let characters: Vec<char> = text.chars().take(2 * MAX_LETTERS).collect();
        let (mut letters, mut signs) = (Vec::new(), Vec::new());
        for (at, c) in characters.iter().enumerate().filter(|(_, c)| c.is_alphanumeric()) {
            let begins = !letters.is_empty() && {
                let (before, next) = (characters[at - 1], characters.get(at + 1));
                !before.is_alphanumeric()
                    || before.is_numeric() != c.is_numeric()
                    || c.is_uppercase()
                        && (before.is_lowercase() || next.is_some_and(|c| c.is_lowercase()))
            };
            let before =
                characters[..at].iter().rev().take_while(|c| begins && !c.is_alphanumeric());
            signs.push(before.map(|c| if *c == '_' { "_" } else { "[_-]" }).collect());
            letters.push((c.to_lowercase().next().unwrap_or(*c), begins));
        }
        (is_name && (MIN_LETTERS..=MAX_LETTERS).contains(&letters.len()))
            .then_some(Self { letters, signs })
    }

    fn has_several_words(&self) -> bool {
        self.letters.iter().any(|(_, begins)| *begins)
    }

    /// Returns a regular expression for some of the letters.
    fn pattern(&self, range: Range<usize>, style: Style) -> String {
        let mut pattern = String::new();
        for ((letter, begins), signs) in self.letters[range.clone()].iter().zip(&self.signs[range])
        {
            pattern.push_str(match style {
                Style::Typed => signs,
                Style::Opposite if *begins && self.signs.iter().all(String::is_empty) => "[_-]",
                Style::Any if *begins => "[_-]?",
                Style::Opposite | Style::Any => "",
            });
            pattern.push(*letter);
        }
        pattern
    }

    /// Returns terms for the definitions with one letter added, missing, changed or swapped, and some more. Each has
    /// a gap in another place, so that the rest of the name selects candidates through the index.
    fn typos(&self, style: Style) -> String {
        let count = self.letters.len();
        let width = if count < LONG_NAME { 1 } else { (count - 1).div_ceil(MAX_GAPS) + 1 };
        let around = |gap: Range<usize>, inside: &str| {
            let (before, after) =
                (self.pattern(0..gap.start, style), self.pattern(gap.end..count, style));
            // Without three letters in a row, every definition would be read.
            (gap.start.max(count - gap.end) >= 3 || inside.chars().all(char::is_alphanumeric)).then(
                || Qualifier::Symbol.matching(&format!("^{NAME_START}{before}{inside}{after}$")),
            )
        };
        let mut terms = Vec::new();
        for start in (0..count - usize::from(width > 1)).step_by(width.max(2) - 1) {
            let end = count.min(start + width);
            let length = end - start;
            let words = self.letters[start..end].iter().filter(|(_, begins)| *begins).count();
            let most = length + 1 + words.max(usize::from(self.has_several_words()));
            terms.extend(around(start..end, &format!(".{{{},{most}}}", length - 1)));
            if width == 1 && end < count {
                let swapped = String::from_iter([self.letters[end].0, self.letters[start].0]);
                terms.extend(around(start..end + 1, &swapped));
            }
        }
        any_of(terms)
    }

    /// Returns the number of typos between this name and another.
    fn distance(&self, other: &str) -> usize {
        let letters: String = self.letters.iter().map(|(letter, _)| letter).collect();
        strsim::osa_distance(&letters, &other.to_lowercase().replace(['_', '-'], ""))
    }

    /// Returns the distinct names that are nearest, the most frequent first. Numbers are never typos.
    fn nearest(&self, found: impl Iterator<Item = String>, typed: &str) -> Vec<String> {
        let digits = |text: &str| text.chars().filter(|c| c.is_numeric()).collect::<String>();
        let most = if self.letters.len() < LONG_NAME { 1 } else { 2 };
        let mut names: Vec<(usize, Reverse<usize>, String)> = Vec::new();
        for name in found.filter(|name| name != typed && digits(name) == digits(typed)) {
            let distance = self.distance(&name);
            match names.iter_mut().find(|(.., known)| *known == name) {
                Some((_, Reverse(count), _)) => *count += 1,
                None if distance <= most
                    && name.chars().all(|c| c.is_alphanumeric() || "_-".contains(c)) =>
                {
                    names.push((distance, Reverse(1), name));
                }
                None => {}
            }
        }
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
    use aeterna_index::search::new_query;
    use aeterna_query::regex::compile;
    use aeterna_query::simplify;
    use aeterna_query::tree::Node;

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

    fn finds(typed: &str, style: Style, right: &str) -> bool {
        let query = new_query(Name::new(typed).unwrap().typos(style));
        let Node::Or(terms) = simplify(query.tree().unwrap().root.clone()) else {
            panic!("{query}")
        };
        let finds = |term: &Node| matches!(term, Node::Pattern(pattern) if compile(pattern).unwrap().is_match(right));
        terms.iter().any(finds)
    }

    #[test]
    fn a_typo_is_found_among_signs_and_in_the_opposite_style() {
        for (typed, style, right) in [
            ("ne_wnotebook", Style::Typed, "new_notebook"),
            ("Py_BuldValue", Style::Typed, "Py_BuildValue"),
            ("drain-wrokers", Style::Typed, "drain_workers"),
            ("drainAllWrokers", Style::Opposite, "drain_all_workers"),
            ("drain_all_wrokers", Style::Opposite, "drainAllWorkers"),
        ] {
            assert!(finds(typed, style, right), "{typed}");
        }
    }

    #[test]
    fn every_single_typo_is_found() {
        for right in ["Worker", "Semaphore", "drain_workers", "ReadWriteLocker"] {
            let letters: Vec<char> = right.chars().collect();
            for at in (0..letters.len() - 1).filter(|at| !letters[*at..at + 2].contains(&'_')) {
                let mut typos =
                    [letters.clone(), letters.clone(), letters.clone(), letters.clone()];
                typos[0].swap(at, at + 1);
                typos[1].insert(at, 'q');
                typos[2][at] = 'q';
                typos[3].remove(at);
                for typed in typos.map(String::from_iter) {
                    let name = Name::new(&typed).unwrap();
                    assert!(finds(&typed, Style::Typed, right), "{typed}");
                    let found = name.nearest([right.to_owned()].into_iter(), &typed);
                    assert_eq!(found, [right], "{typed}");
                }
            }
        }
    }

    #[test]
    fn the_nearest_names_come_first_and_numbers_must_agree() {
        let found =
            ["read_flie2", "read_file", "readFiles2", "READ_FILE2", "read_file2", "read_file2"];
        let name = Name::new("readFile2").unwrap();
        assert_eq!(name.pattern(0..9, Style::Any), "read[_-]?file[_-]?2");
        assert_eq!(name.nearest(found.map(str::to_owned).into_iter(), "readFile2"), ["read_file2"]);
    }
}
