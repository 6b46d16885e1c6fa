//! Determines which of the requested shards a node can search.

use std::sync::Arc;
use std::time::Duration;

use aeterna_access::Actor;
use aeterna_cluster::name::ShardId;
use aeterna_cluster::shard_map::ShardMap;
use aeterna_index::RepositoryId;
use aeterna_index::search::{Gap, GapReason, Visible};
use aeterna_node_service::access::Access;
use aeterna_query::Query;
use aeterna_repo::RepoManager;
use tokio::runtime::Handle;
use tokio::time::timeout;

use super::ShardEpochs;

/// The requested shards, split into those that this node can search and those that it cannot.
#[derive(Debug, Default)]
pub struct LocalShards {
    pub serving: Vec<u32>,
    pub away: Vec<UnservedShard>,
    /// Warnings about outdated shards and repositories.
    pub stale: Vec<Gap>,
}

/// A shard that a node does not search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnservedShard {
    pub shard: u32,
    /// Whether another node owns the shard now; otherwise this node is about to open it.
    pub elsewhere: bool,
}

/// Returns the warnings about shards that no queried node serves.
pub fn unserved_warnings(away: &[UnservedShard]) -> Vec<Gap> {
    let kinds = [
        (GapReason::ShardRestoring, "is being restored", false),
        (GapReason::ShardUnavailable, "has just moved to another node", true),
    ];
    let warnings = kinds.into_iter().filter_map(|(reason, message, elsewhere)| {
        let of_kind = away.iter().filter(|away| away.elsewhere == elsewhere);
        let gap = Gap::new(reason, format!("a part of the index {message}"));
        Some(gap.with_shards(of_kind.map(|away| away.shard))).filter(|gap| !gap.items.is_empty())
    });
    warnings.collect()
}

/// Returns the shards that this node can search, and the repositories in them that the caller may
/// find. Blocks.
///
/// The shards are checked before and after the visible repositories are read. The list of visible
/// repositories is complete only for shards that are open both times, so a shard that was opened or
/// closed in between is not searched.
///
/// Copies of shards are first compared with the catalog and updated if they are behind, so that they contain or report
/// everything that was indexed before the search. If the catalog does not answer, the copies are reported as possibly
/// outdated.
pub fn searchable_shards(
    manager: &RepoManager,
    access: &Access,
    map: &ShardMap,
    wanted: &ShardEpochs,
    caller: &Actor,
    query: &Query,
) -> (LocalShards, Visible) {
    let before = classify(manager, map, wanted, true);
    let is_copy = |shard: u32| manager.searched_copy(shard).is_some();
    let are_compared = !before.serving.iter().copied().any(is_copy) || compare_copies(manager);
    let mut visible = access.visible(caller, query.about());
    let mut outdated = Handle::current().block_on(manager.update_copies(&before.serving, &visible));
    let serving = before.serving.iter().filter_map(|shard| Some((*shard, *wanted.get(shard)?)));
    let mut local = classify(manager, map, &serving.collect(), are_compared);
    local.away.extend(before.away);
    let shard_of = |(_, id): &(String, RepositoryId)| manager.index().number_of(*id);
    outdated.retain(|one| local.serving.contains(&shard_of(one)));
    let (in_copies, lost): (Vec<_>, Vec<_>) =
        outdated.into_iter().partition(|one| is_copy(shard_of(one)));
    // The commits that such a copy reaches may have been removed by a forced push.
    if !in_copies.is_empty()
        && (query.history_kind().is_some() || query.names_past_revision())
        && let Visible::Only(ids) = &mut visible
    {
        let ids = Arc::make_mut(ids);
        in_copies.iter().for_each(|(_, id)| _ = ids.remove(id));
    }
    local.stale.extend(warning(in_copies, "changes that the replica lacks"));
    local
        .stale
        .extend(warning(lost, "changes that were lost with a node, and are being indexed again"));
    (local, visible)
}

/// Compares copies of shards with the catalog, and returns whether the catalog answered. Failures
/// are logged by the task that updates the copies.
fn compare_copies(manager: &RepoManager) -> bool {
    let compared = async { timeout(CATALOG_TIMEOUT, manager.compare_copies()).await };
    match Handle::current().block_on(compared) {
        Ok(Ok(())) => true,
        Ok(Err(error)) => {
            tracing::debug!(%error, "cannot compare copies of shards with the catalog; they may be outdated");
            false
        }
        Err(_) => {
            tracing::debug!("the catalog does not answer; copies of shards may be outdated");
            false
        }
    }
}

/// How long a search of copies waits for the catalog.
const CATALOG_TIMEOUT: Duration = Duration::from_millis(500);
/// Maximum number of outdated repositories that a warning names.
const LISTED: usize = 10;

/// Returns a warning about outdated repositories.
fn warning(outdated: Vec<(String, RepositoryId)>, what: &str) -> Option<Gap> {
    let message = match outdated.len() {
        1 => format!("1 repository has {what}"),
        count => format!("{count} repositories have {what}"),
    };
    let names = outdated.into_iter().take(LISTED).map(|(name, _)| name);
    Some(Gap::new(GapReason::IndexStale, message).with_names(names))
        .filter(|gap| !gap.items.is_empty())
}

/// Checks each requested shard against the newer of the caller's shard map and this node's. A shard
/// that this map assigns to another node is not searched, even if it is still open here.
///
/// Copies are searched regardless of the current owner, as they follow the uploads of every owner.
/// A copy is reported as stale if it is too old, or if it could not be compared with the catalog.
fn classify(
    manager: &RepoManager,
    map: &ShardMap,
    wanted: &ShardEpochs,
    are_compared: bool,
) -> LocalShards {
    let mut local = LocalShards::default();
    let mut stale = Vec::new();
    for (shard, epoch) in wanted {
        let newest = map.shard(ShardId(*shard)).map_or(0, |shard| shard.epoch.0).max(*epoch);
        let is_newest = |open: Option<u64>| open.is_some_and(|epoch| epoch >= newest);
        let open = manager.searches(*shard);
        if is_newest(open) {
            local.serving.push(*shard);
        } else if let Some(copy) = manager.searched_copy(*shard) {
            local.serving.push(*shard);
            if copy.is_stale || !are_compared {
                stale.push(*shard);
            }
        } else if is_newest(manager.searches(*shard)) {
            // This node held a copy of the shard, and became its owner between the two checks.
            local.serving.push(*shard);
        } else {
            // A shard that is open under an older epoch belongs to another node now. A shard that
            // is not open is about to be opened here.
            local.away.push(UnservedShard { shard: *shard, elsewhere: open.is_some() });
        }
    }
    if !stale.is_empty() {
        let message = "a part of the index was searched in copies that may be old";
        local.stale.push(Gap::new(GapReason::IndexStale, message).with_shards(stale));
    }
    local
}
