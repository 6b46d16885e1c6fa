//! Tells systemd that the service has started, so that a command after `systemctl start` finds the server.

use std::io;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

/// A node may wait for its database or its bucket without limit. After this time it counts as started, or systemd
/// would end it.
const MAX_START_TIME: Duration = Duration::from_secs(30);

/// Does nothing unless systemd has started the process. A second report has no effect.
pub(super) fn report_started() {
    let Ok(name) = std::env::var("NOTIFY_SOCKET") else { return };
    let send = || {
        let socket = UnixDatagram::unbound()?;
        socket.set_nonblocking(true)?;
        socket.send_to_addr(b"READY=1", &address(&name)?)
    };
    if let Err(error) = send() {
        tracing::warn!(%error, socket = name, "cannot tell systemd that the server has started");
    }
}

pub(super) async fn report_slow_start() {
    tokio::time::sleep(MAX_START_TIME).await;
    report_started();
}

fn address(name: &str) -> io::Result<SocketAddr> {
    #[cfg(target_os = "linux")]
    if let Some(name) = name.strip_prefix('@') {
        use std::os::linux::net::SocketAddrExt;
        return SocketAddr::from_abstract_name(name);
    }
    SocketAddr::from_pathname(name)
}
