//! Shares the watches of the process between its folders.
//!
//! The system limits the watches of a user, and editors and build tools need them too. A folder without a watcher compares
//! all stamps instead. If it stays in use, it takes the watches of folders that were not used meanwhile.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError, Weak};

use crate::system::{Watcher, user_limits};

/// The process takes at most one in this many of the user's watches and watchers.
const SHARE: usize = 4;
const MAX_WATCHERS: usize = 32;
/// Number of refreshes after which a folder asks for a watcher again. One search refreshes a folder fewer times in a row,
/// so folders that are used in turn do not take each other's watches.
const FIRST_PAUSE: u32 = 4;
/// The pause doubles, up to this, whenever a new watcher does not last.
const LONGEST_PAUSE: u32 = 1_024;

pub(crate) static OF_PROCESS: LazyLock<Arc<Budget>> = LazyLock::new(Arc::default);

#[derive(Clone, Copy)]
pub(crate) struct Limits {
    pub(crate) watches: usize,
    pub(crate) watchers: usize,
}

#[derive(Default)]
pub(crate) struct Budget {
    holders: Mutex<Vec<Holder>>,
    /// Orders the uses of folders.
    clock: AtomicU64,
}

struct Holder {
    /// The folder has only a weak reference, so that removing the holder closes the watcher.
    watcher: Arc<Watcher>,
    root: PathBuf,
    watches: usize,
    used_at: u64,
}

impl Budget {
    fn holders(&self) -> MutexGuard<'_, Vec<Holder>> {
        self.holders.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now(&self) -> u64 {
        self.clock.fetch_add(1, Ordering::Relaxed)
    }

    /// Returns a new watcher if there is room for its watches without the folders that are deleted, or unused since
    /// `idle_since`.
    fn grant(
        &self,
        root: &Path,
        watches: usize,
        limits: Limits,
        idle_since: u64,
    ) -> Option<Weak<Watcher>> {
        let mut holders = self.holders();
        holders.retain(Holder::exists);
        holders.sort_by_key(|holder| holder.used_at);
        let has_room = |kept: &[Holder]| {
            kept.len() < limits.watchers && watches_in(kept) + watches <= limits.watches
        };
        let idle = holders.partition_point(|holder| holder.used_at < idle_since);
        let evicted = (0..=idle).find(|evicted| has_room(&holders[*evicted..]))?;
        holders.drain(..evicted);
        let watcher = Arc::new(Watcher::new()?);
        let granted = Arc::downgrade(&watcher);
        holders.push(Holder { watcher, root: root.to_owned(), watches, used_at: self.now() });
        Some(granted)
    }
}

impl Holder {
    fn exists(&self) -> bool {
        self.root.is_dir()
    }

    fn has(&self, watcher: &Weak<Watcher>) -> bool {
        std::ptr::eq(Arc::as_ptr(&self.watcher), watcher.as_ptr())
    }
}

fn watches_in(holders: &[Holder]) -> usize {
    holders.iter().map(|holder| holder.watches).sum()
}

/// One folder's part of a [`Budget`].
pub(crate) struct Allowance {
    budget: Arc<Budget>,
    limits: Limits,
    watcher: Weak<Watcher>,
    /// Number of refreshes since the folder lost its watcher or asked for one, and the time of the first.
    waited: u32,
    waiting_since: u64,
    pause: u32,
}

impl Allowance {
    /// `max_watches` limits all folders of the budget together.
    pub(crate) fn new(budget: Arc<Budget>, root: &Path, max_watches: usize) -> Self {
        let user = user_limits();
        let limits = Limits {
            watches: max_watches.min(user.watches / SHARE),
            watchers: MAX_WATCHERS.min(user.watchers / SHARE),
        };
        let watcher = budget.grant(root, 1, limits, 0).unwrap_or_default();
        Self { budget, limits, watcher, waited: 0, waiting_since: 0, pause: FIRST_PAUSE }
    }

    pub(crate) fn watcher(&self) -> Option<Arc<Watcher>> {
        self.watcher.upgrade()
    }

    /// Records a use of the folder, which needs this many watches. Returns whether it still has the watcher of its last
    /// use. Otherwise it has none, or a new one.
    pub(crate) fn renew(&mut self, root: &Path, watches: usize) -> bool {
        let now = self.budget.now();
        if let Some(own) = self.budget.holders().iter_mut().find(|one| one.has(&self.watcher)) {
            (own.used_at, self.pause) = (now, FIRST_PAUSE);
            return true;
        }
        if self.waited == 0 {
            self.waiting_since = now;
        }
        self.waited += 1;
        if self.waited >= self.pause {
            self.waited = 0;
            if let Some(new) = self.budget.grant(root, watches, self.limits, self.waiting_since) {
                (self.watcher, self.pause) = (new, (self.pause * 2).min(LONGEST_PAUSE));
            }
        }
        false
    }

    /// Records the number of the folder's watches. Gives its watcher up if they do not fit.
    pub(crate) fn resize(&mut self, watches: usize) {
        let mut holders = self.budget.holders();
        let Some(own) = holders.iter_mut().find(|one| one.has(&self.watcher)) else { return };
        let grows = watches > std::mem::replace(&mut own.watches, watches);
        if grows && watches_in(&holders) > self.limits.watches {
            holders.retain(Holder::exists);
            if watches_in(&holders) > self.limits.watches {
                holders.retain(|one| !one.has(&self.watcher));
            }
        }
    }

    pub(crate) fn give_up(&mut self) {
        self.budget.holders().retain(|one| !one.has(&self.watcher));
        self.watcher = Weak::new();
    }
}

impl Drop for Allowance {
    fn drop(&mut self) {
        self.give_up();
    }
}
