use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

use crate::action::{Action, Scope};
use crate::caller::{Actor, SignInMethod};
use crate::memberships::Memberships;

/// Maximum number of characters in each field, except the tenant and the details.
const MAX_TEXT: usize = 2_000;
/// Maximum number of characters in the details; enough for a caller with hundreds of groups.
const MAX_DETAIL: usize = 50_000;
const TOKEN_PREFIX: &str = "token:";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AuditEvent {
    pub tenant: String,
    /// Time of the event, to the millisecond.
    #[serde(with = "time::serde::rfc3339")]
    pub at: OffsetDateTime,
    pub principal: String,
    /// `token:` and the id of an API token, or the name of another [`SignInMethod`].
    pub sign_in: String,
    /// Name of the [`Action`]. It is text so that records of other versions stay readable.
    pub action: String,
    pub resource: String,
    pub allowed: bool,
    pub request_id: String,
    pub detail: String,
}

impl AuditEvent {
    pub fn new(caller: &Actor, action: Action, resource: impl Into<String>, allowed: bool) -> Self {
        Self {
            tenant: caller.tenant.clone(),
            at: OffsetDateTime::now_utc(),
            principal: caller.principal.clone(),
            sign_in: encode_sign_in(caller.sign_in),
            action: action.name().to_owned(),
            resource: resource.into(),
            allowed,
            request_id: caller.request_id.clone(),
            detail: String::new(),
        }
    }

    pub fn decision(
        caller: &Actor,
        action: Action,
        object: &Object,
        operation: &str,
        allowed: bool,
    ) -> Self {
        let detail = Detail {
            operation: Some(operation.to_owned()),
            url: object.url.clone(),
            id: object.id.clone(),
            standing: caller.into(),
        };
        let required = caller.required_memberships().map(<[_]>::to_vec);
        let detail = StoredDetail { detail, required };
        // Serialisation cannot fail: all map keys are strings.
        let detail = serde_json::to_string(&detail).unwrap_or_default();
        Self::new(caller, action, &*object.name, allowed).with_detail(detail)
    }

    pub fn with_detail(self, detail: impl Into<String>) -> Self {
        Self { detail: detail.into(), ..self }
    }

    /// Returns the caller at the time of the event, if the details have its [`Entitlements`].
    pub fn actor(&self) -> Option<Actor> {
        let StoredDetail { detail, required } = serde_json::from_str(&self.detail).ok()?;
        let Entitlements { roles, groups, scopes } = detail.standing;
        let sign_in = decode_sign_in(&self.sign_in)?;
        let caller =
            Actor::new(&self.tenant, &self.principal, sign_in).in_request(&self.request_id);
        let caller = Actor { roles, groups, scopes, ..caller };
        Some(match required {
            Some(required) => caller.requiring(required),
            None => caller,
        })
    }

    /// Returns the event in a form that every database can store.
    pub(super) fn storable(self) -> Self {
        // PostgreSQL refuses NUL in text.
        let shortened = |text: String, most| -> String {
            text.replace('\0', "\u{fffd}").chars().take(most).collect()
        };
        let text = |text| shortened(text, MAX_TEXT);
        Self {
            tenant: self.tenant,
            at: self.at.truncate_to_millisecond(),
            principal: text(self.principal),
            sign_in: text(self.sign_in),
            action: text(self.action),
            resource: text(self.resource),
            allowed: self.allowed,
            request_id: text(self.request_id),
            detail: shortened(self.detail, MAX_DETAIL),
        }
    }
}

/// Returns the text of [`AuditEvent::sign_in`], which the chain's hashes cover.
fn encode_sign_in(sign_in: SignInMethod) -> String {
    match sign_in {
        SignInMethod::Token(id) => format!("{TOKEN_PREFIX}{id}"),
        other => other.name().to_owned(),
    }
}

/// Returns `None` for a method that this version does not know.
fn decode_sign_in(text: &str) -> Option<SignInMethod> {
    match text.strip_prefix(TOKEN_PREFIX) {
        Some(id) => id.parse().ok().map(SignInMethod::Token),
        None => serde_json::from_value(text.into()).ok(),
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Object {
    pub name: String,
    pub url: Option<String>,
    pub id: Option<String>,
}

impl<T: Into<String>> From<T> for Object {
    fn from(name: T) -> Self {
        Self { name: name.into(), url: None, id: None }
    }
}

/// Details of a decision, stored as JSON in the event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Detail {
    /// The specific operation, for actions that cover several operations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    #[serde(flatten)]
    pub standing: Entitlements,
}

#[derive(Serialize, Deserialize)]
struct StoredDetail {
    #[serde(flatten)]
    detail: Detail,
    /// See [`Actor::required_memberships`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    required: Option<Vec<Memberships>>,
}

impl fmt::Display for Detail {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&serde_json::to_string(self).map_err(|_| fmt::Error)?)
    }
}

/// The roles, groups and scopes that a caller had at a decision, stored as JSON in the details of an event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entitlements {
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub roles: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub groups: BTreeSet<String>,
    /// Scopes of the caller's API token; `None` if it is unrestricted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scopes: Option<BTreeSet<Scope>>,
}

impl From<&Actor> for Entitlements {
    fn from(caller: &Actor) -> Self {
        let Memberships { roles, groups } = caller.memberships();
        Self { roles, groups, scopes: caller.scopes.clone() }
    }
}

impl fmt::Display for Entitlements {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&serde_json::to_string(self).map_err(|_| fmt::Error)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_records_the_callers_roles_groups_and_scopes() {
        let token = SignInMethod::Token(uuid::Uuid::from_u128(7));
        for sign_in in [SignInMethod::OpenId, token, SignInMethod::AdministratorToken] {
            let caller = Actor {
                groups: ["payments, refunds".to_owned()].into(),
                scopes: Some([Scope::Search].into()),
                sign_in,
                ..Actor::local()
            };
            let event = AuditEvent::new(&caller, Action::ViewAudit, "", false);
            assert_eq!(event.actor(), None);
            let event = event.with_detail(Entitlements::from(&caller).to_string());
            assert_eq!(event.actor(), Some(caller));
        }
    }
}
