//! Adds the packages and versions to results.

use std::collections::BTreeMap;

use aeterna_query::ValueOf;

use super::Found;
use super::compile::value_of;
use super::revisions::Revision;
use crate::search::compile::query::CompiledFilter;
use crate::search::results::finding::Finding;
use crate::search::results::response::FacetValue;
use crate::search::running::shared::Running;
use crate::search::verify::verifier::{Interrupted, Verified, Verifier};

impl Running<'_> {
    /// Completes the results of one document: a single one, or one for each pull request.
    pub(crate) fn describe_dependencies(
        &self,
        verifier: &mut Verifier,
        verified: &Verified,
        results: &mut [Finding],
    ) -> Result<(), Interrupted> {
        let all = verifier.shown_entries(verified.segment, verified.document)?;
        let segment = &self.segments[verified.segment as usize];
        let revisions = segment.revisions_with(self.query, verified.document);
        for result in results {
            let number = result.pull_request.as_ref().map(|one| one.number);
            let own = entries_in(&all, &revisions, |one| {
                one.pull_request().map(|it| it.number) == number
            });
            // Another branch may have the same manifest with another lock file.
            let has_entries = |name: &str| own.iter().any(|found| found.is_in(name));
            if number.is_none()
                && let Some(narrowed) = self.describe_in(verified, &has_entries)?
            {
                (result.commit, result.branches) = (narrowed.commit, narrowed.branches);
                result.other_revision = narrowed.other_revision;
                result.indexed_at = narrowed.indexed_at;
            }
            let shown = own.iter().take(self.matches_of_result());
            result.dependencies = shown.map(|found| found.entry.clone()).collect();
            let mut counts = BTreeMap::<String, u64>::new();
            match &self.query.counted {
                Some(of @ (ValueOf::Package | ValueOf::Version)) => {
                    let is_named = self.query.has_several_packages();
                    for found in own {
                        *counts.entry(value_of(&found.entry, of, is_named)).or_default() += 1;
                    }
                }
                Some(ValueOf::Revision) => {
                    for filter in &self.query.filters {
                        let CompiledFilter::Revision(_, name) = filter else { continue };
                        let passes =
                            |one: &Revision| segment.revision_passes(filter, one) == Some(true);
                        let mut there = entries_in(&all, &revisions, passes);
                        there.dedup_by_key(|found| found.entry.range.start);
                        counts.insert(name.clone(), there.len() as u64);
                    }
                }
                _ => continue,
            }
            let counts = counts.into_iter().filter(|(_, count)| *count > 0);
            result.values =
                Some(counts.map(|(value, count)| FacetValue { value, count }).collect());
        }
        Ok(())
    }
}

/// Returns the entries that match in any of the kept revisions.
fn entries_in<'f>(
    all: &'f [Found],
    revisions: &[Revision],
    keep: impl Fn(&Revision) -> bool,
) -> Vec<&'f Found> {
    let kept = Vec::from_iter(revisions.iter().filter(|one| keep(one)));
    all.iter().filter(|found| kept.iter().any(|one| found.is_in(one.name))).collect()
}
