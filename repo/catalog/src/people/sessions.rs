//! Sessions of browsers, stored by the hashes of their cookies.

use aeterna_access::audit::Digest;
use aeterna_access::session::{Recheck, StoredSession};
use aeterna_repo_boxed::boxed;

use crate::database::sql::{Sql, Values};
use crate::database::text::json;
use crate::repositories::rows::unreadable;
use crate::{Catalog, CatalogError, millis, now};

/// Sessions have no column for their principal, but in every release their JSON starts with this text.
pub(crate) fn session_start(tenant: &str, principal: &str) -> String {
    format!(r#"{{"caller":{{"principal":{},"tenant":{},"#, json(principal), json(tenant))
}

/// Returns the end of the JSON of the sessions that a person at the proxy uses.
pub(crate) fn proxied_end(tenant: &str, principal: &str) -> String {
    format!(r#","proxied":{}}}"#, json(&[tenant, principal]))
}

fn parse_session(text: &str) -> Result<StoredSession, CatalogError> {
    serde_json::from_str(text).map_err(|_| unreadable("a session", "its JSON"))
}

#[boxed]
impl Catalog {
    /// Adds a session, and deletes expired ones.
    pub async fn store_session(
        &self,
        hash: Digest,
        session: &StoredSession,
    ) -> Result<(), CatalogError> {
        let sql = self.timed("DELETE FROM codesearch_sessions WHERE expires_at <= $now");
        self.execute("deleting expired sessions", sql, &[]).await?;
        let text = json(session);
        let action = "adding a session";
        let sql = "INSERT INTO codesearch_sessions (hash, session, expires_at) VALUES ($1, $2, $3)";
        self.execute(action, sql, &[&hash.to_string(), &text, &millis(session.expires_at)]).await?;
        Ok(())
    }

    /// Returns a session, unless it has expired.
    pub async fn stored_session(
        &self,
        hash: Digest,
    ) -> Result<Option<StoredSession>, CatalogError> {
        let sql = "SELECT session FROM codesearch_sessions WHERE hash = $1 AND expires_at > $2";
        let text: Option<String> =
            self.optional("reading a session", sql, &[&hash.to_string(), &now()]).await?;
        text.map(|text| parse_session(&text)).transpose()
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
        let sql = "SELECT session FROM codesearch_sessions WHERE hash = $1";
        let before: Option<String> =
            self.optional("reading a session", sql, &[&hash.to_string()]).await?;
        let Some(before) = before else { return Ok(false) };
        let mut session = parse_session(&before)?;
        if !change(&mut session) {
            return Ok(false);
        }
        let sql = "UPDATE codesearch_sessions SET session = $1 WHERE hash = $2 AND session = $3";
        let values: Values = &[&json(&session), &hash.to_string(), &before];
        Ok(self.execute("changing a session", sql, values).await? > 0)
    }

    pub async fn delete_session(&self, hash: Digest) -> Result<(), CatalogError> {
        let sql = "DELETE FROM codesearch_sessions WHERE hash = $1";
        self.execute("ending a session", sql, &[&hash.to_string()]).await.map(drop)
    }
}
