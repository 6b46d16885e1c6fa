//! `server.json` in the data folder: the addresses of the running server, for commands on the same
//! machine.

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

pub(crate) const SERVER_FILE: &str = "server.json";

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ServerFacts {
    pub address: String,
    pub url: String,
    pub pid: u32,
    pub version: String,
    /// Address for probes and metrics, if they have a separate listener.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operations: Option<String>,
    /// gRPC address for other nodes; only in a cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grpc: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gossip: Option<String>,
}

/// Returns whether the data folder has a `server.json` that another program has written.
pub(crate) fn is_other(data: &Path) -> bool {
    match std::fs::read(data.join(SERVER_FILE)) {
        // A system crash may leave the file empty or filled with zeros.
        Ok(text) => {
            text.iter().any(|byte| *byte != 0)
                && serde_json::from_slice::<ServerFacts>(&text).is_err()
        }
        Err(error) => error.kind() != io::ErrorKind::NotFound,
    }
}

/// Writes the server file of this process. Dropping the guard deletes it.
pub(super) fn write(data: &Path, facts: &ServerFacts) -> io::Result<impl Drop + use<>> {
    let path = data.join(SERVER_FILE);
    let content = serde_json::to_string(facts)?;
    let partial = data.join(format!("{SERVER_FILE}.partial"));
    let written = std::fs::write(&partial, format!("{content}\n"));
    if written.is_err() {
        // Remove the old file, too: it has the address of an earlier server.
        let _ = std::fs::remove_file(&partial);
        let _ = std::fs::remove_file(&path);
    }
    written?;
    std::fs::rename(&partial, &path)?;
    // A crash also leaves the file behind, so readers check that the server answers.
    Ok(scopeguard::guard(path, |path| drop(std::fs::remove_file(path))))
}
