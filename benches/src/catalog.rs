//! `cargo xtask bench catalog`: measures catalog operations with a million repositories.

use std::fmt::Write;
use std::path::Path;
use std::process::Command;

use aeterna_xtask::postgres::Postgres;
use aeterna_xtask::{children, paths};
use anyhow::{Context, Result, bail};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::machine;
use super::report::{grouped, print_verdict};

/// Maximum time in milliseconds for the 95th percentile of an operation.
const P95: f64 = 20.0;

/// One line of output from `repo/examples/catalog.rs`.
#[derive(Deserialize)]
#[serde(untagged, rename_all_fields = "camelCase")]
enum Figures {
    Operation {
        what: String,
        p50_ms: f64,
        p95_ms: f64,
    },
    /// Duration of a server's start, and its peak memory.
    Start {
        start_seconds: f64,
        megabytes: u64,
    },
}

/// Output of `repo/examples/jobs.rs`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Jobs {
    jobs: u64,
    tenants: u64,
    /// Time until all jobs had started.
    seconds: f64,
    /// Number of jobs of the smallest tenant.
    small: u64,
    /// Time until the smallest tenant's last job had started.
    small_seconds: f64,
    /// Number of jobs of all tenants that had started by `small_seconds`.
    within: u64,
    workers: u64,
    /// Peak number of concurrent jobs.
    most: u64,
}

pub(super) fn run() -> Result<()> {
    let section = children::section("bench: catalog");
    let root = paths::workspace()?;
    let figures = example(&root, "catalog")?;
    let mut tables = table(&figures)?;
    let [jobs] = &example::<Jobs>(&root, "jobs")?[..] else {
        bail!("expected one line of results")
    };
    tables += &jobs_text(jobs);
    print!("{tables}");
    print_verdicts(&figures, jobs);
    section.done();
    Ok(())
}

/// Runs an example of `aeterna-repo` on an empty database, and parses its output: one JSON document per line.
fn example<T: DeserializeOwned>(root: &Path, name: &str) -> Result<Vec<T>> {
    let postgres = Postgres::start()?;
    // The database takes most of the time, so a release build would not be faster.
    let words = ["run", "--package", "aeterna-repo", "--example", name];
    let mut command = Command::new("cargo");
    command.current_dir(root).args(words).env("DATABASE_URL", postgres.url());
    let measured = children::output(&mut command)?;
    let figures = measured.lines().map(|line| {
        serde_json::from_str(line).with_context(|| format!("cannot parse the results: {line}"))
    });
    figures.collect()
}

fn jobs_text(found: &Jobs) -> String {
    let Jobs { jobs, seconds, small, small_seconds, within, workers, most, .. } = found;
    format!(
        "\nOf {} jobs that are due at once, all have started after {seconds:.0} s, at most {most} at once with {workers} workers. \
         The {small} of the smallest tenant\nare among the first {within}, after {small_seconds:.1} s.\n",
        grouped(*jobs)
    )
}

fn print_verdicts(all: &[Figures], jobs: &Jobs) {
    for figures in all {
        if let Figures::Operation { what, p95_ms, .. } = figures {
            let wanted = format!("{what}: at most {P95} ms at p95");
            print_verdict(&wanted, &format!("{p95_ms:.1} ms"), *p95_ms <= P95);
        }
    }
    let Jobs { tenants, small, within, workers, most, .. } = jobs;
    // Fair scheduling starts one job of each tenant in turn. The margin covers the delay in recording the last start.
    let fair = small * tenants * 3 / 2;
    let wanted = format!("the jobs of the smallest tenant are among the first {fair}");
    print_verdict(&wanted, &within.to_string(), *within <= fair);
    print_verdict(&format!("at most {workers} jobs at once"), &most.to_string(), most <= workers);
}

fn table(all: &[Figures]) -> Result<String> {
    let machine = machine::with_versions(Vec::new())?;
    let mut text = format!("{}, {}.\n\n", machine.processor, machine.date);
    writeln!(text, "| operation | p50 | p95 |\n|---|---|---|")?;
    for figures in all {
        match figures {
            Figures::Operation { what, p50_ms, p95_ms } => {
                writeln!(text, "| {what} | {p50_ms:.1} ms | {p95_ms:.1} ms |")?;
            }
            Figures::Start { start_seconds, megabytes } => writeln!(
                text,
                "\nA server with all of them archived starts in {start_seconds:.0} s (debug build), and takes {megabytes} MB of memory."
            )?,
        }
    }
    Ok(text)
}
