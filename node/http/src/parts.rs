//! Operations on repositories that are indexed in parts: each part is handled by a node that has its shard.

use std::sync::Arc;

use aeterna_access::Actor;
use aeterna_index::RepositoryId;
use aeterna_node_api::repos::NotIndexedList;
use aeterna_node_request::checked::CheckedRepository;
use aeterna_node_request::problem::Problem;
use aeterna_node_search::state::ServerState;
use aeterna_repo::ManagerError;
use axum::Json;
use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Response};
use futures_util::FutureExt;

use super::forward::{Forwarding, MAX_FORWARDED, forward};
use super::reads::read;

/// Removes all parts of a repository but the first, which must be removed last.
///
/// Fails if the owner of a part is unreachable. Earlier parts stay removed, and a retry is safe.
#[expect(clippy::disallowed_methods, reason = "the check of a repository covers its parts")]
pub async fn remove_further(
    state: &Arc<ServerState>,
    caller: &Arc<Actor>,
    repository: &CheckedRepository,
) -> Result<(), Problem> {
    for part in repository.parts.iter().filter(|part| part.id != repository.id) {
        let Some(answer) = remove_at_owner(state, caller, part.id).await? else {
            match state.manager.for_caller(caller).remove(part.id).await {
                Err(ManagerError::NotFound { .. }) | Ok(()) => continue,
                Err(error) => return Err(error.into()),
            }
        };
        match answer.status() {
            StatusCode::NO_CONTENT | StatusCode::NOT_FOUND => {}
            status => return Err(refused(part.shard, status)),
        }
    }
    Ok(())
}

/// Returns the unindexed files after a cursor from all parts of a repository except the first part. Fails if no holder
/// of a part answers.
#[expect(clippy::disallowed_methods, reason = "the check of a repository covers its parts")]
pub async fn not_indexed_further(
    state: &Arc<ServerState>,
    caller: &Arc<Actor>,
    repository: &CheckedRepository,
    (after, cursor, limit): (Option<&[u8]>, Option<&str>, usize),
) -> Result<Vec<NotIndexedList>, Problem> {
    let mut lists = Vec::new();
    for part in repository.parts.iter().filter(|part| part.id != repository.id) {
        let cursor = cursor.map(|cursor| format!("&cursor={cursor}")).unwrap_or_default();
        let what = format!("/not-indexed?limit={limit}{cursor}");
        let (request, _) = request_for(part.id, Method::GET, &what)?.into_parts();
        let (id, operations) = (part.id, state.manager.for_caller(caller));
        let here = || {
            let after = after.map(<[u8]>::to_vec);
            let listed = async move {
                let files = operations.not_indexed(id, after, limit + 1).await;
                let list = files.map(|files| Json(NotIndexedList::of(files, limit)));
                list.map_err(Problem::from).into_response()
            };
            listed.boxed()
        };
        let answer = read(state, caller, (id, &request), &here).await?;
        if answer.status() != StatusCode::OK {
            return Err(refused(part.shard, answer.status()));
        }
        let body = to_bytes(answer.into_body(), MAX_FORWARDED).await;
        let list = body.ok().and_then(|body| serde_json::from_slice(&body).ok());
        lists.push(list.ok_or_else(Problem::internal)?);
    }
    Ok(lists)
}

/// Asks the owner of a part to remove it; returns `None` if this node is the owner.
async fn remove_at_owner(
    state: &Arc<ServerState>,
    caller: &Arc<Actor>,
    id: RepositoryId,
) -> Result<Option<Response>, Problem> {
    match forward(state, caller, id, request_for(id, Method::DELETE, "")?).await? {
        Forwarding::Answered(response) => Ok(Some(response)),
        Forwarding::Here(_) => Ok(None),
    }
}

fn request_for(id: RepositoryId, method: Method, what: &str) -> Result<Request, Problem> {
    let request = Request::builder().method(method).uri(format!("/api/v1/repos/{id}{what}"));
    request.body(Body::empty()).map_err(|_| Problem::internal())
}

fn refused(shard: u32, status: StatusCode) -> Problem {
    Problem::shard_unavailable(format!(
        "the node with shard {shard}, which has a part of the repository, answers with status {status}; try again in a moment"
    ))
}
