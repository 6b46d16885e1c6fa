//! Reads all repositories page by page, to bound memory use.

use aeterna_repo_boxed::boxed;
use sqlx::AssertSqlSafe;
use uuid::Uuid;

use super::rows::{Record, RepositoryRow, repository_columns};
use super::{Catalog, CatalogError, on};

const PAGE_SIZE: i64 = 1_000;

#[derive(Clone, Copy, Debug)]
pub enum PageFilter {
    /// Includes removed repositories.
    All,
    Archived,
    /// All except archived repositories; includes removed repositories.
    Others,
}

impl PageFilter {
    fn condition(self) -> &'static str {
        match self {
            Self::All => "",
            Self::Archived => "AND r.state = 'archived' AND r.removed_at IS NULL",
            Self::Others => "AND (r.state <> 'archived' OR r.removed_at IS NOT NULL)",
        }
    }
}

pub struct Pages<'a> {
    catalog: &'a Catalog,
    shard: Option<u32>,
    listed: PageFilter,
    after: Uuid,
}

#[boxed]
impl Pages<'_> {
    pub async fn next(&mut self) -> Result<Option<Vec<Record>>, CatalogError> {
        let of_shard = if self.shard.is_some() { "AND r.shard = $3" } else { "" };
        let sql = format!(
            concat!(repository_columns!(), "WHERE r.id > $1 {} {} ORDER BY r.id LIMIT $2"),
            self.listed.condition(),
            of_shard
        );
        let rows: Result<Vec<RepositoryRow>, _> = on!(self.catalog, pool => {
            // Safe: the statement contains no text from users.
            let mut query = sqlx::query_as(AssertSqlSafe(sql)).bind(self.after).bind(PAGE_SIZE);
            if let Some(shard) = self.shard {
                query = query.bind(i64::from(shard));
            }
            query.fetch_all(pool).await
        });
        let rows = rows.map_err(CatalogError::database("listing repositories"))?;
        let Some(last) = rows.last() else { return Ok(None) };
        self.after = last.id();
        self.catalog.all_with_revisions(rows).await.map(Some)
    }
}

impl Catalog {
    #[doc(hidden)]
    pub fn pages(&self, shard: Option<u32>, listed: PageFilter) -> Pages<'_> {
        Pages { catalog: self, shard, listed, after: Uuid::nil() }
    }
}
