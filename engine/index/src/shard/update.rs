//! Adds, changes and removes the repositories of a shard.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use roaring::RoaringBitmap;

use super::apply::Changes;
use super::forks::{Additions, NewSegments, SHARING_TRIES};
use super::gate::UntilClosed;
use super::manifest::{Manifest, RepositoryState, RevisionState};
use super::{Shard, Sharing, now_ms};
use crate::IndexError;
use crate::allocator::release_memory_of;
use crate::document::{
    BranchKind, ContentSource, ForgeTexts, RepositoryId, RepositoryInfo, RepositoryUpdate,
    RevisionChange,
};
use crate::options::ProgressSink;
use crate::segment::build::{Builder, Built, NewDocument};
use crate::segment::source::Source;
use crate::segment::tables::Layout;

/// How many times an update is prepared if merges interfere with it.
const APPLY_TRIES: u32 = 5;

/// Counts of an applied update.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Applied {
    /// Number of documents in the new segments. Documents that an existing segment already has do not count.
    pub documents_added: u64,
    /// Documents that a revision no longer holds.
    pub documents_removed: u64,
    /// Contents that were read and stored.
    pub contents: u64,
    /// Total size of these contents.
    pub bytes: u64,
    /// Number of these contents that were omitted.
    pub omitted: u64,
}

/// Updates of several repositories, for [`Shard::apply_all`].
#[derive(Default)]
pub struct Updates<'a> {
    entries: BTreeMap<RepositoryId, Entry<'a>>,
    sharing: Option<Sharing>,
}

struct Entry<'a> {
    update: &'a RepositoryUpdate,
    texts: Option<&'a ForgeTexts>,
    source: &'a dyn ContentSource,
    branch_kind: Option<BranchKind>,
}

impl<'a> Updates<'a> {
    /// Takes the arguments of [`Shard::apply_described`]. This replaces an earlier update of the same repository.
    pub fn insert(
        &mut self,
        update: &'a RepositoryUpdate,
        texts: Option<&'a ForgeTexts>,
        source: &'a dyn ContentSource,
    ) {
        self.entries
            .insert(update.repository.id, Entry { update, texts, source, branch_kind: None });
    }

    /// Makes the inserted update of a repository record what its branches are. Other updates keep that record.
    pub fn set_branch_kind(&mut self, id: RepositoryId, kind: BranchKind) {
        self.entries.entry(id).and_modify(|entry| entry.branch_kind = Some(kind));
    }

    /// Lets the updates use texts that are stored for other repositories, if their own sources supply the same.
    /// Otherwise only a later merge stores such texts once.
    pub fn set_sharing(&mut self, sharing: Sharing) {
        self.sharing = Some(sharing);
    }
}

impl Shard {
    /// Applies an update atomically. When this returns, the update is durable and its text is searchable.
    /// [`Shard::maintain`] adds the symbols later.
    ///
    /// # Errors
    /// [`IndexError::StaleBase`] when the update starts from another commit than the indexed one;
    /// [`IndexError::Cancelled`]; [`IndexError::Closed`]; or the error of a failed step. An update that fails changes
    /// nothing.
    pub fn apply(
        &self,
        update: &RepositoryUpdate,
        source: &dyn ContentSource,
        progress: &dyn ProgressSink,
    ) -> Result<Applied, IndexError> {
        self.apply_described(update, None, source, progress)
    }

    /// Like [`Shard::apply`], with new topics and a new description; `None` keeps the current ones.
    ///
    /// # Errors
    /// As [`Shard::apply`].
    pub fn apply_described(
        &self,
        update: &RepositoryUpdate,
        texts: Option<&ForgeTexts>,
        source: &dyn ContentSource,
        progress: &dyn ProgressSink,
    ) -> Result<Applied, IndexError> {
        let mut updates = Updates::default();
        updates.insert(update, texts, source);
        Ok(self.apply_all(&updates, progress)?.into_values().next().unwrap_or_default())
    }

    /// Like [`Shard::apply`], for several repositories of this shard. They share their new segments and one commit,
    /// which takes less time if they are small.
    ///
    /// # Errors
    /// As [`Shard::apply`]. If one update fails, none is applied.
    pub fn apply_all(
        &self,
        updates: &Updates<'_>,
        progress: &dyn ProgressSink,
    ) -> Result<BTreeMap<RepositoryId, Applied>, IndexError> {
        let _writing = self.writing()?;
        // All callers take turns in the order of the ids, so none waits for one that waits for it.
        let _turns =
            updates.entries.keys().map(|id| self.turn(*id)).collect::<Result<Vec<_>, _>>()?;
        let progress = UntilClosed { gate: &self.gate, progress };
        let mut tries = 0;
        loop {
            let sharing = if tries < SHARING_TRIES { updates.sharing } else { None };
            let (new, holders) = self.build_missing(updates, sharing, &progress)?;
            let applied = self.commit_updates(updates, &new, &holders);
            if applied.is_err() {
                self.discard_unnamed(new.paths().map(|(_, path)| path));
            }
            release_memory_of(new.built.iter().map(|built| built.content_bytes).sum());
            tries += 1;
            if !matches!(applied, Err(IndexError::Retry)) || tries == APPLY_TRIES {
                return applied;
            }
        }
    }

    /// Waits for other updates of the repository: each must start from the result of the previous one.
    fn turn(&self, id: RepositoryId) -> Result<impl Drop, IndexError> {
        while !self.gate.is_closed() {
            if self.busy.lock().insert(id) {
                return Ok(scopeguard::guard(self, move |shard| _ = shard.busy.lock().remove(&id)));
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        Err(self.closed())
    }

    /// Builds segments of the files that no segment has. Other commits do not wait for this.
    fn build_missing(
        &self,
        updates: &Updates<'_>,
        sharing: Option<Sharing>,
        progress: &dyn ProgressSink,
    ) -> Result<(NewSegments<'_>, Vec<Holders>), IndexError> {
        let snapshot = self.snapshot();
        let limit = self.options.content_limit();
        let mut documents = Vec::new();
        let mut holders = Vec::new();
        for (&repository, Entry { update, .. }) in &updates.entries {
            check_bases(&snapshot.manifest, update)?;
            let changes =
                Changes::plan(BTreeMap::new(), &snapshot, repository, &update.revisions, limit)?;
            documents.reserve(changes.missing.len());
            for (entry, revisions) in changes.missing {
                documents.push(NewDocument { repository, entry, known: None });
                holders.push((repository, revisions));
            }
        }
        fail::fail_point!("apply-before-build");
        let sources: Vec<_> =
            updates.entries.iter().map(|(id, entry)| (*id, entry.source)).collect();
        let names: Vec<_> =
            updates.entries.values().map(|one| &*one.update.repository.name).collect();
        let builder = Builder {
            folder: &self.folder,
            options: &self.options,
            source: Source::Repositories(&sources),
            progress,
            repository: &names.join(", "),
            next_id: &self.next_id,
            own_contents: true,
            layout: Layout::Code,
            is_hurried: sources.len() > 1 || self.has_many_small(&snapshot),
        };
        let others = snapshot.repositories().filter(|info| !updates.entries.contains_key(&info.id));
        let infos = others.chain(updates.entries.values().map(|entry| &entry.update.repository));
        let groups = sharing.map(|sharing| sharing.groups(infos)).unwrap_or_default();
        let repositories = updates.entries.keys().copied().collect();
        let additions = Additions { documents, repositories, groups: &groups };
        let new = self.write_segments(&builder, additions)?;
        fail::fail_point!("apply-after-build");
        Ok((new, holders))
    }

    fn commit_updates(
        &self,
        updates: &Updates<'_>,
        new: &NewSegments<'_>,
        holders: &[Holders],
    ) -> Result<BTreeMap<RepositoryId, Applied>, IndexError> {
        let _commit = self.commit.lock();
        let snapshot = self.snapshot();
        let limit = self.options.content_limit();
        let mut manifest = snapshot.manifest.clone();
        let mut live = BTreeMap::new();
        let mut applied = counts_of(&new.built, holders);
        for (&id, entry @ Entry { update, .. }) in &updates.entries {
            check_bases(&snapshot.manifest, update)?;
            let changes = Changes::plan(live, &snapshot, id, &update.revisions, limit)?;
            let applied = applied.entry(id).or_default();
            if applied.documents_added < changes.missing.len() as u64 {
                // A merge has dropped deleted documents that this update would have restored. The next try builds them.
                return Err(IndexError::Retry);
            }
            applied.documents_removed = changes.removed;
            live = changes.live;
            update_revisions(&mut manifest, entry);
        }
        let mut sets: HashMap<(u64, RepositoryId, &str), RoaringBitmap> = HashMap::new();
        new.for_each_document(|index, segment, number| {
            let (id, revisions) = &holders[index];
            for name in revisions {
                sets.entry((segment, *id, name)).or_default().insert(number);
            }
        });
        for ((segment, id, name), set) in sets {
            live.entry(segment).or_default().set(id, name, set);
        }
        let written = self.add_segments(&mut manifest, new, live);
        self.commit_or_discard(manifest, written)?;
        Ok(applied)
    }

    /// Removes a repository from the index. Unknown repositories are no error.
    ///
    /// # Errors
    /// When the manifest cannot be written, or the shard is closed.
    pub fn remove_repository(&self, id: RepositoryId) -> Result<(), IndexError> {
        let _writing = self.writing()?;
        let _turn = self.turn(id)?;
        self.queried.lock().remove(&id);
        self.remove_commits(id)?;
        let _commit = self.commit.lock();
        let snapshot = self.snapshot();
        let mut manifest = snapshot.manifest.clone();
        let is_lost = manifest.lost.remove(&id);
        if manifest.repositories.remove(&id).is_none() && !is_lost {
            return Ok(());
        }
        let mut changed = BTreeMap::new();
        for loaded in &snapshot.segments {
            let mut live = (*loaded.live).clone();
            if live.remove(id) {
                changed.insert(loaded.entry.id, live);
            }
        }
        let written = self.write_live(&mut manifest, changed);
        self.commit_or_discard(manifest, written)
    }

    /// Updates a repository's metadata. Unknown repositories are no error. Its [part](RepositoryInfo::part) is kept,
    /// because that says which files the shard holds, and so only changes with them. Without `texts`, its topics and
    /// its description are kept too.
    ///
    /// # Errors
    /// When the manifest cannot be written, or the shard is closed.
    pub fn describe(
        &self,
        info: RepositoryInfo,
        texts: Option<ForgeTexts>,
    ) -> Result<(), IndexError> {
        let _writing = self.writing()?;
        let _commit = self.commit.lock();
        let snapshot = self.snapshot();
        let Some(held) = snapshot.manifest.repositories.get(&info.id) else { return Ok(()) };
        let info = RepositoryInfo { part: held.info.part, ..info };
        if held.info == info && texts.as_ref().is_none_or(|texts| held.texts == *texts) {
            return Ok(());
        }
        let mut manifest = snapshot.manifest.clone();
        if let Some(state) = manifest.repositories.get_mut(&info.id) {
            state.info = info;
            state.texts = texts.unwrap_or_else(|| std::mem::take(&mut state.texts));
        }
        self.commit_manifest(manifest)
    }

    /// Commits a change of a repository's state. Does nothing for an unknown repository.
    pub(super) fn change_state(
        &self,
        id: RepositoryId,
        change: impl FnOnce(&mut RepositoryState),
    ) -> Result<(), IndexError> {
        let _writing = self.writing()?;
        let _commit = self.commit.lock();
        let mut manifest = self.snapshot().manifest.clone();
        let Some(state) = manifest.repositories.get_mut(&id) else { return Ok(()) };
        change(state);
        self.commit_manifest(manifest)
    }
}

/// The repository and the revisions that hold a new document.
type Holders = (RepositoryId, Vec<String>);

/// Counts what new segments add to each repository.
fn counts_of(built: &[Built], holders: &[Holders]) -> BTreeMap<RepositoryId, Applied> {
    let mut all: BTreeMap<RepositoryId, Applied> = BTreeMap::new();
    holders.iter().for_each(|(id, _)| all.entry(*id).or_default().documents_added += 1);
    for built in built {
        for (id, stored) in &built.by_repository {
            let applied = all.entry(*id).or_default();
            applied.contents += stored.contents;
            applied.bytes += stored.bytes;
            applied.omitted += stored.omitted;
        }
    }
    all
}

fn check_bases(manifest: &Manifest, update: &RepositoryUpdate) -> Result<(), IndexError> {
    let state = manifest.repositories.get(&update.repository.id);
    for change in &update.revisions {
        let RevisionChange::Update { name, from, .. } = change else { continue };
        let held = state
            .filter(|state| !state.damaged)
            .and_then(|state| state.revisions.get(name))
            .map(|revision| revision.commit.clone());
        if held.as_ref() != Some(from) {
            return Err(IndexError::StaleBase {
                repository: update.repository.name.clone(),
                revision: name.clone(),
                from: from.clone(),
                held,
            });
        }
    }
    Ok(())
}

fn update_revisions(manifest: &mut Manifest, entry: &Entry<'_>) {
    let Entry { update, texts, branch_kind, .. } = *entry;
    let new = || RepositoryState::new(&update.repository);
    let state = manifest.repositories.entry(update.repository.id).or_insert_with(new);
    state.info = update.repository.clone();
    state.texts = texts.unwrap_or(&state.texts).clone();
    state.branch_kind = branch_kind.or(state.branch_kind);
    manifest.lost.remove(&update.repository.id);
    let mut replaced = HashSet::new();
    for change in &update.revisions {
        match change {
            RevisionChange::Replace { name, commit, .. }
            | RevisionChange::Update { name, commit, .. } => {
                let revision = RevisionState { commit: commit.clone(), indexed_at: now_ms() };
                state.revisions.insert(name.clone(), revision);
                if matches!(change, RevisionChange::Replace { .. }) {
                    replaced.insert(name.as_str());
                }
            }
            RevisionChange::Remove { name } => {
                state.revisions.remove(name);
            }
        }
    }
    if state.revisions.keys().all(|name| replaced.contains(name.as_str())) {
        state.damaged = false;
    }
}
