//! Errors as RFC 9457 problem documents.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::access::BrokenAudit;
use super::search::{SearchResult, Skipped, Span};

pub const PROBLEM_TYPE: &str = "application/problem+json";

/// An error, as an RFC 9457 problem document.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProblemBody {
    /// `urn:aeterna:problem:` followed by `code`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Reason phrase of the HTTP status.
    pub title: String,
    pub status: u16,
    /// Description of the error and its remedy.
    pub detail: String,
    /// Stable error code, for programs.
    pub code: String,
    /// Id of the request, which its log lines carry.
    #[serde(default)]
    pub request_id: String,
    /// The byte range of the query that the error refers to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub position: Option<Span>,
    /// A suggested correction of the query.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rewrite: Option<String>,
    /// Name of the invalid parameter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parameter: Option<String>,
    /// For a search with `requireComplete`: the parts of the index that could not be searched.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<Skipped>,
    /// The best files for a question that is not a valid exact query.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub related: Vec<SearchResult>,
    /// The inconsistency that the verification of an audit log found.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub broken_audit: Option<BrokenAudit>,
}

/// An error in a response from one node to another.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Refusal {
    pub body: Box<ProblemBody>,
    pub retry_after_seconds: Option<u64>,
}
