//! Decides whether a query is a question, an exact search, or may be either.

use aeterna_query::Query;

use super::terms::is_stop_word;

/// Common English words that nearly every long file contains, at least as parts of words.
const COMMON_WORDS: [&str; 15] =
    ["a", "an", "are", "can", "do", "does", "for", "in", "is", "it", "of", "on", "the", "to", "we"];
const QUESTION_WORDS: [&str; 7] = ["how", "what", "when", "where", "which", "who", "why"];
/// Fewer words are a sentence only if they begin like a question.
const SENTENCE_WORDS: usize = 4;

/// The kinds of search that a query allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Intent {
    /// Only exact matches make sense, or the query asks for them with `patterntype:`.
    Exact,
    /// The query is searched exactly, but consists of plain words. Putting `patterntype:question` before it finds files
    /// with most of them.
    Either,
    /// The query has `patterntype:question`.
    Question,
}

/// Classifies a query by its syntax alone: no pattern is compiled, and the values of qualifiers are not checked.
///
/// ```
/// use aeterna_index::search::{Intent, new_query};
///
/// let intent = |text: &str| Intent::from(&new_query(text));
/// assert_eq!(intent("how are retries delayed? lang:go"), Intent::Either);
/// assert_eq!(intent("patterntype:question retries"), Intent::Question);
/// assert_eq!(intent("/retr(y|ies)/ delay"), Intent::Exact);
/// ```
impl From<&Query> for Intent {
    fn from(query: &Query) -> Self {
        if query.is_question() {
            return Self::Question;
        }
        let words = query.plain_words();
        match words.iter().filter(|word| !is_stop_word(word)).count() {
            0 => Self::Exact,
            // "How does paging work" has only one word that is searched for.
            1 if words.len() < 3 => Self::Exact,
            _ => Self::Either,
        }
    }
}

/// Returns whether a query reads like English rather than like a list of names. Unless a file has it as a phrase, the
/// files with all of its words are then mostly just long.
pub fn reads_as_sentence(query: &Query) -> bool {
    let words = query.plain_words();
    let is_in = |list: &[&str], word: &str| list.iter().any(|one| one.eq_ignore_ascii_case(word));
    let is_common = |word: &&str| is_in(&COMMON_WORDS, word) || is_in(&QUESTION_WORDS, word);
    let is_english = match words.as_slice() {
        [first, _, _, ..] if is_in(&QUESTION_WORDS, first) => true,
        all => all.len() >= SENTENCE_WORDS && all.iter().any(is_common),
    };
    is_english && Intent::from(query) == Intent::Either
}
