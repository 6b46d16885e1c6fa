//! `cargo xtask check`: checks the source tree without changing it. `fix` changes it.

mod chart;
mod compose;
mod dependencies;
mod fuzzing;
mod lengths;
mod licences;
mod links;
mod scripts;

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, bail};
use clap::ValueEnum;

use crate::build::{self, cargo};
use crate::{children, paths, stages};

pub(crate) const FUZZ_SECONDS: u32 = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Stage {
    /// `cargo fmt --check`
    Format,
    /// No Rust file grows too long to be read in one sitting
    Lengths,
    /// Relative links and their anchors in Markdown files lead somewhere
    Links,
    /// docs/dependencies.md says why each direct dependency is there, and names no others
    Dependencies,
    /// JavaScript, Python and shell scripts pass their linters and type checkers
    Scripts,
    /// Kubernetes takes the plain manifest, and the Helm chart with all values in docs/kubernetes.md
    Chart,
    /// The Compose file is valid, and names the image of this version
    Compose,
    /// Licences, sources and banned crates, by cargo-deny
    Licences,
    /// clippy, a warning being an error
    Clippy,
    /// rustdoc, a warning being an error
    Documentation,
    /// Each fuzz target for a while; without named stages, only if its code has changed since it passed
    Fuzz,
}

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The stages to run; all of them when none is named
    #[arg(value_enum)]
    stages: Vec<Stage>,
    /// How long each fuzz target runs, in seconds; 0 only builds them
    #[arg(long, default_value_t = FUZZ_SECONDS, value_name = "SECONDS")]
    fuzz_seconds: u32,
    /// Leave out this stage
    #[arg(long, value_enum, value_name = "STAGE")]
    skip: Vec<Stage>,
}

/// Runs the stages in order, quick ones first, and fails at the end if any stage failed.
pub(crate) fn run(options: &Options) -> Result<()> {
    let root = paths::workspace()?;
    stages::run("check", &options.stages, &options.skip, |stage| check(stage, &root, options))
}

/// Applies the fixes that can be automated: formatting.
pub(crate) fn fix() -> Result<()> {
    children::run(cargo(&paths::workspace()?).args(["fmt", "--all"]))
}

fn check(stage: Stage, root: &Path, options: &Options) -> Result<()> {
    match stage {
        Stage::Format => children::run(cargo(root).args(["fmt", "--all", "--check"])),
        Stage::Lengths => lengths::check(root),
        Stage::Links => links::check(root),
        Stage::Dependencies => dependencies::check(root),
        Stage::Scripts => scripts::check(root),
        Stage::Chart => chart::check(root),
        Stage::Compose => compose::check(root),
        Stage::Licences => licences::check(root),
        Stage::Clippy => build::everything(root)?.deny_warnings(),
        Stage::Documentation => children::run(
            cargo(root)
                .args(["doc", "--workspace", "--no-deps", "--keep-going"])
                .env("RUSTDOCFLAGS", "-D warnings"),
        ),
        Stage::Fuzz => fuzzing::check(root, options.fuzz_seconds, options.stages.is_empty()),
    }
}

/// Returns the repository's files that end in `suffix`, including new ones that are not ignored.
fn files(root: &Path, suffix: &str) -> Result<Vec<PathBuf>> {
    let listed = children::output(
        Command::new("git")
            .current_dir(root)
            .args(["ls-files", "-z", "--cached", "--others", "--exclude-standard", "--"])
            .arg(format!("*{suffix}")),
    )?;
    let mut files: Vec<PathBuf> = listed
        .split('\0')
        .filter(|path| !path.is_empty())
        .map(PathBuf::from)
        .filter(|path| root.join(path).is_file())
        .collect();
    files.sort();
    files.dedup();
    Ok(files)
}

/// Returns an error with one line per problem, if there are any.
fn no_problems(problems: &[String]) -> Result<()> {
    if problems.is_empty() {
        return Ok(());
    }
    bail!("{}", problems.join("\n"))
}
