//! Re-exports the syntax highlighting of `aeterna_syntax` for pages.

pub use aeterna_syntax::highlight::{Style, Styles, colours, snippet_colours};
