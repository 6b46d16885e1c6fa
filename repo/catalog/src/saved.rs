//! Repository sets and saved searches. Their definitions are opaque to the catalog.

use aeterna_repo_boxed::boxed;
use time::OffsetDateTime;

use super::text::placeholders;
use super::{Catalog, CatalogError, in_transaction, millis, on, time_of};

/// Maximum number of items of one kind that a person owns.
pub const MAX_PER_OWNER: i64 = 100;
/// Maximum number of items of one kind in a tenant.
pub const MAX_PER_TENANT: i64 = 5_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SavedKind {
    Set,
    Search,
}

impl SavedKind {
    fn as_str(self) -> &'static str {
        match self {
            Self::Set => "set",
            Self::Search => "search",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SavedItem {
    pub tenant: String,
    pub owner: String,
    pub name: String,
    pub description: String,
    pub definition: String,
    /// Empty if the item is private.
    pub sharing: String,
    pub updated_at: OffsetDateTime,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SaveOutcome {
    Created,
    Replaced,
    /// The item exists, and replacing it was not allowed.
    Exists,
    OwnerFull,
    TenantFull,
}

type Row = (String, String, String, String, String, String, i64);

macro_rules! select {
    ($condition:literal) => {
        concat!(
            "SELECT tenant, owner, name, description, definition, sharing, updated_at \
             FROM codesearch_saved_items WHERE ",
            $condition
        )
    };
}

fn items(rows: Result<Vec<Row>, sqlx::Error>) -> Result<Vec<SavedItem>, CatalogError> {
    let item = |(tenant, owner, name, description, definition, sharing, at): Row| SavedItem {
        tenant,
        owner,
        name,
        description,
        definition,
        sharing,
        updated_at: time_of(at),
    };
    let rows = rows.map_err(CatalogError::database("reading sets and saved searches"))?;
    Ok(rows.into_iter().map(item).collect())
}

#[boxed]
impl Catalog {
    /// Lists a person's items, and all items of the tenant that are shared with anyone.
    pub async fn saved_items(
        &self,
        kind: SavedKind,
        tenant: &str,
        owner: &str,
    ) -> Result<Vec<SavedItem>, CatalogError> {
        items(on!(self, pool => sqlx::query_as(select!(
            "kind = $1 AND tenant = $2 AND (owner = $3 OR sharing <> '') ORDER BY name, owner"
        ))
        .bind(kind.as_str())
        .bind(tenant)
        .bind(owner)
        .fetch_all(pool)
        .await))
    }

    /// Returns the items that have one of the given names, across all owners and tenants.
    pub async fn saved_items_named(
        &self,
        kind: SavedKind,
        names: &[&str],
    ) -> Result<Vec<SavedItem>, CatalogError> {
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let statement = format!(
            "{} ({}) AND kind = ${} ORDER BY tenant, name, owner",
            select!("name IN"),
            placeholders(names.len()),
            names.len() + 1
        );
        items(on!(self, pool => {
            let mut query = sqlx::query_as(sqlx::AssertSqlSafe(statement));
            for name in names {
                query = query.bind(*name);
            }
            query.bind(kind.as_str()).fetch_all(pool).await
        }))
    }

    pub async fn save_item(
        &self,
        kind: SavedKind,
        item: &SavedItem,
        may_replace: bool,
    ) -> Result<SaveOutcome, CatalogError> {
        let failed = || CatalogError::database("saving a set or search");
        Ok(in_transaction!(self, "saving a set or search", tx => {
            let (of_tenant, of_owner, same): (i64, i64, i64) = sqlx::query_as(
                "SELECT COUNT(*), COUNT(CASE WHEN owner = $3 THEN 1 END), \
                 COUNT(CASE WHEN owner = $3 AND name = $4 THEN 1 END) \
                 FROM codesearch_saved_items WHERE kind = $1 AND tenant = $2",
            )
            .bind(kind.as_str())
            .bind(&item.tenant)
            .bind(&item.owner)
            .bind(&item.name)
            .fetch_one(&mut *tx)
            .await
            .map_err(failed())?;
            let outcome = match same > 0 {
                true if may_replace => SaveOutcome::Replaced,
                true => SaveOutcome::Exists,
                false if of_owner >= MAX_PER_OWNER => SaveOutcome::OwnerFull,
                false if of_tenant >= MAX_PER_TENANT => SaveOutcome::TenantFull,
                false => SaveOutcome::Created,
            };
            if matches!(outcome, SaveOutcome::Created | SaveOutcome::Replaced) {
                sqlx::query(
                    "INSERT INTO codesearch_saved_items \
                     (kind, tenant, owner, name, description, definition, sharing, updated_at) \
                     VALUES ($1, $2, $3, $4, $5, $6, $7, $8) \
                     ON CONFLICT (kind, tenant, owner, name) DO UPDATE SET \
                     description = excluded.description, definition = excluded.definition, \
                     sharing = excluded.sharing, updated_at = excluded.updated_at",
                )
                .bind(kind.as_str())
                .bind(&item.tenant)
                .bind(&item.owner)
                .bind(&item.name)
                .bind(&item.description)
                .bind(&item.definition)
                .bind(&item.sharing)
                .bind(millis(item.updated_at))
                .execute(&mut *tx)
                .await
                .map_err(failed())?;
            }
            outcome
        }))
    }

    /// Returns whether the item existed.
    pub async fn delete_saved_item(
        &self,
        kind: SavedKind,
        tenant: &str,
        owner: &str,
        name: &str,
    ) -> Result<bool, CatalogError> {
        Ok(in_transaction!(self, "deleting a set or search", tx => {
            sqlx::query(
                "DELETE FROM codesearch_saved_items \
                 WHERE kind = $1 AND tenant = $2 AND owner = $3 AND name = $4",
            )
            .bind(kind.as_str())
            .bind(tenant)
            .bind(owner)
            .bind(name)
            .execute(&mut *tx)
            .await
            .map_err(CatalogError::database("deleting a set or search"))?
            .rows_affected()
                > 0
        }))
    }

    /// Returns the full name of a person's default set.
    pub async fn default_set(
        &self,
        tenant: &str,
        principal: &str,
    ) -> Result<Option<String>, CatalogError> {
        let row: Result<Option<(String,)>, _> = on!(self, pool => sqlx::query_as(
            "SELECT set_name FROM codesearch_default_sets WHERE tenant = $1 AND principal = $2",
        )
        .bind(tenant)
        .bind(principal)
        .fetch_optional(pool)
        .await);
        Ok(row.map_err(CatalogError::database("reading a default set"))?.map(|(name,)| name))
    }

    pub async fn change_default_set(
        &self,
        tenant: &str,
        principal: &str,
        full_name: Option<&str>,
    ) -> Result<(), CatalogError> {
        in_transaction!(self, "changing a default set", tx => {
            let statement = match full_name {
                Some(name) => sqlx::query(
                    "INSERT INTO codesearch_default_sets (set_name, tenant, principal) \
                     VALUES ($1, $2, $3) \
                     ON CONFLICT (tenant, principal) DO UPDATE SET set_name = excluded.set_name",
                )
                .bind(name),
                None => sqlx::query(
                    "DELETE FROM codesearch_default_sets WHERE tenant = $1 AND principal = $2",
                ),
            };
            let changed = statement.bind(tenant).bind(principal).execute(&mut *tx).await;
            changed.map(drop).map_err(CatalogError::database("changing a default set"))?
        });
        Ok(())
    }
}
