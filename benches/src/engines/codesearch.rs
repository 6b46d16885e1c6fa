//! codesearch (`cindex`, `csearch`): its trigram index has no content, so every search reads the candidate files.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use aeterna_xtask::children;
use aeterna_xtask::tools::{self, DebianProgram};
use anyhow::Result;

use super::{Engine, Found, Want, parse_counts};
use crate::measure::{self, Usage};
use crate::patterns::{Kind, Pattern};

pub(crate) struct Codesearch {
    program: PathBuf,
    index: PathBuf,
    prefix: String,
}

fn program(name: &'static str) -> Result<PathBuf> {
    tools::debian_program(&DebianProgram {
        program: name,
        package: "codesearch",
        needed_for: "the benchmark",
    })
}

pub(crate) fn index(tree: &Path, index: &Path, scratch: &Path) -> Result<Usage> {
    let mut command = Command::new(program("cindex")?);
    command.args(["-reset"]).arg(tree).env("CSEARCHINDEX", index);
    measure::usage_of(&command, scratch)
}

impl Codesearch {
    pub(crate) fn new(tree: &Path, index: &Path) -> Result<Self> {
        Ok(Self {
            program: program("csearch")?,
            index: index.to_owned(),
            prefix: format!("{}/", tree.display()),
        })
    }
}

impl Engine for Codesearch {
    fn name(&self) -> &'static str {
        "csearch"
    }

    fn wants(&self) -> &'static [Want] {
        &[Want::Counts]
    }

    fn search(&mut self, pattern: &Pattern, _want: Want) -> Result<Found> {
        let regex = match pattern.kind {
            Kind::Literal => super::escaped(&pattern.text),
            Kind::Regex => pattern.text.clone(),
        };
        let mut command = Command::new(&self.program);
        command.arg("-c").arg(regex).env("CSEARCHINDEX", &self.index);
        let started = Instant::now();
        let output = children::any_output(&mut command)?;
        let elapsed = started.elapsed();
        if output.status.code() != Some(1) {
            children::succeeded(&command, output.status)?;
        }
        let prefix = self.prefix.clone();
        let matches = move || Ok(parse_counts(&output.stdout, b':', &prefix));
        Ok(Found { elapsed, matches: Box::new(matches) })
    }
}
