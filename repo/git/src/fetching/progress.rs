//! Tracks the progress of gix while it receives a pack.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use aeterna_repo_model::repository::{Phase, Progress};
use gix::progress::{Count, Id, MessageLevel, NestedProgress, Step, StepShared, Unit};

/// Received bytes of the pack (`gix_pack::bundle::write::ProgressId::ReadPackBytes`).
const READ_PACK_BYTES: Id = *b"BWRB";
/// Received objects of the pack (`gix_pack::index::write::ProgressId::IndexObjects`).
const INDEX_OBJECTS: Id = *b"IWIO";
/// Objects with resolved deltas (`gix_pack::index::write::ProgressId::ResolveObjects`).
const RESOLVE_OBJECTS: Id = *b"IWRO";

#[derive(Default)]
struct Counter {
    done: StepShared,
    total: AtomicUsize,
}

impl Counter {
    fn done(&self) -> u64 {
        self.done.load(Ordering::Relaxed) as u64
    }

    fn total(&self) -> Option<u64> {
        Some(self.total.load(Ordering::Relaxed) as u64).filter(|total| *total > 0)
    }
}

#[derive(Default)]
pub(crate) struct Counters {
    bytes: Arc<Counter>,
    objects: Arc<Counter>,
    resolved: Arc<Counter>,
}

impl Counters {
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes.done()
    }

    pub(crate) fn activity(&self) -> u64 {
        self.bytes.done() + self.objects.done() + self.resolved.done()
    }

    pub(crate) fn progress(&self) -> Progress {
        if self.resolved.done() > 0 {
            let total = self.resolved.total();
            return Progress::new(Phase::Resolving, self.resolved.done(), total, self.bytes());
        }
        match self.objects.total() {
            Some(total) => {
                Progress::new(Phase::Fetching, self.objects.done(), Some(total), self.bytes())
            }
            None => Progress::new(Phase::Fetching, self.bytes(), None, self.bytes()),
        }
    }
}

/// Node in gix's tree of progress. Nodes with known ids count into [`Counters`].
pub(crate) struct Meter {
    counters: Arc<Counters>,
    id: Id,
    own: Arc<Counter>,
}

impl Meter {
    pub(crate) fn new(counters: Arc<Counters>) -> Self {
        Self { counters, id: gix::progress::UNKNOWN, own: Arc::default() }
    }
}

impl Count for Meter {
    fn set(&self, step: Step) {
        self.own.done.store(step, Ordering::Relaxed);
    }

    fn step(&self) -> Step {
        self.own.done.load(Ordering::Relaxed)
    }

    fn inc_by(&self, step: Step) {
        self.own.done.fetch_add(step, Ordering::Relaxed);
    }

    fn counter(&self) -> StepShared {
        self.own.done.clone()
    }
}

impl gix::Progress for Meter {
    fn init(&mut self, max: Option<Step>, _unit: Option<Unit>) {
        if let Some(max) = max {
            self.own.total.store(max, Ordering::Relaxed);
        }
    }

    fn set_max(&mut self, max: Option<Step>) -> Option<Step> {
        self.init(max, None);
        None
    }

    fn set_name(&mut self, _name: String) {}

    fn name(&self) -> Option<String> {
        None
    }

    fn id(&self) -> Id {
        self.id
    }

    fn message(&self, _level: MessageLevel, _message: String) {}
}

impl NestedProgress for Meter {
    type SubProgress = Self;

    fn add_child(&mut self, name: impl Into<String>) -> Self {
        self.add_child_with_id(name, gix::progress::UNKNOWN)
    }

    fn add_child_with_id(&mut self, _name: impl Into<String>, id: Id) -> Self {
        let own = match id {
            READ_PACK_BYTES => Arc::clone(&self.counters.bytes),
            INDEX_OBJECTS => Arc::clone(&self.counters.objects),
            RESOLVE_OBJECTS => Arc::clone(&self.counters.resolved),
            _ => Arc::default(),
        };
        Self { counters: self.counters.clone(), id, own }
    }
}
