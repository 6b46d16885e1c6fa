//! One page of the changed files of a commit or comparison. A page may end inside a file.

use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use aeterna_node_api::commits::{ChangedFile, Diff};
use aeterna_node_api::repos::TreeEntry;
use aeterna_node_http::problem::Problem;
use aeterna_repo::ManagerError;

use super::files::colouring;
use super::history::shortened;
use crate::frame::{Html, Pages};
use crate::hunks::{self, Rows};
use crate::visitor::Visitor;
use crate::{links, text};

/// Size limits for the diff, the file list and a path, in bytes of HTML.
const MAX_DIFF_BYTES: usize = 80_000;
const MAX_LIST_BYTES: usize = 24_000;
const MAX_PATH_BYTES: usize = 400;
/// Longer links to files are omitted.
const MAX_LINK_BYTES: usize = 2_000;
/// Estimated bytes of markup around a file's diff.
const FILE_MARKUP_BYTES: usize = 400;
/// Estimated bytes of markup around an entry of the file list.
const ENTRY_MARKUP_BYTES: usize = 90;
/// With fewer bytes left on a page, the next file starts on the next page.
const MIN_ROOM_BYTES: usize = 4_000;
const FILES_OF_PAGE: usize = 50;
const LISTED_FILES: usize = 200;
/// Number of files from earlier pages that the file list still shows.
const LISTED_BEFORE: usize = 40;
/// Time after which the remaining files get simpler syntax highlighting.
const COLOUR_DEADLINE: Duration = Duration::from_millis(600);

pub(super) struct DiffPage {
    /// The formatted number of files on all pages.
    pub count: String,
    /// Numbers of added and removed lines, if the whole diff fits on this page.
    pub totals: Option<(usize, usize)>,
    pub lacks_files: bool,
    pub lacks_renames: bool,
    pub list: Vec<ListedFile>,
    /// Link to the first file that the file list omits.
    pub rest: Option<String>,
    pub files: Vec<ShownFile>,
    pub pages: Pages,
}

pub(super) struct ListedFile {
    pub status: String,
    pub name: Html,
    pub folder: Html,
    pub link: String,
}

pub(super) struct ShownFile {
    /// Index of the file in the whole diff.
    pub number: usize,
    pub status: String,
    pub path: Html,
    pub former_path: Option<Html>,
    pub link: Option<String>,
    pub notes: Vec<String>,
    pub added: usize,
    pub removed: usize,
    pub rows: Option<Html>,
    /// Whether rows follow on the next page.
    pub is_cut: bool,
}

/// The index of a file in the diff, and the index of a line in that file's hunks.
type Position = (usize, usize);

pub(crate) fn invalid_cursor<E>(_: E) -> Problem {
    ManagerError::InvalidCursor.into()
}

/// Builds one page of a diff. `ends` is the query string that names the two commits, and `first` links to page one.
pub(super) async fn page(
    visitor: &Visitor,
    name: &str,
    ends: &str,
    first: &str,
    cursor: Option<&str>,
) -> Result<DiffPage, Problem> {
    let (file, line) =
        cursor.map_or(("0", "0"), |text| text.split_once('.').unwrap_or((text, "0")));
    let offset = file.parse::<u32>().map_err(invalid_cursor)? as usize;
    let start = (offset, line.parse().map_err(invalid_cursor)?);
    let asked = |detail: &str, offset: usize, limit: usize| {
        links::api(name, &format!("/diff{ends}&detail={detail}&offset={offset}&limit={limit}"))
    };
    let diff = visitor.get_with(&asked("contents", offset, FILES_OF_PAGE), Diff::from_json).await?;
    if cursor.is_some() && diff.files.is_empty() {
        return Err(invalid_cursor(()));
    }
    let repository = name.to_owned();
    let rendered =
        colouring(COLOUR_DEADLINE, move |stop| (fitting(&repository, &diff, start, stop), diff));
    let ((files, next), diff) = rendered.await?;
    let on_page = offset..offset + files.len();
    let link = |number: usize| {
        if on_page.contains(&number) {
            format!("#f{number}")
        } else {
            format!("{}#f{number}", links::page_of(first, Some(&number.to_string())))
        }
    };
    let first_listed = offset.saturating_sub(LISTED_BEFORE);
    let names: Option<Diff> = if diff.files.len() < diff.file_count {
        Some(visitor.get(&asked("names", first_listed, LISTED_FILES)).await?)
    } else {
        None
    };
    let list = list(&names.as_ref().unwrap_or(&diff).files, first_listed, link);
    let after_list = first_listed + list.len();
    let next = next.map(|(file, line)| format!("{file}.{line}"));
    let total = |count: fn(&ShownFile) -> usize| files.iter().map(count).sum::<usize>();
    Ok(DiffPage {
        count: text::exactly(diff.file_count as u64, "changed file", "changed files"),
        totals: (files.len() == diff.file_count)
            .then(|| (total(|file| file.added), total(|file| file.removed))),
        lacks_files: diff.files_cut,
        lacks_renames: diff.renames_cut,
        list,
        rest: (after_list < diff.file_count).then(|| link(after_list)),
        files,
        pages: Pages::new(first, cursor, next.as_deref()),
    })
}

fn list(files: &[ChangedFile], offset: usize, link: impl Fn(usize) -> String) -> Vec<ListedFile> {
    let entries = files.iter().zip(offset..).map(|(file, number)| {
        let path = file.new.as_ref().or(file.old.as_ref()).map_or("", |entry| &entry.path);
        let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
        let [folder, name] = [folder, name].map(|part| shortened(part, MAX_PATH_BYTES));
        ListedFile { status: file.status.clone(), name, folder, link: link(number) }
    });
    let mut bytes = 0;
    let fitting = entries.take_while(|entry| {
        bytes += entry.name.0.len() + entry.folder.0.len() + entry.link.len() + ENTRY_MARKUP_BYTES;
        bytes <= MAX_LIST_BYTES
    });
    fitting.collect()
}

fn path_of(entry: Option<&TreeEntry>) -> Html {
    shortened(entry.map_or("", |entry| &entry.path), MAX_PATH_BYTES)
}

/// Renders the files that fit on a page. Returns them with the start of the next page.
fn fitting(
    name: &str,
    diff: &Diff,
    (offset, mut first_line): Position,
    stop: &AtomicUsize,
) -> (Vec<ShownFile>, Option<Position>) {
    let mut files = Vec::new();
    let mut room = MAX_DIFF_BYTES;
    for (file, number) in diff.files.iter().zip(offset..) {
        let mut shown = heading(name, diff, file, number);
        let bytes = FILE_MARKUP_BYTES
            + shown.path.0.len()
            + shown.former_path.as_ref().map_or(0, |path| path.0.len())
            + shown.link.as_ref().map_or(0, String::len);
        if room < bytes + MIN_ROOM_BYTES {
            return (files, Some((number, 0)));
        }
        room -= bytes;
        if first_line > 0 {
            shown.notes.push("continued".to_owned());
        }
        let link = if file.new.is_some() { shown.link.as_deref() } else { None };
        let Rows { html, next } = hunks::rows(file, link, first_line, room, stop);
        if html.0.is_empty() && next.is_some() && !files.is_empty() {
            return (files, Some((number, 0)));
        }
        room = room.saturating_sub(html.0.len());
        let rows = Some(html).filter(|html| !html.0.is_empty());
        files.push(ShownFile { rows, is_cut: next.is_some(), ..shown });
        if let Some(line) = next {
            return (files, Some((number, line)));
        }
        first_line = 0;
    }
    (files, diff.next_offset.map(|offset| (offset, 0)))
}

fn heading(name: &str, diff: &Diff, file: &ChangedFile, number: usize) -> ShownFile {
    let (entry, commit) = match &file.new {
        Some(new) => (Some(new), diff.commit.as_str()),
        None => (file.old.as_ref(), diff.base.as_deref().unwrap_or_default()),
    };
    let link = entry.filter(|entry| entry.kind != "submodule").map(|entry| {
        links::path("file", name, &links::bytes(&entry.path, entry.path_base64.as_deref()), commit)
    });
    let lines = file.hunks.iter().flatten().flat_map(|hunk| &hunk.lines);
    let count = |sign: char| lines.clone().filter(|line| line.starts_with(sign)).count();
    ShownFile {
        number,
        status: file.status.clone(),
        path: path_of(entry),
        former_path: file.similarity.map(|_| path_of(file.old.as_ref())),
        link: link.filter(|link| link.len() <= MAX_LINK_BYTES),
        notes: notes(file),
        added: count('+'),
        removed: count('-'),
        rows: None,
        is_cut: false,
    }
}

fn notes(file: &ChangedFile) -> Vec<String> {
    let mut notes = Vec::new();
    let sides = [&file.old, &file.new].into_iter().flatten();
    let mut kinds: Vec<&str> = sides.clone().map(|side| side.kind.as_str()).collect();
    kinds.dedup();
    if kinds != ["file"] {
        notes.push(kinds.join(" → "));
    }
    if let Some(omitted) = &file.omitted {
        let reason = match omitted.as_str() {
            "binary" => "binary",
            "tooLarge" => "too large to compare",
            _ => "cannot be read",
        };
        let sizes: Vec<String> = sides.filter_map(|side| side.size_bytes).map(text::size).collect();
        notes.push(reason.to_owned());
        notes.extend((!sizes.is_empty()).then(|| sizes.join(" → ")));
    } else if file.hunks.as_ref().is_some_and(Vec::is_empty) {
        notes.push(if sides.count() == 1 { "empty" } else { "same text" }.to_owned());
    }
    notes
}
