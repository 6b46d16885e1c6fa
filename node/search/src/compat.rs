//! Released items that the program no longer uses. Those of a search over several nodes are in `gather/compat.rs`.
//!
//! Each module here is re-exported by the module of the same name, so that the items keep their paths.

#![allow(deprecated)]

pub mod request;

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use aeterna_access::{Actor, AsActor, Caller, any_actor};
use aeterna_index::search::{
    Alert, CountMethod, ParsedQuery, SearchError, SearchEvent, SearchOutcome, SearchResponse,
    new_query,
};
use aeterna_node_api::facets::FacetCounts;
use aeterna_node_api::question::SearchMode;
use aeterna_node_api::search::{SearchAnswer, SearchParameters};
use aeterna_node_request::problem::Problem;
use aeterna_node_request::search::Purpose::{Export, Page};
use aeterna_query::Query;
use aeterna_repo::catalog::saved::SavedKind;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use crate::body::Sender;
use crate::execute::RunningSearch;
use crate::first_pages::{FirstPages, LocalRun, Reader};
use crate::parsed::ParsedRequest;
use crate::run::Search;
use crate::saved::items::{Content, ItemView, SavedItems};
use crate::saved::resolve_sets;
use crate::sink::Sink;
use crate::state::ServerState;

/// Returns whether a posted search may come from `aeterna mcp` of 0.3.0, which sends no `User-Agent`. It drops the matches
/// of a single word if the answer also has related results.
pub(crate) fn may_be_earlier_agent(
    headers: &axum::http::HeaderMap,
    parameters: &aeterna_node_api::search::SearchParameters,
) -> bool {
    parameters.mode.is_none() && !headers.contains_key(axum::http::header::USER_AGENT)
}

impl ParsedRequest {
    #[deprecated(note = "use `query`")]
    pub fn parsed(&self) -> ParsedQuery {
        self.query().into()
    }

    #[deprecated(note = "use `results_per_page`")]
    pub fn page(&self) -> Result<usize, SearchError> {
        Ok(self.results_per_page()?)
    }
}

impl<T> Sender<T> {
    #[deprecated(note = "every sender releases its search's slot while it waits for a slow client")]
    pub fn with_slot(self, _slots: &Arc<Semaphore>) -> Self {
        self
    }
}

pub mod entry {
    use super::*;

    /// Builds the request for [`answer`]. A log that is longer than a query may be loses its middle.
    pub fn request(
        state: &ServerState,
        caller: &Actor,
        query: Query,
        parameters: SearchParameters,
    ) -> Result<ParsedRequest, Problem> {
        Ok(ParsedRequest::from_request(&state.request(caller, Page, query, parameters)?))
    }

    /// Sends the matches to the sink, and returns the remaining fields of the answer, with advice and related results.
    pub fn answer(
        state: &Arc<ServerState>,
        caller: &Actor,
        request: &ParsedRequest,
        mode: SearchMode,
        sink: &mut dyn Sink,
    ) -> Result<SearchAnswer, Problem> {
        let request = request.to_request().with_purpose(Page).with_mode(mode);
        Search::new(state, caller, &request).answer(sink)
    }

    /// Returns the places of the frames in a query, or the lines that print it, if there are any. Blocks.
    pub fn pasted(
        state: &Arc<ServerState>,
        caller: &Actor,
        request: &ParsedRequest,
    ) -> Option<SearchAnswer> {
        Search::new(state, caller, &request.to_request()).pasted()
    }
}

pub mod execute {
    use super::*;

    #[deprecated(note = "`spawn` waits for a slot, and is fair between callers")]
    pub async fn permit_of(
        state: &ServerState,
        of: &Arc<Semaphore>,
        longest: Duration,
    ) -> Option<OwnedSemaphorePermit> {
        let _place = state.waiting.try_acquire().ok()?;
        timeout(longest, Arc::clone(of).acquire_owned()).await.ok()?.ok()
    }

    /// Like [`request_for`], for the query in the parameters.
    pub fn request_of(
        state: &ServerState,
        caller: &any_actor!(),
        parameters: SearchParameters,
    ) -> Result<ParsedRequest, Problem> {
        request_for(state, &caller.to_actor(), new_query(&parameters.q), parameters)
    }

    /// Builds a request, and checks every number against its limit. `query` replaces `parameters.q`.
    pub fn request_for(
        state: &ServerState,
        caller: &Actor,
        query: Query,
        parameters: SearchParameters,
    ) -> Result<ParsedRequest, Problem> {
        Ok(ParsedRequest::from_request(&state.request(caller, Export, query, parameters)?))
    }

    /// Runs a search on a blocking thread as soon as a slot is free.
    pub fn spawn<T: Send + 'static>(
        state: &Arc<ServerState>,
        caller: Arc<Actor>,
        request: ParsedRequest,
        run: impl FnOnce(&Arc<ServerState>, &Actor, &ParsedRequest) -> Result<T, Problem>
        + Send
        + 'static,
    ) -> Result<RunningSearch<T>, Problem> {
        let (shared, current) = (Arc::clone(state), request.to_request());
        Search::spawn(state, caller, current, move |search| run(&shared, search.caller, &request))
    }

    /// Searches documents of one kind, without counting the search in metrics or usage.
    pub fn find_one_kind(
        state: &Arc<ServerState>,
        caller: &Actor,
        request: &ParsedRequest,
        sink: &mut dyn Sink,
    ) -> Result<SearchOutcome, Problem> {
        Search::new(state, caller, &request.to_request()).run(sink)
    }

    /// Sends the results to the sink, and counts the search. The cursor is too long for a URL.
    pub fn find(
        state: &Arc<ServerState>,
        caller: &Actor,
        request: &ParsedRequest,
        sink: &mut dyn Sink,
    ) -> Result<SearchOutcome, Problem> {
        Search::new(state, caller, &request.to_request().with_purpose(Export)).run(sink)
    }

    #[deprecated(note = "use `spawn`")]
    pub fn start<T: Send + 'static>(
        state: &Arc<ServerState>,
        caller: Arc<Caller>,
        request: ParsedRequest,
        run: impl FnOnce(&Arc<ServerState>, &Caller, &ParsedRequest) -> Result<T, Problem>
        + Send
        + 'static,
    ) -> Result<RunningSearch<T>, Problem> {
        spawn(state, caller.shared_actor(), request, move |state, _, request| {
            run(state, &caller, request)
        })
    }

    #[deprecated(note = "use `find_one_kind`")]
    pub fn of_one_kind(
        state: &Arc<ServerState>,
        caller: &Caller,
        request: &ParsedRequest,
        sink: &mut dyn Sink,
    ) -> Result<SearchResponse, Problem> {
        Ok(find_one_kind(state, &Actor::from(caller), request, sink)?.into())
    }

    #[deprecated(note = "use `find`")]
    pub fn search(
        state: &Arc<ServerState>,
        caller: &Caller,
        request: &ParsedRequest,
        sink: &mut dyn Sink,
    ) -> Result<SearchResponse, Problem> {
        Ok(find(state, &Actor::from(caller), request, sink)?.into())
    }
}

pub mod facets {
    use super::*;

    /// Builds the request for [`count`].
    pub fn request(
        state: &ServerState,
        caller: &Actor,
        query: Query,
        method: CountMethod,
    ) -> Result<ParsedRequest, Problem> {
        Ok(ParsedRequest::from_request(&state.facet_request(caller, query, method)?))
    }

    /// Counts the documents of a query by attribute. Blocks.
    pub fn count(
        state: &Arc<ServerState>,
        caller: &Actor,
        request: &ParsedRequest,
    ) -> Result<FacetCounts, Problem> {
        Search::new(state, caller, &request.to_request().with_purpose(Export)).facets()
    }
}

pub mod first_pages {
    use super::*;

    impl FirstPages {
        #[deprecated(note = "use `execute::find`")]
        pub fn search(
            &self,
            request: &ParsedRequest,
            sink: &mut dyn Sink,
        ) -> Result<SearchResponse, SearchError> {
            Ok(self.find(&request.to_request(), Default::default(), sink)?.into())
        }
    }

    #[deprecated(note = "use `execute::find`")]
    pub struct LocalSearch<'a>(LocalRun<'a>);

    impl<'a> LocalSearch<'a> {
        pub fn start(pages: &'a FirstPages, request: &'a ParsedRequest, reader: Reader) -> Self {
            Self(LocalRun::start(
                pages,
                Cow::Owned(request.to_request()),
                Default::default(),
                reader,
            ))
        }

        pub fn response(&self) -> Result<SearchResponse, SearchError> {
            Ok(self.0.response()?.into())
        }

        pub fn can_resume(&self) -> bool {
            self.0.can_resume()
        }

        pub fn resume(&mut self) {
            self.0.resume();
        }
    }

    impl Iterator for LocalSearch<'_> {
        type Item = Result<SearchEvent, SearchError>;

        fn next(&mut self) -> Option<Self::Item> {
            Some(self.0.next()?.map_err(SearchError::from))
        }
    }
}

pub mod items {
    use super::*;

    #[deprecated(note = "use `SavedItems`")]
    pub struct Items<'a> {
        pub state: &'a ServerState,
        pub caller: &'a Caller,
        pub kind: SavedKind,
    }

    impl Items<'_> {
        pub async fn list(&self) -> Result<Vec<ItemView>, Problem> {
            SavedItems::new(self.state, &Actor::from(self.caller), self.kind).list().await
        }

        pub async fn find(&self, name: &str) -> Result<ItemView, Problem> {
            SavedItems::new(self.state, &Actor::from(self.caller), self.kind).find(name).await
        }

        pub async fn save(
            &self,
            name: &str,
            content: Content,
            may_replace: bool,
        ) -> Result<(ItemView, bool), Problem> {
            let caller = Actor::from(self.caller);
            SavedItems::new(self.state, &caller, self.kind).save(name, content, may_replace).await
        }

        pub async fn delete(&self, name: &str) -> Result<(), Problem> {
            SavedItems::new(self.state, &Actor::from(self.caller), self.kind).delete(name).await
        }

        pub async fn make_default(&self, name: &str) -> Result<String, Problem> {
            let caller = Actor::from(self.caller);
            SavedItems::new(self.state, &caller, self.kind).make_default(name).await
        }
    }
}

pub mod related {
    use super::*;

    /// Returns whether a query is a sentence that no file has as a phrase. Blocks.
    pub fn is_typed_question(
        state: &Arc<ServerState>,
        caller: &any_actor!(),
        request: &ParsedRequest,
    ) -> bool {
        Search::new(state, &caller.to_actor(), &request.to_request()).is_typed_question()
    }

    #[deprecated(note = "use `entry::answer`")]
    pub fn answer(
        state: &Arc<ServerState>,
        caller: &Caller,
        request: &ParsedRequest,
        mode: SearchMode,
        sink: &mut dyn Sink,
    ) -> Result<SearchAnswer, Problem> {
        crate::entry::answer(state, &Actor::from(caller), request, mode, sink)
    }
}

pub mod restricted {
    use super::*;

    #[deprecated(note = "`execute::find` hides the statistics")]
    pub fn restrict(response: &mut SearchResponse) {
        crate::restricted::hide_statistics(&mut response.explain, response.counts.documents.value);
    }
}

pub mod saved {
    use super::*;

    /// Returns the alert that names the default set, if one applies to the query. Blocks.
    pub fn default_alert(
        state: &ServerState,
        caller: &any_actor!(),
        request: &ParsedRequest,
    ) -> Option<Alert> {
        Search::new(state, &caller.to_actor(), &request.to_request()).default_alert()
    }

    #[deprecated(note = "use `resolve_sets`")]
    pub async fn resolve(
        state: &ServerState,
        caller: &Caller,
        query: &str,
    ) -> Result<String, Problem> {
        Ok(resolve_sets(state, &Actor::from(caller), &new_query(query)).await?.to_string())
    }

    #[deprecated(note = "`execute::find` applies the sets")]
    pub fn searched_query(
        state: &ServerState,
        caller: &Caller,
        request: &ParsedRequest,
    ) -> Result<Option<ParsedQuery>, Problem> {
        let (caller, request) = (Actor::from(caller), request.to_request());
        Ok(Search::new(state, &caller, &request).query_in_sets()?.map(ParsedQuery::from))
    }

    #[deprecated(note = "`execute::find` applies the sets")]
    pub fn with_sets(
        state: &ServerState,
        caller: &Caller,
        request: &ParsedRequest,
        search: impl FnOnce(&ParsedRequest) -> Result<SearchResponse, Problem>,
    ) -> Result<SearchResponse, Problem> {
        let (caller, request) = (Actor::from(caller), request.to_request());
        let outcome = Search::new(state, &caller, &request).in_sets(|request| {
            search(&ParsedRequest::from_request(request)).map(SearchOutcome::from)
        });
        Ok(outcome?.into())
    }
}
