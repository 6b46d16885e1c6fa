//! The last sign-in of each person at the identity provider, and sign-outs by administrators.

use std::collections::BTreeSet;

use aeterna_access::Actor;
use aeterna_access::names::{folded, same};
use aeterna_access::oidc::MissingClaims;
use aeterna_access::session::StoredGrant;
use aeterna_macros::boxed;
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

use super::grants::parse_grant;
use super::sessions::{proxied_end, session_start};
use super::tokens::revoke_with_descendants;
use crate::database::sql::{Sql, Values, row};
use crate::database::text::{check_text, json, shortened};
use crate::repositories::rows::unreadable;
use crate::{Catalog, CatalogError, millis, now, time_of};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PersonRecord {
    /// The caller and the time of the last sign-in. The time is the start of 1970 once the provider has refused it.
    pub last_sign_in: Option<(Actor, OffsetDateTime)>,
    /// The claims that no sign-in has told yet. The caller has them as empty.
    pub unknown: MissingClaims,
    /// When the identity provider issued the claims of the last sign-in, if that is known.
    pub issued_at: Option<OffsetDateTime>,
    /// When an administrator last signed the person out.
    pub signed_out_at: Option<OffsetDateTime>,
    /// The grant of the newest sign-in that has one.
    pub grant: Option<StoredGrant>,
}

/// Numbers of the sessions, tokens and alerts that a sign-out has ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SignedOut {
    pub sessions: u64,
    pub tokens: u64,
    pub alerts: u64,
}

row! {
    #[derive(Default)]
    pub(super) struct PersonRow {
        pub(super) caller: Option<String>,
        pub(super) signed_in_at: Option<i64>,
        pub(super) issued_at: Option<i64>,
        pub(super) signed_out_at: Option<i64>,
        pub(super) newest_grant: Option<String>,
    }
}

impl PersonRow {
    pub(super) fn parse(self) -> Result<PersonRecord, CatalogError> {
        let stored = self.caller.map(|text| serde_json::from_str::<StoredCaller>(&text));
        let stored = stored.transpose().map_err(|_| unreadable("a sign-in", "its JSON"))?;
        Ok(PersonRecord {
            unknown: stored.as_ref().map(|stored| stored.unknown).unwrap_or_default(),
            last_sign_in: stored.map(|stored| stored.caller).zip(self.signed_in_at.map(time_of)),
            issued_at: self.issued_at.map(time_of),
            signed_out_at: self.signed_out_at.map(time_of),
            grant: self.newest_grant.as_deref().map(parse_grant).transpose()?,
        })
    }
}

#[derive(Serialize, Deserialize)]
struct StoredCaller {
    #[serde(flatten)]
    caller: Actor,
    #[serde(default, skip_serializing_if = "MissingClaims::is_empty")]
    unknown: MissingClaims,
}

fn caller_text(caller: &Actor, unknown: MissingClaims) -> String {
    json(&StoredCaller { caller: caller.clone(), unknown })
}

#[boxed]
impl Catalog {
    /// Records a sign-in, unless one with newer claims is recorded.
    pub async fn record_sign_in(
        &self,
        caller: &Actor,
        issued_at: OffsetDateTime,
    ) -> Result<(), CatalogError> {
        self.record_partial_sign_in(caller, MissingClaims::default(), issued_at).await
    }

    /// Records a sign-in with `unknown` claims, unless one with newer claims is recorded.
    pub async fn record_partial_sign_in(
        &self,
        caller: &Actor,
        unknown: MissingClaims,
        issued_at: OffsetDateTime,
    ) -> Result<(), CatalogError> {
        let sql = "INSERT INTO codesearch_people (tenant, principal, caller, signed_in_at, issued_at) \
             VALUES ($1, $2, $3, $4, $5) ON CONFLICT (tenant, principal) \
             DO UPDATE SET caller = excluded.caller, signed_in_at = excluded.signed_in_at, \
             issued_at = excluded.issued_at \
             WHERE COALESCE(codesearch_people.issued_at, 0) <= excluded.issued_at";
        let values: Values = &[
            &caller.tenant,
            &caller.principal,
            &caller_text(caller, unknown),
            &now(),
            &millis(issued_at),
        ];
        self.execute("recording a sign-in", sql, values).await.map(drop)
    }

    /// Replaces the claims of a person's last sign-in, unless they are newer. Its time stays.
    pub async fn update_claims(
        &self,
        caller: &Actor,
        issued_at: OffsetDateTime,
    ) -> Result<(), CatalogError> {
        let sql = "UPDATE codesearch_people SET caller = $3, issued_at = $4 \
             WHERE tenant = $1 AND principal = $2 AND COALESCE(issued_at, 0) <= $4";
        let text = caller_text(caller, MissingClaims::default());
        let values: Values = &[&caller.tenant, &caller.principal, &text, &millis(issued_at)];
        self.execute("recording a person's roles and groups", sql, values).await.map(drop)
    }

    /// Records a past sign-in, unless the person has one.
    pub(crate) async fn record_first_sign_in(
        &self,
        caller: &Actor,
        at: OffsetDateTime,
    ) -> Result<(), CatalogError> {
        let sql = "INSERT INTO codesearch_people (tenant, principal, caller, signed_in_at) \
             VALUES ($1, $2, $3, $4) ON CONFLICT (tenant, principal) DO NOTHING";
        let values: Values = &[
            &caller.tenant,
            &caller.principal,
            &caller_text(caller, MissingClaims::default()),
            &millis(at),
        ];
        self.execute("recording a sign-in", sql, values).await.map(drop)
    }

    pub async fn person_record(
        &self,
        tenant: &str,
        principal: &str,
    ) -> Result<PersonRecord, CatalogError> {
        let sql = "SELECT p.caller, p.signed_in_at, p.issued_at, o.signed_out_at, \
             (SELECT state FROM codesearch_sign_in_grants WHERE tenant = $1 AND principal = $2 \
             ORDER BY created_at DESC, id LIMIT 1) AS newest_grant FROM \
             (SELECT MAX(signed_out_at) AS signed_out_at FROM codesearch_sign_outs \
             WHERE tenant = $1 AND principal IN ($2, $3)) o \
             LEFT JOIN codesearch_people p ON p.tenant = $1 AND p.principal = $2";
        let row: PersonRow =
            self.one("reading a sign-in", sql, &[&tenant, &principal, &folded(principal)]).await?;
        row.parse()
    }

    /// Returns the callers and the times of a tenant's last sign-ins, the newest first.
    pub async fn last_sign_ins(
        &self,
        tenant: &str,
        limit: u32,
    ) -> Result<Vec<(Actor, OffsetDateTime)>, CatalogError> {
        let sql = "SELECT caller, signed_in_at FROM codesearch_people WHERE tenant = $1 \
             ORDER BY signed_in_at DESC, principal LIMIT $2";
        let rows: Vec<(String, i64)> =
            self.all("listing sign-ins", sql, &[&tenant, &i64::from(limit)]).await?;
        let read = |(text, at): (String, i64)| match serde_json::from_str::<StoredCaller>(&text) {
            Ok(stored) => Ok((stored.caller, time_of(at))),
            Err(_) => Err(unreadable("a sign-in", "its JSON")),
        };
        rows.into_iter().map(read).collect()
    }

    /// Deletes a principal's sessions and grants, revokes their tokens with all descendants, and pauses their alerts with
    /// `reason`. `at` is stored as the time of the sign-out. The case of the name is ignored.
    pub async fn sign_out(
        &self,
        tenant: &str,
        principal: &str,
        at: OffsetDateTime,
        reason: &str,
    ) -> Result<SignedOut, CatalogError> {
        check_text("the tenant", tenant)?;
        check_text("the principal", principal)?;
        // SQLite folds only ASCII letters, so the names are compared here.
        let sql = "SELECT principal FROM codesearch_people WHERE tenant = $1 \
             UNION SELECT principal FROM codesearch_tokens WHERE tenant = $1 \
             UNION SELECT owner FROM codesearch_alerts WHERE tenant = $1";
        let stored: Vec<String> = self.all("listing principals", sql, &[&tenant]).await?;
        let mut spellings = BTreeSet::from([principal.to_owned(), folded(principal)]);
        spellings.extend(stored.into_iter().filter(|name| same(name, principal)));
        let mut all = SignedOut::default();
        for spelling in spellings {
            let ended = self.sign_out_exactly(tenant, &spelling, at, reason).await?;
            all.sessions += ended.sessions;
            all.tokens += ended.tokens;
            all.alerts += ended.alerts;
        }
        self.update_credential_copy().await?;
        Ok(all)
    }

    async fn sign_out_exactly(
        &self,
        tenant: &str,
        principal: &str,
        at: OffsetDateTime,
        reason: &str,
    ) -> Result<SignedOut, CatalogError> {
        let action = "signing a principal out";
        let mut tx = self.begin(action).await?;
        let sql = "INSERT INTO codesearch_sign_outs (tenant, principal, signed_out_at) \
             VALUES ($1, $2, $3) ON CONFLICT (tenant, principal) \
             DO UPDATE SET signed_out_at = excluded.signed_out_at \
             WHERE codesearch_sign_outs.signed_out_at < excluded.signed_out_at";
        tx.execute(action, sql, &[&tenant, &principal, &millis(at)]).await?;
        let sql = "DELETE FROM codesearch_sessions WHERE SUBSTR(session, 1, LENGTH($1)) = $1 \
             OR SUBSTR(session, LENGTH(session) - LENGTH($2) + 1) = $2";
        let values: Values = &[&session_start(tenant, principal), &proxied_end(tenant, principal)];
        let sessions = tx.execute(action, sql, values).await?;
        let sql = "DELETE FROM codesearch_sign_in_grants WHERE tenant = $1 AND principal = $2";
        tx.execute(action, sql, &[&tenant, &principal]).await?;
        let sql = revoke_with_descendants!("tenant = $1 AND principal = $2");
        let tokens = tx.execute(action, sql, &[&tenant, &principal, &now()]).await?;
        let sql = "UPDATE codesearch_alerts SET paused = TRUE, problem = $3 \
             WHERE tenant = $1 AND owner = $2 AND NOT paused";
        let alerts = tx.execute(action, sql, &[&tenant, &principal, &shortened(reason)]).await?;
        let sql = "UPDATE codesearch_alert_deliveries SET state = 'cancelled', next_attempt_at = NULL, \
             last_error = 'the alert was paused' WHERE next_attempt_at IS NOT NULL \
             AND channel_id IN (SELECT c.id FROM codesearch_alert_channels c \
             JOIN codesearch_alerts a ON a.id = c.alert_id WHERE a.tenant = $1 AND a.owner = $2)";
        tx.execute(action, sql, &[&tenant, &principal]).await?;
        tx.commit().await?;
        Ok(SignedOut { sessions, tokens, alerts })
    }
}
