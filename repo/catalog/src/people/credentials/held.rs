//! The valid tokens, sessions and sign-ins in memory.
//!
//! Roles and groups are most of a record, and many records have the same. So these parts stay JSON, and equal texts are
//! stored once. A lookup parses them.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use aeterna_access::audit::Digest;
use aeterna_access::names::folded;
use aeterna_access::reader::RepositoryGrant;
use aeterna_access::session::{Recheck, StoredGrant, StoredSession};
use aeterna_access::token::{Lineage, MAX_LINEAGE, Origin, Ownership, TokenRecord};
use aeterna_access::{Scope, SignInMethod};
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use uuid::Uuid;

use super::rows::{Change, Rows, SessionRow, SignInRow, TokenRow};
use super::{CredentialKey, CredentialRecords};
use crate::database::text::json;
use crate::people::grants::parse_grant;
use crate::people::sessions::parse_session;
use crate::people::sign_ins::PersonRow;
use crate::{CatalogError, PersonRecord, millis, time_of};

/// Maximum number of tokens and sessions. Further ones do not work during an outage.
pub(super) const MAX_CREDENTIALS: usize = 1_000_000;

/// A tenant and a principal.
type Name = (Arc<str>, Arc<str>);

#[derive(Default)]
pub(super) struct HeldCredentials {
    tokens: HashMap<Uuid, HeldToken>,
    sessions: HashMap<Digest, HeldSession>,
    /// `None` marks an unreadable row, while a missing key means that no sign-in is recorded.
    sign_ins: HashMap<Name, Option<HeldSignIn>>,
    sign_outs: HashMap<Name, i64>,
    texts: HashSet<Arc<str>>,
}

struct HeldToken {
    hash: [u8; 32],
    principal: Arc<str>,
    /// [`TokenTerms`] as JSON.
    terms: Arc<str>,
    made_with: Option<Uuid>,
    expires_at: Option<i64>,
}

#[derive(Serialize, Deserialize)]
struct TokenTerms {
    tenant: String,
    roles: BTreeSet<String>,
    groups: BTreeSet<String>,
    scopes: Option<BTreeSet<Scope>>,
    grant: Option<RepositoryGrant>,
    ownership: Ownership,
}

struct HeldSession {
    /// The [`StoredSession`] as JSON, without its expiry.
    terms: Arc<str>,
    expires_at: i64,
    grant: Option<HeldGrant>,
}

struct HeldSignIn {
    caller: Arc<str>,
    signed_in_at: i64,
    issued_at: Option<i64>,
    grant: Option<HeldGrant>,
}

/// A grant without the provider's tokens. It only says how long the provider's last answer counts.
#[derive(Clone, Copy)]
struct HeldGrant {
    id: Digest,
    method: SignInMethod,
    confirmed_at: i64,
}

impl HeldGrant {
    fn parse(text: Option<&str>) -> Result<Option<Self>, CatalogError> {
        let Some(text) = text else { return Ok(None) };
        let StoredGrant { id, method, recheck, .. } = parse_grant(text)?;
        Ok(Some(Self { id, method, confirmed_at: millis(recheck.confirmed_at()) }))
    }

    fn stored(self, tenant: &str, principal: &str) -> StoredGrant {
        StoredGrant {
            id: self.id,
            tenant: tenant.to_owned(),
            principal: principal.to_owned(),
            method: self.method,
            recheck: Recheck::confirmed(String::new(), None, time_of(self.confirmed_at)),
        }
    }
}

fn name(tenant: &str, principal: &str) -> Name {
    (Arc::from(tenant), Arc::from(principal))
}

impl HeldCredentials {
    pub(super) fn is_full(&self) -> bool {
        self.tokens.len() + self.sessions.len() >= MAX_CREDENTIALS
    }

    /// Removes the records that a change concerns.
    pub(super) fn forget(&mut self, change: Change) {
        if let Some(id) = change.token_id {
            self.tokens.remove(&id);
        }
        if let Some(Ok(hash)) = change.session_hash.map(Digest::try_from) {
            self.sessions.remove(&hash);
        }
        if let (Some(tenant), Some(principal)) = (&change.tenant, &change.principal) {
            let name = name(tenant, principal);
            self.sign_ins.remove(&name);
            self.sign_outs.remove(&name);
        }
    }

    /// Adds rows. Unreadable tokens and sessions are left out: the database would not admit them either.
    pub(super) fn add(&mut self, rows: Rows) {
        for row in rows.tokens {
            self.add_token(row);
        }
        for row in rows.sessions {
            self.add_session(row);
        }
        for row in rows.sign_ins {
            self.add_sign_in(&row);
        }
        for row in rows.sign_outs {
            let name = (self.share(&row.tenant), self.share(&row.principal));
            self.sign_outs.insert(name, row.signed_out_at);
        }
    }

    /// Removes the credentials that have expired at `now`, and the texts that no record has.
    pub(super) fn prune(&mut self, now: i64) {
        self.tokens.retain(|_, token| token.expires_at.is_none_or(|end| end > now));
        self.sessions.retain(|_, session| session.expires_at > now);
        self.texts.retain(|text| Arc::strong_count(text) > 1);
    }

    fn share(&mut self, text: &str) -> Arc<str> {
        if let Some(shared) = self.texts.get(text) {
            return Arc::clone(shared);
        }
        let shared = Arc::from(text);
        self.texts.insert(Arc::clone(&shared));
        shared
    }

    fn add_token(&mut self, row: TokenRow) {
        // A token without an origin gets one at its first use, which needs the database.
        let Ok((token, Some(Origin { made_with, ownership }))) = row.token else { return };
        if self.is_full() {
            return;
        }
        let TokenRecord { tenant, roles, groups, scopes, grant, .. } = token;
        let terms = TokenTerms { tenant, roles, groups, scopes, grant, ownership };
        let held = HeldToken {
            hash: token.hash,
            principal: self.share(&token.principal),
            terms: self.share(&json(&terms)),
            made_with,
            expires_at: token.expires_at.map(millis),
        };
        self.tokens.insert(row.id, held);
    }

    fn add_session(&mut self, row: SessionRow) {
        let Ok(hash) = Digest::try_from(row.hash) else { return };
        let Ok(session) = parse_session(&row.session) else { return };
        let Ok(grant) = HeldGrant::parse(row.own_grant.as_deref()) else { return };
        // A session that a node of 0.6.0 has begun gets its grant at its next use, which needs the database.
        let lacks_grant = session.recheck.is_some() && grant.is_none();
        if lacks_grant || self.is_full() {
            return;
        }
        let expires_at = millis(session.expires_at);
        let terms =
            StoredSession { expires_at: OffsetDateTime::UNIX_EPOCH, recheck: None, ..session };
        let terms = self.share(&json(&terms));
        self.sessions.insert(hash, HeldSession { terms, expires_at, grant });
    }

    fn add_sign_in(&mut self, row: &SignInRow) {
        let name = (self.share(&row.tenant), self.share(&row.principal));
        let held = HeldGrant::parse(row.newest_grant.as_deref()).map(|grant| HeldSignIn {
            caller: self.share(&row.caller),
            signed_in_at: row.signed_in_at,
            issued_at: row.issued_at,
            grant,
        });
        self.sign_ins.insert(name, held.ok());
    }

    /// Returns `None` for a token or a session that is not held.
    pub(super) fn records(&self, key: &CredentialKey) -> Option<CredentialRecords> {
        let mut records = CredentialRecords::default();
        match key {
            CredentialKey::Token(id) => {
                let lineage = self.lineage(*id)?;
                if lineage.is_of_person() {
                    let token = lineage.token();
                    records.person = Some(self.person(&token.tenant, &token.principal)?);
                }
                records.token = Some(lineage);
            }
            CredentialKey::Session(hash) => records.session = Some(self.session(*hash)?),
            CredentialKey::Person { tenant, principal } => {
                records.person = Some(self.person(tenant, principal)?);
            }
        }
        Some(records)
    }

    fn lineage(&self, id: Uuid) -> Option<Lineage> {
        let mut chain = Vec::new();
        let mut next = Some(id);
        while let Some(id) = next
            && chain.len() < MAX_LINEAGE
        {
            let (token, origin) = self.token(id)?;
            next = origin.made_with;
            chain.push((token, origin));
        }
        Lineage::new(chain)
    }

    /// The record lacks the fields that only lists of tokens show.
    fn token(&self, id: Uuid) -> Option<(TokenRecord, Origin)> {
        let held = self.tokens.get(&id)?;
        let TokenTerms { tenant, roles, groups, scopes, grant, ownership } =
            serde_json::from_str(&held.terms).ok()?;
        let token = TokenRecord {
            id,
            tenant,
            principal: held.principal.to_string(),
            description: String::new(),
            roles,
            groups,
            scopes,
            grant,
            hash: held.hash,
            created_at: OffsetDateTime::UNIX_EPOCH,
            created_by: String::new(),
            expires_at: held.expires_at.map(time_of),
            last_used_at: None,
            revoked_at: None,
        };
        Some((token, Origin { made_with: held.made_with, ownership }))
    }

    fn session(&self, hash: Digest) -> Option<(StoredSession, Option<StoredGrant>)> {
        let held = self.sessions.get(&hash)?;
        let mut session = parse_session(&held.terms).ok()?;
        session.expires_at = time_of(held.expires_at);
        let caller = &session.caller;
        let grant = held.grant.map(|grant| grant.stored(&caller.tenant, &caller.principal));
        Some((session, grant))
    }

    fn person(&self, tenant: &str, principal: &str) -> Option<PersonRecord> {
        let exact = name(tenant, principal);
        let spellings = [&exact, &name(tenant, &folded(principal))];
        let signed_out_at = spellings.iter().filter_map(|name| self.sign_outs.get(*name)).max();
        let mut row = PersonRow { signed_out_at: signed_out_at.copied(), ..PersonRow::default() };
        let Some(held) = self.sign_ins.get(&exact) else { return row.parse().ok() };
        let held = held.as_ref()?;
        row.caller = Some(held.caller.to_string());
        row.signed_in_at = Some(held.signed_in_at);
        row.issued_at = held.issued_at;
        let grant = held.grant.map(|grant| grant.stored(tenant, principal));
        Some(PersonRecord { grant, ..row.parse().ok()? })
    }
}
