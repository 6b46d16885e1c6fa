//! The browser for tests of the web UI: Debian's Chromium, driven by npm's `playwright-core`.

use std::path::PathBuf;

use anyhow::Result;

use crate::tools::{DebianProgram, debian};
use crate::{npm, paths};

/// Chromium's engine without its windows, tabs and services, which would double the processor time of a test.
pub(crate) const CHROMIUM: DebianProgram = DebianProgram {
    program: "chromium-headless-shell",
    package: "chromium-headless-shell",
    needed_for: "the tests of the web UI",
};

pub(crate) struct Browser {
    pub(crate) program: PathBuf,
    /// Folder with the packages of `tests/browser/package.json`.
    pub(crate) modules: PathBuf,
}

impl Browser {
    pub(crate) fn find() -> Result<Self> {
        let program = debian::program(&CHROMIUM)?;
        let modules = npm::modules(&paths::workspace()?.join("tests/browser"))?;
        Ok(Self { program, modules })
    }
}
