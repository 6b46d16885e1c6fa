//! Background thread that reads the author and date of each file's last change.
//!
//! A repository's text becomes searchable without waiting for this thread, because reading a long history takes
//! minutes. The thread also joins the packs of document mirrors, which gain a pack with each change.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::{
    ContentId, FileEntry, History, HistoryGaps, HistoryUpdate, LastChange, RepositoryId, Shard,
};
use gix::hash::ObjectId;

use crate::ManagerError;
use crate::git::{
    File, GitError, LastChanges, LastChangesQuery, Mirror, ObjectDb, Tips, Trees, committed_at,
    last_changes, new_changes,
};
use crate::manager::model::types::object_ids;
use crate::manager::sources::documents;
use crate::manager::state::attempts::{Attempt, Work};
use crate::manager::state::backlog::MAX_IDLE_WAIT;
use crate::manager::state::bulk::{CHECK_INTERVAL, Deferral, HISTORY_DELAY};
use crate::manager::state::inner::Inner;
use crate::repository::EventKind;

/// A history is rebuilt when it has more than `2 * documents + SPARE_ENTRIES` entries.
const SPARE_ENTRIES: u64 = 1_000;
/// Repositories with at most this many documents are read in batches. One manifest stores a batch.
const SMALL_DOCUMENTS: u64 = 2_000;
const BATCH_REPOSITORIES: usize = 64;
/// A batch takes no further repository after this time.
const BATCH_TIME: Duration = Duration::from_secs(1);

pub(crate) fn run(inner: &Arc<Inner>) {
    aeterna_index::yield_to_searches(inner.config.background_nice);
    let queue = &inner.backlog.history;
    let mut deferral = Deferral::new(HISTORY_DELAY);
    while !inner.stopping() {
        if deferral.waits(inner.backlog.bulk.defers_history(), Instant::now()) {
            queue.wait(CHECK_INTERVAL);
            continue;
        }
        // Repositories wait in the queue until their shard is served.
        let Some(first) = queue.take_first(|id| inner.ownership.owns_repository(id)) else {
            deferral.done();
            queue.wait(MAX_IDLE_WAIT);
            continue;
        };
        let Ok(shard) = inner.index.shard_of(first) else { continue };
        // The job that resumes the repository schedules it again.
        if inner.running.attempts.is_set_aside(first) {
            continue;
        }
        let is_cancelled = || HistoryReader { inner, id: first }.should_stop();
        let attempt = Attempt::begin(inner, Work::LastChanges, Some(first), &is_cancelled);
        let mut attempt = inner.block_on(attempt);
        let (ids, updates) = read_batch(inner, &mut attempt, &shard, first);
        if let Err(error) = store(inner, &shard, &updates) {
            updates.iter().for_each(|(id, ..)| log_failure(*id, &error));
        }
        for id in ids {
            match documents::join_packs(inner, id, &|| HistoryReader { inner, id }.should_stop()) {
                Ok(()) | Err(ManagerError::Git(GitError::Cancelled)) => {}
                Err(error) => {
                    tracing::warn!(repository = %id, %error, "cannot join packs; will retry after the next change");
                }
            }
        }
        inner.block_on(attempt.end(|id| updates.iter().any(|(read, ..)| *read == id)));
    }
}

fn log_failure(id: RepositoryId, error: &ManagerError) {
    if !matches!(error, ManagerError::Git(GitError::Cancelled)) {
        tracing::warn!(repository = %id, %error, "cannot read last changes; will retry");
    }
}

type Update = (RepositoryId, HistoryUpdate, HistoryGaps);

/// Reads a repository and, if it is small, other small ones that wait in its shard. Returns them with their updates.
fn read_batch(
    inner: &Inner,
    attempt: &mut Attempt<'_>,
    shard: &Shard,
    first: RepositoryId,
) -> (Vec<RepositoryId>, Vec<Update>) {
    let mut ids = Vec::new();
    let mut updates = Vec::new();
    let started = Instant::now();
    let in_shard = inner.ownership.in_shard(shard.number());
    let fits = |id| in_shard(&id) && shard.documents(id) <= SMALL_DOCUMENTS;
    let mut next = Some(first);
    while let Some(id) = next.take() {
        ids.push(id);
        match (HistoryReader { inner, id }).run(shard) {
            Ok(update) => updates.extend(update),
            Err(error) => log_failure(id, &error),
        }
        if fits(id) && ids.len() < BATCH_REPOSITORIES && started.elapsed() < BATCH_TIME {
            let joins = |id| fits(id) && !ids.contains(&id) && attempt.admits(id);
            next = inner.backlog.history.take_first(joins);
        }
        if let Some(id) = next {
            inner.block_on(attempt.add(id));
        }
    }
    (ids, updates)
}

fn store(inner: &Inner, shard: &Shard, updates: &[Update]) -> Result<(), ManagerError> {
    if updates.is_empty() {
        return Ok(());
    }
    let histories: Vec<_> =
        updates.iter().map(|(id, update, gaps)| (*id, update, Some(gaps))).collect();
    shard.set_histories(&histories)?;
    inner.backlog.step_ended.notify_waiters();
    let summary = |update: &HistoryUpdate| {
        if update.complete {
            "authors and dates of last changes can be searched"
        } else {
            "authors and dates of last changes can be searched, but those of some files: \
             commits that would tell are not there, or too many"
        }
    };
    let events: Vec<_> = updates.iter().map(|(id, update, _)| (*id, summary(update))).collect();
    inner.block_on(inner.ownership.events(EventKind::HistoryReady, &events));
    for (id, _) in events {
        // The index may have changed meanwhile.
        inner.schedule_history(id);
        if let Err(error) = inner.block_on(inner.publish(id)) {
            tracing::warn!(repository = %id, %error, "cannot notify watchers");
        }
    }
    Ok(())
}

struct HistoryReader<'a> {
    inner: &'a Inner,
    id: RepositoryId,
}

impl HistoryReader<'_> {
    /// Returns `None` if there is nothing to do.
    fn run(&self, shard: &Shard) -> Result<Option<Update>, ManagerError> {
        let Some(commits) = shard.revisions(self.id) else { return Ok(None) };
        let is_pending = shard.history_pending(self.id);
        let known = shard.history(self.id);
        if !is_pending && known.as_ref().is_none_or(|known| known.is_complete()) {
            return Ok(None);
        }
        let tips = object_ids(commits.values());
        let Some((mirror, objects)) = self.inner.open_or_request_mirror(self.id, &tips)? else {
            return Ok(None);
        };
        let fills_gaps = known.as_ref().is_some_and(|known| self.can_fill_gaps(&objects, known));
        if !is_pending && !fills_gaps {
            return Ok(None);
        }
        // Rebuild the history if too many entries belong to deleted files.
        let most = shard.documents(self.id).saturating_mul(2).saturating_add(SPARE_ENTRIES);
        let is_kept = |before: &Arc<History>| before.len() as u64 <= most && !before.is_misread();
        let before = known.filter(is_kept);
        let (update, gaps) = match before.as_deref() {
            None => self.read_all(&objects, &commits, None)?,
            Some(before) if fills_gaps => self.read_all(&objects, &commits, Some(before))?,
            Some(before) => self.read_new(&mirror, &objects, &commits, before)?,
        };
        Ok(Some((self.id, HistoryUpdate { commits, ..update }, gaps)))
    }

    fn should_stop(&self) -> bool {
        let shard = self.inner.index.shard_of(self.id);
        self.inner.stopping()
            || !self.inner.ownership.owns_repository(self.id)
            || !shard.is_ok_and(|shard| shard.is_indexed(self.id))
    }

    fn files(&self, objects: &ObjectDb, tips: &[ObjectId]) -> Result<Vec<File>, ManagerError> {
        let stop = || self.should_stop();
        let mut reader = objects.reader();
        let mut trees = Trees::new(&mut reader, self.inner.config.git.max_files, &stop);
        let mut files = HashSet::new();
        for tip in tips {
            files.extend(trees.list(tip)?.files.into_iter().filter_map(file));
        }
        Ok(files.into_iter().collect())
    }

    /// Whether an incomplete history can be completed now, because the limit on commits was raised
    /// or missing commits arrived.
    fn can_fill_gaps(&self, objects: &ObjectDb, known: &History) -> bool {
        if known.is_complete() {
            return false;
        }
        // This history does not record why it is incomplete, so read it again to record the reasons.
        let Some(gaps) = known.gaps() else { return true };
        let mut reader = objects.reader();
        gaps.limit.is_some_and(|limit| limit < self.inner.config.history_commits)
            || object_ids(&gaps.unreadable)
                .iter()
                .any(|id| committed_at(&mut reader, *id).is_some())
    }

    /// Walks all commits to find the last changes that `before` lacks.
    fn read_all(
        &self,
        objects: &ObjectDb,
        commits: &BTreeMap<String, String>,
        before: Option<&History>,
    ) -> Result<(HistoryUpdate, HistoryGaps), ManagerError> {
        let mut update = HistoryUpdate { keep: before.is_some(), ..HistoryUpdate::default() };
        let tips = object_ids(commits.values());
        let mut files = self.files(objects, &tips)?;
        files.retain(|file| before.is_none_or(|before| is_unknown(before, file)));
        let (left, gaps) = add(&mut update, self.walk(objects, &tips, &[], files, last_changes)?);
        update.complete = left.is_empty();
        Ok((update, gaps))
    }

    /// Walks the new commits. Falls back to all commits if some file's last change is neither among them nor in
    /// `before`.
    fn read_new(
        &self,
        mirror: &Mirror,
        objects: &ObjectDb,
        commits: &BTreeMap<String, String>,
        before: &History,
    ) -> Result<(HistoryUpdate, HistoryGaps), ManagerError> {
        let mut update = HistoryUpdate::default();
        let is_new =
            |(name, commit): &(&String, &String)| before.commits().get(*name) != Some(*commit);
        let new: Vec<_> = commits.iter().filter(is_new).collect();
        let tips = object_ids(new.iter().map(|(_, commit)| *commit));
        let known = object_ids(before.commits().values());
        let mut files = HashSet::new();
        for (name, commit) in new {
            let base = before.commits().get(name).or_else(|| before.commits().values().next());
            files.extend(self.new_files(objects, base, commit)?);
        }
        let files = files.into_iter().collect();
        let stored = Tips::stored(mirror);
        let found = self.walk(objects, &tips, &known, files, |trees, wanted, report| {
            new_changes(trees, wanted, &stored, report)
        })?;
        let (mut left, mut gaps) = add(&mut update, found);
        left.retain(|file| is_unknown(before, file));
        match before.gaps() {
            // The earlier walk already tried all commits, so its gaps still apply.
            Some(known) => gaps = known.clone(),
            None if left.is_empty() => {}
            None => {
                let found = self.walk(objects, &tips, &[], left, last_changes)?;
                (left, gaps) = add(&mut update, found);
            }
        }
        (update.complete, update.keep) = (left.is_empty() && before.is_complete(), true);
        Ok((update, gaps))
    }

    /// Returns the files that a commit adds to a base, or all of its files if the mirror lacks the base.
    fn new_files(
        &self,
        objects: &ObjectDb,
        base: Option<&String>,
        commit: &String,
    ) -> Result<Vec<File>, ManagerError> {
        let base = object_ids(base);
        let tips = object_ids([commit]);
        let stop = || self.should_stop();
        let mut reader = objects.reader();
        let mut trees = Trees::new(&mut reader, self.inner.config.git.max_files, &stop);
        if let ([base], [tip]) = (&*base, &*tips)
            && let Some(difference) = trees.diff(base, tip)?
        {
            return Ok(difference.added.into_iter().filter_map(file).collect());
        }
        self.files(objects, &tips)
    }

    fn walk(
        &self,
        objects: &ObjectDb,
        tips: &[ObjectId],
        known: &[ObjectId],
        files: Vec<File>,
        find: impl FnOnce(&mut Trees, LastChangesQuery, &dyn Fn(u64)) -> Result<LastChanges, GitError>,
    ) -> Result<LastChanges, ManagerError> {
        let stop = || self.should_stop();
        let mut reader = objects.reader();
        let mut trees = Trees::new(&mut reader, usize::MAX, &stop);
        let limit = self.inner.config.history_commits;
        let wanted = LastChangesQuery { tips, known, files, limit };
        let report = |commits| tracing::debug!(repository = %self.id, commits, "reading commits");
        Ok(find(&mut trees, wanted, &report)?)
    }
}

fn file(entry: FileEntry) -> Option<File> {
    Some((entry.path, ObjectId::try_from(entry.content.as_bytes()).ok()?))
}

fn is_unknown(history: &History, (path, id): &File) -> bool {
    let content = ContentId::from_bytes(id.as_bytes());
    content.is_none_or(|content| history.of(path, &content).is_none())
}

/// Adds the found changes to `update`. Returns the files whose last change was not found, and the gaps in the walk that
/// may explain why.
fn add(update: &mut HistoryUpdate, found: LastChanges) -> (Vec<File>, HistoryGaps) {
    let first = update.authors.len() as u32;
    let unreadable = found.unreadable.iter().map(ToString::to_string);
    let gaps = HistoryGaps { limit: found.limit_reached, unreadable: unreadable.collect() };
    update.authors.extend(found.authors);
    for ((path, id), (seconds, author)) in found.found {
        if let Some(content) = ContentId::from_bytes(id.as_bytes()) {
            update.changes.push(LastChange { path, content, seconds, author: first + author });
        }
    }
    (found.missing, gaps)
}
