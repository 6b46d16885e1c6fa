//! Handovers that meet a job of their shard.

use std::num::NonZeroU64;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use aeterna_repo::catalog::{Catalog, Fence};
use aeterna_repo::cold_storage::{ColdLimits, ColdStorage, ColdStorageConfig};
use aeterna_repo::{RepoManager, ShardState, State};
use aeterna_testkit::Random;
use fail::FailScenario;
use tempfile::TempDir;

use super::{TIMEOUT, add, member_config, origin, push, quiet, wait};

#[track_caller]
fn wait_until(holds: impl Fn() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !holds() {
        assert!(Instant::now() < deadline);
        std::thread::sleep(Duration::from_millis(5));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_handover_does_not_wait_for_the_mirrors_of_a_shard_that_was_taken_over() {
    let scenario = FailScenario::setup();
    let (shared, origin) = (TempDir::new().unwrap(), origin());
    let mut config = member_config(&shared, "a", 1);
    let limits = ColdLimits { upload_rate: NonZeroU64::new(100_000), ..ColdLimits::default() };
    let store = ColdStorageConfig::Local { folder: shared.path().join("cold") };
    config.cluster.as_mut().unwrap().cold =
        Arc::new(ColdStorage::open_with(store, limits).unwrap());
    let database = config.database.clone();
    let a = RepoManager::open(config).await.unwrap();
    a.activate_shard(0, 1, quiet()).await.unwrap();
    let id = add(&a, &origin).await;
    wait(&a, id, |now| now.state == State::Ready).await;
    let is_uploaded = || a.shard_states().iter().all(|it| it.upload_waits_ms.is_none());
    wait_until(is_uploaded);

    // The job stops while the upload of its mirror has seconds to go.
    let (has_fetched, may_continue) = (Arc::<AtomicBool>::default(), Arc::<AtomicBool>::default());
    let flags = (Arc::clone(&has_fetched), Arc::clone(&may_continue));
    fail::cfg_callback("job-fetched", move || {
        flags.0.store(true, Ordering::Release);
        wait_until(|| flags.1.load(Ordering::Acquire));
    })
    .unwrap();
    let mut random = Random::new(1);
    push(&origin, &String::from_iter((0..60_000).map(|_| format!("{:x}\n", random.next_u64()))));
    a.sync(id).await.unwrap();
    wait_until(|| has_fetched.load(Ordering::Acquire));

    let leaving = Arc::clone(&a);
    let handover = tokio::spawn(async move { leaving.hand_over_shard(0).await });
    wait_until(|| a.shard_states()[0].state == ShardState::HandedOver);
    let catalog = Catalog::open(&database, 1, 100).await.unwrap();
    catalog.raise_epoch(Fence { shard: 0, epoch: 2 }).await.unwrap();
    may_continue.store(true, Ordering::Release);
    wait_until(|| matches!(a.shard_states()[0].state, ShardState::Failed { .. }));

    // The handover holds the shard's lock, without which the shard cannot return.
    wait_until(|| handover.is_finished());
    a.activate_shard(0, 3, quiet()).await.unwrap();
    assert_eq!(a.holds(0), Some(3));
    a.shutdown().await;
    scenario.teardown();
}
