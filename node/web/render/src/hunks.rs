//! Renders the hunks of a changed file as the rows of a table, with colours.

use std::fmt::Write;
use std::ops::Range;
use std::sync::atomic::AtomicUsize;

use aeterna_node_api::commits::{ChangedFile, Hunk};
use aeterna_node_api::repos::TreeEntry;
use aeterna_syntax::highlight::{Styles, colours_within};
use aeterna_syntax::languages::detect;

use super::code::{Code, Mark, escape};
use super::html::Html;

/// Longer lines are truncated; the file's own page shows them in full.
const MAX_LINE_BYTES: usize = 1_000;
const MAX_HEADING_BYTES: usize = 80;
/// Bytes of HTML in the shortest row.
const MIN_ROW_BYTES: usize = "<tr><td>1<td>1<td>".len();

pub struct Rows {
    pub html: Html,
    /// Index of the first line that did not fit, counted over all hunks.
    pub next: Option<usize>,
}

/// The old or the new version of a changed file.
struct Version<'a> {
    text: &'a str,
    /// Offsets of the lines, and of the text's end.
    starts: Vec<usize>,
    styles: Styles,
}

impl<'a> Version<'a> {
    fn new(text: Option<&'a str>) -> Self {
        let text = text.unwrap_or_default();
        let feeds = text.match_indices('\n').map(|(at, _)| at + 1);
        let starts: Vec<usize> = [0].into_iter().chain(feeds).chain([text.len()]).collect();
        Self { text, starts, styles: Styles::new() }
    }

    /// Highlights the lines with these ascending numbers, in the language of `entry`.
    fn highlight(
        &mut self,
        entry: Option<&TreeEntry>,
        numbers: impl Iterator<Item = u32>,
        stop: &AtomicUsize,
    ) {
        let text = self.text.as_bytes();
        let lines = numbers.map(|number| self.line(number));
        let parts = lines.map(|(start, line)| start..start + line.len().min(MAX_LINE_BYTES));
        let parts: Vec<Range<usize>> = parts.collect();
        if !parts.is_empty()
            && let Some(language) = entry.and_then(|entry| detect(entry.path.as_bytes(), text))
        {
            self.styles = colours_within(language.name(), text, &parts, stop);
        }
    }

    /// Returns the offset and text of a 1-based line, without its line ending.
    fn line(&self, number: u32) -> (usize, &'a str) {
        let start = |number: usize| self.starts.get(number).copied().unwrap_or(self.text.len());
        let range = start((number as usize).saturating_sub(1))..start(number as usize);
        let line = &self.text[range.clone()];
        let line =
            line.strip_suffix('\n').map_or(line, |line| line.strip_suffix('\r').unwrap_or(line));
        (range.start, line)
    }

    /// Writes a line, and marks where it differs from `other`.
    fn write(&self, number: u32, other: Option<&str>, into: &mut Html) {
        let (start, line) = self.line(number);
        let changed = other.and_then(|other| changed_part(line, other));
        let changed = changed.map(|part| start + part.start..start + part.end);
        let marks = Vec::from_iter(changed.map(Mark::new));
        let shown = line.floor_char_boundary(MAX_LINE_BYTES);
        let code = Code { text: self.text.as_bytes(), styles: &self.styles, marks: &marks };
        code.write(start..start + shown, into);
        if shown < line.len() {
            into.0.push_str(" <i>… (line cut)</i>");
        } else if other == Some(line) && self.text[start + line.len()..].starts_with('\r') {
            // Only the line ending has changed.
            into.0.push_str("<span class=\"hidden-char\">CRLF</span>");
        }
    }
}

/// Returns the range of `line` that differs from `other`, extended to whole words. Returns `None` if the lines have
/// little in common.
fn changed_part(line: &str, other: &str) -> Option<Range<usize>> {
    fn common(a: impl Iterator<Item = char>, b: impl Iterator<Item = char>) -> usize {
        a.zip(b).take_while(|(a, b)| a == b).map(|(a, _)| a.len_utf8()).sum()
    }
    let is_word = |character: char| character.is_alphanumeric() || character == '_';
    let mut start = common(line.chars(), other.chars());
    if line[start..].starts_with(is_word) || other[start..].starts_with(is_word) {
        start = line[..start].trim_end_matches(is_word).len();
    }
    let tail = common(line[start..].chars().rev(), other[start..].chars().rev());
    let mut end = line.len() - tail;
    if line[start..end].ends_with(is_word) || other[start..other.len() - tail].ends_with(is_word) {
        end = line.len() - line[end..].trim_start_matches(is_word).len();
    }
    let same = line[..start].trim().len() + line[end..].trim().len();
    let is_similar = same * 3 >= line.trim().len().max(other.trim().len());
    (start < end && is_similar).then_some(start..end)
}

/// A line of a hunk with its numbers in both versions.
#[derive(Clone, Copy)]
enum Row {
    Same(u32, u32),
    /// The old line number, and the number of the added line that replaces this line.
    Removed(u32, Option<u32>),
    /// The new line number, and the number of the removed line that this line replaces.
    Added(u32, Option<u32>),
    NoLineFeed,
}

impl Row {
    /// Returns the number of the line, if its text is taken from the old version.
    fn old_line(&self) -> Option<u32> {
        match *self {
            Self::Removed(number, _) => Some(number),
            Self::Same(..) | Self::Added(..) | Self::NoLineFeed => None,
        }
    }

    /// Returns the number of the line, if its text is taken from the new version.
    fn new_line(&self) -> Option<u32> {
        match *self {
            Self::Same(_, number) | Self::Added(number, _) => Some(number),
            Self::Removed(..) | Self::NoLineFeed => None,
        }
    }
}

fn rows_of(hunk: &Hunk) -> Vec<Row> {
    let mut old = hunk.old_start..;
    let mut new = hunk.new_start..;
    let rows = hunk.lines.iter().filter_map(|line| match line.as_bytes().first() {
        Some(b'-') => Some(Row::Removed(old.next()?, None)),
        Some(b'+') => Some(Row::Added(new.next()?, None)),
        Some(b'\\') => Some(Row::NoLineFeed),
        _ => Some(Row::Same(old.next()?, new.next()?)),
    });
    let mut rows: Vec<Row> = rows.collect();
    // Removed and added lines are paired if a change has equally many of each.
    for change in rows.split_mut(|row| matches!(row, Row::Same(..) | Row::NoLineFeed)) {
        let count = change.iter().take_while(|row| matches!(row, Row::Removed(..))).count();
        let (removed, added) = change.split_at_mut(count);
        if removed.len() == added.len() {
            for pair in removed.iter_mut().zip(added) {
                if let (Row::Removed(old, after), Row::Added(new, before)) = pair {
                    (*after, *before) = (Some(*new), Some(*old));
                }
            }
        }
    }
    rows
}

/// Renders the lines from index `first` on, in at most `room` bytes. `link` is the URL of the file's new version.
pub fn rows(
    file: &ChangedFile,
    link: Option<&str>,
    first: usize,
    room: usize,
    stop: &AtomicUsize,
) -> Rows {
    let hunks = file.hunks.as_deref().unwrap_or_default();
    let rows: Vec<Vec<Row>> = hunks.iter().map(rows_of).collect();
    let shown = rows.iter().flatten().skip(first).take(room / MIN_ROW_BYTES);
    let mut old = Version::new(file.old_content.as_deref());
    old.highlight(file.old.as_ref(), shown.clone().filter_map(Row::old_line), stop);
    let mut new = Version::new(file.new_content.as_deref());
    new.highlight(file.new.as_ref(), shown.filter_map(Row::new_line), stop);
    let (mut html, mut index) = (Html::default(), 0);
    // The first line after the previous hunk, in the old and the new version.
    let mut after = (1, 1);
    for (hunk, rows) in hunks.iter().zip(rows) {
        for (at, row) in rows.into_iter().enumerate() {
            let length = html.0.len();
            if index >= first {
                if at == 0 {
                    write_fold(after, hunk.new_start.saturating_sub(after.1), &mut html);
                    write_header(hunk, link, &mut html);
                }
                write_row(row, &old, &new, &mut html);
            }
            if html.0.len() > room {
                html.0.truncate(length);
                return Rows { html, next: Some(index) };
            }
            index += 1;
        }
        after = (hunk.old_start + hunk.old_lines, hunk.new_start + hunk.new_lines);
    }
    let rest = new.text.lines().skip((after.1 as usize).saturating_sub(1)).count();
    if rest > 0 && !html.0.is_empty() {
        write_fold(after, rest as u32, &mut html);
        html.0.push_str("The rest is unchanged.");
    }
    Rows { html, next: None }
}

// Writing to a string cannot fail. The optional end tags of rows and cells are omitted to save space.

/// Begins a row that stands for `count` unchanged lines from the given numbers on. The browser can load them.
fn write_fold((old, new): (u32, u32), count: u32, into: &mut Html) {
    into.0.push_str("<tr class=\"hunk\"");
    if count > 0 {
        let _ = write!(into.0, " data-fold=\"{old} {new} {count}\"");
    }
    into.0.push_str("><td><td><td>");
}

fn write_header(hunk: &Hunk, link: Option<&str>, into: &mut Html) {
    let Hunk { old_start, old_lines, new_start, new_lines, heading, .. } = hunk;
    let lines = format!("@@ -{old_start},{old_lines} +{new_start},{new_lines} @@");
    // Links are percent-encoded, so they need no escaping.
    let _ = match link {
        Some(link) => write!(into.0, "<a href=\"{link}#L{new_start}\">{lines}</a> "),
        None => write!(into.0, "{lines} "),
    };
    escape(&heading[..heading.floor_char_boundary(MAX_HEADING_BYTES)], into);
}

fn write_row(row: Row, old: &Version<'_>, new: &Version<'_>, into: &mut Html) {
    match row {
        Row::Same(before, after) => {
            let _ = write!(into.0, "<tr><td>{before}<td>{after}<td>");
            new.write(after, None, into);
        }
        Row::Removed(number, other) => {
            let _ = write!(into.0, "<tr class=\"del\"><td>{number}<td><td><del>");
            old.write(number, other.map(|other| new.line(other).1), into);
            into.0.push_str("</del>");
        }
        Row::Added(number, other) => {
            let _ = write!(into.0, "<tr class=\"ins\"><td><td>{number}<td><ins>");
            new.write(number, other.map(|other| old.line(other).1), into);
            into.0.push_str("</ins>");
        }
        Row::NoLineFeed => into.0.push_str("<tr><td><td><td><i>No line feed at the end</i>"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_words_are_marked_in_similar_lines() {
        for (line, other, marked) in [
            ("let total = price * 2;", "let total = prize * 2;", Some("price")),
            ("call(first, second)", "call(first)", Some(", second")),
            ("call(first)", "call(first, second)", None),
            ("größe = 1 + änderung", "größe = 1 + ändern", Some("änderung")),
            ("    return nothing;", "    let other = 1;", None),
            ("same", "same", None),
        ] {
            assert_eq!(changed_part(line, other).map(|part| &line[part]), marked, "{line}");
        }
    }
}
