//! Snapshots for searches of the history. Each combines the segments of commits with the repositories of the code index.
//!
//! The history is updated after the code. Until then, the commits of a revision that has moved are hidden, unless the
//! move was a fast-forward. So commits disappear together with their code after a force push or the deletion of a branch.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use roaring::RoaringBitmap;

use super::commits::HistoryCut;
use super::manifest::{Manifest, RepositoryState};
use super::{PAST_AGE, PAST_SNAPSHOTS, Shard, Snapshot};
use crate::document::{RepositoryId, RepositoryInfo, RevisionName};

/// Number of successive commits of a revision that are remembered.
const TIPS: usize = 16;

/// Why a repository's history is incomplete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Gap {
    /// The history has not been read yet, or its revisions are at other commits than those of the code.
    Behind,
    /// Commits up to this time are still to be read.
    Unread(i64),
    Cut(HistoryCut),
    /// The commits are in an archive. They were all pushed by this time.
    Archived(i64),
    /// An earlier version read some of the commits, and left out changes that this version indexes.
    Outdated,
}

#[derive(Default)]
pub(super) struct CommitViews {
    /// Recent snapshots for cursors, oldest first. Each has the time at which it was last returned as the current
    /// snapshot.
    recent: Mutex<VecDeque<(Instant, Arc<Snapshot>)>>,
    /// The latest commits of each revision, oldest first. Each is a fast-forward of the previous one.
    tips: Mutex<HashMap<RepositoryId, BTreeMap<RevisionName, Vec<String>>>>,
    /// The stamp at the last change by [`Shard::note_ancestors`], and the number of such changes.
    revealed: Mutex<(u64, u64)>,
}

impl CommitViews {
    pub(super) fn expire(&self) {
        self.recent.lock().retain(|(used, _)| used.elapsed() < PAST_AGE);
    }

    /// Takes over the snapshots of the shard that this one replaces.
    pub(super) fn remember(&self, before: &Self) {
        let earlier = before.recent.lock().clone();
        *self.recent.lock() = earlier;
        let (tips, revealed) = (before.tips.lock().clone(), *before.revealed.lock());
        *self.tips.lock() = tips;
        *self.revealed.lock() = revealed;
        self.expire();
    }

    /// Names the view of these snapshots.
    fn stamp(&self, code: &Snapshot, commits: &Snapshot) -> u64 {
        let stamp = stamp(code, commits);
        let (at, changes) = *self.revealed.lock();
        if at == stamp { stamp.wrapping_add(changes) } else { stamp }
    }

    pub(super) fn forget_tips(&self, id: RepositoryId) {
        self.tips.lock().remove(&id);
    }

    fn reaches(&self, id: RepositoryId, name: &str, tip: &str, commit: &str) -> bool {
        let tips = self.tips.lock();
        let tips = tips.get(&id).and_then(|revisions| revisions.get(name));
        let mut from_commit = tips.into_iter().flatten().skip_while(|one| *one != commit);
        from_commit.any(|one| one == tip)
    }

    fn view(&self, code: &Arc<Snapshot>, commits: &Snapshot) -> Snapshot {
        let mut segments = commits.segments.clone();
        for (id, stored) in &commits.manifest.repositories {
            let Some(state) = code.manifest.repositories.get(id) else { continue };
            for (name, read) in &stored.revisions {
                let tip = state.revisions.get(name).map(|revision| &revision.commit);
                let reaches = |tip: &String| self.reaches(*id, name, tip, &read.commit);
                if tip.is_some_and(|tip| *tip == read.commit || reaches(tip)) {
                    continue;
                }
                for loaded in segments.iter_mut().filter(|loaded| loaded.live.of(*id).is_some()) {
                    Arc::make_mut(&mut loaded.live).set(*id, name, RoaringBitmap::new());
                }
            }
        }
        for (loaded, stored) in segments.iter_mut().zip(&commits.segments) {
            if !Arc::ptr_eq(&loaded.live, &stored.live) {
                loaded.alive = Arc::new(loaded.live.union(loaded.entry.documents));
            }
        }
        let gap = |(id, state): (&RepositoryId, &RepositoryState)| {
            Some((*id, gap(state, commits.manifest.repositories.get(id))?))
        };
        let outdated = code.manifest.repositories.keys().filter(|id| is_outdated(commits, id));
        let outdated = outdated.map(|id| (*id, Gap::Outdated));
        Snapshot {
            code: Some(Arc::clone(code)),
            mailmaps: Default::default(),
            past: Default::default(),
            memo: Default::default(),
            manifest: Manifest { stamp: self.stamp(code, commits), ..code.manifest.clone() },
            segments,
            infos: code.infos.clone(),
            parts: code.parts.clone(),
            folders: code.folders.clone(),
            histories: BTreeMap::new(),
            gaps: code.manifest.repositories.iter().filter_map(gap).chain(outdated).collect(),
        }
    }
}

fn stamp(code: &Snapshot, commits: &Snapshot) -> u64 {
    code.state() ^ commits.state().rotate_left(1)
}

fn is_outdated(commits: &Snapshot, id: &RepositoryId) -> bool {
    let coverage = commits.manifest.repositories.get(id).and_then(|state| state.coverage);
    coverage.is_some_and(|coverage| !coverage.is_current)
}

fn gap(code: &RepositoryState, stored: Option<&RepositoryState>) -> Option<Gap> {
    // If a repository is split into parts, its first part holds the whole history.
    if code.revisions.is_empty() || code.info.whole() != code.info.id {
        return None;
    }
    let is_current = |stored: &&RepositoryState| {
        let [read, tips] = [*stored, code]
            .map(|state| state.revisions.iter().map(|(name, revision)| (name, &revision.commit)));
        !stored.damaged && read.eq(tips)
    };
    match stored.filter(is_current).and_then(|stored| stored.coverage) {
        Some(coverage) => coverage.unread.map(Gap::Unread).or(coverage.cut.map(Gap::Cut)),
        None if code.history_archive.is_some() => {
            let pushed = code.revisions.values().map(|revision| revision.indexed_at).max()?;
            Some(Gap::Archived(i64::try_from(pushed.div_ceil(1000)).unwrap_or(i64::MAX)))
        }
        None => Some(Gap::Behind),
    }
}

impl Shard {
    /// Records that a revision is about to be fast-forwarded. Its indexed commits then stay searchable while the new
    /// ones are read.
    pub fn note_fast_forward(&self, id: RepositoryId, revision: &str, from: &str, to: &str) {
        let Some(commits) = &self.commits else { return };
        let code = self.snapshot();
        let Some(state) = code.manifest.repositories.get(&id) else { return };
        let mut tips = commits.views.tips.lock();
        let revisions = tips.entry(id).or_default();
        revisions.retain(|name, _| state.revisions.contains_key(name));
        let tips = revisions.entry(revision.to_owned()).or_default();
        if tips.last().is_none_or(|last| last != from) {
            *tips = vec![from.to_owned()];
        }
        tips.push(to.to_owned());
        tips.drain(..tips.len().saturating_sub(TIPS));
    }

    /// Like [`Shard::note_fast_forward`], for moves that another node has indexed. `ancestors` has some ancestors of
    /// each commit.
    pub fn note_ancestors(&self, id: RepositoryId, ancestors: &BTreeMap<String, Vec<String>>) {
        let Some(index) = &self.commits else { return };
        // No view is made between a note and the change of the stamp.
        let _recent = index.views.recent.lock();
        let code = self.snapshot();
        let commits = index.shard.snapshot();
        let states = [&code, &commits].map(|snapshot| snapshot.manifest.repositories.get(&id));
        let [Some(state), Some(stored)] = states else { return };
        for (name, read) in &stored.revisions {
            let Some(tip) = state.revisions.get(name).map(|one| &one.commit) else { continue };
            if ancestors.get(tip).is_some_and(|known| known.contains(&read.commit))
                && !index.views.reaches(id, name, tip, &read.commit)
            {
                self.note_fast_forward(id, name, &read.commit, tip);
                let mut revealed = index.views.revealed.lock();
                *revealed = (stamp(&code, &commits), revealed.1 + 1);
            }
        }
    }

    /// Returns the repositories whose history is behind their code, or has commits that are still to be read.
    pub fn commits_pending(&self) -> Vec<Arc<RepositoryInfo>> {
        let code = self.snapshot();
        let commits = self.commit_shard().snapshot();
        let is_pending = |(id, state): &(&RepositoryId, &RepositoryState)| {
            let gap = gap(state, commits.manifest.repositories.get(id));
            matches!(gap, Some(Gap::Behind | Gap::Unread(_)))
                || is_outdated(&commits, id)
                || state.exclusions.commits_pending
        };
        let pending = code.manifest.repositories.iter().filter(is_pending);
        pending.filter_map(|(id, _)| code.infos.get(id).cloned()).collect()
    }

    /// Returns the repositories whose history lacks the commits that their code is at.
    pub fn commits_behind(&self) -> Vec<RepositoryId> {
        let view = self.commit_view();
        view.gaps.iter().filter(|(_, gap)| matches!(gap, Gap::Behind)).map(|(id, _)| *id).collect()
    }

    /// Returns the current snapshot for a search of the history.
    pub(crate) fn commit_view(&self) -> Arc<Snapshot> {
        let Some(index) = &self.commits else { return self.snapshot() };
        // Reporting a damaged `.mailmap` marks its repository as damaged in the next snapshot, which searches show.
        if let Err(error) = self.snapshot().read_mailmaps(|error| self.report(error)) {
            tracing::debug!(%error, "each search that needs a .mailmap reads it again");
        }
        let mut recent = index.views.recent.lock();
        let code = self.snapshot();
        let commits = index.shard.snapshot();
        let stamp = index.views.stamp(&code, &commits);
        let view = match recent.pop_back_if(|(_, view)| view.manifest.stamp == stamp) {
            Some((_, view)) => view,
            None => Arc::new(index.views.view(&code, &commits)),
        };
        recent.push_back((Instant::now(), Arc::clone(&view)));
        if recent.len() > PAST_SNAPSHOTS {
            recent.pop_front();
        }
        view
    }

    /// Like [`Shard::snapshot_in`], for a search of the history.
    pub(crate) fn commit_view_in(&self, state: u64) -> Option<Arc<Snapshot>> {
        self.commit_view();
        let views = &self.commits.as_ref()?.views;
        views.expire();
        let recent = views.recent.lock();
        recent.iter().map(|(_, view)| view).find(|view| view.state() == state).cloned()
    }
}
