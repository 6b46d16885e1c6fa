//! The released form of the tree, which has no nodes for the fields of commits, regions, shapes, owners, sets and
//! attributes of tickets. It encodes them in the containers of symbols, in names of repositories and in paths.

#![allow(deprecated)]

use std::fmt;
use std::ops::Range;

use aeterna_query::tree::{self, Case, Inclusion, Matcher, QueryOptions, Visibility};
use aeterna_query::{
    Alert, DateRange, ErrorCode, Field, NameMatch, ParseOptions, QueryError, RegionSet,
    TicketFilter, Tree,
};
use regex_automata::meta::Regex;
use regex_syntax::hir::Hir;

use crate::ticket::in_path;

const FIELD: &str = "field ";
const STRUCTURE: &str = "structure ";

/// The released form of [`aeterna_query::Tree`], which encodes fields of commits, regions and shapes as symbols.
#[derive(Clone, Debug, PartialEq, Eq)]
#[deprecated(note = "use `aeterna_query::Tree`")]
pub struct Query {
    /// The condition on documents, not simplified yet: see [`simplify`].
    pub root: Node,
    /// Options such as the number of results.
    pub options: QueryOptions,
    /// Hints about parts that may have been meant differently.
    pub alerts: Vec<Alert>,
    /// Filters on attributes that only forges report, each with the alert to show if no repository has the attribute.
    pub unknown_attributes: Vec<(Filter, Alert)>,
}

/// A condition on documents.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[deprecated(note = "use `aeterna_query::tree::Node`")]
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

/// Text to search for, and where.
#[derive(Clone, Debug)]
#[deprecated(note = "use `aeterna_query::tree::Pattern`")]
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

/// The parts of a document that a [`Pattern`] searches.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[deprecated(note = "use `aeterna_query::tree::Scope`")]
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
        /// pattern's case sensitivity. In a history query, it names a part of a commit instead, such as `field added`.
        container: Option<String>,
    },
}

/// An attribute that a document must have.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[deprecated(note = "use `aeterna_query::tree::Filter`")]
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
    /// A part of the last author's name or address, ignoring case.
    Author(String),
    /// The document's last change is in this range.
    Updated(DateRange),
}

/// Parses a query.
///
/// # Errors
/// Returns an error if the query exceeds a limit of `options`, or contains an invalid qualifier or regular expression.
#[deprecated(note = "use `aeterna_query::parse`")]
pub fn parse(input: &str, options: &ParseOptions<'_>) -> Result<Query, QueryError> {
    Query::try_from(&aeterna_query::parse(input, options)?)
}

/// Flattens the tree, removes double negations, constants and duplicates, and resolves `a AND NOT a`.
#[must_use]
#[deprecated(note = "use `aeterna_query::simplify`")]
pub fn simplify(node: Node) -> Node {
    released_node(aeterna_query::simplify(node.clone().into())).unwrap_or(node)
}

/// Compiles a pattern for searching bytes.
///
/// # Errors
/// Returns an error if the expression is invalid or too large.
#[deprecated(note = "use `aeterna_query::regex::compile`")]
pub fn compile(pattern: &Pattern) -> Result<Regex, QueryError> {
    aeterna_query::regex::compile(&pattern.into())
}

/// Returns the text to search for if a plain search for bytes finds the same matches.
#[must_use]
#[deprecated(note = "use `aeterna_query::regex::needle`")]
pub fn needle(pattern: &Pattern) -> Option<&str> {
    let (Matcher::Literal(text) | Matcher::Regex(text)) = &pattern.matcher;
    aeterna_query::regex::needle(&pattern.into()).map(|_| text.as_str())
}

/// Returns the syntax tree of a pattern, with the same flags as [`compile`].
///
/// # Errors
/// Returns an error if the expression is invalid.
#[deprecated(note = "use `aeterna_query::regex::syntax`")]
pub fn syntax(pattern: &Pattern) -> Result<Hir, QueryError> {
    aeterna_query::regex::syntax(&pattern.into())
}

impl TryFrom<&Tree> for Query {
    type Error = QueryError;

    fn try_from(tree: &Tree) -> Result<Self, QueryError> {
        tree.refuse_predicates()?;
        let root = released_node(tree.root.clone()).ok_or_else(|| QueryError {
            code: ErrorCode::NotSupportedHere,
            message: "this tree cannot express the query; use `aeterna_query::parse`".to_owned(),
            position: 0..0,
            rewrite: None,
        })?;
        let unknown = tree.unknown_attributes.iter().cloned();
        let unknown = unknown.filter_map(|(filter, alert)| Some((released_filter(filter)?, alert)));
        Ok(Self {
            root,
            options: tree.options.clone(),
            alerts: tree.alerts.clone(),
            unknown_attributes: unknown.collect(),
        })
    }
}

impl From<Node> for tree::Node {
    fn from(node: Node) -> Self {
        match node {
            Node::All => Self::All,
            Node::Nothing => Self::Nothing,
            Node::And(children) => Self::And(children.into_iter().map(Self::from).collect()),
            Node::Or(children) => Self::Or(children.into_iter().map(Self::from).collect()),
            Node::Not(child) => Self::Not(Box::new((*child).into())),
            Node::Pattern(pattern) => Self::Pattern(pattern.into()),
            Node::Filter(filter) => Self::Filter(filter.into()),
        }
    }
}

impl From<Pattern> for tree::Pattern {
    fn from(Pattern { matcher, case, scope, position }: Pattern) -> Self {
        let scope = match scope {
            Scope::Either => tree::Scope::Either,
            Scope::Content => tree::Scope::Content,
            Scope::Path => tree::Scope::Path,
            Scope::Symbol { container } => {
                container.as_deref().and_then(decoded).unwrap_or(tree::Scope::Symbol { container })
            }
        };
        Self::new(matcher, case, scope, position)
    }
}

impl From<&Pattern> for tree::Pattern {
    fn from(pattern: &Pattern) -> Self {
        pattern.clone().into()
    }
}

impl From<Filter> for tree::Filter {
    fn from(filter: Filter) -> Self {
        match filter {
            Filter::Repository(name) => Self::Repository(name),
            Filter::Organisation(name) => Self::Organisation(name),
            Filter::Revision(NameMatch::Exact(name)) if aeterna_query::past::is_past(&name) => {
                Self::PastRevision(name)
            }
            Filter::Revision(name) => Self::Revision(name),
            Filter::Language(name) => Self::Language(name),
            Filter::Archived(inclusion) => Self::Archived(inclusion),
            Filter::Fork(inclusion) => Self::Fork(inclusion),
            Filter::Vendored => Self::Vendored,
            Filter::Generated => Self::Generated,
            Filter::Visibility(visibility) => Self::Visibility(visibility),
            Filter::License(name) => Self::License(name),
            Filter::Topic(name) => Self::Topic(name),
            Filter::Author(part) => Self::Author(part),
            Filter::Updated(range) => Self::Updated(range),
        }
    }
}

fn decoded(container: &str) -> Option<tree::Scope> {
    if let Some(name) = container.strip_prefix(FIELD) {
        return Field::named(name).map(tree::Scope::Field);
    }
    match container.strip_prefix(STRUCTURE)? {
        "ast" => Some(tree::Scope::Shape),
        "owner" => Some(tree::Scope::Owner),
        names => RegionSet::from_names(names.split('|')).map(tree::Scope::Regions),
    }
}

fn released_node(node: tree::Node) -> Option<Node> {
    let all = |children: Vec<tree::Node>| {
        children.into_iter().map(released_node).collect::<Option<Vec<_>>>()
    };
    Some(match node {
        tree::Node::All => Node::All,
        tree::Node::Nothing => Node::Nothing,
        tree::Node::And(children) => Node::And(all(children)?),
        tree::Node::Or(children) => Node::Or(all(children)?),
        tree::Node::Not(child) => Node::Not(Box::new(released_node(*child)?)),
        tree::Node::Pattern(tree::Pattern { matcher, case, scope, position, .. }) => {
            Node::Pattern(Pattern { matcher, case, scope: released_scope(scope)?, position })
        }
        tree::Node::Filter(tree::Filter::Ticket(filter)) => Node::Pattern(path_pattern(&filter)),
        tree::Node::Filter(filter) => Node::Filter(released_filter(filter)?),
    })
}

fn released_scope(scope: tree::Scope) -> Option<Scope> {
    let encoded = |kind: &str, name: &str| Scope::Symbol { container: Some([kind, name].concat()) };
    Some(match scope {
        tree::Scope::Either => Scope::Either,
        tree::Scope::Content => Scope::Content,
        tree::Scope::Path => Scope::Path,
        tree::Scope::Symbol { container } => Scope::Symbol { container },
        tree::Scope::Field(field) => encoded(FIELD, field.as_str()),
        tree::Scope::Regions(regions) => {
            encoded(STRUCTURE, &Vec::from_iter(regions.names()).join("|"))
        }
        tree::Scope::Shape => encoded(STRUCTURE, "ast"),
        tree::Scope::Owner => encoded(STRUCTURE, "owner"),
        _ => return None,
    })
}

fn released_filter(filter: tree::Filter) -> Option<Filter> {
    Some(match filter {
        tree::Filter::Repository(name) => Filter::Repository(name),
        tree::Filter::Organisation(name) => Filter::Organisation(name),
        tree::Filter::Revision(name) => Filter::Revision(name),
        tree::Filter::Language(name) => Filter::Language(name),
        tree::Filter::Archived(inclusion) => Filter::Archived(inclusion),
        tree::Filter::Fork(inclusion) => Filter::Fork(inclusion),
        tree::Filter::Vendored => Filter::Vendored,
        tree::Filter::Generated => Filter::Generated,
        tree::Filter::Visibility(visibility) => Filter::Visibility(visibility),
        tree::Filter::License(name) => Filter::License(name),
        tree::Filter::Topic(name) => Filter::Topic(name),
        tree::Filter::Author(part) => Filter::Author(part),
        tree::Filter::Updated(range) => Filter::Updated(range),
        tree::Filter::PastRevision(name) => Filter::Revision(NameMatch::Exact(name)),
        tree::Filter::Repositories(names) => Filter::Repository(NameMatch::Regex(names.regex())),
        // This matches nothing, because the names of repositories contain no colon.
        tree::Filter::Set(name) => Filter::Repository(NameMatch::Substring(format!("set:{name}"))),
        _ => return None,
    })
}

/// Returns the pattern for the paths of the tickets that pass a filter.
fn path_pattern(filter: &TicketFilter) -> Pattern {
    let matcher = match &filter.value {
        Some(value) => Matcher::Literal(in_path(filter.attribute, value)),
        None => {
            let (from, to) = (*filter.seconds.start(), *filter.seconds.end());
            let digits = |number: i64| format!("{number:010}").into_bytes();
            let (name, numbers) = (filter.attribute.as_str(), between(&digits(from), &digits(to)));
            Matcher::Regex(format!(";{name}:(?<from_{from}_to_{to}>{numbers});"))
        }
    };
    Pattern { matcher, case: Case::Insensitive, scope: Scope::Path, position: 0..0 }
}

/// Returns a regular expression for the numbers from `low` to `high`, which have equally many digits.
fn between(low: &[u8], high: &[u8]) -> String {
    let all = |digit: u8, text: &[u8]| text.iter().all(|one| *one == digit);
    match (low, high) {
        ([], _) | (_, []) => String::new(),
        _ if all(b'0', low) && all(b'9', high) => format!("[0-9]{{{}}}", low.len()),
        ([first, low @ ..], [last, high @ ..]) if first == last => {
            format!("{}{}", char::from(*first), between(low, high))
        }
        ([first, low @ ..], [last, high @ ..]) => {
            let (nines, zeros) = (vec![b'9'; low.len()], vec![b'0'; low.len()]);
            let mut parts = vec![format!("{}{}", char::from(*first), between(low, &nines))];
            if first + 1 < *last {
                let (next, before) = (char::from(first + 1), char::from(last - 1));
                parts.push(format!("[{next}-{before}]{}", between(&zeros, &nines)));
            }
            parts.push(format!("{}{}", char::from(*last), between(&zeros, high)));
            format!("(?:{})", parts.join("|"))
        }
    }
}

impl fmt::Display for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&tree::Node::from(self.clone()), f)
    }
}

impl fmt::Display for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&tree::Pattern::from(self.clone()), f)
    }
}

impl fmt::Display for Filter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&tree::Filter::from(self.clone()), f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_of_numbers_are_regular_expressions() {
        for (low, high) in [(0, 999), (7, 7), (95, 123), (100, 899), (10, 19), (0, 0), (998, 999)] {
            let digits = |number: u32| format!("{number:03}").into_bytes();
            let regex = format!("^{}$", between(&digits(low), &digits(high)));
            let regex = regex::Regex::new(&regex).unwrap();
            for number in 0..1000 {
                let is_inside = (low..=high).contains(&number);
                assert_eq!(
                    regex.is_match(&format!("{number:03}")),
                    is_inside,
                    "{low}..{high} {number}"
                );
            }
        }
    }
}
