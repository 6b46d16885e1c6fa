//! A rejected form submission: the entered values, and the error shown beside its field.

use aeterna_node_http::problem::Problem;
use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::request::Parts;

use super::code::message;
use super::frame::Html;

/// Maps each form field to the error codes that refer to it.
const FIELDS_OF_CODES: &[(&str, &[&str])] = &[
    ("name", &["invalid-name", "name-taken", "named-by-forge"]),
    ("branches", &["invalid-branch-glob", "other-branches"]),
    ("excluded", &["invalid-path-pattern"]),
    ("description", &["invalid-token"]),
    ("prefix", &["credential-exists"]),
    (
        "url",
        &[
            "address-not-allowed",
            "already-requested",
            "authentication-required",
            "host-unreachable",
            "invalid-name",
            "invalid-url",
            "local-path-not-allowed",
            "name-taken",
            "not-a-git-repository",
            "other-name",
            "protocol-not-allowed",
            "remote-not-found",
            "repository-not-readable",
            "url-has-password",
            "url-taken",
        ],
    ),
];

/// The default value is an empty form that has not been submitted.
#[derive(Default)]
pub(crate) struct Draft {
    /// Field values, keyed by the API's field names. Secrets are left empty.
    values: Vec<(&'static str, String)>,
    /// The field with the error; empty if the error is about the whole form.
    field: &'static str,
    error: Option<(StatusCode, Html)>,
}

/// A request gets the empty form. After a refusal, the form's handler calls the page's handler with the draft.
impl<S: Send + Sync> FromRequestParts<S> for Draft {
    type Rejection = Problem;

    async fn from_request_parts(_: &mut Parts, _: &S) -> Result<Self, Problem> {
        Ok(Self::default())
    }
}

impl Draft {
    /// Builds the form to show again. Fails with the original problem if editing the form cannot fix it.
    pub(crate) fn refused(
        problem: Problem,
        values: &[(&'static str, &str)],
    ) -> Result<Self, Problem> {
        let body = problem.body();
        let is_about = |field: &&str| {
            body.parameter.as_deref() == Some(*field)
                // All credential errors share one code, so the field is recognised by the message.
                || (body.code == "invalid-credential" && body.detail.starts_with(&format!("the {field} ")))
                || FIELDS_OF_CODES
                    .iter()
                    .any(|(name, codes)| name == field && codes.contains(&&*body.code))
        };
        let field = values.iter().map(|(field, _)| *field).find(is_about);
        if field.is_none() && matches!(body.status, 401 | 403 | 404 | 500) {
            return Err(problem);
        }
        let field = field.unwrap_or_default();
        // Drop the API's field name from the message; the form's label already names the field.
        let detail = match body.detail.strip_prefix(&format!("`{field}`")) {
            Some(rest) => {
                rest.strip_prefix(": ").map_or(format!("this value{rest}"), str::to_owned)
            }
            None => body.detail.clone(),
        };
        Ok(Self {
            values: values.iter().map(|(field, value)| (*field, (*value).to_owned())).collect(),
            field,
            error: Some((problem.status(), message(&detail))),
        })
    }

    pub(crate) fn is_refused(&self) -> bool {
        self.error.is_some()
    }

    pub(crate) fn status(&self) -> StatusCode {
        self.error.as_ref().map_or(StatusCode::OK, |(status, _)| *status)
    }

    pub(crate) fn value<'a>(&'a self, field: &str, default: &'a str) -> &'a str {
        self.values.iter().find(|(name, _)| *name == field).map_or(default, |(_, value)| value)
    }

    /// Returns the attributes that tie a field to its error and give it the focus.
    pub(crate) fn marks(&self, field: &str) -> Html {
        let marks = " aria-invalid=\"true\" aria-describedby=\"wrong\" autofocus";
        Html(if self.is_refused() && self.field == field {
            marks.to_owned()
        } else {
            String::new()
        })
    }

    /// Returns the error of a field, or of the whole form if `field` is empty.
    pub(crate) fn error(&self, field: &str) -> Html {
        let text = match &self.error {
            Some((_, text)) if self.field == field => text,
            _ => return Html::default(),
        };
        let focus = if field.is_empty() { " tabindex=\"-1\" autofocus" } else { "" };
        Html(format!("<p class=\"error\" id=\"wrong\" role=\"alert\"{focus}>{text}</p>"))
    }
}
