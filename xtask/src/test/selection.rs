//! Translates arguments of `cargo test` into the targets to build and run.
//!
//! Cargo resolves features for the selected packages only, so `cargo test -p CRATE` compiles many dependencies a second
//! time. With `--workspace --lib`, it compiles the unit tests of all libraries instead. So cargo gets the selected
//! packages, and all packages without a library: these add their features, but no target. `tests/features/` is such a
//! package, and enables the features that the others lack.

use std::path::Path;

use anyhow::{Result, bail};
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
    filters: Vec<String>,
    #[arg(last = true)]
    for_programs: Vec<String>,
}

#[derive(Default)]
pub(super) struct Plan {
    /// The selected targets, each with the name of its package.
    pub(super) targets: Vec<(String, Target)>,
    pub(super) needs_aeterna: bool,
    pub(super) has_doc_tests: bool,
    /// The options with which cargo selects the packages.
    pub(super) packages: Vec<String>,
}

#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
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

    fn is_library(&self) -> bool {
        self.is("lib") || self.is("proc-macro")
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
        self.filters.iter().chain(&self.for_programs)
    }

    /// Returns the last arguments for nextest. It refuses [`NO_CAPTURE`] after `--`, but has an option of its own.
    pub(super) fn nextest_arguments(&self) -> Vec<&str> {
        let (no_capture, others): (Vec<&str>, Vec<&str>) =
            self.test_arguments().map(String::as_str).partition(|one| NO_CAPTURE.contains(one));
        let option = no_capture.first().map(|_| "--no-capture");
        option.into_iter().chain(["--"]).chain(others).collect()
    }

    pub(super) fn plan(&self, root: &Path) -> Result<Plan> {
        self.plan_for(&build::metadata::<Metadata>(root)?.packages)
    }

    fn plan_for(&self, all: &[Package]) -> Result<Plan> {
        let names: Vec<&str> = all.iter().map(|package| package.name.as_str()).collect();
        if let Some(name) = self.package.iter().find(|name| !names.contains(&name.as_str())) {
            bail!("there is no package `{name}`; choose one of: {}", names.join(", "));
        }
        let mut plan = Plan::default();
        let is_filtered = self.test_arguments().next().is_some();
        let wants_doc_tests = self.doc || !(self.names_targets() || is_filtered);
        for package in all {
            let is_selected = self.selects_package(&package.name);
            if is_selected || !package.targets.iter().any(Target::is_library) {
                plan.packages.push(format!("--package={}", package.name));
            }
            if !is_selected {
                continue;
            }
            for target in package.targets.iter().filter(|target| self.selects(target)) {
                plan.needs_aeterna |= package.name == BLACK_BOX;
                plan.targets.push((package.name.clone(), target.clone()));
            }
            plan.has_doc_tests |= wants_doc_tests && package.targets.iter().any(|one| one.doctest);
        }
        for name in self.test.iter().chain(&self.bin) {
            if !plan.targets.iter().any(|(_, target)| target.name == *name) {
                bail!("the selected packages have no test or program `{name}`");
            }
        }
        if plan.targets.is_empty() && !plan.has_doc_tests {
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
            self.lib && target.is_library()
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
    use std::collections::BTreeSet;

    use super::*;
    use crate::paths;

    fn package(name: &str, targets: &[(&str, &str)]) -> Package {
        let target = |(kind, name): &(&str, &str)| Target {
            name: (*name).to_owned(),
            kind: vec![(*kind).to_owned()],
            test: *kind != "example",
            doctest: *kind == "lib",
        };
        Package { name: format!("aeterna-{name}"), targets: targets.iter().map(target).collect() }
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
        parse(line).unwrap().plan_for(&packages)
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
        assert!(plan.has_doc_tests);
        let packages = ["repo", "node", "tests"].map(|name| format!("--package=aeterna-{name}"));
        assert_eq!(plan.packages, packages);
    }

    /// Returns the units that cargo compiles for some arguments in the real workspace.
    fn units(line: &str, targets: &str) -> BTreeSet<String> {
        let root = paths::workspace().unwrap();
        let plan = parse(line).unwrap().plan(&root).unwrap();
        let mut command = build::cargo(&root);
        build::select_as_tested(command.args(["test", targets]), &plan.packages);
        build::units(&mut command)
    }

    #[test]
    fn the_unit_tests_of_one_crate_are_one_compilation_in_the_shared_build() {
        let is_test = |unit: &&String| unit.contains(r#" "test" "#);
        let shared = units("--workspace", "--all-targets");
        let index = units("-p aeterna-index --lib", "--lib");
        assert_eq!(index.iter().filter(is_test).count(), 1);
        assert!(index.is_subset(&shared));

        // A further package can only add features, so this covers every other selection.
        let least = units("-p aeterna-node", "--all-targets");
        let lacking = Vec::from_iter(shared.difference(&least).filter(|unit| !is_test(unit)));
        assert!(lacking.is_empty(), "add these to tests/features/Cargo.toml: {lacking:#?}");
    }

    /// The comparison above cannot see this: `Cargo.toml` has the reason, at `build-override`.
    #[test]
    fn macros_share_no_compilation_with_the_tested_code() {
        let root = paths::workspace().unwrap();
        let graph = build::unit_graph(build::as_tested(&root, "test").arg("--all-targets"));
        let of_macros = graph.iter().filter(|unit| unit["target"]["name"] == "proc_macro2");
        assert_eq!(of_macros.count(), 2, "one for the macros, and one for their tests");
    }

    #[test]
    fn a_filter_or_a_target_leaves_out_doc_tests() {
        for line in ["jobs", "-- jobs", "--lib", "--test repo", "-p aeterna-node"] {
            assert!(!plan(line).unwrap().has_doc_tests, "{line}");
        }
        assert!(plan("--doc jobs").unwrap().has_doc_tests);
    }

    #[test]
    fn filters_and_flags_reach_the_programs() {
        let selection = parse("jobs --test repo tokens -- --exact").unwrap();
        assert_eq!(Vec::from_iter(selection.test_arguments()), ["jobs", "tokens", "--exact"]);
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
