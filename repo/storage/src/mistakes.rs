//! Deliberate mistake that the simulation must find. Only its tests enable the feature `mistakes`.

#[cfg(not(debug_assertions))]
compile_error!(
    "the feature `mistakes` is for the tests of the simulation, and never for a release"
);

use std::sync::atomic::{AtomicBool, Ordering};

use super::{ColdError, ColdStorage, ShardFence};

static LATE: AtomicBool = AtomicBool::new(false);

/// Sets for the whole process whether uploads ignore that another writer has taken over the shard.
pub fn let_former_owners_upload(late: bool) {
    LATE.store(late, Ordering::SeqCst);
}

pub(super) fn former_owners_upload() -> bool {
    LATE.load(Ordering::SeqCst)
}

impl ColdStorage {
    /// Moves the fence to the last manifest, whoever wrote it.
    pub(super) async fn move_fence(&self, fence: &mut ShardFence) -> Result<(), ColdError> {
        if let Some(last) = self.positions(fence.shard.into(), None).await?.last() {
            fence.position = *last;
        }
        Ok(())
    }
}
