//! The released functions that take the text of a query, and [`ParsedQuery`]. They parse the text into a [`Query`].

#![allow(deprecated)]

use std::fmt;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

use aeterna_query::{About, Condition, HistoryKind, Interpretations, Query, QueryError, Together};

use crate::Scratch;
use crate::query::Query as ReleasedTree;
use crate::search::{
    Alert, Intent, PreparedQuery, SearchError, SearchFailure, SearchRequest, captures, cursor_fits,
    new_query, reads_as_sentence, results_per_page,
};

/// A query that is parsed at most once, on first use. Clones share the parse. Relative dates in the query count from
/// the time at which it was created.
///
/// An invalid query is classified too; only the methods that need its tree fail.
#[deprecated(note = "use `aeterna_query::Query`, from `new_query`")]
#[derive(Clone)]
pub struct ParsedQuery {
    query: Query,
    tree: Arc<OnceLock<Result<ReleasedTree, QueryError>>>,
}

impl From<Query> for ParsedQuery {
    fn from(query: Query) -> Self {
        Self { query, tree: Arc::default() }
    }
}

impl From<ParsedQuery> for Query {
    fn from(parsed: ParsedQuery) -> Self {
        parsed.query
    }
}

impl From<QueryError> for SearchError {
    fn from(error: QueryError) -> Self {
        SearchFailure::from(error).into()
    }
}

impl ParsedQuery {
    /// Wraps the text of a query. This does not parse it yet.
    pub fn new(text: impl Into<String>) -> Self {
        new_query(text).into()
    }

    /// Returns this query if it has exactly this text, and a new query otherwise.
    #[must_use]
    pub fn for_text(&self, text: &str) -> Self {
        if self.text() == text { self.clone() } else { Self::new(text) }
    }

    /// Returns the query as typed.
    pub fn text(&self) -> &str {
        self.query.text()
    }

    /// Returns the tree, the options and the alerts of the query.
    ///
    /// # Errors
    /// Returns an error if the query is invalid.
    pub fn query(&self) -> Result<&ReleasedTree, SearchError> {
        let tree = self.tree.get_or_init(|| self.query.tree().and_then(ReleasedTree::try_from));
        tree.as_ref().map_err(|error| error.clone().into())
    }

    /// Returns the kind of documents that the query searches; code by default.
    pub fn about(&self) -> About {
        self.query.about()
    }

    /// Returns the kind of results if the query searches the history.
    pub fn history_kind(&self) -> Option<HistoryKind> {
        self.query.history_kind()
    }

    /// Returns whether the query has `patterntype:question`.
    pub fn is_question(&self) -> bool {
        self.query.is_question()
    }

    /// Returns whether the query has `in:`, `patterntype:ast`, `file:has.owner(…)` or `select:value.…`.
    pub fn has_structure(&self) -> bool {
        self.query.has_structure()
    }

    /// Returns the groups or variables by which matches can be counted, such as `1` and `$NAME`.
    pub fn captures(&self) -> Vec<String> {
        captures(&self.query)
    }

    /// Returns the name of each set in the query, with the position of its term.
    pub fn named_sets(&self) -> Vec<(String, Range<usize>)> {
        self.query.named_sets()
    }

    /// Returns whether the query has `repo:` or `org:` without a negation directly before it.
    pub fn names_repositories(&self) -> bool {
        self.query.names_repositories()
    }

    /// Returns whether the query has a `rev:` with a commit id, an ancestor or a date.
    pub fn names_past_revision(&self) -> bool {
        self.query.names_past_revision() && self.query().is_ok()
    }

    /// Returns whether the results change with time alone, as those of `updated:<30d` do.
    pub fn depends_on_time(&self) -> bool {
        self.query.depends_on_time() && self.query().is_ok()
    }

    /// Splits a `type:any` query into one query for each kind of document that supports its qualifiers.
    ///
    /// # Errors
    /// Returns an error if the query is invalid, or if no kind supports all of its qualifiers.
    pub fn of_each_kind(&self) -> Result<Vec<(About, Self)>, SearchError> {
        self.query()?;
        let queries = self.query.of_each_kind()?.into_iter();
        Ok(queries.map(|(about, query)| (about, query.into())).collect())
    }

    /// Like [`page_of`], but uses this parse if it is of the request's text.
    ///
    /// # Errors
    /// Returns an error if the request's query is invalid.
    pub fn page_of(&self, request: &SearchRequest) -> Result<usize, SearchError> {
        let parsed = self.for_text(&request.query);
        parsed.query()?;
        Ok(results_per_page(request, &parsed.query)?)
    }
}

impl fmt::Debug for ParsedQuery {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("ParsedQuery").field(&self.text()).finish()
    }
}

impl PreparedQuery {
    /// Compiles a query.
    ///
    /// # Errors
    /// When the query is invalid.
    #[deprecated(note = "use `PreparedQuery::compile`")]
    pub fn new(text: &str) -> Result<Self, SearchError> {
        Ok(Self::compile(&new_query(text))?)
    }

    /// The parse from which the query was compiled.
    #[deprecated(note = "use `PreparedQuery::query`")]
    pub fn parsed(&self) -> &ParsedQuery {
        self.released.0.get_or_init(|| self.query().clone().into())
    }
}

/// Owns what [`PreparedQuery::parsed`] lends.
#[derive(Default)]
pub(crate) struct ReleasedParse(OnceLock<ParsedQuery>);

impl Scratch {
    /// Returns false if a search for the query would find nothing. It is much faster than the search.
    ///
    /// # Errors
    /// When the index cannot be read.
    #[deprecated(note = "use `Scratch::has_candidates`")]
    pub fn may_match(&self, query: &PreparedQuery) -> Result<bool, SearchError> {
        Ok(self.has_candidates(query)?)
    }
}

/// Returns the kind of documents that a query searches; code by default.
#[deprecated(note = "use `Query::about`")]
pub fn about(query: &str) -> About {
    new_query(query).about()
}

/// Returns the kind of results if a query searches the history.
#[deprecated(note = "use `Query::history_kind`")]
pub fn history_kind(query: &str) -> Option<HistoryKind> {
    new_query(query).history_kind()
}

/// Translates a query from the syntax of other search tools. Use this when the query as typed has no results.
#[deprecated(note = "use `Query::interpretations`")]
pub fn interpretations(query: &str) -> Interpretations {
    new_query(query).interpretations()
}

/// Returns the qualifiers that every result must satisfy.
#[deprecated(note = "use `Query::conditions_and_predicates`")]
pub fn conditions(query: &str) -> Vec<Condition> {
    new_query(query).conditions_and_predicates()
}

/// Returns both readings of several words in a row: as one text, and as words anywhere in a file.
#[deprecated(note = "use `Query::together`")]
pub fn together(query: &str) -> Option<Together> {
    new_query(query).together()
}

/// Queries that together search every kind of document.
#[deprecated(note = "use `Query::of_each_kind`")]
pub struct EachKind {
    /// One query for each kind.
    pub queries: Vec<(About, String)>,
    /// Hints about the original query.
    pub alerts: Vec<Alert>,
}

/// Splits a `type:any` query into one query for each kind of document.
///
/// # Errors
/// Returns an error if the query is invalid.
#[deprecated(note = "use `Query::of_each_kind`")]
pub fn of_each_kind(text: &str) -> Result<EachKind, SearchError> {
    let parsed = ParsedQuery::new(text);
    let queries = parsed.of_each_kind()?.into_iter();
    let queries = queries.map(|(about, query)| (about, query.text().to_owned())).collect();
    let alerts = parsed.query()?.alerts.iter().cloned().map(Alert::from).collect();
    Ok(EachKind { queries, alerts })
}

/// Returns whether the results of a query change with time alone, as those of `updated:<30d` do.
#[deprecated(note = "use `Query::depends_on_time`")]
pub fn depends_on_time(query: &str) -> bool {
    ParsedQuery::new(query).depends_on_time()
}

/// Returns whether a query has a `rev:` with a commit id, an ancestor or a date. Only a node with the repository's
/// history can answer it.
#[deprecated(note = "use `Query::names_past_revision`")]
pub fn names_past_revision(query: &str) -> bool {
    ParsedQuery::new(query).names_past_revision()
}

/// Classifies a query by its syntax alone: no pattern is compiled, and the values of qualifiers are not checked.
#[deprecated(note = "use `Intent::from(&Query)`")]
pub fn intent(query: &str) -> Intent {
    Intent::from(&new_query(query))
}

/// Returns whether a query reads like English rather than like a list of names.
#[deprecated(note = "use `reads_as_sentence`")]
pub fn is_sentence(query: &str) -> bool {
    reads_as_sentence(&new_query(query))
}

/// Returns the number of results per page that a request asks for. For definitions, it counts the documents that
/// contain them.
///
/// # Errors
/// Returns an error if the query is invalid.
#[deprecated(note = "use `results_per_page`")]
pub fn page_of(request: &SearchRequest) -> Result<usize, SearchError> {
    ParsedQuery::new(&request.query).page_of(request)
}

/// Returns whether a search for this request in `count` shards made the cursor.
#[deprecated(note = "use `cursor_fits`")]
pub fn is_cursor_of(cursor: &str, request: &SearchRequest, count: u32) -> bool {
    cursor_fits(cursor, request, &new_query(&request.query), count)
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
        assert!(parsed.tree.get().is_none());
    }

    #[test]
    fn functions_on_text_answer_as_released() {
        assert_eq!(about("type:issue crash"), About::Tickets(TicketKind::Issue));
        assert_eq!(history_kind("type:diff retry"), Some(HistoryKind::Diff));
        assert!(names_past_revision("a rev:main~2") && !names_past_revision("a rev:main"));
        assert_eq!(intent("patterntype:question retries"), Intent::Question);
        assert!(is_sentence("how are retries delayed"));
        assert_eq!(of_each_kind("type:any a").unwrap().queries[0].1, "type:file a");
        assert_eq!(PreparedQuery::new("/(a)b/").unwrap().parsed().captures(), ["1"]);
        let predicate = "a repo:has.file(path:b)";
        for error in
            [ParsedQuery::new(predicate).query().err(), PreparedQuery::new(predicate).err()]
        {
            assert!(
                matches!(error, Some(SearchError::Query { code, .. }) if code == "not-supported-here")
            );
        }
    }

    #[test]
    fn only_relative_dates_depend_on_time() {
        assert!(ParsedQuery::new("needle updated:<30d").depends_on_time());
        assert!(!ParsedQuery::new("needle updated:>2020-01-01").depends_on_time());
        assert!(!ParsedQuery::new("needle lang:go").depends_on_time());
    }
}
