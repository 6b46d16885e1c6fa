//! Zoekt queries, and their translation to this server's query language.
//!
//! Queries are translated before other nodes see them, so that the engine's parser supports only
//! one language.

use std::mem;

use super::regex;

/// A filter that no repository matches.
const NOTHING: &str = r"repo:/[^\s\S]/";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Query {
    All,
    Nothing,
    And(Vec<Query>),
    Or(Vec<Query>),
    Not(Box<Query>),
    /// A qualifier in this server's language.
    Filter(String),
    Pattern(Pattern),
    /// `type:file`: only the names of the documents are wanted.
    Names(Box<Query>),
    /// `type:repo`: all documents of the repositories in which some document matches the inner query.
    Repositories(Box<Query>),
}

/// A regular expression in Go's syntax.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pattern {
    pub scope: Scope,
    pub source: String,
    /// `None` if no `case:` applies.
    pub case: Option<Case>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    Either,
    Content,
    Path,
    Symbol,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Case {
    Yes,
    No,
    /// Case matters for patterns with capital letters.
    Auto,
}

/// Matches the repositories with exactly these names.
pub fn repositories<'a>(names: impl IntoIterator<Item = &'a str>) -> Query {
    let names: Vec<String> =
        names.into_iter().map(|name| regex::translated(&format!(r"\Q{name}\E"))).collect();
    match names.is_empty() {
        true => Query::Nothing,
        false => Query::Filter(format!(r"repo:/\A(?-i:{})\z/", names.join("|"))),
    }
}

pub fn all_of(parts: Vec<Query>) -> Query {
    if parts.contains(&Query::Nothing) {
        return Query::Nothing;
    }
    let mut parts: Vec<Query> = parts.into_iter().filter(|part| *part != Query::All).collect();
    match parts.len() {
        0 => Query::All,
        1 => parts.swap_remove(0),
        _ => Query::And(parts),
    }
}

pub fn any_of(parts: impl Iterator<Item = Query>) -> Query {
    let mut parts: Vec<Query> = parts.filter(|part| *part != Query::Nothing).collect();
    if parts.contains(&Query::All) {
        return Query::All;
    }
    match parts.len() {
        0 => Query::Nothing,
        1 => parts.swap_remove(0),
        _ => Query::Or(parts),
    }
}

pub fn not(query: Query) -> Query {
    match query {
        Query::All => Query::Nothing,
        Query::Nothing => Query::All,
        Query::Not(inner) => *inner,
        query => Query::Not(Box::new(query)),
    }
}

impl Query {
    /// Applies `case` to every pattern that does not have its own `case:`.
    pub fn set_case(&mut self, case: Case) {
        match self {
            Self::All | Self::Nothing | Self::Filter(_) => {}
            Self::Pattern(pattern) => _ = pattern.case.get_or_insert(case),
            Self::And(parts) | Self::Or(parts) => {
                parts.iter_mut().for_each(|part| part.set_case(case));
            }
            Self::Not(part) | Self::Names(part) | Self::Repositories(part) => part.set_case(case),
        }
    }

    /// Returns an innermost `type:repo`, which the caller replaces by the repositories that it
    /// finds.
    pub fn find_repositories(&mut self) -> Option<&mut Self> {
        let is_innermost = match self {
            Self::Repositories(part) => !part.has_repositories(),
            _ => false,
        };
        if is_innermost {
            return Some(self);
        }
        match self {
            Self::All | Self::Nothing | Self::Filter(_) | Self::Pattern(_) => None,
            Self::And(parts) | Self::Or(parts) => {
                parts.iter_mut().find_map(Self::find_repositories)
            }
            Self::Not(part) | Self::Names(part) | Self::Repositories(part) => {
                part.find_repositories()
            }
        }
    }

    fn has_repositories(&self) -> bool {
        match self {
            Self::All | Self::Nothing | Self::Filter(_) | Self::Pattern(_) => false,
            Self::And(parts) | Self::Or(parts) => parts.iter().any(Self::has_repositories),
            Self::Not(part) | Self::Names(part) => part.has_repositories(),
            Self::Repositories(_) => true,
        }
    }

    /// Returns whether only file names are wanted. A nested `type:file` only selects documents.
    pub fn wants_names(&self) -> bool {
        matches!(self, Self::Names(_))
    }

    /// Writes the query in this server's language.
    pub fn written(&self) -> String {
        let mut text = String::new();
        self.write(&mut text);
        text
    }

    fn write(&self, into: &mut String) {
        let group = |parts: &[Self], between: &str, into: &mut String| {
            for (at, part) in parts.iter().enumerate() {
                into.push_str(if at == 0 { "(" } else { between });
                part.write(into);
            }
            into.push(')');
        };
        match self {
            Self::All => {}
            Self::Nothing => into.push_str(NOTHING),
            Self::And(parts) => group(parts, " ", into),
            Self::Or(parts) => group(parts, " OR ", into),
            Self::Not(part) => {
                into.push('-');
                part.write(into);
            }
            Self::Filter(text) => into.push_str(text),
            Self::Pattern(pattern) => into.push_str(&pattern.written()),
            Self::Names(part) | Self::Repositories(part) => part.write(into),
        }
    }

    /// Adds a condition. An outer `type:file` stays outermost.
    pub fn restrict(&mut self, other: Self) {
        let inner = match self {
            Self::Names(inner) => &mut **inner,
            query => query,
        };
        let own = mem::replace(inner, Self::All);
        *inner = all_of(vec![other, own]);
    }
}

impl Pattern {
    fn written(&self) -> String {
        // This server detects `patterntype:` before it interprets quotes, so a text that contains it is written as a
        // regular expression.
        let quotable = |text: &String| !text.to_ascii_lowercase().contains("patterntype:");
        let text = regex::text_of(&self.source).filter(quotable);
        let in_quotes =
            |text: String| format!("\"{}\"", text.replace('\\', r"\\").replace('"', "\\\""));
        let in_slashes = || format!("/{}/", regex::translated(&self.source));
        let term = match (self.scope, text) {
            (Scope::Either, Some(text)) => in_quotes(text),
            (Scope::Either, None) => in_slashes(),
            (Scope::Content, Some(text)) => format!("content:{}", in_quotes(text)),
            (Scope::Content, None) => format!("content:{}", in_slashes()),
            (Scope::Path, _) => format!("path:{}", in_slashes()),
            (Scope::Symbol, _) => format!("sym:{}", in_slashes()),
        };
        let is_sensitive = match self.case {
            Some(Case::Yes) => true,
            Some(Case::No) => false,
            Some(Case::Auto) | None => regex::has_capitals(&self.source),
        };
        if is_sensitive { format!("(case:yes {term})") } else { term }
    }
}

#[cfg(test)]
mod tests {
    use aeterna_index::query;

    use super::super::parse::parse;
    use super::*;

    #[test]
    fn queries_mean_what_they_mean_in_zoekt() {
        for (zoekt, ours) in [
            ("abc", r#""abc""#),
            ("abc or def", r#"("abc" OR "def")"#),
            ("(ppp qqq or rrr sss)", r#"(("ppp" "qqq") OR ("rrr" "sss"))"#),
            ("abc and def OR x", r#"("abc" "and" "def" (case:yes "OR") "x")"#),
            ("fi\"le:bla\"", r#""file:bla""#),
            ("sub-pixel -abc", r#"("sub-pixel" -"abc")"#),
            ("- abc", r#"-"abc""#),
            ("((x|y) )", "/(x|y)/"),
            ("(abc)(de)", "/(abc)(de)/"),
            ("( )", ""),
            ("", ""),
            ("file:\"\"", ""),
            ("\"abc bcd\"", r#""abc bcd""#),
            (r"file:helpers\.go byte", r#"(path:/helpers\.go/ "byte")"#),
            ("f:README todo", r#"((case:yes path:/README/) "todo")"#),
            ("c:abc content:d.f", r#"(content:"abc" content:/d.f/)"#),
            ("regex:abc[p-q]", "/abc[p-q]/"),
            ("aBc[p-q]", "(case:yes /aBc[p-q]/)"),
            ("repo:go r:^a/b$", r"(repo:/(?-i)go/ repo:/(?-i)^a\/b$/)"),
            ("branch:release b:HEAD", "(rev:*release* rev:HEAD)"),
            ("branch:a:b", NOTHING),
            ("lang:cpp", "lang:\"C++\""),
            ("lang:nonsense x", NOTHING),
            ("lang:nonsense or x", "\"x\""),
            ("sym:Pqr", "(case:yes sym:/Pqr/)"),
            ("archived:yes -archived:no", "(archived:only -archived:no)"),
            ("fork:yes or fork:no", "(fork:only OR fork:no)"),
            ("public:yes", "is:public"),
            ("public:no", "is:private"),
            ("type:file abc def", r#"("abc" "def")"#),
            ("t:filematch abc", r#""abc""#),
            ("abc case:yes", r#"(case:yes "abc")"#),
            ("ABC case:no", r#""ABC""#),
            ("abc -f:def case:yes", r#"((case:yes "abc") -(case:yes path:/def/))"#),
            ("(foo case:yes) bar", r#"((case:yes "foo") "bar")"#),
            (
                "(case:yes foo (bar baz)) x",
                r#"(((case:yes "foo") ((case:yes "bar") (case:yes "baz"))) "x")"#,
            ),
            ("case:yes (foo case:no) bar", r#"("foo" (case:yes "bar"))"#),
            ("patterntype:regexp", "/patterntype:regexp/"),
            (r#""say \"x\"""#, r#""say \"x\"""#),
        ] {
            let written = parse(zoekt).unwrap_or_else(|error| panic!("{zoekt}: {error}")).written();
            assert_eq!(written, ours, "{zoekt}");
            let options = query::ParseOptions::new(&aeterna_index::query::AnyLanguage);
            let parsed = query::parse(&written, &options);
            let parsed = parsed.unwrap_or_else(|error| panic!("{zoekt}, {written}: {error}"));
            let literal = |alert: &query::Alert| alert.code == query::AlertCode::LiteralQuery;
            assert!(!parsed.alerts.iter().any(literal), "{zoekt}: {:?}", parsed.alerts);
        }
    }

    #[test]
    fn queries_invalid_in_zoekt_are_refused() {
        for wrong in [
            "--",
            "\"abc",
            "\"a\\",
            "\\",
            "case:foo",
            "sym:",
            "abc or",
            "or abc",
            "def or or abc",
            "type:repo or",
            "or type:repo",
            "(",
            "((",
            ")",
            "))",
            "foo)",
            "(foo",
            "((foo",
            "(((foo))",
            "archived:maybe",
            "type:none x",
            "-case:yes x",
            "- or x",
            "\"\" x",
            "\"a\\\\\"",
            "meta.license:MIT",
        ] {
            let options = query::ParseOptions::new(&aeterna_index::query::AnyLanguage);
            let is_refused = match parse(wrong) {
                Ok(parsed) => query::parse(&parsed.written(), &options).is_err(),
                Err(_) => true,
            };
            assert!(is_refused, "{wrong}");
        }
        assert!(parse(&"( ".repeat(5_000)).is_err());
        assert!(parse(&"-".repeat(5_000)).is_err());
    }

    #[test]
    fn nested_repository_terms_resolve_innermost_first() {
        let mut query = parse("(type:repo a (type:repo b c)) -d").unwrap();
        let inner = query.find_repositories().unwrap();
        assert_eq!(inner.written(), r#"("b" "c")"#);
        *inner = repositories(["x/y", "x/z.a"]);
        let outer = query.find_repositories().unwrap();
        assert_eq!(outer.written(), r#"("a" repo:/\A(?-i:x\/y|x\/z\.a)\z/)"#);
        *outer = repositories([]);
        assert!(query.find_repositories().is_none());
        assert_eq!(query.written(), format!(r#"({NOTHING} -"d")"#));
        assert!(parse("type:file a or b").unwrap().wants_names());
    }
}
