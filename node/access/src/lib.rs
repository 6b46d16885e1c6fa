//! Access control: identifies callers, and applies the policies.
//!
//! Access control is off unless the configuration has an administrator token or an identity
//! provider. The server is then private to this machine, and every caller may do everything.
//!
//! - For each request, [`Access`] turns a token or session into a caller, decides what that caller may do and find, and
//!   records the decision in the audit log. It joins the rules of `aeterna_access` with the catalog and the settings.
//! - [`sets`] has the names and members of repository sets, which both searches and policies use.

mod accounts;
mod administrator;
mod alert_destinations;
mod alert_owners;
mod arrivals;
mod callers;
mod credentials;
mod documents;
mod github;
mod grants;
pub mod identities;
mod limits;
mod links;
mod logins;
mod outage;
mod policies;
mod policy_names;
mod policy_sets;
mod proxy;
mod readers;
mod rechecks;
mod replay;
mod request_resource;
mod roles;
mod sessions;
pub mod sets;
mod settings;
mod sign_in;
mod sign_in_audit;
mod unknown_names;
mod unsearched;
mod visitors;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_access::audit::{AuditEvent, Object};
use aeterna_access::networks::Networks;
use aeterna_access::policy::{Decision, RepositoryAttributes, Resource};
use aeterna_access::{Action, Actor, SignInMethod};
use aeterna_index::RepositoryId;
use aeterna_index::search::{EVERY_ACCOUNT, Visible};
use aeterna_macros::SendSync;
use aeterna_node_cache::visible::{Inputs, VisibleSets, attributes_of, forges_allow};
use aeterna_node_config::suggestion;
use aeterna_query::{About, Query};
use aeterna_repo::catalog::CatalogError;
use aeterna_repo::collection::{
    ACCOUNTS, ISSUES, PULL_REQUESTS, belongs_to_code, collection, tenant_of,
};
use aeterna_repo::{RepoManager, Repository};
use parking_lot::RwLock;

use self::accounts::VisibleAccounts;
pub use self::alert_owners::{Permission, PermissionsUnavailable};
use self::callers::Callers;
pub use self::github::GitHubFailure;
use self::grants::Grants;
use self::limits::Limits;
pub use self::limits::network;
pub use self::limits::{Exceeded, InProgress};
use self::links::LinkOptions;
pub use self::links::is_valid_login;
use self::policies::Policies;
pub use self::policies::{PolicyChange, PolicyChangeError};
pub use self::proxy::ProxyFailure;
use self::readers::ForgeReaders;
pub use self::rechecks::CheckFailure;
pub use self::replay::Preview;
pub use self::request_resource::request_resource;
pub use self::settings::AccessError;
use self::sign_in::SignInMethods;
pub use self::sign_in::{SignInFailure, encode_caller};
use self::sign_in_audit::RefusedSignIns;
use self::unsearched::MissedEntries;
use self::visitors::Visitors;

const EXPIRE_EVERY: Duration = Duration::from_secs(3600);

#[derive(SendSync)]
pub struct Access {
    manager: Arc<RepoManager>,
    /// `None` if access control is off.
    control: Option<Control>,
    /// The only repositories of some principals, on the local server.
    confined: RwLock<HashMap<String, Arc<HashSet<RepositoryId>>>>,
}

struct Control {
    methods: SignInMethods,
    policies: Arc<Policies>,
    readers: ForgeReaders,
    links: LinkOptions,
    visible: VisibleSets,
    withheld: VisibleSets,
    visible_accounts: VisibleAccounts,
    missed: MissedEntries,
    /// `None` unless callers may read without a sign-in.
    visitors: Option<Visitors>,
    trusted_proxies: Networks,
    limits: Limits,
    grants: Grants,
    callers: Callers,
    refused: RefusedSignIns,
    /// Days to keep audit records; 0 keeps them forever.
    audit_days: u64,
}

impl Access {
    pub fn is_on(&self) -> bool {
        self.control.is_some()
    }

    /// Lets a principal of a server without access control find only these repositories; `None` drops the entry.
    pub fn confine(&self, principal: &str, repositories: Option<HashSet<RepositoryId>>) {
        let mut confined = self.confined.write();
        match repositories {
            Some(ids) => _ = confined.insert(principal.to_owned(), Arc::new(ids)),
            None => _ = confined.remove(principal),
        }
    }

    fn confinement(&self, caller: &Actor) -> Option<Arc<HashSet<RepositoryId>>> {
        self.confined.read().get(&caller.principal).cloned()
    }

    /// Decides whether a caller may perform an action. `None` means that no policy applies and
    /// everything is allowed.
    pub fn decide(
        &self,
        caller: &Actor,
        action: Action,
        resource: &Resource<'_>,
    ) -> Option<Decision> {
        let control = self.control_of(caller)?;
        if let Resource::Repository(repository) = resource
            && self.hides(caller, RepositoryId(repository.id))
        {
            return Some(Decision::hidden(action));
        }
        Some(control.policies.now().decide(caller, action, resource))
    }

    /// Returns whether a forge, a token's grant or the rule for visitors hides a repository regardless of the policies.
    pub fn hides(&self, caller: &Actor, id: RepositoryId) -> bool {
        self.control_of(caller).is_some_and(|control| {
            !forges_allow(control.readers.now().as_deref(), caller, id)
                || !control.ceiling(caller).allows(id)
        })
    }

    /// Checks that a role appears in the policies, as any other role would allow nothing. The error
    /// suggests a similar name.
    pub fn check_role(&self, role: &str) -> Result<(), String> {
        let Some(control) = &self.control else { return Ok(()) };
        let policies = control.policies.now();
        let known = policies.roles();
        if known.contains(role) {
            return Ok(());
        }
        let suggestion = suggestion(role, known.iter().copied());
        Err(format!("no policy names the role `{role}`, so it allows nothing{suggestion}"))
    }

    pub fn allows(&self, caller: &Actor, action: Action, resource: &Resource<'_>) -> bool {
        self.decide(caller, action, resource).is_none_or(|decision| decision.allowed)
    }

    /// Returns whether a caller may find a repository, its issues or its pull requests. [`Self::visible`] answers this for all
    /// repositories of a node at once.
    pub fn may_find(&self, caller: &Actor, repository: &Repository) -> bool {
        let tenant = tenant_of(&repository.tenant);
        if tenant != caller.tenant {
            return false;
        }
        let Some(control) = self.control_of(caller) else {
            return self.confinement(caller).is_none_or(|ids| ids.contains(&repository.id));
        };
        let attributes = RepositoryAttributes { tenant, ..attributes_of(repository) };
        if !belongs_to_code(&repository.tenant) {
            return self.may_find_described(caller, attributes);
        }
        // Issues and pull requests need the forge's permission for themselves, and all permissions for their code.
        let Some(readers) = control.readers.now() else { return false };
        let Some(code) = readers.issues.get(&repository.id) else { return false };
        let default_branch = readers.default_branches.get(code).map_or("", String::as_str);
        let code = RepositoryAttributes { id: code.0, default_branch, ..attributes };
        forges_allow(Some(&*readers), caller, repository.id)
            && self.may_find_described(caller, code)
    }

    /// Like [`Self::may_find`], for a repository of the caller's tenant that is given by its attributes.
    pub fn may_find_described(&self, caller: &Actor, repository: RepositoryAttributes<'_>) -> bool {
        self.allows(caller, Action::SearchRepository, &Resource::Repository(repository))
    }

    /// Returns whether the policies would let a caller find a repository that is not on this
    /// server.
    pub fn would_find(&self, caller: &Actor, repository: RepositoryAttributes<'_>) -> bool {
        let Some(control) = self.control_of(caller) else { return true };
        if caller.grant().is_some() {
            return false;
        }
        let resource = Resource::Repository(repository);
        control.policies.now().decide(caller, Action::SearchRepository, &resource).allowed
    }

    pub fn begin(&self, caller: &Actor) -> Result<Option<InProgress>, Exceeded> {
        match &self.control {
            Some(control) => control.limits.begin(caller, Instant::now()),
            None => Ok(None),
        }
    }

    /// Returns the repositories on this node that the caller may find.
    pub fn visible(&self, caller: &Actor, about: About) -> Visible {
        if about.is_of_accounts() {
            self.visible_accounts(caller)
        } else {
            self.visible_in(caller, collection_of(caller, about))
        }
    }

    /// Like [`Self::visible`], for the collection that a query searches.
    pub fn visible_for(&self, caller: &Actor, query: &Query) -> Visible {
        if query.searches_pull_requests() {
            self.visible_in(caller, collection(&caller.tenant, PULL_REQUESTS))
        } else {
            self.visible(caller, query.about())
        }
    }

    /// Returns the repositories on this node that a query would search for the caller, if the permissions from their forge
    /// had not expired or changed. Polls then read this caller's lists first.
    pub fn withheld_for(&self, caller: &Actor, query: &Query) -> Arc<HashSet<RepositoryId>> {
        let Some(control) = self.control_of(caller) else { return Arc::default() };
        if control.readers.now().is_none() || query.about().is_of_accounts() {
            return Arc::default();
        }
        let known_as = caller.clone().with_tenant(if query.searches_pull_requests() {
            collection(&caller.tenant, PULL_REQUESTS)
        } else {
            collection_of(caller, query.about())
        });
        let read = || self.inputs(control, &known_as).of_withheld();
        let withheld = control.withheld.of(caller, &known_as, &read, &|| self.manager.unindexed());
        if !withheld.is_empty() {
            control.readers.note_waiting(caller);
        }
        withheld
    }

    fn inputs(&self, control: &Control, known_as: &Actor) -> Inputs {
        let policies = control.policies.now();
        let ceiling = control.ceiling(known_as);
        let (readers, reader_changes) = control.readers.with_changes();
        Inputs::now(&self.manager, &known_as.tenant, policies, ceiling, readers, reader_changes)
    }

    fn visible_in(&self, caller: &Actor, collection: String) -> Visible {
        if let Some(control) = self.control_of(caller) {
            let known_as = caller.clone().with_tenant(collection);
            let read = || self.inputs(control, &known_as);
            let unindexed = || self.manager.unindexed();
            return Visible::Only(control.visible.of(caller, &known_as, &read, &unindexed));
        }
        let of_tenant = self.manager.visible(&collection);
        match self.confinement(caller) {
            Some(ids) => Visible::Only(Arc::new(
                ids.iter().copied().filter(|id| of_tenant.contains(id)).collect(),
            )),
            None => of_tenant,
        }
    }

    /// Returns the users and organisations that the caller may find, and the repositories on this
    /// node that contain their documents.
    fn visible_accounts(&self, caller: &Actor) -> Visible {
        let of_tenant = self.manager.visible(&collection(&caller.tenant, ACCOUNTS));
        match (self.control_of(caller), of_tenant) {
            (Some(control), of_tenant) => {
                let policies = control.policies.now();
                let readers = control.readers.now();
                let ceiling = control.ceiling(caller);
                control.visible_accounts.of(policies, readers, caller, ceiling, of_tenant)
            }
            (None, Visible::Only(ids)) if !ids.is_empty() => {
                Visible::Only(Arc::new(ids.iter().copied().chain([EVERY_ACCOUNT]).collect()))
            }
            (None, of_tenant) => of_tenant,
        }
    }

    /// Returns the access control that applies to a caller. The administrator token is exempt
    /// (`None`), so that it can replace policies that lock everybody out.
    fn control_of(&self, caller: &Actor) -> Option<&Control> {
        if caller.sign_in == SignInMethod::AdministratorToken {
            return None;
        }
        self.control.as_ref()
    }

    /// Returns whether decisions about a caller go into the audit log. Only callers who have signed
    /// in are audited.
    pub fn records(&self, caller: &Actor) -> bool {
        let unnamed = [SignInMethod::Local, SignInMethod::Node, SignInMethod::Visitor];
        self.is_on() && !unnamed.contains(&caller.sign_in)
    }

    /// Records a decision in the audit log. If this fails, the action must not be performed.
    pub async fn record(
        &self,
        caller: &Actor,
        action: Action,
        object: &Object,
        operation: &str,
        allowed: bool,
    ) -> Result<(), CatalogError> {
        self.record_as(caller, action.name(), object, operation, allowed).await
    }

    /// Like [`Self::record`], but takes the action's name, so it can record actions that policies do not define.
    pub async fn record_as(
        &self,
        caller: &Actor,
        action: &str,
        object: &Object,
        operation: &str,
        allowed: bool,
    ) -> Result<(), CatalogError> {
        if !self.records(caller) {
            return Ok(());
        }
        let event =
            AuditEvent::decision(caller, Action::SearchRepository, object, operation, allowed);
        let event = AuditEvent { action: action.to_owned(), ..event };
        self.manager.catalog().append_audit(&[event]).await.map(drop)
    }

    /// Regularly deletes audit records that are older than configured.
    pub async fn expire_audit(self: Arc<Self>) {
        let days = self.control.as_ref().map_or(0, |control| control.audit_days);
        let Ok(days @ 1..) = i64::try_from(days) else { return };
        loop {
            let catalog = self.manager.catalog();
            let expired = async {
                let now = catalog.clock().await?.trusted();
                catalog.expire_audit(now.saturating_sub(time::Duration::days(days))).await
            };
            match expired.await {
                Ok(0) => {}
                Ok(expired) => tracing::info!(expired, "expired audit records"),
                Err(error) => tracing::warn!(%error, "cannot expire audit records"),
            }
            tokio::time::sleep(EXPIRE_EVERY).await;
        }
    }
}

fn collection_of(caller: &Actor, about: About) -> String {
    match about {
        About::Code | About::Any => caller.tenant.clone(),
        About::Tickets(_) => collection(&caller.tenant, ISSUES),
    }
}
