//! Released items of `aeterna-node-search` that this crate must know. That crate exports them under their former paths.

#![allow(deprecated)]

use std::sync::Arc;

use aeterna_access::{Actor, AsActor, Caller};
use aeterna_index::search::{SearchError, SearchFailure};
use axum::http::Extensions;

use crate::problem::Problem;

#[deprecated(note = "use `aeterna_node_request::access::SignedInActor`")]
#[derive(Clone, Debug)]
pub struct SignedIn(pub Arc<Caller>);

#[deprecated(note = "use `aeterna_node_request::access::ForwardedActor`")]
#[derive(Clone, Debug)]
pub struct Forwarded(pub Arc<Caller>);

// Only another program inserts these extensions, and it may do so to narrow the caller. So they take precedence.

pub(crate) fn signed_in(extensions: &Extensions) -> Option<Arc<Actor>> {
    extensions.get().map(|SignedIn(caller)| caller.shared_actor())
}

pub(crate) fn forwarded(extensions: &Extensions) -> Option<Arc<Actor>> {
    extensions.get().map(|Forwarded(caller)| caller.shared_actor())
}

impl From<SearchError> for Problem {
    fn from(error: SearchError) -> Self {
        SearchFailure::from(error).into()
    }
}
