//! The typed tree of a query: patterns and filters combined by AND, OR and NOT.

use std::ops::Range;
use std::time::Duration;

use super::error::QueryError;
use super::interpreter::about::About;
use super::interpreter::dates::DateRange;
use super::interpreter::history::{Field, HistoryKind};
use super::interpreter::predicates::Predicate;
use super::interpreter::structure::RegionSet;
use super::patterns::names::{NameMatch, NameMatcher};
use super::patterns::repository_names::RepositoryNames;
use super::syntax::lex::PatternType;
use crate::interpreter::symbol_kind::SymbolKind;
use crate::interpreter::ticket::TicketFilter;

/// A condition on documents.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Node {
    /// Every document matches.
    All,
    /// No document matches.
    Nothing,
    /// All of these conditions hold.
    And(Vec<Node>),
    /// At least one of these conditions holds.
    Or(Vec<Node>),
    /// The condition does not hold.
    Not(Box<Node>),
    /// The document's text, path or symbols contain a match.
    Pattern(Pattern),
    /// The document has an attribute.
    Filter(Filter),
}

impl Node {
    /// Returns whether any filter in the tree passes the test, negated or not.
    pub fn any_filter(&self, test: &dyn Fn(&Filter) -> bool) -> bool {
        self.filters().into_iter().any(test)
    }

    pub(super) fn filters(&self) -> Vec<&Filter> {
        match self {
            Self::And(children) | Self::Or(children) => {
                children.iter().flat_map(Self::filters).collect()
            }
            Self::Not(child) => child.filters(),
            Self::Filter(filter) => vec![filter],
            Self::All | Self::Nothing | Self::Pattern(_) => Vec::new(),
        }
    }
}

/// How the words of a query are read, and what it searches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mode {
    /// Set by `patterntype:`.
    pub pattern_type: PatternType,
    /// The kind of documents. It is code for a search of the history.
    pub about: About,
    /// Set by `type:diff` and `type:commit`, and by `added:` or `removed:` together with `pr:`.
    pub history: Option<HistoryKind>,
    /// Whether the files that open pull requests change are searched instead of branches and tags. Set by `pr:`.
    pub pull_requests: bool,
    /// Set by `submodules:`.
    pub submodules: Option<bool>,
    /// Whether the words are packages. Set by `type:dependency`.
    pub dependencies: bool,
}

/// Text to search for, and where.
#[derive(Clone, Debug)]
pub struct Pattern {
    /// The text or regular expression.
    pub matcher: Matcher,
    /// Whether letter case matters.
    pub case: Case,
    /// The parts of a document to search.
    pub scope: Scope,
    /// Byte range of the pattern in the query. It is ignored when patterns are compared.
    pub position: Range<usize>,
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Self) -> bool {
        (&self.matcher, self.case, &self.scope) == (&other.matcher, other.case, &other.scope)
    }
}

impl Eq for Pattern {}

impl std::hash::Hash for Pattern {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        (&self.matcher, self.case, &self.scope).hash(state);
    }
}

/// The text or regular expression of a [`Pattern`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Matcher {
    /// This exact text. The empty text matches everywhere.
    Literal(String),
    /// A valid regular expression in the syntax of the `regex` crate.
    Regex(String),
}

/// Whether letter case matters in a [`Pattern`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Case {
    /// Case matters.
    Sensitive,
    /// Case is ignored, by Unicode's simple case folding.
    Insensitive,
}

/// The parts of a document that a [`Pattern`] searches.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Scope {
    /// The content and the path.
    Either,
    /// The content only.
    Content,
    /// The whole path from the root of the repository, without a leading `/`.
    Path,
    /// The names of the definitions in the document.
    Symbol {
        /// The qualifying name before the last `::`, `.`, `#`, `->` or `\`. It must equal the symbol's full scope
        /// (package, namespace or module, then enclosing definitions) or the last names of that scope, with the
        /// pattern's case sensitivity.
        container: Option<String>,
    },
    /// A part of a commit, as in `added:`.
    Field(Field),
    /// Some regions of the content, as set by `in:`.
    Regions(RegionSet),
    /// The syntax tree. The text is a structural pattern.
    Shape,
    /// The owners of the file, as in `file:has.owner(…)`.
    Owner,
    /// The entries of a manifest or lock file. The text is a package, optionally with `@` and versions.
    Dependency,
}

/// An attribute that a document must have.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Filter {
    /// The repository's name matches, ignoring case.
    Repository(NameMatch),
    /// The first segment of the repository's name, ignoring ASCII case.
    Organisation(String),
    /// A branch or tag that contains the document. `HEAD` is the repository's default branch.
    Revision(NameMatch),
    /// The document's language, by linguist's name.
    Language(&'static str),
    /// Whether archived repositories are searched.
    Archived(Inclusion),
    /// Whether forks are searched.
    Fork(Inclusion),
    /// The document is third-party code, by linguist's rules or `.gitattributes`.
    Vendored,
    /// The document is generated code, by linguist's rules or `.gitattributes`.
    Generated,
    /// Whether the repository is public.
    Visibility(Visibility),
    /// The SPDX identifier of the repository's licence, ignoring ASCII case.
    License(String),
    /// A topic of the repository, ignoring case.
    Topic(String),
    /// A part of the last author's name or address, ignoring case. With `pr:`, the login of the pull request's author.
    Author(String),
    /// The document's last change is in this range.
    Updated(DateRange),
    /// A commit id, an ancestor such as `v1~2`, or a date, as written. A branch or tag with this name comes first.
    PastRevision(String),
    /// The repository has one of these names, ignoring case.
    Repositories(RepositoryNames),
    /// The repository is in a stored set. Nothing matches until [`Query::with_sets`](crate::Query::with_sets) has
    /// replaced it.
    Set(String),
    /// The repository has certain files. [`Query::with_repositories`](crate::Query::with_repositories) must replace it
    /// before a search.
    Predicate(Predicate),
    /// An attribute of an issue, a pull request or a wiki page.
    Ticket(TicketFilter),
    /// The document is a test, by the conventions for paths in its language.
    Test,
    /// The open pull request with this number changes the file. `None` stands for any open pull request.
    PullRequest(Option<u64>),
}

impl Filter {
    /// Returns the condition on the names of revisions, if this is a `rev:`.
    pub fn revision(&self) -> Option<NameMatch> {
        match self {
            Self::Revision(name) => Some(name.clone()),
            Self::PastRevision(name) => Some(NameMatch::Exact(name.clone())),
            _ => None,
        }
    }

    /// Compiles the condition on the names of repositories, if this is one. It fails if an expression is too large.
    pub fn repository_matcher(&self) -> Option<Result<NameMatcher, QueryError>> {
        match self {
            Self::Repository(name) => Some(name.for_repositories()),
            Self::Repositories(names) => Some(Ok(NameMatcher::listing(names.iter()))),
            Self::Set(_) => Some(Ok(NameMatcher::listing([]))),
            _ => None,
        }
    }
}

/// How a search treats forks or archived repositories.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, derive_more::Display)]
pub enum Inclusion {
    /// Searches forks or archived repositories along with all others, as in `fork:yes`.
    #[display("yes")]
    Yes,
    /// Skips forks or archived repositories, as in `fork:no`.
    #[display("no")]
    No,
    /// Searches only forks or archived repositories, as in `fork:only`.
    #[display("only")]
    Only,
}

/// Who may read a repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Visibility {
    /// Everyone may read the repository.
    Public,
    /// Only some users may read the repository.
    Private,
}

/// Options of a query, which do not affect the documents that match.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QueryOptions {
    /// The kind of results, set by `type:`.
    pub result_type: ResultType,
    /// The unit to which results are reduced, set by `select:`.
    pub select: Option<Select>,
    /// The number of results, set by `count:`.
    pub count: Option<Count>,
    /// Maximum duration of the search.
    pub timeout: Option<Duration>,
}

/// Set by `type:`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, derive_more::Display)]
pub enum ResultType {
    /// Documents that match by content or path.
    #[default]
    #[display("file")]
    File,
    /// Documents that match by path.
    #[display("path")]
    Path,
    /// Repositories whose name or documents match.
    #[display("repo")]
    Repository,
    /// Definitions whose name matches.
    #[display("symbol")]
    Symbol,
}

/// Unit to which results are reduced.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Select {
    /// One result per repository.
    Repository,
    /// One result per document.
    File,
    /// Matches in the content, without those in the path.
    Content,
    /// Definitions, optionally of one kind such as `function`.
    Symbol(Option<SymbolKind>),
}

/// Set by `count:`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Count {
    /// At most this many.
    Limit(usize),
    /// No limit on the number of results: `count:all`.
    All,
}
