//! Detects what nodes of earlier releases leave out of their answers without saying so.

use aeterna_cluster::name::ShardId;
use aeterna_index::search::{Gap, GapReason, SearchFailure, SourceSummary, cursor_fits};
use aeterna_query::{ErrorCode, Query};

use super::long_lists;
use super::plan::Assignment;
use super::releases::{has_replicas_without_mirrors, has_test_filter};
use super::{GatherFailure, Gathering, NodeFailure, NodeMessage};

impl Gathering<'_> {
    /// Returns whether a message shows that its node cannot search the history, pull requests or the structure of code, select
    /// tests, or list results in file order. An older node refuses such a query, or runs it as a ranked search for text.
    pub(super) fn lacks_feature(&self, assignment: &Assignment, part: &NodeMessage) -> bool {
        let is_recent = || {
            let parsed = self.request.query();
            parsed.history_kind().is_some()
                || parsed.searches_pull_requests()
                || parsed.has_structure()
        };
        match part {
            NodeMessage::Begin(begin) => {
                let shards = self.cluster.manager().index().count();
                is_recent() && {
                    let query = long_lists::shortened(self.cluster, self.lists, assignment);
                    let sent =
                        self.request.with_query(query.unwrap_or_else(|| self.request.query()));
                    !cursor_fits(&begin.pinned, &sent, &sent.query(), shards)
                }
            }
            NodeMessage::Failed(NodeFailure::Refused(GatherFailure::Refused(refusal))) => {
                let codes = [
                    ErrorCode::NotSupportedHere,
                    ErrorCode::UnknownQualifier,
                    ErrorCode::InvalidValue,
                ];
                codes.iter().any(|code| code.as_str() == refusal.body.code)
                    && (is_recent() || has_test_filter(&self.request.query()))
            }
            NodeMessage::Ranked(ranked) if self.request.file_order().is_some() => {
                ranked.iter().any(|one| one.key.file_position().is_none())
            }
            _ => false,
        }
    }

    /// Fails if a node has sent results in rank order, and the whole search can still start again in that order.
    pub(super) fn refuse_file_order(&self, part: &NodeMessage) -> Result<(), SearchFailure> {
        let after = self.request.file_order();
        let is_start = self.last.is_none() && after.is_some_and(|one| one.repository().is_none());
        if !is_start || !matches!(part, NodeMessage::Ranked(_)) {
            return Ok(());
        }
        Err(SearchFailure::Query {
            code: ErrorCode::NotSupportedHere.as_str().to_owned(),
            message: "a node of an earlier release cannot list results in file order".to_owned(),
            position: None,
            rewrite: None,
        })
    }

    /// Marks the answer of a replica without mirrors as incomplete if it could not look for a tag. Such a node reports
    /// only that it lacks the name, and that report is dropped if another node has the name.
    pub(super) fn report_unsearched_tags(&self, source: usize, summary: &mut SourceSummary) {
        if !may_lack_tag(&self.request.query(), &summary.skipped) {
            return;
        }
        let assignment = &self.plan.assignments[source];
        let (node, map) = (&assignment.node, self.cluster.map());
        if !has_replicas_without_mirrors(self.cluster, node) {
            return;
        }
        let owner = |shard: u32| map.shard(ShardId(shard))?.owner.as_ref();
        let copies = assignment.shards.keys().copied().filter(|shard| owner(*shard) != Some(node));
        let copies: Vec<u32> = copies.collect();
        if !copies.is_empty() {
            let message = format!(
                "{node} runs an earlier release, whose replicas cannot search tags that are not indexed"
            );
            summary.complete = false;
            summary
                .skipped
                .push(Gap::new(GapReason::ShardUnavailable, message).with_shards(copies));
        }
    }
}

/// Returns whether a node has not found a name that it would have looked for in its mirrors. A node reports the
/// failed lookup of a commit id, an ancestor or a date itself.
fn may_lack_tag(query: &Query, skipped: &[Gap]) -> bool {
    let unknown = skipped.iter().filter(|one| one.reason.broad() == GapReason::RevisionNotIndexed);
    unknown.flat_map(Gap::names).any(|name| !name.contains(['*', '?', '{']))
        && query.names_repositories()
        && query.history_kind().is_none()
        && !query.names_past_revision()
}

#[cfg(test)]
mod tests {
    use aeterna_index::search::new_query;

    use super::*;

    #[test]
    fn only_a_plain_name_in_selected_repositories_may_be_a_tag() {
        let lacks = |query: &str, reason, item: &str| {
            let skipped = Gap::new(reason, "").with_names([item]);
            may_lack_tag(&new_query(query), &[skipped])
        };
        let unknown = GapReason::RevisionNotIndexed;
        assert!(lacks("needle repo:shop rev:v1", unknown, "v1"));
        assert!(!lacks("needle repo:shop rev:v1", GapReason::IndexStale, "shop"));
        assert!(!lacks("needle rev:v1", unknown, "v1"));
        assert!(!lacks("needle repo:shop rev:v*", unknown, "v*"));
        assert!(!lacks("needle repo:shop rev:main~1", unknown, "main~1"));
    }
}
