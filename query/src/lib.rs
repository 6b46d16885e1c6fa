//! The query language: parses text to a typed tree and simplifies the tree.
//!
//! [`parse`] reads text, [`simplify`] reduces the tree, and [`crate::plan`] turns each of its patterns into a trigram
//! expression. The result of each step can be printed.

mod about;
mod alternatives;
mod any;
mod case;
mod caseless;
mod command_line;
mod conditions;
pub(crate) mod dates;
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
mod parse;
pub(crate) mod past;
mod paths;
mod qualifiers;
pub(crate) mod question;
pub mod regex;
mod restate;
mod rewrite;
mod sets;
mod settings;
mod simplify;
mod structure;
mod together;
pub mod tree;

pub use about::About;
pub use any::of_each_kind;
pub use conditions::{Condition, ConditionOn, conditions};
pub use dates::DateRange;
pub use error::{Alert, AlertCode, ErrorCode, QueryError};
pub use file_place::FilePlace;
pub use foreign_syntax::{Interpretations, interpretations};
pub(crate) use history::Field;
pub use history::{HistoryKind, history_kind};
pub use names::{NameMatch, NameMatcher};
pub use options::{AnyLanguage, LanguageNames, ParseOptions};
pub(crate) use parse::Source;
pub use parse::{Query, about, parse};
pub use past::PastRevision;
pub use restate::{as_phrase, in_slashes, quoted, with_whole_words};
pub use sets::{GLOBAL_SET, named_sets, names_repositories, restricted_to, with_groups};
pub use simplify::simplify;
pub(crate) use structure::{RegionSet, Structure, ValueOf, ValueTerm};
pub use together::{Together, together};
