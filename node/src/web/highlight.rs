//! Syntax highlighting for pages.

pub use aeterna_syntax::highlight::{Style, Styles, colours, snippet_colours};
