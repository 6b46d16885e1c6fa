//! Writes all tables of the last full run beside its results, and formats the figures of all benchmarks.

use std::fmt::Write;
use std::fs;

use aeterna_xtask::paths;
use anyhow::Result;

use super::concurrency::of_zoekt;
use super::engines::PAGE;
use super::engines::zoekt::{EVERY, WALL_TIME};
use super::forks::CHANGED_FILES;
use super::measure::to_f64;
use super::plot;
use super::results::{Indexing, Latency, Run, Scale};

/// The name of the program of `--baseline`.
pub(super) const BASELINE: &str = "baseline";
const DETAILS: &str = "run.md";
const PLOT: &str = "run.svg";
const OURS: &str = "Aeterna";

pub(super) fn write(run: &Run) -> Result<()> {
    let folder = paths::cache()?.join("bench");
    fs::write(folder.join(DETAILS), details(run)?)?;
    fs::write(folder.join(PLOT), plot::latencies(&run.latencies))?;
    println!("\nall tables are in {}", folder.join(DETAILS).display());
    Ok(())
}

/// Compares a figure with its target on the console. The manual has no targets.
pub(super) fn print_verdict(wanted: &str, measured: &str, is_met: bool) {
    let word = if is_met { "met" } else { "MISSED" };
    println!("{word}: {wanted}; measured: {measured}");
}

fn details(run: &Run) -> Result<String> {
    let mut text = String::new();
    machine(&mut text, run)?;
    if !run.indexing.is_empty() {
        indexing(&mut text, run)?;
    }
    serving(&mut text, run)?;
    if !run.latencies.is_empty() {
        latencies(&mut text, run)?;
    }
    agreement(&mut text, run)?;
    throughput(&mut text, run)?;
    if !run.relevance.is_empty() {
        relevance(&mut text, run)?;
    }
    writeln!(text, "\n## Changes and growth")?;
    writeln!(
        text,
        "\nIn the last row of many times the corpus, each folder with files is a repository."
    )?;
    growth(&mut text, run)?;
    Ok(text)
}

fn growth(text: &mut String, run: &Run) -> Result<()> {
    if !run.push.is_empty() {
        push(text, run)?;
    }
    load(text, run)?;
    if !run.scale.is_empty() {
        scale(text, &run.scale)?;
    }
    if let [one, all] = run.forks.as_slice() {
        forks(text, one, all)?;
    }
    Ok(())
}

fn machine(text: &mut String, run: &Run) -> Result<()> {
    let machine = &run.machine;
    let corpus = &run.corpus;
    writeln!(text, "## Machine, versions, corpus\n")?;
    writeln!(
        text,
        "{}, {} cores, {} of memory; {}, {}; {}. Page cache warm.\n",
        machine.processor,
        machine.cores,
        bytes(machine.memory),
        machine.system,
        machine.kernel,
        machine.date
    )?;
    writeln!(
        text,
        "Corpus: {}, {} files, {}, one commit. {} literals and {} regexes, seed {}.\n",
        corpus.name,
        corpus.files,
        bytes(corpus.bytes),
        corpus.literals,
        corpus.regexes,
        corpus.seed
    )?;
    writeln!(text, "| program | version |\n|---|---|")?;
    for (name, version) in &machine.versions {
        writeln!(text, "| {name} | {version} |")?;
    }
    writeln!(text, "\n| program | command |\n|---|---|")?;
    for (name, command) in &run.commands {
        writeln!(text, "| {name} | {} |", code(command))?;
    }
    if run.commands.iter().any(|(name, _)| name == "Zoekt") {
        let (every, seconds) = (grouped(EVERY), WALL_TIME.as_secs());
        writeln!(
            text,
            "| Zoekt, first page | `MaxDocDisplayCount` {PAGE}, `ChunkMatches`, `NumContextLines` 1, `MaxWallTime` {seconds} s |\n\
             | Zoekt, every match | `ShardMaxMatchCount` and `TotalMaxMatchCount` {every}, `MaxWallTime` {seconds} s |"
        )?;
    }
    Ok(())
}

fn indexing(text: &mut String, run: &Run) -> Result<()> {
    writeln!(text, "\n## Indexing\n")?;
    writeln!(
        text,
        "| | wall s | CPU s | peak memory | index ÷ corpus | other files | speed ÷ Zoekt's |\n|---|---|---|---|---|---|---|"
    )?;
    for row in &run.indexing {
        let beside: Vec<String> =
            row.beside.iter().map(|(name, size)| format!("{name} {}", bytes(*size))).collect();
        let ratio = peer_of(run, row).map_or("—".to_owned(), |peer| ratio(peer.wall, row.wall));
        writeln!(
            text,
            "| {} | {:.1} | {:.1} | {} | {:.2} | {} | {ratio} |",
            row.name,
            row.wall,
            row.cpu,
            bytes(row.peak_memory),
            to_f64(row.index_size) / to_f64(run.corpus.bytes.max(1)),
            if beside.is_empty() { "—".to_owned() } else { beside.join(", ") },
        )?;
    }
    Ok(())
}

/// Returns Zoekt's row for the same work.
fn peer_of<'a>(run: &'a Run, row: &Indexing) -> Option<&'a Indexing> {
    let what = if row.name.contains("with symbols") { "with ctags" } else { "without symbols" };
    let peer = |other: &&Indexing| other.name.starts_with("Zoekt") && other.name.contains(what);
    run.indexing.iter().find(peer).filter(|_| row.name.starts_with(OURS))
}

fn serving(text: &mut String, run: &Run) -> Result<()> {
    if run.serving.is_empty() {
        return Ok(());
    }
    writeln!(text, "\n## Memory of the servers\n")?;
    writeln!(
        text,
        "Own memory excludes pages of mapped files, which the system can reclaim at any time.\n"
    )?;
    writeln!(
        text,
        "| | own, after the start | own, after all searches | resident, after all searches |\n|---|---|---|---|"
    )?;
    for row in &run.serving {
        let searched = row.searched.unwrap_or(row.started);
        writeln!(
            text,
            "| {} | {} | {} | {} |",
            row.name,
            bytes(row.started.anonymous),
            bytes(searched.anonymous),
            bytes(searched.resident)
        )?;
    }
    Ok(())
}

fn latencies(text: &mut String, run: &Run) -> Result<()> {
    writeln!(text, "\n## Searching\n")?;
    writeln!(
        text,
        "Times are in milliseconds, from the fastest repetition. A first page has 50 files with their lines and one line of \
         context. False candidates are files that were read but have no match: their mean and maximum per search.\n"
    )?;
    writeln!(text, "![Latencies]({PLOT})\n")?;
    writeln!(
        text,
        "| patterns, results | engine | searches | p50 | p95 | p99 | max | mean | p50, p95 ÷ Zoekt's | false candidates |"
    )?;
    writeln!(text, "|---|---|---|---|---|---|---|---|---|---|")?;
    for (set, want) in groups(&run.latencies) {
        let group = |row: &&Latency| row.set == set && row.want == want;
        let zoekt = run.latencies.iter().filter(group).find(|row| row.engine == "Zoekt");
        for row in run.latencies.iter().filter(group) {
            let times = row.times;
            let against = zoekt.map_or("—".to_owned(), |zoekt| {
                format!(
                    "{}, {}",
                    ratio(times.p50, zoekt.times.p50),
                    ratio(times.p95, zoekt.times.p95)
                )
            });
            let in_vain =
                row.in_vain.map_or("—".to_owned(), |(mean, most)| format!("{mean:.1}, {most}"));
            writeln!(
                text,
                "| {set}, {want} | {} | {} | {:.1} | {:.1} | {:.1} | {:.1} | {:.1} | {against} | {in_vain} |",
                row.engine, times.count, times.p50, times.p95, times.p99, times.max, times.mean
            )?;
        }
    }
    against_scan(text, run)
}

fn against_scan(text: &mut String, run: &Run) -> Result<()> {
    if run.against_scan.is_empty() {
        return Ok(());
    }
    writeln!(text, "\nAeterna compared with ripgrep's count of lines, pattern by pattern:\n")?;
    writeln!(text, "| results | patterns | slower than ripgrep | worst time ÷ ripgrep's |")?;
    writeln!(text, "|---|---|---|---|")?;
    for row in &run.against_scan {
        let (want, patterns, slower) = (&row.want, row.patterns, row.slower.len());
        writeln!(text, "| {want} | {patterns} | {slower} | {:.2} |", row.worst_ratio)?;
    }
    Ok(())
}

fn groups(latencies: &[Latency]) -> Vec<(String, String)> {
    let mut groups: Vec<(String, String)> = Vec::new();
    for row in latencies {
        let group = (row.set.clone(), row.want.clone());
        if !groups.contains(&group) {
            groups.push(group);
        }
    }
    groups.sort();
    groups
}

fn agreement(text: &mut String, run: &Run) -> Result<()> {
    if run.agreement.is_empty() {
        return Ok(());
    }
    writeln!(text, "\n## Correctness\n")?;
    writeln!(
        text,
        "For every literal and regex, the number of matching lines in each file is compared with ripgrep's.\n"
    )?;
    writeln!(
        text,
        "| | patterns | with equal results | differences, in pairs of pattern and file |\n|---|---|---|---|"
    )?;
    for row in &run.agreement {
        let reasons: Vec<String> =
            row.reasons.iter().map(|(reason, (count, _))| format!("{count} × {reason}")).collect();
        writeln!(
            text,
            "| {} | {} | {} | {} |",
            row.engine,
            row.patterns,
            row.same,
            if reasons.is_empty() { "none".to_owned() } else { reasons.join("; ") }
        )?;
    }
    Ok(())
}

fn push(text: &mut String, run: &Run) -> Result<()> {
    writeln!(text, "\n### A push\n")?;
    writeln!(
        text,
        "Milliseconds from the request to update the index until all changed files are found; the median of several pushes. \
         The indexing time is the engine's own figure.\n"
    )?;
    writeln!(text, "| | changed files | searchable after | indexing time |\n|---|---|---|---|")?;
    for row in &run.push {
        let indexing = median(&row.indexing).map_or("—".to_owned(), |time| format!("{time:.0}"));
        let searchable = median(&row.searchable).unwrap_or_default();
        writeln!(text, "| {} | {} | {searchable:.0} | {indexing} |", row.engine, row.files)?;
    }
    Ok(())
}

fn throughput(text: &mut String, run: &Run) -> Result<()> {
    if run.throughput.is_empty() {
        return Ok(());
    }
    writeln!(
        text,
        "\n## Many clients at once\n\nFirst pages of the literals and regexes; each client asks for the next one as soon \
         as it is answered.\n"
    )?;
    writeln!(
        text,
        "| clients | | searches a second | p50 | p95 | p99 | max | refused | rate, p99 ÷ Zoekt's |"
    )?;
    writeln!(text, "|---|---|---|---|---|---|---|---|---|")?;
    let zoekt = of_zoekt(&run.throughput);
    for row in &run.throughput {
        let times = &row.times;
        let compared = zoekt.get(&row.clients).map_or("—".to_owned(), |zoekt| {
            let (per_second, p99) = (zoekt.per_second, zoekt.times.p99);
            format!("{}, {}", ratio(row.per_second, per_second), ratio(times.p99, p99))
        });
        writeln!(
            text,
            "| {} | {} | {:.0} | {:.1} | {:.1} | {:.1} | {:.1} | {} | {compared} |",
            row.clients,
            row.engine,
            row.per_second,
            times.p50,
            times.p95,
            times.p99,
            times.max,
            row.refused
        )?;
    }
    Ok(())
}

fn load(text: &mut String, run: &Run) -> Result<()> {
    let Some(load) = &run.load else { return Ok(()) };
    writeln!(text, "\n### {} clients during indexing\n", load.clients)?;
    writeln!(
        text,
        "First pages of one repository; each client asks ten times a second, or as fast as it is answered.\n"
    )?;
    writeln!(text, "| | searches | p50 | p95 | p99 | max |\n|---|---|---|---|---|---|")?;
    for (name, count, times) in [
        ("idle", load.searches_idle, load.idle),
        (
            "while a repository like the corpus is indexed",
            load.searches_while_indexing,
            load.while_indexing,
        ),
    ] {
        writeln!(
            text,
            "| {name} | {count} | {:.1} | {:.1} | {:.1} | {:.1} |",
            times.p50, times.p95, times.p99, times.max
        )?;
    }
    writeln!(
        text,
        "\np95 while indexing ÷ idle: {}",
        ratio(load.while_indexing.p95, load.idle.p95)
    )?;
    Ok(())
}

fn scale(text: &mut String, points: &[Scale]) -> Result<()> {
    writeln!(text, "\n### Many times the corpus\n")?;
    writeln!(
        text,
        "Each top-level folder of the corpus is a repository. Every copy of the corpus has different content, and all copies are \
         on one server. Searches begin when the server has merged its segments. Peak memory includes the pages of mapped files, which the \
         system can reclaim; own memory does not.\n"
    )?;
    writeln!(
        text,
        "| times | repositories | size | wall s | s ÷ GB | CPU s | peak memory | own memory | index ÷ size | first page p50 | p95 | max | question p50 | p95 |\n|---|---|---|---|---|---|---|---|---|---|---|---|---|---|"
    )?;
    for row in points {
        let gigabytes = to_f64(row.bytes) / 1e9;
        writeln!(
            text,
            "| {} | {} | {} | {:.0} | {:.1} | {:.0} | {} | {} | {:.2} | {:.1} | {:.1} | {:.1} | {:.1} | {:.1} |",
            row.times,
            row.repositories,
            bytes(row.bytes),
            row.wall,
            row.wall / gigabytes,
            row.cpu,
            bytes(row.peak_memory),
            bytes(row.anonymous),
            to_f64(row.index_size) / to_f64(row.bytes.max(1)),
            row.first_page.p50,
            row.first_page.p95,
            row.first_page.max,
            row.question.p50,
            row.question.p95
        )?;
    }
    Ok(())
}

fn forks(text: &mut String, one: &Scale, all: &Scale) -> Result<()> {
    writeln!(
        text,
        "\n### Forks\n\nEach fork is the corpus with {CHANGED_FILES} changed files. The first is added alone, and the others \
         at once.\n"
    )?;
    writeln!(
        text,
        "| forks | wall s | CPU s | index | ÷ one fork | first page p50 | p95 |\n|---|---|---|---|---|---|---|"
    )?;
    for row in [one, all] {
        writeln!(
            text,
            "| {} | {:.0} | {:.0} | {} | {} | {:.1} | {:.1} |",
            row.repositories,
            row.wall,
            row.cpu,
            bytes(row.index_size),
            ratio(to_f64(row.index_size), to_f64(one.index_size)),
            row.first_page.p50,
            row.first_page.p95
        )?;
    }
    Ok(())
}

fn relevance(text: &mut String, run: &Run) -> Result<()> {
    writeln!(text, "\n## Relevance\n")?;
    writeln!(
        text,
        "Labelled queries over public repositories; `benches/relevance/README.md` has the rule, and Zoekt's figures.\n"
    )?;
    writeln!(
        text,
        "| set | half | queries | recall@1 | recall@5 | MRR@10 |\n|---|---|---|---|---|---|"
    )?;
    for row in &run.relevance {
        writeln!(
            text,
            "| {} | {} | {} | {:.2} | {:.2} | {:.2} |",
            row.set, row.split, row.queries, row.recall_at_1, row.recall_at_5, row.mrr
        )?;
    }
    Ok(())
}

/// Formats a size in powers of ten, such as `1.30 GB` or `256 MB`.
pub(super) fn bytes(count: u64) -> String {
    let count = to_f64(count);
    if count >= 1e9 {
        format!("{:.2} GB", count / 1e9)
    } else if count >= 1e6 {
        format!("{:.0} MB", count / 1e6)
    } else {
        format!("{:.0} kB", count / 1e3)
    }
}

/// Formats a number such as `10,000`.
pub(super) fn grouped(count: u64) -> String {
    if count < 1000 {
        count.to_string()
    } else {
        format!("{},{:03}", grouped(count / 1000), count % 1000)
    }
}

pub(super) fn ratio(one: f64, other: f64) -> String {
    if other <= 0.0 { "—".to_owned() } else { format!("{:.2}", one / other) }
}

pub(super) fn median(numbers: &[f64]) -> Option<f64> {
    let mut sorted = numbers.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted.get(sorted.len() / 2).copied()
}

/// Formats text in backquotes, without characters that would break a table.
fn code(text: &str) -> String {
    format!("`{}`", text.replace('`', "'").replace('|', "\\|"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_are_readable() {
        assert_eq!(bytes(1_299_000_000), "1.30 GB");
        assert_eq!(bytes(256_400_000), "256 MB");
        assert_eq!([999, 1000, 12_034_005].map(grouped), ["999", "1,000", "12,034,005"]);
        assert_eq!(code("a|`b`"), "`a\\|'b'`");
        assert_eq!(ratio(1.0, 0.0), "—");
        assert_eq!(median(&[3.0, 1.0, 2.0]), Some(2.0));
    }

    #[test]
    fn a_run_without_some_parts_is_still_a_report() {
        assert!(details(&Run::default()).unwrap().contains("## Machine"));
    }
}
