//! Credentials, address restrictions and observers for calls to git remotes.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_access::credential::{IdentityStore, Login};

use super::document_source::DocumentSource;
use super::types::IdleDays;
use crate::cold_storage::ColdStorage;
use crate::config::ManagerConfig;
use crate::git::{GitError, OwnFiles, Remote, RemoteUrl};

#[derive(Clone, Copy, Debug)]
pub struct RemoteCall {
    /// `fetch` for a repository's fetch, `look` for other calls such as polls.
    pub operation: &'static str,
    /// Error code; `None` after a success.
    pub failed: Option<&'static str>,
    pub elapsed: Duration,
}

#[derive(Clone, Default)]
pub struct RemoteObserver(Option<Arc<dyn Fn(RemoteCall) + Send + Sync>>);

impl RemoteObserver {
    /// `callback` must not block.
    pub fn new(callback: impl Fn(RemoteCall) + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(callback)))
    }

    pub(crate) fn of<T>(
        &self,
        operation: &'static str,
        call: impl FnOnce() -> Result<T, GitError>,
    ) -> Result<T, GitError> {
        let started = Instant::now();
        let answer = call();
        if let Some(callback) = &self.0 {
            let failed = answer.as_ref().err().map(GitError::code);
            callback(RemoteCall { operation, failed, elapsed: started.elapsed() });
        }
        answer
    }
}

impl fmt::Debug for RemoteObserver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_some() { "RemoteObserver" } else { "nobody" })
    }
}

#[derive(Clone, Debug, Default)]
pub struct RemoteAccess {
    pub identities: Option<Arc<IdentityStore>>,
    pub public_only: bool,
    /// Maximum polling interval for remotes without recent changes. `None` polls all remotes at the
    /// same interval.
    pub quiet_interval: Option<Duration>,
    pub documents: Option<Arc<dyn DocumentSource>>,
    pub observer: RemoteObserver,
    /// Storage for archived repositories. `None` uses the cluster's cold storage.
    pub archive: Option<Arc<ColdStorage>>,
    pub idle: IdleDays,
    /// Whether the text of an idle repository stays in the index, so that only its git data is archived.
    pub keep_searchable: bool,
    /// Files that are never indexed, apart from the manager's own folders and catalog.
    pub own_files: OwnFiles,
    /// Whether folders that are not git repositories are read, from the first job on.
    pub allow_folders: bool,
    /// How long the evidence that a repository is public stays valid. `None` gathers none, for a server without visitors.
    pub evidence_lifetime: Option<Duration>,
}

impl RemoteAccess {
    /// Adds the manager's folders and catalog to [`Self::own_files`].
    pub(crate) fn with_files_of(mut self, config: &ManagerConfig) -> Self {
        self.own_files.stores.extend([config.base_path.clone(), config.index_path.clone()]);
        if let Some(catalog) = config.database.sqlite_path() {
            // SQLite keeps its other files beside the target of a link.
            let catalog = catalog.canonicalize().unwrap_or(catalog);
            self.own_files.private.extend(["", "-wal", "-shm", "-journal"].map(|end| {
                let mut path = catalog.clone().into_os_string();
                path.push(end);
                PathBuf::from(path)
            }));
        }
        self
    }

    pub(crate) fn remote<'a>(&self, url: &'a RemoteUrl, login: Option<&'a Login>) -> Remote<'a> {
        Remote { url, login, public_only: self.public_only }
    }
}
