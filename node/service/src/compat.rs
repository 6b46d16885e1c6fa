//! Functions that return or take former types, as adapters, and the meanings that released versions store in texts.

#![allow(deprecated)]

use std::sync::Arc;

use aeterna_access::Caller;
use aeterna_access::oidc::{Login, SignedIn};
use aeterna_access::token::Secret;
use aeterna_repo::RepoManager;
use aeterna_repo::catalog::PolicyVersion;
use tonic::Status;
use uuid::Uuid;

use crate::access::{Access, AccessError, PermissionsUnavailable, SignInFailure};
use crate::cache::Cache;
use crate::config::Config;

/// Begins the comment of each version of the policies that a client of a Cedar Agent has made.
const AGENT_COMMENT: &str = "Cedar Agent API: ";
/// Stands between the URL and the id of an access request in the audit log.
const REQUEST_ID: &str = " (request ";

pub(crate) fn agent_comment(verb: &str, document: &str) -> String {
    format!("{AGENT_COMMENT}{verb} {document}")
}

/// Returns whether further versions of the same change may follow this version.
pub(crate) fn may_be_incomplete(version: &PolicyVersion) -> bool {
    version.comment.starts_with(AGENT_COMMENT)
}

/// Returns the name of an access request in the audit log.
pub fn request_resource(url: &str, id: Uuid) -> String {
    format!("{url}{REQUEST_ID}{id})")
}

/// Reads the URL and the id of an access request, which has no id while it is being created. Returns `None` if the
/// name continues, as it does for the withdrawal of one's own request.
pub(crate) fn read_request_resource(resource: &str) -> Option<(&str, Option<Uuid>)> {
    let Some((url, id)) = resource.rsplit_once(REQUEST_ID) else { return Some((resource, None)) };
    Some((url, Some(Uuid::parse_str(id.strip_suffix(')')?).ok()?)))
}

impl Access {
    #[deprecated(note = "use `open_node`, which knows every way to sign in")]
    pub async fn open(
        config: &Config,
        manager: Arc<RepoManager>,
        cache: Arc<Cache>,
    ) -> Result<Arc<Self>, AccessError> {
        Self::open_node(&config.clone().into(), manager, cache).await
    }

    #[deprecated(note = "use `authenticate`")]
    pub async fn sign_in(
        &self,
        token: Option<&str>,
        request_id: String,
    ) -> Result<Arc<Caller>, SignInFailure> {
        let actor = self.authenticate(token, request_id).await?;
        Ok(Arc::new(Caller::from(&*actor)))
    }

    #[deprecated(note = "use `authenticate_session`")]
    pub async fn session(
        &self,
        cookie: Option<&str>,
        request_id: String,
    ) -> Result<Arc<Caller>, SignInFailure> {
        let actor = self.authenticate_session(cookie, request_id).await?;
        Ok(Arc::new(Caller::from(&*actor)))
    }

    #[deprecated(note = "use `decode_actor`")]
    pub fn decode_caller(&self, caller: &[u8], request_id: &str) -> Result<Arc<Caller>, Status> {
        let actor = self.decode_actor(caller, request_id)?;
        Ok(Arc::new(Caller::from(&*actor)))
    }

    #[deprecated(note = "use `alert_actor`")]
    pub async fn alert_owner(
        &self,
        credential: &str,
    ) -> Result<Result<Caller, &'static str>, PermissionsUnavailable> {
        Ok(self.alert_actor(credential).await?.map(Caller::from))
    }

    #[deprecated(note = "use `begin_login_session`")]
    pub async fn begin_provider_session(
        &self,
        signed_in: &SignedIn,
    ) -> Result<Secret, SignInFailure> {
        self.begin_login_session(&Login::from(signed_in.clone())).await
    }
}
