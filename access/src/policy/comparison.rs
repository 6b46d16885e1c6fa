//! Finds the decisions that differ between two sets of policies.
//!
//! A decision can differ only where a policy applies that one of the sets lacks. So these policies are evaluated first,
//! and the shared ones only on the resources that they have matched. Each policy is evaluated alone, because a single
//! one divides the repositories into few classes, while a list of them distinguishes every repository that it names.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Instant;

use super::entities::Principal;
use super::error::PolicyError;
use super::layer::{AnalysedPolicy, Layer, Outcome};
use super::resource::{RepositoryAttributes, Resource};
use super::{PolicyEvaluator, refusal};
use crate::action::{Action, ResourceKind};
use crate::caller::Actor;

/// A policy classifies all repositories, and keeps the result, once it is needed for one in this many.
const SHARE_OF_ALL: usize = 8;

/// The resources on which an action becomes allowed, or denied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    pub action: Action,
    /// Whether the new policies allow the action; the old ones decide the opposite.
    pub allowed: bool,
    /// Ascending indexes into the repositories or, for an action on another kind, into the other resources.
    pub places: Vec<usize>,
}

pub struct Comparison<'a> {
    /// The old policies and the new ones.
    sides: [&'a PolicyEvaluator; 2],
    repositories: &'a [RepositoryAttributes<'a>],
    changed: Vec<Rule>,
    shared: Vec<Rule>,
}

struct Rule {
    layer: Layer,
    /// Whether each side has the policy.
    sides: [bool; 2],
    /// The actions in its scope, in groups that get the same decision.
    actions: Vec<Vec<Action>>,
    classes: OnceCell<Vec<Vec<usize>>>,
}

/// The resources on which a policy takes effect for some actions.
struct Match<'a> {
    rule: &'a Rule,
    actions: &'a [Action],
    places: Vec<usize>,
}

/// A caller with one set of roles and groups, and the policies that are known to match.
struct Case<'a> {
    principals: [Principal; 2],
    matches: Vec<Match<'a>>,
}

impl<'a> Comparison<'a> {
    pub fn new(
        sides: [&'a PolicyEvaluator; 2],
        repositories: &'a [RepositoryAttributes<'a>],
    ) -> Result<Self, PolicyError> {
        let mut rules = BTreeMap::<String, Rule>::new();
        for (side, evaluator) in sides.into_iter().enumerate() {
            for policy in &evaluator.policies {
                let text = policy.text();
                let mut rule = match rules.remove(&text) {
                    Some(rule) => rule,
                    None => Rule::new(policy, evaluator)?,
                };
                rule.sides[side] = true;
                rules.insert(text, rule);
            }
        }
        let (shared, changed) = rules.into_values().partition(|rule| rule.sides == [true; 2]);
        Ok(Self { sides, repositories, changed, shared })
    }

    /// Returns a caller's differences on the repositories and on `others`, or `None` once the deadline has passed.
    pub fn differences(
        &self,
        caller: &Actor,
        others: &[Resource<'_>],
        deadline: Option<Instant>,
    ) -> Result<Option<Vec<Difference>>, PolicyError> {
        let mut cases = self.cases(caller)?;
        let is_late = || deadline.is_some_and(|deadline| Instant::now() >= deadline);
        let all = Vec::from_iter(0..self.repositories.len());
        for rule in &self.changed {
            if is_late() {
                return Ok(None);
            }
            for actions in &rule.actions {
                for case in &mut cases {
                    self.evaluate(case, rule, actions, &all, others)?;
                }
            }
        }
        let mut touched = BTreeSet::new();
        let mut is_matched = vec![false; all.len()];
        for one in cases.iter().flat_map(|case| &case.matches) {
            touched.extend(one.actions.iter().copied());
            if one.actions[0].resource() == ResourceKind::Repository {
                one.places.iter().for_each(|place| is_matched[*place] = true);
            }
        }
        touched.retain(|action| refusal(caller, *action, action.resource()).is_none());
        let matched = Vec::from_iter(all.into_iter().filter(|place| is_matched[*place]));
        for rule in &self.shared {
            if is_late() {
                return Ok(None);
            }
            for actions in rule.actions.iter().filter(|all| all.iter().any(|a| touched.contains(a)))
            {
                for case in &mut cases {
                    self.evaluate(case, rule, actions, &matched, others)?;
                }
            }
        }
        let all_others = Vec::from_iter(0..others.len());
        let mut differences = Vec::new();
        for action in touched {
            let (places, count) = match action.resource() {
                ResourceKind::Repository => (&matched, self.repositories.len()),
                _ => (&all_others, others.len()),
            };
            let decisions = [0, 1].map(|side| {
                Vec::from_iter(cases.iter().map(|case| case.decide(side, action, count)))
            });
            let allows = |side: usize, place: usize| decisions[side].iter().all(|one| one[place]);
            for allowed in [true, false] {
                let differs =
                    |place: &usize| allows(1, *place) == allowed && allows(0, *place) != allowed;
                let places = Vec::from_iter(places.iter().copied().filter(differs));
                differences.extend((!places.is_empty()).then_some(Difference {
                    action,
                    allowed,
                    places,
                }));
            }
        }
        Ok(Some(differences))
    }

    /// A narrowed token has several cases. An action is allowed only if every case allows it.
    fn cases(&self, caller: &Actor) -> Result<Vec<Case<'_>>, PolicyError> {
        let mut cases = Vec::new();
        for caller in caller.cases() {
            let [before, after] = self.sides.map(|side| side.types.principal(&caller));
            cases.push(Case { principals: [before?, after?], matches: Vec::new() });
        }
        Ok(cases)
    }

    /// Adds the resources on which a policy takes effect to a case. Of the repositories, it needs only those at `wanted`.
    fn evaluate<'r>(
        &self,
        case: &mut Case<'r>,
        rule: &'r Rule,
        actions: &'r [Action],
        wanted: &[usize],
        others: &[Resource<'_>],
    ) -> Result<(), PolicyError> {
        // The rule was made from the first side that has it.
        let side = usize::from(!rule.sides[0]);
        let evaluator = self.sides[side];
        let principal = &case.principals[side];
        if !rule.layer.applies_to(principal) {
            return Ok(());
        }
        let kind = actions[0].resource();
        let action = evaluator.types.action(actions[0]);
        let takes_effect = |resource: &Resource<'_>| -> Result<bool, PolicyError> {
            let verdict = rule.layer.under_all_names(resource, |former_name| {
                evaluator.evaluate(&rule.layer, principal, &action, resource, former_name)
            })?;
            Ok(verdict.outcome != Outcome::Silent)
        };
        let mut places = Vec::new();
        if kind == ResourceKind::Repository {
            let count = self.repositories.len();
            let own = OnceCell::new();
            let classes = if wanted.len() * SHARE_OF_ALL < count || rule.layer.view.reads_caller() {
                own.get_or_init(|| self.classes(rule, principal, wanted))
            } else {
                rule.classes
                    .get_or_init(|| self.classes(rule, principal, &Vec::from_iter(0..count)))
            };
            for class in classes {
                if takes_effect(&Resource::Repository(self.repositories[class[0]]))? {
                    places.extend_from_slice(class);
                }
            }
        } else {
            for (place, resource) in others.iter().enumerate() {
                if resource.kind() == kind && takes_effect(resource)? {
                    places.push(place);
                }
            }
        }
        if !places.is_empty() {
            case.matches.push(Match { rule, actions, places });
        }
        Ok(())
    }

    fn classes(&self, rule: &Rule, principal: &Principal, places: &[usize]) -> Vec<Vec<usize>> {
        let view = &rule.layer.view;
        let mut classes = HashMap::<_, Vec<usize>>::new();
        for place in places {
            let repository = &self.repositories[*place];
            let former_names = view.former_names(repository).iter();
            let former = former_names.map(|name| view.former_class(principal, repository, name));
            let class = (view.class(principal, repository), Vec::from_iter(former));
            classes.entry(class).or_default().push(*place);
        }
        classes.into_values().collect()
    }
}

impl Rule {
    fn new(policy: &AnalysedPolicy, evaluator: &PolicyEvaluator) -> Result<Self, PolicyError> {
        let mut layer = policy.layer()?;
        layer.view.membership.clone_from(&evaluator.membership);
        let reads_action = policy.reads_action();
        let mut actions = Vec::<Vec<Action>>::new();
        for action in Action::ALL.iter().copied() {
            let kind = action.resource();
            if !policy.covers(&evaluator.types.action(action)) || !policy.covers_kind(kind) {
                continue;
            }
            match actions.iter().position(|all| !reads_action && all[0].resource() == kind) {
                Some(group) => actions[group].push(action),
                None => actions.push(vec![action]),
            }
        }
        Ok(Self { layer, sides: [false; 2], actions, classes: OnceCell::new() })
    }
}

impl Case<'_> {
    /// Returns whether the matching policies of one side allow an action, for each of `count` resources.
    fn decide(&self, side: usize, action: Action, count: usize) -> Vec<bool> {
        let mut allowed = vec![false; count];
        for outcome in [Outcome::Permitted, Outcome::Forbidden] {
            let allows = outcome == Outcome::Permitted;
            for Match { rule, actions, places } in &self.matches {
                if rule.sides[side] && rule.layer.strongest == outcome && actions.contains(&action)
                {
                    places.iter().for_each(|place| allowed[*place] = allows);
                }
            }
        }
        allowed
    }
}
