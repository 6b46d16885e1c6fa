//! What the manager keeps in memory. Each component owns its locks, and `inner` joins them.

pub(super) mod attempts;
pub(super) mod backlog;
pub(super) mod batch_queues;
pub(super) mod blames;
pub(super) mod bulk;
pub(super) mod comparisons;
pub(super) mod counters;
pub(super) mod failures;
pub(super) mod git_remotes;
pub(super) mod handle;
pub(super) mod inner;
mod lineages;
pub(super) mod mirror_queue;
pub(super) mod ownership;
pub(super) mod pauses;
pub(super) mod permission_gate;
mod polls;
pub(super) mod query_cache;
pub(super) mod rates;
pub(super) mod rewinds;
pub(super) mod running;
pub(super) mod shutdown;
pub(super) mod stamps;
pub(super) mod status;
pub(super) mod supervisor;
mod walks;
mod watchers;
