//! Orders the commits of one second, such as those of a rebase, so that each is listed before its parents.

use std::collections::HashMap;

use super::commits::{CommitUpdate, Places};
use crate::commit::CommitKey;

/// Returns the depth of each commit in the graph: the length of its longest chain of ancestors in the same second, at
/// most 255. Stored commits keep their depths.
pub(super) fn depths(update: &CommitUpdate, stored: &Places) -> HashMap<CommitKey, u8> {
    let graph = &update.graph;
    // With `keep`, the graph lacks the stored commits, any of which may be a parent.
    let mut least: HashMap<u32, u8> = HashMap::new();
    if update.keep {
        for (key, place) in stored {
            let least = least.entry(key.seconds()).or_default();
            *least = place.depth.saturating_add(1).max(*least);
        }
    }
    let known = |key| stored.get(key).filter(|place| place.is_current).map(|place| place.depth);
    let mut depths: Vec<Option<u8>> = graph.iter().map(|node| known(&node.key)).collect();
    let mut is_entered = vec![false; graph.len()];
    let mut stack: Vec<usize> = (0..graph.len()).collect();
    while let Some(at) = stack.pop() {
        if depths[at].is_some() {
            continue;
        }
        let second = graph[at].key.seconds();
        let parents = graph[at].parents.iter().map(|parent| *parent as usize);
        let parents =
            parents.filter(|at| graph.get(*at).is_some_and(|one| one.key.seconds() == second));
        if std::mem::replace(&mut is_entered[at], true) {
            let deepest = parents.filter_map(|parent| depths[parent]).max();
            let depth = deepest.map_or(0, |depth| depth.saturating_add(1));
            depths[at] = Some(least.get(&second).map_or(depth, |least| depth.max(*least)));
        } else {
            stack.push(at);
            stack.extend(parents);
        }
    }
    graph.iter().zip(depths).map(|(node, depth)| (node.key, depth.unwrap_or(0))).collect()
}
