//! The users and organisations of forges that a caller may find. An account is visible if it is
//! linked to a repository that the caller may find.

use std::collections::HashSet;
use std::sync::{Arc, Weak};

use aeterna_access::policy::{PerActor, PolicyEvaluator, RepositoryAttributes};
use aeterna_access::{Action, Actor};
use aeterna_index::RepositoryId;
use aeterna_index::search::Visible;
use aeterna_node_cache::visible::{Ceiling, forges_allow};
use aeterna_repo::catalog::{AccountSource, Names, Permissions};
use aeterna_repo::collection::behind_sign_in;
use uuid::Uuid;

/// Visible accounts, cached for recent callers.
#[derive(Default)]
pub(crate) struct VisibleAccounts(PerActor<CacheInputs, Arc<HashSet<RepositoryId>>>);

/// Everything besides the caller that the result depends on.
struct CacheInputs {
    policies: Arc<PolicyEvaluator>,
    /// Changed readers get a new address while this exists. An `Arc` would make each change copy them.
    readers: Option<Weak<Permissions>>,
    ceiling: Ceiling,
    /// The repositories that contain the tenant's account documents.
    of_tenant: Arc<HashSet<RepositoryId>>,
}

impl PartialEq for CacheInputs {
    fn eq(&self, other: &Self) -> bool {
        let readers = |basis: &Self| basis.readers.as_ref().map(Weak::as_ptr);
        self.policies.fingerprint() == other.policies.fingerprint()
            && readers(self) == readers(other)
            && self.ceiling == other.ceiling
            && Arc::ptr_eq(&self.of_tenant, &other.of_tenant)
    }
}

impl VisibleAccounts {
    pub(super) fn of(
        &self,
        policies: Arc<PolicyEvaluator>,
        readers: Option<Arc<Permissions>>,
        caller: &Actor,
        ceiling: Ceiling,
        of_tenant: Visible,
    ) -> Visible {
        let Visible::Only(of_tenant) = of_tenant else { return Visible::Only(Arc::default()) };
        let basis = CacheInputs {
            policies,
            readers: readers.as_ref().map(Arc::downgrade),
            ceiling,
            of_tenant,
        };
        Visible::Only(self.0.get(caller, basis, |caller, basis| {
            let mut visible = find(&basis.policies, readers.as_deref(), &basis.ceiling, caller);
            if !visible.is_empty() {
                visible.extend(basis.of_tenant.iter().copied());
            }
            Arc::new(visible)
        }))
    }
}

fn find(
    policies: &PolicyEvaluator,
    readers: Option<&Permissions>,
    ceiling: &Ceiling,
    caller: &Actor,
) -> HashSet<RepositoryId> {
    let Some(readers) = readers else { return HashSet::new() };
    let is_allowed = |id| forges_allow(Some(readers), caller, id);
    let sources = readers.accounts.iter().filter(|(source, _)| source.tenant == caller.tenant);
    let shown: Vec<&(AccountSource, Names)> = sources
        .filter(|(source, _)| is_allowed(source.repository) && ceiling.allows(source.repository))
        .collect();
    let attributes = shown.iter().map(|(source, _)| RepositoryAttributes {
        id: source.repository.0,
        tenant: &source.tenant,
        name: &source.name,
        former_names: &source.former_names,
        public: source.public,
        fork: source.fork,
        archived: source.archived,
        topics: &source.topics,
        description: &source.description,
        default_branch: &source.default_branch,
    });
    let found = policies.visible(caller, Action::SearchRepository, attributes);
    for error in &found.errors {
        tracing::warn!(%error, principal = caller.principal, "a policy hides users and organisations");
    }
    let found: HashSet<Uuid> = found.ids.into_iter().collect();
    let shown = || shown.iter().filter(|(source, _)| found.contains(&source.repository.0));
    let members = Names::union(shown().map(|(_, members)| members));
    let mut visible: HashSet<RepositoryId> = members.documents().collect();
    for (source, _) in shown() {
        visible.extend(&source.of_code);
        // On some forges, people may read a repository's code and not its issues.
        if is_allowed(source.issues) {
            visible.extend(&source.of_issues);
        }
    }
    if !caller.is_visitor() {
        let limited: Vec<RepositoryId> = visible.iter().copied().map(behind_sign_in).collect();
        visible.extend(limited);
    }
    visible
}
