//! Finds repositories by any spelling of their URL, or of the URL that they were cloned from.

use std::collections::{BTreeSet, HashMap};

use aeterna_index::RepositoryId;
use aeterna_repo_boxed::boxed;
use aeterna_repo_model::git::Location;
use sqlx::AssertSqlSafe;
use uuid::Uuid;

use super::rows::{Record, RepositoryRow, repository_columns};
use super::text::{MAX_IDS_PER_STATEMENT, placeholders};
use super::{Catalog, CatalogError, on};

/// Computes [`Location::path`] in lower case. It must equal the expression of `codesearch_repositories_url_path`.
const URL_PATH: &str = "lower(rtrim(ltrim(replace(replace(replace(replace(replace(url_key, '://', '') || '/', \
    '/~/', '/'), '/scm/', '/'), '/_git/', '/'), '/v3/', '/'), replace(url_key, '/', '')), '/'))";

#[boxed]
impl Catalog {
    /// Returns the place that a local repository was cloned from.
    #[doc(hidden)]
    pub async fn origin(&self, id: RepositoryId) -> Result<Option<Location>, CatalogError> {
        let row: Result<Option<(String,)>, _> = on!(self, pool => sqlx::query_as(
            "SELECT origin_url FROM codesearch_repositories WHERE id = $1 AND origin_url IS NOT NULL",
        )
        .bind(id.0)
        .fetch_optional(pool)
        .await);
        let row = row.map_err(CatalogError::database("reading the origin of a clone"))?;
        Ok(row.and_then(|(url,)| Location::parse(&url)))
    }

    #[doc(hidden)]
    pub async fn set_origin(
        &self,
        id: RepositoryId,
        origin: Option<&Location>,
    ) -> Result<(), CatalogError> {
        let url = origin.map(Location::url);
        // In SQLite, even an update of no rows waits for other writers.
        if self.origin(id).await?.as_ref().map(Location::url) == url {
            return Ok(());
        }
        let updated = on!(self, pool => sqlx::query(
            "UPDATE codesearch_repositories SET origin_url = $2, origin_path = LOWER($3) WHERE id = $1",
        )
        .bind(id.0)
        .bind(url)
        .bind(origin.map(Location::path))
        .execute(pool)
        .await
        .map(drop));
        updated.map_err(CatalogError::database("recording the origin of a clone"))
    }

    /// Returns the repositories whose URL or origin has the path of one of these locations, on any host, each with its
    /// origin. They have their parts, but lack their revisions.
    #[doc(hidden)]
    pub async fn find_locations(
        &self,
        tenant: &str,
        wanted: &[Location],
    ) -> Result<Vec<(Record, Option<Location>)>, CatalogError> {
        let failed = || CatalogError::database("looking up the URLs of submodules");
        let mut paths = BTreeSet::new();
        for location in wanted {
            paths.insert(location.path().to_owned());
            // The key of a working tree keeps this suffix.
            paths.extend(location.is_local().then(|| format!("{}.git", location.path())));
        }
        let paths: Vec<String> = paths.into_iter().collect();
        let mut origins: HashMap<Uuid, String> = HashMap::new();
        for some in paths.chunks(MAX_IDS_PER_STATEMENT) {
            let places = Vec::from_iter((1..=some.len()).map(|place| format!("LOWER(${place})")));
            let select = "SELECT id, COALESCE(origin_url, '') FROM codesearch_repositories WHERE";
            let sql = format!(
                "{select} {URL_PATH} IN ({0}) UNION ALL {select} origin_path IN ({0})",
                places.join(", ")
            );
            let rows: Result<Vec<(Uuid, String)>, _> = on!(self, pool => {
                // Safe: the statement contains numbered placeholders and no text from users.
                let mut query = sqlx::query_as(AssertSqlSafe(sql));
                for path in some {
                    query = query.bind(path.as_str());
                }
                query.fetch_all(pool).await
            });
            origins.extend(rows.map_err(failed())?);
        }
        let ids: Vec<Uuid> = origins.keys().copied().collect();
        let mut records = Vec::new();
        for some in ids.chunks(MAX_IDS_PER_STATEMENT) {
            let sql = format!(
                concat!(repository_columns!(), "WHERE r.id IN ({}) AND r.part = 0"),
                placeholders(some.len())
            );
            let rows: Result<Vec<RepositoryRow>, _> = on!(self, pool => {
                let mut query = sqlx::query_as(AssertSqlSafe(sql));
                for id in some {
                    query = query.bind(*id);
                }
                query.fetch_all(pool).await
            });
            for row in rows.map_err(failed())? {
                records.push(row.into_record(Vec::new())?);
            }
        }
        // With these conditions in a statement, SQLite may choose an index of all the tenant's repositories.
        records.retain(|record| !record.removed && record.repository.tenant == tenant);
        let records = self.with_parts(records).await?;
        let with_origin = |record: Record| {
            let origin = origins.get(&record.repository.id.0).and_then(|url| Location::parse(url));
            (record, origin)
        };
        Ok(records.into_iter().map(with_origin).collect())
    }
}
