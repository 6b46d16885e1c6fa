//! Finds the versions of a file: the documents that the revisions of one repository have at one path.
//!
//! A search that [folds versions](crate::search::SearchRequest::folds_versions) returns the first of them that matches.
//! Nothing here reads a text.

use std::cmp::Ordering;

use super::order::Candidate;
use super::segment::SegmentCandidates;
use crate::IndexError;
use crate::bits::Bits;
use crate::document::RepositoryId;
use crate::rounds;
use crate::search::compile::query::{Compiled, CompiledFilter};
use crate::search::running::shared::Running;
use crate::shard::Snapshot;
use crate::sort::SharedSort;

/// Taken from the score of a [demoted](SegmentCandidates::demoted) document. It far exceeds the range of all scores.
pub(crate) const DEMOTION: f32 = 1_000.0;

/// The document that a revision has at a path.
pub(crate) struct Version<'a> {
    revision: &'a str,
    pub(crate) candidate: Candidate,
}

/// Returns whether a score is that of a file which ranks last because its default branch has no match.
pub fn is_demoted(score: f32) -> bool {
    score < -DEMOTION / 2.0
}

/// Orders branches and tags by the numbers in their names, highest first, so that `release/10` precedes `release/9`.
/// Names without numbers, such as `develop`, come before all others.
pub fn newest_revision_first(a: &str, b: &str) -> Ordering {
    let is_numbered = |name: &str| numbers_in(name).next().is_some();
    is_numbered(a)
        .cmp(&is_numbered(b))
        .then_with(|| numbers_in(b).cmp(numbers_in(a)))
        .then_with(|| a.cmp(b))
}

fn numbers_in(name: &str) -> impl Iterator<Item = u64> {
    name.split(|c: char| !c.is_ascii_digit()).filter_map(|digits| digits.parse::<u64>().ok())
}

fn has_several_revisions(snapshot: &Snapshot, id: RepositoryId) -> bool {
    snapshot.manifest.repositories.get(&id).is_some_and(|state| state.revisions.len() > 1)
}

impl SegmentCandidates<'_> {
    /// Returns the value of [`Self::off_main`].
    pub(super) fn find_off_main(&self) -> Option<Bits> {
        if self.mount.is_some() || self.left.is_empty() {
            return None;
        }
        let mut off_main = Bits::none(self.left.len());
        let mut on_main = Bits::none(self.left.len());
        for id in &self.loaded.segment.meta.repositories {
            if !has_several_revisions(self.snapshot, *id) {
                continue;
            }
            let documents = self.view.documents_in(*id);
            off_main.insert_range(documents.start, documents.end);
            if let Some(main) = self.snapshot.main_revision(*id)
                && let Some(revisions) = self.loaded.live.of(*id)
                && let Some(documents) = revisions.get(main)
            {
                on_main.insert_all(documents);
            }
        }
        off_main.and_not(&on_main);
        off_main.and(&self.left);
        (!off_main.is_empty()).then_some(off_main)
    }

    /// Returns the documents that rank below all others. A query that selects revisions prefers none of them.
    pub(crate) fn demoted(&self, query: &Compiled) -> Option<&Bits> {
        let off_main = self.off_main.as_ref()?;
        let is_revision = |filter: &CompiledFilter| matches!(filter, CompiledFilter::Revision(..));
        if query.filters.iter().any(is_revision) { None } else { Some(off_main) }
    }
}

impl<'a> Running<'a> {
    /// Returns whether the search folds versions, and may find any.
    pub(crate) fn has_versions(&self) -> bool {
        self.segments.iter().any(|segment| segment.off_main.is_some())
    }

    pub(crate) fn is_off_main(&self, candidate: Candidate) -> bool {
        let off_main = self.segments[candidate.segment as usize].off_main.as_ref();
        off_main.is_some_and(|documents| documents.contains(candidate.document))
    }

    /// Returns whether the index leaves a document as a candidate, even if the order has not reached its segment.
    pub(crate) fn may_match(&self, candidate: Candidate) -> Result<bool, IndexError> {
        let segment = &self.segments[candidate.segment as usize];
        let read = rounds::complete(segment.read_lists(self.query))?;
        Ok(read.may.contains(candidate.document) && segment.is_candidate(candidate.document))
    }

    /// Returns the versions of a file that pass the filters, with its own: the main revision's, and then the newest.
    pub(crate) fn versions_of(&self, file: Candidate) -> Vec<Version<'a>> {
        let segments: &'a [SegmentCandidates<'a>] = self.segments;
        let own = &segments[file.segment as usize];
        let id = own.repository_of(file.document);
        if own.mount.is_some() || !has_several_revisions(own.snapshot, id) {
            return Vec::new();
        }
        let path = own.view.path(file.document);
        let mut versions: Vec<Version<'a>> = Vec::new();
        for (segment, number) in segments.iter().zip(0_u32..) {
            let Some(revisions) = segment.loaded.live.of(id) else { continue };
            if segment.mount.is_some() || segment.left.is_empty() {
                continue;
            }
            let documents = segment.view.documents_at(segment.view.documents_in(id), path);
            for document in documents.filter(|document| segment.left.contains(*document)) {
                let candidate = Candidate { segment: number, document };
                let holders = revisions.iter().filter(|(_, held)| held.contains(document));
                versions.extend(holders.map(|(name, _)| Version { revision: name, candidate }));
            }
        }
        let main = own.snapshot.main_revision(id).map(String::as_str);
        versions.order_by(|a, b| {
            let by_main = (Some(a.revision) != main).cmp(&(Some(b.revision) != main));
            by_main.then_with(|| newest_revision_first(a.revision, b.revision))
        });
        versions
    }

    /// Returns the revisions whose versions of a result may match too. Those before its own are known not to match.
    pub(crate) fn other_versions(&self, result: Candidate) -> Result<Vec<String>, IndexError> {
        if !self.has_versions() {
            return Ok(Vec::new());
        }
        let versions = self.versions_of(result);
        let own = versions.iter().position(|one| one.candidate == result).unwrap_or(0);
        let (decided, rest) = versions.split_at(own);
        let mut revisions = Vec::new();
        for Version { revision, candidate } in rest {
            let is_decided =
                *candidate == result || decided.iter().any(|one| one.candidate == *candidate);
            if !is_decided && self.may_match(*candidate)? {
                revisions.push((*revision).to_owned());
            }
        }
        Ok(revisions)
    }

    /// Returns the indexed revisions of a repository, if a person can choose among several.
    pub(crate) fn revisions_to_choose(&self, id: RepositoryId) -> Vec<&'a str> {
        let Some(snapshot) = self.snapshot_of(id) else { return Vec::new() };
        let Some(state) = snapshot.manifest.repositories.get(&id) else { return Vec::new() };
        if state.revisions.len() < 2 || snapshot.folders.contains(&id) {
            return Vec::new();
        }
        let names = state.revisions.keys().map(String::as_str);
        names.filter(|name| !snapshot.is_past(id, name)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn revisions_are_ordered_by_their_numbers() {
        let expected = ["develop", "REL_17_STABLE", "REL_10_STABLE", "REL9_6_STABLE", "v9.5"];
        let mut names = expected;
        names.reverse();
        names.sort_by(|a, b| newest_revision_first(a, b));
        assert_eq!(names, expected);
    }
}
