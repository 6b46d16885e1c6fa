//! The query language under the paths that it had before it became the crate `aeterna-query`.

#![allow(deprecated)]

mod compat;

pub use aeterna_query::{
    About, Alert, AlertCode, AnyLanguage, Condition, ConditionOn, DateRange, ErrorCode, FilePlace,
    GLOBAL_SET, HistoryKind, Interpretations, LanguageNames, NameMatch, NameMatcher, ParseOptions,
    PastRevision, QueryError, Together, about, as_phrase, conditions, history_kind, in_slashes,
    interpretations, named_sets, names_repositories, of_each_kind, quoted, restricted_to, together,
    with_groups, with_whole_words,
};
pub use compat::{Query, parse, simplify};

/// The tree of a query: patterns and filters combined by AND, OR and NOT.
pub mod tree {
    pub use aeterna_query::tree::{
        Case, Count, Inclusion, Matcher, QueryOptions, ResultType, Select, Visibility,
    };

    pub use super::compat::{Filter, Node, Pattern, Scope};
}

/// Compiles patterns to regular expressions.
pub mod regex {
    pub use aeterna_query::regex::{COMPILED_SIZE_LIMIT, DFA_SIZE_LIMIT, NEST_LIMIT, escaped};

    pub use super::compat::{compile, needle, syntax};
}
