//! Tags of HTML and XML, and the scripts and style sheets between them.

use super::Lexer;
use super::lexicon::Flag;
use super::scan::{find, is_word, skip};
use crate::highlight::style::Style;

/// An element's name, its closing tag, and the language of its content. TypeScript's rules include JavaScript's.
const EMBEDDED: [(&[u8], &[u8], &str); 2] =
    [(b"script", b"</script", "TypeScript"), (b"style", b"</style", "SCSS")];

impl Lexer<'_> {
    pub(super) fn tag(&mut self, first: u8) -> bool {
        if first != b'<' || !self.lexicon.has(Flag::Tags) {
            return false;
        }
        let is_opening = !matches!(self.byte(self.at + 1), b'/' | b'!' | b'?');
        let start = self.at + if is_opening { 1 } else { 2 };
        if !self.byte(start).is_ascii_alphabetic() {
            return false;
        }
        let end = skip(self.text, start, is_of_name);
        // Markdown has links such as `<https://example.com>`.
        if !matches!(self.byte(end), b'>' | b'/' | b' ' | b'\t' | b'\r' | b'\n')
            || self.before(end) == b':'
        {
            return false;
        }
        self.emit(start, end, Style::Keyword);
        let has_content = self.attributes() && is_opening;
        let embedded = EMBEDDED.iter().find(|(name, ..)| **name == self.text[start..end]);
        if let Some((_, close, language)) = embedded
            && has_content
            && self.lexicon.has(Flag::Scripts)
        {
            self.embed(language, find(self.text, self.at, close).unwrap_or(self.text.len()));
        }
        true
    }

    /// Consumes the rest of a tag. Returns whether it ends with `>` but not with `/>`.
    fn attributes(&mut self) -> bool {
        while let Some(&byte) = self.text.get(self.at) {
            match byte {
                b'>' => {
                    self.at += 1;
                    return self.before(self.at - 1) != b'/';
                }
                b'<' => break,
                b'\n' if self.byte(self.at + 1) == b'\n' => break,
                b'"' | b'\'' if matches!(self.before(self.at), b'=' | b' ') => {
                    match find(self.text, self.at + 1, &[byte]) {
                        Some(close) => self.emit(self.at, close + 1, Style::String),
                        None => self.at += 1,
                    }
                }
                _ if is_of_name(byte) => {
                    let is_value = self.before(self.at) == b'=';
                    let style = if is_value { Style::String } else { Style::Attribute };
                    self.emit(self.at, skip(self.text, self.at, is_of_name), style);
                }
                _ => self.at += 1,
            }
        }
        false
    }
}

fn is_of_name(byte: u8) -> bool {
    is_word(byte) || matches!(byte, b'-' | b':' | b'.')
}
