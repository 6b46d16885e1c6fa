//! `cargo xtask test`: installs and starts everything that the tests need, and runs them.
//!
//! Tests of servers often wait. Work that only computes, such as the simulation, runs beside them at the lowest
//! priority, so it uses the idle processors and does not delay them.

mod services;
mod tally;

use std::ffi::OsStr;
use std::path::Path;
use std::process::Command;
use std::time::Instant;

use anyhow::{Context, Result, anyhow};

use self::services::Services;
use self::tally::Tally;
use crate::build::{self, AETERNA, AS_TESTED, Artifacts, TestProgram, WITH_CLIPPY};
use crate::{chaos, check, children, package, paths, simulate};

/// Variable with the path of the built `aeterna`, for tests in other packages.
const BINARY: &str = "AETERNA_BIN";
const XTASK: &str = "aeterna-xtask";
/// The test program that simulates known mistakes.
const MISTAKES: &str = "mistakes";

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Also run `cargo xtask check`, beside the tests
    #[arg(long, conflicts_with_all = ["arguments", "repeat"])]
    check: bool,
    /// Leave out the tests that need root on Linux: chaos, and installing the packages
    #[arg(long, conflicts_with_all = ["arguments", "repeat"])]
    no_chaos: bool,
    /// Run the tests this many times, several runs at once, to find those that fail by chance or under load
    #[arg(long, value_name = "TIMES")]
    repeat: Option<usize>,
    /// Arguments for `cargo test` that select some tests, such as `--workspace --test repo catalog`
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<String>,
}

pub(crate) fn run(options: &Options) -> Result<()> {
    let started = Instant::now();
    let root = paths::workspace()?;
    let mut tally = Tally::default();
    if options.arguments.is_empty() && options.repeat.is_none() {
        run_all(&root, options, &mut tally)?;
    } else {
        run_selected(&root, options, &mut tally)?;
    }
    tally.conclude(started)
}

fn run_all(root: &Path, options: &Options, tally: &mut Tally) -> Result<()> {
    if !options.no_chaos {
        chaos::prepare().context("`--no-chaos` leaves out what cannot be run here")?;
    }
    let (services, built) = prepare(
        || if options.check { build::everything_linted(root) } else { build::everything(root) },
        || {
            if !options.no_chaos {
                package::prepare_trial()?;
            }
            Services::start()
        },
    )?;
    if options.check && !built.warnings.is_empty() {
        let warnings = String::from_iter(built.warnings.iter().map(String::as_str));
        tally.note(Err(anyhow!("the compiler or clippy has warnings:\n{warnings}")))?;
    }
    let commands = background_commands(root, &built, options)?;
    std::thread::scope(|scope| {
        let background = scope.spawn(|| tally::capture_each(commands));
        if !options.no_chaos {
            let section = children::section("packages");
            tally.note(package::try_debug_build(&built.program(AETERNA)?))?;
            section.done();
        }
        run_test_programs(&built, services, tally)?;
        if !options.no_chaos {
            run_chaos(&built, tally)?;
        }
        for run in background.join().map_err(|_| anyhow!("the background tests panicked"))? {
            tally.report(&run?)?;
        }
        anyhow::Ok(())
    })?;
    if options.check {
        // Fuzzing is limited by time, so it needs idle processors.
        let section = children::section("fuzzing");
        tally.note(check::fuzz_changed_code(root))?;
        section.done();
    }
    Ok(())
}

/// Builds on another thread while this one installs programs and starts servers.
fn prepare<T: Send>(
    build: impl FnOnce() -> Result<T> + Send,
    start: impl FnOnce() -> Result<Services>,
) -> Result<(Services, T)> {
    let section = children::section("building, and starting servers");
    let prepared = std::thread::scope(|scope| {
        let building = scope.spawn(build);
        let services = start()
            .inspect_err(|error| eprintln!("error: {error:#}\nwaiting for the build to end"))?;
        let built = building.join().map_err(|_| anyhow!("the build panicked"))??;
        anyhow::Ok((services, built))
    })?;
    section.done();
    Ok(prepared)
}

/// Returns the commands that can run at the lowest priority, because they have no deadlines, each with its title.
fn background_commands(
    root: &Path,
    built: &Artifacts,
    options: &Options,
) -> Result<Vec<(&'static str, Command)>> {
    let mut commands = Vec::new();
    if options.check {
        let mut checks = at_lowest_priority(built.program(XTASK)?);
        checks.args(["check", "--skip", "clippy", "--fuzz-seconds", "0"]);
        commands.push(("checks", checks));
    }
    let mut examples = at_lowest_priority("cargo");
    examples.current_dir(root).args(["test", "--doc", "--no-fail-fast"]).args(AS_TESTED);
    // If the compiler wrapper differed from that of the build, cargo would compile all libraries again.
    examples.envs(options.check.then_some(WITH_CLIPPY));
    commands.push(("examples in the documentation", examples));

    let mut simulation = at_lowest_priority(built.program(simulate::PROGRAM)?);
    simulation.args(simulate::ARGUMENTS_IN_TESTS);
    commands.push(("simulation", simulation));

    let program = built.tests.iter().find(|test| test.name == MISTAKES);
    let mut mistakes =
        at_lowest_priority(&program.context("cargo built no test of mistakes")?.path);
    // The test prints which seeds find its mistakes.
    mistakes.arg("--nocapture");
    commands.push(("simulation with known mistakes", mistakes));
    Ok(commands)
}

fn at_lowest_priority(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new("nice");
    command.args(["-n", "19"]).arg(program);
    command
}

/// Runs the programs without cargo, which would wait for the background commands to release the target folder.
fn run_test_programs(built: &Artifacts, services: Services, tally: &mut Tally) -> Result<()> {
    let section = children::section("tests");
    let binary = built.program(AETERNA)?;
    for TestProgram { package, name, path } in &built.tests {
        if name == MISTAKES {
            continue;
        }
        println!("{}: {name}", package.display());
        let mut command = Command::new(path);
        command.current_dir(package).env("CARGO_MANIFEST_DIR", package).env(BINARY, &binary);
        services.set_variables(&mut command);
        tally.run(&mut command)?;
    }
    drop(services);
    section.done();
    Ok(())
}

fn run_chaos(built: &Artifacts, tally: &mut Tally) -> Result<()> {
    let (xtask, aeterna) = (built.program(XTASK)?, built.program(AETERNA)?);
    let section = children::section("chaos");
    for mut command in chaos::short_runs(&xtask, &aeterna, &built.program(chaos::PROGRAM)?) {
        tally.run(&mut command)?;
    }
    section.done();
    Ok(())
}

fn run_selected(root: &Path, options: &Options, tally: &mut Tally) -> Result<()> {
    let build = || match options.arguments.as_slice() {
        [] => build::everything(root)?.program(AETERNA),
        _ => build::aeterna(root),
    };
    let (services, binary) = prepare(build, Services::start)?;
    let cargo_test = || {
        let mut command = Command::new("cargo");
        command.current_dir(root).arg("test").args(&options.arguments).env(BINARY, &binary);
        if options.arguments.is_empty() {
            command.args(AS_TESTED).args(["--all-targets", "--no-fail-fast"]);
        }
        services.set_variables(&mut command);
        command
    };
    let section = children::section("tests");
    match options.repeat {
        Some(times) => tally.run_concurrently((0..times).map(|_| cargo_test()).collect())?,
        None => tally.run(&mut cargo_test())?,
    }
    section.done();
    Ok(())
}
