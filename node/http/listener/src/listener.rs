//! Accepts connections, with limits for their number, for the time to send a request's head, and
//! for the shutdown.

use std::error::Error;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use aeterna_node_service::stop::Stop;
use axum::Router;
use axum::http::Request;
use futures_util::future::BoxFuture;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use hyper_util::server::graceful::{GracefulShutdown, Watcher};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

use super::overflow::OverLimit;
use super::tls::Tls;

/// Number of connections accepted beyond the limit, for probes and metrics. They use only HTTP/1, and close after their
/// first response.
const EXTRA_CONNECTIONS: usize = 32;

/// Pause after `accept` fails, as it does when file descriptors run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Time for responses in progress during a forced shutdown, including the response to the shutdown request.
const RESPONSE_GRACE: Duration = Duration::from_millis(250);

#[derive(Clone, Copy, Debug)]
pub struct Peer(pub SocketAddr);

#[derive(Clone, Copy, Debug)]
pub struct ListenerLimits {
    /// Maximum number of connections, without `EXTRA_CONNECTIONS`.
    pub connections: usize,
    /// Time limit for the head of a request; for the first one, it includes the TLS handshake.
    pub head_timeout: Duration,
    pub shutdown_timeout: Duration,
}

/// Serves until the node has stopped its background work, then waits for running requests until the shutdown timeout.
/// The router can be replaced while serving.
pub async fn serve(
    listener: TcpListener,
    tls: Option<Arc<Tls>>,
    served: watch::Receiver<Router>,
    limits: ListenerLimits,
    stop: Stop,
) {
    boxed_run(Listener::Tcp(listener), tls, served, limits, stop).await;
}

/// Like [`serve`], on a Unix socket.
pub async fn serve_socket(
    listener: UnixListener,
    served: watch::Receiver<Router>,
    limits: ListenerLimits,
    stop: Stop,
) {
    boxed_run(Listener::Unix(listener), None, served, limits, stop).await;
}

enum Listener {
    Tcp(TcpListener),
    Unix(UnixListener),
}

enum Stream {
    Tcp(TcpStream),
    Unix(UnixStream),
}

/// Any stream, so that hyper's server is compiled only once.
trait Connection: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Connection for T {}

impl Listener {
    async fn accept(&self) -> io::Result<Stream> {
        match self {
            Self::Tcp(listener) => {
                let (stream, _) = listener.accept().await?;
                // Send small writes immediately. Failures are harmless, as this only reduces the latency.
                let _ = stream.set_nodelay(true);
                Ok(Stream::Tcp(stream))
            }
            Self::Unix(listener) => Ok(Stream::Unix(listener.accept().await?.0)),
        }
    }
}

/// An `async fn` is compiled in the crate that awaits it. The box keeps the server in this optimised crate.
#[inline(never)]
fn boxed_run(
    listener: Listener,
    tls: Option<Arc<Tls>>,
    served: watch::Receiver<Router>,
    limits: ListenerLimits,
    stop: Stop,
) -> BoxFuture<'static, ()> {
    Box::pin(run(listener, tls, served, limits, stop))
}

async fn run(
    listener: Listener,
    tls: Option<Arc<Tls>>,
    served: watch::Receiver<Router>,
    limits: ListenerLimits,
    stop: Stop,
) {
    let slots = Slots {
        usual: Arc::new(Semaphore::new(limits.connections)),
        extra: Arc::new(Semaphore::new(EXTRA_CONNECTIONS)),
    };
    let graceful = GracefulShutdown::new();
    let server = Arc::new(Server::new(tls, served, limits.head_timeout, stop.drained.clone()));
    while let Some((stream, slot)) = accept(&listener, &slots, &stop.drained).await {
        let (server, watcher) = (Arc::clone(&server), graceful.watcher());
        tokio::spawn(async move {
            server.serve(stream, slot.is_extra, watcher).await;
            drop(slot);
        });
    }
    drop(listener);
    let forced = async {
        stop.forced.cancelled().await;
        tokio::time::sleep(RESPONSE_GRACE).await;
    };
    let wait = stop.remaining(limits.shutdown_timeout).max(RESPONSE_GRACE);
    tokio::select! {
        () = graceful.shutdown() => {}
        () = forced => {}
        () = tokio::time::sleep(wait) => {
            tracing::warn!(waited_seconds = wait.as_secs_f64(), "requests were still running at the shutdown timeout");
        }
    }
}

struct Server {
    tls: Option<Arc<Tls>>,
    served: watch::Receiver<Router>,
    usual: auto::Builder<TokioExecutor>,
    extra: auto::Builder<TokioExecutor>,
    head_timeout: Duration,
    drained: CancellationToken,
}

impl Server {
    fn new(
        tls: Option<Arc<Tls>>,
        served: watch::Receiver<Router>,
        head_timeout: Duration,
        drained: CancellationToken,
    ) -> Self {
        let mut usual = auto::Builder::new(TokioExecutor::new());
        usual.http1().timer(TokioTimer::new()).header_read_timeout(head_timeout);
        usual.http2().timer(TokioTimer::new()).keep_alive_interval(head_timeout);
        let mut extra = usual.clone().http1_only();
        extra.http1().keep_alive(false);
        Self { tls, served, usual, extra, head_timeout, drained }
    }

    /// Serves a connection until it ends. Closes it if no request arrives in time.
    async fn serve(&self, stream: Stream, is_extra: bool, watcher: Watcher) {
        let client = Client {
            peer: match &stream {
                Stream::Tcp(stream) => stream.peer_addr().ok().map(Peer),
                Stream::Unix(_) => None,
            },
            is_extra,
            has_asked: Arc::new(AtomicBool::new(false)),
        };
        let has_asked = Arc::clone(&client.has_asked);
        let answered = async {
            let stream: Box<dyn Connection> = match (stream, &self.tls) {
                (Stream::Unix(stream), _) => Box::new(stream),
                (Stream::Tcp(stream), None) => Box::new(stream),
                (Stream::Tcp(stream), Some(tls)) => Box::new(tokio::select! {
                    accepted = tls.accept(stream, is_extra) => accepted?,
                    // The server is draining, so it would not accept a request after the handshake.
                    () = self.drained.cancelled() => return Ok(()),
                }),
            };
            self.answer(stream, client, watcher).await
        };
        // hyper has no timeout for the TLS handshake or for the first byte of a request, so this future provides one.
        let silent = async {
            tokio::time::sleep(self.head_timeout).await;
            if has_asked.load(Ordering::Relaxed) {
                std::future::pending::<()>().await;
            }
        };
        tokio::select! {
            ended = answered => {
                if let Err(error) = ended {
                    tracing::debug!(%error, "a connection ended early");
                }
            }
            () = silent => tracing::debug!("a connection ended without a request"),
        }
    }

    async fn answer(
        &self,
        stream: Box<dyn Connection>,
        client: Client,
        watcher: Watcher,
    ) -> Result<(), Box<dyn Error + Send + Sync>> {
        let builder = if client.is_extra { &self.extra } else { &self.usual };
        let served = self.served.clone();
        let service = service_fn(move |mut request: Request<Incoming>| {
            client.has_asked.store(true, Ordering::Relaxed);
            if let Some(peer) = client.peer {
                request.extensions_mut().insert(peer);
            }
            if client.is_extra {
                request.extensions_mut().insert(OverLimit);
            }
            let router = served.borrow().clone();
            router.oneshot(request)
        });
        watcher.watch(builder.serve_connection(TokioIo::new(stream), service)).await
    }
}

struct Client {
    peer: Option<Peer>,
    is_extra: bool,
    has_asked: Arc<AtomicBool>,
}

struct Slots {
    usual: Arc<Semaphore>,
    extra: Arc<Semaphore>,
}

struct Slot {
    _permit: OwnedSemaphorePermit,
    is_extra: bool,
}

impl Slots {
    /// Waits for a free slot. Further connections wait in the system's backlog.
    async fn next(&self) -> Option<Slot> {
        let (usual, extra) = (Arc::clone(&self.usual), Arc::clone(&self.extra));
        let (permit, is_extra) = tokio::select! {
            biased;
            permit = usual.acquire_owned() => (permit, false),
            permit = extra.acquire_owned() => (permit, true),
        };
        Some(Slot { _permit: permit.ok()?, is_extra })
    }

    /// Exchanges an extra slot for a regular one, if one has become free.
    fn upgrade(&self, slot: Slot) -> Slot {
        if !slot.is_extra {
            return slot;
        }
        let usual = Arc::clone(&self.usual).try_acquire_owned();
        usual.map_or(slot, |permit| Slot { _permit: permit, is_extra: false })
    }
}

/// Returns the next connection, or `None` once the server stops.
async fn accept(
    listener: &Listener,
    slots: &Slots,
    stop: &CancellationToken,
) -> Option<(Stream, Slot)> {
    let slot = tokio::select! {
        slot = slots.next() => slot?,
        () = stop.cancelled() => return None,
    };
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = stop.cancelled() => return None,
        };
        match accepted {
            Ok(stream) => return Some((stream, slots.upgrade(slot))),
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}
