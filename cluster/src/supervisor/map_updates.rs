//! Keeps the router's map up to date, from this node's log and from nodes whose gossip shows a newer version.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, MissedTickBehavior, interval};

use super::run::Shared;
use super::view::PeersView;
use crate::name::NodeName;
use crate::router::{NoNewerMap, Router};

const REFRESH_DEADLINE: Duration = Duration::from_secs(5);
/// Delay after a failed pull, unless the gossip changes earlier.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// How long this node's map may be older than that of others before a warning is logged.
const BEHIND_GRACE: Duration = Duration::from_secs(10);
const BEHIND_LOG_INTERVAL: Duration = Duration::from_secs(60);

/// A gap this long between two checks means that the process was paused or is overloaded.
const PAUSE: Duration = Duration::from_secs(2);

/// Follows the log and the gossip concurrently, because a peer that does not answer must not delay updates from the
/// log.
pub(super) async fn run(shared: Arc<Shared>) {
    tokio::join!(follow_log(&shared), follow_gossip(&shared));
}

async fn follow_log(Shared { router, consensus, .. }: &Shared) {
    let mut log = consensus.watch_map();
    loop {
        let map = Arc::clone(&log.borrow_and_update());
        router.offer(&map);
        if log.changed().await.is_err() {
            return;
        }
    }
}

async fn follow_gossip(Shared { router, membership, peers, config, .. }: &Shared) {
    let mut seen = None;
    let mut retry_at: Option<Instant> = None;
    // When to log the next warning that the map is behind.
    let mut warn_at = None;
    let mut ticks = interval(config.tick);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let view = membership.peers();
        let is_retry_due = retry_at.is_some_and(|at| at <= Instant::now());
        if is_retry_due || !seen.as_ref().is_some_and(|seen| Arc::ptr_eq(seen, &view)) {
            peers.set_addresses(addresses(&view));
            match pull(router).await {
                Ok(()) => (retry_at, warn_at) = (None, None),
                Err(error) => {
                    retry_at = Some(Instant::now() + RETRY_DELAY);
                    let at = *warn_at.get_or_insert_with(|| Instant::now() + BEHIND_GRACE);
                    if Instant::now() >= at {
                        tracing::warn!(%error, "the shard map is older than that of other nodes");
                        warn_at = Some(Instant::now() + BEHIND_LOG_INTERVAL);
                    }
                }
            }
            seen = Some(view);
        }
        // After a process pause the gossip is stale too, so ask other nodes for a newer map directly.
        if router.time_since_map_check() > PAUSE {
            let newer = router.map().version() + 1;
            if let Err(error) = router.refresh(newer, REFRESH_DEADLINE).await {
                tracing::debug!(%error, "no newer shard map after a pause");
            }
        }
        router.note_map_checked();
    }
}

/// Returns the addresses of all nodes that are not known to be gone.
fn addresses(view: &PeersView) -> BTreeMap<NodeName, String> {
    let present = view.iter().filter(|(_, peer)| !peer.gone());
    present.map(|(name, peer)| (name.clone(), peer.grpc.clone())).collect()
}

/// Pulls the newest map that gossip shows.
async fn pull(router: &Router) -> Result<(), NoNewerMap> {
    let newest = router.newest_gossiped_version();
    if newest > router.map().version() {
        router.refresh(newest, REFRESH_DEADLINE).await?;
    }
    Ok(())
}
