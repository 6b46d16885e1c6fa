//! Free ports for servers that cannot choose their own. Another program may take a port before the server binds it, so
//! callers should retry if that matters.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Ports outside the ranges from which systems assign free ones: from 32,768 on Linux, and from 49,152 by RFC 6335.
const PORTS: Range<u16> = 20_000..32_000;
/// Ports for the servers of the test runner, which start while tests rely on their own ports staying free.
const RUNNER_PORTS: Range<u16> = 16_000..20_000;
/// Distance between the first ports that two processes try.
const PORTS_PER_PROCESS: u32 = 128;

/// Returns a loopback address at which nothing listens. The port is outside the ephemeral range, so the system does not
/// assign it to another socket.
pub fn free_address() -> io::Result<SocketAddr> {
    let [port] = free_ports()?;
    Ok((Ipv4Addr::LOCALHOST, port).into())
}

pub fn free_address_on(ip: IpAddr) -> io::Result<SocketAddr> {
    TcpListener::bind((ip, 0))?.local_addr()
}

/// Returns loopback ports that are free for TCP and UDP and that this process has not used before.
pub fn free_ports<const N: usize>() -> io::Result<[u16; N]> {
    free_ports_in(&PORTS)
}

/// Like [`free_ports`], but never returns a port that [`free_ports`] gives to a test.
pub fn free_runner_ports<const N: usize>() -> io::Result<[u16; N]> {
    free_ports_in(&RUNNER_PORTS)
}

fn free_ports_in<const N: usize>(range: &Range<u16>) -> io::Result<[u16; N]> {
    static TRIED: AtomicUsize = AtomicUsize::new(0);
    let first = std::process::id().wrapping_mul(PORTS_PER_PROCESS) as usize;
    let mut ports = [0; N];
    for port in &mut ports {
        *port = std::iter::repeat_with(|| TRIED.fetch_add(1, Relaxed))
            .take(range.len())
            .filter_map(|tried| range.clone().nth((first + tried) % range.len()))
            .find(|port| is_free(*port))
            .ok_or_else(|| {
                io::Error::other(format!("no port of 127.0.0.1 from {range:?} is free"))
            })?;
    }
    Ok(ports)
}

fn is_free(port: u16) -> bool {
    let address = (Ipv4Addr::LOCALHOST, port);
    UdpSocket::bind(address).is_ok() && TcpListener::bind(address).is_ok()
}
