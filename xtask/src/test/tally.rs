//! Runs tests, and adds up their results.

use std::cmp::Reverse;
use std::process::{Command, ExitStatus, Output};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use parking_lot::Mutex;

use crate::children;

/// Concurrent runs. Together, they overload the processors, so that tests also experience delays.
const AT_ONCE: usize = 4;
/// Number of lines of a panic's message that are repeated at the end, and number of panics.
const PANIC_LINES: usize = 12;
const MAX_PANICS: usize = 10;

#[derive(Default, Debug, PartialEq)]
pub(super) struct Tally {
    passed: u64,
    failed: u64,
    ignored: u64,
    /// Failures without a result line: a test binary that crashed or could not be built.
    broken: Vec<String>,
    /// The first lines of the panics of failed tests. A reader of a long log may only have its end.
    panics: Vec<Vec<String>>,
    is_in_panic: bool,
    /// The time that each program took, with its title.
    times: Vec<(Duration, String)>,
}

/// A command that has ended, and whose output has not been shown.
pub(super) struct Captured {
    title: &'static str,
    command: Command,
    output: Output,
    duration: Duration,
}

pub(super) fn capture_each(commands: Vec<(&'static str, Command)>) -> Vec<Result<Captured>> {
    let capture = |(title, mut command)| {
        let started = Instant::now();
        let output = children::any_output(&mut command)?;
        Ok(Captured { title, command, output, duration: started.elapsed() })
    };
    commands.into_iter().map(capture).collect()
}

impl Tally {
    /// Prints the output of a command, and counts its tests.
    pub(super) fn report(&mut self, run: &Captured) -> Result<()> {
        let Captured { title, command, output, duration } = run;
        let text = String::from_utf8_lossy(&output.stdout);
        println!("\n== {title}\n{}{text}", String::from_utf8_lossy(&output.stderr));
        println!("-- {title}, in the background: {}", children::seconds(*duration));
        self.times.push((*duration, format!("{title}, in the background")));
        let failed = self.failed;
        text.lines().for_each(|line| self.add(line));
        self.ended(command, output.status, failed)
    }

    /// Records a failure instead of returning it, so that the remaining tests still run. After a signal, the error is
    /// returned.
    pub(super) fn note(&mut self, outcome: Result<()>) -> Result<()> {
        match outcome {
            Err(error) if children::interrupted().is_none() => {
                self.broken.push(format!("{error:#}"));
                Ok(())
            }
            other => other,
        }
    }

    /// Runs tests with visible output.
    pub(super) fn run(&mut self, title: &str, command: &mut Command) -> Result<()> {
        let section = children::section(title);
        let started = Instant::now();
        let failed = self.failed;
        let status = children::run_by_line(command, |line| {
            println!("{line}");
            self.add(line);
        })?;
        self.times.push((started.elapsed(), title.to_owned()));
        section.done();
        self.ended(command, status, failed)
    }

    /// Runs several tests at the same time. Their output is only shown if they fail.
    pub(super) fn run_concurrently(&mut self, commands: Vec<Command>) -> Result<()> {
        let total = commands.len();
        let queue = Mutex::new(commands);
        let next = || queue.lock().pop();
        let (sender, ended) = mpsc::channel();
        std::thread::scope(|scope| {
            for _ in 0..AT_ONCE {
                let sender = sender.clone();
                scope.spawn(move || {
                    while let Some(mut command) = next() {
                        let started = Instant::now();
                        let output = children::any_output(&mut command);
                        if sender.send((command, output, started.elapsed())).is_err() {
                            break;
                        }
                    }
                });
            }
            drop(sender);
            for (number, (command, output, duration)) in (1..).zip(ended) {
                let output = output?;
                let (passed, failed) = (self.passed, self.failed);
                let text = String::from_utf8_lossy(&output.stdout);
                text.lines().for_each(|line| self.add(line));
                if !output.status.success() {
                    println!("{text}{}", String::from_utf8_lossy(&output.stderr));
                }
                self.ended(&command, output.status, failed)?;
                println!(
                    "run {number} of {total}: {} passed, {} failed, {}",
                    self.passed - passed,
                    self.failed - failed,
                    children::seconds(duration)
                );
            }
            Ok(())
        })
    }

    /// Records a command that failed without a failed test, such as by a crash. `failed` is the number of failed tests
    /// before the command ran.
    fn ended(&mut self, command: &Command, status: ExitStatus, failed: u64) -> Result<()> {
        if self.failed > failed && children::interrupted().is_none() {
            return Ok(());
        }
        self.note(children::succeeded(command, status))
    }

    fn keep_panic(&mut self, line: &str) {
        if line.starts_with("thread '") && line.contains(" panicked at ") {
            self.is_in_panic = self.panics.len() < MAX_PANICS;
            self.panics.extend(self.is_in_panic.then(Vec::new));
        }
        if let Some(lines) = self.panics.last_mut().filter(|_| self.is_in_panic) {
            lines.push(line.to_owned());
            self.is_in_panic = !line.is_empty() && lines.len() < PANIC_LINES;
        }
    }

    /// Reads a line of output. Counts are in lines such as `test result: ok. 3 passed; 0 failed; 0 ignored; …`.
    fn add(&mut self, line: &str) {
        self.keep_panic(line);
        let Some(counts) = line.strip_prefix("test result: ") else {
            return;
        };
        let Some((_, counts)) = counts.split_once(". ") else {
            return;
        };
        for count in counts.split("; ") {
            let Some((number, what)) = count.split_once(' ') else {
                continue;
            };
            let Ok(number) = number.parse::<u64>() else {
                continue;
            };
            match what {
                "passed" => self.passed += number,
                "failed" => self.failed += number,
                "ignored" => self.ignored += number,
                _ => {}
            }
        }
    }

    /// Prints the times, longest first, and the totals, and fails unless all tests have run and passed.
    pub(super) fn conclude(mut self, started: Instant) -> Result<()> {
        println!("\n== all tests: {}", children::seconds(started.elapsed()));
        self.times.sort_by_key(|(duration, _)| Reverse(*duration));
        for (duration, title) in &self.times {
            println!("{:>12}  {title}", children::seconds(*duration));
        }
        for problem in self.panics.iter().flatten().chain(&self.broken) {
            println!("{problem}");
        }
        println!("{} passed, {} failed", self.passed, self.failed);
        if self.failed > 0 || !self.broken.is_empty() {
            bail!("there are failures, listed above");
        }
        if self.ignored > 0 {
            bail!("{} tests were ignored: a test is run or deleted", self.ignored);
        }
        if self.passed == 0 {
            bail!("no test was run");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closing_lines_add_up() {
        let mut tally = Tally::default();
        tally.add("running 4 tests");
        tally.add("test result: ok. 3 passed; 0 failed; 1 ignored; 0 measured; 9 filtered out; finished in 0.00s");
        tally.add("test result: FAILED. 2 passed; 5 failed; 0 ignored; 0 measured; 0 filtered out; finished in 1.20s");
        assert_eq!(tally, Tally { passed: 5, failed: 5, ignored: 1, ..Tally::default() });
    }

    #[test]
    fn the_beginning_of_each_panic_is_kept() {
        let mut tally = Tally::default();
        let output = "printed\nthread 'a' (7) panicked at a.rs:1:2:\nwhy\n\nfailures:\n";
        output.lines().for_each(|line| tally.add(line));
        assert_eq!(tally.panics, [["thread 'a' (7) panicked at a.rs:1:2:", "why", ""]]);
        let long = format!("thread 'b' panicked at b.rs:1:2:\n{}", "more\n".repeat(100));
        long.repeat(100).lines().for_each(|line| tally.add(line));
        assert_eq!(tally.panics.len(), MAX_PANICS);
        assert_eq!(tally.panics[MAX_PANICS - 1].len(), PANIC_LINES);
    }

    #[test]
    fn ignored_tests_and_no_tests_are_failures() {
        let ignored = Tally { passed: 1, ignored: 1, ..Tally::default() };
        assert!(ignored.conclude(Instant::now()).is_err());
        assert!(Tally::default().conclude(Instant::now()).is_err());
        let passed = Tally { passed: 1, ..Tally::default() };
        assert!(passed.conclude(Instant::now()).is_ok());
    }

    #[test]
    fn a_test_binary_that_crashes_is_a_failure() {
        let mut tally = Tally { passed: 1, ..Tally::default() };
        tally.run("crash", Command::new("sh").args(["-c", "kill -SEGV $$"])).unwrap();
        assert!(tally.conclude(Instant::now()).is_err());
    }

    #[test]
    fn background_commands_count_and_can_fail_the_run() {
        let shell = |script: &str| {
            let mut command = Command::new("sh");
            command.args(["-c", script]);
            ("title", command)
        };
        let passes = "echo 'test result: ok. 2 passed; 0 failed; 0 ignored'";
        let mut tally = Tally::default();
        for run in capture_each(vec![shell("exit 1"), shell(passes)]) {
            tally.report(&run.unwrap()).unwrap();
        }
        assert_eq!((tally.passed, tally.broken.len()), (2, 1));
        assert!(tally.conclude(Instant::now()).is_err());
    }

    #[test]
    fn concurrent_runs_all_count() {
        let run = |script: &str| {
            let mut command = Command::new("sh");
            command.args(["-c", script]);
            command
        };
        let passes = "echo 'test result: ok. 2 passed; 0 failed; 0 ignored'";
        let fails = "echo 'test result: FAILED. 1 passed; 1 failed; 0 ignored'; exit 101";
        let scripts = [passes, fails, "kill -SEGV $$", passes, passes, passes];
        let mut tally = Tally::default();
        tally.run_concurrently(scripts.map(run).into()).unwrap();
        assert_eq!((tally.passed, tally.failed, tally.broken.len()), (9, 1, 1));
    }
}
