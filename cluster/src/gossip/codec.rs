//! Converts chitchat's messages to bytes and back.
//!
//! chitchat does not export its encoding; only its UDP socket applies it. So that socket serves as a codec here, over
//! loopback and within this process. To encode, it sends a message to one of our sockets; to decode, one of our sockets
//! sends bytes to it. Datagrams of other processes are ignored: our sockets are connected, so the kernel drops
//! datagrams from other senders, and for chitchat's socket the sender's address is compared.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use chitchat::transport::{Socket, UdpSocket as ChitchatSocket};
use chitchat::{ChitchatEnvelope, ChitchatMessage, ProtocolVersion};
use tokio::time::{Instant, sleep, timeout};

/// The largest UDP payload over IPv4, and so chitchat's largest message.
pub const LARGEST_MESSAGE: usize = 65_507;
/// Time after which a datagram within this machine counts as lost.
const WAIT: Duration = Duration::from_millis(500);
/// Interval between attempts to read. The datagram has nearly always arrived when the send returns, so our sockets are
/// read without waiting for readiness.
const RETRY_INTERVAL: Duration = Duration::from_millis(1);
const LOOPBACK: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

pub struct Encoder {
    chitchat: ChitchatSocket,
    ours: UdpSocket,
    our_address: SocketAddr,
    buffer: Vec<u8>,
}

impl Encoder {
    pub async fn open() -> anyhow::Result<Self> {
        let chitchat = ChitchatSocket::open(LOOPBACK).await?;
        let (ours, our_address) = connected_to(&chitchat)?;
        Ok(Self { chitchat, ours, our_address, buffer: vec![0; LARGEST_MESSAGE + 1] })
    }

    pub async fn encode(&mut self, envelope: ChitchatEnvelope) -> anyhow::Result<&[u8]> {
        // Discard datagrams that arrived too late for an earlier call.
        while self.ours.recv(&mut self.buffer).is_ok() {}
        let sent = self.chitchat.send(self.our_address, envelope).await?.num_bytes_sent;
        let started = Instant::now();
        let length = loop {
            match self.ours.recv(&mut self.buffer) {
                Ok(length) => break length,
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Err(error) => return Err(error.into()),
            }
            if started.elapsed() > WAIT {
                bail!("a datagram was lost within this machine");
            }
            sleep(RETRY_INTERVAL).await;
        };
        ensure!(length == sent, "{sent} bytes were sent within this machine and {length} came");
        Ok(&self.buffer[..length])
    }
}

/// Decodes messages by sending them to chitchat's socket.
///
/// chitchat's socket silently drops what it cannot decode. So each message is followed by a marker, a valid message
/// from another socket. When the marker arrives first, the message was invalid.
pub struct Decoder {
    chitchat: ChitchatSocket,
    ours: UdpSocket,
    our_address: SocketAddr,
    marks: UdpSocket,
    marks_address: SocketAddr,
    mark: Vec<u8>,
}

impl Decoder {
    pub async fn open() -> anyhow::Result<Self> {
        let chitchat = ChitchatSocket::open(LOOPBACK).await?;
        let (ours, our_address) = connected_to(&chitchat)?;
        let (marks, marks_address) = connected_to(&chitchat)?;
        let message = ChitchatMessage::BadCluster;
        let mark = ChitchatEnvelope { version: ProtocolVersion::V0, message };
        let mark = Encoder::open().await?.encode(mark).await?.to_vec();
        Ok(Self { chitchat, ours, our_address, marks, marks_address, mark })
    }

    /// Decodes a message; `None` if the bytes are not valid.
    ///
    /// # Errors
    /// When a datagram is lost within this machine. The decoder can still be used.
    pub async fn decode(&mut self, message: &[u8]) -> anyhow::Result<Option<ChitchatEnvelope>> {
        if message.len() > LARGEST_MESSAGE {
            return Ok(None);
        }
        match timeout(WAIT, self.pass_through(message)).await {
            Ok(decoded) => decoded,
            Err(_) => {
                // Open new sockets, so that a late datagram is not mistaken for the next message.
                *self = Self::open().await?;
                bail!("a datagram was lost within this machine")
            }
        }
    }

    async fn pass_through(&mut self, message: &[u8]) -> anyhow::Result<Option<ChitchatEnvelope>> {
        self.ours.send(message)?;
        self.marks.send(&self.mark)?;
        let mut decoded = None;
        loop {
            let received = self.chitchat.recv().await?;
            if received.from_addr == self.our_address {
                decoded = Some(received.envelope);
            } else if received.from_addr == self.marks_address {
                return Ok(decoded);
            }
        }
    }
}

fn connected_to(chitchat: &ChitchatSocket) -> anyhow::Result<(UdpSocket, SocketAddr)> {
    let ours = UdpSocket::bind(LOOPBACK).context("loopback has no socket for gossip")?;
    ours.set_nonblocking(true)?;
    ours.connect(chitchat.local_addr()?)?;
    let address = ours.local_addr()?;
    Ok((ours, address))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bad_cluster(version: ProtocolVersion) -> ChitchatEnvelope {
        ChitchatEnvelope { version, message: ChitchatMessage::BadCluster }
    }

    #[tokio::test]
    async fn messages_round_trip_and_invalid_bytes_are_dropped() {
        let mut encoder = Encoder::open().await.unwrap();
        let mut decoder = Decoder::open().await.unwrap();
        let good = encoder.encode(bad_cluster(ProtocolVersion::V1)).await.unwrap().to_vec();
        let huge = vec![0; LARGEST_MESSAGE + 1];
        for _ in 0..3 {
            for bad in [&b""[..], b"GET / HTTP/1.1\r\n\r\n", &good[..1], &[255; 65_507], &huge] {
                assert_eq!(decoder.decode(bad).await.unwrap(), None);
            }
            let message = decoder.decode(&good).await.unwrap();
            assert_eq!(message, Some(bad_cluster(ProtocolVersion::V1)));
        }
    }

    #[tokio::test]
    async fn datagrams_of_other_processes_are_ignored() {
        let mut encoder = Encoder::open().await.unwrap();
        let mut decoder = Decoder::open().await.unwrap();
        let good = encoder.encode(bad_cluster(ProtocolVersion::V0)).await.unwrap().to_vec();
        let stranger = UdpSocket::bind(LOOPBACK).unwrap();
        let to = decoder.chitchat.local_addr().unwrap();
        stranger.send_to(&good, to).unwrap();
        assert_eq!(decoder.decode(b"no message").await.unwrap(), None);
        stranger.send_to(b"stranger", encoder.our_address).unwrap();
        let bytes = encoder.encode(bad_cluster(ProtocolVersion::V0)).await.unwrap();
        assert_eq!(bytes, good);
    }
}
