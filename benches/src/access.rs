//! `cargo xtask bench access`: the cost of access control per request.

pub(super) mod after_push;

use std::fmt::Write;
use std::process::Command;

use aeterna_xtask::{children, paths};
use anyhow::{Context, Result};
use serde::Deserialize;

use super::machine;
use super::report::print_verdict;

/// Required decisions per second on one core.
const DECISIONS: f64 = 50_000.0;
/// Targets in milliseconds for determining a caller's visible repositories: (uncached, cached).
const VISIBLE: (f64, f64) = (200.0, 1.0);

/// Output of `access/examples/decisions.rs` for a set of policies.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Figures {
    policies: u32,
    decisions_per_second: f64,
    cold_ms: f64,
    cached_ms: f64,
}

/// Target for the time of a search with policies, as a multiple of the time without policies.
const SEARCH: f64 = 1.1;

/// Output of `engine/index/examples/visible.rs`. Each time is the mean over several queries of the query's median time.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Searches {
    repositories: u32,
    all_ms: f64,
    some_ms: f64,
}

pub(super) fn run() -> Result<()> {
    let section = children::section("bench: access control");
    let root = paths::workspace()?;
    let example = |package: &str, name: &str| {
        let words = ["run", "--release", "--package", package, "--example", name];
        children::output(Command::new("cargo").current_dir(&root).args(words))
    };
    let decisions = example("aeterna-access", "decisions")?;
    let all: Vec<Figures> = decisions.lines().map(figures).collect::<Result<_>>()?;
    let searches: Searches = figures(&example("aeterna-index", "visible")?)?;
    let table = table(&all, &searches)?;
    print!("{table}");
    print_verdicts(&all, &searches);
    section.done();
    Ok(())
}

fn figures<T: serde::de::DeserializeOwned>(line: &str) -> Result<T> {
    serde_json::from_str(line).with_context(|| format!("cannot parse the results: {line}"))
}

fn table(all: &[Figures], searches: &Searches) -> Result<String> {
    let machine = machine::with_versions(Vec::new())?;
    let mut text = format!("{}, one core, {}.\n\n", machine.processor, machine.date);
    writeln!(
        text,
        "| policies | decisions per second | visible set of a caller | the same again |"
    )?;
    writeln!(text, "|---|---|---|---|")?;
    for Figures { policies, decisions_per_second, cold_ms, cached_ms } in all {
        writeln!(
            text,
            "| {policies} | {decisions_per_second:.0} | {cold_ms:.1} ms | {cached_ms:.3} ms |"
        )?;
    }
    let Searches { repositories, all_ms, some_ms } = searches;
    writeln!(
        text,
        "\nA search among {repositories} visible repositories takes {some_ms:.2} ms, {:.2} times as long as without policies.",
        some_ms / all_ms
    )?;
    Ok(text)
}

fn print_verdicts(all: &[Figures], searches: &Searches) {
    for Figures { policies, decisions_per_second, cold_ms, cached_ms } in all {
        let rows = [
            (
                format!("at least {DECISIONS} decisions per second"),
                format!("{decisions_per_second:.0}"),
                *decisions_per_second >= DECISIONS,
            ),
            (
                format!("visible set of a caller: at most {} ms", VISIBLE.0),
                format!("{cold_ms:.1} ms"),
                *cold_ms <= VISIBLE.0,
            ),
            (
                format!("the same again: at most {} ms", VISIBLE.1),
                format!("{cached_ms:.3} ms"),
                *cached_ms <= VISIBLE.1,
            ),
        ];
        for (wanted, measured, is_met) in rows {
            print_verdict(&format!("{policies} policies, {wanted}"), &measured, is_met);
        }
    }
    let times = searches.some_ms / searches.all_ms;
    let wanted = format!("a search takes at most {SEARCH} times as long as without policies");
    print_verdict(&wanted, &format!("{times:.2} times"), times <= SEARCH);
}
