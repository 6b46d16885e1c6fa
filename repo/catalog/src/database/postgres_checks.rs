//! Checks of a PostgreSQL database when the catalog is opened. Problems that an administrator can
//! fix are logged; the catalog works without the fixes.

use sqlx::Error;

use super::postgres::Connections;
use crate::error::reason;

/// Creates the index for substring searches of repository names. A migration tries this once, but on services such as
/// Azure an administrator may enable the extension later. The extension can be in any schema, so the statement looks up
/// its schema.
const INDEX_NAMES: &str = "SET LOCAL lock_timeout = '5s'; \
     DO $$ DECLARE place TEXT; BEGIN \
       CREATE EXTENSION IF NOT EXISTS pg_trgm; \
       SELECT n.nspname INTO place FROM pg_extension e JOIN pg_namespace n ON n.oid = e.extnamespace \
         WHERE e.extname = 'pg_trgm'; \
       EXECUTE FORMAT('CREATE INDEX IF NOT EXISTS codesearch_repositories_name_part \
         ON codesearch_repositories USING gin (LOWER(name) %I.gin_trgm_ops)', place); \
     END $$";

/// Returns a row if the database's indexes were built with a different collation version than the system's current one.
const COLLATION: &str = "SELECT FORMAT('%I', datname), datcollversion, \
       pg_database_collation_actual_version(oid) FROM pg_database \
     WHERE datname = current_database() \
       AND datcollversion <> pg_database_collation_actual_version(oid)";

pub(crate) async fn run(database: &Connections) {
    if let Err(error) = index_names(database).await {
        tracing::warn!(
            error = reason(&error),
            "substring searches of repository names have no index, and are slow with many repositories: run \
             `CREATE EXTENSION pg_trgm` in the database as an administrator (on Azure, first add PG_TRGM to the server \
             parameter `azure.extensions`), and restart a node"
        );
    }
    match collation(database).await {
        Ok(None) => {}
        Ok(Some((name, recorded, actual))) => tracing::warn!(
            recorded,
            actual,
            "the database's indexes were made with another version of the system's rules for sorting text, and may \
             miss rows: run `REINDEX DATABASE {name}`, then `ALTER DATABASE {name} REFRESH COLLATION VERSION` \
             (`aeterna docs recovery`)"
        ),
        Err(error) => {
            tracing::debug!(
                error = reason(&error),
                "the database does not tell the version of its collation"
            )
        }
    }
}

async fn index_names(database: &Connections) -> Result<(), Error> {
    let exists_query = "SELECT TO_REGCLASS('codesearch_repositories_name_part') IS NOT NULL";
    let (exists,): (bool,) = database.fetch_one(sqlx::query_as(exists_query)).await?;
    if exists { Ok(()) } else { database.change_tables(INDEX_NAMES).await }
}

async fn collation(database: &Connections) -> Result<Option<(String, String, String)>, Error> {
    Ok(database.fetch_all(sqlx::query_as(COLLATION)).await?.pop())
}
