//! Classes of repositories that a set of policies cannot distinguish.
//!
//! This crate is cold, so the functions that run for each repository are `#[inline]`.

use std::collections::{BTreeSet, HashSet};
use std::ops::BitOr;

use cedar_policy::pst::{BinaryOp, Clause, Expr, Literal, Var};
use cedar_policy::{Policy, ResourceConstraint};
use uuid::Uuid;

use super::entities::Principal;
use super::predicate::{Predicate, Text};
use super::resource::RepositoryAttributes;
use super::sets::Membership;
use super::spellings::lowered;
use crate::caller::Actor;

/// Number of predicates whose results a class can hold. Beyond it, the class holds their attributes.
const MAX_PREDICATES: usize = u128::BITS as usize;

/// Bit set of the repository attributes that a policy reads. Attributes with fewer distinct values have lower bits, so
/// layers that read only those are sorted first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Reads(u16);

impl Reads {
    pub(super) const NOTHING: Self = Self(0);
    const PUBLIC: Self = Self(1);
    const FORK: Self = Self(1 << 1);
    const ARCHIVED: Self = Self(1 << 2);
    /// The repository's name if the policies mention it in any spelling, and `OTHER_NAME` otherwise.
    const KNOWN_NAME: Self = Self(1 << 3);
    const TENANT: Self = Self(1 << 4);
    const DEFAULT_BRANCH: Self = Self(1 << 5);
    /// The results of the [`Predicate`]s in the policies.
    pub(super) const PREDICATES: Self = Self(1 << 6);
    const OWNER: Self = Self(1 << 7);
    const SETS: Self = Self(1 << 8);
    const TOPICS: Self = Self(1 << 9);
    const DESCRIPTION: Self = Self(1 << 10);
    const NAME: Self = Self(1 << 11);
    const ID: Self = Self(1 << 12);
    pub(super) const EVERYTHING: Self = Self(u16::MAX);

    /// Returns the attributes that the policy's scope and conditions can read, or everything if that is uncertain.
    pub(super) fn of(policy: &Policy) -> Self {
        let scope = match policy.resource_constraint() {
            ResourceConstraint::Any | ResourceConstraint::Is(_) => Self::NOTHING,
            ResourceConstraint::In(_)
            | ResourceConstraint::Eq(_)
            | ResourceConstraint::IsIn(..) => Self::ID,
        };
        reduce(policy, &Self::of_expression, &BitOr::bitor, scope).unwrap_or(Self::EVERYTHING)
    }

    /// Returns the attributes that an expression reads, or `None` if they are the union of what its subexpressions
    /// read.
    fn of_expression(expression: &Expr) -> Option<Self> {
        let is_resource = |expression: &Expr| matches!(expression, Expr::Var(Var::Resource));
        let is_name = |expression: &Expr| matches!(expression, Expr::GetAttr { expr, attr } if is_resource(expr) && attr == "name");
        match expression {
            _ if Predicate::of(expression).is_some() => Some(Self::PREDICATES),
            Expr::BinaryOp { op: BinaryOp::Eq | BinaryOp::NotEq, left, right }
                if is_name(left) && is_known_name(right)
                    || is_known_name(left) && is_name(right) =>
            {
                Some(Self::KNOWN_NAME)
            }
            Expr::BinaryOp { op: BinaryOp::Contains, left, right }
                if is_name(right)
                    && matches!(&**left, Expr::Set(all) if all.iter().all(|one| is_known_name(one))) =>
            {
                Some(Self::KNOWN_NAME)
            }
            Expr::GetAttr { expr, attr } if is_resource(expr) => Some(Self::attribute(attr)),
            Expr::HasAttr { expr, attrs } if is_resource(expr) => {
                Some(Self::attribute(&attrs.head))
            }
            Expr::Is { expr, in_expr: None, .. } if is_resource(expr) => Some(Self::NOTHING),
            // The whole resource is compared or put into a set.
            Expr::Var(Var::Resource) => Some(Self::EVERYTHING),
            // The literal may be this repository, whose attributes are then read.
            Expr::Literal(Literal::EntityUID(entity))
                if entity.ty.0.id.as_str() == "Repository" =>
            {
                Some(Self::EVERYTHING)
            }
            _ => None,
        }
    }

    fn attribute(name: &str) -> Self {
        match name {
            "public" => Self::PUBLIC,
            "fork" => Self::FORK,
            "archived" => Self::ARCHIVED,
            "tenant" => Self::TENANT,
            "owner" => Self::OWNER,
            "sets" => Self::SETS,
            "topics" => Self::TOPICS,
            "description" => Self::DESCRIPTION,
            "defaultBranch" => Self::DEFAULT_BRANCH,
            "name" => Self::NAME,
            _ => Self::EVERYTHING,
        }
    }

    #[inline]
    pub(super) fn includes(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }
}

impl BitOr for Reads {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

/// The attributes of a repository that a set of policies can read.
pub(super) struct AttributeView {
    reads: Reads,
    /// `reads` and the attributes of the predicates, which Cedar needs to evaluate them.
    evaluated: Reads,
    /// String literals in the policies in lower case, which include all names of repositories.
    names: HashSet<String>,
    predicates: Vec<Predicate>,
    /// The same predicates as restrictions ask them. Empty unless a policy was rewritten.
    folded_predicates: Vec<Predicate>,
    /// Whether folding changes no predicate's result for a repository whose texts are in lower case.
    is_lower_case: bool,
    /// Whether a policy may read the records of [`super::spellings`].
    pub(super) is_rewritten: bool,
    pub(super) membership: Option<Membership>,
}

impl AttributeView {
    /// Creates the view of policies that read the same attributes, and have these literals and predicates.
    pub(super) fn new(
        reads: Reads,
        names: HashSet<String>,
        predicates: BTreeSet<Predicate>,
        is_rewritten: bool,
    ) -> Self {
        let attributes = predicates.iter().map(|one| Reads::attribute(one.attribute()));
        let evaluated = attributes.fold(reads, BitOr::bitor);
        let (reads, predicates) = if predicates.len() <= MAX_PREDICATES {
            (reads, Vec::from_iter(predicates))
        } else {
            (evaluated, Vec::new())
        };
        let mut folded_predicates = Vec::new();
        if is_rewritten {
            folded_predicates.extend(predicates.iter().map(Predicate::folded));
        }
        let reads_caller = predicates.iter().any(Predicate::reads_caller);
        Self {
            reads,
            evaluated,
            names: names.iter().map(|name| lowered(name).into_owned()).collect(),
            is_lower_case: folded_predicates == predicates && !reads_caller,
            predicates,
            folded_predicates,
            is_rewritten,
            membership: None,
        }
    }

    #[cfg(test)]
    pub(super) fn everything() -> Self {
        let membership: Membership = std::sync::Arc::new(|_: &RepositoryAttributes<'_>| 0);
        Self {
            membership: Some(membership),
            ..Self::new(Reads::EVERYTHING, HashSet::new(), BTreeSet::new(), false)
        }
    }

    /// Returns whether almost every repository has a separate class.
    pub(super) fn distinguishes_all(&self) -> bool {
        let apart = [Reads::DESCRIPTION, Reads::NAME, Reads::ID];
        apart.into_iter().any(|one| self.reads.includes(one))
    }

    /// Returns whether the classes depend on the caller.
    pub(super) fn reads_caller(&self) -> bool {
        self.predicates.iter().any(Predicate::reads_caller)
    }

    /// Returns the former names of a repository, unless the policies cannot tell names apart.
    #[inline]
    pub(super) fn former_names<'a>(&self, repository: &RepositoryAttributes<'a>) -> &'a [String] {
        let named = [Reads::KNOWN_NAME, Reads::OWNER, Reads::SETS, Reads::NAME];
        let reads_name = named.into_iter().any(|one| self.evaluated.includes(one));
        if reads_name { repository.former_names } else { &[] }
    }

    /// Returns a repository's class. Classes of different callers cannot be compared.
    #[inline]
    pub(super) fn class<'a>(
        &self,
        principal: &Principal,
        repository: &RepositoryAttributes<'a>,
    ) -> Class<&'a str, &'a [String]> {
        let predicates = results(&self.predicates, &principal.exact, repository);
        let folded = self.folded_results(&principal.folded, repository);
        let folded_predicates = folded.filter(|folded| *folded != predicates);
        Class { predicates, folded_predicates, ..self.reduced(self.reads, repository) }
    }

    /// Returns the class that a repository has under a former name.
    #[inline]
    pub(super) fn former_class<'a>(
        &self,
        principal: &Principal,
        repository: &RepositoryAttributes<'a>,
        name: &'a str,
    ) -> Class<&'a str, &'a [String]> {
        self.class(principal, &RepositoryAttributes { name, ..*repository })
    }

    /// Returns `None` if the results cannot differ from the exact ones.
    #[inline]
    fn folded_results(
        &self,
        caller: &Actor,
        repository: &RepositoryAttributes<'_>,
    ) -> Option<u128> {
        if self.folded_predicates.is_empty() {
            return None;
        }
        let is_described = self.evaluated.includes(Reads::DESCRIPTION);
        let written = if is_described { repository.description } else { "" };
        let name = lowered(repository.name);
        let description = lowered(written);
        if self.is_lower_case && name == repository.name && description == written {
            return None;
        }
        let folded = RepositoryAttributes { name: &name, description: &description, ..*repository };
        Some(results(&self.folded_predicates, caller, &folded))
    }

    /// Returns the attributes with which Cedar decides for a repository's class.
    pub(super) fn evaluated<'a>(
        &self,
        repository: &RepositoryAttributes<'a>,
    ) -> Class<&'a str, &'a [String]> {
        self.reduced(self.evaluated, repository)
    }

    #[inline]
    fn reduced<'a>(
        &self,
        kept: Reads,
        repository: &RepositoryAttributes<'a>,
    ) -> Class<&'a str, &'a [String]> {
        let reads = |what| kept.includes(what);
        let owner = || Text::Owner.value(repository);
        let known_name = || {
            if self.names.contains(&*lowered(repository.name)) {
                repository.name
            } else {
                OTHER_NAME
            }
        };
        let name = if reads(Reads::NAME) {
            Some(repository.name)
        } else {
            reads(Reads::KNOWN_NAME).then(known_name)
        };
        let sets = match &self.membership {
            Some(membership) if reads(Reads::SETS) => Some(membership(repository)),
            _ => None,
        };
        Class {
            id: reads(Reads::ID).then_some(repository.id),
            tenant: reads(Reads::TENANT).then_some(repository.tenant),
            name,
            owner: reads(Reads::OWNER).then(owner),
            public: reads(Reads::PUBLIC).then_some(repository.public),
            fork: reads(Reads::FORK).then_some(repository.fork),
            archived: reads(Reads::ARCHIVED).then_some(repository.archived),
            sets,
            topics: reads(Reads::TOPICS).then_some(repository.topics),
            description: reads(Reads::DESCRIPTION).then_some(repository.description),
            default_branch: reads(Reads::DEFAULT_BRANCH).then_some(repository.default_branch),
            predicates: 0,
            folded_predicates: None,
        }
    }
}

#[inline]
fn results(
    predicates: &[Predicate],
    caller: &Actor,
    repository: &RepositoryAttributes<'_>,
) -> u128 {
    let results = predicates.iter().map(|one| one.holds(caller, repository));
    results.fold(0, |bits, holds| bits << 1 | u128::from(holds))
}

pub(super) fn string_literals(policy: &Policy) -> Vec<String> {
    let text = |expression: &Expr| match expression {
        Expr::Literal(Literal::String(text)) => Some(vec![text.to_string()]),
        _ => None,
    };
    reduce(policy, &text, &|one, other| [one, other].concat(), Vec::new()).unwrap_or_default()
}

pub(super) fn predicates(policy: &Policy) -> Vec<Predicate> {
    let found = |expression: &Expr| Some(vec![Predicate::of(expression)?]);
    reduce(policy, &found, &|one, other| [one, other].concat(), Vec::new()).unwrap_or_default()
}

/// Placeholder for the name of any repository that no policy mentions.
const OTHER_NAME: &str = "";

/// Returns whether an expression is a string that can be the name of a repository.
fn is_known_name(expression: &Expr) -> bool {
    matches!(expression, Expr::Literal(Literal::String(text)) if text != OTHER_NAME)
}

/// Traverses a policy's conditions as [`Expr::reduce`] does. Returns `None` if the policy has no syntax tree.
pub(super) fn reduce<T: Clone>(
    policy: &Policy,
    of_expression: &dyn Fn(&Expr) -> Option<T>,
    both: &dyn Fn(T, T) -> T,
    first: T,
) -> Option<T> {
    let tree = policy.to_pst().ok()?;
    let of_clause = |clause: &Clause| match clause {
        Clause::When(condition) | Clause::Unless(condition) => {
            condition.reduce(of_expression, both, first.clone())
        }
    };
    Some(tree.body().clauses().iter().map(of_clause).fold(first.clone(), both))
}

/// A repository reduced to the attributes that a set of policies reads. The entity for Cedar has only these attributes
/// and those of the predicates, so a decision holds for every repository of the class. An attribute that the analysis
/// has overlooked is missing from the entity, which is an error and denies access.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Class<T, L> {
    pub(super) id: Option<Uuid>,
    pub(super) tenant: Option<T>,
    pub(super) name: Option<T>,
    pub(super) owner: Option<T>,
    pub(super) public: Option<bool>,
    pub(super) fork: Option<bool>,
    pub(super) archived: Option<bool>,
    /// The repository sets that contain the repository, as the bits of a [`Membership`].
    pub(super) sets: Option<u64>,
    pub(super) topics: Option<L>,
    pub(super) description: Option<T>,
    pub(super) default_branch: Option<T>,
    /// One bit for the result of each [`Predicate`].
    predicates: u128,
    /// The results in lower case, if they differ.
    folded_predicates: Option<u128>,
}

impl Class<&str, &[String]> {
    pub(super) fn to_owned(self) -> Class<String, Vec<String>> {
        let text = |text: Option<&str>| text.map(str::to_owned);
        Class {
            id: self.id,
            tenant: text(self.tenant),
            name: text(self.name),
            owner: text(self.owner),
            public: self.public,
            fork: self.fork,
            archived: self.archived,
            sets: self.sets,
            topics: self.topics.map(<[_]>::to_vec),
            description: text(self.description),
            default_branch: text(self.default_branch),
            predicates: self.predicates,
            folded_predicates: self.folded_predicates,
        }
    }
}
