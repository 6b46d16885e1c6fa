//! Reads issues and pull requests from forges, as documents for the index.
//!
//! Forges list the issues that changed after a given time, by the forge's clock. These lists do not
//! show deleted issues, nor edited or deleted comments; see [`inventory`] and [`comments`].

mod comments;
mod documents;
mod inventory;
mod polls;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration as Time, Instant};

use aeterna_forge::{
    Comment, Forge, ForgeError, Kind, ListedRepository, Names, Priority, Ticket as ForgeTicket,
    Tickets,
};
use aeterna_index::Ticket;
use aeterna_query::TicketKind;
use aeterna_repo::git::{Document, GitError};
use aeterna_repo::{DocumentSink, DocumentSource, Documents, ManagerError, OpenPullRequests, Wiki};
use futures_util::{StreamExt, stream};
use serde::{Deserialize, Serialize};
use time::format_description::well_known::Rfc3339;
use time::{Duration, OffsetDateTime};
use tokio::runtime::Handle;
use uuid::Uuid;

use self::comments::Comments;
pub(super) use self::documents::digest;
use self::documents::document;
use self::inventory::Inventory;
use super::accounts::Accounts;
use super::client::fetch_error;
use super::document_address::DocumentAddress;
use super::names::Renamed;
use super::{Forges, from_stored, to_stored};

/// Maximum time to read issues before indexing those read so far.
pub(super) const MAX_READ_TIME: Time = Time::from_secs(60);
/// Maximum delay until a change appears in a forge's lists.
const SETTLES_IN: Duration = Duration::seconds(5);
/// Limit of concurrent requests for comments and accounts.
pub(super) const AT_ONCE: usize = 4;
/// How often to check for renamed or deleted labels and milestones, for forges that do not report
/// them.
const NAMES_EVERY: Duration = Duration::hours(1);
/// Pseudo key in the list of changed issues, which means that labels or milestones have changed.
pub(super) const NAMES: u64 = 0;
/// Pseudo key which means that a person has asked for a sync. Nodes of 0.6.0 take it for an issue that does not exist.
const REREAD: u64 = (1 << 31) - 1;

/// The source of issues for the repository manager. It is created before [`Forges`], so
/// [`Self::set`] connects the two later, and lets the manager start its jobs and polls.
#[derive(Default, derive_more::Debug)]
#[debug("Issues")]
pub struct Issues(OnceLock<(Weak<Forges>, Handle)>);

/// Progress of reading a repository's issues. A pass is one traversal of the forge's list of changed issues.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Cursor {
    /// All changes before this time have been read.
    since: Option<String>,
    /// Start time and next page of an unfinished pass.
    unfinished: Option<(i64, Option<String>)>,
    /// Issues that were read before an error interrupted their page, by key, with the time of their last change.
    read_of_page: BTreeMap<u64, i64>,
    /// Number of issues that the forge reported at the last pass.
    total: Option<u64>,
    /// Highest key of an issue so far; `last_pull` is the same for pull requests.
    last: u64,
    last_pull: Option<u64>,
    /// Number of issues created since the last pass.
    new: u64,
    /// Issues that changed after `since`, by key, with the time and a digest.
    seen: BTreeMap<u64, (i64, u64)>,
    /// Issues that were read because of a webhook, each with the id of the webhook's message.
    #[serde(rename = "told")]
    notified: BTreeMap<u64, Uuid>,
    /// Names of labels and milestones, and the time of their query.
    names: Option<Names>,
    names_at: i64,
    /// Progress of the search for deleted issues.
    inventory: Inventory,
    comments: Comments,
}

struct IssueSource {
    forges: Arc<Forges>,
    connection: Uuid,
    forge: Box<dyn Forge>,
    repository: ListedRepository,
    runtime: Handle,
    is_on_github: bool,
    /// How long a job relies on the labels and milestones that it has read. Polls compare them in between.
    names_last: Duration,
    /// Whether the issues that were read have participants that were not known before.
    has_new_accounts: AtomicBool,
}

impl Issues {
    pub fn set(&self, forges: &Arc<Forges>) {
        // `set` fails only if it is called twice, which never happens.
        let _ = self.0.set((Arc::downgrade(forges), Handle::current()));
        forges.manager.wake_scheduler();
    }

    fn forges(&self) -> Result<(Arc<Forges>, &Handle), ManagerError> {
        let away =
            || ManagerError::Internal("reading issues before the forges are set up".to_owned());
        let (forges, runtime) = self.0.get().ok_or_else(away)?;
        Ok((forges.upgrade().ok_or(ManagerError::ShuttingDown)?, runtime))
    }
}

impl DocumentSource for Issues {
    fn is_ready(&self) -> bool {
        self.0.get().is_some()
    }

    fn pull_requests(&self, address: &str) -> Result<OpenPullRequests, ManagerError> {
        let (forges, runtime) = self.forges()?;
        runtime.block_on(forges.open_pull_requests(address))
    }

    fn open(&self, address: &str) -> Result<Box<dyn Documents>, ManagerError> {
        let (forges, runtime) = self.forges()?;
        match DocumentAddress::read(address) {
            Some(DocumentAddress::Accounts { connection }) => {
                let opened = Accounts::open(forges, connection, runtime.clone());
                Ok(Box::new(runtime.block_on(opened)?))
            }
            Some(DocumentAddress::Issues { connection, forge_id }) => {
                let opened = IssueSource::open(forges, connection, forge_id, runtime.clone());
                Ok(Box::new(runtime.block_on(opened)?))
            }
            None => Err(ManagerError::NotFound { what: address.to_owned() }),
        }
    }
}

impl Documents for IssueSource {
    fn read(
        &self,
        cursor: Option<&str>,
        into: &mut dyn DocumentSink,
    ) -> Result<bool, ManagerError> {
        self.runtime.block_on(async {
            let read = self.read_pages(from_stored(cursor.unwrap_or_default()), into).await;
            if self.has_new_accounts.load(Ordering::Relaxed)
                && let Err(error) =
                    self.forges.read_accounts(self.connection, cursor.is_none()).await
            {
                tracing::warn!(%error, "the scan for new accounts of a forge is postponed");
            }
            read
        })
    }

    fn has_changed(&self, cursor: Option<&str>) -> Result<bool, ManagerError> {
        self.runtime.block_on(self.is_other_than(&from_stored(cursor.unwrap_or_default())))
    }

    fn wiki(&self) -> Option<Wiki> {
        let url = &self.repository.url;
        let url = url.strip_suffix(".git").unwrap_or(url);
        let wiki = || Wiki { url: format!("{url}.wiki.git"), pages: format!("{url}/wiki/") };
        self.repository.has_wiki.then(wiki)
    }
}

impl Cursor {
    /// Returns whether a job has more to read than the list of changed issues.
    fn has_work(&self) -> bool {
        self.inventory.is_in_progress() || self.comments.next_due(now()).is_some()
    }

    fn has_names_older_than(&self, age: Duration) -> bool {
        let asked = OffsetDateTime::from_unix_timestamp(self.names_at);
        asked.is_ok_and(|asked| OffsetDateTime::now_utc() - asked > age)
    }
}

impl IssueSource {
    async fn open(
        forges: Arc<Forges>,
        connection: Uuid,
        id: &str,
        runtime: Handle,
    ) -> Result<Self, ManagerError> {
        let address = DocumentAddress::Issues { connection, forge_id: id };
        let gone = || ManagerError::NotFound { what: address.to_string() };
        let connection = forges.connection(connection).await?.ok_or_else(gone)?;
        let failed = |detail| failure(&connection.url, detail);
        let forge = forges.open_connection(&connection, Priority::Other).await;
        let forge = forge.map_err(|error| failed(error.to_string()))?;
        let found =
            forge.repository(id).await.map_err(|error| forge_failure(&connection.url, &error))?;
        let Some(repository) = found else {
            let catalog = forges.manager.catalog();
            let mut awaits_poll = catalog.repository_of(connection.id, id).await?.is_some();
            if let Some(code) = catalog.linked_repository(connection.id, id).await? {
                awaits_poll |= forges.has_pending_change(code).await?;
            }
            // The issues are hidden and kept with their repository.
            if awaits_poll {
                return Err(failed("the forge no longer has the repository".to_owned()));
            }
            return Err(gone());
        };
        // Otherwise a forge could have the wiki of any repository fetched with the server's credential.
        if repository.has_wiki && !forges.is_url_of(&connection, id, &repository.url).await? {
            return Err(failed(
                "the forge lists a URL that the repository does not have yet".to_owned(),
            ));
        }
        let checks = forges.manager.catalog().feeds(connection.id).await?.ticket_check_seconds;
        Ok(Self {
            connection: connection.id,
            forges,
            forge,
            repository,
            runtime,
            is_on_github: connection.kind == Kind::Github.as_str(),
            names_last: NAMES_EVERY.max(Duration::seconds(checks.unwrap_or(0))),
            has_new_accounts: AtomicBool::new(false),
        })
    }

    fn tickets(&self) -> Result<Box<dyn Tickets + '_>, ManagerError> {
        let none = || {
            failure(
                &self.repository.url,
                "issues are not supported for this kind of forge".to_owned(),
            )
        };
        self.forge.tickets().ok_or_else(none)
    }

    fn failed(&self, error: &ForgeError) -> ManagerError {
        forge_failure(&self.repository.url, error)
    }

    /// Reads pages until the last one, or until it is time to index. Returns whether everything has
    /// been read.
    async fn read_pages(
        &self,
        mut cursor: Cursor,
        into: &mut dyn DocumentSink,
    ) -> Result<bool, ManagerError> {
        let has_begun = cursor.since.is_some() || cursor.unfinished.is_some();
        if has_begun && !cursor.comments.is_complete {
            // An earlier release may have indexed comments that have changed since.
            let known = self.known_keys(into)?;
            cursor.comments.doubt(known.into_iter().map(|(_, _, key)| key));
            cursor.inventory.want();
        }
        cursor.comments.is_complete = true;
        match self.read_reported(&mut cursor, into).await {
            // The forge may have a rate limit. Index what was read so far, and continue later.
            Err(_) if !cursor.notified.is_empty() && !into.is_stopped() => {
                return into.reached(to_stored(&cursor)).map(|()| false);
            }
            read => read?,
        }
        self.follow_names(&mut cursor, into).await?;
        let started = Instant::now();
        let before = cursor.clone();
        let last_pull = before.last_pull.unwrap_or(before.last);
        let has_advanced = |cursor: &Cursor| {
            cursor.unfinished != before.unfinished || cursor.read_of_page != before.read_of_page
        };
        let mut is_current = false;
        loop {
            let read = if !is_current {
                let is_last = self.read_page(&mut cursor, before.last, last_pull, into).await;
                is_last.map(|is_last| is_current = is_last)
            } else if let Some(key) = cursor.comments.next_due(now()) {
                self.read_due(key, &mut cursor, into).await
            } else {
                self.take_inventory(&mut cursor, now(), into).await
            };
            match read {
                Ok(()) if is_current && !cursor.has_work() => return Ok(true),
                Ok(()) if started.elapsed() < MAX_READ_TIME => {}
                Ok(()) => return Ok(false),
                Err(error) if is_current && error.retry_after().is_some() => {
                    return into.reached(to_stored(&cursor)).map(|()| false);
                }
                Err(error @ ManagerError::Git(GitError::Fetch { .. })) if is_current => {
                    tracing::info!(%error, "the search for deleted issues and comments is postponed");
                    return into.reached(to_stored(&cursor)).map(|()| true);
                }
                Err(_) if has_advanced(&cursor) && !into.is_stopped() => return Ok(false),
                Err(error) => return Err(error),
            }
        }
    }

    /// Reads the issues that webhooks have reported, which the forge's list of changes may omit.
    async fn read_reported(
        &self,
        cursor: &mut Cursor,
        into: &mut dyn DocumentSink,
    ) -> Result<(), ManagerError> {
        let catalog = self.forges.manager.catalog();
        // The saved cursor shows that these webhook notifications were processed, so they can be deleted.
        let known = std::mem::take(&mut cursor.notified);
        catalog.delete_issue_notifications(self.connection, &self.repository.id, &known).await?;
        for (key, message) in self.run_query().await? {
            if into.is_stopped() {
                return Err(ManagerError::ShuttingDown);
            }
            if key == NAMES {
                cursor.names_at = 0;
            } else if key == REREAD {
                cursor.comments.doubt_all(now());
                cursor.inventory.want();
            } else {
                self.read_again(key, cursor, into).await?;
            }
            cursor.notified.insert(key, message);
        }
        Ok(())
    }

    /// Removes an issue or pull request. The key alone may not show whether it is an issue or a pull request.
    fn remove(&self, key: u64, into: &mut dyn DocumentSink) -> Result<(), ManagerError> {
        let tickets = self.tickets()?;
        for (kind, is_pull) in [(TicketKind::Issue, false), (TicketKind::PullRequest, true)] {
            if let Some(number) = key.checked_sub(tickets.key(is_pull, 0)) {
                into.put(Document::gone(kind.branch(), Ticket::folder(number)));
            }
        }
        Ok(())
    }

    /// Applies renamed labels and milestones to the issues that have them, as the forge does not
    /// list these issues as changed.
    async fn follow_names(
        &self,
        cursor: &mut Cursor,
        into: &mut dyn DocumentSink,
    ) -> Result<(), ManagerError> {
        if !cursor.has_names_older_than(self.names_last) {
            return Ok(());
        }
        cursor.names_at = now();
        if cursor.names.is_none() && cursor.since.is_some() {
            // The issues were read by a release that did not store participants.
            let authors = into.paths()?.into_iter().filter_map(|(_, path)| author(&path));
            self.record_accounts(&authors.collect(), cursor.names_at).await?;
        }
        let names = match self.tickets()?.names(&self.repository).await {
            Ok(Some(names)) => names,
            Ok(None) => return Ok(()),
            Err(error @ ForgeError::Limited { .. }) => return Err(self.failed(&error)),
            // Until the next attempt, issues are found by the old names.
            Err(error) => {
                tracing::info!(url = self.repository.url, %error, "labels and milestones cannot be read");
                return Ok(());
            }
        };
        let before = cursor.names.replace(names.clone()).unwrap_or_default();
        match Renamed::new(&before, &names) {
            Some(renamed) => renamed.apply(into),
            None => {
                // Several labels share a name, so the new names can only be found by reading all
                // issues again.
                (cursor.since, cursor.unfinished) = (None, None);
                cursor.seen.clear();
                cursor.read_of_page.clear();
                Ok(())
            }
        }
    }

    /// Notes the labels and milestones that are new in changed issues, so that a later rename of them is recognised.
    async fn learn_names(&self, cursor: &mut Cursor, changed: &[ForgeTicket]) {
        if cursor.since.is_none() {
            return;
        }
        let Some(known) = &mut cursor.names else { return };
        let mut used = changed.iter().flat_map(|one| one.labels.iter().chain(&one.milestone));
        if used.any(|name| known.values().all(|other| other != name))
            && let Ok(tickets) = self.tickets()
            && let Ok(Some(names)) = tickets.names(&self.repository).await
        {
            for (key, name) in names {
                known.entry(key).or_insert(name);
            }
        }
    }

    async fn record_accounts(
        &self,
        logins: &BTreeSet<String>,
        reading: i64,
    ) -> Result<(), ManagerError> {
        let catalog = self.forges.manager.catalog();
        let new =
            catalog.record_accounts(self.connection, &self.repository.id, logins, reading).await?;
        self.has_new_accounts.fetch_or(new > 0, Ordering::Relaxed);
        Ok(())
    }

    async fn run_query(&self) -> Result<BTreeMap<u64, Uuid>, ManagerError> {
        let catalog = self.forges.manager.catalog();
        Ok(catalog.issue_notifications(self.connection, &self.repository.id).await?)
    }

    async fn one(&self, key: u64) -> Result<Option<ForgeTicket>, ManagerError> {
        let found = self.tickets()?.one(&self.repository, key).await;
        found.map_err(|error| self.failed(&error))
    }

    /// Reads the next page, and returns whether it is the last. `last` and `last_pull` are the
    /// highest keys of an issue and of a pull request before this pass.
    async fn read_page(
        &self,
        cursor: &mut Cursor,
        last: u64,
        last_pull: u64,
        into: &mut dyn DocumentSink,
    ) -> Result<bool, ManagerError> {
        let (begun, next) = cursor.unfinished.clone().unzip();
        let next = next.flatten();
        let since = cursor.since.as_deref();
        let page = self.tickets()?.page(&self.repository, since, next.as_deref()).await;
        let page = page.map_err(|error| self.failed(&error))?;
        let begun = begun.unwrap_or_else(|| (page.at - SETTLES_IN).unix_timestamp());
        self.learn_names(cursor, &page.tickets).await;
        let mut read = BTreeMap::new();
        let mut unread = Vec::new();
        for ticket in &page.tickets {
            let changed = ticket.updated_at.unix_timestamp();
            if cursor.read_of_page.get(&ticket.key) == Some(&changed) {
                read.extend([(ticket.key, changed)]);
            } else {
                unread.push(ticket);
            }
        }
        let comments = unread.iter().map(|ticket| self.comments(ticket));
        let mut comments = stream::iter(comments).buffered(AT_ONCE);
        let mut taking_part = BTreeSet::new();
        let mut outcome = Ok(false);
        for ticket in &unread {
            let Some(comments) = comments.next().await else { break };
            if into.is_stopped() {
                return Err(ManagerError::ShuttingDown);
            }
            let comments = match comments {
                Ok(comments) => comments,
                Err(error) => {
                    outcome = Err(error);
                    break;
                }
            };
            taking_part.extend(logins(ticket, &comments));
            let document = document(ticket, &comments);
            let state = (ticket.updated_at.unix_timestamp(), digest(&document));
            let may_differ =
                self.record_comments(&mut cursor.comments, ticket, &comments, &document)?;
            let is_seen = cursor.seen.get(&ticket.key) == Some(&state);
            if !is_seen || may_differ && ticket.comments > 0 {
                into.put(document);
            }
            read.insert(ticket.key, state.0);
            if state.0 >= begun {
                cursor.seen.insert(ticket.key, state);
            }
            let (before, highest) = if ticket.is_pull {
                (last_pull, cursor.last_pull.get_or_insert(last_pull))
            } else {
                (last, &mut cursor.last)
            };
            cursor.new += u64::from(ticket.key > before);
            *highest = ticket.key.max(*highest);
        }
        self.record_accounts(&taking_part, begun).await?;
        if outcome.is_ok() && page.next.is_none() {
            outcome = self.finish(cursor, begun, into).await.map(|()| true);
        }
        match outcome {
            Ok(is_last) => {
                cursor.unfinished = (!is_last).then_some((begun, page.next));
                cursor.read_of_page.clear();
            }
            Err(_) if read.is_empty() => return outcome,
            // A page may need more requests than the forge's rate limit allows at once.
            Err(_) => (cursor.unfinished, cursor.read_of_page) = (Some((begun, next)), read),
        }
        into.reached(to_stored(cursor))?;
        outcome
    }

    async fn comments(&self, ticket: &ForgeTicket) -> Result<Vec<Comment>, ManagerError> {
        match ticket.comments {
            0 => Ok(Vec::new()),
            _ => {
                let comments = self.tickets()?.comments(&self.repository, ticket).await;
                comments.map_err(|error| self.failed(&error))
            }
        }
    }

    /// Completes a pass: checks for deleted issues and changed comments, and sets the start of the next pass.
    async fn finish(
        &self,
        cursor: &mut Cursor,
        begun: i64,
        into: &mut dyn DocumentSink,
    ) -> Result<(), ManagerError> {
        let total = self.tickets()?.count(&self.repository).await;
        let total = total.map_err(|error| self.failed(&error))?;
        let has_gone = match total {
            Some(total) if cursor.total.is_some_and(|had| had + cursor.new == total) => false,
            Some(total) => inventory::known(into)?.len() as u64 > total,
            None => cursor.inventory.is_due(now(), 0),
        };
        self.follow_comments(cursor).await?;
        if has_gone || cursor.inventory.is_ready(now()) {
            cursor.inventory.begin();
        }
        if cursor.since.is_none() {
            // All issues were read, so accounts that were not seen no longer participate.
            let catalog = self.forges.manager.catalog();
            catalog.prune_accounts(self.connection, &self.repository.id, begun).await?;
            self.has_new_accounts.store(true, Ordering::Relaxed);
        }
        let since = OffsetDateTime::from_unix_timestamp(begun).ok();
        cursor.since = since.and_then(|since| since.format(&Rfc3339).ok());
        cursor.seen.retain(|_, (changed, _)| *changed >= begun);
        (cursor.total, cursor.new) = (total, 0);
        Ok(())
    }
}

fn now() -> i64 {
    OffsetDateTime::now_utc().unix_timestamp()
}

pub(super) fn failure(url: &str, detail: String) -> ManagerError {
    ManagerError::Git(GitError::Fetch { location: format!("the issues of {url}"), detail })
}

pub(super) fn forge_failure(url: &str, error: &ForgeError) -> ManagerError {
    fetch_error(format!("the issues of {url}"), error)
}

/// Returns the author in the path of an issue or pull request, in lower case.
fn author(path: &str) -> Option<String> {
    let ticket = Ticket::of_path(path.as_bytes())?;
    let is_known = ticket.kind != TicketKind::WikiPage && !ticket.author.is_empty();
    is_known.then(|| ticket.author.to_lowercase())
}

/// Returns the participants in an issue, in lower case.
fn logins(ticket: &ForgeTicket, comments: &[Comment]) -> BTreeSet<String> {
    let all = comments.iter().map(|comment| &comment.author).chain([&ticket.author]);
    all.filter(|login| !login.is_empty()).map(|login| login.to_lowercase()).collect()
}
