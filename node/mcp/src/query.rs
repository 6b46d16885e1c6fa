//! Builds and inspects the queries that the tools send.

use aeterna_index::query::regex::escaped;
use aeterna_index::query::tree::{Matcher, Node, ResultType, Scope};
use aeterna_index::query::{
    About, AlertCode, AnyLanguage, ConditionOn, ParseOptions, Query, parse, quoted, simplify,
};
use aeterna_index::search::{about, conditions, history_kind};

use super::api::Failure;

fn parsed(query: &str) -> Option<Query> {
    parse(query, &ParseOptions::new(&AnyLanguage)).ok()
}

/// Whether the parser rejected the structure of a query, and treats the whole query as literal text.
pub fn is_malformed(query: &str) -> bool {
    parsed(query)
        .is_some_and(|query| query.alerts.iter().any(|alert| alert.code == AlertCode::LiteralQuery))
}

/// Whether each result of a query is a file of a repository.
pub fn lists_files(query: &str) -> bool {
    let has_files = |Query { options, .. }: Query| {
        options.result_type == ResultType::File && options.select.is_none()
    };
    about(query) == About::Code
        && history_kind(query).is_none()
        && parsed(query).is_some_and(has_files)
}

pub fn selects(query: &str) -> bool {
    parsed(query).is_some_and(|query| query.options.select.is_some())
}

/// Refuses `count:`, because it could put all results on a single page.
pub fn refuse_count(query: &str) -> Result<(), Failure> {
    match parsed(query).is_some_and(|query| query.options.count.is_some()) {
        true => Err(Failure(
            "leave out `count:`: the argument `tokens` limits the answer, and its cursor leads to all other results"
                .to_owned(),
        )),
        false => Ok(()),
    }
}

/// Adds qualifiers that every result must satisfy. Returns `None` if that would change the meaning of the query, as it
/// would for a malformed one.
pub fn restricted(query: &str, qualifiers: &str) -> Option<String> {
    let options = ParseOptions::new(&AnyLanguage);
    let tree = |text: &str| parse(text, &options).ok().map(|query| query.root);
    let wanted = simplify(Node::And(vec![tree(query)?, tree(qualifiers)?]));
    let candidates = [format!("{query} {qualifiers}"), format!("({query}) {qualifiers}")];
    candidates.into_iter().find(|text| tree(text).map(simplify).as_ref() == Some(&wanted))
}

/// Returns the qualifiers of a query that select repositories.
pub fn repository_qualifiers(query: &str) -> String {
    let all = conditions(query).into_iter();
    let selecting =
        all.filter(|one| matches!(one.on, ConditionOn::Repository | ConditionOn::Organisation));
    selecting.filter_map(|one| query.get(one.position)).collect::<Vec<_>>().join(" ")
}

/// Returns the qualifiers of a query that select or exclude repositories, revisions, languages and paths.
pub fn file_qualifiers(query: &str) -> String {
    let tree = |text: &str| parsed(text).map(|query| simplify(query.root));
    let required = match tree(query) {
        Some(Node::And(all)) => all,
        _ => Vec::new(),
    };
    let is_exclusion = |word: &&str| {
        word.strip_prefix('-').is_some_and(|qualifier| !conditions(qualifier).is_empty())
            && tree(word).is_some_and(|node| required.contains(&node))
    };
    let selecting = conditions(query).into_iter().filter_map(|one| query.get(one.position));
    selecting.chain(query.split_whitespace().filter(is_exclusion)).collect::<Vec<_>>().join(" ")
}

/// Returns `owner/name:` if the query names exactly one repository in full. Titles can then omit this prefix.
pub fn known_prefix(query: &str) -> Option<String> {
    let mut all = conditions(query).into_iter();
    all.find(|one| one.on == ConditionOn::Repository).map(|one| format!("{}:", one.value))
}

/// Joins a query and the argument `filter`, which may contain `OR`.
pub fn filtered(query: &str, filter: Option<&str>) -> Result<String, Failure> {
    let Some(filter) = filter.map(str::trim).filter(|filter| !filter.is_empty()) else {
        return Ok(query.to_owned());
    };
    if is_malformed(filter) {
        return Err(Failure(format!(
            "`filter` has a stray parenthesis, quote or operator: {filter}; write it like `repo:owner/name lang:go`"
        )));
    }
    Ok(format!("{query} ({filter})"))
}

/// Returns the query term for definitions whose names contain `name`. A qualifier must match exactly.
pub fn symbol(name: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "_$:.#~\\<>-".contains(c);
    // Quote only if necessary: the parser does not recognise the qualifier in a quoted name.
    let name = if name.chars().all(is_plain) { name.to_owned() } else { quoted(name) };
    format!("sym:{name}")
}

/// Splits `module::Type::method` into `Type` and `method`, as the parser of queries does.
pub fn split_name(name: &str) -> (Option<String>, String) {
    if let Some(Node::Pattern(pattern)) = parsed(&symbol(name)).map(|query| simplify(query.root))
        && let (Scope::Symbol { container }, Matcher::Literal(last)) =
            (pattern.scope, pattern.matcher)
    {
        let container = container.unwrap_or_default();
        // Type arguments are not part of a name.
        let container = container.split('<').next().unwrap_or_default();
        let qualifier = container.rsplit(|c| !is_word_character(c)).find(|part| !part.is_empty());
        return (qualifier.map(str::to_owned), last);
    }
    (None, name.to_owned())
}

/// Returns the regular expression for a text as a whole word.
pub fn word(text: &str) -> String {
    let boundary = |c: Option<char>| if c.is_some_and(is_word_character) { r"\b" } else { "" };
    let (start, end) = (boundary(text.chars().next()), boundary(text.chars().next_back()));
    format!("{start}{}{end}", escaped(text))
}

pub fn is_word_character(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_become_queries_without_alerts() {
        for name in [
            "main",
            "größe",
            "Type::method",
            "operator->",
            "a.b",
            "<init>",
            "say \"x\"",
            "a/b",
            "$x",
        ] {
            for query in [symbol(name), format!("content:/{}/", word(name))] {
                let query = filtered(&query, Some(" repo:a/b OR repo:c/d ")).unwrap();
                assert_eq!(parsed(&query).unwrap().alerts.len(), 0, "{query}");
            }
        }
        assert_eq!(filtered("x", Some(" ")).unwrap(), "x");
        assert!(filtered("x", Some("(repo:a")).is_err());
    }

    #[test]
    fn a_name_is_split_at_its_last_qualifier() {
        for (name, qualifier, last) in [
            ("method", None, "method"),
            ("a::Type::method", Some("Type"), "method"),
            ("a.$b", Some("a"), "$b"),
            ("operator->", None, "operator->"),
        ] {
            assert_eq!(split_name(name), (qualifier.map(str::to_owned), last.to_owned()));
        }
        assert_eq!(word("$b"), r"\$b\b");
        assert_eq!(word("::"), "::");
    }

    #[test]
    fn qualifiers_of_files_are_kept_without_the_patterns() {
        let query = "no space -path:_test.go repo:a/b -content:x lang:go (y OR -path:z)";
        assert_eq!(file_qualifiers(query), "repo:a/b lang:go -path:_test.go");
    }

    #[test]
    fn added_qualifiers_hold_for_the_whole_query() {
        let of = |query| restricted(query, "-is:generated");
        assert_eq!(of("a timeout:5s").unwrap(), "a timeout:5s -is:generated");
        assert_eq!(of("a OR b").unwrap(), "(a OR b) -is:generated");
        assert_eq!(of("printf(\"x\");"), None);
    }
}
