//! The pages for files and folders of indexed revisions.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use aeterna_index::search::new_query;
use aeterna_node_api::repos::{File, FileOutline, Repository, Tree, TreeEntry};
use aeterna_node_http::blocking;
use aeterna_node_http::extract::Parameters;
use aeterna_node_http::problem::Problem;
use aeterna_node_http::submodules::Located;
use aeterna_query::Qualifier;
use aeterna_syntax::highlight::colours;
use aeterna_syntax::languages::{Language, detect};
use askama::Template;
use axum::http::{HeaderValue, Uri, header};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;

use super::branches::{self, Branches};
use super::finder::{self, Finder};
use super::history::{history, last_change, last_commit, origins};
use super::location::Location;
use super::matches::{self, Matches};
use super::preview::{self, Preview, Readme, View};
use super::scope::{self, Scope};
use super::upstream::{Site, Upstream};
use super::{names, pull_requests, removed, submodules, tree};
use crate::admin::repositories::{events, not_indexed, nothing, overview, removal};
use crate::code::{Code, Mark, file as code_of_file, plain};
use crate::draft::Draft;
use crate::frame::{Frame, Html, Pages, html, render_part};
use crate::links::{self, Target};
use crate::visitor::Visitor;
use crate::{filters, outline, text};

/// Maximum size of a file that is shown as a page.
pub(crate) const MAX_SHOWN: usize = 8 << 20;
/// Time limit for parsing; after it, the file is highlighted by the lexer alone.
const COLOUR_DEADLINE: Duration = Duration::from_millis(400);
pub(super) const PAGE_ENTRIES: usize = 500;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct FileParameters {
    pub rev: String,
    pub cursor: Option<String>,
    /// Depending on the page: the query whose matches are marked, the file finder's input, or the name to look up.
    pub q: String,
    /// Names a fragment to send instead of the whole page, for requests from the browser's script.
    pub part: String,
    /// The kind of page that the menu of branches links to.
    pub page: String,
    /// The position of the name that is looked up.
    pub line: Option<u32>,
    pub column: Option<u32>,
    /// The range of lines whose history is shown, such as `10-20`.
    pub lines: String,
    /// Asks for the last commits of a folder's page of entries too, and is the number of entries before that page.
    pub entries: Option<usize>,
}

/// Serves the pages below `/r/`.
pub(crate) async fn get(
    visitor: Visitor,
    uri: Uri,
    Parameters(wanted): Parameters<FileParameters>,
) -> Result<Response, Problem> {
    let Target { name, part, path } = Target::read(uri.path()).ok_or_else(nothing)?;
    let at = Location::new(&name, &path, &wanted.rev);
    let cursor = wanted.cursor.as_deref();
    let answer = match part.as_str() {
        "" => overview(&visitor, &name, Draft::default()).await,
        "events" => events(&visitor, &name).await,
        "remove" => removal(&visitor, &name).await,
        "not-indexed" => not_indexed(&visitor, &name, cursor).await,
        "find" => finder::get(&visitor, &name, &wanted).await,
        "branches" => branches::get(&visitor, &name, &path, &wanted).await,
        "name" => names::get(&visitor, &name, &path, &wanted).await,
        "tree" if wanted.part == "tree" => tree::level(&visitor, &at).await,
        "tree" => folder(&visitor, &at, cursor).await,
        "file" => file(&visitor, &at, &wanted.q, &View::of(&uri)?, false).await,
        "blame" => file(&visitor, &at, &wanted.q, &View::source(), true).await,
        "pull" => pull_requests::get(&visitor, &name, &path, &wanted.q).await,
        "history" => history(&visitor, &at, &wanted.lines, cursor).await,
        "last-change" if wanted.part == "line" => last_commit(&visitor, &at, wanted.entries).await,
        "last-change" => last_change(&visitor, &at).await,
        "image" => preview::image(&visitor, &at, &View::of(&uri)?).await,
        "raw" => raw(&visitor, &at).await,
        "commit" | "commits" | "compare" => {
            super::commits::get(&visitor, &name, &part, &path, &uri).await
        }
        _ => Err(nothing()),
    };
    let answer = match answer {
        Err(failure)
            if wanted.part.is_empty() && matches!(&*part, "tree" | "file" | "blame" | "raw") =>
        {
            let at = Located { repository: name, revision: wanted.rev, path };
            submodules::redirect(&visitor, &part, at, failure).await
        }
        answer => answer,
    };
    match answer {
        Err(failure)
            if wanted.part.is_empty()
                && matches!(&*part, "tree" | "file" | "blame" | "history") =>
        {
            removed::explain(&visitor, &part, &at, failure).await
        }
        answer => answer,
    }
}

#[derive(Clone)]
pub(crate) struct FolderEntry {
    pub name: String,
    pub path: Vec<u8>,
    pub link: String,
    pub kind: String,
    /// Git object id; for a submodule, its commit.
    pub object: String,
    pub size: String,
    pub last_change: String,
}

/// One page of a folder's entries.
pub(crate) struct Folder {
    pub entries: Vec<FolderEntry>,
    pub readme: Option<Readme>,
    pub pages: Pages,
    pub finder: Finder,
    pub history: String,
    pub last_change: String,
}

pub(crate) async fn root_folder(visitor: &Visitor, repository: &str) -> Result<Folder, Problem> {
    let root = Location::new(repository, b"", "");
    let all = entries(visitor, &root).await?;
    listed(visitor, &root, all, None).await
}

/// Selects a page of `all` entries of a folder.
async fn listed(
    visitor: &Visitor,
    at: &Location,
    mut all: Vec<FolderEntry>,
    cursor: Option<&str>,
) -> Result<Folder, Problem> {
    let first = cursor.map_or(Ok(0), str::parse::<usize>).map_err(|_| {
        Problem::parameter("cursor", "`cursor` must be the number of entries to skip")
    })?;
    if let [only] = all.as_mut_slice()
        && only.kind == "folder"
    {
        let end = tree::chain_end(visitor, &at.with_path(&only.path)).await?;
        only.name.push_str(&end.joined);
        only.link = end.link;
    }
    let next = Some(first.saturating_add(PAGE_ENTRIES)).filter(|next| *next < all.len());
    let next = next.map(|next| next.to_string());
    let mut entries: Vec<_> = all.into_iter().skip(first).take(PAGE_ENTRIES).collect();
    submodules::link(visitor, &at.repository, &at.revision, &mut entries).await;
    Ok(Folder {
        readme: preview::readme(visitor, at, &entries).await,
        entries,
        pages: Pages::new(&at.link("tree"), cursor, next.as_deref()),
        finder: Finder::new(&at.repository, &at.revision),
        history: at.link(if at.path.is_empty() { "commits" } else { "history" }),
        last_change: links::with(&at.link("last-change"), &format!("entries={first}")),
    })
}

pub(crate) async fn entries(visitor: &Visitor, at: &Location) -> Result<Vec<FolderEntry>, Problem> {
    let tree = visitor.get_with(&at.api("/tree"), Tree::from_json).await?;
    Ok(with_links(at, tree.entries))
}

/// Links entries of any folder to their pages, in the repository and the revision of `at`.
pub(super) fn with_links(at: &Location, entries: Vec<TreeEntry>) -> Vec<FolderEntry> {
    let Location { repository: name, revision, .. } = at;
    let entries = entries.into_iter().map(|entry| {
        let path = links::bytes(&entry.path, entry.path_base64.as_deref());
        let page = if entry.kind == "folder" { "tree" } else { "file" };
        FolderEntry {
            name: entry.name,
            // A submodule is a commit of another repository, so it has no page in this one.
            link: match entry.kind.as_str() {
                "submodule" => String::new(),
                _ => links::path(page, name, &path, revision),
            },
            last_change: links::path("last-change", name, &path, revision),
            path,
            kind: entry.kind,
            object: entry.object,
            size: entry.size_bytes.map(text::size).unwrap_or_default(),
        }
    });
    entries.collect()
}

pub(crate) struct Breadcrumbs {
    /// The filters that the search box starts with.
    filters: String,
    pub repository: String,
    pub link: String,
    /// The parent folders, with their links.
    pub above: Vec<(String, String)>,
    pub name: String,
    pub revision: String,
    pub branches: Branches,
}

impl Breadcrumbs {
    pub(crate) fn new(repository: &Repository, kind: &str, path: &[u8], revision: &str) -> Self {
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
        let is_commit = revision.len() >= 40 && revision.bytes().all(|b| b.is_ascii_hexdigit());
        let short = if is_commit { text::commit(revision) } else { revision };
        Self {
            repository: name.clone(),
            filters: scope::filters(repository, revision),
            link: scope::root_link(repository, revision),
            above,
            name: parts.last().map(|part| shown(part)).unwrap_or_default(),
            revision: if revision.is_empty() { default } else { short.to_owned() },
            branches: Branches::new(repository, kind, path, revision, ""),
        }
    }

    pub(crate) fn frame(&self, visitor: &Visitor) -> Frame {
        let title = if self.name.is_empty() { &self.repository } else { &self.name };
        let query = format!("{} ", self.filters);
        Frame { query, ..visitor.frame(&format!("{title} · {}", self.repository)) }
    }
}

#[derive(Template)]
#[template(path = "tool.html")]
struct ToolPage<'a> {
    place: Breadcrumbs,
    title: &'a str,
    content: Html,
}

/// Sends the file finder or name lookup: as a fragment for the browser's script, and otherwise as a whole page.
pub(crate) fn tool(
    visitor: &Visitor,
    repository: &Repository,
    wanted: &FileParameters,
    title: &str,
    content: &impl Template,
) -> Result<Response, Problem> {
    let content = render_part(content)?;
    if !wanted.part.is_empty() {
        return Ok(html(content));
    }
    let place = Breadcrumbs::new(repository, "tree", b"", &wanted.rev);
    let frame = Frame { title: format!("{title} · {}", repository.name), ..place.frame(visitor) };
    frame.send(&ToolPage { place, title, content: Html(content) })
}

#[derive(Template)]
#[template(path = "folder.html")]
struct FolderPage {
    place: Breadcrumbs,
    path: String,
    tree: Html,
    folder: Folder,
}

async fn folder(
    visitor: &Visitor,
    at: &Location,
    cursor: Option<&str>,
) -> Result<Response, Problem> {
    let about = links::api(&at.repository, "");
    let (repository, listings) =
        tokio::try_join!(visitor.get(&about), tree::listings(visitor, at))?;
    let folder = listed(visitor, at, listings.entries.clone(), cursor).await?;
    let mut place = Breadcrumbs::new(&repository, "tree", &at.path, &at.revision);
    place.filters = aeterna_query::all_of([place.filters, scope::folder(&at.path)]);
    let tree = tree::beside(visitor, at, listings).await;
    let path = String::from_utf8_lossy(&at.path).into_owned();
    place.frame(visitor).send(&FolderPage { place, path, tree, folder })
}

#[derive(Template)]
#[template(path = "file.html")]
struct FilePage<'a> {
    at: &'a Location,
    place: Breadcrumbs,
    path: String,
    about: Vec<String>,
    /// Each owner, with the link to their files.
    owners: Vec<(String, String)>,
    /// The link that turns blame on or off.
    blame: String,
    has_origins: bool,
    blame_note: Option<&'static str>,
    permalink: String,
    upstream: Option<Upstream>,
    tree: Html,
    finder: Finder,
    matches: Option<Matches>,
    /// The action URL of the name lookup form, and the revision that it searches.
    lookup: (String, String),
    code: Option<Html>,
    preview: Preview,
    outline: Option<Html>,
}

/// The page for a revision that is no longer indexed, with a link to the current file.
#[derive(Template)]
#[template(path = "revision.html")]
struct RevisionPage<'a> {
    revision: &'a str,
    detail: &'a str,
    link: String,
}

async fn file(
    visitor: &Visitor,
    at: &Location,
    query: &str,
    view: &View,
    with_origins: bool,
) -> Result<Response, Problem> {
    let name = at.repository.as_str();
    let path = at.path.as_slice();
    let revision = at.revision.as_str();
    let about = links::api(name, "");
    let answers: Result<(Repository, File), Problem> =
        tokio::try_join!(visitor.get(&about), with_outline(visitor, at));
    let (repository, file) = match answers {
        Err(problem) if problem.body().code == "revision-not-indexed" && !revision.is_empty() => {
            let detail = problem.detail();
            let link = links::path("file", name, path, "");
            let page = RevisionPage { revision, detail, link };
            return visitor.frame(revision).with_status(problem.status()).send(&page);
        }
        Err(problem) => return preview::refused(visitor, at, problem).await,
        Ok(answers) => answers,
    };
    let kind = if with_origins { "blame" } else { "file" };
    let place = Breadcrumbs::new(&repository, kind, path, revision);
    let preview = Preview::of(at.clone(), &file, view).await?;
    let language = detect(path, file.content.as_bytes());
    let about = file_facts(&file, language, &preview);
    let files_of = |owner: &String| {
        let all = new_query(scope::filters(&repository, revision));
        (owner.clone(), links::search(all.with_filter(&Qualifier::owned_by(owner)).text()))
    };
    let owners = file.owners.iter().map(files_of).collect();
    let scope = Scope::searchable(visitor, &repository, revision);
    let searched = scope.query();
    let beside = async {
        if repository.any_archive().is_some() {
            // The file does not wait for the restore.
            let note = "The other files are listed once the archived history is restored.";
            return Html(format!("<p class=\"dim\">{note}</p>"));
        }
        tree::beside_file(visitor, at).await
    };
    let (tree, matches, site) = tokio::join!(
        beside,
        matches::find(visitor, searched.text(), scope.is_substitute, path, &file, query),
        Site::of(visitor, &repository),
    );
    let marks = matches.as_ref().map(|matches| matches.marks.clone()).unwrap_or_default();
    let origins = if preview.shows_source() && with_origins {
        origins(visitor, at).await?
    } else {
        super::history::Origins::default()
    };
    let mut code = None;
    let mut outline = None;
    if preview.shows_source() {
        code = Some(render_file(language, file.content.into_bytes(), marks, origins.runs).await?);
        outline = file.outline.as_ref().and_then(outline::items);
    }
    let other = at.link(if with_origins { "file" } else { "blame" });
    let shown = FilePage {
        at,
        path: String::from_utf8_lossy(path).into_owned(),
        about,
        owners,
        blame: links::with_query(&other, query),
        has_origins: with_origins,
        blame_note: origins.note,
        permalink: links::path(kind, name, path, &file.commit),
        upstream: site.and_then(|site| site.file(&file.commit, path)),
        tree,
        finder: Finder::new(name, revision),
        matches,
        lookup: (links::path("name", name, path, ""), plain(revision).into_owned()),
        code,
        preview,
        outline,
        place,
    };
    let mut frame = shown.place.frame(visitor);
    if shown.matches.is_some() {
        query.clone_into(&mut frame.query);
    }
    frame.send(&shown)
}

/// Returns the facts in the header of a file's page.
fn file_facts(file: &File, language: Option<Language>, preview: &Preview) -> Vec<String> {
    let mut facts: Vec<String> =
        language.iter().map(|language| language.name().to_owned()).collect();
    if preview.shows_source() {
        facts.push(text::exactly(file.content.lines().count() as u64, "line", "lines"));
    }
    facts.push(text::size(file.size_bytes));
    facts.extend(file.encoding.clone());
    if file.kind != "file" {
        facts.push(file.kind.clone());
    }
    facts
}

async fn with_outline(visitor: &Visitor, at: &Location) -> Result<File, Problem> {
    let uri = at.api("/file");
    match visitor.get_with(&format!("{uri}&outline=true"), File::from_json).await {
        // Nodes of 0.6.0 refuse the parameter.
        Err(problem) if problem.body().parameter.as_deref() == Some("outline") => {
            let file = visitor.get_with(&uri, File::from_json).await?;
            blocking::run(move || File { outline: Some(FileOutline::new(&file, None)), ..file })
                .await
        }
        answer => answer,
    }
}

/// Builds the file's markup on a blocking thread.
pub(crate) async fn render_file(
    language: Option<Language>,
    text: Vec<u8>,
    marks: Vec<Mark>,
    origins: Vec<(usize, Html)>,
) -> Result<Html, Problem> {
    colouring(COLOUR_DEADLINE, move |stop| {
        let styles = colours(language.map_or("", Language::name), &text, stop);
        code_of_file(&Code { text: &text, styles: &styles, marks: &marks }, &origins)
    })
    .await
}

/// Runs `work` on a blocking thread. After `deadline`, its flag tells the highlighting to stop parsing.
pub(crate) async fn colouring<T: Send + 'static>(
    deadline: Duration,
    work: impl FnOnce(&AtomicUsize) -> T + Send + 'static,
) -> Result<T, Problem> {
    let stop = Arc::new(AtomicUsize::new(0));
    let stopped = Arc::clone(&stop);
    // The timer is a separate task, so that it still stops the highlighting after the client has disconnected.
    let timer = tokio::spawn(async move {
        tokio::time::sleep(deadline).await;
        stop.store(1, Ordering::Relaxed);
    });
    let done = blocking::run(move || work(&stopped)).await;
    timer.abort();
    done
}

/// Sends the exact bytes of a file. Browsers always show them as plain text.
async fn raw(visitor: &Visitor, at: &Location) -> Result<Response, Problem> {
    let file: File = visitor.get(&at.api("/file")).await?;
    let is_utf8 = file.content_base64.is_none() || file.encoding.as_deref() == Some("UTF-8");
    let is_text = is_utf8 && !file.is_binary();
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
