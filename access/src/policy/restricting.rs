//! Finds the roles and groups whose members the policies may deny something that they allow others. Only with these is
//! a caller whose memberships are unknown more powerful than the person.

use std::collections::BTreeSet;

use cedar_policy::pst::{BinaryOp, Clause, Expr, Literal, UnaryOp};
use cedar_policy::{Effect, Policy};

use super::PolicyEvaluator;
use super::layer::subject_of;
use crate::names::{Name, NameKind};

#[derive(Clone, Debug, Default)]
pub(super) struct Restricting {
    roles: BTreeSet<String>,
    has_groups: bool,
}

impl PolicyEvaluator {
    /// Returns whether membership in some group may take a permission away.
    pub(crate) fn restricts_groups(&self) -> bool {
        self.restricting.has_groups
    }

    /// Returns the roles that may take a permission away.
    pub(crate) fn restricted_roles(&self) -> &BTreeSet<String> {
        &self.restricting.roles
    }
}

impl Restricting {
    pub(super) fn find_in(policies: &[Policy]) -> Self {
        policies.iter().map(Self::of_policy).fold(Self::default(), Self::and)
    }

    fn of_policy(policy: &Policy) -> Self {
        let denies = policy.effect() == Effect::Forbid;
        let in_scope = match subject_of(policy) {
            Some(Name { kind: NameKind::Role, text }) if denies => Self::role(text),
            Some(Name { kind: NameKind::Group, .. }) if denies => Self::groups(),
            _ => Self::default(),
        };
        let Ok(tree) = policy.to_pst() else { return in_scope.and(Self::groups()) };
        let of_clause = |clause: &Clause| match clause {
            Clause::When(condition) => Self::of_condition(condition, denies),
            Clause::Unless(condition) => Self::of_condition(condition, !denies),
        };
        tree.body().clauses().iter().map(of_clause).fold(in_scope, Self::and)
    }

    /// `denies` is whether the condition takes permissions away when it becomes true.
    fn of_condition(condition: &Expr, denies: bool) -> Self {
        match condition {
            Expr::UnaryOp { op: UnaryOp::Not, expr } => Self::of_condition(expr, !denies),
            Expr::BinaryOp { op: BinaryOp::And | BinaryOp::Or, left, right } => {
                Self::of_condition(left, denies).and(Self::of_condition(right, denies))
            }
            // A further membership can make these true, but never false.
            Expr::BinaryOp {
                op: BinaryOp::In | BinaryOp::Contains | BinaryOp::ContainsAny,
                ..
            } if !denies => Self::default(),
            other => other.reduce(&Self::mentioned, &Self::and, Self::default()),
        }
    }

    /// Returns `None` to continue with the subexpressions.
    fn mentioned(expression: &Expr) -> Option<Self> {
        match expression {
            Expr::GetAttr { attr, .. } if attr == "groups" => Some(Self::groups()),
            Expr::Literal(Literal::EntityUID(entity)) => match entity.ty.0.id.as_str() {
                "Role" => Some(Self::role(entity.eid.to_string())),
                "Group" => Some(Self::groups()),
                _ => None,
            },
            _ => None,
        }
    }

    fn role(name: String) -> Self {
        Self { roles: [name].into(), has_groups: false }
    }

    fn groups() -> Self {
        Self { has_groups: true, ..Self::default() }
    }

    fn and(mut self, other: Self) -> Self {
        self.roles.extend(other.roles);
        self.has_groups |= other.has_groups;
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_memberships_that_take_permissions_away_restrict() {
        let builtin = PolicyEvaluator::builtin().unwrap();
        assert!(!builtin.restricts_groups() && builtin.restricted_roles().is_empty());
        for (policy, restricts) in [
            ("forbid (principal in X, action, resource)", true),
            ("forbid (principal is Aeterna::User in X, action, resource)", true),
            ("forbid (principal, action, resource) when { principal in [X] }", true),
            ("forbid (principal, action, resource) unless { !(principal in X) }", true),
            ("permit (principal, action, resource) unless { principal in X }", true),
            ("permit (principal, action, resource) when { (principal in X) == false }", true),
            ("permit (principal in X, action, resource)", false),
            ("permit (principal, action, resource) when { false || principal in X }", false),
            ("forbid (principal, action, resource) unless { principal in X }", false),
        ] {
            let with = |holder: &str| {
                let text = format!("{};", policy.replace('X', holder));
                PolicyEvaluator::new(&[("a".to_owned(), text)].into()).unwrap()
            };
            assert_eq!(with(r#"Aeterna::Group::"a""#).restricts_groups(), restricts, "{policy}");
            let roles = with(r#"Aeterna::Role::"a""#);
            assert_eq!(roles.restricted_roles().contains("a"), restricts, "{policy}");
            assert!(!roles.restricts_groups(), "{policy}");
        }
        let by_name =
            r#"forbid (principal, action, resource) when { principal.groups.contains("a") };"#;
        let by_name = PolicyEvaluator::new(&[("a".to_owned(), by_name.to_owned())].into()).unwrap();
        assert!(by_name.restricts_groups());
    }
}
