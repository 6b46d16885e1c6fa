//! The engine's request, together with its parsed query and the options that only a node knows.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use aeterna_index::search::{
    CountMethod, FilePosition, SearchFailure, SearchRequest, new_query, results_per_page,
};
use aeterna_query::Query;

use crate::gather::ShardLists;

/// A search as it passes through a node. Clones share the parse of the query.
#[derive(Clone, Debug)]
pub struct ParsedRequest {
    request: SearchRequest,
    parsed: Query,
    /// Whether to search all repositories even if the caller has a default set. Sets that the query names still apply.
    pub ignores_default_set: bool,
    /// Whether results may be frames of the [lines format](aeterna_node_api::lines) instead of JSON. Requests for other
    /// queries do not inherit this, as the node itself reads their results.
    pub takes_lines: bool,
    /// Set if a request with `facets` wants only counts, and no results.
    pub count_method: Option<CountMethod>,
    /// Whether the client has left the number of matches per file to the server.
    pub(crate) has_default_ranges: bool,
    /// Whether an expired cursor makes the search start again, which is better than a page that lacks shards.
    pub(crate) can_restart: bool,
    /// Whether the query is pasted text whose middle was left out, as it was too long.
    pub(crate) is_shortened: bool,
    /// Set if the results are the files after this position, and not in rank order. It is not inherited either.
    pub file_order: Option<FilePosition>,
    /// Set if the query is too long for a node of an earlier release, which gets a shorter one. Not inherited.
    pub(crate) shard_lists: Option<Arc<ShardLists>>,
    /// Whether this part of a search leaves copies that are behind to their owners. Not inherited.
    pub(crate) may_decline: bool,
}

impl ParsedRequest {
    pub fn new(request: SearchRequest) -> Self {
        let parsed = new_query(&request.query);
        Self::with_parse(request, parsed)
    }

    /// `parsed` is used only while the request has the same text.
    pub fn with_parse(request: SearchRequest, parsed: impl Into<Query>) -> Self {
        Self {
            request,
            parsed: parsed.into(),
            ignores_default_set: false,
            takes_lines: false,
            count_method: None,
            has_default_ranges: false,
            can_restart: false,
            is_shortened: false,
            file_order: None,
            shard_lists: None,
            may_decline: false,
        }
    }

    /// Returns the parse of the request's current text.
    pub fn query(&self) -> Query {
        self.parsed.for_text(&self.request.query)
    }

    /// Returns a request with the same options for another text.
    pub fn with_text(&self, text: &str) -> Self {
        self.with_query(self.parsed.for_text(text))
    }

    /// Returns a request with the same options for another query.
    pub fn with_query(&self, query: impl Into<Query>) -> Self {
        let parsed: Query = query.into();
        let request = SearchRequest { query: parsed.text().to_owned(), ..self.request.clone() };
        Self {
            request,
            parsed,
            ignores_default_set: self.ignores_default_set,
            takes_lines: false,
            count_method: self.count_method,
            has_default_ranges: self.has_default_ranges,
            can_restart: self.can_restart,
            is_shortened: self.is_shortened,
            file_order: None,
            shard_lists: None,
            may_decline: false,
        }
    }

    /// Returns the number of results per page, or the error of an invalid query.
    pub fn results_per_page(&self) -> Result<usize, SearchFailure> {
        results_per_page(&self.request, &self.query())
    }
}

impl Deref for ParsedRequest {
    type Target = SearchRequest;

    fn deref(&self) -> &SearchRequest {
        &self.request
    }
}

impl DerefMut for ParsedRequest {
    fn deref_mut(&mut self) -> &mut SearchRequest {
        &mut self.request
    }
}

#[cfg(test)]
mod tests {
    use aeterna_index::search::Visible;
    use aeterna_query::About;

    use super::*;

    fn request(text: &str) -> ParsedRequest {
        ParsedRequest::new(SearchRequest::new(text, Visible::All))
    }

    #[test]
    fn copies_of_a_request_share_its_parse() {
        let first = request("needle");
        let (one, other) = (first.query(), first.with_text("needle").query());
        assert!(std::ptr::eq(one.tree().unwrap(), other.tree().unwrap()));
    }

    #[test]
    fn a_changed_text_is_parsed_again() {
        let mut request = request("needle count:3");
        assert_eq!(
            (request.query().about(), request.results_per_page().unwrap()),
            (About::Code, 3)
        );
        request.query = "type:any needle count:4".to_owned();
        assert_eq!((request.query().about(), request.results_per_page().unwrap()), (About::Any, 4));
    }

    #[test]
    fn a_rewritten_query_keeps_the_options() {
        let mut first = request("needle count:3");
        first.ignores_default_set = true;
        first.page_size = 7;
        let second = first.with_text("thread");
        assert_eq!((second.query.as_str(), second.results_per_page().unwrap()), ("thread", 7));
        assert!(second.ignores_default_set);
    }
}
