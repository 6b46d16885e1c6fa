//! Names the role that a caller lacks for an action, and the permission that new policies would take away. The answers
//! depend on no repository, and so reveal none.

use aeterna_access::caller::{ADMINISTRATOR, DEVELOPER, LEAD, OPERATOR};
use aeterna_access::policy::{Holder, Permission, PolicyEvaluator, Resource};
use aeterna_access::{Action, Actor};

use super::Access;

impl Access {
    /// Returns a clause that names the missing role or scope, if the caller may perform an action on no resource.
    /// It names only built-in roles, because the others are known only to those who may read the policies.
    pub fn missing_role(&self, caller: &Actor, action: Action) -> Option<String> {
        if caller.is_visitor() {
            return None;
        }
        let policies = self.control_of(caller)?.policies.now();
        if caller.scopes.as_ref().is_some_and(|scopes| !scopes.contains(&action.scope())) {
            return Some(format!("it needs a token with the scope `{}`", action.scope().as_str()));
        }
        if policies.has_permit_for(caller, action) {
            return None;
        }
        let is_allowed = |role: &&str| {
            let holder = Holder::Role((*role).to_owned());
            policies.permission(&caller.tenant, &holder, action) != Permission::None
        };
        let roles = [DEVELOPER, LEAD, ADMINISTRATOR, OPERATOR].into_iter().filter(is_allowed);
        Some(match roles.collect::<Vec<_>>().join("` or `").as_str() {
            "" => "it needs another role or group".to_owned(),
            roles => format!("it needs the role `{roles}`"),
        })
    }

    /// Returns the reason if a caller may not search at all.
    pub fn search_refusal(&self, caller: &Actor) -> Option<String> {
        let missing = self.missing_role(caller, Action::SearchRepository)?;
        Some(format!("you may not search or list repositories: {missing}"))
    }

    /// Returns whether policies and the permissions of forges limit a caller.
    pub fn applies_to(&self, caller: &Actor) -> bool {
        self.control_of(caller).is_some()
    }

    /// Returns the reason if new policies take away a permission that their author needs to undo them.
    pub fn lockout(&self, author: &Actor, new: &PolicyEvaluator) -> Option<String> {
        let in_force = self.control_of(author)?.policies.now();
        [Action::ChangePolicies, Action::ViewPolicies]
            .into_iter()
            .filter(|action| in_force.decide(author, *action, &Resource::Cluster).allowed)
            .map(|action| new.decide(author, action, &Resource::Cluster))
            .find(|decision| !decision.allowed)
            .map(|decision| decision.explain())
    }
}
