//! Former public names, which stay usable. New code uses the names that they refer to.
//!
//! Each module here is re-exported by the module of the same name, so that the names keep their paths.

#![allow(deprecated)]

use std::collections::HashMap;

use aeterna_access::credential::Prefix;
use aeterna_index::RepositoryId;
use aeterna_index::search::{Output, SearchError, SearchRequest, SearchResponse};
use aeterna_repo_boxed::boxed;
use tokio::sync::watch;
use uuid::Uuid;

use crate::catalog::ArchiveStatus;
use crate::{
    AddRepository, Added, Event, FileContent, ListFilter, ManagerError, NewUrl, NotIndexed,
    Operations, RepoManager, Repository, State, StoredUrl, TreeEntry,
};

/// URL scheme of repositories that hold documents instead of code. New code uses [`StoredUrl`].
pub const DOCUMENTS: &str = StoredUrl::DOCUMENTS_SCHEME;

pub mod manager {
    pub use crate::manager::{
        CopyStatus as Following, PartPlacer as PlaceParts, ShardStatus as HeldShard,
    };
}

pub mod shards {
    pub use crate::shards::{
        CopyStatus as Following, ShardBackend as World, ShardEvent as Notice, ShardHandle as Held,
        ShardPaths as Places, ShardStatus as HeldShard,
    };
}

impl RepoManager {
    /// Searches the index, and counts the search for each repository with results.
    #[deprecated(note = "use `ShardSet::run` and `count_found`")]
    pub fn search_into(
        &self,
        request: &SearchRequest,
        output: &dyn Output,
    ) -> Result<SearchResponse, SearchError> {
        let write = |found, into: &mut Vec<u8>| output.write(found, into);
        let mut search = self.index().start(request, &write);
        let answer = search.send_to(output);
        search.repositories().iter().for_each(|info| self.count_found(&info.tenant, info.whole()));
        answer
    }
}

// New code calls these on `RepoManager::for_caller` or `RepoManager::for_tenant`.
#[boxed]
impl RepoManager {
    pub async fn add(&self, add: AddRepository) -> Result<Added, ManagerError> {
        self.add_as(RepositoryId(Uuid::now_v7()), add).await
    }

    pub async fn add_as(
        &self,
        id: RepositoryId,
        add: AddRepository,
    ) -> Result<Added, ManagerError> {
        let AddRepository { tenant, url, name, branches } = add;
        self.for_tenant(&tenant).add_as(id, NewUrl { url, name, branches }).await
    }

    pub async fn list(&self, filter: &ListFilter) -> Result<Vec<Repository>, ManagerError> {
        self.for_tenant(&filter.tenant).list(filter.clone()).await
    }

    pub async fn get(&self, tenant: &str, id: RepositoryId) -> Result<Repository, ManagerError> {
        self.for_tenant(tenant).get(id).await
    }

    pub async fn resolve(&self, tenant: &str, what: &str) -> Result<Repository, ManagerError> {
        self.for_tenant(tenant).resolve(what).await
    }

    pub async fn sync(&self, id: RepositoryId) -> Result<(), ManagerError> {
        self.for_tenant(&self.tenant_of(id).await?).sync(id).await
    }

    pub async fn reindex(&self, id: RepositoryId) -> Result<(), ManagerError> {
        self.for_tenant(&self.tenant_of(id).await?).reindex(id).await
    }

    pub async fn remove(&self, id: RepositoryId) -> Result<(), ManagerError> {
        self.for_tenant(&self.tenant_of(id).await?).remove(id).await
    }

    pub async fn events(&self, id: RepositoryId, limit: u32) -> Result<Vec<Event>, ManagerError> {
        self.for_tenant(&self.tenant_of(id).await?).events(id, limit).await
    }

    pub async fn not_indexed(
        &self,
        id: RepositoryId,
        after: Option<Vec<u8>>,
        limit: usize,
    ) -> Result<Vec<NotIndexed>, ManagerError> {
        self.for_tenant(&self.tenant_of(id).await?).not_indexed(id, after, limit).await
    }

    pub async fn file(
        &self,
        id: RepositoryId,
        revision: Option<&str>,
        path: &[u8],
    ) -> Result<FileContent, ManagerError> {
        self.for_tenant(&self.tenant_of(id).await?).file(id, revision, path).await
    }

    pub async fn tree(
        &self,
        id: RepositoryId,
        revision: Option<&str>,
        path: &[u8],
    ) -> Result<Vec<TreeEntry>, ManagerError> {
        self.for_tenant(&self.tenant_of(id).await?).tree(id, revision, path).await
    }

    pub async fn watch(
        &self,
        id: RepositoryId,
    ) -> Result<watch::Receiver<Repository>, ManagerError> {
        self.for_tenant(&self.tenant_of(id).await?).watch(id).await
    }

    async fn tenant_of(&self, id: RepositoryId) -> Result<String, ManagerError> {
        self.check_running()?;
        let record = self.catalog().record(id).await?.filter(|record| !record.removed);
        let record = record.ok_or_else(|| ManagerError::NotFound { what: id.to_string() })?;
        Ok(record.repository.tenant)
    }
}

#[boxed]
impl Operations<'_> {
    pub async fn keepings(
        &self,
        repositories: &[Repository],
    ) -> Result<HashMap<RepositoryId, ArchiveStatus>, ManagerError> {
        self.archive_statuses(repositories).await
    }

    pub async fn below(
        &self,
        prefix: &Prefix,
        state: Option<State>,
        limit: usize,
    ) -> Result<Vec<Repository>, ManagerError> {
        self.list_by_prefix(prefix, state, limit).await
    }
}
