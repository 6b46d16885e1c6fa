//! Tests that the planner accepts every query that the parser accepts.

#[path = "../../../query/tests/it/any_query.rs"]
mod any_query;

use aeterna_index::plan::{MAX_GRAMS, plan_pattern};
use aeterna_index::search::new_query;
use proptest::prelude::*;

use self::any_query::{patterns, queries};

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn every_pattern_of_a_valid_query_has_a_plan(input in queries()) {
        let query = new_query(input);
        let Ok(tree) = query.tree() else { return Ok(()) };
        for pattern in patterns(&tree.root) {
            let plan = plan_pattern(pattern);
            prop_assert!(plan.is_ok_and(|plan| plan.expr.gram_count() <= MAX_GRAMS), "{pattern}");
        }
    }
}
