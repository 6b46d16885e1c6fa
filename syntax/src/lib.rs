//! Programming languages: detection, definitions, navigation and syntax highlighting. `docs/languages.md` lists the languages.
//!
//! Layers, lowest first:
//!
//! 1. [`languages`] detects the language of a file, and [`package`] its package or module.
//! 2. `symbols` finds definitions in a syntax tree and `patterns` in lines of text. `outline` prepares C, C++ and Rust
//!    for their parsers.
//! 3. `grammars` has one file for each language with a tree-sitter grammar.
//! 4. [`Extractor`] finds the definitions of a file, and [`highlight`] its colours.
//! 5. [`navigation`] finds the definition that a name means, and its references.

mod extractor;
mod grammar;
mod grammars;
pub mod highlight;
pub mod languages;
pub mod navigation;
mod outline;
pub mod package;
mod patterns;
mod symbols;

pub use extractor::{Extractor, Limits, SymbolError};
pub use symbols::{Symbol, SymbolKind};
