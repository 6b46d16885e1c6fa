//! Advice for `rev:at.time(…)` with a branch that does not exist.

use aeterna_index::search::{Gap, GapReason};
use aeterna_node_api::search::SearchAnswer;
use aeterna_query::{PastRevision, Qualifier};
use time::OffsetDateTime;

use super::Advisor;

impl Advisor<'_> {
    /// Corrects the reason for a date on an unknown branch, which the index reports as a branch without old commits.
    pub(super) fn name_unknown_branches(&self, answer: &mut SearchAnswer) {
        let code = GapReason::NoCommitThatOld.as_str();
        for skipped in answer.skipped.iter_mut().filter(|skipped| skipped.reason == code) {
            let gaps: Option<Vec<Gap>> =
                skipped.items.iter().map(|dated| self.unknown_branch(dated)).collect();
            if let Some(gap) = gaps.into_iter().flatten().next() {
                skipped.message = gap.message;
            }
        }
    }

    /// Searches the branch of a dated revision itself, and returns the gap that says that it is unknown.
    fn unknown_branch(&self, dated: &str) -> Option<Gap> {
        let revision = PastRevision::parse(dated, OffsetDateTime::now_utc().unix_timestamp())?;
        if revision.before.is_none() || revision.start == "HEAD" {
            return None;
        }
        let scope = self.typed().for_text(&self.typed().repository_scope());
        let at_branch = scope.with_filter(&Qualifier::Revision.with(&revision.start));
        let (_, response) = self.run(self.probe(at_branch, 1))?;
        response.skipped.into_iter().find(|gap| {
            gap.reason == GapReason::RevisionNotIndexed
                && gap.names().any(|name| name == revision.start)
        })
    }
}
