//! Sets the paths that are left out of a repository's index, and lists the files that they match.

use std::collections::BTreeMap;
use std::sync::Arc;

use aeterna_index::RepositoryId;
use aeterna_macros::boxed;
use gix::hash::ObjectId;

use super::operations::{NewUrl, Operations};
use crate::excluded::check_exclusions;
use crate::git::Trees;
use crate::manager::model::types::Added;
use crate::manager::state::inner::Inner;
use crate::repository::{EventKind, Repository};
use crate::{ExclusionError, ManagerError, blocking};

/// Number of revisions whose excluded files are listed. Each costs a walk of its whole tree.
const MAX_LISTED_REVISIONS: usize = 20;

/// A file that a rule leaves out of the index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExcludedFile {
    pub path: Vec<u8>,
    pub revisions: Vec<String>,
}

#[boxed]
impl Operations<'_> {
    /// Replaces a repository's patterns of excluded paths. A job applies them. Returns whether they changed.
    pub async fn set_exclusions(
        &self,
        id: RepositoryId,
        patterns: &[String],
    ) -> Result<bool, ExclusionError> {
        check_exclusions(patterns)?;
        let inner = &self.manager.inner;
        if self.owned(id).await?.is_further_part() {
            return Err(ManagerError::NotFound { what: id.to_string() }.into());
        }
        let is_changed = inner.ownership.catalog_of(id)?.set_exclusions(id.0, patterns).await?;
        if is_changed {
            inner.scheduler.notify_one();
            let message = match patterns {
                [] => "to be indexed without excluded paths".to_owned(),
                _ => format!("to be indexed without {}", patterns.join(", ")),
            };
            inner.ownership.event(id, EventKind::Queued, &self.event_text(&message)).await;
        }
        Ok(is_changed)
    }

    /// Lists the files that the rules exclude, by path, starting after the path `after`.
    pub async fn excluded_files(
        &self,
        id: RepositoryId,
        after: Option<Vec<u8>>,
        limit: usize,
    ) -> Result<Vec<ExcludedFile>, ManagerError> {
        let repository = self.existing(id).await?.repository;
        let inner = Arc::clone(&self.manager.inner);
        if inner.history_archive(id).is_some() && !inner.excluded(id).is_empty() {
            inner.wait_for_mirror(&repository).await?;
        }
        blocking::run("excluded", move || list(&inner, &repository, after.as_deref(), limit)).await
    }
}

impl Operations<'_> {
    /// Like [`Self::add_as`], with patterns of paths that are never indexed.
    ///
    /// # Errors
    /// Also fails if a pattern is invalid, or if the URL was added with other patterns.
    pub async fn add_excluding(
        &self,
        id: RepositoryId,
        add: NewUrl,
        patterns: &[String],
        may_find: impl Fn(&Repository) -> bool,
    ) -> Result<Added, ExclusionError> {
        if patterns.is_empty() {
            return Ok(self.add_as(id, add, may_find).await?);
        }
        check_exclusions(patterns)?;
        let catalog = &self.manager.inner.catalog;
        // The first job may start as soon as the repository is added.
        if catalog.record(id).await?.is_none() {
            catalog.set_exclusions(id.0, patterns).await?;
        }
        let added = self.add_as(id, add, may_find).await;
        catalog.discard_unused_exclusions(id).await?;
        let added = added?;
        if catalog.exclusions(added.repository.id.0).await? != patterns {
            return Err(ExclusionError::OtherPatterns { name: added.repository.name });
        }
        Ok(added)
    }
}

fn list(
    inner: &Inner,
    repository: &Repository,
    after: Option<&[u8]>,
    limit: usize,
) -> Result<Vec<ExcludedFile>, ManagerError> {
    let excluded = inner.excluded(repository.id);
    if excluded.is_empty() {
        return Ok(Vec::new());
    }
    let revisions = repository.revisions.iter().take(MAX_LISTED_REVISIONS);
    let (names, commits): (Vec<&String>, Vec<ObjectId>) = revisions
        .filter_map(|one| Some((&one.name, ObjectId::from_hex(one.commit.as_bytes()).ok()?)))
        .unzip();
    let (_, objects) = inner.open_mirror(repository.id, &repository.name, &commits)?;
    let mut reader = objects.reader();
    let stop = || inner.stopping();
    let mut trees = Trees::new(&mut reader, inner.config.git.max_files, &stop);
    let mut found = BTreeMap::<Vec<u8>, Vec<String>>::new();
    for (name, commit) in names.into_iter().zip(&commits) {
        for file in trees.list(commit)?.files {
            if after.is_none_or(|after| *file.path > *after) && excluded.has(&file.path) {
                found.entry(file.path).or_default().push(name.clone());
                if found.len() > limit {
                    found.pop_last();
                }
            }
        }
    }
    Ok(found.into_iter().map(|(path, revisions)| ExcludedFile { path, revisions }).collect())
}
