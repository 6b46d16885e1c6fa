//! Reads unindexed commits from the mirrors, for searches at those commits.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use aeterna_index::{
    CommitKey, CommitSource, ContentSource, FileEntry, RepositoryId, RepositoryInfo, RevisionName,
    RevisionSource, SourceError,
};
use aeterna_query::PastRevision;
use aeterna_query::past::is_past;
use gix::bstr::ByteSlice;
use gix::hash::ObjectId;

use super::revisions::{Indexed, Revisions};
use crate::ManagerError;
use crate::git::{
    GitError, MAX_LISTED_TAGS, Mirror, MirrorSource, ObjectDb, RefSnapshot, Trees, ancestor_keys,
    file_versions, node,
};
use crate::manager::folders::working_folder::WorkingFolder;
use crate::manager::model::types::object_ids;
use crate::manager::state::inner::Inner;
use crate::repository::Revision;

const NO_MIRROR: &str = "the node that searched them lacks the last pushes in its git mirror; try again, or name an \
    earlier commit by its id";
const ONLY_PINNED: &str = "the commit was fetched for a submodule, and its history is not indexed; add its branch \
    with `aeterna repo set --branch`";
const SHALLOW: &str = "the server lacks commits that old, as in a shallow clone";
/// How long a search waits for the refs of an archived history.
const REFS_TIMEOUT: Duration = Duration::from_secs(2);

/// The reference is weak to avoid a cycle: the manager owns the index, which owns this value.
pub(crate) struct Mirrors(pub(crate) Weak<Inner>);

impl RevisionSource for Mirrors {
    fn is_enabled(&self) -> bool {
        self.0.upgrade().is_none_or(|inner| inner.max_commits.get() != Some(&0))
    }

    fn tags_at_hand(
        &self,
        repository: RepositoryId,
        indexed: &BTreeMap<RevisionName, String>,
    ) -> Option<Vec<String>> {
        let inner = self.0.upgrade()?;
        let mirror = Mirror::open(&inner.config.mirror_path(repository)).ok()??;
        let (is_exchanging, _) = inner.mirrors.status(repository);
        // The branches of a working folder are read like tags.
        if is_exchanging || mirror.is_of_folders() {
            return None;
        }
        let refs = mirror.refs().ok()?;
        // Refs that lack an indexed commit may be older than the index.
        let is_listed =
            |tip: &ObjectId| refs.head.iter().chain(refs.refs.values()).any(|id| id == tip);
        if !object_ids(indexed.values()).iter().all(is_listed) {
            return None;
        }
        all_tags(&refs)
    }

    fn open(
        &self,
        repository: &RepositoryInfo,
        indexed: BTreeMap<RevisionName, String>,
    ) -> Result<Box<dyn CommitSource>, SourceError> {
        let inner = self.0.upgrade().ok_or_else(|| ManagerError::ShuttingDown.to_string())?;
        let tips = object_ids(indexed.values());
        let is_archived = inner.history_archive(repository.id).is_some()
            && !inner.config.mirror_path(repository.id).exists();
        let (mirror, objects) = if is_archived {
            let began = Instant::now();
            let refs = inner.open_refs(repository.id, &|| began.elapsed() >= REFS_TIMEOUT);
            let refs =
                refs.inspect_err(|error| tracing::warn!(%error, "cannot read archived refs"));
            let mirror = refs.ok().flatten().ok_or(SourceError::Archived)?;
            let objects = mirror.objects(1).map_err(explain)?;
            (mirror, objects)
        } else {
            inner.open_partial_mirror(repository.id, &repository.name, &tips).map_err(explain)?
        };
        let objects = objects.with_commit_table(&mirror);
        let revisions = indexed.into_iter().map(|(name, commit)| Revision { name, commit });
        let repository = repository.clone();
        let revisions = revisions.collect();
        let of_folders = RefCell::default();
        Ok(Box::new(Commits {
            inner,
            repository,
            revisions,
            mirror,
            objects,
            is_archived,
            of_folders,
            walks: RefCell::default(),
        }))
    }
}

/// Returns the names of the tags, unless the remote may have more than a mirror records.
fn all_tags(refs: &RefSnapshot) -> Option<Vec<String>> {
    let names = refs.refs.keys().filter_map(|name| name.strip_prefix(b"refs/tags/"));
    let names: Vec<String> = names.map(|name| name.to_str_lossy().into_owned()).collect();
    (names.len() < MAX_LISTED_TAGS).then_some(names)
}

struct Commits {
    inner: Arc<Inner>,
    repository: RepositoryInfo,
    revisions: Vec<Revision>,
    mirror: Mirror,
    objects: ObjectDb,
    /// Whether the mirror has only refs, as the history is archived.
    is_archived: bool,
    /// The commits that stand for a folder at a date. They have only the files that are searched in the folder.
    of_folders: RefCell<BTreeMap<ObjectId, Arc<WorkingFolder>>>,
    /// By their first commit. All dates of a trend share one walk.
    walks: RefCell<BTreeMap<ObjectId, FirstParents>>,
}

/// A walk along first parents.
struct FirstParents {
    /// The commits that are older than all before them, with their times.
    passed: Vec<(i64, ObjectId)>,
    next: Option<ObjectId>,
}

impl Commits {
    /// Follows first parents to a commit that is older than `second`, as `git log --first-parent --before`.
    fn last_before(
        &self,
        start: ObjectId,
        second: i64,
        stop: &dyn Fn() -> bool,
    ) -> Result<Option<ObjectId>, String> {
        let mut walks = self.walks.borrow_mut();
        let FirstParents { passed, next } =
            walks.entry(start).or_insert(FirstParents { passed: Vec::new(), next: Some(start) });
        if let Some((_, id)) = passed.get(passed.partition_point(|(time, _)| *time >= second)) {
            return Ok(Some(*id));
        }
        let mut reader = self.objects.reader();
        let mut trees = Trees::new(&mut reader, usize::MAX, stop);
        while let Some(id) = *next {
            let commit = node(&mut trees, id).map_err(explain)?.ok_or(SHALLOW)?;
            *next = commit.parents.first().copied();
            if passed.last().is_none_or(|(time, _)| commit.seconds < *time) {
                passed.push((commit.seconds, id));
            }
            if commit.seconds < second {
                return Ok(Some(id));
            }
        }
        Ok(None)
    }

    fn revisions(&self) -> Revisions<'_> {
        Revisions {
            repository: Indexed {
                id: self.repository.id,
                name: &self.repository.name,
                default_branch: self.repository.default_branch.as_deref(),
                revisions: &self.revisions,
            },
            mirror: &self.mirror,
            objects: &self.objects,
            inner: &self.inner,
        }
    }

    /// Fails unless the refs alone show that an archived history lacks a revision.
    fn check_absent_from_refs(&self, wanted: &PastRevision) -> Result<(), SourceError> {
        let refs = self.mirror.refs().map_err(explain)?.refs;
        let name = wanted.start.strip_prefix("tags/").unwrap_or(&wanted.start);
        let tag = format!("refs/tags/{name}");
        let may_exist = wanted.before.is_some()
            || is_past(name)
            || refs.len() >= MAX_LISTED_TAGS
            || refs.keys().any(|known| *known == tag);
        if may_exist { Err(SourceError::Archived) } else { Ok(()) }
    }

    /// Fails if a revision that was not found may exist nevertheless.
    fn check_absent(
        &self,
        revisions: &Revisions,
        wanted: &PastRevision,
        stop: &dyn Fn() -> bool,
    ) -> Result<(), String> {
        let name = wanted.start.split(['~', '^']).next().unwrap_or_default();
        if name.len() < wanted.start.len() {
            match revisions.resolve(Some(name)) {
                Ok(_) if wanted.start.contains('^') => return Ok(()),
                Ok(start) => {
                    // The first parents end before the ancestor: at the first commit, or where the mirror ends.
                    return self.last_before(start.commit, i64::MIN, stop).map(drop);
                }
                Err(ManagerError::RevisionNotIndexed { .. }) => {}
                Err(error) => return Err(explain(error)),
            }
        }
        if !wanted.starts_at_name() {
            return Ok(());
        }
        let refs = self.mirror.refs().map_err(explain)?.refs;
        let tags = refs.keys().filter(|name| name.starts_with(b"refs/tags/")).count();
        let tag = format!("refs/tags/{name}");
        if tags >= MAX_LISTED_TAGS && !refs.keys().any(|known| *known == tag) {
            return Err(format!(
                "the server knows only {MAX_LISTED_TAGS} of their tags; use the commit id, or \
                 index the tag"
            ));
        }
        Ok(())
    }
}

impl CommitSource for Commits {
    fn resolve(
        &self,
        wanted: &PastRevision,
        stop: &dyn Fn() -> bool,
    ) -> Result<Option<String>, SourceError> {
        if self.is_archived {
            return self.check_absent_from_refs(wanted).map(|()| None);
        }
        let revisions = self.revisions();
        let (branch, start) = match revisions.resolve(Some(&wanted.start)) {
            Ok(start) => (start.name, start.commit),
            Err(ManagerError::RevisionNotIndexed { .. }) => {
                self.check_absent(&revisions, wanted, stop)?;
                return Ok(None);
            }
            Err(error) => return Err(explain(error).into()),
        };
        let Some(second) = wanted.before else { return Ok(Some(start.to_string())) };
        let found = self.last_before(start, second, stop)?;
        let folder = self.inner.folders.of_branch(self.repository.id, &branch);
        self.of_folders.borrow_mut().extend(found.zip(folder));
        Ok(found.map(|commit| commit.to_string()))
    }

    fn tags(&self) -> Result<Vec<String>, String> {
        if !self.is_archived {
            let tips = object_ids(self.revisions.iter().map(|revision| &revision.commit));
            self.revisions().check_restored(&tips).map_err(explain)?;
        }
        all_tags(&self.mirror.refs().map_err(explain)?)
            .ok_or_else(|| format!("the server knows only {MAX_LISTED_TAGS} of their tags"))
    }

    fn list(&self, commit: &str, stop: &dyn Fn() -> bool) -> Result<Vec<FileEntry>, String> {
        Ok(self.list_versions(&[commit], stop)?.into_iter().map(|(file, _)| file).collect())
    }

    fn list_versions(
        &self,
        commits: &[&str],
        stop: &dyn Fn() -> bool,
    ) -> Result<Vec<(FileEntry, Range<usize>)>, String> {
        let commits = commits.iter().map(|hex| ObjectId::from_hex(hex.as_bytes()));
        let commits = commits.collect::<Result<Vec<_>, _>>().map_err(|error| error.to_string())?;
        let of_folders = self.of_folders.borrow();
        let excluded = self.inner.excluded(self.repository.id);
        let folder_of = |commit: &ObjectId| of_folders.get(commit).map(Arc::as_ptr);
        let mut all = Vec::new();
        let mut done = 0;
        let mut reader = self.objects.reader();
        for commits in commits.chunk_by(|a, b| folder_of(a) == folder_of(b)) {
            let listed = file_versions(&mut reader, commits, self.inner.config.git.max_files, stop)
                .map_err(ManagerError::from)
                .inspect_err(|error| self.inner.mirrors.report(self.repository.id, error));
            let mut is_searched = of_folders.get(&commits[0]).map(|folder| folder.searched_files());
            for (file, places) in listed.map_err(explain)? {
                if !excluded.has(&file.path) && is_searched.as_mut().is_none_or(|test| test(&file))
                {
                    all.push((file, done + places.start..done + places.end));
                }
            }
            done += commits.len();
        }
        Ok(all)
    }

    fn ancestors(
        &self,
        commit: &str,
        since: u32,
        stop: &dyn Fn() -> bool,
    ) -> Result<Vec<CommitKey>, String> {
        let commit = ObjectId::from_hex(commit.as_bytes()).map_err(|error| error.to_string())?;
        if self.revisions().in_indexed_history(&[commit]).map_err(explain)?.is_empty() {
            return Err(ONLY_PINNED.to_owned());
        }
        let mut reader = self.objects.reader();
        ancestor_keys(&mut Trees::new(&mut reader, usize::MAX, stop), commit, since)
            .map_err(explain)
    }

    fn contents(&self) -> Box<dyn ContentSource + '_> {
        Box::new(MirrorSource::of_versions(&self.objects))
    }
}

/// Returns a message for the caller of a search. It must not contain paths of the server.
fn explain(error: impl Into<ManagerError>) -> String {
    match error.into() {
        error @ (ManagerError::AmbiguousRevision { .. }
        | ManagerError::HistoryPending { .. }
        | ManagerError::Git(GitError::Cancelled | GitError::TooManyFiles { .. })) => {
            error.to_string()
        }
        ManagerError::MirrorPending { .. } => NO_MIRROR.to_owned(),
        error => {
            tracing::warn!(%error, "cannot read a commit for a search");
            "the git mirror cannot be read; the server's log has the cause".to_owned()
        }
    }
}
