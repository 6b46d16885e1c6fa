//! Cache of policy evaluations by caller.

use std::hash::RandomState;
use std::sync::Arc;

use lru::LruCache;
use parking_lot::Mutex;

use super::PolicyEvaluator;
use super::class::{AttributeView, Class};
use super::entities::Principal;
use super::error::PolicyError;
use super::layer::Verdict;
use super::per_caller::PerActor;
use super::resource::Resource;
use crate::action::Action;
use crate::caller::Actor;

const MAX_VERDICTS: usize = 512;

/// Verdicts for recent callers under one set of policies. The cache needs no invalidation, because a set of policies
/// never changes.
pub(super) type VerdictCache = PerActor<(), Result<Arc<CachedCaller>, PolicyError>>;

pub(super) struct CachedCaller {
    pub(super) principal: Principal,
    verdicts: Mutex<LruCache<VerdictKey, Verdict, RandomState>>,
}

/// Everything that a verdict depends on besides the caller: a layer of an action's policies, and the attributes it
/// reads.
type VerdictKey = (Action, usize, ResourceKey);

type StoredClass = Class<String, Vec<String>>;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum ResourceKey {
    Repository(Box<StoredClass>),
    /// The classes under the current name and under a former one.
    Renamed(Box<[StoredClass; 2]>),
    Tenant(String),
    Cluster,
}

impl ResourceKey {
    /// Returns `None` for resources that are seldom looked up twice.
    pub(super) fn of(
        principal: &Principal,
        resource: &Resource<'_>,
        former_name: Option<&str>,
        view: &AttributeView,
    ) -> Option<Self> {
        match resource {
            Resource::Repository(_) if view.distinguishes_all() => None,
            Resource::Repository(one) => {
                let current = view.class(principal, one).to_owned();
                let Some(name) = former_name else {
                    return Some(Self::Repository(Box::new(current)));
                };
                let former = view.former_class(principal, one, name).to_owned();
                Some(Self::Renamed(Box::new([current, former])))
            }
            Resource::Tenant(name) => Some(Self::Tenant((*name).to_owned())),
            Resource::Cluster => Some(Self::Cluster),
            Resource::Request(_) => None,
        }
    }
}

impl PolicyEvaluator {
    pub(super) fn cached(&self, caller: &Actor) -> Result<Arc<CachedCaller>, PolicyError> {
        self.known.get(caller, (), |caller, ()| {
            let principal = self.types.principal(caller)?;
            let verdicts = Mutex::new(LruCache::unbounded_with_hasher(RandomState::new()));
            Ok(Arc::new(CachedCaller { principal, verdicts }))
        })
    }
}

impl CachedCaller {
    pub(super) fn verdict(
        &self,
        key: VerdictKey,
        judge: impl FnOnce() -> Result<Verdict, PolicyError>,
    ) -> Result<Verdict, PolicyError> {
        if let Some(verdict) = self.verdicts.lock().get(&key) {
            return Ok(verdict.clone());
        }
        let verdict = judge()?;
        let mut known = self.verdicts.lock();
        known.put(key, verdict.clone());
        if known.len() > MAX_VERDICTS {
            known.pop_lru();
        }
        Ok(verdict)
    }
}
