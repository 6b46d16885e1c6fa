//! `cargo xtask`: the tasks of contributors and CI, in one program that only needs cargo.
//!
//! `test` and `check` do not change the source tree, and `fix` does. `bench` measures and writes `docs/benchmarks.md`.

mod azure;
mod bench;
mod browser;
mod build;
mod chaos;
mod check;
mod children;
mod drill;
mod gitea;
mod image;
mod kubernetes;
mod npm;
mod npm_server;
mod openid;
mod package;
mod paths;
mod pgbouncer;
mod postgres;
mod prometheus;
mod s3;
mod secrets;
mod servers;
mod simulate;
mod soak;
mod stages;
mod test;
mod tools;
mod upgrade;

use std::process::ExitCode;

use clap::{Parser, Subcommand};

/// Tasks for contributors and CI. Every command runs from any folder of the repository.
#[derive(Parser)]
#[command(name = "cargo xtask", bin_name = "cargo xtask", max_term_width = 100)]
struct Arguments {
    #[command(subcommand)]
    command: Task,
}

#[derive(Subcommand)]
enum Task {
    /// Run the tests, with the servers that they need
    Test(test::Options),
    /// Run the slow checks: fuzzing, packages, long simulation and chaos, upgrade, drill, rustdoc
    Soak(soak::Options),
    /// Simulate a cluster and its faults in one thread, once for each seed
    Simulate(simulate::Options),
    /// Check format, lints, documentation, licences, links, scripts, fuzzing
    Check(check::Options),
    /// Format the code
    Fix,
    /// Measure this engine and its peers side by side, and write docs/benchmarks.md
    Bench(Box<bench::Options>),
    /// Inject faults into a cluster of real nodes, and check what its clients saw
    Chaos(chaos::Options),
    /// Replace the nodes of a cluster of the last release, one after another, while it is used
    Upgrade(upgrade::Options),
    /// Lose the database, the bucket or both of a cluster, and restore them from backups
    Drill(drill::Options),
    /// Make a container image of the server, without a container engine
    Image(image::Options),
    /// Make packages of the program: an archive, a Debian, an RPM and a Python package
    Package(package::Options),
    /// Install the Helm chart on a Kubernetes, and replace its pods under load
    Kubernetes(kubernetes::Options),
    /// Run a program for the benchmark, and write its use of resources to a file
    #[command(hide = true)]
    Measured(bench::Measured),
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let outcome = children::forward_signals().and_then(|()| match arguments.command {
        Task::Test(options) => test::run(&options),
        Task::Soak(options) => soak::run(&options),
        Task::Simulate(options) => simulate::run(&options),
        Task::Check(options) => check::run(&options),
        Task::Fix => check::fix(),
        Task::Bench(options) => bench::run(&options),
        Task::Chaos(options) => chaos::run(&options),
        Task::Upgrade(options) => upgrade::run(&options),
        Task::Drill(options) => drill::run(&options),
        Task::Image(options) => image::run(&options),
        Task::Package(options) => package::run(&options),
        Task::Kubernetes(options) => kubernetes::run(&options),
        Task::Measured(measured) => measured.run(),
    });
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            match children::interrupted() {
                // Shells use this exit code for a program that a signal ended.
                Some(signal) => ExitCode::from(128 + signal),
                None => ExitCode::FAILURE,
            }
        }
    }
}
