//! `cargo xtask bench traces`: measures how sending traces slows down first pages.

use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use aeterna_xtask::http::Client;
use aeterna_xtask::{build, children, paths};
use anyhow::{Context, Result, bail};

use super::collector::Collector;
use super::corpus::{Corpus, Source};
use super::engines::Want;
use super::engines::aeterna::{self, Aeterna, Stage};
use super::indexing;
use super::machine::{self, Origin};
use super::measure::{Distribution, to_f64};
use super::patterns::{Pattern, Sampler};
use super::report::{COMPONENTS, print_verdict, write_tables};

const BEGIN: &str = "<!-- written by `cargo xtask bench traces`: begin -->";
const END: &str = "<!-- written by `cargo xtask bench traces`: end -->";
const DEADLINE: Duration = Duration::from_secs(3600);
/// Maximum slowdown of a first page, in percent, when every request is traced.
const MAX_PERCENT: f64 = 5.0;
const ENDPOINT: &str = "OTEL_EXPORTER_OTLP_ENDPOINT";
/// Milliseconds between two batches of spans. It is short, so that a server exports spans while it is being measured.
const SEND_EVERY: &str = "200";
/// Label of each server, and whether it sends traces. The second server is a control, which shows the noise.
const SERVERS: [(&str, bool); 3] = [("off", false), ("off, again", false), ("every request", true)];

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    source: Source,
    /// The `aeterna` binary to measure; default: a release build of this tree
    #[arg(long, value_name = "FILE")]
    aeterna: Option<PathBuf>,
    /// Number of literals to sample from the corpus
    #[arg(long, default_value_t = 300)]
    literals: usize,
    /// Random seed; the same seed gives the same patterns
    #[arg(long, default_value_t = 61)]
    seed: u64,
    /// Number of requests per server and literal; the median time counts
    #[arg(long, default_value_t = 21, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
}

struct Measured {
    server: Aeterna,
    client: Client,
    /// Times by round and literal.
    times: Vec<Vec<Duration>>,
    /// Processor time in seconds.
    cpu: f64,
}

pub(super) fn run(options: &Options) -> Result<()> {
    let section = children::section("bench: traces");
    let corpus = Corpus::prepare(&options.source)?;
    let binary = build::release(options.aeterna.as_deref())?;
    let mut sampler = Sampler::new(&corpus.tree, &corpus.files, options.seed);
    let literals = sampler.literals(options.literals)?;
    let folder = paths::cache()?.join("bench").join(&corpus.name).join("traces");
    let collector = Collector::start()?;
    let mut all = start(&binary, &corpus, &folder, &collector)?;
    for round in 0..=options.rounds {
        for place in 0..all.len() {
            // The order of the servers rotates. The first round only warms up caches.
            let turn = (place + round as usize) % all.len();
            ask(&mut all[turn], &literals, round > 0)?;
        }
    }
    if collector.received() == 0 {
        bail!("no traces were sent: there is nothing to compare");
    }
    let version = machine::version_of(&binary, Origin::of(options.aeterna.as_deref()))?;
    let table = table(&format!("{version}; {}", corpus.name), &all, options)?;
    print!("{table}");
    all.into_iter().try_for_each(|one| one.server.stop())?;
    fs::remove_dir_all(&folder)?;
    write_tables(COMPONENTS, &table, (BEGIN, END))?;
    section.done();
    Ok(())
}

/// Starts [`SERVERS`] with the same index.
fn start(
    binary: &Path,
    corpus: &Corpus,
    folder: &Path,
    collector: &Collector,
) -> Result<Vec<Measured>> {
    indexing::empty(folder)?;
    let data: Vec<PathBuf> = (0..SERVERS.len()).map(|n| folder.join(n.to_string())).collect();
    let server = Aeterna::serve(binary, &data[0], Some(&corpus.git_dir))?;
    server.wait_until(Stage::Symbols, 1, DEADLINE)?;
    server.wait_until_idle(DEADLINE)?;
    server.stop()?;
    for copy in &data[1..] {
        children::run(Command::new("cp").arg("--recursive").arg(&data[0]).arg(copy))?;
    }
    let started = SERVERS.iter().zip(&data).map(|((_, sends), data)| {
        let server = Aeterna::serve_with(binary, data, |command, _| {
            command.env_remove(ENDPOINT).env("OTEL_BSP_SCHEDULE_DELAY", SEND_EVERY);
            if *sends {
                command.env(ENDPOINT, collector.url());
            }
        })?;
        let client = Client::new(server.address());
        Ok(Measured { server, client, times: Vec::new(), cpu: 0.0 })
    });
    started.collect()
}

/// Requests the first page of each literal. The times are only recorded if `counts` is true.
fn ask(one: &mut Measured, literals: &[Pattern], counts: bool) -> Result<()> {
    let before = one.server.state()?.cpu;
    let mut times = Vec::with_capacity(literals.len());
    for literal in literals {
        let answer = aeterna::search(&one.client, literal, Want::FirstPage, None)
            .with_context(|| format!("searching for {}", literal.text))?;
        if answer.status != 200 {
            bail!("status {} for {}", answer.status, literal.text);
        }
        times.push(answer.elapsed);
    }
    if counts {
        one.cpu += one.server.state()?.cpu - before;
        one.times.push(times);
    }
    Ok(())
}

fn medians(rounds: &[Vec<Duration>]) -> Vec<Duration> {
    let literals = rounds.first().map_or(0, Vec::len);
    let median = |literal: usize| {
        let mut times: Vec<Duration> = rounds.iter().map(|times| times[literal]).collect();
        times.sort_unstable();
        times[times.len() / 2]
    };
    (0..literals).map(median).collect()
}

fn table(measured: &str, all: &[Measured], options: &Options) -> Result<String> {
    let machine = machine::with_versions(Vec::new())?;
    let Options { literals, rounds, seed, .. } = options;
    let mut text = format!(
        "{}, {} cores, {}. {measured}, {literals} literals, seed {seed}, {rounds} rounds.\n\n",
        machine.processor, machine.cores, machine.date
    );
    writeln!(text, "| traces | p50 | p95 | mean | mean, against off | processor time |")?;
    writeln!(text, "|---|---|---|---|---|---|")?;
    let times = all.iter().map(|one| Distribution::of(&medians(&one.times)));
    let times: Vec<Distribution> = times.collect();
    let percent = |one: &Distribution| (one.mean / times[0].mean - 1.0) * 100.0;
    for ((one, times), (name, _)) in all.iter().zip(&times).zip(SERVERS) {
        let searches: usize = one.times.iter().map(Vec::len).sum();
        let cpu = one.cpu * 1e3 / to_f64(searches as u64);
        let (Distribution { p50, p95, mean, .. }, more) = (times, percent(times));
        writeln!(
            text,
            "| {name} | {p50:.2} ms | {p95:.2} ms | {mean:.2} ms | {more:+.1} % | {cpu:.2} ms |"
        )?;
    }
    if let Some(more) = times.last().map(percent) {
        let wanted = format!("at most {MAX_PERCENT} % more with a trace of every request");
        print_verdict(&wanted, &format!("{more:+.1} %"), more <= MAX_PERCENT);
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_of_each_literal_counts() {
        let rounds =
            [[5, 1], [900, 2], [4, 3]].map(|round| round.map(Duration::from_millis).to_vec());
        assert_eq!(medians(&rounds), [5, 2].map(Duration::from_millis));
        assert!(medians(&[]).is_empty());
    }
}
