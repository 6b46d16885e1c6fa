//! The query language: reads text into a typed tree, answers questions about a query, changes it, and prints it.
//!
//! A [`Query`] is the text that a person typed together with its [`Tree`], which is parsed at most once. Its changes
//! keep the rest of the text as it was typed, and can be taken out of the positions of errors again. Nodes exchange
//! [`Query::text`]. [`simplify`] reduces a tree, and [`Tree::print`] writes one in a canonical form.
//!
//! [`parse()`] takes three steps: `syntax` splits the text into tokens and groups them, `interpreter` builds the tree,
//! and `advice` adds alerts and completes their rewrites.
//!
//! ```
//! use aeterna_query::{AnyLanguage, HistoryKind, Qualifier, Query};
//!
//! let typed = Query::new("retry OR backoff", &AnyLanguage);
//! let narrowed = typed.with_filter(&Qualifier::Repository.with("shop/cart")).with_type("diff");
//! assert_eq!(narrowed.text(), "type:diff repo:shop/cart (retry OR backoff)");
//! assert_eq!(narrowed.tree()?.mode.history, Some(HistoryKind::Diff));
//! assert!(narrowed.names_repositories());
//! # Ok::<(), aeterna_query::QueryError>(())
//! ```

mod advice;
mod editing;
mod error;
mod exact_names;
mod interpreter;
mod options;
mod parse;
mod patterns;
mod printing;
mod query;
mod syntax;
pub mod tree;

pub use advice::conditions::{Condition, ConditionOn, conditions};
pub use advice::file_place::FilePlace;
pub use advice::foreign_syntax::{Interpretations, interpretations};
pub use advice::together::{Together, together, typed_phrase};
pub use editing::any::of_each_kind;
pub use editing::choices::Choice;
pub use editing::parts::OnlyWord;
pub use editing::restate::{in_slashes, with_whole_words};
pub use editing::sets::{
    GLOBAL_SET, is_global_set, named_sets, names_repositories, restricted_to, with_groups,
};
pub use editing::simplify::simplify;
pub use error::{Alert, AlertCode, ErrorCode, QueryError};
pub use interpreter::about::About;
pub use interpreter::dates::DateRange;
pub use interpreter::history::{Field, HistoryKind, history_kind};
pub use interpreter::interpret::quoted;
pub use interpreter::past::PastRevision;
pub use interpreter::predicates::{Predicate, file_conditions};
pub use interpreter::structure::{Region, RegionSet, ValueOf, ValueTerm};
pub use interpreter::symbol_kind::SymbolKind;
pub use interpreter::ticket::{LATEST_TICKET_TIME, TicketAttribute, TicketFilter, TicketKind};
pub use interpreter::values::foreign_qualifier_error;
pub use interpreter::{dates, past};
pub use options::{AnyLanguage, LanguageNames, ParseOptions};
pub use parse::{Tree, about, as_phrase, parse};
pub use patterns::names::{NameMatch, NameMatcher};
pub use patterns::regex;
pub use patterns::repository_names::{MAX_LIST_BYTES, RepositoryNames};
pub use printing::print::EVERYTHING;
pub use printing::terms::{all_of, any_of, negated};
pub use query::Query;
pub use syntax::lex::PatternType;
pub use syntax::qualifiers::{Qualifier, term};
pub use syntax::tokens::{Token, TokenKind, tokens};
pub use syntax::typing::{PartialTerm, TypingPatterns};
pub use tree::Mode;
