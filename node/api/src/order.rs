//! The order of results from the history.

use aeterna_query::Query;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Which commits of `type:diff` and `type:commit` come first; default `newest`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Order {
    #[default]
    Newest,
    Oldest,
}

impl Order {
    pub fn of(query: &Query) -> Self {
        if query.is_oldest_first() { Self::Oldest } else { Self::Newest }
    }

    pub fn applied_to(self, query: Query) -> Query {
        query.with_oldest_first(self == Self::Oldest)
    }
}
