//! Detection of values in policies that can never occur. A policy with such a value is valid, but its comparison always
//! has the same result.

use cedar_policy::pst::{BinaryOp, Expr, Literal, Var};
use cedar_policy::{Policy, ResourceConstraint};
use uuid::Uuid;

use super::class::reduce;
use super::predicate::attribute_of;

/// All values of `context.signIn`.
const SIGN_INS: [&str; 8] =
    ["local", "node", "administratorToken", "token", "openId", "proxy", "github", "visitor"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ImpossibleValue {
    pub(super) value: String,
    /// Advice on what to write instead.
    pub(super) message: String,
}

pub(super) fn of(policy: &Policy) -> Vec<ImpossibleValue> {
    let in_scope = match policy.resource_constraint() {
        ResourceConstraint::Any | ResourceConstraint::Is(_) => None,
        ResourceConstraint::Eq(uid)
        | ResourceConstraint::In(uid)
        | ResourceConstraint::IsIn(_, uid) => {
            entity(uid.type_name().basename(), uid.id().unescaped())
        }
    };
    let both = |one: Vec<_>, other: Vec<_>| [one, other].concat();
    let in_conditions = reduce(policy, &in_expression, &both, Vec::new()).unwrap_or_default();
    in_scope.into_iter().chain(in_conditions).collect()
}

/// Finds the impossible values in an expression, or returns `None` to continue with its subexpressions.
fn in_expression(expression: &Expr) -> Option<Vec<ImpossibleValue>> {
    if let Expr::Literal(Literal::EntityUID(uid)) = expression {
        return Some(entity(uid.ty.0.id.as_str(), &uid.eid).into_iter().collect());
    }
    let compared = compared(expression).into_iter();
    let found = Vec::from_iter(compared.filter_map(|(name, text)| of_text(name, text)));
    (!found.is_empty()).then_some(found)
}

/// Returns the attribute and each string literal of a comparison.
pub(super) fn compared(expression: &Expr) -> Vec<(&str, &str)> {
    match expression {
        Expr::BinaryOp {
            op:
                BinaryOp::Eq
                | BinaryOp::NotEq
                | BinaryOp::Contains
                | BinaryOp::ContainsAny
                | BinaryOp::ContainsAll,
            left,
            right,
        } => {
            let pairs = [(attribute(left), texts(right)), (attribute(right), texts(left))];
            let each = pairs.into_iter().filter_map(|(name, texts)| Some((name?, texts)));
            each.flat_map(|(name, texts)| texts.into_iter().map(move |one| (name, one))).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns the attribute of the resource or context that an expression reads.
pub(super) fn attribute(expression: &Expr) -> Option<&str> {
    attribute_of(expression, &Var::Resource).or_else(|| attribute_of(expression, &Var::Context))
}

/// Returns the value of a string literal, or the string literals of a set.
fn texts(expression: &Expr) -> Vec<&str> {
    match expression {
        Expr::Literal(Literal::String(text)) if !text.is_empty() => vec![text.as_str()],
        Expr::Set(all) => all.iter().flat_map(|one| texts(one)).collect(),
        _ => Vec::new(),
    }
}

fn entity(kind: &str, id: &str) -> Option<ImpossibleValue> {
    let message = match (kind, Uuid::parse_str(id)) {
        ("Repository" | "Request", Ok(known)) if known.to_string() != id => {
            format!("ids must match exactly; write `{known}`")
        }
        ("Repository", Err(_)) => {
            "no repository has this id, so the policy does not apply to any; to name a repository, write `resource is \
             CodeSearch::Repository` and `when { resource.name == \"owner/name\" }`"
                .to_owned()
        }
        ("Request", Err(_)) if id != "new" => {
            "no request has this id; to name what is requested, write `when { resource.url == \"…\" }`".to_owned()
        }
        ("Cluster", _) if id != "cluster" => {
            "the installation is `CodeSearch::Cluster::\"cluster\"`".to_owned()
        }
        _ => return None,
    };
    Some(ImpossibleValue { value: id.to_owned(), message })
}

pub(super) fn of_text(attribute: &str, value: &str) -> Option<ImpossibleValue> {
    let is_lower = value == value.to_lowercase();
    let message = match attribute {
        "name" if !value.contains('/') || value.contains("://") => {
            "no repository has this name; names are `owner/name`, as `aeterna repo list` shows them"
                .to_owned()
        }
        "owner" if value.contains('/') => {
            "no repository has this owner: the owner is the part of the name before the first `/`"
                .to_owned()
        }
        "topics" if !is_lower => "topics are in lower case".to_owned(),
        "host" if !is_lower => "hosts are in lower case".to_owned(),
        "signIn" if !SIGN_INS.contains(&value) => {
            format!("nobody signs in so; there are: {}", SIGN_INS.join(", "))
        }
        _ => return None,
    };
    Some(ImpossibleValue { value: value.to_owned(), message })
}
