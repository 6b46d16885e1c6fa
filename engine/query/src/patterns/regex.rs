//! Compiles patterns to regular expressions. Search and planning both use this, so that they agree.

use std::borrow::Cow;
use std::ops::Range;

use regex_automata::meta::{BuildError, Config, Regex};
use regex_automata::nfa::thompson::WhichCaptures;
use regex_syntax::ast::parse::ParserBuilder;
use regex_syntax::hir::translate::TranslatorBuilder;
use regex_syntax::hir::{Hir, HirKind, LookSet};
use regex_syntax::{Error, ast};

use super::caseless::exempt_classes;
use super::lenient::{is_about_braces, with_either_line_end, with_literal_braces};
use crate::error::{ErrorCode, QueryError};
use crate::tree::{Case, Matcher, Pattern};

/// Maximum size of a compiled regular expression, in bytes.
pub(crate) const COMPILED_SIZE_LIMIT: usize = 10 << 20;

/// Maximum size of the lazily built automaton of a regular expression, in bytes per thread.
pub const DFA_SIZE_LIMIT: usize = 8 << 20;

/// Maximum nesting depth of groups and repetitions in a regular expression.
pub const NEST_LIMIT: u32 = 100;

/// Escapes a text for use between the slashes of a regular expression.
pub fn escaped(text: &str) -> String {
    text.chars().fold(String::new(), |mut escaped, character| {
        if r"\.+*?()|[]{}^$/".contains(character) {
            escaped.push('\\');
        }
        escaped.push(character);
        escaped
    })
}

/// Compiles a pattern for searching bytes. Unicode is on, `^` and `$` match at each line, and lines end with `\n`,
/// `\r\n` or `\r`.
///
/// # Errors
///
/// Returns [`ErrorCode::InvalidRegex`] if the expression is invalid, which cannot happen after [`crate::parse`], and
/// [`ErrorCode::RegexTooLarge`] if it needs more than [`COMPILED_SIZE_LIMIT`].
pub fn compile(pattern: &Pattern) -> Result<Regex, QueryError> {
    compile_source(&source(&pattern.matcher), pattern.case, pattern.position.clone())
}

pub(crate) fn compile_source(
    source: &str,
    case: Case,
    position: Range<usize>,
) -> Result<Regex, QueryError> {
    compile_syntax(&syntax_of_source(source, case, &position)?, position)
}

/// Compiles the syntax tree of a pattern; `position` is its place in the query, for errors.
///
/// # Errors
/// Returns an error if the expression needs more than [`COMPILED_SIZE_LIMIT`].
pub fn compile_syntax(syntax: &Hir, position: Range<usize>) -> Result<Regex, QueryError> {
    build(syntax, position, WhichCaptures::Implicit)
}

/// Like [`compile_syntax`], for a search that needs the groups.
///
/// # Errors
/// Returns an error if the expression needs more than [`COMPILED_SIZE_LIMIT`].
pub fn compile_with_groups(syntax: &Hir, position: Range<usize>) -> Result<Regex, QueryError> {
    build(syntax, position, WhichCaptures::All)
}

fn build(syntax: &Hir, position: Range<usize>, groups: WhichCaptures) -> Result<Regex, QueryError> {
    // Every node of a cluster compiles every query, so engines that take longer to build than they save are disabled.
    let config = Config::new()
        .utf8_empty(false)
        .which_captures(groups)
        .dfa(false)
        .onepass(false)
        .nfa_size_limit(Some(COMPILED_SIZE_LIMIT))
        .hybrid_cache_capacity(DFA_SIZE_LIMIT);
    let compiled = Regex::builder().configure(config).build_from_hir(syntax);
    compiled.map_err(|error| cannot_compile(&error, position))
}

fn cannot_compile(error: &BuildError, position: Range<usize>) -> QueryError {
    match error.size_limit() {
        Some(limit) => QueryError::new(
            ErrorCode::RegexTooLarge,
            position,
            format!(
                "the regular expression needs more than {} MiB; lower its repetition counts or \
                 shorten its alternations",
                limit >> 20
            ),
        ),
        None => QueryError::new(ErrorCode::InvalidRegex, position, error.to_string()),
    }
}

/// Returns the text to search for if a plain search for bytes finds the same matches. This requires a literal without
/// line ends, and either a case-sensitive pattern or a text without letters.
#[must_use]
pub fn needle(pattern: &Pattern) -> Option<&str> {
    match &pattern.matcher {
        Matcher::Literal(text)
            if !text.contains('\n') && (pattern.case == Case::Sensitive || is_caseless(text)) =>
        {
            Some(text)
        }
        _ => None,
    }
}

/// Returns the only text that a pattern matches, apart from case. A regular expression may require it to be a whole
/// word, as `\bmain\b` does.
#[must_use]
pub fn literal_text(pattern: &Pattern) -> Option<String> {
    let source = match &pattern.matcher {
        Matcher::Literal(text) => return Some(text.clone()),
        Matcher::Regex(source) => source,
    };
    let syntax = syntax_of_source(source, Case::Sensitive, &pattern.position).ok()?;
    let HirKind::Concat(parts) = syntax.kind() else { return None };
    let is_word_end = |part: &&Hir| match part.kind() {
        HirKind::Look(look) => LookSet::singleton(*look).contains_word(),
        _ => false,
    };
    let others: Vec<&Hir> = parts.iter().filter(|part| !is_word_end(part)).collect();
    match others[..] {
        [only] if let HirKind::Literal(text) = only.kind() => {
            String::from_utf8(text.0.to_vec()).ok()
        }
        _ => None,
    }
}

/// Returns whether the text certainly has no letters, so that ignoring case makes no difference.
fn is_caseless(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii() && !byte.is_ascii_alphabetic())
}

/// Returns the syntax tree of a pattern, with the same flags as [`compile`].
///
/// # Errors
///
/// Returns [`ErrorCode::InvalidRegex`] with the place in the query.
pub fn syntax(pattern: &Pattern) -> Result<Hir, QueryError> {
    syntax_of_source(&source(&pattern.matcher), pattern.case, &pattern.position)
}

fn source(matcher: &Matcher) -> Cow<'_, str> {
    match matcher {
        Matcher::Literal(text) => Cow::Owned(regex_syntax::escape(text)),
        Matcher::Regex(source) => Cow::Borrowed(source),
    }
}

fn syntax_of_source(source: &str, case: Case, position: &Range<usize>) -> Result<Hir, QueryError> {
    let parse = |source: &str| -> Result<Hir, Box<Error>> {
        let mut parser = ParserBuilder::new().nest_limit(NEST_LIMIT).build();
        let mut tree = parser.parse(source).map_err(Error::from)?;
        exempt_classes(&mut tree);
        let syntax = TranslatorBuilder::new()
            .utf8(false)
            .unicode(true)
            .multi_line(true)
            .crlf(true)
            .case_insensitive(case == Case::Insensitive)
            .build()
            .translate(source, &tree);
        Ok(with_either_line_end(syntax.map_err(Error::from)?))
    };
    let error = match parse(source) {
        Ok(syntax) => return Ok(syntax),
        Err(error) => error,
    };
    if is_about_braces(&error)
        && let Some(escaped) = with_literal_braces(source)
    {
        return parse(&escaped).map_err(|error| explain(&error, &escaped, position));
    }
    Err(explain(&error, source, position))
}

fn explain(error: &Error, source: &str, position: &Range<usize>) -> QueryError {
    let (message, span) = match error {
        Error::Parse(error) => (syntax_message(error, source), Some(error.span())),
        Error::Translate(error) => (error.kind().to_string(), Some(error.span())),
        other => (other.to_string(), None),
    };
    let position = match span {
        Some(span) if source.len() == position.len() => {
            // An error about a missing token has an empty span, which is extended to the next character.
            let start = position.start + span.start.offset;
            let end = position.start + span.end.offset;
            let next = source[span.start.offset..].chars().next();
            start..end.max(start + next.map_or(0, char::len_utf8))
        }
        _ => position.clone(),
    };
    QueryError::new(
        ErrorCode::InvalidRegex,
        position,
        format!("invalid regular expression: {message}"),
    )
}

fn syntax_message(error: &ast::Error, source: &str) -> String {
    let from = source.get(error.span().start.offset..).unwrap_or_default();
    let unsupported = |construct: &str| {
        format!(
            "{construct} is not supported: an expression that searches in linear time cannot have \
             it. Search for the parts as separate terms, and exclude with `-`"
        )
    };
    match error.kind() {
        ast::ErrorKind::UnsupportedLookAround => unsupported(look_around(from)),
        ast::ErrorKind::UnsupportedBackreference => unsupported("a back-reference"),
        ast::ErrorKind::EscapeUnrecognized if from.starts_with("\\k") => {
            unsupported("a named back-reference (`\\k`)")
        }
        ast::ErrorKind::EscapeUnrecognized if from.starts_with("\\K") => {
            unsupported("resetting the match's start (`\\K`)")
        }
        ast::ErrorKind::FlagUnrecognized if opens(error, source, "(?>") => {
            unsupported("an atomic group (`(?>`)")
        }
        ast::ErrorKind::FlagUnrecognized if opens(error, source, "(?P=") => {
            unsupported("a named back-reference (`(?P=`)")
        }
        ast::ErrorKind::FlagUnrecognized if opens(error, source, "(?(") => {
            unsupported("a conditional (`(?(`)")
        }
        kind => kind.to_string(),
    }
}

fn look_around(from: &str) -> &'static str {
    match from.as_bytes() {
        [_, _, b'=', ..] => "look-ahead (`(?=`)",
        [_, _, b'!', ..] => "negative look-ahead (`(?!`)",
        [_, _, b'<', b'=', ..] => "look-behind (`(?<=`)",
        [_, _, b'<', b'!', ..] => "negative look-behind (`(?<!`)",
        _ => "look-around",
    }
}

/// Returns whether the group that contains the error opens with `construct`.
fn opens(error: &ast::Error, source: &str, construct: &str) -> bool {
    source
        .get(..error.span().start.offset)
        .and_then(|before| before.rfind("(?"))
        .is_some_and(|start| source[start..].starts_with(construct))
}
