//! The table of nodes that `cluster dev` prints for people, and the commands that it suggests.

use aeterna_node_cli::program;
use aeterna_node_cli::terminal::columns;

use super::RunningNode;
use super::demo::Owned;

/// Describes a cluster with the user's own repositories.
pub fn plain(nodes: &[RunningNode]) -> String {
    let program = program();
    let table = columns(["NODE", "PID", "ADDRESS"], nodes.iter().map(row).collect());
    let commands = [format!("{program} repo add . --wait"), format!("{program} cluster status")];
    format!(
        "{table}\nTo add the repository in the current folder, run this in another terminal:\n\n{}\n\
         `{program} cluster dev --demo` starts a cluster with sample code and replicas.\n",
        script(nodes, &commands)
    )
}

/// Describes the demonstration. The node to kill is the one with the most repositories, other than the one to search.
pub fn demo(nodes: &[RunningNode], owned: &Owned) -> String {
    let names = |node: &RunningNode| {
        let repositories = owned.get(&node.addresses.name).into_iter().flatten();
        Vec::from_iter(repositories.map(|repository| repository.name.as_str()))
    };
    let rows = nodes.iter().map(|node| {
        let [name, pid, address] = row(node);
        [name, pid, address, names(node).join(" ")]
    });
    let table = columns(["NODE", "PID", "ADDRESS", "OWNS"], rows.collect());
    let Some(killed) = nodes.iter().skip(1).max_by_key(|node| names(node).len()) else {
        return table;
    };
    let program = program();
    let search = format!("{program} search fn --count-by repo --require-complete");
    let kill = format!("kill -9 {}", killed.addresses.pid);
    let commands = [search.clone(), kill, search, format!("{program} cluster status --watch")];
    format!(
        "{table}\nTo search, kill {} and get the same answer, paste this into another terminal:\n\n{}\n",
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
