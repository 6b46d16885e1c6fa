//! `cargo xtask bench web`: times the pages of a running server that has indexed the Linux tree.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::io::{self, Read};
use std::net::SocketAddr;
use std::time::Duration;

use aeterna_xtask::http::Client;
use anyhow::{Result, ensure};
use flate2::read::GzDecoder;

use super::machine;
use super::measure::Distribution;
use super::report::{COMPONENTS, bytes, write_tables};

const BEGIN: &str = "<!-- written by `cargo xtask bench web`: begin -->";
const END: &str = "<!-- written by `cargo xtask bench web`: end -->";
/// Files of Linux 6.1 with 4,800 to 5,400 lines.
const FILES: [&str; 12] = [
    "drivers/net/ethernet/intel/i40e/i40e_virtchnl_pf.c",
    "drivers/scsi/megaraid/megaraid_sas_fusion.c",
    "drivers/scsi/pm8001/pm80xx_hwi.c",
    "drivers/scsi/scsi_transport_iscsi.c",
    "fs/btrfs/ctree.c",
    "fs/f2fs/file.c",
    "fs/namei.c",
    "fs/ocfs2/refcounttree.c",
    "fs/xfs/libxfs/xfs_btree.c",
    "kernel/signal.c",
    "net/ipv4/tcp.c",
    "net/mac80211/cfg.c",
];
const QUERIES: [&str; 12] = [
    "kmalloc_array",
    "spin_lock_irqsave",
    "tcp_sendmsg",
    "ext4_journal_start",
    "struct inode",
    "copy_from_user",
    "out of memory",
    "DEFINE_MUTEX",
    "hrtimer_forward",
    "page fault",
    "usb_submit_urb",
    "netif_rx",
];
/// Texts that the benchmark types into the file finder.
const PATHS: [&str; 6] =
    ["e1000main", "namei", "tcpinput", "sched fair", "ext4/super", "pagealloc"];

#[derive(clap::Args)]
pub(super) struct Options {
    /// Address of a server without access control, started anew so that its caches are empty
    #[arg(long, value_name = "ADDRESS")]
    server: SocketAddr,
    /// The name of the Linux tree on the server
    #[arg(long, value_name = "OWNER/NAME")]
    repo: String,
    /// Print the table, and leave benches/README.md as it is
    #[arg(long)]
    print_only: bool,
}

#[derive(Default)]
struct Pages {
    times: Vec<Duration>,
    largest: u64,
    largest_compressed: u64,
}

impl Pages {
    fn get(&mut self, client: &Client, path: &str, query: &[(&str, &str)]) -> Result<()> {
        let answer = client.get_with(path, query, &[("Accept-Encoding", "gzip")])?;
        ensure!(answer.status == 200, "{path} with {query:?} has the status {}", answer.status);
        let mut html: Box<dyn Read> = match answer.body.starts_with(&[0x1f, 0x8b]) {
            true => Box::new(GzDecoder::new(&answer.body[..])),
            false => Box::new(&answer.body[..]),
        };
        self.largest = self.largest.max(io::copy(&mut html, &mut io::sink())?);
        self.largest_compressed = self.largest_compressed.max(answer.body.len() as u64);
        self.times.push(answer.elapsed);
        Ok(())
    }
}

/// Returns the distinct contents of an input field after each keystroke.
fn prefixes<'a>(texts: &[&'a str]) -> BTreeSet<&'a str> {
    texts.iter().flat_map(|text| (1..=text.len()).map(|end| text[..end].trim_end())).collect()
}

pub(super) fn run(options: &Options) -> Result<()> {
    let client = Client::new(options.server);
    let [mut results, mut facets, mut files, mut finder] = [(); 4].map(|()| Pages::default());
    for typed in prefixes(&QUERIES) {
        results.get(&client, "/search", &[("part", "results"), ("q", typed)])?;
    }
    for query in QUERIES {
        facets.get(&client, "/search", &[("part", "facets"), ("q", query)])?;
    }
    for path in FILES {
        files.get(&client, &format!("/r/{}/-/file/{path}", options.repo), &[])?;
    }
    for typed in prefixes(&PATHS) {
        let route = format!("/r/{}/-/find/", options.repo);
        finder.get(&client, &route, &[("part", "list"), ("q", typed)])?;
    }

    let machine = machine::with_versions(Vec::new())?;
    let mut table =
        format!("{}, {} cores, {}.\n\n", machine.processor, machine.cores, machine.date);
    table.push_str("| page | requests | p50, ms | p95, ms | max, ms | largest | compressed |\n");
    table.push_str("|---|---|---|---|---|---|---|\n");
    for (name, pages) in [
        ("results after a key", results),
        ("filters with their counts", facets),
        ("a file of 5,000 lines", files),
        ("the file finder after a key", finder),
    ] {
        let Distribution { count, p50, p95, max, .. } = Distribution::of(&pages.times);
        let (largest, compressed) = (bytes(pages.largest), bytes(pages.largest_compressed));
        writeln!(
            table,
            "| {name} | {count} | {p50:.0} | {p95:.0} | {max:.0} | {largest} | {compressed} |"
        )?;
    }
    print!("{table}");
    if !options.print_only {
        write_tables(COMPONENTS, &table, (BEGIN, END))?;
    }
    Ok(())
}
