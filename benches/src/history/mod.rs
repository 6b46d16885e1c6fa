//! `cargo xtask bench history`: searches the history of real repositories, and compares the answers with git's.

mod oracle;
mod small;

use std::collections::BTreeSet;
use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use aeterna_testkit::Random;
use aeterna_xtask::http::Client;
use aeterna_xtask::{build, children, paths};
use anyhow::{Context, Result, bail};
use serde_json::Value;

pub(super) use self::oracle::Repository;
use super::engines::PAGE;
use super::engines::aeterna::{Aeterna, Stage};
use super::measure::{Distribution, folder_size, to_f64};
use super::report::{bytes, ratio};
use super::{imports, indexing, machine};

const DEADLINE: Duration = Duration::from_secs(3600);
/// Poll interval while a whole history is indexed.
const SLOW_POLL: Duration = Duration::from_millis(250);
const FAST_POLL: Duration = Duration::from_millis(5);
const PUSHES: usize = 10;
/// Maximum number of differing results that are printed per query.
const SHOWN_DIFFERENCES: usize = 3;
/// Printed below the table. The manual has no targets.
const TARGETS: &str = "Targets:
  first pages: p50 20 ms, p95 100 ms
  first search at a commit: p95 300 ms
  answers: equal to git's
  index: at most 3 times the newest text
  indexing: 1,500 commits per processor second
  from a push until it is found: 1 s";

#[derive(clap::Args)]
pub(super) struct Options {
    /// The folder with the git repositories, as DIR/NAME
    #[arg(long, value_name = "DIR")]
    repositories: PathBuf,
    /// The `aeterna` to start; the release binary is built when none is given
    #[arg(long, value_name = "FILE")]
    aeterna: Option<PathBuf>,
    /// Number of changed words, message words and commits to sample from each repository
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..))]
    samples: u16,
    /// Number of repositories for the last measurement; small ones are cut from the histories to reach it
    #[arg(long, default_value_t = 1_000)]
    many: usize,
    /// Seed of the random choices
    #[arg(long, default_value_t = 61)]
    seed: u64,
}

/// The search terms for one repository.
struct Sample {
    repository: Repository,
    changed: Vec<String>,
    mentioned: Vec<String>,
    commits: Vec<String>,
}

impl Sample {
    fn of(repository: Repository, options: &Options) -> Result<Self> {
        let mut random = Random::named(options.seed, &repository.name);
        let (mut changed, mut mentioned, mut commits) = (Vec::new(), Vec::new(), Vec::new());
        for _ in 0..options.samples {
            changed.push(repository.changed_word(&mut random)?);
            mentioned.push(repository.message_word(&mut random)?);
            commits.push(repository.any_commit(&mut random)?.to_owned());
        }
        Ok(Self { repository, changed, mentioned, commits })
    }
}

pub(super) fn run(options: &Options) -> Result<()> {
    let binary = build::release(options.aeterna.as_deref())?;
    let folder = paths::cache()?.join("bench/history");
    indexing::empty(&folder)?;
    let mut repositories = Repository::all_in(&options.repositories)?;
    let commits: usize = repositories.iter().map(|one| one.commits.len()).sum();
    let text = repositories.iter().map(Repository::text_bytes).sum::<Result<u64>>()?;
    // The smallest repository is replaced by a copy to which the benchmark can push.
    let pushed = repositories.iter_mut().min_by_key(|one| one.commits.len());
    let pushed = pushed.context("no repository")?;
    let (pushed_name, upstream) = (pushed.name.clone(), folder.join("pushed.git"));
    imports::clone_bare(&pushed.git_dir, &upstream)?;
    pushed.git_dir.clone_from(&upstream);
    let samples = repositories.into_iter().map(|one| Sample::of(one, options));
    let samples = samples.collect::<Result<Vec<_>>>()?;

    let sources: Vec<&Repository> = samples.iter().map(|one| &one.repository).collect();
    let section = children::section("cutting small repositories");
    let small =
        small::repositories(&sources, options.many.saturating_sub(sources.len()), options.seed)?;
    section.done();
    let (expected, time_of_git) = ask_git(&samples)?;

    let data = folder.join("data");
    index_code(&binary, &data, &samples)?;
    let section = children::section(&format!("indexing {commits} commits"));
    let server = Aeterna::serve(&binary, &data, None)?;
    let client = Client::new(server.address());
    wait_for_history(&client)?;
    let (processor, size) = (server.state()?.cpu, history_bytes(&data)?);
    section.done();

    let mut rows = first_pages(&client, &samples, &format!("{} repositories", samples.len()))?;
    rows.extend(at_commits(&client, &samples)?);
    rows.extend(comparisons(&client, &samples, &expected)?);
    rows.push(format!(
        "| `git log -G` for one word in each repository | {:.0} processor seconds |",
        time_of_git.as_secs_f64()
    ));
    let times = ratio(to_f64(size), to_f64(text));
    let speed = to_f64(commits as u64) / processor;
    let pushes = spread(&pushes(&server, &client, (&pushed_name, &upstream))?);
    rows.extend([
        format!("| index of the history | {}, {times} times the newest text |", bytes(size)),
        format!("| indexing | {speed:.0} commits per processor second |"),
        format!("| from a push until `type:diff` finds it | {pushes} |"),
    ]);
    if !small.is_empty() {
        rows.extend(among_many(&server, &client, &samples, &small)?);
    }
    server.stop()?;
    fs::remove_dir_all(&folder)?;

    let machine = machine::with_versions(Vec::new())?;
    let names: Vec<&str> =
        samples.iter().filter_map(|one| one.repository.name.rsplit('/').next()).collect();
    let table = format!(
        "{}, {}: {} with {commits} commits and {} of text in their newest ones.\n\n\
         | | measured |\n|---|---|\n{}\n",
        machine.processor,
        machine.date,
        names.join(", "),
        bytes(text),
        rows.join("\n")
    );
    println!("\n{table}\n{TARGETS}");
    Ok(())
}

/// Returns the commits that `git log -G` finds, by repository and sampled word, and git's processor time for one word.
fn ask_git(samples: &[Sample]) -> Result<(Vec<Vec<BTreeSet<String>>>, Duration)> {
    let section = children::section("running git log -G");
    let (mut expected, mut time) = (Vec::new(), Duration::ZERO);
    for Sample { repository, changed, .. } in samples {
        time += repository.time_of_git(&changed[0])?;
        expected.push(repository.changing(changed)?);
    }
    section.done();
    Ok((expected, time))
}

pub(super) fn wait_for_history(client: &Client) -> Result<()> {
    poll(client, "type:commit count:1", SLOW_POLL, |answer| {
        let mut skipped = answer["skipped"].as_array().into_iter().flatten();
        skipped.all(|one| one["reason"] == "fileNotIndexed")
    })
}

/// Adds the small repositories, and times the first pages again.
fn among_many(
    server: &Aeterna,
    client: &Client,
    samples: &[Sample],
    small: &[PathBuf],
) -> Result<Vec<String>> {
    let section = children::section(&format!("indexing {} small repositories", small.len()));
    for (number, git_dir) in small.iter().enumerate() {
        server.add(git_dir, &format!("small/{number}"))?;
    }
    let count = samples.len() + small.len();
    server.wait_until(Stage::Symbols, count, DEADLINE)?;
    wait_for_history(client)?;
    section.done();
    let scope = format!(
        "{count} repositories: these, and {} with {} of their changes to one file",
        small.len(),
        small::COMMITS
    );
    first_pages(client, samples, &scope)
}

/// Indexes everything except the history, so that the next start measures only the indexing of the history.
fn index_code(binary: &Path, data: &Path, samples: &[Sample]) -> Result<()> {
    let section = children::section("indexing the newest commits");
    let server = Aeterna::serve_with(binary, data, |command, _| {
        command.args(["--set", "history.max_commits=0"]);
    })?;
    for Sample { repository, .. } in samples {
        server.add(&repository.git_dir, &repository.name)?;
    }
    server.wait_until(Stage::Symbols, samples.len(), DEADLINE)?;
    // This answer becomes complete once the last change of every file is indexed.
    let client = Client::new(server.address());
    poll(&client, "updated:>1970 count:1", SLOW_POLL, |answer| answer["complete"] == true)?;
    section.done();
    server.stop()
}

/// Returns the size of the `commits` folders of all shards.
fn history_bytes(data: &Path) -> Result<u64> {
    let mut size = 0;
    for shard in fs::read_dir(data.join("index"))? {
        let folder = shard?.path().join("commits");
        size += if folder.is_dir() { folder_size(&folder)? } else { 0 };
    }
    Ok(size)
}

fn first_page(client: &Client, query: &str) -> Result<(Value, Duration)> {
    let answer = client.get("/api/v1/search", &[("q", query), ("pageSize", &PAGE.to_string())])?;
    Ok((answer.json().with_context(|| format!("searching for {query}"))?, answer.elapsed))
}

fn poll(
    client: &Client,
    query: &str,
    every: Duration,
    is_wanted: impl Fn(&Value) -> bool,
) -> Result<()> {
    let until = Instant::now() + DEADLINE;
    loop {
        let (answer, _) = first_page(client, query)?;
        if is_wanted(&answer) {
            return Ok(());
        }
        if Instant::now() > until || children::interrupted().is_some() {
            bail!("gave up waiting for {query}: {}", answer["skipped"]);
        }
        std::thread::sleep(every);
    }
}

fn spread(times: &[Duration]) -> String {
    let Distribution { p50, p95, count, .. } = Distribution::of(times);
    format!("p50 {p50:.1} ms, p95 {p95:.1} ms of {count}")
}

/// Times searches of all repositories, after one pass that warms the page cache.
fn first_pages(client: &Client, samples: &[Sample], scope: &str) -> Result<Vec<String>> {
    let changed: Vec<&String> = samples.iter().flat_map(|one| &one.changed).collect();
    let mentioned: Vec<&String> = samples.iter().flat_map(|one| &one.mentioned).collect();
    let mut rows = Vec::new();
    for (kind, words) in [("diff", changed), ("commit", mentioned)] {
        let time = |word: &&String| Ok(first_page(client, &format!("type:{kind} \"{word}\""))?.1);
        let pass = || words.iter().map(time).collect::<Result<Vec<_>>>();
        pass()?;
        let times = spread(&pass()?);
        rows.push(format!("| first page of `type:{kind}`, {scope} | {times} |"));
    }
    Ok(rows)
}

/// Times two searches at each sampled commit. The first search also indexes the commit's files that the index lacks.
fn at_commits(client: &Client, samples: &[Sample]) -> Result<Vec<String>> {
    let section = children::section("searching old commits");
    let (mut first, mut second, mut agreement) = (Vec::new(), Vec::new(), Agreement::default());
    for Sample { repository, changed, mentioned, commits } in samples {
        for ((commit, word), other) in commits.iter().zip(changed).zip(mentioned) {
            let query = |word| format!("repo:{} rev:{commit} content:\"{word}\"", repository.name);
            first.push(first_page(client, &query(word))?.1);
            second.push(first_page(client, &query(other))?.1);
            agreement.check(
                client,
                (&query(word), "path"),
                &repository.files_with(commit, word)?,
            )?;
        }
    }
    section.done();
    Ok(vec![
        format!("| first search at a commit | {} |", spread(&first)),
        format!("| next search at that commit | {} |", spread(&second)),
        format!("| `rev:COMMIT` against `git grep` | {agreement} |"),
    ])
}

fn comparisons(
    client: &Client,
    samples: &[Sample],
    expected: &[Vec<BTreeSet<String>>],
) -> Result<Vec<String>> {
    let section = children::section("comparing with git log");
    let (mut diffs, mut messages) = (Agreement::default(), Agreement::default());
    for (Sample { repository, changed, mentioned, .. }, expected) in samples.iter().zip(expected) {
        let query = |start, word| format!("repo:{} {start}\"{word}\"", repository.name);
        // `git log -G` skips merges.
        diffs.ignored = repository.merges()?;
        for (word, expected) in changed.iter().zip(expected) {
            diffs.check(client, (&query("type:diff content:", word), "commit"), expected)?;
        }
        for word in mentioned {
            messages.check(
                client,
                (&query("type:commit message:", word), "commit"),
                &repository.mentioning(word)?,
            )?;
        }
    }
    section.done();
    Ok(vec![
        format!("| `type:diff` against `git log -G` | {diffs} |"),
        format!("| `type:commit` against `git log --grep` | {messages} |"),
    ])
}

fn pushes(
    server: &Aeterna,
    client: &Client,
    (name, upstream): (&str, &Path),
) -> Result<Vec<Duration>> {
    let repository = server.repositories()?.into_iter().find(|one| one["name"] == name);
    let repository = repository.context("the repository is gone")?;
    let push = |number: usize| {
        let token = format!("benchmark_push_number_{number}_x");
        imports::commit_line(upstream, &token)?;
        let started = Instant::now();
        server.sync(&repository)?;
        let is_found = |answer: &Value| !answer["results"][0].is_null();
        poll(client, &format!("type:diff added:{token}"), FAST_POLL, is_found)?;
        Ok(started.elapsed())
    };
    (0..PUSHES).map(push).collect()
}

/// Counts of the answers that were compared with git's.
#[derive(Default)]
struct Agreement {
    /// Results that git cannot have.
    ignored: BTreeSet<String>,
    queries: usize,
    equal: usize,
    /// Number of results from git.
    expected: usize,
    missing: usize,
    extra: usize,
}

impl Agreement {
    /// Compares one field of all results of a query, and prints some of the differences.
    fn check(
        &mut self,
        client: &Client,
        (query, field): (&str, &str),
        expected: &BTreeSet<String>,
    ) -> Result<()> {
        let query = format!("{query} case:yes count:all");
        let answer = client.get("/api/v1/search", &[("q", &query), ("chunks", "false")])?.json()?;
        let results = answer["results"].as_array().context("an answer without results")?;
        let found = results.iter().filter_map(|result| result[field].as_str());
        let found = found.filter(|one| !self.ignored.contains(*one));
        let found: BTreeSet<String> = found.map(str::to_owned).collect();
        let missing: Vec<&String> = expected.difference(&found).collect();
        let extra: Vec<&String> = found.difference(expected).collect();
        if found != *expected {
            let [missing, extra] =
                [&missing, &extra].map(|all| &all[..all.len().min(SHOWN_DIFFERENCES)]);
            println!(
                "{query}: missing {missing:?}, extra {extra:?}, skipped {}",
                answer["skipped"]
            );
        }
        self.queries += 1;
        self.equal += usize::from(found == *expected);
        self.expected += expected.len();
        self.missing += missing.len();
        self.extra += extra.len();
        Ok(())
    }
}

impl fmt::Display for Agreement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { queries, equal, expected, missing, extra, .. } = self;
        write!(
            f,
            "{equal} of {queries} answers equal; of {expected} results, {missing} missing and {extra} extra"
        )
    }
}
