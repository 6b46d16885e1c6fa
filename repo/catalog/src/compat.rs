//! Former public names, which stay usable, and the special values in the rows of released versions.

#![allow(deprecated)]

use std::collections::{BTreeMap, BTreeSet, HashMap};

use aeterna_access::Caller;
use aeterna_access::audit::Digest;
use aeterna_access::session::{Session, StoredSession};
use aeterna_index::RepositoryId;
use aeterna_repo_boxed::boxed;
use aeterna_repo_model::stage::ArchivePhase;
use time::OffsetDateTime;
use uuid::Uuid;

use crate::database::sql::{Sql, Values};
use crate::{
    Archive, ArchiveStatus, Catalog, CatalogError, Connection, ForgeRepository, Job,
    PendingRepository, QuietRepository, Record, SoleServer,
};

pub use crate::{
    ArchiveStatus as Keeping, ForgeDescription as Described, ForgeRepository as Connected,
    IdleRepository as Idle, InsertOutcome as Inserted, NodeReport as NodeFacts,
    PartLayout as Parts, PendingRepository as Pending, QuietRepository as Quiet,
    RequestOutcome as Requested, TrackedRepository as Followed, UsageCounts as Used,
};

/// The number of a request that records an indexing without a fetch. No stored job has it, so none is completed.
pub const REQUEST_WITHOUT_FETCH: i64 = -1;
/// A job archives a history only while it has this number. Any later request turns it into a sync.
pub(crate) const FIRST_REQUEST: i64 = 1;
/// The list in the row of a repository whose readers are all in sets or in a shared list. It is empty for nodes up to
/// 0.4.0, but differs from `[]`, which they take as the sign of a deleted repository.
pub(crate) const READERS_ELSEWHERE: &str = "[ ]";

/// The tenant of the rows of usage that record the days on which a node ran.
pub(crate) const USAGE_OF_NODES: &str = "";

/// Returns the `repository_id` of a row of usage. `None` stands for all repositories of a tenant.
pub(crate) fn usage_key(repository: Option<RepositoryId>) -> Uuid {
    repository.map_or(Uuid::nil(), |id| id.0)
}

/// The condition for an alert that an administrator paused. Nodes of earlier releases record only the reason.
macro_rules! is_held {
    () => {
        "(held OR COALESCE(problem, '') LIKE '% paused the alert')"
    };
}
pub(crate) use is_held;

/// Returns the reason that `is_held!` recognises.
pub(crate) fn held_by(administrator: &str) -> String {
    format!("{administrator} paused the alert")
}

/// An archived history is stored in the phase `restored`. An owner of an earlier release then takes the missing mirror
/// from the archive and deletes the archive, which is a correct restore.
pub(crate) const SET_HISTORY_ARCHIVED: &str = "INSERT INTO codesearch_archives \
     (repository_id, phase, bundle, bytes, changed_at, history_archived_at) \
     VALUES ($1, 'restored', $2, $3, $4, $4) ON CONFLICT (repository_id) DO UPDATE SET \
     bundle = excluded.bundle, bytes = excluded.bytes, changed_at = excluded.changed_at, \
     history_archived_at = excluded.changed_at WHERE codesearch_archives.phase = 'restored'";
pub(crate) const SET_HISTORY_RESTORED: &str = "INSERT INTO codesearch_archives (repository_id, phase, bundle, changed_at) \
     VALUES ($1, 'restored', $2, $3) \
     ON CONFLICT (repository_id) DO UPDATE SET history_archived_at = NULL";
/// The released [`Archive`] cannot get a field, so an archived history is read as restored and cleared.
pub(crate) const ARCHIVE_COLUMNS: &str = "phase, bundle, bytes, changed_at, CASE WHEN phase = 'restored' \
     THEN COALESCE(history_archived_at = changed_at, FALSE) ELSE cleared END AS is_cleared";

impl Archive {
    /// Returns whether the repository is searched, while its git data is only in this archive.
    pub fn keeps_text(&self) -> bool {
        self.phase == ArchivePhase::Restored && self.is_cleared
    }
}

impl SoleServer {
    /// Returns the holder of a lease that was released a moment ago.
    pub(crate) fn nobody(asking: &Self) -> Self {
        Self { server: Uuid::nil(), start: Uuid::nil(), ..asking.clone() }
    }

    /// Returns whether the lease was released while [`Catalog::acquire_database`] looked for its holder.
    pub fn is_nobody(&self) -> bool {
        self.start.is_nil()
    }
}

#[deprecated(note = "use `PersonRecord`")]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Person {
    pub last_sign_in: Option<(Caller, OffsetDateTime)>,
    pub issued_at: Option<OffsetDateTime>,
    pub signed_out_at: Option<OffsetDateTime>,
}

#[boxed]
impl Catalog {
    pub async fn pending_connected(
        &self,
        after: Option<&PendingRepository>,
        limit: u32,
    ) -> Result<Vec<PendingRepository>, CatalogError> {
        let changes = self.pending_changes(after, limit).await?;
        Ok(changes.into_iter().map(|(_, entry)| entry).collect())
    }

    /// Records that a repository was updated to match `done`, or why the update failed. The repository stays pending if
    /// the forge's description has changed in the meantime.
    pub async fn mark_applied(
        &self,
        done: &PendingRepository,
        repository: Option<(RepositoryId, bool)>,
        failure: Option<&str>,
    ) -> Result<(), CatalogError> {
        self.finish_change(done, None, repository, failure).await
    }

    /// Records why a change was not applied; the end of the next poll makes it pending again. `refused` is the repository
    /// that was left alone: only people who find it are shown the entry.
    pub async fn defer(
        &self,
        pending: &PendingRepository,
        reason: &str,
        refused: Option<RepositoryId>,
    ) -> Result<(), CatalogError> {
        self.defer_change(pending, None, reason, refused).await
    }

    #[deprecated(note = "use `person_record`")]
    pub async fn person(&self, tenant: &str, principal: &str) -> Result<Person, CatalogError> {
        let record = self.person_record(tenant, principal).await?;
        Ok(Person {
            last_sign_in: record.last_sign_in.map(|(actor, at)| (actor.into(), at)),
            issued_at: record.issued_at,
            signed_out_at: record.signed_out_at,
        })
    }

    #[deprecated(note = "use `person_record`")]
    pub async fn last_sign_in(
        &self,
        tenant: &str,
        principal: &str,
    ) -> Result<Option<(Caller, OffsetDateTime)>, CatalogError> {
        Ok(self.person(tenant, principal).await?.last_sign_in)
    }

    #[deprecated(note = "use `store_session`")]
    pub async fn insert_session(
        &self,
        hash: Digest,
        session: &Session,
    ) -> Result<(), CatalogError> {
        self.store_session(hash, &StoredSession::from(session.clone())).await
    }

    /// Sets the end of a connection's lease. With `readers_at`, the stored readers count as confirmed at that time,
    /// unless the last poll failed.
    #[deprecated(note = "use `renew_connection`")]
    pub async fn set_poll_lease(
        &self,
        id: Uuid,
        until: OffsetDateTime,
        readers_at: Option<OffsetDateTime>,
    ) -> Result<(), CatalogError> {
        let sql = "UPDATE codesearch_connections SET held_until = $2, \
             readers_at = CASE WHEN attempts = 0 THEN COALESCE($3, readers_at) ELSE readers_at END WHERE id = $1";
        let values: Values = &[&id, &crate::millis(until), &readers_at.map(crate::millis)];
        self.execute("keeping a connection", sql, values).await.map(drop)
    }
}

impl Job {
    pub fn waits(&self, now: i64, longest: i64) -> Option<i64> {
        self.delay_millis(now, longest)
    }
}

#[boxed]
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
