//! Gathers the evidence that repositories are public, on a server with visitors.
//!
//! Polls of forges renew it, and so do fetches and polls without a credential. Where these leave it to age, the owner of
//! the shard asks the remote without a credential. That needs no mirror, so it covers archived repositories too.
//! A repository that was never public is not asked.
//!
//! The evidence lapses without the catalog too, and a remote's refusal outweighs its forge's word unless that is
//! [conclusive](is_conclusive).

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_macros::boxed;
use aeterna_repo_model::git::{authority, place};
use futures_util::future::join_all;
use tokio::task::{AbortHandle, JoinSet};

use crate::catalog::open_repositories::{Check, PublicFacts, Source, is_conclusive};
use crate::catalog::{Catalog, Connection, now};
use crate::git::{self, FetchContext, GitError, Remote, RemoteUrl};
use crate::manager::state::handle::RepoManager;
use crate::manager::state::inner::Inner;
use crate::{DEFAULT_TENANT, ManagerError, Repository, blocking};

/// Checks begin at half of the evidence's lifetime, so a remote gets three of them before it closes.
const ROUNDS_PER_LIFETIME: u32 = 6;
const MAX_ROUND_INTERVAL: Duration = Duration::from_secs(300);
/// Interval at which the node looks for shards that it has just got.
const SHARD_INTERVAL: Duration = Duration::from_secs(10);
const CHECK_TIMEOUT: Duration = Duration::from_secs(60);
const MAX_CONCURRENT_HOSTS: usize = 8;
const MAX_CONCURRENT_PER_HOST: usize = 4;
/// Limits for one host and round, so that a large forge is not asked about each of its repositories.
const MAX_SAMPLES: usize = 8;
const MAX_RECHECKS: usize = 500;
/// Many hosts report private repositories as not found, or answer with their sign-in page.
const REFUSAL_CODES: [&str; 3] =
    ["authentication-required", "remote-not-found", "not-a-git-repository"];

/// Returns what a request without a credential shows. An outage shows nothing.
fn finding(failure: Option<&GitError>) -> Option<Source> {
    match failure {
        None => Some(Source::Git),
        Some(error) => REFUSAL_CODES.contains(&error.code()).then_some(Source::Refusal),
    }
}

impl Inner {
    /// `None` if the tenant has no visitors.
    fn evidence_lifetime(&self, tenant: &str) -> Option<Duration> {
        if tenant == DEFAULT_TENANT { self.remotes.access.evidence_lifetime } else { None }
    }

    /// Returns whether a refusal of git counts. Its record would let a later check open a repository that was never public.
    async fn can_close(&self, tenant: &str, url: &RemoteUrl) -> Result<bool, ManagerError> {
        let catalog = &self.catalog;
        let key = url.key();
        Ok(catalog.was_public(tenant, &key).await? && !catalog.is_vouched_for(tenant, &key).await?)
    }

    /// Records the outcome of a request without a credential. Blocks.
    fn note_answer(
        &self,
        tenant: &str,
        url: &RemoteUrl,
        started: Instant,
        failure: Option<&GitError>,
    ) -> Result<(), ManagerError> {
        // Without a credential, `ssh` uses the keys of the server's user.
        if !matches!(url, RemoteUrl::Http(_)) {
            return Ok(());
        }
        let Some((lifetime, source)) = self.evidence_lifetime(tenant).zip(finding(failure)) else {
            return Ok(());
        };
        if source == Source::Refusal {
            self.polls.public.lock().remove(&url.key());
            if !self.block_on(self.can_close(tenant, url))? {
                return Ok(());
            }
        } else if self.polls.public.lock().contains(&url.key()) {
            return Ok(());
        }
        let at = now() - i64::try_from(started.elapsed().as_millis()).unwrap_or(0);
        let urls = std::slice::from_ref(url);
        self.block_on(self.catalog.record_evidence(tenant, urls, source, at, lifetime))?;
        self.polls.public.lock().extend((source == Source::Git).then(|| url.key()));
        Ok(())
    }

    /// Blocks.
    pub(crate) fn note_poll(
        &self,
        tenant: &str,
        remote: &Remote<'_>,
        context: &FetchContext<'_>,
        failure: Option<&GitError>,
    ) {
        if remote.login.is_none()
            && let Err(error) = self.note_answer(tenant, remote.url, context.started, failure)
        {
            tracing::warn!(%error, "cannot record whether a repository is public; will retry");
        }
    }

    /// Finds out whether a repository is public, before the result of its fetch is indexed. Blocks.
    pub(crate) fn note_fetch(
        &self,
        repository: &Repository,
        remote: &Remote<'_>,
        context: &FetchContext<'_>,
        failure: Option<&GitError>,
    ) -> Result<(), ManagerError> {
        let url = remote.url;
        let has_login = remote.login.is_some();
        let started = context.started;
        let tenant = repository.tenant.as_str();
        let catalog = &self.catalog;
        let Some(source) = finding(failure) else { return Ok(()) };
        self.polls.public.lock().remove(&url.key());
        match url {
            _ if self.evidence_lifetime(tenant).is_none() => {}
            RemoteUrl::Local(path) => {
                let Some(origins) = git::origins(path) else { return Ok(()) };
                self.block_on(catalog.record_origins(tenant, &repository.url, &origins, false))?;
            }
            RemoteUrl::Http(_) if has_login => {
                if self.block_on(self.can_close(tenant, url))? {
                    self.ask_anonymously(url)?;
                }
            }
            RemoteUrl::Http(_) => self.note_answer(tenant, url, started, failure)?,
            RemoteUrl::Ssh(_) => {}
        }
        if !matches!(url, RemoteUrl::Local(_)) {
            // This flag serves nodes of the last release, and a server that admits visitors only later.
            let is_open = source == Source::Git && !has_login && matches!(url, RemoteUrl::Http(_));
            self.block_on(catalog.set_anonymous(repository.id, is_open))?;
        }
        Ok(())
    }

    /// Returns whether the remote has given an answer. Blocks.
    fn ask_anonymously(&self, url: &RemoteUrl) -> Result<bool, ManagerError> {
        let started = Instant::now();
        let stop = || self.stopping() || started.elapsed() > CHECK_TIMEOUT;
        let context = self.remotes.context(url.to_string(), &stop);
        let temporary = self.config.temporary_path();
        let remote = self.remotes.access.remote(url, None);
        let ask = || git::ask_for_head(&remote, &temporary, &context);
        let failure = self.remotes.caller(DEFAULT_TENANT, url).within_limit(None, ask).err();
        self.note_answer(DEFAULT_TENANT, url, started, failure.as_ref())?;
        let outage = failure.filter(|error| finding(Some(error)).is_none());
        if let Some(error) = &outage
            && !self.stopping()
        {
            tracing::warn!(%error, "cannot check whether a repository is public; will retry");
        }
        Ok(outage.is_none())
    }
}

#[boxed]
impl RepoManager {
    /// Records the URLs that a forge has just listed as public, and those that it no longer does.
    pub async fn note_listed(
        &self,
        by: &Connection,
        public: &[String],
        closed: &[String],
    ) -> Result<(), ManagerError> {
        let inner = &self.inner;
        let tenant = by.tenant.as_str();
        let Some(lifetime) = inner.evidence_lifetime(tenant) else { return Ok(()) };
        let closed = trusted_urls(inner, by, closed).await?;
        let closed: Vec<String> = closed.iter().map(RemoteUrl::key).collect();
        inner.catalog.end_evidence(tenant, &closed).await?;
        let public = trusted_urls(inner, by, public).await?;
        let (certain, others): (Vec<_>, Vec<_>) = public
            .into_iter()
            .partition(|url| is_conclusive(&by.url, &by.server_path, &url.to_string()));
        inner.catalog.record_evidence(tenant, &certain, Source::Git, now(), lifetime).await?;
        Ok(inner.catalog.record_evidence(tenant, &others, Source::Forge, now(), lifetime).await?)
    }
}

/// A forge can list any URL. It is believed at its own host and port, and for the repositories that its connection was
/// allowed to mark as public.
async fn trusted_urls(
    inner: &Inner,
    by: &Connection,
    urls: &[String],
) -> Result<Vec<RemoteUrl>, ManagerError> {
    let forge = authority(&by.url);
    let (mut own, others): (Vec<_>, Vec<_>) = urls
        .iter()
        .filter(|url| place(url).is_some())
        .filter_map(|url| RemoteUrl::parse(url, &inner.config.git).ok())
        .partition(|url| authority(&url.to_string()) == forge);
    let keys: Vec<String> = others.iter().map(RemoteUrl::key).collect();
    let followed = inner.catalog.followed_as_public(by, &keys).await?;
    own.extend(others.into_iter().filter(|url| followed.contains(&url.key())));
    Ok(own)
}

pub(crate) async fn run(inner: Arc<Inner>) {
    let Some(lifetime) = inner.remotes.access.evidence_lifetime else { return };
    let interval = (lifetime / ROUNDS_PER_LIFETIME).min(MAX_ROUND_INTERVAL);
    let mut checked = Vec::new();
    let mut next = Instant::now();
    let mut hosts = HostChecks::default();
    while !inner.stopping() {
        let served: Vec<_> = inner.ownership.catalogs().iter().map(Catalog::fence).collect();
        if Instant::now() >= next || served.iter().any(|fence| !checked.contains(fence)) {
            match run_round(&inner, lifetime, &mut hosts).await {
                Ok(()) => (checked, next) = (served, Instant::now() + interval),
                Err(error) => {
                    tracing::warn!(%error, "cannot check which repositories are public; will retry");
                }
            }
        }
        inner.shutdown.sleep(interval.min(SHARD_INTERVAL)).await;
    }
}

/// The checks that are running. They outlast their round, so that a slow host does not let the evidence of others lapse.
#[derive(Default)]
struct HostChecks {
    tasks: JoinSet<()>,
    by_host: HashMap<String, AbortHandle>,
}

async fn run_round(
    inner: &Arc<Inner>,
    lifetime: Duration,
    hosts: &mut HostChecks,
) -> Result<(), ManagerError> {
    inner.polls.public.lock().clear();
    while hosts.tasks.try_join_next().is_some() {}
    hosts.by_host.retain(|_, task| !task.is_finished());
    let facts = inner.catalog.public_facts(DEFAULT_TENANT, lifetime).await?;
    let unused = facts.unused();
    let shared = Arc::clone(inner);
    let due = blocking::run("plan-public-checks", move || plan(&shared, &facts)).await?;
    for (host, urls) in due {
        if hosts.tasks.len() >= MAX_CONCURRENT_HOSTS {
            hosts.tasks.join_next().await;
        }
        hosts
            .by_host
            .entry(host)
            .or_insert_with(|| hosts.tasks.spawn(ask_host(Arc::clone(inner), urls)));
    }
    Ok(inner.catalog.end_evidence(DEFAULT_TENANT, &unused).await?)
}

/// Reads the origins of local repositories, and returns the URLs to ask on each host. Blocks.
fn plan(inner: &Inner, facts: &PublicFacts) -> Result<HashMap<String, Vec<String>>, ManagerError> {
    aeterna_index::yield_to_searches(inner.config.background_nice);
    let mut checks = facts.checks();
    let shuffle = RandomState::new();
    checks.retain(|(_, id, _)| inner.ownership.owns_repository(*id));
    // The random order gives each repository its turn within the limits.
    checks.sort_by_cached_key(|(check, id, _)| (*check, shuffle.hash_one(id)));
    let mut due: HashMap<String, Vec<String>> = HashMap::new();
    for same in checks.chunk_by(|one, other| one.0 == other.0) {
        let mut counts: HashMap<String, usize> = HashMap::new();
        for (check, _, url) in same.iter().take_while(|_| !inner.stopping()) {
            let limit = match check {
                Check::Origins => {
                    update_origins(inner, facts, url)?;
                    continue;
                }
                Check::Renew => same.len(),
                Check::RenewListed | Check::Retry => MAX_RECHECKS,
                Check::Sample => MAX_SAMPLES,
            };
            let host = authority(url).unwrap_or_default();
            let count = counts.entry(host.clone()).or_default();
            if *count < limit {
                *count += 1;
                due.entry(host).or_default().push(url.clone());
            }
        }
    }
    Ok(due)
}

/// A repository that has left the disk keeps its last origins. Blocks.
fn update_origins(inner: &Inner, facts: &PublicFacts, path: &str) -> Result<(), ManagerError> {
    let before = facts.origins(path);
    let last = || before.clone().unwrap_or_default().0;
    let origins = git::origins(Path::new(path)).unwrap_or_else(last);
    let are_known = origins.iter().any(|origin| facts.is_known(origin));
    if before.is_none_or(|(last, were_known)| last != origins || are_known && !were_known) {
        inner.block_on(inner.catalog.record_origins(DEFAULT_TENANT, path, &origins, are_known))?;
    }
    Ok(())
}

/// Leaves the remaining URLs to the next round once several in a row have got no answer.
async fn ask_host(inner: Arc<Inner>, urls: Vec<String>) {
    for batch in urls.chunks(MAX_CONCURRENT_PER_HOST) {
        let asked: Vec<_> = batch.iter().map(|url| ask(Arc::clone(&inner), url.clone())).collect();
        if inner.stopping() || !join_all(asked).await.contains(&true) {
            return;
        }
    }
}

async fn ask(inner: Arc<Inner>, url: String) -> bool {
    let asked = blocking::run("ask-anonymously", move || {
        inner.ask_anonymously(&RemoteUrl::parse_stored(&url, &inner.config.git)?)
    });
    asked.await.unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot check whether a repository is public; will retry");
        false
    })
}
