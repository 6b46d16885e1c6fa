//! A repository that has passed the permission check, and the operations on it.
//!
//! `node/clippy.toml` disallows the manager's own methods for these operations, which take any id.

#![expect(clippy::disallowed_methods, reason = "the permission is checked here")]

use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_access::{Action, Actor};
use aeterna_index::OmittedChange;
use aeterna_repo::catalog::Transition;
use aeterna_repo::catalog::naming::RepositoryChanges;
use aeterna_repo::catalog::scip::Upload;
use aeterna_repo::git::{
    Blame, CommitDetails, CommitLog, CommitReleases, DeclaredSubmodule, FileLog,
};
use aeterna_repo::manager::{CommitFiles, Comparison, Diff, ExcludedFile};
use aeterna_repo::{
    Event, ExclusionError, FileContent, ManagerError, NotIndexed, Operations, Repository, TreeEntry,
};
use axum::http::StatusCode;
use uuid::Uuid;

use crate::access::{Authorized, object_of, resource_of};
use crate::problem::Problem;
use crate::state::ServerState;
use crate::visible::may_find;

/// A read that begins this soon after the check uses the check's record. A later one, such as after a wait for a slot,
/// asks the catalog again whether the repository was removed.
const MAX_RECORD_AGE: Duration = Duration::from_millis(10);

/// A repository that a caller may find, and on which the policies allow the caller the action of the route.
///
/// Each method calls the method of [`Operations`] with the same name, on behalf of that caller.
#[derive(derive_more::Deref)]
pub struct CheckedRepository {
    #[deref]
    repository: Repository,
    /// The time at which the query for `repository` began.
    read_at: Instant,
    caller: Arc<Actor>,
    state: Arc<ServerState>,
}

impl Authorized {
    /// Finds a repository by id, name or URL, and checks the route's action on it. A repository
    /// that the caller may not find is reported as missing.
    pub async fn repository(
        &self,
        state: &Arc<ServerState>,
        what: &str,
    ) -> Result<CheckedRepository, Problem> {
        let read_at = Instant::now();
        let repository = match self.find(state, what).await {
            Ok(repository) => repository,
            Err(error) if state.manager.catalog().is_available() => return Err(error.into()),
            // The owner's refusal must be final, as a replica may not have heard of a removal.
            Err(_) if self.is_forwarded_read && state.manager.catalog().is_memory_complete() => {
                let detail = "the repository was removed or renamed, or the node with its shard cannot look it \
                              up without the database; try again later";
                return Err(Problem::new(StatusCode::NOT_FOUND, not_found(what).code(), detail));
            }
            // One answer for hidden, removed and unknown repositories, of which the last may exist.
            Err(_) => {
                let detail = "cannot look up the repository, because the database is unavailable; try again later";
                return Err(Problem::unavailable("catalog-unavailable", detail));
            }
        };
        let action = self.action.ok_or_else(Problem::internal)?;
        let resource = resource_of(&repository);
        self.check(&state.access, action, &resource, &object_of(&repository)).await?;
        Ok(CheckedRepository {
            repository,
            read_at,
            caller: Arc::clone(&self.caller),
            state: Arc::clone(state),
        })
    }

    pub(crate) async fn find(
        &self,
        state: &ServerState,
        what: &str,
    ) -> Result<Repository, ManagerError> {
        let repository = state.manager.for_caller(&self.caller).resolve(what).await?;
        state.access.load_readers_of(&[repository.id]).await?;
        if state.access.may_find(&self.caller, &repository) {
            Ok(repository)
        } else {
            Err(not_found(what))
        }
    }
}

fn not_found(what: &str) -> ManagerError {
    ManagerError::NotFound { what: what.chars().take(200).collect() }
}

/// Declares the methods that add only the repository's id. Each can fail with a [`ManagerError`].
macro_rules! with_id {
    ($($(#[$attribute:meta])* fn $name:ident($($parameter:ident: $type:ty),*) -> $output:ty;)*) => {$(
        $(#[$attribute])*
        pub async fn $name(&self, $($parameter: $type),*) -> Result<$output, ManagerError> {
            self.unless_hidden(self.operations().$name(self.id, $($parameter),*).await)
        }
    )*};
}

impl CheckedRepository {
    with_id! {
        /// Reads the repository's entry from the catalog again.
        fn get() -> Repository;
        fn pin_commits(commits: &[String]) -> ();
        fn archive() -> ();
        fn restore() -> ();
        fn pin(is_pinned: bool) -> ();
        fn set_public(is_public: bool) -> ();
        fn set_followed(is_followed: bool) -> ();
        fn transitions(limit: u32) -> Vec<Transition>;
        fn events(limit: u32) -> Vec<Event>;
        fn not_indexed(after: Option<Vec<u8>>, limit: usize) -> Vec<NotIndexed>;
        fn excluded_files(after: Option<Vec<u8>>, limit: usize) -> Vec<ExcludedFile>;
        fn changes_not_indexed(after: Option<Vec<u8>>, limit: usize) -> Vec<OmittedChange>;
        fn tag_list(part: String, limit: usize) -> Vec<aeterna_repo::git::ListedTag>;
        fn removal(revision: Option<&str>, path: &[u8]) -> aeterna_repo::git::RemovalSearch;
        fn file_symbols(path: Vec<u8>, object: String) -> Option<Vec<aeterna_index::StoredSymbol>>;
        fn owners(path: Vec<u8>) -> Vec<String>;
        fn releases(commits: Vec<String>) -> Vec<CommitReleases>;
        fn file(revision: Option<&str>, path: &[u8]) -> FileContent;
        fn tree(revision: Option<&str>, path: &[u8]) -> Vec<TreeEntry>;
        fn tree_with_parents(revision: Option<&str>, path: &[u8]) -> aeterna_repo::FolderWithParents;
        fn submodules(revision: Option<&str>, limit: usize) -> Vec<(DeclaredSubmodule, String)>;
        fn file_log(revision: Option<&str>, path: &[u8], follows_renames: bool, cursor: Option<String>, limit: usize)
            -> FileLog;
        fn line_log(revision: Option<&str>, path: &[u8], lines: Range<u32>, cursor: Option<String>, limit: usize)
            -> FileLog;
        fn blame(revision: Option<&str>, path: &[u8]) -> Blame;
        fn last_commits(revision: Option<&str>, path: &[u8]) -> aeterna_repo::git::LastCommits;
        fn commit(revision: Option<&str>) -> CommitDetails;
        fn commit_log(wanted: Comparison) -> CommitLog;
        fn diff(wanted: Comparison, with_patches: bool) -> Diff;
        fn add_scip_upload(upload: &Upload, blocks: &[Vec<u8>]) -> bool;
        fn remove_scip_upload(upload: Uuid) -> bool;
    }

    /// Checks a repository that a search has led to. Returns `None` if the caller may not read its files; as the caller
    /// did not ask for it, that is not recorded in the audit log.
    pub async fn if_readable(
        state: &Arc<ServerState>,
        caller: &Actor,
        id: &str,
    ) -> Result<Option<Self>, ManagerError> {
        let read_at = Instant::now();
        let repository = state.manager.for_caller(caller).resolve(id).await?;
        let is_readable = state.access.may_find(caller, &repository)
            && state.access.allows(caller, Action::ReadRepository, &resource_of(&repository));
        Ok(is_readable.then(|| Self {
            repository,
            read_at,
            caller: Arc::new(caller.clone()),
            state: Arc::clone(state),
        }))
    }

    pub fn into_inner(self) -> Repository {
        self.repository
    }

    fn operations(&self) -> Operations<'_> {
        let operations = self.state.manager.for_caller(&self.caller);
        if self.read_at.elapsed() > MAX_RECORD_AGE {
            return operations;
        }
        operations.with_record(&self.repository)
    }

    /// A read may wait for contents that come with newer permissions, so these are checked again after it.
    fn unless_hidden<T>(&self, outcome: Result<T, ManagerError>) -> Result<T, ManagerError> {
        if !self.state.access.may_find(&self.caller, &self.repository) {
            return Err(not_found(&self.repository.name));
        }
        outcome
    }

    pub async fn update_repository(&self, to: RepositoryChanges) -> Result<(), ManagerError> {
        self.operations().update_repository(self.id, to, may_find(&self.state, &self.caller)).await
    }

    pub async fn set_exclusions(&self, patterns: &[String]) -> Result<bool, ExclusionError> {
        self.operations().set_exclusions(self.id, patterns).await
    }

    pub async fn sync(&self) -> Result<(), ManagerError> {
        self.operations().resume(self.id).await?;
        self.operations().sync(self.id).await
    }

    pub async fn reindex(&self) -> Result<(), ManagerError> {
        self.operations().resume(self.id).await?;
        self.operations().reindex(self.id).await
    }

    /// Returns once no node finds anything of the repository.
    pub async fn remove(&self) -> Result<(), ManagerError> {
        let manager = &self.state.manager;
        let family = manager.catalog().family(self.id).await?;
        self.operations().remove(self.id).await?;
        manager.wait_for_owners(&family).await;
        Ok(())
    }

    pub async fn with_files<T: Send + 'static>(
        &self,
        revision: Option<&str>,
        work: impl FnOnce(&mut CommitFiles<'_>) -> T + Send + 'static,
    ) -> Result<T, ManagerError> {
        self.unless_hidden(self.operations().with_files(self.id, revision, work).await)
    }

    /// Lists the SCIP indexes, the newest first.
    pub async fn scip_uploads(&self) -> Result<Vec<Upload>, ManagerError> {
        Ok(self.state.manager.catalog().scip_uploads(self.id).await?)
    }
}
