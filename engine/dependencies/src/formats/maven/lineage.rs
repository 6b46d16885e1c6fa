//! The properties and managed versions that a POM inherits from its parents in the repository.

use std::collections::HashMap;
use std::rc::Rc;

use super::pom::{MAX_PROFILES, Pom, Properties, Reference};
use crate::paths;
use crate::reader::{Pace, Related};
use crate::version::MAX_VERSION_BYTES;

const MAX_PARENTS: usize = 16;
const MAX_SUBSTITUTIONS: usize = 16;
/// The parents of whole organisations, which manage plugins but no libraries.
const NEUTRAL_PARENTS: [&str; 5] = [
    "org.apache:apache",
    "org.sonatype.oss:oss-parent",
    "org.jboss:jboss-parent",
    "org.eclipse.ee4j:project",
    "com.fasterxml:oss-parent",
];

/// A POM, followed by its ancestors, each with its path.
pub(super) struct Lineage(pub Vec<(String, Rc<Pom>)>);

#[derive(Default)]
pub(super) struct Managed<'a> {
    pub default: Option<&'a str>,
    pub in_profiles: Vec<&'a str>,
}

impl Lineage {
    pub(super) fn load(path: &str, pom: Rc<Pom>, related: &mut Related<'_>) -> Self {
        let ancestors = std::iter::successors(Some((path.to_owned(), pom)), |child| {
            let path = paths::join(paths::folder(&child.0), child.1.parent.as_ref()?)?;
            let parent = Pom::load(&path, related)?;
            parent.is_parent_of(&child.1).then_some((path, parent))
        });
        Self(ancestors.take(MAX_PARENTS).collect())
    }

    pub(super) fn references(&self) -> impl Iterator<Item = &Reference> {
        self.0.iter().flat_map(|(_, pom)| &pom.references)
    }

    pub(crate) fn profiles(&self) -> impl Iterator<Item = &Properties> {
        self.0.iter().flat_map(|(_, pom)| &pom.profiles)
    }

    /// Whether an ancestor outside the repository may manage versions.
    pub(crate) fn has_unknown_ancestor(&self) -> bool {
        let Some((_, last)) = self.0.last() else { return false };
        let part = |name: &str| last.properties.get(name).map(String::as_str);
        let group = part("project.parent.groupId");
        let artifact = part("project.parent.artifactId");
        artifact.is_some()
            && !NEUTRAL_PARENTS.iter().any(|name| name.split_once(':') == group.zip(artifact))
    }

    /// Substitutes properties, up to the first one that is not defined.
    pub(super) fn expand(
        &self,
        text: &str,
        profile: Option<&Properties>,
        pace: &Pace<'_>,
    ) -> String {
        let mut text = text.to_owned();
        for _ in 0..MAX_SUBSTITUTIONS {
            let Some((before, rest)) = text.split_once("${") else { break };
            let Some((name, after)) = rest.split_once('}') else { break };
            let mut scopes = profile.into_iter().chain(self.0.iter().map(|pom| &pom.1.properties));
            match scopes.find_map(|scope| scope.get(name)) {
                Some(value) if value.len() <= MAX_VERSION_BYTES && pace.take(2).is_ok() => {
                    text = format!("{before}{value}{after}")
                }
                _ => break,
            }
        }
        text
    }

    /// The values of a text by default, and in each profile.
    pub(super) fn values(&self, text: &str, pace: &Pace<'_>) -> Vec<String> {
        let profiles = self.profiles().take_while(|_| text.contains('$') && pace.take(1).is_ok());
        profiles.map(Some).chain([None]).map(|profile| self.expand(text, profile, pace)).collect()
    }

    /// The managed versions of each wanted package: the nearest ones, and those of profiles.
    pub(super) fn managed(
        &self,
        wants: &dyn Fn(&str) -> bool,
        pace: &Pace<'_>,
    ) -> HashMap<String, Managed<'_>> {
        let mut managed: HashMap<_, Managed<'_>> = HashMap::new();
        let references = self.references().take_while(|_| pace.take(1).is_ok());
        for reference in references.filter(|reference| reference.is_managed) {
            let package = self.expand(&reference.package, None, pace);
            let Some(version) = reference.version.as_deref() else { continue };
            if !wants(&package) {
                continue;
            }
            let versions = managed.entry(package).or_default();
            if !reference.in_profile {
                versions.default.get_or_insert(version);
            } else if versions.in_profiles.len() < MAX_PROFILES {
                versions.in_profiles.push(version);
            }
        }
        managed
    }
}
