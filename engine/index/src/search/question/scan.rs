//! Finds the terms of a question in a text, in any of their forms.

use std::ops::Range;

use super::stem::is_form;
use super::terms::{Question, Term};
use super::weights;
use crate::trigram::fold_char;

/// Maximum number of letters by which a word of the text may exceed a term.
const MAX_REST: usize = 24;
/// Minimum length of a stem that is found within a longer word, as `table` is in `hashtable`.
const SHORTEST_INFIX: usize = 4;
/// Minimum length of the common prefix of two related words, such as `resolve` and `resolution`.
const SHORTEST_ROOT: usize = 5;

#[derive(Clone, Copy)]
pub(super) struct Occurrence {
    pub(super) start: u32,
    pub(super) end: u32,
    /// 0-based line. It is 0 until the caller counts lines.
    pub(super) line: u32,
    pub(super) term: u8,
    /// How well the text matches the term, up to 1.
    pub(super) strength: f32,
}

/// Replaces `folded` by the text in lower case. Characters whose length would change stay as they are.
pub(super) fn fold_in_place(question: &Question, text: &[u8], folded: &mut Vec<u8>) {
    folded.clear();
    folded.extend(text.iter().map(u8::to_ascii_lowercase));
    if question.terms.iter().all(|term| term.word.is_ascii()) {
        return;
    }
    let mut offset = 0;
    for chunk in text.utf8_chunks() {
        for (at, c) in chunk.valid().char_indices().filter(|(_, c)| !c.is_ascii()) {
            let lower = fold_char(c);
            if lower.len_utf8() == c.len_utf8() {
                lower.encode_utf8(&mut folded[offset + at..]);
            }
        }
        offset += chunk.valid().len() + chunk.invalid().len();
    }
}

/// Returns the occurrences of all terms, ascending and without overlaps. `folded` is a buffer for reuse.
pub(super) fn scan(question: &Question, text: &[u8], folded: &mut Vec<u8>) -> Vec<Occurrence> {
    fold_in_place(question, text, folded);
    let mut found = Vec::new();
    for (term, number) in question.terms.iter().zip(0..) {
        for at in term.needle.find_iter(folded) {
            if let Some((range, strength)) = match_at(term, text, folded, at) {
                let start = range.start as u32;
                let end = range.end as u32;
                found.push(Occurrence { start, end, line: 0, term: number, strength });
            }
        }
    }
    // A stable sort merges the ascending runs.
    found.sort_by_key(|occurrence| occurrence.start);
    found.dedup_by(|next, before| next.start < before.end && !separate(question, before, next));
    found
}

/// Resolves an overlap. Returns whether both occurrences remain, as `web` and `socket` do in `websocket`; otherwise the
/// stronger one is left in `before`.
fn separate(question: &Question, before: &mut Occurrence, next: &mut Occurrence) -> bool {
    let term = &question.terms[usize::from(before.term)];
    if next.start >= before.start + term.stem as u32 {
        before.end = next.start;
        before.strength = before.strength.max(weights::OTHER_FORM);
        next.strength = next.strength.max(weights::OTHER_FORM);
        return true;
    }
    if next.strength > before.strength {
        *before = *next;
    }
    false
}

/// Compares a term with the word at a match of its needle. Returns the place and the strength of an occurrence.
pub(super) fn match_at(
    term: &Term,
    text: &[u8],
    folded: &[u8],
    at: usize,
) -> Option<(Range<usize>, f32)> {
    let word = term.word.as_bytes();
    let common = word.iter().zip(&folded[at..]).take_while(|(a, b)| a == b).count();
    if !word.is_ascii() {
        // Many scripts have no spaces between words.
        return (common == word.len()).then_some((at..at + common, 1.0));
    }
    let starts_word = is_boundary(text, at);
    if !starts_word && (common < term.stem || term.stem < SHORTEST_INFIX) {
        return None;
    }
    let from = at + common.min(term.stem);
    let end = (from..from + MAX_REST).find(|end| is_boundary(text, *end))?;
    let found = &folded[at..end];
    let stem_and_rest = if common >= term.stem { found.split_at_checked(term.stem) } else { None };
    let strength = match stem_and_rest {
        Some((stem, rest)) if !starts_word => is_form(stem, rest).then_some(weights::INFIX)?,
        Some(_) if singular(found) == singular(word) => 1.0,
        Some((stem, rest)) if is_form(stem, rest) => weights::OTHER_FORM,
        Some(_) if common >= word.len().clamp(3, SHORTEST_ROOT) => weights::PREFIX,
        None if singular(found).len() <= common => weights::ABBREVIATION,
        None if common >= SHORTEST_ROOT && common + 2 >= term.stem => weights::PREFIX,
        _ => return None,
    };
    Some((at..end, strength))
}

pub(super) fn singular(word: &[u8]) -> &[u8] {
    word.strip_suffix(b"s").unwrap_or(word)
}

/// Returns whether a word starts or ends before `at`. `parseHTTPHeader2` has four words, and `URLs` has one.
pub(super) fn is_boundary(text: &[u8], at: usize) -> bool {
    let (Some(before), Some(after)) = (text.get(at.wrapping_sub(1)), text.get(at)) else {
        return true;
    };
    match (before, after) {
        (b'a'..=b'z' | b'A'..=b'Z', b'a'..=b'z') | (b'0'..=b'9', b'0'..=b'9') => false,
        (b'A'..=b'Z', b'A'..=b'Z') => match &text[at + 1..] {
            [b's', next, ..] => next.is_ascii_lowercase(),
            [b's'] | [] => false,
            [next, ..] => next.is_ascii_lowercase(),
        },
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found<'a>(question: &str, text: &'a str) -> Vec<&'a str> {
        let found = scan(&Question::new(question), text.as_bytes(), &mut Vec::new());
        found.iter().map(|one| &text[one.start as usize..one.end as usize]).collect()
    }

    #[test]
    fn terms_are_found_in_identifiers_and_in_other_forms() {
        assert_eq!(found("routing", "addRoute(ROUTES, sprouty_x)"), ["Route", "ROUTES", "routy"]);
        assert_eq!(found("log", "catalog LOG_LEVEL logger"), ["LOG", "logger"]);
        assert_eq!(found("configuration", "conf, Config, confirm"), ["conf", "Config"]);
        assert_eq!(found("web sockets", "websocket"), ["web", "socket"]);
        assert_eq!(found("websocket", "new WebSocket()"), ["WebSocket"]);
        assert_eq!(found("io", "ratio IOError ion io"), ["IO", "io"]);
        assert_eq!(found("размер", "// РАЗМЕР"), ["РАЗМЕР"]);
    }
}
