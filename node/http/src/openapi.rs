//! `/openapi.json`, generated from the handlers' types.

use axum::Extension;
use axum::body::Bytes;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use utoipa::OpenApi;

#[derive(OpenApi)]
#[openapi(
    info(
        title = "Aeterna Code Search",
        description = "Exact code search over git repositories. Offsets are 0-based bytes and \
            authoritative, lines 1-based, columns 1-based code points. Content and paths that are \
            not UTF-8 come as text with U+FFFD and, beside it, as base64 of the exact bytes. Errors \
            are RFC 9457 problem documents. Every answer has an `X-Request-Id`.",
        license(name = "Apache-2.0", identifier = "Apache-2.0"),
    ),
    tags(
        (name = "search", description = "Searching"),
        (name = "saved", description = "Repository sets and saved searches"),
        (name = "navigation", description = "Definitions, references and SCIP indexes"),
        (name = "alerts", description = "Messages about new matches"),
        (name = "repositories", description = "Repositories, credentials and forges"),
        (name = "access", description = "Sign-in, tokens, policies and the audit log"),
        (name = "operation", description = "Health, metrics, shutdown"),
        (name = "zoekt", description = "For Zoekt's clients"),
        (name = "sourcegraph", description = "For Sourcegraph's command `src search`"),
        (name = "cedar-agent", description = "For OPAL's client, which keeps policies in git"),
    ),
)]
struct Base;

/// Returns the document without its routes.
pub fn document() -> utoipa::openapi::OpenApi {
    Base::openapi()
}

#[derive(Clone, Debug)]
pub struct Document(Bytes);

impl Document {
    pub fn new(document: &utoipa::openapi::OpenApi) -> Self {
        // Serialisation cannot fail: the document has only text keys and finite numbers.
        Self(Bytes::from(serde_json::to_vec(document).unwrap_or_default()))
    }
}

/// Returns this OpenAPI document.
#[utoipa::path(get, path = "/openapi.json", tag = "operation", responses(
    (status = 200, description = "OpenAPI 3.1", content_type = "application/json"),
))]
pub async fn describe(Extension(Document(bytes)): Extension<Document>) -> Response {
    ([(header::CONTENT_TYPE, "application/json")], bytes).into_response()
}
