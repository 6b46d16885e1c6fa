//! Detects what nodes of earlier releases leave out of their answers without saying so.

use aeterna_cluster::name::ShardId;
use aeterna_index::query::ErrorCode;
use aeterna_index::search::{ParsedQuery, SearchError, SkipReason, Skipped, Summary, is_cursor_of};

use super::plan::shard_names;
use super::{GatherError, Gathering, Message, PartFailure};

/// The version of all releases whose replicas have no git mirrors.
const WITHOUT_MIRRORS: &str = "0.1.0";

impl Gathering<'_> {
    /// Returns whether a message shows that its node cannot search the history or the structure of code, or list
    /// results in file order. An older node either refuses such a query, or runs it as a ranked search for text.
    pub(super) fn lacks_feature(&self, part: &Message) -> bool {
        let is_recent = || {
            let parsed = self.request.parsed();
            parsed.history_kind().is_some() || parsed.has_structure()
        };
        match part {
            Message::Begin(begin) => {
                let shards = self.cluster.manager().index().count();
                is_recent() && !is_cursor_of(&begin.pinned, self.request, shards)
            }
            Message::Failed(PartFailure::Refused(GatherError::Refused(refusal))) => {
                let codes = [
                    ErrorCode::NotSupportedHere,
                    ErrorCode::UnknownQualifier,
                    ErrorCode::InvalidValue,
                ];
                codes.iter().any(|code| code.as_str() == refusal.body.code) && is_recent()
            }
            Message::Ranked(ranked) if self.request.file_order.is_some() => {
                ranked.iter().any(|one| one.key.file_position().is_none())
            }
            _ => false,
        }
    }

    /// Fails if a node has sent results in rank order, and the whole search can still start again in that order.
    pub(super) fn refuse_file_order(&self, part: &Message) -> Result<(), SearchError> {
        let after = self.request.file_order.as_ref();
        let is_start = self.last.is_none() && after.is_some_and(|one| one.repository().is_none());
        if !is_start || !matches!(part, Message::Ranked(_)) {
            return Ok(());
        }
        Err(SearchError::Query {
            code: ErrorCode::NotSupportedHere.as_str().to_owned(),
            message: "a node of an earlier release cannot list results in file order".to_owned(),
            position: None,
            rewrite: None,
        })
    }

    /// Marks the answer of a replica without mirrors as incomplete if it could not look for a tag. Such a node reports
    /// only that it lacks the name, and that report is dropped if another node has the name.
    pub(super) fn report_unsearched_tags(&self, source: usize, summary: &mut Summary) {
        if !may_lack_tag(&self.request.parsed(), &summary.skipped) {
            return;
        }
        let assignment = &self.plan.assignments[source];
        let (node, map) = (&assignment.node, self.cluster.map());
        if self.cluster.version_of(node).as_deref() != Some(WITHOUT_MIRRORS) {
            return;
        }
        let owner = |shard: u32| map.shard(ShardId(shard))?.owner.as_ref();
        let copies = assignment.shards.keys().copied().filter(|shard| owner(*shard) != Some(node));
        let items = shard_names(copies);
        if !items.is_empty() {
            let message = format!(
                "{node} runs an earlier release, whose replicas cannot search tags that are not indexed"
            );
            summary.complete = false;
            summary.skipped.push(Skipped { reason: SkipReason::ShardUnavailable, message, items });
        }
    }
}

/// Returns whether a node has not found a name that it would have looked for in its mirrors. A node reports the
/// failed lookup of a commit id, an ancestor or a date itself.
fn may_lack_tag(query: &ParsedQuery, skipped: &[Skipped]) -> bool {
    let unknown = skipped.iter().filter(|one| one.reason == SkipReason::RevisionNotIndexed);
    unknown.flat_map(|one| &one.items).any(|name| !name.contains(['*', '?', '{']))
        && query.names_repositories()
        && query.history_kind().is_none()
        && !query.names_past_revision()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_plain_name_in_selected_repositories_may_be_a_tag() {
        let lacks = |query: &str, reason, item: &str| {
            let skipped = Skipped { reason, message: String::new(), items: vec![item.to_owned()] };
            may_lack_tag(&ParsedQuery::new(query), &[skipped])
        };
        let unknown = SkipReason::RevisionNotIndexed;
        assert!(lacks("needle repo:shop rev:v1", unknown, "v1"));
        assert!(!lacks("needle repo:shop rev:v1", SkipReason::IndexStale, "shop"));
        assert!(!lacks("needle rev:v1", unknown, "v1"));
        assert!(!lacks("needle repo:shop rev:v*", unknown, "v*"));
        assert!(!lacks("needle repo:shop rev:main~1", unknown, "main~1"));
    }
}
