//! Credentials of git remotes.

use aeterna_access::token::Secret;
use askama::Template;
use axum::extract::Path;
use axum::http::Method;
use axum::response::Response;
use serde::Deserialize;

use super::frame::{Form, page};
use super::visitor::Visitor;
use super::{links, text};
use crate::api::credentials::{
    Credential, CredentialChanged, CredentialList, CredentialRequest, CredentialTestRequest,
    CredentialTested, RotateRequest, SecretSource,
};
use crate::http::problem::Problem;

/// The outcome of the last form submission.
struct Outcome {
    is_good: bool,
    text: String,
}

impl Outcome {
    fn changed(changed: &CredentialChanged, what: &str) -> Self {
        let prefix = &changed.credential.prefix;
        let text = match changed.retried {
            0 => format!("{what} the credential for {prefix}."),
            1 => format!("{what} the credential for {prefix}. One repository is fetched again."),
            all => {
                format!("{what} the credential for {prefix}. {all} repositories are fetched again.")
            }
        };
        Self { is_good: true, text }
    }
}

#[derive(Template)]
#[template(path = "credentials.html")]
struct CredentialsPage {
    /// Each credential with its expiry date.
    credentials: Vec<(Credential, String)>,
    outcome: Option<Outcome>,
}

async fn shown(visitor: &Visitor, outcome: Option<Outcome>) -> Result<Response, Problem> {
    let CredentialList { credentials } = visitor.get("/api/v1/credentials").await?;
    let with_end = |credential: Credential| {
        let end = credential.expires_at.as_deref().map(text::time).unwrap_or_default();
        (credential, end)
    };
    let credentials = credentials.into_iter().map(with_end).collect();
    let shown = CredentialsPage { credentials, outcome };
    page(&visitor.frame("Credentials").at("/credentials"), &shown)
}

pub async fn list(visitor: Visitor) -> Result<Response, Problem> {
    shown(&visitor, None).await
}

#[derive(Deserialize)]
pub struct AddForm {
    prefix: String,
    #[serde(default)]
    user: String,
    secret: Secret,
}

pub async fn add(visitor: Visitor, Form(form): Form<AddForm>) -> Result<Response, Problem> {
    let user = form.user.trim();
    let request = CredentialRequest {
        prefix: form.prefix,
        secret: SecretSource { value: Some(form.secret), ..SecretSource::default() },
        user: (!user.is_empty()).then(|| user.to_owned()),
        ..CredentialRequest::default()
    };
    let added: CredentialChanged = visitor.post("/api/v1/credentials", &request).await?;
    shown(&visitor, Some(Outcome::changed(&added, "Added"))).await
}

#[derive(Deserialize)]
#[serde(tag = "do", rename_all = "lowercase")]
pub enum Change {
    Test,
    Replace { secret: Secret },
    Remove,
}

pub async fn change(
    visitor: Visitor,
    Path(id): Path<String>,
    Form(change): Form<Change>,
) -> Result<Response, Problem> {
    let credential = format!("/api/v1/credentials/{}", links::value(&id));
    let outcome = match change {
        Change::Test => {
            let request = CredentialTestRequest::default();
            let tested: CredentialTested =
                visitor.post(&format!("{credential}/test"), &request).await?;
            let text = match &tested.error {
                Some(error) => error.clone(),
                None => format!("{} accepts the credential.", tested.url),
            };
            Outcome { is_good: tested.accepted, text }
        }
        Change::Replace { secret } => {
            let secret = SecretSource { value: Some(secret), ..SecretSource::default() };
            let secret = Some(secret);
            let request = RotateRequest { secret, ..RotateRequest::default() };
            Outcome::changed(&visitor.put(&credential, &request).await?, "Replaced")
        }
        Change::Remove => {
            visitor.act(Method::DELETE, &credential).await?;
            Outcome { is_good: true, text: "Removed the credential.".to_owned() }
        }
    };
    shown(&visitor, Some(outcome)).await
}
