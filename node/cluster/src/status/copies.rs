//! The part of the status that comes from what the nodes report about their disks.

use std::collections::BTreeMap;
use std::sync::Arc;

use aeterna_cluster::copies::{Cause, Copies, MissingCopy};
use aeterna_cluster::gossip::{Holdings, Peer};
use aeterna_cluster::name::{NodeName, ShardId};
use aeterna_node_api::cluster::{self as api, NodeHoldings};

use super::StatusInputs;

/// Number of shards that a reason names.
const NAMED_SHARDS: usize = 8;

fn reason_of(cause: Cause) -> &'static str {
    match cause {
        Cause::Incomplete => "still downloading or catching up",
        Cause::CannotWrite => "the node cannot write to its disk",
        Cause::Down => "the node is down",
        Cause::Unassigned => "no node is assigned",
    }
}

fn place_of(copy: &MissingCopy) -> String {
    copy.node.as_ref().map(|node| format!(" on {node}")).unwrap_or_default()
}

fn listed(shards: &[u32]) -> String {
    let named: Vec<String> = shards.iter().take(NAMED_SHARDS).map(u32::to_string).collect();
    match shards.len() {
        1 => format!("shard {}", named.concat()),
        ..=NAMED_SHARDS => format!("shards {}", named.join(", ")),
        all => format!("shards {} and {} more", named.join(", "), all - NAMED_SHARDS),
    }
}

/// Returns what a served shard still waits for, if anything.
pub(super) fn awaited(copies: &Copies) -> Option<String> {
    let missing = copies.missing.iter();
    let missing =
        missing.map(|copy| format!("a copy{} ({})", place_of(copy), reason_of(copy.cause)));
    let back = copies.returns_to.iter().map(|node| format!("its return to {node}"));
    let all: Vec<String> = missing.chain(back).collect();
    (!all.is_empty()).then(|| all.join(", "))
}

impl StatusInputs {
    pub(super) fn is_running(&self, node: &NodeName) -> bool {
        self.peers.get(node).is_some_and(|peer| !peer.gone())
    }

    pub(super) fn is_searched_while_restoring(&self, node: &NodeName, shard: ShardId) -> bool {
        let is_reported = |held: &Arc<Holdings>| held.searched_while_restoring.contains(&shard);
        let is_restoring =
            |peer: &Peer| !peer.gone() && !peer.facts.shard_bytes.contains_key(&shard);
        self.holdings.get(node).is_some_and(is_reported)
            && self.peers.get(node).is_some_and(is_restoring)
    }

    /// Returns whether a running node has a shard's index. That includes its next owner, and replicas that do not count
    /// as copies yet.
    pub(super) fn has_searchable_copy(&self, id: ShardId) -> bool {
        let Some(shard) = self.map.shard(id) else { return false };
        let next = if shard.copied { shard.moving_to.as_ref() } else { None };
        let mut named = shard.owner.iter().chain(&shard.replicas).chain(next);
        named.any(|node| {
            let held = self.holdings.get(node);
            self.is_running(node)
                && held.is_none_or(|held| held.has_copy(id) || held.incomplete_copies.contains(&id))
        })
    }

    pub(super) fn stand_in_for(&self, id: ShardId) -> Option<&NodeName> {
        self.reports().find(|(_, held)| held.stand_ins.contains(&id)).map(|(name, _)| name)
    }

    pub(super) fn copies_of(&self, shard: u32) -> Copies {
        let is_running = |node: &NodeName| self.is_running(node);
        Copies::for_shard(ShardId(shard), self.copies, &self.map, &self.holdings, is_running)
    }

    pub(super) fn all_copies(&self) -> impl Iterator<Item = (u32, Copies)> {
        (0..).zip(self.map.shards()).map(|(shard, _)| (shard, self.copies_of(shard)))
    }

    /// Returns the reports of the running nodes.
    pub(super) fn reports(&self) -> impl Iterator<Item = (&NodeName, &Holdings)> {
        let all = self.holdings.iter().map(|(node, held)| (node, &**held));
        all.filter(|(node, _)| self.is_running(node))
    }

    pub(super) fn node_holdings(&self) -> Vec<NodeHoldings> {
        let shown = |(node, held): (&NodeName, &Holdings)| {
            let copies = held.copies.iter().map(|shard| shard.0).collect();
            let bytes = held.disk_bytes.iter().map(|(shard, bytes)| (shard.0, *bytes)).collect();
            let mut shown = NodeHoldings::new(node.to_string(), copies, bytes);
            (shown.can_write, shown.reaches_database) = (held.can_write, held.reaches_database);
            let searched = held.searched_while_restoring.iter();
            let searched = searched.filter(|shard| self.is_searched_while_restoring(node, **shard));
            shown.searched_while_restoring.extend(searched.map(|shard| shard.0));
            shown
        };
        self.reports().map(shown).collect()
    }

    pub(super) fn missing_copies(&self) -> Vec<api::MissingCopy> {
        let of_shard = |(shard, copies): (u32, Copies)| {
            copies.missing.into_iter().map(move |copy| {
                let node = copy.node.as_ref().map(NodeName::to_string);
                api::MissingCopy { shard, node, reason: reason_of(copy.cause).to_owned() }
            })
        };
        self.all_copies().flat_map(of_shard).collect()
    }

    /// Returns advice if too few nodes run. Nodes that cannot take copies, such as full ones, have reasons of their own.
    fn node_shortage(&self) -> Option<String> {
        let is_leaving =
            |peer: &Peer| self.map.members().get(&peer.name).is_some_and(|member| member.leaving);
        let stays = |peer: &&Peer| !peer.gone() && !peer.facts.draining && !is_leaving(peer);
        let running = self.peers.values().filter(stays).count();
        let wanted = self.copies;
        (running < wanted).then(|| {
            format!("; `cluster.replicas` needs {wanted} running nodes that are not drained, and the cluster has {running}")
        })
    }

    /// Returns one reason for each node and cause for which copies are missing, and for each node to which shards return.
    pub(super) fn copy_warnings(&self) -> Vec<String> {
        let mut missing: BTreeMap<(String, Cause), Vec<u32>> = BTreeMap::new();
        let mut returning: BTreeMap<NodeName, Vec<u32>> = BTreeMap::new();
        for (shard, copies) in self.all_copies() {
            for copy in &copies.missing {
                let shards = missing.entry((place_of(copy), copy.cause)).or_default();
                if shards.last() != Some(&shard) {
                    shards.push(shard);
                }
            }
            if let Some(node) = copies.returns_to {
                returning.entry(node).or_default().push(shard);
            }
        }
        let shortage = self.node_shortage();
        let missing = missing.iter().map(|((place, cause), shards)| {
            let advice = match shortage.as_deref() {
                Some(shortage) if *cause == Cause::Unassigned => shortage,
                _ => "",
            };
            format!("a copy of {} is missing{place}: {}{advice}", listed(shards), reason_of(*cause))
        });
        let returning = returning
            .iter()
            .map(|(node, shards)| format!("{node} is taking back {}", listed(shards)));
        missing.chain(returning).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use aeterna_cluster::gossip::Liveness;
    use aeterna_cluster::name::Epoch;
    use aeterna_cluster::shard_map::{Assignment, Command, ShardMap};

    use super::*;

    fn running(name: &NodeName) -> Peer {
        Peer {
            name: name.clone(),
            generation: 1,
            gossip: ([127, 0, 0, 1], 1).into(),
            facts: Arc::default(),
            heartbeat_age: Duration::ZERO,
            liveness: Liveness::Alive,
            suspected: false,
            phi: None,
        }
    }

    #[test]
    fn more_nodes_are_advised_only_if_too_few_run() {
        let names = ["first", "second"].map(|name| name.parse::<NodeName>().unwrap());
        let advice = "; `cluster.replicas` needs 3 running nodes that are not drained, and the cluster has 2";
        for (copies, advice) in [(2, ""), (3, advice)] {
            let view = StatusInputs {
                map: Arc::new(ShardMap::new(uuid::Uuid::nil(), 1)),
                peers: Arc::new(names.iter().map(|name| (name.clone(), running(name))).collect()),
                holdings: Arc::default(),
                voters: [].into(),
                me: names[0].clone(),
                copies,
            };
            let expected = format!("a copy of shard 0 is missing: no node is assigned{advice}");
            assert_eq!(view.copy_warnings(), [expected]);
        }
    }

    #[test]
    fn a_shard_that_moves_away_from_a_killed_node_is_searchable_before_its_mirrors_arrive() {
        let [killed, next] = ["killed", "next"].map(|name| name.parse::<NodeName>().unwrap());
        let shard = ShardId(0);
        let seen = Epoch(1);
        let mut held = Holdings::default();
        held.incomplete_copies.insert(shard);
        let mut view = StatusInputs {
            map: Arc::new(ShardMap::new(uuid::Uuid::nil(), 1)),
            peers: Arc::new([(next.clone(), running(&next))].into()),
            holdings: Arc::new([(next.clone(), Arc::new(held))].into()),
            voters: [].into(),
            me: next.clone(),
            copies: 2,
        };
        let first =
            Assignment { shard, seen: Epoch(0), owner: killed.clone(), replicas: Vec::new() };
        for (command, is_searchable) in [
            (Command::Join { node: killed, zone: None, capacity: 100 }, false),
            (Command::Join { node: next.clone(), zone: None, capacity: 100 }, false),
            (Command::Assign { assignments: vec![first] }, false),
            (Command::BeginMove { shard, seen, to: next }, false),
            (Command::Copied { shard, seen }, true),
            (Command::EndMove { shard, seen }, true),
        ] {
            assert_eq!(Arc::make_mut(&mut view.map).apply(command), [Ok(())]);
            assert_eq!(view.has_searchable_copy(shard), is_searchable, "{:?}", view.map);
        }
    }
}
