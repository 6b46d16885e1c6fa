//! Checks the licences and sources of dependencies, with the rules in `deny.toml`.

use std::path::Path;

use anyhow::{Context, Result};

use crate::{children, tools};

const CARGO_DENY: tools::CondaTool =
    tools::CondaTool { program: "cargo-deny", package: "cargo-deny", version: "0.19.0" };

/// Runs cargo-deny without its check `advisories`, whose database is not on a package registry.
pub(super) fn check(root: &Path) -> Result<()> {
    let program = tools::conda_tool(&CARGO_DENY)?;
    let programs = program.parent().context("a program is in a folder")?;
    children::run(
        super::cargo(root)
            .args(["deny", "--workspace", "check", "bans", "licenses", "sources"])
            .env("PATH", tools::path_with(programs)?),
    )
}
