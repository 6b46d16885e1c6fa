//! What a node of a cluster has on its disk.

use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DiskReport {
    /// The [current copies](super::Shards::current_copies) that also have their mirrors, sorted.
    pub copies: Vec<u32>,
    /// Bytes of the index, history and mirrors of each shard that has files on the disk, held or not.
    pub bytes: BTreeMap<u32, u64>,
    /// Whether the disk has run out of space or inodes, or is read-only.
    pub is_unwritable: bool,
}
