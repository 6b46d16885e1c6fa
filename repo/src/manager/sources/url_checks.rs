//! Asks git where a URL on a connected forge leads, and whether it needs a credential. The catalog's resolver and the
//! readers of copies follow the recorded answer.
//!
//! A URL is checked before it is added, before each fetch, and once an hour. That needs no mirror, so it covers archived
//! repositories too. The repositories that the forge's connections follow need no check. `background/moves.rs` acts on
//! a redirect.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use aeterna_access::credential::Login;
use aeterna_macros::boxed;
use aeterna_repo_model::git::{Location, place};
use aeterna_repo_model::kind::Kind;

use crate::catalog::resolver::{ForgeHosts, Resolution, ServingForge, UrlCheck, storable_place};
use crate::catalog::{Catalog, InsertOutcome, NewRepository, Record, now};
use crate::git::{self, GitError, RemoteUrl};
use crate::manager::model::validation::shortened;
use crate::manager::state::handle::RepoManager;
use crate::manager::state::inner::Inner;
use crate::{ManagerError, Repository, blocking};

const RECHECK_MILLIS: i64 = 3_600_000;
/// After an outage.
const RETRY_MILLIS: i64 = 60_000;
/// The steps of one addition share a check that is younger than this.
const SHARED_MILLIS: i64 = 10_000;
/// Short, because a request waits for it.
const ADDITION_TIMEOUT: Duration = Duration::from_secs(5);
const CHECK_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Occasion {
    Addition,
    Fetch,
    Round,
}

/// The result of a check.
pub(crate) enum Checked<E> {
    Recorded,
    /// The URL has just redirected to another repository.
    Redirected,
    /// The URL no longer redirects, so another repository may have taken the name. The copy still has the former
    /// contents, and keeps their readers until [`forget_redirect`].
    RedirectEnded,
    Failed(E),
}

/// Where and how a remote has answered.
struct Reached {
    /// The repository's URL after all redirects.
    url: String,
    /// The error is that of the request without a credential, if it shows nothing.
    needs_credential: Result<bool, GitError>,
}

/// A URL on a connected forge.
pub(crate) struct ForgeUrl<'a> {
    inner: &'a Arc<Inner>,
    tenant: &'a str,
    url: RemoteUrl,
    pub(crate) forge: ServingForge,
}

impl<'a> ForgeUrl<'a> {
    pub(crate) fn among(
        hosts: &ForgeHosts,
        inner: &'a Arc<Inner>,
        tenant: &'a str,
        url: &str,
    ) -> Option<Self> {
        let forge = hosts.serving(tenant, url)?;
        let url = RemoteUrl::parse_stored(url, &inner.config.git).ok()?;
        Some(Self { inner, tenant, url, forge })
    }

    pub(crate) async fn find(
        inner: &'a Arc<Inner>,
        tenant: &'a str,
        url: &str,
    ) -> Result<Option<Self>, ManagerError> {
        if place(url).is_none() {
            return Ok(None);
        }
        Ok(Self::among(&inner.catalog.forge_hosts().await?, inner, tenant, url))
    }

    fn is_ssh(&self) -> bool {
        matches!(self.url, RemoteUrl::Ssh(_))
    }

    async fn ask(&self, limit: Duration, cancel: Arc<AtomicBool>) -> Result<Reached, ManagerError> {
        let inner = Arc::clone(self.inner);
        let tenant = self.tenant.to_owned();
        let url = self.forge.http_url.clone();
        let started = Instant::now();
        let asking = blocking::run("check-url", move || {
            let url = RemoteUrl::parse(&url, &inner.config.git)?;
            let temporary = inner.config.temporary_path();
            let stop =
                || inner.stopping() || cancel.load(Ordering::Acquire) || started.elapsed() > limit;
            let caller = inner.remotes.caller(&tenant, &url);
            let ask = |login: Option<&Login>| {
                caller.call_with(login, &stop, |remote, context| {
                    git::ask_for_head(remote, &temporary, context)
                })
            };
            let failure = match ask(None) {
                Ok(url) => return Ok(Reached { url, needs_credential: Ok(false) }),
                Err(failure) => failure,
            };
            let Some(login) = caller.login()? else {
                return Err(failure.into());
            };
            let needs_credential = if failure.is_permanent() { Ok(true) } else { Err(failure) };
            Ok(Reached { url: ask(Some(&login))?, needs_credential })
        });
        tokio::time::timeout(limit, asking).await.unwrap_or_else(|_| {
            let location = self.forge.http_url.clone();
            Err(GitError::TimedOut { location, what: "waiting for the remote", limit }.into())
        })
    }

    /// Asks the forge, and records its answer. A failed request never widens access.
    pub(crate) async fn check(
        &self,
        occasion: Occasion,
        cancel: Arc<AtomicBool>,
    ) -> Result<Checked<ManagerError>, ManagerError> {
        let catalog = &self.inner.catalog;
        let checked_at = now();
        let limit = if occasion == Occasion::Addition { ADDITION_TIMEOUT } else { CHECK_TIMEOUT };
        let answer = self.ask(limit, cancel).await;
        let before = catalog.url_check(self.tenant, &self.url).await?.unwrap_or_default();
        let mut check = UrlCheck { checked_at, due_at: checked_at + RECHECK_MILLIS, ..before };
        let has_moved = |url: &str| place(url) != place(&self.forge.http_url);
        let has_ended = |url: &str| check.moved_to.is_some() && !has_moved(url);
        let answer = match answer {
            // The readers of the name's heir are unknown.
            Ok(Reached { url, needs_credential: Err(error) }) if has_ended(&url) => {
                Err(ManagerError::Git(error))
            }
            answer => answer,
        };
        let keeps_redirect = |reached: &Reached| match occasion {
            Occasion::Round => true,
            // Private contents must not arrive under the former readers.
            Occasion::Fetch => matches!(reached.needs_credential, Ok(false)),
            Occasion::Addition => false,
        };
        let mut checked = Checked::Recorded;
        match &answer {
            Ok(reached) if has_ended(&reached.url) && keeps_redirect(reached) => {
                checked = Checked::RedirectEnded;
            }
            Ok(Reached { url, needs_credential }) => {
                check.moved_to = match Location::parse(url) {
                    Some(target) if has_moved(url) => Some(target.url().to_owned()),
                    _ => None,
                };
                check.needs_credential = match needs_credential {
                    Ok(needs) => Some(*needs),
                    // A round brings no contents, so the last answer still holds for those that are indexed.
                    Err(_) if occasion == Occasion::Round => check.needs_credential.or(Some(true)),
                    Err(_) => Some(true),
                };
                if check.moved_to.is_some() {
                    checked = Checked::Redirected;
                }
            }
            // A key may read what HTTP refuses.
            Err(error) if self.is_ssh() && error.is_permanent() => {
                check.needs_credential = Some(true)
            }
            // The person who has mistyped a URL can see the error, and remove the repository.
            Err(ManagerError::Git(GitError::RemoteNotFound { .. })) => {}
            Err(error) => {
                check.needs_credential = check.needs_credential.or(Some(true));
                if !error.is_permanent() {
                    check.due_at = checked_at + RETRY_MILLIS;
                }
            }
        }
        catalog.record_url_check(self.tenant, &self.url, &check).await?;
        Ok(answer.err().map_or(checked, Checked::Failed))
    }

    /// Returns the repository that has the first of these URLs.
    pub(crate) async fn holder_of(&self, urls: &[String]) -> Result<Option<Record>, ManagerError> {
        for url in urls {
            if place(url).is_some()
                && let Ok(url) = RemoteUrl::parse(url, &self.inner.config.git)
                && let Some(record) = self.inner.catalog.find_url(self.tenant, &url.key()).await?
            {
                return Ok(Some(record));
            }
        }
        Ok(None)
    }

    async fn resolve(&self) -> Result<Resolution, ManagerError> {
        let catalog = &self.inner.catalog;
        let url = self.url.to_string();
        if storable_place(&url).is_none() {
            let reason = "it is too long for a forge, or has a NUL character";
            return Err(GitError::InvalidUrl { url: shortened(&url), reason }.into());
        }
        let known = catalog.resolve_url(self.tenant, &url).await?;
        if known.followed_by.iter().any(|id| self.forge.connections.contains(id)) {
            return Ok(known);
        }
        let last = catalog.url_check(self.tenant, &self.url).await?;
        if last.is_none_or(|last| (now() - last.checked_at).abs() >= SHARED_MILLIS) {
            self.check(Occasion::Addition, Arc::default()).await?;
        }
        Ok(catalog.resolve_url(self.tenant, &url).await?)
    }
}

#[boxed]
impl RepoManager {
    /// Resolves a URL that is about to be added. Its forge is asked for a redirect, unless it lists the URL.
    pub async fn resolve_url(&self, tenant: &str, url: &str) -> Result<Resolution, ManagerError> {
        match ForgeUrl::find(&self.inner, tenant, url).await? {
            Some(url) => url.resolve().await,
            None => Ok(self.inner.catalog.resolve_url(tenant, url).await?),
        }
    }

    /// Returns whether [`Self::resolve_url`] has just got no answer from the forge, so that the URL may lead anywhere.
    pub async fn is_unresolved(&self, tenant: &str, url: &str) -> Result<bool, ManagerError> {
        let Some(found) = ForgeUrl::find(&self.inner, tenant, url).await? else { return Ok(false) };
        let last = self.inner.catalog.url_check(tenant, &found.url).await?;
        Ok(last.is_some_and(|last| (now()..=last.checked_at + RETRY_MILLIS).contains(&last.due_at)))
    }

    /// Like [`Catalog::insert`], but a URL that redirects to an existing repository counts as the URL of that one.
    pub(crate) async fn insert_resolved(
        &self,
        catalog: &Catalog,
        new: &NewRepository,
    ) -> Result<InsertOutcome, ManagerError> {
        if let Some(url) = ForgeUrl::find(&self.inner, &new.tenant, &new.url).await?
            && !catalog.is_followed_on(&url.forge, new.id).await?
            && catalog.find_url(&new.tenant, &new.url_key).await?.is_none()
            && let Resolution { moved_to: Some(_), current_urls, .. } = url.resolve().await?
            && let Some(record) = url.holder_of(&current_urls).await?
        {
            return Ok(InsertOutcome::SameUrl(record));
        }
        Ok(catalog.insert(new).await?)
    }
}

/// If the check fails, so must the fetch, because the readers of what it would bring are unknown.
pub(crate) async fn check_before_fetch(
    inner: &Arc<Inner>,
    repository: &Repository,
    cancel: &Arc<AtomicBool>,
) -> Result<Checked<GitError>, ManagerError> {
    let Repository { id, tenant, url, .. } = repository;
    if Kind::of(repository) != Kind::Git {
        return Ok(Checked::Recorded);
    }
    let Some(url) = ForgeUrl::find(inner, tenant, url).await? else { return Ok(Checked::Recorded) };
    if inner.catalog.is_followed_on(&url.forge, *id).await? {
        match inner.catalog.url_check(tenant, &url.url).await? {
            Some(last) if last.moved_to.is_some() => return Ok(Checked::RedirectEnded),
            Some(_) => inner.catalog.forget_url_check(tenant, &url.url).await?,
            None => {}
        }
        return Ok(Checked::Recorded);
    }
    match url.check(Occasion::Fetch, Arc::clone(cancel)).await? {
        Checked::Recorded => Ok(Checked::Recorded),
        Checked::Redirected => Ok(Checked::Redirected),
        Checked::RedirectEnded => Ok(Checked::RedirectEnded),
        Checked::Failed(error) if url.is_ssh() && error.is_permanent() => Ok(Checked::Recorded),
        Checked::Failed(ManagerError::Git(error)) => Ok(Checked::Failed(error)),
        Checked::Failed(error) => Err(error),
    }
}

/// Call this once the index has the contents that were fetched after [`Checked::RedirectEnded`].
pub(crate) async fn forget_redirect(
    inner: &Arc<Inner>,
    repository: &Repository,
) -> Result<(), ManagerError> {
    let Repository { id, tenant, url, .. } = repository;
    let Some(url) = ForgeUrl::find(inner, tenant, url).await? else { return Ok(()) };
    if inner.catalog.is_followed_on(&url.forge, *id).await? {
        return Ok(inner.catalog.forget_url_check(tenant, &url.url).await?);
    }
    let checked_at = now();
    let due_at = checked_at + RECHECK_MILLIS;
    let check = UrlCheck { moved_to: None, needs_credential: Some(false), checked_at, due_at };
    Ok(inner.catalog.record_url_check(tenant, &url.url, &check).await?)
}
