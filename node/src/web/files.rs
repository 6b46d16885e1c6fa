//! The pages for files and folders of indexed revisions.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use aeterna_index::languages::{Language, detect};
use askama::Template;
use axum::http::{HeaderValue, Uri, header};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use tokio::task::{JoinHandle, spawn_blocking};

use super::code::{Code, file as code_of_file};
use super::frame::{Frame, Html, page};
use super::highlight::{Styles, colours};
use super::history::{history, origins};
use super::links::Target;
use super::outline::{self, Entry};
use super::repositories::{events, not_indexed, nothing, overview};
use super::visitor::Visitor;
use super::{filters, links, query, text};
use crate::api::repos::{File, Repository, Tree};
use crate::http::extract::Parameters;
use crate::http::problem::Problem;

/// Maximum size of a file that is shown as a page.
const MAX_SHOWN: usize = 8 << 20;
/// Time limit for highlighting; after it, the file is shown without colours.
const COLOUR_DEADLINE: Duration = Duration::from_millis(400);
/// Maximum number of branches in a menu.
const MAX_BRANCHES: usize = 200;

#[derive(Debug, Default, Deserialize)]
pub struct FileParameters {
    #[serde(default)]
    rev: String,
    cursor: Option<String>,
}

/// Serves the pages below `/r/`.
pub async fn get(
    visitor: Visitor,
    uri: Uri,
    Parameters(wanted): Parameters<FileParameters>,
) -> Result<Response, Problem> {
    let Target { name, part, path } = Target::read(uri.path()).ok_or_else(nothing)?;
    match part.as_str() {
        "" => overview(&visitor, &name).await,
        "events" => events(&visitor, &name).await,
        "not-indexed" => not_indexed(&visitor, &name, wanted.cursor.as_deref()).await,
        "tree" => folder(&visitor, &name, &path, &wanted.rev).await,
        "file" => file(&visitor, &name, &path, &wanted.rev, false).await,
        "blame" => file(&visitor, &name, &path, &wanted.rev, true).await,
        "history" => history(&visitor, &name, &path, &wanted.rev, wanted.cursor.as_deref()).await,
        "raw" => raw(&visitor, &name, &path, &wanted.rev).await,
        _ => Err(nothing()),
    }
}

/// An entry of a folder, or a parent folder of a file.
pub struct FolderEntry {
    pub name: String,
    pub link: String,
    pub kind: String,
    pub size: String,
}

pub struct Folder {
    pub entries: Vec<FolderEntry>,
}

pub async fn listed(
    visitor: &Visitor,
    name: &str,
    path: &[u8],
    revision: &str,
) -> Result<Folder, Problem> {
    let asked = links::api(name, &format!("/tree{}", links::api_path(path, revision)));
    let Tree { entries } = visitor.get(&asked).await?;
    let entries = entries.into_iter().map(|entry| {
        let path = links::bytes(&entry.path, entry.path_base64.as_deref());
        let page = if entry.kind == "folder" { "tree" } else { "file" };
        FolderEntry {
            name: entry.name,
            // A submodule is a commit of another repository, so it has no page.
            link: match entry.kind.as_str() {
                "submodule" => String::new(),
                _ => links::path(page, name, &path, revision),
            },
            kind: entry.kind,
            size: entry.size_bytes.map(text::size).unwrap_or_default(),
        }
    });
    Ok(Folder { entries: entries.collect() })
}

/// The breadcrumbs of a path, and the menu of branches.
pub struct Breadcrumbs {
    pub repository: String,
    pub link: String,
    /// The parent folders, with their links.
    pub above: Vec<(String, String)>,
    pub name: String,
    pub revision: String,
    pub branches: Vec<(String, String)>,
    pub has_more: bool,
}

impl Breadcrumbs {
    pub fn new(repository: &Repository, kind: &str, path: &[u8], revision: &str) -> Self {
        let name = &repository.name;
        let shown = |part: &[u8]| String::from_utf8_lossy(part).into_owned();
        let parts: Vec<&[u8]> =
            path.split(|byte| *byte == b'/').filter(|part| !part.is_empty()).collect();
        let mut above = Vec::new();
        let mut folder = Vec::new();
        for part in parts.iter().take(parts.len().saturating_sub(1)) {
            folder.extend_from_slice(part);
            above.push((shown(part), links::path("tree", name, &folder, revision)));
            folder.push(b'/');
        }
        let default = repository.default_branch.clone().unwrap_or_default();
        let branches = repository.revisions.iter().take(MAX_BRANCHES);
        let branches =
            branches.map(|one| (one.name.clone(), links::path(kind, name, path, &one.name)));
        Self {
            repository: name.clone(),
            link: links::repository(name),
            above,
            name: parts.last().map(|part| shown(part)).unwrap_or_default(),
            revision: if revision.is_empty() { default } else { revision.to_owned() },
            branches: branches.collect(),
            has_more: repository.revisions.len() > MAX_BRANCHES,
        }
    }

    pub fn frame(&self, visitor: &Visitor) -> Frame {
        let title = if self.name.is_empty() { &self.repository } else { &self.name };
        let query = format!("{} ", query::filter("repo", &self.repository));
        Frame { query, ..visitor.frame(&format!("{title} · {}", self.repository)) }
    }
}

#[derive(Template)]
#[template(path = "folder.html")]
struct FolderPage {
    place: Breadcrumbs,
    folder: Folder,
}

async fn folder(
    visitor: &Visitor,
    name: &str,
    path: &[u8],
    revision: &str,
) -> Result<Response, Problem> {
    let about = links::api(name, "");
    let (repository, folder) =
        tokio::try_join!(visitor.get(&about), listed(visitor, name, path, revision))?;
    let place = Breadcrumbs::new(&repository, "tree", path, revision);
    page(&place.frame(visitor), &FolderPage { place, folder })
}

#[derive(Template)]
#[template(path = "file.html")]
struct FilePage {
    place: Breadcrumbs,
    path: String,
    about: Vec<String>,
    raw: String,
    /// The link that turns blame on or off.
    blame: String,
    has_origins: bool,
    history: String,
    permalink: String,
    code: Option<Html>,
    /// The explanation that replaces the code of a file that cannot be shown.
    instead: &'static str,
    outline: Vec<Entry>,
    has_more: bool,
}

/// The page for a revision that is no longer indexed, with a link to the current file.
#[derive(Template)]
#[template(path = "revision.html")]
struct RevisionPage<'a> {
    revision: &'a str,
    detail: &'a str,
    link: String,
}

/// Shows a file, optionally with blame.
async fn file(
    visitor: &Visitor,
    name: &str,
    path: &[u8],
    revision: &str,
    with_origins: bool,
) -> Result<Response, Problem> {
    let about = links::api(name, "");
    let asked = links::api(name, &format!("/file{}", links::api_path(path, revision)));
    let answers: Result<(Repository, File), Problem> =
        tokio::try_join!(visitor.get(&about), visitor.get(&asked));
    let (repository, file) = match answers {
        Err(problem) if problem.body().code == "revision-not-indexed" && !revision.is_empty() => {
            let (detail, link) = (problem.detail(), links::path("file", name, path, ""));
            let page = RevisionPage { revision, detail, link };
            return super::frame::page_with_status(
                problem.status(),
                &visitor.frame(revision),
                &page,
            );
        }
        answers => answers?,
    };
    let kind = if with_origins { "blame" } else { "file" };
    let place = Breadcrumbs::new(&repository, kind, path, revision);
    let is_binary = file.content.contains('\0');
    let instead = match file.content.len() {
        _ if is_binary => "This file is binary.",
        0 => "This file is empty.",
        size if size > MAX_SHOWN => {
            "This file is too large to be shown here; the raw file has all of it."
        }
        _ => "",
    };
    let language = detect(path, file.content.as_bytes());
    let mut about: Vec<String> =
        language.iter().map(|language| language.name().to_owned()).collect();
    if instead.is_empty() {
        let lines = file.content.lines().count() as u64;
        about.push(format!(
            "{} {}",
            text::number(lines),
            if lines == 1 { "line" } else { "lines" }
        ));
    }
    about.push(text::size(file.size_bytes));
    about.extend(file.encoding);
    if file.kind != "file" {
        about.push(file.kind);
    }
    let origins = match instead {
        "" if with_origins => origins(visitor, name, path, revision).await?,
        _ => Vec::new(),
    };
    let (code, (outline, has_more)) = match instead {
        "" => render_file(language, file.content.into_bytes(), origins).await?,
        _ => (None, (Vec::new(), false)),
    };
    let shown = FilePage {
        path: String::from_utf8_lossy(path).into_owned(),
        about,
        raw: links::path("raw", name, path, revision),
        blame: links::path(if with_origins { "file" } else { "blame" }, name, path, revision),
        has_origins: with_origins,
        history: links::path("history", name, path, revision),
        permalink: links::path(kind, name, path, &file.commit),
        code,
        instead,
        outline,
        has_more,
        place,
    };
    page(&shown.place.frame(visitor), &shown)
}

/// Builds the file's markup and outline on blocking threads.
async fn render_file(
    language: Option<Language>,
    text: Vec<u8>,
    origins: Vec<Html>,
) -> Result<(Option<Html>, (Vec<Entry>, bool)), Problem> {
    let text = Arc::new(text);
    let shared = Arc::clone(&text);
    let outline = spawn_blocking(move || outline::of(language, &shared));
    let (shared, stop) = (Arc::clone(&text), Arc::new(AtomicUsize::new(0)));
    let stopped = Arc::clone(&stop);
    let name = language.map_or("", Language::name);
    let coloured = spawn_blocking(move || colours(name, &shared, &stopped));
    let styles = colours_or_none(coloured, &stop).await;
    let code = spawn_blocking(move || {
        code_of_file(&Code { text: &text, styles: &styles, marks: &[] }, &origins)
    });
    let code = code.await.map_err(|error| {
        tracing::error!(%error, "a file cannot be shown");
        Problem::internal()
    })?;
    // If the outline fails, the file is shown without it.
    Ok((Some(code), outline.await.unwrap_or_default()))
}

/// Waits for the highlighting. If it takes too long or fails, the text gets no colours.
async fn colours_or_none(mut coloured: JoinHandle<Styles>, stop: &AtomicUsize) -> Styles {
    tokio::select! {
        styles = &mut coloured => return styles.unwrap_or_default(),
        () = tokio::time::sleep(COLOUR_DEADLINE) => stop.store(1, Ordering::Relaxed),
    }
    coloured.await.unwrap_or_default()
}

/// Sends the exact bytes of a file. Browsers always show them as plain text.
async fn raw(
    visitor: &Visitor,
    name: &str,
    path: &[u8],
    revision: &str,
) -> Result<Response, Problem> {
    let asked = links::api(name, &format!("/file{}", links::api_path(path, revision)));
    let file: File = visitor.get(&asked).await?;
    let is_text = file.content_base64.is_none() && !file.content.contains('\0');
    let kind = if is_text { "text/plain; charset=utf-8" } else { "application/octet-stream" };
    let content = links::bytes(&file.content, file.content_base64.as_deref());
    let mut response = content.into_response();
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(kind));
    let policy = HeaderValue::from_static("default-src 'none'; sandbox");
    headers.insert(header::CONTENT_SECURITY_POLICY, policy);
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("private, no-cache"));
    if !is_text {
        headers.insert(header::CONTENT_DISPOSITION, HeaderValue::from_static("attachment"));
    }
    Ok(response)
}
