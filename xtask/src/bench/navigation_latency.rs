//! `cargo xtask bench navigation-latency`: times lookups of the most common names of a repository on a running server.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::http::Client;
use super::measure::Distribution;

/// Number of files in which names are counted and clicked.
const SAMPLED_FILES: usize = 1500;
const NAMES: usize = 50;
const CLICKS_OF_NAME: usize = 4;
/// A word that is no name in so many files is a keyword, or common in comments.
const MAX_MISSES: usize = 4;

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
}

/// The paths of the sampled files that have a word, each with a line in which it stands.
type Uses = Vec<(String, usize)>;

pub(super) fn run(options: &Options) -> Result<()> {
    let client = Client::new(options.server);
    let mut times: BTreeMap<(&str, bool), (Vec<Duration>, usize)> = BTreeMap::new();
    let (mut clicked, mut names) = (Vec::new(), Vec::new());
    for (name, uses) in common_words(&client, options)? {
        let (mut clicks, mut misses) = (0, 0);
        for (path, line) in uses {
            if clicks == CLICKS_OF_NAME || misses == MAX_MISSES {
                break;
            }
            // A file that was clicked before would be in the cache.
            if clicked.contains(&path) {
                continue;
            }
            let line = line.to_string();
            let position =
                [("repo", &*options.repo), ("path", &path), ("line", &line), ("name", &name)];
            let mut is_name = true;
            for (is_repeated, route) in
                [false, true].into_iter().flat_map(|it| [(it, "definitions"), (it, "references")])
            {
                let answer = client.get(&format!("/api/v1/{route}"), &position)?;
                let json = answer.json().with_context(|| format!("{name} in {path}:{line}"))?;
                is_name = !json["name"].is_null();
                if !is_name {
                    break;
                }
                let (all, incomplete) = times.entry((route, is_repeated)).or_default();
                all.push(answer.elapsed);
                *incomplete += usize::from(json["complete"] == false);
            }
            *(if is_name { &mut clicks } else { &mut misses }) += 1;
            clicked.push(path);
        }
        names.extend((clicks > 0).then_some(name));
        if names.len() == NAMES {
            break;
        }
    }
    ensure!(!names.is_empty(), "{} has no names in {}", options.repo, options.language);
    println!("names: {}\n", names.join(" "));
    println!(
        "| lookup | clicks | incomplete | median, ms | 95th percentile, ms |\n|---|---|---|---|---|"
    );
    for ((route, is_repeated), (all, incomplete)) in times {
        let Distribution { p50, p95, .. } = Distribution::of(&all);
        let again = if is_repeated { ", repeated" } else { "" };
        println!("| {route}{again} | {} | {incomplete} | {p50:.0} | {p95:.0} |", all.len());
    }
    Ok(())
}

/// Returns the words of the sampled files, those in the most files first.
fn common_words(client: &Client, options: &Options) -> Result<Vec<(String, Uses)>> {
    let query = format!("repo:{} lang:\"{}\" type:path count:all", options.repo, options.language);
    let found = client.get("/api/v1/search", &[("q", &query)])?.json()?;
    let results = found["results"].as_array().context("the search has no results")?;
    let mut paths: Vec<&str> = results.iter().filter_map(|one| one["path"].as_str()).collect();
    // The order mixes folders, and is the same in each run.
    paths.sort_by_cached_key(|path| (path.chars().rev().collect::<String>(), *path));
    let route = format!("/api/v1/repos/{}/file", options.repo.replace('/', "%2F"));
    let mut words: HashMap<String, Uses> = HashMap::new();
    for path in paths.iter().step_by(paths.len().div_ceil(SAMPLED_FILES).max(1)) {
        let file = client.get(&route, &[("path", path)])?.json()?;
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
