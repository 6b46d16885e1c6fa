//! Detects languages by the rules of GitHub's linguist, and recognizes vendored and generated files, documentation and
//! tests.
//!
//! The tables in `data/` are generated from linguist's definitions (see `data/generate.py`). Linguist's last step, a
//! Bayesian classifier, is omitted. If the other steps leave several languages, the most common one is chosen.

mod detect;
mod generated;
mod heuristics;
mod modeline;
mod overlap;
mod paths;
mod shebang;
mod table;
mod vendored;

pub use detect::detect;
pub use detect::name_allows;
pub use generated::is_generated;
pub use overlap::further_languages;
pub use paths::{is_documentation, is_example, is_test};
pub use vendored::is_build_output;
pub use vendored::is_vendored;

use table::{Entry, TABLE};

/// A language in linguist's list.
///
/// The number inside is valid only within one build, so store [`Language::name`] instead.
#[derive(
    Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, derive_more::Debug, derive_more::Display,
)]
#[debug("{}", self.name())]
#[display("{}", self.name())]
pub struct Language(u16);

/// Linguist's type of a language.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LanguageType {
    Programming,
    /// Includes style sheets.
    Markup,
    Data,
    Prose,
}

impl Language {
    /// Finds a language by name or alias, ignoring case: `C++`, `c++` and `cpp` are the same. Spaces and dashes are
    /// equivalent, as in linguist: `Visual Basic .NET`, `visual-basic-.net`.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        TABLE.by_name.get(&table::folded(name)).copied()
    }

    /// Finds the language of a fenced code block in Markdown, by name, alias or extension: `python` or `py`.
    #[must_use]
    pub fn from_fence(name: &str) -> Option<Self> {
        Self::from_name(name).or_else(|| {
            let extension = format!(".{}", name.to_ascii_lowercase());
            let languages = TABLE.by_extension.get(&extension)?;
            let is_primary = |language: &&Self| TABLE.is_primary(**language, extension.as_bytes());
            languages.iter().find(is_primary).or(languages.first()).copied()
        })
    }

    /// Returns all languages, sorted by name.
    pub fn all() -> impl ExactSizeIterator<Item = Self> + DoubleEndedIterator {
        (0..TABLE.entries.len()).map(|index| Self(u16::try_from(index).unwrap_or(u16::MAX)))
    }

    /// Returns linguist's name, such as `C++`.
    #[inline]
    #[must_use]
    pub fn name(self) -> &'static str {
        self.entry().map_or("", |entry| entry.name)
    }

    /// Returns the language under which linguist counts this one, usually itself. For TSX, it is TypeScript.
    #[must_use]
    pub fn group(self) -> Self {
        self.entry()
            .filter(|entry| !entry.group.is_empty())
            .and_then(|entry| Self::from_name(entry.group))
            .unwrap_or(self)
    }

    /// Returns whether a search for this language finds files in `other`: the same language, or one of its
    /// dialects. TypeScript includes TSX, but not the other way round.
    #[must_use]
    pub fn includes(self, other: Self) -> bool {
        self == other || overlap::parents(other).contains(&self)
    }

    #[inline]
    #[must_use]
    pub fn language_type(self) -> LanguageType {
        self.entry().map_or(LanguageType::Data, |entry| entry.language_type)
    }

    /// Returns up to five similar names, the nearest first, to correct a misspelled one.
    #[must_use]
    pub fn nearest(name: &str) -> Vec<&'static str> {
        table::nearest(name)
    }

    pub(crate) fn index(self) -> usize {
        usize::from(self.0)
    }

    #[inline]
    fn entry(self) -> Option<&'static Entry> {
        TABLE.entries.get(usize::from(self.0))
    }
}

#[inline]
#[must_use]
pub fn base_name(path: &[u8]) -> &[u8] {
    memchr::memrchr(b'/', path).map_or(path, |slash| &path[slash + 1..])
}

#[cfg(test)]
mod tests;
