//! The colours of source code on pages.

#[cfg(test)]
pub use aeterna_syntax::highlight::languages;
pub use aeterna_syntax::highlight::{Style, Styles, colours};
