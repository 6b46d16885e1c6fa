//! Errors, which prevent a search, and alerts, which only explain how a query was read.

use std::fmt;
use std::ops::Range;

/// An error in a query, which prevents the search.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct QueryError {
    /// Stable identifier of the error, for programs.
    pub code: ErrorCode,
    /// Human-readable description of the error and how to fix it.
    pub message: String,
    /// Byte range of the error in the query.
    pub position: Range<usize>,
    /// The whole query, corrected.
    pub rewrite: Option<String>,
}

/// Tells a program why a query was refused. Unlike a message, its text never changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ErrorCode {
    /// The query is longer than the limit.
    QueryTooLong,
    /// Groups and negations are nested more deeply than the limit.
    QueryTooDeep,
    /// The query has more terms than the limit.
    TooManyTerms,
    /// A regular expression is invalid or uses an unsupported feature.
    InvalidRegex,
    /// A regular expression needs more memory than the limit.
    RegexTooLarge,
    /// A qualifier does not exist.
    UnknownQualifier,
    /// The value of a qualifier is invalid.
    InvalidValue,
    /// A language does not exist.
    UnknownLanguage,
    /// The feature exists, but does not apply to the kind of documents that the query searches.
    NotSupportedHere,
    /// The term cannot be negated or grouped.
    Misplaced,
    /// The structure of a `patterntype:regexp` query is invalid.
    Unparseable,
}

impl ErrorCode {
    /// Returns the code as written in responses.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::QueryTooLong => "query-too-long",
            Self::QueryTooDeep => "query-too-deep",
            Self::TooManyTerms => "too-many-terms",
            Self::InvalidRegex => "invalid-regex",
            Self::RegexTooLarge => "regex-too-large",
            Self::UnknownQualifier => "unknown-qualifier",
            Self::InvalidValue => "invalid-value",
            Self::UnknownLanguage => "unknown-language",
            Self::NotSupportedHere => "not-supported-here",
            Self::Misplaced => "misplaced",
            Self::Unparseable => "unparseable",
        }
    }
}

impl fmt::Display for ErrorCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl QueryError {
    pub(crate) fn new(code: ErrorCode, position: Range<usize>, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), position, rewrite: None }
    }

    pub(crate) fn with_rewrite(mut self, rewrite: impl Into<Option<String>>) -> Self {
        self.rewrite = rewrite.into();
        self
    }
}

/// A hint about a term that is ambiguous or prevents results.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alert {
    /// Stable identifier of the alert, for programs.
    pub code: AlertCode,
    /// Human-readable explanation of how the query was interpreted, and how to write the alternative.
    pub message: String,
    /// Byte range in the query.
    pub position: Range<usize>,
    /// The whole query, rewritten for the other interpretation.
    pub rewrite: Option<String>,
}

/// Tells a program which hint a query got. Unlike a message, its text never changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AlertCode {
    /// The structure of the query is invalid, so it was searched for as text.
    LiteralQuery,
    /// An operator in lower case was searched for as text.
    LowercaseOperator,
    /// An operator from another search tool, such as `||`, was searched for as text.
    ForeignOperator,
    /// Quotation marks other than `"` were searched for as text.
    ForeignQuotes,
    /// A text that looks like a regular expression was searched for literally.
    LooksLikeRegex,
    /// A text that looks like a qualifier was searched for literally.
    LooksLikeQualifier,
    /// No document can satisfy two of the conditions together.
    Unsatisfiable,
    /// An option occurs more than once; the last one applies.
    RepeatedOption,
    /// A repository name begins with a host, as in `github.com/owner/name`. Indexed names usually have no host.
    RepositoryHost,
    /// Some qualifiers apply to only one side of an OR.
    UngroupedOr,
    /// A command-line option was searched for as text.
    LooksLikeOption,
    /// A command-line option was read as an exclusion.
    ExcludedOption,
    /// A glob was read as a regular expression.
    LooksLikeGlob,
    /// A path is written in a form that the index never stores, such as a Windows path.
    ForeignPath,
    /// A qualifier requires an attribute that no forge has reported.
    UnknownAttribute,
}

impl AlertCode {
    /// Returns the code as written in responses.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::LiteralQuery => "literal-query",
            Self::LowercaseOperator => "lowercase-operator",
            Self::ForeignOperator => "foreign-operator",
            Self::ForeignQuotes => "foreign-quotes",
            Self::LooksLikeRegex => "looks-like-regex",
            Self::LooksLikeQualifier => "looks-like-qualifier",
            Self::Unsatisfiable => "unsatisfiable",
            Self::RepeatedOption => "repeated-option",
            Self::RepositoryHost => "repository-host",
            Self::UngroupedOr => "ungrouped-or",
            Self::LooksLikeOption => "looks-like-option",
            Self::ExcludedOption => "excluded-option",
            Self::LooksLikeGlob => "looks-like-glob",
            Self::ForeignPath => "foreign-path",
            Self::UnknownAttribute => "unknown-attribute",
        }
    }
}

impl fmt::Display for AlertCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
