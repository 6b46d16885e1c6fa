//! The page with the credentials of git remotes.

use aeterna_access::token::Secret;
use aeterna_access::without_secrets;
use aeterna_node_api::credentials::{
    Credential, CredentialChanged, CredentialList, CredentialRequest, CredentialTestRequest,
    CredentialTested, RotateRequest, SecretSource,
};
use aeterna_node_request::extract::Parameters;
use aeterna_node_request::problem::Problem;
use askama::Template;
use axum::extract::Path;
use axum::http::Method;
use axum::response::Response;
use serde::Deserialize;

use super::draft::Draft;
use super::frame::{Form, Pages, page_with_status};
use super::visitor::Visitor;
use super::{links, text};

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

const PAGE_SIZE: usize = 100;

#[derive(Default)]
struct Sent {
    /// Id of the credential whose form was submitted; empty for a new credential.
    id: String,
    outcome: Option<Outcome>,
    draft: Draft,
}

#[derive(Template)]
#[template(path = "credentials.html")]
struct CredentialsPage {
    /// Each credential with its expiry date.
    credentials: Vec<(Credential, String)>,
    pages: Pages,
    outcome: Option<Outcome>,
    /// The form that adds a credential.
    draft: Draft,
    /// Id of the credential whose change was refused; `refused` holds its form.
    refused_id: String,
    refused: Draft,
}

/// Renders the page that contains the submitted credential, or else the page that starts at index `first`.
async fn shown(visitor: &Visitor, first: usize, sent: Sent) -> Result<Response, Problem> {
    let CredentialList { credentials } = visitor.get("/api/v1/credentials").await?;
    let place = credentials.iter().position(|credential| credential.id == sent.id);
    let first = place.map_or(first, |place| place - place % PAGE_SIZE);
    let next = first.saturating_add(PAGE_SIZE);
    let [cursor, next] = [(first > 0, first), (next < credentials.len(), next)]
        .map(|(exists, number)| exists.then(|| number.to_string()));
    let pages = Pages::new("/credentials", cursor.as_deref(), next.as_deref());
    let with_end = |credential: Credential| {
        let end = credential.expires_at.as_deref().map(text::time).unwrap_or_default();
        (credential, end)
    };
    let credentials = credentials.into_iter().skip(first).take(PAGE_SIZE).map(with_end).collect();
    let Sent { id, outcome, draft } = sent;
    let status = draft.status();
    let (draft, refused) =
        if place.is_some() { (Draft::default(), draft) } else { (draft, Draft::default()) };
    let shown = CredentialsPage { credentials, pages, outcome, draft, refused_id: id, refused };
    page_with_status(status, &visitor.frame("Credentials").at("/credentials"), &shown)
}

#[derive(Deserialize)]
pub struct ListParameters {
    #[serde(default)]
    cursor: usize,
}

pub async fn list(
    visitor: Visitor,
    Parameters(wanted): Parameters<ListParameters>,
) -> Result<Response, Problem> {
    shown(&visitor, wanted.cursor, Sent::default()).await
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
    let sent = match visitor.post("/api/v1/credentials", &request).await {
        Ok(added) => Sent { outcome: Some(Outcome::changed(&added, "Added")), ..Sent::default() },
        Err(problem) => {
            let prefix = without_secrets(&request.prefix);
            let values = [("prefix", &*prefix), ("user", user), ("secret", "")];
            Sent { draft: Draft::refused(problem, &values)?, ..Sent::default() }
        }
    };
    shown(&visitor, 0, sent).await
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
    let sent = match apply(&visitor, &id, change).await {
        Ok(outcome) => Sent { id, outcome: Some(outcome), ..Sent::default() },
        Err(problem) => {
            Sent { id, outcome: None, draft: Draft::refused(problem, &[("secret", "")])? }
        }
    };
    shown(&visitor, 0, sent).await
}

async fn apply(visitor: &Visitor, id: &str, change: Change) -> Result<Outcome, Problem> {
    let credential = format!("/api/v1/credentials/{}", links::value(id));
    Ok(match change {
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
    })
}
