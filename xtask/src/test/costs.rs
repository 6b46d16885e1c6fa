//! Records the processor time of each test, with that of the processes that it waits for.
//!
//! nextest only measures elapsed time, which says little about a test that waits. So both runners start each test
//! through the hidden task `measure`, which appends a line to a file in the target folder.

use std::cmp::Reverse;
use std::fs::{self, File};
use std::io::Write;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::Duration;

use anyhow::{Context, Result};

use crate::children;

/// Each line has a test's milliseconds, a tab, and the names of its program and of the test.
const FILE: &str = "test-costs.tsv";
const LISTED_TESTS: usize = 30;

#[derive(clap::Args)]
pub(crate) struct Options {
    file: PathBuf,
    program: PathBuf,
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<String>,
}

/// Runs a test program, and ends as it has ended. The program stays in this process group, so it gets the runner's signals.
pub(crate) fn measure(options: &Options) -> Result<ExitCode> {
    let Options { file, program, arguments } = options;
    let status = Command::new(program)
        .args(arguments)
        .status()
        .with_context(|| format!("cannot start {}", program.display()))?;
    if let Some(test) = test_name(program, arguments) {
        let line = format!("{}\t{test}\n", children::processor_time().as_millis());
        // A single write keeps the lines of concurrent tests apart.
        File::options()
            .append(true)
            .open(file)
            .and_then(|mut file| file.write_all(line.as_bytes()))
            .with_context(|| format!("cannot record the test's time in {}", file.display()))?;
    }
    if let Some(signal) = status.signal() {
        signal_hook::low_level::emulate_default_handler(signal)?;
    }
    let code = status.code().and_then(|code| u8::try_from(code).ok());
    Ok(code.map_or(ExitCode::FAILURE, ExitCode::from))
}

/// Returns `None` if the arguments do not run a single test, but list the tests.
fn test_name(program: &Path, arguments: &[String]) -> Option<String> {
    let (program, _hash) = program.file_name()?.to_str()?.rsplit_once('-')?;
    let test = arguments.iter().skip_while(|argument| *argument != "--exact").nth(1)?;
    Some(format!("{program} {test}"))
}

pub(super) struct Costs {
    xtask: PathBuf,
    file: PathBuf,
}

impl Costs {
    /// Forgets the costs of the last run.
    pub(super) fn start(xtask: &Path, target_folder: &Path) -> Result<Self> {
        let file = target_folder.join(FILE);
        File::create(&file).with_context(|| format!("cannot create {}", file.display()))?;
        Ok(Self { xtask: xtask.to_owned(), file })
    }

    /// Returns a command that runs a test program with further arguments.
    pub(super) fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(&self.xtask);
        command.arg("measure").arg(&self.file).arg(program);
        command
    }

    /// Returns the option with which nextest starts its tests like [`Self::command`].
    pub(super) fn nextest_option(&self) -> Result<String> {
        let runner = serde_json::to_string(&(&self.xtask, "measure", &self.file))?;
        Ok(format!("--config=target.'cfg(all())'.runner={runner}"))
    }

    pub(super) fn print(&self) -> Result<()> {
        let text = fs::read_to_string(&self.file)?;
        println!("\n== the tests with the most processor time; {} has all", self.file.display());
        for (time, test) in dearest(&text) {
            println!("{:>12}  {test}", children::seconds(time));
        }
        Ok(())
    }
}

fn dearest(text: &str) -> Vec<(Duration, &str)> {
    let mut tests = Vec::from_iter(text.lines().filter_map(|line| {
        let (milliseconds, test) = line.split_once('\t')?;
        Some((Duration::from_millis(milliseconds.parse().ok()?), test))
    }));
    tests.sort_by_key(|(time, _)| Reverse(*time));
    tests.truncate(LISTED_TESTS);
    tests
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_is_named_by_its_program_and_its_filter() {
        let name = |line: &str| {
            let arguments = Vec::from_iter(line.split(' ').map(str::to_owned));
            test_name(Path::new("/t/deps/aeterna_index-0f3a"), &arguments)
        };
        assert_eq!(name("--exact a::b --nocapture").unwrap(), "aeterna_index a::b");
        assert_eq!(name("--nocapture --exact a::b").unwrap(), "aeterna_index a::b");
        assert_eq!(name("--list --format terse"), None);
    }

    #[test]
    fn the_dearest_tests_come_first() {
        let text = String::from_iter((1..=100).map(|time| format!("{time}\tit test{time}\n")));
        let listed = dearest(&text);
        assert_eq!(listed.len(), LISTED_TESTS);
        assert_eq!(listed[0], (Duration::from_millis(100), "it test100"));
        assert_eq!(listed[LISTED_TESTS - 1].1, "it test71");
    }
}
