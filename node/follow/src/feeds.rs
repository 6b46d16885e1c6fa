//! Asks GitHub and GitLab what has changed in all repositories of a connection, and fetches those.
//!
//! While these lists work, the polls of single repositories only have to find what the lists lack, such as a deleted
//! issue. They become *checks*, which are spread over as much time as the [pace](crate::budget::pace) requires.

mod slices;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use aeterna_access::without_secrets;
use aeterna_forge::{Changes, Feed, FeedCursor, ForgeError, Kind, Priority};
use aeterna_index::RepositoryId;
use aeterna_repo::ManagerError;
use aeterna_repo::catalog::forge_budgets::{Demand, MINUTE, Spending};
use aeterna_repo::catalog::forge_feeds::{Followed, StoredFeeds};
use aeterna_repo::catalog::{Connection, now};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use tokio_util::sync::CancellationToken;

use self::slices::{MAX_SEARCHED, Slices};
use super::budget::pace::{hourly, shortest_rounds};
use super::scan::ScanError;
use super::{Forges, filter_of, from_stored, to_stored};

/// The repositories of a connection that has no more than these keep their usual polls.
pub(super) const FEW_REPOSITORIES: u64 = 25;
/// Repositories in a page of the forge's list.
pub(super) const PAGE: u64 = 100;
/// Failures in a row after which the usual polls take over from a list.
const MAX_FAILURES: u32 = 6;
/// Requests of one check of issues: the repository, its labels and milestones, the changes and length of each list, and
/// two for comments.
const ISSUE_REQUESTS: u64 = 9;
const PULL_REQUEST_REQUESTS: u64 = 1;
/// git gets the server's capabilities, and lists the refs.
const GIT_REQUESTS: u64 = 2;
/// Where unchanged responses are free, a check pays for the length of the list, and for its first queries for issues and
/// for comments after a change.
const ALWAYS_COUNTED: u64 = 3;

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct FeedStates {
    pub(super) pushes: FeedState,
    pub(super) tickets: FeedState,
    pub(super) slices: Slices,
    /// Whether listing all projects at each poll would take too much of the allowance.
    is_listing_costly: bool,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct FeedState {
    cursor: Option<FeedCursor>,
    /// In milliseconds since 1970; 0 before the first reading.
    pub(super) read_at: i64,
    failures: u32,
    /// Why the list is not relied on.
    pub(super) problem: Option<String>,
}

impl FeedState {
    pub(super) fn works(&self) -> bool {
        self.read_at > 0 && self.problem.is_none()
    }
}

/// FNV-1a, which unlike the standard hasher is the same in all builds.
fn digest(text: &str) -> u32 {
    text.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

impl Forges {
    /// Returns the time between two scans of a connection. It spans two polls if the lists of changes are enough for one.
    pub(super) async fn listing_period(&self, connection: &Connection) -> Duration {
        let catalog = self.manager.catalog();
        let period = self.scan_period();
        let is_slower = connection.kind == Kind::Gitlab.as_str()
            // Permissions must outlast two failed scans.
            && self.readers_last >= 6 * period
            && catalog.feeds(connection.id).await.is_ok_and(|all| from_stored::<FeedStates>(&all.state).is_listing_costly);
        if is_slower { 2 * period } else { period }
    }

    /// Reads the lists, unless a later scan has taken over. This needs no lease: whichever cursor is stored last, its
    /// fetches have been requested.
    pub(super) async fn follow_between_scans(
        &self,
        connection: &Connection,
        scanned_at: OffsetDateTime,
    ) {
        let follow = async {
            if let Some(current) = self.connection(connection.id).await?
                && current.kind == connection.kind
                && current.listed_at <= Some(scanned_at)
            {
                let address = self.address_of(&current)?;
                let account = self.access_of(&current, &address).await?.accounts.main().to_owned();
                Feeds::new(self, &current, Kind::Gitlab, account).await?.follow().await?;
            }
            Ok::<(), ScanError>(())
        };
        if let Err(error) = follow.await {
            tracing::warn!(%error, "cannot read a forge's changes between two scans");
        }
    }
}

/// The lists of one connection.
pub(super) struct Feeds<'a> {
    forges: &'a Forges,
    connection: &'a Connection,
    kind: Kind,
    /// The name of the credential's budget.
    account: String,
    has_issues: bool,
    has_pull_requests: bool,
    /// Ids of the repositories whose issues this scan has had fetched.
    fetched: Mutex<BTreeSet<String>>,
}

/// Digests of [`aeterna_forge::ListedRepository::stamp`], by the forge's id of each repository.
#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Stamps(BTreeMap<String, u32>);

impl Stamps {
    pub(super) fn insert(&mut self, id: &str, stamp: &str) {
        self.0.insert(id.to_owned(), digest(stamp));
    }
}

impl<'a> Feeds<'a> {
    pub(super) async fn new(
        forges: &'a Forges,
        connection: &'a Connection,
        kind: Kind,
        account: String,
    ) -> Result<Self, ManagerError> {
        let has_pull_requests =
            forges.manager.catalog().indexes_pull_requests(connection.id).await?;
        let has_issues = filter_of(connection).issues;
        let fetched = Mutex::default();
        Ok(Self { forges, connection, kind, account, has_issues, has_pull_requests, fetched })
    }

    fn uses(&self, feed: Feed) -> bool {
        match (self.kind, feed) {
            (Kind::Github | Kind::Gitlab, Feed::Tickets) => {
                self.has_issues || self.has_pull_requests
            }
            (kind, _) => kind == Kind::Gitlab,
        }
    }

    /// Reads the lists and requests the fetches: once, and again at each interval while the scan is not `done`.
    pub(super) async fn follow_until(&self, done: &CancellationToken) {
        loop {
            let next = tokio::time::sleep(self.forges.scan_period());
            if let Err(error) = self.follow().await {
                tracing::warn!(%error, "cannot fetch the repositories that a forge lists as changed; will retry");
            }
            if done.is_cancelled() || done.run_until_cancelled(next).await.is_none() {
                return;
            }
        }
    }

    async fn follow(&self) -> Result<(), ManagerError> {
        let catalog = self.forges.manager.catalog();
        let id = self.connection.id;
        let before = catalog.feeds(id).await?;
        if before.state.is_empty() && !matches!(self.kind, Kind::Github | Kind::Gitlab) {
            return Ok(());
        }
        let mut states: FeedStates = from_stored(&before.state);
        let pushes = self.read(Feed::Pushes, &mut states.pushes).await;
        let mut tickets = self.read(Feed::Tickets, &mut states.tickets).await;
        let followed = catalog.followed_by(id).await?;
        self.search_slice(&followed, &mut states.slices, &mut tickets).await;
        let mut fetches = tickets.with_pull_requests.len();
        for one in &followed {
            let key = if self.kind == Kind::Github {
                one.name.to_lowercase()
            } else {
                one.forge_id.clone()
            };
            fetches += usize::from(pushes.repositories.contains(&key));
            match one.code {
                Some(code) if pushes.repositories.contains(&key) => self.forges.sync(code).await?,
                Some(code) if pushes.has_overflowed => self.sync_unless_archived(code).await?,
                _ => {}
            }
            if tickets.repositories.contains(&key) {
                self.sync_tickets(one, tickets.with_pull_requests.contains(&key)).await?;
            }
        }
        if self.kind == Kind::Gitlab {
            let fetches = [(now() / MINUTE, fetches as u64 * (GIT_REQUESTS + 1))].into();
            self.forges
                .manager
                .budgets()
                .record(&self.account, &Spending { fetches, ..Spending::default() });
        }
        // The cursors are stored after the jobs, so that a crash in between loses no change.
        Ok(catalog.set_feeds(id, &self.planned(states, followed.len() as u64).await?, None).await?)
    }

    async fn search_slice(&self, followed: &[Followed], slices: &mut Slices, found: &mut Changes) {
        if followed.len() <= MAX_SEARCHED {
            *slices = Slices::default();
        } else if found.is_from_search
            // The search for the owner has just opened the same client, and reports its errors.
            && let Ok(forge) = self.forges.open_connection(self.connection, Priority::Other).await
        {
            let names: Vec<String> = followed.iter().map(|one| one.name.to_lowercase()).collect();
            slices.search(&*forge, &names, found).await;
        }
    }

    async fn read(&self, feed: Feed, state: &mut FeedState) -> Changes {
        if !self.uses(feed) {
            *state = FeedState::default();
            return Changes::default();
        }
        let Self { forges, connection, .. } = *self;
        // A new list takes over from the polls of single repositories, each of which may be one interval behind.
        let behind = forges.longest_poll.unwrap_or_default();
        let start = connection
            .listed_at
            .map_or(connection.created_at, |at| connection.created_at.max(at - behind));
        let cursor = state.cursor.get_or_insert_with(|| FeedCursor::starting(start));
        let priority = if feed == Feed::Pushes { Priority::Pushes } else { Priority::Other };
        let read = match forges.open_connection(connection, priority).await {
            Ok(forge) => forge.changes(feed, cursor).await.map_err(ScanError::from),
            Err(error) => Err(error),
        };
        match read {
            Ok(Some(changes)) => {
                let cursor = Some(changes.cursor.clone());
                *state = FeedState { cursor, read_at: now(), ..FeedState::default() };
                return changes;
            }
            Ok(None) if state.works() && state.failures + 1 < MAX_FAILURES => state.failures += 1,
            Ok(None) => {
                let problem = "the forge does not list their changes for this credential; use the token of a member of the \
                               whole organisation or group";
                *state = FeedState { problem: Some(problem.to_owned()), ..FeedState::default() };
            }
            // Polls would have to wait too.
            Err(ScanError::Forge(ForgeError::Limited { .. })) => {}
            Err(error) => {
                let url = without_secrets(&connection.url);
                tracing::info!(url, %error, "cannot read a forge's list of changes");
                state.failures = state.failures.saturating_add(1);
                if state.failures >= MAX_FAILURES || !state.works() {
                    state.problem = Some(error.to_string());
                }
            }
        }
        Changes::default()
    }

    /// Fetches a repository that may have changed. That would restore an archived history, which waits for its check instead.
    async fn sync_unless_archived(&self, code: RepositoryId) -> Result<(), ManagerError> {
        match self.forges.manager.catalog().archive(code).await? {
            Some(_) => Ok(()),
            None => self.forges.sync(code).await,
        }
    }

    async fn sync_tickets(
        &self,
        one: &Followed,
        with_pull_requests: bool,
    ) -> Result<(), ManagerError> {
        self.fetched.lock().insert(one.forge_id.clone());
        if let Some(issues) = one.issues {
            self.forges.sync(issues).await?;
        }
        let catalog = self.forges.manager.catalog();
        if let Some(code) = one.code
            && with_pull_requests
            && self.has_pull_requests
            && let Some(companion) = catalog.pull_requests_of(&self.connection.tenant, code).await?
        {
            self.forges.sync(companion.repository.id).await?;
        }
        Ok(())
    }

    async fn demand(&self, states: &FeedStates, repositories: u64) -> Result<Demand, ManagerError> {
        let Self { forges, connection, kind, .. } = *self;
        let has_tickets = states.tickets.works();
        let mut check = u64::from(states.pushes.works()) * GIT_REQUESTS
            + u64::from(has_tickets && self.has_issues) * ISSUE_REQUESTS
            + u64::from(has_tickets && self.has_pull_requests) * PULL_REQUEST_REQUESTS;
        if forges.pace(connection, kind, &self.account).await.are_repeats_free() {
            check = check.min(ALWAYS_COUNTED);
        }
        let lists = forges.manager.catalog().reading_times(connection.id).await?;
        let [of_sets, of_repositories] =
            shortest_rounds(kind).map(|round| round.max(forges.scan_period()));
        Ok(Demand {
            listing: hourly(repositories.div_ceil(PAGE), forges.scan_period()),
            permissions: hourly(lists.set_requests, of_sets)
                + hourly(lists.repository_requests, of_repositories),
            checks: repositories * check,
            ..Demand::default()
        })
    }

    async fn planned(
        &self,
        mut states: FeedStates,
        repositories: u64,
    ) -> Result<StoredFeeds, ManagerError> {
        let demand = self.demand(&states, repositories).await?;
        self.forges.announce_demand(self.connection, &self.account, demand);
        let pace = self.forges.pace(self.connection, self.kind, &self.account).await;
        let seconds = if repositories > FEW_REPOSITORIES { pace.check_seconds() } else { None };
        states.is_listing_costly =
            states.pushes.works() && repositories > PAGE && pace.is_listing_costly();
        Ok(StoredFeeds {
            state: to_stored(&states),
            code_check_seconds: if states.pushes.works() { seconds } else { None },
            ticket_check_seconds: if states.tickets.works() { seconds } else { None },
        })
    }

    /// Plans the checks after a complete list of repositories, and fetches those whose stamps have changed. That must not
    /// wait for a check, since a project may have closed its issues to people who find it here.
    pub(super) async fn finish(&self, stamps: &Stamps) -> Result<(), ManagerError> {
        if !self.uses(Feed::Pushes) && !self.uses(Feed::Tickets) {
            return Ok(());
        }
        let catalog = self.forges.manager.catalog();
        let id = self.connection.id;
        let before: Stamps = from_stored(&catalog.feed_stamps(id).await?);
        if before == *stamps {
            return Ok(());
        }
        let stored = catalog.feeds(id).await?;
        let followed = catalog.followed_by(id).await?;
        for one in &followed {
            let both = before.0.get(&one.forge_id).zip(stamps.0.get(&one.forge_id));
            // GitHub's stamp has the number of open issues, whose change the list has usually just reported.
            let is_fetched =
                self.kind == Kind::Github && self.fetched.lock().contains(&one.forge_id);
            if both.is_some_and(|(old, new)| old != new) && !is_fetched {
                self.sync_tickets(one, true).await?;
                if let Some(code) = one.code
                    && stored.code_check_seconds.is_some()
                {
                    self.sync_unless_archived(code).await?;
                }
            }
        }
        let planned = self.planned(from_stored(&stored.state), followed.len() as u64).await?;
        let stamps = to_stored(stamps);
        Ok(catalog.set_feeds(id, &planned, Some(&stamps)).await?)
    }
}
