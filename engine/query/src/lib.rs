//! The query language: reads text into a typed tree, answers questions about a query, changes it, and prints it.
//!
//! A [`Query`] is the text that a person typed together with its [`Tree`], which is parsed at most once. Its changes
//! keep the rest of the text as it was typed, and can be taken out of the positions of errors again. Nodes exchange
//! [`Query::text`]. [`simplify`] reduces a tree, and [`Tree::print`] writes one in a canonical form.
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

mod about;
mod alternatives;
mod any;
mod case;
mod caseless;
mod changes;
mod choices;
mod command_line;
mod conditions;
pub mod dates;
mod dependencies;
mod display;
mod error;
mod exact_names;
mod file_place;
mod filters;
mod foreign_qualifiers;
mod foreign_syntax;
mod group;
mod hints;
mod history;
mod interpret;
mod lenient;
mod lex;
mod line_ends;
mod names;
mod options;
mod other_code;
mod outline;
mod parse;
mod parts;
pub mod past;
mod pasted;
mod paths;
mod predicates;
mod print;
mod qualifiers;
mod query;
mod question;
pub mod regex;
mod repository_names;
mod restate;
mod rewrite;
mod sets;
mod settings;
mod simplify;
mod structure;
mod symbol_kind;
mod terms;
mod ticket;
mod together;
mod tokens;
pub mod tree;
mod typing;
mod values;

pub use about::About;
pub use any::of_each_kind;
pub use choices::Choice;
pub use conditions::{Condition, ConditionOn, conditions};
pub use dates::DateRange;
pub use error::{Alert, AlertCode, ErrorCode, QueryError};
pub use file_place::FilePlace;
pub use foreign_syntax::{Interpretations, interpretations};
pub use history::{Field, HistoryKind, history_kind};
pub use lex::PatternType;
pub use names::{NameMatch, NameMatcher};
pub use options::{AnyLanguage, LanguageNames, ParseOptions};
pub use parse::{Tree, about, parse};
pub use parts::OnlyWord;
pub use past::PastRevision;
pub use predicates::{Predicate, file_conditions};
pub use print::EVERYTHING;
pub use qualifiers::{Qualifier, term};
pub use query::Query;
pub use repository_names::{MAX_LIST_BYTES, RepositoryNames};
pub use restate::{as_phrase, in_slashes, quoted, with_whole_words};
pub use sets::{
    GLOBAL_SET, is_global_set, named_sets, names_repositories, restricted_to, with_groups,
};
pub use simplify::simplify;
pub use structure::{Region, RegionSet, ValueOf, ValueTerm};
pub use symbol_kind::SymbolKind;
pub use terms::{all_of, any_of, negated};
pub use ticket::{LATEST_TICKET_TIME, TicketAttribute, TicketFilter, TicketKind};
pub use together::{Together, together, typed_phrase};
pub use tokens::{Token, TokenKind, tokens};
pub use tree::Mode;
pub use typing::{PartialTerm, TypingPatterns};
pub use values::foreign_qualifier_error;
