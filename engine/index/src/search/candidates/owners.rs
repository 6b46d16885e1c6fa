//! Answers `file:has.owner(…)`.

use super::finder::Finder;
use crate::IndexError;
use crate::bits::Bits;
use crate::owners::is_owner;
use crate::search::running::pace::Pace;
use crate::shard::owners::Owners;

/// Steps, as counted by `Pace`, for matching one path.
const PATH_STEPS: usize = 500;

impl Finder<'_, '_> {
    /// Returns the documents of `within` that have an owner. The set is exact unless a limit is reached.
    pub(crate) fn owned_by(
        &self,
        wanted: &str,
        within: &Bits,
        pace: &Pace,
    ) -> Result<Bits, IndexError> {
        let mut found = Bits::none(self.documents());
        for id in &self.loaded.segment.meta.repositories {
            let documents = self.view.documents_in(*id);
            if !within.any_in(documents.start, documents.end) {
                continue;
            }
            let Owners::Read(owners) = self.snapshot.owners(*id)? else { continue };
            if !owners.mentions(wanted) {
                continue;
            }
            for document in documents.filter(|document| within.contains(*document)) {
                if pace.take(PATH_STEPS).is_err() {
                    return Ok(found);
                }
                if owners.of(self.view.path(document)).iter().any(|one| is_owner(one, wanted)) {
                    found.insert(document);
                }
            }
        }
        Ok(found)
    }
}
