//! Decides whether a query is a question, an exact search, or may be either.

use aeterna_query::Query;

use super::terms::is_stop_word;

/// Common English words that nearly every long file contains, at least as parts of words.
const COMMON_WORDS: [&str; 15] =
    ["a", "an", "are", "can", "do", "does", "for", "in", "is", "it", "of", "on", "the", "to", "we"];
const QUESTION_WORDS: [&str; 7] = ["how", "what", "when", "where", "which", "who", "why"];
/// Fewer words are a sentence only if they begin like a question.
const SENTENCE_WORDS: usize = 4;
/// Words of code that are also English. Two of them make a text a declaration or a statement.
const KEYWORDS: &str = "abstract async await class const def else enum export final fn func function if impl import int \
    interface let new private protected pub public return self static string struct this throw var void while";
/// Punctuation that prose seldom has.
const CODE_MARKS: [char; 9] = ['(', '[', '{', '<', '=', ';', '&', '|', '"'];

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
        all if all.len() < SENTENCE_WORDS => false,
        all => all.iter().any(is_common) || is_prose(all) && !query.text().contains(CODE_MARKS),
    };
    is_english && Intent::from(query) == Intent::Either
}

/// Returns whether words without a common one are still English, as in "retry failed uploads with backoff".
fn is_prose(words: &[&str]) -> bool {
    let is_word = |word: &&str| word.chars().all(|c| c.is_alphabetic() || "-'’".contains(c));
    let is_keyword = |word: &&&str| KEYWORDS.split(' ').any(|keyword| keyword == **word);
    // A text may have one name, such as `read_full` or `HTTP/2`.
    let has_few_names = words.iter().filter(|word| !is_word(word)).count() < 2;
    // Four bare words are often the parts of a name.
    let is_long = words.len() > SENTENCE_WORDS || words.iter().any(|word| is_stop_word(word));
    is_long && has_few_names && words.iter().filter(is_keyword).count() < 2
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::new_query;

    #[test]
    fn sentences_are_told_from_names_and_code() {
        for text in [
            "how does paging work",
            "retry failed uploads with backoff",
            "limit concurrent connections per host lang:go",
            "read settings from disk",
            "where is curl -sSL called",
            "how does the installer run curl -sSL",
            "what does the -force flag skip",
        ] {
            assert!(reads_as_sentence(&new_query(text)), "{text}");
        }
        for text in [
            "timer wheel slot",
            "dns name resolver builder",
            "public static final int limit",
            "slot_of read_full with timer wheel",
            "limit = count * size + offset + padding",
            "how does paging work -test",
            "timer wheel slot -js",
        ] {
            assert!(!reads_as_sentence(&new_query(text)), "{text}");
        }
    }
}
