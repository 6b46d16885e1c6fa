//! `cargo xtask test --quick`: the black-box tests and the engine's tests, without installing anything.
//!
//! There is no list of the tests that need a server or tool: such a test ends when it asks for one, and counts as left
//! out. The rest of the suite is every test that has neither passed nor failed here, so none can be missed.

mod release_build;
mod runner;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Result, bail};

pub(super) use self::release_build::build;
use self::runner::{Outcome, Runner, Test};
use crate::build::Artifacts;

struct Target {
    package: &'static str,
    name: &'static str,
    folder: &'static str,
}

const BLACK_BOX: Target = Target { package: "aeterna-tests", name: "it", folder: "tests" };
const ENGINE: Target =
    Target { package: "aeterna-index-tests", name: "index", folder: "index/tests" };
const TARGETS: [&Target; 2] = [&BLACK_BOX, &ENGINE];

/// Prefixes of the black-box tests that must not be left out. They include the only clusters of the quick tests.
const REQUIRED: [&str; 3] = [
    "released::",
    "cluster::any_node_answers_and_a_killed_one_is_replaced",
    "cluster::with_copies_of_shards_no_answer_misses_anything_when_a_node_is_killed",
];
/// Words in the names of tests that start a cluster, as in `.config/nextest.toml`. They spend minutes waiting.
const CLUSTER_WORDS: [&str; 8] = [
    "cluster",
    "node",
    "shard",
    "replica",
    "owner_is_killed",
    "dashboards::",
    "parts::",
    "storage::",
];
/// As `test-threads` in `.config/nextest.toml`, where a large cluster takes two slots.
const SLOTS: usize = 4;

pub(super) struct Report {
    outcomes: Vec<(Test, Outcome)>,
    clusters_left_out: usize,
}

pub(super) fn run(root: &Path, built: &Artifacts) -> Result<Report> {
    let runner = Runner::start(root, built)?;
    let (required, others): (Vec<_>, Vec<_>) = runner
        .list(&BLACK_BOX)?
        .into_iter()
        .partition(|test| REQUIRED.iter().any(|prefix| test.name.starts_with(prefix)));
    let (clusters, mut others): (Vec<_>, Vec<_>) = others
        .into_iter()
        .partition(|test| CLUSTER_WORDS.iter().any(|word| test.name.contains(word)));
    others.extend(runner.list(&ENGINE)?);
    // Nodes miss their deadlines beside tests that compute.
    let mut outcomes = runner.run(required, SLOTS / 2)?;
    outcomes.extend(runner.run(others, SLOTS)?);
    Ok(Report { outcomes, clusters_left_out: clusters.len() })
}

impl Report {
    /// Fails if a test has failed, or if a required one has not run.
    pub(super) fn check(&self) -> Result<()> {
        let mut problems = Vec::new();
        let mut missing = BTreeSet::from(REQUIRED);
        for (test, outcome) in &self.outcomes {
            let required = REQUIRED.into_iter().find(|prefix| test.name.starts_with(prefix));
            missing.retain(|prefix| Some(*prefix) != required);
            match outcome {
                Outcome::Failed(output) => problems.push(format!("FAIL {test}\n{output}")),
                Outcome::Needs(need) if required.is_some() => {
                    problems.push(format!("{test} is a required quick test, but needs {need}"));
                }
                Outcome::Needs(_) | Outcome::Passed => {}
            }
        }
        for prefix in missing {
            problems.push(format!("no test starts with `{prefix}`; update {}", file!()));
        }
        if !problems.is_empty() {
            bail!("{}", problems.join("\n"));
        }
        Ok(())
    }

    /// Returns nextest's expression for the tests that have passed or failed.
    pub(super) fn filterset(&self) -> String {
        let sets = TARGETS.map(|Target { package, name, .. }| {
            let ran = self.outcomes.iter().filter(|(test, outcome)| {
                test.target.name == *name && !matches!(outcome, Outcome::Needs(_))
            });
            let tests = Vec::from_iter(ran.map(|(test, _)| test.name.as_str())).join("|");
            format!("(package(={package}) & binary(={name}) & test(/^({tests})$/))")
        });
        sets.join(" | ")
    }

    pub(super) fn print(&self) {
        let (mut passed, mut failed) = (0, 0);
        let mut needs = BTreeMap::<&str, usize>::new();
        for (_, outcome) in &self.outcomes {
            match outcome {
                Outcome::Passed => passed += 1,
                Outcome::Failed(_) => failed += 1,
                Outcome::Needs(need) => *needs.entry(need.as_str()).or_default() += 1,
            }
        }
        let count: usize = needs.values().sum();
        let needs = Vec::from_iter(needs.into_keys()).join(", ");
        println!("\n{passed} quick tests passed, {failed} failed. Left out:");
        println!("- {count} black-box tests that need a server or tool: {needs}");
        println!("- {} further black-box tests of clusters", self.clusters_left_out);
        println!("- unit tests, doc tests, fail points, and the other crates' integration tests");
        println!("- the simulation and the chaos run");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(outcomes: impl IntoIterator<Item = (&'static str, Outcome)>) -> Report {
        let test = |name: &str| Test { target: &BLACK_BOX, name: name.to_owned() };
        let outcomes = outcomes.into_iter().map(|(name, outcome)| (test(name), outcome));
        Report { outcomes: outcomes.collect(), clusters_left_out: 0 }
    }

    #[test]
    fn a_test_that_was_left_out_remains_for_nextest() {
        let report = report([
            ("a::passes", Outcome::Passed),
            ("a::asks", Outcome::Needs("redis".to_owned())),
            ("a::fails", Outcome::Failed(String::new())),
        ]);
        assert_eq!(
            report.filterset(),
            "(package(=aeterna-tests) & binary(=it) & test(/^(a::passes|a::fails)$/)) | \
             (package(=aeterna-index-tests) & binary(=index) & test(/^()$/))"
        );
    }

    #[test]
    fn required_tests_must_run_and_no_test_may_fail() {
        let with = |name, outcome| {
            let required = REQUIRED.map(|name| (name, Outcome::Passed));
            report(required.into_iter().chain([(name, outcome)])).check()
        };
        assert!(with("a::b", Outcome::Needs("redis".to_owned())).is_ok());
        assert!(with("released::b", Outcome::Needs("redis".to_owned())).is_err());
        assert!(with("a::b", Outcome::Failed(String::new())).is_err());
        assert!(report([("a::b", Outcome::Passed)]).check().is_err());
    }
}
