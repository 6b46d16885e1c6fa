//! Splits a query into tokens. Any syntax error makes the whole query [`Broken`].

use std::ops::Range;

use aeterna_common::named_enum;

use super::qualifiers::{self, Qualifier};
use crate::advice::command_line::is_option;
use crate::advice::foreign_qualifiers;
use crate::advice::hints::looks_like_regex;
use crate::error::{ErrorCode, QueryError};
use crate::interpreter::history::{Field, may_be_of_history};
use crate::interpreter::structure::RegionSet;

named_enum! {
    /// How unquoted words are interpreted, as set by `patterntype:`.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub enum PatternType {
        #[default]
        Literal = "exact",
        Regexp = "regexp",
        Phrase = "phrase",
        Question = "question",
        Ast = "ast",
        /// Like `Literal`, but only whole words match.
        Word = "word",
    }

    /// Returns the value of `patterntype:`.
    pub fn as_str(self) -> &'static str;
}

/// A syntax error in a query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Broken {
    pub position: Range<usize>,
    pub reason: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Token {
    Open(usize),
    Close(usize),
    And(Range<usize>),
    Or(Range<usize>),
    Not(Range<usize>),
    Term(Term),
}

/// A word, a quoted text or a regular expression, with its qualifier if it has one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Term {
    /// Includes the qualifier and delimiters.
    pub position: Range<usize>,
    pub name: Name,
    pub value: Value,
}

impl Term {
    pub(crate) fn qualifier(&self) -> Option<Qualifier> {
        match self.name {
            Name::Known(qualifier) => Some(qualifier),
            Name::None | Name::Other(_) => None,
        }
    }

    /// Returns whether the term has no qualifier, quotes or slashes.
    pub(crate) fn is_word(&self) -> bool {
        self.name == Name::None && self.value.form == Form::Bare
    }

    pub(crate) fn error(&self, code: ErrorCode, message: impl Into<String>) -> QueryError {
        QueryError::new(code, self.position.clone(), message)
    }

    /// Returns an error that points at the value alone.
    pub(crate) fn invalid(&self, message: impl Into<String>) -> QueryError {
        QueryError::new(ErrorCode::InvalidValue, self.value.position.clone(), message)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Name {
    None,
    Known(Qualifier),
    /// An invalid name: a qualifier of another search engine, or a misspelled one.
    Other(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Value {
    pub form: Form,
    pub text: String,
    /// Excludes the delimiters.
    pub position: Range<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    Bare,
    Quoted,
    Slashes,
}

pub(crate) fn tokens(input: &str, pattern_type: PatternType) -> Result<Vec<Token>, Broken> {
    let mut lexer = Lexer::new(input, pattern_type);
    while lexer.next()? {}
    Ok(lexer.tokens)
}

/// Like [`tokens`], for text that may be half typed: what has a syntax error becomes a term as it stands.
pub(crate) fn lenient_tokens(input: &str, pattern_type: PatternType) -> Vec<Token> {
    let mut lexer = Lexer::new(input, pattern_type);
    loop {
        let start = input.len() - input[lexer.at..].trim_start().len();
        let count = lexer.tokens.len();
        match lexer.next() {
            Ok(false) => return lexer.tokens,
            Err(_) if lexer.tokens.len() == count => lexer.broken_term(start),
            Ok(true) | Err(_) => {}
        }
    }
}

/// Reads the term at `start` if it has a known qualifier and a valid value. A `)` may follow it.
pub(crate) fn qualified_term(input: &str, start: usize) -> Option<Term> {
    let mut lexer = Lexer { at: start, open: 1, ..Lexer::new(input, PatternType::Literal) };
    let (name @ Name::Known(_), value_start) = lexer.name(start) else { return None };
    let value = lexer.value(value_start, &name).ok()?;
    Some(Term { position: start..lexer.at, name, value })
}

struct Lexer<'a> {
    input: &'a str,
    at: usize,
    /// Number of open groups.
    open: usize,
    /// Whether bare words are regular expressions.
    regexp: bool,
    tokens: Vec<Token>,
}

impl<'a> Lexer<'a> {
    fn new(input: &'a str, pattern_type: PatternType) -> Self {
        let regexp = pattern_type == PatternType::Regexp;
        Self { input, at: 0, open: 0, regexp, tokens: Vec::new() }
    }

    /// Reads one token. Returns `false` at the end.
    fn next(&mut self) -> Result<bool, Broken> {
        let rest = &self.input[self.at..];
        self.at += rest.len() - rest.trim_start().len();
        let Some(c) = self.input[self.at..].chars().next() else {
            return Ok(false);
        };
        match c {
            '(' if !self.opens_regex() => {
                self.tokens.push(Token::Open(self.at));
                self.open += 1;
                self.at += 1;
            }
            ')' => self.close()?,
            '-' if self.negates() => {
                self.tokens.push(Token::Not(self.at..self.at + 1));
                self.at += 1;
            }
            _ => self.term()?,
        }
        Ok(true)
    }

    fn close(&mut self) -> Result<(), Broken> {
        if self.open == 0 {
            return Err(self.broken(self.at, "a `)` closes no group"));
        }
        self.open -= 1;
        self.tokens.push(Token::Close(self.at));
        self.at += 1;
        self.expect_boundary(self.at)
    }

    /// Returns whether the `-` at the current position is a negation. If bare words are regular expressions, even the
    /// dash of `-rf` negates, as in Zoekt.
    fn negates(&self) -> bool {
        let rest = &self.input[self.at..];
        match rest[1..].chars().next() {
            None | Some('-' | '>' | '=' | ')') => false,
            Some(c) if c.is_whitespace() => false,
            Some(_) => {
                let end = rest.find(|c: char| c.is_whitespace() || c == ')');
                self.regexp || !is_option(&rest[..end.unwrap_or(rest.len())])
            }
        }
    }

    /// Returns whether the `(` at the current position begins a regular expression rather than a group.
    fn opens_regex(&self) -> bool {
        self.regexp
            && (self.input[self.at..].starts_with("(?")
                || group_end(self.input, self.at).is_some_and(|end| !self.is_boundary(end)))
    }

    fn term(&mut self) -> Result<(), Broken> {
        let start = self.at;
        let after_minus =
            matches!(self.tokens.last(), Some(Token::Not(range)) if range.end == start);
        let (name, value_start) = self.name(start);
        let value = self.value(value_start, &name)?;
        let position = start..self.at;
        let operator = match &self.input[position.clone()] {
            "AND" if !after_minus => Some(Token::And(position.clone())),
            "OR" if !after_minus => Some(Token::Or(position.clone())),
            "NOT" if !after_minus => Some(Token::Not(position.clone())),
            _ => None,
        };
        self.tokens.push(operator.unwrap_or(Token::Term(Term { position, name, value })));
        Ok(())
    }

    /// Reads a term that has a syntax error, up to a space outside of quotes and parentheses.
    fn broken_term(&mut self, start: usize) {
        let mut is_quoted = false;
        let mut is_escaped = false;
        let mut depth = 0_usize;
        let length = self.input[start..].find(|c: char| {
            match c {
                _ if c.is_whitespace() && !is_quoted && depth == 0 => return true,
                _ if is_escaped => is_escaped = false,
                '\\' => is_escaped = true,
                '"' => is_quoted = !is_quoted,
                '(' if !is_quoted => depth += 1,
                ')' if !is_quoted => depth = depth.saturating_sub(1),
                _ => {}
            }
            false
        });
        self.at = length.map_or(self.input.len(), |length| start + length);
        let (name, value_start) = self.name(start);
        let written = &self.input[value_start..self.at];
        let (form, text) = match written.strip_prefix('"') {
            Some(rest) => (Form::Quoted, rest.replace("\\\"", "\"").replace("\\\\", "\\")),
            None => (Form::Bare, written.to_owned()),
        };
        let value = Value { form, text, position: value_start..self.at };
        self.tokens.push(Token::Term(Term { position: start..self.at, name, value }));
    }

    /// Returns whether a bare value of the qualifier can be a regular expression.
    fn is_regex(&self, name: &Name) -> bool {
        match name {
            Name::Known(Qualifier::File | Qualifier::Repository) => true,
            Name::Known(Qualifier::Content | Qualifier::Field(_)) | Name::None => self.regexp,
            _ => false,
        }
    }

    /// Returns the qualifier at `start`, and the start of its value.
    fn name(&self, start: usize) -> (Name, usize) {
        let none = (Name::None, start);
        let Some((name, value)) = split_name(&self.input[start..]) else {
            return none;
        };
        let value_start = start + name.len() + 1;
        if self.is_boundary(value_start) {
            return none;
        }
        let word = value.split(char::is_whitespace).next().unwrap_or(value);
        if let Some(qualifier) = qualifiers::find_with_value(name, word) {
            return (Name::Known(qualifier), value_start);
        }
        if let Some(field) = Field::named(name)
            && may_be_of_history(self.input)
        {
            return (Name::Known(Qualifier::Field(field)), value_start);
        }
        if name.eq_ignore_ascii_case("in") && RegionSet::named(word.trim_end_matches(')')).is_some()
        {
            return (Name::Known(Qualifier::In), value_start);
        }
        if foreign_qualifiers::advice(name, word).is_some()
            || !qualifiers::misspelled(name).is_empty()
        {
            return (Name::Other(name.to_owned()), value_start);
        }
        none
    }

    fn value(&mut self, start: usize, name: &Name) -> Result<Value, Broken> {
        match self.input[start..].chars().next() {
            Some('"') => self.quoted(start),
            Some('/') => self.slashes(start, name).map_or_else(|| self.bare(start, name), Ok),
            _ if *name != Name::None && is_predicate(&self.input[start..]) => self.predicate(start),
            _ => self.bare(start, name),
        }
    }

    fn quoted(&mut self, start: usize) -> Result<Value, Broken> {
        let mut text = String::new();
        let mut characters = self.input[start + 1..].char_indices().peekable();
        while let Some((offset, c)) = characters.next() {
            match (c, characters.peek()) {
                ('"', _) => {
                    let end = start + 1 + offset;
                    self.at = end + 1;
                    self.expect_boundary(self.at)?;
                    return Ok(Value { form: Form::Quoted, text, position: start + 1..end });
                }
                ('\\', Some((_, escaped @ ('"' | '\\')))) => {
                    text.push(*escaped);
                    characters.next();
                }
                _ => text.push(c),
            }
        }
        Err(self.broken(start, "a quote is not closed"))
    }

    /// Reads the regular expression from the `/` at `start` to the next `/`, which must end the word. The expression
    /// must not be empty. In `repo:/re/@rev`, a revision may follow.
    fn slashes(&mut self, start: usize, name: &Name) -> Option<Value> {
        let mut escaped = false;
        let length = self.input[start + 1..].find(|c| {
            let ends = c == '/' && !escaped;
            escaped = c == '\\' && !escaped;
            ends
        })?;
        let end = start + 1 + length;
        // No regular expression begins with a star, but a comment of C does.
        if *name == Name::None
            && let Some(comment) = self.input[start + 1..end].strip_prefix('*')
            && (comment.ends_with('*') || comment.contains(char::is_whitespace))
        {
            return None;
        }
        let revision = match &self.input[end + 1..] {
            rest if *name == Name::Known(Qualifier::Repository) && rest.starts_with('@') => {
                rest.find(|c: char| c.is_whitespace() || c == ')').unwrap_or(rest.len())
            }
            _ => 0,
        };
        if length == 0 || !self.is_boundary(end + 1 + revision) {
            return self.slashes_within(start, name);
        }
        self.at = end + 1 + revision;
        Some(self.value_at(Form::Slashes, start + 1..end))
    }

    /// Reads a word such as `/https?://[^/]+/`, whose regular expression contains slashes without a backslash. A path
    /// such as `/usr/lib/` does not look like a regular expression.
    fn slashes_within(&mut self, start: usize, name: &Name) -> Option<Value> {
        let word = self.input[start..].split(char::is_whitespace).next()?;
        let word = if self.open > 0 { word.trim_end_matches(')') } else { word };
        let source = word.strip_prefix('/')?.strip_suffix('/')?;
        let is_regex = match name {
            Name::None
            | Name::Known(Qualifier::Content | Qualifier::Symbol | Qualifier::Field(_)) => {
                looks_like_regex(source) || source.contains("[^")
            }
            // `.*` and classes also occur in globs.
            Name::Known(Qualifier::Path) => source.contains("\\."),
            _ => false,
        };
        if !is_regex || source.ends_with('\\') {
            return None;
        }
        self.at = start + word.len();
        Some(self.value_at(Form::Slashes, start + 1..self.at - 1))
    }

    fn bare(&mut self, start: usize, name: &Name) -> Result<Value, Broken> {
        self.at = bare_end(self.input, start, self.open, self.is_regex(name))
            .map_err(|at| self.broken(at, "a word contains a quote or an unmatched parenthesis"))?;
        Ok(self.value_at(Form::Bare, start..self.at))
    }

    /// Reads a whole Sourcegraph predicate, such as `has.file(path:x content:y)`, so that an error can quote it.
    fn predicate(&mut self, start: usize) -> Result<Value, Broken> {
        let end = self.input[start..]
            .find('(')
            .and_then(|open| group_end(self.input, start + open))
            .ok_or_else(|| self.broken(start, "a parenthesis is not closed"))?;
        self.at = end;
        self.expect_boundary(end)?;
        Ok(self.value_at(Form::Bare, start..end))
    }

    fn value_at(&self, form: Form, position: Range<usize>) -> Value {
        Value { form, text: self.input[position.clone()].to_owned(), position }
    }

    /// Returns whether a term can end before this byte.
    fn is_boundary(&self, at: usize) -> bool {
        self.input[at..].chars().next().is_none_or(|c| c.is_whitespace() || c == ')')
    }

    fn expect_boundary(&self, at: usize) -> Result<(), Broken> {
        if self.is_boundary(at) {
            Ok(())
        } else {
            Err(self.broken(at, "a space is missing after a quote or a group"))
        }
    }

    fn broken(&self, at: usize, reason: &'static str) -> Broken {
        let length = self.input[at..].chars().next().map_or(0, char::len_utf8);
        Broken { position: at..at + length, reason }
    }
}

/// Splits `name:value`. Code and URLs, such as `a::b` and `http://x`, are not split.
pub(crate) fn split_name(word: &str) -> Option<(&str, &str)> {
    let length = word.find(|c: char| !c.is_ascii_alphabetic() && c != '_' && c != '-')?;
    let (name, rest) = word.split_at(length);
    let value = rest.strip_prefix(':')?;
    let code = value.starts_with(':') || value.starts_with("//");
    let named = name.starts_with(|c: char| c.is_ascii_alphabetic()) && name.len() <= 32;
    (named && !code).then_some((name, value))
}

pub(crate) fn is_predicate(value: &str) -> bool {
    let word = value.split(['(', ' ', ')']).next().unwrap_or_default();
    value[word.len()..].starts_with('(')
        && (word == "has"
            || word == "contains"
            || word == "at.time"
            || word.starts_with("has.")
            || word.starts_with("contains."))
}

/// Returns the end of a bare word: a space, or the `)` of an open group. If the word contains a quote or an unpaired
/// parenthesis, the error is that character's offset. A regular expression may contain quotes, and spaces in parentheses.
fn bare_end(input: &str, start: usize, open: usize, regex: bool) -> Result<usize, usize> {
    let mut opened = Vec::new();
    let mut end = input.len();
    for (at, c) in characters(input, start, regex) {
        match c {
            '"' if !regex => return Err(at),
            '(' => opened.push(at),
            ')' if opened.pop().is_some() => {}
            ')' if open > 0 => return Ok(at),
            ')' => return Err(at),
            c if c.is_whitespace() && (!regex || opened.is_empty()) => {
                end = at;
                break;
            }
            _ => {}
        }
    }
    opened.first().map_or(Ok(end), |at| Err(*at))
}

/// Returns the characters from `at` on, each with its offset. In a regular expression, an escape or a class yields only
/// its first character.
fn characters(input: &str, mut at: usize, regex: bool) -> impl Iterator<Item = (usize, char)> {
    std::iter::from_fn(move || {
        let start = at;
        let c = input[at..].chars().next()?;
        at += c.len_utf8();
        match c {
            '\\' if regex => at += input[at..].chars().next().map_or(0, char::len_utf8),
            '[' if regex => at = class_end(input, start).unwrap_or(at),
            _ => {}
        }
        Some((start, c))
    })
}

/// Returns the end of the character class that opens at `start`.
fn class_end(input: &str, start: usize) -> Option<usize> {
    let mut at = start + 1;
    if input[at..].starts_with('^') {
        at += 1;
    }
    if input[at..].starts_with(']') {
        at += 1;
    }
    let mut depth = 1;
    while let Some(c) = input[at..].chars().next() {
        at += c.len_utf8();
        match c {
            '\\' => at += input[at..].chars().next().map_or(0, char::len_utf8),
            '[' => depth += 1,
            ']' => depth -= 1,
            _ => {}
        }
        if depth == 0 {
            return Some(at);
        }
    }
    None
}

/// Returns the end of the group that opens at `start`.
fn group_end(input: &str, start: usize) -> Option<usize> {
    let mut depth = 0usize;
    characters(input, start, true).find_map(|(at, c)| {
        match c {
            '(' => depth += 1,
            ')' => depth -= 1,
            _ => {}
        }
        (depth == 0).then_some(at + 1)
    })
}
