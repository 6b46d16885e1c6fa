//! The page that changes a connection: a form with its values, and then a preview.

use aeterna_access::Action;
use aeterna_node_api::connections::{ConnectionChange, ConnectionFilter, Permissions};
use aeterna_node_http::problem::Problem;
use askama::Template;
use axum::extract::Path;
use axum::response::{IntoResponse, Redirect, Response};

use super::form::ConnectForm;
use super::{Connected, preview, save, token};
use crate::draft::Draft;
use crate::frame::Form;
use crate::text;
use crate::visitor::Visitor;

/// The fields that an error can refer to.
const FIELDS: [&str; 6] = ["branches", "excluded", "max_size", "issues", "pullRequests", "token"];

#[derive(Template)]
#[template(path = "forge.html")]
struct ChangePage {
    connected: Connected,
    form: ConnectForm,
    draft: Draft,
    /// What the visitor lacks to store a token.
    lacks: Option<String>,
    takes_http: bool,
    takes_permissions: bool,
    /// The prefix of the credential that the connection uses.
    credential: Option<String>,
}

pub(crate) async fn show(visitor: Visitor, Path(id): Path<String>) -> Result<Response, Problem> {
    let connected = Connected::read(&visitor, &id).await?;
    let form = ConnectForm::filled(&connected.connection);
    shown(&visitor, connected, form, Draft::default()).await
}

async fn shown(
    visitor: &Visitor,
    connected: Connected,
    mut form: ConnectForm,
    draft: Draft,
) -> Result<Response, Problem> {
    let lacks = visitor.lacks(Action::ManageCredentials);
    let stored =
        if lacks.is_none() { token::stored_for(visitor, &connected.url).await? } else { None };
    if form.user.is_empty()
        && let Some(stored) = &stored
    {
        form.user = stored.user.clone().unwrap_or_default();
        form.allow_http |= stored.allow_http;
    }
    let connection = &connected.connection;
    let takes_permissions = connection.permissions == Permissions::Forge || visitor.has_sign_in();
    let takes_http = visitor.state.config.allow_http;
    let credential = stored.map(|one| one.prefix);
    let frame = visitor.frame("Change a connection").at("/forges").with_status(draft.status());
    let shown =
        ChangePage { connected, form, draft, lacks, takes_http, takes_permissions, credential };
    frame.send(&shown)
}

pub(crate) async fn submit(
    visitor: Visitor,
    Path(id): Path<String>,
    Form(form): Form<ConnectForm>,
) -> Result<Response, Problem> {
    let connected = Connected::read(&visitor, &id).await?;
    if connected.connection.configured {
        return Ok(Redirect::to(&connected.link()).into_response());
    }
    let sent = match form.change_of(&connected) {
        Ok(request) if form.kind.is_empty() => {
            preview(&visitor, &form, &request, Some(&connected)).await
        }
        Ok(request) => save(&visitor, &form, &request).await,
        Err(problem) => Err(problem),
    };
    match sent {
        Ok(response) => Ok(response),
        Err(problem) => {
            let draft = Draft::refused(problem, &FIELDS.map(|field| (field, "")))?;
            shown(&visitor, connected, form, draft).await
        }
    }
}

/// Returns what a change takes away, or shows to more people.
pub(super) fn warnings(connected: &Connected, request: &ConnectionChange) -> Vec<String> {
    let before = &connected.connection.filter;
    let after = request.filter.of(before.clone());
    let all = [
        (
            *before != ConnectionFilter { issues: before.issues, ..after.clone() },
            "Repositories that the connection has added are removed if they no longer pass its filter.",
        ),
        (
            before.issues && !after.issues,
            "Its issues, pull requests and wikis are removed from the index.",
        ),
        (
            connected.connection.pull_requests && request.pull_requests == Some(false),
            "The files of its open pull requests are removed from the index.",
        ),
        (
            request.permissions == Some(Permissions::Policies),
            "Everyone whom the policies allow will find its private repositories. This needs the action `ChangePolicies`.",
        ),
    ];
    all.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text.to_owned()).collect()
}
