//! Users and organisations of forges. A caller who may find a repository may also find its owner and participants.

use std::collections::{BTreeSet, HashMap};

use aeterna_index::RepositoryId;
use aeterna_repo_boxed::boxed;
use aeterna_repo_model::collection::account;
use uuid::Uuid;

use super::descriptions::topics;
use super::rows::from_row;
use super::{Catalog, CatalogError, in_transaction, on};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccountSource {
    pub repository: RepositoryId,
    pub tenant: String,
    pub name: String,
    pub public: bool,
    pub fork: bool,
    pub archived: bool,
    /// In lower case.
    pub topics: Vec<String>,
    pub description: String,
    /// Empty while unknown.
    pub default_branch: String,
    pub issues: RepositoryId,
    /// Accounts of the repository's owner, and of the people whom the forge lists as readers.
    pub of_code: Vec<RepositoryId>,
    /// Accounts of the participants in the repository's issues.
    pub of_issues: Vec<RepositoryId>,
}

struct SourceRow {
    connection_id: Uuid,
    forge_id: String,
    forge_name: String,
    readers: Option<String>,
    issues_id: Uuid,
    id: Uuid,
    tenant: String,
    name: String,
    public: bool,
    fork: bool,
    archived: bool,
    topics: String,
    description: String,
    default_branch: Option<String>,
}

from_row!(SourceRow {
    connection_id,
    forge_id,
    forge_name,
    readers,
    issues_id,
    id,
    tenant,
    name,
    public,
    fork,
    archived,
    topics,
    description,
    default_branch,
});

impl SourceRow {
    /// Returns the login names of the owners and readers. GitLab groups can be nested, so each prefix of the
    /// repository's name is an owner.
    fn logins(&self) -> Vec<String> {
        let name = self.forge_name.to_lowercase();
        let owners = name.match_indices('/').map(|(end, _)| name[..end].to_owned());
        let readers = self.readers.as_ref().map(|readers| serde_json::from_str(readers));
        let readers: Vec<String> = readers.and_then(Result::ok).unwrap_or_default();
        owners.chain(readers).collect()
    }
}

#[boxed]
impl Catalog {
    /// Records the participants in a repository's issues, and returns the number of new ones. `reading` is the start
    /// time of the current full scan of issues, in seconds since 1970.
    pub async fn record_accounts(
        &self,
        (connection, forge_id): (Uuid, &str),
        logins: &BTreeSet<String>,
        reading: i64,
    ) -> Result<u64, CatalogError> {
        if logins.is_empty() {
            return Ok(0);
        }
        let failed = || CatalogError::database("recording who takes part in issues");
        let before = self.count_accounts(connection, forge_id).await?;
        in_transaction!(self, "recording who takes part in issues", tx => for login in logins {
            sqlx::query(
                "INSERT INTO codesearch_accounts (connection_id, forge_id, login, seen_at) VALUES ($1, $2, $3, $4) \
                 ON CONFLICT (connection_id, forge_id, login) DO UPDATE SET seen_at = excluded.seen_at",
            )
            .bind(connection)
            .bind(forge_id)
            .bind(login)
            .bind(reading)
            .execute(&mut *tx)
            .await
            .map_err(failed())?;
        });
        let new = self.count_accounts(connection, forge_id).await?.saturating_sub(before);
        if new > 0 {
            self.readers_changed(connection).await?;
        }
        Ok(new)
    }

    async fn count_accounts(&self, connection: Uuid, forge_id: &str) -> Result<u64, CatalogError> {
        let count: Result<(i64,), _> = on!(self, pool => sqlx::query_as(
            "SELECT COUNT(*) FROM codesearch_accounts WHERE connection_id = $1 AND forge_id = $2",
        )
        .bind(connection)
        .bind(forge_id)
        .fetch_one(pool)
        .await);
        let count = count.map_err(CatalogError::database("counting who takes part in issues"))?;
        Ok(count.0.unsigned_abs())
    }

    /// Deletes accounts that were not seen since `reading`, the start time of a completed full scan of issues.
    pub async fn prune_accounts(
        &self,
        (connection, forge_id): (Uuid, &str),
        reading: i64,
    ) -> Result<(), CatalogError> {
        let forgotten = on!(self, pool => sqlx::query(
            "DELETE FROM codesearch_accounts WHERE connection_id = $1 AND forge_id = $2 AND seen_at < $3",
        )
        .bind(connection)
        .bind(forge_id)
        .bind(reading)
        .execute(pool)
        .await
        .map(drop));
        forgotten.map_err(CatalogError::database("forgetting who took part in issues"))?;
        self.readers_changed(connection).await
    }

    /// Returns the lower-case login names of the owners, readers and issue participants of a connection's repositories.
    pub async fn accounts_of(&self, connection: Uuid) -> Result<BTreeSet<String>, CatalogError> {
        let sources = self.source_rows().await?;
        let of_it = sources.iter().filter(|row| row.connection_id == connection);
        let mut logins: BTreeSet<String> = of_it.flat_map(SourceRow::logins).collect();
        let taking_part: Result<Vec<(String,)>, _> = on!(self, pool => sqlx::query_as(
            "SELECT DISTINCT a.login FROM codesearch_accounts a JOIN codesearch_connected c \
             ON c.connection_id = a.connection_id AND c.forge_id = a.forge_id \
             WHERE a.connection_id = $1 AND c.wanted",
        )
        .bind(connection)
        .fetch_all(pool)
        .await);
        let taking_part =
            taking_part.map_err(CatalogError::database("listing who takes part in issues"))?;
        logins.extend(taking_part.into_iter().map(|(login,)| login));
        Ok(logins)
    }

    pub(super) async fn account_sources(&self) -> Result<Vec<AccountSource>, CatalogError> {
        let sources = self.source_rows().await?;
        if sources.is_empty() {
            return Ok(Vec::new());
        }
        let taking_part: Result<Vec<(Uuid, String, String)>, _> = on!(self, pool => sqlx::query_as(
            "SELECT connection_id, forge_id, login FROM codesearch_accounts",
        )
        .fetch_all(pool)
        .await);
        let mut of_issues: HashMap<(Uuid, String), Vec<RepositoryId>> = HashMap::new();
        for (connection, forge_id, login) in
            taking_part.map_err(CatalogError::database("listing who takes part in issues"))?
        {
            let account = account(connection, &login);
            of_issues.entry((connection, forge_id)).or_default().push(account);
        }
        let source = |row: SourceRow| {
            let logins = row.logins();
            let of_code = logins.iter().map(|login| account(row.connection_id, login)).collect();
            AccountSource {
                of_issues: of_issues.remove(&(row.connection_id, row.forge_id)).unwrap_or_default(),
                of_code,
                repository: RepositoryId(row.id),
                tenant: row.tenant,
                name: row.name,
                public: row.public,
                fork: row.fork,
                archived: row.archived,
                topics: topics(&row.topics),
                description: row.description,
                default_branch: row.default_branch.unwrap_or_default(),
                issues: RepositoryId(row.issues_id),
            }
        };
        Ok(sources.into_iter().map(source).collect())
    }

    /// Returns the repositories whose issues are indexed.
    async fn source_rows(&self) -> Result<Vec<SourceRow>, CatalogError> {
        let rows: Result<Vec<SourceRow>, _> = on!(self, pool => sqlx::query_as(
            "SELECT c.connection_id, c.forge_id, c.name AS forge_name, c.readers, i.repository_id AS issues_id, \
             r.id, r.tenant, r.name, r.public, r.fork, r.archived, r.topics, r.description, r.default_branch \
             FROM codesearch_connected c \
             JOIN codesearch_issues i ON i.connection_id = c.connection_id AND i.forge_id = c.forge_id \
             JOIN codesearch_repositories r ON r.id = c.repository_id AND r.removed_at IS NULL WHERE c.wanted",
        )
        .fetch_all(pool)
        .await);
        rows.map_err(CatalogError::database("listing repositories with their owners"))
    }
}
