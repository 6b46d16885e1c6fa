//! Sizes of shards, as reported by the nodes that hold them.

use std::collections::BTreeMap;

use super::view::PeersView;
use crate::name::ShardId;
use crate::shard_map::ShardMap;

#[derive(Clone, Debug, Default)]
pub(super) struct Sizes(BTreeMap<ShardId, u64>);

impl Sizes {
    /// Reads the reported sizes. A former owner's report is used only if no other size is known for the shard.
    pub fn learn(&mut self, map: &ShardMap, peers: &PeersView) {
        for (name, peer) in peers {
            for (shard, bytes) in &peer.shard_bytes {
                match map.shard(*shard) {
                    Some(entry) if entry.owner.as_ref() == Some(name) => self.set(*shard, *bytes),
                    Some(_) => _ = self.0.entry(*shard).or_insert(*bytes),
                    None => {}
                }
            }
        }
        let shards = map.shards().len();
        self.0.retain(|shard, _| (shard.0 as usize) < shards);
    }

    pub fn set(&mut self, shard: ShardId, bytes: u64) {
        self.0.insert(shard, bytes);
    }

    /// Returns the size in bytes; 0 if unknown.
    pub fn of(&self, shard: ShardId) -> u64 {
        self.0.get(&shard).copied().unwrap_or(0)
    }
}
