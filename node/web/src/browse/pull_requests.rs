//! The page of a file in an open pull request.

use aeterna_index::search::{Ranked, new_query};
use aeterna_node_api::origin::PullRequest;
use aeterna_node_api::pull_request_file;
use aeterna_node_api::repos::File;
use aeterna_node_http::problem::Problem;
use aeterna_node_search::answer::read_results;
use aeterna_node_search::request::Purpose;
use aeterna_query::Qualifier;
use aeterna_syntax::languages::detect;
use askama::Template;
use axum::http::StatusCode;
use axum::response::Response;

use super::files::{MAX_SHOWN, render_file};
use super::matches::{self, Matches};
use super::scope;
use crate::admin::repositories::nothing;
use crate::frame::{Frame, Html};
use crate::search::searches::{request, within_limits};
use crate::visitor::Visitor;
use crate::{filters, links};

#[derive(Template)]
#[template(path = "pull_request_file.html")]
struct FilePage<'a> {
    repository: &'a str,
    link: String,
    path: String,
    pull_request: PullRequest,
    matches: Option<Matches>,
    /// Links to the changed lines of this file, and of all files.
    changes: (String, String),
    code: Option<Html>,
}

/// Reads the file that `NUMBER/PATH` names. A binary or oversized file gives `None`.
pub(crate) async fn read(
    visitor: &Visitor,
    name: &str,
    target: &[u8],
) -> Result<(PullRequest, Option<File>), Problem> {
    let (number, path) = split(target).ok_or_else(nothing)?;
    let parameters = pull_request_file::search(name, number, scope::file(path));
    let query = new_query(parameters.q.as_str());
    let request = request(visitor, Purpose::Export, &query, parameters)?;
    let by_path = new_query(pull_request_file::query(name, number, scope::file(path)));
    let (found, skipped) = within_limits(visitor, request, move |search| {
        let mut ranked = Vec::<Ranked>::new();
        let answer = search.answer(&mut ranked)?;
        if ranked.is_empty() {
            search.with(&search.request.with_query(by_path)).answer(&mut ranked)?;
        }
        Ok((read_results(&ranked).last(), answer.skipped))
    })
    .await?;
    if let Some(found) = found.filter(|found| found.repository.eq_ignore_ascii_case(name))
        && let Some(pull_request) = found.pull_request.clone()
    {
        return Ok((pull_request, pull_request_file::file(&found)));
    }
    let detail = pull_request_file::missing(name, number, &String::from_utf8_lossy(path), &skipped);
    Err(Problem::new(StatusCode::NOT_FOUND, "not-found", detail))
}

fn split(target: &[u8]) -> Option<(u64, &[u8])> {
    let mut parts = target.splitn(2, |byte| *byte == b'/');
    Some((std::str::from_utf8(parts.next()?).ok()?.parse().ok()?, parts.next()?))
}

pub(crate) async fn get(
    visitor: &Visitor,
    name: &str,
    target: &[u8],
    query: &str,
) -> Result<Response, Problem> {
    let (pull_request, file) = read(visitor, name, target).await?;
    let (number, path) = split(target).ok_or_else(nothing)?;
    let selected = pull_request_file::filters(name, number);
    let mut matches = None;
    let mut code = None;
    if let Some(file) = file.filter(|file| file.content.len() <= MAX_SHOWN) {
        matches = matches::find(visitor, &selected, false, path, &file, query).await;
        let marks = matches.as_ref().map(|matches| matches.marks.clone()).unwrap_or_default();
        let language = detect(path, file.content.as_bytes());
        code = Some(render_file(language, file.content.into_bytes(), marks, Vec::new()).await?);
    }
    let all = new_query(selected.as_str()).with_filter(&Qualifier::Type.with("diff"));
    let own = all.with_filter(&scope::file(path));
    let path = String::from_utf8_lossy(path).into_owned();
    let title = format!("{path} · {name}#{number}");
    let query = if matches.is_some() { query.to_owned() } else { format!("{selected} ") };
    let shown = FilePage {
        repository: name,
        link: links::repository(name),
        path,
        pull_request,
        matches,
        changes: (links::search(own.text()), links::search(all.text())),
        code,
    };
    Frame { query, ..visitor.frame(&title) }.send(&shown)
}
