//! Searches within one revision of a repository, for that repository's pages.

use std::fmt::Write;

use aeterna_index::search::new_query;
use aeterna_node_api::question::SearchMode;
use aeterna_node_api::repos::Repository;
use aeterna_node_api::search::{SearchAnswer, SearchParameters};
use aeterna_node_http::problem::Problem;
use aeterna_node_web_render::folders;
use aeterna_query::{Qualifier, Query, all_of};

use crate::links;
use crate::visitor::Visitor;

const SHORTEST_COMMIT: usize = 7;

/// The revision that is searched for a page.
pub(super) struct Scope {
    pub repository: String,
    /// The name of an indexed branch or tag, or else the revision as the page's URL has it.
    pub revision: String,
    /// Whether the default branch is searched instead, because this server searches only indexed revisions.
    pub is_substitute: bool,
}

impl Scope {
    /// `revision` is a name, a commit, or empty for the default branch.
    pub(super) fn new(repository: &Repository, revision: &str) -> Self {
        let name = match indexed(repository, revision) {
            Some(indexed) => indexed,
            None if revision.is_empty() => "HEAD",
            None => revision,
        };
        Self {
            repository: repository.name.clone(),
            revision: name.to_owned(),
            is_substitute: false,
        }
    }

    /// Like [`Self::new`], for a revision that this server can search.
    pub(super) fn searchable(visitor: &Visitor, repository: &Repository, revision: &str) -> Self {
        let reads_history = visitor.state.config.history_max_commits > 0;
        if reads_history || revision.is_empty() || indexed(repository, revision).is_some() {
            return Self::new(repository, revision);
        }
        Self { is_substitute: true, ..Self::new(repository, "") }
    }

    /// Returns the query for all files of the revision.
    pub(super) fn query(&self) -> Query {
        new_query(Qualifier::Repository.with(&self.repository))
            .with_filter(&Qualifier::Revision.with(&self.revision))
    }
}

/// Returns the name of the indexed branch or tag that a revision stands for.
fn indexed<'r>(repository: &'r Repository, revision: &str) -> Option<&'r str> {
    let all = &repository.revisions;
    if revision.is_empty() {
        return all.first().map(|one| one.name.as_str());
    }
    let is_commit = revision.len() >= SHORTEST_COMMIT;
    let named = all.iter().find(|one| one.name == revision);
    let found =
        named.or_else(|| all.iter().find(|one| is_commit && one.commit.starts_with(revision)));
    found.map(|one| one.name.as_str())
}

/// Prints the filters with which a search stays in the repository and the revision of a page.
pub(super) fn filters(repository: &Repository, revision: &str) -> String {
    let name = Scope::new(repository, revision).revision;
    let is_default = name == "HEAD" || name == Scope::new(repository, "").revision;
    let revision = (!is_default).then(|| Qualifier::Revision.with(&name));
    all_of([Qualifier::Repository.with(&repository.name), revision.unwrap_or_default()])
}

/// Links to the top of a repository at a revision. The overview shows only the default branch.
pub(super) fn root_link(repository: &Repository, revision: &str) -> String {
    if revision.is_empty() || repository.default_branch.as_deref() == Some(revision) {
        return links::repository(&repository.name);
    }
    links::path("tree", &repository.name, b"", revision)
}

/// Prints the filter for the files below a folder; empty for the root.
pub(super) fn folder(path: &[u8]) -> String {
    match std::str::from_utf8(path).map(|path| path.trim_matches('/')) {
        Ok("") => String::new(),
        Ok(path) => folders::filter(&format!("{path}/")),
        Err(_) => Qualifier::Path.matching(&format!("^{}/", literal(path))),
    }
}

pub(super) fn file(path: &[u8]) -> String {
    Qualifier::Path.matching(&format!("^{}$", literal(path)))
}

/// Returns a qualifier that selects the files in the same folder as a path.
pub(crate) fn neighbours(path: &[u8]) -> String {
    let end = path.iter().rposition(|byte| *byte == b'/').map_or(0, |slash| slash + 1);
    Qualifier::Path.matching(&format!("^{}[^/]*$", literal(&path[..end])))
}

/// Escapes bytes for a regular expression, leaving no character that has a meaning in a query.
pub(super) fn literal(bytes: &[u8]) -> String {
    let mut pattern = String::new();
    // Writing to a String cannot fail.
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            if character.is_alphanumeric() || character == '_' {
                pattern.push(character);
            } else {
                _ = write!(pattern, "\\x{{{:x}}}", u32::from(character));
            }
        }
        for byte in chunk.invalid() {
            _ = write!(pattern, "(?-u:\\x{byte:02x})");
        }
    }
    pattern
}

/// Returns the first `files` results, with `context` lines around matches. If `context` is `None`, results have no
/// content.
pub(super) async fn search(
    visitor: &Visitor,
    query: Query,
    files: u64,
    context: Option<u64>,
) -> Result<SearchAnswer, Problem> {
    search_from(visitor, query, files, context, None).await
}

pub(crate) async fn search_from(
    visitor: &Visitor,
    query: Query,
    files: u64,
    context: Option<u64>,
    cursor: Option<String>,
) -> Result<SearchAnswer, Problem> {
    let config = &visitor.state.config;
    let within = |wanted: u64, limit: u64| i64::try_from(wanted.min(limit)).ok();
    let parameters = SearchParameters {
        q: query.to_string(),
        page_size: within(files, config.max_page_size),
        context: context.and_then(|lines| within(lines, config.max_context_lines)),
        chunks: Some(context.is_some()),
        mode: Some(SearchMode::Exact),
        cursor,
        ..SearchParameters::default()
    };
    visitor.post("/api/v1/search", &parameters).await
}

/// Returns the reason why an answer may lack results.
pub(crate) fn gap(answer: &SearchAnswer) -> Option<String> {
    if answer.complete {
        return None;
    }
    answer.skipped.first().map(aeterna_node_api::search::Skipped::sentence)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_escaped_in_queries() {
        assert_eq!(file(b"a b/\xe9.c"), r"path:/^a\x{20}b\x{2f}(?-u:\xe9)\x{2e}c$/");
        assert_eq!(neighbours(b"a/b.c"), r"path:/^a\x{2f}[^\/]*$/");
        assert_eq!([folder(b""), folder(b"a/b.c")], ["", r"path:^a/b\.c/"]);
        assert_eq!(neighbours(b"b.c"), r"path:/^[^\/]*$/");
    }
}
