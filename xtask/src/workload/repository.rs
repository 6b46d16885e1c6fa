//! Git repositories whose contents follow from the repository's name and the commit's number.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};

use super::Forge;

/// Text that clients search for. Only the files of [`marked_files`] and the commits' messages contain it.
pub(super) const MARK: &str = "chaosmark";
/// A file that every commit changes. Its only line is [`marked_line`].
pub(super) const CHANGED: &str = "first.txt";
/// A file that every commit changes. Its first line is [`definition_line`].
pub(super) const DEFINING: &str = "ledger.py";
pub(super) const FUNCTION: &str = "balance_ledger";
/// The file and the line that call [`FUNCTION`].
pub(super) const CALL: (&str, u32) = ("main.py", 3);
/// A tag that is not indexed.
pub(super) const TAG: &str = "v1";
/// Number of the commit that has the tag.
pub(crate) const TAGGED: u32 = 1;
/// Number of file names that commits rotate through: each commit adds one of these files and deletes another.
const ROTATING_FILES: u32 = 3;

pub struct Repository {
    pub name: String,
    pub url: String,
    /// Ids of the commits, oldest first. Their numbers start at 1.
    pub commits: Vec<String>,
    folder: PathBuf,
    /// Further files of the first commit, with their contents.
    ballast: Vec<(String, String)>,
}

impl Repository {
    /// Creates a repository without commits.
    pub fn new(forge: &Forge, name: &str, ballast: Vec<(String, String)>) -> Result<Self> {
        let folder = forge.folder().join(name);
        fs::create_dir_all(&folder)?;
        let init = ["init", "--quiet", "--bare", "--template=", "--initial-branch=main"];
        output(git(&folder).args(init), b"")?;
        let url = forge.url_of(name);
        Ok(Self { name: name.to_owned(), url, commits: Vec::new(), folder, ballast })
    }

    /// Returns the number of the newest commit.
    pub fn newest(&self) -> u32 {
        u32::try_from(self.commits.len()).unwrap_or(u32::MAX)
    }

    /// Adds a commit to the default branch, and returns its id.
    pub fn push(&mut self) -> Result<String> {
        let number = self.newest() + 1;
        let data = |text: &str| format!("data {}\n{text}\n", text.len());
        let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
        let mut stream = "commit refs/heads/main\nmark :1\n".to_owned();
        writeln!(stream, "committer a <a@example.com> {now} +0000")?;
        stream += &data(&marked_line(&self.name, number));
        if let Some(parent) = self.commits.last() {
            writeln!(stream, "from {parent}\nD {}", turn(number + 1))?;
        }
        let files = marked_files(&self.name, number).into_iter().chain(sources(&self.name, number));
        for (path, text) in files.chain(self.ballast.drain(..)) {
            write!(stream, "M 644 inline {path}\n{}", data(&text))?;
        }
        if number == TAGGED {
            writeln!(stream, "reset refs/tags/{TAG}\nfrom :1\n")?;
        }
        stream += "get-mark :1\n";
        let id = output(git(&self.folder).args(["fast-import", "--quiet"]), stream.as_bytes())?;
        let id = String::from_utf8(id)?.trim().to_owned();
        self.commits.push(id.clone());
        Ok(id)
    }
}

/// Returns the line of [`CHANGED`] in a commit, which is also the commit's message.
pub(super) fn marked_line(repository: &str, number: u32) -> String {
    format!("{MARK} {repository} {number}")
}

pub(super) fn definition_line(repository: &str, number: u32) -> String {
    format!("def {FUNCTION}(accounts):  # {repository} {number}")
}

/// Returns the files of a commit that contain [`MARK`], with their contents.
pub(super) fn marked_files(repository: &str, number: u32) -> BTreeMap<String, String> {
    let text = marked_line(repository, number) + "\n";
    let names = [CHANGED.to_owned(), "z/last.txt".to_owned()];
    let turns = (1..=number).rev().take(ROTATING_FILES as usize - 1);
    let turns = turns.map(|number| (turn(number), format!("{MARK} {repository} turn {number}\n")));
    names.map(|name| (name, text.clone())).into_iter().chain(turns).collect()
}

fn turn(number: u32) -> String {
    format!("turn/{}.txt", number % ROTATING_FILES)
}

fn sources(repository: &str, number: u32) -> [(String, String); 2] {
    let definition = definition_line(repository, number) + "\n    return sum(accounts)\n";
    let call = format!("from ledger import {FUNCTION}\n\n{FUNCTION}([])\n");
    [(DEFINING.to_owned(), definition), (CALL.0.to_owned(), call)]
}

/// Returns a git command that ignores the configuration of the user and the system.
pub(super) fn git(folder: &Path) -> Command {
    let mut command = Command::new("git");
    command.current_dir(folder);
    command.envs([("GIT_CONFIG_NOSYSTEM", "1"), ("GIT_CONFIG_GLOBAL", "/dev/null")]);
    command
}

/// Runs a command that reads all its input before it prints much.
pub(super) fn output(command: &mut Command, input: &[u8]) -> Result<Vec<u8>> {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().context("cannot run git")?;
    let written = child.stdin.take().context("git has no input")?.write_all(input);
    let output = child.wait_with_output()?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "git {:?}: {}", command.get_args(), errors.trim());
    written?;
    Ok(output.stdout)
}
