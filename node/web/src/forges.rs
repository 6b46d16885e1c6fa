//! The page that connects a forge: its address and token, a preview of its repositories, and then their progress.

mod token;

use aeterna_access::token::Secret;
use aeterna_access::{Action, without_secrets};
use aeterna_node_api::connections::{
    ConnectRequest, Connection, ConnectionList, ConnectionPreview, FilterChange, Permissions,
};
use aeterna_node_api::repos::RepositoryList;
use aeterna_node_request::problem::Problem;
use askama::Template;
use axum::http::{HeaderValue, Method, header};
use axum::response::{IntoResponse, Redirect, Response};
use serde::Deserialize;

use self::token::ForgeToken;
use super::draft::Draft;
use super::frame::{Form, page, page_with_status};
use super::visitor::Visitor;

/// States of a repository whose first job has not ended.
const BUSY_STATES: [&str; 3] = ["approved", "cloning", "indexing"];
/// Maximum number of repositories that are counted in each state.
const MAX_COUNTED: usize = 1_000;

/// Both forms of the page. The first has the token as it was typed, and the second has it encrypted.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct ConnectForm {
    url: String,
    token: Option<Secret>,
    sealed_token: String,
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
struct PreviewPage<'a> {
    preview: ConnectionPreview,
    form: &'a ConnectForm,
    has_sign_in: bool,
    /// Empty without a token.
    sealed_token: String,
    /// The prefix of the credential whose secret the token will replace.
    replaces: Option<String>,
}

pub async fn list(visitor: Visitor) -> Result<Response, Problem> {
    shown(&visitor, ConnectForm::default(), Draft::default()).await
}

async fn shown(visitor: &Visitor, form: ConnectForm, draft: Draft) -> Result<Response, Problem> {
    let ConnectionList { mut connections } = visitor.get("/api/v1/connections").await?;
    // The URL of a list may have a token as a parameter.
    for one in &mut connections {
        one.url = without_secrets(&one.url);
    }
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

pub async fn connect(visitor: Visitor, Form(form): Form<ConnectForm>) -> Result<Response, Problem> {
    let sent = match form.kind.is_empty() {
        true => preview(&visitor, &form).await,
        false => add(&visitor, &form).await,
    };
    match sent {
        Ok(response) => Ok(response),
        Err(problem) => {
            let draft = Draft::refused(problem, &[("url", &without_secrets(&form.url))])?;
            shown(&visitor, form, draft).await
        }
    }
}

async fn preview(visitor: &Visitor, form: &ConnectForm) -> Result<Response, Problem> {
    let request = form.request();
    let asked = visitor.post::<ConnectionPreview>("/api/v1/connections/preview", &request);
    let (preview, sealed_token, replaces) = match ForgeToken::typed(visitor, form)? {
        None => (asked.await?, String::new(), None),
        Some(mut token) => {
            let preview = token.trial(visitor)?.run(asked).await?;
            let replaces = token.plan_replacement(visitor).await?;
            let sealed = token.seal(visitor, &preview.url).await?;
            (preview, sealed, replaces)
        }
    };
    let has_sign_in = visitor.has_sign_in();
    let shown = PreviewPage { preview, form, has_sign_in, sealed_token, replaces };
    let mut response = page(&visitor.frame("Connect a forge").at("/forges"), &shown)?;
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    Ok(response)
}

/// Connects the forge. A new credential stays only if that succeeds.
async fn add(visitor: &Visitor, form: &ConnectForm) -> Result<Response, Problem> {
    let token = match form.sealed_token.as_str() {
        "" => ForgeToken::typed(visitor, form)?,
        sealed => Some(ForgeToken::open(visitor, sealed, &form.url)?),
    };
    let added = match token {
        Some(token) => token.store(visitor).await?,
        None => None,
    };
    let connected = visitor.post::<Connection>("/api/v1/connections", &form.request()).await;
    if let (Err(_), Some(id)) = (&connected, added) {
        visitor.act(Method::DELETE, &format!("/api/v1/credentials/{id}")).await?;
    }
    connected.map(|_| Redirect::to("/forges").into_response())
}
