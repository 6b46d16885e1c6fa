//! Reads a file of an open pull request, with a search that matches all of its text.
//!
//! The routes for files read a repository's mirror, which never has the objects of pull requests.

use aeterna_query::{Qualifier, all_of};

use super::question::SearchMode;
use super::repos::File;
use super::search::{MAX_LINE_BYTES, SearchParameters, SearchResult, Skipped};

/// Returns the filters for the files that a pull request changes.
pub fn filters(repository: &str, number: u64) -> String {
    all_of([
        Qualifier::Repository.with(repository),
        Qualifier::PullRequest.with(&number.to_string()),
    ])
}

/// Returns the query for the file that the term `path_filter` selects. It also finds a file without text.
pub fn query(repository: &str, number: u64, path_filter: String) -> String {
    all_of([filters(repository, number), path_filter, Qualifier::Case.with("yes")])
}

/// Returns the search for the text of that file.
pub fn search(repository: &str, number: u64, path_filter: String) -> SearchParameters {
    let whole = Qualifier::Content.matching("(?s-u).*");
    SearchParameters {
        q: all_of([query(repository, number, path_filter), whole]),
        page_size: Some(1),
        mode: Some(SearchMode::Exact),
        line_bytes: Some(MAX_LINE_BYTES.into()),
        ..SearchParameters::default()
    }
}

/// Converts the result of [`search`]. Returns `None` unless it has the whole text.
pub fn file(result: &SearchResult) -> Option<File> {
    let [chunk] = result.chunks.as_slice() else { return None };
    if chunk.cut || result.ranges_cut {
        return None;
    }
    let size_bytes = chunk.ranges.last()?.end.offset;
    Some(File {
        path: result.path.clone(),
        path_base64: result.path_base64.clone(),
        revision: result.commit.clone(),
        commit: result.commit.clone(),
        object: result.object.clone().unwrap_or_default(),
        kind: "file".to_owned(),
        size_bytes,
        content: chunk.content.clone(),
        content_base64: chunk.content_base64.clone(),
        encoding: chunk.encoding.clone(),
        owners: Vec::new(),
        outline: None,
    })
}

/// Explains why [`search`] gave no file.
pub fn missing(repository: &str, number: u64, path: &str, skipped: &[Skipped]) -> String {
    let usual = "the pull request is not open, does not add or change this file, or the file is binary or too large";
    let reason = skipped.first().map_or_else(|| usual.to_owned(), Skipped::sentence);
    format!("cannot read `{path}` in pull request #{number} of {repository}: {reason}")
}
