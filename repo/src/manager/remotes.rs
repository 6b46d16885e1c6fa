//! Calls to git remotes other than fetches, and operations on the repositories of a credential.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

use aeterna_access::credential::{ForgeLayout, Login, Prefix};
use aeterna_repo_boxed::boxed;
use aeterna_repo_model::git::authority;
use tokio::runtime::Handle;
use uuid::Uuid;

use super::inner::Inner;
use super::{ListFilter, Operations, blocking};
use crate::ManagerError;
use crate::catalog::{Connection, JobKind};
use crate::collection::tenant_of;
use crate::git::{self, FetchContext, GitError, Remote, RemoteUrl};
use crate::repository::{Repository, State};

const PAGE_SIZE: u32 = 500;
/// Error codes that another credential may resolve.
pub(super) const ACCESS_DENIED_CODES: [&str; 4] = [
    "authentication-required",
    // Many hosts report private repositories as not found.
    "remote-not-found",
    "credential-unavailable",
    "credentials-unavailable",
];

/// Returns the layouts of the connected forges on the host of a URL.
fn layouts_of(url: &RemoteUrl, connections: &[Connection]) -> Vec<ForgeLayout> {
    let RemoteUrl::Http(url) = url else { return Vec::new() };
    let host = authority(url.as_str());
    let on_host = connections.iter().filter(|one| authority(&one.url) == host);
    on_host.filter_map(|one| ForgeLayout::for_kind(&one.kind, &one.server_path)).collect()
}

/// The connections of each tenant, read once for many calls.
#[derive(Default)]
pub(super) struct KnownForges(tokio::sync::Mutex<HashMap<String, Vec<Connection>>>);

impl Inner {
    async fn layouts(
        &self,
        tenant: &str,
        url: &RemoteUrl,
        forges: &KnownForges,
    ) -> Result<Vec<ForgeLayout>, ManagerError> {
        if !matches!(url, RemoteUrl::Http(url) if ForgeLayout::may_apply(url.path())) {
            return Ok(Vec::new());
        }
        let mut known = forges.0.lock().await;
        if let Some(connections) = known.get(tenant) {
            return Ok(layouts_of(url, connections));
        }
        let connections = self.catalog.connections(Some(tenant)).await?;
        Ok(layouts_of(url, known.entry(tenant.to_owned()).or_insert(connections)))
    }

    pub(super) async fn login(
        &self,
        tenant: &str,
        url: &RemoteUrl,
    ) -> Result<Option<Login>, ManagerError> {
        self.login_among(tenant, url, &KnownForges::default()).await
    }

    async fn login_among(
        &self,
        tenant: &str,
        url: &RemoteUrl,
        forges: &KnownForges,
    ) -> Result<Option<Login>, ManagerError> {
        let Some(identities) = &self.remotes.identities else { return Ok(None) };
        let Some(address) = url.address() else { return Ok(None) };
        let tenant = tenant_of(tenant);
        let layouts = self.layouts(tenant, url, forges).await?;
        Ok(identities.login_on(tenant, address.remote(), &layouts).await?)
    }

    /// Calls a remote with the tenant's credential. Blocks.
    pub(super) fn call_remote<T>(
        &self,
        runtime: &Handle,
        place: (&str, &RemoteUrl),
        stop: &(dyn Fn() -> bool + Sync),
        ask: impl FnOnce(&Remote<'_>, &FetchContext<'_>) -> Result<T, GitError>,
    ) -> Result<T, ManagerError> {
        self.call_remote_among(runtime, place, &KnownForges::default(), stop, ask)
    }

    pub(super) fn call_remote_among<T>(
        &self,
        runtime: &Handle,
        (tenant, url): (&str, &RemoteUrl),
        forges: &KnownForges,
        stop: &(dyn Fn() -> bool + Sync),
        ask: impl FnOnce(&Remote<'_>, &FetchContext<'_>) -> Result<T, GitError>,
    ) -> Result<T, ManagerError> {
        if let RemoteUrl::Local(path) = url {
            self.remotes.own_files.check_repository(path)?;
        }
        let login = runtime.block_on(self.login_among(tenant, url, forges))?;
        let context = FetchContext {
            config: &self.config.git,
            stop,
            report: &|_| {},
            location: url.to_string(),
            started: Instant::now(),
        };
        let remote = self.remotes.remote(url, login.as_ref());
        Ok(self.remotes.observer.of("look", || ask(&remote, &context))?)
    }
}

#[boxed]
impl Operations<'_> {
    pub async fn check_remote(&self, url: &str) -> Result<(), ManagerError> {
        let inner = Arc::clone(&self.manager.inner);
        let (url, tenant) = (url.to_owned(), self.tenant.to_owned());
        let runtime = tokio::runtime::Handle::current();
        blocking::run("check-remote", move || {
            let url = RemoteUrl::parse(&url, &inner.config.git)?;
            let temporary = inner.config.base_path.join(format!("tmp-{}", Uuid::new_v4()));
            inner.call_remote(&runtime, (&tenant, &url), &|| inner.stopping(), |remote, context| {
                git::check(remote, &temporary, context)
            })
        })
        .await
    }

    pub async fn credential_of(&self, url: &str) -> Result<Option<Prefix>, ManagerError> {
        let url = self.parse_url(url).await?;
        let Some(identities) = &self.manager.inner.remotes.identities else { return Ok(None) };
        let Some(address) = url.address() else { return Ok(None) };
        let layouts =
            self.manager.inner.layouts(self.tenant, &url, &KnownForges::default()).await?;
        Ok(identities.prefix_on(self.tenant, address.remote(), &layouts).await?)
    }

    pub async fn list_by_prefix(
        &self,
        prefix: &Prefix,
        state: Option<State>,
        limit: usize,
    ) -> Result<Vec<Repository>, ManagerError> {
        self.list_by_prefix_among(prefix, state, limit, |_| true).await
    }

    pub async fn list_by_prefix_among(
        &self,
        prefix: &Prefix,
        state: Option<State>,
        limit: usize,
        may_find: impl Fn(&Repository) -> bool,
    ) -> Result<Vec<Repository>, ManagerError> {
        let (tenant, config) = (self.tenant.to_owned(), &self.manager.inner.config.git);
        let mut filter = ListFilter { tenant, name: None, state, after: None, limit: PAGE_SIZE };
        let connections = self.manager.inner.catalog.connections(Some(self.tenant)).await?;
        let is_covered = |url: RemoteUrl| {
            let layouts = layouts_of(&url, &connections);
            url.address().is_some_and(|address| prefix.covers(address.remote(), &layouts))
        };
        let mut found = Vec::new();
        loop {
            let page = self.list(filter.clone()).await?;
            let is_last = page.len() < PAGE_SIZE as usize;
            filter.after = page.last().map(|last| last.name.clone());
            found.extend(page.into_iter().filter(|one| {
                RemoteUrl::parse_stored(&one.url, config).is_ok_and(is_covered) && may_find(one)
            }));
            if is_last || found.len() >= limit {
                found.truncate(limit);
                return Ok(found);
            }
        }
    }

    /// Requests a sync of the repositories below a prefix whose remotes refused access. Returns their number.
    pub async fn retry_refused(&self, prefix: &Prefix) -> Result<usize, ManagerError> {
        self.retry_refused_among(prefix, |_| true).await
    }

    /// Like [`Self::retry_refused`], for a caller who may find only some repositories. The others
    /// are retried too, but not counted.
    pub async fn retry_refused_among(
        &self,
        prefix: &Prefix,
        may_find: impl Fn(&Repository) -> bool,
    ) -> Result<usize, ManagerError> {
        let mut retried = 0;
        for repository in self.list_by_prefix(prefix, Some(State::Error), usize::MAX).await? {
            let code = repository.last_error_code.as_deref();
            if code.is_some_and(|code| ACCESS_DENIED_CODES.contains(&code)) {
                // This includes shards of other nodes, which check the catalog for jobs.
                self.manager.inner.catalog.request_job(repository.id, JobKind::Sync).await?;
                retried += usize::from(may_find(&repository));
            }
        }
        self.manager.inner.scheduler.notify_one();
        Ok(retried)
    }
}
