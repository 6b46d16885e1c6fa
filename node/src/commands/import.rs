//! `aeterna cluster import`: copies a stopped single server into the database and the cold storage of a new cluster.
//!
//! All checks come before the first write. The command then records the import in the database, fills cold storage, and
//! copies the catalog last. Nodes index the mirrors as they do after the restore of a backup.

mod git_data;
mod notes;
mod secrets;
mod source;

use std::io::{self, Write};
use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use aeterna_node_cli::terminal::printable;
use aeterna_node_cli::{CommandError, Exit};
use aeterna_node_cluster::cold_config;
use aeterna_node_config::Loaded;
use aeterna_repo::catalog::import::{ImportRecord, Target};
use aeterna_repo::cold_storage::{ColdStorage, ColdStorageConfig};
use clap::Args;
use rustix::fs::Mode;

use self::git_data::GitData;
use self::secrets::Secrets;
use self::source::Source;
use super::args::{ConfigArgs, key_and_value};
use super::progress::Progress;

/// Minimum time between two lines about failed calls to cold storage.
const RETRY_LINE_EVERY: Duration = Duration::from_secs(2);

/// The errors of this command are only printed.
type Failure = Box<dyn std::error::Error + Send + Sync>;

#[derive(Debug, Args)]
#[command(
    after_help = "Run it before the first node starts, with a node's configuration, which names an empty PostgreSQL database and \
an empty bucket. The server's folder is only read. If the command is interrupted, run it again. \
`aeterna docs server-to-cluster` describes the procedure.

Examples:
  aeterna cluster import /var/lib/aeterna --config node.toml --dry-run
  aeterna cluster import /var/lib/aeterna --config node.toml --from-config /etc/aeterna/aeterna.toml"
)]
pub(super) struct ClusterImportArgs {
    /// Data folder of the stopped server.
    #[arg(value_name = "FOLDER")]
    folder: PathBuf,
    /// Configuration file of the stopped server; needed if it keeps data outside of its folder.
    #[arg(long, value_name = "FILE")]
    from_config: Option<PathBuf>,
    /// Setting of the stopped server, such as one that it got from its environment.
    #[arg(long, value_name = "KEY=VALUE", value_parser = key_and_value)]
    from_set: Vec<(String, String)>,
    /// Check both sides and show the plan without changing anything.
    #[arg(long)]
    dry_run: bool,
    /// Continue without missing or damaged mirrors and archives; nodes fetch those repositories from their remotes.
    #[arg(long)]
    skip_damaged: bool,
    #[command(flatten)]
    config: ConfigArgs,
}

pub(super) fn run(args: &ClusterImportArgs) -> Result<Exit, CommandError> {
    // Cold storage may be a folder of this machine.
    rustix::process::umask(Mode::RWXG | Mode::RWXO);
    let runtime = tokio::runtime::Runtime::new()?;
    runtime.block_on(import(args)).map_err(|error| {
        CommandError::Other(format!("cannot import {}: {error}", args.folder.display()))
    })?;
    Ok(Exit::Success)
}

async fn import(args: &ClusterImportArgs) -> Result<(), Failure> {
    let node = args.config.load()?;
    let source = Source::open(args, u32::try_from(node.config.cluster_shards)?).await?;
    let place = check_settings(&node, &source)?;
    let record = ImportRecord {
        folder: source.settings.config.data.display().to_string(),
        cold_storage: place.to_string(),
        stamp: Some(source.stamp.clone()),
    };
    let database = Target::connect(&node.config.database()).await?;
    let earlier = database.check(&record.folder).await?;
    let is_done = earlier.as_ref() == Some(&record);
    if !is_done && earlier.as_ref().is_some_and(|earlier| earlier.stamp.is_some()) {
        return Err("the database has an import of an earlier state of this server, or for another bucket or number \
                    of shards; use an empty database and an empty bucket"
            .into());
    }
    let is_repeated = earlier.is_some_and(|earlier| earlier.cold_storage == record.cold_storage);
    let shares_bucket = cold_config(&source.settings.config)?.to_string() == record.cold_storage;
    let open = || ColdStorage::open_shared(&place, node.config.cold_limits());
    if exists(&place) {
        eprintln!("checking {}", printable(record.cold_storage.as_bytes()));
        let cold = open()?;
        let obstacle = cold.obstacle_to_import(is_repeated, shares_bucket);
        if let Some(found) = print_retries(&cold, obstacle).await? {
            let advice = "use an empty bucket or another `cold_storage.prefix`";
            return Err(format!("{place} is in use: it has `{found}`; {advice}").into());
        }
    }
    let mut git_data = GitData::find(&source, args.skip_damaged).await?;
    let secrets = Secrets::read(&source, &node.config).await?;
    print_plan(&source, &record, &git_data, &secrets).await?;

    if !args.dry_run && !is_done {
        let cold = Arc::new(open()?);
        print_retries(&cold, cold.check_conditions()).await?;
        database.begin(&record.folder, &record.cold_storage).await?;
        let copied = async {
            git_data.prune(&cold, shares_bucket).await?;
            git_data.upload(&cold, &source).await?;
            secrets.upload(&cold).await?;
            copy_rows(&database, &source, &record).await
        };
        print_retries(&cold, copied).await.map_err(|error| {
            format!("{error}\nThe import is unfinished; run the command again to continue it.")
        })?;
    }
    let notes = notes::all(&source, &node, &git_data, &secrets, shares_bucket).await?;
    let mut out = io::stdout().lock();
    if !notes.is_empty() {
        writeln!(out, "\nNeeds attention:")?;
    }
    for note in notes {
        write!(out, "{note}")?;
    }
    let end = match (is_done, args.dry_run) {
        (true, _) => "The server was imported before. Start the nodes.",
        (false, true) => "Nothing was changed.",
        (false, false) => "Done. Start the nodes; they index the repositories from the bucket.",
    };
    Ok(writeln!(out, "\n{end}")?)
}

/// Runs `work`, and meanwhile says why cold storage fails, since all attempts of a call may take minutes.
async fn print_retries<T>(cold: &ColdStorage, work: impl Future<Output = T>) -> T {
    let mut work = pin!(work);
    loop {
        if let Ok(outcome) = tokio::time::timeout(RETRY_LINE_EVERY, &mut work).await {
            return outcome;
        }
        if let Some(reason) = cold.take_retry_reason() {
            eprintln!("cold storage fails: {}; trying again", printable(reason.as_bytes()));
        }
    }
}

/// Returns the cluster's cold storage. Fails if the settings are not those of a cluster.
fn check_settings(node: &Loaded, source: &Source) -> Result<ColdStorageConfig, Failure> {
    const ADVICE: &str = "give the configuration of a node with --config";
    if node.config.database().kind() != "postgres" {
        return Err(format!("`database_url` names no PostgreSQL database; {ADVICE}").into());
    }
    let place = cold_config(&node.config)?;
    if let ColdStorageConfig::Local { folder } = &place {
        if !node.sources.contains_key("cold_storage.path") {
            return Err(format!("the `cold_storage` settings name no bucket; {ADVICE}").into());
        }
        if source.contains(folder) {
            return Err("`cold_storage.path` is inside the server's folder; choose another".into());
        }
    }
    Ok(place)
}

/// Returns false for a missing folder, which opening would create.
fn exists(place: &ColdStorageConfig) -> bool {
    !matches!(place, ColdStorageConfig::Local { folder } if !folder.is_dir())
}

async fn print_plan(
    source: &Source,
    record: &ImportRecord,
    git_data: &GitData,
    secrets: &Secrets,
) -> Result<(), Failure> {
    let mut counts = git_data.summary();
    counts.push(("credentials", secrets.credentials.len() as u64));
    counts.extend(source.snapshot.summary().await?);
    let title = format!("From {} into PostgreSQL and {}:", record.folder, record.cold_storage);
    let mut out = io::stdout().lock();
    writeln!(out, "{}", printable(title.as_bytes()))?;
    for (name, count) in counts {
        writeln!(out, "  {name:<22}{count:>9}")?;
    }
    Ok(writeln!(out, "  {:<20}{:>11}", "git data", git_data.size().to_string())?)
}

async fn copy_rows(
    database: &Target,
    source: &Source,
    record: &ImportRecord,
) -> Result<(), Failure> {
    let total = source.snapshot.rows().await?;
    eprintln!("copying the catalog");
    let progress = Progress::new("rows");
    let done = AtomicU64::new(0);
    let copied = |rows: u64| {
        let done = done.fetch_add(rows, Ordering::Relaxed) + rows;
        progress.update(done, total, format!("{} % copied", done * 100 / total.max(1)));
    };
    Ok(database.finish(&source.snapshot, record, &copied).await?)
}
