//! Known ancestors of the indexed commits, for mirrors that lack these commits.
//!
//! A mirror from cold storage may lack the last pushes. It cannot tell which of its commits are still in the history,
//! since a push may have been forced. So the job that indexes a push records in the catalog which former commits it
//! builds on, and a mirror that is behind keeps a copy of that record.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use gix::hash::ObjectId;

use crate::git::{Fetched, GitError, Trees, commit_log, write_durably};
use crate::manager::state::inner::Inner;
use crate::repository::Repository;
use crate::{ManagerError, blocking};

const FILE: &str = "ancestors";
/// Maximum number of ancestors of a commit. The oldest and the newest are kept.
const MAX_PER_COMMIT: usize = 32;
/// Maximum number of revisions of a push that get ancestors.
const MAX_REVISIONS: usize = 256;
const WALK_TIMEOUT: Duration = Duration::from_secs(2);

/// Some ancestors of each commit, oldest first.
type Ancestors = BTreeMap<String, Vec<String>>;

/// Records what the new commits of a repository's revisions build on. `before` still has the former revisions.
pub(crate) async fn record(
    inner: &Inner,
    before: &Repository,
    revisions: &BTreeMap<String, String>,
    fetched: &Arc<Fetched>,
) -> Result<(), ManagerError> {
    let moved = before.revisions.iter().filter_map(|former| {
        let commit = revisions.get(&former.name).filter(|commit| **commit != former.commit)?;
        Some((former.commit.clone(), commit.clone()))
    });
    let moved: Vec<(String, String)> = moved.take(MAX_REVISIONS).collect();
    if inner.cluster.is_none() || moved.is_empty() {
        return Ok(());
    }
    let mut all = inner.catalog.ancestors(before.id).await?;
    // The former commits stay, because the catalog names them until the job ends.
    all.retain(|commit, _| before.revisions.iter().any(|one| one.commit == *commit));
    let fetched = Arc::clone(fetched);
    let cache_bytes = inner.config.git.delta_cache_bytes;
    let all = blocking::run("ancestors", move || {
        let objects = fetched.mirror.objects(cache_bytes)?;
        let mut reader = objects.reader();
        let until = Instant::now() + WALK_TIMEOUT;
        let mut trees = Trees::new(&mut reader, usize::MAX, &|| false);
        for (former, commit) in moved {
            let known = all.get(&former).cloned().unwrap_or_default();
            let common = |other: &str| common_ancestor(&mut trees, &commit, other, until);
            let ancestors = after_push(known, former, common)?;
            all.insert(commit, ancestors);
        }
        Ok(all)
    })
    .await?;
    Ok(inner.ownership.catalog_of(before.id)?.set_ancestors(before.id, &all).await?)
}

/// Returns the ancestors of the commit that replaces `former`, whose ancestors are `known`.
fn after_push(
    mut known: Vec<String>,
    former: String,
    mut common_with: impl FnMut(&str) -> Result<Option<String>, GitError>,
) -> Result<Vec<String>, GitError> {
    let common = common_with(&former)?;
    if common.as_ref() != Some(&former) {
        let oldest = known.first().map(|oldest| common_with(oldest)).transpose()?;
        known = Vec::from_iter(oldest.flatten());
    }
    known.extend(common);
    known.dedup();
    if known.len() > MAX_PER_COMMIT {
        known.remove(MAX_PER_COMMIT / 2);
    }
    Ok(known)
}

fn common_ancestor(
    trees: &mut Trees<'_, '_>,
    one: &str,
    other: &str,
    until: Instant,
) -> Result<Option<String>, GitError> {
    let (Ok(one), Ok(other)) = (one.parse::<ObjectId>(), other.parse::<ObjectId>()) else {
        return Ok(None);
    };
    let log = commit_log(trees, one, Some(other), 0, 0, until)?;
    Ok(log.and_then(|log| log.divergence?.merge_base))
}

/// Lets a mirror that lacks indexed commits, and the index of commits, serve their ancestors. Blocks.
pub(crate) fn adopt(inner: &Inner, repository: &Repository) -> Result<(), ManagerError> {
    let id = repository.id;
    let home = inner.config.mirror_path(repository.id);
    let all = inner.block_on(inner.catalog.ancestors(id))?;
    if home.exists() && read(&home) != all {
        let text = serde_json::to_vec(&all).map_err(std::io::Error::from);
        let path = home.join(FILE);
        write_durably(&path, &text.map_err(GitError::io("cannot write", &path))?)?;
    }
    if let Ok(shard) = inner.index.shard_of(id) {
        shard.note_ancestors(id, &all);
    }
    Ok(())
}

/// Returns the known ancestors of some commits, each one's newest first.
pub(crate) fn list_known(home: &Path, commits: &[ObjectId]) -> Vec<ObjectId> {
    let all = read(home);
    let known = commits.iter().filter_map(|commit| all.get(&commit.to_string()));
    known.flat_map(|known| known.iter().rev()).filter_map(|hex| hex.parse().ok()).collect()
}

/// A missing or damaged file only means that fewer commits are read.
fn read(home: &Path) -> Ancestors {
    let text = fs::read(home.join(FILE)).ok();
    text.and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// In these tests, a commit's ancestors are the prefixes of its name.
    fn push(known: Vec<String>, former: &str, commit: &str) -> Vec<String> {
        let common = |other: &str| {
            let same = commit.chars().zip(other.chars()).take_while(|(a, b)| a == b).count();
            Ok((same > 0).then(|| commit[..same].to_owned()))
        };
        after_push(known, former.to_owned(), common).unwrap()
    }

    #[test]
    fn a_forced_push_keeps_only_the_commits_that_it_builds_on() {
        let known = push(push(push(Vec::new(), "a", "abc"), "abc", "abcd"), "abcd", "abcde");
        assert_eq!(known, ["a", "abc", "abcd"]);
        assert_eq!(push(known.clone(), "abcde", "abx"), ["a", "ab"]);
        assert_eq!(push(known, "abcde", "x"), [] as [&str; 0]);
    }

    #[test]
    fn the_oldest_and_the_newest_ancestors_are_kept() {
        let step = |known, length| push(known, &"a".repeat(length), &"a".repeat(length + 1));
        let known = (1..=100).fold(Vec::new(), step);
        assert_eq!((known.len(), known[0].len()), (MAX_PER_COMMIT, 1));
        assert_eq!(known[MAX_PER_COMMIT - 1].len(), 100);
    }
}
