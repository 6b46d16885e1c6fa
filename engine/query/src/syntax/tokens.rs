//! The parts of a text that may be half typed, for colouring and completion.

use std::ops::Range;

use super::group::position;
use super::lex::{self, Form, Name, lenient_tokens};
use super::qualifiers::Qualifier;
use crate::interpreter::structure::RegionSet;
use crate::parse::find_pattern_type;

/// An operator, a parenthesis or a term.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token<'q> {
    pub kind: TokenKind,
    /// The token as it was typed.
    pub text: &'q str,
    /// Byte range in the query.
    pub position: Range<usize>,
    pub qualifier: Option<Qualifier>,
    /// The text after the qualifier, without quotes. A regular expression keeps its slashes.
    pub value: String,
    /// Whether the token directly follows `-` or `NOT`.
    pub is_negated: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenKind {
    Open,
    Close,
    And,
    Or,
    /// `NOT`, or a `-` that negates.
    Not,
    Word,
    Quoted,
    Regex,
    /// A term with a qualifier, whose value may still be missing.
    Qualified,
}

/// Splits any text into tokens, which cover all of it but its spaces.
pub fn tokens(text: &str) -> Vec<Token<'_>> {
    let mut found: Vec<Token<'_>> = Vec::new();
    for token in lenient_tokens(text, find_pattern_type(text).unwrap_or_default()) {
        let position = position(&token);
        let written = &text[position.clone()];
        let (kind, qualifier, value) = match token {
            lex::Token::Open(_) => (TokenKind::Open, None, String::new()),
            lex::Token::Close(_) => (TokenKind::Close, None, String::new()),
            lex::Token::And(_) => (TokenKind::And, None, String::new()),
            lex::Token::Or(_) => (TokenKind::Or, None, String::new()),
            lex::Token::Not(_) => (TokenKind::Not, None, String::new()),
            lex::Token::Term(term) => read_term(term, written),
        };
        let is_negated = found.last().is_some_and(|last| last.kind == TokenKind::Not);
        found.push(Token { kind, text: written, position, qualifier, value, is_negated });
    }
    found
}

fn read_term(term: lex::Term, written: &str) -> (TokenKind, Option<Qualifier>, String) {
    match (term.name, term.value.form) {
        (Name::Known(qualifier), Form::Slashes) => {
            let value = written.split_once(':').map_or("", |(_, value)| value);
            (TokenKind::Qualified, Some(qualifier), value.to_owned())
        }
        (Name::Known(qualifier), _) => (TokenKind::Qualified, Some(qualifier), term.value.text),
        (Name::None, Form::Quoted) => (TokenKind::Quoted, None, term.value.text),
        (Name::None, Form::Slashes) => (TokenKind::Regex, None, written.to_owned()),
        _ => match written.split_once(':').and_then(|(name, value)| half_typed(name, value)) {
            Some((qualifier, value)) => (TokenKind::Qualified, Some(qualifier), value.to_owned()),
            None => (TokenKind::Word, None, written.to_owned()),
        },
    }
}

/// Reads a word that is still text to the parser, such as `lang:` or `in:co`.
fn half_typed<'q>(name: &str, value: &'q str) -> Option<(Qualifier, &'q str)> {
    if value.is_empty()
        && let Some(qualifier) = Qualifier::named(name)
    {
        return Some((qualifier, value));
    }
    let is_in = name.eq_ignore_ascii_case("in")
        && RegionSet::ALL.names().any(|region| region.starts_with(value));
    is_in.then_some((Qualifier::In, value))
}
