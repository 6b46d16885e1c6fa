//! Builds the program from an earlier commit.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::{build, children};

/// Marks the start of the `[profile.*]` tables, which must come last in a `Cargo.toml`.
const PROFILES: &str = "\n[profile.";

/// Returns the folder for this command's files, below cargo's target folder.
pub(super) fn folder(root: &Path) -> Result<PathBuf> {
    let mut command = Command::new("cargo");
    command.current_dir(root).args(["metadata", "--format-version=1", "--no-deps"]);
    let metadata: serde_json::Value = serde_json::from_str(&children::output(&mut command)?)?;
    let target = metadata["target_directory"].as_str().context("cargo names no target folder")?;
    Ok(Path::new(target).join("upgrade"))
}

/// Returns the program of a commit, and builds it if necessary.
pub(super) fn program_of(root: &Path, folder: &Path, commit: &str) -> Result<PathBuf> {
    let git = || {
        let mut command = Command::new("git");
        command.current_dir(root);
        command
    };
    let wanted = format!("{commit}^{{commit}}");
    let id = children::output(git().args(["rev-parse", "--verify", &wanted]))?;
    let id = id.trim();
    let program = folder.join(id).join("aeterna");
    if program.is_file() {
        return Ok(program);
    }
    let tree = folder.join(id).join("tree");
    if tree.exists() {
        fs::remove_dir_all(&tree)?;
    }
    fs::create_dir_all(&tree)?;
    let archive = folder.join(id).join("tree.tar");
    children::run(git().args(["archive", "--format=tar", "--output"]).arg(&archive).arg(id))?;
    children::run(Command::new("tar").arg("-xf").arg(&archive).arg("-C").arg(&tree))?;
    fs::remove_file(&archive)?;
    let manifest = tree.join("Cargo.toml");
    let ours = fs::read_to_string(root.join("Cargo.toml"))?;
    fs::write(&manifest, with_profiles_of(&fs::read_to_string(&manifest)?, &ours))?;

    let target = folder.parent().context("a target folder without a parent")?;
    let target = target.to_str().context("the path of the target folder is not UTF-8")?;
    let arguments =
        ["build", "--locked", "--workspace", "--bin", build::AETERNA, "--target-dir", target];
    let built = build::run_cargo(&tree, &arguments)?.program(build::AETERNA)?;
    fs::copy(built, &program)?;
    fs::remove_dir_all(&tree)?;
    Ok(program)
}

/// Returns `manifest` with the profiles of `other`, so that cargo can share the builds of their common dependencies.
fn with_profiles_of(manifest: &str, other: &str) -> String {
    let own = manifest.split_once(PROFILES).map_or(manifest, |(own, _)| own);
    let profiles = other.find(PROFILES).map_or("", |at| &other[at..]);
    format!("{own}{profiles}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn profiles_are_those_of_the_other_manifest() {
        let old = "[workspace]\na = 1\n\n[profile.dev]\nb = 1\n[profile.release]\nc = 1\n";
        let new = "[workspace]\na = 2\n\n[profile.dev]\nb = 2\n";
        assert_eq!(with_profiles_of(old, new), "[workspace]\na = 1\n\n[profile.dev]\nb = 2\n");
        assert_eq!(with_profiles_of("a = 1\n", "a = 2\n"), "a = 1\n");
    }
}
