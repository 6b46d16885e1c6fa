//! Limits and environment of the parser.

use std::time::{SystemTime, UNIX_EPOCH};

/// Names of programming languages, as in linguist.
pub trait LanguageNames {
    /// Returns the official name of a language, for that name or an alias in any case.
    fn canonical(&self, name: &str) -> Option<&'static str>;
    /// Returns names similar to an unknown one, the nearest first.
    fn nearest(&self, name: &str) -> Vec<&'static str>;
    /// Returns whether `lang:name` also finds files in the language `other`. Both names must come from
    /// [`LanguageNames::canonical`].
    fn includes(&self, name: &str, other: &str) -> bool {
        name == other
    }
}

/// Accepts every language name, for parses in which languages do not matter.
pub struct AnyLanguage;

impl LanguageNames for AnyLanguage {
    fn canonical(&self, _: &str) -> Option<&'static str> {
        Some("any")
    }

    fn nearest(&self, _: &str) -> Vec<&'static str> {
        Vec::new()
    }
}

/// Limits and environment of the parser.
#[derive(Clone, Copy)]
pub struct ParseOptions<'a> {
    /// Maximum length of a query, in bytes.
    pub max_length: usize,
    /// Maximum nesting depth of groups and negations.
    pub max_depth: usize,
    /// Maximum number of words, quoted texts, regular expressions and qualifiers.
    pub max_terms: usize,
    /// Time from which ages such as `<30d` are counted.
    pub now: SystemTime,
    /// Valid values of `lang:`.
    pub languages: &'a dyn LanguageNames,
}

impl<'a> ParseOptions<'a> {
    /// Returns the default limits, 8 KiB, 100 levels and 256 terms, with the current time.
    #[must_use]
    pub fn new(languages: &'a dyn LanguageNames) -> Self {
        Self {
            max_length: 8 << 10,
            max_depth: 100,
            max_terms: 256,
            now: SystemTime::now(),
            languages,
        }
    }

    /// Returns [`Self::now`] in seconds since 1970, or 0 if it is earlier.
    pub fn now_seconds(&self) -> i64 {
        self.now
            .duration_since(UNIX_EPOCH)
            .map_or(0, |age| i64::try_from(age.as_secs()).unwrap_or(i64::MAX))
    }
}

/// The languages of the unit tests.
#[cfg(test)]
pub(crate) struct RustAndGo;

#[cfg(test)]
impl LanguageNames for RustAndGo {
    fn canonical(&self, name: &str) -> Option<&'static str> {
        ["Rust", "Go"].into_iter().find(|known| known.eq_ignore_ascii_case(name))
    }

    fn nearest(&self, _: &str) -> Vec<&'static str> {
        Vec::new()
    }
}
