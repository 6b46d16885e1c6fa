//! Repository sets and saved searches: named items that have an owner and can be shared.

mod defaults;
pub mod items;
mod policies;
mod queries;

pub use self::defaults::DefaultSets;
pub use self::policies::{missing_set_error, policy_warnings, repository_warnings};
pub use self::queries::resolve_sets;
pub(crate) use self::queries::{replace_sets, unknown_set};
