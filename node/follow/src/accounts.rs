//! Users and organisations of a connection, indexed as documents. Only accounts with a link to a
//! repository are read: its owner, participants in its issues, and people who may read it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use aeterna_forge::{Account, Forge, ForgeError, Priority};
use aeterna_index::{RepositoryId, Ticket};
use aeterna_node_cluster::local_repository_id;
use aeterna_query::TicketKind;
use aeterna_repo::catalog::Connection;
use aeterna_repo::collection::{ACCOUNTS, account, behind_sign_in, collection};
use aeterna_repo::git::{Document, DocumentText};
use aeterna_repo::{ACCOUNT_BRANCHES, DocumentSink, Documents, ManagerError, Wiki};
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use time::{Duration, OffsetDateTime};
use tokio::runtime::Handle;
use uuid::Uuid;

use super::document_address::DocumentAddress;
use super::issues::{AT_ONCE, MAX_READ_TIME, digest, failure, forge_failure};
use super::{Forges, caller_of, filter_of, from_stored, to_stored};

/// Interval at which an account is queried again, as forges do not report changes of accounts.
const QUERY_INTERVAL: Duration = Duration::days(1);
/// Accounts to query before progress is saved.
const BATCH: usize = 100;
/// While more jobs are planned, first readings of issues leave their accounts to polls and to the last of those jobs.
/// Finding the accounts takes the readers of all repositories.
const LONG_QUEUE: usize = 100;
/// For the same reason, polls compare more than a batch of accounts only at this interval.
const COMPARISON_INTERVAL: Duration = Duration::minutes(15);

/// The times at which polls have last compared the accounts of large connections.
#[derive(Default)]
pub(super) struct Comparisons(Mutex<BTreeMap<Uuid, Instant>>);

impl Comparisons {
    /// Returns false if the connection's last comparison is too recent.
    fn begin(&self, connection: Uuid) -> bool {
        let mut recent = self.0.lock();
        recent.retain(|_, at| at.elapsed() < COMPARISON_INTERVAL);
        !recent.contains_key(&connection) && recent.insert(connection, Instant::now()).is_none()
    }
}

/// The accounts read so far, by login name.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Cursor(BTreeMap<String, AccountRecord>);

#[derive(Debug, Serialize, Deserialize)]
struct AccountRecord {
    /// Time of the query, in seconds since 1970.
    at: i64,
    /// Digest of the resulting document; `None` if the account does not exist.
    document: Option<u64>,
    /// False in records of earlier releases, whose documents show every profile to visitors.
    #[serde(default)]
    has_visibility: bool,
}

pub(super) struct Accounts {
    forges: Arc<Forges>,
    connection: Connection,
    forge: Box<dyn Forge>,
    runtime: Handle,
}

impl Forges {
    /// Returns the repository that contains the connection's account documents.
    pub(super) async fn accounts_of(
        &self,
        connection: &Connection,
    ) -> Result<Option<RepositoryId>, ManagerError> {
        let tenant = collection(&connection.tenant, ACCOUNTS);
        let url = DocumentAddress::Accounts { connection: connection.id }.url();
        let found = self.manager.catalog().find_url(&tenant, &url).await?;
        Ok(found.map(|record| record.repository.id))
    }

    /// Creates, updates or removes the documents, depending on whether the connection includes
    /// issues.
    pub(super) async fn follow_accounts(
        &self,
        connection: &Connection,
    ) -> Result<(), ManagerError> {
        let caller = caller_of(&collection(&connection.tenant, ACCOUNTS));
        match (self.accounts_of(connection).await?, filter_of(connection).issues) {
            // The sync makes the owning node remove the documents, because their source is gone.
            (Some(id), false) => self.sync(id).await,
            (None, true) => {
                let Some(id) = local_repository_id(self.cluster.as_deref()) else { return Ok(()) };
                let name = connection.url.split_once("://").map_or("", |(_, name)| name);
                let name = name.trim_end_matches('/');
                let address = DocumentAddress::Accounts { connection: connection.id }.to_string();
                let operations = self.manager.for_caller(&caller);
                operations.add_documents(id, name, &address, &ACCOUNT_BRANCHES).await.map(drop)
            }
            (Some(_), true) | (None, false) => Ok(()),
        }
    }

    pub(super) async fn read_accounts(
        &self,
        connection: Uuid,
        is_first_reading: bool,
    ) -> Result<(), ManagerError> {
        if is_first_reading && self.manager.catalog().count_jobs().await? > LONG_QUEUE {
            return Ok(());
        }
        let Some(connection) = self.connection(connection).await? else { return Ok(()) };
        match self.accounts_of(&connection).await? {
            Some(id) => self.sync(id).await,
            None => Ok(()),
        }
    }
}

impl Accounts {
    pub(super) async fn open(
        forges: Arc<Forges>,
        id: Uuid,
        runtime: Handle,
    ) -> Result<Self, ManagerError> {
        let gone = || ManagerError::NotFound { what: id.to_string() };
        let found = forges.connection(id).await?;
        let connection = found.filter(|one| filter_of(one).issues).ok_or_else(gone)?;
        let forge = forges.open_connection(&connection, Priority::Other).await;
        let forge = forge.map_err(|error| failure(&connection.url, error.to_string()))?;
        Ok(Self { forges, connection, forge, runtime })
    }

    /// Reads accounts that are new or due, and removes those without a link to any repository.
    async fn read_all(
        &self,
        mut cursor: Cursor,
        into: &mut dyn DocumentSink,
    ) -> Result<bool, ManagerError> {
        let wanted = self.forges.manager.catalog().accounts_of(self.connection.id).await?;
        let gone: Vec<String> =
            cursor.0.keys().filter(|login| !wanted.contains(*login)).cloned().collect();
        for login in gone {
            if cursor.0.remove(&login).is_some_and(|asked| asked.document.is_some()) {
                remove(&login, into);
            }
        }
        let started = Instant::now();
        let mut has_read = false;
        let due: Vec<String> = wanted.into_iter().filter(|login| cursor.is_due(login)).collect();
        for batch in due.chunks(BATCH) {
            if started.elapsed() > MAX_READ_TIME {
                return Ok(false);
            }
            let asked = stream::iter(batch)
                .map(|login| async move { (login, self.forge.account(login).await) });
            let mut asked = asked.buffered(AT_ONCE);
            while let Some((login, found)) = asked.next().await {
                if into.is_stopped() {
                    return Err(ManagerError::ShuttingDown);
                }
                let found = match found {
                    Ok(found) => found,
                    // The account was renamed. Its new name is queried separately.
                    Err(ForgeError::Moved { .. }) => None,
                    // The forge may have a rate limit. Index what was read so far, and continue
                    // later.
                    Err(_) if has_read => return into.reached(to_stored(&cursor)).map(|()| false),
                    Err(error) => return Err(forge_failure(&self.connection.url, &error)),
                };
                let at = OffsetDateTime::now_utc().unix_timestamp();
                let new = found.map(|found| document(&self.connection, login, &found, at));
                let document = new.as_ref().map(digest);
                let before = cursor.0.get(login).and_then(|one| one.document);
                if document != before {
                    if before.is_some() {
                        // Users and organisations are on different branches, and the account may
                        // have changed its kind.
                        remove(login, into);
                    }
                    new.into_iter().for_each(|new| into.put(new));
                }
                cursor
                    .0
                    .insert(login.clone(), AccountRecord { at, document, has_visibility: true });
                has_read = true;
            }
            into.reached(to_stored(&cursor))?;
        }
        into.reached(to_stored(&cursor))?;
        Ok(true)
    }
}

impl Documents for Accounts {
    fn read(
        &self,
        cursor: Option<&str>,
        into: &mut dyn DocumentSink,
    ) -> Result<bool, ManagerError> {
        self.runtime.block_on(self.read_all(from_stored(cursor.unwrap_or_default()), into))
    }

    fn branches(&self) -> &'static [&'static str] {
        &ACCOUNT_BRANCHES
    }

    fn has_changed(&self, cursor: Option<&str>) -> Result<bool, ManagerError> {
        let cursor: Cursor = from_stored(cursor.unwrap_or_default());
        if cursor.0.len() > BATCH && !self.forges.compared_accounts.begin(self.connection.id) {
            return Ok(false);
        }
        let catalog = self.forges.manager.catalog();
        let wanted = self.runtime.block_on(catalog.accounts_of(self.connection.id))?;
        let is_gone = |login: &String| !wanted.contains(login);
        Ok(wanted.iter().any(|login| cursor.is_due(login)) || cursor.0.keys().any(is_gone))
    }

    fn wiki(&self) -> Option<Wiki> {
        None
    }
}

impl Cursor {
    fn is_due(&self, login: &str) -> bool {
        let record = self.0.get(login).filter(|record| record.has_visibility);
        // Each account has its own hour, so that those of the first reading are not all due together.
        let hour = login.bytes().fold(0, |sum, byte| (sum * 31 + i64::from(byte)) % 24);
        let round = |at: i64| at.saturating_add(hour * 3600) / QUERY_INTERVAL.whole_seconds();
        let now = OffsetDateTime::now_utc().unix_timestamp();
        record.is_none_or(|asked| round(asked.at) != round(now))
    }
}

fn remove(login: &str, into: &mut dyn DocumentSink) {
    for branch in ACCOUNT_BRANCHES {
        into.put(Document::gone(branch, folder(login)));
    }
}

/// Returns a folder name that is valid for every login.
fn folder(login: &str) -> String {
    format!("+{}", login.replace('%', "%25").replace('/', "%2F"))
}

/// Creates the document, whose text consists of the names and the description.
fn document(connection: &Connection, login: &str, found: &Account, at: i64) -> Document {
    let id = account(connection.id, login);
    let kind = if found.is_organisation { TicketKind::Organisation } else { TicketKind::User };
    let title = match found.name.trim() {
        "" => found.login.clone(),
        name if name == found.login => found.login.clone(),
        name => format!("{name} ({})", found.login),
    };
    let title = title.replace(['\n', '\r'], " ");
    let ticket = Ticket {
        kind,
        title: title.clone(),
        author: found.login.clone(),
        url: found.link.clone(),
        shown_with: Some(if found.is_public { id } else { behind_sign_in(id) }),
        ..Ticket::default()
    };
    let description = found.description.replace("\r\n", "\n");
    Document {
        branch: kind.branch(),
        folder: folder(login),
        name: ticket.name(),
        text: DocumentText::New(format!("{title}\n\n{description}\n")),
        author: found.login.clone(),
        changed_at: at,
    }
}
