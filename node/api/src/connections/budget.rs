//! The rate limit of a connection, and its description for people.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The use of a forge's rate limit, and how late changes may be noticed without a webhook.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ConnectionBudget {
    /// Counted requests to the forge's API in the last hour, by all nodes and all connections with this credential.
    pub requests_last_hour: u64,
    /// Requests that the forge allows between two resets; null if it has named no limit since the last one.
    pub limit: Option<u64>,
    /// Requests that are left for all users of the credential.
    pub remaining: Option<u64>,
    pub resets_at: Option<String>,
    /// End of the pause that the forge has asked for.
    pub paused_until: Option<String>,
    /// How long a push may go unnoticed; null if polls are off.
    pub pushes_seconds: Option<u64>,
    /// How old permissions may be; null unless they come from the forge.
    pub permissions_seconds: Option<u64>,
    /// How long a change that the forge does not list, such as to a wiki, may go unnoticed; null if the repositories have
    /// their usual polls.
    pub checks_seconds: Option<u64>,
    /// Why changes are noticed late, each with advice.
    pub warnings: Vec<String>,
}

impl ConnectionBudget {
    /// Returns labels and texts for everything but the warnings.
    pub fn facts(&self) -> Vec<(&'static str, String)> {
        let mut requests = format!("{} in the last hour", self.requests_last_hour);
        if let (Some(left), Some(limit), Some(at)) = (self.remaining, self.limit, &self.resets_at) {
            requests.push_str(&format!("; {left} of {limit} left until {at}"));
        }
        let within = |seconds: u64| format!("noticed within {} without a webhook", span(seconds));
        let all = [
            ("requests", Some(requests)),
            ("paused until", self.paused_until.clone()),
            ("pushes", self.pushes_seconds.map(within)),
            ("lost access", self.permissions_seconds.map(within)),
            (
                "checks",
                self.checks_seconds.map(|all| format!("each repository within {}", span(all))),
            ),
        ];
        all.into_iter().filter_map(|(label, text)| Some((label, text?))).collect()
    }
}

/// Formats seconds in the largest unit of which there are two, rounded up.
pub fn span(seconds: u64) -> String {
    let mut units = [(86_400, "days"), (3600, "hours"), (60, "minutes")].into_iter();
    let (size, unit) = units.find(|(size, _)| seconds >= 2 * size).unwrap_or((1, "s"));
    format!("{} {unit}", seconds.div_ceil(size))
}
