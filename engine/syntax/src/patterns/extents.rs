//! Finds the ends of definitions without a grammar, by brackets, indentation and closing words.

use std::ops::Range;

use super::{MAX_LINE, Position, Syntax, column};
use crate::symbols::{Symbol, SymbolKind};

/// Languages whose bodies are often not indented. A body then lasts until its closing word or the next definition.
const FLAT: [&str; 11] = [
    "Assembly",
    "Batchfile",
    "CMake",
    "COBOL",
    "Dockerfile",
    "Fortran",
    "MATLAB",
    "SAS",
    "SQL",
    "Verilog",
    "Vim script",
];
/// First words of lines that continue a definition at its own indentation.
const CONTINUATIONS: [&str; 14] = [
    "after",
    "begin",
    "catch",
    "contains",
    "deriving",
    "else",
    "ensure",
    "exception",
    "is",
    "proof",
    "qed",
    "rescue",
    "where",
    "with",
];
/// Words after `end` that close a statement.
const STATEMENTS: [&str; 11] =
    ["case", "catch", "do", "for", "foreach", "generate", "if", "loop", "select", "try", "while"];

/// A definition whose end is not known yet.
struct Open {
    symbol: usize,
    column: usize,
    /// Number of open brackets before it.
    depth: usize,
    is_section: bool,
    is_flat: bool,
    /// Whether `BEGIN` has started a body of SQL, so that `;` does not end it.
    has_block: bool,
}

pub(super) struct Extents<'a> {
    syntax: &'static Syntax,
    content: &'a [u8],
    /// The innermost comes last.
    open: Vec<Open>,
    depth: usize,
    /// The end of the last line of code.
    end: usize,
    is_after_blank: bool,
    /// Whether the position is between SQL's `$$` and `$$`.
    is_in_dollars: bool,
}

/// A line of code without its comments and indentation.
struct Line<'t> {
    text: &'t [u8],
    column: usize,
    declaration: Option<Position>,
    /// The index and kind of its main symbol.
    symbol: Option<(usize, SymbolKind)>,
}

impl Line<'_> {
    fn starts_with(&self, words: &[&str]) -> bool {
        starts_with_word(self.text, words)
    }

    /// Returns the text after `end` in a line such as `end;`, `endfunction` or `end if`.
    fn after_end(&self) -> Option<&[u8]> {
        let (word, rest) = self.text.split_at_checked(3)?;
        let is_closing = word.eq_ignore_ascii_case(b"end") && self.symbol.is_none();
        is_closing.then_some(rest.trim_ascii_start())
    }
}

impl<'a> Extents<'a> {
    pub(super) fn new(syntax: &'static Syntax, content: &'a [u8]) -> Self {
        Self {
            syntax,
            content,
            open: Vec::new(),
            depth: 0,
            end: 0,
            is_after_blank: false,
            is_in_dollars: false,
        }
    }

    /// Reads the line at the offset `start`, which has declared the symbols at the indexes `new`.
    pub(super) fn read(
        &mut self,
        start: usize,
        whole: &[u8],
        declaration: Option<Position>,
        new: Range<usize>,
        symbols: &mut [Symbol],
    ) {
        let text = whole.trim_ascii();
        if text.is_empty() || self.open.is_empty() && new.is_empty() {
            self.is_after_blank = true;
            return;
        }
        let indent = whole.len() - whole.trim_ascii_start().len();
        let kinds = new.map(|index| (index, symbols[index].kind));
        let symbol = kinds.min_by_key(|(_, kind)| *kind == SymbolKind::Impl);
        let line = Line { text, column: column(&whole[..indent]), declaration, symbol };
        while self.open.last().is_some_and(|open| !self.goes_on(open, &line, symbols)) {
            self.close(symbols);
        }
        if let Some((symbol, kind)) = line.symbol
            && !self.is_in_dollars
        {
            let is_flat = FLAT.contains(&self.language()) && !is_value(kind);
            let is_section = declaration == Some(Position::Section);
            let column = line.column;
            let depth = self.depth;
            self.open.push(Open { symbol, column, depth, is_section, is_flat, has_block: false });
        }
        // The closing brackets of a longer line were cut off.
        if whole.len() < MAX_LINE {
            self.count_brackets(text);
        }
        (self.end, self.is_after_blank) = (start + indent + text.len(), false);
        let is_last = match self.language() {
            "SQL" => self.ends_statement(&line),
            _ => self.open.last().is_some_and(|open| self.is_closed(open, &line)),
        };
        if is_last {
            self.close(symbols);
        }
    }

    pub(super) fn finish(mut self, symbols: &mut [Symbol]) {
        while !self.open.is_empty() {
            self.close(symbols);
        }
    }

    fn language(&self) -> &'static str {
        self.syntax.languages.first().copied().unwrap_or_default()
    }

    fn close(&mut self, symbols: &mut [Symbol]) {
        if let Some(open) = self.open.pop() {
            let extent = &mut symbols[open.symbol].extent;
            extent.end = extent.end.max(u32::try_from(self.end).unwrap_or_default());
            self.depth = self.depth.min(open.depth);
        }
    }

    /// Returns whether a line belongs to an open definition.
    fn goes_on(&self, open: &Open, line: &Line<'_>, symbols: &[Symbol]) -> bool {
        if line.column > open.column || self.is_in_dollars {
            return true;
        }
        if open.is_section {
            return line.declaration != Some(Position::Section);
        }
        if matches!(line.declaration, Some(Position::Section | Position::End)) {
            return false;
        }
        let defines = line.symbol.is_some_and(|(_, kind)| !is_value(kind));
        if self.depth > open.depth {
            // A bracket in a regular expression or a character may never be closed.
            return !(defines && self.is_after_blank);
        }
        if open.is_flat {
            return !defines;
        }
        let Symbol { name, extent, .. } = &symbols[open.symbol];
        let head = self.content.get(extent.start as usize..name.end as usize).unwrap_or_default();
        let is_clause = self.syntax.has_clauses
            && line.text.strip_prefix(head).is_some_and(|rest| !rest.first().is_some_and(is_word));
        line.column == open.column
            && line.symbol.is_none()
            && (is_clause
                || matches!(line.text, [b'{' | b'|' | b'=', ..] | [b'('])
                || line.after_end().is_some()
                || line.starts_with(&CONTINUATIONS)
                || self.language() == "Pascal"
                    && line.starts_with(&[
                        "const",
                        "private",
                        "protected",
                        "public",
                        "published",
                        "var",
                    ]))
    }

    fn is_closed(&self, open: &Open, line: &Line<'_>) -> bool {
        if open.is_section {
            return line.declaration == Some(Position::End);
        }
        // In a body without indentation, a bare `end` may close a statement.
        let is_final =
            |rest: &[u8]| !(open.is_flat && rest.len() <= 1 || starts_with_word(rest, &STATEMENTS));
        line.column == open.column
            && self.depth == open.depth
            && !self.syntax.has_clauses
            && line.after_end().is_some_and(is_final)
    }

    /// Returns whether a line is the last of a statement of SQL.
    fn ends_statement(&mut self, line: &Line<'_>) -> bool {
        let Some(open) = self.open.last_mut().filter(|open| open.is_flat) else { return false };
        for word in line.text.split(|byte| !is_word(byte) && *byte != b'$') {
            self.is_in_dollars ^= word.starts_with(b"$$")
                || word.ends_with(b"$$")
                || matches!(word, [b'$', .., b'$']);
            open.has_block |= !self.is_in_dollars && starts_with_word(word, &["begin", "declare"]);
        }
        let closes_block = line.column <= open.column
            && line.after_end().is_some_and(|rest| !starts_with_word(rest, &STATEMENTS));
        // PL/SQL declares variables between `IS` and `BEGIN`, and MySQL may end a block with `$$`.
        open.has_block |= !self.is_in_dollars
            && line
                .text
                .rsplit(|byte| *byte == b' ')
                .next()
                .is_some_and(|last| last.eq_ignore_ascii_case(b"is"));
        self.is_in_dollars &= !open.has_block;
        let is_separator = line.text == b"/" || line.text.eq_ignore_ascii_case(b"go");
        let ends = line.text.ends_with(b";") && (closes_block || !open.has_block);
        !self.is_in_dollars && (is_separator || ends)
    }

    fn count_brackets(&mut self, text: &[u8]) {
        let mut bytes = text.iter();
        let mut quote = None;
        while let Some(&byte) = bytes.next() {
            match byte {
                b'\\' if matches!(bytes.as_slice(), [b'"' | b'\'' | b'\\', ..]) => {
                    bytes.next();
                }
                _ if quote.is_some() => quote = quote.filter(|open| *open != byte),
                b'(' | b'[' | b'{' => self.depth += 1,
                b')' | b']' | b'}' => self.depth = self.depth.saturating_sub(1),
                b'"' | b'\'' | b'`' if self.syntax.comments.quotes.as_bytes().contains(&byte) => {
                    quote = bytes.as_slice().contains(&byte).then_some(byte);
                }
                _ => {}
            }
        }
    }
}

fn is_value(kind: SymbolKind) -> bool {
    matches!(kind, SymbolKind::Variable | SymbolKind::Constant | SymbolKind::Field)
}

fn is_word(byte: &u8) -> bool {
    byte.is_ascii_alphanumeric() || *byte == b'_'
}

fn starts_with_word(text: &[u8], words: &[&str]) -> bool {
    let first = text.split(|byte| !is_word(byte)).next().unwrap_or_default();
    words.iter().any(|word| word.as_bytes().eq_ignore_ascii_case(first))
}

#[cfg(test)]
mod tests {
    use crate::languages::Language;
    use crate::symbols::visitor::bytes;
    use crate::{Extractor, Limits};

    /// Each sample has the definition of `abc` between `«` and `»`.
    #[test]
    fn a_definition_ends_by_its_brackets_or_indentation() {
        let mut wrong = Vec::new();
        for (language, marked) in [
            ("Protocol Buffer", "«message abc {\n  string a = 1; // }\n\n  enum B {\n  }\n}»\n"),
            ("Protocol Buffer", "«message abc\n{\nstring a = 1;\n}»\nmessage B {}\n"),
            ("Protocol Buffer", "service A {\n  «rpc abc(B) returns (C);»\n}\n"),
            ("GraphQL", "«type abc {\n  a: B\n}»\n\ntype B {\n}\n"),
            ("HCL", "«variable \"abc\" {\n  default = \"}\"\n}»\nlocals {\n}\n"),
            ("Dart", "class A {\n  «void abc(int a) {\n    b();\n  }»\n}\n"),
            ("Lua", "«function M.abc()\n  if a then\n  end\nend»\n\nreturn M\n"),
            ("Elixir", "defmodule A do\n  «def abc(1) do\n  end\n  def abc(a) do\n  end»\nend\n"),
            ("Haskell", "«abc :: Int\nabc = b\n  where b = 1»\n\nabcd :: Int\n"),
            ("Clojure", "«(defn abc [a]\n  (b a))»\n(abc 1)\n"),
            ("Makefile", "«abc: b\n\tc\n\td»\n\n.PHONY: e\n"),
            ("Pascal", "«procedure abc;\nvar\n  a: B;\nbegin\n  c;\nend;»\nbegin\nend.\n"),
            ("Fortran", "«subroutine abc(a)\ndo\nend do\nend subroutine»\ncall b\n"),
            ("Objective-C", "«@interface abc : B\n- (void)c;\n@end»\n#import <d>\n"),
            ("SQL", "«CREATE TABLE abc (\n  a int,\n  b int\n);»\nDROP TABLE b;\n"),
            ("SQL", "«CREATE VIEW abc AS\nSELECT a\nFROM b;»\nDROP TABLE b;\n"),
            ("SQL", "«CREATE FUNCTION abc() AS $$\nBEGIN\n  a;\nEND;\n$$ LANGUAGE b;»\nCOMMIT;\n"),
            ("SQL", "«CREATE PROCEDURE abc()\nBEGIN\n  a;\n  b;\nEND;»\nCOMMIT;\n"),
        ] {
            let text = marked.replace(['«', '»'], "");
            let language = Language::from_name(language);
            let all =
                Extractor::new().extract(language.unwrap(), text.as_bytes(), &Limits::default());
            let symbol = all.unwrap().into_iter().find(|one| &text[bytes(&one.name)] == "abc");
            let found = symbol.map(|one| &text[bytes(&one.extent)]);
            if found != marked.split(['«', '»']).nth(1) {
                wrong.push(format!("{marked:?}: {found:?}"));
            }
        }
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    }
}
