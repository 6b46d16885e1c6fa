//! The user of a page, on whose behalf the page calls the API.

use std::sync::Arc;

use aeterna_access::action::ResourceKind;
use aeterna_access::audit::Object;
use aeterna_access::policy::{RepositoryAttributes, RequestAttributes, Resource, host_of};
use aeterna_access::token::Secret;
use aeterna_access::{Action, Actor};
use aeterna_macros::SendSync;
use aeterna_node_access::SignInFailure;
use aeterna_node_api::json;
use aeterna_node_api::repos::Repository;
use aeterna_node_api::requests::RepositoryRequest;
use aeterna_node_http::access::{SignedInActor, forbidden, isolated};
use aeterna_node_http::client;
use aeterna_node_http::in_process::InProcess;
use aeterna_node_http::outcome::run_audited;
use aeterna_node_http::problem::Problem;
use aeterna_node_http::proxy::{person, person_name};
use aeterna_node_search::request::Selections;
use aeterna_node_search::state::SearchState;
use aeterna_node_telemetry::request::current;
use axum::Router;
use axum::extract::{FromRequestParts, MatchedPath, Request, State};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Redirect, Response};
use serde::Serialize;
use serde::de::DeserializeOwned;
use uuid::Uuid;

use super::browse::overview::Overviews;
use super::forms::once::signed_out;
use super::{cookies, links, proxy};
use crate::manual::Page;

/// The pages that need no sign-in if `access.visitors` is on.
const OPEN_PAGES: [&str; 12] = [
    "/",
    "/search",
    "/search.csv",
    "/counts",
    "/counts.csv",
    "/excerpt/{*file}",
    "/suggest",
    "/examples",
    "/help",
    "/help/{*page}",
    "/repositories",
    "/r/{*path}",
];

#[derive(Clone)]
pub(crate) struct PageState {
    pub api: Router,
    pub state: Arc<SearchState>,
    pub manual: &'static [Page],
    pub overviews: Arc<Overviews>,
}

#[derive(Clone, SendSync)]
pub(crate) struct Visitor {
    pub caller: Arc<Actor>,
    pub state: Arc<SearchState>,
    pub manual: &'static [Page],
    pub overviews: Arc<Overviews>,
    pub(crate) api: InProcess,
    /// The repositories of each `repo:has…`, which the results and the counts of this page share.
    pub selections: Arc<Selections>,
    /// Whether the local server has admitted the visitor, who then searches folders on disk and can manage nothing.
    pub is_local: bool,
    /// For a visitor who has not signed in, the link to the sign-in, which returns to this page.
    pub sign_in: Option<String>,
    /// The HTML of the notice of the form that has led to this page.
    pub notice: Option<Secret>,
}

impl<S: Send + Sync> FromRequestParts<S> for Visitor {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        // This cannot fail: `admit` runs before every handler that uses this extractor.
        parts.extensions.get::<Self>().cloned().ok_or_else(Problem::internal)
    }
}

/// Identifies the visitor by the session cookie. Without a session, redirects to the sign-in unless the page is open.
pub(crate) async fn admit(
    State(PageState { api, state, manual, overviews }): State<PageState>,
    mut request: Request,
    next: Next,
) -> Response {
    let page = request.extensions().get::<MatchedPath>().map(MatchedPath::as_str);
    if state.is_isolated() && !matches!(page, Some("/cluster" | "/help/{*page}")) {
        return isolated().into_response();
    }
    let cookie = cookies::SESSION.find(&state.config, request.headers());
    let local = SignedInActor::find(request.extensions());
    let is_local = local.is_some();
    let signed_in = match local {
        Some(caller) => Ok(caller),
        None => {
            let person = match cookie {
                Some(_) => {
                    person_name(&state.access, request.headers(), request.extensions()).await
                }
                None => None,
            };
            state.access.authenticate_session(cookie, person, current().request).await
        }
    };
    // A session comes first, so that an administrator can sign in with a token behind the proxy.
    let signed_in = match signed_in {
        Err(failure @ (SignInFailure::Missing | SignInFailure::Invalid)) => {
            match person(&state.access, request.headers(), request.extensions()).await {
                Ok(found) => found.ok_or(failure),
                Err(failure) => return proxy::refusal(&state.access, &failure),
            }
        }
        decided => decided,
    };
    let caller = match signed_in {
        Ok(caller) => caller,
        Err(failure @ SignInFailure::Unavailable) => {
            return Problem::unavailable("sign-in-unavailable", failure.to_string())
                .into_response();
        }
        Err(SignInFailure::Missing | SignInFailure::Invalid | SignInFailure::Paused) => {
            if let Some(caller) = client::visitor(&state.access, request.extensions())
                && is_open(&request)
            {
                caller
            } else {
                let sign_in = sign_in_link(&request);
                return signed_out(request, sign_in).await;
            }
        }
    };
    let sign_in = caller.is_visitor().then(|| sign_in_link(&request));
    let api = InProcess::new(api, Arc::clone(&caller));
    let visitor = Visitor {
        caller,
        state,
        manual,
        overviews,
        api,
        selections: Arc::default(),
        is_local,
        sign_in,
        notice: None,
    };
    request.extensions_mut().insert(visitor.clone());
    let mut response = run_audited(visitor.state.manager.catalog(), request, next).await;
    if let (Some(sign_in), StatusCode::UNAUTHORIZED) = (&visitor.sign_in, response.status()) {
        return Redirect::to(sign_in).into_response();
    }
    if response.status().is_client_error() || response.status().is_server_error() {
        // Keep the visitor's frame with the response, in case an error page is rendered.
        response.extensions_mut().insert(visitor.frame(""));
    }
    response
}

/// A path without a route is open, because it only redirects to the pages of a repository.
fn is_open(request: &Request) -> bool {
    let page = request.extensions().get::<MatchedPath>();
    request.method().is_safe() && page.is_none_or(|page| OPEN_PAGES.contains(&page.as_str()))
}

fn sign_in_link(request: &Request) -> String {
    let page = match request.uri().path_and_query() {
        Some(page) if request.method().is_safe() => page.as_str(),
        _ => "/",
    };
    links::sign_in(page)
}

impl Visitor {
    pub(crate) async fn get<T: DeserializeOwned>(&self, uri: &str) -> Result<T, Problem> {
        read(&self.api.ask(Method::GET, uri, None).await?)
    }

    /// Like [`Self::get`], for large answers, which `parse` reads in a hot crate.
    pub(crate) async fn get_with<T>(
        &self,
        uri: &str,
        parse: fn(&[u8]) -> serde_json::Result<T>,
    ) -> Result<T, Problem> {
        parse(&self.api.ask(Method::GET, uri, None).await?).map_err(unreadable)
    }

    pub(crate) async fn post<T: DeserializeOwned>(
        &self,
        uri: &str,
        body: &impl Serialize,
    ) -> Result<T, Problem> {
        read(&self.api.ask(Method::POST, uri, Some(json(body))).await?)
    }

    pub(crate) async fn put<T: DeserializeOwned>(
        &self,
        uri: &str,
        body: &impl Serialize,
    ) -> Result<T, Problem> {
        read(&self.api.ask(Method::PUT, uri, Some(json(body))).await?)
    }

    pub(crate) async fn patch<T: DeserializeOwned>(
        &self,
        uri: &str,
        body: &impl Serialize,
    ) -> Result<T, Problem> {
        read(&self.api.ask(Method::PATCH, uri, Some(json(body))).await?)
    }

    /// Sends a request without a body, and ignores the body of the response.
    pub(crate) async fn act(&self, method: Method, uri: &str) -> Result<(), Problem> {
        self.api.ask(method, uri, None).await.map(drop)
    }

    pub(crate) fn may(&self, action: Action) -> bool {
        if self.is_local {
            return false;
        }
        let resource = match action.resource() {
            ResourceKind::Cluster => Resource::Cluster,
            _ => Resource::Tenant(&self.caller.tenant),
        };
        self.state.access.allows(&self.caller, action, &resource)
    }

    pub(crate) fn forbidden(&self, action: Action) -> Problem {
        forbidden(&self.state.access, &self.caller, action)
    }

    /// Decides on an operation for which a page calls no route, and records the decision in the audit log.
    pub(crate) async fn check(
        &self,
        action: Action,
        operation: &str,
        object: &str,
    ) -> Result<(), Problem> {
        let is_allowed = self.may(action);
        let object = Object::from(object);
        self.state.access.record(&self.caller, action, &object, operation, is_allowed).await?;
        if is_allowed { Ok(()) } else { Err(self.forbidden(action)) }
    }

    /// Returns a clause that says what the visitor lacks for an action; `None` if it is allowed.
    pub(crate) fn lacks(&self, action: Action) -> Option<String> {
        (!self.may(action)).then(|| {
            let role = self.state.access.missing_role(&self.caller, action);
            role.unwrap_or_else(|| format!("it needs the action `{}`", action.name()))
        })
    }

    pub(crate) fn may_with(&self, action: Action, repository: &Repository) -> bool {
        let (Ok(id), false) = (Uuid::parse_str(&repository.id), self.is_local) else {
            return false;
        };
        let resource = Resource::Repository(RepositoryAttributes {
            id,
            tenant: &self.caller.tenant,
            name: &repository.name,
            // This only chooses the buttons to show. The API knows the former names, and decides.
            former_names: &[],
            public: repository.public,
            fork: repository.fork,
            archived: repository.archived,
            topics: &repository.topics,
            description: repository.description.as_deref().unwrap_or_default(),
            default_branch: repository.default_branch.as_deref().unwrap_or_default(),
        });
        self.state.access.allows(&self.caller, action, &resource)
    }

    pub(crate) fn may_decide(&self, action: Action, request: &RepositoryRequest) -> bool {
        let resource = Resource::Request(RequestAttributes {
            id: Uuid::parse_str(&request.id).ok(),
            tenant: &self.caller.tenant,
            url: &request.url,
            host: &host_of(&request.url),
            requested_by: &request.requested_by,
        });
        self.state.access.allows(&self.caller, action, &resource)
    }

    pub(crate) fn has_sign_in(&self) -> bool {
        self.state.access.is_on()
    }
}

fn read<T: DeserializeOwned>(body: &[u8]) -> Result<T, Problem> {
    serde_json::from_slice(body).map_err(unreadable)
}

fn unreadable(error: serde_json::Error) -> Problem {
    tracing::error!(%error, "a page cannot read the API's answer");
    Problem::internal()
}
