//! Policies, which decide with [Cedar](https://www.cedarpolicy.com) what callers may do.
//!
//! `policies/schema.cedarschema` defines what policies can mention, and `policies/default.cedar` has the policies of a
//! new installation. An action that no policy permits is denied, and a `forbid` overrides every `permit`.

mod class;
mod comparison;
mod decision;
mod documents;
mod entities;
mod error;
mod folding;
mod impossible;
mod layer;
mod matrix;
mod mentions;
mod per_caller;
mod predicate;
mod resource;
mod restricting;
mod sets;
mod spellings;
#[cfg(test)]
mod tests;
mod verdict_cache;

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::OnceLock;
use std::thread;

use cedar_policy::{Authorizer, EntityUid};
use uuid::Uuid;

pub use self::comparison::{Comparison, Difference};
pub use self::decision::{Decision, Reason};
pub use self::documents::{MAX_BYTES, MAX_DEPTH};
pub use self::error::{Finding, PolicyError};
pub use self::matrix::{Holder, Permission, PermissionChange, VisitorChange};
pub use self::mentions::{Mention, Mentioned};
pub use self::per_caller::PerActor;
pub use self::resource::{RepositoryAttributes, RequestAttributes, Resource, host_of};
pub use self::sets::{MAX_SETS, Membership};

use self::documents::{Documents, STACK_BYTES};
use self::entities::{EntityTypes, Principal};
use self::folding::Folding;
use self::layer::{ActionPolicies, AnalysedPolicy, Layer, Outcome, Verdict};
use self::matrix::Vocabulary;
use self::restricting::Restricting;
use self::verdict_cache::{ResourceKey, VerdictCache};
use crate::action::{Action, ResourceKind};
use crate::caller::Actor;
use crate::names::Name;

/// Entities, attributes and actions for policies, in Cedar's schema language.
pub const SCHEMA: &str = include_str!("../../../policies/schema.cedarschema");
/// Policies that a new installation starts with.
pub const DEFAULT_POLICIES: &str = include_str!("../../../policies/default.cedar");
pub const DEFAULT_DOCUMENT: &str = "default.cedar";
/// Maximum number of distinct errors that are reported for one set of visible repositories.
const MAX_ERRORS: usize = 16;

/// A set of policies, ready for decisions. It never changes: new documents make a new evaluator.
#[derive(derive_more::Debug)]
#[debug("PolicyEvaluator {{ fingerprint: {fingerprint:?}, .. }}")]
pub struct PolicyEvaluator {
    fingerprint: String,
    warnings: Vec<Finding>,
    impossible: Vec<(String, Finding)>,
    set_errors: BTreeMap<String, Finding>,
    types: EntityTypes,
    authorizer: Authorizer,
    policies: Vec<AnalysedPolicy>,
    actions: BTreeMap<Action, ActionPolicies>,
    vocabulary: Vocabulary,
    names: BTreeSet<Name>,
    mentions: BTreeSet<Mention>,
    restricting: Restricting,
    known: VerdictCache,
    membership: Option<Membership>,
    sets_revision: Option<u128>,
    permits_visitors: OnceLock<bool>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VisibleRepositories {
    /// Ids of the repositories, in the order of the input.
    pub ids: Vec<Uuid>,
    /// The reason why no repository is visible, or the first distinct errors of policies that could not be evaluated.
    pub errors: Vec<String>,
}

impl PolicyEvaluator {
    /// Parses Cedar documents by id, such as a file name. One invalid document rejects all of them, and without
    /// documents everything is denied. This blocks during validation.
    pub fn new(documents: &BTreeMap<String, String>) -> Result<Self, PolicyError> {
        thread::scope(|scope| {
            let thread = thread::Builder::new().name("policies".to_owned()).stack_size(STACK_BYTES);
            let reader = thread
                .spawn_scoped(scope, || Self::read(documents))
                .map_err(PolicyError::internal)?;
            reader.join().unwrap_or_else(|_| Err(PolicyError::internal("reading them panicked")))
        })
    }

    fn read(documents: &BTreeMap<String, String>) -> Result<Self, PolicyError> {
        let Documents { policies, warnings, impossible, sets } = Documents::read(documents)?;
        let mut types = EntityTypes::new()?;
        types.sets = sets.keys().cloned().collect();
        let mut folding = Folding::default();
        let analysed = policies.iter().map(|policy| AnalysedPolicy::new(policy, &mut folding));
        let analysed = analysed.collect::<Result<Vec<_>, _>>()?;
        types.has_folded = folding.is_used;
        let of_action =
            |action: &Action| Ok((*action, ActionPolicies::new(*action, &analysed, &types)?));
        Ok(Self {
            fingerprint: documents::fingerprint(documents),
            warnings,
            impossible,
            set_errors: sets,
            actions: Action::ALL.iter().map(of_action).collect::<Result<_, _>>()?,
            policies: analysed,
            types,
            authorizer: Authorizer::new(),
            vocabulary: Vocabulary::of(&policies),
            names: folding.names,
            mentions: policies.iter().flat_map(mentions::of).collect(),
            restricting: Restricting::find_in(&policies),
            known: VerdictCache::default(),
            membership: None,
            sets_revision: None,
            permits_visitors: OnceLock::new(),
        })
    }

    pub fn builtin() -> Result<Self, PolicyError> {
        Self::new(&BTreeMap::from([(DEFAULT_DOCUMENT.to_owned(), DEFAULT_POLICIES.to_owned())]))
    }

    /// Returns the full names of the repository sets that the policies name.
    pub fn sets(&self) -> &[String] {
        &self.types.sets
    }

    /// Supplies the members of [`Self::sets`]. Without the members, a policy that reads `resource.sets` cannot be
    /// evaluated, and permits nothing. `revision` must change whenever the members change, and becomes part of the
    /// fingerprint. Restrictions take every repository for a member of the `missing` sets, and grants none.
    #[must_use]
    pub fn with_sets(
        mut self,
        revision: u128,
        membership: Membership,
        missing: Vec<String>,
    ) -> Self {
        if self.sets().is_empty() {
            return self;
        }
        for layer in self.actions.values_mut().flat_map(|policies| &mut policies.layers) {
            layer.view.membership = Some(Membership::clone(&membership));
        }
        self.fingerprint = format!("{}-{revision:032x}", self.fingerprint);
        self.known = VerdictCache::default();
        self.permits_visitors = OnceLock::new();
        self.membership = Some(membership);
        self.types.missing_sets = missing;
        self.sets_revision = Some(revision);
        self
    }

    /// Returns the sets that do not exist, as given to [`Self::with_sets`].
    pub fn missing_sets(&self) -> &[String] {
        &self.types.missing_sets
    }

    /// Rejects sets that do not exist, except those that the policies `before` already lack. `similar` suggests a name.
    pub fn check_sets(
        &self,
        before: &Self,
        similar: impl Fn(&str) -> Option<String>,
    ) -> Result<(), PolicyError> {
        let is_new = |name: &String| {
            self.missing_sets().contains(name) && !before.missing_sets().contains(name)
        };
        let mut new = self.set_errors.iter().filter(|(name, _)| is_new(name));
        let Some((name, finding)) = new.next() else { return Ok(()) };
        let advice = match similar(name) {
            Some(meant) => format!("did you mean `{meant}`?"),
            None => "correct the name, or create the set first".to_owned(),
        };
        let message = format!("{}; {advice}", finding.message);
        let first = Finding { message, ..finding.clone() };
        Err(PolicyError::Invalid { first, others: new.count() })
    }

    /// Returns the revision given to [`Self::with_sets`], if the policies name sets.
    pub fn sets_revision(&self) -> Option<u128> {
        self.sets_revision
    }

    /// Returns the SHA-256 of the documents and their ids, in hexadecimal digits.
    pub fn fingerprint(&self) -> &str {
        &self.fingerprint
    }

    /// Returns warnings about valid policies with probable mistakes, such as one that can never apply.
    pub fn warnings(&self) -> &[Finding] {
        &self.warnings
    }

    /// Returns the users, roles and groups that the policies compare with the principal.
    pub fn names(&self) -> &BTreeSet<Name> {
        &self.names
    }

    pub fn mentions(&self) -> &BTreeSet<Mention> {
        &self.mentions
    }

    /// Rejects values that can never occur, because a `forbid` with such a value has no effect. Values that were
    /// already in the policies `before` only cause a warning.
    pub fn check_values(&self, before: &Self) -> Result<(), PolicyError> {
        let is_known = |value: &String| before.impossible.iter().any(|(known, _)| known == value);
        let new = self.impossible.iter().filter(|(value, _)| !is_known(value));
        let new: Vec<Finding> = new.map(|(_, finding)| finding.clone()).collect();
        if new.is_empty() { Ok(()) } else { Err(documents::invalid(new)) }
    }

    /// Decides whether a caller may perform an action. A narrowed token may only if its owner may, too.
    pub fn decide(&self, caller: &Actor, action: Action, resource: &Resource<'_>) -> Decision {
        let mut decision = Decision::denied(action, Reason::Failed);
        for caller in caller.cases() {
            decision = self.decide_for(&caller, action, resource);
            if !decision.allowed {
                break;
            }
        }
        decision
    }

    fn decide_for(&self, caller: &Actor, action: Action, resource: &Resource<'_>) -> Decision {
        if let Some(reason) = refusal(caller, action, resource.kind()) {
            return Decision::denied(action, reason);
        }
        let Some(policies) = self.actions.get(&action) else {
            return Decision::denied(action, Reason::NotPermitted([].into()));
        };
        let known = match self.cached(caller) {
            Ok(known) => known,
            Err(error) => return Decision::failed(action, &error),
        };
        let mut all = Verdict::silent();
        for (number, layer) in policies.layers.iter().enumerate() {
            if !layer.applies_to(&known.principal) {
                continue;
            }
            let principal = &known.principal;
            let verdict = layer.under_all_names(resource, |former_name| {
                let judge =
                    || self.evaluate(layer, principal, &policies.uid, resource, former_name);
                match ResourceKey::of(principal, resource, former_name, &layer.view) {
                    Some(key) => known.verdict((action, number, key), judge),
                    None => judge(),
                }
            });
            match verdict {
                Ok(verdict) => all = all.and(verdict),
                Err(error) => return Decision::failed(action, &error),
            }
        }
        Decision::new(action, all, &policies.permits)
    }

    fn evaluate(
        &self,
        layer: &Layer,
        principal: &Principal,
        action: &EntityUid,
        resource: &Resource<'_>,
        former_name: Option<&str>,
    ) -> Result<Verdict, PolicyError> {
        let resource = self.types.resource(resource, former_name, &layer.view)?;
        let question = principal.decision_input(action, resource)?;
        Ok(layer.evaluate(&self.authorizer, &question))
    }

    /// Returns the repositories for which [`Self::decide`] allows the action. Each layer of policies decides only once
    /// for all repositories that it cannot distinguish.
    pub fn visible<'a>(
        &self,
        caller: &Actor,
        action: Action,
        repositories: impl IntoIterator<Item = RepositoryAttributes<'a>>,
    ) -> VisibleRepositories {
        let Some(required) = caller.required_memberships() else {
            return self.visible_for(caller, action, repositories);
        };
        let mut left: Vec<_> = repositories.into_iter().collect();
        let mut visible = VisibleRepositories::default();
        for memberships in required {
            let caller = caller.with_memberships(memberships.clone());
            let found = self.visible_for(&caller, action, left.iter().copied());
            let ids: HashSet<Uuid> = found.ids.iter().copied().collect();
            left.retain(|repository| ids.contains(&repository.id));
            visible.ids = found.ids;
            visible.report(found.errors);
        }
        visible
    }

    fn visible_for<'a>(
        &self,
        caller: &Actor,
        action: Action,
        repositories: impl IntoIterator<Item = RepositoryAttributes<'a>>,
    ) -> VisibleRepositories {
        if let Some(reason) = refusal(caller, action, ResourceKind::Repository) {
            return VisibleRepositories::failed(Decision::denied(action, reason).explain());
        }
        let Some(policies) = self.actions.get(&action) else {
            return VisibleRepositories::default();
        };
        self.select(caller, policies, repositories)
            .unwrap_or_else(|error| VisibleRepositories::failed(error.to_string()))
    }

    fn select<'a>(
        &self,
        caller: &Actor,
        policies: &ActionPolicies,
        repositories: impl IntoIterator<Item = RepositoryAttributes<'a>>,
    ) -> Result<VisibleRepositories, PolicyError> {
        let principal = self.types.principal(caller)?;
        let layers = policies.layers.iter().filter(|layer| layer.applies_to(&principal));
        let mut layers: Vec<_> =
            layers.map(|layer| (layer, HashMap::new(), HashMap::new())).collect();
        let mut visible = VisibleRepositories::default();
        for repository in repositories {
            let mut outcome = Outcome::Silent;
            for (layer, decided, decided_renamed) in &mut layers {
                if layer.strongest <= outcome {
                    continue;
                }
                let mut judge = |former_name: Option<&str>| -> Result<Outcome, PolicyError> {
                    let resource = Resource::Repository(repository);
                    let verdict =
                        self.evaluate(layer, &principal, &policies.uid, &resource, former_name)?;
                    visible.report(verdict.errors);
                    Ok(verdict.outcome)
                };
                let class = layer.view.class(&principal, &repository);
                let mut known = match decided.entry(class) {
                    Entry::Occupied(entry) => *entry.get(),
                    Entry::Vacant(entry) => *entry.insert(judge(None)?),
                };
                for name in layer.view.former_names(&repository) {
                    let former_class = layer.view.former_class(&principal, &repository, name);
                    let former = match decided_renamed.entry((class, former_class)) {
                        Entry::Occupied(entry) => *entry.get(),
                        Entry::Vacant(entry) => *entry.insert(judge(Some(name.as_str()))?),
                    };
                    known = known.under_both(former);
                }
                outcome = outcome.max(known);
            }
            if outcome == Outcome::Permitted {
                visible.ids.push(repository.id);
            }
        }
        Ok(visible)
    }
}

/// Returns the reason for a denial that can be decided without evaluating policies.
fn refusal(caller: &Actor, action: Action, resource: ResourceKind) -> Option<Reason> {
    if resource != action.resource() {
        return Some(Reason::WrongResource(resource));
    }
    let in_scope = caller.scopes.as_ref().is_none_or(|scopes| scopes.contains(&action.scope()));
    (!in_scope).then(|| Reason::OutOfScope(action.scope()))
}

impl VisibleRepositories {
    fn failed(error: String) -> Self {
        Self { ids: Vec::new(), errors: vec![error] }
    }

    fn report(&mut self, errors: Vec<String>) {
        for error in errors {
            if self.errors.len() < MAX_ERRORS && !self.errors.contains(&error) {
                self.errors.push(error);
            }
        }
    }
}
