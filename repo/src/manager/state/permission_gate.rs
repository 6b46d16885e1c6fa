//! Lets new contents onto this node only under permissions that are at least as new.
//!
//! A node decides by its own copy of the permissions who may read what it holds. So before contents arrive, from a remote
//! or from cold storage, it compares that copy with the catalog's version and loads what it lacks. While that is late, the
//! node serves its former contents under its former permissions. Searches and reads ask nothing.

use std::sync::Weak;
use std::time::Duration;

use futures_util::future::BoxFuture;
use parking_lot::Mutex;

use super::handle::RepoManager;
use super::inner::Inner;
use crate::ManagerError;
use crate::catalog::CatalogError;

/// After this time the work fails, and is retried like any other.
const MAX_WAIT: Duration = Duration::from_secs(30);

/// The contents that wait for permissions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arrival {
    /// Those of a repository that was never indexed.
    First,
    Update,
}

/// A node's copy of the permissions.
pub trait PermissionLoader: Send + Sync {
    /// Returns once the node applies every change that the catalog had at the time of the call.
    fn catch_up(&self, arrival: Arrival) -> BoxFuture<'_, Result<(), CatalogError>>;
}

/// Empty without access control.
#[derive(Default)]
pub(crate) struct PermissionGate(Mutex<Option<Weak<dyn PermissionLoader>>>);

impl RepoManager {
    /// Makes new contents wait for `loader`. The caller must then let it catch up with those that have already arrived.
    pub fn set_permission_loader(&self, loader: Weak<dyn PermissionLoader>) {
        *self.inner.permission_gate.0.lock() = Some(loader);
    }
}

impl Inner {
    pub(crate) async fn wait_for_permissions(&self, arrival: Arrival) -> Result<(), ManagerError> {
        let loader = self.permission_gate.0.lock().as_ref().and_then(Weak::upgrade);
        let Some(loader) = loader else { return Ok(()) };
        tokio::select! {
            biased;
            loaded = loader.catch_up(arrival) => Ok(loaded?),
            () = self.shutdown.sleep(MAX_WAIT) => {
                if self.stopping() {
                    return Err(ManagerError::ShuttingDown);
                }
                tracing::warn!("new contents wait, because the database is slow to return the permissions");
                Err(ManagerError::CatalogAway)
            }
        }
    }
}
