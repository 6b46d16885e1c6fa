//! The matches of a query in the file that a page shows.

use aeterna_index::search::new_query;
use aeterna_node_api::repos::File;
use aeterna_node_api::search::{Count, Position, Range, Relation, SearchAnswer, SearchResult};
use aeterna_query::Qualifier;

use super::scope;
use crate::code::Mark;
use crate::visitor::Visitor;
use crate::{links, text};

/// Maximum number of results; a search for symbols has one for each definition.
const MAX_RESULTS: u64 = 200;

pub(super) struct Matches {
    pub marks: Vec<Mark>,
    /// The number of matches, or the reason why there are none.
    pub summary: String,
    pub first_line: Option<u32>,
    /// Whether some matches in the file are not marked.
    pub is_cut: bool,
    /// Link to the results in all files.
    pub results: String,
}

/// Searches the file within `filters`. `is_substitute` says that these select another revision than the file's. Returns
/// `None` for an empty query.
pub(super) async fn find(
    visitor: &Visitor,
    filters: &str,
    is_substitute: bool,
    path: &[u8],
    file: &File,
    query: &str,
) -> Option<Matches> {
    if query.trim().is_empty() {
        return None;
    }
    let none = |summary: &str| Matches {
        marks: Vec::new(),
        summary: summary.to_owned(),
        first_line: None,
        is_cut: false,
        results: links::search(query),
    };
    let typed = new_query(query);
    let narrowed = typed.with_filter(new_query(filters).with_filter(&scope::file(path)).text());
    let mut answer = scope::search(visitor, narrowed, MAX_RESULTS, Some(0)).await;
    let is_of_file = |result: &SearchResult| result.object.as_ref() == Some(&file.object);
    let has_file = |answer: &SearchAnswer| answer.results.iter().any(is_of_file);
    if typed.submodules() == Some(true) && !answer.as_ref().is_ok_and(has_file) {
        // The query's filters may name a parent of this repository, and paths in that parent.
        let below = Qualifier::Path.matching(&format!("/{}$", scope::literal(path)));
        answer = scope::search(visitor, typed.with_filter(&below), MAX_RESULTS, Some(0)).await;
    }
    // The error is not shown here; the summary links to the results page, which explains it.
    let Ok(answer) = answer else {
        return Some(none("The search failed"));
    };
    let results = answer.results.iter().chain(&answer.related);
    let results: Vec<&SearchResult> = results.filter(|result| is_of_file(result)).collect();
    let found = ranges(&results);
    let Some((first, _)) = found.first() else {
        let is_searched = answer.complete && !is_substitute;
        return Some(none(if is_searched { "No matches" } else { "Not searched" }));
    };
    let is_cut = results.iter().any(|result| result.ranges_cut);
    let marks = marks(&found, &file.content, file.content_base64.is_some());
    let relation = if is_cut { Relation::Gte } else { Relation::Eq };
    let summary = text::counted(Count { value: marks.len() as u64, relation }, "match", "matches");
    Some(Matches { marks, first_line: Some(first.start.line), is_cut, ..none(&summary) })
}

/// Returns the matches in ascending order, and whether each is in the name of a definition.
fn ranges(results: &[&SearchResult]) -> Vec<(Range, bool)> {
    let mut found = Vec::new();
    for result in results {
        found.extend(result.symbol.iter().map(|symbol| (symbol.range, true)));
        for chunk in &result.chunks {
            found.extend(chunk.ranges.iter().map(|range| {
                let mut names = chunk.symbols.iter().map(|symbol| symbol.range);
                let overlaps = |name: Range| {
                    name.start.offset < range.end.offset && range.start.offset < name.end.offset
                };
                (*range, names.any(overlaps))
            }));
        }
    }
    found.retain(|(range, _)| range.start.offset < range.end.offset);
    found.sort_by_key(|(range, _)| range.start.offset);
    found.dedup_by(|(next, _), (kept, _)| next.start.offset < kept.end.offset);
    found
}

/// Converts matches to marks. Match offsets refer to the file's original bytes, so a text that was decoded from another
/// encoding is marked by line and column instead.
fn marks(found: &[(Range, bool)], text: &str, is_decoded: bool) -> Vec<Mark> {
    let mut characters = text.chars();
    let mut here = (1, 1);
    let mut offset = |position: Position| {
        if !is_decoded {
            return usize::try_from(position.offset).unwrap_or(usize::MAX);
        }
        while here < (position.line, position.column) {
            match characters.next() {
                Some('\n') => here = (here.0 + 1, 1),
                Some(_) => here.1 += 1,
                None => break,
            }
        }
        text.len() - characters.as_str().len()
    };
    let mark = |(range, is_definition): &(Range, bool)| Mark {
        range: offset(range.start)..offset(range.end),
        is_definition: *is_definition,
    };
    found.iter().map(mark).collect()
}
