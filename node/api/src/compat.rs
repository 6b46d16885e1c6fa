//! Released functions, as adapters on the current ones, and the decoding of what the JSON has only as text.

#![allow(deprecated)]

use aeterna_access::{Actor, Caller};
use aeterna_index::search::{self as engine, Finding, Gap, Intent, Match, MatchKind, new_query};
use aeterna_repo::collection::is_of_documents;

use crate::access::Me;
use crate::navigation::{REPOSITORY_ARCHIVED, REPOSITORY_STALE};
use crate::question::SearchMode;
use crate::report::Completeness;
use crate::result::write_finding;
use crate::search::{SearchAnswer, Skipped};

/// Prefix that turns a query into a question.
#[deprecated(note = "use `Query::as_question`")]
pub const QUESTION_PREFIX: &str = "patterntype:question ";

/// Writes a result as the JSON of a [`SearchResult`](crate::search::SearchResult).
#[deprecated(note = "use `write_finding`")]
pub fn write_result(found: &Match, into: &mut Vec<u8>) {
    let mut found = Finding::from(found.clone());
    if found.kind != MatchKind::Repository && is_of_documents(&found.repository.tenant) {
        found.decode_ticket();
    }
    write_finding(&found, into);
}

impl SearchAnswer {
    #[deprecated(note = "use `from_outcome`")]
    pub fn new(response: engine::SearchResponse, shards: u64) -> Self {
        Self::from_outcome(response.into(), shards)
    }
}

impl SearchMode {
    #[deprecated(note = "use `intent_for`")]
    pub fn intent(self, query: &str) -> Intent {
        self.intent_for(&new_query(query))
    }
}

impl Skipped {
    #[deprecated(note = "use `from_gap`")]
    pub fn shortened(skipped: engine::Skipped) -> Self {
        Self::from_gap(skipped.into())
    }

    pub(crate) fn decode(&self) -> Option<Gap> {
        Gap::decode(&self.reason, &self.message, &self.items)
    }
}

impl Completeness {
    /// Derives the value for a response that lacks it: a lookup, a count, or a search of an earlier release.
    pub fn decode(is_complete: bool, skipped: &[Skipped]) -> Self {
        let of_gap = |gap: &Skipped| match gap.reason.as_str() {
            REPOSITORY_ARCHIVED | REPOSITORY_STALE | "notPermitted" | "noScipIndex" => {
                Self::Indexed
            }
            _ => gap.decode().as_ref().map_or(Self::Truncated, Self::from),
        };
        Self::of_gaps(is_complete, skipped.iter().map(of_gap))
    }
}

impl From<engine::Skipped> for Skipped {
    fn from(skipped: engine::Skipped) -> Self {
        Gap::from(skipped).into()
    }
}

impl From<&Caller> for Me {
    fn from(caller: &Caller) -> Self {
        Self::from(&Actor::from(caller))
    }
}

/// Reads an item that [`Gap::rest`] wrote: the number of further items, and whether it is a lower bound.
pub(crate) fn rest_of(item: &str) -> Option<(u64, bool)> {
    let number = item.strip_prefix("and ")?.strip_suffix(" more")?;
    match number.strip_prefix("at least ") {
        Some(number) => Some((number.parse().ok()?, true)),
        None if number == "perhaps" => Some((0, true)),
        None => Some((number.parse().ok()?, false)),
    }
}

pub(crate) fn shard_of(item: &str) -> Option<u32> {
    item.strip_prefix("shard ")?.parse().ok()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use aeterna_index::search::{GapReason, SearchOutcome, SkipReason};
    use aeterna_index::{RepositoryId, RepositoryInfo, Ticket};
    use aeterna_repo::collection::{ISSUES, collection};
    use serde_json::Value;

    use super::*;

    fn written(tenant: String, path: &str, description: &str) -> Value {
        let repository = RepositoryInfo {
            id: RepositoryId(uuid::Uuid::nil()),
            tenant,
            name: "acme/shop".to_owned(),
            default_branch: None,
            fork: false,
            archived: false,
            public: true,
            license: None,
            part: None,
        };
        let empty = Match::from(Finding::new(MatchKind::Content, Arc::new(repository)));
        let found = Match { path: path.into(), description: description.to_owned(), ..empty };
        let mut bytes = Vec::new();
        write_result(&found, &mut bytes);
        serde_json::from_slice(&bytes).unwrap()
    }

    #[test]
    fn released_matches_are_written_as_tickets_and_values() {
        let ticket = Ticket { title: "Slow".to_owned(), ..Ticket::default() };
        let path = format!("{}/{}", Ticket::folder(7), ticket.name());
        let issue = written(collection("default", ISSUES), &path, "");
        assert_eq!(issue["type"], "issue");
        assert_eq!(issue["path"], "issues/7");
        assert_eq!(issue["page"]["title"], "Slow");

        let file = written("default".to_owned(), &path, r#"[{"value":"1.2","count":3}]"#);
        assert_eq!(file["type"], "content");
        assert_eq!(file["path"], path.as_str());
        assert_eq!(file["values"][0]["count"], 3);
    }

    #[test]
    fn released_responses_count_their_failed_shards() {
        let mut response = engine::SearchResponse::from(SearchOutcome::default());
        response.skipped.push(engine::Skipped {
            reason: SkipReason::ShardUnavailable,
            message: "node-2 does not answer".to_owned(),
            items: (0..12).map(|shard| format!("shard {shard}")).collect(),
        });
        let answer = SearchAnswer::new(response, 16);
        assert_eq!(answer.stats.shards.failed, 12);
        assert_eq!(Vec::from_iter(answer.skipped[0].shards()), Vec::from_iter(0..10));
        assert_eq!(answer.skipped[0].gap_reason(), Some(GapReason::ShardUnavailable));
    }
}
