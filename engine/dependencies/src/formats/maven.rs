//! Maven's POM, with the properties and managed versions of its parents in the same repository.

use std::collections::{HashMap, HashSet};
use std::rc::Rc;

use roxmltree::{Document, Node, ParsingOptions};

use crate::listing::{Listing, Role};
use crate::reader::Related;
use crate::version::MAX_VERSION_BYTES;
use crate::{Unread, paths, tree};

const MAX_PARENTS: usize = 16;
const MAX_REFERENCES: usize = 10_000;
const MAX_SUBSTITUTIONS: usize = 16;
/// The limit on a POM's profiles that set properties.
const MAX_PROFILES: usize = 128;

type Properties = HashMap<String, String>;

struct Pom {
    /// The declared properties, and built-in ones such as `project.version`.
    properties: Properties,
    profiles: Vec<Properties>,
    /// The relative path of the parent, unless it comes from a registry.
    parent: Option<String>,
    references: Vec<Reference>,
}

struct Reference {
    /// `group:artifact`, perhaps with properties.
    package: String,
    version: Option<String>,
    at: usize,
    is_managed: bool,
    in_profile: bool,
}

fn child<'a>(node: Node<'a, 'a>, name: &str) -> Option<Node<'a, 'a>> {
    node.children().find(|child| child.tag_name().name() == name)
}

fn text_of(node: Node<'_, '_>) -> String {
    let text: String =
        node.children().filter(Node::is_text).filter_map(|part| part.text()).collect();
    text.trim().to_owned()
}

fn field(node: Node<'_, '_>, name: &str) -> Option<String> {
    child(node, name).map(text_of)
}

fn properties_of(node: Node<'_, '_>) -> Properties {
    let members = child(node, "properties").into_iter().flat_map(|table| table.children());
    members
        .filter(Node::is_element)
        .map(|member| (member.tag_name().name().to_owned(), text_of(member)))
        .collect()
}

impl Reference {
    fn of(node: Node<'_, '_>) -> Option<Self> {
        let default_group = match node.tag_name().name() {
            "plugin" => "org.apache.maven.plugins",
            "dependency"
            | "parent"
            | "extension"
            | "path"
            | "annotationProcessorPath"
            | "artifactItem" => "${groupId}",
            _ => return None,
        };
        let artifact = child(node, "artifactId")?;
        let group = field(node, "groupId").unwrap_or_else(|| default_group.to_owned());
        let ancestor =
            |levels| node.ancestors().nth(levels).map_or("", |node| node.tag_name().name());
        Some(Self {
            package: format!("{group}:{}", text_of(artifact)),
            version: field(node, "version"),
            at: artifact.first_child()?.range().start,
            is_managed: matches!(ancestor(2), "dependencyManagement" | "pluginManagement"),
            in_profile: (2..=4).any(|levels| ancestor(levels) == "profile"),
        })
    }
}

impl Pom {
    fn parse(text: &str) -> Result<Self, Unread> {
        // Entities can expand to far more text than the file has.
        let allow_dtd = !text.contains("<!ENTITY");
        let options =
            ParsingOptions { allow_dtd, nodes_limit: tree::MAX_NODES, ..ParsingOptions::default() };
        let document =
            Document::parse_with_options(text, options).map_err(|error| match error {
                roxmltree::Error::NodesLimitReached => Unread::TooLarge,
                roxmltree::Error::DtdDetected => {
                    Unread::Damaged("XML entities are not supported".into())
                }
                roxmltree::Error::UnclosedRootNode | roxmltree::Error::UnexpectedEndOfStream => {
                    Unread::invalid_at("XML", text, text.trim_end().len())
                }
                _ => Unread::invalid("XML", error.pos().row as usize),
            })?;
        let project = document.root_element();
        let parent = child(project, "parent");
        let mut properties = properties_of(project);
        for name in ["groupId", "artifactId", "version"] {
            let inherited = parent.and_then(|parent| field(parent, name));
            let own = field(project, name).or_else(|| inherited.clone());
            for (prefix, value) in
                [("project", &own), ("pom", &own), ("project.parent", &inherited)]
            {
                properties.extend(value.clone().map(|value| (format!("{prefix}.{name}"), value)));
            }
        }
        let profiles = child(project, "profiles").into_iter().flat_map(|list| list.children());
        let profiles: Vec<_> = profiles.map(properties_of).filter(|set| !set.is_empty()).collect();
        let references: Vec<_> = project.descendants().filter_map(Reference::of).collect();
        if profiles.len() > MAX_PROFILES || references.len() > MAX_REFERENCES {
            return Err(Unread::TooLarge);
        }
        let parent = parent.and_then(|parent| match field(parent, "relativePath") {
            None => Some("../pom.xml".to_owned()),
            Some(path) if path.is_empty() => None,
            Some(path) if paths::file_name(&path) == "pom.xml" => Some(path),
            Some(folder) => Some(format!("{folder}/pom.xml")),
        });
        Ok(Self { properties, profiles, parent, references })
    }

    fn is_parent_of(&self, child: &Self) -> bool {
        ["groupId", "artifactId", "version"].iter().all(|name| {
            let wanted = child.properties.get(&format!("project.parent.{name}"));
            wanted.is_none() || wanted == self.properties.get(&format!("project.{name}"))
        })
    }
}

/// A POM, followed by its ancestors.
struct Lineage(Vec<Rc<Pom>>);

impl Lineage {
    fn load(path: &str, pom: Rc<Pom>, related: &mut Related<'_>) -> Self {
        let ancestors = std::iter::successors(Some((path.to_owned(), pom)), |child| {
            let path = paths::join(paths::folder(&child.0), child.1.parent.as_ref()?)?;
            let parent = related.load("", &path, |text| Pom::parse(text).ok())?;
            parent.is_parent_of(&child.1).then_some((path, parent))
        });
        Self(ancestors.take(MAX_PARENTS).map(|ancestor| ancestor.1).collect())
    }

    /// Substitutes properties, up to the first one that is not defined.
    fn expand(&self, text: &str, profile: Option<&Properties>) -> String {
        let mut text = text.to_owned();
        for _ in 0..MAX_SUBSTITUTIONS {
            let Some((before, rest)) = text.split_once("${") else { break };
            let Some((name, after)) = rest.split_once('}') else { break };
            let mut scopes = profile.into_iter().chain(self.0.iter().map(|pom| &pom.properties));
            match scopes.find_map(|scope| scope.get(name)) {
                Some(value) if value.len() <= MAX_VERSION_BYTES => {
                    text = format!("{before}{value}{after}")
                }
                _ => break,
            }
        }
        text
    }

    /// The managed versions of each wanted package: the nearest ones, and those of profiles.
    fn managed(&self, out: &Listing<'_>) -> HashMap<String, Managed<'_>> {
        let mut managed: HashMap<_, Managed<'_>> = HashMap::new();
        for reference in self.0.iter().flat_map(|pom| &pom.references).filter(|at| at.is_managed) {
            let package = self.expand(&reference.package, None);
            let Some(version) = reference.version.as_deref().filter(|_| out.wants(&package)) else {
                continue;
            };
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

#[derive(Default)]
struct Managed<'a> {
    default: Option<&'a str>,
    in_profiles: Vec<&'a str>,
}

pub(super) fn name(text: &str) -> Option<String> {
    let lineage = Lineage(vec![Rc::new(Pom::parse(text).ok()?)]);
    Some(lineage.expand("${project.groupId}:${project.artifactId}", None))
        .filter(|name| !name.contains('$'))
}

pub(super) fn manifest(
    path: &str,
    text: &str,
    related: &mut Related<'_>,
    out: &mut Listing<'_>,
) -> Result<(), Unread> {
    let pom = Rc::new(Pom::parse(text)?);
    let lineage = Lineage::load(path, Rc::clone(&pom), related);
    let managed = lineage.managed(out);
    let profiles = || lineage.0.iter().flat_map(|pom| &pom.profiles);
    for reference in &pom.references {
        let role = Role::Final { direct: (!reference.is_managed).then_some(true) };
        let default_package = lineage.expand(&reference.package, None);
        if !reference.package.contains('$') && !out.wants(&default_package) {
            continue;
        }
        let managed = managed.get(&default_package).filter(|_| reference.version.is_none());
        let version = reference.version.as_deref().or(managed.and_then(|managed| managed.default));
        let mut seen = HashSet::new();
        // Any profile may be active, and change the version or even the package.
        let managing = managed
            .iter()
            .flat_map(|managed| &managed.in_profiles)
            .map(|version| (Some(*version), None));
        let setting = profiles().map(|profile| (version, Some(profile)));
        for (version, profile) in [(version, None)].into_iter().chain(managing).chain(setting) {
            let package = lineage.expand(&reference.package, profile);
            if out.wants(&package) {
                let version = version.filter(|text| text.len() <= MAX_VERSION_BYTES);
                let version = version.map(|text| lineage.expand(text, profile));
                if seen.insert((package.clone(), version.clone())) {
                    out.require(&package, reference.at, version.as_deref(), role);
                }
            }
        }
    }
    Ok(())
}
