//! Repository sets in policies: `resource.sets.contains("@ann/payments")`.
//!
//! `resource.sets` has only the sets that the policies name. Other sets cannot affect a decision, so their owners may
//! change them freely.

use std::collections::BTreeSet;
use std::sync::Arc;

use cedar_policy::Policy;
use cedar_policy::pst::{BinaryOp, Expr, Literal};

use super::class::reduce;
use super::resource::RepositoryAttributes;

/// Maximum number of sets that policies name. Each is a bit of a [`Membership`].
pub const MAX_SETS: usize = u64::BITS as usize;

/// Returns the sets that contain a repository: bit `n` stands for the `n`-th of
/// [`PolicyEvaluator::sets`](super::PolicyEvaluator::sets).
pub type Membership = Arc<dyn Fn(&RepositoryAttributes<'_>) -> u64 + Send + Sync>;

fn is_attribute(expression: &Expr) -> bool {
    matches!(expression, Expr::GetAttr { attr, .. } if attr == "sets")
}

fn is_full_name(text: &str) -> bool {
    let name = text.strip_prefix('@').and_then(|rest| rest.rsplit_once('/'));
    name.is_some_and(|(_, name)| !name.is_empty() && !name.contains(char::is_uppercase))
}

fn strings(expression: &Expr) -> Vec<String> {
    match expression {
        Expr::Literal(Literal::String(text)) => vec![text.to_string()],
        Expr::Set(all) => all.iter().flat_map(|one| strings(one)).collect(),
        _ => vec![String::new()],
    }
}

/// Returns the sets that a policy names, or a message if the policy uses `resource.sets` for anything but testing for
/// literal full names.
pub(super) fn named_by(policy: &Policy) -> Result<BTreeSet<String>, String> {
    let names = |expression: &Expr| match expression {
        Expr::BinaryOp {
            op: BinaryOp::Contains | BinaryOp::ContainsAny | BinaryOp::ContainsAll,
            left,
            right,
        } if is_attribute(left) => Some(strings(right)),
        other => is_attribute(other).then(|| vec![String::new()]),
    };
    let all = reduce(policy, &names, &|one, other| [one, other].concat(), Vec::new());
    let all = all.unwrap_or_default();
    let advice = "write the full name of a set, with the name in lower case: \
                  `resource.sets.contains(\"@ann/payments\")`";
    match all.iter().find(|name| !is_full_name(name)) {
        None => Ok(all.into_iter().collect()),
        Some(name) if name.is_empty() => Err(advice.to_owned()),
        Some(name) => Err(format!("no set can be named `{}`; {advice}", name.escape_debug())),
    }
}
