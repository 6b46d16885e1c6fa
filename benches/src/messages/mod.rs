//! `cargo xtask bench messages`: fills the format strings of repositories with values, and pastes them as lines of a log.

mod formats;

use std::collections::HashMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use aeterna_testkit::Random;
use aeterna_xtask::git::git;
use aeterna_xtask::http::Client;
use aeterna_xtask::{build, children, paths};
use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use self::formats::{Format, Part, formats};
use super::engines::aeterna::{Aeterna, Stage};
use super::indexing;
use super::measure::{Distribution, to_f64};

const INDEXING_DEADLINE: Duration = Duration::from_secs(3600);
const EXTENSIONS: [&str; 14] =
    ["c", "cc", "cpp", "cs", "go", "java", "js", "kt", "php", "py", "rb", "rs", "swift", "ts"];
/// Files with one of these in their path print no messages in production.
const LEFT_OUT: [&str; 8] =
    ["test", "spec", "example", "demo", "vendor", "docs/", "bench", "dist/"];
const VALUES: [&str; 10] = [
    "vol-7",
    "alice",
    "orders",
    "default",
    "user_profile",
    "9f3c2ab1",
    "10.0.3.17:2379",
    "/var/lib/app/data.db",
    "connection reset by peer",
    "permission denied",
];

#[derive(clap::Args)]
pub(super) struct Options {
    /// Git repositories, bare or not; all are indexed at HEAD and searched together
    #[arg(value_name = "DIR", required = true)]
    repositories: Vec<PathBuf>,
    /// Maximum number of messages of each repository
    #[arg(long, value_name = "N", default_value_t = 50)]
    messages: usize,
    /// Seed for the choice of formats and values
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// Print each message whose first result is wrong
    #[arg(long)]
    misses: bool,
    /// The `aeterna` to start; the release binary is built when none is given
    #[arg(long, value_name = "FILE")]
    aeterna: Option<PathBuf>,
}

struct Site {
    repository: String,
    path: String,
    format: Format,
}

#[derive(Default)]
struct Tally {
    messages: u64,
    right: u64,
    with_values: u64,
    right_with_values: u64,
}

impl Tally {
    fn add(&mut self, has_values: bool, is_right: bool) {
        self.messages += 1;
        self.right += u64::from(is_right);
        self.with_values += u64::from(has_values);
        self.right_with_values += u64::from(has_values && is_right);
    }

    fn row(&self, name: &str) -> String {
        let share =
            |part: u64, all: u64| format!("{:.0}%", 100.0 * to_f64(part) / to_f64(all.max(1)));
        let Self { messages, right, with_values, right_with_values } = *self;
        let shares = (share(right, messages), share(right_with_values, with_values));
        format!("| {name} | {messages} | {} | {with_values} | {} |", shares.0, shares.1)
    }
}

pub(super) fn run(options: &Options) -> Result<()> {
    let binary = build::release(options.aeterna.as_deref())?;
    let data = paths::cache()?.join("bench/messages-data");
    indexing::empty(&data)?;
    let section =
        children::section(&format!("indexing {} repositories", options.repositories.len()));
    let server = Aeterna::serve(&binary, &data, None)?;
    let mut sites = Vec::new();
    for folder in &options.repositories {
        let folder = folder.canonicalize().with_context(|| format!("no {}", folder.display()))?;
        let name = format!("bench/{}", folder.file_stem().unwrap_or_default().display());
        let git_dir = Some(folder.join(".git")).filter(|inner| inner.exists()).unwrap_or(folder);
        server.add(&git_dir, &name)?;
        sites.extend(sites_in(&git_dir, &name)?);
    }
    ensure!(!sites.is_empty(), "the repositories have no format strings in a known language");
    server.wait_until(Stage::Symbols, options.repositories.len(), INDEXING_DEADLINE)?;
    server.wait_until_idle(INDEXING_DEADLINE)?;
    section.done();
    measure(options, &Client::new(server.address()), &sites)?;
    server.stop()?;
    Ok(fs::remove_dir_all(data)?)
}

fn sites_in(git_dir: &Path, repository: &str) -> Result<Vec<Site>> {
    let mut sites = Vec::new();
    for path in git(git_dir, &["ls-tree", "-r", "-z", "--name-only", "HEAD"])?.split('\0') {
        let lower = path.to_ascii_lowercase();
        let is_code = lower.rsplit_once('.').is_some_and(|(_, end)| EXTENSIONS.contains(&end));
        if !is_code || LEFT_OUT.iter().any(|part| lower.contains(part)) {
            continue;
        }
        let source = git(git_dir, &["show", &format!("HEAD:{path}")])?;
        let before_tests = source.split("#[cfg(test)]\nmod ").next().unwrap_or_default();
        let site =
            |format| Site { repository: repository.to_owned(), path: path.to_owned(), format };
        sites.extend(formats(before_tests).into_iter().map(site));
    }
    Ok(sites)
}

fn measure(options: &Options, client: &Client, sites: &[Site]) -> Result<()> {
    let mut alike: HashMap<String, Vec<&Site>> = HashMap::new();
    sites.iter().for_each(|site| alike.entry(site.format.pattern()).or_default().push(site));
    let mut total = Tally::default();
    let mut rows = Vec::new();
    let mut times: [Vec<Duration>; 4] = Default::default();
    for own in sites.chunk_by(|one, next| one.repository == next.repository) {
        let mut random = Random::named(options.seed, &own[0].repository);
        let mut chosen: Vec<&Site> = own.iter().collect();
        random.shuffle(&mut chosen);
        let mut tally = Tally::default();
        for site in chosen.into_iter().take(options.messages) {
            let line = log_line(&site.format, &mut random);
            let question = format!("where is {}", site.format.words().join(" "));
            let answer = client.get("/api/v1/search", &[("q", &line)])?;
            times[0].push(answer.elapsed);
            times[1].push(client.get("/api/v1/search", &[("q", &question)])?.elapsed);
            times[2].push(client.get("/search", &[("q", &line)])?.elapsed);
            times[3].push(client.get("/search", &[("q", &question)])?.elapsed);
            let first = first_line(&answer.json().with_context(|| format!("cannot ask {line}"))?);
            let is_right = first.as_ref().is_some_and(|(repository, path, line)| {
                alike[&site.format.pattern()].iter().any(|one| {
                    (&one.repository, &one.path) == (repository, path)
                        && (one.format.first_line..=one.format.last_line).contains(line)
                })
            });
            if !is_right && options.misses {
                println!(
                    "{line}\n  wanted {}:{}, got {first:?}",
                    site.path, site.format.first_line
                );
            }
            tally.add(site.format.has_values(), is_right);
            total.add(site.format.has_values(), is_right);
        }
        rows.push(tally.row(&own[0].repository));
    }
    println!(
        "\n| repository | messages | right line first | those with values | right line first |"
    );
    println!("|---|---|---|---|---|\n{}\n{}", rows.join("\n"), total.row("all"));
    println!("\n| as typed | p50, ms | p95, ms |\n|---|---|---|");
    let names = ["message, API", "question, API", "message, page", "question, page"];
    for (name, times) in names.into_iter().zip(times) {
        let Distribution { p50, p95, .. } = Distribution::of(&times);
        println!("| {name} | {p50:.1} | {p95:.1} |");
    }
    Ok(())
}

fn log_line(format: &Format, random: &mut Random) -> String {
    let parts = format.parts.iter().map(|part| match part {
        Part::Text(text) => text.clone(),
        Part::Value if random.percent(80) => random.pick(&VALUES).to_owned(),
        Part::Value | Part::Number => random.between(2, 9_999).to_string(),
    });
    let message = parts.collect::<String>().trim().to_owned();
    match random.below(7) {
        0 => format!("10:22:31 ERROR {message}"),
        1 => format!("10:22:31 ERROR request failed: {message}"),
        2 => format!("2026/03/01 10:22:31 {message}"),
        3 => format!("2026-03-01T10:22:31.123Z WARN [main] com.acme.Worker - {message}"),
        4 => format!("Mar  1 10:22:31 web-3 app[812]: {message}"),
        5 => format!("time=2026-03-01T10:22:31Z level=error msg={}", json!(message)),
        _ => json!({"time": "2026-03-01T10:22:31Z", "level": "error", "msg": message}).to_string(),
    }
}

/// Returns the repository, the path and the first marked line of the result that a person sees first.
fn first_line(answer: &Value) -> Option<(String, String, usize)> {
    let leads =
        |alert: &Value| alert["code"] == "related-message" || alert["code"] == "related-frames";
    let is_pasted = answer["alerts"].as_array()?.iter().any(leads);
    let first = match answer["results"].get(0) {
        Some(result) if !is_pasted => result,
        _ => answer["related"].get(0)?,
    };
    let line = first["chunks"][0]["ranges"][0]["start"]["line"].as_u64()?;
    let text = |name: &str| first[name].as_str().map(str::to_owned);
    Some((text("repository")?, text("path")?, usize::try_from(line).ok()?))
}
