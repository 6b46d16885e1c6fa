//! The parameters and responses of counts and trends.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::search::{SearchNotice, Skipped};

#[derive(Clone, Debug, Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct CountParameters {
    /// The query, with its qualifiers.
    pub q: String,
    /// `repo`, `folder`, `lang`, `owner`, the number of a group of a regular expression (0 is the whole match), or
    /// `$NAME` for a named group or a variable of a structural pattern.
    pub by: String,
    /// Number of values to list, the most frequent first; default 100.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[param(minimum = 1, maximum = 100_000)]
    pub limit: Option<i64>,
}

/// The matches of a query, by value.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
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

/// The matches with one value, or on one day.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct CountedValue {
    /// Empty for matches without a value. In a trend, the day, such as `2026-01-31`.
    pub value: String,
    /// Number of matches. A file that only its path or the qualifiers select counts once.
    pub count: u64,
    /// Number of files with these matches.
    pub files: u64,
    /// The query that finds these matches; null if there is none.
    pub query: Option<String>,
}

impl CountedValue {
    /// Returns the value for people.
    pub fn label(&self) -> &str {
        if self.value.is_empty() { "(none)" } else { &self.value }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum TrendStep {
    Week,
    #[default]
    Month,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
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
pub struct TrendAnswer {
    /// The matches at the end of each week or month in UTC, oldest first. The last point is today.
    pub points: Vec<CountedValue>,
    /// Whether everything that may match was searched. If not, the counts are lower bounds.
    pub complete: bool,
    pub skipped: Vec<Skipped>,
    pub alerts: Vec<SearchNotice>,
}
