//! The components of a server that a permission check reads.

use std::sync::Arc;

use aeterna_node_service::access::Access;
use aeterna_repo::RepoManager;

/// Implemented by the state of the handlers, which also holds the caches of searches and so is in a higher crate.
pub trait Server: Send + Sync {
    fn manager(&self) -> &RepoManager;
    fn access(&self) -> &Access;

    /// Returns whether access control is on, and this node has been unable for too long to learn of revoked tokens and
    /// removed repositories.
    fn is_isolated(&self) -> bool {
        false
    }
}

impl<T: Server + ?Sized> Server for Arc<T> {
    fn manager(&self) -> &RepoManager {
        T::manager(self)
    }

    fn access(&self) -> &Access {
        T::access(self)
    }

    fn is_isolated(&self) -> bool {
        T::is_isolated(self)
    }
}

impl<T: Server + ?Sized> Server for &T {
    fn manager(&self) -> &RepoManager {
        T::manager(self)
    }

    fn access(&self) -> &Access {
        T::access(self)
    }

    fn is_isolated(&self) -> bool {
        T::is_isolated(self)
    }
}
