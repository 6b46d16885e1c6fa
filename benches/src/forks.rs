//! Measures the size of the index of ten forks of the corpus.

use std::path::Path;

use aeterna_testkit::Random;
use anyhow::Result;

use super::Bench;
use super::imports::{clone_bare, commit_changes};
use super::indexing::empty;
use super::results::Scale;
use super::scale::Growing;

const FORKS: usize = 10;
/// Number of files in which each fork differs from the corpus.
pub(super) const CHANGED_FILES: usize = 100;

/// Returns the figures of a server with the first fork, and then with all.
pub(super) fn measure(bench: &Bench<'_>, binary: &Path) -> Result<Vec<Scale>> {
    let (corpus, mut random) = (&bench.corpus, Random::new(bench.options.seed));
    let mut forks = Vec::new();
    for number in 1..=FORKS {
        let (owner, folder) = (format!("fork-{number}"), bench.folder.join("forks"));
        empty(&folder.join(&owner))?;
        let git_dir = folder.join(&owner).join("corpus.git");
        clone_bare(&corpus.git_dir, &git_dir)?;
        commit_changes(corpus, &git_dir, CHANGED_FILES, &owner, &mut random)?;
        forks.push((owner, git_dir));
    }
    let mut server = Growing::start(bench, binary)?;
    server.add(&forks[..1])?;
    let first = server.point(1)?;
    server.add(&forks[1..])?;
    let all = server.point(FORKS)?;
    server.stop()?;
    Ok(vec![first, all])
}
