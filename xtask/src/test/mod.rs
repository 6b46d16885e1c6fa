//! `cargo xtask test`: installs and starts everything that the tests need, and runs them.
//!
//! Tests of servers often wait. Work that only computes, such as the simulation, runs beside them at the lowest
//! priority, so it uses the idle processors and does not delay them.

mod selection;
mod services;
mod tally;

use std::path::Path;
use std::process::Command;
use std::time::Instant;

use anyhow::{Result, anyhow};

use self::selection::Selection;
use self::services::Services;
use self::tally::Tally;
use crate::build::{self, AETERNA, Artifacts, TestProgram};
use crate::{chaos, children, paths, simulate};

/// Variable with the path of the built `aeterna`, for tests in other packages.
const BINARY: &str = "AETERNA_BIN";
const XTASK: &str = "aeterna-xtask";
/// The test program that simulates known mistakes. It is slow, and only runs when it is named.
pub(crate) const MISTAKES: &str = "mistakes";
const DOC_TESTS: &str = "examples in the documentation";

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Also run `cargo xtask check` beside the tests, without rustdoc and fuzzing
    #[arg(long, conflicts_with_all = ["arguments", "repeat"])]
    check: bool,
    /// Leave out the chaos run, even where root is available
    #[arg(long, conflicts_with_all = ["arguments", "repeat"])]
    no_chaos: bool,
    /// Run the tests this many times, several runs at once, to find those that fail by chance or under load
    #[arg(long, value_name = "TIMES")]
    repeat: Option<usize>,
    /// Arguments for `cargo test` that select some tests, such as `-p aeterna-index --lib` or `--test repo catalog`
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
    let no_chaos = if options.no_chaos {
        Some("--no-chaos was given".to_owned())
    } else {
        chaos::check_privileges().err().map(|error| format!("{error:#}"))
    };
    let built = build_and_install(root, no_chaos.is_none())?;
    if options.check {
        tally.note(built.deny_warnings())?;
    }
    let (xtask, aeterna) = (built.program(XTASK)?, built.program(AETERNA)?);
    let commands = background_commands(root, &built, options)?;
    std::thread::scope(|scope| {
        let background = scope.spawn(|| tally::capture_each(commands));
        let services = Services::start()?;
        for test in built.tests.iter().filter(|test| test.name != MISTAKES) {
            let mut command = test_command(test);
            services.set_variables(&mut command);
            tally.run(&title(root, test), command.env(BINARY, &aeterna))?;
        }
        drop(services);
        if no_chaos.is_none() {
            let chaos = built.program(chaos::PROGRAM)?;
            tally.run("chaos", &mut chaos::short_run(&xtask, &aeterna, &chaos))?;
        }
        for run in background.join().map_err(|_| anyhow!("the background tests panicked"))? {
            tally.report(&run?)?;
        }
        anyhow::Ok(())
    })?;
    if let Some(reason) = no_chaos {
        println!("\n== the chaos run was left out: {reason}");
    }
    Ok(())
}

/// Builds on another thread while this one installs the programs that the tests need.
fn build_and_install(root: &Path, with_chaos: bool) -> Result<Artifacts> {
    let section = children::section("building, and installing programs");
    let built = std::thread::scope(|scope| {
        let building = scope.spawn(|| build::everything(root));
        Services::install()
            .and_then(|()| if with_chaos { chaos::prepare() } else { Ok(()) })
            .inspect_err(|error| eprintln!("error: {error:#}\nwaiting for the build to end"))?;
        building.join().map_err(|_| anyhow!("the build panicked"))?
    })?;
    section.done();
    Ok(built)
}

/// Returns the commands that can run at the lowest priority, because they have no deadlines, each with its title.
fn background_commands(
    root: &Path,
    built: &Artifacts,
    options: &Options,
) -> Result<Vec<(&'static str, Command)>> {
    let mut commands = Vec::new();
    if options.check {
        let mut checks = Command::new(built.program(XTASK)?);
        // The build has run clippy. The other two belong to `cargo xtask soak`.
        checks.args(["check", "--skip", "clippy", "--skip", "documentation", "--skip", "fuzz"]);
        commands.push(("checks", at_lowest_priority(root, &checks)));
    }
    commands.push((DOC_TESTS, at_lowest_priority(root, &doc_tests(root))));
    let mut simulation = Command::new(built.program(simulate::PROGRAM)?);
    simulation.args(simulate::ARGUMENTS_IN_TESTS);
    commands.push(("simulation", at_lowest_priority(root, &simulation)));
    Ok(commands)
}

/// Returns `command` below `nice`, with its arguments and the variables that it sets.
fn at_lowest_priority(folder: &Path, command: &Command) -> Command {
    let mut nice = Command::new("nice");
    nice.current_dir(folder).args(["-n", "19"]).arg(command.get_program()).args(command.get_args());
    nice.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
    nice
}

fn doc_tests(root: &Path) -> Command {
    let mut command = build::as_tested(root, "test");
    command.args(["--doc", "--no-fail-fast"]);
    command
}

/// Returns a command that runs a test program without cargo, which would wait for the lock of the target folder.
fn test_command(test: &TestProgram) -> Command {
    let mut command = Command::new(&test.path);
    command.current_dir(&test.package).env("CARGO_MANIFEST_DIR", &test.package);
    command
}

fn title(root: &Path, test: &TestProgram) -> String {
    let package = test.package.strip_prefix(root).unwrap_or(&test.package);
    format!("{}: {}", package.display(), test.name)
}

fn run_selected(root: &Path, options: &Options, tally: &mut Tally) -> Result<()> {
    let Some(selection) = Selection::parse(&options.arguments) else {
        return run_by_cargo(root, options, tally);
    };
    let plan = selection.plan(root)?;
    let section = children::section("building");
    let mut tests = Vec::new();
    if !plan.targets.is_empty() {
        tests = build::tests(root, &plan.cargo_arguments())?.tests;
        tests.retain(|test| plan.includes(test));
    }
    let aeterna = plan.needs_aeterna.then(|| build::aeterna(root)).transpose()?;
    section.done();
    run_commands(options, aeterna.as_deref(), tally, || {
        let mut commands = Vec::new();
        for test in &tests {
            let mut command = test_command(test);
            command.args(selection.test_arguments());
            commands.push((title(root, test), command));
        }
        if let Some(filters) = &plan.doc_filters {
            let mut command = doc_tests(root);
            command.arg("--").args(filters).args(selection.test_arguments());
            commands.push((DOC_TESTS.to_owned(), command));
        }
        commands
    })
}

/// Passes arguments that [`Selection`] does not know, such as `--release`, to `cargo test`.
fn run_by_cargo(root: &Path, options: &Options, tally: &mut Tally) -> Result<()> {
    println!(
        "`cargo test` gets these arguments unchanged, and may compile the crates a second time"
    );
    let aeterna = build::aeterna(root)?;
    run_commands(options, Some(&aeterna), tally, || {
        let mut command = build::cargo(root);
        command.arg("test").args(&options.arguments);
        vec![("cargo test".to_owned(), command)]
    })
}

/// Runs titled commands once, or as often as `--repeat` says.
fn run_commands(
    options: &Options,
    aeterna: Option<&Path>,
    tally: &mut Tally,
    commands: impl Fn() -> Vec<(String, Command)>,
) -> Result<()> {
    let services = Services::start()?;
    let mut all: Vec<_> = (0..options.repeat.unwrap_or(1)).flat_map(|_| commands()).collect();
    for (_, command) in &mut all {
        command.envs(aeterna.map(|path| (BINARY, path)));
        services.set_variables(command);
    }
    if options.repeat.is_some() {
        return tally.run_concurrently(all.into_iter().map(|(_, command)| command).collect());
    }
    all.iter_mut().try_for_each(|(title, command)| tally.run(title, command))
}
