//! Handles a forge that no longer shows the list of a connection's repositories.

use std::collections::HashMap;

use aeterna_forge::ForgeError;
use aeterna_repo::catalog::{Connection, TrackedRepository};

use super::scan::RepositoryStatus;

/// Returns whether an error of the forge's list shows that none of its repositories is public. An outage or an expired
/// credential does not.
pub(super) fn hides_list(error: &ForgeError) -> bool {
    matches!(error, ForgeError::NotFound { .. } | ForgeError::SignIn { has_login: false, .. })
}

/// Hides the public and internal repositories; the readers of the others expire. It removes nothing, because a
/// renamed owner and a proxy without its forge also answer 404.
pub(super) fn of_hidden_list(
    by: &Connection,
    known: &HashMap<String, TrackedRepository>,
) -> Vec<(Option<TrackedRepository>, RepositoryStatus)> {
    known
        .values()
        .filter(|one| one.connected.public || by.by_forge && !one.is_private())
        .map(|one| (Some(one.clone()), RepositoryStatus::hidden(by, &one.connected)))
        .collect()
}
