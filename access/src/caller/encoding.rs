//! The JSON of an [`Actor`], in the catalog and between nodes.
//!
//! Readers ignore unknown fields. A restriction in a new field would therefore be lost on a node of the previous release.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{Actor, SignInMethod};
use crate::action::Scope;
use crate::reader::RepositoryGrant;

/// First character of the entry of [`EncodedActor::roles`] that holds a token's restrictions. JSON follows it.
const RESERVED: char = '\0';

#[derive(Serialize, Deserialize)]
pub(super) struct EncodedActor {
    // The catalog finds a principal's sessions by the start of their JSON: the first two fields keep their order.
    principal: String,
    tenant: String,
    roles: BTreeSet<String>,
    groups: BTreeSet<String>,
    sign_in: EncodedSignIn,
    scopes: Option<BTreeSet<Scope>>,
    request_id: String,
    /// Marks the token of a person. Nodes of 0.6.0 mark none, because they take every name for a login.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    needs_link: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum EncodedSignIn {
    Plain(SignInMethod),
    /// Nodes of 0.6.0 cannot read this, and so refuse the caller. They would ignore a grant in a field of its own.
    Granted {
        granted_token: Uuid,
        grant: Box<RepositoryGrant>,
    },
}

impl From<EncodedActor> for Actor {
    fn from(encoded: EncodedActor) -> Self {
        let EncodedActor {
            principal,
            tenant,
            mut roles,
            groups,
            sign_in,
            scopes,
            request_id,
            needs_link,
        } = encoded;
        let (sign_in, grant) = match sign_in {
            EncodedSignIn::Plain(sign_in) => (sign_in, None),
            EncodedSignIn::Granted { granted_token, grant } => {
                (SignInMethod::Token(granted_token), Some(grant))
            }
        };
        let is_token = matches!(sign_in, SignInMethod::Token(_));
        let entry = roles.iter().find_map(|role| role.strip_prefix(RESERVED));
        let entry = if is_token { entry } else { None };
        // An unreadable entry becomes the empty list, which allows nothing.
        let restrictions = entry.map(|json| serde_json::from_str(json).unwrap_or_default());
        roles.retain(|role| !role.starts_with(RESERVED));
        let actor = Self::new(tenant, principal, sign_in).with_issued_name(is_token && !needs_link);
        Self { roles, groups, scopes, request_id, restrictions, grant, ..actor }
    }
}

impl From<Actor> for EncodedActor {
    fn from(actor: Actor) -> Self {
        let Actor {
            principal,
            tenant,
            mut roles,
            groups,
            sign_in,
            mut scopes,
            request_id,
            restrictions,
            address: _,
            has_issued_name,
            grant,
        } = actor;
        // A role with such a name would be read as the restrictions.
        roles.retain(|role| !role.starts_with(RESERVED));
        match (restrictions, sign_in) {
            (None, _) => {}
            (Some(restrictions), SignInMethod::Token(_)) => {
                // Serialisation cannot fail: all map keys are strings.
                let json = serde_json::to_string(&restrictions).unwrap_or_default();
                roles.insert(format!("{RESERVED}{json}"));
            }
            // The entry counts only for tokens. An empty set of scopes allows nothing.
            (Some(_), _) => scopes = Some(BTreeSet::new()),
        }
        let needs_link = matches!(sign_in, SignInMethod::Token(_)) && !has_issued_name;
        let sign_in = match (grant, sign_in) {
            (None, _) => EncodedSignIn::Plain(sign_in),
            (Some(grant), SignInMethod::Token(granted_token)) => {
                EncodedSignIn::Granted { granted_token, grant }
            }
            (Some(_), _) => {
                scopes = Some(BTreeSet::new());
                EncodedSignIn::Plain(sign_in)
            }
        };
        Self { principal, tenant, roles, groups, sign_in, scopes, request_id, needs_link }
    }
}
