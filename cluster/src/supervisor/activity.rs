//! Records the supervisor's current steps and recent failures, for the cluster's status.

use std::collections::BTreeMap;
use std::time::SystemTime;

use parking_lot::Mutex;

use crate::name::ShardId;

use super::steps::Step;

const FAILURES: usize = 32;
/// Maximum length in characters of a recorded failure message.
const FAILURE_LENGTH: usize = 400;

/// An operation on a shard that is running or will be retried.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ActiveStep {
    pub step: Step,
    pub since: SystemTime,
    /// Number of failures in a row.
    pub failures: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub at: SystemTime,
    pub what: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SupervisorStatus {
    pub doing: BTreeMap<ShardId, ActiveStep>,
    /// Recent failures, newest first.
    pub failures: Vec<Failure>,
    pub leads: bool,
}

#[derive(Default)]
pub(super) struct Activity(Mutex<SupervisorStatus>);

impl Activity {
    pub(super) fn begin(&self, shard: ShardId, step: Step) {
        let mut status = self.0.lock();
        let before = status.doing.get(&shard).filter(|active| active.step == step);
        let failures = before.map_or(0, |active| active.failures);
        let since = before.map_or_else(SystemTime::now, |active| active.since);
        status.doing.insert(shard, ActiveStep { step, since, failures });
    }

    pub(super) fn end(&self, shard: ShardId) {
        self.0.lock().doing.remove(&shard);
    }

    pub(super) fn fail(&self, shard: ShardId, error: &str) {
        let mut status = self.0.lock();
        let Some(active) = status.doing.get_mut(&shard) else { return };
        active.failures = active.failures.saturating_add(1);
        let what = format!("shard {shard}, {:?}: {error}", active.step);
        status.note(&what);
    }

    pub(super) fn note(&self, what: &str) {
        self.0.lock().note(what);
    }

    pub(crate) fn set_leads(&self, leads: bool) {
        self.0.lock().leads = leads;
    }

    pub(super) fn status(&self) -> SupervisorStatus {
        self.0.lock().clone()
    }
}

impl SupervisorStatus {
    fn note(&mut self, what: &str) {
        let what = what.chars().take(FAILURE_LENGTH).collect();
        self.failures.insert(0, Failure { at: SystemTime::now(), what });
        self.failures.truncate(FAILURES);
    }
}
