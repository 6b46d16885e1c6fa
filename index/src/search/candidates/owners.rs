//! Answers `file:has.owner(…)`.

use super::finder::Finder;
use crate::IndexError;
use crate::bits::Bits;
use crate::owners::is_owner;
use crate::search::gaps::gap::{Gap, GapReason};
use crate::search::results::response::SKIPPED_ITEMS;
use crate::search::running::pace::Pace;
use crate::search::running::shared::Running;
use crate::search::snapshots::selection::{Selected, selected};
use crate::shard::owners::Owners;

pub(crate) const OWNERS_UNKNOWN: &str = "the owners of some files are not known: `CODEOWNERS` is too \
    large, or the repository is indexed in parts";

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

/// Names the selected repositories whose owners are not known.
pub(crate) fn reason(Running { query, request, snapshots, .. }: Running) -> Option<Gap> {
    let is_unknown = |one: &Selected| {
        !matches!(one.snapshot.owners(one.state.info.id), Ok(Owners::Read(_) | Owners::Absent))
    };
    let unknown = query
        .asks_for_owners()
        .then(|| selected(query, &request.visible, snapshots, is_unknown))?;
    let names = unknown.iter().take(SKIPPED_ITEMS).map(|one| one.state.info.name.clone());
    (!unknown.is_empty())
        .then(|| Gap::new(GapReason::OwnersUnknown, OWNERS_UNKNOWN).with_names(names))
}
