//! Lists the unindexed files of a repository in parts: each part is read by a node that has its shard.

use aeterna_node_api::repos::NotIndexedList;
use aeterna_node_http::checked::CheckedRepository;
use aeterna_node_http::problem::Problem;
use axum::Json;
use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::IntoResponse;
use futures_util::FutureExt;

use super::call::Call;
use super::convert;
use super::forward::MAX_FORWARDED;
use super::reads::read;

/// Returns the unindexed files after a cursor from all parts of a repository except the first part. Fails if no holder
/// of a part answers.
#[expect(clippy::disallowed_methods, reason = "the check of a repository covers its parts")]
pub(crate) async fn not_indexed_further(
    call: &Call,
    repository: &CheckedRepository,
    after: Option<&[u8]>,
    cursor: Option<&str>,
    limit: usize,
) -> Result<Vec<NotIndexedList>, Problem> {
    let mut lists = Vec::new();
    for part in repository.parts.iter().filter(|part| part.id != repository.id) {
        let cursor = cursor.map(|cursor| format!("&cursor={cursor}")).unwrap_or_default();
        let path = format!("/api/v1/repos/{}/not-indexed?limit={limit}{cursor}", part.id);
        let (request, _) =
            Request::get(path).body(Body::empty()).map_err(|_| Problem::internal())?.into_parts();
        let id = part.id;
        let operations = call.operations();
        let here = || {
            let after = after.map(<[u8]>::to_vec);
            let listed = async move {
                let files = operations.not_indexed(id, after, limit + 1).await;
                let list = files.map(|files| Json(convert::not_indexed::files(files, limit)));
                list.map_err(Problem::from).into_response()
            };
            listed.boxed()
        };
        let answer = read(call, id, &request, &here).await?;
        if answer.status() != StatusCode::OK {
            return Err(refused(part.shard, answer.status()));
        }
        let body = to_bytes(answer.into_body(), MAX_FORWARDED).await;
        let list = body.ok().and_then(|body| serde_json::from_slice(&body).ok());
        lists.push(list.ok_or_else(Problem::internal)?);
    }
    Ok(lists)
}

fn refused(shard: u32, status: StatusCode) -> Problem {
    Problem::shard_unavailable(format!(
        "the node with shard {shard}, which has a part of the repository, answers with status {status}; try again in a moment"
    ))
}
