//! What nodes of earlier releases cannot do.

use aeterna_cluster::name::NodeName;
use aeterna_node_service::cluster::Cluster;
use aeterna_query::Query;
use aeterna_query::tree::Filter;

/// Returns whether a node runs a version before `0.MINOR`, or `None` if its version is unknown.
fn runs_before(cluster: &Cluster, node: &NodeName, minor: u32) -> Option<bool> {
    let version = cluster.version_of(node)?;
    let own = version.strip_prefix("0.").and_then(|rest| rest.split('.').next()?.parse().ok());
    Some(own.is_some_and(|own: u32| own < minor))
}

pub(super) fn has_replicas_without_mirrors(cluster: &Cluster, node: &NodeName) -> bool {
    runs_before(cluster, node, 2) == Some(true)
}

/// Returns whether a node knows neither short cursors nor searches of only some shards, and refuses long lists of
/// repositories.
pub(super) fn runs_earlier_release(cluster: &Cluster, node: &NodeName) -> bool {
    runs_before(cluster, node, 3) == Some(true)
}

pub(crate) fn has_earlier_release(cluster: &Cluster) -> bool {
    let plan = cluster.router().plan_search();
    plan.by_node.iter().any(|(node, _)| runs_earlier_release(cluster, &node.name))
}

/// Returns whether a query has `is:test`, which nodes before 0.4.0 refuse.
pub(super) fn has_test_filter(query: &Query) -> bool {
    query.tree().is_ok_and(|tree| tree.root.any_filter(&|filter| *filter == Filter::Test))
}

/// Returns the reason why a member of the cluster cannot read a query, if there is one.
#[doc(hidden)]
pub fn refusal_by_earlier_release(cluster: &Cluster, query: &Query) -> Option<String> {
    let (term, minor) = match query.searches_pull_requests() {
        _ if query.searches_dependencies() => ("type:dependency", 5),
        true => ("pr:", 4),
        false => has_test_filter(query).then_some(("is:test", 4))?,
    };
    let map = cluster.map();
    map.members().keys().find_map(|node| unknown_term(cluster, node, term, minor))
}

/// Returns the reason why a node cannot read a term that is new in `0.MINOR`, if there is one.
pub(super) fn unknown_term(
    cluster: &Cluster,
    node: &NodeName,
    term: &str,
    minor: u32,
) -> Option<String> {
    runs_before(cluster, node, minor)?.then(|| {
        format!("{node} runs an earlier release, which does not know `{term}`; upgrade it first")
    })
}

/// Returns whether some node with shards cannot search submodules.
pub(crate) fn lacks_submodules(cluster: &Cluster) -> bool {
    let plan = cluster.router().plan_search();
    plan.by_node.iter().any(|(node, _)| runs_before(cluster, &node.name, 4) == Some(true))
}

/// Returns whether a node's replicas decline a search when they are behind. Others only replace a failed owner.
pub(super) fn can_decline(cluster: &Cluster, node: &NodeName) -> bool {
    runs_before(cluster, node, 4) == Some(false)
}
