//! Yarn's lock file. Version 1 is not YAML, but all versions have the same layout of lines.

use std::collections::HashSet;

use super::npm::unalias;
use crate::listing::{Listing, Owner};
use crate::question::split_at_version;
use crate::reader::Related;
use crate::{Unread, paths, tree};

#[derive(Default)]
struct Block<'a> {
    /// The requirements that resolve to this package, such as `a@^1, a@^1.2`.
    header: &'a str,
    is_project: bool,
    version: Option<&'a str>,
    resolution: Option<&'a str>,
}

fn unquote(text: &str) -> &str {
    text.trim_matches([' ', '"', ':'])
}

pub(super) fn lock(text: &str, out: &mut Listing<'_>) -> Result<(), Unread> {
    let invalid = |line: &str| Unread::invalid_at("entry", text, tree::offset(text, line));
    let mut blocks: Vec<Block<'_>> = Vec::new();
    let mut direct = HashSet::new();
    for line in text.lines().map(str::trim_end) {
        let field = line.trim_start();
        // YAML writes a long key as `? key`, and its first field after `: `.
        let field = field.strip_prefix(": ").unwrap_or(field);
        let indent = line.len() - field.len();
        if field.is_empty() || field == ":" || field.starts_with('#') {
            continue;
        }
        if indent == 0 {
            let header =
                line.strip_prefix("? ").or(line.strip_suffix(':')).ok_or_else(|| invalid(line))?;
            if blocks.len() > tree::MAX_NODES as usize {
                return Err(Unread::TooLarge);
            }
            blocks.push(Block {
                header,
                is_project: header.contains("@workspace:"),
                ..Block::default()
            });
            continue;
        }
        let block = blocks.last_mut().ok_or_else(|| invalid(line))?;
        let Some((key, value)) = field.split_once(' ') else { continue };
        match (indent, unquote(key)) {
            (2, "version") => block.version = Some(unquote(value)),
            (2, "resolution") => block.resolution = Some(unquote(value)),
            (4, name) if block.is_project => _ = direct.insert(unalias(name, unquote(value))),
            _ => {}
        }
    }
    let has_projects = blocks.iter().any(|block| block.is_project);
    for block in blocks.iter().filter(|block| !block.is_project && block.header != "__metadata") {
        let version = Some(block.version.ok_or_else(|| invalid(block.header))?);
        let resolved = block.resolution.and_then(split_at_version).map(|parts| parts.0);
        let mut packages = Vec::new();
        let mut is_direct = false;
        for descriptor in block.header.split(',').map(unquote) {
            let (name, requirement) = split_at_version(descriptor).unwrap_or((descriptor, ""));
            let (target, range) = unalias(name, requirement);
            let package = resolved.unwrap_or(target);
            if out.wants(package) {
                out.pin(
                    Owner::Workspace,
                    Some(if target == name { range } else { requirement }),
                    version,
                );
                is_direct |= direct.contains(&(target, range));
                packages.push(package);
            }
        }
        packages.dedup();
        for package in packages {
            out.lock(
                package,
                tree::offset(text, block.header),
                version,
                has_projects.then_some(is_direct),
            );
        }
    }
    Ok(())
}

/// The patterns in a manifest's `workspaces`.
struct Workspaces(Vec<String>);

/// Whether the lock file in `root` covers the project in its subfolder `member`.
pub(crate) fn is_member(root: &str, member: &str, related: &mut Related<'_>) -> bool {
    let parse = |text: &str| {
        let manifest = tree::json(text, |_, _| false).ok()?;
        let list = manifest.get("workspaces");
        let patterns = list.children.iter().chain(&list.get("packages").children);
        Some(Workspaces(patterns.filter_map(|node| node.text().map(str::to_owned)).collect()))
    };
    let matches = |pattern: &str| {
        let mut names = member.split('/');
        for part in pattern.split('/').filter(|part| !matches!(*part, "" | ".")) {
            if part == "**" {
                return pattern.split_once("**").is_some_and(|parts| matches!(parts.1, "" | "/*"));
            }
            if !names.next().is_some_and(|name| paths::glob(part, name)) {
                return false;
            }
        }
        names.next().is_none()
    };
    // An exclusion that is too complex for `matches` may apply.
    let excludes = |pattern: &str| {
        matches(pattern) || pattern.contains("**/") || pattern.contains(['{', '[', '(', '?'])
    };
    member.is_empty()
        || related.load(root, "package.json", parse).is_some_and(|workspaces| {
            workspaces.0.iter().any(|pattern| matches(pattern))
                && !workspaces
                    .0
                    .iter()
                    .filter_map(|pattern| pattern.strip_prefix('!'))
                    .any(excludes)
        })
}
