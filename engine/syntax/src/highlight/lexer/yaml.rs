//! Keys and scalars in YAML's block style. Quoted strings and the flow style follow the lexicon's rules.

use super::Lexer;
use super::scan::{find, line_end, next_line, skip, skip_blanks};
use crate::highlight::style::Style;

impl Lexer<'_> {
    /// Consumes the block-style part of a line. `start` is the line's first non-blank byte.
    pub(super) fn yaml_line(&mut self, start: usize, end: usize) {
        let line = self.at;
        // A block scalar has the lines that are indented further than its key or dash.
        let mut indentation = start - line;
        self.at = start;
        while self.byte(self.at) == b'-' && self.byte(self.at + 1).is_ascii_whitespace() {
            indentation = self.at - line;
            self.at = skip_blanks(self.text, self.at + 1);
        }
        if let Some(colon) = self.yaml_key_end(end) {
            indentation = self.at - line;
            self.emit(self.at, colon, Style::Function);
            self.at = skip_blanks(self.text, colon + 1);
        }
        while matches!(self.byte(self.at), b'&' | b'*' | b'!') {
            let name_end = skip(self.text, self.at, |byte| !byte.is_ascii_whitespace());
            self.emit(self.at, name_end, Style::Attribute);
            self.at = skip_blanks(self.text, name_end);
        }
        if self.at >= end
            || matches!(self.byte(self.at), b'"' | b'\'' | b'[' | b']' | b'{' | b'}' | b'#')
        {
            return;
        }
        let comment = find(&self.text[..end], self.at, b" #").unwrap_or(end);
        let value = self.text[self.at..comment].trim_ascii_end();
        match value {
            [b'|' | b'>', options @ ..]
                if options.iter().all(|byte| b"+-123456789".contains(byte)) =>
            {
                self.emit(self.at, self.at + value.len(), Style::Keyword);
                self.emit(skip_blanks(self.text, comment), end, Style::Comment);
                self.block_scalar(indentation);
            }
            _ => {
                let is_constant = self.lexicon.words.contains_key(value) || is_number(value);
                let style = if is_constant { Style::Constant } else { Style::String };
                self.emit(self.at, self.at + value.len(), style);
            }
        }
    }

    fn yaml_key_end(&self, end: usize) -> Option<usize> {
        if matches!(self.byte(self.at), b'"' | b'\'' | b'[' | b'{' | b'#') {
            return None;
        }
        let mut at = self.at;
        loop {
            at = skip(&self.text[..end], at, |byte| byte != b':' && byte != b'#');
            match self.byte(at) {
                _ if at >= end => return None,
                b':' if self.byte(at + 1).is_ascii_whitespace() => return Some(at),
                b'#' if self.before(at) == b' ' => return None,
                _ => at += 1,
            }
        }
    }

    fn block_scalar(&mut self, indentation: usize) {
        loop {
            let line = next_line(self.text, self.at);
            let start = skip_blanks(self.text, line);
            let end = line_end(self.text, start);
            if line == self.text.len() || (start < end && start - line <= indentation) {
                return;
            }
            self.emit(start, end, Style::String);
        }
    }
}

fn is_number(value: &[u8]) -> bool {
    let digits = value.strip_prefix(b"-").unwrap_or(value);
    digits.first().is_some_and(u8::is_ascii_digit)
        && digits.iter().all(|byte| byte.is_ascii_digit() || matches!(byte, b'.' | b'_' | b'e'))
}
