//! The former paths of the items of `aeterna-node-request`.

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
    pub use aeterna_node_request::problem::{ForwardingErrors, Problem, finish, invalid_policies};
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
