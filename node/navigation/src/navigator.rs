//! The state that lookups share.

use std::sync::Arc;
use std::time::Duration;

use aeterna_node_admission::Admission;
use aeterna_node_search::state::ServerState;
use aeterna_node_service::cache::Memory;

use crate::exact::{Block, BlockKey};
use crate::source::Source;
use crate::workspace::SourceKey;

/// Number of slots for lookups; each holds a thread and its files.
pub(crate) const CONCURRENT: u64 = 8;
const SOURCE_CACHE_BYTES: usize = 128 << 20;
const BLOCK_CACHE_BYTES: usize = 128 << 20;

/// The server, the concurrency limit and the caches that all lookups on a node share.
pub(crate) struct Navigator {
    pub state: Arc<ServerState>,
    pub lookups: Admission,
    pub sources: Memory<SourceKey, Arc<Source>>,
    pub blocks: Memory<BlockKey, Block>,
}

impl Navigator {
    pub(crate) fn new(state: Arc<ServerState>) -> Self {
        let patience = Duration::from_secs(state.config.search_queue_seconds);
        Self {
            state,
            lookups: Admission::new(CONCURRENT, patience),
            sources: Memory::new(SOURCE_CACHE_BYTES),
            blocks: Memory::new(BLOCK_CACHE_BYTES),
        }
    }
}
