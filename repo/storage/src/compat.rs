//! Former public names, which stay usable. New code uses the names that they refer to.

use crate::{ColdFailure, ColdStorage};

pub use crate::{
    AuditProblem as Problem, ColdFailure as ColdTrouble, CollectedGarbage as Collected,
    ManifestScope as Place, ScopeGarbage as PlaceGarbage, Verification as Verified,
};

impl ColdStorage {
    pub fn trouble(&self) -> Option<ColdFailure> {
        self.ongoing_failure()
    }
}
