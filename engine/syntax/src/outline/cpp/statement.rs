//! The tokens of C++ between two semicolons or braces.

use std::collections::VecDeque;

use super::super::output::Span;
use super::super::words;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Token {
    Word(Span),
    /// A macro's name, with its arguments if there are any.
    Macro(Span),
    Parens,
    /// The contents of the angle brackets in `template <…>`.
    Parameters,
    /// Braces that were blanked.
    Braces,
    Byte(u8),
}

/// The statement since the last semicolon or brace: its last tokens, and flags that summarise the earlier ones.
#[derive(Default)]
pub(super) struct Statement {
    last: VecDeque<Token>,
    pub(super) count: usize,
    pub(super) has_scope_keyword: bool,
    pub(super) has_value: bool,
    pub(super) has_parens: bool,
    /// `-> type` or `requires …` was found after a function's parameters.
    pub(super) has_trailer: bool,
    pub(super) starts_with_extern: bool,
    pub(super) is_exported: bool,
    pub(super) is_enum: bool,
    /// Name of the class whose head this is.
    pub(super) name: Option<Span>,
    /// The name of the class is still expected, or was the last token.
    in_name: bool,
    /// A macro with only keywords before it: a type, or an attribute of the next words.
    leading: Option<Span>,
    /// A word after that macro can be a type.
    has_type: bool,
}

/// Number of tokens that are kept.
const LOOK_BACK: usize = 4;

impl Statement {
    pub(super) fn push(&mut self, content: &[u8], token: Token) {
        match token {
            Token::Word(span) => {
                let word = span.of(content);
                if words::opens_scope(word) {
                    self.has_scope_keyword = true;
                    self.in_name = true;
                } else if self.in_name && word != b"final" {
                    self.name = Some(span);
                }
                self.is_enum |= word == b"enum";
                self.starts_with_extern |= self.count == 0 && word == b"extern";
                self.has_trailer |= self.has_parens && word == b"requires";
            }
            Token::Parens => self.has_parens = true,
            Token::Byte(b'=') => self.has_value = true,
            Token::Byte(b'>') if self.back(0) == Some(Token::Byte(b'-')) => {
                self.has_trailer |= self.has_parens;
            }
            _ => {}
        }
        self.in_name &= matches!(token, Token::Word(_));
        self.look_for_macro(content, token);
        self.count += 1;
        self.last.push_back(token);
        if self.last.len() > LOOK_BACK {
            self.last.pop_front();
        }
    }

    pub(super) fn pop(&mut self) {
        if let Some(Token::Macro(span)) = self.last.back()
            && self.leading == Some(*span)
        {
            self.leading = None;
        }
        self.count -= usize::from(self.last.pop_back().is_some());
    }

    pub(super) fn remove_before_last(&mut self) {
        if let Some(last) = self.last.pop_back() {
            let leading = self.leading;
            self.pop();
            if let Token::Macro(span) = last
                && self.leading != leading
            {
                self.leading = Some(span);
            }
            self.last.push_back(last);
        }
    }

    fn look_for_macro(&mut self, content: &[u8], token: Token) {
        let is_keyword = |token: &Token| match token {
            Token::Word(span) => words::is_cpp_keyword(span.of(content)),
            token => *token == Token::Parameters,
        };
        match token {
            Token::Macro(span) if self.count < LOOK_BACK && self.last.iter().all(is_keyword) => {
                self.leading = Some(span);
            }
            Token::Word(_) => self.has_type |= self.leading.is_some() && !is_keyword(&token),
            _ => {}
        }
    }

    /// Returns the macro in `MACRO type name`, where it is an attribute. Must be called before the name is added.
    pub(super) fn attribute(&self, content: &[u8]) -> Option<Span> {
        let follows_type = match self.back(0) {
            Some(Token::Word(span)) => !words::is_cpp_keyword(span.of(content)),
            Some(Token::Byte(b'*' | b'&' | b'>')) => true,
            _ => false,
        };
        let is_head = self.has_type && !self.has_value && !self.has_parens;
        if is_head && follows_type { self.leading } else { None }
    }

    /// Returns the token at this distance from the last one.
    pub(super) fn back(&self, distance: usize) -> Option<Token> {
        let index = self.last.len().checked_sub(distance + 1)?;
        self.last.get(index).copied()
    }
}
