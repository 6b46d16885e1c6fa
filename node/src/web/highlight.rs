//! The colours of source code on pages.

pub use aeterna_syntax::highlight::{Style, Styles, colours, snippet_colours};
