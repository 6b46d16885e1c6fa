//! `cargo xtask bench alerts`: measures how alerts slow down a push. The repository holds this project's source files.

use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use aeterna_xtask::http::Client;
use aeterna_xtask::{build, children, paths};
use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::engines::aeterna::{Aeterna, Stage};
use super::imports::{self, FastImport};
use super::indexing;
use super::machine::{self, Origin};
use super::measure::{Distribution, to_f64};
use super::report::{COMPONENTS, write_tables};

const BEGIN: &str = "<!-- written by `cargo xtask bench alerts`: begin -->";
const END: &str = "<!-- written by `cargo xtask bench alerts`: end -->";
const DEADLINE: Duration = Duration::from_secs(300);
const ALERTS: [usize; 3] = [0, 1, 1_000];
const CHANGED_FILES: usize = 10;
const PUSHES: usize = 20;
/// Every push adds lines with this text, and the first alert looks for it.
const TOKEN: &str = concat!("benchmark", "_push_");

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The `aeterna` binary to measure; default: a release build of this tree
    #[arg(long, value_name = "FILE")]
    aeterna: Option<PathBuf>,
}

struct Measured {
    alerts: usize,
    server: Aeterna,
    client: Client,
    repository: Value,
    searchable: Vec<Duration>,
    event: Vec<Duration>,
    /// Processor time of the server in seconds, at the end of the first push.
    cpu: f64,
}

pub(super) fn run(options: &Options) -> Result<()> {
    let section = children::section("bench: alerts");
    let (binary, root) = (build::release(options.aeterna.as_deref())?, paths::workspace()?);
    let folder = paths::cache()?.join("bench/alerts");
    indexing::empty(&folder)?;
    let listed =
        children::output(Command::new("git").args(["ls-files", "*.rs"]).current_dir(&root))?;
    let files: Vec<&Path> = listed.lines().map(Path::new).collect();
    let upstream = folder.join("upstream.git");
    imports::init_bare(&upstream)?;
    let mut import = FastImport::start(&upstream)?;
    import.commit_at("refs/heads/main", "first", "1767225600")?;
    for file in &files {
        import.file(file, &fs::read(root.join(file))?)?;
    }
    import.finish()?;
    let started = ALERTS.iter().map(|alerts| start(&binary, &folder, &upstream, *alerts));
    let mut all = started.collect::<Result<Vec<_>>>()?;
    // The first push compiles the queries, and is not counted.
    for number in 0..=PUSHES {
        let mut import = imports::commit_on_head(&upstream, "a change")?;
        for file in
            files.iter().skip(number).step_by(files.len() / CHANGED_FILES).take(CHANGED_FILES)
        {
            let text = fs::read_to_string(root.join(file))?;
            import.file(file, format!("{text}// {TOKEN}{number}_x\n").as_bytes())?;
        }
        import.finish()?;
        for place in 0..ALERTS.len() {
            push(&mut all[(place + number) % ALERTS.len()], number)?;
        }
    }
    let version = machine::version_of(&binary, Origin::of(options.aeterna.as_deref()))?;
    let table = table(&version, &all)?;
    print!("{table}");
    all.into_iter().try_for_each(|one| one.server.stop())?;
    fs::remove_dir_all(&folder)?;
    write_tables(COMPONENTS, &table, (BEGIN, END))?;
    section.done();
    Ok(())
}

/// Returns the query of an alert. Every query applies to the repository, but only the first one has matches.
fn query(number: usize) -> String {
    match number % 10 {
        _ if number == 0 => TOKEN.to_owned(),
        0 => format!("type:commit TICKET-{number}"),
        1 => format!("type:diff removed:check_permission_{number}"),
        2..=4 => format!("/secret_{number}_[a-f0-9]{{16}}/"),
        _ => format!("deprecated_call_{number} lang:rust"),
    }
}

fn start(binary: &Path, folder: &Path, upstream: &Path, alerts: usize) -> Result<Measured> {
    let server = Aeterna::serve_with(binary, &folder.join(alerts.to_string()), |command, _| {
        command.arg("--index").arg(upstream).args(["--set", "alerts.max_per_person=1000"]);
    })?;
    server.wait_until(Stage::Symbols, 1, DEADLINE)?;
    let client = Client::new(server.address());
    for number in 0..alerts {
        let alert = json!({"name": format!("alert-{number}"), "query": query(number)});
        client.post("/api/v1/alerts", &alert)?.json()?;
    }
    let repository = server.repositories()?.pop().context("the repository is gone")?;
    Ok(Measured {
        alerts,
        server,
        client,
        repository,
        searchable: Vec::new(),
        event: Vec::new(),
        cpu: 0.0,
    })
}

/// Polls a route until the list in its response has the expected length, and returns the time since `started`.
fn wait_for(
    client: &Client,
    (route, parameters): (&str, &[(&str, &str)]),
    (list, length): (&str, usize),
    started: Instant,
) -> Result<Duration> {
    while client.get(route, parameters)?.json()?[list].as_array().map(Vec::len) != Some(length) {
        ensure!(started.elapsed() < DEADLINE, "{route} does not answer with {length} {list}");
        std::thread::sleep(Duration::from_millis(5));
    }
    Ok(started.elapsed())
}

fn push(one: &mut Measured, number: usize) -> Result<()> {
    let (query, started) = (format!("{TOKEN}{number}_x"), Instant::now());
    one.server.sync(&one.repository)?;
    let search = ("/api/v1/search", &[("q", query.as_str())][..]);
    let searchable = wait_for(&one.client, search, ("results", CHANGED_FILES), started)?;
    let events = || {
        wait_for(
            &one.client,
            ("/api/v1/alerts/alert-0/events", &[]),
            ("events", number + 1),
            started,
        )
    };
    let event = (one.alerts > 0).then(events).transpose()?;
    one.server.wait_until(Stage::Symbols, 1, DEADLINE)?;
    match number {
        0 => one.cpu = one.server.state()?.cpu,
        _ => {
            one.searchable.push(searchable);
            one.event.extend(event);
        }
    }
    Ok(())
}

fn table(version: &str, all: &[Measured]) -> Result<String> {
    let machine = machine::with_versions(Vec::new())?;
    let mut text = format!(
        "{}, {} cores, {}. {version}; {PUSHES} pushes of {CHANGED_FILES} files.\n\n",
        machine.processor, machine.cores, machine.date
    );
    writeln!(
        text,
        "| alerts | until searchable, p50 / p95 | until the event, p50 / p95 | processor time of a push |"
    )?;
    writeln!(text, "|---|---|---|---|")?;
    let cell = |times: &[Duration]| match times {
        [] => "no event".to_owned(),
        times => {
            let Distribution { p50, p95, .. } = Distribution::of(times);
            format!("{p50:.0} / {p95:.0} ms")
        }
    };
    for one in all {
        let cpu = (one.server.state()?.cpu - one.cpu) * 1e3 / to_f64(PUSHES as u64);
        writeln!(
            text,
            "| {} | {} | {} | {cpu:.0} ms |",
            one.alerts,
            cell(&one.searchable),
            cell(&one.event)
        )?;
    }
    Ok(text)
}
