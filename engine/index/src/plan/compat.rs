//! Plans the released form of a pattern.

#![allow(deprecated)]

use aeterna_query::QueryError;

use super::{Plan, plan_pattern};
use crate::query::tree::Pattern;

/// Like [`plan_pattern`](super::plan_pattern), for a pattern of the released tree.
///
/// # Errors
///
/// Returns an error if the regular expression is invalid, which cannot happen after [`crate::query::parse`].
#[deprecated(note = "use `plan_pattern`")]
pub fn plan(pattern: &Pattern) -> Result<Plan, QueryError> {
    plan_pattern(&pattern.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::query::tree::{Case, Matcher, Scope};

    #[test]
    fn a_released_pattern_is_planned() {
        let matcher = Matcher::Literal("Needle".to_owned());
        let pattern =
            Pattern { matcher, case: Case::Sensitive, scope: Scope::Either, position: 0..6 };
        assert_eq!(plan(&pattern).unwrap().literal.as_deref(), Some(&b"Needle"[..]));
    }
}
