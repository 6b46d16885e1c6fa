//! The record of when and how the repository at a URL was last seen to be public.
//!
//! It is kept by URL, so that it exists before a forge's repository is added, and for the origin of a local clone.

use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

use aeterna_common::named_enum;
use aeterna_macros::boxed;
use aeterna_repo_model::git::RemoteUrl;

use super::in_millis;
use crate::database::sql::{Sql, Statement, Transaction, Values, each, row};
use crate::database::text::{MAX_IDS_PER_STATEMENT, json};
use crate::{Catalog, CatalogError, Connection, now};

/// PostgreSQL cannot index much longer keys, so no repository has one.
const MAX_KEY_BYTES: usize = 2_000;

named_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Source {
        /// A connected forge has listed the repository as public.
        Forge = "forge",
        /// The remote has answered git without a credential, or a conclusive forge has listed it as public.
        Git = "git",
        /// The remote has refused git without a credential. Only [`Self::Git`] replaces this.
        Refusal = "refusal",
        /// A local repository, of whose origins nothing has been known so far.
        Disk = "disk",
        /// A local repository with a known origin. It does not open when the origin is forgotten.
        Clone = "clone",
    }

    pub(super) fn as_str(self) -> &'static str;
}

row! {
    pub(super) struct Evidence {
        pub(super) url_key: String,
        pub(super) url: String,
        pub(super) seen_at: i64,
        pub(super) source: String,
        pub(super) origins: String,
    }
}

impl Evidence {
    pub(super) fn is(&self, source: Source) -> bool {
        self.source == source.as_str()
    }
}

const ACTION: &str = "recording which repositories are public";

impl Transaction<'_> {
    /// Commits, and tells all nodes if any evidence has changed.
    async fn commit_evidence(mut self, changed: u64) -> Result<(), CatalogError> {
        if changed > 0 {
            self.execute(ACTION, "UPDATE codesearch_public_version SET version = version + 1", &[])
                .await?;
        }
        self.commit().await
    }
}

#[boxed]
impl Catalog {
    /// Records a finding about remotes, from a request that began at `at`.
    pub async fn record_evidence(
        &self,
        tenant: &str,
        urls: &[RemoteUrl],
        source: Source,
        at: i64,
        lifetime: Duration,
    ) -> Result<(), CatalogError> {
        // Nodes read a renewal when the earlier evidence lapses. One that comes close to that time counts as a change.
        let (same, since) = match source {
            Source::Refusal => ("'refusal'", 0),
            _ => ("'forge', 'git'", now() - in_millis(lifetime) / 4 * 3),
        };
        for part in urls.chunks(MAX_IDS_PER_STATEMENT) {
            let mut new: BTreeMap<String, String> =
                part.iter().map(|url| (url.key(), url.to_string())).collect();
            new.retain(|key, _| key.len() <= MAX_KEY_BYTES);
            if new.is_empty() {
                continue;
            }
            let places: Vec<String> = (6..6 + new.len()).map(|place| format!("${place}")).collect();
            let sql = format!(
                "UPDATE codesearch_public_evidence SET source = $2, \
                 seen_at = CASE WHEN seen_at > $3 THEN seen_at ELSE $3 END \
                 WHERE tenant = $1 AND source IN ({same}) AND seen_at BETWEEN $4 AND $5 AND url_key IN ({}) \
                 RETURNING url_key",
                places.join(", ")
            );
            let values: Values =
                &[&tenant, &source.as_str(), &at, &since, &now(), &each(new.keys().cloned())];
            let renewed: Vec<String> = self.all(ACTION, Statement::unprepared(sql), values).await?;
            for key in renewed {
                new.remove(&key);
            }
            if new.is_empty() {
                continue;
            }
            if source == Source::Refusal {
                for url in new.values() {
                    tracing::warn!(%url, "visitors no longer find a repository, because its host refuses git without a credential");
                }
            }
            // A refusal during a long fetch outlasts the success of that fetch.
            let sql = "INSERT INTO codesearch_public_evidence AS e (tenant, url_key, url, source, seen_at) \
                 VALUES ($1, $2, $3, $4, $5) \
                 ON CONFLICT (tenant, url_key) DO UPDATE SET source = excluded.source, seen_at = excluded.seen_at \
                 WHERE e.source <> 'refusal' \
                 OR excluded.source <> 'forge' AND (e.seen_at <= excluded.seen_at OR e.seen_at > $6)";
            let mut tx = self.begin(ACTION).await?;
            let mut changed = 0;
            for (key, url) in &new {
                changed += tx
                    .execute(ACTION, sql, &[&tenant, key, url, &source.as_str(), &at, &now()])
                    .await?;
            }
            tx.commit_evidence(changed).await?;
        }
        Ok(())
    }

    /// Records the places of a local repository's remotes, and whether anything is known of them.
    pub async fn record_origins(
        &self,
        tenant: &str,
        path: &str,
        origins: &[String],
        are_known: bool,
    ) -> Result<(), CatalogError> {
        let source = if are_known { Source::Clone } else { Source::Disk };
        let sql = "INSERT INTO codesearch_public_evidence AS e (tenant, url_key, url, source, seen_at, origins) \
             VALUES ($1, $2, $2, $3, $4, $5) ON CONFLICT (tenant, url_key) \
             DO UPDATE SET source = excluded.source, seen_at = excluded.seen_at, origins = excluded.origins \
             WHERE e.origins <> excluded.origins OR e.source = 'disk' AND excluded.source = 'clone'";
        let mut tx = self.begin(ACTION).await?;
        let values: Values = &[&tenant, &path, &source.as_str(), &now(), &json(origins)];
        let changed = tx.execute(ACTION, sql, values).await?;
        tx.commit_evidence(changed).await
    }

    /// Returns those keys of URLs whose repositories follow a connection and are marked as public.
    pub async fn followed_as_public(
        &self,
        by: &Connection,
        keys: &[String],
    ) -> Result<HashSet<String>, CatalogError> {
        let mut followed = HashSet::new();
        for part in keys.chunks(MAX_IDS_PER_STATEMENT) {
            let places: Vec<String> =
                (3..3 + part.len()).map(|place| format!("${place}")).collect();
            let sql = format!(
                "SELECT r.url_key FROM codesearch_repositories r WHERE r.tenant = $1 \
                 AND EXISTS (SELECT 1 FROM codesearch_connected c WHERE c.repository_id = r.id AND c.connection_id = $2) \
                 AND r.removed_at IS NULL AND r.part = 0 AND r.public AND r.url_key IN ({})",
                places.join(", ")
            );
            let values: Values = &[&by.tenant, &by.id, &each(part)];
            let keys: Vec<String> = self.all(ACTION, Statement::unprepared(sql), values).await?;
            followed.extend(keys);
        }
        Ok(followed)
    }

    /// Deletes the records with these keys.
    pub async fn end_evidence(&self, tenant: &str, keys: &[String]) -> Result<(), CatalogError> {
        for part in keys.chunks(MAX_IDS_PER_STATEMENT) {
            let sql = "DELETE FROM codesearch_public_evidence WHERE tenant = $1 AND url_key = $2";
            let mut tx = self.begin(ACTION).await?;
            let mut changed = 0;
            for key in part {
                changed += tx.execute(ACTION, sql, &[&tenant, key]).await?;
            }
            tx.commit_evidence(changed).await?;
        }
        Ok(())
    }
}
