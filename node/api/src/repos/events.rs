//! The events of a repository, and the changes of its state.

use aeterna_repo as repo;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::time_of;

/// Events of a repository, newest first.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct EventList {
    /// The newest events, up to `limit`.
    pub events: Vec<Event>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Event {
    pub at: String,
    /// Machine-readable kind of the event.
    pub kind: String,
    /// Human-readable description.
    pub message: String,
}

/// Changes of a repository's state, newest first.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct TransitionList {
    /// The newest changes, up to `limit`.
    pub transitions: Vec<Transition>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Transition {
    pub at: String,
    pub from: String,
    pub to: String,
    /// The principal who caused the change; null for the server itself.
    pub principal: Option<String>,
    pub reason: String,
}

impl From<repo::catalog::Transition> for Transition {
    fn from(one: repo::catalog::Transition) -> Self {
        Self {
            at: time_of(one.at),
            from: one.from.as_str().to_owned(),
            to: one.to.as_str().to_owned(),
            principal: one.principal,
            reason: one.reason,
        }
    }
}

impl From<repo::Event> for Event {
    fn from(event: repo::Event) -> Self {
        Self { at: time_of(event.at), kind: event.kind.as_str().to_owned(), message: event.message }
    }
}
