//! Compiles the libraries that a node loads with `LD_PRELOAD`, to give it a hung disk or a wrong clock.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

pub(crate) fn disk(folder: &Path) -> Result<String> {
    compile(&folder.join("disk.c"), include_str!("disk.c"))
}

pub(crate) fn clock(folder: &Path) -> Result<String> {
    compile(&folder.join("clock.c"), include_str!("clock.c"))
}

/// Returns the path of the library.
fn compile(source: &Path, text: &str) -> Result<String> {
    let library = source.with_extension("so");
    std::fs::write(source, text)?;
    let status =
        Command::new("cc").args(["-shared", "-fPIC", "-o"]).arg(&library).arg(source).status();
    ensure!(status.context("cannot run cc")?.success(), "cannot compile {}", source.display());
    Ok(library.display().to_string())
}
