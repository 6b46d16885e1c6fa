//! Adds and removes the rows that hold a repository's issues and pull requests. The catalog keeps them in step with it.

use aeterna_index::RepositoryId;
use aeterna_macros::boxed;

use super::namesakes::id_beside;
use super::operations::ForgeFacts;
use crate::ManagerError;
use crate::collection::{PULL_REQUESTS, collection, pull_requests_url};
use crate::manager::model::document_source::PULL_REQUEST_BRANCHES;
use crate::manager::state::handle::RepoManager;
use crate::repository::Repository;

#[boxed]
impl RepoManager {
    /// Gives a repository of this node a companion for its open pull requests. Both are in one shard, because the
    /// companion's jobs read the code's mirror. Returns false if it already has one.
    pub async fn add_companion(&self, code: &Repository) -> Result<bool, ManagerError> {
        let is_new = self.catalog().pull_requests_of(&code.tenant, code.id).await?.is_none();
        if is_new {
            let id = id_beside(&self.inner.index, code.id);
            let url = pull_requests_url(code.id);
            self.add_dependent(code, PULL_REQUESTS, id, url, &PULL_REQUEST_BRANCHES).await?;
        }
        Ok(is_new)
    }

    /// Adds a row with the name and attributes of `code` to a collection. Returns the row that has the URL.
    pub async fn add_dependent(
        &self,
        code: &Repository,
        into: &str,
        id: RepositoryId,
        url: String,
        branches: &[&str],
    ) -> Result<RepositoryId, ManagerError> {
        let tenant = collection(&code.tenant, into);
        // A node of an earlier release removes and renames repositories without their dependent rows.
        if let Some(namesake) = self.catalog().find_name(&tenant, &code.name).await? {
            let repaired = self.catalog().repair_families(Some(namesake.repository.id)).await?;
            self.inner.changed(&repaired).await?;
        }
        let operations = self.for_tenant(&tenant);
        let id = operations.add_internal(id, &code.name, url.clone(), branches).await?;
        let Repository { name, public, fork, archived, topics, description, .. } = code.clone();
        operations
            .describe(id, ForgeFacts { name, url, public, fork, archived, topics, description })
            .await?;
        Ok(id)
    }

    /// Removes a dependent row of any node, if it exists.
    pub async fn remove_dependent(&self, id: RepositoryId) -> Result<(), ManagerError> {
        self.inner.remove_family(id).await
    }
}
