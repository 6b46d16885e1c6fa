//! Clients for secrets that are not copied into the identity store, but read from Vault or AWS Secrets Manager for each
//! use.

mod aws;
mod vault;

use aws::SecretsManager;
use vault::Vault;
pub use vault::{VaultLogin, VaultSettings};

use super::kind::SecretLocation;
use crate::token::Secret;

#[derive(Debug, Default)]
pub struct SecretStores {
    vault: Option<Vault>,
    aws: SecretsManager,
}

impl SecretStores {
    /// Creates the clients. AWS Secrets Manager needs no settings: it is configured as for the AWS CLI.
    pub fn new(vault: Option<VaultSettings>) -> Self {
        Self { vault: vault.map(Vault::new), aws: SecretsManager::default() }
    }

    pub(super) async fn read(&self, place: &SecretLocation) -> Result<Secret, String> {
        match place {
            SecretLocation::Stored(secret) => Ok(secret.clone()),
            SecretLocation::Vault { path, field } => match &self.vault {
                Some(vault) => vault.read(path, field).await,
                None => Err("this server knows no Vault; set `vault.address` (VAULT_ADDR) and `vault.token` (VAULT_TOKEN)".to_owned()),
            },
            SecretLocation::Aws { name, field } => self.aws.read(name, field.as_deref()).await,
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
