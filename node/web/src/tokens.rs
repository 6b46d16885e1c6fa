//! The page that lists, creates and revokes API tokens.

use aeterna_access::Action;
use aeterna_node_api::access::{CreatedToken, Token, TokenList, TokenRequest};
use aeterna_node_request::extract::Parameters;
use aeterna_node_request::problem::Problem;
use askama::Template;
use axum::extract::Path;
use axum::http::Method;
use axum::response::{IntoResponse, Redirect, Response};
use serde::Deserialize;

use super::draft::Draft;
use super::frame::{Form, Pages, page_with_status};
use super::visitor::Visitor;
use super::{links, text};

#[derive(Debug, Default, Deserialize)]
pub struct ListParameters {
    #[serde(default)]
    all: bool,
    cursor: Option<String>,
}

struct TokenView {
    about: Token,
    roles: String,
    state: String,
    last_used: String,
    is_valid: bool,
}

impl From<Token> for TokenView {
    fn from(about: Token) -> Self {
        let state = match (&about.revoked_at, &about.expires_at) {
            (Some(at), _) => format!("revoked {}", text::time(at)),
            (None, _) if about.suspended => "suspended until its owner signs in".to_owned(),
            (None, Some(at)) => format!("until {}", text::time(at)),
            (None, None) => "no end".to_owned(),
        };
        Self {
            roles: about.roles.iter().map(String::as_str).collect::<Vec<_>>().join(", "),
            last_used: about.last_used_at.as_deref().map(text::time).unwrap_or_default(),
            is_valid: about.revoked_at.is_none(),
            state,
            about,
        }
    }
}

#[derive(Template)]
#[template(path = "tokens.html")]
struct TokensPage {
    tokens: Vec<TokenView>,
    all: bool,
    may_see_all: bool,
    pages: Pages,
    /// The secret of a new token, which is shown only once.
    secret: Option<String>,
    draft: Draft,
}

async fn shown(
    visitor: &Visitor,
    wanted: ListParameters,
    secret: Option<String>,
    draft: Draft,
) -> Result<Response, Problem> {
    let filter = format!("?all={}", wanted.all);
    let asked = links::page_of(&format!("/api/v1/tokens{filter}"), wanted.cursor.as_deref());
    let found: TokenList = visitor.get(&asked).await?;
    let list = format!("/tokens{filter}");
    let pages = Pages::new(&list, wanted.cursor.as_deref(), found.next_cursor.as_deref());
    let tokens = found.tokens.into_iter().map(TokenView::from).collect();
    let may_see_all = visitor.may(Action::ManageTokens);
    let shown = TokensPage { tokens, all: wanted.all, may_see_all, pages, secret, draft };
    page_with_status(shown.draft.status(), &visitor.frame("Tokens").at("/tokens"), &shown)
}

pub async fn list(
    visitor: Visitor,
    Parameters(wanted): Parameters<ListParameters>,
) -> Result<Response, Problem> {
    shown(&visitor, wanted, None, Draft::default()).await
}

#[derive(Deserialize)]
pub struct TokenForm {
    description: String,
    days: String,
}

pub async fn create(visitor: Visitor, Form(form): Form<TokenForm>) -> Result<Response, Problem> {
    let request = TokenRequest {
        description: form.description.clone(),
        // Invalid input becomes 0, which the API refuses with a message that gives the valid range.
        expires_in_days: Some(form.days.trim().parse().unwrap_or(0)),
        ..TokenRequest::default()
    };
    let created: CreatedToken = match visitor.post("/api/v1/tokens", &request).await {
        Ok(created) => created,
        Err(problem) => {
            let values = [("description", &*form.description), ("expiresInDays", &*form.days)];
            let draft = Draft::refused(problem, &values)?;
            return shown(&visitor, ListParameters::default(), None, draft).await;
        }
    };
    let mut response =
        shown(&visitor, ListParameters::default(), Some(created.secret), Draft::default()).await?;
    // The page shows a secret, so browsers must not cache it even for the back button.
    let never = axum::http::HeaderValue::from_static("no-store");
    response.headers_mut().insert(axum::http::header::CACHE_CONTROL, never);
    Ok(response)
}

pub async fn revoke(visitor: Visitor, Path(id): Path<String>) -> Result<Response, Problem> {
    visitor.act(Method::DELETE, &format!("/api/v1/tokens/{}", links::value(&id))).await?;
    Ok(Redirect::to("/tokens").into_response())
}
