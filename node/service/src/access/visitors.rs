//! Callers who have not signed in, and the repositories that are open to them.
//!
//! Policies can only narrow these repositories. A node knows them by their ids, so a repository that it has not heard
//! of yet is hidden.

use std::collections::HashSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_access::Actor;
use aeterna_access::caller::{DEFAULT_TENANT, VISITOR};
use aeterna_access::networks::Networks;
use aeterna_access::policy::PolicyEvaluator;
use aeterna_index::RepositoryId;
use aeterna_node_service_cache::visible::Ceiling;
use aeterna_repo::catalog::open_repositories::OpenVersion;
use aeterna_repo::catalog::{Catalog, CatalogError};
use parking_lot::RwLock;
use tokio::sync::Mutex;

use super::{Access, Control};

/// After reading the open repositories, a node waits this many times as long before it reads them again. This bounds
/// the load on the catalog while many repositories are added.
const PAUSE_PER_READ: u32 = 4;
const MAX_PAUSE: Duration = Duration::from_secs(5);

type Ids = Arc<HashSet<RepositoryId>>;

#[derive(Default)]
pub(super) struct Visitors {
    open: RwLock<Ids>,
    /// The version of `open`, and the earliest time of the next read. Held during a read, so that an older answer never
    /// replaces a newer one.
    last_read: Mutex<Option<(OpenVersion, Instant)>>,
}

impl Visitors {
    pub(super) async fn load(catalog: &Catalog) -> Result<Self, CatalogError> {
        let visitors = Self::default();
        visitors.refresh(catalog).await?;
        Ok(visitors)
    }

    /// Reads the open repositories if they may have changed. After an error, the previous ones remain.
    pub(super) async fn refresh(&self, catalog: &Catalog) -> Result<(), CatalogError> {
        let mut last_read = self.last_read.lock().await;
        let version = catalog.open_version().await?;
        let started = Instant::now();
        if last_read.is_some_and(|(known, next)| known == version || started < next) {
            return Ok(());
        }
        let open = catalog.open_repositories(DEFAULT_TENANT).await?;
        let pause = (started.elapsed() * PAUSE_PER_READ).min(MAX_PAUSE);
        *last_read = Some((version, Instant::now() + pause));
        if **self.open.read() != open {
            *self.open.write() = Arc::new(open);
        }
        Ok(())
    }
}

impl Control {
    pub(super) fn ceiling(&self, caller: &Actor) -> Ceiling {
        let open = || self.visitors.as_ref().map(|visitors| Arc::clone(&visitors.open.read()));
        Ceiling(caller.is_visitor().then(|| open().unwrap_or_default()))
    }
}

impl Access {
    /// Returns whether `access.visitors` is on.
    pub fn has_visitors(&self) -> bool {
        self.control.as_ref().is_some_and(|control| control.visitors.is_some())
    }

    /// Returns the proxies that tell the addresses of visitors; `None` without access control.
    pub fn trusted_proxies(&self) -> Option<&Networks> {
        self.control.as_ref().map(|control| &control.trusted_proxies)
    }

    /// Returns the caller of a request without a credential; `None` if it must sign in. That is also the case while no
    /// policy permits visitors anything, because they would take empty results for the truth.
    pub fn visitor(&self, address: Option<IpAddr>, request_id: String) -> Option<Arc<Actor>> {
        let control = self.control.as_ref().filter(|control| control.visitors.is_some())?;
        let visitor = || Arc::new(Actor::visitor(address).in_request(request_id));
        control.policies.now().permits_visitors().then(visitor)
    }

    /// Returns what to add to policies that make `access.visitors` ineffective.
    pub fn visitor_warning(&self, policies: &PolicyEvaluator) -> Option<String> {
        (self.has_visitors() && !policies.permits_visitors()).then(|| {
            format!(
                "`access.visitors` is on, but no policy permits visitors anything, so everyone must sign in; add \
                 `permit (principal == Aeterna::User::\"{VISITOR}\", action, resource);`"
            )
        })
    }
}
