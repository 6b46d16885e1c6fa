//! `aeterna shard` and `aeterna node`: move, pin and rebalance shards; drain and remove nodes.

use std::io::{self, Write};

use aeterna_node_api::cluster::{NodeList, Rebalance, Shard, ShardList};
use indicatif::HumanBytes;
use reqwest::Method;
use serde_json::{Value, json};

use super::client::Client;
use super::cluster::{NODE_HEADING, SHARD_HEADING, node_rows, shard_rows};
use super::cluster_args::{NodeArgs, NodeCommand, ShardArgs, ShardCommand};
use super::output::json_line;
use super::terminal::{headed_table, printable};
use super::{CommandError, Exit};

pub(crate) async fn shard(args: &ShardArgs) -> Result<Exit, CommandError> {
    let client = Client::new(&args.server.server)?;
    match &args.command {
        ShardCommand::List => {
            let list: ShardList = client.get(&["cluster", "shards"], &[]).await?;
            show(args.json, &list, |list| headed_table(SHARD_HEADING, shard_rows(&list.shards)))
        }
        ShardCommand::Show { shard } => {
            let shard: Shard = client.get(&["cluster", "shards", &shard.to_string()], &[]).await?;
            show(args.json, &shard, one_shard)
        }
        ShardCommand::Move { shard, to } => {
            let path = ["cluster", "shards", &shard.to_string(), "move"];
            let shard = client.submit(Method::POST, &path, &json!({"to": to})).await?;
            show(args.json, &shard, one_shard)
        }
        ShardCommand::Pin { shard, to } => {
            let path = ["cluster", "shards", &shard.to_string(), "pin"];
            let shard = client.submit(Method::POST, &path, &json!({"to": to})).await?;
            show(args.json, &shard, one_shard)
        }
        ShardCommand::Rebalance { dry_run } => {
            let body = json!({"dryRun": dry_run});
            let plan = client.submit(Method::POST, &["cluster", "rebalance"], &body).await?;
            show(args.json, &plan, rebalance)
        }
    }
}

pub(crate) async fn node(args: &NodeArgs) -> Result<Exit, CommandError> {
    let client = Client::new(&args.server.server)?;
    match &args.command {
        NodeCommand::List => {}
        NodeCommand::Drain { node } => {
            let path = ["cluster", "nodes", node, "drain"];
            let _: Value = client.submit(Method::POST, &path, &json!({})).await?;
        }
        NodeCommand::Undrain { node } => {
            client.delete(&["cluster", "nodes", node, "drain"]).await?
        }
        NodeCommand::Remove { node } => client.delete(&["cluster", "nodes", node]).await?,
    }
    let list: NodeList = client.get(&["cluster", "nodes"], &[]).await?;
    show(args.json, &list, |list| headed_table(NODE_HEADING, node_rows(&list.nodes)))
}

fn show<T: serde::Serialize>(
    as_json: bool,
    answer: &T,
    text: impl FnOnce(&T) -> String,
) -> Result<Exit, CommandError> {
    let text = if as_json { json_line(answer)? } else { text(answer) };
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
            printable(moved.from.as_bytes()),
            printable(moved.to.as_bytes()),
            HumanBytes(moved.bytes)
        ));
    }
    for node in &plan.nodes {
        text.push_str(&format!(
            "{}: {} shards, {} before; {} shards, {} after\n",
            printable(node.name.as_bytes()),
            node.shards_before,
            HumanBytes(node.bytes_before),
            node.shards_after,
            HumanBytes(node.bytes_after)
        ));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_escapes_the_names_of_nodes() {
        let name = "a\x1b[2J";
        let plan = json!({
            "dryRun": true, "bytes": 0,
            "moves": [{"shard": 1, "from": name, "to": name, "bytes": 0}],
            "nodes": [{"name": name, "shardsBefore": 1, "shardsAfter": 0, "bytesBefore": 0, "bytesAfter": 0}],
        });
        let text = rebalance(&serde_json::from_value(plan).unwrap());
        assert_eq!(text.matches("a\\x1b[2J").count(), 3, "{text:?}");
    }
}
