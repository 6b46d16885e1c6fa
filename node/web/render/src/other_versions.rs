//! The line below a result that leads to its file on other branches.

use aeterna_node_api::bytes_of;
use aeterna_node_api::search::SearchResult;

use super::links;

/// Maximum number of branches that the line names.
const MAX_NAMED: usize = 12;
/// Estimated bytes of markup around the line, and around each of its links.
const LINE_MARKUP: usize = 110;
const LINK_MARKUP: usize = 20;

pub(crate) struct OtherVersions {
    /// Each branch or tag with the link to its file.
    pub named: Vec<(String, String)>,
    pub unnamed: usize,
    /// Link to the matches in all versions.
    pub all: Option<String>,
    /// Estimated size of the HTML.
    pub bytes: usize,
}

impl OtherVersions {
    /// Names as many branches as fit into `most` bytes of HTML, and at least one. Their pages mark the matches of `query`.
    pub(crate) fn new(
        result: &SearchResult,
        query: &str,
        all: Option<String>,
        most: usize,
    ) -> Self {
        let path = bytes_of(&result.path, result.path_base64.as_deref());
        let mut bytes = LINE_MARKUP + all.as_ref().map_or(0, String::len);
        let mut named: Vec<(String, String)> = Vec::new();
        for branch in result.other_versions.iter().take(MAX_NAMED) {
            let page = links::path("file", &result.repository, &path, branch);
            let link = links::with_query(&page, query);
            let size = LINK_MARKUP + link.len() + branch.len();
            if bytes + size > most && !named.is_empty() {
                break;
            }
            bytes += size;
            named.push((branch.clone(), link));
        }
        Self { unnamed: result.other_versions.len() - named.len(), named, all, bytes }
    }
}
