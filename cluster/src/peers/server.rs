//! Serves the calls of other nodes.

use std::io;
use std::sync::Arc;

use aeterna_cluster_server::{Answer, Connection, Handler, Incoming, Search, with_searches};
use aeterna_proto::node_server::{Node, NodeServer};
use aeterna_proto::uploads_server::{self, Uploads, UploadsServer};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tonic::codegen::http::Request;
use tonic::codegen::tokio_stream::{Stream, StreamExt};
use tonic::codegen::{BoxFuture, BoxStream, Service};

use super::{Guard, MAX_DATA_BYTES};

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
    let node = Arc::new(node);
    let service = NodeServer::from_arc(Arc::clone(&node))
        .max_decoding_message_size(MAX_DATA_BYTES)
        .max_encoding_message_size(MAX_DATA_BYTES);
    // Generated services are always ready.
    let others = Handler(Arc::new(move |request| service.clone().call(request)));
    let search = Search(Arc::new(move |request| {
        let node = Arc::clone(&node);
        Box::pin(async move {
            Ok(node.search(request).await?.map(|parts| Box::pin(parts) as BoxStream<_>))
        })
    }));
    with_searches(others, search, MAX_DATA_BYTES)
}

fn boxed<C: AsyncRead + AsyncWrite + Send + Unpin + 'static>(
    connections: impl Stream<Item = io::Result<C>> + Send + 'static,
) -> Incoming {
    let boxed = |connection: C| -> Box<dyn Connection> { Box::new(connection) };
    Box::pin(connections.map(move |connection| connection.map(boxed)))
}

fn run(
    handler: Handler,
    guard: &Arc<Guard>,
    incoming: Incoming,
    ended: CancellationToken,
) -> BoxFuture<(), tonic::transport::Error> {
    let guarded = guard.wrap(handler);
    let guarded = Handler(Arc::new(move |request| guarded.clone().call(request)));
    aeterna_cluster_server::serve(guarded, incoming, ended)
}
