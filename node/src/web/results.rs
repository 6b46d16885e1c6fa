//! Prepares search results for the page.

use aeterna_index::query::regex::escaped;

use super::code::{Code, Mark, marked};
use super::frame::Html;
use super::query::{Narrowed, filter};
use super::words::colours;
use super::{links, text};
use crate::api::bytes_of;
use crate::api::search::{Chunk, ForgePage, ResultType, SearchResult, Symbol};

/// Chunks of a file that are visible before it is unfolded.
const SHOWN_CHUNKS: usize = 4;
/// Lines of a file that are visible before it is unfolded, if the page has other files.
const SHOWN_LINES: usize = 12;
/// Lines per page, shared by its files: few enough to render at each keystroke.
const PAGE_LINES: usize = 360;
/// Maximum number of branch names shown for a file.
const SHOWN_BRANCHES: usize = 3;

/// Consecutive results from one repository.
pub struct Group {
    pub repository: String,
    pub link: String,
    /// The description from the forge, in searches for repositories.
    pub description: Option<String>,
    pub files: Vec<Hit>,
}

pub struct Hit {
    /// Whether the chunks are the passage of a related result, instead of matches.
    pub is_passage: bool,
    /// Link to the first match in the file.
    pub link: String,
    /// The path, with its matches marked.
    pub path: Html,
    /// Language, number of matches and branches.
    pub about: Vec<String>,
    /// The visible chunks.
    pub chunks: Vec<Vec<Line>>,
    /// The folded chunks.
    pub more: Vec<Vec<Line>>,
    /// Whether the file has more lines than the page shows.
    pub is_cut: bool,
    /// Link to a search in this file alone, if the page has other files too.
    pub all: Option<String>,
}

pub struct Line {
    pub number: u64,
    /// Link to the line on the file's page.
    pub link: String,
    pub code: Html,
    /// The kind of definition whose name matches in this line.
    pub defines: Option<String>,
    /// Whether the line was truncated.
    pub is_cut: bool,
}

/// Groups consecutive results by repository, in rank order.
pub fn groups(query: &str, results: Vec<SearchResult>) -> Vec<Group> {
    group(query, results, false)
}

/// Groups the related results of a question like [`groups`].
pub fn passages(question: &str, related: Vec<SearchResult>) -> Vec<Group> {
    group(question, related, true)
}

fn group(query: &str, results: Vec<SearchResult>, is_passage: bool) -> Vec<Group> {
    let mut groups: Vec<Group> = Vec::new();
    let narrowed = (results.len() > 1).then(|| Narrowed::new(query));
    let most = (PAGE_LINES / results.len().max(1)).max(SHOWN_LINES);
    for result in results {
        let is_same = |group: &&mut Group| group.repository == result.repository;
        let hit = (result.kind != ResultType::Repository)
            .then(|| hit(&result, narrowed.as_ref(), most, is_passage));
        if let Some(group) = groups.last_mut().filter(is_same) {
            group.files.extend(hit);
            continue;
        }
        let link = links::repository(&result.repository);
        groups.push(Group {
            repository: result.repository,
            link,
            description: result.description,
            files: hit.into_iter().collect(),
        });
    }
    groups
}

/// Prepares a file with at most `most` lines. `narrowed` is the query if the page has other files.
fn hit(result: &SearchResult, narrowed: Option<&Narrowed>, most: usize, is_passage: bool) -> Hit {
    let path = bytes_of(&result.path, result.path_base64.as_deref());
    let revision = result.branches.first().map_or("", String::as_str);
    let marks: Vec<Mark> = result
        .path_ranges
        .iter()
        .map(|span| Mark { range: span.start as usize..span.end as usize, is_definition: false })
        .collect();
    let (page, name) = match &result.page {
        Some(page) => (links::forge(&page.url), marked(page.title.as_bytes(), &[])),
        None => (links::path("file", &result.repository, &path, revision), marked(&path, &marks)),
    };
    let language = result.language.as_deref().unwrap_or_default();
    let lines = |chunk: &Chunk, most| lines(chunk, &page, language, most);
    let (mut chunks, more, is_cut) = chosen(&result.chunks, narrowed.is_none(), most, lines);
    if chunks.is_empty() {
        chunks.extend(result.symbol.as_ref().map(|symbol| vec![definition(symbol, &page)]));
    }
    let first = chunks.iter().flatten().find(|line| line.code.0.contains("<mark"));
    let is_cut = is_cut || result.ranges_cut;
    let is_file = result.page.is_none() && result.path_base64.is_none();
    let all = narrowed.filter(|_| is_cut && is_file).map(|narrowed| {
        let path = format!("path:/^{}$/", escaped(&result.path));
        links::search(&narrowed.with(&format!("{} {path}", filter("repo", &result.repository))))
    });
    Hit {
        is_passage,
        link: first.map_or_else(|| page.clone(), |line| line.link.clone()),
        path: name,
        about: about(result, is_passage),
        chunks,
        more,
        is_cut,
        all,
    }
}

/// Returns the visible chunks, the folded chunks, and whether some were left out. Definitions are
/// preferred if not all fit.
fn chosen(
    found: &[Chunk],
    is_alone: bool,
    most: usize,
    lines: impl Fn(&Chunk, usize) -> Vec<Line>,
) -> (Vec<Vec<Line>>, Vec<Vec<Line>>, bool) {
    let mut order: Vec<&Chunk> = found.iter().collect();
    order.sort_by_key(|chunk| chunk.symbols.is_empty());
    let (mut chunks, mut more, mut count) = (Vec::new(), Vec::new(), 0);
    for chunk in order {
        let mut lines = lines(chunk, most - count);
        let place = match is_alone {
            true => most,
            false if chunks.len() < SHOWN_CHUNKS => SHOWN_LINES.saturating_sub(count),
            false => 0,
        };
        let folded = lines.split_off(lines.len().min(place));
        count += lines.len() + folded.len();
        chunks.push(lines);
        more.push(folded);
        if count == most {
            break;
        }
    }
    for chunks in [&mut chunks, &mut more] {
        chunks.retain(|lines| !lines.is_empty());
        chunks.sort_by_key(|lines| lines.first().map(|line| line.number));
    }
    let all: usize = found.iter().map(|chunk| chunk.content.lines().count()).sum();
    (chunks, more, all > count)
}

fn about(result: &SearchResult, is_passage: bool) -> Vec<String> {
    if let Some(page) = &result.page {
        return about_page(page);
    }
    let mut about: Vec<String> = result.language.iter().cloned().collect();
    if result.kind == ResultType::Content && result.match_count > 1 && !is_passage {
        about.push(format!("{} matches", text::number(result.match_count)));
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

/// Makes a line for a definition whose content is not in the response.
fn definition(symbol: &Symbol, page: &str) -> Line {
    let name = symbol.name.as_bytes();
    let mark = Mark { range: 0..name.len(), is_definition: true };
    let number = u64::from(symbol.range.start.line);
    Line {
        number,
        link: line_of(page, number),
        code: marked(name, &[mark]),
        defines: Some(described(symbol)),
        is_cut: false,
    }
}

/// Links to a line of a file. Pages on a forge have no line anchors.
fn line_of(page: &str, number: u64) -> String {
    if page.starts_with('/') { format!("{page}#L{number}") } else { page.to_owned() }
}

fn described(symbol: &Symbol) -> String {
    match &symbol.container {
        Some(container) => format!("{} of {container}", symbol.kind),
        None => symbol.kind.clone(),
    }
}

/// Renders the first `most` lines of a chunk.
fn lines(chunk: &Chunk, page: &str, language: &str, most: usize) -> Vec<Line> {
    let chunk = chunk.readable();
    let mut content = bytes_of(&chunk.content, chunk.content_base64.as_deref());
    let end = content.split_inclusive(|byte| *byte == b'\n').take(most).map(<[u8]>::len).sum();
    content.truncate(end);
    let place = |offset: u64| {
        usize::try_from(offset.saturating_sub(chunk.start.offset)).unwrap_or(usize::MAX)
    };
    let marks: Vec<Mark> = chunk
        .ranges
        .iter()
        .map(|range| Mark {
            range: place(range.start.offset)..place(range.end.offset),
            is_definition: chunk.symbols.iter().any(|symbol| {
                let (name, found) = (symbol.range, range);
                name.start.offset < found.end.offset && found.start.offset < name.end.offset
            }),
        })
        .collect();
    let styles = colours(language, &content);
    let code = Code { text: &content, styles: &styles, marks: &marks };
    let (mut lines, mut start) = (Vec::new(), 0);
    for (number, line) in
        (u64::from(chunk.start.line)..).zip(content.split_inclusive(|byte| *byte == b'\n'))
    {
        let text = line.strip_suffix(b"\n").unwrap_or(line);
        let text = text.strip_suffix(b"\r").unwrap_or(text);
        let mut shown = Html::default();
        code.write(start..start + text.len(), &mut shown);
        let defined = chunk.symbols.iter().find(|one| u64::from(one.range.start.line) == number);
        lines.push(Line {
            number,
            link: line_of(page, number),
            code: shown,
            defines: defined.map(described),
            is_cut: chunk.cut,
        });
        start += line.len();
    }
    lines
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use serde_json::json;

    use super::*;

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
            "main",
            vec![result("o/r", &json!({"chunks": [chunk]})), result("o/r", &json!({}))],
        );
        assert_eq!((groups.len(), groups[0].files.len()), (1, 2));
        let hit = &groups[0].files[0];
        assert_eq!(hit.link, "/r/o/r/-/file/a/%3Cb%3E.rs?rev=main#L7");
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
        let groups = groups("x", names.map(|name| result(name, &json!({}))).into());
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
            json!({"content": "x\n", "start": start, "ranges": [], "symbols": symbols})
        };
        let chunks = json!({"chunks": (1..=400).map(line).collect::<Vec<_>>()});
        let shape = |files: usize| {
            let results = (0..files).map(|_| result("o/r", &chunks)).collect();
            let hit = groups("x OR y", results).swap_remove(0).files.swap_remove(0);
            let count = |chunks: &[Vec<Line>]| chunks.iter().map(Vec::len).sum::<usize>();
            (count(&hit.chunks), count(&hit.more), hit.is_cut, hit.all)
        };
        let results = vec![result("o/r", &chunks), result("o/r", &chunks)];
        let first = groups("x", results).swap_remove(0).files.swap_remove(0).chunks;
        let numbers: Vec<u64> = first.iter().flatten().map(|line| line.number).collect();
        assert_eq!(numbers, [1, 2, 3, 399], "the definition is among them");
        assert_eq!(shape(1), (PAGE_LINES, 0, true, None));
        let all =
            "/search?q=repo%3Ao%2Fr%20path%3A%2F%5Ea%5C%2F%3Cb%3E%5C.rs%24%2F%20%28x%20OR%20y%29"
                .to_owned();
        assert_eq!(shape(10), (SHOWN_CHUNKS, 32, true, Some(all.clone())));
        assert_eq!(shape(100), (SHOWN_CHUNKS, 8, true, Some(all)));
    }
}
