//! A query's text together with its parse, which all steps of a search share.

use std::fmt;
use std::ops::Range;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

use super::mode::page;
use super::query::Linguist;
use crate::query::{About, HistoryKind, ParseOptions, Query, QueryError, Source, ValueTerm};
use crate::search::results::response::{SearchError, SearchRequest};
use crate::search::snapshots::past::has_past_revision;

const YEAR: Duration = Duration::from_secs(365 * 24 * 3600);

/// A query that is parsed at most once, on first use. Clones share the parse. Relative dates in the query count from
/// the time at which it was created.
///
/// An invalid query is classified too; only the methods that need its tree fail. Pass the query to
/// [`Search::with_parsed`](crate::search::Search::with_parsed), so that the search does not parse it again.
///
/// ```
/// use aeterna_index::query::HistoryKind;
/// use aeterna_index::search::ParsedQuery;
///
/// let parsed = ParsedQuery::new("type:diff retry timeout:5s");
/// assert_eq!(parsed.history_kind(), Some(HistoryKind::Diff));
/// assert_eq!(parsed.query()?.options.timeout, Some(std::time::Duration::from_secs(5)));
/// # Ok::<(), aeterna_index::search::SearchError>(())
/// ```
#[derive(Clone)]
pub struct ParsedQuery(Arc<Shared>);

struct Shared {
    source: Source<'static>,
    created: SystemTime,
    query: OnceLock<Result<Query, QueryError>>,
}

impl ParsedQuery {
    /// Wraps the text of a query. This does not parse it yet.
    pub fn new(text: impl Into<String>) -> Self {
        let text: String = text.into();
        let source = Source::new(text);
        Self(Arc::new(Shared { source, created: SystemTime::now(), query: OnceLock::new() }))
    }

    /// Returns this query if it has exactly this text, and a new query otherwise.
    #[must_use]
    pub fn for_text(&self, text: &str) -> Self {
        if self.text() == text { self.clone() } else { Self::new(text) }
    }

    /// Returns the query as typed.
    pub fn text(&self) -> &str {
        self.0.source.text()
    }

    fn options(&self) -> ParseOptions<'static> {
        ParseOptions { now: self.0.created, ..ParseOptions::new(&Linguist) }
    }

    fn outcome(&self) -> &Result<Query, QueryError> {
        self.0.query.get_or_init(|| self.0.source.parse(&self.options()))
    }

    /// Returns the tree, the options and the alerts of the query.
    ///
    /// # Errors
    /// Returns an error if the query is invalid.
    pub fn query(&self) -> Result<&Query, SearchError> {
        self.outcome().as_ref().map_err(|error| error.clone().into())
    }

    /// Returns the kind of documents that the query searches; code by default.
    pub fn about(&self) -> About {
        self.0.source.about(&self.options())
    }

    /// Returns the kind of results if the query searches the history.
    pub fn history_kind(&self) -> Option<HistoryKind> {
        self.0.source.history_kind(&self.options())
    }

    /// Returns whether the query has `patterntype:question`.
    pub fn is_question(&self) -> bool {
        self.0.source.is_question(&self.options())
    }

    /// Returns whether the query has `in:`, `patterntype:ast`, `file:has.owner(…)` or `select:value.…`.
    pub fn has_structure(&self) -> bool {
        self.0.source.has_structure(&self.options())
    }

    /// Returns the groups or variables by which matches can be counted, such as `1` and `$NAME`.
    pub fn captures(&self) -> Vec<String> {
        let atoms = super::query::compile(self).map(|compiled| compiled.atoms).unwrap_or_default();
        let mut counted = atoms.iter().filter(|atom| atom.positive && atom.in_content);
        counted
            .find_map(|atom| {
                Some(crate::search::verify::structure::captures(atom)).filter(|all| !all.is_empty())
            })
            .unwrap_or_default()
    }

    pub(crate) fn value_terms(&self) -> Vec<ValueTerm> {
        self.0.source.value_terms(&self.options())
    }

    /// Returns the name of each set in the query, with the position of its term.
    pub fn named_sets(&self) -> Vec<(String, Range<usize>)> {
        self.0.source.named_sets(&self.options())
    }

    /// Returns whether the query has `repo:` or `org:` without a negation directly before it.
    pub fn names_repositories(&self) -> bool {
        self.0.source.names_repositories(&self.options())
    }

    /// Returns whether the query has a `rev:` with a commit id, an ancestor or a date.
    pub fn names_past_revision(&self) -> bool {
        self.has_qualifiers()
            && self.outcome().as_ref().is_ok_and(|query| has_past_revision(&query.root))
    }

    /// Returns whether the results change with time alone, as those of `updated:<30d` do.
    pub fn depends_on_time(&self) -> bool {
        let later = ParseOptions { now: self.0.created + YEAR, ..self.options() };
        self.has_qualifiers() && *self.outcome() != self.0.source.parse(&later)
    }

    /// A check of the text alone, so that most queries whose results are cached are never interpreted.
    fn has_qualifiers(&self) -> bool {
        self.text().contains(':')
    }

    /// Splits a `type:any` query into one query for each kind of document that supports its qualifiers.
    ///
    /// # Errors
    /// Returns an error if the query is invalid, or if no kind supports all of its qualifiers.
    pub fn of_each_kind(&self) -> Result<Vec<(About, Self)>, SearchError> {
        let if_valid = |text: String| {
            let parsed = Self::new(text);
            parsed.outcome().is_ok().then_some(parsed)
        };
        Ok(self.0.source.of_each_kind(self.query()?, &self.options(), if_valid)?)
    }

    /// Like [`page_of`](crate::search::page_of), but uses this parse if it is of the request's text.
    ///
    /// # Errors
    /// Returns an error if the request's query is invalid.
    pub fn page_of(&self, request: &SearchRequest) -> Result<usize, SearchError> {
        let parsed = self.for_text(&request.query);
        Ok(page(&parsed.query()?.options, request))
    }
}

impl fmt::Debug for ParsedQuery {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("ParsedQuery").field(&self.text()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::TicketKind;
    use crate::search::Visible;

    #[test]
    fn a_parse_is_shared_only_for_the_same_text() {
        let parsed = ParsedQuery::new("needle count:3");
        let (same, other) = (parsed.for_text("needle count:3"), parsed.for_text("needle count:4"));
        assert!(std::ptr::eq(parsed.query().unwrap(), same.query().unwrap()));
        assert_ne!(parsed.query().unwrap(), other.query().unwrap());
        let page = |text: &str| parsed.page_of(&SearchRequest::new(text, Visible::All)).ok();
        assert_eq!(page("needle count:3"), Some(3));
        assert_eq!(page("needle count:4"), Some(4));
        assert_eq!(page("needle count:none"), None);
    }

    #[test]
    fn an_invalid_query_is_classified() {
        let parsed = ParsedQuery::new("type:issue set:core repo:a count:none");
        assert!(matches!(parsed.query(), Err(SearchError::Query { .. })));
        assert_eq!(parsed.about(), About::Tickets(TicketKind::Issue));
        assert_eq!(parsed.named_sets(), [("core".to_owned(), 11..19)]);
        assert!(parsed.names_repositories() && !parsed.is_question());
    }

    #[test]
    fn classifying_a_query_does_not_interpret_it() {
        let parsed = ParsedQuery::new("/ne+dle/");
        assert_eq!((parsed.about(), parsed.history_kind()), (About::Code, None));
        assert!(!parsed.is_question() && !parsed.depends_on_time());
        assert!(!parsed.names_past_revision() && !parsed.names_repositories());
        assert!(parsed.0.query.get().is_none());
    }

    #[test]
    fn only_relative_dates_depend_on_time() {
        assert!(ParsedQuery::new("needle updated:<30d").depends_on_time());
        assert!(!ParsedQuery::new("needle updated:>2020-01-01").depends_on_time());
        assert!(!ParsedQuery::new("needle lang:go").depends_on_time());
    }
}
