//! Functions that return or take former types, as adapters.

#![allow(deprecated)]

use std::sync::Arc;

use aeterna_access::Caller;
use aeterna_access::oidc::{Login, SignedIn};
use aeterna_access::token::Secret;
use tonic::Status;

use crate::access::{Access, PermissionsUnavailable, SignInFailure};

impl Access {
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
