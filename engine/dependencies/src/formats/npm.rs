//! `package.json`, and versions 1 to 3 of npm's lock file.

use std::collections::HashSet;

use super::{pnpm, yarn};
use crate::listing::{Item, Listing, Owner, Role};
use crate::question::split_at_version;
use crate::reader::Related;
use crate::tree::{self, Node};
use crate::{Unread, paths};

pub(super) const SECTIONS: [&str; 4] =
    ["dependencies", "devDependencies", "optionalDependencies", "peerDependencies"];
/// No file system has a longer path.
pub(super) const MAX_FOLDER_BYTES: usize = 4096;

/// The package and range that `"name": "requirement"` stands for, also as `npm:other@range`.
pub(super) fn unalias<'a>(name: &'a str, requirement: &'a str) -> (&'a str, &'a str) {
    let Some(target) = requirement.strip_prefix("npm:") else { return (name, requirement) };
    split_at_version(target).unwrap_or_else(|| {
        let is_name = target.starts_with(|c: char| c == '@' || c.is_ascii_alphabetic())
            && !matches!(target, "latest" | "next" | "x");
        if is_name { (target, "*") } else { (name, target) }
    })
}

/// A requirement as lock files repeat it: without an `npm:` that names no other package.
pub(super) fn plain<'a>(name: &'a str, requirement: &'a str) -> &'a str {
    let (target, range) = unalias(name, requirement);
    if target == name { range } else { requirement }
}

pub(super) fn require<'o>(
    name: &str,
    at: usize,
    requirement: Option<&str>,
    role: Role,
    out: &'o mut Listing<'_>,
) -> Option<&'o mut Item> {
    let target = requirement.map(|requirement| unalias(name, requirement));
    let (package, range) = target.unzip();
    let item = out.require(package.unwrap_or(name), at, range, role)?;
    item.requirement = requirement.map(|requirement| plain(name, requirement).to_owned());
    Some(item)
}

pub(super) fn manifest(
    path: &str,
    text: &str,
    related: &mut Related<'_>,
    out: &mut Listing<'_>,
) -> Result<(), Unread> {
    let root = tree::json(text, |_, _| false, out.pace)?;
    super::expect_tables(text, &root, &SECTIONS)?;
    let project = root.field("name").unwrap_or_default();
    for member in root.within(&SECTIONS) {
        let catalog = member.text().and_then(|text| text.strip_prefix("catalog:"));
        let listed = match catalog {
            Some(catalog) if out.wants(&member.key) => {
                pnpm::from_catalog(path, catalog, &member.key, related)
            }
            _ => None,
        };
        let requirement = listed.as_deref().or(member.text());
        if let Some(item) = require(&member.key, member.at, requirement, Role::Required, out) {
            let requirement = item.requirement.as_deref().unwrap_or_default();
            item.resolution = yarn::resolution(path, project, &member.key, requirement, related);
        }
    }
    for table in [root.get("overrides"), root.get("resolutions"), root.get("pnpm").get("overrides")]
    {
        overrides(table, out);
    }
    pnpm::catalogs(&root, out);
    pnpm::catalogs(root.get("workspaces"), out);
    if let Some(name) = root.field("name")
        && installed_name(paths::folder(path)) == Some(name)
    {
        out.lock(name, root.get("name").at, root.field("version"), None);
    }
    Ok(())
}

pub(super) fn overrides(table: &Node<'_>, out: &mut Listing<'_>) {
    for member in table.children.iter().filter(|member| member.key != ".") {
        // `$name` repeats a dependency, and `-` removes one.
        if let Some(requirement) = member.text().or(member.field("."))
            && !requirement.starts_with(['$', '-'])
        {
            require(selected(&member.key), member.at, Some(requirement), Role::Shared, out);
        }
        overrides(member, out);
    }
}

/// The last package of a selector such as `**/a/@scope/b` or `a@1>b@>=2`.
fn selected(selector: &str) -> &str {
    let is_step = |at: &usize| !selector[..*at].ends_with(['@', ' ', '|']);
    let step = selector.rmatch_indices('>').map(|found| found.0).find(is_step);
    let path = &selector[step.map_or(0, |at| at + 1)..];
    let scope = paths::file_name(paths::folder(path));
    let last = if scope.starts_with('@') {
        &path[tree::offset(path, scope)..]
    } else {
        paths::file_name(path)
    };
    split_at_version(last).map_or(last, |parts| parts.0)
}

fn installed_name(folder: &str) -> Option<&str> {
    let parent = paths::folder(folder);
    let parent =
        if paths::file_name(parent).starts_with('@') { paths::folder(parent) } else { parent };
    (paths::file_name(parent) == "node_modules").then(|| &folder[parent.len() + 1..])
}

pub(super) fn lock(text: &str, out: &mut Listing<'_>) -> Result<(), Unread> {
    // In all versions, the fields of a package are at odd depths.
    let root = tree::json(
        text,
        |depth, key| {
            let needed =
                matches!(key, "version" | "name" | "link" | "resolved") || SECTIONS.contains(&key);
            depth > 1 && depth % 2 == 1 && !needed
        },
        out.pace,
    )?;
    if !["packages", "dependencies", "lockfileVersion"].iter().any(|key| root.has(key)) {
        return Err(super::unknown_layout());
    }
    super::expect_tables(text, &root, &["dependencies"])?;
    let packages = root.get("packages");
    if packages.text().is_some() || packages.children.iter().any(|package| package.text().is_some())
    {
        return Err(super::unknown_layout());
    }
    if packages.children.is_empty() {
        nested_packages(&root, true, out);
    } else {
        flat_packages(packages, out);
    }
    Ok(())
}

/// Version 1 does not distinguish direct dependencies from hoisted ones.
fn nested_packages(parent: &Node<'_>, is_top: bool, out: &mut Listing<'_>) {
    for package in &parent.get("dependencies").children {
        let (name, version) = unalias(&package.key, package.field("version").unwrap_or_default());
        out.lock(name, package.at, Some(version), (!is_top).then_some(false));
        if is_top && out.wants(name) {
            out.pin(Owner::Folder(String::new()), None, Some(version));
        }
        nested_packages(package, false, out);
    }
}

fn flat_packages(packages: &Node<'_>, out: &mut Listing<'_>) {
    let by_folder = packages.index();
    let pace = out.pace;
    let version_in = |folder: &str| {
        let package = by_folder.get(folder)?;
        pace.take(package.children.len()).ok()?;
        let target =
            if package.has("link") { by_folder.get(package.field("resolved")?)? } else { package };
        pace.take(target.children.len()).ok()?;
        target.field("version")
    };
    let mut direct = HashSet::new();
    let is_project = |node: &&Node<'_>| {
        node.key.len() <= MAX_FOLDER_BYTES && installed_name(&node.key).is_none()
    };
    for project in packages.children.iter().filter(is_project) {
        let manifest = format!("{}/package.json", project.key);
        for member in project.within(&SECTIONS) {
            if !out.wants(unalias(&member.key, member.text().unwrap_or_default()).0) {
                continue;
            }
            let installed = paths::ancestors(&manifest).find_map(|folder| {
                pace.take(1 + folder.len() / 64).ok()?;
                let path = format!("{folder}/node_modules/{}", member.key);
                by_folder.get(path.trim_start_matches('/'))
            });
            if let Some(package) = installed {
                direct.insert(&package.key);
                out.pin(
                    Owner::Folder(project.key.to_string()),
                    member.text(),
                    version_in(&package.key),
                );
            }
        }
    }
    for package in &packages.children {
        let Some(folder_name) = installed_name(&package.key) else { continue };
        let (name, at) = match package.field("name") {
            Some(name) if name != folder_name => (name, package.get("name").at),
            _ => (folder_name, package.at),
        };
        // Every project of a workspace has a link, even if nothing depends on it.
        if out.wants(name) && (!package.has("link") || direct.contains(&package.key)) {
            let is_direct = by_folder.contains_key("").then(|| direct.contains(&package.key));
            out.lock(name, at, version_in(&package.key), is_direct);
        }
    }
}
