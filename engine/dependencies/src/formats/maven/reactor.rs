//! The modules that are built together. Among them are a POM's heirs, and the BOMs that it imports.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::rc::Rc;

use super::lineage::Lineage;
use super::pom::Pom;
use crate::reader::{Pace, Related};
use crate::{Unread, paths};

const MAX_MODULES: usize = 4096;
/// The limit on BOMs that import each other.
const MAX_IMPORT_DEPTH: usize = 8;
/// The limit on the versions of one line.
const MAX_VERSIONS: usize = 1024;

/// `None` is an unknown version.
pub(super) type Versions = BTreeSet<Option<String>>;

#[derive(Default)]
pub(super) struct Reactor {
    paths: HashSet<String>,
    projects: Vec<Lineage>,
    /// The place in `projects` of each `group:artifact:version`.
    by_coordinates: HashMap<String, usize>,
}

impl Reactor {
    /// The outermost build that has the POM at `path` as a module.
    pub(super) fn around(path: &str, related: &mut Related<'_>) -> Rc<Self> {
        let folders: Vec<_> = paths::ancestors(path).collect();
        let found = folders.into_iter().rev().find_map(|folder| {
            let root = paths::join(folder, "pom.xml")?;
            let reactor = related.remember(&root, |related| Self::load(&root, related));
            reactor.filter(|reactor| reactor.paths.contains(path))
        });
        found.unwrap_or_default()
    }

    fn load(root: &str, related: &mut Related<'_>) -> Option<Self> {
        let pace = related.pace;
        let mut reactor = Self { paths: HashSet::from([root.to_owned()]), ..Self::default() };
        let mut pending = vec![root.to_owned()];
        while let Some(path) = pending.pop() {
            let Some(pom) = Pom::load(&path, related) else { continue };
            for module in pom.modules.iter().filter_map(|at| paths::join(paths::folder(&path), at))
            {
                if reactor.paths.len() > MAX_MODULES {
                    pace.stop(Unread::TooLarge);
                }
                pace.take(1).ok()?;
                if reactor.paths.insert(module.clone()) {
                    related.hold(2 * module.len());
                    pending.push(module);
                }
            }
            let project = Lineage::load(&path, pom, related);
            let name = "${project.groupId}:${project.artifactId}:${project.version}";
            reactor.by_coordinates.insert(project.expand(name, None, pace), reactor.projects.len());
            reactor.projects.push(project);
        }
        Some(reactor)
    }

    /// The versions that a dependency of the POM at `path` has in that POM's heirs.
    pub(super) fn inherited(
        &self,
        path: &str,
        package: &str,
        version: Option<&str>,
        pace: &Pace<'_>,
    ) -> Versions {
        let mut versions = Versions::new();
        let projects = self.projects.iter().take_while(|_| pace.take(1).is_ok());
        for heir in projects.filter(|one| one.0.iter().skip(1).any(|ancestor| ancestor.0 == path)) {
            if let Some(version) = version {
                add(&mut versions, heir.values(version, pace), pace);
            } else if !add_managed(&mut versions, heir, package, pace) {
                versions.extend(self.imported(heir, package, pace));
            }
        }
        versions
    }

    /// The versions that the BOMs of a project give to a package that it does not manage itself.
    pub(crate) fn imported(&self, project: &Lineage, package: &str, pace: &Pace<'_>) -> Versions {
        let mut versions = Versions::new();
        if !self.import(project, package, 0, pace, &mut versions) {
            versions.insert(None);
        }
        versions
    }

    /// Returns whether the search has ended. The first BOM with the package decides, but loses
    /// against any parent.
    fn import(
        &self,
        project: &Lineage,
        package: &str,
        depth: usize,
        pace: &Pace<'_>,
        versions: &mut Versions,
    ) -> bool {
        if depth > MAX_IMPORT_DEPTH || project.has_unknown_ancestor() {
            versions.insert(None);
            return true;
        }
        let references = project.references().take_while(|_| pace.take(1).is_ok());
        references.filter(|reference| reference.is_import).any(|import| {
            let name =
                format!("{}:{}", import.package, import.version.as_deref().unwrap_or_default());
            let names: BTreeSet<_> = project.values(&name, pace).into_iter().collect();
            let mut ends = !import.in_profile;
            for name in names {
                let Some(bom) = self.by_coordinates.get(&name).map(|at| &self.projects[*at]) else {
                    versions.insert(None);
                    continue;
                };
                ends &= add_managed(versions, bom, package, pace)
                    || self.import(bom, package, depth + 1, pace, versions);
            }
            ends
        })
    }
}

/// Adds the versions that a project manages itself. Returns whether one applies without a profile.
fn add_managed(versions: &mut Versions, project: &Lineage, package: &str, pace: &Pace<'_>) -> bool {
    let managed = project.managed(&|other| other == package, pace).remove(package);
    let managed = managed.unwrap_or_default();
    for version in managed.in_profiles.iter().chain(&managed.default) {
        add(versions, project.values(version, pace), pace);
    }
    managed.default.is_some()
}

fn add(versions: &mut Versions, more: Vec<String>, pace: &Pace<'_>) {
    versions.extend(more.into_iter().map(Some));
    if versions.len() > MAX_VERSIONS {
        pace.stop(Unread::TooLarge);
    }
}
