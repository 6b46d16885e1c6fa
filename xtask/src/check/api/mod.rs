//! Compares the public API of the program's crates with those of earlier releases.
//!
//! cargo-semver-checks sees neither types nor items of other crates; [`signatures`] compares those.
//!
//! Each workspace is documented once, as JSON. Given the packages instead, cargo-semver-checks would compile the
//! dependencies again for each of them.

mod accepted;
mod signatures;
mod surface;
#[cfg(test)]
mod tests;
mod types;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use serde::Deserialize;

use self::surface::Workspace;
use crate::release::{self, Release};
use crate::{build, children, tools};

const PROGRAM: &str = "aeterna-node";
const CHECKER: &str = "cargo-semver-checks";
/// It must know the JSON format of the rustdoc in `rust-toolchain.toml`.
const CHECKER_VERSION: &str = "0.51.0";
/// The checker's own profile takes several times as long to build.
const CHECKER_PROFILE: [&str; 6] = [
    "lto=false",
    "codegen-units=16",
    "opt-level=0",
    "package.trustfall_core.opt-level=1",
    "package.pest.opt-level=1",
    "package.serde_json.opt-level=1",
];
const RUSTDOC_FLAGS: &str = "-Z unstable-options --output-format=json --document-private-items \
                             --document-hidden-items --cap-lints=allow";
/// JSON is an unstable feature of rustdoc. If cargo got the variable, it would run many build scripts again.
const UNSTABLE_RUSTDOC: &str = "#!/bin/sh\nRUSTC_BOOTSTRAP=1 exec rustdoc \"$@\"\n";

#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    dependencies: Vec<Dependency>,
    targets: Vec<Target>,
}

#[derive(Deserialize)]
struct Dependency {
    name: String,
    /// `dev` or `build`; absent for a dependency of the library.
    kind: Option<String>,
}

#[derive(Deserialize)]
struct Target {
    name: String,
    kind: Vec<String>,
}

pub(super) fn check(root: &Path) -> Result<()> {
    let checker = install_checker()?;
    let target = build::target_folder(root)?;
    let toolchain = children::output(Command::new("rustdoc").current_dir(root).arg("--version"))?;
    let toolchain = toolchain.split_whitespace().nth(1).context("rustdoc names no version")?;
    let mut releases = Vec::new();
    for commit in release::WITH_STABLE_API {
        let release = Release::find(root, commit)?;
        let old = release.folder().join(format!("api-{toolchain}"));
        if !old.is_dir() {
            release.with_source(|source| document(source, release.cargo(source), &target, &old))?;
        }
        releases.push((commit, old));
    }
    let new = target.join("api");
    document(root, build::cargo(root), &target, &new)?;

    let current = Workspace::read(&new)?;
    let mut problems = Vec::new();
    for (commit, old) in releases {
        let released = Workspace::read(&old)?;
        let mut found = signatures::changes(&released, &current);
        if commit == release::LAST {
            found.extend(current.types_that_cannot_grow(&released));
        }
        for (name, baseline) in released.into_baselines(&current) {
            println!("comparing {name} with {commit}");
            match current.has_crate(&name) {
                true => found.extend(run_checker(&checker, &new, &name, &baseline.to_string())?),
                false => found.push(format!("the crate {name} is no longer part of the program")),
            }
        }
        problems.extend(found.iter().map(|problem| format!("since {commit}: {problem}")));
    }
    super::no_problems(&problems)
}

/// Returns the checker's report if the crate `name`, whose JSON is in `folder`, is not compatible with `baseline`.
fn run_checker(
    checker: &Path,
    folder: &Path,
    name: &str,
    baseline: &str,
) -> Result<Option<String>> {
    let released = folder.join(format!("{name}.released"));
    fs::write(&released, baseline)?;
    let mut command = Command::new(checker);
    // Before 1.0, a new minor version would allow every change.
    command.args(["semver-checks", "--release-type=minor", "--baseline-rustdoc"]).arg(released);
    command.arg("--current-rustdoc").arg(folder.join(format!("{name}.json")));
    let output = children::any_output(&mut command)?;
    let [found, progress] =
        [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    Ok((!output.status.success()).then(|| format!("{name} is not compatible:\n{found}{progress}")))
}

fn install_checker() -> Result<PathBuf> {
    let folder = tools::cached(&format!("{CHECKER}-{CHECKER_VERSION}"), |partial| {
        let mut command = Command::new("cargo");
        command.args(["install", "--locked", CHECKER, "--version", CHECKER_VERSION]);
        for setting in CHECKER_PROFILE {
            command.args(["--config", &format!("profile.release.{setting}")]);
        }
        children::run(command.arg("--root").arg(partial).env_remove("CARGO_TARGET_DIR"))
    })?;
    Ok(folder.join("bin").join(CHECKER))
}

/// Replaces `folder` by one with rustdoc's JSON for each library of the program in `source`.
fn document(source: &Path, mut cargo: Command, target: &Path, folder: &Path) -> Result<()> {
    let libraries = libraries(&build::metadata::<Metadata>(source)?.packages);
    let partial = folder.with_file_name("api.partial");
    for folder in [folder, &partial].into_iter().filter(|folder| folder.exists()) {
        fs::remove_dir_all(folder)?;
    }
    fs::create_dir_all(&partial)?;
    let rustdoc = target.join("unstable-rustdoc");
    fs::write(&rustdoc, UNSTABLE_RUSTDOC)?;
    fs::set_permissions(&rustdoc, fs::Permissions::from_mode(0o755))?;
    cargo.args(["doc", "--locked", "--no-deps", "--lib"]);
    for package in libraries.keys() {
        cargo.args(["--package", package]);
    }
    children::run(cargo.env("RUSTDOC", rustdoc).env("RUSTDOCFLAGS", RUSTDOC_FLAGS))?;
    for file in libraries.values().map(|name| format!("{name}.json")) {
        fs::rename(target.join("doc").join(&file), partial.join(&file))
            .with_context(|| format!("rustdoc has not written {file}"))?;
    }
    Ok(fs::rename(partial, folder)?)
}

/// Returns the packages that the program consists of, with the names of their libraries.
fn libraries(packages: &[Package]) -> BTreeMap<String, String> {
    let (mut libraries, mut seen, mut queue) = (BTreeMap::new(), BTreeSet::new(), vec![PROGRAM]);
    while let Some(name) = queue.pop() {
        let package = packages.iter().find(|package| package.name == name);
        let Some(package) = package.filter(|_| seen.insert(name)) else { continue };
        let used = package.dependencies.iter().filter(|dependency| dependency.kind.is_none());
        queue.extend(used.map(|dependency| dependency.name.as_str()));
        let is_library = |kind: &String| kind == "lib" || kind == "proc-macro";
        if let Some(target) = package.targets.iter().find(|one| one.kind.iter().any(is_library)) {
            libraries.insert(package.name.clone(), target.name.clone());
        }
    }
    libraries
}
