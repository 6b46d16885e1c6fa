//! Translates arguments of `cargo test` into the targets to build and run.
//!
//! Cargo resolves features for the selected packages only, so `cargo test -p CRATE` compiles many dependencies a second
//! time. Here, cargo always gets the whole workspace and a list of targets. It cannot name a single library that way,
//! so it builds the unit tests of all libraries, of which only the selected ones run.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use clap::Parser;
use serde::Deserialize;

use super::MISTAKES;
use crate::build;

/// The package whose tests run the program `aeterna`.
const BLACK_BOX: &str = "aeterna-tests";
/// The flags with which a test program prints the output of its tests.
const NO_CAPTURE: [&str; 2] = ["--nocapture", "--no-capture"];

/// The arguments of `cargo test` that select tests.
#[derive(Parser)]
pub(super) struct Selection {
    #[arg(short, long)]
    package: Vec<String>,
    #[arg(long, alias = "all")]
    workspace: bool,
    #[arg(long)]
    exclude: Vec<String>,
    #[arg(long)]
    lib: bool,
    #[arg(long)]
    bins: bool,
    #[arg(long)]
    bin: Vec<String>,
    #[arg(long)]
    test: Vec<String>,
    #[arg(long, alias = "all-targets")]
    tests: bool,
    #[arg(long)]
    doc: bool,
    /// All selected programs run in any case.
    #[arg(long = "no-fail-fast")]
    _no_fail_fast: bool,
    filter: Option<String>,
    #[arg(last = true)]
    for_programs: Vec<String>,
}

#[derive(Default)]
pub(super) struct Plan {
    /// The selected targets, each with the name of its package.
    pub(super) targets: Vec<(String, Target)>,
    pub(super) needs_aeterna: bool,
    /// Filters for the doc tests, whose names start with their file's path; `None` if they do not run.
    pub(super) doc_filters: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    manifest_path: PathBuf,
    targets: Vec<Target>,
}

#[derive(Clone, Deserialize)]
pub(super) struct Target {
    name: String,
    kind: Vec<String>,
    test: bool,
    doctest: bool,
}

impl Target {
    fn is(&self, kind: &str) -> bool {
        self.kind.iter().any(|own| own == kind)
    }
}

impl Selection {
    /// Returns `None` if an argument does something other than selecting tests.
    pub(super) fn parse(arguments: &[String]) -> Option<Self> {
        let arguments = arguments.iter().map(String::as_str);
        Self::try_parse_from(std::iter::once("test").chain(arguments)).ok()
    }

    /// Returns the arguments for each test program.
    pub(super) fn test_arguments(&self) -> impl Iterator<Item = &String> {
        self.filter.iter().chain(&self.for_programs)
    }

    /// Returns the last arguments for nextest. It refuses [`NO_CAPTURE`] after `--`, but has an option of its own.
    pub(super) fn nextest_arguments(&self) -> Vec<&str> {
        let (no_capture, others): (Vec<&str>, Vec<&str>) =
            self.test_arguments().map(String::as_str).partition(|one| NO_CAPTURE.contains(one));
        let option = no_capture.first().map(|_| "--no-capture");
        option.into_iter().chain(["--"]).chain(others).collect()
    }

    pub(super) fn plan(&self, root: &Path) -> Result<Plan> {
        self.plan_for(root, &build::metadata::<Metadata>(root)?.packages)
    }

    fn plan_for(&self, root: &Path, all: &[Package]) -> Result<Plan> {
        let names: Vec<&str> = all.iter().map(|package| package.name.as_str()).collect();
        if let Some(name) = self.package.iter().find(|name| !names.contains(&name.as_str())) {
            bail!("there is no package `{name}`; choose one of: {}", names.join(", "));
        }
        let mut plan = Plan::default();
        let mut documented = Vec::new();
        for package in all.iter().filter(|package| self.selects_package(&package.name)) {
            let folder = package.manifest_path.parent().context("a manifest without a folder")?;
            for target in package.targets.iter().filter(|target| self.selects(target)) {
                plan.needs_aeterna |= package.name == BLACK_BOX;
                plan.targets.push((package.name.clone(), target.clone()));
            }
            if package.targets.iter().any(|target| target.doctest) {
                documented.push(format!("{}/src/", folder.strip_prefix(root)?.display()));
            }
        }
        for name in self.test.iter().chain(&self.bin) {
            if !plan.targets.iter().any(|(_, target)| target.name == *name) {
                bail!("the selected packages have no test or program `{name}`");
            }
        }
        let is_filtered = self.test_arguments().next().is_some();
        if !documented.is_empty() && (self.doc || !(self.names_targets() || is_filtered)) {
            // A test runs if it matches any filter, so the folders would defeat the user's filter.
            plan.doc_filters = Some(if self.filter.is_some() { Vec::new() } else { documented });
        }
        if plan.targets.is_empty() && plan.doc_filters.is_none() {
            bail!("the selected packages have no tests of that kind");
        }
        Ok(plan)
    }

    fn selects_package(&self, name: &String) -> bool {
        let is_named = self.workspace || self.package.is_empty() || self.package.contains(name);
        is_named && !self.exclude.contains(name)
    }

    fn names_targets(&self) -> bool {
        let names_kinds = self.lib || self.bins || self.tests || self.doc;
        names_kinds || !self.bin.is_empty() || !self.test.is_empty()
    }

    fn selects(&self, target: &Target) -> bool {
        let takes_all = self.tests || !self.names_targets();
        let is_named = if target.is("test") {
            self.test.contains(&target.name)
        } else if target.is("bin") {
            self.bins || self.bin.contains(&target.name)
        } else {
            self.lib && target.is("lib")
        };
        is_named || (takes_all && target.test && target.name != MISTAKES)
    }
}

impl Plan {
    /// Returns the options that make cargo build the selected targets.
    pub(super) fn cargo_arguments(&self) -> Vec<&str> {
        let mut arguments = Vec::new();
        for (_, target) in &self.targets {
            if target.is("test") {
                arguments.extend(["--test", target.name.as_str()]);
            } else if target.is("bin") {
                arguments.extend(["--bin", target.name.as_str()]);
            } else if !arguments.contains(&"--lib") {
                arguments.push("--lib");
            }
        }
        arguments
    }

    /// Returns the expression with which nextest runs only the selected targets.
    pub(super) fn filterset(&self) -> String {
        let programs = self
            .targets
            .iter()
            .map(|(package, target)| format!("(package(={package}) & binary(={}))", target.name));
        Vec::from_iter(programs).join(" | ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn package(name: &str, targets: &[(&str, &str)]) -> Package {
        let target = |(kind, name): &(&str, &str)| Target {
            name: (*name).to_owned(),
            kind: vec![(*kind).to_owned()],
            test: *kind != "example",
            doctest: *kind == "lib",
        };
        Package {
            name: format!("aeterna-{name}"),
            manifest_path: format!("/w/{name}/Cargo.toml").into(),
            targets: targets.iter().map(target).collect(),
        }
    }

    fn parse(line: &str) -> Option<Selection> {
        Selection::parse(&Vec::from_iter(line.split_whitespace().map(str::to_owned)))
    }

    fn plan(line: &str) -> Result<Plan> {
        let packages = [
            package("repo", &[("lib", "aeterna_repo"), ("example", "jobs"), ("test", "repo")]),
            package("simulation", &[("lib", "aeterna_simulation"), ("test", MISTAKES)]),
            package("node", &[("bin", "aeterna")]),
            package("tests", &[("test", "it")]),
        ];
        parse(line).unwrap().plan_for(Path::new("/w"), &packages)
    }

    #[test]
    fn only_the_needed_targets_are_built() {
        for (line, built, needs_aeterna) in [
            ("", "--lib --test repo --bin aeterna --test it", true),
            ("-p aeterna-repo jobs", "--lib --test repo", false),
            ("-p aeterna-node", "--bin aeterna", false),
            ("-p aeterna-tests released", "--test it", true),
            ("--lib --no-fail-fast", "--lib", false),
            ("--workspace --test repo jobs", "--test repo", false),
            ("--test mistakes -- --nocapture", "--test mistakes", false),
            ("--workspace --exclude aeterna-tests", "--lib --test repo --bin aeterna", false),
            ("--doc", "", false),
        ] {
            let plan = plan(line).unwrap();
            assert_eq!(plan.cargo_arguments().join(" "), built, "{line}");
            assert_eq!(plan.needs_aeterna, needs_aeterna, "{line}");
        }
    }

    #[test]
    fn only_the_selected_package_runs() {
        let plan = plan("-p aeterna-repo").unwrap();
        let programs = ["aeterna_repo", "repo"];
        let programs = programs.map(|name| format!("(package(=aeterna-repo) & binary(={name}))"));
        assert_eq!(plan.filterset(), programs.join(" | "));
        assert_eq!(plan.doc_filters.unwrap(), ["repo/src/"]);
    }

    #[test]
    fn a_filter_or_a_target_leaves_out_doc_tests() {
        for line in ["jobs", "-- jobs", "--lib", "--test repo", "-p aeterna-node"] {
            assert_eq!(plan(line).unwrap().doc_filters, None, "{line}");
        }
        assert_eq!(plan("--doc jobs").unwrap().doc_filters, Some(Vec::new()));
    }

    #[test]
    fn filters_and_flags_reach_the_programs() {
        let selection = parse("--test repo jobs -- --exact").unwrap();
        assert_eq!(Vec::from_iter(selection.test_arguments()), ["jobs", "--exact"]);
        assert!(parse("--release jobs").is_none());
    }

    #[test]
    fn nextest_gets_its_own_option_for_the_output_of_tests() {
        for (line, expected) in [
            ("jobs -- --exact", "-- jobs --exact"),
            ("jobs -- --nocapture --exact", "--no-capture -- jobs --exact"),
            ("-- --nocapture --no-capture", "--no-capture --"),
        ] {
            assert_eq!(parse(line).unwrap().nextest_arguments().join(" "), expected, "{line}");
        }
    }

    #[test]
    fn selecting_nothing_is_an_error() {
        for line in ["-p repo", "--test nothing", "-p aeterna-node --lib", "--lib --bin nothing"] {
            assert!(plan(line).is_err(), "{line}");
        }
    }
}
