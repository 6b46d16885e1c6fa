//! Search alerts and their channels. An alert has an event for each change with new matches, and
//! an event has a delivery for each channel.

mod commits;
mod compat;
mod deliveries;
mod events;
mod pull_requests;

use aeterna_repo_boxed::boxed;
use time::OffsetDateTime;
use uuid::Uuid;

use self::compat::{query_columns, query_of};
pub use self::deliveries::{Delivery, DeliveryOutcome, DeliveryState, DueDelivery};
pub(crate) use self::events::record_alert_events;
pub use self::events::{
    AlertEvent, AlertMatch, EventContent, MAX_MATCHES, MatchKind, NewAlertEvent,
};
use super::compat::{held_by, is_held};
use super::rows::from_row;
use super::text::{check_text, shortened};
use super::{Catalog, CatalogError, in_transaction, millis, now, on, time_of};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alert {
    pub id: Uuid,
    pub tenant: String,
    pub owner: String,
    /// Describes the owner's sign-in, from which a node derives the owner's permissions. Contains no secret.
    pub credential: String,
    pub name: String,
    pub query: String,
    pub paused: bool,
    /// The reason, if the server paused the alert.
    pub problem: Option<String>,
    /// SHA-256 of the feed's token, in hex.
    pub feed_hash: Option<String>,
    pub created_at: OffsetDateTime,
    /// Time at which the alert was created or last resumed.
    pub since: OffsetDateTime,
    pub last_event_at: Option<OffsetDateTime>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Channel {
    pub id: Uuid,
    pub alert: Uuid,
    /// `webhook`, `email`, `slack` or `teams`.
    pub kind: String,
    /// An e-mail address, or the scheme, host and port of a URL.
    pub target: String,
    /// The encrypted URL and signing secret.
    pub sealed: Option<String>,
}

#[derive(Clone, Copy, Debug)]
pub struct AlertLimits {
    pub per_owner: u64,
    pub per_tenant: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AlertRefusal {
    NameTaken,
    OwnerLimit,
    TenantLimit,
}

struct AlertRow {
    id: Uuid,
    tenant: String,
    owner: String,
    credential: String,
    name: String,
    query: String,
    pull_request_query: Option<String>,
    paused: bool,
    problem: Option<String>,
    feed_hash: Option<String>,
    created_at: i64,
    since: i64,
    last_event_at: Option<i64>,
}

from_row!(AlertRow {
    id,
    tenant,
    owner,
    credential,
    name,
    query,
    pull_request_query,
    paused,
    problem,
    feed_hash,
    created_at,
    since,
    last_event_at
});

impl From<AlertRow> for Alert {
    fn from(row: AlertRow) -> Self {
        Self {
            id: row.id,
            tenant: row.tenant,
            owner: row.owner,
            credential: row.credential,
            name: row.name,
            query: query_of(row.query, row.pull_request_query),
            paused: row.paused,
            problem: row.problem,
            feed_hash: row.feed_hash,
            created_at: time_of(row.created_at),
            since: time_of(row.since),
            last_event_at: row.last_event_at.map(time_of),
        }
    }
}

type ChannelRow = (Uuid, Uuid, String, String, Option<String>);

fn channel_of((id, alert, kind, target, sealed): ChannelRow) -> Channel {
    Channel { id, alert, kind, target, sealed }
}

fn alerts_of(rows: Result<Vec<AlertRow>, sqlx::Error>) -> Result<Vec<Alert>, CatalogError> {
    let rows = rows.map_err(CatalogError::database("reading alerts"))?;
    Ok(rows.into_iter().map(Alert::from).collect())
}

macro_rules! select_alerts {
    ($rest:literal) => {
        concat!(
            "SELECT id, tenant, owner, credential, name, query, paused, problem, feed_hash, \
             created_at, since, last_event_at, pull_request_query FROM codesearch_alerts ",
            $rest
        )
    };
}

macro_rules! insert_channels {
    ($tx:ident, $channels:expr) => {
        for channel in $channels {
            sqlx::query(
                "INSERT INTO codesearch_alert_channels (id, alert_id, kind, target, sealed) \
                 VALUES ($1, $2, $3, $4, $5)",
            )
            .bind(channel.id)
            .bind(channel.alert)
            .bind(&channel.kind)
            .bind(&channel.target)
            .bind(&channel.sealed)
            .execute(&mut *$tx)
            .await
            .map_err(CatalogError::database("storing the channels of an alert"))?;
        }
    };
}

#[boxed]
impl Catalog {
    /// Stores an alert with its channels, unless its name is taken or a limit is reached.
    pub async fn add_alert(
        &self,
        alert: &Alert,
        channels: &[Channel],
        limits: AlertLimits,
    ) -> Result<Result<(), AlertRefusal>, CatalogError> {
        check_text("the name", &alert.name)?;
        check_text("the query", &alert.query)?;
        let (query, pull_request_query) = query_columns(&alert.query);
        let failed = || CatalogError::database("adding an alert");
        let is_postgres = matches!(self.pool, super::Pool::Postgres(_));
        Ok(in_transaction!(self, "adding an alert", tx => {
            // Serialises concurrent additions, which could otherwise exceed the limits. SQLite has a single writer
            // anyway.
            if is_postgres {
                sqlx::query("SELECT pg_advisory_xact_lock(hashtext('codesearch_alerts ' || $1))")
                    .bind(&alert.tenant)
                    .execute(&mut *tx)
                    .await
                    .map_err(failed())?;
            }
            let (of_tenant, of_owner, of_name): (i64, i64, i64) = sqlx::query_as(
                "SELECT COUNT(*), COUNT(CASE WHEN owner = $2 THEN 1 END), \
                 COUNT(CASE WHEN owner = $2 AND name = $3 THEN 1 END) \
                 FROM codesearch_alerts WHERE tenant = $1",
            )
            .bind(&alert.tenant)
            .bind(&alert.owner)
            .bind(&alert.name)
            .fetch_one(&mut *tx)
            .await
            .map_err(failed())?;
            if of_name > 0 {
                Err(AlertRefusal::NameTaken)
            } else if of_owner.unsigned_abs() >= limits.per_owner {
                Err(AlertRefusal::OwnerLimit)
            } else if of_tenant.unsigned_abs() >= limits.per_tenant {
                Err(AlertRefusal::TenantLimit)
            } else {
                sqlx::query(
                    "INSERT INTO codesearch_alerts (id, tenant, owner, credential, name, query, \
                     feed_hash, created_at, since, pull_request_query) \
                     VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $8, $9)",
                )
                .bind(alert.id)
                .bind(&alert.tenant)
                .bind(&alert.owner)
                .bind(&alert.credential)
                .bind(&alert.name)
                .bind(query)
                .bind(&alert.feed_hash)
                .bind(millis(alert.created_at))
                .bind(pull_request_query)
                .execute(&mut *tx)
                .await
                .map_err(failed())?;
                insert_channels!(tx, channels);
                Ok(())
            }
        }))
    }

    /// Stores the name, query, sign-in and feed of an alert, and replaces its channels of the kinds in `replaced` by
    /// `channels`. Changes nothing if the alert is gone, or if it is held and `even_if_held` is false.
    pub async fn change_alert(
        &self,
        (alert, even_if_held): (&Alert, bool),
        replaced: &[&str],
        channels: &[Channel],
    ) -> Result<Result<(), AlertRefusal>, CatalogError> {
        check_text("the name", &alert.name)?;
        check_text("the query", &alert.query)?;
        let (query, pull_request_query) = query_columns(&alert.query);
        let failed = || CatalogError::database("changing an alert");
        Ok(in_transaction!(self, "changing an alert", tx => {
            let updated = sqlx::query(concat!(
                "UPDATE codesearch_alerts SET since = CASE WHEN query = $3 \
                 AND pull_request_query IS NOT DISTINCT FROM $8 THEN since ELSE $6 END, pull_request_query = $8, \
                 name = $2, query = $3, credential = $4, feed_hash = $5 WHERE id = $1 AND ($7 OR NOT ",
                is_held!(),
                ")"
            ))
            .bind(alert.id)
            .bind(&alert.name)
            .bind(query)
            .bind(&alert.credential)
            .bind(&alert.feed_hash)
            .bind(now())
            .bind(even_if_held)
            .bind(pull_request_query)
            .execute(&mut *tx)
            .await;
            if matches!(&updated, Err(sqlx::Error::Database(error)) if error.is_unique_violation()) {
                return Ok(Err(AlertRefusal::NameTaken));
            }
            if updated.map_err(failed())?.rows_affected() > 0 {
                for kind in replaced {
                    sqlx::query("DELETE FROM codesearch_alert_channels WHERE alert_id = $1 AND kind = $2")
                        .bind(alert.id)
                        .bind(kind)
                        .execute(&mut *tx)
                        .await
                        .map_err(failed())?;
                }
                insert_channels!(tx, channels);
            }
            Ok(())
        }))
    }

    pub async fn alert(&self, id: Uuid) -> Result<Option<Alert>, CatalogError> {
        let rows = on!(self, pool => sqlx::query_as(select_alerts!("WHERE id = $1"))
            .bind(id)
            .fetch_all(pool)
            .await);
        Ok(alerts_of(rows)?.pop())
    }

    /// Lists the alerts of a tenant or of one owner in it, by owner and name.
    pub async fn alerts(
        &self,
        tenant: &str,
        owner: Option<&str>,
    ) -> Result<Vec<Alert>, CatalogError> {
        alerts_of(on!(self, pool => sqlx::query_as(select_alerts!(
            "WHERE tenant = $1 AND ($2 OR owner = $3) ORDER BY owner, name"
        ))
        .bind(tenant)
        .bind(owner.is_none())
        .bind(owner.unwrap_or_default())
        .fetch_all(pool)
        .await))
    }

    pub async fn active_alerts(&self, tenant: &str) -> Result<Vec<Alert>, CatalogError> {
        alerts_of(
            on!(self, pool => sqlx::query_as(select_alerts!("WHERE tenant = $1 AND NOT paused"))
            .bind(tenant)
            .fetch_all(pool)
            .await),
        )
    }

    /// Pauses an alert and cancels its pending deliveries. `problem` is the reason if the server, not a user, pauses
    /// the alert. A held alert stays held, and keeps its reason.
    pub async fn pause_alert(&self, id: Uuid, problem: Option<&str>) -> Result<(), CatalogError> {
        self.pause_or_hold_alert(id, problem, false).await
    }

    /// Pauses an alert so that its owner cannot resume it, until [`Catalog::release_alert`].
    pub async fn hold_alert(&self, id: Uuid, administrator: &str) -> Result<(), CatalogError> {
        let problem = held_by(administrator);
        self.pause_or_hold_alert(id, Some(&problem), true).await
    }

    async fn pause_or_hold_alert(
        &self,
        id: Uuid,
        problem: Option<&str>,
        hold: bool,
    ) -> Result<(), CatalogError> {
        let failed = || CatalogError::database("pausing an alert");
        in_transaction!(self, "pausing an alert", tx => {
            sqlx::query(concat!(
                "UPDATE codesearch_alerts SET paused = TRUE, problem = $2, held = $3 \
                 WHERE id = $1 AND ($3 OR NOT ",
                is_held!(),
                ")"
            ))
            .bind(id)
            .bind(problem.map(shortened))
            .bind(hold)
            .execute(&mut *tx)
            .await
            .map_err(failed())?;
            sqlx::query(
                "UPDATE codesearch_alert_deliveries SET state = 'cancelled', next_attempt_at = NULL, \
                 last_error = 'the alert was paused' WHERE next_attempt_at IS NOT NULL \
                 AND channel_id IN (SELECT id FROM codesearch_alert_channels WHERE alert_id = $1)",
            )
            .bind(id)
            .execute(&mut *tx)
            .await
            .map(drop)
            .map_err(failed())?
        });
        Ok(())
    }

    /// Lists the held alerts of a tenant.
    pub async fn held_alerts(&self, tenant: &str) -> Result<Vec<Uuid>, CatalogError> {
        let rows: Result<Vec<(Uuid,)>, _> = on!(self, pool => sqlx::query_as(concat!(
            "SELECT id FROM codesearch_alerts WHERE tenant = $1 AND ",
            is_held!()
        ))
        .bind(tenant)
        .fetch_all(pool)
        .await);
        let rows = rows.map_err(CatalogError::database("reading alerts"))?;
        Ok(rows.into_iter().map(|(id,)| id).collect())
    }

    /// Resumes a held alert under the sign-in that it has.
    pub async fn release_alert(&self, id: Uuid) -> Result<(), CatalogError> {
        let released = on!(self, pool => sqlx::query(concat!(
            "UPDATE codesearch_alerts SET paused = FALSE, held = FALSE, problem = NULL, since = $2 \
             WHERE id = $1 AND ",
            is_held!()
        ))
        .bind(id)
        .bind(now())
        .execute(pool)
        .await
        .map(drop));
        released.map_err(CatalogError::database("resuming an alert"))
    }

    /// Resumes an alert under its owner's current sign-in, unless it is held.
    pub async fn resume_alert(&self, id: Uuid, credential: &str) -> Result<(), CatalogError> {
        let resumed = on!(self, pool => sqlx::query(concat!(
            "UPDATE codesearch_alerts SET paused = FALSE, problem = NULL, credential = $2, \
             since = CASE WHEN paused THEN $3 ELSE since END WHERE id = $1 AND NOT ",
            is_held!()
        ))
        .bind(id)
        .bind(credential)
        .bind(now())
        .execute(pool)
        .await
        .map(drop));
        resumed.map_err(CatalogError::database("resuming an alert"))
    }

    /// Removes an alert with its channels, events and deliveries.
    pub async fn remove_alert(&self, id: Uuid) -> Result<(), CatalogError> {
        let removed = on!(self, pool => sqlx::query("DELETE FROM codesearch_alerts WHERE id = $1")
            .bind(id)
            .execute(pool)
            .await
            .map(drop));
        removed.map_err(CatalogError::database("removing an alert"))
    }

    /// Lists the channels of the alerts that [`Catalog::alerts`] lists.
    pub async fn alert_channels(
        &self,
        tenant: &str,
        owner: Option<&str>,
    ) -> Result<Vec<Channel>, CatalogError> {
        let rows: Result<Vec<ChannelRow>, _> = on!(self, pool => sqlx::query_as(
            "SELECT c.id, c.alert_id, c.kind, c.target, c.sealed FROM codesearch_alert_channels c \
             JOIN codesearch_alerts a ON a.id = c.alert_id \
             WHERE a.tenant = $1 AND ($2 OR a.owner = $3) ORDER BY c.id",
        )
        .bind(tenant)
        .bind(owner.is_none())
        .bind(owner.unwrap_or_default())
        .fetch_all(pool)
        .await);
        let rows = rows.map_err(CatalogError::database("reading the channels of alerts"))?;
        Ok(rows.into_iter().map(channel_of).collect())
    }

    pub async fn sealed_alert_channels(&self) -> Result<Vec<(Uuid, String)>, CatalogError> {
        let rows = on!(self, pool => sqlx::query_as(
            "SELECT id, sealed FROM codesearch_alert_channels WHERE sealed IS NOT NULL",
        )
        .fetch_all(pool)
        .await);
        rows.map_err(CatalogError::database("reading the channels of alerts"))
    }

    pub async fn reseal_alert_channel(&self, id: Uuid, sealed: &str) -> Result<(), CatalogError> {
        let stored = on!(self, pool => sqlx::query(
            "UPDATE codesearch_alert_channels SET sealed = $2 WHERE id = $1",
        )
        .bind(id)
        .bind(sealed)
        .execute(pool)
        .await
        .map(drop));
        stored.map_err(CatalogError::database("storing the secret of an alert"))
    }
}
