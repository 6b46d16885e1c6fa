//! The structure of source code, for searches: its comments and strings, and code of a given shape.
//!
//! Nothing here is stored. A search asks about one candidate file at a time, and passes a function that tells when to
//! give up.

mod parse;
mod regions;
mod scanner;
mod shape;
mod shape_pattern;

pub use regions::{Region, Regions};
pub use shape::{Shape, ShapeError, ShapeMatch, ShapeMatches};

/// Reason why the structure of a file is not known.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Unparsed {
    UnknownLanguage,
    /// The pattern is not valid code in the file's language.
    OtherLanguage,
    TooComplex,
    SyntaxError,
    /// The caller gave up.
    Stopped,
}

impl Unparsed {
    /// Returns the reason as a phrase about a file.
    pub fn explain(self) -> &'static str {
        match self {
            Self::UnknownLanguage => "its language has no syntax rules here",
            Self::OtherLanguage => "the pattern is not valid in its language",
            Self::TooComplex => "too large or too complex to parse",
            Self::SyntaxError => "a syntax error at a place that may match",
            Self::Stopped => "the search was stopped",
        }
    }
}
