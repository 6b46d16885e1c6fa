//! Migrations of the catalog's tables, in order. The files of `migrations/` are built in.
//!
//! They are listed here because `sqlx::migrate!` would compile the database drivers, including
//! SQLite, a second time for use by the compiler.

use std::ops::Range;

use sqlx::migrate::{AppliedMigration, Migrate, MigrateError, Migration, MigrationType, Migrator};
use sqlx::{SqlSafeStr, SqliteConnection};

macro_rules! migrations {
    ($($name:literal,)*) => {
        const MIGRATIONS: &[(&str, &str, &str)] = &[$((
            $name,
            include_str!(concat!("../../../../migrations/sqlite/", $name, ".sql")),
            include_str!(concat!("../../../../migrations/postgres/", $name, ".sql")),
        ),)*];
    };
}

migrations! {
    "20261121000001_repositories",
    "20261122000001_shards",
    "20261122000010_indexer_shards",
    "20261122000011_shard_changes",
    "20261122000012_parts",
    "20261218000001_access",
    "20261218000002_requests",
    "20261219000001_sessions",
    "20261220000001_connections",
    "20261220000002_issues",
    "20261220000003_issue_readers",
    "20261220000004_told_issues",
    "20261221000001_archives",
    "20261221000002_lists",
    "20261221000010_topics",
    "20261221000011_accounts",
    "20261222000001_server_paths",
    "20261222000011_days",
    "20261222000012_first_days",
    "20261222000013_partitions",
    "20261223000001_shard_pages",
    "20261223000002_former_names",
    "20261223000003_deliveries",
    "20261223000005_restrictions",
    "20261223000021_restricting_forges",
    "20261223000022_servers",
    "20261226000055_scip",
    "20261226000057_sets",
    "20261226000058_alerts",
    "20261226000059_alert_progress",
    "20261226000060_alert_baselines",
    "20261227000001_token_owners",
    "20261227000002_alert_pauses",
    "20261228000001_exclusions",
    "20261229000001_connection_owners",
    "20261229000005_namesakes",
    "20261229000006_attempts",
    "20261229000020_positions",
    "20261229000021_lower_names",
    "20261230000001_reader_changes",
    "20261230000002_changes_of_repositories",
    "20261230000003_changes_of_restrictions",
    "20261230000004_changes_of_connected",
    "20261230000005_changes_of_issues",
    "20261230000006_changes_of_issue_readers",
    "20261230000007_changes_of_accounts",
    "20261231000010_github_people",
    "20261231000020_account_links",
    "20261231000030_branches_of_connections",
    "20261231000031_branches_of_connected",
    "20261231000032_given_branches",
    "20261231000040_anonymous_fetches",
    "20270101000010_excluded_nodes",
    "20270101000030_grown_attempts",
    "20270101000040_public_evidence",
    "20270101000060_history_archives",
    "20270101000061_history_jobs",
    "20270101000070_upkeep",
    "20270102000020_one_ledger",
    "20270102000021_import",
    "20270103000001_pull_requests",
    "20270103000002_pull_request_readers",
    "20270103000030_pull_request_alerts",
    "20270103000050_origins",
    "20270103000051_url_paths",
    "20270104000001_requests_of_connected",
    "20270106000050_forge_budgets",
    "20270106000051_issues_by_repository",
    "20270107000001_reader_sets",
    "20270107000002_readings",
    "20270108000050_url_checks",
    "20270108000051_changes_of_url_checks",
    "20270109000001_clock_and_retired",
    "20270111000001_due_jobs",
    "20270112000001_failures",
    "20270113000001_pinned_commits",
    "20270114000001_expiry_of_readers",
    "20270115000010_connection_defaults",
    "20270115000020_token_grants",
    "20270115000030_restricted_names",
    "20270115000031_earlier_renames",
    "20270115000032_names_on_forges",
    "20270115000040_sign_in_grants",
    "20270115000050_hidden_and_excluded",
    "20270116000024_new_on_forge",
    "20270116000070_known_gaps",
    "20270117000001_caller_changes",
    "20270117000002_changes_of_tokens",
    "20270117000003_changes_of_sessions",
    "20270117000004_changes_of_people",
    "20270117000005_changes_of_sign_outs",
    "20270117000006_changes_of_sign_in_grants",
    "20270117000071_wanted_since",
    "20270118000040_submissions",
    "20270118000073_redirects",
    "20270118000090_unconfirmed_sets",
    "20270118000095_account_states",
}

/// The table in which `sqlx migrate run` records migrations too. Nodes ignore unknown entries in it, so that nodes of
/// the previous release can still restart during an upgrade. Migrations must therefore stay compatible with that release.
const LEDGER: &str = "_sqlx_migrations";
/// The table in which releases up to 0.3.0 look for the migrations of [`IN_FORMER_LEDGER`].
const FORMER_LEDGER: &str = "codesearch_migrations";
/// The migration at the end of this range copies each ledger into the other.
const IN_FORMER_LEDGER: Range<i64> = 20_261_218_000_001..20_270_102_000_020;
/// A migration is applied if either table records it.
pub(crate) const LEDGERS: [&str; 2] = [LEDGER, FORMER_LEDGER];
/// This migration and all later ones run in separate transactions, so that each releases its locks before the next
/// begins.
const FIRST_UNBATCHED: i64 = 20_261_222_000_011;

pub(crate) async fn migrate_sqlite(connection: &mut SqliteConnection) -> Result<(), MigrateError> {
    let mut applied = Vec::new();
    for ledger in LEDGERS {
        connection.ensure_migrations_table(ledger).await?;
        applied.extend(connection.list_applied_migrations(ledger).await?);
    }
    for migrator in sqlite(&applied) {
        apply(&migrator, &mut *connection).await?;
    }
    Ok(())
}

fn sqlite(applied: &[AppliedMigration]) -> Vec<Migrator> {
    migrators(|(_, sqlite, _)| sqlite, applied)
}

/// Returns the migrators for the missing migrations, in order.
pub(crate) fn postgres(applied: &[AppliedMigration]) -> Vec<Migrator> {
    migrators(|(_, _, postgres)| postgres, applied)
}

/// Applies the missing migrations. Replaces `Migrator::run`, whose future the compiler does not accept as `Send`.
pub(crate) async fn apply<C: Migrate>(
    migrator: &Migrator,
    connection: &mut C,
) -> Result<(), MigrateError> {
    migrator.run_direct(None, connection, false).await
}

pub(crate) fn is_missing_table(error: &MigrateError) -> bool {
    has_code(error, "42P01")
}

/// Matches `lock_not_available` and `deadlock_detected`.
pub(crate) fn is_locked(error: &MigrateError) -> bool {
    has_code(error, "55P03") || has_code(error, "40P01")
}

/// Adds advice to an error that PostgreSQL gives to a role with too few privileges.
pub(crate) fn explain(error: MigrateError) -> MigrateError {
    if !has_code(&error, "42501") {
        return error;
    }
    let error = crate::error::reason(&error);
    let message = format!(
        "{error}; as the owner of the tables, run `sqlx migrate run --source migrations/postgres` with the files of \
         this version, and grant this role access to all tables (`aeterna docs cluster`)"
    );
    MigrateError::Source(message.into())
}

fn has_code(error: &MigrateError, code: &str) -> bool {
    let (MigrateError::Execute(error) | MigrateError::ExecuteMigration(error, _)) = error else {
        return false;
    };
    error.as_database_error().and_then(|error| error.code()).is_some_and(|found| found == code)
}

fn ledger_of(migration: &Migration) -> &'static str {
    if IN_FORMER_LEDGER.contains(&migration.version) { FORMER_LEDGER } else { LEDGER }
}

type Entry = (&'static str, &'static str, &'static str);

fn migrators(statements: fn(Entry) -> &'static str, applied: &[AppliedMigration]) -> Vec<Migrator> {
    let migrations = MIGRATIONS.iter().filter_map(|entry| {
        let (version, description) = entry.0.split_once('_')?;
        Some(Migration::new(
            version.parse().ok()?,
            description.replace('_', " ").into(),
            MigrationType::Simple,
            statements(*entry).into_sql_str(),
            false,
        ))
    });
    let is_missing = |wanted: &Migration| {
        !applied.iter().any(|one| one.version == wanted.version && one.checksum == wanted.checksum)
    };
    let migrations: Vec<Migration> = migrations.filter(is_missing).collect();
    let groups = migrations
        .chunk_by(|one, next| next.version < FIRST_UNBATCHED && ledger_of(one) == ledger_of(next));
    let migrator = |group: &[Migration]| {
        let mut migrator = Migrator::with_migrations(group.to_vec());
        migrator.set_ignore_missing(true);
        // sqlx's lock belongs to the session, and a pooler keeps the session open after an error. Instead, callers
        // ensure that only one node applies migrations at a time.
        migrator.set_locking(false);
        migrator.dangerous_set_table_name(group.first().map_or(LEDGER, ledger_of));
        migrator
    };
    groups.map(migrator).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_file_is_listed_and_has_a_version() {
        for (folder, migrators) in [("sqlite", sqlite(&[])), ("postgres", postgres(&[]))] {
            let path = format!(
                "{}/../../migrations/{folder}",
                std::env::var("CARGO_MANIFEST_DIR").unwrap()
            );
            let mut files: Vec<String> = std::fs::read_dir(path)
                .unwrap()
                .map(|entry| entry.unwrap().file_name().into_string().unwrap())
                .collect();
            files.sort();
            let listed: Vec<String> =
                MIGRATIONS.iter().map(|(name, _, _)| format!("{name}.sql")).collect();
            assert_eq!(listed, files, "{folder}");
            let count: usize = migrators.iter().map(|migrator| migrator.iter().count()).sum();
            assert_eq!(count, files.len(), "{folder}");
        }
    }
}
