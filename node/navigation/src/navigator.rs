//! The state that lookups share.

use std::sync::Arc;

use aeterna_node_service::cache::Memory;
use tokio::sync::Semaphore;

use crate::exact::{Block, BlockKey};
use crate::source::Source;
use crate::workspace::SourceKey;

/// Maximum number of lookups at once; each holds a thread and its files.
pub const CONCURRENT: usize = 8;
const SOURCE_CACHE_BYTES: usize = 128 << 20;
const BLOCK_CACHE_BYTES: usize = 128 << 20;

/// The concurrency limit and the caches that all lookups on a node share.
pub struct Navigator {
    pub lookups: Arc<Semaphore>,
    pub sources: Memory<SourceKey, Arc<Source>>,
    pub blocks: Memory<BlockKey, Block>,
}

impl Default for Navigator {
    fn default() -> Self {
        Self {
            lookups: Arc::new(Semaphore::new(CONCURRENT)),
            sources: Memory::new(SOURCE_CACHE_BYTES),
            blocks: Memory::new(BLOCK_CACHE_BYTES),
        }
    }
}
