//! Asks for the first tag, the branches and the backports that a commit's page shows.

use aeterna_node_api::releases::{CommitReleases, NOT_IN_HISTORY, Releases};

use crate::links;
use crate::visitor::Visitor;

/// Returns the releases of a commit, or the reason why they are unknown.
pub(super) async fn get(visitor: &Visitor, name: &str, id: &str) -> Result<CommitReleases, String> {
    let link = links::api(name, &format!("/releases?commits={id}"));
    let found: Releases =
        visitor.get(&link).await.map_err(|problem| problem.detail().to_owned())?;
    found.commits.into_iter().next().ok_or_else(|| NOT_IN_HISTORY.to_owned())
}
