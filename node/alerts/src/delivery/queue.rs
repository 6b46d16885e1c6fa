//! Takes due deliveries from the catalog, makes one attempt for each, and schedules retries.

use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use aeterna_node_access::{Permission, PermissionsUnavailable};
use aeterna_repo::catalog::alerts::{Alert, AlertEvent, Channel, DeliveryOutcome, DueDelivery};
use aeterna_repo::catalog::{CatalogError, Work};
use time::OffsetDateTime;
use tokio::task::{Id, JoinSet};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::channels::{self, ChannelSecrets, EMAIL, SLACK, TEAMS, WEBHOOK};
use super::{Alerts, Message, SEND_TIMEOUT, SendError, chat, mail, webhook};

const POLL_INTERVAL: Duration = Duration::from_millis(400);
/// How long a node reserves a delivery. If the node records no outcome in this time, the delivery
/// is attempted again.
const LEASE: Duration = SEND_TIMEOUT.saturating_add(Duration::from_secs(5));
/// A longer attempt renews its lease at this interval.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(5);
/// Maximum number of concurrent attempts on a node.
const MAX_RUNNING: u32 = 256;
/// Maximum number of concurrent attempts from a node to one receiver, so that a slow receiver does
/// not delay the others.
const MAX_PER_RECEIVER: u32 = 8;
/// Pauses between attempts, in seconds. The last attempt is a little more than a day after the first.
const PAUSES: [u64; 10] = [2, 10, 30, 120, 600, 1_800, 7_200, 18_000, 36_000, 36_000];

#[derive(Default)]
struct Running {
    tasks: JoinSet<()>,
    receivers: HashMap<Id, String>,
}

/// Sends deliveries until the node stops. Running attempts get [`LEASE`] to finish, and further
/// deliveries are left to other nodes.
pub(super) async fn run(alerts: &Arc<Alerts>, stop: &CancellationToken) {
    let mut running = Running::default();
    let mut is_failing = false;
    while !stop.is_cancelled() {
        if let Some(cluster) = &alerts.cluster {
            let right_clock = cluster.wait_for_right_clock("deliver alerts");
            let Some(()) = stop.run_until_cancelled(right_clock).await else { break };
        }
        let started = start_due(alerts, &mut running).await;
        if let (Err(error), false) = (&started, is_failing) {
            tracing::warn!(%error, "alerts are not delivered until the catalog answers");
        }
        is_failing = started.is_err();
        let mut ended = tokio::select! {
            () = stop.cancelled() => None,
            () = alerts.manager.catalog().wait_for(Work::Deliveries, POLL_INTERVAL) => None,
            () = alerts.due.notified() => None,
            Some(ended) = running.tasks.join_next_with_id() => Some(ended),
        };
        while let Some(task) = ended {
            running.receivers.remove(&task.map_or_else(|error| error.id(), |(id, ())| id));
            ended = running.tasks.try_join_next_with_id();
        }
    }
    if timeout(LEASE, running.tasks.join_all()).await.is_err() {
        tracing::warn!("a mail server is still checking a message, which will be sent again");
    }
}

async fn start_due(alerts: &Arc<Alerts>, running: &mut Running) -> Result<(), CatalogError> {
    let catalog = alerts.manager.catalog();
    for due in catalog.due_alert_deliveries(MAX_PER_RECEIVER, 2 * MAX_RUNNING).await? {
        let busy = running.receivers.values().filter(|other| **other == due.receiver).count();
        let has_room =
            running.receivers.len() < MAX_RUNNING as usize && busy < MAX_PER_RECEIVER as usize;
        if !has_room || !catalog.lease_alert_delivery(&due, LEASE).await? {
            continue;
        }
        let alerts = Arc::clone(alerts);
        let receiver = due.receiver.clone();
        let task = running.tasks.spawn(async move {
            if let Err(error) = deliver(&alerts, &due).await {
                tracing::warn!(%error, delivery = %due.id, "a delivery failed; it is retried when its lease expires");
            }
        });
        running.receivers.insert(task.id(), receiver);
    }
    Ok(())
}

async fn deliver(alerts: &Alerts, due: &DueDelivery) -> Result<(), CatalogError> {
    let catalog = alerts.manager.catalog();
    // Removing a channel or an event also removes its deliveries.
    let Some((channel, event)) = catalog.alert_delivery_content(due.id).await? else {
        return Ok(());
    };
    let Some(alert) = catalog.alert(channel.alert).await? else { return Ok(()) };
    let created_at = event.created_at;
    let is_test = event.repository.is_none();
    let limit = if channel.kind == EMAIL { mail::ACCEPT_TIMEOUT } else { SEND_TIMEOUT };
    let attempted = tokio::select! {
        attempted = timeout(limit, attempt(alerts, due, alert, &channel, event)) => attempted,
        never = keep_leased(alerts, due) => match never {},
    };
    let attempted = attempted.unwrap_or_else(|_| Err(SendError::silent(limit)));
    // Test messages are not retried, because a person is waiting for the outcome.
    let pause = if is_test { None } else { PAUSES.get(due.attempts as usize).copied() };
    let outcome = attempted.unwrap_or_else(|error| planned(error, pause.map(Duration::from_secs)));
    let delay = (OffsetDateTime::now_utc() - created_at).try_into().unwrap_or_default();
    alerts.metrics.deliveries.record(&channel.kind, &outcome, delay);
    if let DeliveryOutcome::Retry { error, .. } | DeliveryOutcome::Failed(error) = &outcome {
        let alert = channel.alert;
        let target = &channel.target;
        tracing::info!(%alert, delivery = %due.id, %target, %error, "an alert's message was not delivered");
    }
    catalog.finish_alert_delivery(due, &outcome).await
}

async fn keep_leased(alerts: &Alerts, due: &DueDelivery) -> Infallible {
    loop {
        tokio::time::sleep(RENEWAL_INTERVAL).await;
        if let Err(error) = alerts.manager.catalog().renew_alert_delivery(due, LEASE).await {
            tracing::warn!(%error, delivery = %due.id, "a message may be sent twice");
        }
    }
}

/// Schedules a retry after `pause`. Without a pause, the delivery has failed for good.
fn planned(error: SendError, pause: Option<Duration>) -> DeliveryOutcome {
    let (error, after) = match error {
        SendError::Temporary(error) => (error, pause),
        SendError::Postponed(error, least) => (error, pause.map(|pause| pause.max(least))),
        SendError::Permanent(error) => (error, None),
    };
    match after {
        Some(after) => DeliveryOutcome::Retry { error, after },
        None => DeliveryOutcome::Failed(error),
    }
}

async fn attempt(
    alerts: &Alerts,
    due: &DueDelivery,
    alert: Alert,
    channel: &Channel,
    event: AlertEvent,
) -> Result<DeliveryOutcome, SendError> {
    if let Some(repository) = event.repository {
        match alerts.access.alert_may_see(&alert.credential, repository).await {
            Ok(Permission::Granted) => {}
            Ok(Permission::Denied) => {
                let reason = "the owner may no longer see the repository";
                return Ok(DeliveryOutcome::Cancelled(reason.to_owned()));
            }
            Ok(Permission::OwnerGone(reason)) => {
                let paused = alerts.manager.catalog().pause_alert(alert.id, Some(reason)).await;
                paused.map_err(|error| internal("cannot pause the alert", &error))?;
                return Ok(DeliveryOutcome::Cancelled(reason.to_owned()));
            }
            Err(error) => return Err(internal("cannot check the owner's permissions", &error)),
        }
    }
    let refusal = destination_refusal(alerts, &alert, channel, &event).await;
    let refusal =
        refusal.map_err(|error| internal("cannot check the destination's permissions", &error))?;
    if let Some(reason) = refusal {
        return Ok(DeliveryOutcome::Cancelled(reason.to_owned()));
    }
    let page = format!("{}/alerts/{}", alerts.server, alert.id);
    let disclosed = alerts.check(vec![event]).await;
    let mut disclosed =
        disclosed.map_err(|error| internal("cannot check the event's commits", &error))?;
    // The last attempt sends the message without the unchecked matches, so that it is not lost.
    let is_last = due.attempts as usize >= PAUSES.len();
    let event = disclosed.pop().filter(|one| is_last || one.is_checked).map(|one| one.event);
    let event = event.ok_or_else(|| {
        let error = "cannot check now whether the event's commits can still be read";
        SendError::Temporary(error.to_owned())
    })?;
    send(alerts, channel, &Message { id: due.id, alert, event, page }).await?;
    Ok(DeliveryOutcome::Delivered)
}

/// Returns the reason if the sign-in that set a channel may not get an event.
async fn destination_refusal(
    alerts: &Alerts,
    alert: &Alert,
    channel: &Channel,
    event: &AlertEvent,
) -> Result<Option<&'static str>, PermissionsUnavailable> {
    let access = &alerts.access;
    let owner = match access.destination_owner(&alert.credential, &channel.id.to_string()).await? {
        Ok(owner) => owner,
        Err(reason) => return Ok(Some(reason)),
    };
    let Some(repository) = event.repository else { return Ok(None) };
    Ok(match access.with_current_permissions(repository).await? {
        Some(repository) if access.owner_finds(&owner, &repository)? => None,
        _ => Some("the sign-in that set this destination may not see the repository"),
    })
}

/// Checks the destination again, since the settings may have changed, and sends the message.
async fn send(alerts: &Alerts, channel: &Channel, message: &Message) -> Result<(), SendError> {
    let config = &alerts.config;
    let body = match &*channel.kind {
        EMAIL => {
            let to = channels::allowed_address(config, &channel.target);
            let to = to.map_err(SendError::Temporary)?;
            alerts.mails.take(&message.alert.tenant, &message.alert.owner).map_err(|wait| {
                let most = config.alerts_mails_per_hour;
                let error = format!("the owner's alerts have sent {most} e-mails within an hour (`alerts.mails_per_hour`)");
                SendError::Postponed(error, wait)
            })?;
            return mail::send(config, &alerts.mail_grant, to, message).await;
        }
        WEBHOOK => webhook::body(message),
        SLACK => chat::body(message, chat::slack),
        TEAMS => chat::body(message, chat::teams),
        other => {
            return Err(SendError::Temporary(format!(
                "this node does not know the channel `{other}`"
            )));
        }
    };
    let (Some(store), Some(sealed)) = (alerts.manager.identities(), &channel.sealed) else {
        return Err(SendError::Permanent("the channel has no URL".to_owned()));
    };
    let secrets = ChannelSecrets::open(store, channel.id, sealed)
        .map_err(|error| internal("cannot decrypt the channel's URL", &error))?;
    let to = channels::allowed_url(config, &secrets.url).map_err(SendError::Temporary)?;
    alerts.clients.post(to, secrets.signing_secret.as_ref(), message, body).await
}

/// Logs the cause of an internal error for operators, and returns an error for the alert's owner.
fn internal(what: &str, error: &dyn std::fmt::Display) -> SendError {
    tracing::warn!(%error, "{what}");
    SendError::Temporary(format!("{what}; the server's log has the cause"))
}
