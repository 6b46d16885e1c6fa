//! Announces the end of an HTTP/1 connection whose request was answered before its body was read.
//!
//! hyper may close such a connection without saying so, and a load balancer's next request on it would fail.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};

use axum::body::{Body, Bytes, HttpBody};
use axum::http::header::CONNECTION;
use axum::http::{HeaderMap, HeaderValue, Request, Version};
use hyper::body::{Frame, Incoming, SizeHint};

pub struct BodyWatch {
    is_read: Option<Arc<AtomicBool>>,
}

impl BodyWatch {
    pub fn start(request: Request<Incoming>) -> (Request<Body>, Self) {
        if request.version() == Version::HTTP_2 || request.body().is_end_stream() {
            return (request.map(Body::new), Self { is_read: None });
        }
        let is_read = Arc::new(AtomicBool::new(false));
        let watch = Self { is_read: Some(Arc::clone(&is_read)) };
        (request.map(|body| Body::new(RequestBody { body, is_read })), watch)
    }

    pub fn close_if_unread(self, response: &mut HeaderMap) {
        if self.is_read.is_some_and(|is_read| !is_read.load(Ordering::Relaxed)) {
            response.insert(CONNECTION, HeaderValue::from_static("close"));
        }
    }
}

struct RequestBody {
    body: Incoming,
    is_read: Arc<AtomicBool>,
}

impl HttpBody for RequestBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        self.is_read.store(frame.is_none() || self.body.is_end_stream(), Ordering::Relaxed);
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
