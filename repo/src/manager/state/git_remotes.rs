//! Calls to git remotes with their credentials, and within their rate limits.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use aeterna_access::credential::{ForgeLayout, Login};
use aeterna_repo_model::git::authority;
use tokio::runtime::Handle;

use crate::catalog::forge_budgets::{Budgets, time_until};
use crate::catalog::{Catalog, Connection, now};
use crate::collection::tenant_of;
use crate::git::{FetchContext, GitError, Remote, RemoteUrl};
use crate::manager::model::remote_access::RemoteAccess;
use crate::{GitConfig, ManagerError};

/// The polls that start within this time share one reading of their host's pause.
const PAUSE_MAX_AGE: Duration = Duration::from_millis(100);
/// Error codes that another credential may resolve.
pub(crate) const ACCESS_DENIED_CODES: [&str; 4] = [
    "authentication-required",
    // Many hosts report private repositories as not found.
    "remote-not-found",
    "credential-unavailable",
    "credentials-unavailable",
];

/// Returns the layouts of the connected forges on the host of a URL.
pub(crate) fn layouts_of(url: &RemoteUrl, connections: &[Connection]) -> Vec<ForgeLayout> {
    let RemoteUrl::Http(url) = url else { return Vec::new() };
    let host = authority(url.as_str());
    let on_host = connections.iter().filter(|one| authority(&one.url) == host);
    on_host.filter_map(|one| ForgeLayout::for_kind(&one.kind, &one.server_path)).collect()
}

/// The connections of each tenant, read once for many calls.
#[derive(Default)]
pub(crate) struct KnownForges(tokio::sync::Mutex<HashMap<String, Vec<Connection>>>);

pub(crate) struct GitRemotes {
    pub(super) runtime: Handle,
    pub(super) catalog: Catalog,
    pub(crate) config: GitConfig,
    pub(crate) access: RemoteAccess,
    pub(crate) budgets: Budgets,
}

impl GitRemotes {
    pub(crate) async fn layouts(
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

    pub(crate) async fn login(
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
        let Some(identities) = &self.access.identities else { return Ok(None) };
        let Some(address) = url.address() else { return Ok(None) };
        let tenant = tenant_of(tenant);
        let layouts = self.layouts(tenant, url, forges).await?;
        Ok(identities.login_on(tenant, address.remote(), &layouts).await?)
    }

    /// Calls a remote with the tenant's credential. Blocks.
    pub(crate) fn call_remote<T>(
        &self,
        place: (&str, &RemoteUrl),
        stop: &(dyn Fn() -> bool + Sync),
        ask: impl FnOnce(&Remote<'_>, &FetchContext<'_>) -> Result<T, GitError>,
    ) -> Result<T, ManagerError> {
        self.call_remote_among(place, &KnownForges::default(), stop, ask)
    }

    pub(crate) fn call_remote_among<T>(
        &self,
        (tenant, url): (&str, &RemoteUrl),
        forges: &KnownForges,
        stop: &(dyn Fn() -> bool + Sync),
        ask: impl FnOnce(&Remote<'_>, &FetchContext<'_>) -> Result<T, GitError>,
    ) -> Result<T, ManagerError> {
        if let RemoteUrl::Local(path) = url {
            self.access.own_files.check_repository(path)?;
        }
        let login = self.runtime.block_on(self.login_among(tenant, url, forges))?;
        Ok(self.call_with((tenant, url, login.as_ref()), forges, stop, ask)?)
    }

    /// Calls a remote with the given credential. Calls without one have a pause of their own. Blocks.
    pub(crate) fn call_with<T>(
        &self,
        (tenant, url, login): (&str, &RemoteUrl, Option<&Login>),
        forges: &KnownForges,
        stop: &(dyn Fn() -> bool + Sync),
        ask: impl FnOnce(&Remote<'_>, &FetchContext<'_>) -> Result<T, GitError>,
    ) -> Result<T, GitError> {
        let context = FetchContext {
            config: &self.config,
            stop,
            report: &|_| {},
            location: url.to_string(),
            started: Instant::now(),
        };
        let remote = self.access.remote(url, login);
        let call = || self.access.observer.of("look", || ask(&remote, &context));
        self.within_limit_among(tenant, &remote, forges, call)
    }

    /// Makes a call unless the host has asked any node for a pause, and records such a request. Blocks.
    pub(crate) fn within_limit<T>(
        &self,
        tenant: &str,
        remote: &Remote<'_>,
        call: impl FnOnce() -> Result<T, GitError>,
    ) -> Result<T, GitError> {
        self.within_limit_among(tenant, remote, &KnownForges::default(), call)
    }

    fn within_limit_among<T>(
        &self,
        tenant: &str,
        remote: &Remote<'_>,
        forges: &KnownForges,
        call: impl FnOnce() -> Result<T, GitError>,
    ) -> Result<T, GitError> {
        let RemoteUrl::Http(url) = remote.url else { return call() };
        let tenant = tenant_of(tenant);
        let account = self.runtime.block_on(self.account(tenant, remote, forges));
        let account = account
            .unwrap_or_else(|| format!("git {tenant} {}", url.origin().ascii_serialization()));
        let spent =
            self.runtime.block_on(self.budgets.read(&self.catalog, &account, PAUSE_MAX_AGE));
        if let Some(wait) = time_until(spent.paused_until, now()) {
            return Err(GitError::throttled(remote.url.to_string(), wait));
        }
        call().inspect_err(|error| {
            if let Some(wait) = error.retry_after() {
                tracing::info!(host = url.host_str(), ?wait, "a git host asks for a pause");
                self.runtime.block_on(self.budgets.pause(&self.catalog, &account, wait));
            }
        })
    }

    /// Returns `None` without a credential. Errors are not expected, as the same lookups have just found the login.
    async fn account(
        &self,
        tenant: &str,
        remote: &Remote<'_>,
        forges: &KnownForges,
    ) -> Option<String> {
        let identities = remote.login.and(self.access.identities.as_ref())?;
        let layouts = self.layouts(tenant, remote.url, forges).await.ok()?;
        let address = remote.url.address()?;
        identities.account_on(tenant, address.remote(), &layouts).await.ok()?
    }
}
