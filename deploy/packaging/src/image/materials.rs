//! The bill of materials of an image, in CycloneDX format. It lists the crates in the program, and the Debian packages
//! that the other files come from.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use aeterna_xtask::{children, paths};
use anyhow::Result;
use serde_json::{Value, json};

use super::files::{Entry, Files, in_usr};

pub(super) fn bill(root: &Path, files: &Files) -> Result<Vec<u8>> {
    let mut parts = BTreeSet::new();
    let arguments = ["tree", "--package", "aeterna-node", "--edges", "normal", "--prefix", "none"];
    let format = ["--format", "{p}"];
    let tree =
        children::output(Command::new("cargo").current_dir(root).args(arguments).args(format))?;
    for line in tree.lines() {
        let mut words = line.split_whitespace();
        if let (Some(name), Some(version)) = (words.next(), words.next()) {
            let version = version.trim_start_matches('v');
            parts.insert((
                format!("pkg:cargo/{name}@{version}"),
                name.to_owned(),
                version.to_owned(),
            ));
        }
    }
    for (name, version) in debian_packages(files)? {
        parts.insert((format!("pkg:deb/debian/{name}@{version}"), name, version));
    }
    let components: Vec<Value> = parts
        .into_iter()
        .map(|(purl, name, version)| {
            json!({"type": "library", "name": name, "version": version, "purl": purl})
        })
        .collect();
    let bill = json!({"bomFormat": "CycloneDX", "specVersion": "1.6", "version": 1, "components": components});
    Ok(format!("{bill:#}\n").into_bytes())
}

/// Returns the names and versions of the Debian packages that the files come from. A system without dpkg has none.
fn debian_packages(files: &Files) -> Result<Vec<(String, String)>> {
    let Some(query) = paths::program("dpkg-query") else { return Ok(Vec::new()) };
    let mut search = Command::new(&query);
    search.arg("--search");
    for (_, entry) in files.iter() {
        if let Entry::File(from) = entry {
            // A package lists its file either below `/usr`, or below a folder that links there.
            let merged = in_usr(from);
            search.args(merged.strip_prefix("/usr").map(|rest| Path::new("/").join(rest)));
            search.arg(merged);
        }
    }
    // The search fails because of the paths that no package lists, and prints the others as `package: path`.
    let found = children::any_output(&mut search)?.stdout;
    let found = String::from_utf8_lossy(&found);
    let owners = found.lines().filter_map(|line| Some(line.split_once(": ")?.0));
    // The lines about diversions have several words.
    let owners = owners.flat_map(|owners| owners.split(", ")).filter(|one| !one.contains(' '));
    let owners = BTreeSet::from_iter(owners);
    if owners.is_empty() {
        return Ok(Vec::new());
    }
    let format = ["--show", "--showformat=${Package} ${Version}\n"];
    let shown = children::output(Command::new(query).args(format).args(owners))?;
    let packages = shown.lines().filter_map(|line| line.split_once(' '));
    Ok(packages.map(|(name, version)| (name.to_owned(), version.to_owned())).collect())
}
