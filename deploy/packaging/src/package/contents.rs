//! Content that all package formats share.

use std::fs;
use std::io::Write;
use std::path::Path;
use std::process::Command;

use aeterna_xtask::{children, paths};
use anyhow::{Context, Result, bail};
use flate2::{Compression, GzBuilder};

use super::program::{self, System};

pub(super) const SUMMARY: &str = "Exact code search over git repositories";
pub(super) const DESCRIPTION: &str = "Finds every match of a text or regular expression in all your git repositories, \
     definitions first. Runs on a laptop, or as a cluster of identical nodes.";
pub(super) const HOMEPAGE: &str = env!("CARGO_PKG_REPOSITORY");
pub(super) const LICENSE: &str = env!("CARGO_PKG_LICENSE");
pub(super) const VERSION: &str = env!("CARGO_PKG_VERSION");
pub(super) const MAINTAINER: &str = "Aeterna developers <aeterna@users.noreply.github.com>";
/// Upgrades keep local changes to this file.
pub(super) const CONFIGURATION: &str = "etc/aeterna/aeterna.toml";
/// The oldest supported git.
pub(super) const OLDEST_GIT: &str = "2.30";

/// A file with its path below `/`.
pub(super) struct File {
    pub(super) path: String,
    pub(super) mode: u32,
    pub(super) bytes: Vec<u8>,
}

/// The program, and files that are generated from it.
pub(super) struct Contents {
    pub(super) program: Vec<u8>,
    pub(super) system: System,
    pub(super) license: Vec<u8>,
    /// Completion scripts as (shell, file name, script).
    pub(super) completions: Vec<(&'static str, &'static str, Vec<u8>)>,
    /// Manual pages as (name, compressed text).
    pub(super) man_pages: Vec<(String, Vec<u8>)>,
    pub(super) service: Vec<u8>,
    pub(super) configuration: Vec<u8>,
    /// Script that runs after installation.
    pub(super) installed: String,
    pub(super) removing: String,
    /// Unix time of the last commit. Files get this timestamp, so that builds are reproducible.
    pub(super) time: u32,
    pub(super) compression: Compression,
}

impl Contents {
    pub(super) fn read(program: &Path, compression: Compression) -> Result<Self> {
        let root = paths::workspace()?;
        let printed = program::output(program, &["--version"])?;
        if printed.trim() != format!("aeterna {VERSION}") {
            bail!("{} is {}, and not aeterna {VERSION}", program.display(), printed.trim());
        }
        let completion = |shell, file| {
            let script = program::output(program, &["completions", shell])?;
            anyhow::Ok((shell, file, script.into_bytes()))
        };
        let read = |path: &str| {
            let path = root.join(path);
            fs::read(&path).with_context(|| format!("cannot read {}", path.display()))
        };
        let script = |path| anyhow::Ok(String::from_utf8(read(path)?)?);
        let time = children::output(Command::new("git").current_dir(&root).args([
            "log",
            "-1",
            "--format=%ct",
        ]))?;
        let program_bytes = fs::read(program)?;
        Ok(Self {
            system: System::detect(&program_bytes)?,
            program: program_bytes,
            license: read("LICENSE")?,
            completions: vec![
                completion("bash", "aeterna")?,
                completion("zsh", "_aeterna")?,
                completion("fish", "aeterna.fish")?,
            ],
            man_pages: man_pages(program)?,
            service: read("deploy/packages/aeterna.service")?,
            configuration: read("deploy/packages/aeterna.toml")?,
            installed: script("deploy/packages/installed.sh")?,
            removing: script("deploy/packages/removing.sh")?,
            time: time.trim().parse().context("git gives no time for the last commit")?,
            compression,
        })
    }

    /// Returns the files that package managers install. The folder for zsh depends on the distribution.
    pub(super) fn installed_files(&self, zsh_folder: &str) -> Vec<File> {
        let file = |path: String, bytes: &[u8]| File { path, mode: 0o644, bytes: bytes.to_vec() };
        let mut files = vec![
            File { path: "usr/bin/aeterna".into(), mode: 0o755, bytes: self.program.clone() },
            file("usr/lib/systemd/system/aeterna.service".into(), &self.service),
            file(CONFIGURATION.into(), &self.configuration),
            file("usr/share/doc/aeterna/copyright".into(), &self.license),
        ];
        for (shell, name, script) in &self.completions {
            let folder = match *shell {
                "bash" => "usr/share/bash-completion/completions",
                "fish" => "usr/share/fish/vendor_completions.d",
                _ => zsh_folder,
            };
            files.push(file(format!("{folder}/{name}"), script));
        }
        for (name, page) in &self.man_pages {
            files.push(file(format!("usr/share/man/man1/{name}"), page));
        }
        files
    }
}

fn man_pages(program: &Path) -> Result<Vec<(String, Vec<u8>)>> {
    let folder = std::env::temp_dir().join(format!("aeterna-man-{}", std::process::id()));
    fs::create_dir_all(&folder)?;
    let pages = read_man_pages(program, &folder);
    fs::remove_dir_all(&folder)?;
    pages
}

fn read_man_pages(program: &Path, folder: &Path) -> Result<Vec<(String, Vec<u8>)>> {
    children::output(Command::new(program).args(["man", "--dir"]).arg(folder))?;
    let mut pages = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        // A zero timestamp keeps the output reproducible.
        let mut compressed = GzBuilder::new().mtime(0).write(Vec::new(), Compression::best());
        compressed.write_all(&fs::read(entry.path())?)?;
        let name = entry.file_name().to_string_lossy().into_owned();
        pages.push((format!("{name}.gz"), compressed.finish()?));
    }
    pages.sort();
    Ok(pages)
}
