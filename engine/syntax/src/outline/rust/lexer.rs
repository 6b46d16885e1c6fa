//! Splits Rust into words, literals, punctuation and groups. Skips comments.

use super::super::lexer::{all_bytes_except, is_word};
use super::super::output::Span;
use crate::symbols::position;

/// A token, with only the distinctions that the outline needs.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Lexed {
    Word(Span),
    /// A string, character, lifetime or number, with its start.
    Literal(u32),
    Byte(u8, u32),
}

/// Length limit for a character between apostrophes, such as `'\u{10FFFF}'`.
const MAX_ESCAPE: usize = 16;

/// Bytes that can be skipped while looking for a group's closing bracket.
static PLAIN: [bool; 256] = all_bytes_except(b"{}()[]\"'/#");

pub(super) struct Lexer<'a> {
    content: &'a [u8],
    at: usize,
}

impl<'a> Lexer<'a> {
    pub(super) fn new(content: &'a [u8]) -> Self {
        Self { content, at: 0 }
    }

    pub(super) fn content(&self) -> &'a [u8] {
        self.content
    }

    /// Position of the next byte.
    pub(super) fn here(&self) -> u32 {
        position(self.at)
    }

    pub(super) fn next(&mut self) -> Option<Lexed> {
        self.skip_blanks();
        let start = self.at;
        let byte = *self.content.get(start)?;
        if self.skip_literal(byte) {
            return Some(Lexed::Literal(position(start)));
        }
        if !is_word(byte) {
            self.at += 1;
            return Some(Lexed::Byte(byte, position(start)));
        }
        if self.content[start..].starts_with(b"r#") {
            self.at += 2;
        }
        self.skip_word();
        Some(match byte {
            b'0'..=b'9' => Lexed::Literal(position(start)),
            _ => Lexed::Word(Span { start: position(start), end: position(self.at) }),
        })
    }

    pub(super) fn peek(&mut self) -> Option<Lexed> {
        self.skip_blanks();
        let start = self.at;
        let next = self.next();
        self.at = start;
        next
    }

    /// Skips the group whose opening bracket was just read, and returns the position after it. An unclosed group
    /// extends to the end of the text.
    pub(super) fn skip_group(&mut self) -> u32 {
        let mut depth = 1u32;
        while let Some(&byte) = self.content.get(self.at) {
            if PLAIN[usize::from(byte)] {
                self.at += 1;
                continue;
            }
            if self.skip_comment() || self.skip_literal(byte) {
                continue;
            }
            self.at += 1;
            match byte {
                b'{' | b'(' | b'[' => depth += 1,
                b'}' | b')' | b']' => depth -= 1,
                _ => {}
            }
            if depth == 0 {
                break;
            }
        }
        self.here()
    }

    fn byte(&self, ahead: usize) -> u8 {
        self.content.get(self.at + ahead).copied().unwrap_or(0)
    }

    fn skip_word(&mut self) {
        while self.content.get(self.at).is_some_and(|&byte| is_word(byte)) {
            self.at += 1;
        }
    }

    fn skip_blanks(&mut self) {
        while self.byte(0).is_ascii_whitespace() || self.skip_comment() {
            if self.byte(0).is_ascii_whitespace() {
                self.at += 1;
            }
        }
    }

    /// Skips a comment that starts here, or returns false. Block comments nest.
    fn skip_comment(&mut self) -> bool {
        match (self.byte(0), self.byte(1)) {
            (b'/', b'/') => {
                let rest = &self.content[self.at..];
                self.at += memchr::memchr(b'\n', rest).unwrap_or(rest.len());
            }
            (b'/', b'*') => {
                self.at += 2;
                let mut depth = 1u32;
                while depth > 0 {
                    let rest = &self.content[self.at..];
                    let Some(length) = memchr::memchr2(b'*', b'/', rest) else {
                        self.at = self.content.len();
                        break;
                    };
                    self.at += length;
                    let change = match (self.byte(0), self.byte(1)) {
                        (b'/', b'*') => 1,
                        (b'*', b'/') => -1,
                        _ => 0,
                    };
                    depth = depth.saturating_add_signed(change);
                    self.at += if change == 0 { 1 } else { 2 };
                }
            }
            _ => return false,
        }
        true
    }

    /// Skips a string, character or lifetime that starts here, including the letters before a string. Returns false if
    /// there is none.
    fn skip_literal(&mut self, byte: u8) -> bool {
        match byte {
            b'"' => self.skip_string(),
            b'\'' => self.skip_apostrophe(),
            // Within a group, the letters of `r#"…"#` were already skipped.
            b'#' => return self.at > 0 && self.content[self.at - 1] == b'r' && self.skip_raw(0),
            b'r' => return self.skip_raw(1),
            b'b' | b'c' if self.byte(1) == b'r' => return self.skip_raw(2),
            _ => return false,
        }
        true
    }

    /// Skips a raw string with this many letters before it. Returns false for `r#name` and other words.
    fn skip_raw(&mut self, letters: usize) -> bool {
        let rest = self.content.get(self.at + letters..).unwrap_or_default();
        let hashes = rest.iter().take_while(|&&byte| byte == b'#').count();
        if rest.get(hashes) != Some(&b'"') {
            return false;
        }
        let text = &rest[hashes + 1..];
        let end = [b"\"", &rest[..hashes]].concat();
        let length = memchr::memmem::find(text, &end).map(|at| at + end.len());
        self.at += letters + hashes + 1 + length.unwrap_or(text.len());
        true
    }

    fn skip_string(&mut self) {
        // In `r"…"` within a group, a backslash has no meaning.
        let before = self.at.checked_sub(1).and_then(|at| self.content.get(at));
        if before == Some(&b'r') && self.skip_raw(0) {
            return;
        }
        self.at += 1;
        while let Some(length) = memchr::memchr2(b'"', b'\\', &self.content[self.at..]) {
            self.at += length;
            if self.byte(0) == b'"' {
                self.at += 1;
                return;
            }
            self.at = (self.at + 2).min(self.content.len());
        }
        self.at = self.content.len();
    }

    /// Skips `'a'`, `'\n'` or the lifetime `'a`.
    fn skip_apostrophe(&mut self) {
        let rest = &self.content[self.at + 1..];
        let end = match rest.first() {
            Some(b'\\') => {
                let escape = rest.get(2..rest.len().min(MAX_ESCAPE)).unwrap_or_default();
                memchr::memchr(b'\'', escape).map(|length| length + 2)
            }
            Some(_) => {
                // One character of up to four bytes.
                let is_inside = |byte: &&u8| (0x80..0xc0).contains(*byte);
                let length = 1 + rest[1..].iter().take(3).take_while(is_inside).count();
                (rest.get(length) == Some(&b'\'')).then_some(length)
            }
            None => None,
        };
        self.at += 1;
        match end {
            Some(end) => self.at += end + 1,
            None => self.skip_word(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Lexed, Lexer};

    #[track_caller]
    fn assert_words(code: &str, expected: &str) {
        let mut lexer = Lexer::new(code.as_bytes());
        let mut words = Vec::new();
        while let Some(lexed) = lexer.next() {
            match lexed {
                Lexed::Word(span) => {
                    words.push(code[span.start as usize..span.end as usize].to_owned())
                }
                Lexed::Literal(_) => words.push("'".to_owned()),
                Lexed::Byte(byte, _) => words.push(char::from(byte).to_string()),
            }
        }
        assert_eq!(words.join(" "), expected, "{code}");
    }

    #[test]
    fn literals_and_comments() {
        assert_words("a /* b /* c */ \" */ d // e\n f", "a d f");
        assert_words(r#"a "b\" c" 'd' '\'' '\u{1F600}' 'ü' 'e 1_0u8 f"#, "a ' ' ' ' ' ' ' f");
        assert_words(
            r###"r"\" r#"a " b"# br##"c "# d"## r#type rest b"x" b'y'"###,
            "' ' ' r#type rest b ' b '",
        );
        assert_words("r#", "r#");
        assert_words("'", "'");
        assert_words("'\\", "' \\");
    }

    #[test]
    fn groups() {
        for (code, rest) in [
            ("{ a(b[1]) } x", " x"),
            (r##"{ "}" '}' r"}\" r#"} "# '{' } x"##, " x"),
            ("{ /* } */ // }\n 'a } x", " x"),
            ("{ never", ""),
        ] {
            let mut lexer = Lexer::new(code.as_bytes());
            lexer.next();
            let end = lexer.skip_group() as usize;
            assert_eq!(&code[end..], rest, "{code}");
        }
    }
}
