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
use std::sync::Arc;

use super::style::{Style, Styles};
use crate::structure::{Region, Regions};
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
    colours_until(language, text, extent, text.len())
}

/// Returns at least the colours before the offset `until`.
pub(super) fn colours_until(language: &str, text: &[u8], extent: Extent, until: usize) -> Styles {
    let mut styles = Styles::new();
    if let Some(lexicon) = lexicon_for(language, text) {
        let mut lexer = Lexer::new(lexicon, text, &mut styles);
        lexer.finds_code = extent == Extent::Regions;
        if extent == Extent::Snippet {
            lexer.finish_comment();
        }
        lexer.run(until);
    }
    styles
}

/// Returns the colours of the ascending `parts` of a file whose comments and strings are known.
pub(super) fn colours_by_regions(
    language: &str,
    text: &[u8],
    regions: &Regions,
    parts: &[Range<usize>],
) -> Styles {
    let mut styles = Styles::new();
    if let Some(lexicon) = lexicon_for(language, text) {
        let mut lexer = Lexer::new(lexicon, text, &mut styles);
        lexer.knows_regions = true;
        for part in parts {
            lexer.run_by_regions(regions, part);
        }
    }
    styles
}

fn lexicon_for(language: &str, text: &[u8]) -> Option<&'static Lexicon> {
    if text.len() > MAX_COLOURED {
        return None;
    }
    LEXICONS.by_name.get(language).map(Arc::as_ref)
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
    /// Whether comments and strings are given, so that no token begins one.
    knows_regions: bool,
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
            knows_regions: false,
            nesting: 0,
        }
    }

    /// Consumes the tokens that begin before `until`.
    fn run(&mut self, until: usize) {
        while self.at < until.min(self.text.len()) {
            let start = self.at;
            if self.before(start) == b'\n' {
                self.line_start();
            }
            if self.at == start {
                self.token();
            }
        }
    }

    fn run_by_regions(&mut self, regions: &Regions, part: &Range<usize>) {
        let until = part.end.min(self.text.len());
        self.at = self.at.max(part.start);
        while self.at < until {
            let region = regions.at(self.at);
            let end = regions.first_in(self.at..until, |other| other != region).unwrap_or(until);
            match region {
                Region::Code => self.run(end),
                Region::Comment => self.emit(self.at, end, Style::Comment),
                Region::String => self.emit(self.at, end, Style::String),
            }
        }
    }

    /// Consumes the text up to `end` with the rules of another language.
    fn embed(&mut self, language: &str, end: usize) {
        if self.depth < MAX_DEPTH
            && let Some(lexicon) = LEXICONS.by_name.get(language)
        {
            let inner = Lexer::new(lexicon, &self.text[..end], self.styles);
            Lexer { at: self.at, depth: self.depth + 1, finds_code: self.finds_code, ..inner }
                .run(end);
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
