//! Builds small repositories from the file histories of real repositories, to measure searches of many repositories.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use aeterna_testkit::Random;
use aeterna_xtask::git::git;
use aeterna_xtask::{children, paths};
use anyhow::{Context, Result};

use super::oracle::Repository;
use crate::imports::{FastImport, init_bare, made_once};

pub(super) const COMMITS: usize = 10;
/// Only this many recent commits of a real repository are used.
const SOURCE_COMMITS: &str = "--max-count=5000";

struct Version {
    seconds: String,
    subject: String,
    blob: String,
}

/// Returns up to `count` repositories, each with successive versions of one file. Later runs reuse them.
pub(super) fn repositories(
    sources: &[&Repository],
    count: usize,
    seed: u64,
) -> Result<Vec<PathBuf>> {
    let heads: Vec<_> = sources.iter().map(|source| source.commits.first()).collect();
    let name = format!("bench/history-small/{}", super::oracle::key_of(&(heads, count, seed)));
    let folder = paths::cache()?.join(name);
    made_once(&folder, || {
        let versions = sources.iter().map(|source| versions_by_path(source));
        let versions = versions.collect::<Result<Vec<_>>>()?;
        let mut all = Vec::new();
        for (source, by_path) in sources.iter().zip(&versions) {
            for (path, versions) in by_path {
                all.extend(versions.chunks_exact(COMMITS).map(|some| (*source, path, some)));
            }
        }
        Random::new(seed).shuffle(&mut all);
        for (number, (source, path, versions)) in all.into_iter().take(count).enumerate() {
            import(source, path, versions, &folder.join(format!("{number}.git")))?;
        }
        Ok(())
    })
}

/// Returns the versions of each regular file, oldest first.
fn versions_by_path(source: &Repository) -> Result<BTreeMap<String, Vec<Version>>> {
    let log = ["log", "--raw", "--no-abbrev", "--no-renames", "--no-merges", "--reverse"];
    let log = git(&source.git_dir, &[&log[..], &["--format=@%ct %s", SOURCE_COMMITS]].concat())?;
    let (mut all, mut commit) = (BTreeMap::<String, Vec<Version>>::new(), ("", ""));
    for line in log.lines() {
        if let Some(header) = line.strip_prefix('@') {
            commit = header.split_once(' ').unwrap_or((header, ""));
        } else if let Some((about, path)) = line.split_once('\t')
            && let [_, "100644", _, blob, _] = about.split(' ').collect::<Vec<_>>()[..]
        {
            let (seconds, subject) = (commit.0.to_owned(), commit.1.to_owned());
            let version = Version { seconds, subject, blob: blob.to_owned() };
            all.entry(path.to_owned()).or_default().push(version);
        }
    }
    Ok(all)
}

fn import(source: &Repository, path: &str, versions: &[Version], git_dir: &Path) -> Result<()> {
    let list = git_dir.with_extension("blobs");
    let blobs: Vec<&str> = versions.iter().map(|version| version.blob.as_str()).collect();
    fs::write(&list, blobs.join("\n") + "\n")?;
    let mut command = Command::new("git");
    command.arg("--git-dir").arg(&source.git_dir).args(["cat-file", "--batch=%(objectsize)"]);
    let output = command.stdin(File::open(&list)?).output().context("cannot start git")?;
    children::succeeded(&command, output.status)?;
    fs::remove_file(list)?;

    init_bare(git_dir)?;
    let (mut import, mut rest) = (FastImport::start(git_dir)?, output.stdout.as_slice());
    for version in versions {
        let content = next_blob(&mut rest)
            .with_context(|| format!("{} lacks the blob {}", source.name, version.blob))?;
        import.commit_at("refs/heads/main", &version.subject, &version.seconds)?;
        import.file(Path::new(path), content)?;
    }
    import.finish()
}

/// Takes one blob from the output of `git cat-file`: a line with its size, its bytes, and a line feed.
fn next_blob<'a>(output: &mut &'a [u8]) -> Option<&'a [u8]> {
    let end = output.iter().position(|byte| *byte == b'\n')?;
    let size: usize = std::str::from_utf8(&output[..end]).ok()?.parse().ok()?;
    let all: &'a [u8] = output;
    let (content, rest) = all[end + 1..].split_at_checked(size)?;
    *output = rest.get(1..)?;
    Some(content)
}
