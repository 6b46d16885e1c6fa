//! Handles repositories that a forge no longer has. Forges answer 404 both for deleted repositories
//! and for those that the credential may no longer see.

use std::collections::HashMap;

use aeterna_forge::{ForgeError, Kind};
use aeterna_repo::catalog::{Clock, Connection, ForgeProblem, TrackedRepository, millis, time_of};
use time::Duration;

use super::scan::RepositoryStatus;

/// If at least this many private repositories disappear at once, and they are at least half of all
/// private repositories, the credential has probably lost its access.
const SUSPICIOUS_COUNT: usize = 2;
/// How long repositories are kept after such a mass disappearance.
const GRACE_PERIOD: Duration = Duration::days(7);

pub(super) fn is_private(known: &TrackedRepository) -> bool {
    known.connected.wanted && !known.connected.public && missing_since(known).is_none()
}

fn missing_since(known: &TrackedRepository) -> Option<i64> {
    known.problem.as_ref().and_then(|problem| problem.missing_since)
}

/// Returns whether to ask the forge about a repository that is missing from its list.
/// Repositories in their [`GRACE_PERIOD`] are skipped.
pub(super) fn is_due(known: &TrackedRepository, clock: Clock) -> bool {
    let stays = |since| clock.trusted() - time_of(since) < GRACE_PERIOD;
    known.connected.wanted && !missing_since(known).is_some_and(stays)
}

/// `private_before` is the number of private repositories before the scan.
pub(super) fn statuses(
    by: &Connection,
    missing: Vec<TrackedRepository>,
    private_before: usize,
    clock: Clock,
) -> Vec<(Option<TrackedRepository>, RepositoryStatus)> {
    let private = missing.iter().filter(|one| is_private(one)).count();
    // A connection of kind `list` is a file that people edit, so its missing entries are deliberate removals.
    let is_suspicious = by.kind != Kind::List.as_str()
        && private >= SUSPICIOUS_COUNT
        && private * 2 >= private_before;
    let status_of = |known: TrackedRepository| {
        let status = match is_suspicious && is_private(&known) {
            true => RepositoryStatus::unconfirmed(by, &known.connected, lost_access_problem(clock)),
            false => RepositoryStatus::gone(by, &known.connected),
        };
        (Some(known), status)
    };
    missing.into_iter().map(status_of).collect()
}

/// Returns whether an error of the forge's list shows that none of its repositories is public. An outage or an expired
/// credential does not.
pub(super) fn hides_list(error: &ForgeError) -> bool {
    matches!(error, ForgeError::NotFound { .. } | ForgeError::SignIn { has_login: false, .. })
}

/// Restricts the repositories that had no readers, and therefore none that expire. It removes nothing, because a
/// renamed owner and a proxy without its forge also answer 404.
pub(super) fn of_hidden_list(
    by: &Connection,
    known: &HashMap<String, TrackedRepository>,
) -> Vec<(Option<TrackedRepository>, RepositoryStatus)> {
    known
        .values()
        .filter(|one| one.connected.public || by.by_forge && one.connected.readers.is_none())
        .map(|one| (Some(one.clone()), RepositoryStatus::hidden(by, &one.connected)))
        .collect()
}

fn lost_access_problem(clock: Clock) -> ForgeProblem {
    let reason = format!(
        "the forge answers 404 for it and for most other private repositories: the credential may have lost its access. \
         It stays for {} days, unless `aeterna repo rm` removes it",
        GRACE_PERIOD.whole_days()
    );
    ForgeProblem { reason, missing_since: Some(millis(clock.now())) }
}
