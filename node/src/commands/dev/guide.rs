//! The table of nodes that `cluster dev` prints for people, and the commands that it suggests.

use std::cmp::Reverse;

use aeterna_node_cli::program;
use aeterna_node_cli::terminal::columns;

use super::RunningNode;
use super::demo::Owned;

/// Three times the heartbeat timeout of the demonstration.
const OUTAGE_SECONDS: u32 = 15;

/// Describes a cluster with the user's own repositories.
pub(super) fn plain(nodes: &[RunningNode]) -> String {
    let program = program();
    let table = columns(["NODE", "PID", "ADDRESS"], nodes.iter().map(row).collect());
    let commands = [format!("{program} repo add . --wait"), format!("{program} cluster status")];
    format!(
        "{table}\nTo add the repository in the current folder, run this in another terminal:\n\n{}\n\
         `{program} cluster dev --demo` starts a cluster with sample code and replicas.\n",
        script(nodes, &commands)
    )
}

/// Describes the demonstration. The nodes to kill are those with the most repositories, other than the one to search:
/// first one, and then as many as make a majority.
pub(super) fn demo(nodes: &[RunningNode], owned: &Owned) -> String {
    let names = |node: &RunningNode| {
        let repositories = owned.get(&node.addresses.name).into_iter().flatten();
        Vec::from_iter(repositories.map(|repository| repository.name.as_str()))
    };
    let rows = nodes.iter().map(|node| {
        let [name, pid, address] = row(node);
        [name, pid, address, names(node).join(" ")]
    });
    let table = columns(["NODE", "PID", "ADDRESS", "OWNS"], rows.collect());
    let mut victims = Vec::from_iter(nodes.iter().skip(1));
    victims.sort_by_key(|node| Reverse(names(node).len()));
    victims.truncate(nodes.len() / 2 + 1);
    let Some((killed, further)) = victims.split_first() else { return table };
    let program = program();
    let search = format!("{program} search fn --count-by repo --require-complete");
    let kill = format!("kill -9 {}", killed.addresses.pid);
    let status = format!("{program} cluster status --watch");
    let commands = [search.clone(), kill, search.clone(), status];
    let pids = String::from_iter(further.iter().map(|node| format!(" {}", node.addresses.pid)));
    format!(
        "{table}\nTo search, kill {} and get the same answer, paste this into another terminal:\n\n{}\n\
         Then kill the majority. The answer returns, because the rest can search the bucket without a leader:\n\n  \
         kill -9{pids}; sleep {OUTAGE_SECONDS}; {search}\n\n",
        killed.addresses.name,
        script(nodes, &commands)
    )
}

fn row(RunningNode { addresses, .. }: &RunningNode) -> [String; 3] {
    [addresses.name.clone(), addresses.pid.to_string(), addresses.http.clone()]
}

/// Directs the commands to the first node. The lines have no comments, which zsh would not accept at its prompt.
fn script(nodes: &[RunningNode], commands: &[String]) -> String {
    let export = nodes.first().map(|node| format!("export AETERNA_SERVER={}", node.addresses.http));
    export.iter().chain(commands).map(|command| format!("  {command}\n")).collect()
}
