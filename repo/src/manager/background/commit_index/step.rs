//! One step: compares the index of a repository's commits with its mirror, and makes the update.

use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

use aeterna_index::{
    CommitUpdate, Coverage, HistoryCut, RepositoryId, RepositoryInfo, Shard, StoredCommits,
};
use aeterna_repo_model::kind::Kind;
use gix::hash::ObjectId;

use super::SHORT_STEP;
use crate::ManagerError;
use crate::git::{CommitGraph, GitError, ObjectDb, Trees, committed};
use crate::manager::model::types::object_ids;
use crate::manager::state::inner::Inner;

/// With more new commits than this, all commits are listed again.
const MAX_PUSHED: usize = 5_000;

type Tips = BTreeMap<String, String>;
/// For each new revision, an indexed one whose commit is its ancestor.
pub(super) type Bases = BTreeMap<String, String>;
/// The commit at which the history of each tip starts. Snapshots of folders are left out of the history.
type Commits = HashMap<String, Option<ObjectId>>;

/// Where a step reads the history from.
#[derive(Clone, Copy)]
struct HistorySource<'a> {
    objects: &'a ObjectDb,
    commits: &'a Commits,
}

/// All commits of a repository, which its next step needs again.
pub(super) struct Listing {
    id: RepositoryId,
    tips: Tips,
    graph: CommitGraph,
}

pub(super) struct Step<'a> {
    pub(super) inner: &'a Inner,
    pub(super) id: RepositoryId,
    pub(super) limit: u64,
    pub(super) longest: Duration,
    /// The step ends once it has read this many bytes.
    pub(super) room: usize,
}

impl Step<'_> {
    pub(super) fn is_cancelled(&self) -> bool {
        self.inner.stopping() || !self.inner.ownership.owns_repository(self.id)
    }

    /// Returns the update with its bases and the size of its commits, or `None` if there is nothing to store.
    pub(super) fn run(
        &self,
        shard: &Shard,
        listing: &mut Option<Listing>,
    ) -> Result<Option<(CommitUpdate, Bases, usize)>, ManagerError> {
        let Self { inner, id, limit, .. } = *self;
        if !inner.ownership.owns_repository(id) {
            return Ok(None);
        }
        if shard.exclusions(id).commits_pending {
            shard.remove_commits(id)?;
            shard.change_exclusions(id, |exclusions| exclusions.commits_pending = false)?;
        }
        if limit == 0 {
            return Ok(shard.remove_commits(id).map(|()| None)?);
        }
        let repository = shard.repository(id).filter(|info| Kind::in_index(info).has_history());
        let (Some(repository), Some(tips)) = (repository, shard.revisions(id)) else {
            return Ok(None);
        };
        let known = shard.coverage(id).filter(|(_, coverage)| holds_under(coverage, limit));
        let is_done = |(read, coverage): &(Tips, Coverage)| {
            // A shallow history is never done, because the missing commits may have arrived.
            *read == tips && is_read(coverage) && !is_shallow(coverage)
        };
        if known.as_ref().map_or(tips.is_empty() && shard.coverage(id).is_none(), is_done) {
            return Ok(None);
        }
        // A shard's new owner restores its mirrors later, and perhaps in an older state.
        let opened = inner.open_or_request_mirror(id, &object_ids(tips.values()))?;
        let Some((mirror, objects)) = opened else { return Ok(None) };
        let objects = objects.for_history();
        let stop = || self.is_cancelled();
        let mut reader = objects.reader();
        let mut trees = Trees::new(&mut reader, usize::MAX, &stop);
        let known_tips = known.iter().flat_map(|(read, _)| read.values());
        let commit = |hex: &String| Some((hex.clone(), Some(hex.parse::<ObjectId>().ok()?)));
        let mut commits: Commits = tips.values().chain(known_tips).filter_map(commit).collect();
        if mirror.is_of_folders() {
            for commit in commits.values_mut() {
                *commit = commit.map(|id| committed(&mut trees, id)).transpose()?.flatten();
            }
        }
        let source = HistorySource { objects: &objects, commits: &commits };
        self.update(shard, source, repository, tips, known, listing)
    }

    fn update(
        &self,
        shard: &Shard,
        source: HistorySource<'_>,
        repository: RepositoryInfo,
        tips: Tips,
        known: Option<(Tips, Coverage)>,
        listing: &mut Option<Listing>,
    ) -> Result<Option<(CommitUpdate, Bases, usize)>, ManagerError> {
        let HistorySource { objects, commits } = source;
        let mut reader = objects.reader();
        let stop = || self.is_cancelled();
        let trees = &mut Trees::new(&mut reader, usize::MAX, &stop);
        let object_id = |tip: &String| commits.get(tip).copied().flatten();
        let started = Instant::now();
        let stored = shard.stored_commits(self.id)?;
        let only_tips = Kind::in_index(&repository).holds_pull_requests();
        let pushed = match &known {
            Some((read, coverage)) if !only_tips => {
                self.pushed(trees, commits, &stored, read, coverage, &tips)?
            }
            _ => None,
        };
        let keep = pushed.is_some();
        let (graph, bases) = match pushed {
            Some(pushed) => pushed,
            None => {
                let ids: Vec<ObjectId> = tips.values().filter_map(object_id).collect();
                let graph = match listing.take().filter(|one| one.id == self.id && one.tips == tips)
                {
                    Some(listing) => listing.graph,
                    None if only_tips => CommitGraph::of_tips(trees, &ids)?,
                    None => CommitGraph::newest(trees, &ids, self.limit as usize)?,
                };
                (graph, Bases::new())
            }
        };
        let (keys, unread) = graph.unread_with_keys(&|key| stored.has(key));
        let is_same = |(read, coverage): &(Tips, Coverage)| {
            *read == tips && is_read(coverage) && coverage.cut == graph.cut
        };
        if unread.is_empty() && known.as_ref().is_some_and(is_same) {
            return Ok(None);
        }
        // This looks at every repository of the shard, which a push must not cost.
        let elsewhere = if keep || only_tips {
            Vec::new()
        } else {
            shard.known_commits(self.id, &keys, self.inner.config.sharing)?
        };
        // Read for at least as long as the listing took, so that frequent interruptions cannot spend most of the time
        // on listing.
        let shortest = SHORT_STEP.max(started.elapsed());
        let (commits, bytes) = self.read(shard, objects, &unread, &elsewhere, shortest)?;
        let tip = |(name, commit): (String, String)| {
            let number = object_id(&commit).and_then(|id| graph.number_of(&id));
            (name, (commit, number))
        };
        let update = CommitUpdate {
            repository,
            tips: tips.clone().into_iter().map(tip).collect(),
            graph: graph.nodes(),
            keep,
            commits,
            limit: self.limit,
            cut: graph.cut,
        };
        // Missing commits may arrive before the next step.
        let is_lasting = !keep && !matches!(graph.cut, Some(HistoryCut::Missing(_)));
        if is_lasting && update.commits.len() < unread.len() {
            *listing = Some(Listing { id: self.id, tips, graph });
        }
        Ok(Some((update, bases, bytes)))
    }

    /// Lists only the new commits, if every revision was fast-forwarded, deleted, left unchanged, or created at a
    /// descendant of another.
    fn pushed(
        &self,
        trees: &mut Trees<'_, '_>,
        commits: &Commits,
        stored: &StoredCommits,
        read: &Tips,
        coverage: &Coverage,
        tips: &Tips,
    ) -> Result<Option<(CommitGraph, Bases)>, GitError> {
        let object_id = |tip: &String| commits.get(tip).copied().flatten();
        // A commit that is read again must be replaced in all revisions at once.
        if read == tips || is_shallow(coverage) || !coverage.is_current {
            return Ok(None);
        }
        // The commit index may exceed its limit by 10% before the oldest commits are dropped.
        let room = (self.limit + self.limit / 10).saturating_sub(coverage.commits);
        let room = MAX_PUSHED.min(room as usize);
        let mut graph = CommitGraph::default();
        let mut bases = Bases::new();
        let names: HashMap<ObjectId, &String> =
            read.iter().filter_map(|(name, commit)| Some((object_id(commit)?, name))).collect();
        for (name, tip) in tips.iter().filter(|(name, tip)| read.get(*name) != Some(*tip)) {
            let Some(tip) = object_id(tip) else { return Ok(None) };
            let former = match read.get(name) {
                Some(former) => object_id(former).map(|former| (former, name)),
                None => CommitGraph::nearest(trees, tip, |id| names.contains_key(id), room)?
                    .and_then(|former| Some((former, *names.get(&former)?))),
            };
            let Some((former, base)) = former else { return Ok(None) };
            if !graph.extend(trees, former, tip, |key| stored.holds(base, key), room)? {
                return Ok(None);
            }
            if base != name {
                bases.insert(name.clone(), base.clone());
            }
        }
        Ok(Some((graph, bases)))
    }
}

pub(super) fn is_read(coverage: &Coverage) -> bool {
    coverage.unread.is_none() && coverage.is_current
}

/// Returns whether a listing of the commits under `limit` would have the same result.
fn holds_under(coverage: &Coverage, limit: u64) -> bool {
    let is_limited = matches!(coverage.cut, Some(HistoryCut::Limit(_)));
    coverage.limit == limit || (!is_limited && coverage.limit < limit)
}

fn is_shallow(coverage: &Coverage) -> bool {
    matches!(coverage.cut, Some(HistoryCut::Missing(_)))
}
