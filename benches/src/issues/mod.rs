//! `cargo xtask bench issues`: indexes many issues from a forge, and searches them.

mod forge;

use std::fmt::Write as _;
use std::fs;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use aeterna_xtask::http::Client;
use aeterna_xtask::{build, children, paths};
use anyhow::{Context, Result, bail};
use serde_json::json;

use self::forge::{Forge, word};
use super::engines::aeterna::Aeterna;
use super::machine;
use super::measure::{Distribution, to_f64};
use super::report::{COMPONENTS, write_tables};

const BEGIN: &str = "<!-- written by `cargo xtask bench issues`: begin -->";
const END: &str = "<!-- written by `cargo xtask bench issues`: end -->";
const DEADLINE: Duration = Duration::from_secs(4 * 3600);
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Interval between polls during indexing. It is long because counting all issues takes the server a second.
const INDEXING_POLL_INTERVAL: Duration = Duration::from_secs(20);
/// Number of searches of each kind.
const SEARCHES: u64 = 200;
/// Number of comments to add and search for. Each adds a pack to the mirror, and this many cause two repacks.
const COMMENTS: u64 = 120;

/// Builds the nth query of one kind.
type Query = fn(u64) -> String;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Number of issues on the forge
    #[arg(long, default_value_t = 1_000_000)]
    issues: u64,
    /// The `aeterna` binary to measure; default: a release build of this tree
    #[arg(long, value_name = "FILE")]
    aeterna: Option<PathBuf>,
}

pub(super) fn run(options: &Options) -> Result<()> {
    let section = children::section("bench: reading issues");
    let binary = build::release(options.aeterna.as_deref())?;
    let forge = Forge::start(options.issues)?;
    let folder = paths::cache()?.join("bench/issues");
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    let server = Aeterna::serve_with(&binary, &folder, |command, _| {
        command.args(["--set", "git.allow_http=true"]);
    })?;
    add_credential(&binary, &server, &forge)?;
    let client = Client::new(server.address());
    let started = Instant::now();
    let connection = json!({"url": forge.url(), "kind": "gitea", "filter": {"issues": true}});
    client.post("/api/v1/connections", &connection)?.json()?;
    until(INDEXING_POLL_INTERVAL, || Ok(all(&client)? == options.issues))?;
    let reading = started.elapsed().as_secs_f64();
    section.done();

    let section = children::section("bench: searching them");
    let kinds: [(&str, Query); 5] = [
        ("a word", |number| word(number * number).to_owned()),
        ("two words", |number| format!("{} {}", word(number), word(number * 7))),
        ("a word in open issues with a label", |number| {
            format!("state:open label:kind/bug {}", word(number * 3))
        }),
        ("part of a word", |number| word(100 + number * 5)[1..].to_owned()),
        ("open issues of an author", |number| format!("is:open author:user{}", number % 1000)),
    ];
    let mut rows = Vec::new();
    for (name, query) in kinds {
        let search = |number| first_page(&client, &format!("type:issue {}", query(number)));
        let times = (1..=SEARCHES).map(search).collect::<Result<Vec<_>>>()?;
        rows.push((name, Distribution::of(&times)));
    }
    let memory = server.state()?.anonymous;
    section.done();

    let section = children::section("bench: new comments");
    let mut comments = Vec::new();
    for number in 1..=COMMENTS {
        let text = format!("commentofabench{number}x");
        forge.comment(&client, number * 31 % options.issues + 1, &text)?;
        let posted = Instant::now();
        until(POLL_INTERVAL, || Ok(count(&client, &format!("type:issue {text}"))? == 1))?;
        comments.push(posted.elapsed());
    }
    rows.push(("from the webhook of a comment until it is found", Distribution::of(&comments)));
    section.done();

    let table = table(options.issues, (reading, memory), &rows)?;
    print!("{table}");
    write_tables(COMPONENTS, &table, (BEGIN, END))?;
    server.stop()
}

fn add_credential(binary: &PathBuf, server: &Aeterna, forge: &Forge) -> Result<()> {
    let mut add = Command::new(binary)
        .args(["credential", "add", "--allow-http", "--server"])
        .arg(format!("http://{}", server.address()))
        .arg(forge.address().to_string())
        .stdin(Stdio::piped())
        .spawn()?;
    add.stdin.take().context("no standard input")?.write_all(b"token")?;
    if !add.wait()?.success() {
        bail!("the credential cannot be added");
    }
    Ok(())
}

fn until(every: Duration, mut holds: impl FnMut() -> Result<bool>) -> Result<()> {
    let until = Instant::now() + DEADLINE;
    while !holds()? {
        if Instant::now() > until {
            bail!("not within {DEADLINE:?}");
        }
        if let Some(signal) = children::interrupted() {
            bail!("stopped by signal {signal}");
        }
        std::thread::sleep(every);
    }
    Ok(())
}

/// Counts all issues with a facet, because `count:all` would transfer every issue.
fn all(client: &Client) -> Result<u64> {
    found(client, &[("q", "type:issue"), ("pageSize", "1"), ("facets", "true")])
}

/// Returns the number of issues that a query finds, up to the size of a page.
fn count(client: &Client, query: &str) -> Result<u64> {
    found(client, &[("q", query), ("pageSize", "1"), ("chunks", "false")])
}

fn found(client: &Client, parameters: &[(&str, &str)]) -> Result<u64> {
    let found = client.get("/api/v1/search", parameters)?.json()?;
    found["stats"]["documentCount"]["value"].as_u64().context("a search without a count")
}

fn first_page(client: &Client, query: &str) -> Result<Duration> {
    let answer = client.get("/api/v1/search", &[("q", query), ("context", "1")])?;
    let found = answer.json()?;
    if found["complete"] != true {
        bail!("{query}: {}", found["skipped"]);
    }
    Ok(answer.elapsed)
}

fn table(
    issues: u64,
    (reading, memory): (f64, u64),
    rows: &[(&str, Distribution)],
) -> Result<String> {
    let machine = machine::with_versions(Vec::new())?;
    let mut text = format!(
        "{}, {}, {issues} issues, searchable {reading:.0} s after `connect`; memory of the server {:.0} MB.\n\n",
        machine.processor,
        machine.date,
        to_f64(memory) / 1e6
    );
    writeln!(text, "| milliseconds | p50 | p95 | p99 | max |\n|---|---|---|---|---|")?;
    for (what, Distribution { p50, p95, p99, max, .. }) in rows {
        writeln!(text, "| {what} | {p50:.1} | {p95:.1} | {p99:.1} | {max:.1} |")?;
    }
    Ok(text)
}
