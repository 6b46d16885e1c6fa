//! Authorises and records every change of a connection that can widen who reads restricted repositories.

use std::collections::BTreeSet;

use aeterna_access::audit::{AuditEvent, Object};
use aeterna_access::{Action, Actor, SignInMethod, without_secrets};

use super::{ConnectError, Forges};

/// The action that widening needs. Callers who have it can already change who reads any other repository.
pub const WIDEN: Action = Action::ChangePolicies;
/// Maximum bytes of names in one audit record, whose resource is cut after 2,000 characters.
const MAX_NAME_BYTES: usize = 1_800;

/// The caller who changes a connection.
#[derive(Clone, Copy)]
pub struct ChangedBy<'a> {
    pub(super) caller: &'a Actor,
    pub(super) may_widen: bool,
}

impl<'a> ChangedBy<'a> {
    /// `may_widen` says whether the policies allow the caller [`WIDEN`].
    pub fn new(caller: &'a Actor, may_widen: bool) -> Self {
        Self { caller, may_widen }
    }
}

#[derive(Clone, Copy, Debug)]
pub enum Widening {
    /// The policies alone decide from now on.
    Lift,
    /// Another API may change the readers.
    Transfer,
    /// Repositories that the forge gets later are not restricted.
    Disconnect,
    /// Repositories that the requester may not find no longer follow their forge.
    Abandon,
}

impl Widening {
    fn operation(self) -> &'static str {
        match self {
            Self::Lift => "lift-forge-permissions",
            Self::Transfer => "transfer-forge-permissions",
            Self::Disconnect => "end-forge-permissions",
            Self::Abandon => "abandon-hidden-repositories",
        }
    }

    pub(super) fn effect(self) -> &'static str {
        match self {
            Self::Lift => "`--permissions policies` would lift a forge's permissions",
            Self::Transfer => "this connection could replace the permissions of another forge",
            Self::Disconnect => {
                "disconnecting would end the forge's permissions for new repositories"
            }
            Self::Abandon => {
                "repositories that you may not find would no longer follow their forge"
            }
        }
    }
}

impl Forges {
    /// Records the decision with the names of the affected repositories, and fails unless the requester may widen.
    pub(super) async fn authorize(
        &self,
        ChangedBy { caller, may_widen }: ChangedBy<'_>,
        widening: Widening,
        url: &str,
        repositories: &BTreeSet<String>,
    ) -> Result<(), ConnectError> {
        // A server without access control keeps no audit log.
        if caller.sign_in != SignInMethod::Local {
            let url = without_secrets(url);
            let mut lists = lists_of(repositories);
            if lists.is_empty() {
                lists.push(format!("connection to {url}"));
            }
            let event = |name| {
                let object = Object { name, url: Some(url.clone()), id: None };
                AuditEvent::decision(caller, WIDEN, &object, widening.operation(), may_widen)
            };
            let events: Vec<AuditEvent> = lists.into_iter().map(event).collect();
            self.manager.catalog().append_audit(&events).await?;
        }
        if may_widen { Ok(()) } else { Err(ConnectError::Widens(widening)) }
    }
}

/// Joins names into lists that each fit into an audit record.
fn lists_of(names: &BTreeSet<String>) -> Vec<String> {
    let mut lists: Vec<String> = Vec::new();
    for name in names {
        match lists.last_mut() {
            Some(list) if list.len() + name.len() < MAX_NAME_BYTES => {
                list.push_str(", ");
                list.push_str(name);
            }
            _ => lists.push(name.clone()),
        }
    }
    lists
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lists_are_split_and_lose_no_name() {
        let names: BTreeSet<String> = (0..1000).map(|number| format!("acme/r{number}")).collect();
        let lists = lists_of(&names);
        assert!(lists.len() > 1 && lists.iter().all(|list| list.len() < 2_000));
        assert!(
            lists.iter().flat_map(|list| list.split(", ")).eq(names.iter().map(String::as_str))
        );
    }
}
