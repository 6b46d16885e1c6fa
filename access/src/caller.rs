//! The identity and roles under which an operation runs.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::action::Scope;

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

/// Created when a request arrives, and passed to every operation that the request causes.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Caller {
    /// Name of the person or service, unique in its tenant.
    pub principal: String,
    pub tenant: String,
    /// A narrowed token has a reserved entry here; [`Self::memberships`] returns only the names.
    pub roles: BTreeSet<String>,
    pub groups: BTreeSet<String>,
    pub sign_in: SignIn,
    /// Scopes that restrict what the roles allow; `None` for no restriction.
    pub scopes: Option<BTreeSet<Scope>>,
    /// Id of the request; empty for the node's own work.
    pub request_id: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum SignIn {
    /// No sign-in: the server has no access control and only serves its own machine.
    Local,
    /// The node itself, for its own work.
    Node,
    /// The administrator token from the configuration.
    AdministratorToken,
    Token(Uuid),
    OpenId,
}

impl Caller {
    /// Returns the caller for a server without access control, with every role.
    pub fn local() -> Self {
        Self {
            principal: "local".to_owned(),
            tenant: DEFAULT_TENANT.to_owned(),
            roles: [DEVELOPER, LEAD, ADMINISTRATOR, OPERATOR].map(str::to_owned).into(),
            groups: BTreeSet::new(),
            sign_in: SignIn::Local,
            scopes: None,
            request_id: String::new(),
        }
    }

    pub fn in_request(self, request_id: impl Into<String>) -> Self {
        Self { request_id: request_id.into(), ..self }
    }
}
