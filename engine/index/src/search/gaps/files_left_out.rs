//! Counts the files that a query selects but that cannot be tested: submodules, files in Git LFS, and files whose last
//! change is unknown.
//!
//! Many repositories have submodules or use Git LFS. These make an answer incomplete only if `path:` selects them;
//! otherwise an alert counts them.

use std::collections::BTreeSet;

use aeterna_query::About;
use aeterna_query::tree::{Filter, Scope};

use crate::IndexError;
use crate::bits::Bits;
use crate::document::{OmitReason, RepositoryId};
use crate::search::candidates::finder::Finder;
use crate::search::candidates::segment::SegmentCandidates;
use crate::search::compile::query::{Atom, CompiledFilter};
use crate::search::gaps::cause::GapCause;
use crate::search::gaps::examples::first_files;
use crate::search::gaps::gap::Gap;
use crate::search::gaps::item::GapItem;
use crate::search::results::response::{Alert, SKIPPED_ITEMS};
use crate::search::running::pace::Pace;
use crate::search::submodules::paths::leads_into;
use crate::segment::has_binary_name;

/// Code of the alert that counts the submodules and the files in Git LFS that a search did not read.
pub const CONTENT_ELSEWHERE: &str = "content-elsewhere";

/// The documents of one segment.
#[derive(Default)]
pub(crate) struct FilesLeftOut {
    /// Submodules and files in Git LFS that `path:` selects.
    submodules: Vec<u32>,
    pointers: Vec<u32>,
    /// Number of other submodules and files in Git LFS that pass the filters.
    others: u64,
    /// The repositories of `others`, each with whether these are submodules. Empty for a query without filters.
    holders: Vec<(RepositoryId, bool)>,
    unknown_changes: Vec<u32>,
}

impl FilesLeftOut {
    /// Returns whether `path:` selects a submodule or a file in Git LFS.
    pub(crate) fn has_selected(&self) -> bool {
        !self.submodules.is_empty() || !self.pointers.is_empty()
    }
}

impl Finder<'_, '_> {
    /// `allowed` has the visible documents, and `left` those of them that pass the filters.
    pub(crate) fn files_left_out(
        &self,
        allowed: &Bits,
        left: &Bits,
        filters: &[Bits],
        paths: &[Bits],
        pace: &Pace,
    ) -> Result<FilesLeftOut, IndexError> {
        let mut files = FilesLeftOut::default();
        if self.query.about != About::Code || self.query.history.is_some() {
            return Ok(files);
        }
        if self.query.asks_for_changes() {
            files.unknown_changes = self.unknown_changes(allowed, filters, paths, pace)?;
        }
        if !left.is_empty() {
            self.count_elsewhere(left, filters, paths, &mut files);
        }
        Ok(files)
    }

    fn count_elsewhere(
        &self,
        left: &Bits,
        filters: &[Bits],
        paths: &[Bits],
        files: &mut FilesLeftOut,
    ) {
        let reads_text = self.query.searches_text() || self.query.asks_for_definitions();
        let is_place =
            |(_, atom): &(usize, &Atom)| atom.positive && matches!(atom.pattern.scope, Scope::Path);
        let places: Vec<(usize, &Atom)> =
            self.query.atoms.iter().enumerate().filter(is_place).collect();
        for (reason, documents) in self.view.omitted() {
            let is_submodule = *reason == OmitReason::Submodule && self.query.reports_submodules;
            // A search for dependencies names its pointers among the unread manifests.
            let is_pointer = *reason == OmitReason::LfsPointer && !self.query.dependencies;
            if !is_submodule && !is_pointer {
                continue;
            }
            let mut paths = paths.to_vec();
            let mut all = documents.clone();
            let mut named = Bits::none(all.len());
            let mut unnamed = Bits::none(all.len());
            all.and(left);
            for document in all.iter() {
                let path = self.view.path(document);
                if !is_submodule && has_binary_name(path) {
                    continue;
                }
                for (number, atom) in &places {
                    let is_inside = is_submodule && leads_into(atom, path);
                    if is_inside || reads_text && paths[*number].contains(document) {
                        paths[*number].insert(document);
                        named.insert(document);
                    }
                }
                if reads_text && !named.contains(document) {
                    unnamed.insert(document);
                }
            }
            let open = self.matches_with_any_content(filters, &paths);
            named.and(&open);
            unnamed.and(&open);
            let selected = if is_submodule { &mut files.submodules } else { &mut files.pointers };
            selected.extend(named.iter());
            files.others += u64::from(unnamed.count());
            if !self.query.filters.is_empty() {
                let holders = self.loaded.segment.meta.repositories.iter().filter(|id| {
                    let documents = self.view.documents_in(**id);
                    unnamed.any_in(documents.start, documents.end)
                });
                files.holders.extend(holders.map(|id| (*id, is_submodule)));
            }
        }
    }

    /// Returns the documents that might match, and whose last change is in a commit that was not read. Repositories
    /// whose changes are still being read are reported as a whole.
    fn unknown_changes(
        &self,
        allowed: &Bits,
        filters: &[Bits],
        paths: &[Bits],
        pace: &Pace,
    ) -> Result<Vec<u32>, IndexError> {
        let has_gaps = |id: &&RepositoryId| {
            let is_partial = self.snapshot.histories.get(id).is_some_and(|one| !one.is_complete());
            is_partial && !self.snapshot.history_pending(**id)
        };
        let mut unknown = Bits::none(self.documents());
        for id in self.loaded.segment.meta.repositories.iter().filter(has_gaps) {
            let changes = self.snapshot.changes(self.loaded, self.view)?;
            let documents = self.view.documents_in(*id);
            let documents = documents.filter(|one| changes.get(*one).is_none());
            documents.for_each(|one| unknown.insert(one));
        }
        unknown.and(allowed);
        if unknown.is_empty() {
            return Ok(Vec::new());
        }
        let mut filters = filters.to_vec();
        for (filter, passing) in self.query.filters.iter().zip(&mut filters) {
            if matches!(filter, CompiledFilter::Other(Filter::Author(_) | Filter::Updated(_))) {
                passing.or(&unknown);
            }
        }
        // Paths were tested only if a document passed the filters, so they are tested again.
        let mut paths = paths.to_vec();
        for (atom, matching) in self.query.atoms.iter().zip(&mut paths) {
            if !atom.in_path {
                continue;
            }
            for document in unknown.iter() {
                if atom.finds.is_match(self.view.path(document), pace).unwrap_or(true) {
                    matching.insert(document);
                }
            }
        }
        unknown.and(&self.matches_with_any_content(&filters, &paths));
        Ok(unknown.iter().collect())
    }
}

/// Names the first repositories that [`content_elsewhere`] counts, each with whether it has submodules.
pub(crate) fn unsearched(segments: &[SegmentCandidates]) -> Vec<(String, bool)> {
    let mut all = BTreeSet::new();
    for segment in segments {
        for (id, is_submodule) in &segment.left_out.holders {
            all.extend(segment.snapshot.infos.get(id).map(|info| (&info.name, *is_submodule)));
        }
    }
    all.into_iter().take(SKIPPED_ITEMS).map(|(name, kind)| (name.clone(), kind)).collect()
}

pub(crate) fn reasons(segments: &[SegmentCandidates]) -> impl Iterator<Item = Gap> {
    let sum = |count: fn(&FilesLeftOut) -> usize| -> u64 {
        segments.iter().map(|segment| count(&segment.left_out) as u64).sum()
    };
    let elsewhere = vec![
        GapItem::Omitted {
            count: sum(|files| files.submodules.len()),
            reason: OmitReason::Submodule,
        },
        GapItem::Omitted {
            count: sum(|files| files.pointers.len()),
            reason: OmitReason::LfsPointer,
        },
    ];
    let unknown = vec![GapItem::Files {
        count: sum(|files| files.unknown_changes.len()),
        cause: "older than a shallow clone, or than `indexing.history_commits`".to_owned(),
    }];
    let gap = |cause: GapCause, items: Vec<GapItem>| {
        cause.gap().with_items(items.into_iter().filter(|item| item.count() != Some(0)))
    };
    let selected = first_files(segments, |segment| {
        [segment.left_out.submodules.as_slice(), segment.left_out.pointers.as_slice()].concat()
    });
    let unchanged = first_files(segments, |segment| segment.left_out.unknown_changes.clone());
    let all = [
        gap(GapCause::TextElsewhere, elsewhere).with_files(selected),
        gap(GapCause::LastChangeUnknown, unknown).with_files(unchanged),
    ];
    all.into_iter().filter(|skipped| !skipped.items.is_empty())
}

pub(crate) fn alert(segments: &[SegmentCandidates]) -> Option<Alert> {
    alert_of(content_elsewhere(segments))
}

/// Counts the submodules and the files in Git LFS that do not make the answer incomplete.
pub(crate) fn content_elsewhere(segments: &[SegmentCandidates]) -> u64 {
    segments.iter().map(|segment| segment.left_out.others).sum()
}

pub(crate) fn alert_of(count: u64) -> Option<Alert> {
    let message = || {
        format!(
            "submodules and files in Git LFS are not searched; there are {count}, and `repo not-indexed` lists them"
        )
    };
    (count > 0).then(|| Alert::new(CONTENT_ELSEWHERE, message()))
}
