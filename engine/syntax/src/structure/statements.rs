//! Finds the statements that may match a pattern, so that the functions around them need not be parsed.
//!
//! The anchor is a text that the pattern has outside of braces. So a match lies within a statement that has the anchor
//! outside of its inner statements. Code in braces that is not clearly a statement, such as a list of values or a
//! `case`, belongs to the statement around it.

use std::ops::Range;

use memchr::memmem;

use super::regions::Region;
use super::scanner::{self, Dialect, is_word};

/// Words that may continue a statement in a new line, after `;` or `}`.
const CONTINUATIONS: [&[u8]; 7] =
    [b"else", b"while", b"catch", b"finally", b"instanceof", b"as", b"in"];
/// Limit on nested braces.
const MAX_DEPTH: usize = 256;

pub(super) struct Statement {
    /// Includes the end of the last line.
    pub(super) range: Range<usize>,
    /// The code to put before and after the statement, so that it parses as it does in its file.
    pub(super) wrapper: [&'static str; 2],
    /// Whether another statement may follow within the same wrapper.
    pub(super) may_be_followed: bool,
}

/// Returns the outermost statements with the anchor, in order. Returns `None` if the language has no rules here, or the
/// brackets are not balanced.
pub(super) fn with_anchor(grammar: &str, file: &[u8], anchor: &str) -> Option<Vec<Statement>> {
    let dialect = Dialect::of(grammar).filter(|dialect| *dialect != Dialect::C)?;
    let (open, outer, found) = Default::default();
    let mut splitter = Splitter { dialect, file, open, outer, found, last: 0 };
    let mut anchors = memmem::find_iter(file, anchor);
    let mut next_anchor = anchors.next().unwrap_or(usize::MAX);
    for (range, region) in scanner::scan(grammar, file, file.len())?.spans(file.len()) {
        let mut at = range.start;
        while at < range.end {
            let rest = &file[at..range.end];
            let length = match (region, rest[0]) {
                (Region::Comment, _) => rest.len(),
                (Region::String, _) => splitter.token(at, b'"').map(|()| rest.len())?,
                // The text in an element of JSX may look like statements.
                (_, b'<') if rest.starts_with(b"</") => return None,
                (_, b' ' | b'\t' | b'\r') => 1,
                (_, b'\n') => {
                    splitter.end_line(at + 1);
                    1
                }
                (_, byte) => splitter.token(at, byte).map(|()| first_word(rest).len().max(1))?,
            };
            at += length;
            while next_anchor < at {
                splitter.open.has_anchor |= splitter.open.start.is_some();
                next_anchor = anchors.next().unwrap_or(usize::MAX);
            }
        }
    }
    let is_balanced = splitter.outer.is_empty() && splitter.open.brackets == 0;
    splitter.close(file.len());
    is_balanced.then_some(splitter.found)
}

fn first_word(text: &[u8]) -> &[u8] {
    &text[..text.iter().position(|byte| !is_word(*byte)).unwrap_or(text.len())]
}

/// A statement whose end has not been reached.
#[derive(Default)]
struct Open {
    start: Option<usize>,
    /// The end of its last line, unless the next token continues it.
    end: Option<usize>,
    brackets: usize,
    /// Within a macro or a type, whose braces hold no statements, the number of brackets around that.
    opaque_from: Option<usize>,
    /// Whether it is a `case` or an arm of `match`, which does not parse alone.
    is_branch: bool,
    has_anchor: bool,
    /// Whether it has `):`, after which the body of a function follows a type in TypeScript.
    has_return_type: bool,
    /// Whether its open brace is that of an object, class or type in JavaScript.
    holds_members: bool,
}

struct Splitter<'t> {
    dialect: Dialect,
    file: &'t [u8],
    open: Open,
    outer: Vec<Open>,
    found: Vec<Statement>,
    /// The first byte of the last token. It is `"` for any string, and for `++` and `--`, which end a value too.
    last: u8,
}

impl Splitter<'_> {
    fn token(&mut self, at: usize, byte: u8) -> Option<()> {
        if let Some(end) = self.open.end.take()
            && !self.continues(at, byte)
        {
            self.close(end);
        }
        if self.open.start.is_none() {
            self.open.start = Some(at);
            self.open.is_branch = self.dialect != Dialect::Python
                && matches!(first_word(&self.file[at..]), b"case" | b"default");
        }
        match byte {
            b'(' | b'[' | b'{' => {
                if self.open.opaque_from.is_none() && self.is_opaque(at) {
                    self.open.opaque_from = Some(self.open.brackets);
                }
                self.open.holds_members =
                    self.dialect == Dialect::JavaScript && !self.starts_block(at);
                if byte == b'{' && self.open.opaque_from.is_none() {
                    if self.outer.len() == MAX_DEPTH {
                        return None;
                    } else {
                        self.outer.push(std::mem::take(&mut self.open));
                    }
                } else {
                    self.open.brackets += 1;
                }
            }
            b'}' if self.open.opaque_from.is_none() => {
                let outer = self.outer.pop()?;
                if self.open.brackets != 0 {
                    return None;
                }
                self.open = Open { has_anchor: outer.has_anchor || self.open.has_anchor, ..outer };
            }
            b')' | b']' | b'}' => {
                let brackets = self.open.brackets.checked_sub(1)?;
                self.open.brackets = brackets;
                self.open.opaque_from.take_if(|from| *from == brackets);
            }
            b'>' if self.last == b'=' && self.open.brackets == 0 => {
                self.open.is_branch |= self.dialect == Dialect::Rust;
            }
            b':' if self.last == b')' => self.open.has_return_type = true,
            _ => {}
        }
        self.last = if matches!(byte, b'+' | b'-') && self.last == byte { b'"' } else { byte };
        Some(())
    }

    fn continues(&self, at: usize, byte: u8) -> bool {
        let may_start = self.last != b'}' || is_word(byte) || matches!(byte, b'}' | b'@' | b'#');
        !matches!(self.dialect, Dialect::Go | Dialect::Python)
            && (!may_start || CONTINUATIONS.contains(&first_word(&self.file[at..])))
    }

    /// Returns whether a brace of JavaScript certainly holds statements.
    fn starts_block(&self, at: usize) -> bool {
        let before = self.file[..at].trim_ascii_end();
        let ends_type = is_word(self.last) || matches!(self.last, b'>' | b']');
        [")", "=>", " else", " try", " finally"].iter().any(|end| before.ends_with(end.as_bytes()))
            || self.open.has_return_type && ends_type
    }

    /// Returns whether a bracket has no statements at any depth, as that of a type in Go or of a macro in Rust.
    fn is_opaque(&self, at: usize) -> bool {
        let before = self.file[..at].trim_ascii_end();
        match self.dialect {
            Dialect::Go => before.ends_with(b"struct") || before.ends_with(b"interface"),
            Dialect::C | Dialect::Java | Dialect::JavaScript => false,
            Dialect::Python => true,
            Dialect::Rust => {
                let name = before.iter().rev().take_while(|byte| is_word(**byte)).count();
                matches!(self.last, b'!' | b'#')
                    || before[..before.len() - name].trim_ascii_end().ends_with(b"macro_rules!")
            }
        }
    }

    fn end_line(&mut self, end: usize) {
        let may_end = match self.last {
            last if self.dialect == Dialect::Python => last != b'\\',
            b';' | b'}' => true,
            b':' => self.open.is_branch,
            last => {
                self.dialect == Dialect::Go && (is_word(last) || matches!(last, b')' | b']' | b'"'))
            }
        };
        if may_end && self.open.brackets == 0 && self.open.start.is_some() {
            self.open.end.get_or_insert(end);
        }
    }

    fn close(&mut self, end: usize) {
        let Open { start, is_branch, has_anchor, .. } = std::mem::take(&mut self.open);
        if !has_anchor {
            return;
        }
        let Some(start) = start else { return };
        let wrapper = match (self.outer.last_mut(), self.dialect) {
            (Some(outer), _) if is_branch || outer.holds_members => {
                outer.has_anchor = true;
                return;
            }
            (Some(_), Dialect::Go) => ["func _(){", "}\n"],
            (Some(_), Dialect::Rust) | (_, Dialect::JavaScript) => ["{", "}\n"],
            (_, Dialect::Python) => python_wrapper(&self.file[start..], self.last),
            _ => ["", ""],
        };
        self.found.truncate(self.found.partition_point(|inner| inner.range.start < start));
        let may_be_followed = match self.dialect {
            Dialect::Go => true,
            Dialect::Python => false,
            Dialect::C | Dialect::Java | Dialect::JavaScript | Dialect::Rust => self.last == b';',
        };
        self.found.push(Statement { range: start..end, wrapper, may_be_followed });
    }
}

/// Completes a logical line of Python, which may be a decorator or the head of a clause.
fn python_wrapper(line: &[u8], last: u8) -> [&'static str; 2] {
    let before = match first_word(line) {
        b"elif" | b"else" => "if _:_\n",
        b"except" | b"finally" => "try:_\n",
        _ => "",
    };
    match (line, last) {
        ([b'@', ..], _) => [before, "def _():_\n"],
        (_, b':') => [before, " _\n"],
        _ => [before, ""],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_statements_with_the_anchor_are_kept() {
        for (grammar, marked) in [
            ("Go", "func f() {\n a++\n if b {\n «return X(c,\n d) // e\n»}\n g()\n}\n«var h = X»"),
            ("Go", "func f() {\n «a := T{\n b: X(),\n }\n» «X(func() {\n X()\n })\n»}\n"),
            ("Go", "func f() {\n switch {\n case a:\n «X()\n»}\n «switch {\n case X():\n }\n»}\n"),
            ("Go", "«type T interface {\n X()\n}\n»"),
            ("Java", "class A {\n void f() {\n a();\n «if (b) {\n }\n else X();\n» }\n}\n"),
            ("Python", "def f():\n  «if X(a,\n b):\n»    c()\n  «d = \\\n X()\n»"),
            ("TypeScript", "class A {\n f(): B {\n «X();\n» }\n}\n«interface C {\n X();\n}\n»"),
            ("Rust", "fn f() {\n «m! {\n X();\n }\n» «match a {\n X() => {}\n }\n» b();\n}\n"),
        ] {
            let file = marked.replace(['«', '»'], "");
            let found = with_anchor(grammar, file.as_bytes(), "X").unwrap();
            let found = Vec::from_iter(found.into_iter().map(|one| &file[one.range]));
            assert_eq!(found, Vec::from_iter(marked.split(['«', '»']).skip(1).step_by(2)));
        }
        assert!(with_anchor("Go", b"func f() {\n X(\n}\n", "X").is_none());
    }
}
