//! Records the changes of the cluster that this node sees.

use std::collections::VecDeque;
use std::time::Duration;

use aeterna_node_api::cluster_events::{ClusterEvent, ClusterFacts};
use aeterna_node_api::time_of;
use parking_lot::Mutex;
use time::OffsetDateTime;

use super::Cluster;

const MAX_EVENTS: usize = 100;
const INTERVAL: Duration = Duration::from_millis(500);

/// The newest event is first.
#[derive(Debug, Default)]
pub struct Timeline(Mutex<VecDeque<ClusterEvent>>);

impl Cluster {
    pub fn events(&self) -> Vec<ClusterEvent> {
        self.timeline.0.lock().iter().cloned().collect()
    }

    pub(super) async fn record_events(&self) {
        let mut before = ClusterFacts::default();
        loop {
            tokio::time::sleep(INTERVAL).await;
            let now = self.timeline_facts();
            let at = time_of(OffsetDateTime::now_utc());
            let mut events = self.timeline.0.lock();
            for message in now.changes_since(&before) {
                events.push_front(ClusterEvent { at: at.clone(), message });
            }
            events.truncate(MAX_EVENTS);
            before = now;
        }
    }
}
