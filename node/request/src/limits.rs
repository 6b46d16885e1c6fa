//! Applies the limits of callers. A request counts as in progress until its response has been sent.

use std::pin::Pin;
use std::task::{Context, Poll};

use aeterna_node_service::access::{Exceeded, InProgress};
use axum::body::{Body, Bytes, HttpBody};
use axum::http::StatusCode;
use axum::response::Response;
use hyper::body::{Frame, SizeHint};

use crate::problem::Problem;

impl From<Exceeded> for Problem {
    fn from(exceeded: Exceeded) -> Self {
        let seconds = exceeded.retry_after.as_millis().div_ceil(1000);
        Self::new(StatusCode::TOO_MANY_REQUESTS, exceeded.code(), exceeded.to_string())
            .retry_after(u64::try_from(seconds).unwrap_or(u64::MAX))
    }
}

pub fn counted(response: Response, request: Option<InProgress>) -> Response {
    match request {
        Some(request) => holding(response, request),
        None => response,
    }
}

/// Keeps a value until the response has been sent.
pub fn holding(response: Response, held: impl Send + 'static) -> Response {
    response.map(|body| Body::new(Holding { body, _held: Box::new(held) }))
}

struct Holding {
    body: Body,
    _held: Box<dyn Send>,
}

impl HttpBody for Holding {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
