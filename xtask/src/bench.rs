//! `cargo xtask bench`: builds and runs the program in `benches/`.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::process::Command;

use anyhow::{Context, Result};

use crate::{build, paths};

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Arguments of the benchmark; `cargo xtask bench --help` lists them
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    pub(crate) arguments: Vec<OsString>,
}

/// Replaces this process with the benchmark, which therefore gets the signals and sets the exit status.
pub(crate) fn run(options: &Options) -> Result<()> {
    let program = build::bench(&paths::workspace()?)?;
    let error = Command::new(&program).args(&options.arguments).exec();
    Err(error).with_context(|| format!("cannot start {}", program.display()))
}
