//! Chooses the shards for the parts of a repository that is too large for one shard.

use std::collections::BTreeMap;
use std::sync::Arc;

use aeterna_cluster::name::NodeName;
use aeterna_cluster::router::Router;
use aeterna_cluster::shard_map::ShardMap;
use aeterna_repo::PartPlacer;

pub(crate) fn place_by(router: Arc<Router>) -> Arc<PartPlacer> {
    Arc::new(move |own, count| spread_shards(&router.map(), own, count))
}

/// Returns `count` shards, with different owners as far as possible. Shards of the repository's own
/// node come last.
fn spread_shards(map: &ShardMap, own: u32, count: usize) -> Vec<u32> {
    let mut by_owner: BTreeMap<&NodeName, Vec<u32>> = BTreeMap::new();
    for (number, shard) in (0u32..).zip(map.shards()) {
        if let Some(owner) = &shard.owner
            && number != own
        {
            by_owner.entry(owner).or_default().push(number);
        }
    }
    let own_owner = map.shards().get(own as usize).and_then(|shard| shard.owner.as_ref());
    let mut nodes: Vec<(&NodeName, Vec<u32>)> = by_owner.into_iter().collect();
    // The first node depends on the repository's shard, so that the parts of different repositories spread over all
    // nodes.
    let first = own as usize % nodes.len().max(1);
    nodes.rotate_left(first);
    nodes.sort_by_key(|(owner, _)| Some(*owner) == own_owner);
    for (_, shards) in &mut nodes {
        let first = own as usize % shards.len().max(1);
        shards.rotate_left(first);
    }
    let longest = nodes.iter().map(|(_, shards)| shards.len()).max().unwrap_or(0);
    let rounds = (0..longest)
        .flat_map(|round| nodes.iter().filter_map(move |(_, shards)| shards.get(round).copied()));
    rounds.take(count).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    use aeterna_cluster::name::ShardId;
    use aeterna_cluster::shard_map::{Assignment, Command};
    use uuid::Uuid;

    #[test]
    fn parts_are_on_different_nodes() {
        let mut map = ShardMap::new(Uuid::nil(), 12);
        let names: Vec<NodeName> =
            (0..4).map(|number| format!("node-{number}").parse().unwrap()).collect();
        for node in &names {
            map.apply(Command::Join { node: node.clone(), zone: None, capacity: 100 });
        }
        let assign = |number: u32| Assignment {
            shard: ShardId(number),
            seen: map.shards()[number as usize].epoch,
            owner: names[number as usize % names.len()].clone(),
            replicas: Vec::new(),
        };
        // The last shard has no owner.
        let assignments = (0..11).map(assign).collect();
        map.apply(Command::Assign { assignments });
        let owner = |shard: &u32| map.shards()[*shard as usize].owner.clone().unwrap();
        for own in 0..11 {
            let chosen = spread_shards(&map, own, 3);
            let mut owners: Vec<NodeName> = chosen.iter().chain([&own]).map(owner).collect();
            owners.sort();
            assert_eq!(owners, names, "{own}: {chosen:?}");
            let mut all = spread_shards(&map, own, 100);
            all.push(own);
            all.sort_unstable();
            assert_eq!(all, (0..11).collect::<Vec<_>>());
        }
        assert_eq!(spread_shards(&ShardMap::new(Uuid::nil(), 12), 3, 2), Vec::<u32>::new());
    }
}
