//! Definitions, and the rules that find them in syntax trees.

pub(crate) mod rules;
pub(crate) mod visitor;

use std::ops::Range;

pub use aeterna_query::SymbolKind;

/// A definition in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Symbol {
    /// Range of its name, in bytes of the content.
    pub name: Range<u32>,
    pub kind: SymbolKind,
    /// Index of the enclosing symbol in the same list, such as a method's class.
    pub container: Option<u32>,
    /// Range of the whole definition, in bytes of the content.
    pub extent: Range<u32>,
}

/// The symbols of one file, unsorted.
#[derive(Default)]
pub(crate) struct SymbolList {
    pub(crate) symbols: Vec<Symbol>,
    /// Whether there were more symbols than the limit.
    pub(crate) truncated: bool,
}

impl SymbolList {
    pub(crate) fn kind(&self, index: Option<u32>) -> Option<SymbolKind> {
        Some(self.symbols.get(index? as usize)?.kind)
    }

    /// Returns the kind of a definition in `container`: a function in a type is a method.
    pub(crate) fn member_kind(&self, container: Option<u32>, kind: SymbolKind) -> SymbolKind {
        let is_in_type = self.kind(container).is_some_and(SymbolKind::is_type);
        if kind == SymbolKind::Function && is_in_type { SymbolKind::Method } else { kind }
    }

    /// Returns the new symbol's index, or `None` if the list has reached `limit`.
    pub(crate) fn push(&mut self, symbol: Symbol, limit: usize) -> Option<u32> {
        if self.symbols.len() >= limit {
            self.truncated = true;
            return None;
        }
        self.symbols.push(symbol);
        u32::try_from(self.symbols.len() - 1).ok()
    }
}

/// Converts an offset to `u32`. Contents have at most 4 GiB.
#[inline]
pub(crate) fn position(at: usize) -> u32 {
    u32::try_from(at).unwrap_or(u32::MAX)
}

pub(crate) fn positions(range: &Range<usize>) -> Range<u32> {
    position(range.start)..position(range.end)
}
