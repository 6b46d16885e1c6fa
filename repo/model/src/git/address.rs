//! The network address of a remote, by which its credential is selected.

use aeterna_access::credential::{self, Protocol};

use super::RemoteUrl;
use super::percent::decode;

#[derive(Clone, Debug)]
pub struct Address {
    protocol: Protocol,
    pub host: String,
    pub port: Option<u16>,
    pub path: String,
}

impl Address {
    pub fn remote(&self) -> credential::Remote<'_> {
        let Self { protocol, host, port, path } = self;
        credential::Remote { protocol: *protocol, host, port: *port, path }
    }
}

impl RemoteUrl {
    /// Returns the network address; `None` for local folders.
    pub fn address(&self) -> Option<Address> {
        Some(match self {
            Self::Http(url) => Address {
                protocol: if url.scheme() == "http" { Protocol::Http } else { Protocol::Https },
                host: url.host_str()?.to_owned(),
                port: url.port(),
                path: String::from_utf8_lossy(&decode(url.path())).into_owned(),
            },
            Self::Ssh(ssh) => Address {
                protocol: Protocol::Ssh,
                host: ssh.host.clone(),
                port: ssh.port,
                path: ssh.path.clone(),
            },
            Self::Local(_) => return None,
        })
    }
}
