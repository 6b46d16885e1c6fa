//! The settings of a cluster whose nodes all run on this machine, as `KEY=VALUE`.

use std::net::SocketAddr;
use std::path::Path;

/// Returns the settings that make a server a node, which gossips at `gossip` and finds the others at `join`.
pub fn node_settings(
    name: &str,
    gossip: SocketAddr,
    join: &[SocketAddr],
    shards: usize,
) -> Vec<String> {
    let join: Vec<String> = join.iter().map(SocketAddr::to_string).collect();
    vec![
        format!("node_name={name}"),
        "cluster.listen=127.0.0.1:0".to_owned(),
        format!("cluster.gossip={gossip}"),
        format!("cluster.join={}", join.join(",")),
        format!("cluster.shards={shards}"),
        // The nodes share a disk that may be nearly full, which must not block placement.
        "cluster.disk_high_percent=100".to_owned(),
    ]
}

/// Returns the settings that put the catalog and cold storage in a folder, where `aeterna cluster dev` has them.
pub fn storage_settings(folder: &Path) -> Vec<String> {
    vec![
        "cold_storage.provider=local".to_owned(),
        format!("cold_storage.path={}", folder.join("cold").display()),
        format!("database_url=sqlite://{}", folder.join("catalog.db").display()),
    ]
}
