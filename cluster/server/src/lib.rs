//! An internal crate with the HTTP/2 server for the calls of other nodes.
//!
//! Each part of a search passes through it, so it is a hot crate. [`serve`] is not generic, which keeps the code of
//! hyper and h2 here. `aeterna_cluster::peers` supplies the services and checks their callers.

use std::convert::Infallible;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::codegen::tokio_stream::Stream;
use tonic::codegen::{BoxFuture, Service};
use tonic::transport::Server;
use tonic::transport::server::Connected;

/// Limit of concurrent calls per connection of another node.
const CONCURRENT_CALLS: usize = 256;

pub type Incoming = Pin<Box<dyn Stream<Item = io::Result<Box<dyn Connection>>> + Send>>;
pub type Answer = BoxFuture<Response<Body>, Infallible>;

/// A connection of another node, with or without TLS.
pub trait Connection: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Connection for T {}

impl Connected for Box<dyn Connection + '_> {
    type ConnectInfo = ();

    fn connect_info(&self) {}
}

#[derive(Clone)]
pub struct Handler(pub Arc<dyn Fn(Request<Body>) -> Answer + Send + Sync>);

impl Service<Request<Body>> for Handler {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Answer;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Answer {
        (self.0)(request)
    }
}

/// Passes all calls to `handler`. The future ends when `ended` is cancelled and all connections have closed.
#[inline(never)]
pub fn serve(
    handler: Handler,
    incoming: Incoming,
    ended: CancellationToken,
) -> BoxFuture<(), tonic::transport::Error> {
    let server = Server::builder().concurrency_limit_per_connection(CONCURRENT_CALLS);
    Box::pin(server.serve_with_incoming_shutdown(handler, incoming, ended.cancelled_owned()))
}
