//! Versions 5 to 9 of pnpm's lock file, and the catalogs in the settings of pnpm and Yarn.

use std::collections::{HashMap, HashSet};

use super::npm::{self, MAX_FOLDER_BYTES, SECTIONS};
use crate::listing::{Listing, Owner, Role};
use crate::reader::{Pace, Related};
use crate::tree::{self, Node};
use crate::version::MAX_VERSION_BYTES;
use crate::{Unread, paths};

pub(super) fn workspace(text: &str, out: &mut Listing<'_>) -> Result<(), Unread> {
    out.file.is_root = true;
    for root in tree::yaml(text, out.pace)? {
        catalogs(&root, out);
        npm::overrides(root.get("overrides"), out);
    }
    Ok(())
}

fn named_catalogs<'n>(root: &'n Node<'n>) -> impl Iterator<Item = (&'n str, &'n Node<'n>)> {
    let named = root.get("catalogs").children.iter().map(|catalog| (&*catalog.key, catalog));
    std::iter::once(("default", root.get("catalog"))).chain(named)
}

pub(super) fn catalogs(root: &Node<'_>, out: &mut Listing<'_>) {
    for member in named_catalogs(root).flat_map(|catalog| &catalog.1.children) {
        npm::require(&member.key, member.at, member.text(), Role::Shared, out);
    }
}

/// Requirements by catalog and package.
struct Catalogs(HashMap<String, HashMap<String, String>>);

/// The requirement that `catalog:NAME` stands for in the manifest at `path`.
pub(super) fn from_catalog(
    path: &str,
    catalog: &str,
    package: &str,
    related: &mut Related<'_>,
) -> Option<String> {
    let parse = |text: &str, pace: &Pace<'_>| {
        let mut catalogs = HashMap::new();
        for (name, catalog) in named_catalogs(tree::yaml(text, pace).ok()?.first()?) {
            let members = catalog.children.iter();
            let members = members
                .filter_map(|member| Some((member.key.to_string(), member.text()?.to_owned())));
            catalogs.insert(name.to_owned(), members.collect());
        }
        Some(Catalogs(catalogs))
    };
    let catalog = if catalog.is_empty() { "default" } else { catalog };
    paths::ancestors(path).find_map(|folder| {
        ["pnpm-workspace.yaml", ".yarnrc.yml"].iter().find_map(|name| {
            let catalogs = related.load(folder, name, parse)?;
            let requirement = catalogs.0.get(catalog)?.get(package);
            requirement.filter(|requirement| requirement.len() <= MAX_VERSION_BYTES).cloned()
        })
    })
}

/// Cuts off the graph of the packages, which is nearly half of a file of version 9, if nothing follows it.
fn without_snapshots(text: &str) -> &str {
    let is_nested = |line: &str| line.is_empty() || line.starts_with(' ');
    let start = memchr::memmem::rfind(text.as_bytes(), b"\nsnapshots:");
    let is_last = |at: &usize| {
        let mut lines = text[at + 1..].lines();
        lines.next() == Some("snapshots:") && lines.all(is_nested)
    };
    start.filter(is_last).map_or(text, |at| &text[..=at])
}

pub(super) fn lock(text: &str, out: &mut Listing<'_>) -> Result<(), Unread> {
    let head = without_snapshots(text);
    for root in tree::yaml(head, out.pace)? {
        if !root.has("lockfileVersion") {
            return Err(super::unknown_layout());
        }
        super::expect_tables(text, &root, &["packages", "importers"])?;
        let direct = importers(&root, out);
        let mut listed = HashSet::new();
        for package in &root.get("packages").children {
            let key = split_key(&package.key);
            let Some(name) = package.field("name").or(key.map(|key| key.0)) else {
                if out.concerns(&package.key) {
                    return Err(Unread::invalid_at("package", text, package.at));
                }
                continue;
            };
            let is_direct = key.is_some_and(|key| direct.contains_key(&key));
            let version = package.field("version").or(key.map(|key| key.1));
            out.lock(
                name,
                package.at,
                version,
                (is_direct || !package.has("name")).then_some(is_direct),
            );
            listed.insert(name);
        }
        // A truncated file is still valid YAML.
        for ((name, version), at) in direct {
            if !listed.contains(name) && !version.starts_with("link:") {
                out.lock(name, at, Some(version), Some(true));
            }
        }
    }
    check_graph(text, head.len(), out)
}

/// Fails if the graph, which begins at `start`, has a version of a wanted package that the rest of the file lacks.
fn check_graph(text: &str, start: usize, out: &Listing<'_>) -> Result<(), Unread> {
    let graph = &text[start..];
    let items = out.file.items.iter();
    let listed: HashSet<_> =
        items.map(|item| (item.package.as_str(), item.version.to_string())).collect();
    for line in graph.lines() {
        let mut words =
            line.split_ascii_whitespace().map(|word| word.trim_matches(['\'', '"', ':']));
        let Some(key) = words.next() else { continue };
        let value = words.next().unwrap_or_default();
        let (name, version) = split_key(key).unwrap_or_else(|| (key, without_peers(value)));
        if out.wants(name)
            && semver::Version::parse(version).is_ok()
            && !listed.contains(&(name, version.to_owned()))
        {
            return Err(Unread::invalid_at("graph", text, tree::offset(text, line)));
        }
    }
    if listed.is_empty() && out.concerns(graph) {
        return match tree::yaml(graph, out.pace) {
            Err(Unread::Damaged(_)) => Err(Unread::invalid_at("graph", text, start)),
            parsed => parsed.map(drop),
        };
    }
    Ok(())
}

/// Pins the projects' dependencies, and returns their offsets by name and version.
fn importers<'n>(root: &'n Node<'n>, out: &mut Listing<'_>) -> HashMap<(&'n str, &'n str), usize> {
    let mut direct = HashMap::new();
    let projects = root.get("importers").children.iter().chain([root]);
    for project in projects.filter(|project| project.key.len() <= MAX_FOLDER_BYTES) {
        let specifiers = project.get("specifiers").index();
        for member in project.within(&SECTIONS) {
            let reference = member.text().or(member.field("version")).unwrap_or_default();
            let version = without_peers(reference);
            let is_alias = !version.contains(':') && version.contains(['@', '/']);
            let (name, version) = match split_key(reference) {
                Some(target) if is_alias => target,
                _ => (&*member.key, version),
            };
            if out.wants(name) {
                let specifier =
                    member.field("specifier").or_else(|| specifiers.get(&*member.key)?.text());
                let folder = if project.key == "." { "" } else { &project.key };
                out.pin(Owner::Folder(folder.to_owned()), specifier, Some(version));
                direct.insert((name, version), member.at);
            }
        }
    }
    direct
}

/// Splits `/name/1.0.0_peer@2` (version 5), `/name@1.0.0(peer@2)` (6) or `name@1.0.0` (9).
fn split_key(key: &str) -> Option<(&str, &str)> {
    let key = key.strip_prefix('/').unwrap_or(key);
    let scope = if key.starts_with('@') { key.find('/')? + 1 } else { 0 };
    let end = scope + key[scope..].find(['@', '/'])?;
    let version = &key[end + 1..];
    let is_version =
        key[end..].starts_with('@') || version.starts_with(|c: char| c.is_ascii_digit());
    is_version.then(|| (&key[..end], without_peers(version)))
}

fn without_peers(version: &str) -> &str {
    let is_number = version.starts_with(|c: char| c.is_ascii_digit());
    version.split(|c| c == '(' || c == '_' && is_number).next().unwrap_or(version)
}
