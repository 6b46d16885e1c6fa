//! Splits a pattern whose matches can be long into *fragments*: parts of at most [`OVERLAP`] bytes.
//!
//! A long line is cut into units, each of which also has the grams of the bytes before its cut. So a short match is
//! found in the unit where it ends. A long one may span several units, but each of its fragments is found in one.

use std::mem;
use std::sync::OnceLock;

use regex_syntax::hir::{Hir, HirKind};

use super::runs::Runs;
use crate::trigram::OVERLAP;

/// Number of copies of a repeated part that stay with the text on each side of it.
const MAX_COPIES: u32 = 4;

/// The fragments of a pattern within a line. They are planned when the first segment with long lines asks for them.
#[derive(Debug)]
pub(crate) struct Fragments {
    syntax: Hir,
    runs: OnceLock<Option<Runs>>,
}

impl Fragments {
    /// Returns `None` if every match is short.
    pub(crate) fn new(syntax: &Hir) -> Option<Self> {
        let is_long = short_length(syntax).is_none();
        is_long.then(|| Self { syntax: syntax.clone(), runs: OnceLock::new() })
    }

    /// Returns `None` if a match need not contain any fragment that has a trigram.
    pub(crate) fn runs(&self) -> Option<&Runs> {
        self.runs.get_or_init(|| Runs::without_borders(&separated(&self.syntax))).as_ref()
    }
}

fn short_length(part: &Hir) -> Option<usize> {
    part.properties().maximum_len().filter(|length| *length <= OVERLAP)
}

/// Returns the fragments with line feeds between them, which makes each of them a run.
fn separated(syntax: &Hir) -> Hir {
    let mut sequence = Sequence::default();
    sequence.push(syntax);
    Hir::concat(sequence.parts)
}

#[derive(Default)]
struct Sequence {
    parts: Vec<Hir>,
    /// Longest match of the last fragment.
    length: usize,
}

impl Sequence {
    /// The parser's limit on nesting also limits the recursion.
    fn push(&mut self, part: &Hir) {
        if let Some(length) = short_length(part) {
            if self.length + length > OVERLAP {
                self.separate();
            }
            self.length += length;
            return self.parts.push(part.clone());
        }
        match part.kind() {
            HirKind::Capture(capture) => self.push(&capture.sub),
            HirKind::Concat(parts) => parts.iter().for_each(|part| self.push(part)),
            HirKind::Literal(literal) => {
                for chunk in literal.0.utf8_chunks() {
                    for character in chunk.valid().split_inclusive(|_| true) {
                        self.push(&Hir::literal(character.as_bytes()));
                    }
                    self.separate();
                }
            }
            HirKind::Repetition(repetition) if short_length(&repetition.sub).is_some() => {
                let copies = 0..repetition.min.min(MAX_COPIES);
                copies.clone().for_each(|_| self.push(&repetition.sub));
                self.separate();
                copies.for_each(|_| self.push(&repetition.sub));
            }
            HirKind::Repetition(repetition) if repetition.min > 0 => {
                self.push(&repetition.sub);
                self.separate();
            }
            HirKind::Alternation(branches) => {
                let branches = Hir::alternation(branches.iter().map(separated).collect());
                self.parts.extend([line_feed(), branches, line_feed()]);
                self.length = 0;
            }
            _ => self.separate(),
        }
    }

    fn separate(&mut self) {
        if mem::take(&mut self.length) > 0 {
            self.parts.push(line_feed());
        }
    }
}

fn line_feed() -> Hir {
    Hir::literal(*b"\n")
}

#[cfg(test)]
mod tests {
    use regex_syntax::parse;

    use super::*;

    #[test]
    fn a_pattern_is_split_where_its_matches_can_be_long() {
        let half = "é".repeat(OVERLAP / 2);
        for (pattern, fragments) in [
            ("get.*_id", r"get\n_id"),
            ("get +id", r"get \n id"),
            ("get.{0,9}_id.{0,200}end", r"get.{0,9}_id\nend"),
            ("a(?:get.*id)+b", r"aget\nid\nb"),
            ("a(?:get.*id)?b", r"a\nb"),
            ("a(?:one.*two|three)b", r"a\n(?:one\ntwo|three)\nb"),
            (&format!("{half}{half}"), &format!(r"{half}\n{half}\n")),
        ] {
            assert_eq!(separated(&parse(pattern).unwrap()), parse(fragments).unwrap(), "{pattern}");
        }
        assert!(Fragments::new(&parse("get.{0,9}_id").unwrap()).is_none());
    }
}
