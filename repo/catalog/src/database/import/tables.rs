//! Lists every table of the catalog as copied by an import or left behind.

use sqlx::{Error, SqlitePool};

/// Each table follows those that it refers to.
pub(super) const COPIED: &[&str] = &[
    "codesearch_repositories",
    "codesearch_revisions",
    "codesearch_jobs",
    "codesearch_events",
    "codesearch_transitions",
    "codesearch_archives",
    "codesearch_retired",
    "codesearch_clock",
    "codesearch_pins",
    "codesearch_failures",
    "codesearch_unfollowed",
    "codesearch_pinned_commits",
    "codesearch_usage",
    "codesearch_former_names",
    "codesearch_url_checks",
    "codesearch_redirects",
    "codesearch_exclusions",
    "codesearch_attempts",
    "codesearch_ancestors",
    "codesearch_public_evidence",
    "codesearch_public_version",
    "codesearch_scip_uploads",
    "codesearch_scip_blocks",
    "codesearch_tokens",
    "codesearch_sessions",
    "codesearch_sign_in_grants",
    "codesearch_people",
    "codesearch_sign_outs",
    "codesearch_github_people",
    "codesearch_account_links",
    "codesearch_link_changes",
    "codesearch_policies",
    "codesearch_audit_chains",
    "codesearch_audit",
    "codesearch_requests",
    "codesearch_requesters",
    "codesearch_connections",
    "codesearch_connected",
    "codesearch_hidden",
    "codesearch_excluded",
    "codesearch_issues",
    "codesearch_issue_readers",
    "codesearch_reader_clocks",
    "codesearch_reader_lists",
    "codesearch_reader_sets",
    "codesearch_reader_doubts",
    "codesearch_account_states",
    "codesearch_told_issues",
    "codesearch_forge_feeds",
    "codesearch_accounts",
    "codesearch_restrictions",
    "codesearch_deliveries",
    "codesearch_saved_items",
    "codesearch_default_sets",
    "codesearch_alerts",
    "codesearch_alert_channels",
    "codesearch_alert_events",
    "codesearch_alert_deliveries",
    "codesearch_alert_progress",
    "codesearch_alert_commits",
    "codesearch_pushes",
];

const LEFT_BEHIND: &[&str] = &[
    // These describe the database itself.
    "_sqlx_migrations",
    "codesearch_migrations",
    "codesearch_import",
    "codesearch_server",
    // The cluster has other nodes and shards.
    "codesearch_cluster",
    "code_search_indexer_shards",
    "codesearch_shard_epochs",
    "codesearch_upkeep",
    "codesearch_removals",
    // Only running nodes and searches need these.
    "codesearch_caller_changes",
    "codesearch_credential_changes",
    "codesearch_reader_changes",
    "codesearch_positions",
    "codesearch_submissions",
    "codesearch_forge_budgets",
    "codesearch_forge_responses",
];

/// Copied tables whose `id` comes from a sequence, and only orders the rows. PostgreSQL numbers them again, so that its
/// sequences stay ahead of the rows.
pub(super) const RENUMBERED: &[&str] = &["codesearch_events", "codesearch_transitions"];

/// Copied tables that get a row from their migration. The server's row replaces it.
pub(super) const SEEDED: &[&str] = &["codesearch_public_version"];

/// The lines of an import's summary, each with the rows that it counts.
pub(super) const SUMMARY: &[(&str, &str)] = &[
    ("connections", "codesearch_connections"),
    ("versions of policies", "codesearch_policies"),
    ("tokens", "codesearch_tokens"),
    ("linked accounts", "codesearch_account_links"),
    ("requests", "codesearch_requests"),
    ("saved searches", "codesearch_saved_items WHERE kind = 'search'"),
    ("sets", "codesearch_saved_items WHERE kind = 'set'"),
    ("alerts", "codesearch_alerts"),
    ("events of alerts", "codesearch_alert_events"),
    ("SCIP indexes", "codesearch_scip_uploads"),
    ("audit records", "codesearch_audit"),
];

/// Returns a table that is in no list.
pub(super) async fn unknown(pool: &SqlitePool) -> Result<Option<String>, Error> {
    let all = "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT LIKE 'sqlite%'";
    let all: Vec<String> = sqlx::query_scalar(all).fetch_all(pool).await?;
    let is_known = |name: &str| COPIED.contains(&name) || LEFT_BEHIND.contains(&name);
    Ok(all.into_iter().find(|name| !is_known(name)))
}

#[cfg(test)]
mod tests {
    use super::super::Snapshot;
    use super::*;

    #[tokio::test]
    async fn an_import_knows_every_table() {
        let folder = tempfile::tempdir().unwrap();
        let snapshot = Snapshot::open(&folder.path().join("catalog.db"), 2).await;
        let snapshot = snapshot.expect("add the new table to COPIED or LEFT_BEHIND");
        let pool = &snapshot.pool;
        for (at, table) in COPIED.iter().enumerate() {
            let parents = sqlx::query_scalar("SELECT \"table\" FROM pragma_foreign_key_list($1)");
            let parents: Vec<String> = parents.bind(*table).fetch_all(pool).await.unwrap();
            for parent in parents.iter().map(String::as_str) {
                assert!(COPIED[..at].contains(&parent), "{table} must follow {parent}");
                assert!(!RENUMBERED.contains(&parent), "{table} needs the ids of {parent}");
            }
            let sql = sqlx::query_scalar("SELECT sql FROM sqlite_master WHERE name = $1");
            let sql: String = sql.bind(*table).fetch_one(pool).await.unwrap();
            assert_eq!(sql.contains("AUTOINCREMENT"), RENUMBERED.contains(table), "{table}");
            assert_eq!(snapshot.count(table).await.unwrap() > 0, SEEDED.contains(table), "{table}");
        }
        sqlx::query("CREATE TABLE later (id BIGINT)").execute(pool).await.unwrap();
        assert_eq!(unknown(pool).await.unwrap().as_deref(), Some("later"));
    }
}
