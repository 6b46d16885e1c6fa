//! Parses Sourcegraph's query language, like `internal/search/query` in sourcegraph/sourcegraph.

use std::iter::Peekable;
use std::vec::IntoIter;

use aeterna_index::search::Linguist;
use aeterna_query::tree::{Count, Scope};
use aeterna_query::{Qualifier, QueryError, Tree};

use super::qualifiers::{Meaning, Setting, meaning};
use super::scan::{Parentheses, Token, tokens};
use crate::zoekt::query::{Case, Pattern, Query, all_of, any_of, not, revision};
use crate::zoekt::regex;

const MAX_DEPTH: usize = 100;
/// Qualifiers that set an option of the whole search, and are no condition.
const OPTIONS: [&str; 9] =
    ["case", "count", "index", "max", "patterntype", "select", "stable", "timeout", "type"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PatternType {
    /// Each word is a separate literal.
    Keyword,
    /// All words form one literal, except for regular expressions between slashes.
    Standard,
    /// All words form one literal.
    Literal,
    /// Each word is a regular expression that must match after the previous word.
    Regexp,
}

impl PatternType {
    pub(crate) fn from_name(name: &str) -> Result<Self, String> {
        match name.to_ascii_lowercase().as_str() {
            "keyword" => Ok(Self::Keyword),
            "standard" => Ok(Self::Standard),
            "literal" => Ok(Self::Literal),
            "regexp" | "regex" => Ok(Self::Regexp),
            _ => Err(format!(
                "the pattern type `{name}` is not supported; use `keyword`, `standard`, `literal` or `regexp`"
            )),
        }
    }

    pub(crate) fn from_version(version: &str) -> Result<Self, String> {
        match version.to_ascii_uppercase().as_str() {
            "V1" => Ok(Self::Regexp),
            "V2" => Ok(Self::Literal),
            "V3" => Ok(Self::Standard),
            _ => Err(format!("the version is `V1`, `V2` or `V3`, not `{version}`")),
        }
    }

    /// Returns the pattern type that the query names, when it is read as `default`.
    fn of_query(query: &str, default: Self) -> Result<Option<Self>, String> {
        let mut named = None;
        for token in tokens(query, default, Parentheses::Group)? {
            let Token::Qualifier { name: "patterntype", value, .. } = token else { continue };
            let kind = Self::from_name(&value)?;
            if named.is_some_and(|earlier| earlier != kind) {
                return Err("a query can have only one `patternType:`".to_owned());
            }
            named = Some(kind);
        }
        Ok(named)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Search {
    pub query: Query,
    /// Options in this server's language, such as `type:symbol`.
    pub options: Vec<Setting>,
    pub count: Option<Count>,
}

impl Search {
    /// Translates the search, with a limit on documents. Fails if its options exclude each other.
    pub(crate) fn tree(&self, documents: u64) -> Result<Tree, QueryError> {
        let options = self.options.iter().map(|one| (one.qualifier, one.value.as_str()));
        let mut tree = Tree::with_options(self.query.node(), options, &Linguist)?;
        tree.options.count = Some(match self.count {
            Some(Count::All) => Count::All,
            Some(Count::Limit(_)) | None => {
                Count::Limit(usize::try_from(documents).unwrap_or(usize::MAX))
            }
        });
        Ok(tree)
    }
}

/// Parses a query; `default` applies without `patternType:`. An error is a message for the user.
pub(super) fn parse(input: &str, default: PatternType) -> Result<Search, String> {
    let kind = PatternType::of_query(input, default)?.unwrap_or(default);
    let mut read = tokens(input, kind, Parentheses::Group)?;
    if !is_balanced(&read) {
        read = tokens(input, kind, Parentheses::Text)?;
    }
    let (around, rest) = around_alternatives(read);
    let mut reader = Reader::new(kind, rest);
    let mut parts = vec![reader.alternatives()?];
    reader.tokens = around.into_iter().peekable();
    parts.push(reader.alternatives()?);
    let is_of_history = |option: &Setting| {
        option.qualifier == Qualifier::Type && matches!(&*option.value, "diff" | "commit")
    };
    if let Some(name) = reader.of_commits
        && !reader.options.iter().any(is_of_history)
    {
        return Err(format!("`{name}:` applies to commits; add `type:diff` or `type:commit`"));
    }
    Ok(reader.finish(all_of(parts)))
}

fn is_balanced(tokens: &[Token]) -> bool {
    let mut open = 0_usize;
    for token in tokens {
        match token {
            Token::Open => open += 1,
            Token::Close if open == 0 => return false,
            Token::Close => open -= 1,
            _ => {}
        }
    }
    open == 0
}

/// Extracts the qualifiers that apply to all alternatives, such as both qualifiers in `repo:x a or b lang:go`. If a
/// qualifier is between patterns, or the query has groups, each qualifier applies only to its own alternative.
fn around_alternatives(tokens: Vec<Token>) -> (Vec<Token>, Vec<Token>) {
    let is_pattern = |token: &Token| matches!(token, Token::Pattern { .. });
    let first = tokens.iter().position(is_pattern);
    let last = tokens.iter().rposition(is_pattern);
    let (Some(first), Some(last)) = (first, last) else { return (Vec::new(), tokens) };
    let is_plain = !tokens.contains(&Token::Open)
        && tokens[first..=last].iter().all(|token| !matches!(token, Token::Qualifier { .. }))
        && tokens[..first].iter().chain(&tokens[last + 1..]).all(|token| *token != Token::Or);
    if !is_plain {
        return (Vec::new(), tokens);
    }
    // A `NOT` directly before the first pattern stays with that pattern; a `NOT` before a qualifier stays with the
    // qualifier.
    let start = first - usize::from(first > 0 && tokens[first - 1] == Token::Not);
    let mut around = tokens;
    let mut inner: Vec<Token> = around.drain(start..=last).collect();
    around.retain(|token| *token != Token::And);
    (around, std::mem::take(&mut inner))
}

/// Adjacent words that are joined into one pattern.
#[derive(Default)]
struct Run(Vec<(String, bool)>);

struct Reader {
    kind: PatternType,
    tokens: Peekable<IntoIter<Token>>,
    depth: usize,
    options: Vec<Setting>,
    count: Option<Count>,
    /// The value of `case:` in the alternative that is being read.
    case: Option<Case>,
    /// Number of negations around the term that is being read.
    negations: usize,
    /// Whether a revision is named; otherwise the default branch is searched.
    has_revision: bool,
    /// Whether the query has a condition on documents, and not only on repositories.
    is_about_documents: bool,
    /// The name of a commit-only qualifier in the query, if it has one.
    of_commits: Option<&'static str>,
}

impl Reader {
    fn new(kind: PatternType, tokens: Vec<Token>) -> Self {
        Self {
            kind,
            tokens: tokens.into_iter().peekable(),
            depth: 0,
            options: Vec::new(),
            count: None,
            case: None,
            negations: 0,
            has_revision: false,
            is_about_documents: false,
            of_commits: None,
        }
    }

    fn finish(mut self, mut query: Query) -> Search {
        query.set_case(self.case.unwrap_or(Case::No));
        if !self.has_revision {
            query = all_of(vec![revision("HEAD"), query]);
        }
        // A query with only repository qualifiers searches for repositories.
        let sets_result_type =
            |option: &Setting| matches!(option.qualifier, Qualifier::Type | Qualifier::Select);
        if !self.is_about_documents && !self.options.iter().any(sets_result_type) {
            self.options.push(Setting { qualifier: Qualifier::Type, value: "repo".to_owned() });
        }
        Search { query, options: self.options, count: self.count }
    }

    fn alternatives(&mut self) -> Result<Query, String> {
        let outer_case = self.case.take();
        let mut parts = Vec::new();
        let mut types = Vec::new();
        loop {
            let known = self.options.len();
            let mut part = self.conjunction()?;
            let is_last = self.tokens.next_if_eq(&Token::Or).is_none();
            let own_case = self.case.take();
            if is_last && parts.is_empty() {
                self.case = outer_case;
                if let Some(case) = own_case {
                    self.set_case(case)?;
                }
                return Ok(part);
            }
            if let Some(case) = own_case {
                part.set_case(case);
            }
            parts.push(part);
            let mut options = self.options[known..].iter();
            types.push(options.find(|option| option.qualifier == Qualifier::Type).cloned());
            if is_last {
                break;
            }
        }
        self.case = outer_case;
        if types.iter().any(|one| *one != types[0]) {
            return Err("`type:` applies to the whole query, not to one side of `or`".to_owned());
        }
        if parts.contains(&Query::All) {
            return Err(
                "`or` needs a term on each side; to search for the word, write `content:\"or\"`"
                    .to_owned(),
            );
        }
        Ok(any_of(parts.into_iter()))
    }

    fn set_case(&mut self, case: Case) -> Result<(), String> {
        if self.case.is_some_and(|earlier| earlier != case) {
            return Err("`case:yes` and `case:no` exclude each other".to_owned());
        }
        self.case = Some(case);
        Ok(())
    }

    fn conjunction(&mut self) -> Result<Query, String> {
        let mut parts = Vec::new();
        let mut run = Run::default();
        loop {
            match self.tokens.peek() {
                None | Some(Token::Or | Token::Close) => break,
                Some(Token::And) => {
                    self.tokens.next();
                    parts.extend(run.end(self.kind));
                }
                Some(Token::Pattern { .. }) => {
                    if let Some(Token::Pattern { text, is_regex }) = self.tokens.next() {
                        self.is_about_documents = true;
                        run.0.push((text, is_regex));
                    }
                }
                Some(_) => parts.push(self.term()?),
            }
        }
        parts.extend(run.end(self.kind));
        Ok(all_of(parts))
    }

    fn term(&mut self) -> Result<Query, String> {
        if self.depth == MAX_DEPTH {
            return Err(format!("groups and negations may be nested {MAX_DEPTH} deep"));
        }
        self.depth += 1;
        let query = match self.tokens.next() {
            Some(Token::Open) => {
                let inner = self.alternatives()?;
                self.tokens.next_if_eq(&Token::Close);
                inner
            }
            Some(Token::Not) => {
                self.negations += 1;
                let inner = self.term()?;
                self.negations -= 1;
                not(inner)
            }
            Some(Token::Pattern { text, is_regex }) => {
                self.is_about_documents = true;
                pattern(Scope::Either, &text, is_regex)
            }
            Some(Token::Qualifier { name, value, is_negated }) => {
                if (is_negated || self.negations > 0) && OPTIONS.contains(&name) {
                    return Err(format!("`{name}:` cannot be negated"));
                }
                let query = self.qualifier(name, &value)?;
                if is_negated { not(query) } else { query }
            }
            None | Some(Token::And | Token::Or | Token::Close) => {
                return Err("`not` needs a term after it".to_owned());
            }
        };
        self.depth -= 1;
        Ok(query)
    }

    fn qualifier(&mut self, name: &'static str, value: &str) -> Result<Query, String> {
        match meaning(name, value, self.kind)? {
            Meaning::OfRepositories(query) => return Ok(query),
            Meaning::OfRevisions(query) => {
                self.has_revision = true;
                return Ok(query);
            }
            Meaning::OfDocuments(query) => {
                self.is_about_documents = true;
                return Ok(query);
            }
            Meaning::OfCommits(query) => {
                self.of_commits = Some(name);
                return Ok(query);
            }
            Meaning::Option(option) => self.options.push(option),
            Meaning::Count(count) => self.count = Some(count),
            Meaning::Case(true) => self.set_case(Case::Yes)?,
            Meaning::Case(false) => self.set_case(Case::No)?,
        }
        Ok(Query::All)
    }
}

impl Run {
    /// Takes the collected words, and combines them as the pattern type requires.
    fn end(&mut self, kind: PatternType) -> Vec<Query> {
        let parts = std::mem::take(&mut self.0);
        let has_regex = parts.iter().any(|(_, is_regex)| *is_regex);
        if kind == PatternType::Keyword || parts.len() < 2 {
            let each = parts.iter().map(|(text, is_regex)| pattern(Scope::Either, text, *is_regex));
            return each.collect();
        }
        if !has_regex && kind != PatternType::Regexp {
            let texts: Vec<String> = parts.into_iter().map(|(text, _)| text).collect();
            return vec![pattern(Scope::Either, &texts.join(" "), false)];
        }
        let sources: Vec<String> = parts
            .iter()
            .map(|(text, is_regex)| format!("(?:{})", source(text, *is_regex)))
            .collect();
        vec![pattern(Scope::Either, &sources.join(".*?"), true)]
    }
}

fn source(text: &str, is_regex: bool) -> String {
    if is_regex { text.to_owned() } else { regex::quoted(text) }
}

pub(crate) fn pattern(scope: Scope, text: &str, is_regex: bool) -> Query {
    match text {
        "" => Query::All,
        _ => Query::Pattern(Pattern { scope, source: source(text, is_regex), case: None }),
    }
}

#[cfg(test)]
mod tests {
    use aeterna_index::search::new_query;

    use std::collections::HashSet;

    use aeterna_index::search::Linguist;
    use aeterna_query::{simplify, tree};

    use super::*;

    #[test]
    fn options_that_cannot_apply_are_refused() {
        for query in [
            "a -case:yes",
            "a not type:symbol",
            "a case:yes case:no",
            "a patternType:literal patternType:regexp",
            "(type:symbol a) or b",
        ] {
            assert!(parse(query, PatternType::Standard).is_err(), "{query}");
        }
        assert_eq!(
            PatternType::of_query(r#""a patternType:regexp b""#, PatternType::Keyword),
            Ok(None)
        );
    }

    #[test]
    fn queries_mean_what_they_mean_in_sourcegraph() {
        for (sourcegraph, ours) in [
            ("a lang:go", r#"rev:HEAD lang:go "a""#),
            ("a case:yes -fork:yes", r#"rev:HEAD fork:no (case:yes "a")"#),
            ("(a case:yes) or b", r#"rev:HEAD ((case:yes "a") OR "b")"#),
            ("repo:x@v1:dev*", "type:repo repo:/x/ (rev:v1 OR rev:dev*)"),
            ("type:symbol timeout:5s a", r#"type:symbol timeout:5s rev:HEAD "a""#),
            (
                "type:diff author:^b after:2020-01-02 a",
                r#"type:diff rev:HEAD "a" author:/^b/ after:2020-01-02"#,
            ),
        ] {
            let tree = parse(sourcegraph, PatternType::Standard).unwrap().tree(7).unwrap();
            let meaning = |query: aeterna_query::Query| {
                let tree = query.tree().unwrap();
                let conditions = match simplify(tree.root.clone()) {
                    tree::Node::And(conditions) => conditions,
                    only => vec![only],
                };
                (HashSet::<_>::from_iter(conditions), tree.options.clone(), tree.mode)
            };
            let expected = new_query(format!("count:7 {ours}"));
            assert_eq!(
                meaning(tree.to_query(&Linguist).unwrap()),
                meaning(expected),
                "{sourcegraph}"
            );
        }
    }
}
