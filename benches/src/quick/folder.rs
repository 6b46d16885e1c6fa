//! The rows of `aeterna grep` in a working tree with changed files, beside ripgrep with the same arguments.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use aeterna_xtask::{children, processes, tools};
use anyhow::{Context, Result, ensure};
use nix::unistd::Pid;

use super::indexing::DEADLINE;
use super::table::Figure::{Bytes, Milliseconds, Seconds};
use super::table::Table;
use crate::Bench;
use crate::measure::{folder_size, wait_until_idle};
use crate::patterns::{Kind, Pattern};

const CHANGED_FILES: usize = 100;
/// Number of patterns that are taken from each set.
const SAMPLED: usize = 8;
/// A literal with at most this many lines counts as rare.
const RARE_LINES: usize = 100;
/// A name with this many bytes is usually rare.
const LONG_NAME: usize = 20;
const RUNS: usize = 3;
const IDLE_TIME: Duration = Duration::from_secs(5);
/// The word that is appended to the changed files.
const NEW_WORD: &str = "a_word_that_is_not_committed";

/// A clone of the corpus, and the cache of a local server.
struct Folders<'a> {
    binary: &'a Path,
    ripgrep: PathBuf,
    root: PathBuf,
}

/// The best times of both programs for one pattern.
struct Times {
    ours: f64,
    theirs: f64,
    lines: usize,
}

impl Folders<'_> {
    fn cache(&self) -> PathBuf {
        self.root.join("cache")
    }

    fn command(&self, program: &Path, tree: &str) -> Command {
        let mut command = Command::new(program);
        command.current_dir(self.root.join(tree)).env("XDG_CACHE_HOME", self.cache());
        command.env_remove("RIPGREP_CONFIG_PATH").stdin(Stdio::null());
        command
    }

    fn git(&self, tree: &str, arguments: &[&str]) -> Result<String> {
        children::output(self.command(Path::new("git"), tree).args(arguments))
    }

    /// Debian's copy of a source tree ignores all of its files.
    fn unignore(&self, tree: &str) -> Result<()> {
        let file = self.root.join(tree).join(".gitignore");
        let rules = fs::read_to_string(&file).unwrap_or_default();
        Ok(fs::write(file, rules.replace("\n/*\n", "\n"))?)
    }

    fn change(&self, tree: &str, bench: &Bench<'_>, round: usize) -> Result<()> {
        let files = &bench.corpus.files;
        let step = (files.len() / CHANGED_FILES).max(1);
        for file in files.iter().skip(round).step_by(step).take(CHANGED_FILES) {
            let file = file.strip_prefix(&bench.corpus.tree).unwrap_or(file);
            let mut file =
                fs::File::options().append(true).open(self.root.join(tree).join(file))?;
            writeln!(file, "{NEW_WORD}")?;
        }
        Ok(())
    }

    fn stop(&self) -> Result<()> {
        children::output(self.command(self.binary, "").args(["stop", "--local"])).map(drop)
    }

    fn remove_cache(&self) -> Result<()> {
        self.stop()?;
        Ok(fs::remove_dir_all(self.cache()).or_else(|error| match self.cache().exists() {
            true => Err(error),
            false => Ok(()),
        })?)
    }

    fn server(&self) -> Result<Pid> {
        let log = fs::read_to_string(self.cache().join("aeterna/local/log"))?;
        let pid = log.rsplit_once("pid=").and_then(|(_, rest)| rest.split_whitespace().next());
        Ok(Pid::from_raw(pid.context("the log names no server")?.parse()?))
    }

    /// Returns the seconds until a working tree is indexed, and the bytes that it adds to the cache in the end.
    fn index(&self, tree: &str) -> Result<(f64, u64)> {
        let before = folder_size(&self.cache()).unwrap_or(0);
        let started = Instant::now();
        children::output(self.command(self.binary, tree).args(["search", "--local", NEW_WORD]))?;
        let seconds = started.elapsed().as_secs_f64();
        wait_until_idle(self.server()?, DEADLINE)?;
        Ok((seconds, folder_size(&self.cache())?.saturating_sub(before)))
    }

    /// Runs both programs in turn, and `prepare` before each pair. Their output must have the same size.
    fn compare(&self, pattern: &Pattern, prepare: impl Fn() -> Result<()>) -> Result<Times> {
        let time = |program: &Path, first: &[&str]| -> Result<(f64, Vec<u8>)> {
            let mut command = self.command(program, "first");
            command.args(first).args((pattern.kind == Kind::Literal).then_some("-F"));
            let started = Instant::now();
            let output = children::any_output(command.args(["-n", "-e", &pattern.text]))?;
            Ok((started.elapsed().as_secs_f64(), output.stdout))
        };
        let mut best = Times { ours: f64::MAX, theirs: f64::MAX, lines: 0 };
        for _ in 0..RUNS {
            prepare()?;
            let ((theirs, expected), (ours, found)) =
                (time(&self.ripgrep, &[])?, time(self.binary, &["grep"])?);
            ensure!(
                found.len() == expected.len(),
                "ripgrep finds other lines for {}",
                pattern.text
            );
            let lines = found.split(|byte| *byte == b'\n').take(RARE_LINES + 2).count() - 1;
            best = Times { ours: ours.min(best.ours), theirs: theirs.min(best.theirs), lines };
        }
        Ok(best)
    }
}

impl Drop for Folders<'_> {
    fn drop(&mut self) {
        let _ = self.stop();
        let _ = fs::remove_dir_all(&self.root);
    }
}

fn add_row(table: &mut Table, what: &str, times: Option<&Times>) {
    if let Some(Times { ours, theirs, .. }) = times {
        table.compare(what, Milliseconds(ours * 1e3), "ripgrep", Milliseconds(theirs * 1e3));
    }
}

pub(super) fn measure(bench: &Bench<'_>, binary: &Path, table: &mut Table) -> Result<()> {
    let section = children::section("bench: a working tree");
    let folders =
        Folders { binary, ripgrep: tools::ripgrep()?, root: bench.folder.join("folders") };
    let _ = fs::remove_dir_all(&folders.root);
    fs::create_dir_all(&folders.root)?;
    folders.git("", &["clone", "-q", &bench.corpus.git_dir.to_string_lossy(), "first"])?;
    folders.git("first", &["worktree", "add", "-q", "--detach", "../second"])?;
    for (round, tree) in ["first", "second"].into_iter().enumerate() {
        folders.unignore(tree)?;
        folders.change(tree, bench, round)?;
    }
    children::run(&mut Command::new("sync"))?;

    let word = |text: &str| Pattern { text: text.to_owned(), kind: Kind::Literal };
    let unindexed = folders.compare(&word(NEW_WORD), || {
        // The last command's server may not have taken its lock yet.
        std::thread::sleep(Duration::from_millis(300));
        folders.remove_cache()
    })?;
    add_row(table, "`aeterna grep`, the first command, without an index", Some(&unindexed));
    std::thread::sleep(Duration::from_millis(300));
    folders.remove_cache()?;
    let first = folders.index("first")?;

    folders.change("first", bench, 2)?;
    let sets = bench.sets()?;
    // A sample of all literals may have no rare one.
    let is_long_name = |one: &&Pattern| one.text.len() >= LONG_NAME && !one.text.contains(' ');
    let long_names = sets.literals.iter().skip(SAMPLED).filter(is_long_name).take(SAMPLED / 2);
    let sets = [&sets.literals, &sets.regexes, &sets.without_trigrams];
    let sample = sets.into_iter().flat_map(|set| set.iter().take(SAMPLED).cloned());
    let (mut all, mut rare) = (Vec::new(), Vec::new());
    for pattern in sample.chain(long_names.cloned()).chain([word("struct")]) {
        let times = folders.compare(&pattern, || Ok(()))?;
        println!(
            "{:8.1} ms, ripgrep {:8.1} ms: {}",
            times.ours * 1e3,
            times.theirs * 1e3,
            pattern.text
        );
        if pattern.kind == Kind::Literal && times.lines <= RARE_LINES {
            rare.push(Times { ..times });
        }
        all.push(times);
    }
    let by_ratio = |a: &Times, b: &Times| (a.ours / a.theirs).total_cmp(&(b.ours / b.theirs));
    rare.sort_by(by_ratio);
    all.sort_by(by_ratio);
    add_row(table, "a name in few files, p50", rare.get(rare.len() / 2));
    add_row(table, &format!("the worst ratio of {} patterns", all.len()), all.last());

    let server = folders.server()?;
    wait_until_idle(server, DEADLINE)?;
    let before = processes::process_state(server)?;
    std::thread::sleep(IDLE_TIME);
    let after = processes::process_state(server)?;
    table.state("the idle local server, processor time in 5 s", Seconds(after.cpu - before.cpu));
    table.state("the idle local server, own memory", Bytes(after.anonymous));

    let second = folders.index("second")?;
    table.compare(
        "a second worktree, until indexed",
        Seconds(second.0),
        "the first",
        Seconds(first.0),
    );
    table.compare(
        "a second worktree, added to the cache",
        Bytes(second.1),
        "the first",
        Bytes(first.1),
    );
    table.explain(format!(
        "**`aeterna grep`** runs in a clone with {CHANGED_FILES} changed files, with the same arguments as `rg`. Whole commands are timed; the best of {RUNS} runs counts."
    ));
    section.done();
    Ok(())
}
