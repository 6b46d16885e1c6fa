//! The packages in the results of `type:dependency`.

use std::fmt;

use aeterna_dependencies::{Entry as DependencyEntry, Version as DependencyVersion};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A package that a manifest or lock file lists.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct Dependency {
    /// 1-based number of the line that names the package.
    pub line: u32,
    /// `npm`, `go`, `pypi`, `cargo` or `maven`.
    pub ecosystem: String,
    /// The real name of the package, also if the file uses an alias. For Maven, `group:artifact`.
    pub package: String,
    /// A version, a declared range, or `unknown`.
    pub version: String,
    pub precision: Precision,
    /// Whether the project itself asks for the package; absent if the file does not say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub direct: Option<bool>,
    /// For a line of a manifest, the path of the lock file that gives its version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub locked_by: Option<String>,
    /// Whether the notes name the ecosystem. A client sets it for an answer that has several.
    #[serde(skip)]
    pub shows_ecosystem: bool,
}

/// The ecosystems in the results of an answer so far.
#[derive(Clone, Debug, Default)]
pub struct Ecosystems {
    first: Option<String>,
    has_others: bool,
}

impl Ecosystems {
    pub fn add(&mut self, dependencies: &[Dependency]) {
        for one in dependencies {
            self.has_others |=
                *self.first.get_or_insert_with(|| one.ecosystem.clone()) != one.ecosystem;
        }
    }

    /// Adds those of an earlier page.
    pub fn continue_after(&mut self, earlier: &Self) {
        self.first = self.first.take().or_else(|| earlier.first.clone());
        self.has_others |=
            earlier.has_others || earlier.first.is_some() && earlier.first != self.first;
    }

    pub fn mark(&self, dependencies: &mut [Dependency]) {
        dependencies.iter_mut().for_each(|one| one.shows_ecosystem = self.has_others);
    }
}

/// How well the version of a dependency is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = VersionPrecision)]
pub enum Precision {
    Exact,
    /// A declared range allows a matching version, and no lock file decides.
    Range,
    /// The version cannot be resolved, so it may match.
    #[serde(other)]
    Unknown,
}

impl Dependency {
    /// Returns short remarks for people: where the version comes from, and whether the dependency is direct.
    pub fn notes(&self) -> Vec<String> {
        let range = (self.precision == Precision::Range).then(|| "declared range".to_owned());
        let lock = self.locked_by.as_ref().map(|path| format!("locked by {path}"));
        let direct = self.direct.map(|direct| if direct { "direct" } else { "indirect" });
        let ecosystem = self.shows_ecosystem.then(|| self.ecosystem.clone());
        [ecosystem, range, lock, direct.map(str::to_owned)].into_iter().flatten().collect()
    }

    /// Describes the dependency beside a line. If the line has the package and the version, only new notes remain.
    pub(crate) fn beside(&self, line: &[u8]) -> Option<String> {
        let has = |word: &str| {
            line.split(|byte| b" \t\r\"',:=".contains(byte)).any(|one| one == word.as_bytes())
        };
        if !has(&self.package) || !has(&self.version) {
            return Some(self.to_string());
        }
        let notes = Vec::from_iter(self.notes().into_iter().filter(|note| !has(note)));
        (!notes.is_empty()).then(|| format!("({})", notes.join(", ")))
    }
}

impl fmt::Display for Dependency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.package, self.version)?;
        match self.notes().as_slice() {
            [] => Ok(()),
            notes => write!(f, " ({})", notes.join(", ")),
        }
    }
}

impl From<&DependencyEntry> for Dependency {
    fn from(entry: &DependencyEntry) -> Self {
        Self {
            line: entry.line,
            ecosystem: entry.ecosystem.name().to_owned(),
            package: entry.package.clone(),
            version: entry.version.to_string(),
            precision: match entry.version {
                DependencyVersion::Exact(_) => Precision::Exact,
                DependencyVersion::Range(_) => Precision::Range,
                DependencyVersion::Unknown => Precision::Unknown,
            },
            direct: entry.direct,
            locked_by: entry.locked_by.clone(),
            shows_ecosystem: false,
        }
    }
}
