//! Divides a file into code, comments and strings.
//!
//! The most common languages have a [scanner](super::scanner), which is many times faster than a parser. Other
//! languages with a grammar are parsed, and the rest follow their colours.

use std::ops::Range;

pub use aeterna_query::Region;
use tree_sitter::Node;

use super::parse::{parse, walk};
use super::{Unparsed, scanner};
use crate::grammar::Grammar;
use crate::grammars;
use crate::highlight::{self, Style};
use crate::languages::Language;

/// The regions of a file.
#[derive(Debug, Default)]
pub struct Regions {
    /// The offsets at which the region changes, ascending. The file starts with code.
    starts: Vec<(usize, Region)>,
}

impl Regions {
    /// Finds the regions of a text, at least up to the offset `until`.
    ///
    /// # Errors
    /// If the language has no colours, or the text is beyond a limit.
    pub fn of(
        language: Option<Language>,
        text: &[u8],
        until: usize,
        stop: &dyn Fn() -> bool,
    ) -> Result<Self, Unparsed> {
        let language = language.ok_or(Unparsed::UnknownLanguage)?;
        let Some(grammar) = grammars::for_language(language) else {
            return Self::of_colours(language, text);
        };
        match scanner::scan(grammar.name(), text, until) {
            Some(regions) => Ok(regions),
            None => Self::of_tree(grammar, text, stop),
        }
    }

    /// Returns whether the first lines of a file in this language have the same regions without the rest.
    pub fn are_sequential(language: Option<Language>) -> bool {
        let grammar = language.and_then(grammars::for_language);
        grammar.is_some_and(|grammar| scanner::SEQUENTIAL.contains(&grammar.name()))
    }

    /// Returns the region of the byte at an offset.
    pub fn at(&self, offset: usize) -> Region {
        let after = self.starts.partition_point(|(start, _)| *start <= offset);
        self.starts[..after].last().map_or(Region::Code, |(_, region)| *region)
    }

    /// Lists the regions of a text of this length.
    pub(super) fn spans(&self, length: usize) -> impl Iterator<Item = (Range<usize>, Region)> {
        let starts = [(0, Region::Code)].into_iter().chain(self.starts.iter().copied());
        let ends = self.starts.iter().map(|(start, _)| *start).chain([length]);
        starts
            .zip(ends)
            .map(move |((start, region), end)| (start.min(length)..end.min(length), region))
    }

    /// Starts a region. Offsets must not descend.
    pub(super) fn begin(&mut self, offset: usize, region: Region) {
        self.starts.pop_if(|(start, _)| *start == offset);
        if self.starts.last().map_or(Region::Code, |(_, last)| *last) != region {
            self.starts.push((offset, region));
        }
    }

    /// Adds a region that code follows.
    pub(super) fn add(&mut self, range: Range<usize>, region: Region) {
        self.begin(range.start, region);
        self.begin(range.end, Region::Code);
    }

    fn of_colours(language: Language, text: &[u8]) -> Result<Self, Unparsed> {
        if !highlight::has_colours(language.name()) {
            return Err(Unparsed::UnknownLanguage);
        }
        if text.len() > highlight::MAX_COLOURED {
            return Err(Unparsed::TooComplex);
        }
        let mut regions = Self::default();
        for (range, style) in highlight::lexical_colours(language.name(), text) {
            // A string that is a key, as in JSON, has the colour of functions.
            let is_quoted = matches!(text.get(range.start), Some(b'"' | b'\''));
            match style {
                Style::Comment => regions.add(range, Region::Comment),
                Style::String => regions.add(range, Region::String),
                Style::Function if is_quoted => regions.add(range, Region::String),
                _ => {}
            }
        }
        Ok(regions)
    }

    fn of_tree(grammar: &Grammar, text: &[u8], stop: &dyn Fn() -> bool) -> Result<Self, Unparsed> {
        let tree = parse(grammar, text, stop)?;
        let mut regions = Self::default();
        // The end and the region of each node around the current one that has a region.
        let mut open: Vec<(usize, Region)> = Vec::new();
        let close = |regions: &mut Self, open: &mut Vec<(usize, Region)>, at: usize| {
            while let Some((end, _)) = open.pop_if(|(end, _)| *end <= at) {
                regions.begin(end, open.last().map_or(Region::Code, |(_, outer)| *outer));
            }
        };
        walk(tree.root_node(), |node, _| {
            let Some(region) = region_of(node) else { return true };
            close(&mut regions, &mut open, node.start_byte());
            regions.begin(node.start_byte(), region);
            open.push((node.end_byte(), region));
            region != Region::Comment
        });
        close(&mut regions, &mut open, usize::MAX);
        Ok(regions)
    }
}

fn region_of(node: Node<'_>) -> Option<Region> {
    Some(match node.kind() {
        _ if !node.is_named() => return None,
        "interpolation"
        | "interpolated_expression"
        | "raw_str_interpolation"
        | "template_substitution"
        | "template_type"
        | "command_substitution"
        | "expansion"
        | "simple_expansion" => Region::Code,
        "heredoc_body"
        | "nowdoc_body"
        | "regex"
        | "regex_literal"
        | "character"
        | "character_literal"
        | "char_literal"
        | "rune_literal"
        | "template_literal_type"
        | "interpolated_string_expression" => Region::String,
        "concatenated_string" | "chained_string" => return None,
        kind if kind.ends_with("string") || kind.ends_with("string_literal") => Region::String,
        kind if kind.ends_with("comment") => Region::Comment,
        _ => return None,
    })
}

#[cfg(test)]
mod tests;
