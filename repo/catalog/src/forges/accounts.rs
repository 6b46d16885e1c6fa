//! Users and organisations of forges. A caller who may find a repository may also find its owner and participants.

use std::collections::BTreeSet;

use aeterna_index::RepositoryId;
use aeterna_macros::boxed;
use uuid::Uuid;

use crate::database::sql::Sql;
use crate::{Catalog, CatalogError, Names};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccountSource {
    pub repository: RepositoryId,
    pub tenant: String,
    pub name: String,
    pub former_names: Vec<String>,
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

/// Returns the login names of a repository's owners. GitLab groups can be nested, so each prefix of its name is one.
pub(crate) fn owners(name: &str) -> Vec<String> {
    let name = name.to_lowercase();
    name.match_indices('/').map(|(end, _)| name[..end].to_owned()).collect()
}

#[boxed]
impl Catalog {
    /// Records the participants in a repository's issues, and returns the number of new ones. `reading` is the start
    /// time of the current full scan of issues, in seconds since 1970.
    pub async fn record_accounts(
        &self,
        connection: Uuid,
        forge_id: &str,
        logins: &BTreeSet<String>,
        reading: i64,
    ) -> Result<u64, CatalogError> {
        if logins.is_empty() {
            return Ok(0);
        }
        let action = "recording who takes part in issues";
        let before = self.count_accounts(connection, forge_id).await?;
        let mut tx = self.begin(action).await?;
        for login in logins {
            let sql = "INSERT INTO codesearch_accounts (connection_id, forge_id, login, seen_at) VALUES ($1, $2, $3, $4) \
                 ON CONFLICT (connection_id, forge_id, login) DO UPDATE SET seen_at = excluded.seen_at";
            tx.execute(action, sql, &[&connection, &forge_id, &login, &reading]).await?;
        }
        tx.commit().await?;
        let new = self.count_accounts(connection, forge_id).await?.saturating_sub(before);
        if new > 0 {
            self.readers_changed(connection).await?;
        }
        Ok(new)
    }

    async fn count_accounts(&self, connection: Uuid, forge_id: &str) -> Result<u64, CatalogError> {
        let sql =
            "SELECT COUNT(*) FROM codesearch_accounts WHERE connection_id = $1 AND forge_id = $2";
        self.one("counting who takes part in issues", sql, &[&connection, &forge_id]).await
    }

    /// Deletes accounts that were not seen since `reading`, the start time of a completed full scan of issues.
    pub async fn prune_accounts(
        &self,
        connection: Uuid,
        forge_id: &str,
        reading: i64,
    ) -> Result<(), CatalogError> {
        let action = "forgetting who took part in issues";
        let sql = "DELETE FROM codesearch_accounts WHERE connection_id = $1 AND forge_id = $2 AND seen_at < $3";
        self.execute(action, sql, &[&connection, &forge_id, &reading]).await?;
        self.readers_changed(connection).await
    }

    /// Returns the lower-case login names of the owners, members and issue participants of a connection's repositories.
    pub async fn accounts_of(&self, connection: Uuid) -> Result<BTreeSet<String>, CatalogError> {
        let sql = "SELECT c.name, c.forge_id FROM codesearch_connected c \
             JOIN codesearch_issues i ON i.connection_id = c.connection_id AND i.forge_id = c.forge_id \
             JOIN codesearch_repositories r ON r.id = c.repository_id AND r.removed_at IS NULL \
             WHERE c.connection_id = $1 AND c.wanted";
        let with_issues: Vec<(String, String)> =
            self.all("listing repositories with their owners", sql, &[&connection]).await?;
        let readers = self.code_readers(connection).await?;
        let members: Vec<Names> =
            with_issues.iter().filter_map(|(_, id)| readers.get(id)).map(Names::members).collect();
        let members = Names::union(&members);
        let mut logins = BTreeSet::new();
        logins.extend(members.listed().map(|one| one.name.clone()));
        logins.extend(with_issues.iter().flat_map(|(name, _)| owners(name)));
        let sql = "SELECT DISTINCT a.login FROM codesearch_accounts a JOIN codesearch_connected c \
             ON c.connection_id = a.connection_id AND c.forge_id = a.forge_id \
             WHERE a.connection_id = $1 AND c.wanted";
        let taking_part: Vec<String> =
            self.all("listing who takes part in issues", sql, &[&connection]).await?;
        logins.extend(taking_part);
        Ok(logins)
    }
}
