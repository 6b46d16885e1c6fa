//! The token categories that syntax highlighting distinguishes.

use std::ops::Range;

/// The category of a token, which determines its colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    Comment,
    /// A string or character.
    String,
    /// A number or another literal.
    Constant,
    Keyword,
    Type,
    /// The name of a function, or a key.
    Function,
    /// An attribute, annotation or variable with a sigil.
    Attribute,
}

/// Coloured pieces of a text, ascending and without overlaps.
pub type Styles = Vec<(Range<usize>, Style)>;

impl Style {
    /// A one-letter name, which style sheets use as a class.
    #[inline]
    pub fn class(self) -> &'static str {
        match self {
            Self::Comment => "c",
            Self::String => "s",
            Self::Constant => "n",
            Self::Keyword => "k",
            Self::Type => "t",
            Self::Function => "f",
            Self::Attribute => "a",
        }
    }
}
