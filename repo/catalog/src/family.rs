//! Changes a repository together with its *family*: the rows of its further parts, its issues and its pull requests.
//!
//! A transaction changes only the repository's own row, and then lets the others follow it. It counts each change in the
//! row's shard, where the holders find it. It also requests jobs, which is all that owners up to 0.4.0 look for.

mod repair;

use std::collections::BTreeSet;

use aeterna_index::RepositoryId;
use aeterna_repo_boxed::boxed;
use aeterna_repo_model::collection::{PULL_REQUESTS, collection, pull_requests_url};
use aeterna_repo_model::kind::Kind;
use futures_util::future::BoxFuture;
use sqlx::SqliteConnection;
use uuid::Uuid;

use super::memory::HoldsChanges;
use super::postgres::LeasedTransaction;
use super::{
    Catalog, CatalogError, JobKind, check_fence, count_change, count_repositories, now, on,
    request_job,
};

/// Lists the family of `$1` without removed rows. Each row comes after the one that it follows.
const MEMBERS: &str = "WITH wholes (id) AS (SELECT $1 \
       UNION SELECT i.repository_id FROM codesearch_connected c \
         JOIN codesearch_issues i ON i.connection_id = c.connection_id AND i.forge_id = c.forge_id \
         WHERE c.repository_id = $1 \
       UNION SELECT p.id FROM codesearch_repositories r JOIN codesearch_repositories p \
         ON p.tenant = r.tenant || $2 AND p.url_key = $3 AND p.removed_at IS NULL AND p.part = 0 WHERE r.id = $1) \
     SELECT r.id, r.shard, r.tenant, r.url, r.part_of, CASE WHEN r.id = $1 THEN 0 ELSE 1 END \
       FROM codesearch_repositories r WHERE r.id IN (SELECT id FROM wholes) AND r.removed_at IS NULL \
     UNION ALL SELECT r.id, r.shard, r.tenant, r.url, r.part_of, 2 FROM codesearch_repositories r \
       WHERE r.part_of IN (SELECT id FROM wholes) AND r.removed_at IS NULL AND r.part > 0 \
     ORDER BY 6, 1";

/// Whether the row `d` has the attributes of the row `r`.
macro_rules! has_attributes {
    () => {
        "(d.public = r.public AND d.fork = r.fork AND d.archived = r.archived AND d.topics = r.topics \
          AND d.description = r.description)"
    };
}
use has_attributes;

const COPY_ATTRIBUTES: &str = concat!(
    "UPDATE codesearch_repositories AS d SET public = r.public, fork = r.fork, archived = r.archived, \
     topics = r.topics, description = r.description FROM codesearch_repositories r WHERE d.id = $1 AND r.id = $2 AND NOT ",
    has_attributes!()
);
const COPY_SOURCE: &str = "UPDATE codesearch_repositories AS d \
     SET name = r.name, url = r.url, url_key = r.url_key, branches = r.branches FROM codesearch_repositories r \
     WHERE d.id = $1 AND r.id = $2 AND NOT (d.name = r.name AND d.url = r.url AND d.branches = r.branches)";
/// A row that an earlier release has left behind may still have the name.
const COPY_NAME: &str = "UPDATE codesearch_repositories AS d SET name = r.name FROM codesearch_repositories r \
     WHERE d.id = $1 AND r.id = $2 AND NOT EXISTS (SELECT 1 FROM codesearch_repositories o \
       WHERE o.tenant = d.tenant AND o.name = r.name AND o.removed_at IS NULL AND o.part = 0)";

type MemberRow = (Uuid, Option<i64>, String, String, Option<Uuid>);
type Step<'a, T> = BoxFuture<'a, Result<T, CatalogError>>;

#[derive(Clone, Copy)]
pub(crate) struct Member {
    id: Uuid,
    /// `None` outside of a cluster.
    shard: Option<i64>,
    kind: Kind,
    part_of: Option<Uuid>,
}

pub(crate) struct Family {
    /// `None` if the repository was removed.
    head: Option<Member>,
    dependents: Vec<Member>,
}

impl Family {
    fn new(id: RepositoryId, rows: Vec<MemberRow>) -> Self {
        let members = rows.into_iter().map(|(id, shard, tenant, url, part_of)| Member {
            id,
            shard,
            kind: Kind::read(&tenant, &url, part_of.is_some()),
            part_of,
        });
        let mut members = members.peekable();
        Self { head: members.next_if(|first| first.id == id.0), dependents: members.collect() }
    }

    fn members(&self) -> impl Iterator<Item = &Member> {
        self.head.iter().chain(&self.dependents)
    }

    pub(crate) fn further_parts(&self) -> Vec<Member> {
        let is_part = |one: &Member| self.head.is_some_and(|head| one.part_of == Some(head.id));
        self.dependents.iter().copied().filter(is_part).collect()
    }

    fn ids(&self) -> Vec<RepositoryId> {
        self.members().map(|member| RepositoryId(member.id)).collect()
    }
}

/// What has happened to a row.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Change {
    /// It has other attributes, which need no fetch.
    Described,
    /// It has another name, another URL or other branches.
    Moved,
    Archived,
    Removed,
}

macro_rules! read_family {
    ($executor:expr, $id:expr) => {{
        let query = sqlx::query_as(MEMBERS).bind($id.0).bind(collection("", PULL_REQUESTS));
        let rows = query.bind(pull_requests_url($id)).fetch_all($executor).await;
        Family::new($id, rows.map_err(CatalogError::database("listing the rows of a repository"))?)
    }};
}

/// Like `in_transaction`, with the shards of a repository's family locked.
macro_rules! in_family {
    ($catalog:expr, $action:literal, $id:expr, $tx:ident, $family:ident => $body:expr) => {{
        use $crate::family::FamilyTransaction as _;
        // The check of the fence would lock its shard out of order.
        let unfenced = Catalog { fence: None, ..$catalog.clone() };
        $crate::in_transaction!(unfenced, $action, $tx => {
            let $family = $tx.lock_family($catalog, $id).await?;
            $body
        })
    }};
}
pub(crate) use in_family;

pub(crate) trait FamilyTransaction {
    /// Locks the shards of a family in the order of their numbers, and checks the catalog's fence.
    fn lock_family<'a>(&'a mut self, catalog: &'a Catalog, id: RepositoryId) -> Step<'a, Family>;

    /// Records a change of the family's head, and makes the other rows follow.
    fn change_family<'a>(
        &'a mut self,
        catalog: &'a Catalog,
        family: &'a Family,
        change: Change,
    ) -> Step<'a, ()>;

    fn change_member<'a>(
        &'a mut self,
        catalog: &'a Catalog,
        member: Member,
        change: Change,
    ) -> Step<'a, ()>;
}

macro_rules! impl_family_transaction {
    ($transaction:ty) => {
        impl FamilyTransaction for $transaction {
            fn lock_family<'a>(&'a mut self, catalog: &'a Catalog, id: RepositoryId) -> Step<'a, Family> {
                Box::pin(async move {
                    let mut locked = BTreeSet::new();
                    // The family may grow until the shard of its head is locked.
                    loop {
                        let family = read_family!(&mut *self, id);
                        let mut shards: BTreeSet<i64> = family.members().filter_map(|one| one.shard).collect();
                        shards.extend(catalog.fence.map(|fence| i64::from(fence.shard)));
                        if shards.is_subset(&locked) {
                            check_fence!(catalog, self);
                            return Ok(family);
                        }
                        for shard in shards {
                            sqlx::query("UPDATE codesearch_shard_epochs SET epoch = epoch WHERE shard = $1")
                                .bind(shard)
                                .execute(&mut *self)
                                .await
                                .map_err(CatalogError::database("locking the shards of a repository"))?;
                            locked.insert(shard);
                        }
                    }
                })
            }

            fn change_family<'a>(
                &'a mut self,
                catalog: &'a Catalog,
                family: &'a Family,
                change: Change,
            ) -> Step<'a, ()> {
                Box::pin(async move {
                    let Some(head) = family.head else { return Ok(()) };
                    self.change_member(catalog, head, change).await?;
                    for member in &family.dependents {
                        let needs_code = member.kind.ends_with_archiving() || member.part_of == Some(head.id);
                        if change == Change::Removed || change == Change::Archived && needs_code {
                            self.change_member(catalog, *member, Change::Removed).await?;
                            continue;
                        }
                        let source = if member.part_of.is_some() { COPY_SOURCE } else { COPY_NAME };
                        let mut copied = None;
                        for (statement, change) in [(COPY_ATTRIBUTES, Change::Described), (source, Change::Moved)] {
                            let done = sqlx::query(statement)
                                .bind(member.id)
                                .bind(member.part_of.unwrap_or(head.id))
                                .execute(&mut *self)
                                .await
                                .map_err(CatalogError::database("changing the rows of a repository"))?;
                            copied = (done.rows_affected() > 0).then_some(change).or(copied);
                        }
                        if let Some(change) = copied {
                            self.change_member(catalog, *member, change).await?;
                        }
                    }
                    Ok(())
                })
            }

            fn change_member<'a>(&'a mut self, catalog: &'a Catalog, member: Member, change: Change) -> Step<'a, ()> {
                Box::pin(async move {
                    let failed = || CatalogError::database("changing the rows of a repository");
                    HoldsChanges::hold(&mut *self, catalog.memory.narrow(RepositoryId(member.id)));
                    let own = catalog.fence.map(|fence| i64::from(fence.shard));
                    count_change!(catalog, self, member.id, member.shard.or(own));
                    let job = match change {
                        Change::Archived => None,
                        Change::Moved => Some(JobKind::Sync),
                        Change::Described if member.part_of.is_some() || member.shard != own => Some(JobKind::Sync),
                        // A job that has failed may succeed now.
                        Change::Described => sqlx::query("SELECT 1 FROM codesearch_jobs WHERE repository_id = $1")
                            .bind(member.id)
                            .fetch_optional(&mut *self)
                            .await
                            .map_err(failed())?
                            .map(|_| JobKind::Sync),
                        Change::Removed => {
                            let mark = "UPDATE codesearch_repositories SET removed_at = $2, updated_at = $2 WHERE id = $1";
                            sqlx::query(mark).bind(member.id).bind(now()).execute(&mut *self).await.map_err(failed())?;
                            Some(JobKind::Remove)
                        }
                    };
                    if let Some(kind) = job {
                        request_job!(self, member.id, kind);
                    }
                    Ok(())
                })
            }
        }
    };
}

impl_family_transaction!(SqliteConnection);
impl_family_transaction!(LeasedTransaction<'_>);

#[boxed]
impl Catalog {
    /// Returns a repository and its dependent rows, without those that were removed.
    #[doc(hidden)]
    pub async fn family(&self, id: RepositoryId) -> Result<Vec<RepositoryId>, CatalogError> {
        Ok(on!(self, pool => read_family!(pool, id)).ids())
    }

    /// Marks a repository and its dependent rows as removed, requests their removal jobs, and returns them.
    #[doc(hidden)]
    pub async fn remove_family(&self, id: RepositoryId) -> Result<Vec<RepositoryId>, CatalogError> {
        let _change = self.memory.narrow(id);
        Ok(in_family!(self, "removing a repository", id, tx, family => {
            // Locks the connection before the repository, as a fetch does; otherwise the two could deadlock.
            count_repositories!(tx);
            tx.change_family(self, &family, Change::Removed).await?;
            family.head.map(|_| family.ids()).unwrap_or_default()
        }))
    }
}
