//! `cargo xtask bench navigation`: compares definitions and references with those that compilers report.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use aeterna_xtask::{build, children, paths};
use anyhow::{Context, Result, bail};

const EXAMPLE: &str = "navigation";
const GO_ORACLE: &str = "benches/navigation/oracle.go";
/// The columns that `engine/syntax/examples/navigation` prints.
const HEADER: &str = "| folder | uses | first, by name | first | precision, by name | precision | recall \
                      | sure: precision | sure: recall | locals: first |\n|---|---|---|---|---|---|---|---|---|---|";

#[derive(clap::Args)]
pub(super) struct Options {
    /// Folders with an `index.scip`, or with a `go.mod`, which go/types then checks
    #[arg(required = true, value_name = "DIR")]
    folders: Vec<PathBuf>,
    /// Number of uses that are sampled in each folder
    #[arg(long, default_value_t = 1000)]
    clicks: usize,
    /// Print the sampled clicks beside the oracle's answers, or only the mistakes
    #[arg(long, default_value = "none", value_parser = ["none", "clicks", "mistakes"])]
    show: String,
}

pub(super) fn run(options: &Options) -> Result<()> {
    let section = children::section("bench: navigation");
    let root = paths::workspace()?;
    // No figure depends on speed, so the unoptimised build of the tests is reused.
    let program = build::example(&root, EXAMPLE)?;
    let mut rows = Vec::new();
    for folder in &options.folders {
        let folder = fs::canonicalize(folder)
            .with_context(|| format!("cannot read {}", folder.display()))?;
        let mut example = Command::new(&program);
        example.arg(&folder).arg(oracle(&root, &folder)?);
        let output = children::output(example.arg(options.clicks.to_string()).arg(&options.show))?;
        let (shown, row) = output.trim_end().rsplit_once('\n').unwrap_or(("", output.trim_end()));
        shown.lines().for_each(|line| println!("{line}"));
        rows.push(row.to_owned());
    }
    println!("{HEADER}\n{}", rows.join("\n"));
    section.done();
    Ok(())
}

/// Returns the file with a compiler's answers for a folder.
fn oracle(root: &Path, folder: &Path) -> Result<PathBuf> {
    let index = folder.join("index.scip");
    if index.is_file() {
        return Ok(index);
    }
    if !folder.join("go.mod").is_file() {
        bail!("{} has neither index.scip nor go.mod; run a SCIP indexer in it", folder.display());
    }
    let go = paths::program("go")
        .context("`go` is needed to check Go code; install it from https://go.dev/dl")?;
    let lines = children::output_bytes(
        Command::new(go).current_dir(folder).arg("run").arg(root.join(GO_ORACLE)),
    )?;
    let cache = paths::cache()?;
    fs::create_dir_all(&cache)?;
    let file = cache.join("navigation-oracle.tsv");
    fs::write(&file, lines).with_context(|| format!("cannot write {}", file.display()))?;
    Ok(file)
}
