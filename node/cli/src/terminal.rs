//! Formats tables and escapes untrusted text, for terminals and for pipes.

use std::io::{self, IsTerminal, Write};

pub(crate) use aeterna_node_cli_print::text::paint;
pub use aeterna_node_cli_print::text::printable;

use crate::search_args::ColorChoice;

pub(crate) fn use_colors(choice: ColorChoice) -> bool {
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
pub(crate) fn headed_table<const N: usize>(heading: [&str; N], rows: Vec<[String; N]>) -> String {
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
    let rows = rows
        .into_iter()
        .map(|row| row.map(|cell| printable(cell.as_bytes()).replace('\t', "\\x09")));
    if is_terminal {
        return columns(heading, rows.collect());
    }
    rows.map(|row| row.join("\t") + "\n").collect()
}

pub fn columns<const N: usize>(heading: [&str; N], rows: Vec<[String; N]>) -> String {
    aligned(&[heading.map(str::to_owned)].into_iter().chain(rows).collect::<Vec<_>>())
}

/// Escapes the cells, and pads all columns but the last to equal widths.
pub(crate) fn aligned<const N: usize>(rows: &[[String; N]]) -> String {
    let rows = Vec::from_iter(
        rows.iter().map(|row| row.each_ref().map(|cell| printable(cell.as_bytes()))),
    );
    let width = |column: usize| {
        // The formatter panics on a width that exceeds `u16`.
        let widths = rows.iter().filter_map(|row| u16::try_from(row[column].chars().count()).ok());
        widths.max().map_or(0, usize::from)
    };
    let widths: [usize; N] = std::array::from_fn(width);
    rows.iter().fold(String::new(), |mut text, row| {
        let cells: Vec<String> =
            row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}")).collect();
        text.push_str(cells.join("  ").trim_end());
        text.push('\n');
        text
    })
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
    fn a_cell_of_more_than_64_kb_does_not_widen_its_column() {
        let long = "a".repeat(70_000);
        let rows = [["A", "B"], ["abc", "x"], [long.as_str(), "y"]];
        let text = aligned(&rows.map(|row| row.map(str::to_owned)));
        assert_eq!(text, format!("A    B\nabc  x\n{long}  y\n"));
    }

    #[test]
    fn no_cell_reaches_a_terminal_unescaped() {
        let rows = || vec![["a\x1b[2J\nb".to_owned()]];
        assert_eq!(aligned(&rows()), "a\\x1b[2J\\x0ab\n");
        assert_eq!(table_for(false, ["NAME"], rows()), "a\\x1b[2J\\x0ab\n");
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
}
