//! `/api/v1/repos/{id}/history` and `/blame`.

use std::ops::Range;
use std::time::Duration;

use aeterna_access::Actor;
use aeterna_node_admission::{Admission, Permit};
use aeterna_node_api::history::{FileBlame, FileHistory};
use aeterna_node_config::Config;
use aeterna_node_http::extract::Parameters;
use aeterna_node_http::problem::{ForwardingErrors, Problem};
use aeterna_node_search::request::number_of;
use axum::Json;
use axum::extract::State;
use serde::Deserialize;
use utoipa::IntoParams;

use super::call::Call;
use super::convert;
use super::files::{PathParameters, path_of};

/// Number of slots for histories and diffs; each may occupy a processor for seconds.
const CONCURRENT: usize = 8;
const LIMIT: u32 = 50;
const MAX_LIMIT: u32 = 1_000;

#[derive(Debug, Deserialize, IntoParams)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct HistoryParameters {
    /// Path of a file or folder from the repository's root.
    path: Option<String>,
    /// The path's bytes in base64, in place of `path`: for paths that are not UTF-8.
    path_base64: Option<String>,
    /// Branch, tag or commit, such as `main` or `v1.2~3`; the default branch when missing.
    rev: Option<String>,
    /// Whether to follow a file to its former paths, like `git log --follow`.
    follow: Option<bool>,
    /// A line or a range of lines, such as `10-20`, whose commits are listed, like `git log -L`. Renames are always
    /// followed.
    lines: Option<String>,
    /// `nextCursor` of the page before.
    cursor: Option<String>,
    /// Maximum number of commits, 50 by default.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<u32>,
}

pub(crate) fn limit_of(limit: Option<u32>) -> Result<usize, Problem> {
    match limit.unwrap_or(LIMIT) {
        limit @ 1..=MAX_LIMIT => Ok(limit as usize),
        _ => Err(Problem::parameter("limit", format!("`limit` must be from 1 to {MAX_LIMIT}"))),
    }
}

/// Parses `10-20` or `10` into a range that is counted from 0.
fn parse_lines(text: &str) -> Result<Range<u32>, Problem> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    match (first.parse::<u32>(), last.parse::<u32>()) {
        (Ok(first), Ok(last)) if (1..=last).contains(&first) => Ok(first - 1..last),
        _ => Err(Problem::parameter("lines", "`lines` must be a line or a range, such as `10-20`")),
    }
}

/// One permit for each file history or diff that may be read.
#[derive(Clone)]
pub(crate) struct HistorySlots(Admission);

impl HistorySlots {
    pub(crate) fn new(config: &Config) -> Self {
        Self(Admission::new(CONCURRENT as u64, Duration::from_secs(config.search_queue_seconds)))
    }

    pub(crate) async fn take(&self, caller: &Actor) -> Result<Permit, Problem> {
        let permit = self.0.admit(number_of(caller)).await;
        permit.ok_or_else(|| Problem::too_many_histories(CONCURRENT))
    }
}

/// Lists the commits that changed a file, a folder or a range of lines, newest first.
///
/// A page has a time limit of a few seconds, so it can be empty although older commits exist.
#[utoipa::path(get, path = "/api/v1/repos/{id}/history", tag = "repositories", operation_id = "file_history",
    params(("id" = String, Path, description = "Id, name (`owner%2Fname`) or URL"), HistoryParameters), responses(
    (status = 200, body = FileHistory),
    (status = 400),
    (status = 404),
    (status = 422, description = "The file is too large to follow its lines"),
    ForwardingErrors,
))]
pub(crate) async fn history(
    call: Call,
    State(histories): State<HistorySlots>,
    Parameters(parameters): Parameters<HistoryParameters>,
) -> Result<Json<FileHistory>, Problem> {
    let repository = call.repository().await?;
    let path = path_of(parameters.path, parameters.path_base64)?;
    let path = path
        .filter(|path| !path.is_empty())
        .ok_or_else(|| Problem::parameter("path", "`path` is missing: say which file"))?;
    let limit = limit_of(parameters.limit)?;
    let lines = parameters.lines.as_deref().map(parse_lines).transpose()?;
    let _permit = histories.take(&call.caller).await?;
    let revision = parameters.rev.as_deref();
    let cursor = parameters.cursor;
    let follows = parameters.follow == Some(true);
    let log = match lines {
        Some(lines) => repository.line_log(revision, &path, lines, cursor, limit).await?,
        None => repository.file_log(revision, &path, follows, cursor, limit).await?,
    };
    Ok(Json(convert::history::file_history(log)))
}

/// Shows the commit of each line of a file, across renames, within a time limit of a few seconds.
#[utoipa::path(get, path = "/api/v1/repos/{id}/blame", tag = "repositories", operation_id = "file_blame",
    params(("id" = String, Path, description = "Id, name (`owner%2Fname`) or URL"), PathParameters), responses(
    (status = 200, body = FileBlame),
    (status = 400, description = "The path is outside of the repository, or is not a file"),
    (status = 404),
    (status = 422, description = "The file is too large"),
    ForwardingErrors,
))]
pub(crate) async fn blame(
    call: Call,
    State(histories): State<HistorySlots>,
    Parameters(parameters): Parameters<PathParameters>,
) -> Result<Json<FileBlame>, Problem> {
    let repository = call.repository().await?;
    let (path, revision) = parameters.file()?;
    let _permit = histories.take(&call.caller).await?;
    let blame = repository.blame(revision.as_deref(), &path).await?;
    Ok(Json(convert::history::file_blame(blame)))
}
