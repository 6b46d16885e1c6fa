//! What may be fetched, and the limits of fetching and reading.

use std::path::PathBuf;
use std::time::Duration;

#[derive(Clone, Debug)]
pub struct GitConfig {
    /// Whether plain paths and `file://` URLs may be added. This lets users read every repository that this process can
    /// read.
    pub allow_local_paths: bool,
    /// Whether `http://` URLs, which are neither encrypted nor authenticated, may be added.
    pub allow_http: bool,
    pub allow_loopback_http: bool,
    pub ssh_program: PathBuf,
    pub git_program: PathBuf,
    pub bundle_timeout: Duration,
    pub fetch_timeout: Duration,
    pub connect_timeout: Duration,
    pub stall_timeout: Duration,
    /// Maximum size of a mirror on disk, checked while receiving.
    pub max_repository_bytes: u64,
    pub max_files: usize,
    /// Maximum size of a file that `Operations::file` returns.
    pub max_file_bytes: u64,
    /// Bytes of pack delta bases that each reading thread caches.
    pub delta_cache_bytes: usize,
}

impl Default for GitConfig {
    fn default() -> Self {
        Self {
            allow_local_paths: true,
            allow_http: false,
            allow_loopback_http: false,
            ssh_program: PathBuf::from("ssh"),
            git_program: PathBuf::from("git"),
            bundle_timeout: Duration::from_secs(3600),
            fetch_timeout: Duration::from_secs(2 * 3600),
            connect_timeout: Duration::from_secs(20),
            stall_timeout: Duration::from_secs(60),
            max_repository_bytes: 64 << 30,
            max_files: 5_000_000,
            max_file_bytes: 32 << 20,
            delta_cache_bytes: 48 << 20,
        }
    }
}
