//! Removes old events, and re-encrypts the secrets of channels after a key rotation.

use std::time::Duration;

use aeterna_repo::ManagerError;

use super::Alerts;

const INTERVAL: Duration = Duration::from_secs(3600);

pub(super) async fn run(alerts: &Alerts) {
    loop {
        if let Err(error) = reseal(alerts).await {
            tracing::warn!(%error, "cannot encrypt the secrets of alerts with the newest key");
        }
        if let Err(error) = expire(alerts).await {
            tracing::warn!(%error, "cannot remove old events of alerts");
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

async fn expire(alerts: &Alerts) -> Result<(), ManagerError> {
    let kept = Duration::from_secs(alerts.config.alerts_keep_days * 24 * 3600);
    let before = alerts.manager.catalog().clock().await?.trusted() - kept;
    while alerts.manager.catalog().expire_alert_events(before).await? > 0 {}
    Ok(())
}

/// Re-encrypts all secrets with the newest key. A secret that cannot be decrypted is skipped, and
/// the last such error is returned.
async fn reseal(alerts: &Alerts) -> Result<(), ManagerError> {
    let Some(identities) = alerts.manager.identities() else { return Ok(()) };
    let catalog = alerts.manager.catalog();
    let mut outcome = Ok(());
    for (channel, sealed) in catalog.sealed_alert_channels().await? {
        match identities.resealed(channel, &sealed) {
            Ok(Some(sealed)) => catalog.reseal_alert_channel(channel, &sealed).await?,
            Ok(None) => {}
            Err(error) => outcome = Err(error.into()),
        }
        tokio::task::yield_now().await;
    }
    outcome
}
