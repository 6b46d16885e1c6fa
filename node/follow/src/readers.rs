//! Asks forges who may read their repositories. The answers are kept only in the [catalog](aeterna_repo::catalog::readings).
//!
//! On GitHub and GitLab, a poll reads at once only the readers of new and changed repositories. Afterwards it reads the
//! lists that are in doubt, and the oldest ones as far as the budget allows (`schedule`). Large connections read each team or group once
//! (`sets`). A webhook records a doubt, and reads the lists that it concerns (`webhooks`). An expiry puts all lists in
//! doubt. On other forges, each poll reads everything.
//!
//! An internal repository also has the set of the forge's accounts, in connections of any size.

mod schedule;
mod sets;
mod webhooks;

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use aeterna_forge::sets::requests_for;
use aeterna_forge::{Forge, ForgeError, Kind, ListedRepository, Readers, Visibility};
use aeterna_repo::catalog::readings::{ACCOUNTS, Reading, StoredReading};
use aeterna_repo::catalog::{Catalog, CatalogError, Connection, ForgeProblem};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use self::schedule::Due;
pub(super) use self::schedule::Plan;
pub(super) use self::webhooks::Unsettled;
use super::scan::ScanError;
use super::to_stored;

/// From this number of restricted repositories on, a connection reads teams and groups. Below it, an organisation may have
/// many more teams than the connection has repositories.
const LARGE: usize = 100;

/// Everything about a repository that decides how its readers are read. They are read again when it changes.
#[derive(Serialize, Deserialize)]
struct Source {
    name: String,
    visibility: Visibility,
    sets: Option<Vec<String>>,
}

/// A reading, and the reason if the forge has refused it.
pub(super) type Answer = (Reading, Option<ForgeProblem>);

/// Reads permissions during one poll or webhook.
pub(super) struct Readings<'a> {
    catalog: &'a Catalog,
    connection: &'a Connection,
    forge: &'a dyn Forge,
    /// The catalog's time before the first request.
    pub(super) began: i64,
    /// The readings at that time, by the forge's id.
    stored: HashMap<String, StoredReading>,
    /// For each stored set other than [`ACCOUNTS`], whether the forge has shown it.
    sets: Mutex<HashMap<String, bool>>,
    /// Whether [`ACCOUNTS`] is stored, and polls have kept it current.
    has_accounts: AtomicBool,
    dropped: Mutex<Vec<String>>,
    /// The number of restricted repositories, as far as it is known.
    count: AtomicUsize,
    /// Whether the last query about a single repository got no response.
    is_silent: AtomicBool,
}

impl<'a> Readings<'a> {
    pub(super) async fn begin(
        catalog: &'a Catalog,
        connection: &'a Connection,
        forge: &'a dyn Forge,
    ) -> Result<Self, CatalogError> {
        let began = catalog.reading_time(connection.id).await?;
        let mut stored = if connection.by_forge {
            catalog.stored_readings(connection.id).await?
        } else {
            Default::default()
        };
        let has_accounts =
            stored.sets.remove(ACCOUNTS).is_some() && stored.named_sets.contains(ACCOUNTS);
        let sets = stored.sets.into_iter().map(|(name, set)| (name, set.requests > 0));
        Ok(Self {
            catalog,
            connection,
            forge,
            began,
            count: AtomicUsize::new(stored.repositories.len()),
            stored: stored.repositories,
            sets: Mutex::new(sets.collect()),
            has_accounts: AtomicBool::new(has_accounts),
            dropped: Mutex::default(),
            is_silent: AtomicBool::new(false),
        })
    }

    /// Counts a restricted repository before any of its page is read, so that a first poll uses sets from the start.
    pub(super) fn announce(&self, forge_id: &str) {
        if !self.has_reading(forge_id) {
            self.count.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub(super) fn has_reading(&self, forge_id: &str) -> bool {
        self.stored.contains_key(forge_id)
    }

    fn is_large(&self) -> bool {
        self.count.load(Ordering::Relaxed) >= LARGE || !self.sets.lock().is_empty()
    }

    pub(super) fn note_response(&self) {
        self.is_silent.store(false, Ordering::Relaxed);
    }

    /// Returns whether an error affects only one repository. One unanswered request counts as such an error; two in a
    /// row mean that the forge is down.
    pub(super) fn affects_one_repository(&self, error: &ForgeError) -> bool {
        match error {
            ForgeError::Unreachable { .. } => !self.is_silent.swap(true, Ordering::Relaxed),
            ForgeError::Limited { .. }
            | ForgeError::Refused(_)
            | ForgeError::Store { .. }
            | ForgeError::SignIn { status: 401, .. } => false,
            _ => true,
        }
    }

    /// Reads the readers of a repository. With `may_keep`, returns `None` if the stored ones can wait for their turn.
    pub(super) async fn of(
        &self,
        listed: &ListedRepository,
        sets: Option<Vec<String>>,
        may_keep: bool,
    ) -> Result<Option<Answer>, ScanError> {
        let mut sets = self.usable(sets).await?;
        if listed.shown_to == Visibility::Accounts {
            if !self.has_accounts.load(Ordering::Relaxed) {
                self.repeat_accounts().await?;
            }
            sets.get_or_insert_default().push(ACCOUNTS.to_owned());
        }
        let source = Source { name: listed.name.clone(), visibility: listed.shown_to, sets };
        let is_stored =
            self.stored.get(&listed.id).is_some_and(|one| one.source == to_stored(&source));
        if may_keep && is_stored && self.forge.sets().is_some() {
            return Ok(None);
        }
        self.read(listed, source).await.map(Some)
    }

    async fn read(&self, listed: &ListedRepository, source: Source) -> Result<Answer, ScanError> {
        if !self.connection.kind.parse::<Kind>().is_ok_and(Kind::reveals_readers) {
            let source = Some(to_stored(&source));
            let nobody = Reading { at: self.began, source, ..Reading::default() };
            let reason = "it is not public, and its readers are unknown".to_owned();
            return Ok((nobody, Some(ForgeProblem { reason, missing_since: None })));
        }
        // Other answers may include teams that the client has read earlier, or rely on a visibility that has since changed.
        let at = if self.forge.sets().is_some() && listed.shown_to == Visibility::Members {
            self.catalog.reading_time(self.connection.id).await?
        } else {
            self.began
        };
        let has_groups = source.sets.as_ref().is_some_and(|names| *names != [ACCOUNTS]);
        let found = match self.forge.sets() {
            Some(sets) if has_groups => sets.direct_readers(listed).await,
            _ => self.forge.readers(listed).await,
        };
        let nobody = Reading { at, source: Some(to_stored(&source)), ..Reading::default() };
        let Readers { code, issues, ids, pull_requests } = match found {
            Err(error) if self.affects_one_repository(&error) => {
                let problem = ForgeProblem { reason: error.to_string(), missing_since: None };
                return Ok((nobody, Some(problem)));
            }
            found => found?,
        };
        self.note_response();
        let requests = requests_for(code.len());
        let code = code.iter().map(|login| (login.clone(), ids.get(login).copied())).collect();
        Ok((Reading { requests, code, issues, pull_requests, sets: source.sets, ..nobody }, None))
    }

    /// Reads a stored list again, and stores it.
    pub(super) async fn repeat(&self, due: &Due) -> Result<(), ScanError> {
        let (forge_id, stored) = match due {
            Due::Set(name) if name == ACCOUNTS => return self.repeat_accounts().await,
            // An earlier reading of the index may have dropped the team.
            Due::Set(name) if self.dropped.lock().contains(name) => return Ok(()),
            Due::Set(name) => return self.repeat_set(name).await,
            Due::Repository(forge_id, stored) => (forge_id, stored),
        };
        // The next poll replaces a source that this release cannot parse.
        let Ok(source) = serde_json::from_str::<Source>(&stored.source) else { return Ok(()) };
        let mut listed =
            ListedRepository::new(forge_id.clone(), source.name.clone(), String::new());
        listed.shown_to = source.visibility;
        let (reading, problem) = self.read(&listed, source).await?;
        let is_stored = self.catalog.repeat_reading(self.connection.id, forge_id, &reading).await?;
        if is_stored && (problem.is_some() || stored.requests == 0) {
            self.catalog
                .record_problems(self.connection.id, &[(forge_id.clone(), problem)])
                .await?;
        }
        Ok(())
    }
}
