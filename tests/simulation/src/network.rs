//! Connects nodes through turmoil's network, which can lose, delay and reorder packets and separate nodes.
//!
//! A node's host in turmoil only carries its packets. The node itself runs in a separate runtime ([`crate::machine`]),
//! so that it can be paused or have a wrong clock while its packets are on their way.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use turmoil::net::UdpSocket;

const PORT: u16 = 8081;
const MAX_PACKET: usize = 1 << 20;

#[derive(Clone, Debug)]
pub(crate) struct Packet {
    pub to: usize,
    pub bytes: Bytes,
}

/// A node's connection to the network, which survives its crashes.
pub(crate) struct Link {
    outgoing: UnboundedSender<Packet>,
    /// `None` while the node is down.
    incoming: Mutex<Option<UnboundedSender<Bytes>>>,
    /// The nodes that this one's calls do not reach. Its heartbeats and answers do.
    pub blocked: Mutex<BTreeSet<usize>>,
}

impl Link {
    pub(crate) fn send(&self, packet: Packet) {
        // The receiver exists until the simulation ends.
        let _ = self.outgoing.send(packet);
    }

    /// Starts to receive packets, in place of the previous receiver.
    pub(crate) fn listen(&self) -> UnboundedReceiver<Bytes> {
        let (sender, receiver) = unbounded_channel();
        *self.incoming.lock() = Some(sender);
        receiver
    }

    pub(crate) fn unplug(&self) {
        *self.incoming.lock() = None;
    }

    fn deliver(&self, bytes: Bytes) {
        if let Some(incoming) = &*self.incoming.lock() {
            let _ = incoming.send(bytes);
        }
    }
}

/// Returns a node's host name in turmoil, which is also its name in the cluster.
pub(crate) fn host_name(number: usize) -> String {
    format!("node-{number}")
}

pub(crate) fn connect(simulation: &mut turmoil::Sim<'_>, nodes: usize) -> Vec<Arc<Link>> {
    let mut links = Vec::new();
    for number in 0..nodes {
        let (outgoing, packets) = unbounded_channel();
        let link =
            Arc::new(Link { outgoing, incoming: Mutex::default(), blocked: Mutex::default() });
        links.push(Arc::clone(&link));
        let packets = Mutex::new(Some(packets));
        simulation.host(host_name(number), move || {
            let packets = packets.lock().take();
            carry(nodes, packets, Arc::clone(&link))
        });
    }
    links
}

async fn carry(
    nodes: usize,
    packets: Option<UnboundedReceiver<Packet>>,
    link: Arc<Link>,
) -> turmoil::Result {
    let mut packets = packets.ok_or("the network is never restarted")?;
    let socket = UdpSocket::bind((IpAddr::V4(Ipv4Addr::UNSPECIFIED), PORT)).await?;
    let addresses: Vec<IpAddr> =
        (0..nodes).map(|number| turmoil::lookup(host_name(number))).collect();
    let mut buffer = vec![0; MAX_PACKET];
    loop {
        tokio::select! {
            biased;
            packet = packets.recv() => {
                let Some(Packet { to, bytes }) = packet else { return Ok(()) };
                if let Some(address) = addresses.get(to) {
                    socket.send_to(&bytes, (*address, PORT)).await?;
                }
            }
            received = socket.recv_from(&mut buffer) => {
                let (length, _) = received?;
                link.deliver(Bytes::copy_from_slice(&buffer[..length]));
            }
        }
    }
}
