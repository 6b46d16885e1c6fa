//! `/mcp`: the tools over HTTP.
//!
//! There are no sessions, so any node can handle any request. Callers sign in as for the API. Each
//! tool sends its API requests on behalf of the caller, with the caller's permissions and limits.

use std::sync::Arc;

use aeterna_node_api::problem::ProblemBody;
use aeterna_node_config::Config;
use aeterna_node_http::access::{authenticate, refused};
use aeterna_node_http::client::or_visitor;
use aeterna_node_http::in_process::InProcess;
use aeterna_node_http::problem::Problem;
use aeterna_node_http::proxy;
use aeterna_node_http::state::ServerState;
use aeterna_node_mcp::Tools;
use aeterna_node_mcp::api::{Api, Call, Failure};
use aeterna_node_telemetry::request::{Ids, current, with_ids};
use axum::body::{Body, to_bytes};
use axum::extract::{Request, State};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Json, Router};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use rmcp::transport::streamable_http_server::session::never::NeverSessionManager;
use rmcp::transport::{StreamableHttpServerConfig, StreamableHttpService};
use serde_json::{Value, json};
use tracing::{Instrument, Span};

const METADATA: &str = "/.well-known/oauth-protected-resource";
/// Limit on the plain-text errors of the MCP library, in bytes.
const MAX_ERROR: usize = 4 << 10;
/// Hyphens stay unescaped, because the router does not decode fixed path segments such as `not-indexed`.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-');

/// Returns the route `/mcp`, whose tools call the routes of `api`.
pub(crate) fn routes(api: Router, state: &Arc<ServerState>) -> Router {
    let mut routes = Router::new().route("/mcp", post(answer)).route("/mcp/", post(answer));
    if issuer(&state.config).is_some() {
        routes =
            routes.route(METADATA, get(metadata)).route(&format!("{METADATA}/mcp"), get(metadata));
    }
    routes.layer(Extension(api)).with_state(Arc::clone(state))
}

/// Returns the identity provider, if its access tokens are accepted.
fn issuer(config: &Config) -> Option<&str> {
    if config.openid_audience.0.is_some() { config.openid_issuer.0.as_deref() } else { None }
}

/// Returns the server's URL as the client knows it.
fn own_url(config: &Config, request: &Request) -> String {
    let host = request.headers().get(header::HOST).and_then(|host| host.to_str().ok());
    let host = host
        .and_then(|host| host.parse::<Authority>().ok())
        .or_else(|| request.uri().authority().cloned());
    let is_secure = config.behind_proxy || config.tls_certificate.0.is_some();
    match (&config.public_url.0, host) {
        (Some(url), _) => url.trim_end_matches('/').to_owned(),
        (None, Some(host)) => format!("{}://{host}", if is_secure { "https" } else { "http" }),
        (None, None) => String::new(),
    }
}

/// Tells a client where to sign in (RFC 9728).
async fn metadata(State(state): State<Arc<ServerState>>, request: Request) -> Json<Value> {
    let config = &state.config;
    let scopes =
        Vec::from_iter(["openid"].into_iter().chain(config.openid_scopes.split_whitespace()));
    Json(json!({
        "resource": format!("{}/mcp", own_url(config, &request)),
        "resource_name": "Aeterna Code Search",
        "authorization_servers": [issuer(config)],
        "scopes_supported": scopes,
        "bearer_methods_supported": ["header"],
    }))
}

fn with_challenge(mut refusal: Response, config: &Config, request: &Request) -> Response {
    let challenge =
        format!("Bearer resource_metadata=\"{}{METADATA}/mcp\"", own_url(config, request));
    if let (Some(_), Some(value), Ok(challenge)) =
        (issuer(config), refusal.headers_mut().get_mut(header::WWW_AUTHENTICATE), challenge.parse())
    {
        *value = challenge;
    }
    refusal
}

/// Every answer is JSON, but the library insists that clients name a stream of events too.
fn accept_events(headers: &mut HeaderMap) {
    let accepted =
        headers.get(header::ACCEPT).map_or(Ok("*/*"), HeaderValue::to_str).unwrap_or_default();
    if ["*/*", "application/*", "application/json"].iter().any(|kind| accepted.contains(kind)) {
        headers.insert(
            header::ACCEPT,
            HeaderValue::from_static("application/json, text/event-stream"),
        );
    }
}

async fn answer(
    State(state): State<Arc<ServerState>>,
    Extension(api): Extension<Router>,
    mut request: Request,
) -> Response {
    accept_events(request.headers_mut());
    let signed_in = match proxy::api_caller(&state.access, request.headers(), request.extensions())
        .await
    {
        Ok(Some(caller)) => Ok(caller),
        Ok(None) => authenticate(&state.access, request.headers(), request.extensions()).await,
        Err(failure) => return with_challenge(proxy::refused(&failure), &state.config, &request),
    };
    let caller = match or_visitor(signed_in, &state.access, request.headers(), request.extensions())
    {
        Ok(caller) => caller,
        Err(failure) => {
            return with_challenge(refused(&state.access, &failure), &state.config, &request);
        }
    };
    let api = CallerApi { api: InProcess::new(api, caller), ids: current(), span: Span::current() };
    let config = StreamableHttpServerConfig::default()
        .with_legacy_session_mode(false)
        .with_json_response(true)
        // The guard of `aeterna_node_http` has already checked Host and Origin.
        .disable_allowed_hosts()
        .with_max_request_body_bytes(
            usize::try_from(state.config.max_body_bytes).unwrap_or(usize::MAX),
        );
    let sessions = Arc::new(NeverSessionManager::default());
    let service = StreamableHttpService::new(move || Ok(Tools::new(api.clone())), sessions, config);
    with_problem_body(service.handle(request).await.map(Body::new)).await
}

/// Converts a plain-text error of the MCP library to a problem document. The middleware of all routes converts the
/// other statuses.
async fn with_problem_body(response: Response) -> Response {
    let status = response.status();
    let is_json = response
        .headers()
        .get(header::CONTENT_TYPE)
        .is_some_and(|kind| kind.as_bytes().starts_with(b"application/json"));
    if is_json || !matches!(status, StatusCode::BAD_REQUEST | StatusCode::NOT_ACCEPTABLE) {
        return response;
    }
    match to_bytes(response.into_body(), MAX_ERROR).await {
        Ok(text) => {
            let text = String::from_utf8_lossy(&text);
            Problem::new(status, "invalid-mcp-request", text).into_response()
        }
        Err(_) => status.into_response(),
    }
}

/// The API for the caller of one request. It carries the request's ids and span, since the MCP library runs each call
/// in a new task.
#[derive(Clone)]
struct CallerApi {
    api: InProcess,
    ids: Ids,
    span: Span,
}

impl Api for CallerApi {
    async fn ask(&self, call: Call) -> Result<Vec<u8>, Failure> {
        let mut api = self.api.clone();
        for &preference in call.preferences() {
            api = api.preferring(preference);
        }
        let uri = uri(&call.segments(), &call.parameters());
        let body = call.body();
        let method = if body.is_some() { Method::POST } else { Method::GET };
        let answered = with_ids(self.ids.clone(), api.ask(method, &uri, body));
        answered.instrument(self.span.clone()).await.map_err(|problem| {
            let problem =
                ProblemBody { request_id: self.ids.request.clone(), ..problem.body().clone() };
            Failure::of_problem(&problem, call.query())
        })
    }
}

fn uri(segments: &[&str], parameters: &[(&str, &str)]) -> String {
    let escaped = |text: &str| utf8_percent_encode(text, ESCAPED).to_string();
    let path = segments.iter().map(|segment| format!("/{}", escaped(segment)));
    let parameters: Vec<String> =
        parameters.iter().map(|(name, value)| format!("{name}={}", escaped(value))).collect();
    format!("{}?{}", path.collect::<String>(), parameters.join("&"))
}

#[cfg(test)]
mod tests {
    use aeterna_node_mcp::api::Location;

    use super::*;

    #[test]
    fn names_and_paths_are_escaped() {
        let location = Location {
            repository: "owner/näme".to_owned(),
            path: "a b&c=d/e?.rs".to_owned(),
            revision: Some("release/1".to_owned()),
        };
        let call = Call::File(location);
        assert_eq!(
            uri(&call.segments(), &call.parameters()),
            "/api/v1/repos/owner%2Fn%C3%A4me/file?path=a%20b%26c%3Dd%2Fe%3F%2Ers&rev=release%2F1"
        );
    }
}
