//! Cache of policy evaluations by caller.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;

use super::class::{Class, View};
use super::entities::Principal;
use super::error::PolicyError;
use super::layer::Verdict;
use super::per_caller::PerCaller;
use super::resource::Resource;
use crate::action::Action;
use crate::caller::Caller;

/// Maximum number of cached verdicts per caller.
const MAX_VERDICTS: usize = 512;

/// Cache for the latest callers of one set of policies. It needs no invalidation, because a set never changes.
#[derive(Default)]
pub(super) struct Known(PerCaller<(), Result<Arc<KnownCaller>, Arc<PolicyError>>>);

pub(super) struct KnownCaller {
    pub(super) principal: Principal,
    verdicts: Mutex<HashMap<Key, Verdict>>,
}

/// Everything that a verdict depends on besides the caller: a layer of an action's policies, and the attributes it
/// reads.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Key {
    action: Action,
    layer: usize,
    about: About,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum About {
    Repository(Class<String, Vec<String>>),
    Tenant(String),
    Cluster,
}

impl Key {
    /// Returns `None` for resources that are seldom looked up twice.
    pub(super) fn new(
        (action, layer): (Action, usize),
        resource: &Resource<'_>,
        view: &View,
    ) -> Option<Self> {
        let about = match resource {
            Resource::Repository(_) if view.tells_all_apart() => return None,
            Resource::Repository(one) => About::Repository(view.class(one).to_owned()),
            Resource::Tenant(name) => About::Tenant((*name).to_owned()),
            Resource::Cluster => About::Cluster,
            Resource::Request(_) => return None,
        };
        Some(Self { action, layer, about })
    }
}

impl Known {
    pub(super) fn of(
        &self,
        caller: &Caller,
        find: impl FnOnce(&Caller) -> Result<Principal, PolicyError>,
    ) -> Result<Arc<KnownCaller>, Arc<PolicyError>> {
        self.0.get(caller, (), |caller, ()| {
            let principal = find(caller)?;
            Ok(Arc::new(KnownCaller { principal, verdicts: Mutex::default() }))
        })
    }
}

impl KnownCaller {
    /// Returns the cached verdict, or evaluates and caches it.
    pub(super) fn verdict(
        &self,
        key: Key,
        judge: impl FnOnce() -> Result<Verdict, PolicyError>,
    ) -> Result<Verdict, PolicyError> {
        if let Some(verdict) = self.verdicts.lock().get(&key) {
            return Ok(verdict.clone());
        }
        let verdict = judge()?;
        let mut known = self.verdicts.lock();
        if known.len() >= MAX_VERDICTS {
            known.clear();
        }
        known.insert(key, verdict.clone());
        Ok(verdict)
    }
}
