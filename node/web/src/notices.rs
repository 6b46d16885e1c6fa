//! Decides which of an answer's alerts and gaps the search page shows, and how prominently.

use aeterna_index::search::{CONTENT_ELSEWHERE, GapCause, GapReason};
use aeterna_node_api::account_links::NOT_LINKED;
use aeterna_node_api::pasted::PastedKind;
use aeterna_node_api::query::parts;
use aeterna_node_api::search::{SearchNotice, Skipped, Span};
use aeterna_node_api::similar::OTHER_SPELLING;
use aeterna_node_api::visitors::NOT_SIGNED_IN;
use aeterna_query::{Qualifier, Query};

use super::code::message;
use super::frame::Html;
use super::links;

/// The qualifiers with which a query may ask for the very files that are not indexed.
const OF_FILES: [Qualifier; 6] = [
    Qualifier::Path,
    Qualifier::File,
    Qualifier::Is,
    Qualifier::Symbol,
    Qualifier::Author,
    Qualifier::Updated,
];

/// An alert or error about the query, with a suggested rewrite.
pub struct Advice {
    pub message: Html,
    /// The parts of the query before, in and after the range that the advice refers to.
    pub query: Option<[String; 3]>,
    pub rewrite: Option<(String, String)>,
}

impl Advice {
    pub fn new(query: &Query, alert: SearchNotice) -> Self {
        let marked = |Span { start, end }| parts(query.text(), start, end).map(str::to_owned);
        let rewrite =
            alert.rewrite.map(|rewrite| (links::in_order(links::search(&rewrite), query), rewrite));
        Self { message: message(&alert.message), query: alert.position.map(marked), rewrite }
    }
}

#[derive(Default)]
pub struct Notices {
    /// Alerts that point at a part of the query or offer another query. Each gets a line.
    pub alerts: Vec<Advice>,
    /// The other alerts, which share one line.
    pub remarks: Vec<Html>,
    /// Queries with other spellings of a name, each after its link.
    pub spellings: Vec<(String, String)>,
    pub gaps: Vec<Skipped>,
    /// Sentences about forges on which the visitor has no linked account.
    pub unlinked: Vec<String>,
    /// The link to the sign-in, if a search without one has found nothing.
    pub sign_in: Option<String>,
    /// Sentences about files and repositories that every such search leaves out. They are shown on request.
    pub routine: Vec<Html>,
    /// Whether some of these sentences are about whole repositories.
    pub lacks_repositories: bool,
}

impl Notices {
    /// Files and repositories that stay unindexed concern an answer only if it is empty, or if the query may aim at them.
    pub fn new(
        query: &Query,
        alerts: Vec<SearchNotice>,
        gaps: Vec<Skipped>,
        has_results: bool,
    ) -> Self {
        let is_aimed = query.has_structure() || OF_FILES.into_iter().any(|one| query.has(one));
        let (mut notices, is_unaffected) = (Self::default(), has_results && !is_aimed);
        let is_broad = has_results && !query.names_repositories();
        for gap in gaps {
            let is_routine = match gap.cause() {
                Some(
                    GapCause::Failed
                    | GapCause::WithoutPullRequests
                    | GapCause::PullRequestsWithheld,
                ) => is_broad,
                _ => is_unaffected && gap.reason == GapReason::FileNotIndexed.as_str(),
            };
            notices.lacks_repositories |= is_routine && gap.cause().is_some();
            match is_routine {
                true => notices.routine.push(message(&gap.sentence())),
                false => notices.gaps.push(gap),
            }
        }
        // The heading of the results says that the text was taken as pasted.
        for alert in alerts.into_iter().filter(|alert| PastedKind::of_notice(alert).is_none()) {
            if is_unaffected && alert.code == CONTENT_ELSEWHERE {
                notices.routine.push(message(&alert.message));
            } else if is_broad && Some(alert.code.as_str()) == GapCause::WithoutIssues.alert_code()
            {
                notices.routine.push(message(&alert.message));
                notices.lacks_repositories = true;
            } else if Some(alert.code.as_str()) == GapCause::Stale.alert_code() {
                // Only the first remark is shown without a click.
                notices.remarks.insert(0, message(&alert.message));
            } else if alert.code == NOT_SIGNED_IN {
                notices.sign_in = Some(links::sign_in(&links::search(query.text())));
            } else if alert.code == NOT_LINKED {
                notices.unlinked.push(alert.message);
            } else if alert.code == OTHER_SPELLING && alert.rewrite.is_some() {
                notices.spellings.extend(Advice::new(query, alert).rewrite);
            } else if alert.rewrite.is_none() && alert.position.is_none() {
                notices.remarks.push(message(&alert.message));
            } else {
                notices.alerts.push(Advice::new(query, alert));
            }
        }
        notices
    }
}

#[cfg(test)]
mod tests {
    use aeterna_index::search::{Gap, new_query};

    use super::*;

    #[test]
    fn files_that_are_never_indexed_warn_only_where_they_may_matter() {
        let warns = |query: &str, reason, has_results| {
            let gaps = vec![Skipped::from(Gap::new(reason, "left out"))];
            let notices = Notices::new(&new_query(query), Vec::new(), gaps, has_results);
            assert_eq!(notices.gaps.len() + notices.routine.len(), 1);
            notices.routine.is_empty()
        };
        assert!(!warns("type:diff lease", GapReason::FileNotIndexed, true));
        assert!(warns("type:diff lease", GapReason::FileNotIndexed, false));
        assert!(warns("type:diff lease path:api", GapReason::FileNotIndexed, true));
        assert!(warns("type:diff lease", GapReason::ShardTimeout, true));
    }
}
