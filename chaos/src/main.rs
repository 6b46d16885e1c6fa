//! Runs a cluster of real `aeterna` processes and causes faults, while clients work and record all answers. Then it
//! checks the history.
//!
//! `cargo xtask chaos` starts this program, with a separate database, object store and network.

mod check;
mod clients;
mod disks;
mod faults;
mod final_requests;
mod history;
mod http;
mod long_answers;
mod network;
mod node;
mod observer;
mod patient;
mod pending;
mod plot;
mod preload;
mod remotes;
mod report;
mod run;
mod servers;
mod statistics;
mod testbed;
mod users;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Result;
use clap::{Parser, Subcommand};

use faults::Kind;

/// Injects faults into a cluster of real nodes, and checks the answers that its clients got.
#[derive(Parser)]
#[command(name = "aeterna-chaos", max_term_width = 100)]
struct Arguments {
    #[command(subcommand)]
    task: Task,
}

#[derive(Subcommand)]
enum Task {
    /// Run a cluster and inject faults
    Run(Box<Options>),
    /// Check a recorded history again
    Check {
        /// History file of a run
        history: PathBuf,
        /// Number of nodes that held each shard in that run
        #[arg(long, default_value_t = 1)]
        replicas: u32,
    },
}

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Seed of all random choices
    #[arg(long)]
    seed: u64,
    /// Minutes during which faults are injected, excluding start, shutdown and checks
    #[arg(long)]
    minutes: f64,
    /// Number of nodes
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(3..=20))]
    nodes: u8,
    /// Number of nodes that hold each shard
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=3))]
    replicas: u32,
    /// Inject only these kinds of faults
    #[arg(long, value_delimiter = ',')]
    only: Vec<Kind>,
    /// Inject these faults in this order, before the minutes begin
    #[arg(long, value_delimiter = ',')]
    first: Vec<Kind>,
    /// Seconds without a heartbeat after which a node is dead
    #[arg(long, default_value_t = 3)]
    heartbeat_seconds: u64,
    /// Path of the `aeterna` binary
    #[arg(long)]
    program: PathBuf,
    /// Folder of the run: logs, history, disks
    #[arg(long)]
    folder: PathBuf,
    /// Path of a summary; its plot is written beside it. The whole report is `report.md` in the folder
    #[arg(long)]
    report: Option<PathBuf>,
    /// Address of the database
    #[arg(long)]
    database: SocketAddr,
    /// File with the process id of the database
    #[arg(long)]
    database_pid: PathBuf,
    /// Address of the object store
    #[arg(long)]
    store: SocketAddr,
    /// File with the process id of the object store
    #[arg(long)]
    store_pid: PathBuf,
}

fn main() -> ExitCode {
    let outcome = match Arguments::parse().task {
        Task::Run(options) => run::run(&options),
        Task::Check { history, replicas } => check_again(&history, replicas),
    };
    match outcome {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn check_again(path: &std::path::Path, replicas: u32) -> Result<bool> {
    let verdict = check::judge(&history::read(path)?, run::rules(replicas));
    report::print_verdict(&verdict);
    Ok(verdict.violations.is_empty())
}
