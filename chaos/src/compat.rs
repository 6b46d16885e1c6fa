//! Recovers what the API's JSON has only as text, because its codes must stay those of the last release.

use aeterna_index::search::{Gap, GapReason};

/// Returns the precise reason of a gap that the history has recorded as `code: message`.
pub(crate) fn gap_reason(recorded: &str) -> Option<GapReason> {
    let (code, message) = recorded.split_once(": ")?;
    Gap::decode(code, message, &[]).map(|gap| gap.reason)
}
