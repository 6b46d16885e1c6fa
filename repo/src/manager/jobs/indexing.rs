//! Computes the changes between the index and a mirror, and applies them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use aeterna_common::text::decode_leniently;
use aeterna_index::{
    Applied, BranchKind, ExclusionRules, IgnoredFiles, IndexError, OmitReason, OmittedContent,
    OwnersFile, Part, ProgressSink, RepositoryInfo, RepositoryUpdate, RevisionChange, Shard,
    Updates,
};
use aeterna_repo_model::kind::Kind;
use gix::hash::ObjectId;
use gix::objs::tree::EntryKind;

use super::batches;
use super::parts::{self, IndexTarget};
use crate::catalog::Record;
use crate::excluded::{Excluded, IGNORE_FILE, MAX_IGNORE_FILE_BYTES};
use crate::git::{self, Fetched, GitError, MirrorSource, ObjectDb, SelectedRevision, Tips, Trees};
use crate::manager::folders::code_owners;
use crate::manager::folders::working_folder::Version;
use crate::manager::sources::pull_requests::Stored;
use crate::manager::state::inner::Inner;
use crate::repository::{Phase, Progress};
use crate::{ManagerError, StoredUrl, license};

const MAX_NOTICES: usize = 20;

pub(crate) struct Indexer<'a> {
    pub(crate) inner: &'a Inner,
    pub(crate) record: &'a Record,
    pub(crate) wanted: &'a IndexTarget,
    pub(crate) fetched: &'a Fetched,
    /// Patterns of excluded paths.
    pub(crate) patterns: &'a [String],
    /// Whether all revisions are listed completely instead of compared with the indexed commits.
    pub(crate) whole: bool,
    /// Whether a small first update is returned for a batch, instead of being applied.
    pub(crate) may_defer: bool,
    pub(crate) cancel: &'a AtomicBool,
}

pub(crate) struct Outcome {
    pub(crate) applied: Applied,
    /// An update that the caller must apply.
    pub(crate) deferred: Option<RepositoryUpdate>,
    pub(crate) part: Option<Part>,
    pub(crate) notices: Vec<String>,
}

impl ProgressSink for Indexer<'_> {
    fn progress(&self, contents_done: u64, contents_total: u64, bytes_done: u64) {
        let total = Some(contents_total);
        let progress = Progress::new(Phase::Indexing, contents_done, total, bytes_done);
        self.inner.report(self.record.repository.id, progress);
    }

    fn cancelled(&self) -> bool {
        self.cancel.load(Ordering::Acquire)
    }
}

impl Indexer<'_> {
    pub(crate) fn run(&self) -> Result<Outcome, ManagerError> {
        let pulls =
            self.has_pull_requests().then(|| Stored::read(&self.fetched.mirror)).transpose()?;
        let outcome = match self.attempt(self.whole, pulls.as_ref()) {
            // The index changed after its revisions were read. List everything.
            Err(ManagerError::Index(IndexError::StaleBase { .. })) => {
                self.attempt(true, pulls.as_ref())
            }
            result => result,
        }?;
        if let Some(pulls) = pulls {
            let id = self.record.repository.id;
            self.inner.index.shard_of(id)?.set_pull_requests(id, pulls.shown())?;
        }
        Ok(outcome)
    }

    fn has_pull_requests(&self) -> bool {
        Kind::of(&self.record.repository).holds_pull_requests()
    }

    fn attempt(&self, whole: bool, pulls: Option<&Stored>) -> Result<Outcome, ManagerError> {
        let id = self.record.repository.id;
        let shard = self.inner.index.shard_of(id)?;
        let held = shard.revisions(id).unwrap_or_default();
        let git = &self.inner.config.git;
        let objects = self.fetched.mirror.objects(git.delta_cache_bytes)?;
        let mut notices = damaged_packs(&objects);
        let (selected, tips) = self.select_revisions(&objects, whole, &mut notices);
        let is_held = |revision: &SelectedRevision| {
            let commit = held.get(&revision.name).map(|hex| ObjectId::from_hex(hex.as_bytes()));
            matches!((commit, tips.get(&revision.target)), (Some(Ok(commit)), Some(tip)) if commit == tip.commit)
        };
        let part = self.part(&shard, &objects, &selected, selected.iter().all(is_held))?;
        // If the number of parts changes, files move between parts, so everything is listed.
        let is_new_part = shard.part(id) != part;
        let whole = whole || is_new_part;
        let wanted: BTreeSet<&str> =
            selected.iter().map(|revision| revision.name.as_str()).collect();
        let (kept, gone): (BTreeSet<String>, BTreeSet<String>) =
            held.keys().cloned().partition(|name| wanted.contains(name.as_str()));
        let mut rules = match pulls {
            Some(pulls) => pulls.rules.clone(),
            None => self.exclusion_rules(&objects, &selected, &mut notices)?,
        };
        rules.patterns = self.patterns.to_vec();
        let excluded = Excluded::new(&rules);
        notices.extend(truncate_notices(excluded.problems.clone()));
        let mut pending = Pending {
            indexing: self,
            part,
            of_former_part: if is_new_part { kept } else { BTreeSet::new() },
            excluded: &excluded,
            shard: &shard,
            objects: &objects,
            changes: Vec::new(),
            entries: 0,
            applied: Applied::default(),
        };
        let has_ignore_file = !rules.ignore_file.is_empty();
        let has_new_rules = pending.record(rules)?;
        pending.record_owners(match pulls {
            Some(pulls) => pulls.owners.clone(),
            None => self.owners_file(&shard, &objects, &selected, &excluded)?,
        })?;
        let whole = whole || has_new_rules;
        pending.changes.extend(gone.into_iter().map(|name| RevisionChange::Remove { name }));
        let snapshots = self.inner.folders.snapshots(id);
        let listing_notices =
            self.push_changes(&mut pending, &selected, &held, whole, &is_held, &snapshots)?;
        notices.extend(listing_notices);
        let ignored = if self.fetched.mirror.is_of_folders() {
            self.ignored_in_folders(&shard, &selected, &excluded)
        } else if !has_ignore_file {
            None
        } else if pulls.is_some() {
            // Searches of pull requests go by the globs.
            Some(IgnoredFiles::new())
        } else {
            let known = if whole { None } else { shard.ignored_files(id) };
            Some(self.ignored_in_commits(&objects, &selected, &excluded, known.as_deref())?)
        };
        let is_small = pending.entries <= batches::MAX_FILES;
        if self.may_defer && is_small && ignored.is_none() && shard.revisions(id).is_none() {
            let deferred = Some(pending.take());
            return Ok(Outcome { applied: Applied::default(), deferred, part, notices });
        }
        // Apply an empty update too, as it registers empty repositories and changed names.
        pending.flush()?;
        shard.set_ignored_files(id, ignored)?;
        if has_new_rules {
            shard.change_exclusions(id, |exclusions| exclusions.files_pending = false)?;
        }
        Ok(Outcome { applied: pending.applied, deferred: None, part, notices })
    }

    /// Returns the revisions to index, up to their limit, and their tips.
    fn select_revisions(
        &self,
        objects: &ObjectDb,
        whole: bool,
        notices: &mut Vec<String>,
    ) -> (Vec<SelectedRevision>, Tips) {
        let selected = self.wanted.selected();
        let of_branches = || self.fetched.refs.select(&self.record.repository.branches);
        let mut selected = selected.unwrap_or_else(of_branches);
        let mirror = &self.fetched.mirror;
        let stored = if whole { Tips::default() } else { Tips::stored(mirror) };
        let tips = stored.updated(mirror, objects, &selected);
        if selected.len() > self.inner.config.max_revisions {
            let limit = self.inner.config.max_revisions;
            notices.push(format!(
                "{} revisions match, more than the limit of {limit} (`indexing.max_revisions`): the \
                 default branch and those with the newest commits are indexed",
                selected.len()
            ));
            selected = git::newest(&self.fetched.refs, &tips, selected, limit);
        }
        (selected, tips)
    }

    /// Adds the change of each revision to `pending`, and returns the notices.
    fn push_changes(
        &self,
        pending: &mut Pending<'_>,
        selected: &[SelectedRevision],
        held: &BTreeMap<String, String>,
        whole: bool,
        is_held: &dyn Fn(&SelectedRevision) -> bool,
        snapshots: &BTreeMap<String, (Arc<Version>, bool)>,
    ) -> Result<Vec<String>, ManagerError> {
        let anew = snapshots.iter().filter(|(_, (_, needs_listing))| *needs_listing);
        let mut again: BTreeSet<String> = anew.map(|(name, _)| name.clone()).collect();
        if !whole {
            again.extend(self.revisions_with_readable_omissions(
                pending.shard,
                pending.objects,
                held,
            )?);
        }
        let mut notices = Vec::new();
        let total = selected.len() as u64;
        let mut unreadable = Vec::new();
        let mut first_error = None;
        for (number, revision) in selected.iter().enumerate() {
            let is_compared = !whole && !again.contains(&revision.name);
            if is_compared && is_held(revision) {
                continue;
            }
            let progress = Progress::new(Phase::Listing, number as u64, Some(total), 0);
            self.inner.report(self.record.repository.id, progress);
            let old = if is_compared { held.get(&revision.name).map(String::as_str) } else { None };
            match self.change(pending.objects, revision, old, &mut notices) {
                Ok(Some(mut change)) => {
                    if let Some((version, _)) = snapshots.get(&revision.name) {
                        retain(&mut change, |path| !version.snapshot.hides(path));
                    }
                    pending.push(change)?;
                }
                Ok(None) => {}
                Err(error @ GitError::Object { .. }) => {
                    unreadable.push(format!("{} cannot be indexed: {error}", revision.name));
                    first_error.get_or_insert(error);
                }
                Err(error) => return Err(error.into()),
            }
        }
        // If no revision can be read, fail and keep the indexed contents. For parts other than the first,
        // `IndexTarget::check` reports the failure.
        if let (Some(error), IndexTarget::Whole { .. }) = (first_error, self.wanted)
            && unreadable.len() == selected.len()
        {
            return Err(error.into());
        }
        notices.extend(truncate_notices(unreadable));
        Ok(notices)
    }

    fn default_target(&self, selected: &[SelectedRevision]) -> Option<ObjectId> {
        let default = self.record.repository.default_branch.as_ref();
        let default = selected.iter().find(|revision| Some(&revision.name) == default);
        default.map(|revision| revision.target).or(self.fetched.refs.head)
    }

    /// Returns the default branch's `CODEOWNERS` if it is hidden or excluded.
    fn owners_file(
        &self,
        shard: &Shard,
        objects: &ObjectDb,
        selected: &[SelectedRevision],
        excluded: &Excluded,
    ) -> Result<Option<OwnersFile>, GitError> {
        let repository = &self.record.repository;
        if self.fetched.mirror.is_of_folders() {
            let mut snapshots = self.inner.folders.snapshots(repository.id);
            let default =
                repository.default_branch.as_ref().and_then(|name| snapshots.remove(name));
            return Ok(match default {
                Some((version, _)) => version.owners.clone(),
                // That folder was not read since the start.
                None => shard.owners_file(repository.id),
            });
        }
        if excluded.is_empty() {
            return Ok(None);
        }
        let Some(target) = self.default_target(selected) else { return Ok(None) };
        let mut reader = objects.reader();
        let stop = || self.cancelled();
        let mut trees = Trees::new(&mut reader, self.inner.config.git.max_files, &stop);
        match code_owners::file_in(&mut trees, target, &|path| excluded.has(path)) {
            // Listing the revision reports unreadable objects.
            Err(GitError::Object { .. }) => Ok(shard.owners_file(repository.id)),
            read => read,
        }
    }

    /// Returns the rules of the default branch's [`IGNORE_FILE`].
    fn exclusion_rules(
        &self,
        objects: &ObjectDb,
        selected: &[SelectedRevision],
        notices: &mut Vec<String>,
    ) -> Result<ExclusionRules, GitError> {
        let mut rules = ExclusionRules::default();
        let Some(target) = self.default_target(selected) else { return Ok(rules) };
        // A working folder has the files that ripgrep searches.
        if self.fetched.mirror.is_of_folders() {
            return Ok(rules);
        }
        let mut reader = objects.reader();
        let stop = || self.cancelled();
        let mut trees = Trees::new(&mut reader, self.inner.config.git.max_files, &stop);
        let mut read = || {
            let Some(commit) = trees.peel(target)? else { return Ok(None) };
            let root = trees.tree_of(&commit)?;
            if trees.lookup(&root, IGNORE_FILE.as_bytes())?.is_none() {
                return Ok(None);
            }
            let file = trees.file(&commit, IGNORE_FILE, MAX_IGNORE_FILE_BYTES)?;
            Ok(Some(file.and_then(|(_, bytes)| decode_leniently(bytes).ok())))
        };
        match read() {
            Ok(Some(Some(text))) => rules.ignore_file = text,
            Ok(Some(None)) => notices.push(format!(
                "{IGNORE_FILE} is not applied: it must be a text file of at most \
                 {MAX_IGNORE_FILE_BYTES} bytes"
            )),
            // Listing the revision reports unreadable objects.
            Ok(None) | Err(GitError::Object { .. }) => {}
            Err(error) => return Err(error),
        }
        Ok(rules)
    }

    /// Returns indexed revisions with omitted contents that can be read now, because the mirror has
    /// them or a limit was raised.
    fn revisions_with_readable_omissions(
        &self,
        shard: &Shard,
        objects: &ObjectDb,
        held: &BTreeMap<String, String>,
    ) -> Result<BTreeSet<String>, ManagerError> {
        let stop = || self.cancelled();
        let mut reader = objects.reader();
        let mut tree_reader = objects.reader();
        let mut trees = Trees::new(&mut tree_reader, self.inner.config.git.max_files, &stop);
        let mut buffer = Vec::new();
        let mut is_readable = |omitted: &OmittedContent<'_>| {
            let Ok(id) = ObjectId::try_from(omitted.content.as_bytes()) else { return false };
            if omitted.reason == OmitReason::Missing {
                return reader.header(&id).is_ok();
            }
            match reader.read(&id, self.inner.config.index.max_file_bytes, &mut buffer) {
                Ok(gix::objs::Kind::Blob) => true,
                // The omitted object was a damaged folder, whose files can be listed now. Other non-file objects stay
                // omitted.
                Ok(_) => {
                    let commit = held.get(omitted.revision);
                    let commit = commit.and_then(|id| ObjectId::from_hex(id.as_bytes()).ok());
                    let tree = commit.and_then(|commit| trees.tree_of(&commit).ok());
                    let entry = tree.and_then(|tree| trees.lookup(&tree, omitted.path).ok());
                    matches!(entry, Some(Some((EntryKind::Tree, _))))
                }
                Err(_) => false,
            }
        };
        Ok(shard.revisions_to_complete(self.record.repository.id, &mut is_readable)?)
    }

    fn part(
        &self,
        shard: &Shard,
        objects: &ObjectDb,
        selected: &[SelectedRevision],
        is_unchanged: bool,
    ) -> Result<Option<Part>, GitError> {
        let id = self.record.repository.id;
        let stop = || self.cancelled();
        let needed = match self.wanted {
            _ if self.has_pull_requests() => 1,
            // If no revision changed, the index has the number of parts. The catalog lacks it after an interrupted job.
            IndexTarget::Whole { .. } if !self.whole && is_unchanged => {
                shard.part(id).map_or(1, |part| part.of)
            }
            IndexTarget::Whole { parts } => parts::count_needed(
                &self.inner.config,
                &self.fetched.mirror,
                objects,
                selected,
                *parts,
                &stop,
            )?,
            IndexTarget::Further { .. } => 1,
        };
        Ok(self.wanted.part(id, needed))
    }

    fn change(
        &self,
        objects: &ObjectDb,
        revision: &SelectedRevision,
        old: Option<&str>,
        notices: &mut Vec<String>,
    ) -> Result<Option<RevisionChange>, GitError> {
        let stop = || self.cancelled();
        let mut reader = objects.reader();
        let mut trees = Trees::new(&mut reader, self.inner.config.git.max_files, &stop);
        let Some(commit) = trees.peel(revision.target)? else {
            notices.push(format!("{} is not indexed: it is not a commit", revision.name));
            return Ok(None);
        };
        let name = revision.name.clone();
        let hex = commit.to_string();
        if old == Some(hex.as_str()) {
            return Ok(None);
        }
        if self.has_pull_requests() {
            let files = git::pull_request_files(&mut trees, commit)?;
            return Ok(Some(RevisionChange::Replace { name, commit: hex, files }));
        }
        let id = self.record.repository.id;
        if let Some(from) = old
            && matches!(self.inner.max_commits.get(), Some(1..))
            && let Ok(before) = ObjectId::from_hex(from.as_bytes())
            && git::is_recent_ancestor(&mut trees, &before, commit)?
            && let Ok(shard) = self.inner.index.shard_of(id)
        {
            shard.note_fast_forward(id, &name, from, &hex);
        }
        if let Some(from) = old
            && let Ok(before) = ObjectId::from_hex(from.as_bytes())
            && let Some(difference) = trees.diff(&before, &commit)?
        {
            return Ok(Some(RevisionChange::Update {
                name,
                from: from.to_owned(),
                commit: hex,
                removed: difference.removed,
                added: difference.added,
            }));
        }
        let listing = trees.list(&commit)?;
        if listing.unusable > 0 {
            notices.push(format!(
                "{} entries of {name} have names that no path can have",
                listing.unusable
            ));
        }
        Ok(Some(RevisionChange::Replace { name, commit: hex, files: listing.files }))
    }
}

/// Changes that are applied to the index together. The size is limited, as listing all files of many branches needs
/// much memory.
struct Pending<'a> {
    indexing: &'a Indexer<'a>,
    /// Files of other parts are left out.
    part: Option<Part>,
    /// Indexed revisions whose files were chosen for another number of parts. The update that records the new number
    /// removes those that it does not replace, so that an interrupted job lists them again.
    of_former_part: BTreeSet<String>,
    excluded: &'a Excluded,
    shard: &'a Shard,
    objects: &'a ObjectDb,
    changes: Vec<RevisionChange>,
    entries: usize,
    applied: Applied,
}

impl Pending<'_> {
    /// Stores the rules before any file is listed by them. Returns whether all revisions must be listed again.
    fn record(&mut self, rules: ExclusionRules) -> Result<bool, ManagerError> {
        let id = self.indexing.record.repository.id;
        let stored = self.shard.exclusions(id);
        if stored.rules == rules {
            return Ok(stored.files_pending);
        }
        if self.shard.revisions(id).is_none() {
            self.flush()?;
        }
        let has_history = self.indexing.record.info().whole() == id;
        self.shard.change_exclusions(id, |exclusions| {
            exclusions.rules = rules;
            exclusions.files_pending = true;
            exclusions.commits_pending = has_history;
        })?;
        Ok(true)
    }

    fn record_owners(&mut self, file: Option<OwnersFile>) -> Result<(), ManagerError> {
        let id = self.indexing.record.repository.id;
        if self.shard.owners_file(id) == file {
            return Ok(());
        }
        if self.shard.revisions(id).is_none() {
            self.flush()?;
        }
        Ok(self.shard.set_owners_file(id, file)?)
    }

    fn push(&mut self, mut change: RevisionChange) -> Result<(), ManagerError> {
        if let Some(part) = self.part {
            retain(&mut change, |path| part.has(path));
        }
        if !self.excluded.is_empty() {
            retain(&mut change, |path| !self.excluded.has(path));
        }
        if let RevisionChange::Replace { name, .. } = &change {
            self.of_former_part.remove(name);
        }
        self.entries += match &change {
            RevisionChange::Replace { files, .. } => files.len(),
            RevisionChange::Update { removed, added, .. } => removed.len() + added.len(),
            RevisionChange::Remove { .. } => 0,
        };
        self.changes.push(change);
        if self.entries >= self.indexing.inner.config.batch_entries { self.flush() } else { Ok(()) }
    }

    fn take(&mut self) -> RepositoryUpdate {
        self.entries = 0;
        let stale = std::mem::take(&mut self.of_former_part);
        self.changes.extend(stale.into_iter().map(|name| RevisionChange::Remove { name }));
        RepositoryUpdate {
            repository: RepositoryInfo { part: self.part, ..self.indexing.record.info() },
            revisions: std::mem::take(&mut self.changes),
        }
    }

    fn flush(&mut self) -> Result<(), ManagerError> {
        crate::failpoint!("index-apply");
        let update = self.take();
        let id = update.repository.id;
        let texts = self.indexing.record.texts();
        let source = MirrorSource::new(self.objects);
        let kind = match StoredUrl::read(&self.indexing.record.repository.url) {
            StoredUrl::WorkingFolders { .. } => BranchKind::WorkingFolders,
            _ => BranchKind::Revisions,
        };
        let mut updates = Updates::default();
        updates.insert(&update, Some(&texts), &source);
        updates.set_branch_kind(id, kind);
        if kind == BranchKind::Revisions {
            updates.set_sharing(self.indexing.inner.config.sharing);
        }
        let applied =
            self.shard.apply_all(&updates, self.indexing)?.remove(&id).unwrap_or_default();
        self.applied.documents_added += applied.documents_added;
        self.applied.documents_removed += applied.documents_removed;
        self.applied.contents += applied.contents;
        self.applied.bytes += applied.bytes;
        self.applied.omitted += applied.omitted;
        Ok(())
    }
}

fn retain(change: &mut RevisionChange, is_kept: impl Fn(&[u8]) -> bool) {
    match change {
        RevisionChange::Replace { files, .. } => files.retain(|file| is_kept(&file.path)),
        RevisionChange::Update { removed, added, .. } => {
            removed.retain(|(path, _)| is_kept(path));
            added.retain(|file| is_kept(&file.path));
        }
        RevisionChange::Remove { .. } => {}
    }
}

fn damaged_packs(objects: &ObjectDb) -> Vec<String> {
    let damaged = objects.damaged().iter().map(|(path, reason)| {
        let file = path.file_name().unwrap_or_default().to_string_lossy();
        format!("the pack of {file} cannot be read, its objects are missing: {reason}")
    });
    truncate_notices(damaged.collect())
}

fn truncate_notices(mut notices: Vec<String>) -> Vec<String> {
    let all = notices.len();
    if all > MAX_NOTICES {
        notices.truncate(MAX_NOTICES);
        notices.push(format!("… and {} more", all - MAX_NOTICES));
    }
    notices
}

pub(crate) fn license(fetched: &Fetched) -> Result<Option<String>, ManagerError> {
    // Pull requests have no default branch, and take the licence of the code.
    let Some(head) = fetched.refs.head else { return Ok(Stored::read(&fetched.mirror)?.license) };
    let objects = fetched.mirror.objects(1)?;
    let mut reader = objects.reader();
    let never = || false;
    let mut trees = Trees::new(&mut reader, usize::MAX, &never);
    // Indexing reports unreadable objects, so they are ignored here.
    let Ok(Some(commit)) = trees.peel(head) else { return Ok(None) };
    let Ok(root) = trees.tree_of(&commit) else { return Ok(None) };
    let Ok(children) = trees.children(&root) else { return Ok(None) };
    let mut files: Vec<_> =
        children.into_iter().filter(|(name, _, _)| license::is_license_file(name)).collect();
    files.sort_by_key(|(name, _, _)| name.len());
    let mut text = Vec::new();
    for (_, _, id) in files.iter().take(4) {
        if reader.read(id, license::MAX_LICENSE_BYTES, &mut text).is_ok()
            && let Some(found) = license::detect(&decode_leniently(&text).unwrap_or_default())
        {
            return Ok(Some(found.to_owned()));
        }
    }
    Ok(None)
}
