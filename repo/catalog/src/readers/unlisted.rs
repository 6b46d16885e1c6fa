//! Repositories that were added below a connection with the forge's permissions since its last poll, and that the forge
//! has not listed. They may be private, so nobody finds them until the next poll ends.

use std::collections::HashSet;

use aeterna_index::RepositoryId;
use aeterna_repo_boxed::boxed;
use aeterna_repo_model::git::{place, without_port};
use uuid::Uuid;

use crate::clone_urls::other_places;
use crate::restrictions::places::family;
use crate::restrictions::{failed, prefix_of};
use crate::{Catalog, CatalogError, millis, on};

/// Returns whether a place is below a prefix, at its port or over ssh.
pub(super) fn is_below(place: &str, prefix: &str) -> bool {
    let is_ssh = place.split_once('/').is_some_and(|(authority, _)| authority.ends_with(":ssh"));
    place.starts_with(prefix) || is_ssh && without_port(place).starts_with(&without_port(prefix))
}

pub(super) fn folder_of(place: &str) -> &str {
    place.rsplit_once('/').map_or(place, |(folder, _)| folder)
}

#[boxed]
impl Catalog {
    /// Returns the repositories that are hidden until the next poll of their forge, and requests these polls.
    pub async fn request_polls_for_unlisted(&self) -> Result<HashSet<RepositoryId>, CatalogError> {
        let mut unlisted = HashSet::new();
        for connection in self.connections(None).await?.into_iter().filter(|one| one.by_forge) {
            let Some(prefix) = prefix_of(&connection.url) else { continue };
            let since = connection.listed_at.map_or(millis(connection.created_at) + 1, millis);
            let added: Result<Vec<(Uuid, String)>, _> = on!(self, pool => sqlx::query_as(
                "SELECT id, url FROM codesearch_repositories \
                 WHERE tenant = $1 AND created_at >= $2 AND removed_at IS NULL AND part = 0",
            )
            .bind(&connection.tenant)
            .bind(since)
            .fetch_all(pool)
            .await);
            let added = added.map_err(failed())?.into_iter();
            let added = added.filter_map(|(id, url)| Some((RepositoryId(id), place(&url)?)));
            let mut added: Vec<_> = added.collect();
            if added.is_empty() {
                continue;
            }
            let rows: Result<Vec<(String, Option<String>)>, _> = on!(self, pool => sqlx::query_as(
                "SELECT url, other_urls FROM codesearch_connected WHERE connection_id = $1",
            )
            .bind(connection.id)
            .fetch_all(pool)
            .await);
            // The forge's further clone URLs show in which other folders it serves repositories.
            let (mut listed, mut folders) = (HashSet::new(), HashSet::new());
            for (url, other_urls) in rows.map_err(failed())? {
                listed.extend(place(&url).map(|place| family(&place)));
                for other in other_places(&url, other_urls.as_deref()) {
                    folders.insert(folder_of(&other).to_owned());
                    listed.insert(family(&other));
                }
            }
            added.retain(|(_, place)| {
                (is_below(place, &prefix) || folders.contains(folder_of(place)))
                    && !listed.contains(&family(place))
            });
            // After a failure, the next attempt keeps its time.
            if !added.is_empty() && connection.attempts == 0 {
                self.request_poll(connection.id, false).await?;
            }
            unlisted.extend(added.into_iter().map(|(id, _)| id));
        }
        Ok(unlisted)
    }
}
