//! Search alerts and their deliveries.

use aeterna_node_api::alerts::{AlertChannel, AlertDelivery, SavedAlert};
use aeterna_node_api::time_of;
use aeterna_repo::catalog::alerts as stored;

/// Builds the view of an alert for the principal `reader`. `channels` may include channels of other alerts.
pub(crate) fn saved_alert(
    alert: stored::Alert,
    channels: &[stored::Channel],
    reader: &str,
) -> SavedAlert {
    let channels = channels.iter().filter(|channel| channel.alert == alert.id);
    let described = |channel: &stored::Channel| AlertChannel {
        kind: channel.kind.clone(),
        target: channel.target.clone(),
    };
    SavedAlert {
        id: alert.id.to_string(),
        channels: channels.map(described).collect(),
        // The time would reveal activity in repositories that other readers may not see.
        last_event_at: if alert.owner == reader { alert.last_event_at.map(time_of) } else { None },
        name: alert.name,
        query: alert.query,
        owner: alert.owner,
        state: if alert.paused { "paused" } else { "active" }.to_owned(),
        problem: alert.problem,
        held: false,
        feed: alert.feed_hash.is_some(),
        created_at: time_of(alert.created_at),
    }
}

pub(crate) fn delivery(delivery: stored::Delivery) -> AlertDelivery {
    AlertDelivery {
        id: delivery.id.to_string(),
        event: delivery.event.to_string(),
        channel: AlertChannel { kind: delivery.kind, target: delivery.target },
        state: delivery.state.as_str().to_owned(),
        attempts: delivery.attempts,
        created_at: time_of(delivery.created_at),
        last_attempt_at: delivery.last_attempt_at.map(time_of),
        next_attempt_at: delivery.next_attempt_at.map(time_of),
        error: delivery.last_error,
    }
}
