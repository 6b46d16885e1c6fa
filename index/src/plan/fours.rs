//! Finds sequences of four characters that every match of a pattern contains.

use std::collections::BTreeSet;

use regex_syntax::hir::{Class, Hir, HirKind};

use crate::fourgram::{folded_row, written_row};
use crate::trigram::{fold_byte, fold_char};

const MAX_ROWS: usize = 24;
/// Maximum number of case variants of one character.
const MAX_CASES: usize = 4;

/// A folded byte of a pattern, with the original ASCII character if that is certain.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Slot {
    folded: u8,
    written: Option<u8>,
}

/// Returns the [sieve](crate::segment::sieve) rows to check: a unit with a whole match has its bit set in each.
///
/// The parser's limit on nesting also limits the recursion.
pub(super) fn rows(syntax: &Hir) -> Vec<u32> {
    let mut texts = Texts::default();
    texts.read(syntax);
    texts.end();
    texts.rows.into_iter().take(MAX_ROWS).collect()
}

#[derive(Default)]
struct Texts {
    /// The run of literal text that is being collected.
    last: Vec<Slot>,
    rows: BTreeSet<u32>,
}

impl Texts {
    fn read(&mut self, part: &Hir) {
        match part.kind() {
            HirKind::Empty | HirKind::Look(_) => {}
            HirKind::Literal(literal) => {
                for chunk in literal.0.utf8_chunks() {
                    chunk.valid().chars().for_each(|c| self.last.extend(slots(c, true)));
                    if !chunk.invalid().is_empty() {
                        self.end();
                    }
                }
            }
            HirKind::Class(class) => match one_character(class) {
                Some(c) => self.last.extend(slots(c, false)),
                None => self.end(),
            },
            HirKind::Capture(capture) => self.read(&capture.sub),
            HirKind::Concat(parts) => parts.iter().for_each(|part| self.read(part)),
            HirKind::Repetition(repetition) => {
                self.end();
                if repetition.min > 0 {
                    self.read(&repetition.sub);
                    self.end();
                }
            }
            HirKind::Alternation(_) => self.end(),
        }
    }

    /// Ends the current literal text, and adds its rows of the sieve.
    fn end(&mut self) {
        if let [
            Slot { written: Some(a), .. },
            Slot { written: Some(b), .. },
            Slot { written: Some(c), .. },
        ] = self.last[..]
        {
            self.rows.extend(written_row([0, a, b, c]).map(|row| row as u32));
        }
        for four in self.last.windows(4) {
            let folded = four.iter().fold(0, |slots, slot| slots << 7 | u32::from(slot.folded));
            self.rows.insert(folded_row(folded) as u32);
            if let [Some(a), Some(b), Some(c), Some(d)] = [0, 1, 2, 3].map(|at| four[at].written) {
                self.rows.extend(written_row([a, b, c, d]).map(|row| row as u32));
            }
        }
        self.last.clear();
    }
}

/// Returns the bytes of a character, folded like the text of a unit.
fn slots(c: char, is_written: bool) -> impl Iterator<Item = Slot> {
    let written = u8::try_from(c).ok().filter(|byte| is_written && byte.is_ascii());
    let mut buffer = [0; 4];
    let length = fold_char(c).encode_utf8(&mut buffer).len();
    buffer.into_iter().take(length).map(move |byte| Slot { folded: fold_byte(byte), written })
}

/// If all members of a class are case variants of one character, returns that character, folded.
fn one_character(class: &Class) -> Option<char> {
    let Class::Unicode(class) = class else { return None };
    if class.iter().map(|range| range.len()).sum::<usize>() > MAX_CASES {
        return None;
    }
    let mut all = class.iter().flat_map(|range| range.start()..=range.end()).map(fold_char);
    let first = all.next()?;
    all.all(|c| c == first).then_some(first)
}

#[cfg(test)]
mod tests {
    use regex_syntax::parse;

    use super::*;

    fn rows_of(pattern: &str) -> Vec<u32> {
        rows(&parse(pattern).unwrap())
    }

    #[test]
    fn texts_in_every_match_have_rows() {
        assert_eq!(rows_of("name").len(), 1);
        assert_eq!(rows_of("names").len(), 2);
        assert_eq!(rows_of("Name").len(), 2, "as it is written, too");
        assert_eq!(rows_of("Nam").len(), 1);
        assert_eq!(rows_of("(?i)Name"), rows_of("name"));
        assert_eq!(rows_of(r"\b(na)(?:me)\b"), rows_of("name"));
        assert_eq!(rows_of("name[a-z]+(?:other)+"), {
            let mut both = [rows_of("name"), rows_of("other")].concat();
            both.sort_unstable();
            both
        });
        for pattern in ["nam", "na.me", "(?:name)*", "name|other", "na+me", "(?:name)?x"] {
            assert_eq!(rows_of(pattern), [0; 0], "{pattern}");
        }
    }
}
