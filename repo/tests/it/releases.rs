//! Migrations must leave the catalog usable by nodes of the previous and the next release.

use aeterna_repo::DatabaseUrl;
use aeterna_repo::catalog::Catalog;
use sqlx::{Connection, SqliteConnection};

use crate::catalog::{Databases, connect, inserted, new};

pub async fn run(url: &DatabaseUrl, sql: &'static str) -> Vec<i64> {
    let rows: Vec<(i64,)> = if url.expose().starts_with("sqlite") {
        let mut connection = SqliteConnection::connect(url.expose()).await.unwrap();
        sqlx::query_as(sql).fetch_all(&mut connection).await.unwrap()
    } else {
        let mut connection = connect(url).await;
        sqlx::query_as(sql).fetch_all(&mut connection).await.unwrap()
    };
    rows.into_iter().map(|(number,)| number).collect()
}

#[tokio::test]
async fn nodes_of_the_release_before_and_after_start_on_the_same_tables() {
    let databases = Databases::new().await;
    for (url, catalog) in databases.urls.iter().zip(databases.open().await) {
        inserted(&catalog, &new("a/b", "u")).await;
        // A node of the first release does not start if this table has other migrations.
        let known = [
            20_261_121_000_001,
            20_261_122_000_001,
            20_261_122_000_010,
            20_261_122_000_011,
            20_261_122_000_012,
        ];
        let applied = "SELECT version FROM _sqlx_migrations ORDER BY version";
        assert_eq!(run(url, applied).await, known);

        let later = "INSERT INTO codesearch_migrations \
             SELECT 99991231000000, description, installed_on, success, checksum, execution_time \
             FROM codesearch_migrations LIMIT 1 RETURNING version";
        assert_eq!(run(url, later).await, [99_991_231_000_000]);
        let again = Catalog::open(url, 1, 5).await.unwrap();
        assert_eq!(again.all_records().await.unwrap().len(), 1);
    }
}

#[tokio::test]
async fn migrations_recorded_in_another_ledger_are_accepted() {
    let databases = Databases::new().await;
    for (url, catalog) in databases.urls.iter().zip(databases.open().await) {
        inserted(&catalog, &new("a/b", "u")).await;
        catalog.close().await;
        run(
            url,
            "INSERT INTO _sqlx_migrations SELECT * FROM codesearch_migrations \
             WHERE version <= 20261218000002 RETURNING version",
        )
        .await;
        // Keep the records of later migrations, because migrations that add columns cannot run twice.
        let elsewhere =
            "DELETE FROM codesearch_migrations WHERE version <= 20261218000002 RETURNING version";
        assert_eq!(run(url, elsewhere).await.len(), 2);
        let again = Catalog::open(url, 1, 5).await.unwrap();
        assert_eq!(again.all_records().await.unwrap().len(), 1);
    }
}
