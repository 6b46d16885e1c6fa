//! The text of a file, with its names and lines.

use std::ops::Range;
use std::sync::Arc;

use aeterna_syntax::languages::{Language, detect};
use aeterna_syntax::navigation::ParsedFile;

/// Maximum number of bytes in an excerpt after the start of the name.
const MAX_AFTER: usize = 300;
const MAX_BEFORE: usize = 200;
/// Estimated memory of a source besides its text, lines and names.
const SOURCE_BYTES: usize = 512;

pub(crate) struct Source {
    pub text: String,
    /// Git object id.
    pub object: String,
    pub language: Option<Language>,
    /// `None` if the language is unknown, or the parser gave up.
    pub parsed: Option<Arc<ParsedFile>>,
    /// The only name whose occurrences `parsed` is sure to have; `None` if it has all names.
    pub focus: Option<Arc<str>>,
    line_starts: Vec<u32>,
}

impl Source {
    pub(crate) fn parse(
        path: &str,
        object: String,
        text: String,
        mut focus: Option<Arc<str>>,
    ) -> Self {
        let language = detect(path.as_bytes(), text.as_bytes());
        if !language.is_some_and(ParsedFile::has_excerpts) {
            focus = None;
        }
        let parsed = language.and_then(|language| match &focus {
            Some(name) => ParsedFile::parse_around(name, language, text.as_bytes()).ok(),
            None => ParsedFile::parse(language, text.as_bytes()).ok(),
        });
        let starts = text.match_indices('\n').map(|(at, _)| at as u32 + 1);
        let starts = starts.filter(|start| (*start as usize) < text.len());
        let line_starts = std::iter::once(0).chain(starts).collect();
        Self { text, object, language, parsed: parsed.map(Arc::new), focus, line_starts }
    }

    /// Returns the estimated memory use, in bytes.
    pub(crate) fn size(&self) -> usize {
        let parsed = self.parsed.as_ref().map_or(0, |parsed| parsed.size());
        SOURCE_BYTES + self.text.len() + size_of_val(self.line_starts.as_slice()) + parsed
    }

    pub(crate) fn lines(&self) -> usize {
        self.line_starts.len()
    }

    /// Returns the offset and the text of a 1-based line.
    pub(crate) fn line(&self, number: u32) -> Option<(u32, &str)> {
        let start = *self.line_starts.get((number as usize).checked_sub(1)?)?;
        let end = self.line_starts.get(number as usize).map_or(self.text.len(), |at| *at as usize);
        Some((start, self.text[start as usize..end].trim_end_matches(['\r', '\n'])))
    }

    pub(crate) fn slice(&self, range: &Range<u32>) -> &str {
        self.text.get(range.start as usize..range.end as usize).unwrap_or_default()
    }

    /// Returns the 1-based line and column of an offset.
    pub(crate) fn position(&self, offset: u32) -> (u32, u32) {
        let line = self.line_starts.partition_point(|start| *start <= offset);
        let before = self.slice(&(self.line_starts[line - 1]..offset));
        (line as u32, before.chars().count() as u32 + 1)
    }

    /// Returns a line; a long line is truncated around the given offset.
    pub(crate) fn excerpt(&self, number: u32, around: u32) -> Option<String> {
        let (start, line) = self.line(number)?;
        let at = around.saturating_sub(start) as usize;
        let first = line.floor_char_boundary(at.saturating_sub(MAX_BEFORE));
        let end = line.floor_char_boundary(at + MAX_AFTER);
        let mark = |is_cut| if is_cut { "…" } else { "" };
        Some(format!("{}{}{}", mark(first > 0), &line[first..end], mark(end < line.len())))
    }

    /// Maps a range to another version of the file by finding the text of its line there. Returns `None` unless that
    /// line occurs equally often in both versions.
    pub(crate) fn moved_to(&self, other: &Self, range: &Range<u32>) -> Option<Range<u32>> {
        let (start, text) = self.line(self.position(range.start).0)?;
        let copies = |source: &Self| -> Vec<u32> {
            let lines = (1..).map_while(|number| source.line(number));
            lines.filter(|(_, line)| *line == text).map(|(start, _)| start).collect()
        };
        let old = copies(self);
        let new = copies(other);
        if old.len() != new.len() {
            return None;
        }
        let index = old.iter().position(|at| *at == start)?;
        Some(new[index] + (range.start - start)..new[index] + (range.end - start))
    }
}
