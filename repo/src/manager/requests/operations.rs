//! Operations on repositories on behalf of a caller. Repositories of other tenants count as missing.

use aeterna_access::{Actor, SignInMethod};
use aeterna_index::RepositoryId;
use aeterna_index::search::Visible;
use aeterna_macros::boxed;
use tokio::sync::watch;
use uuid::Uuid;

use super::folders::Source;
use super::namesakes::Relatives;
use crate::catalog::{ForgeDescription, InsertOutcome, JobKind, ListFilter, NewRepository, Record};
use crate::git::RemoteUrl;
use crate::manager::model::types::Added;
use crate::manager::model::validation::{check_globs, check_name, shortened};
use crate::manager::state::attempts;
use crate::manager::state::handle::RepoManager;
use crate::repository::{Event, EventKind, Repository, State};
use crate::{ManagerError, StoredUrl, blocking};

/// Number of names tried if the default name is taken: `name-2` and so on.
const NAME_TRIES: u32 = 100;

/// Replaces the URL in errors if the caller may not find the repository.
pub(super) const HIDDEN_REPOSITORY: &str = "another repository";

#[derive(Clone, Debug)]
pub struct NewUrl {
    /// URL or path as typed.
    pub url: String,
    /// `owner/name`; `None` takes the name from the URL.
    pub name: Option<String>,
    /// Globs of branches and tags to index; empty means the default branch. `*` matches any number
    /// of any characters. A plain glob matches branches, `tags/…` matches tags, `HEAD` is the
    /// default branch, and `!…` excludes names that an earlier glob selected. Exclusions alone
    /// select all other branches.
    pub branches: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForgeFacts {
    pub name: String,
    pub url: String,
    pub public: bool,
    pub fork: bool,
    pub archived: bool,
    /// Topics in lower case.
    pub topics: Vec<String>,
    pub description: String,
}

/// Operations on behalf of a caller, from [`RepoManager::for_caller`].
#[derive(Clone, Copy, Debug)]
pub struct Operations<'a> {
    pub(crate) manager: &'a RepoManager,
    /// Restricts all operations to repositories of this tenant.
    pub(crate) tenant: &'a str,
    /// Principal named in events; `None` if nobody signed in.
    pub(crate) by: Option<&'a str>,
    pub(crate) has_positions: bool,
    /// A repository that was just read from the catalog; see [`Self::with_record`].
    pub(crate) record: Option<&'a Repository>,
}

#[boxed]
impl<'a> Operations<'a> {
    pub(crate) fn new(manager: &'a RepoManager, caller: &'a Actor) -> Self {
        let is_known = !matches!(caller.sign_in, SignInMethod::Local | SignInMethod::Node);
        let by = is_known.then_some(caller.principal.as_str());
        Self { manager, tenant: &caller.tenant, by, has_positions: true, record: None }
    }

    /// Returns single repositories without their positions in the queue, which take a list of all jobs.
    #[must_use]
    pub fn without_positions(self) -> Self {
        Self { has_positions: false, ..self }
    }

    /// Lets reads of this repository's files and commits use the result of [`Self::resolve`] instead of asking the
    /// catalog again. They then miss a removal since that call, so it must have been made just now.
    #[must_use]
    pub fn with_record(self, repository: &'a Repository) -> Self {
        // The state of a split repository combines those of its parts, and so is not that of its record.
        if repository.is_in_parts() || repository.tenant != self.tenant {
            return self;
        }
        Self { record: Some(repository), ..self }
    }

    pub fn visible(&self) -> Visible {
        self.manager.visible(self.tenant)
    }

    /// Adds a repository and starts to index it. Returns the existing repository if the URL is already added.
    ///
    /// # Errors
    /// Fails if the URL, the name or a glob is invalid, or if another URL has the name.
    pub async fn add(&self, add: NewUrl) -> Result<Added, ManagerError> {
        self.manager.check_running()?;
        let choice = self.choose_shard(&add.url, add.name.as_deref(), Relatives::Any).await?;
        self.add_as(choice.id(self.manager.index()), add, |_| true).await
    }

    /// Like [`Self::add`], but the caller chooses the new repository's id. In a cluster the id determines the shard,
    /// and thus the node that must handle the call.
    ///
    /// # Errors
    /// Fails with `shard-not-held` if another node holds the shard.
    /// If the caller may not find a repository, errors reveal only that its URL or name is taken.
    pub async fn add_as(
        &self,
        id: RepositoryId,
        add: NewUrl,
        may_find: impl Fn(&Repository) -> bool,
    ) -> Result<Added, ManagerError> {
        self.manager.check_running()?;
        self.manager.inner.ownership.check_owned(id)?;
        let catalog = self.manager.inner.ownership.catalog_of(id)?;
        check_new(&add)?;
        let (url, url_key, name) = self.parse_source(&add.url).await?.names(&self.manager.inner)?;
        let mut new = NewRepository {
            id,
            tenant: self.tenant.to_owned(),
            name: add.name.clone().unwrap_or(name),
            url,
            url_key,
            branches: add.branches,
            state: State::Approved,
        };
        let wanted = new.name.clone();
        for number in 2..=NAME_TRIES {
            let inserted = self.manager.insert_resolved(&catalog, &new).await;
            // Wake the scheduler after an error too: the repository and its job may be in the
            // catalog although the answer was lost.
            self.manager.inner.scheduler.notify_one();
            crate::failpoint!("add-unheard");
            match inserted? {
                InsertOutcome::New(record) => return self.added(record).await,
                InsertOutcome::SameUrl(record) if !may_find(&record.repository) => {
                    return Err(ManagerError::UrlTaken { url: new.url });
                }
                InsertOutcome::SameUrl(record) => {
                    check_branches(&record.repository, &new.branches)?;
                    let repository = self.complete(record).await?;
                    return Ok(Added { repository, created: false });
                }
                InsertOutcome::NameTaken(_) if add.name.is_none() => {
                    new.name = format!("{wanted}-{number}");
                }
                InsertOutcome::NameTaken(other) if !may_find(&other.repository) => {
                    return Err(ManagerError::NameTaken {
                        name: new.name,
                        url: HIDDEN_REPOSITORY.to_owned(),
                    });
                }
                InsertOutcome::NameTaken(other) => return Err(name_taken(&other)),
            }
        }
        Err(ManagerError::NameTaken { name: wanted, url: "several repositories".to_owned() })
    }

    /// Adds a repository of documents. Its [`DocumentSource`](crate::DocumentSource) interprets the address.
    pub async fn add_documents(
        &self,
        id: RepositoryId,
        name: &str,
        address: &str,
        branches: &[&str],
    ) -> Result<RepositoryId, ManagerError> {
        let url = StoredUrl::Documents { address }.to_string();
        self.add_internal(id, name, url, branches).await
    }

    /// Adds a repository with a URL that users cannot give.
    pub(super) async fn add_internal(
        &self,
        id: RepositoryId,
        name: &str,
        url: String,
        branches: &[&str],
    ) -> Result<RepositoryId, ManagerError> {
        self.manager.check_running()?;
        self.manager.inner.ownership.check_owned(id)?;
        let new = NewRepository {
            id,
            tenant: self.tenant.to_owned(),
            name: name.to_owned(),
            url_key: url.clone(),
            url,
            branches: branches.iter().map(|branch| (*branch).to_owned()).collect(),
            state: State::Approved,
        };
        let inserted = self.manager.inner.ownership.catalog_of(id)?.insert(&new).await;
        self.manager.inner.scheduler.notify_one();
        match inserted? {
            InsertOutcome::New(record) => {
                Ok(self.without_positions().added(record).await?.repository.id)
            }
            InsertOutcome::SameUrl(record) => Ok(record.repository.id),
            InsertOutcome::NameTaken(other) => Err(name_taken(&other)),
        }
    }

    pub async fn check(&self, add: &NewUrl) -> Result<RemoteUrl, ManagerError> {
        check_new(add)?;
        self.parse_url(&add.url).await
    }

    async fn added(&self, record: Record) -> Result<Added, ManagerError> {
        let id = record.repository.id;
        self.manager.inner.changed(&[id]).await?;
        let message = self.event_text(&format!("added from {}", record.repository.url));
        self.manager.inner.ownership.event(id, EventKind::Added, &message).await;
        let repository = self.complete(record).await?;
        Ok(Added { repository, created: true })
    }

    pub(super) async fn parse_url(&self, url: &str) -> Result<RemoteUrl, ManagerError> {
        match self.parse_source(url).await? {
            Source::Git(url) => Ok(url),
            Source::Plain { refusal, .. } => Err(refusal.into()),
        }
    }

    pub(super) async fn parse_source(&self, url: &str) -> Result<Source, ManagerError> {
        let url = url.to_owned();
        let inner = self.manager.inner.clone();
        blocking::run("parse-url", move || Ok(Source::parse(&inner, &url)?)).await
    }

    /// Lists repositories, sorted by name.
    pub async fn list(&self, mut filter: ListFilter) -> Result<Vec<Repository>, ManagerError> {
        filter.tenant = self.tenant.to_owned();
        let wanted = filter.limit as usize;
        let wanted_state = filter.wanted_state();
        let mut found = Vec::new();
        loop {
            let records = self.manager.inner.catalog.list(&filter).await?;
            let is_last = records.len() < filter.limit as usize;
            filter.after = records.last().map(|last| last.repository.name.clone());
            let inner = &self.manager.inner;
            let queued = inner.queue_positions(&records).await?;
            let all = records.into_iter().map(|record| inner.complete(record, &queued));
            // A split repository's combined state may differ from that of its first part.
            found.extend(all.filter(|one| wanted_state.is_none_or(|state| one.state == state)));
            if is_last || found.len() >= wanted {
                found.truncate(wanted);
                return Ok(found);
            }
        }
    }

    pub async fn get(&self, id: RepositoryId) -> Result<Repository, ManagerError> {
        self.complete(self.existing(id).await?).await
    }

    pub async fn resolve(&self, what: &str) -> Result<Repository, ManagerError> {
        if let Ok(id) = Uuid::parse_str(what) {
            return self.get(RepositoryId(id)).await;
        }
        if let Some(record) = self.manager.inner.catalog.find_named(self.tenant, what).await? {
            return self.complete(record).await;
        }
        let key = self.parse_source(what).await.map(|source| match source {
            Source::Git(url) => url.key(),
            Source::Plain { url, .. } => url,
        });
        if let Ok(key) = key
            && let Some(record) = self.manager.inner.catalog.find_url(self.tenant, &key).await?
        {
            return self.complete(record).await;
        }
        Err(ManagerError::NotFound { what: shortened(what) })
    }

    /// Recomputes queue positions without counting repositories that the caller may not find.
    pub async fn set_queue_positions(
        &self,
        repositories: &mut [Repository],
        may_find: impl Fn(&RepositoryId) -> bool,
    ) -> Result<(), ManagerError> {
        let inner = &self.manager.inner;
        let places = inner.queue_positions_among(inner.due(repositories.iter()), may_find).await?;
        for one in repositories {
            // The job may have started since the position was looked up.
            one.queue_position = one.queue_position.and_then(|_| places.get(&one.id).copied());
        }
        Ok(())
    }

    async fn complete(&self, record: Record) -> Result<Repository, ManagerError> {
        let wanted = if self.has_positions { std::slice::from_ref(&record) } else { &[] };
        let queued = self.manager.inner.queue_positions(wanted).await?;
        Ok(self.manager.inner.complete(record, &queued))
    }

    pub(crate) async fn existing(&self, id: RepositoryId) -> Result<Record, ManagerError> {
        let record = self.manager.inner.catalog.record(id).await?;
        let exists = |record: &Record| !record.removed && record.repository.tenant == self.tenant;
        record.filter(exists).ok_or_else(|| ManagerError::NotFound { what: id.to_string() })
    }

    /// Like [`Self::existing`], for a change. Fails unless this node runs and owns the repository.
    pub(super) async fn owned(&self, id: RepositoryId) -> Result<Repository, ManagerError> {
        self.manager.check_running()?;
        self.manager.inner.ownership.check_owned(id)?;
        Ok(self.existing(id).await?.repository)
    }

    pub(super) fn event_text(&self, what: &str) -> String {
        match self.by {
            Some(by) => format!("{what} by {by}"),
            None => what.to_owned(),
        }
    }

    /// Requests a fetch and the indexing of changes. Repeated requests result in one job.
    pub async fn sync(&self, id: RepositoryId) -> Result<(), ManagerError> {
        self.request(id, JobKind::Sync, "a sync was requested").await?;
        Ok(self.manager.inner.catalog.note_push(id).await?)
    }

    /// Gives a repository that is set aside or postponed, or its parts, one more attempt. Call it only when a person asks for a
    /// sync: otherwise each push would kill a node.
    pub async fn resume(&self, id: RepositoryId) -> Result<(), ManagerError> {
        self.existing(id).await?;
        attempts::resume(&self.manager.inner, id).await
    }

    /// Requests a fetch and a full reindex. The old contents stay searchable until the reindex is done.
    pub async fn reindex(&self, id: RepositoryId) -> Result<(), ManagerError> {
        self.request(id, JobKind::Reindex, "reindexing was requested").await?;
        let inner = &self.manager.inner;
        match inner.catalog.pull_requests_of(self.tenant, id).await?.map(|one| one.repository.id) {
            Some(id) if inner.ownership.owns_repository(id) => {
                inner.request(id, JobKind::Reindex).await
            }
            _ => Ok(()),
        }
    }

    async fn request(
        &self,
        id: RepositoryId,
        kind: JobKind,
        message: &str,
    ) -> Result<(), ManagerError> {
        let Repository { name, state, .. } = self.owned(id).await?;
        if state == State::Archived {
            return Err(ManagerError::Archived { name });
        }
        let inner = &self.manager.inner;
        let message = self.event_text(message);
        let catalog = inner.ownership.catalog_with_event(id, EventKind::Queued, &message)?;
        inner.request_in(catalog, id, kind).await
    }

    /// Hides a repository with its parts, issues and pull requests, and cancels their jobs. Their files are deleted in the
    /// background. No connection adds it again until a person adds its URL.
    pub async fn remove(&self, id: RepositoryId) -> Result<(), ManagerError> {
        self.owned(id).await?;
        let inner = &self.manager.inner;
        let linked = inner.catalog.linked_entries(id).await?;
        let entries = Vec::from_iter(linked.into_iter().map(|one| one.entry));
        inner.catalog.exclude_repository(id, &entries).await?;
        inner.remove_family(id).await?;
        for entry in &entries {
            inner.catalog.unlink(entry, id).await?;
        }
        Ok(())
    }

    /// Gives a repository, with its parts, issues and pull requests, the name, URL and attributes from its forge. Works on
    /// any node.
    pub async fn describe(&self, id: RepositoryId, to: ForgeFacts) -> Result<(), ManagerError> {
        self.manager.check_running()?;
        let before = self.existing(id).await?.repository.url;
        check_name(&to.name)?;
        // A forge must not turn a git repository into one that reads the server's documents.
        let is_of_documents = |url: &str| StoredUrl::read(url).is_of_documents();
        let (url, url_key) = if is_of_documents(&before) && is_of_documents(&to.url) {
            (to.url.clone(), to.url.clone())
        } else {
            let url = self.parse_url(&to.url).await?;
            (url.to_string(), url.key())
        };
        let ForgeFacts { name, public, fork, archived, topics, description, .. } = to;
        let to =
            ForgeDescription { name, url, url_key, public, fork, archived, topics, description };
        let inner = &self.manager.inner;
        inner.ownership.catalog_for(id)?.describe(id, &to).await?;
        // The answer to an earlier attempt may have been lost, so this does not depend on a change.
        inner.changed(&inner.catalog.family(id).await?).await
    }

    pub async fn events(&self, id: RepositoryId, limit: u32) -> Result<Vec<Event>, ManagerError> {
        self.existing(id).await?;
        Ok(self.manager.inner.catalog.events(id, limit).await?)
    }

    /// Returns a channel with the repository's current and future states. It closes when the
    /// repository is removed.
    pub async fn watch(
        &self,
        id: RepositoryId,
    ) -> Result<watch::Receiver<Repository>, ManagerError> {
        self.manager.inner.ownership.check_owned(id)?;
        let record = self.existing(id).await?;
        let repository = self.complete(record).await?;
        let receiver = self.manager.inner.watchers.add(id, repository);
        // Publish changes that happened between reading and watching.
        self.manager.inner.publish(id).await?;
        Ok(receiver)
    }
}

fn check_new(add: &NewUrl) -> Result<(), ManagerError> {
    check_globs(&add.branches)?;
    add.name.as_deref().map_or(Ok(()), check_name)
}

fn check_branches(existing: &Repository, wanted: &[String]) -> Result<(), ManagerError> {
    if wanted.is_empty() || wanted == existing.branches {
        return Ok(());
    }
    let branches = branches_of(&existing.branches);
    Err(ManagerError::OtherBranches { name: existing.name.clone(), branches })
}

pub(super) fn branches_of(globs: &[String]) -> String {
    match globs {
        [] => "the default branch".to_owned(),
        [glob] => format!("branch {glob}"),
        globs => format!("branches {}", globs.join(", ")),
    }
}

fn name_taken(other: &Record) -> ManagerError {
    let Repository { name, url, .. } = &other.repository;
    ManagerError::NameTaken { name: name.clone(), url: url.clone() }
}
