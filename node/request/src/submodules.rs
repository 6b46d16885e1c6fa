//! Resolves submodules to the repositories that a caller may find.

use aeterna_access::Actor;
use aeterna_index::RepositoryId;
use aeterna_repo::ManagerError;
use aeterna_repo::git::DeclaredSubmodule;
pub use aeterna_repo::manager::ResolvedSubmodule;

use crate::Server;

/// Returns one item for each entry of the parent's `.gitmodules`, in the same order. A hidden repository looks like one
/// that is not indexed.
#[expect(clippy::disallowed_methods, reason = "the permission is checked here")]
pub async fn resolve(
    state: &dyn Server,
    caller: &Actor,
    parent: RepositoryId,
    declared: &[DeclaredSubmodule],
) -> Result<Vec<ResolvedSubmodule>, ManagerError> {
    if declared.is_empty() {
        return Ok(Vec::new());
    }
    let mut all = state.manager().for_caller(caller).resolve_submodules(parent, declared).await?;
    let ids = Vec::from_iter(all.iter().flat_map(|one| &one.repositories).map(|one| one.id));
    state.access().load_readers_of(&ids).await?;
    for one in &mut all {
        one.repositories.retain(|repository| state.access().may_find(caller, repository));
    }
    Ok(all)
}
