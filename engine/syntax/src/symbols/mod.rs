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
pub(crate) struct SymbolList {
    pub(crate) symbols: Vec<Symbol>,
    /// Whether there were more symbols than the limit.
    pub(crate) truncated: bool,
}
