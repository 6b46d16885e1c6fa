//! Reports the gaps that leave an answer complete as alerts: archived and stale repositories, and those without issues.

use super::cause::GapCause;
use super::gap::Gap;
use crate::search::results::response::{Alert, SearchOutcome};

impl SearchOutcome {
    /// Adds caveats, and renews the alerts and the list of archived repositories that follow from them.
    #[must_use]
    pub fn with_caveats(mut self, caveats: impl IntoIterator<Item = Gap>) -> Self {
        caveats.into_iter().for_each(|one| one.merge_into(&mut self.caveats));
        for caveat in &self.caveats {
            let Some(alert) = alert(caveat) else { continue };
            self.alerts.retain(|known| known.code != alert.code);
            self.alerts.push(alert);
            if caveat.cause == Some(GapCause::Archived) {
                self.archived = caveat.names().map(str::to_owned).collect();
            }
        }
        self
    }
}

fn alert(caveat: &Gap) -> Option<Alert> {
    let (cause, names) = (caveat.cause?, caveat.list());
    let first = caveat.names().next()?;
    let message = match cause {
        GapCause::Archived => format!(
            "archived repositories are not searched: {names}; `aeterna repo restore {first}` restores one"
        ),
        GapCause::Stale => {
            format!("results may be out of date: {names}; `aeterna repo show {first}` says why")
        }
        _ => format!("{}: {names}", caveat.message),
    };
    Some(Alert::new(cause.alert_code()?, message))
}
