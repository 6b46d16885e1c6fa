//! Credentials that are tried without being stored.

use std::sync::Arc;

use super::error::CredentialError;
use super::kind::{Credential, Kind, NewCredential, SecretLocation};
use super::prefix::Prefix;
use super::store::Document;
use crate::token::Secret;

tokio::task_local! {
    static TRIED: Arc<Document>;
}

/// A password or token that only one piece of work signs in with, such as the preview of a forge.
#[derive(Debug)]
pub struct Trial(Arc<Document>);

impl Trial {
    pub fn new(
        tenant: &str,
        prefix: Prefix,
        user: Option<String>,
        secret: Secret,
        allow_http: bool,
    ) -> Result<Self, CredentialError> {
        let kind = Kind::Password { user };
        let secret = SecretLocation::Stored(secret);
        let new = NewCredential { prefix, kind, secret, allow_http, expires_at: None };
        let credential = Credential::new(tenant, new, "")?;
        Ok(Self(Arc::new(Document { credentials: vec![credential] })))
    }

    /// Runs `work`, whose logins come from this credential instead of the stored ones. Other tasks, including those
    /// that `work` spawns, never see it.
    pub async fn run<T>(self, work: impl Future<Output = T>) -> T {
        TRIED.scope(self.0, work).await
    }
}

/// Returns the document of the trial that the current task runs.
pub(super) fn document() -> Option<Arc<Document>> {
    TRIED.try_with(Arc::clone).ok()
}
