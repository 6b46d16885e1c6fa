//! Finds the repositories that a query names.

use aeterna_repo_boxed::boxed;
use sqlx::AssertSqlSafe;

use super::rows::{Record, RepositoryRow, repository_columns};
use super::text::MAX_IDS_PER_STATEMENT;
use super::{Catalog, CatalogError, on};

#[boxed]
impl Catalog {
    /// Returns the repositories with one of these names, ignoring ASCII case. They have their parts, but lack their
    /// revisions.
    pub async fn find_names(
        &self,
        tenant: &str,
        names: &[String],
    ) -> Result<Vec<Record>, CatalogError> {
        // PostgreSQL rejects texts with a NUL.
        let names: Vec<&String> = names.iter().filter(|name| !name.contains('\0')).collect();
        let mut records = Vec::new();
        for some in names.chunks(MAX_IDS_PER_STATEMENT) {
            let places = (2..some.len() + 2).map(|place| format!("LOWER(${place})"));
            let sql = format!(
                concat!(
                    repository_columns!(),
                    "WHERE r.tenant = $1 AND LOWER(r.name) IN ({}) AND r.removed_at IS NULL AND r.part = 0"
                ),
                places.collect::<Vec<_>>().join(", ")
            );
            let rows: Result<Vec<RepositoryRow>, _> = on!(self, pool => {
                // Safe: the statement contains numbered placeholders and no text from users.
                let mut query = sqlx::query_as(AssertSqlSafe(sql.clone())).bind(tenant);
                for name in some {
                    query = query.bind(name.as_str());
                }
                query.fetch_all(pool).await
            });
            for row in rows.map_err(CatalogError::database("looking up named repositories"))? {
                records.push(row.into_record(Vec::new())?);
            }
        }
        self.with_parts(records).await
    }
}
