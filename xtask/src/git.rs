//! Creates bare git repositories, and runs git in them.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::children;

pub const IDENTITY: [&str; 8] = [
    "-c",
    "user.name=benchmark",
    "-c",
    "user.email=benchmark@localhost",
    "-c",
    "core.autocrlf=false",
    "-c",
    "gc.auto=0",
];

pub fn git(git_dir: &Path, arguments: &[&str]) -> Result<String> {
    children::output(
        Command::new("git").arg("--git-dir").arg(git_dir).args(IDENTITY).args(arguments),
    )
}

/// Creates a bare repository with `tree` as its only commit. The commit's id only depends on the files.
pub fn commit_tree(tree: &Path, git_dir: &Path) -> Result<()> {
    let fixed = "2026-01-01T00:00:00Z";
    let step = |arguments: &[&str]| -> Result<String> {
        children::output(
            Command::new("git")
                .arg("--git-dir")
                .arg(git_dir)
                .arg("--work-tree")
                .arg(tree)
                .args(IDENTITY)
                // The objects are packed immediately afterwards, so compressing them now would be wasted.
                .args(["-c", "core.looseCompression=0"])
                .args(arguments)
                .env("GIT_AUTHOR_DATE", fixed)
                .env("GIT_COMMITTER_DATE", fixed),
        )
    };
    children::output(
        Command::new("git")
            .args(["init", "--quiet", "--bare", "--initial-branch=main"])
            .arg(git_dir),
    )?;
    step(&["add", "--all", "--force", "."])?;
    step(&["commit", "--quiet", "--no-verify", "--message", "corpus"])?;
    step(&["repack", "-a", "-d", "--quiet"])?;
    Ok(fs::remove_file(git_dir.join("index"))?)
}
