//! Lists the commits that are reachable from the indexed revisions, for the commit index.

use std::collections::{BinaryHeap, HashMap, HashSet};
use std::time::Instant;

use aeterna_index::{CommitKey, CommitNode, HistoryCut};
use gix::hash::ObjectId;

use super::ancestry::Ancestry;
use super::commit::{Node, node};
use crate::GitError;
use crate::trees::tree::Trees;

#[derive(Default)]
pub struct CommitGraph {
    commits: Vec<(ObjectId, Node)>,
    numbers: HashMap<ObjectId, u32>,
    pub cut: Option<HistoryCut>,
}

impl CommitGraph {
    /// Lists up to `limit` commits, newest first. A commit whose parent is missing from the mirror is left out, as its
    /// changes are unknown.
    pub fn newest(
        trees: &mut Trees<'_, '_>,
        tips: &[ObjectId],
        limit: usize,
    ) -> Result<Self, GitError> {
        let mut graph = Self::default();
        let mut queue = BinaryHeap::new();
        let mut read = HashMap::new();
        let mut missing = HashSet::new();
        let mut next = (None::<(ObjectId, Node)>, tips.to_vec());
        loop {
            let (child, parents) = next;
            for id in &parents {
                let is_known = read.contains_key(id) || graph.numbers.contains_key(id);
                if is_known || missing.contains(id) {
                    continue;
                }
                match node(trees, *id)? {
                    Some(commit) => {
                        queue.push((commit.seconds, *id));
                        read.insert(*id, Some(commit));
                    }
                    None => _ = missing.insert(*id),
                }
            }
            if let Some((id, commit)) = child {
                let lacks_parent = parents.iter().any(|parent| missing.contains(parent));
                if lacks_parent {
                    graph.cut.get_or_insert(HistoryCut::Missing(commit.seconds));
                }
                // Keep a merge even if a parent is missing: it connects its other parents.
                if !lacks_parent || parents.iter().any(|parent| !missing.contains(parent)) {
                    read.remove(&id);
                    graph.push(id, commit);
                }
            }
            let Some((seconds, id)) = queue.pop() else { return Ok(graph) };
            if graph.commits.len() >= limit {
                graph.cut.get_or_insert(HistoryCut::Limit(seconds));
                return Ok(graph);
            }
            let commit = read.get_mut(&id).and_then(Option::take);
            let parents = commit.as_ref().map(|commit| commit.parents.clone());
            next = (commit.map(|commit| (id, commit)), parents.unwrap_or_default());
        }
    }

    /// Lists these commits without their ancestors.
    pub fn of_tips(trees: &mut Trees<'_, '_>, tips: &[ObjectId]) -> Result<Self, GitError> {
        let mut graph = Self::default();
        for &id in tips {
            match node(trees, id)? {
                Some(commit) => graph.push(id, commit),
                None => graph.cut = Some(HistoryCut::Missing(0)),
            }
        }
        Ok(graph)
    }

    /// Adds the commits between `former` and `tip`. Returns `false` if `former` is not an ancestor of `tip`, a commit
    /// is missing, or the graph would exceed `limit` commits.
    pub fn extend(
        &mut self,
        trees: &mut Trees<'_, '_>,
        former: ObjectId,
        tip: ObjectId,
        is_held: impl Fn(&CommitKey) -> bool,
        limit: usize,
    ) -> Result<bool, GitError> {
        let mut next = vec![tip];
        let mut seen = HashSet::from([tip]);
        while let Some(id) = next.pop() {
            let Some(commit) = node(trees, id)? else { return Ok(false) };
            if id == former || is_held(&key(&id, &commit)) {
                continue;
            }
            if self.commits.len() >= limit {
                return Ok(false);
            }
            next.extend(commit.parents.iter().filter(|parent| seen.insert(**parent)));
            self.push(id, commit);
        }
        Ok(seen.contains(&former))
    }

    /// Follows first parents from `tip` to the nearest wanted commit, which may be `tip`. Returns `None` if there is none
    /// within `limit` steps.
    pub fn nearest(
        trees: &mut Trees<'_, '_>,
        mut tip: ObjectId,
        is_wanted: impl Fn(&ObjectId) -> bool,
        limit: usize,
    ) -> Result<Option<ObjectId>, GitError> {
        for _ in 0..limit {
            if is_wanted(&tip) {
                break;
            }
            match node(trees, tip)?.and_then(|commit| commit.parents.first().copied()) {
                Some(parent) => tip = parent,
                None => return Ok(None),
            }
        }
        Ok(Some(tip).filter(is_wanted))
    }

    fn push(&mut self, id: ObjectId, commit: Node) {
        self.numbers.entry(id).or_insert_with(|| {
            self.commits.push((id, commit));
            self.commits.len() as u32 - 1
        });
    }

    pub fn number_of(&self, id: &ObjectId) -> Option<u32> {
        self.numbers.get(id).copied()
    }

    pub fn nodes(&self) -> Vec<CommitNode> {
        let node = |(id, commit): &(ObjectId, Node)| CommitNode {
            key: key(id, commit),
            parents: commit.parents.iter().filter_map(|parent| self.number_of(parent)).collect(),
        };
        self.commits.iter().map(node).collect()
    }

    /// Returns the keys and ids of the commits that are not stored, newest first.
    pub fn unread_with_keys(
        &self,
        is_stored: &dyn Fn(&CommitKey) -> bool,
    ) -> (Vec<CommitKey>, Vec<ObjectId>) {
        let keyed = self.commits.iter().map(|(id, commit)| (key(id, commit), *id));
        let mut unread: Vec<_> = keyed.filter(|(key, _)| !is_stored(key)).collect();
        unread.sort_unstable();
        unread.dedup_by_key(|(key, _)| *key);
        unread.into_iter().unzip()
    }
}

fn key(id: &ObjectId, commit: &Node) -> CommitKey {
    CommitKey::new(id.as_bytes(), commit.seconds)
}

/// Lists a commit and its ancestors, down to commits that are older than `since` or missing from the mirror.
pub fn ancestor_keys(
    trees: &mut Trees<'_, '_>,
    tip: ObjectId,
    since: u32,
) -> Result<Vec<CommitKey>, GitError> {
    let mut keys = Vec::new();
    let mut next = vec![tip];
    let mut seen = HashSet::from([tip]);
    while let Some(id) = next.pop() {
        // Keys count earlier times as 0.
        if let Some(commit) = node(trees, id)?.filter(|one| one.seconds.max(0) >= i64::from(since))
        {
            keys.push(key(&id, &commit));
            next.extend(commit.parents.iter().filter(|parent| seen.insert(**parent)));
        }
    }
    Ok(keys)
}

/// Whether a commit is among roughly the newest thousand ancestors of a tip.
pub fn is_recent_ancestor(
    trees: &mut Trees<'_, '_>,
    commit: &ObjectId,
    tip: ObjectId,
) -> Result<bool, GitError> {
    let mut ancestry = Ancestry::default();
    ancestry.set_tips(trees, &[tip])?;
    Ok(ancestry.contains(trees, commit, Instant::now())? == Some(true))
}
