//! Serves the calls of other nodes.
//!
//! The server is not generic, so its HTTP/2 code is compiled once, in this crate. A release build optimises this crate
//! fully, and the program's own crate only lightly.

use std::convert::Infallible;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use aeterna_proto::node_server::{Node, NodeServer};
use aeterna_proto::uploads_server::{self, Uploads, UploadsServer};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::codegen::tokio_stream::{Stream, StreamExt};
use tonic::codegen::{BoxFuture, Service};
use tonic::transport::Server;
use tonic::transport::server::Connected;

use super::{Guard, MAX_DATA_BYTES};

/// Limit of concurrent calls per connection of another node.
const CONCURRENT_CALLS: usize = 256;

type Incoming = Pin<Box<dyn Stream<Item = io::Result<Box<dyn Connection>>> + Send>>;
type Answer = BoxFuture<Response<Body>, Infallible>;

/// A connection of another node, with or without TLS.
trait Connection: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Connection for T {}

impl Connected for Box<dyn Connection + '_> {
    type ConnectInfo = ();

    fn connect_info(&self) {}
}

#[derive(Clone)]
struct Handler(Arc<dyn Fn(Request<Body>) -> Answer + Send + Sync>);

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

/// Passes the calls that `guard` accepts to `node`. The future ends when `ended` is cancelled and all connections have
/// closed.
pub fn serve<C: AsyncRead + AsyncWrite + Send + Unpin + 'static>(
    node: impl Node,
    guard: &Arc<Guard>,
    connections: impl Stream<Item = io::Result<C>> + Send + 'static,
    ended: CancellationToken,
) -> BoxFuture<(), tonic::transport::Error> {
    run(handler_of(node), guard, boxed(connections), ended)
}

/// Like [`serve`], and passes the calls of that service to `uploads`.
pub fn serve_with_uploads<C: AsyncRead + AsyncWrite + Send + Unpin + 'static>(
    (node, uploads): (impl Node, impl Uploads),
    guard: &Arc<Guard>,
    connections: impl Stream<Item = io::Result<C>> + Send + 'static,
    ended: CancellationToken,
) -> BoxFuture<(), tonic::transport::Error> {
    let (Handler(node), uploads) = (handler_of(node), UploadsServer::new(uploads));
    let route = move |request: Request<Body>| -> Answer {
        match request.uri().path().split('/').nth(1) == Some(uploads_server::SERVICE_NAME) {
            true => uploads.clone().call(request),
            false => node(request),
        }
    };
    run(Handler(Arc::new(route)), guard, boxed(connections), ended)
}

fn handler_of(node: impl Node) -> Handler {
    let service = NodeServer::new(node)
        .max_decoding_message_size(MAX_DATA_BYTES)
        .max_encoding_message_size(MAX_DATA_BYTES);
    // Generated services are always ready.
    Handler(Arc::new(move |request| service.clone().call(request)))
}

fn boxed<C: AsyncRead + AsyncWrite + Send + Unpin + 'static>(
    connections: impl Stream<Item = io::Result<C>> + Send + 'static,
) -> Incoming {
    let boxed = |connection: C| -> Box<dyn Connection> { Box::new(connection) };
    Box::pin(connections.map(move |connection| connection.map(boxed)))
}

#[inline(never)]
fn run(
    handler: Handler,
    guard: &Arc<Guard>,
    incoming: Incoming,
    ended: CancellationToken,
) -> BoxFuture<(), tonic::transport::Error> {
    let server = Server::builder().concurrency_limit_per_connection(CONCURRENT_CALLS);
    let service = guard.wrap(handler);
    Box::pin(server.serve_with_incoming_shutdown(service, incoming, ended.cancelled_owned()))
}
