//! Former public names, which stay usable. New code uses the names that they refer to.

#![allow(deprecated)]

pub mod gather {
    pub use aeterna_node_request::problem::INCOMPLETE;
}

pub mod related {
    pub use crate::entry::answer;
}

/// The former paths of the items of `aeterna-node-request`.
pub mod request {
    pub mod access {
        use std::sync::Arc;

        use aeterna_node_request::access as current;
        pub use aeterna_node_request::access::{
            Authorized, Forwarded, SignedIn, Uncounted, check_scope, forbidden, listed, object_of,
            refused, resource_of, sign_in,
        };
        use axum::extract::{Request, State};
        use axum::middleware::Next;
        use axum::response::Response;

        use crate::state::ServerState;

        #[deprecated(note = "use `aeterna_node_request::access::admit`")]
        pub async fn admit(
            State(state): State<Arc<ServerState>>,
            request: Request,
            next: Next,
        ) -> Response {
            current::admit(State(state), request, next).await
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
        use aeterna_node_request::objects as current;
        pub use aeterna_node_request::objects::{
            Names, object, operation, stored_token as of_token,
        };
        use aeterna_node_request::problem::Problem;
        use axum::extract::Request;
        use uuid::Uuid;

        use crate::state::ServerState;

        #[deprecated(note = "use `aeterna_node_request::objects::names`")]
        pub async fn names(_: &ServerState, request: Request) -> (Request, Result<Names, Problem>) {
            current::names(request).await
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
        pub use aeterna_node_request::visible::{
            may_find, visible_repositories, visible_repositories_in,
        };
    }
}
