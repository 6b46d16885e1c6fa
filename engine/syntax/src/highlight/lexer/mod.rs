//! Highlights text by its words and punctuation, in one pass and without a syntax tree.
//!
//! [`lexicon`] has the rules of each language. [`tokens`] applies the rules for spans and words, and [`lines`] the
//! rules for the beginnings of lines. [`tags`] and [`yaml`] handle syntax that rules cannot describe.
//! [`interpolation`] finds the code within strings.

mod interpolation;
mod lexicon;
mod lines;
mod scan;
mod tags;
#[cfg(test)]
mod tests;
mod tokens;
mod yaml;

use std::ops::Range;

use super::style::{Style, Styles};
use lexicon::{LEXICONS, Lexicon};

/// Larger texts, in bytes, get no colours.
pub(crate) const MAX_COLOURED: usize = 4 << 20;
/// Limit on the nesting of embedded languages, such as CSS in HTML in Markdown.
const MAX_DEPTH: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Extent {
    File,
    /// Lines that may begin or end within a comment or string.
    Snippet,
    /// A file in which the code within strings is told from their text.
    Regions,
}

pub(super) fn colours(language: &str, text: &[u8], extent: Extent) -> Styles {
    let mut styles = Styles::new();
    if let Some(lexicon) = LEXICONS.by_name.get(language).filter(|_| text.len() <= MAX_COLOURED) {
        let mut lexer = Lexer::new(lexicon, text, &mut styles);
        lexer.finds_code = extent == Extent::Regions;
        if extent == Extent::Snippet {
            lexer.finish_comment();
        }
        lexer.run();
    }
    styles
}

pub(crate) fn has_colours(language: &str) -> bool {
    LEXICONS.by_name.contains_key(language)
}

pub(super) fn languages() -> impl Iterator<Item = &'static str> {
    LEXICONS.by_name.keys().copied().filter(|name| !name.starts_with('@'))
}

struct Lexer<'a> {
    lexicon: &'a Lexicon,
    text: &'a [u8],
    at: usize,
    styles: &'a mut Styles,
    previous_word: Range<usize>,
    /// For each span of the lexicon, and then for here-documents, the end of the last failed search for the closing
    /// delimiter. Repeating such a search would take quadratic time.
    unclosed_until: Vec<usize>,
    depth: usize,
    finds_code: bool,
    /// Number of interpolations around the position.
    nesting: usize,
}

impl<'a> Lexer<'a> {
    fn new(lexicon: &'a Lexicon, text: &'a [u8], styles: &'a mut Styles) -> Self {
        let unclosed_until = vec![0; lexicon.spans.len() + 1];
        Self {
            lexicon,
            text,
            at: 0,
            styles,
            previous_word: 0..0,
            unclosed_until,
            depth: 0,
            finds_code: false,
            nesting: 0,
        }
    }

    fn run(mut self) {
        while self.at < self.text.len() {
            let start = self.at;
            if self.before(start) == b'\n' {
                self.line_start();
            }
            if self.at == start {
                self.token();
            }
        }
    }

    /// Consumes the text up to `end` with the rules of another language.
    fn embed(&mut self, language: &str, end: usize) {
        if let Some(lexicon) = LEXICONS.by_name.get(language).filter(|_| self.depth < MAX_DEPTH) {
            let inner = Lexer::new(lexicon, &self.text[..end], self.styles);
            Lexer { at: self.at, depth: self.depth + 1, finds_code: self.finds_code, ..inner }
                .run();
        }
        self.at = end;
    }

    /// Consumes the text up to `end`, and colours it from `start`.
    fn emit(&mut self, start: usize, end: usize, style: Style) {
        if start < end {
            self.styles.push((start..end, style));
        }
        self.at = end;
    }

    /// Returns a line feed for positions outside the text.
    fn byte(&self, at: usize) -> u8 {
        self.text.get(at).copied().unwrap_or(b'\n')
    }

    fn before(&self, at: usize) -> u8 {
        at.checked_sub(1).map_or(b'\n', |before| self.byte(before))
    }

    fn has_at(&self, at: usize, wanted: &[u8]) -> bool {
        self.text.get(at..).is_some_and(|rest| rest.starts_with(wanted))
    }
}
