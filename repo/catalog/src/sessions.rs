//! Sessions of browsers, stored by the hashes of their cookies.

use aeterna_access::audit::Digest;
use aeterna_access::session::{Recheck, StoredSession};
use aeterna_repo_boxed::boxed;
use serde_json::json;

use super::rows::{from_row, unreadable};
use super::{Catalog, CatalogError, millis, now, on};

struct SessionRow {
    session: String,
}

from_row!(SessionRow { session });

/// Sessions have no column for their principal, but in every release their JSON starts with this text.
pub(super) fn session_start(tenant: &str, principal: &str) -> String {
    format!(r#"{{"caller":{{"principal":{},"tenant":{},"#, json!(principal), json!(tenant))
}

/// Returns the end of the JSON of the sessions that a person at the proxy uses.
pub(super) fn proxied_end(tenant: &str, principal: &str) -> String {
    format!(r#","proxied":{}}}"#, json!([tenant, principal]))
}

#[boxed]
impl Catalog {
    /// Adds a session, and deletes expired ones.
    pub async fn store_session(
        &self,
        hash: Digest,
        session: &StoredSession,
    ) -> Result<(), CatalogError> {
        let expired = on!(self, pool => sqlx::query(
            self.timed("DELETE FROM codesearch_sessions WHERE expires_at <= $now"),
        )
        .execute(pool)
        .await
        .map(drop));
        expired.map_err(CatalogError::database("deleting expired sessions"))?;
        // All map keys are strings, so JSON serialisation cannot fail.
        let text = serde_json::to_string(session).unwrap_or_default();
        let inserted = on!(self, pool => sqlx::query(
            "INSERT INTO codesearch_sessions (hash, session, expires_at) VALUES ($1, $2, $3)",
        )
        .bind(hash.to_string())
        .bind(&text)
        .bind(millis(session.expires_at))
        .execute(pool)
        .await
        .map(drop));
        inserted.map_err(CatalogError::database("adding a session"))
    }

    /// Returns a session, unless it has expired.
    pub async fn stored_session(
        &self,
        hash: Digest,
    ) -> Result<Option<StoredSession>, CatalogError> {
        let row: Result<Option<SessionRow>, _> = on!(self, pool => sqlx::query_as(
            "SELECT session FROM codesearch_sessions WHERE hash = $1 AND expires_at > $2",
        )
        .bind(hash.to_string())
        .bind(now())
        .fetch_optional(pool)
        .await);
        let row = row.map_err(CatalogError::database("reading a session"))?;
        let read = |row: SessionRow| {
            serde_json::from_str(&row.session).map_err(|_| unreadable("a session", "its JSON"))
        };
        row.map(read).transpose()
    }

    /// Changes the state of a session's check, if it still is `old`. Returns whether it was.
    pub async fn replace_recheck(
        &self,
        hash: Digest,
        old: &Recheck,
        new: &Recheck,
    ) -> Result<bool, CatalogError> {
        self.change_session(hash, |session| {
            session.recheck.replace(new.clone()).as_ref() == Some(old)
        })
        .await
    }

    /// Gives a session to a person at the proxy, unless it belongs to someone already.
    #[doc(hidden)]
    pub async fn bind_session(
        &self,
        hash: Digest,
        person: (String, String),
    ) -> Result<(), CatalogError> {
        self.change_session(hash, |session| session.proxied.replace(person).is_none())
            .await
            .map(drop)
    }

    /// Stores a change if `change` returns true and no other change comes first. Returns whether it was stored.
    async fn change_session(
        &self,
        hash: Digest,
        change: impl FnOnce(&mut StoredSession) -> bool + Send,
    ) -> Result<bool, CatalogError> {
        let before: Result<Option<String>, _> = on!(self, pool => sqlx::query_scalar(
            "SELECT session FROM codesearch_sessions WHERE hash = $1",
        )
        .bind(hash.to_string())
        .fetch_optional(pool)
        .await);
        let before = before.map_err(CatalogError::database("reading a session"))?;
        let Some(before) = before else { return Ok(false) };
        let mut session: StoredSession =
            serde_json::from_str(&before).map_err(|_| unreadable("a session", "its JSON"))?;
        if !change(&mut session) {
            return Ok(false);
        }
        // All map keys are strings, so JSON serialisation cannot fail.
        let after = serde_json::to_string(&session).unwrap_or_default();
        let changed = on!(self, pool => sqlx::query(
            "UPDATE codesearch_sessions SET session = $1 WHERE hash = $2 AND session = $3",
        )
        .bind(&after)
        .bind(hash.to_string())
        .bind(&before)
        .execute(pool)
        .await
        .map(|done| done.rows_affected() > 0));
        changed.map_err(CatalogError::database("changing a session"))
    }

    pub async fn delete_session(&self, hash: Digest) -> Result<(), CatalogError> {
        let deleted = on!(self, pool => sqlx::query(
            "DELETE FROM codesearch_sessions WHERE hash = $1",
        )
        .bind(hash.to_string())
        .execute(pool)
        .await
        .map(drop));
        deleted.map_err(CatalogError::database("ending a session"))
    }
}
