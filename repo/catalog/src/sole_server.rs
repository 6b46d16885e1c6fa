//! The lease by which a standalone server keeps other servers out of its database. Cluster nodes share their database
//! and take no lease.

use aeterna_repo_boxed::boxed;
use uuid::Uuid;

use super::rows::from_row;
use super::{Catalog, CatalogError, on};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SoleServer {
    /// Stays the same across restarts.
    pub server: Uuid,
    /// Changes with each start.
    pub start: Uuid,
    pub name: String,
    /// Heartbeat counter.
    pub beats: i64,
}

from_row!(SoleServer { server, start, name, beats });

#[boxed]
impl Catalog {
    /// Takes the lease if it is free, if this server held it before a restart, or if the holder's row still equals
    /// `silent` (no heartbeat since that row was read). Otherwise returns the holder.
    pub async fn acquire_database(
        &self,
        new: &SoleServer,
        silent: Option<&SoleServer>,
    ) -> Result<Option<SoleServer>, CatalogError> {
        let failed = || CatalogError::database("looking for another server");
        let (start, beats) = silent.map_or((Uuid::nil(), 0), |other| (other.start, other.beats));
        let taken = on!(self, pool => sqlx::query(
            "INSERT INTO codesearch_server (id, server, start, name, beats) VALUES (1, $1, $2, $3, 0) \
             ON CONFLICT (id) DO UPDATE SET server = excluded.server, start = excluded.start, name = excluded.name, \
             beats = 0 WHERE codesearch_server.server = $1 \
             OR codesearch_server.start = $4 AND codesearch_server.beats = $5",
        )
        .bind(new.server)
        .bind(new.start)
        .bind(&new.name)
        .bind(start)
        .bind(beats)
        .execute(pool)
        .await
        .map(|done| done.rows_affected()));
        if taken.map_err(failed())? == 1 {
            return Ok(None);
        }
        let other: Result<Option<SoleServer>, _> = on!(self, pool => sqlx::query_as(
            "SELECT server, start, name, beats FROM codesearch_server",
        )
        .fetch_optional(pool)
        .await);
        // The holder may have released the lease between the two statements; the next attempt then succeeds.
        Ok(Some(other.map_err(failed())?.unwrap_or_else(|| SoleServer::nobody(new))))
    }

    /// Records a heartbeat. Returns whether the server still holds the lease.
    pub async fn renew_database(&self, start: Uuid) -> Result<bool, CatalogError> {
        let kept = on!(self, pool => sqlx::query(
            "UPDATE codesearch_server SET beats = beats + 1 WHERE start = $1",
        )
        .bind(start)
        .execute(pool)
        .await
        .map(|done| done.rows_affected()));
        Ok(kept.map_err(CatalogError::database("keeping other servers away"))? == 1)
    }

    pub async fn release_database(&self, start: Uuid) -> Result<(), CatalogError> {
        let left = on!(self, pool => sqlx::query("DELETE FROM codesearch_server WHERE start = $1")
            .bind(start)
            .execute(pool)
            .await
            .map(drop));
        left.map_err(CatalogError::database("leaving it to other servers"))
    }
}
