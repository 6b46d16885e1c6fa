//! Former public names, which stay usable. New code uses the names that they refer to.
//!
//! Each module here is re-exported by the module of the same name, so that the names keep their paths.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use aeterna_access::credential::Prefix;
use aeterna_index::RepositoryId;
use time::OffsetDateTime;
use tokio::sync::watch;
use uuid::Uuid;

use crate::catalog::{
    ArchiveStatus, Catalog, CatalogError, Connection, ForgeRepository, PendingRepository,
    QuietRepository, Record,
};
use crate::cold_storage::{ColdFailure, ColdStorage};
use crate::{
    AddRepository, Added, Event, FileContent, ListFilter, ManagerError, NewUrl, NotIndexed,
    Operations, RepoManager, Repository, State, TreeEntry,
};

pub mod catalog {
    pub use crate::catalog::{
        ArchiveStatus as Keeping, ForgeDescription as Described, ForgeRepository as Connected,
        IdleRepository as Idle, InsertOutcome as Inserted, NodeReport as NodeFacts,
        PartLayout as Parts, PendingRepository as Pending, QuietRepository as Quiet,
        RequestOutcome as Requested, TrackedRepository as Followed, UsageCounts as Used,
    };
}

pub mod cold_storage {
    pub use crate::cold_storage::{
        AuditProblem as Problem, ColdFailure as ColdTrouble, CollectedGarbage as Collected,
        ManifestScope as Place, ScopeGarbage as PlaceGarbage, Verification as Verified,
    };
}

pub mod git {
    pub use crate::git::{
        LastChangesQuery as Wanted, MirrorPaths as MirrorPlace, SelectedRevision as Selected,
    };
}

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

// New code calls these on `RepoManager::for_caller` or `RepoManager::for_tenant`.
#[doc(hidden)]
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

#[doc(hidden)]
impl Catalog {
    pub async fn keepings(
        &self,
        ids: &[RepositoryId],
    ) -> Result<HashMap<RepositoryId, ArchiveStatus>, CatalogError> {
        self.archive_statuses(ids).await
    }

    pub async fn tell_issue(
        &self,
        connection: Uuid,
        forge_id: &str,
        number: u64,
    ) -> Result<(), CatalogError> {
        self.record_issue_notification(connection, forge_id, number).await
    }

    pub async fn told_issues(
        &self,
        connection: Uuid,
        forge_id: &str,
    ) -> Result<BTreeMap<u64, Uuid>, CatalogError> {
        self.issue_notifications(connection, forge_id).await
    }

    pub async fn forget_told(
        &self,
        connection: Uuid,
        forge_id: &str,
        read: &BTreeMap<u64, Uuid>,
    ) -> Result<(), CatalogError> {
        self.delete_issue_notifications(connection, forge_id, read).await
    }

    pub async fn keep_connected(
        &self,
        id: Uuid,
        all: &[ForgeRepository],
        is_changed: bool,
    ) -> Result<(), CatalogError> {
        self.record_connected(id, all, is_changed).await
    }

    pub async fn keep_accounts(
        &self,
        repository: (Uuid, &str),
        logins: &BTreeSet<String>,
        reading: i64,
    ) -> Result<u64, CatalogError> {
        self.record_accounts(repository, logins, reading).await
    }

    pub async fn forget_accounts(
        &self,
        repository: (Uuid, &str),
        reading: i64,
    ) -> Result<(), CatalogError> {
        self.prune_accounts(repository, reading).await
    }

    pub async fn followed(
        &self,
        done: &PendingRepository,
        repository: Option<(RepositoryId, bool)>,
        failure: Option<&str>,
    ) -> Result<(), CatalogError> {
        self.mark_applied(done, repository, failure).await
    }

    pub async fn look_at_connection(
        &self,
        id: Uuid,
        has_new_members: bool,
    ) -> Result<(), CatalogError> {
        self.request_poll(id, has_new_members).await
    }

    pub async fn looked_at_connection(
        &self,
        id: Uuid,
        failure: Option<(&str, &str)>,
        next: OffsetDateTime,
    ) -> Result<(), CatalogError> {
        self.record_poll(id, failure, next).await
    }

    pub async fn take_connection(
        &self,
        until: OffsetDateTime,
    ) -> Result<Option<Connection>, CatalogError> {
        self.lease_connection(until).await
    }

    pub async fn hold_connection(
        &self,
        id: Uuid,
        until: OffsetDateTime,
    ) -> Result<(), CatalogError> {
        self.renew_connection(id, until).await
    }

    pub async fn keep_partitions(&self, first: i64) -> Result<(), CatalogError> {
        self.maintain_partitions(first).await
    }

    pub async fn everything(&self) -> Result<Vec<Record>, CatalogError> {
        self.all_records().await
    }

    pub async fn quiet(&self, before: i64) -> Result<Vec<QuietRepository>, CatalogError> {
        self.quiet_repositories(before).await
    }
}

#[doc(hidden)]
impl ColdStorage {
    pub fn trouble(&self) -> Option<ColdFailure> {
        self.ongoing_failure()
    }
}

#[doc(hidden)]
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
