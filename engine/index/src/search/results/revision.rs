//! Chooses the revision by which every interface names a file that the default branch lacks.

use aeterna_query::past::is_past;

use crate::document::RevisionName;
use crate::search::compile::query::CompiledFilter;
use crate::search::running::shared::{ABBREVIATED_COMMIT, Running};
use crate::search::verify::verifier::Verified;

impl Running<'_> {
    /// Returns the [`other_revision`](super::finding::Finding::other_revision) of a document, among the kept
    /// revisions.
    pub(crate) fn other_revision(
        &self,
        verified: &Verified,
        keep: &dyn Fn(&str) -> bool,
    ) -> Option<String> {
        // These results are named by their commit or their pull request.
        if self.query.history.is_some() || self.query.pull_requests {
            return None;
        }
        let segment = &self.segments[verified.segment as usize];
        let id = self.repository_of(verified);
        let live = segment.loaded.live.of(id)?;
        let has_document = |name: &RevisionName| {
            live.get(name).is_some_and(|all| all.contains(verified.document)) && keep(name)
        };
        if let Some(mounted) = segment.mount {
            let pins = mounted.revisions.iter().filter(|(own, _)| has_document(own));
            let pinning = Vec::from_iter(pins.flat_map(|(_, pinning)| pinning));
            if pinning.contains(&mounted.mount.parent.default_revision()) {
                return None;
            }
            return self.preferred_revision(pinning).cloned();
        }
        let snapshot = segment.snapshot;
        let default = snapshot.infos.get(&id)?.default_branch.as_ref();
        if default.or_else(|| snapshot.main_revision(id)).is_some_and(has_document) {
            return None;
        }
        let names = Vec::from_iter(live.keys().filter(|name| has_document(name)));
        let name = self.preferred_revision(names)?;
        if !snapshot.is_past(id, name) || !is_past(name) {
            return Some(name.clone());
        }
        // A date or `main~3` may name another commit by the time the file is read.
        let revision = snapshot.manifest.repositories.get(&id)?.revisions.get(name)?;
        Some(revision.commit.chars().take(ABBREVIATED_COMMIT).collect())
    }

    /// Returns the first by name of the revisions that the query asks for, or else of all.
    fn preferred_revision<'n>(&self, names: Vec<&'n RevisionName>) -> Option<&'n RevisionName> {
        let is_wanted = |name: &str| {
            self.query.filters.iter().any(
                |filter| matches!(filter, CompiledFilter::Revision(wanted, _) if wanted.is_match(name)),
            )
        };
        names.into_iter().min_by_key(|name| (!is_wanted(name), *name))
    }
}
