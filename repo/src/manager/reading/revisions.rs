//! Resolves a revision to a commit, among the commits that may be read.
//!
//! Only the indexed branches and tags, the commits that were fetched for submodules, and their ancestors may be read. A
//! mirror can hold more: the copy of a local repository includes its other branches, its stashes and the objects of its alternates.
//!
//! A mirror that lacks the revision's commit reads only the ancestors that the catalog records for it.

use std::time::{Duration, Instant};

use aeterna_index::{Mailmap, RepositoryId};
use gix::bstr::BString;
use gix::hash::{ObjectId, Prefix};
use gix::objs::Kind;

use crate::ManagerError;
use crate::git::{Ancestry, GitError, Mirror, ObjectDb, Trees, committed, node};
use crate::manager::mirrors::ancestors;
use crate::manager::model::validation::shortened;
use crate::manager::state::inner::Inner;
use crate::repository::{Repository, Revision};

const MIN_ABBREVIATION: usize = 7;
const MAX_NAMES_IN_ERROR: usize = 10;
/// Maximum number of steps to a parent in one revision.
const MAX_STEPS: usize = 100_000;
/// Time after which a request stops walking the history. The next request resumes the walk.
const ANCESTRY_DEADLINE: Duration = Duration::from_secs(10);
const COMMIT_CACHE_BYTES: usize = 8 << 20;

pub(super) struct Resolved {
    /// The indexed branch or tag, or else the revision as it was given.
    pub(super) name: String,
    pub(super) commit: ObjectId,
}

/// The indexed revisions of a repository, according to the catalog or the index.
#[derive(Clone, Copy)]
pub(super) struct Indexed<'r> {
    pub(super) id: RepositoryId,
    pub(super) name: &'r str,
    pub(super) default_branch: Option<&'r str>,
    pub(super) revisions: &'r [Revision],
}

impl<'r> From<&'r Repository> for Indexed<'r> {
    fn from(repository: &'r Repository) -> Self {
        let Repository { id, name, default_branch, revisions, .. } = repository;
        Self { id: *id, name, default_branch: default_branch.as_deref(), revisions }
    }
}

pub(super) struct Revisions<'r> {
    pub(super) repository: Indexed<'r>,
    pub(super) mirror: &'r Mirror,
    pub(super) objects: &'r ObjectDb,
    pub(super) inner: &'r Inner,
}

impl Revisions<'_> {
    /// Finds a branch, tag or commit id, followed by any number of `~N` and `^N`. `None` means the
    /// default branch.
    pub(super) fn resolve(&self, wanted: Option<&str>) -> Result<Resolved, ManagerError> {
        let wanted = wanted.filter(|wanted| !wanted.is_empty()).unwrap_or("HEAD");
        // Names of branches and tags cannot contain these characters.
        let (name, steps) = wanted.split_at(wanted.find(['~', '^']).unwrap_or(wanted.len()));
        let start = match indexed(self.repository, name) {
            Some(revision) => {
                let commit = commit_of(revision)?;
                self.check_restored(&[commit])?;
                if steps.is_empty() {
                    return Ok(Resolved { name: revision.name.clone(), commit });
                }
                if self.mirror.is_of_folders() {
                    // Steps start at the working tree's HEAD, as in git.
                    self.with_trees(|trees| Ok(committed(trees, commit)?))?
                } else {
                    Some(commit)
                }
            }
            None => self.in_history(name)?,
        };
        let commit = match start {
            Some(start) => self.with_trees(|trees| Ok(ancestor(trees, start, steps)?))?,
            None => None,
        };
        let commit = commit.ok_or_else(|| unknown(self.repository, wanted))?;
        Ok(Resolved { name: shortened(wanted), commit })
    }

    /// Returns the commit of the default branch, or of the first revision if that branch is not indexed. If the mirror
    /// lacks it, returns its newest known ancestor.
    pub(super) fn main_commit(&self) -> Option<ObjectId> {
        let commit = main_commit(self.repository)?;
        if self.objects.has(&commit) {
            Some(commit)
        } else {
            self.stand_ins(&[commit]).first().copied()
        }
    }

    /// Returns commits of the mirror that are known to be ancestors of those of `tips` that it lacks.
    fn stand_ins(&self, tips: &[ObjectId]) -> Vec<ObjectId> {
        let is_missing = |tip: &ObjectId| self.inner.cluster.is_some() && !self.objects.has(tip);
        let missing: Vec<ObjectId> = tips.iter().copied().filter(is_missing).collect();
        if missing.is_empty() {
            return missing;
        }
        let mut known = ancestors::list_known(self.mirror.path(), &missing);
        known.retain(|commit| self.objects.has(commit));
        known
    }

    /// Replaces people by their canonical names and addresses, from the `.mailmap` of the default branch.
    pub(super) fn apply_mailmap<'p>(
        &self,
        trees: &mut Trees<'_, '_>,
        people: impl IntoIterator<Item = &'p mut String>,
    ) -> Result<(), GitError> {
        let Some(commit) = self.main_commit() else { return Ok(()) };
        if let Some((_, text)) = trees.file(&commit, Mailmap::PATH, Mailmap::MAX_BYTES)? {
            let mailmap = Mailmap::parse(text);
            people.into_iter().for_each(|person| *person = mailmap.apply(person).into_owned());
        }
        Ok(())
    }

    pub(super) fn readable(&self, commits: Vec<ObjectId>) -> Result<Vec<ObjectId>, ManagerError> {
        let mut readable = self.in_indexed_history(&commits)?;
        if readable.len() == commits.len() {
            return Ok(readable);
        }
        let pending = || ManagerError::HistoryPending { name: self.repository.name.to_owned() };
        let mut pinned = Ancestry::default();
        let until = Instant::now() + ANCESTRY_DEADLINE;
        self.with_trees(|trees| {
            pinned.set_tips(trees, &self.mirror.refs()?.pinned_commits())?;
            for commit in commits {
                if !readable.contains(&commit)
                    && pinned.contains(trees, &commit, until)?.ok_or_else(pending)?
                {
                    readable.push(commit);
                }
            }
            Ok(readable)
        })
    }

    pub(super) fn in_indexed_history(
        &self,
        commits: &[ObjectId],
    ) -> Result<Vec<ObjectId>, ManagerError> {
        let tips = self.repository.revisions.iter().map(commit_of);
        let tips: Vec<ObjectId> = tips.collect::<Result<_, _>>()?;
        let pending = || ManagerError::HistoryPending { name: self.repository.name.to_owned() };
        let until = Instant::now() + ANCESTRY_DEADLINE;
        let mut readable = Vec::new();
        if !commits.is_empty() {
            let starts = [tips.as_slice(), &self.stand_ins(&tips)].concat();
            let ancestry = self.inner.ancestries.of(self.repository.id);
            let mut ancestry = ancestry.try_lock_until(until).ok_or_else(pending)?;
            self.with_trees(|trees| {
                ancestry.set_tips(trees, &starts)?;
                for commit in commits {
                    if ancestry.contains(trees, commit, until)?.ok_or_else(pending)? {
                        readable.push(*commit);
                    }
                }
                Ok(())
            })?;
        }
        if readable.len() < commits.len().max(1) {
            self.check_restored(&tips)?;
        }
        Ok(readable)
    }

    /// Fails if the mirror lacks an indexed commit. A mirror restored from cold storage may lag behind the index until
    /// its next fetch.
    pub(super) fn check_restored(&self, indexed: &[ObjectId]) -> Result<(), ManagerError> {
        if self.inner.cluster.is_some() && !indexed.iter().all(|commit| self.objects.has(commit)) {
            return Err(ManagerError::MirrorPending { name: self.repository.name.to_owned() });
        }
        Ok(())
    }

    /// Finds a tag that is not indexed, a branch of a working folder, or a commit by its id.
    fn in_history(&self, name: &str) -> Result<Option<ObjectId>, ManagerError> {
        let tag =
            BString::from(format!("refs/tags/{}", name.strip_prefix("tags/").unwrap_or(name)));
        let prefix =
            if name.len() >= MIN_ABBREVIATION { Prefix::from_hex(name).ok() } else { None };
        let is_whole = prefix.is_some() && name.len() == self.objects.hash().len_in_hex();
        let branch =
            self.mirror.is_of_folders().then(|| BString::from(format!("refs/heads/{name}")));
        if !is_whole
            && let refs = self.mirror.refs()?.refs
            && let Some(target) = refs.get(&tag).or_else(|| refs.get(branch.as_ref()?))
            && self.objects.has(target)
            && let Ok(Some(commit)) = self.with_trees(|trees| Ok(trees.peel(*target)?))
            && !self.in_indexed_history(&[commit])?.is_empty()
        {
            return Ok(Some(commit));
        }
        let mut commits = prefix.map_or(Ok(Vec::new()), |one| self.objects.with_prefix(one))?;
        let mut reader = self.objects.reader();
        commits.retain(|id| matches!(reader.header(id), Ok((Kind::Commit, _))));
        match self.readable(commits)?.as_slice() {
            [] => Ok(None),
            [commit] => Ok(Some(*commit)),
            _ => Err(ManagerError::AmbiguousRevision { revision: name.to_owned() }),
        }
    }

    fn with_trees<T>(
        &self,
        read: impl FnOnce(&mut Trees<'_, '_>) -> Result<T, ManagerError>,
    ) -> Result<T, ManagerError> {
        let mut reader = self.objects.reader_with_cache(COMMIT_CACHE_BYTES);
        read(&mut Trees::new(&mut reader, usize::MAX, &|| false))
    }
}

pub(super) fn main_commit(repository: Indexed<'_>) -> Option<ObjectId> {
    commit_of(indexed(repository, "HEAD").or(repository.revisions.first())?).ok()
}

/// Finds an indexed revision by its name or commit id.
pub(super) fn indexed<'r>(repository: Indexed<'r>, name: &str) -> Option<&'r Revision> {
    let revisions = repository.revisions;
    let named = |name: &str| revisions.iter().find(|revision| revision.name == name);
    if name == "HEAD" {
        return repository.default_branch.map_or(revisions.first(), named);
    }
    named(name).or_else(|| {
        if name.len() < MIN_ABBREVIATION {
            return None;
        }
        let lower = name.to_ascii_lowercase();
        revisions.iter().find(|revision| revision.commit.starts_with(&lower))
    })
}

fn commit_of(revision: &Revision) -> Result<ObjectId, GitError> {
    ObjectId::from_hex(revision.commit.as_bytes()).map_err(|error| GitError::Object {
        id: revision.commit.clone(),
        detail: error.to_string(),
    })
}

/// Follows steps such as `~3^2`. Returns `None` if they are not valid or lead to no commit.
fn ancestor(
    trees: &mut Trees<'_, '_>,
    mut commit: ObjectId,
    mut steps: &str,
) -> Result<Option<ObjectId>, GitError> {
    let mut left = MAX_STEPS;
    while let Some((sign, rest)) = steps.split_at_checked(1) {
        let digits;
        (digits, steps) = rest.split_at(rest.find(['~', '^']).unwrap_or(rest.len()));
        let number = if digits.is_empty() { Ok(1) } else { digits.parse::<usize>() };
        let (count, parent) = match (sign, number) {
            (_, Ok(0)) => continue,
            ("~", Ok(number)) if number <= left => (number, 0),
            ("^", Ok(number)) if left > 0 => (1, number - 1),
            _ => return Ok(None),
        };
        left -= count;
        for _ in 0..count {
            match node(trees, commit)?.and_then(|node| node.parents.get(parent).copied()) {
                Some(parent) => commit = parent,
                None => return Ok(None),
            }
        }
    }
    Ok(node(trees, commit)?.map(|_| commit))
}

pub(super) fn unknown(repository: Indexed<'_>, wanted: &str) -> ManagerError {
    let revisions = repository.revisions;
    let mut names: Vec<&str> =
        revisions.iter().take(MAX_NAMES_IN_ERROR).map(|revision| revision.name.as_str()).collect();
    if revisions.len() > MAX_NAMES_IN_ERROR {
        names.push("…");
    }
    let advice = if wanted == "HEAD" { "; name one of them as the revision" } else { "" };
    ManagerError::RevisionNotIndexed {
        repository: repository.name.to_owned(),
        revision: shortened(wanted),
        indexed: if names.is_empty() { "none".to_owned() } else { names.join(", ") + advice },
    }
}
