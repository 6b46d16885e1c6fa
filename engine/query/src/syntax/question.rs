//! Separates the words of a question from its qualifiers. Everything except qualifiers is text, so a question never has
//! a syntax error.

use std::ops::Range;

use super::group::group;
use super::lex::{Form, Name, PatternType, Term, Token, qualified_term, tokens};
use super::qualifiers::Qualifier;
use crate::advice::hints::looks_like_regex;
use crate::error::{ErrorCode, QueryError};
use crate::interpreter::about::About;
use crate::interpreter::structure::terms;
use crate::options::ParseOptions;
use crate::parse::{find_pattern_type, shifted};

/// Length of `patterntype:question` and a space. A query must stay within the length limit with these added.
const QUALIFIER_BYTES: usize = 21;
/// Maximum depth of parentheses in a group of qualifiers.
const MAX_DEPTH: usize = 8;
/// Words that mark a text as English, in which `-sSL` is an option of a command and excludes nothing.
const ENGLISH: [&str; 14] = [
    "a", "are", "does", "how", "is", "of", "the", "to", "what", "when", "where", "which", "why",
    "with",
];
/// Minimum number of words in such a text.
const ENGLISH_WORDS: usize = 4;
/// Maximum number of letters in a group of short options.
const OPTION_LETTERS: usize = 5;

/// A question, split into qualifiers and words.
#[derive(Default)]
pub(crate) struct Parts<'a> {
    /// The qualifiers, with their operators and groups.
    pub tokens: Vec<Token>,
    /// The remaining words, split at spaces.
    pub words: Vec<&'a str>,
}

/// Returns the text of a query with `patterntype:question`, without its qualifiers.
pub(crate) fn question_text(input: &str) -> Option<String> {
    let is_question = find_pattern_type(input) == Ok(PatternType::Question);
    is_question.then(|| split(input).words.join(" "))
}

/// Splits a question into qualifiers and words. The only operators are `-` and `NOT` before a qualifier, `OR` between
/// two qualifiers, and parentheses that contain only qualifiers.
pub(crate) fn split(input: &str) -> Parts<'_> {
    let mut parts = Parts::default();
    // Index of the first token of the previous filter, if only operators have followed it.
    let mut previous = None;
    let mut at = 0;
    while let Some(start) = input[at..].find(|c: char| !c.is_whitespace()).map(|gap| at + gap) {
        let word = input[start..].split(char::is_whitespace).next().unwrap_or_default();
        let Some((mut found, end)) = qualifiers_at(input, start) else {
            if !matches!(word, "OR" | "NOT") {
                previous = None;
            }
            parts.words.push(word);
            at = start + word.len();
            continue;
        };
        let is_filter = !terms(&found).filter_map(Term::qualifier).any(Qualifier::is_option);
        let follows = |parts: &Parts, operator: &str, before: usize| {
            is_filter
                && parts.words.last() == Some(&operator)
                && input[..before].trim_end().ends_with(operator)
        };
        let mut first = start;
        if follows(&parts, "NOT", first) {
            parts.words.pop();
            first = input[..first].trim_end().len() - "NOT".len();
            found.insert(0, Token::Not(first..start));
        }
        match previous {
            Some(alternatives) if follows(&parts, "OR", first) => {
                parts.words.pop();
                parts.tokens.insert(alternatives, Token::Open(start));
                parts.tokens.push(Token::Or(first..first));
                found.push(Token::Close(start));
            }
            _ => previous = is_filter.then_some(parts.tokens.len()),
        }
        parts.tokens.extend(found);
        at = end;
    }
    parts
}

/// Reads a qualifier or a group of qualifiers, which may be negated. Returns its tokens and its end.
fn qualifiers_at(input: &str, start: usize) -> Option<(Vec<Token>, usize)> {
    if let Some(group) = group_at(input, start) {
        return Some(group);
    }
    let start = input.len() - input[start..].trim_start_matches('(').len();
    let is_negated = input[start..].starts_with('-');
    let mut term = qualified_term(input, start + usize::from(is_negated))?;
    let end = input.len() - input[term.position.end..].trim_start_matches(')').len();
    // The question mark in "… in lang:go?" is not part of the value.
    if matches!(
        term.name,
        Name::Known(Qualifier::Language | Qualifier::Repository | Qualifier::Set)
    ) && term.value.form == Form::Bare
        && term.value.text.len() > 1
        && term.value.text.ends_with('?')
    {
        term.value.text.pop();
        term.value.position.end -= 1;
    }
    let negation = is_negated.then_some(Token::Not(start..start + 1));
    Some((negation.into_iter().chain([Token::Term(term)]).collect(), end))
}

fn group_at(input: &str, start: usize) -> Option<(Vec<Token>, usize)> {
    let text = &input[start..];
    if !text.strip_prefix('-').unwrap_or(text).starts_with('(') {
        return None;
    }
    let mut depth = 0usize;
    let length = 1 + text.find(|c| {
        depth = match c {
            '(' => depth + 1,
            ')' => depth.saturating_sub(1),
            _ => return false,
        };
        depth == 0 || depth > MAX_DEPTH
    })?;
    let found = tokens(&text[..length], PatternType::Literal).ok()?;
    let is_group = terms(&found).next().is_some()
        && terms(&found).all(|term| term.qualifier().is_some())
        && matches!(found.last(), Some(Token::Close(_)));
    is_group
        .then(|| (found.into_iter().map(|token| shifted(token, start)).collect(), start + length))
}

/// Returns the position of a qualifier that asks for results other than files of code.
fn other_results(tokens: &[Token]) -> Option<Range<usize>> {
    let is_other = |term: &&Term| match term.qualifier() {
        Some(Qualifier::Type | Qualifier::Select) => !term.value.text.eq_ignore_ascii_case("file"),
        _ => About::of_term(term).is_some(),
    };
    terms(tokens).find(is_other).map(|term| term.position.clone())
}

/// Returns an error if the qualifiers of a question ask for results other than files of code.
pub(crate) fn check(input: &str, tokens: &[Token]) -> Result<(), QueryError> {
    let Some(position) = other_results(tokens) else { return Ok(()) };
    let message = format!(
        "a question finds files, so `{}` does not apply; remove it, or search with `patterntype:exact`",
        &input[position.clone()]
    );
    Err(QueryError::new(ErrorCode::NotSupportedHere, position, message))
}

/// Returns the plain words of a query without `patterntype:`, stripped of punctuation. There are none if the query uses
/// syntax that only an exact search has, such as operators, regular expressions or `sym:`.
pub(crate) fn plain_words<'a>(input: &'a str, options: &ParseOptions<'_>) -> Vec<&'a str> {
    if input.len() + QUALIFIER_BYTES > options.max_length {
        return Vec::new();
    }
    let Parts { tokens: qualifiers, words } = split(input);
    let is_exact = |term: &Term| match term.qualifier() {
        Some(
            Qualifier::PatternType
            | Qualifier::Symbol
            | Qualifier::Content
            | Qualifier::In
            | Qualifier::PullRequest,
        ) => true,
        Some(Qualifier::Case) => !term.value.text.eq_ignore_ascii_case("no"),
        _ => false,
    };
    if terms(&qualifiers).any(is_exact)
        || other_results(&qualifiers).is_some()
        || words.iter().any(|word| looks_like_regex(word))
        || has_exact_syntax(input, &words, options)
    {
        return Vec::new();
    }
    let is_plain = |word: &&str| {
        !word.is_empty() && word.chars().all(|c| c.is_alphanumeric() || "_-'’./:#+".contains(c))
    };
    let stripped = words.into_iter().map(|word| word.trim_matches(|c: char| !c.is_alphanumeric()));
    stripped.filter(is_plain).collect()
}

/// Returns whether the query is valid as an exact search and uses syntax beyond plain words and filters.
fn has_exact_syntax(input: &str, words: &[&str], options: &ParseOptions<'_>) -> bool {
    let Ok(all) = tokens(input, PatternType::Literal) else { return false };
    if group(&all, options).is_err() {
        return false;
    }
    let texts = || {
        all.iter().enumerate().filter_map(|(index, token)| match token {
            Token::Term(term) if !matches!(term.name, Name::Known(_)) => Some((index, term)),
            _ => None,
        })
    };
    let is_negated = |index: usize| {
        let mut before =
            all[..index].iter().rev().skip_while(|token| matches!(token, Token::Open(_)));
        matches!(before.next(), Some(Token::Not(_)))
    };
    words.iter().any(|word| matches!(*word, "AND" | "OR" | "NOT"))
        || texts().filter(|(_, term)| term.value.form == Form::Bare).count() < 2
        || texts().any(|(index, term)| {
            term.name != Name::None
                || term.value.form == Form::Slashes
                || is_negated(index) && !is_mentioned_option(&term.value.text, words)
        })
}

/// Returns whether a negated text is an option that a sentence mentions. Exclusions follow the other words, and are words
/// themselves.
fn is_mentioned_option(text: &str, words: &[&str]) -> bool {
    let is_english = |word: &&str| ENGLISH.iter().any(|known| known.eq_ignore_ascii_case(word));
    let Some(place) = words.iter().position(|word| word.strip_prefix('-') == Some(text)) else {
        return false;
    };
    let is_inside = words[place..].iter().any(|word| !word.starts_with('-'));
    let letters = text.trim_end_matches(['?', '.', ',']);
    let is_no_word = letters.chars().skip(1).any(|c| c.is_ascii_uppercase())
        || !letters.contains(|c: char| "aeiouy".contains(c.to_ascii_lowercase()));
    words.len() >= ENGLISH_WORDS
        && words.iter().any(is_english)
        && (is_inside || letters.len() <= OPTION_LETTERS && is_no_word)
}
