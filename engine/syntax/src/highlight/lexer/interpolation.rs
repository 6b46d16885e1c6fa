//! Code within strings, which may have strings of its own. Colours ignore it, and a search in code needs it.

use super::Lexer;
use super::lexicon::{Flag, Interpolation, Span};
use super::scan::{is_word, skip};
use crate::highlight::style::Style;

/// Limit on strings within interpolations within strings. Deeper interpolations count as text.
const MAX_NESTING: usize = 32;

impl Lexer<'_> {
    /// Consumes a string of the span with this index if it may have code, and returns whether it did.
    pub(super) fn string_with_code(&mut self, index: usize, span: &Span) -> bool {
        let lexicon = self.lexicon;
        let text = self.text;
        let first = self.at;
        let mut at = self.at + span.open.len();
        let opening = &text[..at];
        let applies = |rule: &&Interpolation| rule.quote == b"*" || opening.ends_with(&rule.quote);
        let rules = || lexicon.interpolations.iter().rev().filter(applies);
        if self.nesting == MAX_NESTING
            || rules().next().is_none()
            || self.unclosed_until.get(index).is_none_or(|until| first < *until)
        {
            return false;
        }
        while at < text.len() && (span.crosses_lines || text[at] != b'\n') {
            if let Some(verbatim) = lexicon.verbatim.iter().find(|one| self.has_at(at, one)) {
                at += verbatim.len();
            } else if self.has_at(at, &span.close) {
                self.emit(self.at, at + span.close.len(), Style::String);
                return true;
            } else if let Some(rule) = rules().find(|rule| self.starts_code(at, rule)) {
                self.emit(self.at, at, Style::String);
                self.interpolation(rule);
                at = self.at;
            } else {
                at += if span.has_escapes && text[at] == b'\\' { 2 } else { 1 };
            }
        }
        self.unclosed_until[index] = at;
        self.at > first
    }

    /// Consumes a here-document with any delimiter, and returns whether there is one.
    pub(super) fn heredoc(&mut self) -> bool {
        if !self.lexicon.has(Flag::Heredocs) || !self.has_at(self.at, b"<<") {
            return false;
        }
        let start = self.at + 2 + usize::from(self.byte(self.at + 2) == b'-');
        let end = skip(self.text, start, is_word);
        if start == end || !matches!(self.byte(end), b'\n' | b'\r') {
            return false;
        }
        let span = Span {
            open: self.text[self.at..end].to_vec(),
            close: self.text[start..end].to_vec(),
            style: Style::String,
            crosses_lines: true,
            has_escapes: false,
        };
        self.string_with_code(self.lexicon.spans.len(), &span)
    }

    /// Returns whether an interpolation of the language starts here. The kind of the string is not checked.
    pub(super) fn is_at_interpolation(&self) -> bool {
        self.lexicon.interpolations.iter().any(|rule| self.starts_code(self.at, rule))
    }

    fn starts_code(&self, at: usize, rule: &Interpolation) -> bool {
        self.has_at(at, &rule.open)
            && (rule.bracket.is_some() || starts_name(self.byte(at + rule.open.len())))
    }

    fn interpolation(&mut self, rule: &Interpolation) {
        self.at += rule.open.len();
        let Some((open, close)) = rule.bracket else {
            self.at = skip(self.text, self.at, is_word);
            while rule.has_members
                && self.byte(self.at) == b'.'
                && starts_name(self.byte(self.at + 1))
            {
                self.at = skip(self.text, self.at + 1, is_word);
            }
            return;
        };
        let mut depth = 1_usize;
        self.nesting += 1;
        while depth > 0
            && let Some(&byte) = self.text.get(self.at)
        {
            // A span such as `$(…)` would end at the first closing bracket.
            if byte == open || byte == close || byte == b'$' {
                depth = depth + usize::from(byte == open) - usize::from(byte == close);
                self.at += 1;
            } else {
                self.token();
            }
        }
        self.nesting -= 1;
    }
}

fn starts_name(byte: u8) -> bool {
    is_word(byte) && !byte.is_ascii_digit()
}
