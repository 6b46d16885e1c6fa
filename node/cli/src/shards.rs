//! `aeterna shard` and `aeterna node`: move, pin and rebalance shards; drain and remove nodes.

use std::io::{self, Write};

use aeterna_node_api::cluster::{NodeList, Rebalance, Shard, ShardList};
use indicatif::HumanBytes;
use reqwest::Method;
use serde_json::{Value, json};

use super::client::Client;
use super::cluster::{NODE_HEADING, SHARD_HEADING, node_rows, shard_rows};
use super::cluster_args::{NodeArgs, NodeCommand, ShardArgs, ShardCommand};
use super::terminal::headed_table;
use super::{CommandError, Exit};

const CLUSTER: [&str; 3] = ["api", "v1", "cluster"];

fn path<'a>(rest: &[&'a str]) -> Vec<&'a str> {
    CLUSTER.iter().chain(rest).copied().collect()
}

pub async fn shard(args: &ShardArgs) -> Result<Exit, CommandError> {
    let client = Client::new(&args.server.server)?;
    let number = |shard: &u32| shard.to_string();
    match &args.command {
        ShardCommand::List => {
            let list: ShardList = get(&client, &["shards"]).await?;
            show(args.json, &list, |list| headed_table(SHARD_HEADING, shard_rows(&list.shards)))
        }
        ShardCommand::Show { shard } => {
            let shard: Shard = get(&client, &["shards", &number(shard)]).await?;
            show(args.json, &shard, one_shard)
        }
        ShardCommand::Move { shard, to } => {
            let shard =
                post(&client, &["shards", &number(shard), "move"], json!({"to": to})).await?;
            show(args.json, &shard, one_shard)
        }
        ShardCommand::Pin { shard, to } => {
            let shard =
                post(&client, &["shards", &number(shard), "pin"], json!({"to": to})).await?;
            show(args.json, &shard, one_shard)
        }
        ShardCommand::Rebalance { dry_run } => {
            let plan = post(&client, &["rebalance"], json!({"dryRun": dry_run})).await?;
            show(args.json, &plan, rebalance)
        }
    }
}

pub async fn node(args: &NodeArgs) -> Result<Exit, CommandError> {
    let client = Client::new(&args.server.server)?;
    match &args.command {
        NodeCommand::List => {}
        NodeCommand::Drain { node } => {
            let _: Value = post(&client, &["nodes", node, "drain"], json!({})).await?;
        }
        NodeCommand::Undrain { node } => {
            client.bytes(client.request(Method::DELETE, &path(&["nodes", node, "drain"]))).await?;
        }
        NodeCommand::Remove { node } => {
            client.bytes(client.request(Method::DELETE, &path(&["nodes", node]))).await?;
        }
    }
    let list: NodeList = get(&client, &["nodes"]).await?;
    show(args.json, &list, |list| headed_table(NODE_HEADING, node_rows(&list.nodes)))
}

async fn get<T: serde::de::DeserializeOwned>(
    client: &Client,
    rest: &[&str],
) -> Result<T, CommandError> {
    Ok(client.json(client.request(Method::GET, &path(rest))).await?)
}

async fn post<T: serde::de::DeserializeOwned>(
    client: &Client,
    rest: &[&str],
    body: Value,
) -> Result<T, CommandError> {
    Ok(client.json(client.request(Method::POST, &path(rest)).json(&body)).await?)
}

fn show<T: serde::Serialize>(
    as_json: bool,
    answer: &T,
    text: impl FnOnce(&T) -> String,
) -> Result<Exit, CommandError> {
    let text = if as_json {
        let json = serde_json::to_string(answer)
            .map_err(|error| CommandError::Other(error.to_string()))?;
        format!("{json}\n")
    } else {
        text(answer)
    };
    io::stdout().write_all(text.as_bytes())?;
    Ok(Exit::Success)
}

fn one_shard(shard: &Shard) -> String {
    headed_table(SHARD_HEADING, shard_rows(std::slice::from_ref(shard)))
}

fn rebalance(plan: &Rebalance) -> String {
    let what = if plan.dry_run { "would move" } else { "move" };
    let mut text = format!("{} shards {what}, {}\n", plan.moves.len(), HumanBytes(plan.bytes));
    for moved in &plan.moves {
        text.push_str(&format!(
            "  shard {}: {} to {}, {}\n",
            moved.shard,
            moved.from,
            moved.to,
            HumanBytes(moved.bytes)
        ));
    }
    for node in &plan.nodes {
        text.push_str(&format!(
            "{}: {} shards, {} before; {} shards, {} after\n",
            node.name,
            node.shards_before,
            HumanBytes(node.bytes_before),
            node.shards_after,
            HumanBytes(node.bytes_after)
        ));
    }
    text
}
