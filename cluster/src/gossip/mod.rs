//! Shows which nodes are alive, with their addresses and load.
//!
//! Gossip (chitchat) carries heartbeats and each node's [`Facts`] and [`Holdings`]. It never decides which node owns a
//! shard, because it is not a reliable broadcast: two nodes may see different states at the same time. Packets are
//! sealed ([`seal`]), and the facts of peers are validated ([`facts`]).
//!
//! [`Membership`] is the interface for the rest of the program. `observe` turns chitchat's state into [`Peer`]s,
//! without using the network or a clock.

mod codec;
pub mod config;
mod counters;
mod discovery;
pub mod facts;
#[cfg(test)]
mod fixtures;
mod group;
mod holdings;
pub(crate) mod keys;
mod membership;
mod observe;
pub mod resolve;
mod restores;
pub mod seal;
mod seeds;
mod sizes;
mod thread;
mod transport;

pub use config::{GossipConfig, GossipError};
pub use counters::Counters;
pub use facts::Facts;
pub use group::{GroupFacts, KnownVoters};
pub use holdings::{Holdings, HoldingsView};
pub use membership::Membership;
pub(crate) use membership::differ_in_age_only;
pub use observe::{Liveness, Peer};
pub use restores::RestoreProgress;
