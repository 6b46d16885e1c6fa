//! Formats tables and escapes untrusted text, for terminals and for pipes.

use std::io::{self, IsTerminal, Write};

use anstyle::Style;

use crate::search_args::ColorChoice;

pub fn use_colors(choice: ColorChoice) -> bool {
    match choice {
        ColorChoice::Always => true,
        ColorChoice::Never => false,
        ColorChoice::Auto => {
            let wanted = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
            let able = std::env::var_os("TERM").is_none_or(|term| term != "dumb");
            wanted && able && io::stdout().is_terminal()
        }
    }
}

pub fn print_table<const N: usize>(heading: [&str; N], rows: Vec<[String; N]>) -> io::Result<()> {
    io::stdout().write_all(table(heading, rows).as_bytes())
}

pub fn print_headed_table<const N: usize>(
    heading: [&str; N],
    rows: Vec<[String; N]>,
) -> io::Result<()> {
    io::stdout().write_all(headed_table(heading, rows).as_bytes())
}

/// Like [`table`], but always with the heading, because scripts skip the first line of these lists.
pub fn headed_table<const N: usize>(heading: [&str; N], rows: Vec<[String; N]>) -> String {
    if io::stdout().is_terminal() {
        return columns(heading, rows);
    }
    format!("{}\n{}", heading.join("\t"), table_for(false, heading, rows))
}

/// Formats a list: aligned columns with a heading on a terminal, tab-separated rows without one elsewhere.
pub fn table<const N: usize>(heading: [&str; N], rows: Vec<[String; N]>) -> String {
    table_for(io::stdout().is_terminal(), heading, rows)
}

fn table_for<const N: usize>(
    is_terminal: bool,
    heading: [&str; N],
    rows: Vec<[String; N]>,
) -> String {
    // A tab would split the cell.
    let rows = rows.into_iter().map(|row| row.map(|cell| cell.replace('\t', "\\x09")));
    if is_terminal {
        return columns(heading, rows.collect());
    }
    rows.map(|row| row.join("\t") + "\n").collect()
}

pub fn columns<const N: usize>(heading: [&str; N], rows: Vec<[String; N]>) -> String {
    aligned(&[heading.map(str::to_owned)].into_iter().chain(rows).collect::<Vec<_>>())
}

/// Pads all columns but the last to equal widths.
pub fn aligned<const N: usize>(rows: &[[String; N]]) -> String {
    let width =
        |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
    let widths: [usize; N] = std::array::from_fn(width);
    rows.iter().fold(String::new(), |mut text, row| {
        let cells: Vec<String> =
            row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}")).collect();
        text.push_str(cells.join("  ").trim_end());
        text.push('\n');
        text
    })
}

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
    fn columns_line_up() {
        let rows = [["A".to_owned(), "B".to_owned()], ["longer".to_owned(), "x".to_owned()]];
        assert_eq!(aligned(&rows), "A       B\nlonger  x\n");
    }

    #[test]
    fn lists_have_columns_for_people_and_tabs_for_scripts() {
        let rows =
            || vec![["a b", "", "x\ty"].map(str::to_owned), ["c", "d", ""].map(str::to_owned)];
        for (is_terminal, text) in [
            (true, "NAME  USER  WHY\na b         x\\x09y\nc     d\n"),
            (false, "a b\t\tx\\x09y\nc\td\t\n"),
        ] {
            assert_eq!(table_for(is_terminal, ["NAME", "USER", "WHY"], rows()), text);
        }
        assert_eq!(table_for(false, ["NAME"], Vec::new()), "");
    }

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
