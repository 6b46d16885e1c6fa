//! A query as it passes through the program, and the questions that it answers.

use std::ops::Range;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

use super::advice::conditions::{Condition, conditions};
use super::advice::foreign_syntax::{Interpretations, has_foreign_syntax, interpretations};
use super::advice::together::{Together, together};
use super::editing::changes::Change;
use super::editing::sets::is_global_set;
use super::error::QueryError;
use super::interpreter::about::About;
use super::interpreter::history::HistoryKind;
use super::interpreter::past::may_be_tag;
use super::interpreter::predicates::Predicate;
use super::interpreter::structure::terms;
use super::options::{LanguageNames, ParseOptions};
use super::parse::{Source, Tree};
use super::patterns::names::NameMatch;
use super::syntax::lex::{self, Name};
use super::syntax::qualifiers::Qualifier;
use super::syntax::question::plain_words;
use super::syntax::tokens::{Token, tokens};
use super::tree::{Filter, Mode, QueryOptions};

const YEAR: Duration = Duration::from_secs(365 * 24 * 3600);

/// The text of a query with its tree, which is parsed at most once, on first use. Clones share the parse. Relative
/// dates count from the time at which the query was created.
///
/// An invalid query can be asked and changed too; only [`Self::tree`] fails.
#[derive(Clone, derive_more::Debug, derive_more::Display)]
#[debug("Query({:?})", self.text())]
#[display("{}", self.text())]
pub struct Query(Arc<Shared>);

struct Shared {
    source: Source<'static>,
    languages: &'static (dyn LanguageNames + Sync),
    created: SystemTime,
    tree: OnceLock<Result<Tree, QueryError>>,
    /// The changes that led from the typed text to this one, in order.
    changes: Vec<Change>,
    is_oldest_first: bool,
}

// The names of languages are constant, and a `OnceLock` stays empty after a panic.
impl std::panic::RefUnwindSafe for Shared {}

impl Query {
    /// Wraps the text of a query. This does not parse it yet.
    pub fn new(text: impl Into<String>, languages: &'static (dyn LanguageNames + Sync)) -> Self {
        let text: String = text.into();
        Self(Arc::new(Shared {
            source: Source::new(text),
            languages,
            created: SystemTime::now(),
            tree: OnceLock::new(),
            changes: Vec::new(),
            is_oldest_first: false,
        }))
    }

    /// Returns this query if it has exactly this text, and otherwise a new query with the same order.
    #[must_use]
    pub fn for_text(&self, text: &str) -> Self {
        if self.text() == text {
            return self.clone();
        }
        Self::new(text, self.0.languages).with_oldest_first(self.0.is_oldest_first)
    }

    /// Sets the order of a search of the history. Changes of the query keep it, but it is no part of the text.
    #[must_use]
    pub fn with_oldest_first(self, is_oldest_first: bool) -> Self {
        if self.0.is_oldest_first == is_oldest_first {
            return self;
        }
        Self(Arc::new(Shared {
            source: Source::new(self.text().to_owned()),
            tree: OnceLock::new(),
            changes: self.0.changes.clone(),
            is_oldest_first,
            ..*self.0
        }))
    }

    /// Returns whether the query searches the history, and its oldest results come first.
    pub fn is_oldest_first(&self) -> bool {
        self.0.is_oldest_first && self.history_kind().is_some()
    }

    /// Returns the query that results from more changes.
    pub(super) fn after(&self, text: String, changes: Vec<Change>) -> Self {
        Self(Arc::new(Shared {
            source: Source::new(text),
            languages: self.0.languages,
            created: self.0.created,
            tree: OnceLock::new(),
            changes: self.0.changes.iter().cloned().chain(changes).collect(),
            is_oldest_first: self.0.is_oldest_first,
        }))
    }

    pub(super) fn changes(&self) -> &[Change] {
        &self.0.changes
    }

    /// Returns no tokens if the structure of the query is invalid.
    pub(super) fn parsed_tokens(&self) -> &[lex::Token] {
        self.0.source.tokens(&self.parse_options())
    }

    /// Returns the printed query: the text as typed, but for the changes.
    pub fn text(&self) -> &str {
        self.0.source.text()
    }

    /// Returns the limits, the languages and the time with which the query is parsed.
    pub fn parse_options(&self) -> ParseOptions<'static> {
        ParseOptions { now: self.0.created, ..ParseOptions::new(self.0.languages) }
    }

    fn outcome(&self) -> &Result<Tree, QueryError> {
        self.0.tree.get_or_init(|| self.0.source.parse(&self.parse_options()))
    }

    /// Returns the meaning of the query. Its positions refer to [`Self::text`].
    ///
    /// # Errors
    /// Returns an error if the query is invalid.
    pub fn tree(&self) -> Result<&Tree, QueryError> {
        self.outcome().as_ref().map_err(QueryError::clone)
    }

    /// Returns how the words are read, and what is searched.
    pub fn mode(&self) -> Mode {
        let pattern_type = self.0.source.pattern_type(&self.parse_options());
        Mode {
            pattern_type,
            about: self.about(),
            history: self.history_kind(),
            pull_requests: self.searches_pull_requests(),
            submodules: self.submodules(),
            dependencies: self.searches_dependencies(),
        }
    }

    /// Returns the kind of documents that the query searches; code by default.
    pub fn about(&self) -> About {
        self.0.source.about(&self.parse_options())
    }

    /// Returns the kind of results if the query searches the history.
    pub fn history_kind(&self) -> Option<HistoryKind> {
        self.0.source.history_kind(&self.parse_options())
    }

    /// Returns whether the query has `patterntype:question`.
    pub fn is_question(&self) -> bool {
        self.0.source.is_question(&self.parse_options())
    }

    /// Returns `None` if the query is invalid.
    pub fn options(&self) -> Option<&QueryOptions> {
        self.outcome().as_ref().ok().map(|tree| &tree.options)
    }

    /// Returns whether the text lacks the structure of a query, so that all of it is searched for.
    pub fn is_literal(&self) -> bool {
        self.outcome().as_ref().is_ok_and(Tree::is_literal)
    }

    /// Returns whether the results change with time alone, as those of `updated:<30d` do.
    pub fn depends_on_time(&self) -> bool {
        let later = ParseOptions { now: self.0.created + YEAR, ..self.parse_options() };
        self.may_have_qualifiers() && *self.outcome() != self.0.source.parse(&later)
    }

    /// A check of the text alone, so that most queries whose results are cached are never interpreted.
    fn may_have_qualifiers(&self) -> bool {
        self.text().contains(':')
    }

    /// Returns whether a term has this qualifier under any of its names, negated or not.
    pub fn has(&self, qualifier: Qualifier) -> bool {
        self.may_have_qualifiers()
            && terms(self.parsed_tokens()).any(|term| term.name == Name::Known(qualifier))
    }

    /// Returns whether the query has `repo:` or `org:` without a negation directly before it.
    pub fn names_repositories(&self) -> bool {
        self.0.source.names_repositories(&self.parse_options())
    }

    /// Returns whether the query has a `rev:` with a commit id, an ancestor, a date or a range.
    pub fn names_past_revision(&self) -> bool {
        self.has_filter(&|filter| matches!(filter, Filter::PastRevision(_)))
    }

    /// Returns whether the query names a revision, with `rev:` or as in `repo:a/b@main`.
    pub fn names_revision(&self) -> bool {
        // The tree of a search for tickets has their internal branch.
        self.about().branch().is_none() && self.has_filter(&|filter| filter.revision().is_some())
    }

    /// Returns whether the query looks through the tags that are not indexed: for a glob, or for a name in all
    /// repositories.
    pub fn looks_through_tags(&self) -> bool {
        self.names_revision()
            && self.has_filter(&|filter| match filter {
                Filter::Revision(NameMatch::Glob(glob)) => may_be_tag(glob),
                Filter::Revision(NameMatch::Exact(name)) => {
                    may_be_tag(name) && !self.names_repositories()
                }
                _ => false,
            })
    }

    /// Returns whether the query names every revision that `typed` names. Otherwise its results must not stand in for
    /// those of `typed`: a similar name is another release.
    pub fn keeps_revisions_of(&self, typed: &Self) -> bool {
        let is_lost =
            |filter: &Filter| filter.revision().is_some() && !self.has_filter(&|own| own == filter);
        !typed.names_revision() || !typed.has_filter(&is_lost)
    }

    fn has_filter(&self, test: &dyn Fn(&Filter) -> bool) -> bool {
        self.may_have_qualifiers()
            && self.outcome().as_ref().is_ok_and(|tree| tree.root.any_filter(test))
    }

    /// Returns the name of each set in the query, with the position of its term.
    pub fn named_sets(&self) -> Vec<(String, Range<usize>)> {
        self.0.source.named_sets(&self.parse_options())
    }

    /// Returns whether the first term is `set:global`.
    pub fn starts_with_global_set(&self) -> bool {
        self.named_sets().first().is_some_and(|(name, at)| at.start == 0 && is_global_set(name))
    }

    /// Returns the distinct predicates of a valid query, in order.
    pub fn predicates(&self) -> Vec<Predicate> {
        let mut distinct = Vec::new();
        if self.may_have_qualifiers() {
            for predicate in terms(self.parsed_tokens()).filter_map(Predicate::read) {
                if self.outcome().is_ok() && !distinct.contains(&predicate) {
                    distinct.push(predicate);
                }
            }
        }
        distinct
    }

    /// Returns the qualifiers that every result of a search of code must satisfy, apart from predicates.
    pub fn conditions(&self) -> Vec<Condition> {
        let mut all = self.conditions_and_predicates();
        all.retain(|condition| !self.is_predicate(condition));
        all
    }

    /// Like [`Self::conditions`], with each `repo:has…` that every result must satisfy.
    pub fn conditions_and_predicates(&self) -> Vec<Condition> {
        conditions(self.text(), &self.parse_options())
    }

    /// Returns whether a condition of this query is a `repo:has…`, whose value is no name.
    pub(crate) fn is_predicate(&self, condition: &Condition) -> bool {
        let mut predicates = terms(self.parsed_tokens()).filter_map(Predicate::read);
        predicates.any(|predicate| predicate.position == condition.position)
    }

    /// Translates the query from the syntax of other search tools. Use this when it has no results as typed.
    pub fn interpretations(&self) -> Interpretations {
        // Most queries need no translation, which would parse them twice more.
        let has_no_alerts = self.outcome().as_ref().is_ok_and(|tree| tree.alerts.is_empty());
        if has_no_alerts && !has_foreign_syntax(self.text()) || self.searches_dependencies() {
            return Interpretations::default();
        }
        interpretations(self.text(), &self.parse_options())
    }

    /// Returns both readings of several words in a row: as one text, and as words anywhere in a file.
    pub fn together(&self) -> Option<Together> {
        together(self.text(), &self.parse_options())
    }

    /// Returns the words without their punctuation, unless the query uses syntax that only an exact search has.
    pub fn plain_words(&self) -> Vec<&str> {
        plain_words(self.text(), &self.parse_options())
    }

    /// Splits a `type:any` query into one query for each kind of document that supports its qualifiers.
    ///
    /// # Errors
    /// Returns an error if the query is invalid, or if no kind supports all of its qualifiers.
    pub fn of_each_kind(&self) -> Result<Vec<(About, Self)>, QueryError> {
        let if_valid = |text: String| Some(self.changed(&text)).filter(|one| one.outcome().is_ok());
        self.0.source.of_each_kind(self.tree()?, &self.parse_options(), if_valid)
    }

    /// Splits the text into tokens, even if it is half typed.
    pub fn tokens(&self) -> Vec<Token<'_>> {
        tokens(self.text())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::RustAndGo;

    #[test]
    fn classifying_a_query_does_not_interpret_it() {
        let query = Query::new("/ne+dle/", &RustAndGo);
        assert_eq!(query.mode(), Mode::default());
        assert!(!query.depends_on_time() && !query.has(Qualifier::Count));
        assert!(!query.names_past_revision() && !query.names_repositories());
        assert!(query.predicates().is_empty() && query.0.tree.get().is_none());
    }
}
