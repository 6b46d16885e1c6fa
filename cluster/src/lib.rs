//! Decides which node of a cluster owns which shard, and keeps every node informed of it.
//!
//! The crate depends neither on git nor on the index nor on HTTP. Its layers, lowest first: [`name`] (names of nodes
//! and shards), [`shard_map`] (the owner of each shard, and the commands that change it), [`codec`] (serialisation),
//! [`placement`] (which node should own a shard), [`gossip`] (which nodes are alive), [`consensus`] (agreement on the
//! shard map), [`peers`] (calls between nodes), [`router`] (which node to ask for a shard), [`supervisor`] (the tasks
//! that act on all this).
//!
//! # How a request finds its shard
//!
//! Each node has a copy of the [`ShardMap`](shard_map::ShardMap). Its [`Router`](router::Router) reads the map to name
//! the owner of one shard, or the nodes that a search must ask. [`Peers`](peers::Peers) has the connections to them.
//!
//! # How the map changes
//!
//! [`Membership`](gossip::Membership) reports which nodes are alive. On the leader, the
//! [`Supervisor`](supervisor::Supervisor) asks [`placement`] for a plan, and proposes the changes to
//! [`Consensus`](consensus::Consensus). On every node, it then opens and releases shards as the new map requires,
//! through the [`ShardHost`](supervisor::ShardHost) that the program supplies.
//!
//! # Example
//!
//! Placement needs no running cluster. Here the owner of a shard has died, and its replica takes over:
//!
//! ```
//! use aeterna_cluster::name::NodeName;
//! use aeterna_cluster::placement::{self, Context, Input, Node, NodeState, Shard};
//!
//! let dead: NodeName = "node-1".parse()?;
//! let alive: NodeName = "node-2".parse()?;
//! let node = |state| Node { state, capacity: 100, zone: None };
//! let nodes = [(dead.clone(), node(NodeState::Dead)), (alive.clone(), node(NodeState::Active))];
//! let shard = Shard { owner: Some(dead), replicas: vec![alive.clone()], ..Shard::default() };
//!
//! let input = Input { nodes: nodes.into(), shards: vec![shard], copies: 2 };
//! let plan = placement::repair(&input, &Context::default());
//! assert_eq!(plan.changes[0].owner, alive);
//! assert!(plan.changes[0].copied_to.is_empty());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

pub mod codec;
pub mod consensus;
pub mod copies;
#[cfg(any(feature = "fuzzing", test))]
pub mod fuzzing;
pub mod gossip;
pub mod health;
pub mod name;
pub mod peers;
pub mod placement;
mod replay;
pub mod router;
pub mod shard_map;
pub mod supervisor;
