//! The page that connects a forge: its address and token, a preview of its repositories, and then their progress.

use aeterna_access::Action;
use aeterna_access::token::Secret;
use aeterna_node_api::connections::{
    ConnectRequest, Connection, ConnectionList, ConnectionPreview, FilterChange, Permissions,
};
use aeterna_node_api::credentials::{CredentialChanged, CredentialRequest, SecretSource};
use aeterna_node_api::repos::RepositoryList;
use aeterna_node_search::request::problem::Problem;
use askama::Template;
use axum::http::Method;
use axum::response::{IntoResponse, Redirect, Response};
use serde::Deserialize;

use super::draft::{Draft, without_secret};
use super::frame::{Form, page, page_with_status};
use super::visitor::Visitor;

/// States of a repository whose first job has not ended.
const BUSY_STATES: [&str; 3] = ["approved", "cloning", "indexing"];
/// Maximum number of repositories that are counted in each state.
const MAX_COUNTED: usize = 1_000;

/// Both forms of the page. Only the first has the token.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct ConnectForm {
    url: String,
    token: Option<Secret>,
    user: String,
    /// The kind that the preview has found; empty before it.
    kind: String,
    no_forks: bool,
    no_archived: bool,
    by_forge: bool,
    allow_http: bool,
}

impl ConnectForm {
    fn request(&self) -> ConnectRequest {
        let url = self.url.trim();
        ConnectRequest {
            url: if url.contains("://") { url.to_owned() } else { format!("https://{url}") },
            kind: Some(self.kind.clone()).filter(|kind| !kind.is_empty()),
            filter: FilterChange {
                no_forks: Some(self.no_forks),
                no_archived: Some(self.no_archived),
                ..FilterChange::default()
            },
            permissions: self.by_forge.then_some(Permissions::Forge),
            exclude_paths: None,
            show_private: false,
        }
    }
}

#[derive(Template)]
#[template(path = "forges.html")]
struct ForgesPage {
    connections: Vec<Connection>,
    /// Number of repositories that are fetched or indexed, or wait for that.
    busy: usize,
    takes_token: bool,
    takes_http: bool,
    form: ConnectForm,
    draft: Draft,
}

#[derive(Template)]
#[template(path = "forge_preview.html")]
struct PreviewPage {
    preview: ConnectionPreview,
    form: ConnectForm,
    has_sign_in: bool,
}

pub async fn list(visitor: Visitor) -> Result<Response, Problem> {
    shown(&visitor, ConnectForm::default(), Draft::default()).await
}

async fn shown(visitor: &Visitor, form: ConnectForm, draft: Draft) -> Result<Response, Problem> {
    let ConnectionList { connections } = visitor.get("/api/v1/connections").await?;
    let mut busy = 0;
    for state in BUSY_STATES {
        let asked = format!("/api/v1/repos?state={state}&limit={MAX_COUNTED}");
        busy += visitor.get::<RepositoryList>(&asked).await?.repositories.len();
    }
    let is_adding = |one: &Connection| {
        one.last_error.is_none()
            && (one.listed_at.is_none() || one.added + one.failed < one.repositories)
    };
    let is_live = !draft.is_refused() && (busy > 0 || connections.iter().any(is_adding));
    let frame = visitor.frame("Forges").at("/forges").live(is_live);
    let takes_token = visitor.may(Action::ManageCredentials);
    let takes_http = visitor.state.config.allow_http;
    page_with_status(
        draft.status(),
        &frame,
        &ForgesPage { connections, busy, takes_token, takes_http, form, draft },
    )
}

pub async fn connect(
    visitor: Visitor,
    Form(mut form): Form<ConnectForm>,
) -> Result<Response, Problem> {
    let (request, token) = (form.request(), form.token.take());
    let problem = if form.kind.is_empty() {
        match preview(&visitor, &form, token).await {
            Ok(preview) => {
                let shown = PreviewPage { preview, form, has_sign_in: visitor.has_sign_in() };
                return page(&visitor.frame("Connect a forge").at("/forges"), &shown);
            }
            Err(problem) => problem,
        }
    } else {
        match visitor.post::<Connection>("/api/v1/connections", &request).await {
            Ok(_) => return Ok(Redirect::to("/forges").into_response()),
            Err(problem) => problem,
        }
    };
    let draft = Draft::refused(problem, &[("url", &without_secret(form.url.trim()))])?;
    shown(&visitor, form, draft).await
}

/// Stores the token as a credential, which stays only if the forge can be read with it.
async fn preview(
    visitor: &Visitor,
    form: &ConnectForm,
    token: Option<Secret>,
) -> Result<ConnectionPreview, Problem> {
    let request = &form.request();
    let mut added: Option<CredentialChanged> = None;
    if let Some(token) = token.filter(|token| !token.expose().trim().is_empty()) {
        let secret = SecretSource { value: Some(token), ..SecretSource::default() };
        let new = CredentialRequest {
            prefix: request.url.clone(),
            secret,
            user: Some(form.user.trim().to_owned()).filter(|user| !user.is_empty()),
            allow_http: form.allow_http,
            ..CredentialRequest::default()
        };
        added = Some(visitor.post("/api/v1/credentials", &new).await?);
    }
    let preview = visitor.post("/api/v1/connections/preview", request).await;
    if let (Err(_), Some(CredentialChanged { credential, .. })) = (&preview, added) {
        visitor.act(Method::DELETE, &format!("/api/v1/credentials/{}", credential.id)).await?;
    }
    preview
}
