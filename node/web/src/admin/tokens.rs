//! The page that lists, creates and revokes API tokens.

use aeterna_access::caller::DEVELOPER;
use aeterna_access::{Action, SignInMethod};
use aeterna_node_api::access::{CreatedToken, Token, TokenList, TokenRequest};
use aeterna_node_request::extract::Parameters;
use aeterna_node_request::problem::Problem;
use askama::Template;
use axum::extract::Path;
use axum::http::Method;
use axum::response::{IntoResponse, Redirect, Response};
use serde::Deserialize;

use super::person::PersonForm;
use crate::draft::Draft;
use crate::frame::{Fields, Pages};
use crate::visitor::Visitor;
use crate::{links, text};

#[derive(Debug, Default, Deserialize)]
pub(crate) struct ListParameters {
    #[serde(default)]
    all: bool,
    cursor: Option<String>,
}

fn validity(token: &Token) -> String {
    match (&token.revoked_at, &token.expires_at) {
        (Some(at), _) => format!("revoked {}", text::time(at)),
        (None, _) if token.suspended => "suspended until its owner signs in".to_owned(),
        (None, Some(at)) => format!("until {}", text::time(at)),
        (None, None) => "no end".to_owned(),
    }
}

#[derive(Template)]
#[template(path = "tokens.html")]
struct TokensPage {
    tokens: Vec<Token>,
    all: bool,
    /// What the visitor lacks to manage the tokens of others.
    lacks: Option<String>,
    /// Whether the visitor has signed in with a token, which limits the tokens that they issue.
    has_parent: bool,
    pages: Pages,
    /// A new token, whose secret is shown only once.
    created: Option<CreatedToken>,
    /// The form for the visitor's own token.
    draft: Draft,
    /// The form for a colleague's token, with `person`.
    issued: Draft,
    person: PersonForm,
}

impl TokensPage {
    async fn load(visitor: &Visitor, wanted: ListParameters) -> Result<Self, Problem> {
        let filter = format!("?all={}", wanted.all);
        let asked = links::page_of(&format!("/api/v1/tokens{filter}"), wanted.cursor.as_deref());
        let found: TokenList = visitor.get(&asked).await?;
        let list = format!("/tokens{filter}");
        Ok(Self {
            pages: Pages::new(&list, wanted.cursor.as_deref(), found.next_cursor.as_deref()),
            tokens: found.tokens,
            all: wanted.all,
            lacks: visitor.lacks(Action::ManageTokens),
            has_parent: matches!(visitor.caller.sign_in, SignInMethod::Token(_)),
            created: None,
            draft: Draft::default(),
            issued: Draft::default(),
            person: PersonForm { roles: [DEVELOPER.to_owned()].into(), ..PersonForm::new(visitor) },
        })
    }

    fn send(&self, visitor: &Visitor) -> Result<Response, Problem> {
        let status = self.draft.status().max(self.issued.status());
        visitor.frame("Tokens").at("/tokens").with_status(status).send(self)
    }
}

pub(crate) async fn list(
    visitor: Visitor,
    Parameters(wanted): Parameters<ListParameters>,
) -> Result<Response, Problem> {
    TokensPage::load(&visitor, wanted).await?.send(&visitor)
}

async fn issue(
    visitor: &Visitor,
    fields: &Fields,
    person: Option<&PersonForm>,
) -> Result<CreatedToken, Problem> {
    if person.is_some_and(|person| person.principal.is_empty()) {
        return Err(Problem::parameter("principal", "give the name with which the token signs in"));
    }
    if person.is_some_and(|person| person.roles.is_empty() && person.groups.is_empty()) {
        return Err(Problem::parameter("roles", "choose a role, or give a group"));
    }
    let request = TokenRequest {
        description: fields.text("description").to_owned(),
        principal: person.map(|person| person.principal.clone()),
        // Empty lists are sent too, because the colleague would otherwise get the visitor's roles and groups.
        roles: person.map(|person| person.roles.clone()),
        groups: person.map(PersonForm::group_names),
        // Invalid input becomes 0, which the API refuses with a message that gives the valid range.
        expires_in_days: Some(fields.text("days").parse().unwrap_or(0)),
        ..TokenRequest::default()
    };
    visitor.post("/api/v1/tokens", &request).await
}

pub(crate) async fn create(visitor: Visitor, fields: Fields) -> Result<Response, Problem> {
    let person = (!fields.all("principal").is_empty()).then(|| PersonForm::read(&visitor, &fields));
    let created = issue(&visitor, &fields, person.as_ref()).await;
    let all = person.is_some() && visitor.may(Action::ManageTokens);
    let mut shown = TokensPage::load(&visitor, ListParameters { all, cursor: None }).await?;
    let (description, days) = (fields.text("description"), ("expiresInDays", fields.text("days")));
    match (created, person) {
        (Ok(created), _) => shown.created = Some(created),
        (Err(problem), Some(person)) => {
            // Here the code `invalid-token` may be about any field, so `description` must not claim it.
            shown.issued =
                Draft::refused(problem, &[("principal", ""), ("purpose", description), days])?;
            shown.person = person;
        }
        (Err(problem), None) => {
            shown.draft = Draft::refused(problem, &[("description", description), days])?
        }
    }
    let mut response = shown.send(&visitor)?;
    // The page may show a secret, so browsers must not cache it even for the back button.
    let never = axum::http::HeaderValue::from_static("no-store");
    response.headers_mut().insert(axum::http::header::CACHE_CONTROL, never);
    Ok(response)
}

pub(crate) async fn revoke(
    visitor: Visitor,
    Path(id): Path<String>,
    Parameters(list): Parameters<ListParameters>,
) -> Result<Response, Problem> {
    visitor.act(Method::DELETE, &format!("/api/v1/tokens/{}", links::value(&id))).await?;
    Ok(Redirect::to(if list.all { "/tokens?all=true" } else { "/tokens" }).into_response())
}
