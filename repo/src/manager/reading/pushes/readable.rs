//! Decides whether the commits of alert events can still be read, and erases the matches of those that cannot.

use std::collections::{BTreeMap, BTreeSet};

use aeterna_index::RepositoryId;
use aeterna_macros::boxed;
use aeterna_repo_model::kind::Kind;
use gix::hash::ObjectId;

use super::pull_requests;
use crate::catalog::Record;
use crate::manager::model::types::revisions_of;
use crate::manager::reading::browse::ReadRequest;
use crate::manager::state::handle::RepoManager;
use crate::repository::{Repository, State};
use crate::{ManagerError, blocking};

/// Returns the repository unless none of its commits can be read.
fn indexed(record: Option<Record>) -> Option<Repository> {
    let repository = record.filter(|record| !record.removed)?.repository;
    (repository.state != State::Archived && repository.indexed_at.is_some()).then_some(repository)
}

fn tips(repository: &Repository) -> BTreeSet<String> {
    repository.revisions.iter().map(|revision| revision.commit.clone()).collect()
}

#[boxed]
impl RepoManager {
    /// Returns whether each of these commits of stored events can be read, according to the catalog. Commits that are
    /// not yet checked against the current revisions are left out. Works on any node.
    pub async fn recorded_readability(
        &self,
        id: RepositoryId,
        commits: &BTreeSet<String>,
    ) -> Result<BTreeMap<String, bool>, ManagerError> {
        let catalog = &self.inner.catalog;
        let Some(repository) = indexed(catalog.record(id).await?) else {
            return Ok(commits.iter().map(|commit| (commit.clone(), false)).collect());
        };
        let tips = tips(&repository);
        let (checked, is_complete) = catalog.checked_commits(id).await?;
        let is_current = checked.tips == tips;
        let known = commits.iter().filter_map(|commit| {
            let is_readable =
                tips.contains(commit) || (is_current && checked.readable.contains_key(commit));
            (is_readable || (is_current && is_complete)).then(|| (commit.clone(), is_readable))
        });
        Ok(known.collect())
    }

    /// Returns those of the commits that can be read, according to the mirror. `None` unless this node serves the
    /// repository's shard, and for pull requests, whose commits no mirror has.
    pub async fn readable_commits(
        &self,
        id: RepositoryId,
        commits: &BTreeSet<String>,
    ) -> Result<Option<BTreeSet<String>>, ManagerError> {
        if !self.inner.ownership.owns_repository(id) {
            return Ok(None);
        }
        let Some(repository) = indexed(self.inner.catalog.record(id).await?) else {
            return Ok(Some(BTreeSet::new()));
        };
        if Kind::of(&repository).holds_pull_requests() {
            return Ok(None);
        }
        match self.in_history(repository.clone(), commits.clone()).await {
            Err(ManagerError::MirrorPending { .. }) => {
                self.check_all_readable(repository, commits.clone()).await.map(Some)
            }
            readable => readable.map(Some),
        }
    }

    /// A mirror that lacks indexed commits can show that commits are readable, but not that they are gone.
    async fn check_all_readable(
        &self,
        repository: Repository,
        commits: BTreeSet<String>,
    ) -> Result<BTreeSet<String>, ManagerError> {
        let first = commits.first().map(String::as_str);
        let reading = ReadRequest::new(&self.inner, repository, first, b"")?;
        blocking::run("readable commits", move || {
            reading.with_trees(1, |_, revisions, _| {
                commits.iter().try_for_each(|one| revisions.resolve(Some(one)).map(drop))
            })?;
            Ok(commits)
        })
        .await
    }

    /// Fails if the mirror lacks an indexed commit, since its history is then unknown.
    async fn in_history(
        &self,
        repository: Repository,
        commits: BTreeSet<String>,
    ) -> Result<BTreeSet<String>, ManagerError> {
        if commits.is_empty() {
            return Ok(BTreeSet::new());
        }
        let tips = tips(&repository);
        let Some(tip) = tips.first() else { return Ok(BTreeSet::new()) };
        let reading = ReadRequest::new(&self.inner, repository, Some(tip.as_str()), b"")?;
        blocking::run("readable commits", move || {
            reading.with_trees(1, |_, revisions, _| {
                let stored = |hex: &String| {
                    ObjectId::from_hex(hex.as_bytes()).ok().filter(|id| revisions.objects.has(id))
                };
                if tips.iter().any(|tip| stored(tip).is_none()) {
                    let name = revisions.repository.name.to_owned();
                    return Err(ManagerError::MirrorPending { name });
                }
                let readable = revisions.readable(commits.iter().filter_map(stored).collect())?;
                Ok(readable.iter().map(ObjectId::to_string).collect::<BTreeSet<String>>())
            })
        })
        .await
    }

    /// Lists the repositories of this node for which [`Self::check_alert_commits`] is due.
    pub async fn repositories_to_check(&self) -> Result<Vec<RepositoryId>, ManagerError> {
        let mut ids = self.inner.catalog.repositories_to_check().await?;
        ids.retain(|id| self.inner.ownership.owns_repository(*id));
        Ok(ids)
    }

    /// Checks the commits of a repository's events against its revisions, erases the matches of those that are gone,
    /// and records the others. Takes one batch of unchecked events. Calls for one repository must not overlap.
    pub async fn check_alert_commits(&self, id: RepositoryId) -> Result<(), ManagerError> {
        let catalog = self.inner.ownership.catalog_of(id)?;
        // The events are read first, so that none is newer than the revisions.
        let events = catalog.unchecked_alert_events(id).await?;
        let Some(repository) = indexed(catalog.record(id).await?) else { return Ok(()) };
        let Some(indexed_at) = repository.indexed_at else { return Ok(()) };
        let (mut checked, _) = catalog.checked_commits(id).await?;
        let tips = tips(&repository);
        if Kind::of(&repository).holds_pull_requests() {
            pull_requests::erase_gone(&self.inner, &repository, &events, &checked.tips).await?;
            checked.tips = tips;
            events.iter().for_each(|event| checked.add(event));
        } else if checked.tips != tips || !events.is_empty() {
            checked.tips = tips;
            events.iter().for_each(|event| checked.add(event));
            let revisions = revisions_of(&repository.revisions);
            let commits: BTreeSet<String> = checked.readable.keys().cloned().collect();
            let readable = self.in_history(repository, commits.clone()).await?;
            let gone = &commits - &readable;
            if !gone.is_empty() {
                // A restored mirror may be behind its remote, so the next fetch may bring the commits back.
                if catalog.fetched_revisions(id).await? != Some(revisions) {
                    return Ok(());
                }
                catalog.erase_alert_matches(id, &gone).await?;
                checked.readable.retain(|commit, _| readable.contains(commit));
            }
        }
        Ok(catalog.record_checked_commits(id, indexed_at, checked, &events).await?)
    }
}
