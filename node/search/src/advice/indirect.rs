//! The note on manifests without a lock file, whose indirect dependencies no file lists.

use std::collections::BTreeSet;

use aeterna_dependencies::Ecosystem;
use aeterna_node_api::search::{SearchNotice, SearchResult};
use aeterna_query::{Qualifier, all_of, in_slashes};

use super::Advisor;
use crate::related::alert;

/// Further manifests and lock files of one ecosystem are not looked at.
const MAX_FILES: usize = 1_000;

/// Regular expressions for the end of a path, and for a text that the file must have.
struct FilePattern {
    path: &'static str,
    content: Option<&'static str>,
}

struct Tool {
    name: &'static str,
    manifests: FilePattern,
    locks: FilePattern,
    advice: &'static str,
}

const fn named(path: &'static str) -> FilePattern {
    FilePattern { path, content: None }
}

fn tool(ecosystem: Ecosystem) -> Option<Tool> {
    Some(match ecosystem {
        Ecosystem::Npm => Tool {
            name: "npm",
            manifests: FilePattern { path: r"package\.json", content: Some("dependencies") },
            locks: named(
                r"package-lock\.json|npm-shrinkwrap\.json|yarn\.lock|pnpm-lock\.yaml|bun\.lockb?|deno\.lock",
            ),
            advice: "`npm install --package-lock-only` writes one to commit",
        },
        Ecosystem::Go => Tool {
            name: "Go",
            manifests: FilePattern { path: r"go\.mod", content: Some("require") },
            locks: named(r"go\.sum"),
            advice: "`go mod tidy` writes a `go.sum` to commit",
        },
        Ecosystem::Python => Tool {
            name: "Python",
            manifests: named(
                r"pyproject\.toml|setup\.(py|cfg)|Pipfile|[\w.-]*requirements[\w./-]*\.(txt|in)",
            ),
            // Only its content tells a compiled list of requirements from a written one.
            locks: FilePattern {
                path: r"(uv|poetry|pdm|pixi|Pipfile)\.lock|pylock[\w.]*\.toml|[\w.-]*requirements[\w./-]*\.(txt|lock)",
                content: Some(r"# via|--hash=|\[\[package|pipfile-spec|environments:"),
            },
            advice: "`uv lock` or `pip-compile` writes one to commit",
        },
        Ecosystem::Cargo => Tool {
            name: "Cargo",
            manifests: FilePattern { path: r"Cargo\.toml", content: Some("dependencies") },
            locks: named(r"Cargo\.lock"),
            advice: "`cargo generate-lockfile` writes one to commit",
        },
        Ecosystem::Maven => Tool {
            name: "Maven or Gradle",
            manifests: named(r"pom\.xml|build\.gradle(\.kts)?"),
            locks: named(r"gradle\.lockfile|dependency-locks/\w+\.lockfile"),
            advice: "`mvn dependency:tree` lists them, and `gradle dependencies --write-locks` writes a lock file to commit",
        },
        Ecosystem::Actions | Ecosystem::Docker => return None,
    })
}

fn folder(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |parts| parts.0)
}

/// The folder of the project that a lock file belongs to.
fn locked_folder(path: &str) -> &str {
    let folder = folder(path);
    folder.strip_suffix("gradle/dependency-locks").unwrap_or(folder).trim_end_matches('/')
}

/// Whether a lock file is beside a manifest or above it. Maven has none.
fn is_locked(manifest: &SearchResult, locked: &BTreeSet<(&str, &str)>) -> bool {
    let above = manifest.path.match_indices('/').map(|found| &manifest.path[..found.0]);
    let mut folders = above.chain([""]);
    !manifest.path.ends_with("pom.xml")
        && folders.any(|folder| locked.contains(&(manifest.repository.as_str(), folder)))
}

impl Advisor<'_> {
    /// Counts the selected repositories that have a manifest of the ecosystem without a lock file.
    pub(super) fn without_lock_files(&self, ecosystem: Ecosystem) -> Option<SearchNotice> {
        let tool = tool(ecosystem)?;
        let place = match self.unlocked(&tool) {
            Some((all, is_cut)) => match (all.first()?, all.len()) {
                (only, 1) if !is_cut => format!("1 repository, {only}, which uses"),
                (first, count) => {
                    let bound = if is_cut { "at least " } else { "" };
                    format!("{bound}{count} repositories, such as {first}, which use")
                }
            },
            None => "repositories that use".to_owned(),
        };
        let Tool { name, advice, .. } = tool;
        let message = format!(
            "indirect dependencies are not visible in {place} {name} without a lock file; {advice}"
        );
        Some(alert("indirect-dependencies", message))
    }

    /// Returns these repositories, and whether there may be more. Returns `None` if they are unknown.
    fn unlocked(&self, tool: &Tool) -> Option<(BTreeSet<String>, bool)> {
        let manifests = self.files_like(&tool.manifests)?;
        if manifests.is_empty() {
            return Some((BTreeSet::new(), false));
        }
        let is_cut = manifests.len() >= MAX_FILES;
        let locks = self.files_like(&tool.locks).filter(|all| all.len() < MAX_FILES)?;
        let locked = locks.iter().map(|lock| (lock.repository.as_str(), locked_folder(&lock.path)));
        let locked = BTreeSet::from_iter(locked);
        let unlocked = manifests.iter().filter(|manifest| !is_locked(manifest, &locked));
        let repositories = BTreeSet::from_iter(unlocked.map(|one| one.repository.clone()));
        if is_cut && repositories.is_empty() {
            return None;
        }
        Some((repositories, is_cut))
    }

    fn files_like(&self, pattern: &FilePattern) -> Option<Vec<SearchResult>> {
        let path = Qualifier::Path.unquoted(&in_slashes(&format!("(^|/)({})$", pattern.path)));
        let content = pattern.content.map(|text| Qualifier::Content.unquoted(&in_slashes(text)));
        let terms = all_of([self.package_scope(), path, content.unwrap_or_default()]);
        let (results, _) = self.run(self.probe(self.typed().for_text(&terms), MAX_FILES))?;
        Some(results)
    }
}
