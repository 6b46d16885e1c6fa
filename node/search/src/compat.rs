//! Released items that the program no longer uses. Those of a search over several nodes are in `gather/compat.rs`.
//!
//! Each module here is re-exported by the module of the same name, so that the items keep their paths.

#![allow(deprecated)]

use aeterna_index::search::{ParsedQuery, SearchError};

use crate::parsed::ParsedRequest;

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

pub mod execute {
    use std::sync::Arc;

    use aeterna_access::{Actor, AsActor, Caller};
    use aeterna_index::search::SearchResponse;
    use aeterna_node_request::problem::Problem;

    use crate::execute::{RunningSearch, find, find_one_kind, spawn};
    use crate::parsed::ParsedRequest;
    use crate::sink::Sink;
    use crate::state::ServerState;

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

pub mod first_pages {
    use std::borrow::Cow;

    use aeterna_index::search::{SearchError, SearchEvent, SearchResponse};

    use crate::first_pages::{FirstPages, LocalRun, Reader};
    use crate::parsed::ParsedRequest;
    use crate::sink::Sink;

    impl FirstPages {
        #[deprecated(note = "use `execute::find`")]
        pub fn search(
            &self,
            request: &ParsedRequest,
            sink: &mut dyn Sink,
        ) -> Result<SearchResponse, SearchError> {
            Ok(self.find(&request.to_request(), sink)?.into())
        }
    }

    #[deprecated(note = "use `execute::find`")]
    pub struct LocalSearch<'a>(LocalRun<'a>);

    impl<'a> LocalSearch<'a> {
        pub fn start(pages: &'a FirstPages, request: &'a ParsedRequest, reader: Reader) -> Self {
            Self(LocalRun::start(pages, Cow::Owned(request.to_request()), reader))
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
    use aeterna_access::{Actor, Caller};
    use aeterna_node_request::problem::Problem;
    use aeterna_repo::catalog::saved::SavedKind;

    use crate::saved::items::{Content, ItemView, SavedItems};
    use crate::state::ServerState;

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

pub mod predicates {
    pub use aeterna_query::file_conditions;
}

pub mod related {
    use std::sync::Arc;

    use aeterna_access::{Actor, Caller};
    use aeterna_node_api::question::SearchMode;
    use aeterna_node_api::search::SearchAnswer;
    use aeterna_node_request::problem::Problem;

    use crate::parsed::ParsedRequest;
    use crate::sink::Sink;
    use crate::state::ServerState;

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
    use aeterna_index::search::SearchResponse;

    #[deprecated(note = "`execute::find` hides the statistics")]
    pub fn restrict(response: &mut SearchResponse) {
        crate::restricted::hide_statistics(&mut response.explain, response.counts.documents.value);
    }
}

pub mod saved {
    use aeterna_access::{Actor, Caller};
    use aeterna_index::search::{ParsedQuery, SearchOutcome, SearchResponse, new_query};
    use aeterna_node_request::problem::Problem;

    use crate::parsed::ParsedRequest;
    use crate::run::Search;
    use crate::saved::resolve_sets;
    use crate::state::ServerState;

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

/// The former paths of the items of `aeterna-node-request`.
pub mod request {
    pub mod access {
        use std::sync::Arc;

        use aeterna_access::audit::Object;
        use aeterna_access::policy::Resource;
        use aeterna_access::{Action, Actor, Caller, Scope};
        use aeterna_node_request::access as current;
        pub use aeterna_node_request::access::{
            Uncounted, forbidden, listed, object_of, refused, resource_of,
        };
        use aeterna_node_request::checked::CheckedRepository;
        pub use aeterna_node_request::compat::{Forwarded, SignedIn};
        use aeterna_node_request::problem::Problem;
        use aeterna_node_service::access::{Access, SignInFailure};
        use axum::extract::{FromRequestParts, Request, State};
        use axum::http::HeaderMap;
        use axum::http::request::Parts;
        use axum::middleware::Next;
        use axum::response::Response;

        use crate::state::ServerState;

        #[deprecated(note = "use `aeterna_node_request::access::Authorized`")]
        #[derive(Clone, Debug)]
        pub struct Authorized {
            pub caller: Arc<Caller>,
            current: current::Authorized,
        }

        impl<S: Send + Sync> FromRequestParts<S> for Authorized {
            type Rejection = Problem;

            async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
                let current = current::Authorized::from_request_parts(parts, state).await?;
                Ok(Self { caller: Arc::new(Caller::from(&*current.caller)), current })
            }
        }

        impl Authorized {
            /// The field `caller` may have been changed.
            fn for_caller(&self) -> current::Authorized {
                let mut current = self.current.clone();
                current.caller = Arc::new(Actor::from(&*self.caller));
                current
            }

            pub async fn check(
                &self,
                access: &Access,
                action: Action,
                resource: &Resource<'_>,
                object: &Object,
            ) -> Result<(), Problem> {
                self.for_caller().check(access, action, resource, object).await
            }

            pub async fn record(
                &self,
                access: &Access,
                action: Action,
                object: &Object,
                is_allowed: bool,
            ) -> Result<(), Problem> {
                self.for_caller().record(access, action, object, is_allowed).await
            }

            pub async fn repository(
                &self,
                state: &Arc<ServerState>,
                what: &str,
            ) -> Result<CheckedRepository, Problem> {
                self.for_caller().repository(state, what).await
            }
        }

        #[deprecated(note = "use `aeterna_node_request::access::admit`")]
        pub async fn admit(
            State(state): State<Arc<ServerState>>,
            request: Request,
            next: Next,
        ) -> Response {
            current::admit(State(state), request, next).await
        }

        #[deprecated(note = "use `aeterna_node_request::access::authenticate`")]
        pub async fn sign_in(
            access: &Access,
            headers: &HeaderMap,
        ) -> Result<Arc<Caller>, SignInFailure> {
            Ok(Arc::new(Caller::from(&*current::authenticate(access, headers).await?)))
        }

        #[deprecated(note = "use `aeterna_node_request::access::check_scope`")]
        pub fn check_scope(caller: &Caller, scope: Scope) -> Result<(), Problem> {
            current::check_scope(&Actor::from(caller), scope)
        }
    }

    pub mod blocking {
        pub use aeterna_node_request::blocking::run;
    }

    pub mod checked {
        pub use aeterna_node_request::checked::CheckedRepository;
    }

    pub mod extract {
        pub use aeterna_node_request::extract::{JsonBody, Parameters, unread};
    }

    pub mod in_process {
        pub use aeterna_node_request::in_process::{InProcess, Routes, WithoutDefaultSet};
    }

    pub mod limits {
        pub use aeterna_node_request::limits::{counted, holding};
    }

    pub mod objects {
        use std::collections::BTreeSet;

        use aeterna_access::audit::Object;
        use aeterna_access::{Actor, Caller};
        use aeterna_node_request::objects as current;
        pub use aeterna_node_request::objects::{Names, operation, stored_token as of_token};
        use aeterna_node_request::problem::Problem;
        use axum::extract::Request;
        use uuid::Uuid;

        use crate::state::ServerState;

        #[deprecated(note = "use `aeterna_node_request::objects::names`")]
        pub async fn names(_: &ServerState, request: Request) -> (Request, Result<Names, Problem>) {
            current::names(request).await
        }

        #[deprecated(note = "use `aeterna_node_request::objects::object`")]
        pub async fn object(
            state: &ServerState,
            caller: &Caller,
            request: &mut Request,
            names: Names,
        ) -> Object {
            current::object(state, &Actor::from(caller), request, names).await
        }

        #[deprecated(note = "use `aeterna_node_request::objects::sign_out`")]
        pub fn sign_out((tenant, principal): (&str, &str)) -> Object {
            current::sign_out(tenant, principal)
        }

        #[deprecated(note = "use `aeterna_node_request::objects::token`")]
        pub fn token(
            id: Option<Uuid>,
            (tenant, principal): (&str, &str),
            roles: &BTreeSet<String>,
        ) -> Object {
            current::token(id, tenant, principal, roles)
        }
    }

    pub mod parsed {
        pub use crate::parsed::ParsedRequest;
    }

    pub mod problem {
        pub use aeterna_node_request::problem::{
            ForwardingErrors, Problem, finish, invalid_policies,
        };
    }

    pub mod visible {
        use aeterna_access::{Actor, Caller};
        use aeterna_node_request::problem::Problem;
        use aeterna_node_request::visible as current;
        use aeterna_repo::{ListFilter, Repository, Stage};

        use crate::state::ServerState;

        #[deprecated(note = "use `aeterna_node_request::visible::visible_repositories`")]
        pub async fn visible_repositories(
            state: &ServerState,
            caller: &Caller,
            filter: ListFilter,
        ) -> Result<Vec<Repository>, Problem> {
            current::visible_repositories(state, &Actor::from(caller), filter).await
        }

        #[deprecated(note = "use `aeterna_node_request::visible::visible_repositories_in`")]
        pub async fn visible_repositories_in(
            state: &ServerState,
            caller: &Caller,
            filter: ListFilter,
            stage: Option<Stage>,
        ) -> Result<Vec<Repository>, Problem> {
            current::visible_repositories_in(state, &Actor::from(caller), filter, stage).await
        }

        #[deprecated(note = "use `aeterna_node_request::visible::may_find`")]
        pub fn may_find(state: &ServerState, caller: &Caller) -> impl Fn(&Repository) -> bool {
            let caller = Actor::from(caller);
            move |repository| state.access.may_find(&caller, repository)
        }
    }
}
