//! Reads the lines of a text without its comments.

use memchr::memmem;

#[derive(Clone, Copy)]
pub(crate) struct Comments {
    /// Starts of comments that end with the line.
    pub(crate) line: &'static [&'static str],
    /// Starts and ends of comments and strings that can span lines. A start with `\n` only counts at the start of a
    /// line. An empty end stands for the end of the file.
    pub(crate) block: &'static [(&'static str, &'static str)],
    /// Quotes of strings within a line, in which no comment starts.
    pub(crate) quotes: &'static str,
}

const SLASH_STAR: (&str, &str) = ("/*", "*/");
const THREE_DOUBLE: (&str, &str) = ("\"\"\"", "\"\"\"");
const THREE_SINGLE: (&str, &str) = ("'''", "'''");

pub(crate) const C: Comments = Comments { line: &["//"], block: &[SLASH_STAR], quotes: "\"'" };
pub(crate) const C_WITH_HASH: Comments = Comments { line: &["//", "#"], ..C };
pub(crate) const C_WITH_BACKTICKS: Comments = Comments { block: &[SLASH_STAR, ("`", "`")], ..C };
pub(crate) const C_WITH_TEXT_BLOCKS: Comments =
    Comments { block: &[SLASH_STAR, THREE_DOUBLE], ..C };
pub(crate) const C_WITH_TRIPLE_QUOTES: Comments =
    Comments { block: &[SLASH_STAR, THREE_SINGLE, THREE_DOUBLE], ..C };
pub(crate) const HASH: Comments = Comments { line: &["#"], block: &[], quotes: "\"'" };
pub(crate) const PYTHON: Comments = Comments { block: &[THREE_DOUBLE, THREE_SINGLE], ..HASH };

pub(super) struct Lines<'a> {
    content: &'a [u8],
    comments: Comments,
    /// Start of the next line.
    at: usize,
    /// End of the comment in which the next line starts.
    comment_end: usize,
    /// For each entry of `comments.block`, whether the rest of the text is known to lack its closing delimiter.
    unterminated: Vec<bool>,
    /// Bytes with which a comment or string can start.
    special: [bool; 256],
    line: Vec<u8>,
    /// Quote characters that are known to be unterminated in the current line, such as an apostrophe.
    open: Vec<u8>,
}

impl<'a> Lines<'a> {
    pub(super) fn new(content: &'a [u8], comments: Comments) -> Self {
        let mut special = [false; 256];
        let blocks = comments.block.iter().map(|(start, _)| start.trim_start_matches('\n'));
        let starts = comments.line.iter().copied().chain(blocks);
        let first = starts.filter_map(|start| start.bytes().next());
        for byte in first.chain(comments.quotes.bytes()) {
            special[usize::from(byte)] = true;
        }
        let unterminated = vec![false; comments.block.len()];
        Self {
            content,
            comments,
            at: 0,
            comment_end: 0,
            unterminated,
            special,
            line: Vec::new(),
            open: Vec::new(),
        }
    }

    /// Returns the start of the next line and its first `max_bytes` bytes, in which spaces replace comments.
    pub(super) fn next(&mut self, max_bytes: usize) -> Option<(usize, &[u8])> {
        let start = self.at;
        let rest = self.content.get(start..).filter(|rest| !rest.is_empty())?;
        let end = memchr::memchr(b'\n', rest).map_or(self.content.len(), |at| start + at);
        self.at = end + 1;
        self.open.clear();
        self.line.clear();
        self.line.extend_from_slice(&self.content[start..end.min(start + max_bytes)]);
        let mut at = start;
        while at < end {
            if at < self.comment_end {
                let until = self.comment_end.min(end);
                self.blank(start, at, until);
                at = until;
                continue;
            }
            let byte = self.content[at];
            if !self.special[usize::from(byte)] {
                at += 1;
            } else if let Some(comment_end) = self.block(at, at == start) {
                self.comment_end = comment_end;
            } else if self.starts_line_comment(at) {
                self.blank(start, at, end);
                at = end;
            } else if let Some(string_end) = self.string(at, end) {
                at = string_end;
            } else {
                at += 1;
            }
        }
        Some((start, &self.line))
    }

    fn blank(&mut self, start: usize, from: usize, to: usize) {
        let kept = self.line.len();
        self.line[(from - start).min(kept)..(to - start).min(kept)].fill(b' ');
    }

    fn starts_line_comment(&self, at: usize) -> bool {
        let rest = &self.content[at..];
        self.comments.line.iter().any(|start| rest.starts_with(start.as_bytes()))
    }

    /// Returns the end of the comment or string that starts here and can span lines.
    fn block(&mut self, at: usize, at_margin: bool) -> Option<usize> {
        for (number, (start, end)) in self.comments.block.iter().enumerate() {
            let needs_margin = start.starts_with('\n');
            let start = start.trim_start_matches('\n').as_bytes();
            let starts = self.content[at..].starts_with(start) && (at_margin || !needs_margin);
            if !starts || self.unterminated[number] {
                continue;
            }
            if end.is_empty() {
                return Some(self.content.len());
            }
            let inside = at + start.len();
            match memmem::find(&self.content[inside..], end.as_bytes()) {
                Some(found) => return Some(inside + found + end.len()),
                // An unterminated comment is ordinary text. Later comments of this kind cannot end either, so their
                // ends are not searched for.
                None => self.unterminated[number] = true,
            }
        }
        None
    }

    /// Returns the end of the string that starts at `at`, if its line closes it.
    fn string(&mut self, at: usize, line_end: usize) -> Option<usize> {
        let quote = self.content[at];
        if !self.comments.quotes.as_bytes().contains(&quote) || self.open.contains(&quote) {
            return None;
        }
        let mut end = at + 1;
        while end < line_end {
            match self.content[end] {
                b'\\' => end += 2,
                byte if byte == quote => return Some(end + 1),
                _ => end += 1,
            }
        }
        self.open.push(quote);
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const COMMENTS: Comments =
        Comments { line: &["--"], block: &[("/*", "*/"), ("\n=doc", "=end")], quotes: "'" };

    fn lines(text: &str) -> Vec<String> {
        let mut lines = Lines::new(text.as_bytes(), COMMENTS);
        let mut found = Vec::new();
        while let Some((_, line)) = lines.next(20) {
            found.push(String::from_utf8(line.to_vec()).unwrap_or_default().trim().to_owned());
        }
        found
    }

    #[test]
    fn comments_are_left_out() {
        assert_eq!(lines("a -- b\n/* c\nd */ e\n"), ["a", "", "e"]);
        assert_eq!(lines("a =doc\n=doc b\nc\n=end\nd"), ["a =doc", "", "", "", "d"]);
    }

    #[test]
    fn comment_markers_in_strings_are_ignored() {
        assert_eq!(lines("a '--' b -- c\n'it''s /*' d\n"), ["a '--' b", "'it''s /*' d"]);
        assert_eq!(lines("don't -- c\n"), ["don't"]);
    }

    #[test]
    fn an_unterminated_comment_is_read_as_code() {
        assert_eq!(lines("a /* b\nc\n/* d"), ["a /* b", "c", "/* d"]);
    }

    #[test]
    fn long_lines_are_cut() {
        assert_eq!(lines(&format!("{}\nb", "a".repeat(50))), ["a".repeat(20), "b".to_owned()]);
    }
}
