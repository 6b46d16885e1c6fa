//! Sessions of browsers. The cookie holds a random value, of which only the SHA-256 is stored.

use serde::{Deserialize, Serialize};
use time::{Duration, OffsetDateTime};

use crate::audit::Digest;
use crate::caller::Actor;
pub use crate::compat::session::*;
use crate::token::{RandomnessError, Secret, sha256};

/// Lifetime of a session: a working day.
pub const SESSION_TIME: Duration = Duration::hours(12);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct StoredSession {
    pub caller: Actor,
    /// Fingerprint of the administrator token, if the session was started with that token. The session ends when the
    /// token is replaced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub administrator: Option<Digest>,
    #[serde(with = "time::serde::timestamp")]
    pub expires_at: OffsetDateTime,
}

impl StoredSession {
    pub fn new(caller: Actor, administrator: Option<Digest>, now: OffsetDateTime) -> Self {
        let caller = caller.in_request("");
        Self { caller, administrator, expires_at: now + SESSION_TIME }
    }

    /// Returns a new value for the cookie, and the hash under which the session is stored.
    pub fn key() -> Result<(Secret, Digest), RandomnessError> {
        let cookie = Secret::random()?;
        let hash = Self::hash(cookie.expose());
        Ok((cookie, hash))
    }

    pub fn hash(cookie: &str) -> Digest {
        Digest(sha256(cookie.as_bytes()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_is_kept_without_its_cookie() {
        let (cookie, hash) = StoredSession::key().unwrap();
        assert_eq!(StoredSession::hash(cookie.expose()), hash);
        assert_ne!(StoredSession::key().unwrap().1, hash);
        let now = OffsetDateTime::from_unix_timestamp(1_800_000_000).unwrap();
        let session = StoredSession::new(Actor::local().in_request("r1"), Some(hash), now);
        let kept = serde_json::to_string(&session).unwrap();
        assert!(!kept.contains(cookie.expose()) && !kept.contains("r1"), "{kept}");
        assert_eq!(serde_json::from_str::<StoredSession>(&kept).unwrap(), session);
    }
}
