//! Sends and receives chitchat's messages as sealed datagrams.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use anyhow::Context;
use async_trait::async_trait;
use chitchat::transport::{RecvOutcome, SendOutcome, Socket, Transport};
use chitchat::{ChitchatEnvelope, ChitchatMessage};
use parking_lot::Mutex;
use tokio::net::UdpSocket;
use tokio::sync::mpsc;
use tokio_util::task::AbortOnDropHandle;
use uuid::Uuid;

use super::codec::{Decoder, Encoder};
use super::counters::AtomicCounters;
use super::seal::{ClusterKeys, Opener, Rejection, SealError, Sealer};

const LARGEST: usize = 65_535;
/// Maximum number of received messages that wait for chitchat.
const MAX_QUEUED: usize = 256;
/// Delay after an error of the socket.
const PAUSE: Duration = Duration::from_millis(100);

/// The keys in use, shared by the sender and the receiver.
pub(crate) struct Seals {
    cluster: Uuid,
    sealer: Mutex<Sealer>,
    opener: Mutex<Opener>,
}

impl Seals {
    pub(crate) fn new(keys: &ClusterKeys, cluster: Uuid) -> Result<Self, SealError> {
        let sealer = Mutex::new(Sealer::new(&keys.current, cluster)?);
        Ok(Self { cluster, sealer, opener: Mutex::new(Opener::new(keys, cluster)) })
    }

    pub(crate) fn replace(&self, keys: &ClusterKeys) -> Result<(), SealError> {
        let sealer = Sealer::new(&keys.current, self.cluster)?;
        *self.sealer.lock() = sealer;
        self.opener.lock().replace_keys(keys);
        Ok(())
    }
}

/// Gives chitchat a socket that is already bound; chitchat expects a transport to open its own.
pub(crate) struct SealedTransport {
    socket: Mutex<Option<SealedSocket>>,
}

impl SealedTransport {
    pub(crate) async fn new(
        socket: Arc<UdpSocket>,
        seals: Arc<Seals>,
        counting: Arc<AtomicCounters>,
    ) -> anyhow::Result<Self> {
        let encoder = Encoder::open().await?;
        let decoder = Decoder::open().await?;
        let (sender, incoming) = mpsc::channel(MAX_QUEUED);
        let reader = Reader {
            socket: Arc::clone(&socket),
            seals: Arc::clone(&seals),
            counting: Arc::clone(&counting),
            decoder,
            sender,
        };
        let _reading = AbortOnDropHandle::new(tokio::spawn(reader.run()));
        let socket = SealedSocket { _reading, socket, seals, counting, encoder, incoming };
        Ok(Self { socket: Mutex::new(Some(socket)) })
    }
}

#[async_trait]
impl Transport for SealedTransport {
    async fn open(&self, _: SocketAddr) -> anyhow::Result<Box<dyn Socket>> {
        let socket = self.socket.lock().take();
        Ok(Box::new(socket.context("the socket for gossip is in use")?))
    }
}

struct SealedSocket {
    _reading: AbortOnDropHandle<()>,
    socket: Arc<UdpSocket>,
    seals: Arc<Seals>,
    counting: Arc<AtomicCounters>,
    encoder: Encoder,
    incoming: mpsc::Receiver<RecvOutcome>,
}

impl SealedSocket {
    async fn send_sealed(
        &mut self,
        to: SocketAddr,
        envelope: ChitchatEnvelope,
    ) -> anyhow::Result<usize> {
        // The last message of an exchange only carries a delta, and nothing waits for it.
        if matches!(&envelope.message, ChitchatMessage::Ack { delta } if *delta == Default::default())
        {
            return Ok(0);
        }
        let message = self.encoder.encode(envelope).await?;
        let packets = self.seals.sealer.lock().seal(&message, now_ms())?;
        let mut bytes = 0;
        for packet in packets {
            bytes += self.socket.send_to(&packet, reachable(&self.socket, to)).await?;
            self.counting.sent(packet.len());
        }
        Ok(bytes)
    }
}

#[async_trait]
impl Socket for SealedSocket {
    fn local_addr(&self) -> anyhow::Result<SocketAddr> {
        self.socket.local_addr().context("the socket for gossip has no address")
    }

    // Never fails: chitchat takes an error to mean that the socket is broken for good, but unreachable peers and lost
    // messages are normal in gossip.
    async fn send(
        &mut self,
        to: SocketAddr,
        envelope: ChitchatEnvelope,
    ) -> anyhow::Result<SendOutcome> {
        let sent = self.send_sealed(to, envelope).await;
        let num_bytes_sent = sent.unwrap_or_else(|error| {
            self.counting.send_failed(to, &error);
            0
        });
        Ok(SendOutcome { num_bytes_sent })
    }

    // Cancel safe: chitchat may drop this future at any time without losing a message.
    async fn recv(&mut self) -> anyhow::Result<RecvOutcome> {
        self.incoming.recv().await.context("the gossip receive task has ended")
    }
}

/// Reads packets from the network until chitchat drops the socket.
struct Reader {
    socket: Arc<UdpSocket>,
    seals: Arc<Seals>,
    counting: Arc<AtomicCounters>,
    decoder: Decoder,
    sender: mpsc::Sender<RecvOutcome>,
}

impl Reader {
    async fn run(mut self) {
        let mut buffer = vec![0; LARGEST];
        while !self.sender.is_closed() {
            match self.socket.recv_from(&mut buffer).await {
                Ok((length, from)) => self.take(&buffer[..length], canonical(from)).await,
                Err(error) if is_transient(&error) => {}
                Err(error) => {
                    tracing::warn!(%error, "the socket for gossip cannot be read");
                    tokio::time::sleep(PAUSE).await;
                }
            }
        }
    }

    async fn take(&mut self, packet: &[u8], from_addr: SocketAddr) {
        let opened = self.seals.opener.lock().open(packet, now_ms());
        let message = match opened {
            Ok(message) => message,
            Err(reason) => return self.counting.refused(reason, from_addr),
        };
        self.counting.received(packet.len());
        let Some(message) = message else {
            return;
        };
        match self.decoder.decode(&message).await {
            Ok(Some(envelope)) => {
                let num_bytes_received = message.len();
                let received = RecvOutcome { from_addr, envelope, num_bytes_received };
                if self.sender.try_send(received).is_err() {
                    self.counting.overrun();
                }
            }
            Ok(None) => self.counting.refused(Rejection::Malformed, from_addr),
            Err(error) => tracing::warn!("a gossip message is lost: {error:#}"),
        }
    }
}

/// Returns whether an error of the socket is temporary, such as after a peer has gone.
fn is_transient(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionRefused, ConnectionReset, Interrupted};
    matches!(error.kind(), ConnectionRefused | ConnectionReset | Interrupted)
}

/// Converts an address for this socket: an IPv6 socket needs IPv4 addresses in the mapped form.
fn reachable(socket: &UdpSocket, to: SocketAddr) -> SocketAddr {
    let over_ipv6 = socket.local_addr().is_ok_and(|address| address.is_ipv6());
    match to.ip() {
        IpAddr::V4(ip) if over_ipv6 => SocketAddr::new(ip.to_ipv6_mapped().into(), to.port()),
        _ => to,
    }
}

/// Converts a mapped IPv4 address back to the form that nodes gossip.
fn canonical(from: SocketAddr) -> SocketAddr {
    SocketAddr::new(from.ip().to_canonical(), from.port())
}

fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}
