//! The identity store, which keeps all credentials and finds the login for a remote.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use tokio::sync::{Mutex, Notify};
use uuid::Uuid;
use zeroize::Zeroizing;

use super::document::{MAX_DOCUMENT_BYTES, SealedDocuments};
use super::error::CredentialError;
use super::exchange::Exchange;
use super::external::SecretStores;
use super::key_file::KeyFile;
use super::kind::{
    Credential, Kind, Login, LoginSecret, NewCredential, Replacement, SecretLocation,
};
use super::last_known::CachedDocument;
use super::layout::ForgeLayout;
use super::prefix::{Prefix, Protocol, Remote};
use super::sealed::SealingKeys;
use crate::token::Secret;

/// Maximum number of credentials, for all tenants together.
const MAX_CREDENTIALS: usize = 10_000;
/// How long fetches reuse the cached document. Many fetches begin at the same time.
const CACHE_TTL: Duration = Duration::from_secs(2);
const RENEW_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum number of attempts to write a change that conflicts with writes of other nodes.
const ATTEMPTS: usize = 16;
/// Placeholder user name for access tokens, on hosts that ignore the user name.
const TOKEN_USER: &str = "x-access-token";
/// Host of Bitbucket Cloud, and the user name that it requires for access tokens.
const BITBUCKET: (&str, &str) = ("bitbucket.org", "x-token-auth");

#[derive(Debug)]
pub struct IdentityStore {
    pub(super) documents: Box<dyn SealedDocuments>,
    /// File with the last encrypted document that was read.
    pub(super) copy: Option<PathBuf>,
    pub(super) keys: KeyFile,
    places: SecretStores,
    pub(super) exchange: Exchange,
    /// The last document that was read. The lock is never held during a call to the store.
    pub(super) known: Mutex<Option<CachedDocument>>,
    /// Lets fetches that begin together share a read.
    pub(super) reading: Mutex<()>,
    /// Makes changes sequential.
    writing: Mutex<()>,
    changed: Notify,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Document {
    pub(super) credentials: Vec<Credential>,
}

impl Document {
    /// Returns the tenant's credential with the most specific prefix for a remote.
    fn best_match(
        &self,
        tenant: &str,
        remote: Remote<'_>,
        layouts: &[ForgeLayout],
    ) -> Option<&Credential> {
        let fits = |one: &&Credential| one.tenant == tenant && one.given.kind.fits(remote.protocol);
        let fitting = self.credentials.iter().filter(fits);
        let fitting =
            fitting.filter_map(|one| Some((one.given.prefix.specificity(remote, layouts)?, one)));
        fitting.max_by_key(|(fit, one)| (*fit, one.created_at)).map(|(_, one)| one)
    }
}

impl IdentityStore {
    pub fn new(documents: Box<dyn SealedDocuments>, keys: KeyFile, places: SecretStores) -> Self {
        let (exchange, known, reading, writing, changed) = Default::default();
        Self { documents, copy: None, keys, places, exchange, known, reading, writing, changed }
    }

    /// Keeps a copy of the encrypted document in a file, for a start while its store is unavailable.
    #[must_use]
    pub fn with_copy(self, file: PathBuf) -> Self {
        Self { copy: Some(file), ..self }
    }

    /// Waits until this store has changed the credentials. Only one task may wait.
    pub async fn changed(&self) {
        self.changed.notified().await;
    }

    /// Reads the credentials and their external secrets ahead of their use, so that they outlast an outage of their
    /// stores.
    pub async fn read_ahead(&self) -> Result<(), CredentialError> {
        let document = self.newest().await?;
        let places: Vec<_> = document.credentials.iter().map(|one| &one.given.secret).collect();
        self.places.read_ahead(&places).await;
        Ok(())
    }

    /// Runs forever. Encrypts the credentials with the first key, reads them ahead, and keeps the Vault token valid
    /// while a credential needs it.
    pub async fn keep(&self) {
        tokio::join!(self.reseal_once(), self.keep_current());
    }

    /// Stops after the first success: during a rotation, nodes have different first keys, and would undo each other's
    /// work.
    async fn reseal_once(&self) {
        while let Err(error) = self.reseal().await {
            tracing::warn!(%error, "cannot check that the credentials use the first key; will retry");
            tokio::time::sleep(RENEW_INTERVAL).await;
        }
    }

    async fn reseal(&self) -> Result<(), CredentialError> {
        let newest = self.documents.newest().await.map_err(CredentialError::Document)?;
        if let Some((_, sealed)) = newest
            && !self.keys.read()?.is_of_first_key(&sealed)
        {
            self.change(|_| Ok(())).await?;
            tracing::info!("encrypted the credentials with the first key");
        }
        Ok(())
    }

    async fn keep_current(&self) {
        loop {
            if let Err(error) = self.read_ahead().await {
                tracing::warn!(%error, "cannot refresh the credentials; will retry");
            }
            tokio::time::sleep(RENEW_INTERVAL).await;
            let known = self.known.lock().await.clone();
            let Some(CachedDocument { document, .. }) = known else { continue };
            let is_in_vault =
                |one: &Credential| matches!(one.given.secret, SecretLocation::Vault { .. });
            if document.credentials.iter().any(is_in_vault) {
                self.places.renew().await;
            }
        }
    }

    /// Returns a tenant's credentials, sorted by prefix.
    pub async fn list(&self, tenant: &str) -> Result<Vec<Credential>, CredentialError> {
        let document = self.newest().await?;
        let of_tenant = document.credentials.iter().filter(|one| one.tenant == tenant);
        let mut found: Vec<Credential> = of_tenant.cloned().collect();
        found.sort_by(|a, b| (&a.given.prefix, a.id).cmp(&(&b.given.prefix, b.id)));
        Ok(found)
    }

    /// Returns the credentials of all tenants, for [`Self::import`].
    pub async fn export(&self) -> Result<Vec<Credential>, CredentialError> {
        Ok(self.newest().await?.credentials.clone())
    }

    /// Replaces the credentials of all tenants.
    pub async fn import(&self, all: &[Credential]) -> Result<(), CredentialError> {
        self.change(|credentials| {
            all.clone_into(credentials);
            Ok(())
        })
        .await
    }

    /// Adds a credential, unless the tenant has one for the same remotes.
    pub async fn add(
        &self,
        tenant: &str,
        new: NewCredential,
        by: &str,
    ) -> Result<Credential, CredentialError> {
        let added = Credential::new(tenant, new, by)?;
        self.check_location(&added.given).await?;
        self.change(|credentials| {
            let is_same = |one: &&Credential| {
                one.tenant == added.tenant
                    && one.given.prefix == added.given.prefix
                    && one.given.kind.replaces(&added.given.kind)
            };
            if let Some(same) = credentials.iter().find(is_same) {
                return Err(CredentialError::Exists(same.given.prefix.clone()));
            }
            if credentials.len() >= MAX_CREDENTIALS {
                return Err(CredentialError::TooMany(MAX_CREDENTIALS));
            }
            credentials.push(added.clone());
            Ok(added.clone())
        })
        .await
    }

    /// Replaces the secret of a credential, or its host keys.
    pub async fn rotate(
        &self,
        tenant: &str,
        id: Uuid,
        replacement: Replacement,
    ) -> Result<Credential, CredentialError> {
        if let Some(one) = self.list(tenant).await?.into_iter().find(|one| one.id == id) {
            self.check_location(&replacement.clone().of(&one.given)?).await?;
        }
        self.change(|credentials| {
            let one = find_by_id(credentials, tenant, id)?;
            one.given = replacement.clone().of(&one.given)?;
            one.changed_at = OffsetDateTime::now_utc();
            one.exchanged = None;
            Ok(one.clone())
        })
        .await
    }

    pub async fn remove(&self, tenant: &str, id: Uuid) -> Result<Credential, CredentialError> {
        self.change(|credentials| {
            let one = find_by_id(credentials, tenant, id)?.clone();
            credentials.retain(|other| other.id != id);
            Ok(one)
        })
        .await
    }

    /// Derives a secret for `purpose` from each encryption key, the newest key first. The secrets are the same on every
    /// node.
    pub async fn derived(&self, purpose: &str) -> Result<Vec<Secret>, CredentialError> {
        self.keys_or_first().await?.derived(purpose)
    }

    /// Encrypts a secret that is stored elsewhere. It can only be decrypted for the same `owner`.
    pub async fn seal(&self, owner: Uuid, secret: &Secret) -> Result<String, CredentialError> {
        let text = Zeroizing::new(secret.expose().as_bytes().to_vec());
        Ok(STANDARD.encode(self.keys_or_first().await?.seal(number_of(owner), text)?))
    }

    pub fn unseal(&self, owner: Uuid, sealed: &str) -> Result<Secret, CredentialError> {
        let text = self.keys.read()?.open(number_of(owner), &decoded(sealed)?)?;
        Ok(Secret::new(String::from_utf8_lossy(&text)))
    }

    /// Re-encrypts a secret from [`Self::seal`] with the newest key. Returns `None` if the secret is already encrypted
    /// with that key.
    pub fn resealed(&self, owner: Uuid, sealed: &str) -> Result<Option<String>, CredentialError> {
        let keys = self.keys.read()?;
        let bytes = decoded(sealed)?;
        let number = number_of(owner);
        if keys.is_of_first_key(&bytes) {
            return Ok(None);
        }
        Ok(Some(STANDARD.encode(keys.seal(number, keys.open(number, &bytes)?)?)))
    }

    /// Returns the keys, and creates the first key if there is no document yet.
    async fn keys_or_first(&self) -> Result<SealingKeys, CredentialError> {
        // Existing keys need no document, whose store may be unavailable.
        if let Ok(keys) = self.keys.read() {
            return Ok(keys);
        }
        let _writing = self.writing.lock().await;
        let is_first = self.read().await?.number == 0;
        self.keys.read_or_create(is_first)
    }

    /// Returns the login from the tenant's credential with the most specific prefix for a remote.
    /// `layouts` are those of the forges on the remote's host.
    pub async fn login(
        &self,
        tenant: &str,
        remote: Remote<'_>,
        layouts: &[ForgeLayout],
    ) -> Result<Option<Login>, CredentialError> {
        let document = self.document().await?;
        let Some(one) = document.best_match(tenant, remote, layouts) else { return Ok(None) };
        let prefix = one.given.prefix.clone();
        let secret = match reason_to_withhold(one, remote) {
            Some(reason) => LoginSecret::Withheld { reason },
            None => self.secret(one, remote).await?,
        };
        Ok(Some(Login { prefix, secret }))
    }

    /// Names the holder of the rate limit that the login of [`Self::login`] counts against. The name is the same on all
    /// nodes, outlasts an app's hourly tokens, and changes with [`Self::rotate`].
    pub async fn account(
        &self,
        tenant: &str,
        remote: Remote<'_>,
        layouts: &[ForgeLayout],
    ) -> Result<Option<String>, CredentialError> {
        let document = self.document().await?;
        let Some(one) = document.best_match(tenant, remote, layouts) else { return Ok(None) };
        let is_app = matches!(one.given.kind, Kind::GithubApp { .. });
        let owner = if is_app {
            remote.path.trim_matches('/').split('/').next().unwrap_or_default().to_lowercase()
        } else {
            String::new()
        };
        let port = remote.port.unwrap_or(0);
        Ok(Some(format!("{} {} {port} {owner}", one.id, one.changed_at.unix_timestamp_nanos())))
    }

    /// Returns the prefix of the credential that [`Self::login`] uses.
    pub async fn prefix(
        &self,
        tenant: &str,
        remote: Remote<'_>,
        layouts: &[ForgeLayout],
    ) -> Result<Option<Prefix>, CredentialError> {
        let document = self.newest().await?;
        Ok(document.best_match(tenant, remote, layouts).map(|one| one.given.prefix.clone()))
    }

    /// Checks that an external secret can be read and fits the kind of credential.
    async fn check_location(&self, given: &NewCredential) -> Result<(), CredentialError> {
        if matches!(given.secret, SecretLocation::Stored(_)) {
            return Ok(());
        }
        let read = self.places.read(&given.secret).await;
        let read = read.map_err(|failure| unreadable(given, failure.reason))?;
        given.kind.normalized(&read).map(drop)
    }

    async fn secret(
        &self,
        one: &Credential,
        remote: Remote<'_>,
    ) -> Result<LoginSecret, CredentialError> {
        let kind = &one.given.kind;
        let failed = |reason| unreadable(&one.given, reason);
        let secret = match &one.given.secret {
            SecretLocation::Stored(secret) => secret.clone(),
            place => kind.normalized(&self.places.read_or_recall(place).await.map_err(failed)?)?,
        };
        let basic = |user: Option<&String>, password| {
            let unnamed = if remote.host == BITBUCKET.0 { BITBUCKET.1 } else { TOKEN_USER };
            let user = user.map_or(unnamed, String::as_str).to_owned();
            LoginSecret::Basic { user, password }
        };
        Ok(match kind {
            Kind::Password { user } => basic(user.as_ref(), secret),
            Kind::SshKey { known_hosts } => {
                // Earlier releases stored keys with the line breaks that they arrived with.
                let key = super::kind::with_line_feeds(secret.expose());
                LoginSecret::SshKey { key, known_hosts: known_hosts.clone() }
            }
            Kind::GithubApp { app_id, api_url } => {
                let token = self.exchange.app_token(one, *app_id, api_url, &secret, remote.path);
                basic(None, token.await.map_err(failed)?)
            }
            Kind::OAuth { .. } => {
                // GitLab requires the user name `oauth2`. All other hosts except Bitbucket ignore the name.
                let user = (remote.host != BITBUCKET.0).then(|| "oauth2".to_owned());
                basic(user.as_ref(), self.access_token(one.id).await.map_err(failed)?)
            }
        })
    }

    /// Reads the newest document, bypassing the cache.
    pub(super) async fn newest(&self) -> Result<Arc<Document>, CredentialError> {
        Ok(self.read().await?.document)
    }

    async fn document(&self) -> Result<Arc<Document>, CredentialError> {
        if let Some(tried) = super::trial::document() {
            return Ok(tried);
        }
        self.usable(CACHE_TTL).await
    }

    /// Applies a change to the newest document and writes the result. Retries if another node has written first.
    pub(super) async fn change<T>(
        &self,
        mut change: impl FnMut(&mut Vec<Credential>) -> Result<T, CredentialError>,
    ) -> Result<T, CredentialError> {
        let _writing = self.writing.lock().await;
        for _ in 0..ATTEMPTS {
            let current = self.read().await?;
            let mut document = (*current.document).clone();
            let outcome = change(&mut document.credentials)?;
            let number = current.number + 1;
            let text = serde_json::to_vec(&document).map(Zeroizing::new);
            let text = text.map_err(|error| CredentialError::Document(error.to_string()))?;
            let sealed = self.keys.read_or_create(number == 1)?.seal(number, text)?;
            if sealed.len() as u64 >= MAX_DOCUMENT_BYTES {
                return Err(CredentialError::TooMany(document.credentials.len()));
            }
            let created = self.documents.create(number, sealed.clone()).await;
            if created.map_err(CredentialError::Document)? {
                self.changed.notify_one();
                self.remember(Instant::now(), Some((number, sealed))).await?;
                return Ok(outcome);
            }
        }
        Err(CredentialError::Busy)
    }
}

/// Returns the number that ties a sealed secret to its owner. The highest bit is set, so the number never equals a
/// document's number.
fn number_of(owner: Uuid) -> u64 {
    let (high, low) = owner.as_u64_pair();
    (high ^ low) | (1 << 63)
}

fn unreadable(given: &NewCredential, reason: String) -> CredentialError {
    let NewCredential { prefix, secret, .. } = given;
    CredentialError::Secret { prefix: prefix.clone(), place: secret.to_string(), reason }
}

fn decoded(sealed: &str) -> Result<Vec<u8>, CredentialError> {
    STANDARD.decode(sealed).map_err(|_| CredentialError::Document("a secret is damaged".to_owned()))
}

/// Returns the reason for which a matching credential must not be sent to a remote.
fn reason_to_withhold(one: &Credential, remote: Remote<'_>) -> Option<String> {
    let prefix: &Prefix = &one.given.prefix;
    if remote.protocol == Protocol::Http && !one.given.allow_http {
        return Some(format!(
            "the credential {prefix} is not sent over http://, which is not encrypted; use https://, \
             or add it again with --allow-http"
        ));
    }
    one.given.expires_at.filter(|at| *at <= OffsetDateTime::now_utc()).map(|_| {
        format!("the credential {prefix} has expired; replace it with `aeterna credential rotate {prefix}`")
    })
}

pub(super) fn find_by_id<'c>(
    credentials: &'c mut [Credential],
    tenant: &str,
    id: Uuid,
) -> Result<&'c mut Credential, CredentialError> {
    let found = credentials.iter_mut().find(|one| one.id == id && one.tenant == tenant);
    found.ok_or_else(|| CredentialError::NotFound(id.to_string()))
}
