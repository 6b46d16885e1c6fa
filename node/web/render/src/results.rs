//! Groups search results by repository, and fits their lines into the size limit of a page.

use aeterna_node_api::bytes_of;
use aeterna_node_api::change_lines::short_commit;
use aeterna_node_api::origin::PullRequest;
use aeterna_node_api::reading::phrase_of_words;
use aeterna_node_api::search::{Chunk, ForgePage, ResultType, SearchResult};
use aeterna_node_api::worth::LineWorths;
use aeterna_query::regex::escaped;
use aeterna_query::{Qualifier, Query};
use askama::Template;

use super::changes::{self, CommitHit};
use super::chosen::{Removable, qualified, removable};
use super::code::{Mark, marked};
use super::copies::CopyList;
use super::facets::nouns_of;
use super::html::Html;
use super::other_versions::OtherVersions;
use super::snippets::{Line, Room, Snippets, best, definition};
use super::{filters, links, text};

/// Minimum number of lines allotted to each file, regardless of the number of files on the page.
const FILE_LINES: usize = 12;
/// Lines per page, shared by its files: few enough to render at each keystroke.
const PAGE_LINES: usize = 360;
/// Bytes of HTML for the results of a page. With the facets and the frame, a page stays below 150 KB.
pub const PAGE_BYTES: usize = 100_000;
/// Minimum number of bytes allotted to the lines of each file, as long as the page has space left.
const FILE_BYTES: usize = 1_500;
/// Estimated bytes of markup around a file's lines, excluding its names and the query.
const HEADING_BYTES: usize = 620;
/// Estimated bytes of markup around the name of a pull request or submodule.
const ORIGIN_BYTES: usize = 200;
const SHOWN_BRANCHES: usize = 3;

#[derive(Template)]
#[template(path = "groups.html")]
struct Groups {
    groups: Vec<Group>,
}

/// Consecutive results from one repository.
struct Group {
    repository: String,
    link: String,
    /// The description from the forge, in searches for repositories.
    description: Option<String>,
    /// In searches for repositories: the number of matching files, and a link to them.
    matching: Option<(String, String)>,
    files: Vec<Hit>,
    commits: Vec<CommitHit>,
}

struct Hit {
    /// Whether the chunks are the passage of a related result, instead of matches.
    is_passage: bool,
    /// Link to the best match in the file.
    link: String,
    path: Html,
    /// Language, number of matches and branches.
    about: Vec<String>,
    pull_request: Option<PullRequest>,
    /// The repository and pinned commit of a submodule, and the link to its files.
    submodule: Option<(String, String)>,
    /// The commit from which the browser loads more context lines; empty if the result is not a file.
    commit: String,
    /// Link to the commit that last changed the file, if the query filters by that change.
    last_change: Option<String>,
    chunks: Vec<Vec<Line>>,
    /// Whether the file has more lines than the page shows.
    is_cut: bool,
    /// Link to a search in this file alone, if the page has other files too.
    all: Option<String>,
    other_versions: Option<OtherVersions>,
    copies: Option<CopyList>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Matches,
    /// The related results of a question.
    Passages,
    /// The lines that pasted text leads to.
    Places,
}

/// What a list of results answers.
pub struct Listing {
    query: Query,
    kind: Kind,
    /// Whether the results are from working folders, and not from branches.
    is_on_disk: bool,
    /// The line at which the files without matching lines open.
    line: Option<u32>,
}

impl Listing {
    /// `is_local` says whether the results come from the local server.
    pub fn new(is_local: bool, query: Query, kind: Kind) -> Self {
        Self { is_on_disk: is_local && !query.names_revision(), query, kind, line: None }
    }

    pub fn at_line(self, line: Option<u32>) -> Self {
        Self { line, ..self }
    }

    /// Renders results in about `bytes` of HTML at most. The HTML is empty if there are none.
    pub fn render(&self, results: Vec<SearchResult>, bytes: usize) -> askama::Result<Html> {
        let mut groups = self.groups(results, bytes);
        if let Some(line) = self.line {
            let hits = groups.iter_mut().flat_map(|group| &mut group.files);
            for hit in hits.filter(|hit| hit.chunks.is_empty()) {
                hit.link = format!("{}#L{line}", hit.link);
                hit.about.insert(0, format!("line {line}"));
            }
        }
        Groups { groups }.render().map(Html)
    }

    /// Groups consecutive results by repository, in their order.
    fn groups(&self, results: Vec<SearchResult>, bytes: usize) -> Vec<Group> {
        let query = &self.query;
        let mut groups: Vec<Group> = Vec::new();
        let narrowed = (results.len() > 1).then(|| query.grouped());
        let lines = (PAGE_LINES / results.len().max(1)).max(FILE_LINES);
        let in_links = 2 * links::value(self.carried()).len();
        let heading = |result: &SearchResult| {
            let origin = match (&result.pull_request, &result.submodule) {
                (Some(one), _) => ORIGIN_BYTES + one.title.len() + one.author.len() + one.url.len(),
                (None, Some(one)) => ORIGIN_BYTES + 4 * one.repository.len() + 2 * one.path.len(),
                (None, None) => 0,
            };
            HEADING_BYTES + in_links + origin + 6 * result.repository.len() + 4 * result.path.len()
        };
        let mut left = bytes.saturating_sub(results.iter().map(heading).sum());
        let parts = |result: &SearchResult| self.parts(result).count().max(1);
        let mut parts_left: usize = results.iter().map(parts).sum();
        for result in results {
            let share = (left / parts_left * parts(&result)).max(FILE_BYTES.min(left));
            parts_left -= parts(&result);
            let mut room = Room { lines, bytes: share };
            let is_same = |group: &mut Group| group.repository == result.outer_repository();
            let mut group = groups.pop_if(is_same).unwrap_or_else(|| Group {
                matching: matching(query, &result),
                repository: result.outer_repository().to_owned(),
                link: links::repository(result.outer_repository()),
                description: result.description.clone(),
                files: Vec::new(),
                commits: Vec::new(),
            });
            if let Some(change) = &result.change {
                changes::add(&mut group.commits, &result, change, &mut room);
            } else if result.kind != ResultType::Repository {
                group.files.push(hit(&result, self, narrowed.as_ref(), &mut room));
            }
            left -= share - room.bytes;
            groups.push(group);
        }
        groups
    }

    /// Returns the groups of chunks that each get the room of one file. Places, such as the functions for a bug report,
    /// are already chosen and ordered.
    fn parts<'r>(&self, result: &'r SearchResult) -> std::slice::Chunks<'r, Chunk> {
        result.chunks.chunks(if self.kind == Kind::Places { 1 } else { usize::MAX })
    }

    /// Returns the query whose matches the page of a file marks. Pasted text has none.
    fn carried(&self) -> &str {
        if self.kind == Kind::Places { "" } else { self.query.text() }
    }
}

fn matching(query: &Query, result: &SearchResult) -> Option<(String, String)> {
    if result.kind != ResultType::Repository || result.match_count == 0 {
        return None;
    }
    let is_reduction = |one: &Removable| {
        qualified(one.text).is_some_and(|(qualifier, value)| {
            matches!(qualifier, Qualifier::Select | Qualifier::Type) && value == "repo"
        })
    };
    let files = removable(query).into_iter().find(is_reduction)?.without;
    let (one, several) = nouns_of(&files);
    let query = files.with_filter(&Qualifier::Repository.with(result.outer_repository()));
    // The files with all of the words were counted, but a page shows only those with the phrase.
    let query = phrase_of_words(&query).map_or(query, |(_, apart)| apart);
    Some((text::exactly(result.match_count, one, several), links::search(query.text())))
}

/// Prepares a file with as many lines as fit. `narrowed` is given if the page also has other files.
fn hit(result: &SearchResult, listing: &Listing, narrowed: Option<&Query>, room: &mut Room) -> Hit {
    let query = &listing.query;
    let is_passage = listing.kind != Kind::Matches;
    let path = bytes_of(&result.path, result.path_base64.as_deref());
    let revision = result.revision();
    let is_pinned = listing.kind != Kind::Places && result.is_pinned(query);
    let outer_path = result.outer_path();
    let in_outer_path = |offset: u64| outer_path.len() - path.len() + offset as usize;
    let spans = result.path_ranges.iter();
    let spans = spans.map(|span| in_outer_path(span.start)..in_outer_path(span.end));
    let marks: Vec<Mark> = spans.map(Mark::new).collect();
    let (page, name) = match &result.page {
        Some(page) => (links::forge(&page.url), marked(page.title.as_bytes(), &[])),
        None => {
            let in_parent = is_pinned.then(|| from_parent(query, result));
            let carried = in_parent.as_ref().map_or(listing.carried(), Query::text);
            (links::with_query(&links::file_of(result), carried), marked(&outer_path, &marks))
        }
    };
    let other_versions = other_versions(result, listing, room.bytes / 2);
    room.bytes = room.bytes.saturating_sub(other_versions.as_ref().map_or(0, |line| line.bytes));
    let copies = CopyList::new(result, query, room.bytes * 2 / 3);
    room.bytes = room.bytes.saturating_sub(copies.as_ref().map_or(0, |list| list.bytes));
    let language = result.language.as_deref().unwrap_or_default();
    let snippets = Snippets { page: &page, language, is_passage, is_brief: narrowed.is_some() };
    let mut chunks = Vec::new();
    let mut is_cut = result.ranges_cut;
    let lines = room.lines;
    for part in listing.parts(result) {
        room.lines = lines;
        let worths = || LineWorths::in_file(part, query, &result.path);
        let (chosen, lacks_lines) = snippets.chosen_by(worths, part, room);
        chunks.extend(chosen);
        is_cut |= lacks_lines;
    }
    if chunks.is_empty() {
        chunks.extend(result.symbol.as_ref().map(|symbol| vec![definition(symbol, &page)]));
    }
    for line in chunks.iter_mut().flatten() {
        line.defines = result.dependencies_in(line.number, b"").or(line.defines.take());
    }
    let first = best(&chunks);
    let lacks_parent = is_pinned && result.submodule.is_none();
    let is_selectable = result.page.is_none() && result.path_base64.is_none() && !lacks_parent;
    let links_to_all = is_cut && is_selectable && listing.kind != Kind::Places;
    let all = match narrowed {
        Some(narrowed) if links_to_all => Some(links::search(in_file(narrowed, result).text())),
        _ => None,
    };
    let has_last_change = result.page.is_none()
        && result.pull_request.is_none()
        && (query.has(Qualifier::Updated) || query.has(Qualifier::Author));
    Hit {
        is_passage,
        last_change: has_last_change
            .then(|| links::path("last-change", &result.repository, &path, revision)),
        link: first.map_or_else(|| page.clone(), |line| line.link.clone()),
        path: name,
        about: about(result, listing),
        pull_request: result.pull_request.clone(),
        submodule: result.submodule.as_ref().map(|_| {
            let name = format!("{}@{}", result.repository, short_commit(revision));
            (name, links::path("tree", &result.repository, b"", revision))
        }),
        commit: result.commit.clone(),
        chunks: split_at_gaps(chunks),
        is_cut,
        all,
        other_versions,
        copies,
    }
}

fn other_versions(result: &SearchResult, listing: &Listing, bytes: usize) -> Option<OtherVersions> {
    if result.other_versions.is_empty() {
        return None;
    }
    let is_selectable = listing.kind == Kind::Matches && result.path_base64.is_none();
    let all = is_selectable.then(|| {
        let query = in_file(&listing.query.grouped(), result);
        links::search(query.with_option(Qualifier::Count, "all").text())
    });
    Some(OtherVersions::new(result, listing.carried(), all, bytes))
}

/// Narrows a query to the file of one of its results.
fn in_file(query: &Query, result: &SearchResult) -> Query {
    let path = format!("^{}$", escaped(&String::from_utf8_lossy(&result.outer_path())));
    let query = query
        .with_filter(&Qualifier::Repository.with(result.outer_repository()))
        .with_filter(&Qualifier::Path.matching(&path));
    match &result.pull_request {
        Some(one) => query.with_filter(&Qualifier::PullRequest.with(&one.number.to_string())),
        None => query,
    }
}

/// Returns the query with which the page of a submodule's file finds its matches through the parent.
fn from_parent(query: &Query, result: &SearchResult) -> Query {
    let query = query.with_option(Qualifier::Submodules, "yes");
    if query.names_repositories() || result.submodule.is_none() {
        query
    } else {
        query.with_filter(&Qualifier::Repository.with(result.outer_repository()))
    }
}

/// Returns runs of adjacent lines, so that the page can mark the gaps between them.
fn split_at_gaps(chunks: Vec<Vec<Line>>) -> Vec<Vec<Line>> {
    let mut runs: Vec<Vec<Line>> = Vec::new();
    for line in chunks.into_iter().flatten() {
        let continues = |run: &mut Vec<Line>| {
            run.last()
                .is_some_and(|last| matches!(line.number.checked_sub(last.number), Some(0 | 1)))
        };
        let mut run = runs.pop_if(continues).unwrap_or_default();
        run.push(line);
        runs.push(run);
    }
    runs
}

fn about(result: &SearchResult, listing: &Listing) -> Vec<String> {
    if let Some(page) = &result.page {
        return about_page(page);
    }
    let mut about: Vec<String> = result.language.iter().cloned().collect();
    if result.kind == ResultType::Content && result.match_count > 1 && listing.kind == Kind::Matches
    {
        about.push(format!("{} matches", text::number(result.match_count)));
    }
    if result.pull_request.is_some() || result.submodule.is_some() {
        return about;
    }
    if listing.is_on_disk {
        about.push("on disk".to_owned());
        return about;
    }
    let mut branches = result.branches.iter().take(SHOWN_BRANCHES).cloned().collect::<Vec<_>>();
    let more = result.branches.len().saturating_sub(SHOWN_BRANCHES);
    if more > 0 {
        branches.push(format!("{more} more"));
    }
    about.push(branches.join(", "));
    about
}

fn about_page(page: &ForgePage) -> Vec<String> {
    let mut about: Vec<String> = page.number.iter().map(|number| format!("#{number}")).collect();
    about.extend(page.state.clone());
    about.extend(Some(&page.author).filter(|author| !author.is_empty()).cloned());
    about.extend(page.labels.iter().cloned());
    about.extend(page.milestone.clone());
    about.extend(Some(&page.updated_at).filter(|at| !at.is_empty()).map(|at| text::time(at)));
    about
}

#[cfg(test)]
mod tests {
    use aeterna_index::search::new_query;
    use serde_json::json;

    use super::*;

    fn groups(query: &Query, results: Vec<SearchResult>, bytes: usize) -> Vec<Group> {
        Listing::new(false, query.clone(), Kind::Matches).groups(results, bytes)
    }

    fn result(repository: &str, changes: &serde_json::Value) -> SearchResult {
        let mut result = json!({
            "type": "content", "repository": repository, "repositoryId": "", "commit": "c", "branches": ["main"],
            "path": "a/<b>.rs", "pathRanges": [{"start": 2, "end": 5}], "language": "Rust", "indexedAt": "",
            "chunks": [], "matchCount": 2, "score": 1.0,
        });
        result.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        serde_json::from_value(result).unwrap()
    }

    #[test]
    fn matches_are_marked_and_lead_to_their_lines() {
        let at = |offset, line, column| json!({"offset": offset, "line": line, "column": column});
        let name = json!({"start": at(103, 7, 4), "end": at(107, 7, 8)});
        let chunk = json!({
            "content": "fn main() {}\r\n// <i>\n", "start": at(100, 7, 1), "ranges": [name],
            "symbols": [{"name": "main", "kind": "method", "container": "A", "range": name}],
        });
        let groups = groups(
            &new_query("main"),
            vec![result("o/r", &json!({"chunks": [chunk]})), result("o/r", &json!({}))],
            PAGE_BYTES,
        );
        assert_eq!((groups.len(), groups[0].files.len()), (1, 2));
        let hit = &groups[0].files[0];
        assert_eq!(hit.link, "/r/o/r/-/file/a/%3Cb%3E.rs?rev=main&q=main#L7");
        assert_eq!(hit.path.0, "a/<mark>&lt;b&gt;</mark>.rs");
        assert_eq!(hit.about, ["Rust", "2 matches", "main"]);
        let lines = &hit.chunks[0];
        assert!(lines[0].code.0.contains("<mark class=\"def\">"), "{}", lines[0].code);
        assert!(lines[1].code.0.contains("// &lt;i&gt;"), "{}", lines[1].code);
        assert_eq!((lines[0].number, lines[0].defines.as_deref()), (7, Some("method of A")));
        assert_eq!((lines[1].number, lines[1].defines.as_deref()), (8, None));
    }

    #[test]
    fn the_order_of_rank_is_kept() {
        let names = ["a/a", "b/b", "b/b", "a/a"];
        let groups =
            groups(&new_query("x"), names.map(|name| result(name, &json!({}))).into(), PAGE_BYTES);
        let names: Vec<_> =
            groups.iter().map(|group| (&*group.repository, group.files.len())).collect();
        assert_eq!(names, [("a/a", 1), ("b/b", 2), ("a/a", 1)]);
    }
    #[test]
    fn files_share_the_lines_of_a_page() {
        let line = |number: usize| {
            let start = json!({"offset": number * 2, "line": number, "column": 1});
            let name = json!({"start": start, "end": start});
            let symbol = json!({"name": "x", "kind": "function", "range": name});
            let symbols = if number == 399 { vec![symbol] } else { Vec::new() };
            json!({"content": "x\n", "start": start, "ranges": [name], "symbols": symbols})
        };
        let chunks = json!({"chunks": (1..=400).map(line).collect::<Vec<_>>()});
        let shape = |files: usize| {
            let results = (0..files).map(|_| result("o/r", &chunks)).collect();
            let hit = groups(&new_query("x OR y"), results, PAGE_BYTES)
                .swap_remove(0)
                .files
                .swap_remove(0);
            let count = |chunks: &[Vec<Line>]| chunks.iter().map(Vec::len).sum::<usize>();
            (count(&hit.chunks), hit.is_cut, hit.all)
        };
        let results = vec![result("o/r", &chunks), result("o/r", &chunks)];
        let first =
            groups(&new_query("x"), results, PAGE_BYTES).swap_remove(0).files.swap_remove(0).chunks;
        let numbers: Vec<u64> = first.iter().flatten().map(|line| line.number).collect();
        assert_eq!(numbers, [1, 2, 3, 4, 398, 399, 400], "the definition is among them");
        assert_eq!(Vec::from_iter(first.iter().map(Vec::len)), [4, 3], "the gap is marked");
        assert_eq!(shape(1), (PAGE_LINES, true, None));
        let all =
            "/search?q=repo%3Ao%2Fr%20%28x%20OR%20y%29%20path%3A%2F%5Ea%5C%2F%3Cb%3E%5C.rs%24%2F"
                .to_owned();
        assert_eq!(shape(10), (7, true, Some(all.clone())));
        assert_eq!(shape(100), (7, true, Some(all)));
    }

    #[test]
    fn the_title_and_link_of_a_pull_request_are_untrusted() {
        let about =
            json!({"number": 7, "title": "<i>\u{202e}", "author": "<u>", "url": "javascript:x"});
        let found = result("o/r", &json!({"pullRequest": about, "branches": []}));
        let listing = Listing::new(false, new_query("pr:open"), Kind::Matches);
        let html = listing.render(vec![found], PAGE_BYTES).unwrap().0;
        assert!(
            html.contains("/r/o/r/-/pull/7/a/%3Cb%3E.rs") && html.contains("#7 &lt;i&gt;"),
            "{html}"
        );
        for text in ["<i>", "<u>", "\u{202e}", "javascript:"] {
            assert!(!html.contains(text), "{html}");
        }
    }

    #[test]
    fn a_file_in_a_submodule_is_named_by_its_parent_and_opens_at_the_pinned_commit() {
        let found = result("o/r", &json!({"submodule": {"repository": "o/p", "path": "lib"}}));
        assert_eq!(in_file(&new_query("x"), &found).text(), r"x repo:o/p path:/^lib\/a\/<b>\.rs$/");
        let group = groups(&new_query("x"), vec![found], PAGE_BYTES).swap_remove(0);
        let hit = &group.files[0];
        assert_eq!((&*group.repository, &*hit.path.0), ("o/p", "lib/a/<mark>&lt;b&gt;</mark>.rs"));
        assert!(hit.link.starts_with("/r/o/r/-/file/a/%3Cb%3E.rs?rev=c&"), "{}", hit.link);
    }
}
