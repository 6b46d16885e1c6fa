//! How a search waits for pages that are only in cold storage, and what it answers without them.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::budget::Budget;
use super::turns::Turns;
use crate::remote::wait::Waiter;
use crate::residency::Faults;
use crate::search::gaps::gap::{Gap, GapReason};
use crate::search::results::response::{Relation, SearchOutcome};

/// A search ends with the results that it has once its time is too short for this many waits like the last one.
const RESERVED_WAITS: u32 = 4;
/// One long wait does not end a search that has more time than this.
const MAX_RESERVED: Duration = Duration::from_millis(500);

/// The waits of one search, on all of its threads.
pub(crate) struct Fetches {
    turns: Arc<Turns>,
    faults: Arc<Faults>,
    budget: Mutex<Option<Arc<Budget>>>,
    /// The first file that could not be read.
    failure: Mutex<Option<PathBuf>>,
}

impl Fetches {
    pub(crate) fn new(turns: Arc<Turns>) -> Self {
        Self { turns, faults: Arc::default(), budget: Mutex::default(), failure: Mutex::default() }
    }

    /// Limits further waits by a budget, and returns it.
    pub(crate) fn limit_by(&self, budget: Budget) -> Arc<Budget> {
        Arc::clone(self.budget.lock().insert(Arc::new(budget)))
    }

    pub(crate) fn time_left(&self) -> Duration {
        self.budget.lock().as_ref().map_or(Duration::ZERO, |budget| budget.time_left())
    }

    pub(crate) fn failure(&self) -> Option<PathBuf> {
        self.failure.lock().clone()
    }

    pub(crate) fn forget_failure(&self) {
        *self.failure.lock() = None;
    }
}

impl Waiter for Fetches {
    fn faults(&self) -> Arc<Faults> {
        Arc::clone(&self.faults)
    }

    /// A stalled bucket leaves half of the time for searching the other shards again.
    fn begin(&self) -> Duration {
        self.turns.lend();
        self.time_left() / 2
    }

    fn end(&self, waited: Duration) {
        self.turns.reclaim();
        if let Some(budget) = &*self.budget.lock() {
            budget.stop_unless_left(MAX_RESERVED.min(waited * RESERVED_WAITS));
        }
    }

    fn has_given_up(&self) -> bool {
        self.failure.lock().is_some() || self.time_left().is_zero()
    }

    fn note_failure(&self, path: &Path) {
        self.failure.lock().get_or_insert_with(|| path.to_owned());
    }
}

pub(crate) fn not_fetched(shards: &[u32]) -> Gap {
    let message = "parts of the index are being restored, and cold storage did not deliver them \
                   intact and in time; ask again in a moment";
    Gap::new(GapReason::ShardRestoring, message).with_shards(shards.iter().copied())
}

/// Marks the response of a search that has ended at a failed read. The order of further results is not known.
pub(crate) fn cut_short(mut response: SearchOutcome, why: Gap) -> SearchOutcome {
    let counts = &mut response.counts;
    for count in [&mut counts.matches, &mut counts.lines, &mut counts.documents] {
        count.relation = Relation::GreaterOrEqual;
    }
    response.skipped.push(why);
    SearchOutcome { complete: false, facets: None, next: None, pinned: String::new(), ..response }
}
