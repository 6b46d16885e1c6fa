//! Fits the repositories that `repo:has…` selects into queries for nodes of earlier releases.
//!
//! Such a node refuses a long query. It needs only the names in the shards that it is asked for, so it gets several
//! calls, each for as many shards as have room for their names.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use aeterna_access::Actor;
use aeterna_node_request::problem::Problem;
use aeterna_node_service::cluster::Cluster;
use aeterna_query::{Predicate, Query, RepositoryNames};
use aeterna_repo::ManagerError;
use aeterna_repo::catalog::without_waiting;
use tokio::runtime::Handle;
use tokio::time::timeout;

use super::ShardEpochs;
use super::plan::Assignment;
use super::releases::{has_earlier_release, runs_earlier_release};
use super::scope::searched_tenant;
use crate::state::ServerState;

/// The longest query that earlier releases accept.
const MAX_QUERY_BYTES: usize = 8 << 10;
const CATALOG_TIMEOUT: Duration = Duration::from_secs(5);

/// A query with predicates, their repositories, and the shards of these.
#[derive(Debug)]
pub(crate) struct ShardLists {
    query: Query,
    /// The names of each predicate by shard. A repository in parts is in several shards.
    lists: Vec<(Predicate, HashMap<u32, Vec<String>>)>,
}

impl ShardLists {
    /// Returns the lists, if `resolved`, which is `query` without its predicates, is too long for some node. Blocks.
    pub(crate) fn look_up(
        state: &ServerState,
        caller: &Actor,
        query: &Query,
        selected: &[(Predicate, RepositoryNames)],
        resolved: &Query,
    ) -> Result<Option<Self>, Problem> {
        let is_mixed = || state.cluster.as_deref().is_some_and(has_earlier_release);
        if resolved.text().len() <= MAX_QUERY_BYTES || !is_mixed() {
            return Ok(None);
        }
        let tenant = searched_tenant(caller, query);
        let mut lists = Vec::new();
        for (predicate, names) in selected {
            let names: Vec<String> = names.iter().map(ToString::to_string).collect();
            let records = without_waiting(state.manager.catalog().find_names(&tenant, &names));
            let records =
                Handle::current().block_on(async { timeout(CATALOG_TIMEOUT, records).await });
            let records = records.map_err(|_| too_slow())?.map_err(ManagerError::from)?;
            // The catalog ignores the case of names.
            let wanted: HashSet<&String> = names.iter().collect();
            let mut by_shard: HashMap<u32, Vec<String>> = HashMap::new();
            for record in records.iter().filter(|one| wanted.contains(&one.repository.name)) {
                for part in std::iter::once(&record.repository).chain(&record.others) {
                    let shard = state.manager.index().number_of(part.id);
                    by_shard.entry(shard).or_default().push(record.repository.name.clone());
                }
            }
            lists.push((predicate.clone(), by_shard));
        }
        Ok(Some(Self { query: query.clone(), lists }))
    }

    /// Returns a query that finds the same in these shards as the one with all names.
    fn for_shards(&self, shards: &ShardEpochs) -> Query {
        self.lists.iter().fold(self.query.clone(), |query, (predicate, by_shard)| {
            let names = shards.keys().filter_map(|shard| by_shard.get(shard)).flatten();
            query.with_repositories(predicate, &names.cloned().collect())
        })
    }

    /// Divides shards into groups whose queries are short enough. A single shard may still have too many names.
    fn groups(&self, shards: &ShardEpochs) -> Vec<ShardEpochs> {
        let mut groups: Vec<ShardEpochs> = Vec::new();
        for (&shard, &epoch) in shards {
            if let Some(last) = groups.last_mut() {
                last.insert(shard, epoch);
                if self.for_shards(last).text().len() <= MAX_QUERY_BYTES {
                    continue;
                }
                last.remove(&shard);
            }
            groups.push(ShardEpochs::from([(shard, epoch)]));
        }
        groups
    }
}

fn too_slow() -> Problem {
    let detail = "the database is too slow to find the repositories of `repo:has…`; try again";
    Problem::unavailable("catalog-unavailable", detail)
}

fn lists_for<'a>(
    cluster: &Cluster,
    lists: Option<&'a ShardLists>,
    assignment: &Assignment,
) -> Option<&'a ShardLists> {
    lists.filter(|_| runs_earlier_release(cluster, &assignment.node))
}

/// Returns the query for a call, if it is not that of the request.
pub(super) fn shortened(
    cluster: &Cluster,
    lists: Option<&ShardLists>,
    assignment: &Assignment,
) -> Option<Query> {
    Some(lists_for(cluster, lists, assignment)?.for_shards(&assignment.shards))
}

/// Replaces each call whose query would be too long by several. A call with a cursor continues one of those.
pub(super) fn split(
    cluster: &Cluster,
    lists: Option<&ShardLists>,
    assignments: Vec<Assignment>,
) -> Vec<Assignment> {
    if lists.is_none() {
        return assignments;
    }
    let mut calls = Vec::new();
    for whole in assignments {
        match lists_for(cluster, lists, &whole).filter(|_| whole.cursor.is_none()) {
            Some(lists) => {
                let groups = lists.groups(&whole.shards).into_iter();
                calls.extend(groups.map(|shards| Assignment { shards, ..whole.clone() }));
            }
            None => calls.push(whole),
        }
    }
    calls
}

#[cfg(test)]
mod tests {
    use aeterna_index::search::new_query;
    use aeterna_query::tree::Filter;

    use super::*;

    #[test]
    fn thousands_of_repositories_fit_into_calls_for_their_shards() {
        let query = new_query("needle repo:has.path(go.mod)");
        let name = |number: u32| format!("organisation/service-{number}");
        let mut by_shard: HashMap<u32, Vec<String>> = HashMap::new();
        (0..5_000).for_each(|number| by_shard.entry(number % 64).or_default().push(name(number)));
        let lists = vec![(query.predicates().remove(0), by_shard)];
        let lists = ShardLists { query, lists };

        let shards: ShardEpochs = (0..70).map(|shard| (shard, 1)).collect();
        let whole = lists.for_shards(&shards);
        let is_listed =
            |filter: &Filter| matches!(filter, Filter::Repositories(names) if names.len() == 5_000);
        assert!(new_query(whole.text()).tree().unwrap().root.any_filter(&is_listed));

        let groups = lists.groups(&shards);
        assert!(groups.len() < 32, "{} calls", groups.len());
        assert!(groups.iter().flatten().eq(&shards));
        for group in &groups {
            let sent = new_query(lists.for_shards(group).text());
            assert!(sent.text().len() <= MAX_QUERY_BYTES);
            let expected = (0..5_000).filter(|number| group.contains_key(&(number % 64)));
            let names = sent.tree().unwrap().root.repository_names();
            assert_eq!(names, Some(expected.map(name).collect()));
        }
    }
}
