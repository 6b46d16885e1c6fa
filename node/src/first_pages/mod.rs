//! A cache of first result pages, valid while nothing that they depend on has changed.
//!
//! A server without a cluster caches whole responses. A cluster node caches its own part of each
//! response, as only this node knows the states of its shards and which of their repositories the
//! caller may find.

mod key;
mod page;
mod recorder;
mod remainder;

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Instant;

use aeterna_index::IndexError;
use aeterna_index::search::{Intent, Output, SearchError, SearchRequest, SearchResponse, intent};
use aeterna_repo::RepoManager;

use self::key::key_of;
use self::page::Page;
use self::recorder::Recorder;
use self::remainder::Remainder;
use crate::cache::{Cache, Lookup};

pub struct FirstPages {
    manager: Arc<RepoManager>,
    cache: Arc<Cache>,
}

impl FirstPages {
    pub fn new(manager: Arc<RepoManager>, cache: Arc<Cache>) -> Self {
        Self { manager, cache }
    }

    pub fn manager(&self) -> &Arc<RepoManager> {
        &self.manager
    }

    /// Searches like [`RepoManager::search_into`], or answers from the cache.
    pub fn search(
        &self,
        request: &SearchRequest,
        output: &dyn Output,
    ) -> Result<SearchResponse, SearchError> {
        let started = Instant::now();
        let key = || key_of(&self.cache.sets, &self.manager, request);
        // Live results cannot be cached, as the recorder holds them back until the page is
        // complete.
        let key = (self.cache.is_on() && !output.is_live()).then(key).flatten();
        let Some((key, states)) = key else { return self.search_index(request, output) };
        let is_wanted = || !request.cancel.is_cancelled();
        match self.cache.look_up::<Page>(key, started + request.limits.deadline, &is_wanted) {
            Lookup::Found(page) => self.answer(page, request, output, started),
            Lookup::Missing(computation) => {
                let recorder = Recorder::new(output, computation, states);
                let response = self.search_index(request, &recorder)?;
                match recorder.end(&response) {
                    ControlFlow::Continue(()) => Ok(response),
                    ControlFlow::Break(()) => Err(cancel(request)),
                }
            }
        }
    }

    /// Answers with a cached page. Searches only if the caller wants more results than the page
    /// has.
    fn answer(
        &self,
        page: Page,
        request: &SearchRequest,
        output: &dyn Output,
        started: Instant,
    ) -> Result<SearchResponse, SearchError> {
        let Some(answer) = page.read(started.elapsed()) else {
            tracing::error!("a cached page cannot be read");
            return self.search_index(request, output);
        };
        let (sent, pinned) = (answer.ranked.len(), answer.response.pinned.clone());
        output.pinned(&answer.begin, &[]);
        if !answer.in_parts.is_empty() {
            output.in_parts(answer.in_parts);
        }
        if sent > 0 && output.send(answer.ranked).is_break() || request.cancel.is_cancelled() {
            return Err(cancel(request));
        }
        if !answer.has_paused || output.pause(&answer.response).is_break() {
            if !is_question(request) {
                for (tenant, repository) in answer.found {
                    self.manager.count_found(&tenant, repository);
                }
            }
            return Ok(answer.response);
        }
        tracing::debug!(had = sent, "the request needs more results than are cached");
        let request = SearchRequest {
            cursor: Some(pinned),
            // The search repeats the results that were already sent, so it must return more than
            // `sent`.
            first: Some(2 * sent.max(1)),
            ..request.clone()
        };
        self.search_index(&request, &Remainder::new(output, sent)).map_err(hide_expired_cursor)
    }

    fn search_index(
        &self,
        request: &SearchRequest,
        output: &dyn Output,
    ) -> Result<SearchResponse, SearchError> {
        match is_question(request) {
            true => self.manager.index().search_into(request, output),
            false => self.manager.search_into(request, output),
        }
    }
}

/// Questions do not count as usage of repositories on this node. The node that answers the client
/// counts them, because only that node knows which repositories the preceding exact search has
/// already counted.
fn is_question(request: &SearchRequest) -> bool {
    // The check for a colon saves parsing most queries again.
    request.query.contains(':') && intent(&request.query) == Intent::Question
}

/// Cancels a search whose client has gone.
fn cancel(request: &SearchRequest) -> SearchError {
    request.cancel.cancel();
    SearchError::Cancelled
}

/// Hides the error for an expired cursor, which can occur when the client wants more results than
/// the cached page has. The cursor came from the cache, so the client must not be blamed for it.
fn hide_expired_cursor(error: SearchError) -> SearchError {
    match error {
        SearchError::ExpiredCursor => IndexError::Cancelled.into(),
        error => error,
    }
}
