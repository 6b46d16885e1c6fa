//! `cargo xtask bench --quick`: the main comparisons with Zoekt and ripgrep in one table, within ten minutes.

mod folder;
mod indexing;
pub(crate) mod kept;
mod lines;
mod pages;
mod table;

use std::path::Path;

use aeterna_xtask::{build, children, paths, processes};
use anyhow::{Result, bail};
use clap::ValueEnum;

use self::table::{Figure, Table};
use crate::corpus::Corpus;
use crate::engines::aeterna::Aeterna;
use crate::engines::ripgrep::Ripgrep;
use crate::engines::zoekt::Zoekt;
use crate::indexing::warm_page_cache;
use crate::machine::{self, Origin};
use crate::{Bench, Measure};

#[derive(clap::Args)]
#[command(next_help_heading = "Quick run")]
#[group(id = "quick-run")]
pub(crate) struct Options {
    /// Measure only the main comparisons with Zoekt and ripgrep, in about ten minutes
    #[arg(long, conflicts_with_all = ["only", "times", "peers_only", "without_zoekt", "without_csearch"])]
    pub(crate) quick: bool,
    /// Measure only these rows, and leave docs/benchmarks.md as it is
    #[arg(long, value_enum, value_delimiter = ',', requires = "quick")]
    rows: Vec<Rows>,
    /// Only create the corpus, the repositories and Zoekt's index, which later runs reuse
    #[arg(long, requires = "quick", conflicts_with_all = ["rows", "reuse", "print_only"])]
    prepare: bool,
    /// Print the table, and leave docs/benchmarks.md as it is
    #[arg(long, requires = "quick")]
    print_only: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Rows {
    /// Processor time of indexing, and size of the index
    Index,
    /// First pages of the literals and regexes
    Pages,
    /// First pages of regexes as people type them
    Typed,
    /// Many clients at once
    Clients,
    /// Every match over HTTP
    Matches,
    /// Every match into a pipe
    Pipes,
    /// Counts of a common word
    Counts,
    /// Whether the answers equal ripgrep's
    Answers,
    /// Indexing of many small repositories
    Small,
    /// A push to a repository with many tags
    Tags,
    /// `aeterna grep` in a working tree
    Folder,
}

const BESIDE_ZOEKT: [Rows; 4] = [Rows::Pages, Rows::Typed, Rows::Clients, Rows::Matches];
const BESIDE_RIPGREP: [Rows; 3] = [Rows::Pipes, Rows::Counts, Rows::Answers];

impl Options {
    fn wants(&self, rows: &[Rows]) -> bool {
        self.rows.is_empty() || rows.iter().any(|row| self.rows.contains(row))
    }
}

pub(crate) fn run(options: &Measure) -> Result<()> {
    let quick = &options.quick;
    let is_whole = quick.rows.is_empty() && !options.reuse;
    let is_written = is_whole && !quick.print_only && !quick.prepare;

    let whole = children::section("bench: quick run");
    let corpus = Corpus::prepare(&options.source)?;
    let ripgrep = Ripgrep::new(&corpus.tree)?;
    let folder = paths::cache()?.join("bench").join(&corpus.name).join("quick");
    std::fs::create_dir_all(&folder)?;
    let bench = Bench { options, corpus, folder, aeterna: None, zoekt: true };
    if quick.prepare {
        kept::zoekt_index(&bench.corpus, &bench.folder)?;
        kept::split(&bench)?;
        whole.done();
        return Ok(());
    }

    let binary = build::release(options.aeterna.as_deref())?;
    let origin = Origin::of(options.aeterna.as_deref());
    let mut table =
        Table::new(machine::describe(&ripgrep, Some((&binary, origin)))?, bench.facts());
    let measures_index = quick.wants(&[Rows::Index]) && !options.reuse;
    if measures_index {
        indexing::corpus(&bench, &binary, &mut table)?;
    }
    let mut differing = 0;
    if quick.wants(&BESIDE_ZOEKT) || quick.wants(&BESIDE_RIPGREP) {
        if !options.reuse && !kept::has_aeterna_index(&bench, &binary)? {
            kept::make_aeterna_index(&bench, &binary)?;
        }
        differing = search(&bench, &binary, ripgrep, &mut table)?;
    }
    if quick.wants(&[Rows::Small]) {
        indexing::small_repositories(&bench, &binary, &mut table)?;
    }
    if quick.wants(&[Rows::Tags]) {
        indexing::many_tags(&bench, &binary, &mut table)?;
    }
    if quick.wants(&[Rows::Folder]) {
        folder::measure(&bench, &binary, &mut table)?;
    }
    println!("\n{table}");
    if is_written {
        table.write()?;
    }
    whole.done();
    if differing > 0 {
        bail!("the answers for {differing} patterns differ from ripgrep's; they are listed above");
    }
    Ok(())
}

/// Measures the rows that search the corpus, and returns the number of answers that differ from ripgrep's.
fn search(
    bench: &Bench<'_>,
    binary: &Path,
    mut ripgrep: Ripgrep,
    table: &mut Table,
) -> Result<usize> {
    let (quick, sets) = (&bench.options.quick, bench.sets()?);
    let data = bench.aeterna_data();
    warm_page_cache(&[&bench.corpus.tree, &data])?;
    let server = Aeterna::serve(binary, &data, None)?;
    if server.repositories()?.is_empty() {
        bail!("{} has no index to reuse: run without --reuse", data.display());
    }
    server.wait_until_idle(indexing::DEADLINE)?;

    let mut zoekt_memory = None;
    if quick.wants(&BESIDE_ZOEKT) {
        let (folder, _) = kept::zoekt_index(&bench.corpus, &bench.folder)?;
        warm_page_cache(&[&folder])?;
        let zoekt = Zoekt::serve(&folder)?;
        let servers = pages::Servers::new(&server, &zoekt, bench.options.repetitions);
        // The clients need to know which patterns Zoekt does not finish.
        if quick.wants(&[Rows::Pages, Rows::Clients]) {
            let finished = servers.first_pages(&sets, table)?;
            if quick.wants(&[Rows::Clients]) {
                servers.many_clients(&finished, table)?;
            }
        }
        if quick.wants(&[Rows::Typed]) {
            servers.typed_regexes(&sets.typed, table)?;
        }
        if quick.wants(&[Rows::Matches]) {
            servers.every_match(&sets.literals, table)?;
        }
        zoekt_memory = Some(processes::process_state(zoekt.pid())?.anonymous);
    }

    let commands = lines::Commands { binary, server: &server, folder: &bench.folder };
    if quick.wants(&[Rows::Pipes]) {
        commands.pipes(&ripgrep, table)?;
    }
    if quick.wants(&[Rows::Counts]) {
        lines::counts(&server, &mut ripgrep, table)?;
    }
    let differing = match quick.wants(&[Rows::Answers]) {
        true => commands.answers(&ripgrep, &sets, table)?,
        false => 0,
    };
    let (what, memory) =
        ("own memory after all searches", Figure::Bytes(server.state()?.anonymous));
    match zoekt_memory {
        Some(zoekt) => table.compare(what, memory, "Zoekt", Figure::Bytes(zoekt)),
        None => table.state(what, memory),
    }
    table.explain("**Own memory** excludes pages of mapped files, which the system can reclaim.");
    server.stop()?;
    Ok(differing)
}
