//! The options that name what a benchmark measures: a program and a corpus.

use std::path::{Path, PathBuf};

use aeterna_xtask::build;
use anyhow::Result;

use crate::corpus::Source;
use crate::machine::{self, Origin};

#[derive(clap::Args)]
pub(crate) struct Subject {
    #[command(flatten)]
    pub(crate) source: Source,
    /// The `aeterna` binary to measure; default: a release build of this tree
    #[arg(long, value_name = "FILE")]
    aeterna: Option<PathBuf>,
}

impl Subject {
    /// Returns the binary to measure, which is built unless one was given.
    pub(crate) fn binary(&self) -> Result<PathBuf> {
        build::release(self.aeterna.as_deref())
    }

    pub(crate) fn is_given(&self) -> bool {
        self.aeterna.is_some()
    }

    pub(crate) fn version(&self, binary: &Path) -> Result<String> {
        machine::version_of(binary, Origin::of(self.aeterna.as_deref()))
    }
}
