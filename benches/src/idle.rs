//! `cargo xtask bench idle`: the processor time and the SQL statements of a server whose repositories do not change.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use aeterna_xtask::postgres::Postgres;
use aeterna_xtask::{build, children, paths};
use anyhow::{Result, bail};

use super::engines::aeterna::{Aeterna, Stage};
use super::imports::{self, FastImport};
use super::indexing;
use super::measure::to_f64;

const DEADLINE: Duration = Duration::from_secs(3600);
/// Polls begin within this time after a repository was indexed.
const FIRST_POLLS: Duration = Duration::from_secs(70);

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The `aeterna` binary to measure; default: a release build of this tree
    #[arg(long, value_name = "FILE")]
    aeterna: Option<PathBuf>,
    /// Number of local repositories, each with one file
    #[arg(long, default_value_t = 1_500)]
    repositories: usize,
    /// Duration of the measurement; a multiple of the polling interval gives steady figures
    #[arg(long, default_value_t = 120, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: u64,
}

pub(super) fn run(options: &Options) -> Result<()> {
    let section = children::section("bench: idle server");
    let binary = build::release(options.aeterna.as_deref())?;
    let folder = paths::cache()?.join("bench/idle");
    indexing::empty(&folder)?;
    let sources = make_repositories(&folder.join("sources"), options.repositories)?;
    let postgres = Postgres::start()?;
    let server = Aeterna::serve_with(&binary, &folder.join("data"), |command, _| {
        command.env("DATABASE_URL", format!("{}?options[log_statement]=all", postgres.url()));
    })?;
    for (number, source) in sources.iter().enumerate() {
        server.add(source, &format!("idle/{number}"))?;
    }
    server.wait_until(Stage::Symbols, sources.len(), DEADLINE)?;
    pause(FIRST_POLLS)?;

    let log = postgres.data().with_file_name("log");
    let (statements, cpu) = (count_statements(&log)?, server.state()?.cpu);
    pause(Duration::from_secs(options.seconds))?;
    let (cpu, statements) = (server.state()?.cpu - cpu, count_statements(&log)? - statements);
    let minutes = to_f64(options.seconds) / 60.0;
    println!(
        "{} idle repositories: {:.2} processor seconds and {:.0} SQL statements a minute",
        sources.len(),
        cpu / minutes,
        to_f64(statements) / minutes
    );
    server.stop()?;
    section.done();
    Ok(())
}

/// Makes one repository with git, and the others as copies, which is much faster.
fn make_repositories(folder: &Path, count: usize) -> Result<Vec<PathBuf>> {
    let first = folder.join("template.git");
    fs::create_dir_all(folder)?;
    imports::init_bare(&first)?;
    let mut import = FastImport::start(&first)?;
    import.commit_at("refs/heads/main", "first", "1767225600")?;
    import.file(Path::new("notes.txt"), b"nothing changes here\n")?;
    import.finish()?;
    let all: Vec<_> = (0..count).map(|number| folder.join(format!("{number}.git"))).collect();
    all.iter().try_for_each(|copy| copy_folder(&first, copy))?;
    Ok(all)
}

fn copy_folder(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        match entry.file_type()?.is_dir() {
            true => copy_folder(&from, &to)?,
            false => fs::copy(from, to).map(drop)?,
        }
    }
    Ok(())
}

fn count_statements(log: &Path) -> Result<u64> {
    let bytes = fs::read(log)?;
    let is_statement =
        |line: &&str| line.contains("LOG:  statement: ") || line.contains("LOG:  execute ");
    Ok(String::from_utf8_lossy(&bytes).lines().filter(is_statement).count() as u64)
}

fn pause(time: Duration) -> Result<()> {
    let began = Instant::now();
    while began.elapsed() < time {
        if let Some(signal) = children::interrupted() {
            bail!("stopped by signal {signal}");
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    Ok(())
}
