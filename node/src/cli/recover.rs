//! `aeterna cluster recover`.

use std::fmt::Write as _;
use std::io::{self, BufRead, IsTerminal, Write};

use reqwest::Method;

use super::client::Client;
use super::cluster_args::ClusterRecoverArgs;
use super::terminal::printable;
use super::{CommandError, Exit};
use crate::api::cluster::{RecoverPlan, RecoverRequest};
use crate::cluster::recover::{MapSource, PreparedRecovery};
use crate::config;

pub async fn run(args: &ClusterRecoverArgs) -> Result<Exit, CommandError> {
    if !args.lost.is_empty() {
        return by_running_node(args).await;
    }
    let loaded = config::load(args.config.config.as_deref(), &args.config.values())?;
    for warning in &loaded.warnings {
        eprintln!("warning: {warning}");
    }
    let failed = |error: crate::cluster::recover::RecoverError| {
        CommandError::Other(format!("the cluster is not recovered: {error}"))
    };
    let recovering = PreparedRecovery::prepare(&loaded.config).await.map_err(failed)?;
    let shown = io::stdout().write_all(describe_recovery(&recovering).as_bytes());
    let agreed = match shown {
        Ok(()) if args.dry_run => Ok(false),
        Ok(()) if !args.yes => confirm(),
        shown => shown.map(|()| true).map_err(CommandError::from),
    };
    match agreed {
        Ok(true) => {
            recovering.carry_out().await.map_err(failed)?;
            println!("Done. Start this node, then the others: those of the old group join anew.");
            Ok(Exit::Success)
        }
        Ok(false) => {
            recovering.abandon().await;
            println!("Nothing was changed.");
            Ok(if args.dry_run { Exit::Success } else { Exit::Nothing })
        }
        Err(error) => {
            recovering.abandon().await;
            Err(error)
        }
    }
}

/// Asks the server to restart and to recover the group during its start.
async fn by_running_node(args: &ClusterRecoverArgs) -> Result<Exit, CommandError> {
    let client = Client::new(&args.server.server)?;
    let path = ["api", "v1", "cluster", "recover"];
    let ask = async |dry_run: bool| -> Result<RecoverPlan, CommandError> {
        let request = RecoverRequest { lost: args.lost.clone(), dry_run };
        Ok(client.json(client.request(Method::POST, &path).json(&request)).await?)
    };
    let plan = ask(true).await?;
    let node = printable(plan.node.as_bytes());
    println!(
        "{node} will restart and be the only voter until others join it. {} lose their votes for good: go on only when \
         they will never come back with their disks. No repository and nothing that was indexed is lost.",
        printable(args.lost.join(", ").as_bytes())
    );
    if args.dry_run || !(args.yes || confirm()?) {
        println!("Nothing was changed.");
        return Ok(if args.dry_run { Exit::Success } else { Exit::Nothing });
    }
    ask(false).await?;
    println!(
        "{node} restarts now, and the other nodes once it is back. Start them where nothing does so by itself, and look \
         at `aeterna cluster status`."
    );
    Ok(Exit::Success)
}

fn confirm() -> Result<bool, CommandError> {
    if !io::stdin().is_terminal() {
        return Err(CommandError::Other("no terminal to confirm on; add `--yes`".to_owned()));
    }
    print!("Make the group anew? [y/N] ");
    io::stdout().flush()?;
    let mut answer = String::new();
    io::stdin().lock().read_line(&mut answer)?;
    Ok(matches!(answer.trim().to_ascii_lowercase().as_str(), "y" | "yes"))
}

/// Describes the recovery, and what it may lose.
fn describe_recovery(recovering: &PreparedRecovery) -> String {
    let PreparedRecovery { known, map, voters, running, source, .. } = recovering;
    let names = |names: &mut dyn Iterator<Item = &str>| {
        let names: Vec<String> = names.map(|name| printable(name.as_bytes())).collect();
        if names.is_empty() { "none".to_owned() } else { names.join(", ") }
    };
    let mut text = String::new();
    // Writing to a String cannot fail.
    let _ = writeln!(text, "cluster {}, {} shards", map.cluster(), map.shards().len());
    let mut voting = voters.values().map(|node| node.name.as_str());
    let _ = writeln!(text, "voters of the old group: {}", names(&mut voting));
    let _ = writeln!(
        text,
        "other nodes that run now: {}",
        names(&mut running.iter().map(|name| name.as_str()))
    );
    let _ = match source {
        MapSource::Disk => writeln!(
            text,
            "shard map: version {} from this disk. Changes that only lost voters had are lost: an \
             owner, a move or a pin may be an older one.",
            known.version()
        ),
        MapSource::Node(name) => writeln!(
            text,
            "shard map: version {} from {name}, which is newer than what this disk has. Changes that \
             only lost voters had are lost: an owner, a move or a pin may be an older one.",
            known.version()
        ),
        MapSource::Nothing => writeln!(
            text,
            "shard map: nobody has one. Every shard gets an owner anew when nodes are there; pins \
             and capacities of nodes that do not come back are lost."
        ),
    };
    let _ = writeln!(
        text,
        "The group is made anew with this node as its only voter, as incarnation {}, and every shard \
         gets a higher epoch. No repository and nothing that was indexed is lost. The voters of the old \
         group lose their votes for good: go on only when most of them will never come back.",
        map.incarnation()
    );
    text
}
