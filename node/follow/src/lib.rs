//! Follows connected forges: adds, updates and removes repositories as their forges do.
//!
//! - [`Forges`] connects and disconnects forges and handles their webhooks. [`Forges::run`] does the background work.
//! - [`Filter`] selects the repositories of a connection.
//! - [`Issues`] supplies issues and pull requests to the repository manager.
//!
//! One node at a time lists the repositories of a forge and stores the result in the catalog (`scan`). Every node then
//! updates the repositories of its own shards accordingly (`follow`). Each step can be repeated, so a node may stop at
//! any time.
//!
//! Every request goes through a client from `client`, within the `budget` of its credential. A scan also reads the forge's
//! lists of changes (`feeds`), so that few repositories have to be asked.
//!
//! A connection acts for its owner (`owners`), whose current permissions are checked for each change (`rights`). One
//! from the configuration file acts while a node's file has it (`configured`).
//!
//! # Example
//!
//! ```
//! use aeterna_forge::{ListedRepository, Visibility};
//! use aeterna_node_api::connections::ConnectionFilter;
//! use aeterna_node_follow::Filter;
//!
//! let listed = |name: &str| ListedRepository {
//!     name: name.to_owned(),
//!     shown_to: Visibility::Members,
//!     // …
//! #   id: "7".to_owned(),
//! #   url: format!("https://git.example.com/{name}.git"),
//! #   fork: false,
//! #   archived: false,
//! #   empty: false,
//! #   topics: Vec::new(),
//! #   description: String::new(),
//! #   bytes: None,
//! #   pushed: String::new(),
//! #   has_wiki: false,
//! #   clone_urls: Vec::new(),
//! #   stamp: String::new(),
//! #   sets: None,
//! };
//! let wanted = ConnectionFilter { include: vec!["acme/api-*".to_owned()], ..Default::default() };
//! let filter = Filter::new(&wanted)?;
//! assert!(filter.passes(&listed("acme/api-server")));
//! assert!(!filter.passes(&listed("acme/web")));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

#![expect(
    clippy::disallowed_methods,
    reason = "`rights` checks the permissions of a connection's owner"
)]

mod account_states;
mod accounts;
mod budget;
mod client;
mod configured;
mod connect;
mod creator;
mod detect;
mod document_address;
mod feeds;
mod filter;
mod follow;
mod hidden;
mod issues;
mod links;
mod missing;
mod names;
mod owners;
mod pull_requests;
mod readers;
mod responses;
mod rights;
mod scan;
mod store;
mod texts;
mod widening;

use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_access::token::Secret;
use aeterna_access::{Actor, SignInMethod};
use aeterna_common::backoff::Backoff;
use aeterna_forge::webhook::{AccessChange, Event, Message};
use aeterna_forge::{Kind, ResponseCache};
use aeterna_index::RepositoryId;
use aeterna_macros::SendSync;
use aeterna_node_access::Access;
use aeterna_node_api::connections::ConnectionFilter;
use aeterna_node_cluster::Cluster;
use aeterna_node_config::{Config, ConfiguredConnection};
use aeterna_repo::catalog::{Connection, JobKind};
use aeterna_repo::{ManagerError, RepoManager};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::{Mutex, Notify};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

pub use self::connect::{ConnectError, ConnectOutcome, Preview, webhook_path};
pub use self::filter::Filter;
pub use self::issues::Issues;
pub use self::widening::{ChangedBy, WIDEN};

/// Time limit for querying a forge about one repository.
const SCAN_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the addition of a repository waits for the poll that finds out whether it is private.
const LISTING_TIMEOUT: Duration = Duration::from_secs(15);
const LISTING_PAUSES: Backoff = Backoff::new(Duration::from_millis(100), LISTING_TIMEOUT);

#[derive(SendSync)]
pub struct Forges {
    manager: Arc<RepoManager>,
    cluster: Option<Arc<Cluster>>,
    /// `None` without access control.
    access: Option<Arc<Access>>,
    allow_http: bool,
    public_only: bool,
    interval: Duration,
    /// Longest interval between the polls of a single repository; `None` if they are off.
    longest_poll: Option<Duration>,
    /// `None` leaves the pace to each forge's limit.
    requests_per_hour: Option<u64>,
    /// How long a forge's permissions remain valid without an update.
    readers_last: Duration,
    /// URL at which forges reach this server, if configured.
    public_url: Option<String>,
    configured: Vec<ConfiguredConnection>,
    /// Cached responses of forges, for conditional requests.
    answers: ResponseCache,
    compared_accounts: accounts::Comparisons,
    unknown_logins: scan::UnknownLogins,
    /// Held while a webhook reads permissions.
    reading_turn: Mutex<()>,
    unsettled: readers::Unsettled,
    /// Wakes the task that queries forges.
    asked: Notify,
    /// Wakes the task that updates repositories.
    changed: Notify,
    stop: CancellationToken,
}

impl Forges {
    pub fn new(
        manager: Arc<RepoManager>,
        cluster: Option<Arc<Cluster>>,
        config: &Config,
        stop: CancellationToken,
    ) -> Self {
        Self {
            manager,
            cluster,
            access: None,
            allow_http: config.allow_http,
            public_only: !config.allow_private_addresses,
            interval: Duration::from_secs(config.forge_interval_seconds),
            longest_poll: (config.sync_interval_seconds > 0).then(|| {
                Duration::from_secs(
                    config.sync_interval_seconds.max(config.quiet_sync_interval_seconds),
                )
            }),
            requests_per_hour: (config.forge_requests_per_hour > 0)
                .then_some(config.forge_requests_per_hour),
            readers_last: Duration::from_secs(config.forge_permissions_seconds),
            public_url: config.public_url.0.clone(),
            configured: config.connections.0.clone(),
            answers: ResponseCache::default(),
            compared_accounts: accounts::Comparisons::default(),
            unknown_logins: scan::UnknownLogins::default(),
            reading_turn: Mutex::default(),
            unsettled: readers::Unsettled::default(),
            asked: Notify::new(),
            changed: Notify::new(),
            stop,
        }
    }

    /// Limits each connection to the permissions of its owner.
    #[must_use]
    pub fn with_access(self, access: Arc<Access>) -> Self {
        Self { access: access.is_on().then_some(access), ..self }
    }

    pub async fn run(self: Arc<Self>) {
        tokio::join!(
            self.connect_configured(),
            self.renew_configured(),
            self.run_scans(),
            self.store_spending(),
            self.read_settled(),
            self.erase_expired(),
            self.follow()
        );
    }

    /// Returns `None` if the connection was removed.
    async fn connection(&self, id: Uuid) -> Result<Option<Connection>, ManagerError> {
        let found = self.manager.catalog().connection_and_owner(id).await?;
        Ok(found.map(|(connection, _)| connection))
    }

    async fn wait_for_right_clock(&self, work: &str) {
        if let Some(cluster) = &self.cluster {
            cluster.wait_for_right_clock(work).await;
        }
    }

    /// Returns the secrets that sign a connection's webhooks. During a rotation of keys there are
    /// two.
    pub async fn webhook_secrets(&self, connection: Uuid) -> Result<Vec<Secret>, ManagerError> {
        let Some(identities) = self.manager.identities() else { return Ok(Vec::new()) };
        Ok(identities.derived(&format!("webhook {connection}")).await?)
    }

    pub async fn handle_webhook(
        &self,
        connection: Uuid,
        message: Message,
        change: Option<AccessChange>,
    ) -> Result<(), ManagerError> {
        let Message { event, repository, ticket } = message;
        match change {
            Some(change) if event == Event::Shared || !change.logins.is_empty() => {
                return self.on_members(connection, &change).await;
            }
            Some(change) if repository.is_some() => {
                let must_wait = self.close(connection, &change).await?;
                if must_wait {
                    return Ok(());
                }
            }
            Some(change) => self.on_members(connection, &change).await?,
            None => {}
        }
        match (event, repository) {
            (Event::Pushed, Some(repository)) => self.on_push(connection, &repository).await,
            (Event::Changed, Some(repository)) => self.on_change(connection, &repository).await,
            (Event::Discussed, Some(repository)) => {
                self.on_pull_request(connection, &repository).await?;
                self.on_discussion(connection, &repository, ticket).await
            }
            (Event::Renamed, Some(repository)) => {
                self.on_discussion(connection, &repository, Some(issues::NAMES)).await
            }
            (Event::Pushed | Event::Changed, None) => self.request_scan(connection, false).await,
            (Event::Shared, repository) => {
                self.on_members(connection, &AccessChange { repository, ..AccessChange::unknown() })
                    .await
            }
            (Event::Discussed | Event::Renamed, None) | (Event::Other, _) => Ok(()),
        }
    }

    /// Fetches a repository after a push. An unknown repository may be new, and is looked up.
    async fn on_push(&self, connection: Uuid, forge_id: &str) -> Result<(), ManagerError> {
        match self.manager.catalog().repository_of(connection, forge_id).await? {
            Some(id) => self.sync_for(connection, id, id).await.map(drop),
            None => self.on_change(connection, forge_id).await,
        }
    }

    /// Queries a forge about a changed repository. If that fails, schedules a scan of all its
    /// repositories.
    async fn on_change(&self, connection: Uuid, forge_id: &str) -> Result<(), ManagerError> {
        let looked = tokio::time::timeout(SCAN_TIMEOUT, self.scan_repository(connection, forge_id));
        let error = match looked.await {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(error)) => error.to_string(),
            Err(elapsed) => elapsed.to_string(),
        };
        tracing::info!(error, "cannot query one repository; scanning the whole forge instead");
        self.request_scan(connection, false).await
    }

    /// Reads changed issues of a repository. The issue that the message names is always read.
    async fn on_discussion(
        &self,
        connection: Uuid,
        forge_id: &str,
        number: Option<u64>,
    ) -> Result<(), ManagerError> {
        let catalog = self.manager.catalog();
        let Some(id) = catalog.issues_of(connection, forge_id).await? else { return Ok(()) };
        if let Some(number) = number {
            catalog.record_issue_notification(connection, forge_id, number).await?;
        }
        match catalog.repository_of(connection, forge_id).await? {
            Some(code) => self.sync_for(connection, code, id).await.map(drop),
            None => Ok(()),
        }
    }

    /// Schedules an immediate scan of a forge. With `has_new_members`, the scan also reloads the read permissions.
    pub async fn request_scan(
        &self,
        connection: Uuid,
        has_new_members: bool,
    ) -> Result<(), ManagerError> {
        self.manager.catalog().request_poll(connection, has_new_members).await?;
        self.asked.notify_one();
        Ok(())
    }

    /// Waits for the poll that a new repository is hidden until, if there is one, for at most `LISTING_TIMEOUT`.
    pub async fn wait_until_listed(&self, id: RepositoryId) -> Result<(), ManagerError> {
        let Some(access) = &self.access else { return Ok(()) };
        let started = Instant::now();
        let mut polls = 0;
        while access.awaits_poll(id).await? {
            self.asked.notify_one();
            let left = LISTING_TIMEOUT.saturating_sub(started.elapsed());
            if left.is_zero() || !self.sleep(LISTING_PAUSES.delay(polls).min(left)).await {
                break;
            }
            polls += 1;
        }
        Ok(())
    }

    /// Fetches a repository as soon as possible.
    async fn sync(&self, id: RepositoryId) -> Result<(), ManagerError> {
        // An entry still names the rows of a repository that was removed by hand.
        let Some(repository) = self.current(id).await? else { return Ok(()) };
        if !self.is_here(id) {
            // The node that owns the repository finds the job in the catalog.
            let catalog = self.manager.catalog();
            catalog.request_job(id, JobKind::Sync).await?;
            return Ok(catalog.note_push(id).await?);
        }
        match self.manager.for_tenant(&repository.tenant).sync(id).await {
            // Restoring the repository fetches it anyway, and one that was just removed needs no fetch.
            Err(ManagerError::Archived { .. } | ManagerError::NotFound { .. }) => Ok(()),
            synced => synced,
        }
    }

    /// Returns false if the node stops.
    async fn sleep(&self, time: Duration) -> bool {
        self.stop.run_until_cancelled(tokio::time::sleep(time)).await.is_some()
    }
}

fn is_list(connection: &Connection) -> bool {
    connection.kind == Kind::List.as_str()
}

fn filter_of(connection: &Connection) -> ConnectionFilter {
    from_stored(&connection.filter)
}

/// Parses stored JSON. An unreadable text counts as the default, so a reading with such a cursor starts again.
fn from_stored<T: DeserializeOwned + Default>(text: &str) -> T {
    serde_json::from_str(text).unwrap_or_default()
}

fn to_stored(value: &impl Serialize) -> String {
    // Serialisation cannot fail: there are only strings and numbers.
    serde_json::to_string(value).unwrap_or_default()
}

/// Returns the caller for the node's background work on behalf of a tenant.
fn caller_of(tenant: &str) -> Actor {
    Actor::local().with_tenant(tenant).with_sign_in(SignInMethod::Node)
}
