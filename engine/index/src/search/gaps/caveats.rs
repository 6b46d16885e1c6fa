//! Enters gaps in an outcome, and derives the alerts on archived and stale repositories and on those without issues.

use super::cause::GapCause;
use super::gap::Gap;
use crate::search::results::response::{Alert, SearchOutcome};

impl SearchOutcome {
    /// Adds gaps, and renews `complete` and the alerts that follow from all gaps.
    #[must_use]
    pub fn with_gaps(mut self, gaps: impl IntoIterator<Item = Gap>) -> Self {
        for gap in gaps {
            if gap.cause.is_some_and(GapCause::is_caveat) {
                gap.merge_into(&mut self.caveats);
            } else {
                gap.merge_into(&mut self.skipped);
            }
        }
        self.complete &= self.skipped.is_empty();
        for alert in self.skipped.iter().chain(&self.caveats).filter_map(alert) {
            self.alerts.retain(|known| known.code != alert.code);
            self.alerts.push(alert);
        }
        self
    }
}

fn alert(gap: &Gap) -> Option<Alert> {
    let cause = gap.cause?;
    let code = cause.alert_code()?;
    let names = gap.list();
    let first = gap.names().next()?;
    let message = match cause {
        GapCause::Archived => format!(
            "archived repositories are not searched: {names}; `aeterna repo restore {first}` restores one"
        ),
        GapCause::Stale => {
            format!("results may be out of date: {names}; `aeterna repo show {first}` says why")
        }
        _ => format!("{}: {names}", gap.message),
    };
    Some(Alert::new(code, message))
}
