//! The identity and roles under which an operation runs.

mod encoding;

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use self::encoding::EncodedActor;
use crate::action::Scope;
use crate::memberships::Memberships;
use crate::reader::RepositoryGrant;

/// Tenant of a server without access control, and of all data from before there were tenants.
pub const DEFAULT_TENANT: &str = "default";
/// Role that may request repositories and search those of its tenant.
pub const DEVELOPER: &str = "developer";
/// Role that approves requests and manages the repositories of its tenant.
pub const LEAD: &str = "lead";
/// Role that manages identities and policies.
pub const ADMINISTRATOR: &str = "administrator";
/// Role that runs the cluster and reads no code.
pub const OPERATOR: &str = "operator";
/// Principal of all callers who have not signed in. Nobody can sign in with this name.
pub const VISITOR: &str = "(visitor)";

/// The caller of an operation. Created when a request arrives, and passed to every operation that the request causes.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "EncodedActor", into = "EncodedActor")]
pub struct Actor {
    /// Name of the person or service, unique in its tenant.
    pub principal: String,
    pub tenant: String,
    /// For a narrowed token, only the roles that it shares with its owner. The same holds for the groups.
    pub roles: BTreeSet<String>,
    pub groups: BTreeSet<String>,
    pub sign_in: SignInMethod,
    /// Scopes that restrict what the roles allow; `None` for no restriction.
    pub scopes: Option<BTreeSet<Scope>>,
    /// Id of the request; empty for the node's own work.
    pub request_id: String,
    /// See [`Self::required_memberships`].
    pub(crate) restrictions: Option<Vec<Memberships>>,
    /// See [`Self::address`].
    pub(crate) address: Option<IpAddr>,
    /// See [`Self::with_issued_name`].
    pub(crate) has_issued_name: bool,
    pub(crate) grant: Option<Box<RepositoryGrant>>,
}

/// A node refuses a caller whose method it does not know.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum SignInMethod {
    /// No sign-in: the server has no access control and only serves its own machine.
    Local,
    /// The node itself, for its own work.
    Node,
    /// The administrator token from the configuration.
    AdministratorToken,
    Token(Uuid),
    OpenId,
    /// A proxy in front of the server has signed the person in.
    Proxy,
    #[serde(rename = "github")]
    GitHub,
    /// No sign-in, on a server with access control that lets visitors read.
    Visitor,
}

impl SignInMethod {
    /// Returns the name in the API, and the value of `context.signIn` in policies.
    pub fn name(self) -> &'static str {
        match self {
            Self::Local => "local",
            Self::Node => "node",
            Self::AdministratorToken => "administratorToken",
            Self::Token(_) => "token",
            Self::OpenId => "openId",
            Self::Proxy => "proxy",
            Self::GitHub => "github",
            Self::Visitor => "visitor",
        }
    }

    /// Returns whether the method signs in a person through another service. The catalog records their last sign-in.
    pub fn is_person(self) -> bool {
        matches!(self, Self::OpenId | Self::Proxy | Self::GitHub)
    }
}

impl Actor {
    /// Returns a caller without roles and groups.
    pub fn new(
        tenant: impl Into<String>,
        principal: impl Into<String>,
        sign_in: SignInMethod,
    ) -> Self {
        Self {
            principal: principal.into(),
            tenant: tenant.into(),
            roles: BTreeSet::new(),
            groups: BTreeSet::new(),
            sign_in,
            scopes: None,
            request_id: String::new(),
            restrictions: None,
            address: None,
            has_issued_name: false,
            grant: None,
        }
    }

    /// Returns the caller for a server without access control, with every role.
    pub fn local() -> Self {
        let roles = [DEVELOPER, LEAD, ADMINISTRATOR, OPERATOR].map(str::to_owned);
        Self::new(DEFAULT_TENANT, "local", SignInMethod::Local).with_roles(roles.into())
    }

    /// Returns a caller who has not signed in. It has only the scope `Search`, so no policy can let it change anything.
    pub fn visitor(address: Option<IpAddr>) -> Self {
        let visitor = Self::new(DEFAULT_TENANT, VISITOR, SignInMethod::Visitor);
        Self { address, scopes: Some([Scope::Search].into()), ..visitor }
    }

    pub fn is_visitor(&self) -> bool {
        self.sign_in == SignInMethod::Visitor
    }

    /// Returns the address by which a visitor's requests are limited. It is not stored, and not sent to other nodes.
    pub fn address(&self) -> Option<IpAddr> {
        self.address
    }

    pub fn in_request(self, request_id: impl Into<String>) -> Self {
        Self { request_id: request_id.into(), ..self }
    }

    pub fn with_principal(self, principal: impl Into<String>) -> Self {
        Self { principal: principal.into(), ..self }
    }

    pub fn with_tenant(self, tenant: impl Into<String>) -> Self {
        Self { tenant: tenant.into(), ..self }
    }

    pub fn with_sign_in(self, sign_in: SignInMethod) -> Self {
        Self { sign_in, ..self }
    }

    pub fn with_roles(self, roles: BTreeSet<String>) -> Self {
        Self { roles, ..self }
    }

    pub fn with_groups(self, groups: BTreeSet<String>) -> Self {
        Self { groups, ..self }
    }

    pub fn with_scopes(self, scopes: Option<BTreeSet<Scope>>) -> Self {
        Self { scopes, ..self }
    }
}
