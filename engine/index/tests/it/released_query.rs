//! Uses the query language as a program written for release 0.3 does.

#![allow(deprecated)]

use aeterna_index::plan::plan;
use aeterna_index::query::regex::{compile, needle};
use aeterna_index::query::tree::{Case, Filter, Matcher, Node, Pattern, Scope};
use aeterna_index::query::{
    AnyLanguage, ErrorCode, NameMatch, ParseOptions, Query, parse, simplify,
};

/// The items that moved to `aeterna-query`. `cargo xtask check api` looks for each whole path.
#[allow(unused_imports)]
#[rustfmt::skip]
mod moved {
    use aeterna_index::TicketKind;
    use aeterna_index::query::About;
    use aeterna_index::query::Alert;
    use aeterna_index::query::AlertCode;
    use aeterna_index::query::AnyLanguage;
    use aeterna_index::query::Condition;
    use aeterna_index::query::ConditionOn;
    use aeterna_index::query::DateRange;
    use aeterna_index::query::ErrorCode;
    use aeterna_index::query::FilePlace;
    use aeterna_index::query::GLOBAL_SET;
    use aeterna_index::query::HistoryKind;
    use aeterna_index::query::Interpretations;
    use aeterna_index::query::LanguageNames;
    use aeterna_index::query::NameMatch;
    use aeterna_index::query::NameMatcher;
    use aeterna_index::query::ParseOptions;
    use aeterna_index::query::PastRevision;
    use aeterna_index::query::QueryError;
    use aeterna_index::query::Together;
    use aeterna_index::query::about;
    use aeterna_index::query::as_phrase;
    use aeterna_index::query::conditions;
    use aeterna_index::query::history_kind;
    use aeterna_index::query::in_slashes;
    use aeterna_index::query::interpretations;
    use aeterna_index::query::named_sets;
    use aeterna_index::query::names_repositories;
    use aeterna_index::query::of_each_kind;
    use aeterna_index::query::quoted;
    use aeterna_index::query::restricted_to;
    use aeterna_index::query::together;
    use aeterna_index::query::with_groups;
    use aeterna_index::query::with_whole_words;
    use aeterna_index::query::tree::Case;
    use aeterna_index::query::tree::Count;
    use aeterna_index::query::tree::Inclusion;
    use aeterna_index::query::tree::Matcher;
    use aeterna_index::query::tree::QueryOptions;
    use aeterna_index::query::tree::ResultType;
    use aeterna_index::query::tree::Select;
    use aeterna_index::query::tree::Visibility;
    use aeterna_index::query::regex::COMPILED_SIZE_LIMIT;
    use aeterna_index::query::regex::DFA_SIZE_LIMIT;
    use aeterna_index::query::regex::NEST_LIMIT;
    use aeterna_index::query::regex::escaped;
    use aeterna_syntax::SymbolKind;
    use aeterna_syntax::structure::Region;
}

fn root(text: &str) -> Node {
    let Query { root, options: _, alerts: _, unknown_attributes: _ } =
        parse(text, &ParseOptions::new(&AnyLanguage)).unwrap();
    simplify(root)
}

#[test]
fn the_released_tree_keeps_its_encodings() {
    for (text, expected, printed) in [
        ("type:diff added:a", "field added", r#"(added "a")"#),
        ("-in:string a", "structure code|comment", r#"(code|comment "a")"#),
        ("patterntype:ast a", "structure ast", r#"(ast "a" case)"#),
        ("file:has.owner(a)", "structure owner", r#"(owner "a" case)"#),
        ("sym:T::a", "T", r#"(symbol "a" in "T")"#),
    ] {
        let Node::Pattern(pattern) = root(text) else { panic!("{text}") };
        assert_eq!(pattern.scope, Scope::Symbol { container: Some(expected.to_owned()) });
        assert_eq!(pattern.to_string(), printed);
    }
    let exact = NameMatch::Exact("v1~2".to_owned());
    assert_eq!(root("rev:v1~2"), Node::Filter(Filter::Revision(exact)));
    assert_eq!(root("set:core").to_string(), r#"(repository ~ "set:core")"#);
    assert_eq!(root("type:any label:a/b").to_string(), r#"(path ";label:a%2Fb;")"#);
    let Node::Pattern(created) = root("type:any created:1970-01-01") else { panic!("no pattern") };
    let created = compile(&created).unwrap();
    assert!(created.is_match(";created:0000086399;") && !created.is_match(";created:0000086400;"));

    let error = parse("a repo:has.path(b)", &ParseOptions::new(&AnyLanguage)).unwrap_err();
    assert_eq!((error.code, error.position), (ErrorCode::NotSupportedHere, 2..18));
}

#[test]
fn a_released_pattern_is_planned() {
    let matcher = Matcher::Literal("Needle".to_owned());
    let pattern = Pattern { matcher, case: Case::Sensitive, scope: Scope::Content, position: 0..6 };
    assert_eq!(needle(&pattern), Some("Needle"));
    assert_eq!(plan(&pattern).unwrap().min_len, 6);
}
