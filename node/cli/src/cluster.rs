//! `aeterna cluster status`, and the tables of nodes and shards.

use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use aeterna_node_api::cluster::{ClusterStatus, Health, Move, Node, Restore, Shard, ShardList};
use aeterna_node_api::cluster_events::ClusterFacts;
use indicatif::HumanBytes;

use super::client::{Client, ClientError};
use super::cluster_args::ClusterStatusArgs;
use super::output::json_line;
use super::terminal::{columns, printable};
use super::{CommandError, Exit};

/// Polling interval of `--watch`.
const WATCH_EVERY: Duration = Duration::from_secs(1);
/// Maximum number of shards that the status lists individually.
const LISTED_SHARDS: usize = 6;
/// Size of a terminal that does not report one.
const DEFAULT_SCREEN: ScreenSize = ScreenSize { width: 80, height: 24 };
/// Rows are erased one by one, because tmux copies a screen that is cleared at once into its history.
const ERASE_ROW_ABOVE: &str = "\r\x1b[A\x1b[2K";
const MORE_LINES: &str = "… (a larger window shows more)";

#[derive(Clone, Copy)]
struct ScreenSize {
    width: usize,
    height: usize,
}

pub async fn status(args: &ClusterStatusArgs) -> Result<Exit, CommandError> {
    let client = Client::new(&args.server.server)?;
    let mut shown = String::new();
    loop {
        let text = match fetch_status(&client).await {
            Ok(status) => {
                let text = if args.json { json_line(&status)? } else { table(&status) };
                if !args.watch {
                    print!("{text}");
                    io::stdout().flush()?;
                    return Ok(exit_of(status.status));
                }
                text
            }
            Err(error) if args.watch => format!("unavailable: {error}\n"),
            Err(error) => return Err(error.into()),
        };
        if text != shown {
            if args.json {
                io::stdout().write_all(text.as_bytes())?;
            } else {
                redraw(&shown, &text)?;
            }
            shown = text;
        }
        tokio::time::sleep(WATCH_EVERY).await;
    }
}

pub async fn fetch_status(client: &Client) -> Result<ClusterStatus, ClientError> {
    client.get(&["cluster"], &[]).await
}

pub async fn fetch_facts(client: &Client) -> Result<ClusterFacts, ClientError> {
    let ShardList { shards, .. } = client.get(&["cluster", "shards"], &[]).await?;
    Ok(ClusterFacts::new(&fetch_status(client).await?, &shards))
}

fn exit_of(health: Health) -> Exit {
    match health {
        Health::Green => Exit::Success,
        Health::Yellow => Exit::Nothing,
        Health::Red => Exit::Error,
    }
}

/// Replaces the previous output on a terminal, and appends to it elsewhere.
pub(crate) fn redraw(before: &str, now: &str) -> io::Result<()> {
    let mut out = io::stdout().lock();
    if out.is_terminal() {
        let size = rustix::termios::tcgetwinsize(&out).ok();
        let size = size.filter(|size| size.ws_col > 0 && size.ws_row > 0);
        let size = size.map_or(DEFAULT_SCREEN, |size| ScreenSize {
            width: size.ws_col.into(),
            height: size.ws_row.into(),
        });
        out.write_all(replacement(before, now, size).as_bytes())?;
    } else {
        out.write_all(now.as_bytes())?;
    }
    out.flush()
}

fn replacement(before: &str, now: &str, screen: ScreenSize) -> String {
    let ((_, rows), (text, _)) = (fit(before, screen), fit(now, screen));
    ERASE_ROW_ABOVE.repeat(rows) + &text
}

/// Returns the lines that fit on the screen, and the number of rows that they take when they wrap. Rows that scroll off
/// the screen could not be erased.
fn fit(text: &str, screen: ScreenSize) -> (String, usize) {
    let ScreenSize { width, height } = screen;
    let rows_of = |line: &str| line.chars().count().div_ceil(width).max(1);
    let mut lines = Vec::from_iter(text.lines());
    let mut rows: usize = lines.iter().copied().map(rows_of).sum();
    // The cursor takes the last row.
    if rows < height {
        return (text.to_owned(), rows);
    }
    rows += rows_of(MORE_LINES);
    while rows >= height
        && let Some(line) = lines.pop()
    {
        rows -= rows_of(line);
    }
    lines.push(MORE_LINES);
    (lines.join("\n") + "\n", rows)
}

/// Returns the notes, and the table of the nodes with what each has on its disk.
fn nodes_section(status: &ClusterStatus) -> String {
    let nodes = &status.nodes;
    let rows = nodes.iter().zip(node_rows(nodes)).map(|(node, row)| {
        let held = status.holdings_of(&node.name).map(|held| {
            let writes = if held.can_write { "yes" } else { "no" };
            [held.copies.len().to_string(), HumanBytes(held.bytes).to_string(), writes.to_owned()]
        });
        joined(row, held.unwrap_or_else(|| ["-"; 3].map(str::to_owned)))
    });
    let heading = joined(NODE_HEADING, ["COPIES", "SIZE", "WRITABLE"]);
    let mut lines =
        Vec::from_iter(status.notes.iter().map(|note| line(&format!("  note: {note}"))));
    if let Some(at) = &status.last_upkeep {
        lines.push(line(&format!("  last upkeep of storage ended at {at}")));
    }
    lines.push(columns(heading, rows.collect()));
    lines.concat()
}

fn joined<T>([a, b, c, d, e, f, g, h]: [T; 8], [i, j, k]: [T; 3]) -> [T; 11] {
    [a, b, c, d, e, f, g, h, i, j, k]
}

fn table(status: &ClusterStatus) -> String {
    let ClusterStatus { cluster_id, map_version, raft, shards, .. } = status;
    let health = status.status.as_str();
    let term = raft.term;
    let leader = raft.leader.as_deref().unwrap_or("none");
    let mut text = line(&format!(
        "cluster {cluster_id}  {health}  map {map_version}  leader {leader}  term {term}  shards {shards}"
    ));
    for reason in &status.reasons {
        text += &line(&format!("  ! {reason}"));
    }
    if let Some(failure) = &status.last_failure {
        text += &line(&format!("  last failure, {}: {}", failure.at, failure.message));
    }
    text += &nodes_section(status);
    for restore in &status.restores {
        let Restore { shard, node, .. } = restore;
        let done = copied(restore.bytes_done, restore.bytes_total, restore.remaining_ms);
        let is_searched = status.is_searched_while_restoring(node, *shard);
        let searched = if is_searched { "; meanwhile it is searched" } else { "" };
        text += &line(&format!("shard {shard} is being restored on {node}: {done}{searched}"));
    }
    for Move { shard, from, to, bytes, bytes_done, remaining_ms, .. } in &status.moves {
        let done = copied(*bytes_done, *bytes, *remaining_ms);
        text += &line(&format!("shard {shard} moves from {from} to {to}: {done}"));
    }
    if !status.unhealthy_shards.is_empty() {
        let listed = status.unhealthy_shards.len().min(LISTED_SHARDS);
        text += &columns(SHARD_HEADING, shard_rows(&status.unhealthy_shards[..listed]));
        if listed < status.unhealthy_shards.len() {
            text += &line(&format!("… and {} more", status.unhealthy_shards.len() - listed));
        }
    }
    text
}

pub(crate) const NODE_HEADING: [&str; 8] =
    ["NODE", "STATE", "ROLE", "OWNS", "SERVES", "HEARTBEAT", "DISK FREE", "HTTP"];

pub(crate) fn node_rows(nodes: &[Node]) -> Vec<[String; 8]> {
    let row = |node: &Node| {
        [
            printable(node.name.as_bytes()),
            node.state.clone(),
            if node.voter { "voter" } else { "" }.to_owned(),
            node.shards_owned.to_string(),
            node.shards_serving.to_string(),
            node.heartbeat_age_ms.map_or_else(|| "never".to_owned(), heartbeat),
            disk_free(node),
            printable(node.http.as_bytes()),
        ]
    };
    nodes.iter().map(row).collect()
}

pub(crate) const SHARD_HEADING: [&str; 9] =
    ["SHARD", "STATE", "EPOCH", "OWNER", "COPIES", "MOVES TO", "PIN", "SIZE", "WAITS FOR"];

pub(crate) fn shard_rows(shards: &[Shard]) -> Vec<[String; 9]> {
    let row = |shard: &Shard| {
        let name = |name: &Option<String>| printable(name.as_deref().unwrap_or("-").as_bytes());
        [
            shard.shard.to_string(),
            shard.state.clone(),
            shard.epoch.to_string(),
            name(&shard.owner),
            name(&(!shard.replicas.is_empty()).then(|| shard.replicas.join(","))),
            name(&shard.moving_to),
            name(&shard.pin),
            HumanBytes(shard.bytes).to_string(),
            printable(shard.waits_for.as_deref().unwrap_or("").as_bytes()),
        ]
    };
    shards.iter().map(row).collect()
}

fn line(text: &str) -> String {
    printable(text.as_bytes()) + "\n"
}

fn copied(done: u64, total: u64, remaining_ms: Option<u64>) -> String {
    let left = remaining_ms.map(|left| format!(", {} s left", left.div_ceil(1_000)));
    format!("{} of {}{}", HumanBytes(done), HumanBytes(total), left.unwrap_or_default())
}

/// Returns `-` for a node that has not gossiped its disk size yet.
fn disk_free(node: &Node) -> String {
    if node.disk_total == 0 { "-".to_owned() } else { HumanBytes(node.disk_free).to_string() }
}

/// A heartbeat younger than this is printed as `ok`, without its age.
const FRESH_MS: u64 = 2_000;

fn heartbeat(age_ms: u64) -> String {
    if age_ms < FRESH_MS { "ok".to_owned() } else { format!("{} s ago", age_ms / 1000) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redrawing_erases_every_row_of_wrapped_lines() {
        let screen = ScreenSize { width: 4, height: 24 };
        assert_eq!(replacement("", "new\n", screen), "new\n");
        for (before, rows) in [("1234\n", 1), ("12345\n", 2), ("123456789\n\n…234\n", 5)] {
            assert_eq!(
                replacement(before, "new\n", screen),
                ERASE_ROW_ABOVE.repeat(rows) + "new\n"
            );
        }
    }

    #[test]
    fn a_long_status_does_not_scroll() {
        let text = "a\nb\nc\nd\n";
        let screen = |height| ScreenSize { width: 80, height };
        assert_eq!(fit(text, screen(5)), (text.to_owned(), 4));
        assert_eq!(fit(text, screen(4)), (format!("a\nb\n{MORE_LINES}\n"), 3));
    }
}
