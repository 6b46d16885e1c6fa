//! Tests of pending work that no event announces. They change the index behind the manager's back.

use std::fs;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use aeterna_index::{HistoryUpdate, RepositoryId, Shard};
use aeterna_repo::{ManagerConfig, RepoManager};

use crate::support::{Node, Origin, add};
use crate::upkeep::until;

struct Swept {
    manager: Arc<RepoManager>,
    shard: Arc<Shard>,
    id: RepositoryId,
    node: Node,
    _origin: Origin,
}

impl Swept {
    /// Indexes one repository with its history.
    async fn new() -> Self {
        let node = Node::new();
        let origin = Origin::with_file("a", "x");
        let config = ManagerConfig { sweep_interval: Duration::from_millis(50), ..node.config() };
        let manager = RepoManager::open(config).await.unwrap();
        manager.index_history(100);
        let id = add(&manager, &origin.url(), &[]).await.id;
        let shard = manager.index().shard_of(id).unwrap();
        let swept = Self { manager, shard, id, node, _origin: origin };
        swept.wait_for_history().await;
        swept
    }

    async fn wait_for_history(&self) {
        until("the last changes are read", async || !self.shard.history_pending(self.id)).await;
        until("the commits are read", async || self.shard.commits_pending().is_empty()).await;
    }

    fn forget_last_changes(&self) {
        self.shard.set_histories(&[(self.id, &HistoryUpdate::default(), None)]).unwrap();
    }

    /// Returns whether a segment was set aside. The maintenance may replace one at any time.
    fn damage_segments(&self) -> bool {
        for entry in fs::read_dir(self.manager.index().folder_of(self.shard.number())).unwrap() {
            let path = entry.unwrap().path();
            if path.extension().is_some_and(|extension| extension == "segment")
                && let Ok(file) = fs::File::options().write(true).open(&path)
            {
                file.set_modified(SystemTime::UNIX_EPOCH).unwrap();
            }
        }
        !self.shard.is_untouched(self.id)
    }

    fn remove_mirror(&self) {
        let mirror = self.node.config().base_path.join(self.id.to_string());
        fs::rename(mirror, self.node.data.path().join("removed")).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn last_changes_and_commits_are_read_without_an_event() {
    let swept = Swept::new().await;
    swept.forget_last_changes();
    swept.shard.remove_commits(swept.id).unwrap();
    swept.wait_for_history().await;
    swept.manager.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn pending_last_changes_bring_back_a_missing_mirror() {
    let swept = Swept::new().await;
    swept.remove_mirror();
    swept.forget_last_changes();
    swept.wait_for_history().await;
    swept.manager.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn pending_commits_bring_back_a_missing_mirror() {
    let swept = Swept::new().await;
    swept.remove_mirror();
    swept.shard.remove_commits(swept.id).unwrap();
    swept.wait_for_history().await;
    swept.manager.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_repository_is_indexed_again_although_the_report_is_lost() {
    let swept = Swept::new().await;
    until("a segment is set aside", async || swept.damage_segments()).await;
    swept.shard.take_damage();
    until("the repository is indexed", async || swept.shard.is_indexed(swept.id)).await;
    swept.manager.shutdown().await;
}
