//! Queries forges for their repositories, and stores the result in the catalog.

use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use aeterna_access::Caller;
use aeterna_access::credential::{LoginSecret, Protocol, Remote};
use aeterna_forge::{
    Address, AddressError, ClientOptions, Forge, ForgeError, Kind, ListedRepository, Login,
    Readers, Visibility,
};
use aeterna_repo::ManagerError;
use aeterna_repo::catalog::{
    Connection, ForgeProblem, ForgeRepository, Restrictions, TrackedRepository, Work,
};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use uuid::Uuid;

use super::missing::MissingRepositories;
use super::{Filter, Forges, caller_of, filter_of, texts};

/// Interval at which the catalog is checked for connections that are due.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// How long a node reserves a connection. The node extends the lease after a quarter of this time.
/// If the node crashes, another node takes over when the lease expires.
const LEASE: Duration = Duration::from_secs(300);
const MAX_CONCURRENT_SCANS: usize = 4;
/// First and longest pause after failures.
pub(super) const RETRIES: (Duration, Duration) =
    (Duration::from_secs(10), Duration::from_secs(3600));
/// How long read permissions from GitHub are cached, as it allows only 5,000 requests per hour.
const GITHUB_READERS_TTL: Duration = Duration::from_secs(3600);
/// A push time older than this is final: no later push can get the same timestamp, even with clock skew.
const SETTLES_IN: time::Duration = time::Duration::seconds(20);
/// Read permissions with the time of their query, by connection and the forge's repository id.
pub(super) type ReaderCache = HashMap<(Uuid, String), (Instant, Readers)>;

/// Maximum number of repositories that a scan queries individually because they are missing from
/// the forge's list.
const MAX_CONFIRMED: usize = 1000;

#[derive(Debug, thiserror::Error)]
pub enum ScanError {
    #[error(transparent)]
    Forge(#[from] ForgeError),
    #[error(transparent)]
    Address(#[from] AddressError),
    #[error(transparent)]
    Manager(#[from] ManagerError),
    /// The credential must not be sent to this forge.
    #[error("{0}")]
    Withheld(String),
    #[error("{0:?} is not a valid glob; connect the forge again with another filter")]
    Glob(String),
}

impl ScanError {
    pub(super) fn is_no_response(&self) -> bool {
        matches!(self, Self::Forge(ForgeError::Unreachable { .. }))
    }

    fn code(&self) -> &'static str {
        match self {
            Self::Forge(error) => error.code(),
            Self::Address(_) => "forge-address",
            Self::Manager(error) => error.code(),
            Self::Withheld(_) => "forge-sign-in",
            Self::Glob(_) => "forge-filter",
        }
    }
}

impl Forges {
    pub fn address(&self, kind: Kind, url: &str) -> Result<Address, AddressError> {
        Address::new(kind, url, self.allow_http)
    }

    fn address_of(&self, connection: &Connection) -> Result<Address, AddressError> {
        let Connection { server_path, kind, url, .. } = connection;
        Address::below(server_path, kind.parse()?, url, self.allow_http)
    }

    /// Returns a client with the caller's credential for the forge.
    pub(super) async fn open(
        &self,
        caller: &Caller,
        address: &Address,
    ) -> Result<Box<dyn Forge>, ScanError> {
        Ok(aeterna_forge::open(address, self.access(caller, address).await?)?)
    }

    async fn access(&self, caller: &Caller, address: &Address) -> Result<ClientOptions, ScanError> {
        let is_http = address.server.scheme() == "http";
        let path = address.path();
        let remote = Remote {
            protocol: if is_http { Protocol::Http } else { Protocol::Https },
            host: address.server.host_str().unwrap_or_default(),
            port: address.server.port(),
            path: &path,
        };
        let found = match self.manager.identities() {
            Some(identities) => identities.login(&caller.tenant, remote).await,
            None => Ok(None),
        };
        let login = match found.map_err(ManagerError::from)?.map(|login| login.secret) {
            Some(LoginSecret::Basic { user, password }) => Some(Login { user, password }),
            Some(LoginSecret::Withheld { reason }) => return Err(ScanError::Withheld(reason)),
            // SSH keys do not work with HTTPS.
            Some(LoginSecret::SshKey { .. }) | None => None,
        };
        Ok(ClientOptions { login, public_only: self.public_only, answers: None })
    }

    pub(super) async fn open_connection(
        &self,
        connection: &Connection,
    ) -> Result<Box<dyn Forge>, ScanError> {
        let address = self.address_of(connection)?;
        self.open(&caller_of(&connection.tenant), &address).await
    }

    /// Scans connections when they are due, concurrently, so that a slow forge does not delay
    /// others.
    pub(super) async fn run_scans(&self) {
        let mut looking = FuturesUnordered::new();
        loop {
            while looking.len() < MAX_CONCURRENT_SCANS {
                match self.manager.catalog().lease_connection(after(LEASE)).await {
                    Ok(Some(connection)) => {
                        looking.push(async move { self.scan_now(&connection).await });
                    }
                    Ok(None) => break,
                    Err(error) => {
                        tracing::warn!(%error, "cannot read the connections to forges");
                        break;
                    }
                }
            }
            let due = self.manager.catalog().wait_for(Work::Scans, POLL_INTERVAL);
            tokio::select! {
                Some(()) = looking.next(), if !looking.is_empty() => {}
                is_running = self.wait_unless_stopped(due, &self.asked) => {
                    if !is_running {
                        return;
                    }
                }
            }
        }
    }

    async fn scan_now(&self, connection: &Connection) {
        let last = i64::try_from(self.readers_last.as_millis()).unwrap_or(i64::MAX);
        if connection.readers_last != Some(last)
            && let Err(error) = self.manager.catalog().set_readers_ttl(connection.id, last).await
        {
            tracing::warn!(%error, "cannot store how long a forge's permissions stay valid");
        }
        let started = OffsetDateTime::now_utc();
        let outcome = match self.scan(connection).await {
            Ok(()) => self.follow_accounts(connection).await.map_err(ScanError::from),
            failed => failed,
        };
        let next = match &outcome {
            Ok(()) => self.interval,
            Err(ScanError::Forge(ForgeError::Limited { wait, .. })) => *wait,
            Err(_) => RETRIES.0.saturating_mul(1 << connection.attempts.min(16)).min(RETRIES.1),
        };
        let error_parts = outcome.err().map(|error| (error.code(), error.to_string()));
        if let Some((code, error)) = &error_parts {
            tracing::warn!(url = connection.url, code, error, "cannot scan a forge");
        }
        let failure = error_parts.as_ref().map(|(code, error)| (*code, error.as_str()));
        let catalog = self.manager.catalog();
        let recorded = catalog.record_poll_since(connection.id, started, failure, after(next));
        if let Err(error) = recorded.await {
            tracing::warn!(%error, "cannot store the result of a forge's scan");
        }
    }

    /// Queries a forge for all of its repositories, and stores the result.
    async fn scan(&self, connection: &Connection) -> Result<(), ScanError> {
        let address = self.address_of(connection)?;
        let access = self.access(&caller_of(&connection.tenant), &address).await?;
        let access = ClientOptions { answers: Some(self.answers.clone()), ..access };
        let forge = aeterna_forge::open(&address, access)?;
        let wanted = filter_of(connection);
        let filter = Filter::new(&wanted).map_err(|glob| ScanError::Glob(glob.to_owned()))?;
        if connection.has_new_members {
            self.forget_readers(connection.id);
        }
        let catalog = self.manager.catalog();
        let restrictions = catalog.restrictions(&connection.tenant).await;
        let restrictions = restrictions.map_err(ManagerError::from)?;
        let scan = Scan::new(self, connection, &*forge, (filter, restrictions));
        let mut known = catalog.connected(connection.id).await.map_err(ManagerError::from)?;
        let before = MissingRepositories::count(&known);
        let (mut next, mut held_since) = (None, Instant::now());
        loop {
            let page = forge.page(next.as_deref()).await?;
            let mut all = Vec::new();
            for listed in page.repositories {
                let status = scan.of(listed).await.map_err(|error| scan.of_forge(error))?;
                all.push((known.remove(&status.now.forge_id), status));
                self.extend_lease(connection, &mut held_since).await?;
            }
            self.store_changes(&scan, all).await?;
            next = page.next;
            if next.is_none() {
                break;
            }
        }
        // A missing entry does not prove a removal, as lists may be incomplete for a moment. Ask
        // the forge about each missing repository.
        let mut missing = MissingRepositories::new(connection, before);
        for known in known.into_values().filter(MissingRepositories::is_due).take(MAX_CONFIRMED) {
            let id = known.connected.forge_id.clone();
            let confirmed = scan.confirm(&address, Some(&known), &id).await;
            match confirmed.map_err(|error| scan.of_forge(error))? {
                Some(status) => self.store_changes(&scan, vec![(Some(known), status)]).await?,
                None => missing.push(known),
            }
            self.extend_lease(connection, &mut held_since).await?;
        }
        self.store_changes(&scan, missing.into_statuses()).await?;
        Ok(())
    }

    async fn extend_lease(
        &self,
        connection: &Connection,
        since: &mut Instant,
    ) -> Result<(), ManagerError> {
        if since.elapsed() > LEASE / 4 {
            *since = Instant::now();
            self.manager.catalog().renew_connection(connection.id, after(LEASE)).await?;
        }
        Ok(())
    }

    /// Queries a forge about one repository, after a webhook has reported a change.
    pub(super) async fn scan_repository(&self, id: Uuid, forge_id: &str) -> Result<(), ScanError> {
        let catalog = self.manager.catalog();
        let all = catalog.connections(None).await.map_err(ManagerError::from)?;
        let Some(connection) = all.into_iter().find(|one| one.id == id) else { return Ok(()) };
        let address = self.address_of(&connection)?;
        let forge = self.open_connection(&connection).await?;
        let wanted = filter_of(&connection);
        let filter = Filter::new(&wanted).map_err(|glob| ScanError::Glob(glob.to_owned()))?;
        let restrictions = catalog.restrictions(&connection.tenant).await;
        let restrictions = restrictions.map_err(ManagerError::from)?;
        let scan = Scan::new(self, &connection, &*forge, (filter, restrictions));
        let known = catalog.connected(id).await.map_err(ManagerError::from)?.remove(forge_id);
        let status = match scan.confirm(&address, known.as_ref(), forge_id).await? {
            Some(status) => status,
            None => match &known {
                Some(known) => RepositoryStatus::gone(&connection, &known.connected),
                None => return Ok(()),
            },
        };
        Ok(self.store_changes(&scan, vec![(known, status)]).await?)
    }

    /// Stores changes, and schedules a fetch of repositories with new commits. Unchanged entries
    /// are not written.
    async fn store_changes(
        &self,
        scan: &Scan<'_>,
        statuses: Vec<(Option<TrackedRepository>, RepositoryStatus)>,
    ) -> Result<(), ManagerError> {
        let (connection, catalog) = (scan.connection, self.manager.catalog());
        let wanted = filter_of(connection);
        // The repository may have been added before the connection included issues.
        let has_its_issues = |known: &TrackedRepository, now: &ForgeRepository| {
            known.repository.is_none() || known.issues.is_some() == (wanted.issues && now.wanted)
        };
        let is_followed = |known: &TrackedRepository, now: &ForgeRepository| {
            known.is_described && has_its_issues(known, now)
        };
        let (mut changed, mut same) = (Vec::new(), Vec::new());
        let (mut problems, mut shown) = (Vec::new(), Vec::new());
        for (known, RepositoryStatus { now, problem, is_shown }) in statuses {
            if known.as_ref().and_then(|known| known.problem.as_ref()) != problem.as_ref() {
                problems.push((now.forge_id.clone(), problem));
            }
            let was_restricted =
                known.as_ref().is_some_and(|known| known.connected.readers.is_some());
            if is_shown && (was_restricted || scan.restrictions.covers(&now)) {
                shown.push(now.clone());
            }
            match known {
                Some(known) if known.connected == now && is_followed(&known, &now) => {}
                Some(known) if known.connected.is_described_by(&now) => {
                    if known.connected.pushed != now.pushed
                        && now.wanted
                        && let Some(id) = known.repository
                    {
                        // Schedule the fetch before storing the time of the push. After a crash in
                        // between, it is scheduled again.
                        self.sync(id).await?;
                    }
                    let all = if is_followed(&known, &now) { &mut same } else { &mut changed };
                    all.push(now);
                }
                _ => changed.push(now),
            }
        }
        for (all, is_changed) in [(changed, true), (same, false)] {
            if !all.is_empty() {
                catalog.record_connected(connection.id, &all, is_changed).await?;
            }
        }
        if !shown.is_empty() {
            // Restrictions are derived from the readers, so they must end only after the readers have been stored.
            catalog.end_restrictions(connection, &shown).await?;
        }
        if !problems.is_empty() {
            catalog.record_problems(connection.id, &problems).await?;
        }
        self.changed.notify_one();
        Ok(())
    }

    fn forget_readers(&self, connection: Uuid) {
        self.readers.lock().retain(|(of, _), _| *of != connection);
    }
}

/// A running scan of a forge, with the catalog data that the scan compares its results with.
struct Scan<'a> {
    forges: &'a Forges,
    connection: &'a Connection,
    forge: &'a dyn Forge,
    filter: Filter<'a>,
    restrictions: Restrictions,
    /// Whether the last query about a single repository got no response.
    is_silent: AtomicBool,
}

/// The state of a repository on its forge.
pub(super) struct RepositoryStatus {
    pub(super) now: ForgeRepository,
    /// Why some of the data is missing.
    pub(super) problem: Option<ForgeProblem>,
    /// Whether the forge shows the repository to everyone, or to everyone with an account.
    is_shown: bool,
}

impl RepositoryStatus {
    /// Returns the state for a repository about which the forge gave no information. It may be
    /// private by now, so nobody may find it if the forge's permissions apply.
    pub(super) fn unconfirmed(
        by: &Connection,
        known: &ForgeRepository,
        problem: ForgeProblem,
    ) -> Self {
        let readers = by.by_forge.then(|| list(&BTreeSet::new()));
        let now = ForgeRepository { issue_readers: readers.clone(), readers, ..known.clone() };
        Self { now, problem: Some(problem), is_shown: false }
    }

    /// Returns the state for a repository that has disappeared from the forge. A manually added
    /// repository stays, under the same restriction as with [`Self::unconfirmed`].
    pub(super) fn gone(by: &Connection, known: &ForgeRepository) -> Self {
        let problem = ForgeProblem { reason: String::new(), missing_since: None };
        let Self { now, .. } = Self::unconfirmed(by, known, problem);
        Self { now: ForgeRepository { wanted: false, ..now }, problem: None, is_shown: false }
    }
}

fn problem(error: &ForgeError) -> ForgeProblem {
    ForgeProblem { reason: error.to_string(), missing_since: None }
}

impl<'a> Scan<'a> {
    fn new(
        forges: &'a Forges,
        connection: &'a Connection,
        forge: &'a dyn Forge,
        (filter, restrictions): (Filter<'a>, Restrictions),
    ) -> Self {
        Self { forges, connection, forge, filter, restrictions, is_silent: AtomicBool::new(false) }
    }

    /// Returns whether an error affects only one repository. One unanswered request counts as such an error; two in a
    /// row mean that the forge is down.
    fn affects_one_repository(&self, error: &ForgeError) -> bool {
        match error {
            ForgeError::Unreachable { .. } => !self.is_silent.swap(true, Ordering::Relaxed),
            ForgeError::Limited { .. }
            | ForgeError::Refused(_)
            | ForgeError::SignIn { status: 401, .. } => false,
            _ => true,
        }
    }

    /// Converts an error that ends the scan. The result names only the forge, because the
    /// connection's status is shown to people who may not find the repository.
    fn of_forge(&self, error: ForgeError) -> ForgeError {
        tracing::warn!(%error, "an error ends the scan of a forge");
        error.of_forge(&self.connection.url)
    }

    /// Determines the state of a listed repository. Most errors affect only that repository.
    async fn of(&self, listed: ListedRepository) -> Result<RepositoryStatus, ForgeError> {
        let wanted = self.filter.passes(&listed);
        let has_readers = listed.shown_to.has_readers();
        let (mut readers, mut why) = (None, None);
        if self.connection.by_forge && has_readers {
            // Readers of a repository that the filter excludes are needed only if someone has added
            // it manually.
            let found = match wanted || self.restrictions.has_repository(&listed.url) {
                true => self.readers(&listed).await,
                false => Ok(Readers::default()),
            };
            readers = Some(match found {
                Err(error) if self.affects_one_repository(&error) => {
                    why = Some(problem(&error));
                    Readers::default()
                }
                found => found?,
            });
        }
        // A forge can list any URL, but its permissions must not apply to repositories on other
        // servers.
        let decides = self.restrictions.is_decided_by(self.connection, &listed.url);
        let public = decides && listed.shown_to == Visibility::Everyone;
        let (topics, description) = (texts::topics(&listed), texts::description(&listed));
        let ListedRepository { id, name, url, fork, archived, pushed, .. } = listed;
        let pushed = settled(pushed, OffsetDateTime::now_utc());
        let (readers, issue_readers) =
            readers.map(|all| (list(&all.code), list(&all.issues))).unzip();
        let now = ForgeRepository {
            forge_id: id,
            name,
            url,
            public,
            fork,
            archived,
            topics,
            description,
            pushed,
            wanted,
            readers,
            issue_readers,
        };
        let is_shown = public || decides && self.connection.by_forge && !has_readers;
        Ok(RepositoryStatus { now, problem: why, is_shown })
    }

    /// Queries the forge about a single repository; `None` if it does not exist.
    async fn confirm(
        &self,
        address: &Address,
        known: Option<&TrackedRepository>,
        forge_id: &str,
    ) -> Result<Option<RepositoryStatus>, ForgeError> {
        let mut status = match (self.forge.repository(forge_id).await, known) {
            (Ok(found), _) => {
                self.is_silent.store(false, Ordering::Relaxed);
                let Some(listed) = found else { return Ok(None) };
                self.of(listed).await?
            }
            (Err(error), Some(known)) if self.affects_one_repository(&error) => {
                let status = RepositoryStatus::unconfirmed(
                    self.connection,
                    &known.connected,
                    problem(&error),
                );
                return Ok(Some(status));
            }
            (Err(error), _) => return Err(error),
        };
        // The repository may have been transferred to another owner.
        status.now.wanted &= address.has(&status.now.name);
        Ok(Some(status))
    }

    async fn readers(&self, listed: &ListedRepository) -> Result<Readers, ForgeError> {
        let lasts = match self.connection.kind == Kind::Github.as_str() {
            true => GITHUB_READERS_TTL,
            false => Duration::ZERO,
        };
        let key = (self.connection.id, listed.id.clone());
        let known = self.forges.readers.lock().get(&key).cloned();
        if let Some((_, readers)) = known.filter(|(asked, _)| asked.elapsed() < lasts) {
            return Ok(readers);
        }
        let readers = self.forge.readers(listed).await?;
        self.is_silent.store(false, Ordering::Relaxed);
        self.forges.readers.lock().insert(key, (Instant::now(), readers.clone()));
        Ok(readers)
    }
}

/// Serialises names as JSON, which cannot fail for strings.
fn list(names: &BTreeSet<String>) -> String {
    serde_json::to_string(names).unwrap_or_default()
}

/// Returns the time of the last push, with a marker if it is recent. Another push could follow
/// within the same second, and the marker makes the next scan see a difference and fetch again.
fn settled(pushed: String, now: OffsetDateTime) -> String {
    let at = OffsetDateTime::parse(&pushed, &Rfc3339).ok();
    match at.is_some_and(|at| (now - at).abs() < SETTLES_IN) {
        true => format!("{pushed} or later"),
        false => pushed,
    }
}

fn after(wait: Duration) -> OffsetDateTime {
    OffsetDateTime::now_utc() + wait
}

#[cfg(test)]
mod tests {
    use time::macros::datetime;

    use super::*;

    #[test]
    fn a_push_is_settled_after_a_while() {
        let pushed = "2026-12-20T05:07:14Z";
        let settled = |now| settled(pushed.to_owned(), now);
        assert_ne!(settled(datetime!(2026-12-20 05:07:15 UTC)), pushed);
        assert_eq!(settled(datetime!(2026-12-20 05:08:00 UTC)), pushed);
        assert_eq!(super::settled(String::new(), OffsetDateTime::now_utc()), "");
    }
}
