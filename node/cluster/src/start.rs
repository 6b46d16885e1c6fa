//! First steps of a cluster node: reads its configuration and files, and determines the cluster's
//! identity.

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};
use std::{fs, io};

use aeterna_cluster::consensus::ConsensusError;
use aeterna_cluster::gossip::seal::{ClusterKey, ClusterKeys};
use aeterna_cluster::gossip::{GossipConfig, GossipError};
use aeterna_cluster::name::{BadNodeName, NodeName};
use aeterna_cluster::peers::{PeerTls, PeersConfig};
use aeterna_common::files::write_durably;
use aeterna_node_api::json;
use aeterna_node_config::{ColdProvider, Config};
use aeterna_node_system::starting::Starting;
use aeterna_repo::catalog::CatalogError;
use aeterna_repo::cold_storage::{
    ClusterClaim, ColdError, ColdStorage, ColdStorageConfig, Recovery,
};
use time::OffsetDateTime;
use uuid::Uuid;

use super::restore_guard;

const CLAIM_FILE: &str = "claim.json";
const RECOVERY_FILE: &str = "recovery.json";
/// A random number that identifies this disk when nodes compete to create the cluster.
const TOKEN_FILE: &str = "token";
const GENERATION_FILE: &str = "generation";
/// Pause between attempts to reach cold storage or the database.
pub(super) const RETRY: Duration = Duration::from_secs(2);
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const GOSSIP_EVERY: Duration = Duration::from_millis(500);
/// How long gossip remembers dead nodes.
const GOSSIP_GRACE: Duration = Duration::from_secs(600);

#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("{0}; set SHARD_ID or `node_name`")]
    Name(#[from] BadNodeName),
    #[error("cannot use {path}: {source}")]
    File { path: PathBuf, source: io::Error },
    #[error("{path} has no cluster key: {reason}; make one with `openssl rand -hex 32`")]
    Key { path: PathBuf, reason: String },
    /// Without a key, any host on the network could join.
    #[error(
        "{0} is not a loopback address, so it needs a cluster key: set `cluster.key_file`, the same for every node"
    )]
    NoKey(SocketAddr),
    #[error(
        "the node listens on all addresses and does not know which of them others reach: set POD_IP or `cluster.address`"
    )]
    NoAddress,
    #[error("cannot listen on {address}: {source}; set `cluster.listen`")]
    Listen { address: SocketAddr, source: io::Error },
    #[error(
        "set `cluster.tls_ca`, `cluster.tls_certificate` and `cluster.tls_key`, or none of them"
    )]
    Tls,
    #[error("cold storage: {0}")]
    Cold(#[from] ColdError),
    #[error(
        "this node's data belongs to cluster {disk}, but cold storage belongs to cluster {cold}; configure the cold \
         storage of the node's cluster, or use an empty data folder"
    )]
    OtherCluster { disk: Uuid, cold: Uuid },
    #[error(
        "the cluster has {has} shards, and that cannot change; set `cluster.shards` to {has}, not {wanted}"
    )]
    Shards { has: u32, wanted: u32 },
    /// Starting now would create an empty shard map in place of the recovered one.
    #[error(
        "recovery of the Raft group was interrupted: run `aeterna cluster recover` again, then start the node"
    )]
    Unfinished,
    #[error("the Raft group cannot be recovered yet: {0}; the next start tries again")]
    Recover(String),
    #[error("cold storage of this kind needs `{0}`")]
    Setting(&'static str),
    /// The database is needed to decide whether an empty cold storage must be restored first.
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    #[error("the shard map's log: {0}")]
    Consensus(#[from] ConsensusError),
    #[error("gossip: {0}")]
    Gossip(#[from] GossipError),
    #[error("calls between nodes: {0}")]
    Calls(String),
}

impl StartError {
    pub fn recover(error: super::recover::RecoverError) -> Self {
        match error {
            super::recover::RecoverError::Start(error) => error,
            error => Self::Recover(error.to_string()),
        }
    }
}

fn file_error(path: &Path) -> impl FnOnce(io::Error) -> StartError + '_ {
    move |source| StartError::File { path: path.to_owned(), source }
}

pub fn cold_config(config: &Config) -> Result<ColdStorageConfig, StartError> {
    let prefix = config.cold_prefix.0.clone().unwrap_or_default();
    let bucket = || config.cold_bucket.0.clone().ok_or(StartError::Setting("cold_storage.bucket"));
    let endpoint = config.cold_endpoint.0.as_ref();
    let allow_http = || endpoint.is_some_and(|url| url.starts_with("http://"));
    Ok(match config.cold_provider {
        ColdProvider::Local => ColdStorageConfig::Local { folder: config.cold_path.clone() },
        ColdProvider::S3 => ColdStorageConfig::S3 {
            bucket: bucket()?,
            prefix,
            allow_http: allow_http(),
            endpoint: config.cold_endpoint.0.clone(),
            region: config.cold_region.0.clone(),
            access: None,
        },
        ColdProvider::Gcs => {
            ColdStorageConfig::Gcs { bucket: bucket()?, prefix, service_account: None }
        }
        ColdProvider::Azure => {
            let account = config.cold_account.0.clone();
            ColdStorageConfig::Azure {
                account: account.ok_or(StartError::Setting("cold_storage.account"))?,
                container: bucket()?,
                prefix,
                allow_http: allow_http(),
                endpoint: config.cold_endpoint.0.clone(),
                access_key: None,
            }
        }
    })
}

/// Reads the cluster's keys, if a file is configured. A second key allows for rotation.
pub(super) fn keys(config: &Config) -> Result<Option<ClusterKeys>, StartError> {
    let Some(path) = &config.cluster_key_file.0 else { return Ok(None) };
    let path = PathBuf::from(path);
    let text = aeterna_common::text::read(&path).map_err(file_error(&path))?;
    let bad = |reason: String| StartError::Key { path: path.clone(), reason };
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let mut keys = lines.map(|line| ClusterKey::new(line.as_bytes()));
    let seal = keys.next().ok_or_else(|| bad("it is empty".to_owned()))?;
    let seal = seal.map_err(|error| bad(error.to_string()))?;
    let also = keys.next().transpose().map_err(|error| bad(error.to_string()))?;
    if keys.next().is_some() {
        return Err(bad("it has more than two keys".to_owned()));
    }
    Ok(Some(ClusterKeys { current: seal, other: also }))
}

pub(super) fn tls(config: &Config) -> Result<Option<PeerTls>, StartError> {
    let settings =
        [&config.cluster_tls_ca, &config.cluster_tls_certificate, &config.cluster_tls_key];
    let [Some(ca), Some(certificate), Some(key)] = settings.map(|path| path.0.as_ref()) else {
        return if settings.iter().all(|path| path.0.is_none()) {
            Ok(None)
        } else {
            Err(StartError::Tls)
        };
    };
    let read = |path: &String| {
        aeterna_common::text::read(path)
            .map(String::into_bytes)
            .map_err(file_error(Path::new(path)))
    };
    Ok(Some(PeerTls {
        authorities: read(ca)?,
        certificate: read(certificate)?,
        key: read(key)?,
        server_name: config.cluster_tls_name.0.clone(),
    }))
}

/// Other nodes reach this one at `ip`.
pub(super) fn gossip(
    config: &Config,
    own: &PeersConfig,
    generation: u64,
    ip: IpAddr,
) -> GossipConfig {
    let heartbeat_timeout = Duration::from_secs(config.heartbeat_timeout_seconds);
    GossipConfig {
        cluster: own.cluster,
        name: own.name.clone(),
        generation,
        listen: config.cluster_gossip.0,
        advertise: SocketAddr::new(ip, config.cluster_gossip.0.port()),
        join: config.cluster_join.0.clone(),
        keys: own.keys.clone(),
        interval: GOSSIP_EVERY.min(heartbeat_timeout / 6),
        heartbeat_timeout,
        grace: GOSSIP_GRACE.max(heartbeat_timeout * 3),
    }
}

pub(super) fn name(config: &Config) -> Result<NodeName, StartError> {
    Ok(config.node_name.parse()?)
}

/// The cluster's identity and last recovery, as saved on this disk.
pub(crate) struct SavedIdentity {
    pub claim: ClusterClaim,
    pub recovery: Option<Recovery>,
}

impl SavedIdentity {
    fn read(folder: &Path) -> Result<Option<Self>, StartError> {
        let Some(claim) = read_json(&folder.join(CLAIM_FILE))? else { return Ok(None) };
        Ok(Some(Self { claim, recovery: read_json(&folder.join(RECOVERY_FILE))? }))
    }

    pub(crate) fn write(&self, folder: &Path) -> Result<(), StartError> {
        let path = folder.join(CLAIM_FILE);
        write_durably(&path, &json(&self.claim)).map_err(file_error(&path))?;
        let Some(recovery) = &self.recovery else { return Ok(()) };
        let path = folder.join(RECOVERY_FILE);
        write_durably(&path, &json(recovery)).map_err(file_error(&path))
    }

    fn incarnation(&self) -> u32 {
        self.recovery.as_ref().map_or(0, |recovery| recovery.number)
    }

    /// Reads the last recovery from cold storage. If cold storage does not answer, the recovery
    /// saved on this disk applies.
    async fn learn_recovery(
        &mut self,
        cold: &ColdStorage,
        folder: &Path,
        token: u64,
    ) -> Result<(), StartError> {
        match cold.newest_recovery().await {
            Ok(Some(newest)) if newest.number > self.incarnation() => {
                if newest.founder == token {
                    return Err(StartError::Unfinished);
                }
                self.recovery = Some(newest);
                self.write(folder)
            }
            Ok(_) => Ok(()),
            // An unavailable cold storage must not prevent a start.
            Err(error) => {
                tracing::warn!(%error, "cannot read Raft group recoveries from cold storage");
                Ok(())
            }
        }
    }
}

pub(crate) fn read_json<T: serde::de::DeserializeOwned>(
    path: &Path,
) -> Result<Option<T>, StartError> {
    match fs::read(path) {
        Ok(text) => {
            let read = serde_json::from_slice(&text);
            read.map(Some).map_err(|error| file_error(path)(error.into()))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(file_error(path)(error)),
    }
}

/// The cluster's identity, and this disk's role in it.
pub(super) struct ClusterIdentity {
    pub claim: ClusterClaim,
    /// Number of recoveries of the Raft group.
    pub incarnation: u32,
    /// Whether this disk must create the Raft group.
    pub is_founder: bool,
}

/// Reads the cluster's identity from cold storage, or claims cold storage for a new cluster. A disk
/// that knows its cluster can start without cold storage.
pub(super) async fn claim(
    folder: &Path,
    cold: &ColdStorage,
    name: &NodeName,
    config: &Config,
    starting: &Starting,
) -> Result<ClusterIdentity, StartError> {
    fs::create_dir_all(folder).map_err(file_error(folder))?;
    let token = token(folder)?;
    let mut known = match SavedIdentity::read(folder)? {
        Some(known) => {
            // An unavailable cold storage must not prevent a start.
            match cold.read_claim().await {
                Ok(Some(stored)) => {
                    same_cluster(&known.claim, &stored)?;
                    check_conditions(cold).await?;
                }
                // The bucket is new or was emptied. Claim it before another cluster does.
                Ok(None) => {
                    tracing::warn!(
                        "cold storage has no cluster claim; claiming it again for this cluster"
                    );
                    same_cluster(
                        &known.claim,
                        &claim_with_retries(cold, &known.claim, starting).await?,
                    )?;
                }
                Err(error) => {
                    tracing::warn!(%error, "cold storage does not answer; the node starts without it")
                }
            }
            known
        }
        None => {
            restore_guard::wait_for_restore(cold, config, starting).await?;
            let mine = ClusterClaim {
                cluster: Uuid::new_v4(),
                shards: wanted_shards(config),
                founder: token,
                founder_name: name.to_string(),
                made_at: OffsetDateTime::now_utc(),
            };
            let known = SavedIdentity {
                claim: claim_with_retries(cold, &mine, starting).await?,
                recovery: None,
            };
            check_conditions(cold).await?;
            known.write(folder)?;
            known
        }
    };
    same_shards(&known.claim, config)?;
    known.learn_recovery(cold, folder, token).await?;
    let incarnation = known.incarnation();
    // After a recovery, the group already exists with its map; creating the group again would begin
    // with an empty map.
    let is_founder = known.claim.founder == token && incarnation == 0;
    Ok(ClusterIdentity { claim: known.claim, incarnation, is_founder })
}

/// Returns the cluster that has claimed cold storage, if any. Fails if this disk belongs to another
/// cluster.
pub(crate) async fn known_cluster(
    folder: &Path,
    cold: &ColdStorage,
    config: &Config,
) -> Result<Option<ClusterClaim>, StartError> {
    fs::create_dir_all(folder).map_err(file_error(folder))?;
    let Some(stored) = cold.read_claim().await? else { return Ok(None) };
    if let Some(known) = SavedIdentity::read(folder)? {
        same_cluster(&known.claim, &stored)?;
    }
    same_shards(&stored, config)?;
    Ok(Some(stored))
}

pub(super) fn same_cluster(disk: &ClusterClaim, cold: &ClusterClaim) -> Result<(), StartError> {
    match (disk.cluster, cold.cluster) {
        (disk, cold) if disk != cold => Err(StartError::OtherCluster { disk, cold }),
        _ => Ok(()),
    }
}

pub(super) fn same_shards(claim: &ClusterClaim, config: &Config) -> Result<(), StartError> {
    match wanted_shards(config) {
        wanted if wanted != claim.shards => Err(StartError::Shards { has: claim.shards, wanted }),
        _ => Ok(()),
    }
}

fn wanted_shards(config: &Config) -> u32 {
    u32::try_from(config.cluster_shards).unwrap_or(u32::MAX)
}

/// Refuses a store without conditional writes, on which two nodes could own the same shard. If the
/// store does not answer, the check is repeated before the first write.
async fn check_conditions(cold: &ColdStorage) -> Result<(), ColdError> {
    match cold.check_conditions().await {
        Err(error @ ColdError::Config { .. }) => Err(error),
        Err(error) => {
            tracing::warn!(%error, "cannot check yet that cold storage supports conditional writes");
            Ok(())
        }
        Ok(()) => Ok(()),
    }
}

/// Waits for cold storage to answer, as it may be started together with the nodes.
async fn claim_with_retries(
    cold: &ColdStorage,
    mine: &ClusterClaim,
    starting: &Starting,
) -> Result<ClusterClaim, ColdError> {
    loop {
        match cold.claim(mine).await {
            Err(error @ ColdError::Unavailable { .. }) => {
                let what = format!("cold storage, to read the cluster id: {error}");
                starting.waits_for(what);
                tokio::time::sleep(RETRY).await;
            }
            claimed => return claimed,
        }
    }
}

/// Returns the generation of this start: the time in milliseconds since 1970, but always greater
/// than the last generation, even if the clock was set back. Otherwise other nodes would ignore
/// this node as outdated.
///
/// `known` is the generation of a start which this disk may not know of.
pub(super) fn generation(folder: &Path, known: Option<u64>) -> Result<u64, StartError> {
    let path = folder.join(GENERATION_FILE);
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let now = u64::try_from(since.as_millis()).unwrap_or(u64::MAX);
    let last = known.max(read_json(&path)?);
    let generation = last.map_or(now, |last| now.max(last.saturating_add(1)));
    // A node with a full disk still answers searches. Without the file, the time suffices unless
    // the clock is set back before the next start.
    if let Err(error) = write_durably(&path, &json(&generation)) {
        tracing::warn!(%error, path = %path.display(), "cannot save the node's generation");
    }
    Ok(generation)
}

/// Returns the number that identifies this disk, creating it at the first start.
pub(super) fn token(folder: &Path) -> Result<u64, StartError> {
    let path = folder.join(TOKEN_FILE);
    match fs::read_to_string(&path) {
        Ok(text) => {
            let wrong =
                || io::Error::other("the file has no valid token; remove it if this node is new");
            u64::from_str_radix(text.trim(), 16).map_err(|_| file_error(&path)(wrong()))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let token = Uuid::new_v4().as_u64_pair().0;
            let text = format!("{token:016x}\n");
            write_durably(&path, text.as_bytes()).map_err(file_error(&path))?;
            Ok(token)
        }
        Err(error) => Err(file_error(&path)(error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generations_grow_though_a_clock_was_ahead() {
        let folder = tempfile::tempdir().unwrap();
        let first = generation(folder.path(), None).unwrap();
        assert!(generation(folder.path(), None).unwrap() > first);
        let ahead = first + 10 * 24 * 3_600_000;
        fs::write(folder.path().join(GENERATION_FILE), ahead.to_string()).unwrap();
        assert_eq!(generation(folder.path(), None).unwrap(), ahead + 1);
    }
}
