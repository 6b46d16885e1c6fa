//! Search alerts and their channels. An alert has an event for each change with new matches, and
//! an event has a delivery for each channel.

mod commits;
mod deliveries;
mod events;
mod pull_requests;
mod stored_query;

use aeterna_macros::boxed;
use time::OffsetDateTime;
use uuid::Uuid;

pub use self::deliveries::{Delivery, DeliveryOutcome, DeliveryState, DueDelivery};
pub use self::events::{
    AlertEvent, AlertMatch, EventContent, MAX_MATCHES, MatchKind, NewAlertEvent,
};
use self::stored_query::{query_columns, query_of};
use crate::database::sql::{Decoded, Row, Sql, Transaction, Values};
use crate::database::text::{check_text, shortened};
use crate::{Catalog, CatalogError, millis, now};

/// The condition for an alert that an administrator paused. Rows of earlier releases have only the reason.
macro_rules! is_held {
    () => {
        "(held OR COALESCE(problem, '') LIKE '% paused the alert')"
    };
}

/// Returns the reason that `is_held!` recognises.
fn held_by(administrator: &str) -> String {
    format!("{administrator} paused the alert")
}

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

impl Decoded for Alert {
    fn decode(row: &Row) -> Result<Self, CatalogError> {
        Ok(Self {
            id: row.get("id")?,
            tenant: row.get("tenant")?,
            owner: row.get("owner")?,
            credential: row.get("credential")?,
            name: row.get("name")?,
            query: query_of(row.get("query")?, row.get("pull_request_query")?),
            paused: row.get("paused")?,
            problem: row.get("problem")?,
            feed_hash: row.get("feed_hash")?,
            created_at: row.get("created_at")?,
            since: row.get("since")?,
            last_event_at: row.get("last_event_at")?,
        })
    }
}

impl Decoded for Channel {
    fn decode(row: &Row) -> Result<Self, CatalogError> {
        let (id, alert, kind, target, sealed) =
            <(Uuid, Uuid, String, String, Option<String>)>::decode(row)?;
        Ok(Self { id, alert, kind, target, sealed })
    }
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

impl Transaction<'_> {
    async fn insert_channels(&mut self, channels: &[Channel]) -> Result<(), CatalogError> {
        for channel in channels {
            let sql = "INSERT INTO codesearch_alert_channels (id, alert_id, kind, target, sealed) \
                 VALUES ($1, $2, $3, $4, $5)";
            let values: Values =
                &[&channel.id, &channel.alert, &channel.kind, &channel.target, &channel.sealed];
            self.execute("storing the channels of an alert", sql, values).await?;
        }
        Ok(())
    }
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
        let action = "adding an alert";
        let is_postgres = matches!(self.pool, crate::Pool::Postgres(_));
        let mut tx = self.begin(action).await?;
        // Serialises concurrent additions, which could otherwise exceed the limits. SQLite has a single writer
        // anyway.
        if is_postgres {
            let sql = "SELECT pg_advisory_xact_lock(hashtext('codesearch_alerts ' || $1))";
            tx.execute(action, sql, &[&alert.tenant]).await?;
        }
        let sql = "SELECT COUNT(*), COUNT(CASE WHEN owner = $2 THEN 1 END), \
             COUNT(CASE WHEN owner = $2 AND name = $3 THEN 1 END) \
             FROM codesearch_alerts WHERE tenant = $1";
        let (of_tenant, of_owner, of_name): (u64, u64, u64) =
            tx.one(action, sql, &[&alert.tenant, &alert.owner, &alert.name]).await?;
        let added = if of_name > 0 {
            Err(AlertRefusal::NameTaken)
        } else if of_owner >= limits.per_owner {
            Err(AlertRefusal::OwnerLimit)
        } else if of_tenant >= limits.per_tenant {
            Err(AlertRefusal::TenantLimit)
        } else {
            let sql = "INSERT INTO codesearch_alerts (id, tenant, owner, credential, name, query, \
                 feed_hash, created_at, since, pull_request_query) \
                 VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $8, $9)";
            let values: Values = &[
                &alert.id,
                &alert.tenant,
                &alert.owner,
                &alert.credential,
                &alert.name,
                &query,
                &alert.feed_hash,
                &millis(alert.created_at),
                &pull_request_query,
            ];
            tx.execute(action, sql, values).await?;
            tx.insert_channels(channels).await?;
            Ok(())
        };
        tx.commit().await?;
        Ok(added)
    }

    /// Stores the name, query, sign-in and feed of an alert, and replaces its channels of the kinds in `replaced` by
    /// `channels`. Changes nothing if the alert is gone, or if it is held and `even_if_held` is false.
    pub async fn change_alert(
        &self,
        alert: &Alert,
        even_if_held: bool,
        replaced: &[&str],
        channels: &[Channel],
    ) -> Result<Result<(), AlertRefusal>, CatalogError> {
        check_text("the name", &alert.name)?;
        check_text("the query", &alert.query)?;
        let (query, pull_request_query) = query_columns(&alert.query);
        let action = "changing an alert";
        let mut tx = self.begin(action).await?;
        let sql = concat!(
            "UPDATE codesearch_alerts SET since = CASE WHEN query = $3 \
             AND pull_request_query IS NOT DISTINCT FROM $8 THEN since ELSE $6 END, pull_request_query = $8, \
             name = $2, query = $3, credential = $4, feed_hash = $5 WHERE id = $1 AND ($7 OR NOT ",
            is_held!(),
            ")"
        );
        let values: Values = &[
            &alert.id,
            &alert.name,
            &query,
            &alert.credential,
            &alert.feed_hash,
            &now(),
            &even_if_held,
            &pull_request_query,
        ];
        let updated = tx.execute(action, sql, values).await;
        if updated.as_ref().is_err_and(CatalogError::is_unique_violation) {
            return Ok(Err(AlertRefusal::NameTaken));
        }
        if updated? > 0 {
            for kind in replaced {
                let sql = "DELETE FROM codesearch_alert_channels WHERE alert_id = $1 AND kind = $2";
                tx.execute(action, sql, &[&alert.id, &kind]).await?;
            }
            tx.insert_channels(channels).await?;
        }
        tx.commit().await.map(Ok)
    }

    pub async fn alert(&self, id: Uuid) -> Result<Option<Alert>, CatalogError> {
        self.optional("reading alerts", select_alerts!("WHERE id = $1"), &[&id]).await
    }

    /// Lists the alerts of a tenant or of one owner in it, by owner and name.
    pub async fn alerts(
        &self,
        tenant: &str,
        owner: Option<&str>,
    ) -> Result<Vec<Alert>, CatalogError> {
        let sql = select_alerts!("WHERE tenant = $1 AND ($2 OR owner = $3) ORDER BY owner, name");
        self.all("reading alerts", sql, &[&tenant, &owner.is_none(), &owner.unwrap_or_default()])
            .await
    }

    pub async fn active_alerts(&self, tenant: &str) -> Result<Vec<Alert>, CatalogError> {
        let sql = select_alerts!("WHERE tenant = $1 AND NOT paused");
        self.all("reading alerts", sql, &[&tenant]).await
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
        let action = "pausing an alert";
        let mut tx = self.begin(action).await?;
        let sql = concat!(
            "UPDATE codesearch_alerts SET paused = TRUE, problem = $2, held = $3 \
             WHERE id = $1 AND ($3 OR NOT ",
            is_held!(),
            ")"
        );
        tx.execute(action, sql, &[&id, &problem.map(shortened), &hold]).await?;
        let sql = "UPDATE codesearch_alert_deliveries SET state = 'cancelled', next_attempt_at = NULL, \
             last_error = 'the alert was paused' WHERE next_attempt_at IS NOT NULL \
             AND channel_id IN (SELECT id FROM codesearch_alert_channels WHERE alert_id = $1)";
        tx.execute(action, sql, &[&id]).await?;
        tx.commit().await
    }

    /// Lists the held alerts of a tenant.
    pub async fn held_alerts(&self, tenant: &str) -> Result<Vec<Uuid>, CatalogError> {
        let sql = concat!("SELECT id FROM codesearch_alerts WHERE tenant = $1 AND ", is_held!());
        self.all("reading alerts", sql, &[&tenant]).await
    }

    /// Resumes a held alert under the sign-in that it has.
    pub async fn release_alert(&self, id: Uuid) -> Result<(), CatalogError> {
        let sql = concat!(
            "UPDATE codesearch_alerts SET paused = FALSE, held = FALSE, problem = NULL, since = $2 \
             WHERE id = $1 AND ",
            is_held!()
        );
        self.execute("resuming an alert", sql, &[&id, &now()]).await.map(drop)
    }

    /// Resumes an alert under its owner's current sign-in, unless it is held.
    pub async fn resume_alert(&self, id: Uuid, credential: &str) -> Result<(), CatalogError> {
        let sql = concat!(
            "UPDATE codesearch_alerts SET paused = FALSE, problem = NULL, credential = $2, \
             since = CASE WHEN paused THEN $3 ELSE since END WHERE id = $1 AND NOT ",
            is_held!()
        );
        self.execute("resuming an alert", sql, &[&id, &credential, &now()]).await.map(drop)
    }

    /// Removes an alert with its channels, events and deliveries.
    pub async fn remove_alert(&self, id: Uuid) -> Result<(), CatalogError> {
        let sql = "DELETE FROM codesearch_alerts WHERE id = $1";
        self.execute("removing an alert", sql, &[&id]).await.map(drop)
    }

    /// Lists the channels of the alerts that [`Catalog::alerts`] lists.
    pub async fn alert_channels(
        &self,
        tenant: &str,
        owner: Option<&str>,
    ) -> Result<Vec<Channel>, CatalogError> {
        let action = "reading the channels of alerts";
        let sql = "SELECT c.id, c.alert_id, c.kind, c.target, c.sealed FROM codesearch_alert_channels c \
             JOIN codesearch_alerts a ON a.id = c.alert_id \
             WHERE a.tenant = $1 AND ($2 OR a.owner = $3) ORDER BY c.id";
        self.all(action, sql, &[&tenant, &owner.is_none(), &owner.unwrap_or_default()]).await
    }

    pub async fn sealed_alert_channels(&self) -> Result<Vec<(Uuid, String)>, CatalogError> {
        let sql = "SELECT id, sealed FROM codesearch_alert_channels WHERE sealed IS NOT NULL";
        self.all("reading the channels of alerts", sql, &[]).await
    }

    pub async fn reseal_alert_channel(&self, id: Uuid, sealed: &str) -> Result<(), CatalogError> {
        let sql = "UPDATE codesearch_alert_channels SET sealed = $2 WHERE id = $1";
        self.execute("storing the secret of an alert", sql, &[&id, &sealed]).await.map(drop)
    }
}
