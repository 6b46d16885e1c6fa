//! Former names of public items, and former types as adapters. Each module here is re-exported by the crate's module of
//! the same name, so that old paths still resolve.

#![allow(deprecated)]

pub mod audit {
    use super::caller::Caller;
    pub use crate::audit::Entitlements as Standing;
    use crate::audit::{AuditEvent, Entitlements};
    use crate::caller::{Actor, SignInMethod};

    const TOKEN: &str = "token:";

    impl AuditEvent {
        /// Returns the text of the field `sign_in`, which the chain's hashes cover.
        pub(crate) fn encode_sign_in(sign_in: &SignInMethod) -> String {
            match sign_in {
                SignInMethod::Token(id) => format!("{TOKEN}{id}"),
                other => other.name().to_owned(),
            }
        }

        /// Returns `None` for a sign-in that this version does not know.
        pub(crate) fn decode_sign_in(&self) -> Option<SignInMethod> {
            match self.sign_in.strip_prefix(TOKEN) {
                Some(id) => id.parse().ok().map(SignInMethod::Token),
                None => serde_json::from_value(self.sign_in.clone().into()).ok(),
            }
        }

        #[deprecated(note = "use `actor`")]
        pub fn caller(&self) -> Option<Caller> {
            self.actor().map(Caller::from)
        }
    }

    impl From<&Caller> for Entitlements {
        fn from(caller: &Caller) -> Self {
            Self::from(&Actor::from(caller))
        }
    }
}

/// An [`Actor`](crate::Actor) has the JSON of a [`Caller`](crate::Caller), in the catalog and between nodes.
/// Earlier releases ignore unknown fields, so they would lose a token's restrictions in any other format.
pub mod caller {
    use std::borrow::Cow;
    use std::collections::BTreeSet;

    use serde::{Deserialize, Serialize};
    use uuid::Uuid;

    use crate::action::Scope;
    use crate::caller::{Actor, AsActor, SignInMethod};
    use crate::memberships::Memberships;
    use crate::reader::RepositoryGrant;

    /// First character of the entry of [`Caller::roles`] that holds a token's restrictions. JSON follows it.
    const RESERVED: char = '\0';

    #[deprecated(note = "use `SignInMethod`")]
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
    #[serde(rename_all = "camelCase")]
    pub enum SignIn {
        Local,
        Node,
        AdministratorToken,
        Token(Uuid),
        OpenId,
    }

    #[deprecated(note = "use `Actor`")]
    #[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
    pub struct Caller {
        pub principal: String,
        pub tenant: String,
        /// A narrowed token has a reserved entry here; [`Self::memberships`] returns only the names.
        pub roles: BTreeSet<String>,
        pub groups: BTreeSet<String>,
        pub sign_in: SignIn,
        pub scopes: Option<BTreeSet<Scope>>,
        pub request_id: String,
    }

    impl Caller {
        pub fn local() -> Self {
            Actor::local().into()
        }

        pub fn in_request(self, request_id: impl Into<String>) -> Self {
            Self { request_id: request_id.into(), ..self }
        }

        pub fn memberships(&self) -> Memberships {
            Actor::from(self).memberships()
        }

        #[must_use]
        pub fn with_memberships(&self, memberships: Memberships) -> Self {
            Actor::from(self).with_memberships(memberships).into()
        }

        pub fn required_memberships(&self) -> Option<Vec<Memberships>> {
            Actor::from(self).restrictions
        }
    }

    impl From<SignIn> for SignInMethod {
        fn from(sign_in: SignIn) -> Self {
            match sign_in {
                SignIn::Local => Self::Local,
                SignIn::Node => Self::Node,
                SignIn::AdministratorToken => Self::AdministratorToken,
                SignIn::Token(id) => Self::Token(id),
                SignIn::OpenId => Self::OpenId,
            }
        }
    }

    impl From<Caller> for Actor {
        fn from(caller: Caller) -> Self {
            let Caller { principal, tenant, roles, groups, sign_in, scopes, request_id } = caller;
            let sign_in = EncodedSignIn::Plain(sign_in.into());
            let encoded = EncodedActor {
                principal,
                tenant,
                roles,
                groups,
                sign_in,
                scopes,
                request_id,
                needs_link: true,
            };
            encoded.into()
        }
    }

    impl From<Actor> for Caller {
        fn from(actor: Actor) -> Self {
            let EncodedActor {
                principal, tenant, roles, groups, sign_in, scopes, request_id, ..
            } = actor.into();
            let (sign_in, scopes) = match sign_in {
                EncodedSignIn::Plain(sign_in) => (sign_in, scopes),
                EncodedSignIn::Granted { granted_token, .. } => {
                    (SignInMethod::Token(granted_token), Some(BTreeSet::new()))
                }
            };
            let (sign_in, scopes) = match sign_in {
                SignInMethod::Local => (SignIn::Local, scopes),
                SignInMethod::Node => (SignIn::Node, scopes),
                SignInMethod::AdministratorToken => (SignIn::AdministratorToken, scopes),
                SignInMethod::Token(id) => (SignIn::Token(id), scopes),
                SignInMethod::OpenId => (SignIn::OpenId, scopes),
                // The rules for these methods would be lost. An empty set of scopes allows nothing.
                SignInMethod::Proxy | SignInMethod::GitHub | SignInMethod::Visitor => {
                    (SignIn::OpenId, Some(BTreeSet::new()))
                }
            };
            Self { principal, tenant, roles, groups, sign_in, scopes, request_id }
        }
    }

    /// The fields of [`Caller`], with all sign-in methods.
    #[derive(Serialize, Deserialize)]
    pub(crate) struct EncodedActor {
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
            let entry = entry.filter(|_| is_token);
            // An unreadable entry becomes the empty list, which allows nothing.
            let restrictions = entry.map(|json| serde_json::from_str(json).unwrap_or_default());
            roles.retain(|role| !role.starts_with(RESERVED));
            let actor =
                Self::new(tenant, principal, sign_in).with_issued_name(is_token && !needs_link);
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

    impl From<&Caller> for Actor {
        fn from(caller: &Caller) -> Self {
            caller.clone().into()
        }
    }

    impl From<&Actor> for Caller {
        fn from(actor: &Actor) -> Self {
            actor.clone().into()
        }
    }

    impl AsActor for Caller {
        fn as_actor(&self) -> Cow<'_, Actor> {
            Cow::Owned(Actor::from(self))
        }

        fn tenant(&self) -> &str {
            &self.tenant
        }

        fn principal(&self) -> &str {
            &self.principal
        }
    }
}

pub mod credential {
    pub use crate::credential::{SecretLocation as SecretPlace, SecretStores as Places};
}

pub mod oidc {
    use std::time::Duration;

    use super::caller::Caller;
    use crate::oidc::{
        BrowserSignIn, Callback, DeviceLogin, DeviceSignIn, Login, Provider, SignInError, Tokens,
    };

    #[deprecated(note = "use `Login`")]
    #[derive(Clone, Debug)]
    pub struct SignedIn {
        pub caller: Caller,
        pub tokens: Tokens,
    }

    impl From<Login> for SignedIn {
        fn from(Login { caller, tokens }: Login) -> Self {
            Self { caller: caller.into(), tokens }
        }
    }

    impl From<SignedIn> for Login {
        fn from(SignedIn { caller, tokens }: SignedIn) -> Self {
            Self { caller: caller.into(), tokens }
        }
    }

    #[deprecated(note = "use `DeviceLogin`")]
    #[derive(Clone, Debug)]
    pub enum DevicePoll {
        Pending(Duration),
        SignedIn(Box<SignedIn>),
    }

    impl Provider {
        #[deprecated(note = "use `identify`")]
        pub async fn sign_in(&self, token: &str) -> Result<Caller, SignInError> {
            Ok(self.identify(token).await?.caller.into())
        }

        #[deprecated(note = "use `refresh_login`")]
        pub async fn refresh(&self, tokens: &Tokens) -> Result<SignedIn, SignInError> {
            self.refresh_login(tokens).await.map(SignedIn::from)
        }

        #[deprecated(note = "use `finish_browser_login`")]
        pub async fn finish_browser_sign_in(
            &self,
            sign_in: &BrowserSignIn,
            callback: &Callback,
        ) -> Result<SignedIn, SignInError> {
            self.finish_browser_login(sign_in, callback).await.map(SignedIn::from)
        }

        #[deprecated(note = "use `poll_device_login`")]
        pub async fn poll_device(
            &self,
            sign_in: &mut DeviceSignIn,
        ) -> Result<DevicePoll, SignInError> {
            Ok(match self.poll_device_login(sign_in).await? {
                DeviceLogin::Pending(interval) => DevicePoll::Pending(interval),
                DeviceLogin::Complete(login) => DevicePoll::SignedIn(Box::new((*login).into())),
            })
        }

        #[deprecated(note = "use `wait_for_device_login`")]
        pub async fn wait_for_device(
            &self,
            sign_in: DeviceSignIn,
        ) -> Result<SignedIn, SignInError> {
            self.wait_for_device_login(sign_in).await.map(SignedIn::from)
        }
    }
}

pub mod policy {
    use super::caller::Caller;
    use crate::caller::Actor;
    use crate::policy::{PerActor, RepositoryAttributes};

    impl RepositoryAttributes<'_> {
        /// The id of a repository that only a forge has so far.
        pub const NOT_ADDED: uuid::Uuid = uuid::Uuid::nil();
    }

    #[deprecated(note = "use `PerActor`")]
    pub struct PerCaller<B, V>(PerActor<B, V>);

    impl<B: PartialEq, V: Clone> PerCaller<B, V> {
        pub fn get(&self, caller: &Caller, basis: B, find: impl FnOnce(&Caller, &B) -> V) -> V {
            self.0
                .get(&Actor::from(caller), basis, |actor, basis| find(&Caller::from(actor), basis))
        }
    }

    impl<B, V> Default for PerCaller<B, V> {
        fn default() -> Self {
            Self(PerActor::default())
        }
    }
}

pub mod session {
    use serde::{Deserialize, Serialize};
    use time::OffsetDateTime;

    use super::caller::Caller;
    use crate::audit::Digest;
    use crate::session::StoredSession;
    use crate::token::{RandomnessError, Secret};

    #[deprecated(note = "use `StoredSession`")]
    #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename_all = "camelCase")]
    pub struct Session {
        pub caller: Caller,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub administrator: Option<Digest>,
        #[serde(with = "time::serde::timestamp")]
        pub expires_at: OffsetDateTime,
    }

    impl Session {
        pub fn new(caller: Caller, administrator: Option<Digest>, now: OffsetDateTime) -> Self {
            StoredSession::new(caller.into(), administrator, now).into()
        }

        pub fn key() -> Result<(Secret, Digest), RandomnessError> {
            StoredSession::key()
        }

        pub fn hash(cookie: &str) -> Digest {
            StoredSession::hash(cookie)
        }
    }

    impl From<StoredSession> for Session {
        fn from(StoredSession { caller, administrator, expires_at, .. }: StoredSession) -> Self {
            Self { caller: caller.into(), administrator, expires_at }
        }
    }

    impl From<Session> for StoredSession {
        fn from(Session { caller, administrator, expires_at }: Session) -> Self {
            Self { caller: caller.into(), administrator, expires_at, recheck: None, proxied: None }
        }
    }
}

mod token {
    use time::OffsetDateTime;

    use super::caller::Caller;
    use crate::caller::Actor;
    use crate::token::{Lineage, PresentedToken, TokenError, TokenRecord};

    impl TokenRecord {
        #[deprecated(note = "use `authenticate`")]
        pub fn sign_in(
            &self,
            presented: &PresentedToken,
            now: OffsetDateTime,
        ) -> Result<Caller, TokenError> {
            self.authenticate(presented, now).map(Caller::from)
        }
    }

    impl Lineage {
        #[deprecated(note = "use `actor`")]
        pub fn caller(&self, person: Option<&Caller>) -> Option<Caller> {
            self.actor(person.map(Actor::from).as_ref()).map(Caller::from)
        }
    }
}
