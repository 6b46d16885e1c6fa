//! The flag without a date, by which nodes of release 0.3.0 decide what visitors find.

use std::collections::HashSet;

use aeterna_index::RepositoryId;
use aeterna_repo_boxed::boxed;

use crate::database::sql::Sql;
use crate::{Catalog, CatalogError};

#[boxed]
impl Catalog {
    /// Records whether a repository's remote can be fetched without a credential.
    pub async fn set_anonymous(
        &self,
        id: RepositoryId,
        is_anonymous: bool,
    ) -> Result<(), CatalogError> {
        let action = "recording whether a fetch needed a credential";
        let sql = "UPDATE codesearch_repositories SET is_anonymous = $2 WHERE id = $1 AND is_anonymous <> $2";
        self.execute(action, sql, &[&id.0, &is_anonymous]).await.map(drop)
    }

    /// Returns a tenant's open repositories, with all of their parts.
    #[deprecated(
        note = "its answer includes repositories that have become private since their last fetch"
    )]
    pub async fn open_repositories(
        &self,
        tenant: &str,
    ) -> Result<HashSet<RepositoryId>, CatalogError> {
        // `w` is the whole repository. Its flag `public` stays after a connection is removed, and so is not enough.
        // A list of URLs calls nothing public or private.
        let sql = "SELECT r.id FROM codesearch_repositories r \
             JOIN codesearch_repositories w ON w.id = COALESCE(r.part_of, r.id) \
             WHERE r.tenant = $1 AND r.removed_at IS NULL \
             AND (w.is_anonymous OR w.url LIKE '/%' OR w.url LIKE 'folder://%' OR w.public AND EXISTS \
               (SELECT 1 FROM codesearch_connected c WHERE c.repository_id = w.id AND c.public)) \
             AND NOT EXISTS (SELECT 1 FROM codesearch_connected c \
               JOIN codesearch_connections o ON o.id = c.connection_id \
               WHERE c.repository_id = w.id AND NOT c.public AND o.kind <> 'list')";
        let rows: Vec<RepositoryId> =
            self.all("reading which repositories are open", sql, &[&tenant]).await?;
        Ok(HashSet::from_iter(rows))
    }
}
