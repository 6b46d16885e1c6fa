//! `cargo xtask bench navigation-latency`: times lookups of the most common names of a repository on a running server.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::net::SocketAddr;
use std::time::Duration;

use aeterna_xtask::children;
use aeterna_xtask::http::{Answer, Client};
use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

use super::measure::Distribution;

/// Number of files in which names are counted and clicked.
const SAMPLED_FILES: usize = 1500;
const NAMES: usize = 50;
const CLICKS_OF_NAME: usize = 4;
/// A word is skipped once this many clicks on it found no name, because it is probably a keyword or comment text.
const MAX_MISSES: usize = 4;
const SECOND_PAGES: usize = 20;
/// The head of the table in `benches/README.md`.
const HEADER: &str = "| request | count | median, ms | 95th percentile, ms | maximum, ms | places, median \
                      | with a next page | incomplete |\n|---|---|---|---|---|---|---|---|";

#[derive(clap::Args)]
pub(super) struct Options {
    /// Address of a server without access control, restarted so that its caches are empty
    #[arg(long, value_name = "ADDRESS")]
    server: SocketAddr,
    /// An indexed repository
    #[arg(long, value_name = "OWNER/NAME")]
    repo: String,
    /// The language whose names are clicked
    #[arg(long, default_value = "C")]
    language: String,
    /// Number of slowest clicks to print for each row
    #[arg(long, default_value_t = 0, value_name = "NUMBER")]
    slowest: usize,
}

/// The sampled files that contain a word, each with the number of a line on which it occurs.
type Uses = Vec<(String, usize)>;

#[derive(Default)]
struct Row {
    /// Response times, each with the position of its click.
    times: Vec<(Duration, String)>,
    places: Vec<usize>,
    incomplete: usize,
    continued: usize,
}

struct Bench<'a> {
    client: Client,
    options: &'a Options,
    rows: BTreeMap<&'static str, Row>,
}

impl Bench<'_> {
    /// Sends a request and records it in a row. Returns `None` if there is no name at the position.
    fn ask(
        &mut self,
        row: &'static str,
        click: &Click,
        cursor: Option<&str>,
    ) -> Result<Option<Value>> {
        let (Click { name, path, line }, repo) = (click, &self.options.repo);
        let mut query = Vec::from(
            [("repo", repo), ("path", path), ("line", line), ("name", name)]
                .map(|(key, value)| (key, value.as_str())),
        );
        query.extend(cursor.map(|cursor| ("cursor", cursor)));
        let route = row.split(',').next().unwrap_or(row);
        let answer = get(&self.client, &format!("/api/v1/{route}"), &query)?;
        let position = format!("{path}:{line}:{name}");
        let json = answer.json().with_context(|| position.clone())?;
        if json["name"].is_null() {
            return Ok(None);
        }
        let row = self.rows.entry(row).or_default();
        row.times.push((answer.elapsed, position));
        row.places.push(json["results"].as_array().map_or(0, Vec::len));
        row.incomplete += usize::from(json["complete"] == false);
        row.continued += usize::from(json["nextCursor"].is_string());
        Ok(Some(json))
    }

    /// Sends the requests that the web UI sends for a click, and repeats them. Returns the first page of references.
    fn click(&mut self, click: &Click) -> Result<Option<Value>> {
        if self.ask("definitions", click, None)?.is_none() {
            return Ok(None);
        }
        let first = self.ask("references, first page", click, None)?;
        self.ask("definitions, repeated", click, None)?;
        self.ask("references, first page, repeated", click, None)?;
        Ok(first)
    }

    fn print(self) {
        for (title, Row { times, .. }) in &self.rows {
            let mut times: Vec<_> = times.iter().collect();
            times.sort_unstable();
            for (time, position) in times.iter().rev().take(self.options.slowest) {
                println!("{title}: {} ms at {position}", time.as_millis());
            }
        }
        println!("\n{HEADER}");
        for (title, Row { times, mut places, incomplete, continued }) in self.rows {
            let times: Vec<Duration> = times.iter().map(|(time, _)| *time).collect();
            let Distribution { count, p50, p95, max, .. } = Distribution::of(&times);
            places.sort_unstable();
            let places = places[places.len() / 2];
            println!(
                "| {title} | {count} | {p50:.0} | {p95:.0} | {max:.0} | {places} | {continued} | {incomplete} |"
            );
        }
    }
}

struct Click {
    name: String,
    path: String,
    line: String,
}

pub(super) fn run(options: &Options) -> Result<()> {
    let mut bench = Bench { client: Client::new(options.server), options, rows: BTreeMap::new() };
    let (mut clicked, mut names, mut continued) = (HashSet::new(), Vec::new(), Vec::new());
    for (name, uses) in common_words(&bench.client, options)? {
        let (mut clicks, mut misses) = (0, 0);
        for (path, line) in uses {
            if clicks == CLICKS_OF_NAME || misses == MAX_MISSES {
                break;
            }
            // A file that was clicked before would be in the cache.
            if !clicked.insert(path.clone()) {
                continue;
            }
            let click = Click { name: name.clone(), path, line: line.to_string() };
            let Some(first) = bench.click(&click)? else {
                misses += 1;
                continue;
            };
            clicks += 1;
            if let (1, Some(cursor)) = (clicks, first["nextCursor"].as_str()) {
                continued.push((click, cursor.to_owned()));
            }
        }
        names.extend((clicks > 0).then_some(name));
        if names.len() == NAMES {
            break;
        }
    }
    ensure!(!names.is_empty(), "{} has no names in {}", options.repo, options.language);
    // Second pages are requested last, so that they do not load files into the cache for later clicks.
    for (click, cursor) in continued.iter().take(SECOND_PAGES) {
        bench.ask("references, second page", click, Some(cursor.as_str()))?;
    }
    println!("names: {}", names.join(" "));
    bench.print();
    Ok(())
}

/// Sends a request, unless a signal has asked this program to stop.
fn get(client: &Client, route: &str, query: &[(&str, &str)]) -> Result<Answer> {
    if let Some(signal) = children::interrupted() {
        bail!("stopped by signal {signal}");
    }
    client.get(route, query)
}

/// Returns the words of the sampled files, sorted by the number of files that contain them, highest first.
fn common_words(client: &Client, options: &Options) -> Result<Vec<(String, Uses)>> {
    let query = format!("repo:{} lang:\"{}\" type:path count:all", options.repo, options.language);
    let found = get(client, "/api/v1/search", &[("q", &query)])?.json()?;
    let results = found["results"].as_array().context("the search has no results")?;
    let mut paths: Vec<&str> = results.iter().filter_map(|one| one["path"].as_str()).collect();
    // Sorting by the reversed path mixes the folders, and gives the same order in every run.
    paths.sort_by_cached_key(|path| (path.chars().rev().collect::<String>(), *path));
    let route = format!("/api/v1/repos/{}/file", options.repo.replace('/', "%2F"));
    let mut words: HashMap<String, Uses> = HashMap::new();
    for path in paths.iter().step_by(paths.len().div_ceil(SAMPLED_FILES).max(1)) {
        let file = get(client, &route, &[("path", path)])?.json()?;
        let text = file["content"].as_str().filter(|text| text.len() <= 1 << 20);
        let mut last_lines = HashMap::new();
        for (line, text) in (1..).zip(text.unwrap_or_default().lines()) {
            let all = text.split(|next: char| !next.is_alphanumeric() && next != '_');
            let names = all.filter(|word| word.starts_with(|first: char| !first.is_numeric()));
            last_lines.extend(names.map(|name| (name, line)));
        }
        for (name, line) in last_lines {
            words.entry(name.to_owned()).or_default().push(((*path).to_owned(), line));
        }
    }
    let mut words: Vec<_> = words.into_iter().collect();
    words.sort_by_cached_key(|(name, uses)| (Reverse(uses.len()), name.clone()));
    Ok(words)
}
