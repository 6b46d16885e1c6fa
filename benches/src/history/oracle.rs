//! Asks git for samples of a repository's history, and for the answers that searches must give.

use std::collections::BTreeSet;
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::time::Duration;

use aeterna_testkit::Random;
use aeterna_xtask::git::git;
use aeterna_xtask::paths;
use anyhow::{Context, Result, bail};
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike;
use serde::{Deserialize, Serialize};

/// Minimum length of a sampled word.
const WORD_BYTES: usize = 8;
/// Maximum number of commits that are read to sample one word.
const TRIES: usize = 200;
/// Options that override the user's diff configuration.
const PLAIN_DIFF: [&str; 4] = ["--no-ext-diff", "--no-textconv", "--diff-algorithm=myers", "-M"];
/// Maximum number of commits passed in one command line.
const COMMITS_PER_CALL: usize = 5_000;

#[derive(Serialize, Deserialize)]
struct Log {
    commits: BTreeSet<String>,
    processor: Duration,
}

/// Returns a file name for a cached result that depends on these inputs.
pub(super) fn key_of(inputs: &impl Hash) -> String {
    let mut hasher = DefaultHasher::new();
    inputs.hash(&mut hasher);
    format!("{:016x}", hasher.finish())
}

/// Returns the processor time of all child processes that have exited.
fn time_of_children() -> Result<Duration> {
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN)?;
    let microseconds = (usage.user_time() + usage.system_time()).num_microseconds();
    Ok(Duration::from_micros(microseconds.try_into()?))
}

pub(crate) struct Repository {
    pub(crate) name: String,
    pub(crate) git_dir: PathBuf,
    /// Commit ids of the default branch.
    pub(super) commits: Vec<String>,
}

impl Repository {
    /// Opens each repository in a folder, bare or not, in the order of their names.
    pub(crate) fn all_in(folder: &Path) -> Result<Vec<Self>> {
        let entries =
            fs::read_dir(folder).with_context(|| format!("cannot read {}", folder.display()))?;
        let mut all = Vec::new();
        for entry in entries {
            let entry = entry?;
            let path = entry.path().canonicalize()?;
            let git_dir = if path.join(".git").is_dir() { path.join(".git") } else { path };
            if git_dir.join("HEAD").is_file() {
                let name = entry.file_name().to_string_lossy().trim_end_matches(".git").to_owned();
                let commits = git(&git_dir, &["rev-list", "HEAD"])?;
                let commits = commits.lines().map(str::to_owned).collect();
                all.push(Self { name: format!("bench/{name}"), git_dir, commits });
            }
        }
        if all.is_empty() {
            bail!("{} has no git repositories; clone some into it", folder.display());
        }
        all.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(all)
    }

    fn lines(&self, arguments: &[&str]) -> Result<BTreeSet<String>> {
        Ok(git(&self.git_dir, arguments)?.lines().map(str::to_owned).collect())
    }

    pub(super) fn any_commit(&self, random: &mut Random) -> Result<&str> {
        Ok(random.choose(&self.commits).context("a repository without commits")?)
    }

    /// Returns a word from the lines that a random commit added or removed.
    pub(super) fn changed_word(&self, random: &mut Random) -> Result<String> {
        let is_header = |line: &str| line.starts_with("+++ ") || line.starts_with("--- ");
        let is_changed = |line: &str| line.starts_with(['+', '-']) && !is_header(line);
        let show = [&["show", "--format=", "--unified=0", "--diff-merges=off"], &PLAIN_DIFF[..]];
        self.word(&show.concat(), is_changed, random)
    }

    /// Returns a word from the subject of a random commit.
    pub(super) fn message_word(&self, random: &mut Random) -> Result<String> {
        self.word(&["show", "--no-patch", "--format=%s"], |_| true, random)
    }

    fn word(
        &self,
        show: &[&str],
        keep: impl Fn(&str) -> bool,
        random: &mut Random,
    ) -> Result<String> {
        for _ in 0..TRIES {
            let text = git(&self.git_dir, &[show, &[self.any_commit(random)?]].concat())?;
            let lines = text.lines().filter(|line| keep(line));
            let words =
                lines.flat_map(|line| line.split(|c: char| !c.is_ascii_alphanumeric() && c != '_'));
            let words: Vec<&str> = words.filter(|word| word.len() >= WORD_BYTES).collect();
            if let Some(word) = random.choose(&words) {
                return Ok((*word).to_owned());
            }
        }
        bail!("{TRIES} commits of {} have no word of {WORD_BYTES} characters", self.name)
    }

    /// Runs `git log -G`. It takes longer than the rest of the benchmark, so later runs reuse its result and its time.
    fn log_of_changes(&self, regex: &str, from: &[&str]) -> Result<Log> {
        let arguments = [&["log", "--format=%H", "-G", regex], &PLAIN_DIFF[..], from].concat();
        let folder = paths::cache()?.join("bench/history-logs");
        let file = folder.join(key_of(&(self.commits.first(), &arguments)));
        if let Some(log) = fs::read(&file).ok().and_then(|text| serde_json::from_slice(&text).ok())
        {
            return Ok(log);
        }
        let before = time_of_children()?;
        let commits = self.lines(&arguments)?;
        let log = Log { commits, processor: time_of_children()?.saturating_sub(before) };
        fs::create_dir_all(&folder)?;
        fs::write(file, serde_json::to_vec(&log)?)?;
        Ok(log)
    }

    /// Returns the processor time of `git log -G` over the whole history.
    pub(super) fn time_of_git(&self, word: &str) -> Result<Duration> {
        Ok(self.log_of_changes(word, &["HEAD"])?.processor)
    }

    /// Returns the commits that `git log -G` finds for each word. The whole history is read only once.
    pub(super) fn changing(&self, words: &[String]) -> Result<Vec<BTreeSet<String>>> {
        let any = self.log_of_changes(&words.join("|"), &["HEAD"])?;
        let any: Vec<&str> = any.commits.iter().map(String::as_str).collect();
        let of_word = |word: &String| {
            let mut found = BTreeSet::new();
            for commits in any.chunks(COMMITS_PER_CALL) {
                let from = [&["--no-walk"], commits].concat();
                found.extend(self.log_of_changes(word, &from)?.commits);
            }
            Ok(found)
        };
        words.iter().map(of_word).collect()
    }

    pub(super) fn merges(&self) -> Result<BTreeSet<String>> {
        self.lines(&["rev-list", "--merges", "HEAD"])
    }

    /// Returns the commits that `git log --grep` finds.
    pub(super) fn mentioning(&self, word: &str) -> Result<BTreeSet<String>> {
        self.lines(&["log", "--format=%H", "--fixed-strings", "--grep", word, "HEAD"])
    }

    /// Returns the text files in which `git grep` finds `word` at a commit.
    pub(super) fn files_with(&self, commit: &str, word: &str) -> Result<BTreeSet<String>> {
        let mut command = std::process::Command::new("git");
        command.arg("--git-dir").arg(&self.git_dir);
        let output = aeterna_xtask::children::any_output(
            command.args(["grep", "-IlFz", "-e", word, commit]),
        )?;
        // The status is 1 if nothing matches.
        if !matches!(output.status.code(), Some(0 | 1)) {
            bail!("git grep failed: {}", String::from_utf8_lossy(&output.stderr));
        }
        let text = String::from_utf8_lossy(&output.stdout);
        let paths = text.split('\0').filter_map(|found| found.split_once(':'));
        Ok(paths.map(|(_, path)| path.to_owned()).collect())
    }

    /// Returns the size of the text files in the newest commit.
    pub(super) fn text_bytes(&self) -> Result<u64> {
        let texts = self.files_with("HEAD", "")?;
        let listing = git(&self.git_dir, &["ls-tree", "-r", "-l", "-z", "HEAD"])?;
        let size = |entry: &str| {
            let (about, _) = entry.split_once('\t').filter(|(_, path)| texts.contains(*path))?;
            about.rsplit(' ').next()?.parse::<u64>().ok()
        };
        Ok(listing.split('\0').filter_map(size).sum())
    }
}
