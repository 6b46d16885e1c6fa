//! The token in the form for a forge. The preview only tries it. The preview's page carries it back, encrypted, and
//! connecting stores it as a credential.

use aeterna_access::credential::{IdentityStore, Prefix, Trial};
use aeterna_access::token::Secret;
use aeterna_access::{Action, without_secrets};
use aeterna_node_api::credentials::{
    Credential, CredentialChanged, CredentialList, CredentialRequest, RotateRequest, SecretSource,
};
use aeterna_node_http::problem::Problem;
use aeterna_repo::ManagerError;
use serde::{Deserialize, Serialize};
use time::{Duration, OffsetDateTime};
use uuid::Uuid;

use super::form::ConnectForm;
use crate::visitor::Visitor;

/// How long a preview can be confirmed.
const PREVIEW_LIFETIME: Duration = Duration::HOUR;
/// Tells these secrets from all others that the same key encrypts.
const PURPOSE: Uuid = Uuid::from_bytes(*b"forge preview v1");
const CREDENTIALS: &str = "/api/v1/credentials";

#[derive(Serialize, Deserialize)]
pub(super) struct ForgeToken {
    credential: CredentialRequest,
    /// The id of the credential whose secret the token replaces, as the preview has announced.
    replaces: Option<String>,
}

#[derive(Serialize, Deserialize)]
struct Sealed {
    token: ForgeToken,
    /// The tenant, the principal and the forge's URL.
    valid_for: [String; 3],
    /// Unix time in seconds.
    expires_at: i64,
}

fn valid_for(visitor: &Visitor, url: &str) -> [String; 3] {
    [visitor.caller.tenant.clone(), visitor.caller.principal.clone(), url.to_owned()]
}

fn identities(visitor: &Visitor) -> Result<&IdentityStore, Problem> {
    // This cannot fail: `serve` always configures the store.
    visitor.state.manager.identities().ok_or_else(Problem::internal)
}

/// Returns the most specific stored token or password for a URL, without its secret.
pub(super) async fn stored_for(
    visitor: &Visitor,
    url: &str,
) -> Result<Option<Credential>, Problem> {
    let Ok(prefix) = without_secrets(url).parse::<Prefix>() else { return Ok(None) };
    let folder = format!("{prefix}/");
    let CredentialList { credentials } = visitor.get(CREDENTIALS).await?;
    let serves =
        |one: &Credential| is_typed(one) && folder.starts_with(&format!("{}/", one.prefix));
    Ok(credentials.into_iter().filter(serves).max_by_key(|one| one.prefix.len()))
}

/// Returns whether a credential is of a kind that the form can replace.
fn is_typed(credential: &Credential) -> bool {
    matches!(&*credential.kind, "token" | "password")
}

impl ForgeToken {
    /// Returns the token that was typed into the form, if any.
    pub(super) fn typed(
        visitor: &Visitor,
        form: &ConnectForm,
        url: &str,
    ) -> Result<Option<Self>, Problem> {
        let Some(token) = form.token.as_ref().filter(|token| !token.expose().trim().is_empty())
        else {
            return Ok(None);
        };
        if !visitor.may(Action::ManageCredentials) {
            return Err(visitor.forbidden(Action::ManageCredentials));
        }
        let credential = CredentialRequest {
            prefix: without_secrets(url),
            secret: SecretSource { value: Some(token.clone()), ..SecretSource::default() },
            kind: Some("password".to_owned()),
            user: Some(form.user.trim().to_owned()).filter(|user| !user.is_empty()),
            allow_http: form.allow_http,
            ..CredentialRequest::default()
        };
        Ok(Some(Self { credential, replaces: None }))
    }

    fn prefix(&self) -> Result<Prefix, Problem> {
        let prefix = self.credential.prefix.parse::<Prefix>();
        prefix.map_err(|error| Problem::parameter("url", error.to_string()))
    }

    pub(super) fn trial(&self, visitor: &Visitor) -> Result<Trial, Problem> {
        let CredentialRequest { user, secret, allow_http, .. } = &self.credential;
        let secret = secret.value.clone().ok_or_else(Problem::internal)?;
        let tenant = &visitor.caller.tenant;
        let trial = Trial::new(tenant, self.prefix()?, user.clone(), secret, *allow_http);
        Ok(trial.map_err(ManagerError::from)?)
    }

    /// Looks for a stored credential that differs only in its secret, and returns its prefix.
    pub(super) async fn plan_replacement(
        &mut self,
        visitor: &Visitor,
    ) -> Result<Option<String>, Problem> {
        let prefix = self.prefix()?.to_string();
        let CredentialList { credentials } = visitor.get(CREDENTIALS).await?;
        let is_same = |one: &Credential| {
            one.prefix == prefix
                && is_typed(one)
                && (&one.user, one.allow_http)
                    == (&self.credential.user, self.credential.allow_http)
        };
        let same = credentials.into_iter().find(is_same);
        self.replaces = same.as_ref().map(|one| one.id.clone());
        Ok(same.map(|one| one.prefix))
    }

    pub(super) async fn seal(self, visitor: &Visitor, url: &str) -> Result<String, Problem> {
        let expires_at = (OffsetDateTime::now_utc() + PREVIEW_LIFETIME).unix_timestamp();
        let sealed = Sealed { token: self, valid_for: valid_for(visitor, url), expires_at };
        let text = Secret::new(serde_json::to_string(&sealed).map_err(|_| Problem::internal())?);
        Ok(identities(visitor)?.seal(PURPOSE, &text).await.map_err(ManagerError::from)?)
    }

    pub(super) fn open(visitor: &Visitor, sealed: &str, url: &str) -> Result<Self, Problem> {
        let is_valid = |sealed: &Sealed| {
            sealed.valid_for == valid_for(visitor, url)
                && sealed.expires_at > OffsetDateTime::now_utc().unix_timestamp()
        };
        let text = identities(visitor)?.unseal(PURPOSE, sealed).ok();
        let sealed = text.and_then(|text| serde_json::from_str(text.expose()).ok());
        sealed.filter(is_valid).map(|sealed| sealed.token).ok_or_else(|| {
            Problem::parameter("token", "the preview has expired; enter the token again")
        })
    }

    /// Stores the token. Returns the id of the credential if that is new.
    pub(super) async fn store(self, visitor: &Visitor) -> Result<Option<String>, Problem> {
        let Some(id) = self.replaces else {
            let added: CredentialChanged = visitor.post(CREDENTIALS, &self.credential).await?;
            return Ok(Some(added.credential.id));
        };
        let new =
            RotateRequest { secret: Some(self.credential.secret), ..RotateRequest::default() };
        visitor.put::<CredentialChanged>(&format!("{CREDENTIALS}/{id}"), &new).await?;
        Ok(None)
    }
}
