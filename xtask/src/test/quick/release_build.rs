//! Builds the quick tests against the crates of `cargo build --release`.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use super::TARGETS;
use crate::build::{AETERNA, Artifacts, cargo, run};

/// Builds the tests, and the program unless it is up to date.
pub(in crate::test) fn build(root: &Path) -> Result<Artifacts> {
    run(&mut command(root))
}

/// Cargo unites the features of the selected packages, so the program's package has to be among them.
fn command(root: &Path) -> Command {
    let mut command = cargo(root);
    command.args(["build", "--release", "--package", "aeterna-node", "--bin", AETERNA]);
    for target in TARGETS {
        command.args(["--package", target.package, "--test", target.name]);
    }
    command
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::build::{unit_graph, units};
    use crate::paths;

    #[test]
    fn packages_optimise_every_crate() {
        let root = paths::workspace().unwrap();
        // With a target, cargo tells the program's crates from those that only run during the build.
        let build = ["build", "--profile=dist", "--target=host-tuple"];
        let all = unit_graph(cargo(&root).args(build));
        let linked = all.iter().filter(|unit| !unit["platform"].is_null());
        let (hot, cold): (Vec<_>, Vec<_>) =
            linked.partition(|unit| unit["profile"]["opt_level"] == "3");
        let cold = Vec::from_iter(cold.iter().map(|unit| unit["pkg_id"].as_str().unwrap()));
        assert!(!hot.is_empty());
        assert!(cold.is_empty(), "add these to `[profile.dist.package]`: {cold:#?}");
    }

    #[test]
    fn the_quick_tests_compile_no_crate_of_the_program_again() {
        let root = paths::workspace().unwrap();
        let program = units(cargo(&root).args(["build", "--release"]));
        let with_tests = units(&mut command(&root));
        let changed = Vec::from_iter(program.difference(&with_tests).map(String::as_str));
        assert!(
            changed.is_empty(),
            "a dev-dependency adds features to these crates; remove them, or enable them for the program too:\n{}",
            changed.join("\n")
        );
    }
}
