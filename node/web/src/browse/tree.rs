//! The tree of files beside a file or folder. An open folder that contains only a folder shares its row with it, as
//! in `java/com/example`.

use aeterna_node_api::repos::Tree;
use aeterna_node_http::problem::Problem;
use askama::Template;
use axum::response::Response;
use futures_util::{StreamExt, TryStreamExt, stream};

use super::files::{FolderEntry, entries, with_links};
use super::location::Location;
use crate::filters;
use crate::frame::{Html, html, render_part};
use crate::visitor::Visitor;

/// Maximum number of open folders on a page.
const MAX_DEPTH: usize = 16;
/// Number of entries shown in an open folder, around the current path.
const SHOWN_ENTRIES: usize = 60;
/// Maximum number of entries sent when the visitor expands a folder.
const MAX_LOADED: usize = 2_000;
const CONCURRENT_FOLDERS: usize = 4;

#[derive(Default, Template)]
#[template(path = "tree_level.html")]
struct Level {
    entries: Vec<FolderEntry>,
    /// Link to the entry that contains the current page.
    open: String,
    is_current: bool,
    /// The rendered contents of the open entry.
    below: Html,
    /// Link to the folder's own page.
    link: String,
    /// Number of entries omitted before the shown entries.
    before: usize,
    after: usize,
    /// [`ChainEnd::joined`], which the browser appends to the name of the folder that it opens.
    joined: String,
}

impl Level {
    fn new(mut entries: Vec<FolderEntry>, link: String, open: Option<&[u8]>, most: usize) -> Self {
        let at = entries.iter().position(|entry| Some(&*entry.path) == open);
        let open = at.and_then(|at| entries.get(at)).map(|entry| entry.link.clone());
        let before =
            at.unwrap_or(0).saturating_sub(most / 2).min(entries.len().saturating_sub(most));
        entries.drain(..before);
        let after = entries.len().saturating_sub(most);
        entries.truncate(most);
        let open = open.unwrap_or_default();
        Self { entries, open, link, before, after, ..Self::default() }
    }
}

/// The entries of a folder and of the folders above it.
pub(super) struct Listings {
    /// From the root down. Those below [`MAX_DEPTH`] may be missing.
    parents: Vec<Vec<FolderEntry>>,
    pub entries: Vec<FolderEntry>,
}

pub(super) async fn listings(visitor: &Visitor, folder: &Location) -> Result<Listings, Problem> {
    let uri = format!("{}&parents=true", folder.api("/tree"));
    match visitor.get_with(&uri, Tree::from_json).await {
        Ok(tree) => Ok(Listings {
            parents: tree.parents.into_iter().map(|listed| with_links(folder, listed)).collect(),
            entries: with_links(folder, tree.entries),
        }),
        // Nodes of 0.6.0 refuse the parameter.
        Err(problem) if problem.body().parameter.as_deref() == Some("parents") => {
            separate_listings(visitor, folder).await
        }
        Err(problem) => Err(problem),
    }
}

async fn separate_listings(visitor: &Visitor, folder: &Location) -> Result<Listings, Problem> {
    let own = entries(visitor, folder).await?;
    let mut paths = paths_to(&folder.path);
    paths.pop();
    let above = Vec::from_iter(paths.iter().take(MAX_DEPTH).map(|path| folder.with_path(path)));
    let requests: Vec<_> = above.iter().map(|parent| entries(visitor, parent)).collect();
    let parents: Vec<_> = stream::iter(requests).buffered(CONCURRENT_FOLDERS).try_collect().await?;
    Ok(Listings { parents, entries: own })
}

/// Returns the paths of the folders above a path, from the root down, and then the path itself.
fn paths_to(path: &[u8]) -> Vec<Vec<u8>> {
    let mut paths = vec![Vec::new()];
    for part in path.split(|byte| *byte == b'/').filter(|part| !part.is_empty()) {
        let parent = paths.last().filter(|parent| !parent.is_empty());
        paths.push(
            parent.map_or_else(|| part.to_vec(), |parent| [parent.as_slice(), part].join(&b'/')),
        );
    }
    paths
}

pub(super) async fn beside_file(visitor: &Visitor, file: &Location) -> Html {
    let folder = paths_to(&file.path).into_iter().nth_back(1).unwrap_or_default();
    match listings(visitor, &file.with_path(&folder)).await {
        Ok(listings) => beside(visitor, file, listings).await,
        Err(problem) => failure(&problem),
    }
}

/// Renders the tree with all folders down to `at` open, from the listings of the last of them.
pub(super) async fn beside(visitor: &Visitor, at: &Location, listings: Listings) -> Html {
    opened(visitor, at, listings).await.unwrap_or_else(|problem| failure(&problem))
}

/// Renders a message in place of the tree, since the page is useful without it.
fn failure(problem: &Problem) -> Html {
    let reason = crate::code::message(problem.detail());
    Html(format!("<p class=\"dim\">The files cannot be listed: {reason}</p>"))
}

async fn opened(visitor: &Visitor, at: &Location, listings: Listings) -> Result<Html, Problem> {
    let mut paths = paths_to(&at.path);
    let mut folders = listings.parents;
    folders.push(listings.entries);
    folders.truncate(MAX_DEPTH);
    let current = paths.len() - 1;
    while folders.len() < MAX_DEPTH
        && let Some(only) = folders.last().and_then(|last| only_folder(last))
    {
        let path = only.path.clone();
        folders.push(entries(visitor, &at.with_path(&path)).await?);
        paths.push(path);
    }
    let mut below = Html::default();
    let mut joined = String::new();
    let mut is_current = false;
    let deepest = folders.len().saturating_sub(1);
    for (depth, (mut entries, folder)) in folders.into_iter().zip(&paths).enumerate().rev() {
        is_current |= depth + 1 == current;
        if (1..deepest).contains(&depth)
            && let Some(only) = only_folder(&entries)
        {
            joined = format!("/{}{joined}", only.name);
            continue;
        }
        let open = paths.get(depth + 1).map(Vec::as_slice);
        if let Some(entry) = entries.iter_mut().find(|entry| Some(&*entry.path) == open) {
            entry.name.push_str(&joined);
        }
        let link = at.with_path(folder).link("tree");
        let level = Level::new(entries, link, open, SHOWN_ENTRIES);
        below = Html(render_part(&Level { is_current, below, ..level })?);
        (joined, is_current) = (String::new(), false);
    }
    Ok(below)
}

fn only_folder(entries: &[FolderEntry]) -> Option<&FolderEntry> {
    entries.first().filter(|only| entries.len() == 1 && only.kind == "folder")
}

/// The first folder at or below a path that contains more than a single folder.
pub(crate) struct ChainEnd {
    /// The rest of its path, such as `/com/example`; empty for the path itself.
    pub joined: String,
    pub link: String,
    entries: Vec<FolderEntry>,
}

pub(crate) async fn chain_end(visitor: &Visitor, at: &Location) -> Result<ChainEnd, Problem> {
    let mut end = ChainEnd {
        joined: String::new(),
        link: at.link("tree"),
        entries: entries(visitor, at).await?,
    };
    for _ in 0..MAX_DEPTH {
        let Some(only) = only_folder(&end.entries) else { break };
        let entries = entries(visitor, &at.with_path(&only.path)).await?;
        let joined = format!("{}/{}", end.joined, only.name);
        let link = only.link.clone();
        end = ChainEnd { joined, link, entries };
    }
    Ok(end)
}

/// Sends the entries of a folder that is opened in the tree.
pub(super) async fn level(visitor: &Visitor, at: &Location) -> Result<Response, Problem> {
    let ChainEnd { joined, link, entries } = chain_end(visitor, at).await?;
    let joined = crate::code::plain(&joined).into_owned();
    Ok(html(render_part(&Level { joined, ..Level::new(entries, link, None, MAX_LOADED) })?))
}
