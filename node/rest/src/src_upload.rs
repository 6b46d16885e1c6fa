//! `/.api/scip/upload` and `/.api/lsif/upload`: the routes of Sourcegraph's `src code-intel upload`.
//!
//! A small index comes in one request. A large one takes a request that starts the upload, one for each part, and one
//! that ends it. Each names the repository, so each is checked and forwarded like any other upload.

use aeterna_node_api::navigation::ScipUploaded;
use aeterna_node_http::checked::CheckedRepository;
use aeterna_node_http::extract::Parameters;
use aeterna_node_http::problem::{ForwardingErrors, Problem};
use aeterna_repo::ManagerError;
use axum::Json;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::call::Call;
use super::forward::{Forwarding, forward};
use super::scip::{Target, UploadSlots, read_body, store};
use super::scip_parts::{PartialUploads, upload_number};

const SIZE_ADVICE: &str = "send it in parts, with `-max-payload-size 48`";

/// Other parameters are ignored, such as the tokens of forges that `src` may add.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(rename_all = "camelCase")]
#[into_params(parameter_in = Query)]
pub(crate) struct SrcParameters {
    /// Name of the repository, with or without its host.
    repository: String,
    /// The commit that the indexer has read.
    commit: String,
    /// The folder in which the indexer ran; the repository's root when missing.
    root: Option<String>,
    /// Replaces the name of the indexer in the index.
    indexer_name: Option<String>,
    /// Starts an upload of `numParts` parts.
    multi_part: Option<bool>,
    num_parts: Option<usize>,
    /// The `id` of a started upload; needs `index` or `done`.
    upload_id: Option<u64>,
    /// Number of the part in the body, from 0.
    index: Option<usize>,
    /// Stores the index after its last part.
    done: Option<bool>,
}

#[derive(Serialize, ToSchema)]
struct SrcUploaded {
    /// A decimal number. It identifies an upload in parts until that ends.
    id: String,
    /// The index, once it is stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    stored: Option<ScipUploaded>,
}

/// Stores a SCIP index from `src code-intel upload`, whole or in parts.
#[utoipa::path(post, path = "/.api/scip/upload", tag = "sourcegraph", operation_id = "sourcegraph_upload_scip",
    params(SrcParameters),
    request_body(content_type = "application/x-protobuf+scip", description = "The index or a part of it"), responses(
    (status = 200, body = SrcUploaded),
    (status = 400, description = "A parameter is wrong, a part is missing, or the body is not a SCIP index"),
    (status = 404, description = "The repository, the commit or the upload is unknown"),
    (status = 409, description = "The repository has too many indexes"),
    (status = 413, description = "The index is too large"),
    (status = 422, description = "No file of the index matches the commit"),
    ForwardingErrors,
))]
pub(crate) async fn upload(
    call: Call,
    State(slots): State<UploadSlots>,
    State(partial): State<PartialUploads>,
    Parameters(parameters): Parameters<SrcParameters>,
    request: Request,
) -> Result<Response, Problem> {
    let repository = find(&call, &parameters.repository).await?;
    match forward(&call, repository.id, request).await? {
        Forwarding::Here(request) => {
            Ok(Json(receive(&repository, slots, partial, parameters, request).await?)
                .into_response())
        }
        Forwarding::Answered(response) => Ok(response),
    }
}

/// Stores a SCIP index from an earlier version of `src`. LSIF indexes are not read.
#[utoipa::path(post, path = "/.api/lsif/upload", tag = "sourcegraph", operation_id = "sourcegraph_upload_lsif",
    params(SrcParameters),
    request_body(content_type = "application/x-protobuf+scip", description = "The index or a part of it"), responses(
    (status = 200, description = "The answers and errors are those of `/.api/scip/upload`", body = SrcUploaded),
    ForwardingErrors,
))]
pub(crate) async fn upload_at_former_route(
    call: Call,
    slots: State<UploadSlots>,
    partial: State<PartialUploads>,
    parameters: Parameters<SrcParameters>,
    request: Request,
) -> Result<Response, Problem> {
    upload(call, slots, partial, parameters, request).await
}

/// Finds a repository by a name such as `github.com/owner/name`, which `src` derives from the remote's URL.
async fn find(call: &Call, name: &str) -> Result<CheckedRepository, Problem> {
    let url = format!("https://{name}");
    let without_host = name.split_once('/').map(|(_, rest)| rest);
    for what in [name, url.as_str()].into_iter().chain(without_host) {
        match call.by.repository(&call.state, what).await {
            Ok(repository) if repository.is_further_part() => {}
            Err(problem) if problem.status() == StatusCode::NOT_FOUND => {}
            found => return found,
        }
    }
    Err(ManagerError::NotFound { what: name.chars().take(200).collect() }.into())
}

async fn receive(
    repository: &CheckedRepository,
    slots: UploadSlots,
    partial: PartialUploads,
    parameters: SrcParameters,
    request: Request,
) -> Result<SrcUploaded, Problem> {
    let SrcParameters { commit, root, indexer_name, upload_id, index, .. } = parameters;
    let target = Target::new(commit, root.as_deref(), indexer_name)?;
    let starts = parameters.multi_part == Some(true);
    let ends = parameters.done == Some(true);
    let (id, stored) = match (starts, upload_id, index, ends) {
        (false, None, None, false) => {
            let permit = slots.wait().await?;
            let body = read_body(request, SIZE_ADVICE).await?;
            (upload_number(), Some(store(repository, target, vec![body], permit).await?))
        }
        (true, None, None, false) => {
            (partial.start(repository.id, parameters.num_parts.unwrap_or_default())?, None)
        }
        (false, Some(id), Some(index), false) => {
            // The slot limits the memory of bodies that are still arriving.
            let _permit = slots.wait().await?;
            partial.add((repository.id, id), index, read_body(request, SIZE_ADVICE).await?)?;
            (id, None)
        }
        (false, Some(id), None, true) => {
            let parts = partial.parts((repository.id, id))?;
            let stored = store(repository, target, parts, slots.wait().await?).await;
            // After a server error, the client repeats this request.
            if !stored.as_ref().is_err_and(|problem| problem.status().is_server_error()) {
                partial.remove((repository.id, id));
            }
            (id, Some(stored?))
        }
        _ => {
            let detail = "give `multiPart` alone, or `uploadId` with either `index` or `done`";
            return Err(Problem::parameter("uploadId", detail));
        }
    };
    Ok(SrcUploaded { id: id.to_string(), stored })
}
