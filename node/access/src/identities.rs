//! Access to git remotes, as configured: credentials, their encryption keys, and Vault.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use aeterna_access::credential::{
    FolderDocuments, IdentityStore, KeyFile, SealedDocuments, SecretStores, VaultLogin,
    VaultSettings,
};
use aeterna_access::token::Secret;
use aeterna_node_config::Config;
use aeterna_repo::catalog::Catalog;
use aeterna_repo::cold_storage::{ColdCredentials, ColdStorage};
use aeterna_repo::{DocumentSource, RemoteAccess, RemoteObserver, RepoManager};
use url::Url;

use super::AccessError;

/// The folder of a single server's credentials, in its data folder.
pub const CREDENTIALS_FOLDER: &str = "credentials";
/// The token of a Kubernetes pod's service account.
const SERVICE_ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount/token";
/// Interval at which a node of a cluster looks for changes of the credentials. This needs no statement of its own.
const FOLLOW_INTERVAL: Duration = Duration::from_millis(500);

/// Returns the configuration for git remotes. Credentials are stored in cold storage for a cluster,
/// where all nodes need them, and in the data folder otherwise.
pub fn remotes(
    config: &Config,
    cold: Option<Arc<ColdStorage>>,
    issues: Arc<dyn DocumentSource>,
    observer: RemoteObserver,
) -> Result<RemoteAccess, AccessError> {
    let path = key_path(config, cold.is_some());
    // A generated key would differ between nodes.
    let keys = if cold.is_some() || config.credentials_key_file.0.is_some() {
        KeyFile::existing(path)
    } else {
        KeyFile::created_if_missing(path)
    };
    let copy = cold.is_some().then(|| config.data.join("credentials.sealed"));
    let documents: Box<dyn SealedDocuments> = match cold {
        Some(cold) => Box::new(ColdCredentials::new(cold)),
        None => Box::new(FolderDocuments::new(config.data.join(CREDENTIALS_FOLDER))),
    };
    let places = SecretStores::new(vault(config)?);
    let store = IdentityStore::new(documents, keys, places);
    let store = match copy {
        Some(file) => store.with_copy(file),
        None => store,
    };
    Ok(RemoteAccess {
        identities: Some(Arc::new(store)),
        public_only: !config.allow_private_addresses,
        documents: Some(issues),
        observer,
        quiet_interval: Some(Duration::from_secs(config.quiet_sync_interval_seconds)),
        ..RemoteAccess::default()
    })
}

/// Returns the file with the keys that encrypt credentials.
pub fn key_path(config: &Config, is_in_cluster: bool) -> PathBuf {
    match (&config.credentials_key_file.0, &config.cluster_key_file.0) {
        (Some(credentials_key), _) => PathBuf::from(credentials_key),
        (None, Some(cluster_key)) if is_in_cluster => PathBuf::from(cluster_key),
        (None, _) => config.data.join("credentials.key"),
    }
}

fn vault(config: &Config) -> Result<Option<VaultSettings>, AccessError> {
    let Some(address) = &config.vault_address.0 else { return Ok(None) };
    let address = Url::parse(address).ok().filter(|url| matches!(url.scheme(), "https" | "http"));
    let address = address.ok_or(AccessError::Vault("`vault.address` is not an https:// URL"))?;
    let mount = |usual: &str| config.vault_auth_mount.0.clone().unwrap_or_else(|| usual.to_owned());
    let role_id = config.vault_role_id.0.as_ref();
    let login = if let Some(role_id) = role_id {
        let file = config.vault_secret_id_file.0.as_ref();
        let file =
            file.ok_or(AccessError::Vault("`vault.role_id` needs `vault.secret_id_file`"))?;
        let role_id = role_id.clone();
        let secret_id_file = PathBuf::from(file);
        VaultLogin::AppRole { mount: mount("approle"), role_id, secret_id_file }
    } else if let Some(role) = &config.vault_kubernetes_role.0 {
        let role = role.clone();
        let token_file = PathBuf::from(SERVICE_ACCOUNT);
        VaultLogin::Kubernetes { mount: mount("kubernetes"), role, token_file }
    } else if let Some(path) = &config.vault_token_file.0 {
        VaultLogin::TokenFile(PathBuf::from(path))
    } else {
        // `VAULT_ADDR` may be set for other programs, so a missing token is no error.
        match config.vault_token.reveal() {
            Some(token) => VaultLogin::Token(Secret::new(token)),
            None => return Ok(None),
        }
    };
    let namespace = config.vault_namespace.0.clone();
    let certificates = config.vault_ca_certificate.0.as_ref().map(PathBuf::from);
    Ok(Some(VaultSettings { address, namespace, certificates, login }))
}

pub async fn keep(manager: Arc<RepoManager>) {
    if let Some(identities) = manager.identities() {
        identities.keep().await;
    }
}

/// Runs forever on a node of a cluster. Each node reads a change of the credentials at once, because cold storage may be
/// unavailable when it needs them.
pub async fn follow(manager: Arc<RepoManager>) {
    if let Some(store) = manager.identities() {
        let catalog = manager.catalog();
        tokio::join!(announce_changes(store, catalog), read_changes(store, catalog));
    }
}

async fn announce_changes(store: &IdentityStore, catalog: &Catalog) {
    loop {
        store.changed().await;
        if let Err(error) = catalog.count_credential_change().await {
            tracing::warn!(%error, "other nodes learn of a changed credential only within a minute");
        }
    }
}

async fn read_changes(store: &IdentityStore, catalog: &Catalog) {
    let mut seen = (0, 0);
    loop {
        tokio::time::sleep(FOLLOW_INTERVAL).await;
        let rewinds = catalog.rewinds();
        if let Some(changes) = catalog.credential_changes().await
            && (rewinds, changes) != seen
        {
            seen = (rewinds, changes);
            if let Err(error) = store.read_ahead().await {
                tracing::warn!(%error, "cannot read the changed credentials; will retry");
            }
        }
    }
}
