//! Credentials of git remotes.

use aeterna_access::credential::{Credential as Stored, Kind};
use aeterna_access::token::Secret;
use serde::{Deserialize, Serialize, Serializer};
use utoipa::ToSchema;

use super::time_of;

/// The source of a secret: exactly one of `value`, `vault` and `aws`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SecretSource {
    /// The secret itself, which the server encrypts.
    #[serde(default, serialize_with = "exposed", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub value: Option<Secret>,
    /// Mount and path of a secret in Vault, such as `secret/ci/github`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vault: Option<String>,
    /// Name or ARN of a secret in AWS Secrets Manager.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub aws: Option<String>,
    /// The field to read from the stored secret. Required for Vault, and for AWS Secrets Manager if the secret is a
    /// JSON object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
}

pub(super) fn exposed<S: Serializer>(
    secret: &Option<Secret>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    secret.as_ref().map(Secret::expose).serialize(serializer)
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct CredentialRequest {
    /// URL prefix of the remotes that use the credential: a host, or a path on it, such as `git.example.com/acme`.
    pub prefix: String,
    /// The secret, or its location in a secret store.
    pub secret: SecretSource,
    /// `password` (also for tokens), `ssh-key`, `github-app` or `oauth`. Default: `ssh-key` for a private key,
    /// `github-app` with `appId`, `oauth` with `tokenUrl`, else `password`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// User name; tokens often need none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The SSH host keys for `ssh-key`, in the format of `known_hosts`. Default: the keys that the server's system user
    /// trusts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub known_hosts: Option<String>,
    /// Id of the GitHub App.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app_id: Option<u64>,
    /// URL of GitHub's API. Default: derived from the host in `prefix`, such as `https://api.github.com`,
    /// `https://api.acme.ghe.com` or `https://git.example.com/api/v3`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub api_url: Option<String>,
    /// URL where the OAuth refresh token is exchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token_url: Option<String>,
    /// Id of the OAuth application.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_id: Option<String>,
    /// Secret of the OAuth application.
    #[serde(default, serialize_with = "exposed", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub client_secret: Option<Secret>,
    /// Whether the secret may be sent unencrypted, over `http://`.
    #[serde(default)]
    pub allow_http: bool,
    /// Days until the secret expires, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 36_500)]
    pub expires_in_days: Option<u32>,
}

/// A new secret for a credential, new SSH host keys, or both.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RotateRequest {
    /// If missing, the secret stays unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<SecretSource>,
    /// New SSH host keys for `ssh-key`, in the format of `known_hosts`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub known_hosts: Option<String>,
    /// Days until the new secret expires, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 36_500)]
    pub expires_in_days: Option<u32>,
}

/// A credential without its secret.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct Credential {
    pub id: String,
    /// URL prefix of the remotes that use the credential.
    pub prefix: String,
    /// `token`, `password`, `ssh-key`, `github-app` or `oauth`.
    pub kind: String,
    /// User name that is sent with the secret.
    pub user: Option<String>,
    /// Where the secret is stored: on this server, in Vault or in AWS Secrets Manager.
    pub secret_in: String,
    /// Whether the secret may be sent unencrypted, over `http://`.
    pub allow_http: bool,
    /// When the secret expires; null if unknown.
    pub expires_at: Option<String>,
    pub created_at: String,
    /// The principal who added the credential.
    pub created_by: String,
    /// When the secret was last replaced.
    pub changed_at: String,
}

impl From<Stored> for Credential {
    fn from(stored: Stored) -> Self {
        let user = match &stored.given.kind {
            Kind::Password { user } => user.clone(),
            Kind::SshKey { .. } | Kind::GithubApp { .. } | Kind::OAuth { .. } => None,
        };
        Self {
            id: stored.id.to_string(),
            prefix: stored.given.prefix.to_string(),
            kind: stored.given.kind.name().to_owned(),
            user,
            secret_in: stored.given.secret.to_string(),
            allow_http: stored.given.allow_http,
            expires_at: stored.given.expires_at.map(time_of),
            created_at: time_of(stored.created_at),
            created_by: stored.created_by,
            changed_at: time_of(stored.changed_at),
        }
    }
}

/// Credentials, by prefix.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct CredentialList {
    /// All credentials of the caller's tenant.
    pub credentials: Vec<Credential>,
}

/// A credential that was added or has a new secret.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct CredentialChanged {
    pub credential: Credential,
    /// Number of repositories that are fetched again after their remotes had refused access. Counts
    /// only those that the caller may find.
    pub retried: usize,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct CredentialTestRequest {
    /// URL of a repository within the credential's prefix. Default: a repository within the prefix that was already
    /// added.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct CredentialTested {
    pub url: String,
    /// Whether the remote accepted the credential.
    pub accepted: bool,
    /// Why access was refused.
    pub error: Option<String>,
}
