//! The question `[pkg:ECOSYSTEM/]NAME[@CONSTRAINT]`.

mod names;
mod occurrences;
mod syntax;

pub(crate) use names::short_image;
pub(crate) use occurrences::variable_ending;

use crate::version::{Constraint, VersionSet, digest, pinned};
use crate::{Ecosystem, Entry, Version};

/// A package, and optionally its ecosystem and a constraint on its version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Question {
    ecosystem: Option<Ecosystem>,
    name: String,
    /// Whether `name` is only the last part of the packages' names, as in `*/core`.
    is_partial: bool,
    constraint: Option<String>,
    versions: Wanted,
    /// The host and slash, in lower case, that a file may leave out or state elsewhere. It is empty for most names.
    host: String,
    /// The words of the rest of the name, in lower case, that every file with an entry has in a row.
    words: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Wanted {
    All,
    Unknown,
    /// The first digits of a commit or digest, in lower case.
    Digest(String),
    Matching(Constraint),
}

/// A text that is not of the form `[pkg:ECOSYSTEM/]NAME[@CONSTRAINT]`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidQuestion(String);

impl Question {
    /// Parses a text such as `lodash`, `pkg:npm/@babel/core@7.1.0` or `log4j-core@>=2,<2.17.1`.
    ///
    /// # Errors
    ///
    /// Fails if no package can have the name, or if no version can match the constraint.
    pub fn parse(text: &str) -> Result<Self, InvalidQuestion> {
        let (ecosystem, text) = syntax::without_type(text)?;
        let (name, constraint) = match split_at_version(&text) {
            Some((name, constraint)) => (name, Some(constraint)),
            None => (text.as_str(), None),
        };
        let is_partial = name.starts_with(syntax::ANY_START);
        let name = name.strip_prefix(syntax::ANY_START).unwrap_or(name);
        syntax::check_name(name, ecosystem)?;
        let versions = match constraint {
            None => Wanted::All,
            Some("unknown") => Wanted::Unknown,
            Some(text) => match digest(text) {
                Some(digits) => Wanted::Digest(digits.to_ascii_lowercase()),
                None => Wanted::Matching(parse_constraint(text)?),
            },
        };
        // A POM has the artifact on its own line, often with a property for Scala's version. Gradle names a plugin by its id.
        let artifact = short_image(name.rsplit(':').next().unwrap_or(name));
        let stem = match artifact.rsplit_once('_') {
            Some((stem, scala)) if scala == "3" || scala.starts_with("2.") => Some(stem),
            _ => artifact.strip_suffix(".gradle.plugin"),
        };
        let stem = stem.filter(|stem| syntax::is_name(stem)).unwrap_or(artifact);
        let (host, path) = split_host(stem);
        Ok(Self {
            ecosystem,
            name: name.to_owned(),
            is_partial,
            constraint: constraint.map(str::to_owned),
            versions,
            host: host.to_ascii_lowercase(),
            words: words(path).into_iter().map(str::to_ascii_lowercase).collect(),
        })
    }

    /// The package's name, as written. Maven's is `group:artifact`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Prints the same question for another name.
    pub fn with_name(&self, name: &str) -> String {
        let start = self.ecosystem.map(|one| format!("pkg:{}/", one.name())).unwrap_or_default();
        let end = self.constraint.as_ref().map(|text| format!("@{text}")).unwrap_or_default();
        format!("{start}{name}{end}")
    }

    /// The same question for every version.
    #[must_use]
    pub fn for_any_version(&self) -> Self {
        Self { constraint: None, versions: Wanted::All, ..self.clone() }
    }

    /// Whether the question is for all packages with one last part, as in `*/core`.
    pub fn is_partial(&self) -> bool {
        self.is_partial
    }

    /// A regular expression that, ignoring case, matches every file that names the package.
    pub fn content_pattern(&self) -> String {
        self.words.join("[-_.]+")
    }

    /// Whether the package may be of this ecosystem. `None` stands for those without a reader, such as RubyGems.
    pub fn may_be_of(&self, ecosystem: Option<Ecosystem>) -> bool {
        match (self.ecosystem, ecosystem) {
            (Some(_), _) => self.ecosystem == ecosystem,
            (None, Some(ecosystem)) => syntax::has_form_of(&self.name, ecosystem),
            (None, None) => !self.name.contains(['@', ':']),
        }
    }

    /// Whether the package is one of Maven; `None` if the question leaves that open.
    pub fn is_of_maven(&self) -> Option<bool> {
        let is_possible = self.may_be_of(Some(Ecosystem::Maven));
        (!is_possible || !self.may_be_of(Some(Ecosystem::Npm))).then_some(is_possible)
    }

    /// Whether an entry of the package may have one of the versions that are asked for.
    pub fn accepts(&self, entry: &Entry) -> bool {
        self.admits(entry.ecosystem, &entry.version)
    }

    /// Whether `version` may be one of those asked for. Versions that cannot be compared may.
    pub(crate) fn admits(&self, ecosystem: Ecosystem, version: &Version) -> bool {
        match &self.versions {
            Wanted::All => true,
            Wanted::Unknown => *version == Version::Unknown,
            // A tag may point at any commit.
            Wanted::Digest(asked) => pinned(&version.to_string())
                .is_none_or(|digits| digits.to_ascii_lowercase().starts_with(asked)),
            Wanted::Matching(constraint) => VersionSet::of(ecosystem, version)
                .zip(constraint.asked(ecosystem))
                .is_none_or(|sets| sets.0.allows_any(&sets.1)),
        }
    }
}

fn parse_constraint(text: &str) -> Result<Constraint, InvalidQuestion> {
    match Constraint::parse(text) {
        Some(constraint) if constraint.is_satisfiable() => Ok(constraint),
        Some(_) => Err(InvalidQuestion(format!(
            "no version matches `{text}`; a comma means \"and\", and `||` means \"or\""
        ))),
        None if text.is_empty() => Err(InvalidQuestion("a version must follow the `@`".into())),
        None => Err(InvalidQuestion(format!(
            "`{text}` is not a version or range, such as `4.17.21`, `<4.17.23` or `>=2,<2.17.1`"
        ))),
    }
}

/// Splits `ghcr.io/` off `ghcr.io/acme/tool`. A path of one part is too common without its host.
fn split_host(name: &str) -> (&str, &str) {
    match name.split_once('/') {
        Some((host, path))
            if host.contains('.') && path.contains('/') && !name.starts_with('@') =>
        {
            name.split_at(host.len() + 1)
        }
        _ => ("", name),
    }
}

pub(crate) fn words(name: &str) -> Vec<&str> {
    name.split(['-', '_', '.']).filter(|word| !word.is_empty()).collect()
}

/// Splits `NAME@REST`, where the name may begin with the `@` of a scope.
pub(crate) fn split_at_version(text: &str) -> Option<(&str, &str)> {
    let at = 1 + text.bytes().skip(1).position(|byte| byte == b'@')?;
    Some((&text[..at], &text[at + 1..]))
}
