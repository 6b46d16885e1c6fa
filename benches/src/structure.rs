//! `cargo xtask bench structure`: compares structural patterns with ast-grep, and trends with `git grep`.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use aeterna_xtask::git::git;
use aeterna_xtask::http::Client;
use aeterna_xtask::{build, children, paths, tools};
use anyhow::{Context, Result, bail};
use serde_json::Value;

use super::corpus::{Corpus, Source};
use super::engines::PAGE;
use super::engines::aeterna::{Aeterna, Stage};
use super::history::{Repository, wait_for_history};
use super::indexing;
use super::machine::{self, Origin};
use super::measure::Distribution;
use super::report::ratio;

const DEADLINE: Duration = Duration::from_secs(3600);
const PATTERNS: &str = include_str!("../structure/patterns.tsv");
const EXTENSIONS: [(&str, &str); 5] =
    [("rust", "rs"), ("go", "go"), ("python", "py"), ("javascript", "js"), ("c", "c")];
/// A pattern with a name that few files of Linux have.
const RARE: (&str, &str) = ("c", "kfree_sensitive($A);");
/// Words that are searched with and without `in:`, from rare to frequent.
const WORDS: [&str; 4] = ["kfree_sensitive", "backoff", "FIXME", "retry"];
const TREND_WORD: &str = "TODO";
const TREND_MONTHS: usize = 24;
/// Printed below the table. The manual has no targets.
const TARGETS: &str = "Targets:
  matches: equal to ast-grep's
  first pages of patterns: p95 200 ms
  a pattern with a rare name: 0.1 of ast-grep's time
  `in:`: 2 times the plain search
  trend: equal to git's, within 5 s";

#[derive(clap::Args)]
pub(super) struct Options {
    /// The folder with clean working trees of git repositories, as DIR/NAME
    #[arg(long, value_name = "DIR")]
    repositories: PathBuf,
    #[command(flatten)]
    source: Source,
    /// Measure only the repositories, and not the large corpus
    #[arg(long)]
    without_corpus: bool,
    /// The `aeterna` to start; the release binary is built when none is given
    #[arg(long, value_name = "FILE")]
    aeterna: Option<PathBuf>,
}

/// Numbers of matches, by path.
type Counts = BTreeMap<String, u64>;

pub(super) fn run(options: &Options) -> Result<()> {
    let binary = build::release(options.aeterna.as_deref())?;
    let data = paths::cache()?.join("bench/structure");
    let mut rows = in_repositories(&binary, &data, &options.repositories.canonicalize()?)?;
    if !options.without_corpus {
        rows.extend(in_corpus(&binary, &data, &Corpus::prepare(&options.source)?)?);
    }
    fs::remove_dir_all(&data)?;
    let machine = machine::with_versions(Vec::new())?;
    let table = format!(
        "{}, {}: {}.\n\n| | measured |\n|---|---|\n{}\n",
        machine.processor,
        machine.date,
        machine::version_of(&binary, Origin::of(options.aeterna.as_deref()))?,
        rows.join("\n")
    );
    println!("\n{table}\n{TARGETS}");
    Ok(())
}

fn patterns() -> impl Iterator<Item = (&'static str, &'static str)> {
    PATTERNS.lines().filter_map(|line| line.split_once('\t'))
}

fn in_repositories(binary: &Path, data: &Path, folder: &Path) -> Result<Vec<String>> {
    let section = children::section("patterns and a trend in the repositories");
    indexing::empty(data)?;
    let (repositories, server) = (Repository::all_in(folder)?, Aeterna::serve(binary, data, None)?);
    repositories.iter().try_for_each(|one| server.add(&one.git_dir, &one.name))?;
    server.wait_until(Stage::Symbols, repositories.len(), DEADLINE)?;
    let client = Client::new(server.address());
    wait_for_history(&client)?;
    server.wait_until_idle(DEADLINE)?;
    let (mut equal, mut matches) = (0, 0);
    for pattern in patterns() {
        let (expected, _) = ask_ast_grep(folder, pattern)?;
        let name = |repository: &str| format!("{}/", repository.trim_start_matches("bench/"));
        let (found, _) = all_matches(&client, &query_of(pattern), name)?;
        equal += usize::from(agree(pattern, &found, &expected));
        matches += expected.values().sum::<u64>();
    }
    let (count, all) = (repositories.len(), patterns().count());
    let rows = vec![
        format!(
            "| patterns with as many matches in each file as ast-grep, in {count} repositories | \
             {equal} of {all}; {matches} matches |"
        ),
        trend(&client, &repositories)?,
    ];
    server.stop()?;
    section.done();
    Ok(rows)
}

fn trend(client: &Client, repositories: &[Repository]) -> Result<String> {
    let query = format!("case:yes content:{TREND_WORD}");
    let ask = |since: &str| client.get("/api/v1/search/trend", &[("q", &query), ("since", since)]);
    let today = machine::with_versions(Vec::new())?.date;
    let (year, month) = today.get(..4).zip(today.get(4..7)).context("a date without a month")?;
    let since = format!("{}{month}", year.parse::<usize>()? - TREND_MONTHS / 12);
    let (first, second) = (ask(&since)?, ask(&since)?);
    let answer = first.json()?;
    let points = answer["points"].as_array().context("a trend without points")?;
    let mut equal = 0;
    for point in points {
        let day = point["value"].as_str().context("a point without a date")?;
        let counts = repositories.iter().map(|one| ask_git(&one.git_dir, day));
        let expected = counts.sum::<Result<usize>>()?;
        match point["count"] == expected {
            true => equal += 1,
            false => println!("on {day}, git finds {expected} and Aeterna {}", point["count"]),
        }
    }
    Ok(format!(
        "| trend of `{TREND_WORD}` over {TREND_MONTHS} months | {:.2} s, {:.2} s when repeated; \
         {equal} of {} dates equal `git grep` |",
        first.elapsed.as_secs_f64(),
        second.elapsed.as_secs_f64(),
        points.len()
    ))
}

fn ask_git(git_dir: &Path, day: &str) -> Result<usize> {
    let before = format!("--before={day}T23:59:59Z");
    let commit = git(git_dir, &["rev-list", "-1", "--first-parent", &before, "HEAD"])?;
    if commit.is_empty() {
        return Ok(0);
    }
    let mut grep = Command::new("git");
    grep.arg("--git-dir").arg(git_dir).args(["grep", "-IoFh", TREND_WORD, commit.trim()]);
    Ok(String::from_utf8_lossy(&output_of_grep(&mut grep)?).lines().count())
}

/// Runs a program whose exit status is 1 if it finds nothing.
fn output_of_grep(command: &mut Command) -> Result<Vec<u8>> {
    let output = children::any_output(command)?;
    if output.status.code() != Some(1) {
        children::succeeded(command, output.status)?;
    }
    Ok(output.stdout)
}

fn in_corpus(binary: &Path, data: &Path, corpus: &Corpus) -> Result<Vec<String>> {
    let section = children::section(&format!("patterns and `in:` in {}", corpus.name));
    indexing::empty(data)?;
    let server = Aeterna::serve(binary, data, Some(&corpus.git_dir))?;
    server.wait_until(Stage::Symbols, 1, DEADLINE)?;
    server.wait_until_idle(DEADLINE)?;
    let (client, name) = (Client::new(server.address()), &corpus.name);
    let first_page = |query: &str| {
        let page = PAGE.to_string();
        let ask = || client.get("/api/v1/search", &[("q", query), ("pageSize", &page)]);
        ask()?.json().with_context(|| format!("searching for {query}"))?;
        let time = ask()?.elapsed;
        println!("{time:>10.1?}  {query}");
        Ok::<_, anyhow::Error>(time)
    };
    let times = patterns().map(|pattern| first_page(&query_of(pattern)));
    let Distribution { p50, p95, count, .. } =
        Distribution::of(&times.collect::<Result<Vec<_>>>()?);
    let mut rows = vec![format!(
        "| first page of a pattern, {name} | p50 {p50:.0} ms, p95 {p95:.0} ms of {count} |"
    )];

    let (expected, their_time) = ask_ast_grep(&corpus.tree, RARE)?;
    let (found, time) = all_matches(&client, &query_of(RARE), |_| String::new())?;
    let (time, their_time) = (time.as_secs_f64(), their_time.as_secs_f64());
    let same = if agree(RARE, &found, &expected) { "the same" } else { "other" };
    rows.push(format!(
        "| all matches of `{}` | {time:.2} s, and ast-grep {their_time:.1} s; {same} matches |",
        RARE.1
    ));

    let (mut pages, mut whole) = ([0.0; 2], [0.0; 2]);
    for word in WORDS {
        for (place, terms) in ["", "in:comment "].into_iter().enumerate() {
            let query = format!("lang:c {terms}content:{word}");
            pages[place] += first_page(&query)?.as_secs_f64();
            whole[place] += all_matches(&client, &query, |_| String::new())?.1.as_secs_f64();
        }
    }
    rows.push(format!(
        "| `in:comment` ÷ the plain search, {} words | first pages {}, all matches {} |",
        WORDS.len(),
        ratio(pages[1], pages[0]),
        ratio(whole[1], whole[0])
    ));
    server.stop()?;
    section.done();
    Ok(rows)
}

/// Both programs get the files with one extension, as they detect languages differently.
fn glob_of(language: &str) -> String {
    let known = EXTENSIONS.iter().find(|(name, _)| *name == language);
    format!("*.{}", known.map_or(language, |(_, extension)| extension))
}

fn query_of((language, pattern): (&str, &str)) -> String {
    format!("patterntype:ast lang:{language} path:{} {pattern}", glob_of(language))
}

/// `folder_of` returns the start of the paths in a repository.
fn all_matches(
    client: &Client,
    query: &str,
    folder_of: impl Fn(&str) -> String,
) -> Result<(Counts, Duration)> {
    let query = format!("count:all timeout:60s {query}");
    let answer = client.get("/api/v1/search", &[("q", &query), ("chunks", "false")])?;
    let found = answer.json().with_context(|| format!("searching for {query}"))?;
    let mut counts = Counts::new();
    for one in found["results"].as_array().context("an answer without results")? {
        let text = |name: &str| one[name].as_str().unwrap_or_default();
        let path = folder_of(text("repository")) + text("path");
        counts.insert(path, one["matchCount"].as_u64().unwrap_or(0));
    }
    Ok((counts, answer.elapsed))
}

fn ask_ast_grep(folder: &Path, (language, pattern): (&str, &str)) -> Result<(Counts, Duration)> {
    let mut command = Command::new(tools::ast_grep()?);
    command.current_dir(folder).args(["run", "--json=stream", "--lang", language]);
    command.args(["--pattern", pattern, "--globs", &glob_of(language)]);
    command.args(["hidden", "dot", "vcs", "parent"].map(|rules| format!("--no-ignore={rules}")));
    let started = Instant::now();
    let output = output_of_grep(command.arg("."))?;
    let (time, mut counts) = (started.elapsed(), Counts::new());
    for one in serde_json::Deserializer::from_slice(&output).into_iter::<Value>() {
        let Value::String(file) = one?["file"].take() else { bail!("a match without a file") };
        *counts.entry(file.trim_start_matches("./").to_owned()).or_default() += 1;
    }
    Ok((counts, time))
}

/// Prints the files in which the numbers of matches differ, and returns whether there are none.
fn agree((_, pattern): (&str, &str), found: &Counts, expected: &Counts) -> bool {
    let paths = expected.keys().chain(found.keys().filter(|path| !expected.contains_key(*path)));
    for path in paths.filter(|path| found.get(*path) != expected.get(*path)).take(3) {
        let [ours, theirs] = [found, expected].map(|counts| counts.get(path).unwrap_or(&0));
        println!("`{pattern}` in {path}: ast-grep finds {theirs} and Aeterna {ours}");
    }
    found == expected
}
