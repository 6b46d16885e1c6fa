//! Error pages for browsers, which replace the API's problem documents.

use aeterna_node_api::account_links::UNLINKED_PREFIX;
use aeterna_node_api::visitors::SIGN_IN_HINT;
use aeterna_node_http::problem::Problem;
use askama::Template;
use axum::http::header;
use axum::response::{IntoResponse, Response};

use super::code::message;
use super::frame::{Frame, Html};

#[derive(Template)]
#[template(path = "error.html")]
struct ErrorPage<'a> {
    status: u16,
    title: &'a str,
    detail: Html,
    request_id: &'a str,
    /// The link to the sign-in, if the page may exist for those who sign in.
    sign_in: Option<&'a str>,
    /// Whether the page may exist for those who have linked their account.
    is_unlinked: bool,
}

pub(crate) fn shown(problem: Problem, mut response: Response) -> Response {
    let frame = response.extensions_mut().remove::<Frame>().unwrap_or_else(|| Frame::alone(""));
    let body = problem.body();
    let frame = Frame { status: problem.status(), title: body.title.clone(), ..frame };
    let page = ErrorPage {
        status: body.status,
        title: &body.title,
        // The page has a link in place of the hint.
        detail: message(body.detail.trim_end_matches(SIGN_IN_HINT).trim_end_matches("; ")),
        request_id: &body.request_id,
        sign_in: if body.status == 404 { frame.sign_in.as_deref() } else { None },
        is_unlinked: body.status == 404 && body.detail.contains(UNLINKED_PREFIX),
    };
    let Ok(page) = frame.send(&page) else { return response };
    let (mut parts, _) = response.into_parts();
    let (page, body) = page.into_parts();
    for name in [header::CONTENT_LENGTH, header::CONTENT_ENCODING, header::TRANSFER_ENCODING] {
        parts.headers.remove(name);
    }
    for (name, value) in &page.headers {
        parts.headers.insert(name, value.clone());
    }
    Response::from_parts(parts, body).into_response()
}
