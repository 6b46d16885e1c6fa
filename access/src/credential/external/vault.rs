//! Secrets in HashiCorp Vault, and in OpenBao, which has the same API.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rustify::endpoint::Endpoint;
use rustify::enums::{RequestMethod, RequestType, ResponseType};
use serde::Deserialize;
use serde_json::{Map, Value};
use tokio::sync::Mutex;
use url::Url;
use vaultrs::client::{Client, VaultClient, VaultClientSettingsBuilder};
use vaultrs::error::ClientError;

use super::Failure;
use crate::http_client::{self, Route, Trust};
use crate::network::root_cause;
use crate::token::Secret;

const DEADLINE: Duration = Duration::from_secs(10);

#[derive(Clone, Debug)]
pub struct VaultSettings {
    pub address: Url,
    pub namespace: Option<String>,
    /// PEM file with a certificate authority that is trusted besides the system's.
    pub certificates: Option<PathBuf>,
    pub login: VaultLogin,
}

#[derive(Clone, Debug)]
pub enum VaultLogin {
    /// A token, which this server renews.
    Token(Secret),
    /// File with a token. The file is read at each sign-in, so that a replaced token is used once Vault refuses the old
    /// token.
    TokenFile(PathBuf),
    AppRole {
        mount: String,
        role_id: String,
        /// File with the secret id, read at each sign-in.
        secret_id_file: PathBuf,
    },
    /// The service account of the pod.
    Kubernetes {
        mount: String,
        role: String,
        /// File with the service account's token, read at each sign-in.
        token_file: PathBuf,
    },
}

#[derive(Debug)]
pub(super) struct Vault {
    settings: VaultSettings,
    session: Mutex<Option<VaultSession>>,
}

#[derive(Clone, derive_more::Debug)]
#[debug("Session")]
struct VaultSession(Arc<VaultClient>);

impl Vault {
    pub(super) fn new(settings: VaultSettings) -> Self {
        Self { settings, session: Mutex::default() }
    }

    /// Reads a field of the secret at `mount/path`. Both parts may contain slashes.
    pub(super) async fn read(&self, path: &str, field: &str) -> Result<Secret, Failure> {
        let path = path.trim_matches('/');
        if !path.contains('/') {
            return Err("expected a mount and a path, such as secret/ci/github".to_owned().into());
        }
        let client = self.session(None).await?;
        let read = match read_at(&client, path).await {
            // The token was revoked, or expired while this server was stopped.
            Err(ClientError::APIError { code: 401 | 403, .. }) => {
                let client = self.session(Some(&client)).await?;
                read_at(&client, path).await
            }
            read => read,
        };
        Ok(super::field_of(&read.map_err(|error| failure(&error))?, field)?)
    }

    /// Returns a client that has signed in. Signs in again if the current session is the one in `refused`.
    async fn session(&self, refused: Option<&VaultSession>) -> Result<VaultSession, Failure> {
        let mut session = self.session.lock().await;
        let is_refused =
            |known: &VaultSession| refused.is_some_and(|refused| Arc::ptr_eq(&known.0, &refused.0));
        if let Some(known) = session.as_ref().filter(|known| !is_refused(known)) {
            return Ok(known.clone());
        }
        let signed_in = VaultSession(Arc::new(self.sign_in().await?));
        *session = Some(signed_in.clone());
        Ok(signed_in)
    }

    async fn sign_in(&self) -> Result<VaultClient, Failure> {
        let mut client = self.client()?;
        let read = |path: &PathBuf| {
            let text = aeterna_files::text::read(path);
            text.map_err(|error| format!("cannot read {}: {error}", path.display()))
        };
        let signed_in = match &self.settings.login {
            VaultLogin::Token(token) => {
                client.set_token(token.expose());
                return Ok(client);
            }
            VaultLogin::TokenFile(path) => {
                client.set_token(read(path)?.trim());
                return Ok(client);
            }
            VaultLogin::AppRole { mount, role_id, secret_id_file } => {
                let secret_id = read(secret_id_file)?;
                vaultrs::auth::approle::login(&client, mount, role_id, secret_id.trim()).await
            }
            VaultLogin::Kubernetes { mount, role, token_file } => {
                let token = read(token_file)?;
                vaultrs::auth::kubernetes::login(&client, mount, role, token.trim()).await
            }
        };
        let signed_in = signed_in.map_err(|error| Failure {
            reason: format!("sign-in failed: {}", reason(&error)),
            ..failure(&error)
        })?;
        client.set_token(&signed_in.client_token);
        Ok(client)
    }

    fn client(&self) -> Result<VaultClient, String> {
        let VaultSettings { address, namespace, certificates, .. } = &self.settings;
        let settings = VaultClientSettingsBuilder::default()
            .address(address)
            .namespace(namespace.clone())
            .ca_certs(Vec::new())
            .identity(None)
            .timeout(Some(DEADLINE))
            .token("")
            .verify(true)
            .build();
        let settings = settings.map_err(|error| error.to_string())?;
        let mut client = VaultClient::new(settings).map_err(|error| reason(&error))?;
        let tls = crate::trusted::client_config_with(certificates.as_deref())?;
        let http = http_client::builder(Route::Environment, Trust::Config(&tls), None)?;
        // A standby server redirects to the active one.
        let http = http.timeout(DEADLINE).redirect(reqwest::redirect::Policy::default()).build();
        client.http.http = http.map_err(|error| root_cause(&error).to_string())?;
        Ok(client)
    }

    /// Renews the token once half of its lifetime has passed.
    pub(super) async fn renew(&self) -> Result<(), String> {
        let session = self.session(None).await.map_err(|failure| failure.reason)?;
        let renewed = async {
            let token = session.0.lookup().await?;
            if token.renewable == Some(true) && token.ttl < token.creation_ttl / 2 {
                session.0.renew(None).await?;
                tracing::debug!("renewed the Vault token");
            }
            Ok(())
        };
        renewed.await.map_err(|error: ClientError| reason(&error))
    }
}

async fn read_at(client: &VaultSession, path: &str) -> Result<Map<String, Value>, ClientError> {
    let client = &*client.0;
    let (first, rest) = path.split_once('/').unwrap_or((path, ""));
    let found = match vaultrs::api::exec_with_result(client, MountRequest(path.to_owned())).await {
        // Some servers do not reveal mounts, or not to every token. Most mounts have one path segment.
        Err(ClientError::APIError { .. }) => None,
        found => Some(found?),
    };
    let Some(Mount { path: mount, options }) = found else {
        return vaultrs::kv2::read(client, first, rest).await;
    };
    let mount = mount.trim_matches('/');
    let secret = path.strip_prefix(mount).unwrap_or_default().trim_matches('/');
    // Mounts of KV version 1 have no options.
    match options.unwrap_or_default().version.as_deref() {
        Some("2") => vaultrs::kv2::read(client, mount, secret).await,
        _ => vaultrs::kv1::get(client, mount, secret).await,
    }
}

/// Request for the mount that contains a path, as the command lines of Vault and OpenBao send it.
#[derive(Debug)]
struct MountRequest(String);

#[derive(Debug, Deserialize)]
struct Mount {
    path: String,
    options: Option<MountOptions>,
}

#[derive(Debug, Default, Deserialize)]
struct MountOptions {
    #[serde(default)]
    version: Option<String>,
}

impl Endpoint for MountRequest {
    type Response = Mount;
    const REQUEST_BODY_TYPE: RequestType = RequestType::JSON;
    const RESPONSE_BODY_TYPE: ResponseType = ResponseType::JSON;

    fn path(&self) -> String {
        format!("sys/internal/ui/mounts/{}", self.0)
    }

    fn method(&self) -> RequestMethod {
        RequestMethod::GET
    }
}

fn failure(error: &ClientError) -> Failure {
    use rustify::errors::ClientError::{RequestError, ResponseError, ServerResponseError};
    let is_outage = match error {
        ClientError::APIError { code, .. }
        | ClientError::RestClientError { source: ServerResponseError { code, .. } } => {
            super::is_outage(*code)
        }
        ClientError::RestClientError { source: RequestError { .. } | ResponseError { .. } } => true,
        _ => false,
    };
    Failure { reason: reason(error), is_outage }
}

/// Returns the first error message in Vault's response, or else the error's root cause.
fn reason(error: &ClientError) -> String {
    if let ClientError::APIError { code, errors } = error {
        let first = errors.first().map(|text| text.trim().chars().take(200).collect::<String>());
        return match (code, first) {
            (404, None) => "there is no such secret".to_owned(),
            (code, None) => format!("HTTP {code}"),
            (code, Some(text)) => format!("HTTP {code}, {text}"),
        };
    }
    root_cause(error).to_string()
}
