//! Simulates an orderly stop, as after SIGTERM: the node drains, announces its departure, and stops its member of the
//! Raft group.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::sleep;

use crate::checker::Checker;
use crate::membership::INTERVAL;
use crate::node::RunningNode;

const DRAIN_DEADLINE: Duration = Duration::from_secs(8);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub(crate) enum ShutdownPhase {
    Draining = 1,
    Left,
    Ended,
}

#[derive(Default)]
pub(crate) struct Shutdown {
    asked: Notify,
    stage: AtomicU8,
}

impl Shutdown {
    pub(crate) fn begin() -> Arc<Self> {
        Arc::default()
    }

    pub(crate) fn ask(&self) {
        self.asked.notify_one();
    }

    pub(crate) fn is(&self, stage: ShutdownPhase) -> bool {
        self.stage.load(Ordering::Relaxed) >= stage as u8
    }

    fn set(&self, stage: ShutdownPhase) {
        self.stage.store(stage as u8, Ordering::Relaxed);
    }
}

pub(crate) async fn run(process: RunningNode, number: usize, checker: Arc<Checker>) {
    let ending = Arc::clone(&process.ending);
    ending.asked.notified().await;
    ending.set(ShutdownPhase::Draining);
    let drained = process.supervisor.drain(DRAIN_DEADLINE).await;
    checker.log(|| format!("node {number} has drained: {drained:?}"));
    ending.set(ShutdownPhase::Left);
    // Wait until the departure has been gossiped.
    sleep(2 * INTERVAL).await;
    process.consensus.shutdown().await;
    ending.set(ShutdownPhase::Ended);
}
