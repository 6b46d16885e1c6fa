//! `cargo xtask simulate`: simulates the whole cluster in one thread, controlled by seeds.

use std::process::Command;

use anyhow::Result;

use crate::{build, children, paths};

pub(crate) const PROGRAM: &str = "aeterna-simulation";
/// Arguments for the test suite: the seeds that once found a bug, and 100 others.
pub(crate) const ARGUMENTS_IN_TESTS: [&str; 3] = ["--regressions", "--seeds", "100"];
const SEEDS: u64 = 1_000;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Number of seeds to simulate
    #[arg(long, default_value_t = SEEDS)]
    seeds: u64,
    /// First seed
    #[arg(long, default_value_t = 1)]
    from: u64,
    /// Print the log of each seed
    #[arg(long)]
    log: bool,
    /// Simulate each seed twice, and compare the logs
    #[arg(long)]
    twice: bool,
}

pub(crate) fn run(options: &Options) -> Result<()> {
    let root = paths::workspace()?;
    let program = build::tests(&root, &["--test", "simulation"])?.program(PROGRAM)?;
    let mut command = Command::new(program);
    command.args(["--seeds", &options.seeds.to_string(), "--from", &options.from.to_string()]);
    for (flag, is_given) in [("--log", options.log), ("--twice", options.twice)] {
        if is_given {
            command.arg(flag);
        }
    }
    children::run(&mut command)
}
