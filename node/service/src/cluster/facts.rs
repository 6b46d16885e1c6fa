//! The state that this node gossips to the others, and measurements of its machine.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::LazyLock;
use std::time::Duration;

use aeterna_cluster::consensus;
use aeterna_cluster::gossip::{Facts, GroupFacts, Holdings, KnownVoters, RestoreProgress};
use aeterna_cluster::name::ShardId;

use aeterna_repo::{DiskSpace, RepoManager, ShardState, ShardStatus};

use super::Cluster;

pub const PUBLISH_INTERVAL: Duration = Duration::from_millis(500);

/// Counted once, because that reads several files of the cgroup.
static PROCESSORS: LazyLock<usize> =
    LazyLock::new(|| std::thread::available_parallelism().map_or(1, usize::from));

/// Returns the space on a folder's disk; zeros if the system does not report it.
pub fn disk(folder: &Path) -> DiskSpace {
    DiskSpace::of(folder).unwrap_or_else(|error| {
        tracing::warn!(%error, folder = %folder.display(), "cannot read the free disk space");
        DiskSpace::default()
    })
}

/// Returns the one-minute load average per processor, in thousandths; 0 if the system does not
/// report it.
pub fn load_permille() -> u32 {
    let text = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let load: f64 = text.split(' ').next().and_then(|load| load.parse().ok()).unwrap_or(0.0);
    (load * 1000.0 / *PROCESSORS as f64) as u32
}

/// A leader has lost its quorum after this many milliseconds without an answer from a majority.
const QUORUM_LOST: u64 = 5_000;

/// Returns whether a node leads and a majority follows it.
pub fn leads(status: &consensus::Status) -> bool {
    let has_quorum = status.quorum_ack_millis.is_some_and(|millis| millis < QUORUM_LOST);
    status.is_leader() && (has_quorum || status.voters.len() == 1)
}

pub(super) fn holdings(manager: &RepoManager) -> Holdings {
    let catalog = manager.catalog();
    let mut holdings = aeterna_host::holdings(&manager.disk_report(), catalog.is_available());
    holdings.lacks_connections = catalog.lacks_connections();
    holdings.awaits_password = catalog.awaits_password();
    holdings.searched_while_restoring.extend(manager.searched_restores().into_iter().map(ShardId));
    holdings
}

impl Cluster {
    pub(super) fn facts(&self) -> Facts {
        self.facts_of(&self.manager.shard_states())
    }

    pub(super) fn facts_of(&self, held: &[ShardStatus]) -> Facts {
        let serving = held
            .iter()
            .filter(|held| matches!(held.state, ShardState::Serving | ShardState::HandedOver));
        let map = self.map();
        let is_mine =
            |shard| map.shard(shard).is_some_and(|shard| shard.owner.as_ref() == Some(&self.name));
        let copies = self.whole_copies(held).into_iter();
        let sizes = copies.map(|held| (ShardId(held.shard), held.bytes));
        let disk = disk(&self.data);
        Facts {
            // A node that cannot fetch the map, for example because of a wrong certificate, could
            // not serve the shards assigned to it.
            ready: self.missing_map_reason().is_none(),
            draining: self.is_draining(),
            group: self.group_facts(),
            voters: self.known_voters(),
            map_version: map.version(),
            load_permille: load_permille(),
            disk_total: disk.total,
            disk_free: disk.free,
            shards_serving: u32::try_from(serving.clone().count()).unwrap_or(u32::MAX),
            shard_bytes: serving.map(|shard| (ShardId(shard.shard), shard.bytes)).collect(),
            read_only_bytes: sizes.filter(|(shard, _)| is_mine(*shard)).collect(),
            restores: self.restoring(held),
            ..self.constant_facts.clone()
        }
    }

    pub(super) fn whole_copies<'a>(&self, held: &'a [ShardStatus]) -> Vec<&'a ShardStatus> {
        let partial = self.manager.searched_restores();
        let copies = held.iter().filter(|held| held.following.is_some());
        copies.filter(|held| !partial.contains(&held.shard)).collect()
    }

    /// Like [`leads`], but a member that waits for its disk does not update its status.
    pub(super) fn leads(&self, status: &consensus::Status) -> bool {
        leads(status) && !self.has_hung_disk()
    }

    /// Returns whether the group has removed this node, although its own log does not say so.
    pub(super) fn is_removed_from_group(&self, status: &consensus::Status) -> bool {
        status.removed || self.supervisor.is_replaced()
    }

    pub(super) fn known_voters(&self) -> Option<KnownVoters> {
        let electorate =
            Some(self.consensus.status().electorate).filter(|known| known.is_settled)?;
        let ids = electorate.sets.iter().flatten().map(|id| id.0).collect();
        Some(KnownVoters { since: electorate.since, ids })
    }

    fn group_facts(&self) -> GroupFacts {
        let status = self.consensus.status();
        if self.is_removed_from_group(&status) {
            return GroupFacts::default();
        }
        GroupFacts {
            term: status.term,
            votes: status.voters.contains_key(&status.raft_id),
            leads: self.leads(&status),
            committed: status.committed.unwrap_or(0),
        }
    }

    /// Returns the progress of shards that are being restored to this disk: of those that are furthest, as most may
    /// wait for their turn.
    fn restoring(&self, held: &[ShardStatus]) -> BTreeMap<ShardId, RestoreProgress> {
        let active = self.supervisor.status().doing;
        let restoring = held.iter().filter_map(|held| {
            let ShardState::Restoring { done, total } = held.state else { return None };
            let shard = ShardId(held.shard);
            // This fails if the clock was set back.
            let elapsed = active.get(&shard).and_then(|active| active.since.elapsed().ok());
            let elapsed_ms = elapsed.map_or(0, |elapsed| elapsed.as_millis());
            let elapsed_ms = u64::try_from(elapsed_ms).unwrap_or(u64::MAX);
            Some((shard, RestoreProgress { done, total, elapsed_ms }))
        });
        let mut restoring: Vec<_> = restoring.collect();
        restoring.sort_by_key(|(_, progress)| Reverse(progress.done));
        restoring.into_iter().take(RestoreProgress::MAX_GOSSIPED).collect()
    }
}
