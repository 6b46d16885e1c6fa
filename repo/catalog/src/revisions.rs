//! The indexed revisions of repositories.
//!
//! A repository may have thousands. They are read as one JSON value, which costs far less than a row for each, and only
//! those that changed are written.

use std::collections::{BTreeMap, HashMap};

use aeterna_index::RepositoryId;
use aeterna_repo_boxed::boxed;
use aeterna_repo_model::repository::Revision;
use sqlx::AssertSqlSafe;
use uuid::Uuid;

use super::rows::unreadable;
use super::text::placeholders;
use super::{Catalog, CatalogError, Pool, in_transaction, on};

/// Maps revision names to commit ids.
pub(super) type Revisions = BTreeMap<String, String>;

impl Catalog {
    /// Returns the query for the revisions of `count` repositories, whose rows [`by_repository`] parses.
    pub(super) fn revisions_query(&self, count: usize) -> AssertSqlSafe<String> {
        let aggregate = match self.pool {
            Pool::Sqlite(_) => "json_group_object",
            Pool::Postgres(_) => "json_object_agg",
        };
        // Safe: the statement contains numbered placeholders and no text from users.
        AssertSqlSafe(format!(
            "SELECT repository_id, CAST({aggregate}(name, commit_id) AS TEXT) \
             FROM codesearch_revisions WHERE repository_id IN ({}) GROUP BY repository_id",
            placeholders(count)
        ))
    }
}

#[boxed]
impl Catalog {
    /// Returns some ancestors of a repository's indexed commits, by commit.
    #[doc(hidden)]
    pub async fn ancestors(
        &self,
        id: RepositoryId,
    ) -> Result<BTreeMap<String, Vec<String>>, CatalogError> {
        let row: Result<Option<(String,)>, _> = on!(self, pool => sqlx::query_as(
            "SELECT ancestors FROM codesearch_ancestors WHERE repository_id = $1",
        )
        .bind(id.0)
        .fetch_optional(pool)
        .await);
        match row.map_err(CatalogError::database("reading ancestors"))? {
            Some((text,)) => {
                serde_json::from_str(&text).map_err(|_| unreadable("the ancestors", &text))
            }
            None => Ok(BTreeMap::new()),
        }
    }

    #[doc(hidden)]
    pub async fn set_ancestors(
        &self,
        id: RepositoryId,
        ancestors: &BTreeMap<String, Vec<String>>,
    ) -> Result<(), CatalogError> {
        let text = serde_json::json!(ancestors).to_string();
        in_transaction!(self, "recording ancestors", tx => sqlx::query(
            "INSERT INTO codesearch_ancestors (repository_id, ancestors) VALUES ($1, $2) \
             ON CONFLICT (repository_id) DO UPDATE SET ancestors = excluded.ancestors",
        )
        .bind(id.0)
        .bind(&text)
        .execute(&mut *tx)
        .await
        .map(drop)
        .map_err(CatalogError::database("recording ancestors"))?);
        Ok(())
    }
}

pub(super) fn by_repository(
    rows: Result<Vec<(Uuid, String)>, sqlx::Error>,
) -> Result<HashMap<Uuid, Revisions>, CatalogError> {
    let parse = |(id, text): (Uuid, String)| {
        Ok((id, serde_json::from_str(&text).map_err(|_| unreadable("the revisions", &text))?))
    };
    rows.map_err(CatalogError::database("reading revisions"))?.into_iter().map(parse).collect()
}

pub(super) fn listed(revisions: Option<Revisions>) -> Vec<Revision> {
    revisions.into_iter().flatten().map(|(name, commit)| Revision { name, commit }).collect()
}

/// Returns the revisions of a repository, in a transaction.
macro_rules! stored_revisions {
    ($catalog:expr, $tx:ident, $id:expr) => {{
        let query = sqlx::query_as($catalog.revisions_query(1)).bind($id);
        let mut all = $crate::revisions::by_repository(query.fetch_all(&mut *$tx).await)?;
        all.remove(&$id).unwrap_or_default()
    }};
}
pub(super) use stored_revisions;

/// Replaces the revisions of a repository, in a transaction.
macro_rules! set_revisions {
    ($catalog:expr, $tx:ident, $id:expr, $revisions:expr) => {{
        let failed = || CatalogError::database("recording revisions");
        let before = $crate::revisions::stored_revisions!($catalog, $tx, $id);
        for name in before.keys() {
            if $revisions.contains_key(name) {
                continue;
            }
            sqlx::query("DELETE FROM codesearch_revisions WHERE repository_id = $1 AND name = $2")
                .bind($id)
                .bind(name)
                .execute(&mut *$tx)
                .await
                .map_err(failed())?;
        }
        for (name, commit) in &$revisions {
            if before.get(name) == Some(commit) {
                continue;
            }
            sqlx::query(
                "INSERT INTO codesearch_revisions (repository_id, name, commit_id) VALUES ($1, $2, $3) \
                 ON CONFLICT (repository_id, name) DO UPDATE SET commit_id = excluded.commit_id",
            )
            .bind($id)
            .bind(name)
            .bind(commit)
            .execute(&mut *$tx)
            .await
            .map_err(failed())?;
        }
    }};
}
pub(super) use set_revisions;
