//! Checks whether a frame agrees with the lines of a file, and finds its line if that has moved.

use std::ops;

use aeterna_common::text::without_mark;
use aeterna_node_api::frames::Frame;
use aeterna_node_api::scoring::is_comment;
use aeterna_node_api::search::{Chunk, Position, Range, SearchResult, Symbol};
use aeterna_query::SymbolKind;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// This expression matches the first character of each line. A result would lack the line of an empty match.
pub(super) const EVERY_LINE: &str = "^(?:(?s:.)|(?-u:.))";
/// Shorter lines, such as `pass`, occur too often to identify a place.
const MIN_SOURCE_BYTES: usize = 8;
/// Maximum number of lines with a frame's text whose functions are checked.
const MAX_EQUAL_LINES: usize = 20;

/// How well a file agrees with a frame, from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Evidence {
    TooShort,
    /// The file has the line, but not the function's name.
    Unmentioned,
    Unknown,
    /// The file defines the function, but not around the line.
    Definition,
    InFunction,
    /// The file has the text that the trace shows for the line.
    SameText,
}

impl Evidence {
    pub(super) fn best_for(frame: &Frame) -> Self {
        match (&frame.source, &frame.function) {
            (Some(_), _) => Self::SameText,
            (None, Some(_)) => Self::InFunction,
            (None, None) => Self::Unknown,
        }
    }

    /// An equal folder counts 2.
    pub(super) fn score(self) -> usize {
        match self {
            Self::TooShort => 0,
            Self::Unmentioned => 1,
            Self::Unknown => 4,
            Self::Definition => 5,
            Self::InFunction => 7,
            Self::SameText => 10,
        }
    }
}

struct Line {
    start: Position,
    /// With its line end, unless it is cut.
    text: String,
    /// The bytes in the file, if they are not those of `text`.
    bytes: Option<Vec<u8>>,
}

/// One version of a file.
pub(crate) struct Source {
    /// The result that had the lines, without them.
    pub(crate) file: SearchResult,
    lines: Vec<Line>,
    encoding: Option<String>,
}

impl Source {
    /// Takes a result of [`EVERY_LINE`].
    pub(super) fn new(mut file: SearchResult) -> Self {
        let mut lines = Vec::<Line>::new();
        let mut encoding = None;
        for chunk in std::mem::take(&mut file.chunks) {
            let bytes = chunk.content_base64.and_then(|text| STANDARD.decode(text).ok());
            let place = |at: Position| at.offset.saturating_sub(chunk.start.offset) as usize;
            let texts: Vec<&str> = chunk.content.split_inclusive('\n').collect();
            // A carriage return alone also starts a match.
            let starts = chunk.ranges.iter().map(|range| range.start).filter(|at| at.column == 1);
            let mut starts = starts.peekable();
            while let Some(start) = starts.next() {
                let text = texts.get(start.line.saturating_sub(chunk.start.line) as usize);
                let bytes = bytes.as_ref().and_then(|bytes| {
                    let end = starts.peek().map_or(bytes.len(), |next| place(*next));
                    bytes.get(place(start)..end).map(<[u8]>::to_vec)
                });
                lines.extend(text.map(|text| Line { start, text: (*text).to_owned(), bytes }));
            }
            encoding = encoding.or(chunk.encoding);
        }
        Self { file, lines, encoding }
    }

    pub(crate) fn line_count(&self) -> usize {
        self.lines.len()
    }

    pub(crate) fn text(&self, index: usize) -> &str {
        &self.lines[index].text
    }

    /// Returns `false` for a line that was cut, and for a last line without an end, which may have been.
    pub(crate) fn is_whole(&self, index: usize) -> bool {
        self.text(index).ends_with('\n')
    }

    pub(crate) fn index_of(&self, line: u32) -> Option<usize> {
        self.lines.binary_search_by_key(&line, |one| one.start.line).ok()
    }

    /// Returns whether the file says that it is in a package or namespace.
    pub(super) fn declares(&self, package: &str) -> bool {
        self.lines.iter().any(|line| {
            let text = without_mark(line.text.as_str());
            let mut words =
                text.split([' ', '\t', ';', '{', '\r', '\n']).filter(|it| !it.is_empty());
            matches!(words.next(), Some("package" | "namespace")) && words.next() == Some(package)
        })
    }

    /// Returns the line that a frame means. That is the printed one, unless its text or its function is elsewhere.
    pub(super) fn locate(
        &self,
        frame: &Frame,
        definitions: impl FnOnce() -> Result<Vec<Symbol>, String>,
    ) -> Result<(u32, Evidence), String> {
        let printed = frame.line.unwrap_or_default();
        if let Some(line) = self.with_text(frame) {
            return Ok((line, Evidence::SameText));
        }
        let index = self.index_of(printed);
        let nearest = printed.min(self.lines.last().map_or(1, |line| line.start.line));
        let without_evidence = if index.is_some() { Evidence::Unknown } else { Evidence::TooShort };
        let Some(function) = &frame.function else { return Ok((nearest, without_evidence)) };
        // No program stops at an empty line or in a comment.
        let index = index.filter(|index| {
            let text = self.lines[*index].text.trim();
            !text.is_empty() && !is_comment(text)
        });
        // Ruby prints a built-in constructor with the line that calls it.
        let calls = |index: usize| {
            let text = &self.lines[index].text;
            function == "initialize" && (text.contains(".new") || text.contains(".open"))
        };
        if index.is_some_and(|index| calls(index) || self.is_indented_under(index, function)) {
            return Ok((printed, Evidence::InFunction));
        }
        if !self.lines.iter().any(|line| has_word(&line.text, function)) {
            return Ok((nearest, without_evidence.min(Evidence::Unmentioned)));
        }
        let definitions = definitions()?;
        let mut named: Vec<&Symbol> =
            definitions.iter().filter(|it| it.name == *function).collect();
        // A field of that name has no lines of its own, and a constructor is nearer than its class.
        if named.iter().any(|symbol| is_callable(symbol)) {
            named.retain(|symbol| is_callable(symbol));
        } else if frame.line.is_some() {
            named.clear();
        }
        let lines = || named.iter().map(|symbol| symbol.range.start.line);
        if index.is_some() && lines().any(|start| self.reaches(start, printed, &definitions)) {
            return Ok((printed, Evidence::InFunction));
        }
        let definition = lines().min_by_key(|line| line.abs_diff(printed));
        Ok(definition.map_or((nearest, without_evidence), |line| (line, Evidence::Definition)))
    }

    /// Finds the line that a text shows after a log's prefix, or before what followed its line break.
    /// If several lines have the text, it must be the printed line or one in the frame's function.
    pub(super) fn with_text(&self, frame: &Frame) -> Option<u32> {
        let shown = frame.source.as_deref()?;
        let printed = frame.line.unwrap_or_default();
        let is_shown = |line: &&Line| {
            let text = line.text.trim();
            let is_first = shown.strip_prefix(text).is_some_and(|rest| {
                rest.starts_with(' ')
                    || text.ends_with(')') && rest.starts_with(char::is_alphabetic)
            });
            let is_last = shown.strip_suffix(text).is_some_and(|rest| rest.ends_with("  "));
            text == shown && line.start.line == printed
                || text.len() >= MIN_SOURCE_BYTES && (text == shown || is_first || is_last)
        };
        let mut found: Vec<&Line> = self.lines.iter().filter(is_shown).collect();
        let longest = found.iter().map(|line| line.text.trim().len()).max()?;
        found.retain(|line| line.text.trim().len() == longest);
        found.sort_by_key(|line| line.start.line.abs_diff(printed));
        let mut numbers = found.iter().map(|line| line.start.line).take(MAX_EQUAL_LINES);
        let is_mentioned = |name: &str| self.lines.iter().any(|line| has_word(&line.text, name));
        match frame.function.as_deref() {
            Some(name) if found.len() > 1 && is_mentioned(name) => numbers.find(|line| {
                *line == printed
                    || self.index_of(*line).is_some_and(|at| self.is_indented_under(at, name))
            }),
            _ => numbers.next(),
        }
    }

    /// Returns whether a line, or one of the less indented lines that it is nested in, has a name. This needs no
    /// definitions, and also knows functions that are values.
    fn is_indented_under(&self, index: usize, name: &str) -> bool {
        let mut limit = usize::MAX;
        for line in self.lines[..=index].iter().rev() {
            let text = line.text.trim_start();
            let depth = indentation(&line.text);
            if depth >= limit || text.is_empty() || text.starts_with(['/', '*', '#']) {
                continue;
            }
            // The name may be on an earlier line of a long signature.
            let is_continuation = text.starts_with([')', '{', '>']) || text.starts_with("where");
            // A parameter or its type may have the name of a function.
            if behind_word(text, name).any(|rest| !rest.starts_with([',', ')'])) {
                return true;
            }
            limit = depth + usize::from(is_continuation);
        }
        false
    }

    /// Returns whether no other function begins between a definition and a line, except for nested ones.
    fn reaches(&self, start: u32, line: u32, definitions: &[Symbol]) -> bool {
        let depth = |line| self.index_of(line).map(|index| indentation(&self.lines[index].text));
        let ends = |other: &Symbol| {
            let at = other.range.start.line;
            start < at && at <= line && is_callable(other) && depth(at) <= depth(start)
        };
        start <= line && !definitions.iter().any(ends)
    }

    /// Returns the file with a line marked in it.
    pub(super) fn result_at(&self, line: u32, context: usize) -> Option<SearchResult> {
        let index = self.index_of(line)?;
        // Context ends at a line that was cut.
        let is_whole = |line: &&Line| line.text.ends_with('\n');
        let above = self.lines[..index].iter().rev().take(context).take_while(is_whole).count();
        let below = self.lines[index..].iter().take(context).take_while(is_whole).count();
        let shown = index - above..self.lines.len().min(index + below + 1);
        Some(self.result(vec![self.chunk(shown, vec![self.range_of(index)], Vec::new())?]))
    }

    pub(crate) fn result(&self, chunks: Vec<Chunk>) -> SearchResult {
        SearchResult {
            match_count: chunks.iter().map(|chunk| chunk.ranges.len() as u64).sum(),
            chunks,
            path_ranges: Vec::new(),
            ranges_cut: false,
            ..self.file.clone()
        }
    }

    /// Divides lines behind each that was cut, since a chunk has no gaps.
    pub(crate) fn unbroken(&self, lines: ops::Range<usize>) -> Vec<ops::Range<usize>> {
        let mut start = lines.start;
        let lasts = lines.clone().filter(|index| index + 1 == lines.end || !self.is_whole(*index));
        lasts.map(|last| std::mem::replace(&mut start, last + 1)..last + 1).collect()
    }

    pub(crate) fn chunk(
        &self,
        lines: ops::Range<usize>,
        ranges: Vec<Range>,
        symbols: Vec<Symbol>,
    ) -> Option<Chunk> {
        let shown = self.lines.get(lines.clone())?;
        let bytes = shown.iter().any(|line| line.bytes.is_some()).then(|| {
            STANDARD.encode(shown.iter().flat_map(Line::raw).copied().collect::<Vec<u8>>())
        });
        Some(Chunk {
            content: shown.iter().map(|line| line.text.as_str()).collect(),
            content_base64: bytes,
            encoding: self.encoding.clone(),
            start: shown.first()?.start,
            ranges,
            symbols,
            cut: lines.end < self.lines.len() && !self.is_whole(lines.end - 1),
        })
    }

    /// Returns the range of some bytes of a line's text. If the text was decoded, their offsets in the file are unknown, and
    /// the range is the whole line.
    pub(crate) fn range_in(&self, index: usize, bytes: ops::Range<usize>) -> Range {
        let line = &self.lines[index];
        if line.raw() != line.text.as_bytes() {
            return self.range_of(index);
        }
        let position = |at: usize| Position {
            offset: line.start.offset + at as u64,
            line: line.start.line,
            column: 1 + line.text[..at].chars().count() as u32,
        };
        Range { start: position(bytes.start), end: position(bytes.end) }
    }

    /// Returns the range of a line without its indentation and its end.
    pub(crate) fn range_of(&self, index: usize) -> Range {
        let line = &self.lines[index];
        let is_wide = self.encoding.as_ref().is_some_and(|name| name.starts_with("UTF-16"));
        let unit = if is_wide { 2 } else { 1 };
        let text = line.text.trim_end_matches(['\r', '\n']);
        let before = indentation(text);
        let after = line.text.len() - text.len();
        let position = |bytes: usize, characters: usize| Position {
            offset: line.start.offset + bytes as u64,
            line: line.start.line,
            column: 1 + characters as u32,
        };
        let end = line.raw().len().saturating_sub(after * unit).max(before * unit);
        Range { start: position(before * unit, before), end: position(end, text.chars().count()) }
    }
}

impl Line {
    fn raw(&self) -> &[u8] {
        self.bytes.as_deref().unwrap_or(self.text.as_bytes())
    }
}

fn indentation(text: &str) -> usize {
    text.len() - text.trim_start_matches([' ', '\t']).len()
}

fn has_word(text: &str, word: &str) -> bool {
    behind_word(text, word).next().is_some()
}

/// Returns the rest of a text behind each occurrence of a whole word.
fn behind_word<'t>(text: &'t str, word: &'t str) -> impl Iterator<Item = &'t str> {
    text.match_indices(word).filter_map(move |(at, _)| {
        let is_letter = |c: char| c.is_alphanumeric() || c == '_';
        let rest = &text[at + word.len()..];
        (!text[..at].ends_with(is_letter) && !rest.starts_with(is_letter)).then_some(rest)
    })
}

fn is_callable(symbol: &Symbol) -> bool {
    SymbolKind::ALL.iter().any(|kind| kind.is_callable() && kind.as_str() == symbol.kind)
}

#[cfg(test)]
mod tests {
    use aeterna_node_api::frames::frames;
    use serde_json::{from_value, json};

    use super::*;

    const TEXT: &str = "import till\n\ndef total(\n    cart,\n):\n    text = '''\nraw\n'''\n    \
        return till.sum(cart)\n\ndef pay():\r\n\tpass # é\r\n";

    fn source() -> Source {
        let mut ranges = Vec::new();
        let mut offset = 0;
        for (index, line) in TEXT.split_inclusive('\n').enumerate() {
            let start = json!({"offset": offset, "line": index + 1, "column": 1});
            ranges.push(json!({"start": start, "end": start}));
            offset += line.len();
        }
        let chunk =
            json!({"content": TEXT, "start": ranges[0]["start"], "ranges": ranges, "symbols": []});
        let result = json!({
            "type": "content", "repository": "a/b", "repositoryId": "", "commit": "", "branches": [],
            "path": "a.py", "pathRanges": [], "indexedAt": "", "chunks": [chunk], "matchCount": 12, "score": 0,
        });
        Source::new(from_value(result).unwrap())
    }

    #[test]
    fn a_line_is_kept_unless_its_text_or_function_is_elsewhere() {
        let definitions = || {
            let symbol = |(name, line): (&str, u32)| {
                let start = Position { offset: 0, line, column: 5 };
                let name = name.to_owned();
                let kind = "function".to_owned();
                Symbol { name, kind, container: None, range: Range { start, end: start } }
            };
            Ok([("total", 3), ("pay", 11)].map(symbol).to_vec())
        };
        for (printed, expected) in [
            ("6, in total", (6, Evidence::InFunction)),
            ("9, in total", (9, Evidence::InFunction)),
            ("12, in total", (3, Evidence::Definition)),
            ("4, in pay", (11, Evidence::Definition)),
            ("99, in pay", (11, Evidence::Definition)),
            ("2, in total\n    return till.sum(cart)", (9, Evidence::SameText)),
            ("2, in total\nweb-1 |     return till.sum(cart)", (9, Evidence::SameText)),
            ("2, in total     return till.sum(cart) KeyError: 1", (9, Evidence::SameText)),
            ("2, in total    return till.sum(cart)KeyError: 1", (9, Evidence::SameText)),
            ("10, in total", (3, Evidence::Definition)),
            ("8, in pay", (11, Evidence::Definition)),
            ("1, in <module>", (1, Evidence::Unknown)),
            ("6, in refund", (6, Evidence::Unmentioned)),
            ("99", (12, Evidence::TooShort)),
        ] {
            let frame = frames(&format!("File \"a.py\", line {printed}")).remove(0);
            assert_eq!(source().locate(&frame, definitions), Ok(expected), "{printed}");
        }
    }

    #[test]
    fn a_result_marks_the_line_within_its_context() {
        let chunk = source().result_at(12, 1).unwrap().chunks.remove(0);
        assert_eq!(
            (chunk.start.line, chunk.content.as_str()),
            (11, "def pay():\r\n\tpass # é\r\n")
        );
        let Range { start, end } = chunk.ranges[0];
        assert_eq!(&TEXT[start.offset as usize..end.offset as usize], "pass # é");
        assert_eq!((start.column, end.column, chunk.cut), (2, 10, false));
    }
}
