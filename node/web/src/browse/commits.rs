//! The pages of a commit, of the commits of a revision, and of the comparison of two revisions.

use aeterna_node_api::commits::{CommitDetails, CommitList, Divergence};
use aeterna_node_api::releases::CommitReleases;
use aeterna_node_api::repos::Repository;
use aeterna_node_http::problem::Problem;
use aeterna_query::Qualifier;
use askama::Template;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Redirect, Response};
use serde::Deserialize;

use super::commit_message::linked;
use super::diff::{self, DiffPage};
use super::history::{Row, person};
use super::upstream::Site;
use crate::code::message;
use crate::frame::{Frame, Html, Pages};
use crate::visitor::Visitor;
use crate::{filters, links, text};

/// Size limits for the summary, message and branch list of a commit, in bytes of HTML.
const MAX_SUMMARY_BYTES: usize = 1_000;
const MAX_MESSAGE_BYTES: usize = 24_000;
const MAX_BRANCH_BYTES: usize = 3_000;
const MAX_PARENTS: usize = 12;
const MAX_TITLE_CHARACTERS: usize = 100;
/// Number of commits listed above the diff of a comparison.
const COMPARED_COMMITS: usize = 20;
const LISTED_COMMITS: usize = 50;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Wanted {
    rev: String,
    base: String,
    /// The file or folder to which commits and changes are restricted.
    path: String,
    /// `REVISION:PATH` in place of `rev` and `path`, as the form of a file's history has one field for both.
    version: String,
    /// Whether to compare with the base itself, and not with the common ancestor.
    direct: bool,
    cursor: Option<String>,
}

impl Wanted {
    fn revision(&self) -> &str {
        self.version.split_once(':').map_or(self.rev.as_str(), |(revision, _)| revision)
    }

    fn path(&self) -> &str {
        let typed = self.path.trim().trim_matches('/');
        self.version.split_once(':').map_or(typed, |(_, path)| path)
    }

    /// Adds the path to a URL. An empty one is left out, since nodes of 0.6.0 refuse the parameter.
    fn narrowed(&self, url: String) -> String {
        match self.path() {
            "" => url,
            path => links::with(&url, &format!("path={}", links::value(path))),
        }
    }
}

/// Serves the pages `commit/REVISION`, `commits` and `compare` of a repository.
pub(super) async fn get(
    visitor: &Visitor,
    name: &str,
    part: &str,
    path: &[u8],
    uri: &Uri,
) -> Result<Response, Problem> {
    let wanted: Wanted = serde_urlencoded::from_str(uri.query().unwrap_or_default())
        .map_err(|error| Problem::parameter("direct", format!("the URL's parameters: {error}")))?;
    let repository: Repository = visitor.get(&links::api(name, "")).await?;
    match part {
        "commit" => commit(visitor, &repository, &String::from_utf8_lossy(path), wanted).await,
        "commits" => commits(visitor, &repository, wanted).await,
        _ => compare(visitor, &repository, wanted).await,
    }
}

fn frame(visitor: &Visitor, name: &str, title: &str) -> Frame {
    let title: String = title.chars().take(MAX_TITLE_CHARACTERS).collect();
    let query = format!("{} ", Qualifier::Repository.with(name));
    Frame { query, ..visitor.frame(&format!("{title} · {name}")) }
}

async fn details(visitor: &Visitor, name: &str, revision: &str) -> Result<CommitDetails, Problem> {
    visitor.get(&links::api(name, &format!("/commit?rev={}", links::value(revision)))).await
}

/// Returns the URL parameters for a revision and, if it is not empty, a base.
fn revision_parameters(base: &str, revision: &str) -> String {
    match base {
        "" => format!("?rev={}", links::value(revision)),
        base => format!("?base={}&rev={}", links::value(base), links::value(revision)),
    }
}

fn link(name: &str, part: &str, base: &str, revision: &str) -> String {
    format!("{}{}", links::part_of(name, part), revision_parameters(base, revision))
}

#[derive(Template)]
#[template(path = "commit.html")]
struct CommitPage<'a> {
    name: &'a str,
    id: &'a str,
    summary: Html,
    body: Option<Html>,
    author: Html,
    authored: String,
    /// The committer and the time, if they differ from the author's.
    committed: Option<(Html, String)>,
    parents: &'a [String],
    /// The releases, or the reason why they are unknown.
    releases: Result<CommitReleases, String>,
    /// Titles and URLs of pages on the forge.
    upstream: Vec<(String, String)>,
    files: String,
    /// `None` if the server lacks the parent.
    diff: Option<DiffPage>,
}

async fn commit(
    visitor: &Visitor,
    repository: &Repository,
    revision: &str,
    wanted: Wanted,
) -> Result<Response, Problem> {
    let name = repository.name.as_str();
    let commit = details(visitor, name, revision).await?;
    let id = commit.id.as_str();
    let list = links::commit(name, id);
    let cursor = wanted.cursor.as_deref();
    let diff = match diff::page(visitor, name, &revision_parameters("", id), &list, cursor).await {
        Err(problem) if problem.body().code == "revision-not-indexed" => None,
        diff => Some(diff?),
    };
    let whole = commit.message.trim();
    let (summary, body) = whole.split_once('\n').unwrap_or((whole, ""));
    let summary = if summary.is_empty() { "No message" } else { summary.trim_end() };
    let authored = text::time(&commit.authored_at);
    let committed = text::time(&commit.committed_at);
    let differs = commit.committer != commit.author || committed != authored;
    let site = Site::of(visitor, repository).await;
    let site = site.as_ref();
    let shown = CommitPage {
        name,
        id,
        summary: linked(summary, site, MAX_SUMMARY_BYTES),
        body: (!body.is_empty())
            .then(|| linked(body.trim_start_matches(['\r', '\n']), site, MAX_MESSAGE_BYTES)),
        author: person(&commit.author),
        authored,
        committed: differs.then(|| (person(&commit.committer), committed)),
        upstream: site.map(|site| site.commit(id, whole)).unwrap_or_default(),
        parents: &commit.parents,
        releases: super::releases::get(visitor, name, id).await,
        files: links::path("tree", name, b"", id),
        diff,
    };
    frame(visitor, name, summary).send(&shown)
}

async fn commit_list(
    visitor: &Visitor,
    name: &str,
    base: &str,
    revision: &str,
    wanted: &Wanted,
    offset: u32,
    limit: usize,
) -> Result<CommitList, Problem> {
    let asked =
        format!("/commits{}&offset={offset}&limit={limit}", revision_parameters(base, revision));
    visitor.get(&links::api(name, &wanted.narrowed(asked))).await
}

#[derive(Template)]
#[template(path = "commits.html")]
struct CommitsPage<'a> {
    name: &'a str,
    root: String,
    revision: &'a str,
    base: &'a str,
    path: &'a str,
    files: String,
    compare: String,
    commits: Vec<Row>,
    is_cut_off: bool,
    pages: Pages,
}

async fn commits(
    visitor: &Visitor,
    repository: &Repository,
    wanted: Wanted,
) -> Result<Response, Problem> {
    let name = repository.name.as_str();
    let base = wanted.base.as_str();
    let revision = or_default(repository, wanted.revision());
    let path = wanted.path();
    if base.is_empty() && !path.is_empty() {
        // That page can continue a walk that takes too long for one request.
        let history = links::path("history", name, path.as_bytes(), wanted.revision());
        return Ok(Redirect::to(&history).into_response());
    }
    let offset =
        wanted.cursor.as_deref().map_or(Ok(0), str::parse).map_err(diff::invalid_cursor)?;
    let found = commit_list(visitor, name, base, revision, &wanted, offset, LISTED_COMMITS).await?;
    // Links to later pages use commit ids, since branches move.
    let fixed_base = found.divergence.as_ref().map_or("", |divergence| &divergence.base);
    let fixed = wanted.narrowed(link(name, "commits", fixed_base, &found.commit));
    let next = found.next_offset.map(|offset| offset.to_string());
    let shown = CommitsPage {
        name,
        root: super::scope::root_link(repository, revision),
        revision: short(revision, &found.commit),
        base: short(base, fixed_base),
        path,
        files: links::path("tree", name, b"", revision),
        compare: wanted.narrowed(link(name, "compare", base, revision)),
        commits: found.commits.into_iter().map(|commit| Row::new(name, commit)).collect(),
        is_cut_off: found.cut_off,
        pages: Pages::new(&fixed, wanted.cursor.as_deref(), next.as_deref()),
    };
    let query = format!("{} ", super::scope::filters(repository, revision));
    Frame { query, ..frame(visitor, name, "Commits") }.send(&shown)
}

fn or_default<'a>(repository: &'a Repository, revision: &'a str) -> &'a str {
    match revision.trim() {
        "" => repository.default_branch.as_deref().unwrap_or("HEAD"),
        revision => revision,
    }
}

/// Abbreviates a revision if it is a full commit id.
fn short<'a>(revision: &'a str, commit: &str) -> &'a str {
    if revision == commit { text::commit(revision) } else { revision }
}

struct Field<'a> {
    name: &'static str,
    label: &'static str,
    value: &'a str,
    error: Option<Html>,
}

struct Comparison {
    /// Number of commits that the revision is ahead of the base.
    ahead: String,
    behind: Option<String>,
    commits: Vec<Row>,
    /// Link to the full list of commits, if this page shows only some.
    all: Option<String>,
    is_cut_off: bool,
    /// The common ancestor and its link, if the diff starts at that ancestor instead of the base.
    ancestor: Option<(String, String)>,
    diff: DiffPage,
}

#[derive(Template)]
#[template(path = "compare.html")]
struct ComparePage<'a> {
    name: &'a str,
    fields: [Field<'a>; 2],
    path: &'a str,
    path_error: Option<Html>,
    is_direct: bool,
    branches: Vec<&'a str>,
    swapped: String,
    comparison: Option<Comparison>,
}

async fn compare(
    visitor: &Visitor,
    repository: &Repository,
    wanted: Wanted,
) -> Result<Response, Problem> {
    let name = repository.name.as_str();
    let base = wanted.base.trim();
    let revision = or_default(repository, wanted.revision());
    let mut fields = [("base", "From", base), ("rev", "To", revision)]
        .map(|(name, label, value)| Field { name, label, value, error: None });
    let mut commits = Vec::new();
    let mut status = StatusCode::OK;
    for field in fields.iter_mut().filter(|field| !field.value.is_empty()) {
        match details(visitor, name, field.value).await {
            Ok(commit) => commits.push(commit.id),
            Err(problem) if is_about_revision(&problem) => {
                (field.error, status) = (Some(message(problem.detail())), problem.status());
            }
            Err(problem) => return Err(problem),
        }
    }
    let mut compared = None;
    let mut path_error = None;
    if let [base, revision] = commits.as_slice() {
        match comparison(visitor, name, base, revision, &wanted).await {
            Ok(found) => compared = Some(found),
            Err(problem) if is_about_path(&problem) => {
                path_error = Some(message(problem.detail()));
                status = problem.status();
            }
            Err(problem) => return Err(problem),
        }
    }
    let mut bytes = 0;
    let branches = repository.revisions.iter().map(|revision| revision.name.as_str());
    let branches = branches.take_while(|name| {
        bytes += links::value(name).len() + "<option value=\"\">".len();
        bytes <= MAX_BRANCH_BYTES
    });
    let direct = if wanted.direct { "&direct=true" } else { "" };
    let shown = ComparePage {
        name,
        fields,
        path: wanted.path(),
        path_error,
        is_direct: wanted.direct,
        branches: branches.collect(),
        swapped: format!("{}{direct}", wanted.narrowed(link(name, "compare", revision, base))),
        comparison: compared,
    };
    frame(visitor, name, "Compare").with_status(status).send(&shown)
}

fn is_about_revision(problem: &Problem) -> bool {
    ["revision-not-indexed", "ambiguous-revision"].contains(&problem.body().code.as_str())
}

fn is_about_path(problem: &Problem) -> bool {
    ["path-not-found", "path-outside-repository"].contains(&problem.body().code.as_str())
}

async fn comparison(
    visitor: &Visitor,
    name: &str,
    base: &str,
    revision: &str,
    wanted: &Wanted,
) -> Result<Comparison, Problem> {
    let found = commit_list(visitor, name, base, revision, wanted, 0, COMPARED_COMMITS).await?;
    let Divergence { merge_base, ahead, behind, .. } =
        found.divergence.ok_or_else(Problem::internal)?;
    let ancestor = merge_base.filter(|ancestor| !wanted.direct && ancestor != base);
    let direct = if wanted.direct { "&direct=true" } else { "" };
    let list = format!("{}{direct}", wanted.narrowed(link(name, "compare", base, revision)));
    let compared =
        wanted.narrowed(revision_parameters(ancestor.as_deref().unwrap_or(base), revision));
    let cursor = wanted.cursor.as_deref();
    let commits: Vec<Row> = if cursor.is_none() {
        found.commits.into_iter().map(|commit| Row::new(name, commit)).collect()
    } else {
        Vec::new()
    };
    Ok(Comparison {
        ahead: text::exactly(ahead as u64, "commit", "commits"),
        behind: (behind > 0).then(|| text::exactly(behind as u64, "commit", "commits")),
        all: (commits.len() < ahead)
            .then(|| wanted.narrowed(link(name, "commits", base, revision))),
        commits,
        is_cut_off: found.cut_off,
        ancestor: ancestor.map(|id| (text::commit(&id).to_owned(), links::commit(name, &id))),
        diff: diff::page(visitor, name, &compared, &list, cursor).await?,
    })
}
