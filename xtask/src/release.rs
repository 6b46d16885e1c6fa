//! The source and the program of an earlier release, from git's history.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::{build, children};

/// The release whose nodes must work with this source tree's.
pub(crate) const LAST: &str = "60dd2b1d";
/// Marks the start of the `[profile.*]` tables, which must come last in a `Cargo.toml`.
const PROFILES: &str = "\n[profile.";
const CARGO_SETTINGS: &str = ".cargo/config.toml";

pub(crate) struct Release {
    root: PathBuf,
    commit: String,
    target: PathBuf,
}

impl Release {
    pub(crate) fn find(root: &Path, commit: &str) -> Result<Self> {
        let mut git = Command::new("git");
        git.current_dir(root).args(["rev-parse", "--verify", &format!("{commit}^{{commit}}")]);
        let id = children::output(&mut git).with_context(|| {
            format!(
                "this clone has no commit {commit}; if it is shallow, run `git fetch --unshallow`"
            )
        })?;
        let target = build::target_folder(root)?;
        Ok(Self { root: root.to_owned(), commit: id.trim().to_owned(), target })
    }

    /// Returns the folder for files that were built from this release.
    fn folder(&self) -> PathBuf {
        self.target.join("releases").join(&self.commit)
    }

    /// Returns the release's program, and builds it if necessary.
    pub(crate) fn program(&self) -> Result<PathBuf> {
        let program = self.folder().join(build::AETERNA);
        if !program.is_file() {
            let built = self.with_source(|source| {
                let mut command = self.cargo(source);
                command.args(["build", "--locked", "--workspace", "--bin", build::AETERNA]);
                build::run(&mut command)?.program(build::AETERNA)
            })?;
            let partial = program.with_extension("partial");
            fs::copy(built, &partial)?;
            fs::rename(partial, &program)?;
        }
        Ok(program)
    }

    /// Calls `work` with a temporary folder that holds the release's source.
    fn with_source<T>(&self, work: impl FnOnce(&Path) -> Result<T>) -> Result<T> {
        let source = self.folder().join("source");
        if source.exists() {
            fs::remove_dir_all(&source)?;
        }
        fs::create_dir_all(&source)?;
        let archive = source.with_extension("tar");
        let mut git = Command::new("git");
        git.current_dir(&self.root).args(["archive", "--format=tar", "--output"]);
        children::run(git.arg(&archive).arg(&self.commit))?;
        // With `-m`, the files are newer than any build of another release.
        children::run(Command::new("tar").arg("-xmf").arg(&archive).arg("-C").arg(&source))?;
        fs::remove_file(&archive)?;
        let manifest = source.join("Cargo.toml");
        let ours = fs::read_to_string(self.root.join("Cargo.toml"))?;
        fs::write(&manifest, with_profiles_of(&fs::read_to_string(&manifest)?, &ours))?;
        // With other flags or variables, cargo would compile shared dependencies again, and then most of our crates.
        fs::copy(self.root.join(CARGO_SETTINGS), source.join(CARGO_SETTINGS))?;
        let outcome = work(&source)?;
        fs::remove_dir_all(&source)?;
        Ok(outcome)
    }

    /// Returns a cargo command for the release's source, which shares the builds of dependencies with this source tree.
    fn cargo(&self, source: &Path) -> Command {
        let mut command = build::cargo(source);
        // A wrapper of its own keeps the release's crates apart from ours, even if they have the same version.
        command.env("CARGO_TARGET_DIR", &self.target).env("RUSTC_WORKSPACE_WRAPPER", "env");
        command
    }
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
