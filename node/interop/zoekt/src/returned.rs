//! Applies the limits of a Zoekt request to the files that are returned.

use std::collections::HashMap;

use aeterna_node_api::bytes_of;
use aeterna_node_api::repos::File;
use aeterna_node_api::search::SearchResult;

use super::{Base64, ZoektFile, ZoektOptions, file};

/// Converts results to Zoekt's files, and counts their matches against the request's limits.
pub struct Returned {
    pub(super) options: ZoektOptions,
    /// Number of matches returned so far.
    pub(super) matches: usize,
    /// Number of matches returned so far, by repository.
    by_repository: HashMap<String, usize>,
}

/// Converts a limit from the request's options, where 0 or less means unlimited.
fn limit(wanted: i64) -> usize {
    usize::try_from(wanted).ok().filter(|limit| *limit > 0).unwrap_or(usize::MAX)
}

impl Returned {
    pub fn new(options: ZoektOptions) -> Self {
        Self { options, matches: 0, by_repository: HashMap::new() }
    }

    pub fn options(&self) -> &ZoektOptions {
        &self.options
    }

    /// Returns whether no further files are wanted: the match limit is reached, or the request asks only for an
    /// estimate.
    pub fn is_full(&self) -> bool {
        self.options.estimate_doc_count
            || self.matches >= limit(self.options.max_match_display_count)
    }

    /// Converts the next batch of results. `contents` holds the whole files if the request asks for them.
    pub fn files(
        &mut self,
        results: Vec<SearchResult>,
        contents: Vec<Option<File>>,
    ) -> Vec<ZoektFile> {
        let context = usize::try_from(self.options.num_context_lines).unwrap_or(0);
        let contents = contents.into_iter().chain(std::iter::repeat_with(|| None));
        let mut files = Vec::new();
        for (found, whole) in results.into_iter().zip(contents) {
            if self.is_full() {
                break;
            }
            let before = self.by_repository.entry(found.repository.clone()).or_default();
            if *before >= limit(self.options.shard_repo_max_match_count) {
                continue;
            }
            let mut file = file(found, self.options.chunk_matches, context);
            file.content = whole
                .map(|whole| Base64(bytes_of(&whole.content, whole.content_base64.as_deref())));
            *before += file.matches();
            self.matches +=
                file.shorten(limit(self.options.max_match_display_count) - self.matches);
            files.push(file);
        }
        files
    }
}
