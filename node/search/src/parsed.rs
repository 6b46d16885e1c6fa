//! The released form of a request, which the program no longer uses.

use aeterna_index::search::{
    CountMethod, FilePosition, SearchFailure, SearchRequest, new_query, results_per_page,
};
use aeterna_node_request::search::{Flag, Output, Request};
use aeterna_query::Query;

/// A search whose options can be changed. Clones share the parse of the query.
#[derive(Clone, Debug, derive_more::Deref, derive_more::DerefMut)]
pub struct ParsedRequest {
    #[deref]
    #[deref_mut]
    request: SearchRequest,
    parsed: Query,
    /// Whether to search all repositories even if the caller has a default set. Sets that the query names still apply.
    pub ignores_default_set: bool,
    /// Whether results may be frames of the [lines format](aeterna_node_api::lines) instead of JSON. Requests for other
    /// queries do not inherit this, as the node itself reads their results.
    pub takes_lines: bool,
    /// Set if a request with `facets` wants only counts, and no results.
    pub count_method: Option<CountMethod>,
    /// Whether the query is pasted text whose middle was left out, as it was too long.
    is_shortened: bool,
    /// Set if the results are the files after this position, and not in rank order. It is not inherited either.
    pub file_order: Option<FilePosition>,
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
            is_shortened: false,
            file_order: None,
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
        Self { request, parsed, takes_lines: false, file_order: None, ..*self }
    }

    /// Returns the number of results per page, or the error of an invalid query.
    pub fn results_per_page(&self) -> Result<usize, SearchFailure> {
        results_per_page(&self.request, &self.query())
    }

    pub(crate) fn to_request(&self) -> Request {
        Request::with_parse(self.request.clone(), self.query())
            .with_output(Output::new(self.takes_lines, self.count_method))
            .with_file_order(self.file_order.clone())
            .with(Flag::Everywhere, self.ignores_default_set)
            .with(Flag::Shortened, self.is_shortened)
    }

    pub(crate) fn from_request(request: &Request) -> Self {
        let output = request.output();
        Self {
            ignores_default_set: request.has(Flag::Everywhere),
            takes_lines: output == Output::Lines,
            count_method: if let Output::Counts(method) = output { Some(method) } else { None },
            is_shortened: request.has(Flag::Shortened),
            file_order: request.file_order().cloned(),
            ..Self::with_parse(SearchRequest::clone(request), request.query())
        }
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
