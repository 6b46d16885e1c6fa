//! The structure of source code, for searches: its comments and strings, and code of a given shape.
//!
//! Nothing here is stored. A search asks about one candidate file at a time, and passes a function that tells when to
//! give up.
//!
//! A structural pattern matches in every way that it can be parsed, so candidates need only the literals that all readings
//! share.

mod contexts;
mod damage;
mod excerpt;
mod literals;
mod matcher;
mod optional;
mod parse;
mod quoted_names;
mod regions;
mod scanner;
mod shape;
mod shape_pattern;
mod spelling;
mod statements;
mod templates;
mod tokens;
mod variables;

pub use regions::{Region, Regions};
pub use shape::{Shape, ShapeError, ShapeMatch, ShapeMatches};

/// Reason why the structure of a file is not known.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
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
    /// Returns the reason as a phrase that follows a number of files.
    pub fn explain(self) -> &'static str {
        match self {
            Self::UnknownLanguage => "in a language without syntax rules",
            Self::OtherLanguage => "in a language in which the pattern is not valid",
            Self::TooComplex => "too large or too complex to parse",
            Self::SyntaxError => "with a syntax error at a place that may match",
            Self::Stopped => "not parsed in time",
        }
    }
}
