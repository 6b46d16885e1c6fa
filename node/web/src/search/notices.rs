//! Decides which of an answer's notes a page shows, and how prominently.

use aeterna_index::search::{CONTENT_ELSEWHERE, GapCause, GapReason};
use aeterna_node_api::account_links::NOT_LINKED;
use aeterna_node_api::notes::{ABOVE_RESULTS, FLAG_DEFINITION, Note};
use aeterna_node_api::pasted::PastedKind;
use aeterna_node_api::query::parts;
use aeterna_node_api::search::{SearchNotice, Skipped, Span};
use aeterna_node_api::similar::OTHER_SPELLING;
use aeterna_node_api::visitors::NOT_SIGNED_IN;
use aeterna_query::{Qualifier, Query};
use askama::Template;

use crate::code::{self, message};
use crate::frame::Html;
use crate::links;

/// The qualifiers with which a query may ask for the very files that are not indexed.
const OF_FILES: [Qualifier; 6] = [
    Qualifier::Path,
    Qualifier::File,
    Qualifier::Is,
    Qualifier::Symbol,
    Qualifier::Author,
    Qualifier::Updated,
];

/// Number of repositories that a note names.
pub(crate) const NAMED: usize = 3;

/// An error in the query, with a suggested rewrite.
pub(crate) struct Advice {
    pub message: Html,
    /// The parts of the query before, in and after the range that the advice refers to.
    pub query: Option<[String; 3]>,
    pub rewrite: Option<(String, String)>,
}

impl Advice {
    pub(crate) fn new(query: &Query, alert: SearchNotice) -> Self {
        let marked = |Span { start, end }| parts(query.text(), start, end).map(str::to_owned);
        let rewrite =
            alert.rewrite.map(|rewrite| (links::in_order(links::search(&rewrite), query), rewrite));
        Self { message: message(&alert.message), query: alert.position.map(marked), rewrite }
    }
}

/// A note as a page shows it.
pub(crate) struct Shown {
    pub sentence: Html,
    /// Whether it says that results may be missing.
    pub warns: bool,
    /// Whether it is about a forge on which the visitor has no linked account.
    pub is_unlinked: bool,
    /// A link to another query, and its text.
    pub rewrite: Option<(String, String)>,
}

impl Shown {
    /// `query` is the query of the answer, if that is a search.
    pub(crate) fn new(note: Note, query: Option<&Query>) -> Self {
        let is_of_default_branches =
            query.is_some_and(|query| !query.names_revision() && !query.searches_pull_requests());
        // The sentence leads to the line that this rewrite would find.
        let has_link = is_of_default_branches && note.code == FLAG_DEFINITION;
        let is_unlinked = note.code == NOT_LINKED;
        Self {
            sentence: code::note(&note, is_of_default_branches),
            warns: note.is_gap || is_unlinked,
            is_unlinked,
            rewrite: match (note.rewrite, query) {
                (Some(rewrite), Some(query)) if !has_link => {
                    Some((links::in_order(links::search(&rewrite), query), rewrite))
                }
                _ => None,
            },
        }
    }
}

/// The notes above results or counts.
#[derive(Default, Template)]
#[template(path = "notes.html")]
pub(crate) struct Notes {
    /// Precedes the first warning.
    label: &'static str,
    first: Vec<Shown>,
    folded: Vec<Shown>,
}

impl Notes {
    fn new(label: &'static str, mut notes: Vec<Note>, query: Option<&Query>) -> Self {
        Note::put_first(&mut notes);
        let mut first = Vec::from_iter(notes.into_iter().map(|note| Shown::new(note, query)));
        // An answer that lacks results must say so without a click.
        if let Some(warning) = first.iter().position(|note| note.warns) {
            first[..=warning].rotate_right(1);
        }
        let folded = first.split_off(first.len().min(ABOVE_RESULTS));
        Self { label, first, folded }
    }

    pub(crate) fn of_counts(alerts: &[SearchNotice], gaps: &[Skipped]) -> Self {
        Self::new("Not everything was counted", Note::all(alerts, gaps, NAMED), None)
    }
}

#[derive(Default)]
pub(crate) struct Notices {
    pub notes: Notes,
    /// Queries with other spellings of a name, each after its link.
    pub spellings: Vec<(String, String)>,
    /// The link to the sign-in, if a search without one has found nothing.
    pub sign_in: Option<String>,
    /// Notes about files and repositories that every such search leaves out. They are shown on request.
    pub routine: Vec<Shown>,
    /// Whether some of these notes are about whole repositories.
    pub lacks_repositories: bool,
}

impl Notices {
    /// Files and repositories that stay unindexed concern an answer only if it is empty, or if the query may aim at them.
    pub(crate) fn new(
        query: &Query,
        mut alerts: Vec<SearchNotice>,
        gaps: Vec<Skipped>,
        has_results: bool,
    ) -> Self {
        // An exclusion, such as `-is:test`, aims at no file.
        let is_aimed = query.has_structure()
            || query.tokens().iter().any(|token| {
                !token.is_negated && token.qualifier.is_some_and(|one| OF_FILES.contains(&one))
            });
        let mut notices = Self::default();
        let is_unaffected = has_results && !is_aimed;
        let is_broad = has_results && !query.names_repositories();
        // The heading of the results says that the text was taken as pasted.
        alerts.retain(|alert| PastedKind::of_notice(alert).is_none());
        alerts.sort_by_key(|alert| alert.rewrite.is_none() && alert.position.is_none());
        let mut notes = Vec::new();
        for note in Note::all(&alerts, &gaps, NAMED) {
            let code = note.code.as_str();
            let is_of_repositories = Some(code) == GapCause::WithoutIssues.alert_code()
                || matches!(
                    note.cause,
                    Some(
                        GapCause::Failed
                            | GapCause::Archived
                            | GapCause::WithoutPullRequests
                            | GapCause::PullRequestsWithheld
                    )
                );
            let is_of_files =
                [CONTENT_ELSEWHERE, GapReason::FileNotIndexed.as_str()].contains(&code);
            if is_of_repositories && is_broad || is_of_files && is_unaffected {
                notices.lacks_repositories |= is_of_repositories;
                notices.routine.push(Shown::new(note, Some(query)));
            } else if code == NOT_SIGNED_IN {
                notices.sign_in = Some(links::sign_in(&links::search(query.text())));
            } else if code == OTHER_SPELLING && note.rewrite.is_some() {
                notices.spellings.extend(Shown::new(note, Some(query)).rewrite);
            } else {
                notes.push(note);
            }
        }
        Self { notes: Notes::new("Results may be missing", notes, Some(query)), ..notices }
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
            assert_eq!(notices.notes.first.len() + notices.routine.len(), 1);
            notices.routine.is_empty()
        };
        assert!(!warns("type:diff lease", GapReason::FileNotIndexed, true));
        assert!(!warns("lease -is:test -path:api", GapReason::FileNotIndexed, true));
        assert!(warns("type:diff lease", GapReason::FileNotIndexed, false));
        assert!(warns("type:diff lease path:api", GapReason::FileNotIndexed, true));
        assert!(warns("type:diff lease", GapReason::ShardTimeout, true));
    }

    #[test]
    fn two_notes_are_shown_and_a_warning_is_the_first() {
        let alert = |code: &str| SearchNotice::new(code, code);
        let alerts = ["one", "two", "three", NOT_LINKED].map(alert).to_vec();
        let html = Notices::new(&new_query("a"), alerts, Vec::new(), true).notes.to_string();
        let (shown, folded) = html.split_once("<details").unwrap();
        assert!(shown.contains("Results may be missing") && shown.contains("One."), "{html}");
        assert!(folded.contains("2 more notes") && folded.contains("Three."), "{html}");
    }
}
