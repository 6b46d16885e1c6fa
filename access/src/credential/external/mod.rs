//! Clients for secrets that are not copied into the identity store, but read from Vault or AWS Secrets Manager for each
//! use. The last value of each stays in memory, and is used while its store is unavailable.

mod aws;
mod vault;

use std::collections::{HashMap, HashSet};
use std::time::{Duration, Instant};

use aws::SecretsManager;
use parking_lot::Mutex;
use vault::Vault;
pub use vault::{VaultLogin, VaultSettings};

use super::kind::SecretLocation;
use crate::token::Secret;

/// Time after its last read until which a secret is used while its store is unavailable.
const MAX_AGE: Duration = Duration::from_secs(24 * 3600);
/// Interval at which unused secrets are read again.
const READ_AHEAD_INTERVAL: Duration = Duration::from_secs(3600);

pub(super) struct Failure {
    pub(super) reason: String,
    /// Whether the store gave no answer about the secret, as opposed to refusing it.
    is_outage: bool,
}

impl From<String> for Failure {
    fn from(reason: String) -> Self {
        Self { reason, is_outage: false }
    }
}

#[derive(Debug, Default)]
pub struct SecretStores {
    vault: Option<Vault>,
    aws: SecretsManager,
    /// The last answer for each location, and when it was asked for. `None` stands for a refusal.
    answers: Mutex<HashMap<String, (Instant, Option<Secret>)>>,
}

impl SecretStores {
    /// Creates the clients. AWS Secrets Manager needs no settings: it is configured as for the AWS CLI.
    pub fn new(vault: Option<VaultSettings>) -> Self {
        Self { vault: vault.map(Vault::new), ..Self::default() }
    }

    pub(super) async fn read(&self, place: &SecretLocation) -> Result<Secret, Failure> {
        let asked = Instant::now();
        let read = match place {
            SecretLocation::Stored(secret) => Ok(secret.clone()),
            SecretLocation::Vault { path, field } => match &self.vault {
                Some(vault) => vault.read(path, field).await,
                None => Err("this server knows no Vault; set `vault.address` (VAULT_ADDR) and `vault.token` (VAULT_TOKEN)".to_owned().into()),
            },
            SecretLocation::Aws { name, field } => self.aws.read(name, field.as_deref()).await,
        };
        let is_answer = !read.as_ref().is_err_and(|failure| failure.is_outage);
        if let Some(key) = key_of(place)
            && is_answer
        {
            let mut answers = self.answers.lock();
            if answers.get(&key).is_none_or(|(at, _)| *at <= asked) {
                answers.insert(key, (asked, read.as_ref().ok().cloned()));
            }
        }
        read
    }

    /// Reads a secret. If its store is unavailable, returns its last value.
    pub(super) async fn read_or_recall(&self, place: &SecretLocation) -> Result<Secret, String> {
        self.read(place).await.or_else(|Failure { reason, .. }| {
            // A refusal has removed the last value.
            let last = key_of(place).and_then(|key| self.answers.lock().get(&key).cloned());
            let Some((_, Some(secret))) = last.filter(|(at, _)| at.elapsed() < MAX_AGE) else {
                return Err(reason);
            };
            tracing::warn!(%place, reason, "cannot read a secret; using its last value");
            Ok(secret)
        })
    }

    /// Reads those of these secrets that were not read lately, and forgets all others.
    pub(super) async fn read_ahead(&self, places: &[&SecretLocation]) {
        let keys: HashSet<String> = places.iter().filter_map(|place| key_of(place)).collect();
        self.answers.lock().retain(|key, _| keys.contains(key));
        let mut unavailable = Vec::new();
        for &place in places {
            let Some(key) = key_of(place) else { continue };
            let asked = self.answers.lock().get(&key).map(|(at, _)| *at);
            let store = std::mem::discriminant(place);
            if asked.is_none_or(|at| at.elapsed() >= READ_AHEAD_INTERVAL)
                && !unavailable.contains(&store)
                && let Err(Failure { reason, is_outage }) = self.read(place).await
            {
                tracing::warn!(%place, reason, "cannot read a secret ahead of its use");
                unavailable.extend(is_outage.then_some(store));
            }
        }
    }

    pub(super) async fn renew(&self) {
        if let Some(vault) = &self.vault
            && let Err(error) = vault.renew().await
        {
            tracing::warn!(%error, "cannot renew the Vault token");
        }
    }
}

/// Returns `None` for a secret that is not external.
fn key_of(place: &SecretLocation) -> Option<String> {
    (!matches!(place, SecretLocation::Stored(_))).then(|| format!("{place:?}"))
}

fn is_outage(status: u16) -> bool {
    status == 429 || status >= 500
}

/// Reads one field of a secret that is a JSON object. Errors never quote the object.
fn field_of(
    object: &serde_json::Map<String, serde_json::Value>,
    field: &str,
) -> Result<Secret, String> {
    match object.get(field) {
        Some(serde_json::Value::String(text)) => Ok(Secret::new(text.as_str())),
        Some(_) => Err(format!("its field {field:?} is not a text")),
        None => Err(format!("it has no field {field:?}")),
    }
}
