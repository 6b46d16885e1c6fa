//! Determines whether a match can span lines, and which other characters end it.

use regex_syntax::hir::{Class, Hir, HirKind, Look};

/// Returns whether a match can contain a line feed, or depends on text outside of its lines.
pub(super) fn crosses(syntax: &Hir) -> bool {
    line_feeds(syntax) > 0 || looks_outside(syntax)
}

/// Returns whether a match depends on text outside of its lines.
pub(super) fn looks_outside(syntax: &Hir) -> bool {
    // In invalid UTF-8, these Unicode assertions depend on up to four preceding bytes, even across lines
    // (`regex_automata::util::utf8::decode_last`).
    let in_invalid_text = [Look::WordUnicodeNegate, Look::WordStartHalfUnicode];
    let looks = syntax.properties().look_set();
    looks.contains_anchor_haystack() || in_invalid_text.into_iter().any(|look| looks.contains(look))
}

/// Returns the number of characters and classes in a pattern that match a line feed.
///
/// The parser's limit on nesting also limits the recursion.
pub(super) fn line_feeds(syntax: &Hir) -> usize {
    match syntax.kind() {
        HirKind::Literal(literal) => literal.0.iter().filter(|byte| **byte == b'\n').count(),
        HirKind::Class(Class::Unicode(class)) => {
            class.iter().any(|range| (range.start()..=range.end()).contains(&'\n')).into()
        }
        HirKind::Class(Class::Bytes(class)) => {
            class.iter().any(|range| (range.start()..=range.end()).contains(&b'\n')).into()
        }
        kind => kind.subs().iter().map(line_feeds).sum(),
    }
}

/// The ASCII characters, apart from line ends, that no match of a pattern contains.
#[derive(Clone, Copy)]
pub(crate) struct Barriers(u128);

impl Barriers {
    pub(crate) fn new(syntax: &Hir) -> Self {
        Self(!(matched_ascii(syntax) | 1 << b'\n' | 1 << b'\r'))
    }

    pub(crate) fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub(crate) fn are_in(self, text: &[u8]) -> bool {
        text.iter().any(|byte| byte.is_ascii() && self.0 >> byte & 1 == 1)
    }
}

/// Returns a bit for each ASCII character that a part of the pattern matches.
fn matched_ascii(syntax: &Hir) -> u128 {
    fn between<C: Into<u32>>(first: C, last: C) -> u128 {
        let from = |c: u32| u128::MAX.checked_shl(c).unwrap_or(0);
        from(first.into()) & !from(last.into() + 1)
    }
    match syntax.kind() {
        HirKind::Literal(literal) => literal.0.iter().fold(0, |all, it| all | between(*it, *it)),
        HirKind::Class(Class::Unicode(class)) => {
            class.iter().fold(0, |all, range| all | between(range.start(), range.end()))
        }
        HirKind::Class(Class::Bytes(class)) => {
            class.iter().fold(0, |all, range| all | between(range.start(), range.end()))
        }
        kind => kind.subs().iter().fold(0, |all, part| all | matched_ascii(part)),
    }
}
