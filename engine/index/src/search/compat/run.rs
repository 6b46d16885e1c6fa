//! The released ways to run a search.

use std::sync::Arc;

use aeterna_query::Query;

use super::output::Output;
use super::query::ParsedQuery;
use super::results::{Match, SearchError, SearchResponse};
use crate::document::RepositoryInfo;
use crate::search::{Finding, SearchEvent, SearchRequest, SearchRun, WriteLines, Writer};
use crate::shard::{Scratch, ShardSet};

/// Function that appends a result to a buffer, like a [`WriteFinding`](crate::search::WriteFinding).
#[deprecated(note = "use `WriteFinding`")]
pub type WriteResult<'a> = &'a (dyn Fn(Match, &mut Vec<u8>) + Sync);

pub(crate) struct MatchWriter<'a>(WriteResult<'a>);

impl MatchWriter<'_> {
    pub(crate) fn write(&self, found: Finding, into: &mut Vec<u8>) {
        (self.0)(found.into(), into);
    }
}

/// A [`SearchRun`] with the released types of results and errors.
#[derive(Debug)]
#[must_use = "a search does nothing until it is iterated"]
#[deprecated(note = "use `SearchRun`")]
pub struct Search<'a>(pub(super) SearchRun<'a>);

impl<'a> Search<'a> {
    /// See [`SearchRun::with_lines`].
    pub fn with_lines(self, write: WriteLines<'a>) -> Self {
        Self(self.0.with_lines(write))
    }

    /// See [`SearchRun::merged`].
    pub fn merged(self) -> Self {
        Self(self.0.merged())
    }

    /// Uses a query that the caller has parsed already. If it is not of the request's text, it is ignored.
    pub fn with_parsed(self, parsed: &ParsedQuery) -> Self {
        Self(self.0.with_query(&Query::from(parsed.clone())))
    }

    /// See [`SearchRun::response`].
    ///
    /// # Errors
    /// When the search fails, or has failed before.
    pub fn response(&mut self) -> Result<SearchResponse, SearchError> {
        Ok(self.0.response()?.into())
    }

    /// See [`SearchRun::can_resume`].
    pub fn can_resume(&self) -> bool {
        self.0.can_resume()
    }

    /// See [`SearchRun::resume`].
    pub fn resume(&mut self) {
        self.0.resume();
    }

    /// See [`SearchRun::repositories`].
    pub fn repositories(&self) -> Vec<Arc<RepositoryInfo>> {
        self.0.repositories()
    }
}

impl Iterator for Search<'_> {
    type Item = Result<SearchEvent, SearchError>;

    fn next(&mut self) -> Option<Self::Item> {
        Some(self.0.next()?.map_err(SearchError::from))
    }
}

impl ShardSet {
    /// See [`Self::find`].
    ///
    /// # Errors
    /// When the query or cursor is invalid, or no shard could be read.
    #[deprecated(note = "use `find`")]
    pub fn search(&self, request: &SearchRequest) -> Result<SearchResponse, SearchError> {
        Ok(self.find(request)?.into())
    }

    /// See [`Self::run`].
    #[deprecated(note = "use `run`")]
    pub fn start<'a>(&'a self, request: &SearchRequest, write: WriteResult<'a>) -> Search<'a> {
        Search(self.run_with(request, Some(Writer::Matches(MatchWriter(write)))))
    }

    /// Like [`Self::start`], but pushes the results to `output`; the response has everything else.
    ///
    /// # Errors
    /// As [`Self::search`], possibly after some results were sent.
    #[deprecated(note = "use `run`")]
    pub fn search_into(
        &self,
        request: &SearchRequest,
        output: &dyn Output,
    ) -> Result<SearchResponse, SearchError> {
        self.start(request, &|found, into| output.write(found, into)).send_to(output)
    }
}

impl Scratch {
    /// See [`Self::find`].
    ///
    /// # Errors
    /// When the query is invalid, or the index cannot be read.
    #[deprecated(note = "use `find`")]
    pub fn search(&self, request: &SearchRequest) -> Result<SearchResponse, SearchError> {
        Ok(self.find(request)?.into())
    }
}
