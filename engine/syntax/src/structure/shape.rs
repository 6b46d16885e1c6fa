//! Finds code by its shape.
//!
//! A pattern is parsed at several places of a file, and ast-grep's matcher looks for each of these readings. Nodes
//! that are [spelled](super::spelling) like the pattern match too. Every match has the literals that all readings share.

use std::collections::BTreeSet;
use std::ops::Range;

use super::Unparsed;
use super::literals::shared;
use super::matcher::Matcher;
use crate::grammar::Grammar;
use crate::grammars;
use crate::languages::Language;

/// A pattern in ast-grep's syntax: code in which `$NAME` stands for one node, and `$$$NAME` for any number.
pub struct Shape {
    /// One for each grammar in which the pattern is valid.
    matchers: Vec<Matcher>,
    literals: Vec<String>,
    variables: BTreeSet<String>,
    is_for_all_languages: bool,
}

/// A pattern that cannot be searched for.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ShapeError {
    pub message: String,
    /// Byte range in the pattern.
    pub position: Range<usize>,
}

/// The matches in a file. An outer match comes before those within it.
#[derive(Debug, Default)]
pub struct ShapeMatches {
    pub matches: Vec<ShapeMatch>,
    /// Whether a syntax error may hide further matches.
    pub has_gaps: bool,
}

#[derive(Debug)]
pub struct ShapeMatch {
    pub range: Range<usize>,
    /// The bytes of each requested variable; empty for one that stands for no node.
    pub variables: Vec<Range<usize>>,
}

impl Shape {
    /// Parses a pattern for these languages, or for all if there are none.
    ///
    /// # Errors
    /// If the pattern is valid code in none of them.
    pub fn new(code: &str, languages: &[Language]) -> Result<Self, ShapeError> {
        let is_wanted = |grammar: &&'static Grammar| {
            let names = grammar.languages.iter().chain(grammar.dialects);
            let mut parsed = names.filter_map(|name| Language::from_name(name));
            languages.is_empty() || parsed.any(|one| languages.iter().any(|all| all.includes(one)))
        };
        let mut matchers = Vec::new();
        let mut errors = Vec::new();
        for grammar in grammars::ALL.iter().copied().filter(is_wanted) {
            match Matcher::new(grammar, code) {
                Ok(matcher) => matchers.push(matcher),
                Err(error) => errors.push(error),
            }
        }
        if matchers.is_empty() {
            let message = match (languages, errors.into_iter().next()) {
                ([], _) => "the pattern is valid in no language; add `lang:` to see why".to_owned(),
                (_, Some(error)) => return Err(error),
                ([first, ..], None) => format!(
                    "{} has no grammar here; search it with a regular expression",
                    first.name()
                ),
            };
            return Err(ShapeError { message, position: 0..code.len() });
        }
        let texts =
            matchers.iter().map(|one| BTreeSet::from_iter(one.literals.iter().map(String::as_str)));
        let literals = shared(&Vec::from_iter(texts));
        let variables = matchers.iter().flat_map(|one| one.variables.iter().cloned()).collect();
        Ok(Self { matchers, literals, variables, is_for_all_languages: languages.is_empty() })
    }

    /// Returns texts that every match contains, the longest first.
    pub fn literals(&self) -> &[String] {
        &self.literals
    }

    /// Returns the names of the variables, without `$`.
    pub fn variables(&self) -> impl Iterator<Item = &str> {
        self.variables.iter().map(String::as_str)
    }

    /// Returns a line for each language, with the kinds of code that the pattern matches in it.
    pub fn readings(&self) -> impl Iterator<Item = String> {
        self.matchers.iter().map(Matcher::describe)
    }

    /// Returns whether the pattern has a syntax error in each of its languages, as `class $A` has in Python.
    pub fn is_incomplete(&self) -> bool {
        self.matchers.iter().flat_map(|one| &one.readings).all(|reading| reading.is_incomplete)
    }

    /// Finds the matches in a file, with the values of `variables`.
    ///
    /// # Errors
    /// If the pattern does not apply to the file's language, or the file is beyond a limit.
    pub fn find(
        &self,
        language: Option<Language>,
        text: &[u8],
        variables: &[&str],
        stop: &dyn Fn() -> bool,
    ) -> Result<ShapeMatches, Unparsed> {
        let grammar = language.and_then(grammars::for_language).ok_or(Unparsed::UnknownLanguage)?;
        let matcher = self.matchers.iter().find(|one| one.grammar == grammar);
        // A search for one language also finds the files that were taken for its relative, such as headers.
        let is_relative = |one: &&Matcher| {
            let names = (grammar.name(), one.grammar.name());
            !self.is_for_all_languages
                && matches!(names, ("C", "C++") | ("C++", "C") | ("JavaScript", "TypeScript"))
        };
        let matcher = matcher.or_else(|| self.matchers.iter().find(is_relative));
        matcher.ok_or(Unparsed::OtherLanguage)?.find(text, variables, stop)
    }
}

#[cfg(test)]
mod own_text;
#[cfg(test)]
mod tests;
