//! Stores all clone URLs of a forge's repositories, and finds repositories by any of their URLs.

use std::collections::{HashMap, HashSet};

use aeterna_index::RepositoryId;
use aeterna_macros::boxed;
use aeterna_repo_model::git::place;
use sqlx::AssertSqlSafe;
use uuid::Uuid;

use super::connections::Connection;
use super::descriptions::topics as parsed;
use crate::database::sql::{Sql, Transaction, Values, each};
use crate::database::text::{MAX_IDS_PER_STATEMENT, json, placeholders};
use crate::permissions::restrictions::places::family;
use crate::permissions::restrictions::{ReportingForge, forge_at, place_and_identity};
use crate::{Catalog, CatalogError};

/// A repository as a connected forge describes it, whether or not it was added.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listing {
    pub connection: Uuid,
    /// Whether the forge is on the host of the URL that was looked up. A forge can list any URL.
    pub is_on_host: bool,
    pub repository: Option<RepositoryId>,
    pub name: String,
    pub public: bool,
    pub fork: bool,
    pub archived: bool,
    /// In lower case.
    pub topics: Vec<String>,
    pub description: String,
}

/// Returns one place for each [`family`] among a repository's other URLs, except for the family of `url`. A restriction
/// covers its whole family, and a second one would make it ambiguous.
pub(crate) fn other_places(url: &str, other_urls: Option<&str>) -> Vec<String> {
    let mut families: HashSet<String> = place(url).iter().map(|own| family(own)).collect();
    let urls = other_urls.map(parsed).unwrap_or_default();
    urls.iter().filter_map(|url| place(url)).filter(|one| families.insert(family(one))).collect()
}

/// Returns a pattern for `LIKE` that the URLs of a family match in lower case. Other characters than letters and digits
/// may be percent-encoded.
pub(crate) fn pattern_of(family: &str) -> String {
    let name = family.rsplit('/').next().unwrap_or_default();
    format!("%{}%", name.replace(|c: char| !c.is_ascii_alphanumeric(), "%"))
}

impl Transaction<'_> {
    /// Restricts the other places of a forge's repository like the place of its main URL, if it has readers.
    pub(crate) async fn restrict_other_places(
        &mut self,
        forge: ReportingForge<'_>,
        forge_id: &str,
    ) -> Result<(), CatalogError> {
        let action = "recording who may find repositories";
        let sql = "SELECT url, name, other_urls, (wanted OR readers <> '[]') FROM codesearch_connected \
             WHERE connection_id = $1 AND forge_id = $2 AND readers IS NOT NULL AND other_urls IS NOT NULL";
        let row: Option<(String, String, String, bool)> =
            self.optional(action, sql, &[&forge.connection, &forge_id]).await?;
        if let Some((url, name, other_urls, is_there)) = row
            && let Some((_, identity)) = place_and_identity(&url, &name, forge_id)
        {
            for place in other_places(&url, Some(&other_urls)) {
                self.restrict(forge, &place, &identity, is_there).await?;
            }
        }
        Ok(())
    }
}

#[boxed]
impl Catalog {
    /// Records the further clone URLs of recorded repositories, by the forge's id, and extends their restrictions to
    /// these URLs. Unchanged entries are not written.
    pub async fn record_other_urls(
        &self,
        connection: &Connection,
        all: &[(String, Vec<String>)],
    ) -> Result<(), CatalogError> {
        let action = "recording a forge's clone URLs";
        let authority = forge_at(&connection.url);
        let forge = ReportingForge { connection: connection.id, authority: &authority };
        for some in all.chunks(MAX_IDS_PER_STATEMENT) {
            let sql = format!(
                "SELECT forge_id, COALESCE(other_urls, '[]') FROM codesearch_connected \
                 WHERE forge_id IN ({}) AND connection_id = ${}",
                placeholders(some.len()),
                some.len() + 1
            );
            let values: Values =
                &[&each(some.iter().map(|(forge_id, _)| forge_id)), &connection.id];
            let rows: Vec<(String, String)> = self.all(action, AssertSqlSafe(sql), values).await?;
            let stored: HashMap<String, String> = rows.into_iter().collect();
            let mut changed: Vec<(&str, String)> =
                some.iter().map(|(id, urls)| (id.as_str(), json(urls))).collect();
            changed.retain(|(id, urls)| stored.get(*id).is_some_and(|stored| stored != urls));
            if changed.is_empty() {
                continue;
            }
            let mut tx = self.begin(action).await?;
            for (forge_id, urls) in &changed {
                let sql = "UPDATE codesearch_connected SET other_urls = $3 WHERE connection_id = $1 AND forge_id = $2";
                tx.execute(action, sql, &[&connection.id, forge_id, &urls]).await?;
                tx.restrict_other_places(forge, forge_id).await?;
            }
            tx.commit().await?;
            self.readers_changed(connection.id).await?;
        }
        Ok(())
    }

    /// Returns what the tenant's forges say about the repository at a URL, or about the repository of the wiki there. The
    /// most trusted comes first. Lists of URLs are left out, because they describe nothing.
    pub(crate) async fn listings_at(
        &self,
        tenant: &str,
        url: &str,
    ) -> Result<Vec<Listing>, CatalogError> {
        Ok(self.resolve_url(tenant, url).await?.listings)
    }

    /// Returns the tenant's repositories with this URL in any spelling and at any port, and those of its wiki.
    pub async fn repositories_at(
        &self,
        tenant: &str,
        url: &str,
    ) -> Result<Vec<RepositoryId>, CatalogError> {
        let Some(key) = place(url).map(|place| family(&place)) else { return Ok(Vec::new()) };
        let sql = "SELECT id, url FROM codesearch_repositories \
             WHERE tenant = $1 AND removed_at IS NULL AND part = 0 AND LOWER(url) LIKE $2 ORDER BY id";
        let rows: Vec<(Uuid, String)> =
            self.all("looking up a URL", sql, &[&tenant, &pattern_of(&key)]).await?;
        let rows = rows.into_iter();
        let same = rows.filter(|(_, url)| place(url).is_some_and(|place| family(&place) == key));
        Ok(same.map(|(id, _)| RepositoryId(id)).collect())
    }

    /// Like [`Catalog::repository_of`], but also for a repository that is being added, or that no longer passes the filter.
    pub async fn linked_repository(
        &self,
        connection: Uuid,
        forge_id: &str,
    ) -> Result<Option<RepositoryId>, CatalogError> {
        let sql = "SELECT repository_id FROM codesearch_connected WHERE connection_id = $1 AND forge_id = $2";
        let row: Option<Option<RepositoryId>> =
            self.optional("reading a forge's repository", sql, &[&connection, &forge_id]).await?;
        Ok(row.flatten())
    }

    /// Returns the description that a new repository starts with, unless a forge has reserved its id.
    pub(crate) async fn listing_for_new(
        &self,
        id: RepositoryId,
        tenant: &str,
        url: &str,
    ) -> Result<Option<Listing>, CatalogError> {
        if place(url).is_none() {
            return Ok(None);
        }
        let sql = "SELECT COUNT(*) FROM codesearch_connected c JOIN codesearch_connections o ON o.id = c.connection_id \
             WHERE c.repository_id = $1 AND o.kind <> 'list'";
        let reserved: i64 = self.one("adding a repository", sql, &[&id.0]).await?;
        if reserved > 0 {
            return Ok(None);
        }
        Ok(self.listings_at(tenant, url).await?.into_iter().next())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_other_family_has_one_place() {
        let others = [
            "ssh://git@git.example.com:7999/hr/pay.git",
            "ssh://git@clone.example.com:7999/hr/pay.git",
            "https://clone.example.com/hr/pay",
            "no URL",
        ];
        let others = json(&others.map(str::to_owned));
        let places = other_places("https://git.example.com/scm/hr/pay.git", Some(&others));
        assert_eq!(places, ["clone.example.com:ssh/hr/pay"]);
    }

    #[test]
    fn a_pattern_allows_for_encoded_characters() {
        assert_eq!(pattern_of("example.com/corp/my app_2"), "%my%app%2%");
    }
}
