//! Interprets the terms about the structure of code: `in:`, `patterntype:ast`, `file:has.owner(…)` and
//! `select:value.…`.

use std::ops::Range;

use super::about::About;
use super::dependencies::is_dependency_type;
use super::interpret::Interpreter;
use crate::error::{ErrorCode, QueryError};
use crate::parse::{offset, shifted, words};
use crate::query::Query;
use crate::syntax::group::Raw;
use crate::syntax::lex::{Form, Name, PatternType, Term, Token, Value};
use crate::syntax::qualifiers::Qualifier;
use crate::syntax::question;
use crate::tree::{Case, Matcher, Mode, Node, Pattern, ResultType, Scope, Select};

const REGIONS: [(&str, Region); 3] =
    [("code", Region::Code), ("comment", Region::Comment), ("string", Region::String)];
const VALUE_PREFIX: &str = "value.";

/// A kind of text in source code. Delimiters belong to their comment or string, and an expression that is interpolated
/// into a string is code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Region {
    Code,
    Comment,
    /// Also a character, a docstring, a here-document or the literal of a regular expression.
    String,
}

/// A set of regions, which is never empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RegionSet(u8);

impl RegionSet {
    pub(crate) const ALL: Self = Self(0b111);

    /// Reads a value of `in:`.
    pub(crate) fn named(name: &str) -> Option<Self> {
        let name = name.strip_suffix('s').unwrap_or(name);
        let place = REGIONS.iter().position(|(known, _)| known.eq_ignore_ascii_case(name))?;
        Some(Self(1 << place))
    }

    fn members(self) -> impl Iterator<Item = (&'static str, Region)> {
        (0..)
            .zip(REGIONS)
            .filter_map(move |(place, one)| (self.0 & (1 << place) != 0).then_some(one))
    }

    pub fn contains(self, region: Region) -> bool {
        self.members().any(|(_, member)| member == region)
    }

    /// Returns the regions as values of `in:`.
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        self.members().map(|(name, _)| name)
    }
}

/// The value that `select:value.…` names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ValueOf {
    /// A group of a regular expression; 0 is the whole match.
    Group(usize),
    /// A variable of a structural pattern, or a named group.
    Name(String),
    Owner,
    /// The values of `rev:` that select the file.
    Revision,
    /// The name of a dependency.
    Package,
    /// The version of a dependency.
    Version,
}

/// A term `select:value.…`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValueTerm {
    pub of: ValueOf,
    /// If set, only matches with this value count. Otherwise each result lists its values.
    pub equal: Option<String>,
    pub position: Range<usize>,
}

impl ValueTerm {
    /// Returns `None` for other terms.
    pub(crate) fn read(term: &Term) -> Option<Result<Self, QueryError>> {
        if term.name != Name::Known(Qualifier::Select) {
            return None;
        }
        let text = term.value.text.strip_prefix(VALUE_PREFIX)?;
        let (name, equal) = match text.split_once('=') {
            Some((name, value)) => (name, Some(value.to_owned())),
            None => (text, None),
        };
        let position = term.position.clone();
        let of = match (name, name.strip_prefix('$'), name.parse()) {
            ("owner", ..) if equal.is_none() => ValueOf::Owner,
            ("rev", ..) if equal.is_none() => ValueOf::Revision,
            ("package", ..) => ValueOf::Package,
            ("version", ..) => ValueOf::Version,
            (_, Some(name), _) if !name.is_empty() => ValueOf::Name(name.to_owned()),
            (_, _, Ok(number)) => ValueOf::Group(number),
            _ => {
                let message = "`select:value.` takes the number of a group, `$NAME`, \
                    `package`, `version`, `owner` or `rev`";
                return Some(Err(QueryError::new(ErrorCode::InvalidValue, position, message)));
            }
        };
        Some(Ok(Self { of, equal, position }))
    }
}

/// Returns the argument of `file:has.owner(…)`, and `None` for other terms.
pub(crate) fn owner_in(term: &Term) -> Option<&str> {
    let is_of_files = matches!(term.name, Name::Known(Qualifier::File | Qualifier::Path));
    let owner = Qualifier::owner_in(&term.value.text)?;
    (is_of_files && term.value.form == Form::Bare).then_some(owner)
}

fn is_of_structure(term: &Term) -> bool {
    match term.name {
        Name::Known(Qualifier::In) => true,
        Name::Known(Qualifier::Type) => is_dependency_type(term),
        Name::Known(Qualifier::PatternType) => term.value.text.eq_ignore_ascii_case("ast"),
        _ => owner_in(term).is_some() || ValueTerm::read(term).is_some(),
    }
}

pub(crate) fn terms(tokens: &[Token]) -> impl Iterator<Item = &Term> {
    tokens.iter().filter_map(|token| match token {
        Token::Term(term) => Some(term),
        _ => None,
    })
}

impl Query {
    /// Returns whether the query has `in:`, `patterntype:ast`, `type:dependency`, `file:has.owner(…)` or `select:value.…`.
    pub fn has_structure(&self) -> bool {
        // A cheap check of the text, which spares most callers the lexer.
        let lower = self.text().to_ascii_lowercase();
        ["in:", ":ast", "dependency", "has.owner(", VALUE_PREFIX]
            .iter()
            .any(|part| lower.contains(part))
            && terms(self.parsed_tokens()).any(is_of_structure)
    }

    /// Returns whether the query has `file:has.owner(…)`.
    pub fn names_owner(&self) -> bool {
        terms(self.parsed_tokens()).any(|term| owner_in(term).is_some())
    }
}

/// Splits a query with `patterntype:ast` into the qualifiers at its start and end, and the pattern between them.
pub(crate) fn with_shape(input: &str) -> Vec<Token> {
    let question::Parts { tokens, words: text } = question::split(input);
    let (Some(first), Some(last)) = (text.first(), text.last()) else { return tokens };
    let start = offset(input, first);
    let mut end = offset(input, last) + last.len();
    // Within brackets, `type:x` is code.
    let unclosed = |text: &str| {
        text.matches(['(', '[', '{']).count() as isize
            - text.matches([')', ']', '}']).count() as isize
    };
    let shortest = end;
    let mut open = unclosed(&input[start..end]);
    for (at, word) in words(&input[shortest..]) {
        if open <= 0 {
            break;
        }
        open += unclosed(word);
        end = if open == 0 { shortest + at + word.len() } else { shortest };
    }
    let value =
        Value { form: Form::Quoted, text: input[start..end].to_owned(), position: start..end };
    let pattern = Token::Term(Term { position: start..end, name: Name::None, value });
    let after = question::split(&input[end..]).tokens.into_iter().map(|token| shifted(token, end));
    question::split(&input[..start]).tokens.into_iter().chain([pattern]).chain(after).collect()
}

impl Interpreter<'_> {
    /// Returns the node for the pattern of `patterntype:ast`, a package, or the argument of `has.owner`.
    pub(crate) fn structural(scope: Scope, text: &str, term: &Term) -> Node {
        Node::Pattern(Pattern {
            matcher: Matcher::Literal(text.to_owned()),
            case: Case::Sensitive,
            scope,
            position: term.value.position.clone(),
        })
    }

    /// Applies the terms `in:` of a query or group to its patterns. Those of a nested group were applied before.
    pub(crate) fn apply_regions(&self, raw: &Raw, node: &mut Node) -> Result<(), QueryError> {
        let mut found = Vec::new();
        super::case::collect(raw, Qualifier::In, false, &mut found);
        let Some((first, _)) = found.first() else { return Ok(()) };
        let united = |is_negated: bool| {
            let named = found.iter().filter(|(_, negated)| *negated == is_negated);
            named
                .filter_map(|(term, _)| RegionSet::named(&term.value.text))
                .fold(0, |all, one| all | one.0)
        };
        let included = Some(united(false)).filter(|bits| *bits != 0).unwrap_or(RegionSet::ALL.0);
        let regions = RegionSet(included & !united(true));
        let reason = match restrict(node, regions) {
            _ if regions.0 == 0 => "and the other `in:` leave nothing to search; remove one",
            false => "applies to the words and regular expressions beside it, and there are none",
            true => return Ok(()),
        };
        Err(self.fault(ErrorCode::Misplaced, first, reason))
    }

    /// Refuses the terms about structure that do not apply to the query's kind of results.
    pub(crate) fn check_structure(&self) -> Result<(), QueryError> {
        let options = &self.query_options;
        let Mode { about, history, pattern_type, .. } = self.mode;
        let reads_text = !matches!(options.result_type, ResultType::Path | ResultType::Symbol)
            && !matches!(options.select, Some(Select::Symbol(_)));
        for term in terms(self.tokens).filter(|term| is_of_structure(term)) {
            let is_filter = owner_in(term).is_some();
            let reason = if matches!(about, About::Tickets(_)) || history.is_some() && !is_filter {
                "applies only to files of code; leave it out, or leave out `type:`"
            } else if pattern_type == PatternType::Question && !is_filter {
                "does not apply to a question; search with `patterntype:exact`"
            } else if !reads_text && !is_filter && ValueTerm::read(term).is_none() {
                "applies to the text of files, and not to their paths or definitions"
            } else if pattern_type == PatternType::Ast
                && terms(self.tokens).all(|term| term.name != Name::None)
            {
                "needs a pattern, such as `$X.unwrap()`"
            } else {
                continue;
            };
            return Err(self.fault(ErrorCode::NotSupportedHere, term, reason));
        }
        Ok(())
    }
}

/// Returns whether there is a pattern for the text.
fn restrict(node: &mut Node, regions: RegionSet) -> bool {
    match node {
        Node::And(children) | Node::Or(children) => {
            children.iter_mut().map(|child| restrict(child, regions)).filter(|has| *has).count() > 0
        }
        Node::Not(child) => restrict(child, regions),
        Node::Pattern(Pattern { scope: scope @ (Scope::Either | Scope::Content), .. }) => {
            *scope = Scope::Regions(regions);
            true
        }
        Node::Pattern(pattern) => matches!(pattern.scope, Scope::Regions(_)),
        Node::All | Node::Nothing | Node::Filter(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use crate::options::RustAndGo;
    use crate::simplify;
    use crate::{ParseOptions, parse};

    fn tree(query: &str) -> String {
        match parse(query, &ParseOptions::new(&RustAndGo)) {
            Ok(query) => simplify(query.root).to_string(),
            Err(error) => error.code.as_str().to_owned(),
        }
    }

    #[test]
    fn terms_about_structure_are_read() {
        for (query, expected) in [
            ("in:comment a", r#"(comment "a")"#),
            ("a -in:strings path:b", r#"(and (code|comment "a") (path "b"))"#),
            ("in:code a (in:string -word)", r#"(and (code "a") (not (string "word")))"#),
            ("in:memory", r#"(text "in:memory")"#),
            ("in:code", "misplaced"),
            ("in:code -in:code a", "misplaced"),
            ("in:code a type:diff", "not-supported-here"),
            ("in:code a type:symbol", "not-supported-here"),
            ("-file:has.owner(@a/b)", r#"(not (owner "@a/b" case))"#),
            ("file:has.owner(@a/b) type:commit", r#"(owner "@a/b" case)"#),
            ("select:value.owner type:diff", "not-supported-here"),
            (
                "patterntype:ast $A  OR \"b\" -f:c",
                r#"(and (ast "$A  OR \"b\"" case) (not (path /c/)))"#,
            ),
            ("patterntype:ast f(a, type:x) count:3", r#"(ast "f(a, type:x)" case)"#),
            ("patterntype:ast lang:go", "not-supported-here"),
            ("select:value.1=a /(a)/", "(text /(a)/)"),
            ("select:value.x a", "invalid-value"),
        ] {
            assert_eq!(tree(query), expected, "{query}");
        }
    }
}
