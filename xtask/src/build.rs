//! Runs cargo, and finds the programs that it has built.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::{children, paths};

pub(crate) const AETERNA: &str = "aeterna";
const BENCH: &str = "aeterna-bench";

pub(crate) const WORKSPACE: [&str; 1] = ["--workspace"];
/// Fail points and known mistakes do nothing until a test turns them on.
const TESTED_FEATURES: &str =
    "--features=aeterna-index/failpoints,aeterna-repo/failpoints,aeterna-simulation/mistakes";

/// Makes cargo compile the workspace's crates with clippy, which saves compiling them again for the lints.
const WITH_CLIPPY: (&str, &str) = ("RUSTC_WORKSPACE_WRAPPER", "clippy-driver");

/// The programs of a build, and the compiler's warnings.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Artifacts {
    programs: BTreeMap<String, PathBuf>,
    tests: BTreeMap<String, PathBuf>,
    /// Also holds the compiler's errors, but then the build has failed.
    warnings: BTreeSet<String>,
}

#[derive(Deserialize)]
struct Message {
    executable: PathBuf,
    target: Target,
    profile: Profile,
}

#[derive(Deserialize)]
struct CompilerMessage {
    message: Diagnostic,
}

#[derive(Deserialize)]
struct Diagnostic {
    rendered: String,
}

#[derive(Deserialize)]
struct Target {
    name: String,
}

#[derive(Deserialize)]
struct Profile {
    test: bool,
}

impl Artifacts {
    pub(crate) fn program(&self, name: &str) -> Result<PathBuf> {
        self.programs.get(name).cloned().with_context(|| format!("cargo built no program `{name}`"))
    }

    pub(crate) fn test(&self, name: &str) -> Result<PathBuf> {
        self.tests.get(name).cloned().with_context(|| format!("cargo built no test `{name}`"))
    }

    /// Fails if the compiler or clippy has warned. Cargo repeats the warnings of crates that it did not compile again.
    pub(crate) fn deny_warnings(&self) -> Result<()> {
        if !self.warnings.is_empty() {
            let warnings = String::from_iter(self.warnings.iter().map(String::as_str));
            bail!("the compiler or clippy has warnings:\n{warnings}");
        }
        Ok(())
    }

    fn add(&mut self, line: &str) {
        if let Ok(CompilerMessage { message }) = serde_json::from_str(line) {
            // A crate and its unit tests get the same warnings.
            if self.warnings.insert(message.rendered.clone()) {
                eprint!("{}", message.rendered);
            }
            return;
        }
        if let Ok(Message { executable, target, profile }) = serde_json::from_str(line) {
            let built = if profile.test { &mut self.tests } else { &mut self.programs };
            built.insert(target.name, executable);
        }
    }
}

/// Returns a cargo command, such as `build`, for the one variant that tests and checks share.
///
/// The caller must select at least one test or example. Otherwise, cargo leaves out the features that
/// dev-dependencies enable, which is another variant.
pub(crate) fn as_tested(root: &Path, subcommand: &str) -> Command {
    let mut command = cargo(root);
    select_as_tested(command.arg(subcommand), &WORKSPACE);
    command
}

/// Makes a command of cargo or nextest use the shared variant. The options in `packages` must give every crate the
/// features of [`WORKSPACE`]; otherwise, cargo builds some crates a second time.
pub(crate) fn select_as_tested(command: &mut Command, packages: &[impl AsRef<OsStr>]) {
    command.args(packages).arg(TESTED_FEATURES).envs([WITH_CLIPPY]);
}

pub(crate) fn everything(root: &Path) -> Result<Artifacts> {
    run(as_tested(root, "build").arg("--all-targets"))
}

/// Builds the tests of some targets, such as `--lib`. For an integration test, cargo also builds its package's programs.
pub(crate) fn tests(root: &Path, targets: &[&str]) -> Result<Artifacts> {
    run(as_tested(root, "test").arg("--no-run").args(targets))
}

/// Builds the server and its black-box tests, without optimisation, and returns the server.
pub(crate) fn aeterna(root: &Path) -> Result<PathBuf> {
    run(as_tested(root, "build").args(["--bin", AETERNA, "--test", "it"]))?.program(AETERNA)
}

/// Builds an example, without optimisation, and returns it.
pub fn example(root: &Path, name: &str) -> Result<PathBuf> {
    run(as_tested(root, "build").args(["--example", name]))?.program(name)
}

/// Builds the benchmark, and returns it. The example is only there to select the variant of the tests.
pub(crate) fn bench(root: &Path) -> Result<PathBuf> {
    run(as_tested(root, "build").args(["--bin", BENCH, "--example", "navigation"]))?.program(BENCH)
}

/// Builds the release binary if none is given.
pub fn release(given: Option<&Path>) -> Result<PathBuf> {
    with_profile(given, "release")
}

/// Builds the binary with one of cargo's profiles if none is given.
pub fn with_profile(given: Option<&Path>, profile: &str) -> Result<PathBuf> {
    if let Some(path) = given {
        return path.canonicalize().with_context(|| format!("{} is not there", path.display()));
    }
    let root = paths::workspace()?;
    children::run(Command::new("cargo").current_dir(&root).args([
        "build",
        "--profile",
        profile,
        "--package",
        "aeterna-node",
        "--bin",
        "aeterna",
    ]))?;
    let folder = if profile == "dev" { "debug" } else { profile };
    Ok(target_folder(&root)?.join(folder).join(AETERNA))
}

/// Returns the output of `cargo metadata` for the packages of a workspace, without their dependencies.
pub(crate) fn metadata<T: DeserializeOwned>(root: &Path) -> Result<T> {
    let text = children::output(cargo(root).args(["metadata", "--no-deps", "--format-version=1"]))?;
    serde_json::from_str(&text).context("cannot parse cargo's metadata")
}

pub(crate) fn target_folder(root: &Path) -> Result<PathBuf> {
    #[derive(Deserialize)]
    struct Metadata {
        target_directory: PathBuf,
    }
    Ok(metadata::<Metadata>(root)?.target_directory)
}

pub(crate) fn cargo(root: &Path) -> Command {
    let mut command = Command::new("cargo");
    command.current_dir(root);
    command
}

pub(crate) fn run(command: &mut Command) -> Result<Artifacts> {
    command.arg("--message-format=json");
    let mut artifacts = Artifacts::default();
    let status = children::run_by_line(command, |line| artifacts.add(line))?;
    children::succeeded(command, status)?;
    Ok(artifacts)
}

/// Returns the crates that a build would compile, each with its features and profile. The stable `cargo tree` merges
/// some variants of a crate for the host and for the target.
#[cfg(test)]
pub(crate) fn unit_graph(build: &mut Command) -> Vec<serde_json::Value> {
    build.args(["--unit-graph", "-Zunstable-options", "--locked"]);
    build.env("RUSTC_BOOTSTRAP", "1").env("CARGO_CACHE_RUSTC_INFO", "0");
    let graph: serde_json::Value = serde_json::from_str(&children::output(build).unwrap()).unwrap();
    graph["units"].as_array().unwrap().clone()
}

/// Returns a line for each unit of [`unit_graph`], by which builds can be compared.
#[cfg(test)]
pub(crate) fn units(build: &mut Command) -> BTreeSet<String> {
    let describe = |unit: &serde_json::Value| {
        let parts = ["pkg_id", "mode", "features", "profile"].map(|key| unit[key].to_string());
        parts.join(" ")
    };
    unit_graph(build).iter().map(describe).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_of_a_program_is_not_the_program() {
        let message = |test: bool, executable: Option<&str>| {
            serde_json::json!({"reason": "compiler-artifact", "executable": executable,
                "target": {"name": "aeterna"}, "profile": {"test": test}})
            .to_string()
        };
        let mut artifacts = Artifacts::default();
        artifacts.add(&message(false, None));
        artifacts.add("warning: text");
        assert_eq!(artifacts, Artifacts::default());

        artifacts.add(&message(false, Some("/t/aeterna")));
        artifacts.add(&message(true, Some("/t/deps/aeterna-1")));
        assert_eq!(artifacts.program("aeterna").unwrap(), Path::new("/t/aeterna"));
    }

    #[test]
    fn a_warning_counts_once() {
        let message = r#"{"reason": "compiler-message", "message": {"rendered": "warning: x\n"}}"#;
        let mut artifacts = Artifacts::default();
        assert!(artifacts.deny_warnings().is_ok());
        artifacts.add(message);
        artifacts.add(message);
        assert!(artifacts.deny_warnings().is_err());
        assert_eq!(Vec::from_iter(artifacts.warnings), ["warning: x\n"]);
    }
}
