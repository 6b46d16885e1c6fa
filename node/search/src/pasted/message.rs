//! Splits a message into the tokens that are compared with code, and into runs of words that the index can find.

use aeterna_node_api::pasted::LogMessage;
use aeterna_query::Qualifier;
use aeterna_query::regex::escaped;

use super::template::{is_word, token_length};

/// Maximum number of tokens of a message, and of its header.
const MAX_TOKENS: usize = 200;
const MAX_HEADER_TOKENS: usize = 40;
/// Maximum number of runs in one search.
const MAX_RUNS: usize = 16;
/// A longer word is a value.
const MAX_WORD_BYTES: usize = 48;
/// A run needs this many bytes in a row, as the index cannot narrow a search for fewer.
const MIN_RUN_BYTES: usize = 7;
const MIN_BYTES_BESIDE_VALUE: usize = 4;
const MIN_SINGLE_WORD_BYTES: usize = 12;
/// Minimum number of words between two colons that are searched as a whole.
const CLAUSE_WORDS: usize = 3;
/// Letters of a word count up to this number, so that one long name does not outweigh a sentence.
const MAX_WEIGHED_LETTERS: usize = 8;
/// Weights of tokens outside of the message itself.
const HEADER: f32 = 0.3;
const CAUSE: f32 = 0.6;
const STOP_WORDS: [&str; 22] = [
    "a", "an", "and", "are", "as", "at", "be", "by", "for", "from", "in", "is", "it", "no", "not",
    "of", "on", "or", "the", "to", "was", "with",
];

pub(super) struct Token<'m> {
    pub text: &'m str,
    pub weight: f32,
    /// Index of its word. Tokens of the header and of values have none.
    pub word: Option<usize>,
}

/// Text between spaces that may be in the code as it is.
struct Word<'m> {
    text: &'m str,
    /// Whether a value or a line break is before the word.
    follows_gap: bool,
    /// Whether a colon or a line break is before the word, as between wrapped errors.
    begins_clause: bool,
    /// Whether a line that prints the word has been found.
    is_explained: bool,
}

/// Neighbouring words, perhaps with values between them.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Run {
    /// The term of a query that finds the words.
    pub term: String,
    /// The longest stretch of words between values, in lower case.
    pub text: String,
}

#[derive(Default)]
pub(super) struct Message<'m> {
    pub tokens: Vec<Token<'m>>,
    /// Number of tokens of the header, which are the first.
    pub header: usize,
    words: Vec<Word<'m>>,
}

pub(super) fn weight(token: &str) -> f32 {
    match is_word(token) {
        true => (token.chars().take(MAX_WEIGHED_LETTERS).count() + 2) as f32,
        false => 1.0,
    }
}

impl<'m> Message<'m> {
    pub(super) fn new(log: &'m LogMessage) -> Self {
        let mut message = Self::default();
        message.add_tokens(&log.header, HEADER, None);
        message.tokens.truncate(MAX_HEADER_TOKENS);
        message.header = message.tokens.len();
        log.text.lines().for_each(|line| message.add_line(line, 1.0));
        message.add_line(&log.cause, CAUSE);
        message
    }

    fn add_line(&mut self, line: &'m str, factor: f32) {
        let (mut follows_gap, mut begins_clause) = (true, true);
        for whole in line.split_whitespace() {
            if self.tokens.len() >= MAX_TOKENS {
                return;
            }
            let (text, value) = whole.split_at(key_length(whole));
            let is_text = may_be_in_code(text);
            self.add_tokens(text, factor, is_text.then_some(self.words.len()));
            self.add_tokens(value, factor, None);
            if is_text {
                self.words.push(Word { text, follows_gap, begins_clause, is_explained: false });
            }
            follows_gap = !is_text || !value.is_empty();
            begins_clause = whole.ends_with(':') || begins_clause && !is_text;
        }
    }

    fn add_tokens(&mut self, mut rest: &'m str, factor: f32, word: Option<usize>) {
        while !rest.is_empty() && self.tokens.len() < MAX_TOKENS {
            let (text, after) = rest.split_at(token_length(rest));
            if !text.trim().is_empty() && text != "\\" {
                self.tokens.push(Token { text, weight: factor * weight(text), word });
            }
            rest = after;
        }
    }

    /// Returns the weight of those tokens that may be in the code.
    pub(super) fn text_weight(&self, tokens: impl Iterator<Item = usize>) -> f32 {
        let tokens = tokens.map(|index| &self.tokens[index]);
        let text = tokens.filter(|token| token.word.is_some() && is_word(token.text));
        text.map(|token| token.weight).sum()
    }

    pub(super) fn unexplained_weight(&self) -> f32 {
        let is_open = |index: &usize| {
            self.tokens[*index].word.is_some_and(|word| !self.words[word].is_explained)
        };
        self.text_weight((0..self.tokens.len()).filter(is_open))
    }

    pub(super) fn explain(&mut self, tokens: impl Iterator<Item = usize>) {
        for token in tokens {
            if let Some(word) = self.tokens[token].word {
                self.words[word].is_explained = true;
            }
        }
    }

    pub(super) fn word_count(&self) -> usize {
        self.words.len()
    }

    /// Returns the runs of `length` words that are not explained yet. Shorter clauses are runs
    /// too, since a run across a colon may come from two places.
    pub(super) fn runs(&self, length: usize) -> Vec<Run> {
        let clauses = self.words.chunk_by(|_, next| !next.begins_clause);
        let clauses = clauses.filter(|clause| (CLAUSE_WORDS..length).contains(&clause.len()));
        let neighbours = self.words.windows(length.min(self.words.len()).max(1));
        let is_open = |run: &&[Word<'_>]| {
            run.iter().filter(|word| !word.is_explained).count() >= run.len().min(2)
        };
        let mut runs: Vec<Run> = Vec::new();
        for run in clauses.chain(neighbours).filter(is_open).filter_map(run_of) {
            if !runs.contains(&run) {
                runs.push(run);
            }
        }
        let count = runs.len().min(MAX_RUNS);
        (0..count).map(|index| runs[index * runs.len() / count].clone()).collect()
    }
}

/// Returns the length of a word up to the value in `key=value` or `key:value`.
fn key_length(word: &str) -> usize {
    let is_before_value = |(at, sign): &(usize, &str)| {
        let (before, after) = (&word[..*at], &word[at + 1..]);
        let is_path = *sign == ":" && (before.ends_with(':') || after.starts_with(':'));
        !before.is_empty() && !after.is_empty() && !is_path
    };
    word.match_indices(['=', ':']).find(is_before_value).map_or(word.len(), |(at, _)| at)
}

/// Numbers and paths are values, and code would escape double quotes and backslashes.
fn may_be_in_code(word: &str) -> bool {
    word.len() <= MAX_WORD_BYTES
        && word.contains(char::is_alphabetic)
        && !word.starts_with('/')
        && !word.contains(|c: char| c.is_ascii_digit() || matches!(c, '"' | '\\'))
}

fn bare(text: &str) -> &str {
    text.trim_matches(|c: char| !c.is_alphanumeric() && c != '_')
}

fn run_of(run: &[Word<'_>]) -> Option<Run> {
    let is_stop_word =
        |word: &Word<'_>| STOP_WORDS.iter().any(|stop| stop.eq_ignore_ascii_case(bare(word.text)));
    let join = |part: &[Word<'_>]| {
        bare(&part.iter().map(|word| word.text).collect::<Vec<_>>().join(" ")).to_owned()
    };
    let parts: Vec<String> = run.chunk_by(|_, next| !next.follows_gap).map(join).collect();
    let least = match (run.len(), parts.len()) {
        (1, _) => MIN_SINGLE_WORD_BYTES,
        (_, 1) => MIN_RUN_BYTES,
        _ => MIN_BYTES_BESIDE_VALUE,
    };
    let longest = parts.iter().max_by_key(|part| part.len())?;
    if run.iter().all(is_stop_word) || longest.len() < least {
        return None;
    }
    let term = match parts.as_slice() {
        [text] => Qualifier::Content.quoting(text),
        _ => {
            let parts: Vec<String> = parts.iter().map(|part| escaped(part)).collect();
            Qualifier::Content.matching(&parts.join(".+"))
        }
    };
    Some(Run { term, text: longest.to_ascii_lowercase() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_skip_values_and_explained_words() {
        let mut log = LogMessage::default();
        log.text = "sync failed: cannot lease vol-7 to node=12".to_owned();
        let mut message = Message::new(&log);
        let expected = [
            "content:/cannot lease.+to node/",
            "content:/sync failed: cannot lease.+to/",
            "content:/failed: cannot lease.+to node/",
        ];
        let terms = |runs: Vec<Run>| runs.into_iter().map(|run| run.term).collect::<Vec<_>>();
        assert_eq!(terms(message.runs(5)), expected);
        message.explain(3..message.tokens.len());
        assert_eq!(terms(message.runs(2)), ["content:\"sync failed\""]);
    }
}
