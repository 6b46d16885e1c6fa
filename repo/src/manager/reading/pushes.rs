//! Provides the queued pushes of this node's shards to the alert evaluation, and builds a temporary index of each
//! push's changes.

mod pull_requests;
mod readable;

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::{
    CodeOwners, CommitKey, CommitNode, CommitUpdate, ContentId, FileEntry, FileKind, ForgeTexts,
    Mailmap, NoProgress, PathAttributes, PullRequest, PullRequests, RepositoryId, RepositoryInfo,
    RepositoryUpdate, RevisionChange, Scratch,
};
use aeterna_macros::boxed;
use aeterna_repo_model::kind::Kind;
use gix::hash::ObjectId;

use super::revisions::main_commit;
use crate::ManagerError;
use crate::catalog::alerts::NewAlertEvent;
use crate::catalog::pushes::{NO_COMMIT, Push};
use crate::catalog::{Fence, Record};
use crate::excluded::Excluded;
use crate::git::{
    GitError, Mirror, MirrorSource, ObjectDb, Trees, commit_log, node, object_id,
    pull_request_files, pull_request_of, read_commit,
};
use crate::manager::state::attempts::{Attempt, Work};
use crate::manager::state::handle::RepoManager;
use crate::manager::state::inner::Inner;

/// Limits on the changes of one push that are evaluated. Bytes count the old and the new files.
const MAX_FILES: usize = 20_000;
const MAX_FILE_BYTES: u64 = 128 << 20;
const MAX_COMMITS: usize = 1_000;
const MAX_COMMIT_BYTES: usize = 16 << 20;
/// Time for comparing the histories of two commits.
const WALK_TIMEOUT: Duration = Duration::from_secs(30);

const NO_BASE: &str =
    "The push cannot be compared with the commit before it, so only its last commit was searched.";
const UNREADABLE: &str =
    "The push was not searched: it was overwritten, or its commits cannot be read.";

#[boxed]
impl RepoManager {
    /// Waits until a job may have queued a push. Only one task may wait.
    pub async fn pushed(&self) {
        self.inner.pushed.notified().await;
    }

    /// Returns a fence for each shard that this node serves, or one `None` outside of a cluster.
    pub fn fences(&self) -> Vec<Option<Fence>> {
        self.inner.ownership.catalogs().iter().map(|catalog| catalog.fence()).collect()
    }

    pub async fn repositories_with_pushes(&self) -> Result<Vec<RepositoryId>, ManagerError> {
        let mut ids = self.inner.catalog.repositories_with_pushes().await?;
        let attempts = &self.inner.running.attempts;
        ids.retain(|id| self.inner.ownership.owns_repository(*id) && !attempts.is_set_aside(*id));
        Ok(ids)
    }

    /// Runs the evaluation of a push. If it kills the node again and again, the repository is set aside, and its pushes
    /// stay queued.
    pub async fn attempt_evaluation<T, E>(
        &self,
        id: RepositoryId,
        evaluation: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let inner = &*self.inner;
        let is_cancelled = || inner.stopping() || !inner.ownership.owns_repository(id);
        let attempt = Attempt::begin(inner, Work::Alerts, Some(id), &is_cancelled).await;
        let result = evaluation.await;
        let is_cleared = result.is_ok();
        attempt.end(|_| is_cleared).await;
        result
    }

    /// Removes a push from the queue and records its events, atomically and under the shard's epoch.
    pub async fn finish_push(
        &self,
        push: &Push,
        events: &[NewAlertEvent],
    ) -> Result<(), ManagerError> {
        Ok(self.inner.ownership.catalog_of(push.repository)?.finish_push(push, events).await?)
    }

    /// Opens the mirror for reading a push. Blocks.
    ///
    /// # Errors
    /// [`ManagerError::MirrorPending`] while the mirror lacks indexed commits, as on a shard's new owner. They
    /// are downloaded or fetched in the background.
    pub fn open_push(&self, record: &Record, push: &Push) -> Result<PushReader, ManagerError> {
        let inner = Arc::clone(&self.inner);
        let pending = || {
            let error = ManagerError::MirrorPending { name: record.repository.name.clone() };
            self.inner.mirrors.report(push.repository, &error);
            error
        };
        let mirror =
            Mirror::open(&inner.config.mirror_path(push.repository))?.ok_or_else(pending)?;
        let objects = mirror.objects(inner.config.git.delta_cache_bytes)?;
        let stored =
            |hex: &str| ObjectId::from_hex(hex.as_bytes()).ok().filter(|id| objects.has(id));
        let commit = stored(&push.commit);
        let base = push.base.as_deref().map(stored);
        let mut indexed = record.repository.revisions.iter();
        if (commit.is_none() || base == Some(None))
            && indexed.any(|one| stored(&one.commit).is_none())
        {
            return Err(pending());
        }
        let mut reader = PushReader {
            inner,
            objects,
            // The first part of a repository evaluates the files of all parts.
            repository: RepositoryInfo { part: None, ..record.info() },
            texts: record.texts(),
            push: push.clone(),
            main: main_commit((&record.repository).into()),
            range: Err(UNREADABLE.to_owned()),
            cut: None,
            pull_request: None,
        };
        if Kind::of(&record.repository).holds_pull_requests() {
            reader.read_pull_request(commit)?;
        } else if let Some(commit) = commit {
            let found = reader.with_trees(|trees| find_base(trees, push.is_new, base, commit))?;
            if let Some((base, cut)) = found {
                (reader.range, reader.cut) = (Ok((base, commit)), cut);
            }
        }
        Ok(reader)
    }
}

/// Returns the commit to compare a push with, and a note for users if it falls back to the first parent. `base` is
/// `Some(None)` if the mirror lacks the push's base.
fn find_base(
    trees: &mut Trees<'_, '_>,
    is_new: bool,
    base: Option<Option<ObjectId>>,
    commit: ObjectId,
) -> Result<(Option<ObjectId>, Option<&'static str>), GitError> {
    match base {
        None => return Ok((None, None)),
        Some(Some(base)) if !is_new => return Ok((Some(base), None)),
        Some(Some(other)) => {
            let log = commit_log(trees, commit, Some(other), 0, 0, Instant::now() + WALK_TIMEOUT)?;
            if let Some(divergence) = log.and_then(|log| log.divergence) {
                let fork =
                    divergence.merge_base.and_then(|id| ObjectId::from_hex(id.as_bytes()).ok());
                return Ok((Some(fork.unwrap_or(other)), None));
            }
        }
        Some(None) => {}
    }
    let parent = node(trees, commit)?.and_then(|commit| commit.parents.first().copied());
    Ok((parent, Some(NO_BASE)))
}

#[derive(Default)]
pub struct PushedFiles {
    /// Added files, and the new versions of modified ones.
    pub new: Vec<FileEntry>,
    /// Deleted files, and the old versions of modified ones.
    pub old: Vec<FileEntry>,
    /// Message for users if files were left out.
    pub cut: Option<String>,
}

/// Reads one push from its mirror. All methods block.
pub struct PushReader {
    inner: Arc<Inner>,
    objects: ObjectDb,
    repository: RepositoryInfo,
    texts: ForgeTexts,
    push: Push,
    /// The commit whose `.mailmap` applies.
    main: Option<ObjectId>,
    /// The commits before and after the push, or the reason why they are unknown.
    range: Result<(Option<ObjectId>, ObjectId), String>,
    cut: Option<&'static str>,
    pull_request: Option<PullRequest>,
}

impl PushReader {
    /// The commit that the push is compared with.
    pub fn base(&self) -> Option<String> {
        self.range.as_ref().ok()?.0.map(|base| base.to_string())
    }

    /// Returns the pushed version of a pull request, unless it was replaced and can no longer be read.
    pub fn pull_request(&self) -> Option<&PullRequest> {
        self.pull_request.as_ref()
    }

    /// Compares a pull request with its merge base, which is the parent of its tip.
    fn read_pull_request(&mut self, tip: Option<ObjectId>) -> Result<(), ManagerError> {
        // No pull request may supply `CODEOWNERS` or `.mailmap`.
        self.main = None;
        let id = self.push.repository;
        if let Some(tip) = tip {
            let read = self.with_trees(|trees| {
                let base = node(trees, tip)?.and_then(|one| one.parents.first().copied());
                Ok((pull_request_of(trees, tip)?, base))
            })?;
            if let Some((pull_request, base)) = read {
                (self.pull_request, self.range) = (pull_request, Ok((base, tip)));
            }
        } else if self.push.commit == NO_COMMIT
            && let Some(open) = self.inner.index.shard_of(id)?.pull_requests(id)
            && let Some(one) = open.of_branch(&self.push.revision)
            && let Some(reason) = &one.left_out
        {
            self.range = Err(format!("The pull request was not searched: {reason}."));
            self.pull_request = Some(one.clone());
        }
        Ok(())
    }

    pub fn is_cancelled(&self) -> bool {
        self.inner.stopping() || !self.inner.ownership.owns_repository(self.push.repository)
    }

    /// Returns `None` for permanent failures, which a retry would not fix.
    fn with_trees<T>(
        &self,
        read: impl FnOnce(&mut Trees<'_, '_>) -> Result<T, GitError>,
    ) -> Result<Option<T>, GitError> {
        let mut reader = self.objects.reader();
        let stop = || self.is_cancelled();
        match read(&mut Trees::new(&mut reader, self.inner.config.git.max_files, &stop)) {
            Err(error @ (GitError::Object { .. } | GitError::TooManyFiles { .. })) => {
                tracing::warn!(repository = %self.push.repository, %error, "cannot read a push for alerts");
                Ok(None)
            }
            read => read.map(Some),
        }
    }

    /// The ignore file does not apply, because the push itself may have changed it.
    fn excluded(&self) -> Excluded {
        self.inner.excluded(self.push.repository).without_ignore_file()
    }

    pub fn files(&self) -> Result<PushedFiles, ManagerError> {
        let unread =
            |reason: &str| PushedFiles { cut: Some(reason.to_owned()), ..PushedFiles::default() };
        let (base, commit) = match &self.range {
            Ok(range) => *range,
            Err(reason) => return Ok(unread(reason)),
        };
        let files = self.with_trees(|trees| {
            let (mut old, mut new) = match base {
                Some(base) if self.pull_request.is_some() => {
                    (pull_request_files(trees, base)?, pull_request_files(trees, commit)?)
                }
                _ => changed_files(trees, base, commit)?,
            };
            let excluded = self.excluded();
            old.retain(|file| !excluded.has(&file.path));
            new.retain(|file| !excluded.has(&file.path));
            let files = PushedFiles { new, old, cut: self.cut.map(str::to_owned) };
            Ok(within_limits(trees, files))
        })?;
        Ok(files.unwrap_or_else(|| unread(UNREADABLE)))
    }

    /// Returns the kept files before and after the push, changed or not. A pull request has only its changed files.
    pub fn all_files(&self, keep: fn(&[u8]) -> bool) -> Result<PushedFiles, ManagerError> {
        let (Ok((base, commit)), None) = (&self.range, &self.pull_request) else {
            let mut files = self.files()?;
            files.old.retain(|file| keep(&file.path));
            files.new.retain(|file| keep(&file.path));
            return Ok(files);
        };
        let files = self.with_trees(|trees| {
            let excluded = self.excluded();
            let mut list = |commit: &ObjectId| {
                let mut files = trees.list(commit)?.files;
                files.retain(|file| keep(&file.path) && !excluded.has(&file.path));
                Ok::<_, GitError>(files)
            };
            let new = list(commit)?;
            let old = base.as_ref().map(list).transpose()?.unwrap_or_default();
            let count = new.len();
            let cut = self.cut.map(str::to_owned);
            let mut files = within_limits(trees, PushedFiles { new, old, cut });
            if files.new.len() < count {
                let searched = files.new.len();
                files.cut = Some(format!(
                    "The repository is too large: only {searched} of the {count} files that the alert needs were searched."
                ));
            }
            Ok(files)
        })?;
        let unread = || PushedFiles { cut: Some(UNREADABLE.to_owned()), ..PushedFiles::default() };
        Ok(files.unwrap_or_else(unread))
    }

    /// Indexes `files` as the only files of the pushed revision.
    pub fn index_files(&self, files: &[FileEntry]) -> Result<Scratch, ManagerError> {
        let name = self.push.revision.clone();
        let commit = self.push.commit.clone();
        let update = RepositoryUpdate {
            repository: self.repository.clone(),
            revisions: vec![RevisionChange::Replace { name, commit, files: files.to_vec() }],
        };
        let scratch = self.inner.index.scratch()?;
        let source = MirrorSource::new(&self.objects);
        scratch.shard().apply_described(&update, Some(&self.texts), &source, &NoProgress)?;
        if let Some(pull_request) = &self.pull_request {
            let id = self.push.repository;
            let open = vec![pull_request.clone()];
            scratch.shard().set_pull_requests(id, PullRequests { open, ..Default::default() })?;
            if let Some(owners) = self.inner.index.shard_of(id)?.owners_file(id) {
                scratch.shard().set_owners_file(id, Some(owners))?;
            }
        }
        Ok(scratch)
    }

    /// Adds the default branch's `CODEOWNERS` to the old and the new files, unless the push changes it. The file then
    /// has no new matches.
    pub fn add_code_owners(&self, files: &mut PushedFiles) -> Result<(), ManagerError> {
        for path in CodeOwners::PATHS {
            let is_changed =
                files.new.iter().chain(&files.old).any(|file| file.path == path.as_bytes());
            if let Some(file) = self.file_of_main(path, MAX_FILE_BYTES)?
                && !is_changed
            {
                files.old.push(file.clone());
                files.new.push(file);
            }
        }
        Ok(())
    }

    fn file_of_main(&self, path: &str, limit: u64) -> Result<Option<FileEntry>, GitError> {
        let Some(commit) = self.main else { return Ok(None) };
        let content = self.with_trees(|trees| {
            let file = trees.file(&commit, path, limit)?;
            Ok(file.and_then(|(id, _)| ContentId::from_bytes(id.as_bytes())))
        })?;
        Ok(content.flatten().map(|content| FileEntry {
            path: path.into(),
            content,
            kind: FileKind::File,
            attributes: PathAttributes::default(),
        }))
    }

    /// Indexes the commits that the push added, beside the files that their searches need, such as `CODEOWNERS`. Also
    /// returns a message for users if some commits were left out.
    pub fn index_commits(
        &self,
        mut files: Vec<FileEntry>,
    ) -> Result<(Scratch, Option<String>), ManagerError> {
        let mut commits = Vec::new();
        let mut has_all = false;
        if let Ok((base, commit)) = self.range {
            self.with_trees(|trees| {
                let until = Instant::now() + WALK_TIMEOUT;
                let log = commit_log(trees, commit, base, 0, MAX_COMMITS, until)?;
                let Some(log) = log else { return Ok(()) };
                let mut bytes = 0;
                let excluded = self.excluded();
                for id in
                    log.commits.iter().filter_map(|one| ObjectId::from_hex(one.id.as_bytes()).ok())
                {
                    if bytes >= MAX_COMMIT_BYTES {
                        return Ok(());
                    }
                    let (mut commit, size) = read_commit(trees, id)?;
                    excluded.apply_to(&mut commit);
                    commits.push(commit);
                    bytes += size;
                }
                has_all = !log.has_more;
                Ok(())
            })?;
        }
        let count = commits.len();
        let cut = match &self.range {
            Err(reason) => Some(reason.to_owned()),
            Ok(_) if has_all => self.cut.map(str::to_owned),
            Ok(_) => Some(format!("Only the newest {count} commits of the push were searched.")),
        };
        // The index only requires every commit to be reachable from the tip, so the commits are linked as a chain.
        let graph = commits.iter().zip(1..).map(|(commit, next)| CommitNode {
            key: CommitKey::new(commit.id.as_bytes(), commit.committed),
            parents: Vec::from_iter(((next as usize) < count).then_some(next)),
        });
        let tip = (self.push.commit.clone(), (count > 0).then_some(0));
        let update = CommitUpdate {
            repository: self.repository.clone(),
            tips: BTreeMap::from([(self.push.revision.clone(), tip)]),
            graph: graph.collect(),
            keep: false,
            commits,
            limit: MAX_COMMITS as u64,
            cut: None,
        };
        files.extend(self.file_of_main(Mailmap::PATH, Mailmap::MAX_BYTES)?);
        let scratch = self.index_files(&files)?;
        scratch.shard().apply_commits(&update)?;
        Ok((scratch, cut))
    }
}

/// Returns the files that only `base` has, and those that only `commit` has.
fn changed_files(
    trees: &mut Trees<'_, '_>,
    base: Option<ObjectId>,
    commit: ObjectId,
) -> Result<(Vec<FileEntry>, Vec<FileEntry>), GitError> {
    let Some(base) = base else { return Ok((Vec::new(), trees.list(&commit)?.files)) };
    // `diff` returns removed files without their attributes, so a reverse diff provides the old files.
    if let Some(forward) = trees.diff(&base, &commit)?
        && let Some(backward) = trees.diff(&commit, &base)?
    {
        return Ok((backward.added, forward.added));
    }
    let old = trees.list(&base)?.files;
    let new = trees.list(&commit)?.files;
    let only_in = |files: &[FileEntry], others: &[FileEntry]| {
        let others: HashSet<_> = others.iter().map(|file| (&file.path, file.content)).collect();
        let files = files.iter().filter(|file| !others.contains(&(&file.path, file.content)));
        files.cloned().collect()
    };
    Ok((only_in(&old, &new), only_in(&new, &old)))
}

/// Drops files until the push is within its limits. The old and new versions of a file are kept or dropped together,
/// because without the old version, unchanged lines would count as new.
fn within_limits(trees: &mut Trees<'_, '_>, mut files: PushedFiles) -> PushedFiles {
    let mut size_of =
        |file: &FileEntry| object_id(&file.content).and_then(|id| trees.size(&id)).unwrap_or(0);
    if files.old.len().max(files.new.len()) <= MAX_FILES
        && files.old.iter().chain(&files.new).map(&mut size_of).fold(0, u64::saturating_add)
            <= MAX_FILE_BYTES
    {
        return files;
    }
    let changed = files.new.len();
    let contents =
        |files: &[FileEntry]| files.iter().map(|file| file.content).collect::<HashSet<ContentId>>();
    let old_contents = contents(&files.old);
    let new_contents = contents(&files.new);
    // Drop renamed files first, as their contents have not changed.
    files.new.retain(|file| !old_contents.contains(&file.content));
    files.old.retain(|file| !new_contents.contains(&file.content));
    let old = std::mem::take(&mut files.old).into_iter();
    let mut old: BTreeMap<Vec<u8>, FileEntry> = old.map(|file| (file.path.clone(), file)).collect();
    let mut room = MAX_FILE_BYTES;
    let mut fits = |bytes: u64| room.checked_sub(bytes).map(|left| room = left).is_some();
    let candidates = files.new.len();
    files.new.sort_unstable_by(|a, b| a.path.cmp(&b.path));
    for file in std::mem::take(&mut files.new).into_iter().take(MAX_FILES) {
        let former = old.remove(&file.path);
        if fits(size_of(&file).saturating_add(former.as_ref().map_or(0, &mut size_of))) {
            files.new.push(file);
            files.old.extend(former);
        }
    }
    files.old.extend(old.into_values().take(MAX_FILES).filter(|file| fits(size_of(file))));
    if files.new.len() < candidates {
        let searched = files.new.len();
        files.cut = Some(format!(
            "The push is too large: only {searched} of its {changed} changed files were searched."
        ));
    }
    files
}
