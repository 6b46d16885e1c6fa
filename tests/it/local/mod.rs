//! Tests of the commands that search the files on disk through the local server.

mod agents;
mod changes;
mod counts;
mod erasure;
mod exactness;
mod flags;
mod git_folders;
mod guest;
mod queries;
mod server;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use aeterna_testkit::services;
use tempfile::TempDir;

use crate::harness::{Ran, aeterna, run};
use crate::requests::wait_until;

/// A user with a home folder, and thus a local server, of their own.
struct User {
    home: TempDir,
    settings: Vec<(&'static str, &'static str)>,
}

impl User {
    fn new() -> Self {
        Self::with(&[])
    }

    fn with(settings: &[(&'static str, &'static str)]) -> Self {
        Self { home: tempfile::tempdir().unwrap(), settings: settings.to_vec() }
    }

    fn cache(&self) -> PathBuf {
        self.home.path().join("cache/aeterna/local")
    }

    fn prepare(&self, mut command: Command, folder: &Path) -> Command {
        let home = self.home.path();
        command.current_dir(folder).env("HOME", home).env("XDG_CONFIG_HOME", home);
        command.env("XDG_CACHE_HOME", home.join("cache")).env_remove("RIPGREP_CONFIG_PATH");
        command.envs(self.settings.iter().copied()).stdin(Stdio::null());
        command
    }

    fn command(&self, folder: &Path, arguments: &[&str]) -> Command {
        self.prepare(aeterna(arguments), folder)
    }

    fn run(&self, folder: &Path, arguments: &[&str]) -> Ran {
        run(&mut self.command(folder, arguments))
    }

    fn grep(&self, folder: &Path, arguments: &[&str]) -> Command {
        self.command(folder, &[&["grep"], arguments].concat())
    }

    fn ripgrep(&self, folder: &Path, arguments: &[&str]) -> Command {
        let mut command = Command::new(services::require(services::RIPGREP));
        command.args(arguments);
        self.prepare(command, folder)
    }

    /// Returns the sorted lines that `aeterna search --local` prints, which must be all.
    #[track_caller]
    fn search(&self, folder: &Path, arguments: &[&str]) -> Vec<String> {
        let ran = self.run(folder, &[&["search", "--local"], arguments].concat());
        assert!(ran.code < 2, "{arguments:?}: {ran:?}\n{}", self.log());
        sorted(&ran.stdout)
    }

    /// Returns whether `aeterna grep` gets its files from the index.
    fn uses_index(&self, folder: &Path) -> bool {
        let ran = run(&mut self.grep(folder, &["--debug", "no_file_has_this"]));
        ran.stderr.contains("index used for")
    }

    /// Asks for an index of the folder unless `aeterna grep` uses one, and waits until it does.
    #[track_caller]
    fn wait_for_index(&self, folder: &Path) {
        if !self.uses_index(folder) {
            let ran = self.run(folder, &["folders", "add"]);
            assert_eq!(ran.code, 0, "{ran:?}");
        }
        wait_until("indexed", || self.uses_index(folder));
    }

    fn log(&self) -> String {
        fs::read_to_string(self.cache().join("log")).unwrap_or_default()
    }

    /// Returns the process ids of the servers that were started, the last one last.
    fn servers(&self) -> Vec<u32> {
        let log = self.log();
        let started = log.lines().filter(|line| line.contains("the local server has started"));
        started.filter_map(|line| line.split_once("pid=")?.1.trim().parse().ok()).collect()
    }

    fn has_server(&self) -> bool {
        fs::File::open(self.cache().join("lock")).is_ok_and(|lock| lock.try_lock_shared().is_err())
    }
}

impl Drop for User {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.log());
        }
        let _ = self.command(self.home.path(), &["stop", "--local"]).output();
    }
}

fn sorted(text: &str) -> Vec<String> {
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    lines.sort();
    lines
}

/// Returns the exit status and the output, in which other bytes than ASCII are escaped.
fn outcome(output: &Output) -> (Option<i32>, String) {
    (output.status.code(), output.stdout.escape_ascii().to_string().replace("\\n", "\n"))
}

fn write(folder: &Path, path: &str, content: impl AsRef<[u8]>) {
    let path = folder.join(path);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, content).unwrap();
}

/// Returns the files below a folder, hidden ones too, sorted.
fn files_below(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        match entry.file_type() {
            Ok(kind) if kind.is_dir() => files.extend(files_below(&entry.path())),
            Ok(kind) if kind.is_file() => files.push(entry.path()),
            _ => {}
        }
    }
    files.sort();
    files
}
