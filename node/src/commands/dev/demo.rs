//! Prepares the cluster of `cluster dev --demo`: every node owns a repository, and any one node may be killed.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::path::Path;
use std::time::Duration;

use aeterna_node_api::cluster::{Health, ShardList};
use aeterna_node_api::repos::{Repository, RepositoryList};
use aeterna_node_cli::CommandError;
use aeterna_node_cli::client::{Client, ClientError};
use aeterna_node_cli::cluster::fetch_status;
use reqwest::Method;
use serde_json::json;
use tokio::time::{Instant, sleep, timeout};

use super::RunningNode;
use super::samples::SAMPLES;

/// With the default heartbeat timeout, the cluster takes about twice as long to heal.
pub(super) const SETTINGS: [(&str, &str); 2] =
    [("cluster.replicas", "2"), ("cluster.heartbeat_timeout_seconds", "5")];
/// Fewer nodes lose their majority with one node, and the samples do not fill enough shards for more.
pub(super) const NODES: RangeInclusive<u32> = 3..=8;
/// Number of voters with which the Raft group survives the loss of one.
const VOTERS: usize = 3;
const STEP_TIMEOUT: Duration = Duration::from_secs(180);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const REPOSITORIES: [&str; 3] = ["api", "v1", "repos"];

/// The repositories that each node owns, by the node's name.
pub(super) type Owned = BTreeMap<String, Vec<Repository>>;

/// Writes the samples into `folder`, and returns when they are indexed and copied.
pub(super) async fn prepare(nodes: &[RunningNode], folder: &Path) -> Result<Owned, CommandError> {
    let Some(RunningNode { client, .. }) = nodes.first() else { return Ok(Owned::new()) };
    retry("form the cluster", || check_cluster(client, nodes.len())).await?;
    eprintln!("Indexing {} repositories of sample code...", SAMPLES.len());
    for sample in SAMPLES {
        let path = folder.join(sample.name);
        sample.write(&path).await.map_err(|error| {
            CommandError::Other(format!("cannot create {}: {error}", path.display()))
        })?;
        let body = json!({"url": path.to_string_lossy(), "name": sample.name});
        retry("add the samples", || async { Ok(client.post_bytes(&REPOSITORIES, &body).await?) })
            .await?;
    }
    let repositories = retry("index the samples", || indexed(client)).await?;
    let owned =
        retry("distribute the samples", || distribute(client, nodes, &repositories)).await?;

    // A green status alone does not mean that the replicas have the latest commits.
    retry("upload the samples", || check_metric(nodes, "code_search_shards_not_uploaded", 0.0))
        .await?;
    let uploaded = Instant::now();
    retry("copy the samples", || {
        check_metric(nodes, "code_search_oldest_replica_seconds", uploaded.elapsed().as_secs_f64())
    })
    .await?;
    retry("copy the samples", || check_cluster(client, nodes.len())).await?;
    Ok(owned)
}

/// Repeats a step until it succeeds, is refused, or has taken [`STEP_TIMEOUT`].
async fn retry<T, F>(action: &str, step: impl Fn() -> F) -> Result<T, CommandError>
where
    F: Future<Output = Result<T, CommandError>>,
{
    let mut last = CommandError::other("a node does not answer");
    let attempts = async {
        while !is_refusal(&last) {
            match step().await {
                Ok(value) => return Some(value),
                Err(error) => last = error,
            }
            sleep(POLL_INTERVAL).await;
        }
        None
    };
    let value = timeout(STEP_TIMEOUT, attempts).await.ok().flatten();
    value.ok_or_else(|| CommandError::Other(format!("cannot {action}: {last}")))
}

fn is_refusal(error: &CommandError) -> bool {
    let CommandError::Client(ClientError::Problem(problem)) = error else { return false };
    matches!(problem.status, 400..=403 | 422)
}

/// Fails unless the cluster is green, complete and moves no shards.
async fn check_cluster(client: &Client, nodes: usize) -> Result<(), CommandError> {
    let status = fetch_status(client).await?;
    let alive = status.nodes.iter().filter(|node| node.state == "alive").count();
    if status.status != Health::Green {
        Err(CommandError::Other(status.reasons.join("; ")))
    } else if alive < nodes || status.raft.voters.len() < VOTERS {
        Err(CommandError::other("not all nodes have joined"))
    } else if !status.moves.is_empty() {
        Err(CommandError::other("shards are still being moved"))
    } else {
        Ok(())
    }
}

/// Returns the repositories if all of them are completely indexed.
async fn indexed(client: &Client) -> Result<Vec<Repository>, CommandError> {
    let list: RepositoryList = client.json(client.request(Method::GET, &REPOSITORIES)).await?;
    for one in &list.repositories {
        if one.state != "ready" || one.symbols != "ready" || one.last_changes != "ready" {
            let reason = one.last_error.as_deref().unwrap_or("indexing has not finished");
            return Err(CommandError::Other(format!("{}: {reason}", one.name)));
        }
    }
    Ok(list.repositories)
}

/// Returns the owners. If a node owns no repository, starts to move a shard to it and fails instead.
async fn distribute(
    client: &Client,
    nodes: &[RunningNode],
    repositories: &[Repository],
) -> Result<Owned, CommandError> {
    check_cluster(client, nodes.len()).await?;
    let request = client.request(Method::GET, &["api", "v1", "cluster", "shards"]);
    let ShardList { shards, .. } = client.json(request).await?;
    let mut owned = Owned::new();
    for repository in repositories {
        let shard = shards.iter().find(|shard| shard.shard == repository.shard);
        if let Some(owner) = shard.and_then(|shard| shard.owner.clone()) {
            owned.entry(owner).or_default().push(repository.clone());
        }
    }
    let empty =
        nodes.iter().map(|node| &node.addresses.name).find(|name| !owned.contains_key(*name));
    let filled = owned.values().map(|list| BTreeSet::from_iter(list.iter().map(|one| one.shard)));
    let spare = filled.max_by_key(BTreeSet::len).and_then(|shards| shards.into_iter().nth(1));
    let Some((node, shard)) = empty.zip(spare) else { return Ok(owned) };
    let shard = shard.to_string();
    client
        .post_bytes(&["api", "v1", "cluster", "shards", &shard, "move"], &json!({"to": node}))
        .await?;
    Err(CommandError::Other(format!("{node} owns no repository")))
}

/// Fails unless a metric is at most `limit` on every node.
async fn check_metric(nodes: &[RunningNode], name: &str, limit: f64) -> Result<(), CommandError> {
    for RunningNode { addresses, client } in nodes {
        let metrics = client.bytes(client.request(Method::GET, &["metrics"])).await?;
        let value = String::from_utf8_lossy(&metrics)
            .lines()
            .find_map(|line| line.strip_prefix(name)?.trim().parse::<f64>().ok());
        if value.is_none_or(|value| value > limit) {
            return Err(CommandError::Other(format!("{} has not finished", addresses.name)));
        }
    }
    Ok(())
}
