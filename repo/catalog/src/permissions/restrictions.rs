//! Restrictions: a forge's rules that only some people may find a repository. This module starts and ends restrictions;
//! `readers.rs` lists the permitted people.
//!
//! A restriction is keyed by a *place*: the host, port and path of a repository. It outlives the connection that
//! reported it, and applies to every repository at that place, however the repository was added. It ends when the forge
//! makes the repository public. A repository with clone URLs at several places has a restriction for each.
//!
//! A forge can report any URL, so it is trusted only for places on its own host and port, and for places that it
//! restricted first. The second rule covers forges that are connected under an internal host name.

mod changes;
pub(crate) mod places;

use std::collections::{HashMap, HashSet};

use aeterna_macros::boxed;
use aeterna_repo_model::git::{authority, identity, place};
use uuid::Uuid;

use self::places::{RestrictedPlaces, family};
use crate::database::sql::{Sql, Transaction, Values, row};
use crate::forges::clone_urls::other_places;
use crate::forges::connections::Connection;
use crate::forges::forge_repositories::ForgeRepository;
use crate::{Catalog, CatalogError};

row! {
    struct RestrictedRow {
        connection_id: Uuid,
        tenant: String,
        forge_id: String,
        name: String,
        url: String,
        forge_url: String,
    }
}

/// The forge that reports a restriction.
#[derive(Clone, Copy)]
pub(crate) struct ReportingForge<'a> {
    pub connection: Uuid,
    /// Host and port, as returned by [`forge_at`].
    pub authority: &'a str,
}

pub(crate) fn place_and_identity(
    url: &str,
    name: &str,
    forge_id: &str,
) -> Option<(String, String)> {
    let place = place(url)?;
    let identity = identity(&place, name, forge_id);
    Some((place, identity))
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Restriction {
    pub(crate) identity: String,
    /// [`authority`] of the forge that restricted the place; empty if an earlier version did not
    /// store it.
    pub(crate) forge: String,
}

impl Restriction {
    /// Whether `forge` may change the restriction of `place`; see the module documentation.
    pub(crate) fn is_of(&self, forge: &str, place: &str) -> bool {
        serves(forge, place) || !forge.is_empty() && self.forge == forge
    }

    /// Whether the forge that restricted `place` under another host name is no longer connected.
    fn is_left(&self, place: &str, is_connected: impl Fn(&str) -> bool) -> bool {
        !serves(&self.forge, place) && !is_connected(&self.forge)
    }

    /// Whether the restriction of `place` moves to `forge`, which reports it. The forge may have been reconnected under
    /// another host name.
    pub(crate) fn moves_to(
        &self,
        forge: &str,
        place: &str,
        is_connected: impl Fn(&str) -> bool,
    ) -> bool {
        self.forge != forge && (self.is_left(place, is_connected) || serves(forge, place))
    }
}

pub(crate) type RestrictionsByTenant = HashMap<String, HashMap<String, Restriction>>;

pub(crate) fn serves(forge: &str, place: &str) -> bool {
    place.split_once('/').is_some_and(|(authority, _)| authority == forge)
}

/// Returns the host and port of a connection's forge; empty for a URL without a host.
pub(crate) fn forge_at(url: &str) -> String {
    authority(url).unwrap_or_default()
}

/// Returns the beginning of all places below a connection's URL. A URL without an owner stands for the whole host.
pub(crate) fn prefix_of(url: &str) -> Option<String> {
    place(url).or_else(|| authority(url)).map(|place| format!("{place}/"))
}

impl Transaction<'_> {
    /// Restricts a place, unless the connection's forge no longer controls access. `is_there` means that the repository
    /// exists on the forge; its identity then replaces that of an earlier repository with the same name.
    pub(crate) async fn restrict(
        &mut self,
        forge: ReportingForge<'_>,
        place: &str,
        identity: &str,
        is_there: bool,
    ) -> Result<(), CatalogError> {
        let sql = "INSERT INTO codesearch_restrictions (tenant, place, identity, forge) \
             SELECT o.tenant, CAST($2 AS TEXT), CAST($3 AS TEXT), CAST($5 AS TEXT) FROM codesearch_connections o \
             WHERE o.id = $1 AND o.restricts \
             ON CONFLICT (tenant, place) DO UPDATE SET identity = CASE WHEN $4 \
             AND ($6 OR COALESCE(codesearch_restrictions.forge, excluded.forge) = excluded.forge) \
             THEN excluded.identity ELSE codesearch_restrictions.identity END, \
             forge = COALESCE(codesearch_restrictions.forge, excluded.forge)";
        let values: Values = &[
            &forge.connection,
            &place,
            &identity,
            &is_there,
            &forge.authority,
            &serves(forge.authority, place),
        ];
        self.execute(ACTION, sql, values).await.map(drop)
    }
}

#[derive(Debug, Default)]
pub struct Restrictions {
    places: RestrictedPlaces,
    identities: HashSet<String>,
    taken: HashSet<String>,
}

impl Restrictions {
    pub fn covers(&self, one: &ForgeRepository) -> bool {
        self.covers_url(&one.url, &one.name, &one.forge_id)
    }

    /// Returns whether a repository is restricted, by its URL or by its id on the forge.
    pub fn covers_url(&self, url: &str, name: &str, forge_id: &str) -> bool {
        place_and_identity(url, name, forge_id).is_some_and(|(place, identity)| {
            self.places.exact(&place).is_some() || self.identities.contains(&identity)
        })
    }

    /// Whether the repository at a URL is unrestricted, or restricted by the forge of connection `by`.
    pub fn is_decided_by(&self, by: &Connection, url: &str) -> bool {
        place(url).is_none_or(|place| !self.places.is_foreign(&forge_at(&by.url), &place))
    }

    /// Returns whether the tenant has a repository with this URL or its wiki, at any port.
    pub fn has_repository(&self, url: &str) -> bool {
        place(url).is_some_and(|place| self.taken.contains(&family(&place)))
    }
}

pub(crate) const ACTION: &str = "recording who may find repositories";

#[boxed]
impl Catalog {
    async fn all_restrictions(&self) -> Result<RestrictionsByTenant, CatalogError> {
        let sql =
            "SELECT tenant, place, identity, COALESCE(forge, '') FROM codesearch_restrictions";
        let rows: Vec<(String, String, String, String)> = self.all(ACTION, sql, &[]).await?;
        let mut marks = RestrictionsByTenant::new();
        for (tenant, place, identity, forge) in rows {
            marks.entry(tenant).or_default().insert(place, Restriction { identity, forge });
        }
        Ok(marks)
    }

    /// Returns a tenant's restrictions, so that the caller can find those whose repositories have become public.
    pub async fn restrictions(&self, tenant: &str) -> Result<Restrictions, CatalogError> {
        let marks = self.all_restrictions().await?.remove(tenant).unwrap_or_default();
        let identities = marks.values().map(|mark| mark.identity.clone()).collect();
        let sql =
            "SELECT url FROM codesearch_repositories WHERE tenant = $1 AND removed_at IS NULL";
        let urls: Vec<String> = self.all(ACTION, sql, &[&tenant]).await?;
        let urls = urls.into_iter();
        let taken = urls.filter_map(|url| Some(family(&place(&url)?))).collect();
        Ok(Restrictions { places: RestrictedPlaces::new(marks), identities, taken })
    }

    /// Ends the restrictions of repositories that a forge has made public, if the forge is trusted for their places.
    pub async fn end_restrictions(
        &self,
        by: &Connection,
        all: &[ForgeRepository],
    ) -> Result<(), CatalogError> {
        let forge = forge_at(&by.url);
        let mut tx = self.begin("recording who may find repositories").await?;
        for one in all {
            if let Some((place, identity)) = place_and_identity(&one.url, &one.name, &one.forge_id)
            {
                let is_served = serves(&forge, &place);
                let sql = "SELECT other_urls FROM codesearch_connected WHERE connection_id = $1 AND forge_id = $2";
                let others: Option<Option<String>> =
                    tx.optional(ACTION, sql, &[&by.id, &one.forge_id]).await?;
                let mut places = other_places(&one.url, others.flatten().as_deref());
                places.push(place);
                let mut ended = 0;
                for place in places {
                    let sql = "DELETE FROM codesearch_restrictions WHERE tenant = $1 AND (place = $2 OR identity = $3) \
                         AND (SUBSTR(place, 1, LENGTH(CAST($4 AS TEXT))) = $4 OR forge = $5)";
                    let values: Values =
                        &[&by.tenant, &place, &identity, &format!("{forge}/"), &forge];
                    ended += tx.execute(ACTION, sql, values).await?;
                }
                if ended == 0 && !is_served {
                    continue;
                }
                // Clears old lists of readers, such as that of a deleted repository with the same
                // name.
                let sql = "UPDATE codesearch_connected SET readers = NULL WHERE LOWER(url) = LOWER($2) AND NOT wanted \
                     AND connection_id IN (SELECT id FROM codesearch_connections WHERE tenant = $1)";
                tx.execute(ACTION, sql, &[&by.tenant, &one.url]).await?;
            }
        }
        tx.commit().await?;
        self.readers_changed(by.id).await
    }

    /// Ends the restrictions of a connection's repositories, and of all places below its URL, so
    /// that only policies decide who finds them.
    pub async fn decide_by_policies(&self, connection: &Connection) -> Result<(), CatalogError> {
        let Connection { tenant, url, id, .. } = connection;
        let ended = self.places_of_connection(tenant, url, Some(*id)).await?;
        let mut tx = self.begin("recording who may find repositories").await?;
        let sql = "UPDATE codesearch_connections SET by_forge = FALSE, restricts = FALSE, readers_version = readers_version + 1 \
             WHERE id = $1";
        tx.execute(ACTION, sql, &[&connection.id]).await?;
        for place in &ended {
            let sql = "DELETE FROM codesearch_restrictions WHERE tenant = $1 AND place = $2";
            tx.execute(ACTION, sql, &[&connection.tenant, &place]).await?;
        }
        tx.commit().await
    }

    /// Imports restrictions from the connections' rows, because nodes of the previous release store them only there.
    pub(crate) async fn adopt_legacy_restrictions(&self) -> Result<(), CatalogError> {
        let sql = "SELECT COUNT(*) FROM codesearch_connections WHERE by_forge <> restricts";
        let differ: i64 = self.one(ACTION, sql, &[]).await?;
        if differ > 0 {
            let sql = "UPDATE codesearch_connections SET by_forge = TRUE, restricts = TRUE, is_asked = TRUE, \
                 readers_version = readers_version + 1 WHERE by_forge <> restricts";
            self.execute(ACTION, sql, &[]).await?;
        }
        let sql = "SELECT c.connection_id, o.tenant, c.forge_id, c.name, c.url, o.url AS forge_url \
             FROM codesearch_connected c JOIN codesearch_connections o ON o.id = c.connection_id \
             WHERE c.readers IS NOT NULL AND o.restricts ORDER BY c.connection_id";
        let rows: Vec<RestrictedRow> = self.all(ACTION, sql, &[]).await?;
        let mut marks = self.all_restrictions().await?;
        let connections = self.connections(None).await?;
        let connected: HashSet<(&str, String)> =
            connections.iter().map(|one| (&*one.tenant, forge_at(&one.url))).collect();
        for row in &rows {
            let Some((place, identity)) = place_and_identity(&row.url, &row.name, &row.forge_id)
            else {
                continue;
            };
            let forge = forge_at(&row.forge_url);
            let of_tenant = marks.entry(row.tenant.clone()).or_default();
            if let Some(mark) = of_tenant.get_mut(&place) {
                let is_connected = |of: &str| connected.contains(&(&*row.tenant, of.to_owned()));
                if mark.moves_to(&forge, &place, is_connected) {
                    self.transfer_restriction(&row.tenant, &place, &mark.forge, &forge).await?;
                    mark.forge = forge;
                }
                continue;
            }
            let mut tx = self.begin("recording who may find repositories").await?;
            // Locks the row, so that a concurrent poll stores its newer data after this transaction.
            let sql = "UPDATE codesearch_connected SET readers = readers \
                 WHERE connection_id = $1 AND forge_id = $2 AND readers IS NOT NULL";
            let is_restricted =
                tx.execute(ACTION, sql, &[&row.connection_id, &row.forge_id]).await? == 1;
            if is_restricted {
                let reporter = ReportingForge { connection: row.connection_id, authority: &forge };
                tx.restrict(reporter, &place, &identity, false).await?;
            }
            tx.commit().await?;
            of_tenant.insert(place, Restriction { identity, forge });
        }
        Ok(())
    }

    async fn transfer_restriction(
        &self,
        tenant: &str,
        place: &str,
        from: &str,
        to: &str,
    ) -> Result<(), CatalogError> {
        let sql = "UPDATE codesearch_restrictions SET forge = $4 \
             WHERE tenant = $1 AND place = $2 AND COALESCE(forge, '') = $3";
        self.execute(ACTION, sql, &[&tenant, &place, &from, &to]).await.map(drop)
    }
}
