//! Colours and escapes text for a terminal.

use std::io::{self, Write};

use anstyle::Style;

pub fn paint(out: &mut impl Write, style: Style, colors: bool, text: &[u8]) -> io::Result<()> {
    if colors {
        write!(out, "{style}")?;
        out.write_all(text)?;
        write!(out, "{style:#}")
    } else {
        out.write_all(text)
    }
}

/// Escapes bytes for a terminal. Content and paths come from untrusted repositories: an escape sequence could rewrite
/// the screen, the title or the clipboard, and a bidirectional control could disguise code. Those are shown as `\x1b`
/// and `\u{202e}`, and invalid UTF-8 as `\xff`.
pub fn printable(bytes: &[u8]) -> String {
    let mut shown = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            push_printable(&mut shown, character);
        }
        for byte in chunk.invalid() {
            shown.push_str(&format!("\\x{byte:02x}"));
        }
    }
    shown
}

pub fn printable_lines(text: &str) -> Vec<String> {
    text.lines().map(|line| printable(line.as_bytes())).collect()
}

fn push_printable(shown: &mut String, character: char) {
    match character {
        '\t' => shown.push('\t'),
        '\0'..='\x1f' | '\x7f' => shown.push_str(&format!("\\x{:02x}", u32::from(character))),
        '\u{80}'..='\u{9f}'
        | '\u{61c}'
        | '\u{200e}'
        | '\u{200f}'
        | '\u{2028}'..='\u{202e}'
        | '\u{2066}'..='\u{2069}' => {
            shown.push_str(&format!("\\u{{{:x}}}", u32::from(character)));
        }
        _ => shown.push(character),
    }
}

/// Escapes only the bytes of a path that would break a line of plain output.
pub fn one_line(bytes: &[u8]) -> Vec<u8> {
    let mut line = Vec::with_capacity(bytes.len());
    for byte in bytes {
        match byte {
            b'\n' => line.extend_from_slice(b"\\n"),
            b'\r' => line.extend_from_slice(b"\\r"),
            byte => line.push(*byte),
        }
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped() {
        let hostile = "\u{1b}]0;owned\u{7}\u{9b}31m\u{7f}\r\n\u{202e}x\u{2066}\u{200f}\u{2028}";
        let shown = printable(hostile.as_bytes());
        assert_eq!(
            shown,
            "\\x1b]0;owned\\x07\\u{9b}31m\\x7f\\x0d\\x0a\\u{202e}x\\u{2066}\\u{200f}\\u{2028}"
        );
        assert_eq!(printable(b"caf\xe9\t\xc3\xa9"), "caf\\xe9\té");
        for code in 0..=0x10_ffff {
            let Some(character) = char::from_u32(code) else { continue };
            let shown = printable(character.to_string().as_bytes());
            assert!(!shown.chars().any(|c| c.is_control() && c != '\t'), "{code:x}");
        }
    }

    #[test]
    fn a_path_stays_on_its_line() {
        assert_eq!(one_line(b"a\nb\rc\xff"), b"a\\nb\\rc\xff");
    }
}
