//! The released types of counts and trends, which cannot get fields.

#![allow(deprecated)]

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::{CountedValue, TrendStep};
use crate::search::{SearchNotice, Skipped};

/// The matches of a query, by value.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[deprecated(note = "use `Counts`")]
pub struct CountAnswer {
    /// The most frequent first. A file with several owners counts for each.
    pub values: Vec<CountedValue>,
    /// Number of values beyond `limit`.
    pub other_values: u64,
    /// Number of all matches.
    pub total: u64,
    /// Whether everything that may match was searched. If not, the counts are lower bounds.
    pub complete: bool,
    pub skipped: Vec<Skipped>,
    pub alerts: Vec<SearchNotice>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
#[deprecated(note = "use `TrendRequest`")]
pub struct TrendParameters {
    /// The query, without `rev:`.
    pub q: String,
    /// The first year, month or day, such as `2025-01`. Default: a year ago.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
    /// `month` (the default) or `week`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[param(inline)]
    pub step: Option<TrendStep>,
    /// The branch whose history is searched. Default: each repository's default branch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub branch: Option<String>,
}

/// The matches of a query over time.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[deprecated(note = "use `Trend`")]
pub struct TrendAnswer {
    /// The matches at the end of each week or month in UTC, oldest first. The last point is today.
    pub points: Vec<CountedValue>,
    /// Whether everything that may match was searched. If not, the counts are lower bounds.
    pub complete: bool,
    pub skipped: Vec<Skipped>,
    pub alerts: Vec<SearchNotice>,
}
