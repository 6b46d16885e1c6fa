//! Asks GitHub again about the person behind a session, when a request finds that its last answer is old.
//!
//! The session holds GitHub's tokens, encrypted with its own key, so only a request of its owner can use them. GitHub
//! accepts a refresh token once. A node therefore claims the check in the catalog, and no other node runs it meanwhile.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_access::audit::Digest;
use aeterna_access::oauth::github::{GitHub, GitHubError};
use aeterna_access::oauth::{Grant, OAuthError};
use aeterna_access::session::{Recheck, StoredSession};
use aeterna_access::token::Secret;
use aeterna_repo::catalog::Catalog;
use time::OffsetDateTime;
use tokio::time::{sleep, timeout};

use super::SignInFailure;
use super::credential_cache::Freshness;
use super::github::{GitHubFailure, confirm, seal};
use super::sessions::unavailable;

/// Longest time that a request waits for a check.
const MAX_WAIT: Duration = Duration::from_secs(15);
/// Pause between two looks at a check that another request runs.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Accepts a session if GitHub has confirmed it recently enough, or does so now. Returns how fresh the person's last
/// sign-in must then be read.
pub(super) async fn recheck(
    github: &Arc<GitHub>,
    catalog: &Catalog,
    key: &str,
    mut state: Recheck,
) -> Result<Freshness, SignInFailure> {
    let (hash, begun) = (StoredSession::hash(key), Instant::now());
    while begun.elapsed() < MAX_WAIT {
        let now = OffsetDateTime::now_utc();
        if state.is_due(now) {
            let claimed = state.claimed(now);
            match catalog.replace_recheck(hash, &state, &claimed).await {
                Ok(true) => {
                    let (github, catalog) = (Arc::clone(github), catalog.clone());
                    let check =
                        Check { github, catalog, key: Secret::new(key), hash, state: claimed };
                    // The check outlives a cancelled request, which would otherwise lose the renewed tokens.
                    match timeout(MAX_WAIT, tokio::spawn(check.run())).await {
                        Ok(Ok(Outcome::Confirmed)) => return Ok(Freshness::Current),
                        Ok(Ok(Outcome::Ended)) => return Err(SignInFailure::Invalid),
                        Ok(Ok(Outcome::Unknown) | Err(_)) | Err(_) => break,
                    }
                }
                Ok(false) => {}
                Err(error) => {
                    tracing::warn!(%error, "cannot begin to check a session at GitHub");
                    break;
                }
            }
        } else if !state.is_running() || state.is_trusted(now) {
            break;
        }
        sleep(POLL_INTERVAL).await;
        let session = catalog.stored_session(hash).await.map_err(|error| unavailable(&error))?;
        state = session.and_then(|session| session.recheck).ok_or(SignInFailure::Invalid)?;
    }
    check_trusted(&state).map(|()| Freshness::Recent)
}

/// Accepts a session that cannot be checked now, for a limited time after GitHub's last answer.
pub(super) fn check_trusted(state: &Recheck) -> Result<(), SignInFailure> {
    state.is_trusted(OffsetDateTime::now_utc()).then_some(()).ok_or(SignInFailure::Unavailable)
}

enum Outcome {
    Confirmed,
    Ended,
    /// GitHub or the catalog has failed.
    Unknown,
}

/// A check that this node has claimed.
struct Check {
    github: Arc<GitHub>,
    catalog: Catalog,
    key: Secret,
    hash: Digest,
    /// The state as it is stored.
    state: Recheck,
}

impl Check {
    async fn run(mut self) -> Outcome {
        let (outcome, stored) = match self.ask().await {
            Ok(()) => return Outcome::Confirmed,
            Err(GitHubFailure::Server(SignInFailure::Invalid)) => return Outcome::Ended,
            Err(GitHubFailure::GitHub(error)) if !error.is_forge_failure() => {
                tracing::info!(%error, "a session ends because GitHub no longer confirms it");
                let is_account_refused =
                    matches!(error, GitHubError::OAuth(OAuthError::AccountRefused(_)));
                let deleted = self.catalog.end_refused_session(self.hash, is_account_refused).await;
                (Outcome::Ended, deleted.map_err(GitHubFailure::from))
            }
            Err(error) => {
                tracing::warn!(%error, "cannot check a session at GitHub; its last answer counts for a limited time");
                let postponed = self.state.postponed(OffsetDateTime::now_utc());
                (Outcome::Unknown, self.store(postponed).await)
            }
        };
        if let Err(error) = stored {
            tracing::warn!(%error, "cannot store the result of a check at GitHub; it will be repeated");
        }
        outcome
    }

    async fn ask(&mut self) -> Result<(), GitHubFailure> {
        let now = OffsetDateTime::now_utc();
        let grant = Grant::open(self.state.sealed_grant(), &self.key);
        let mut grant = grant.ok_or(OAuthError::Revoked)?;
        if grant.renewal_due_at().is_some_and(|at| at <= now) {
            grant = self.github.client().renew(&grant).await?;
            // The old tokens no longer work, so the new ones are stored before anything else can fail.
            self.store(self.state.with_sealed_grant(seal(&grant, &self.key)?)).await?;
        }
        confirm(&self.github, &self.catalog, &grant).await?;
        self.store(Recheck::confirmed(self.state.sealed_grant().to_owned(), &grant, now)).await
    }

    /// Fails with `Invalid` if the session has ended meanwhile.
    async fn store(&mut self, state: Recheck) -> Result<(), GitHubFailure> {
        if !self.catalog.replace_recheck(self.hash, &self.state, &state).await? {
            return Err(SignInFailure::Invalid.into());
        }
        self.state = state;
        Ok(())
    }
}
