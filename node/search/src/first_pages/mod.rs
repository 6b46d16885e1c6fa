//! Searches this node's shards, and caches first pages. A cache key covers everything that its page depends on.
//!
//! A server without a cluster caches whole responses. A cluster node caches its own part of each response, as only this
//! node knows the states of its shards and which of their repositories the caller may find.

mod key;
mod page;
mod recorder;
mod search;

use std::sync::Arc;

use aeterna_index::search::{SearchError, SearchEvent, SearchResponse};
use aeterna_node_service::cache::Cache;
use aeterna_repo::RepoManager;

pub use self::search::{LocalSearch, Reader};
use crate::parsed::ParsedRequest;
use crate::sink::Sink;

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

    /// Answers a request on a server without a cluster. Blocks.
    pub fn search(
        &self,
        request: &ParsedRequest,
        sink: &mut dyn Sink,
    ) -> Result<SearchResponse, SearchError> {
        let reader = if sink.is_live() { Reader::LiveClient } else { Reader::Client };
        let mut search = LocalSearch::start(self, request, reader);
        for event in &mut search {
            match event? {
                SearchEvent::Results(ranked) => {
                    if sink.send(ranked).is_break() {
                        request.cancel.cancel();
                        return Err(SearchError::Cancelled);
                    }
                }
                SearchEvent::Progress(progress) => sink.progress(progress),
                SearchEvent::Pinned { .. } | SearchEvent::InParts(_) => {}
            }
        }
        search.response()
    }
}
