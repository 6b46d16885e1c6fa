//! Mutual TLS between nodes: builds tonic's server and client settings from a node's certificates.

use tonic::transport::{Certificate, ClientTlsConfig, Identity, ServerTlsConfig};

/// A node's certificates, as PEM. `Debug` does not show the key.
#[derive(Clone, PartialEq, Eq, derive_more::Debug)]
#[debug("PeerTls {{ server_name: {server_name:?}, .. }}")]
pub struct PeerTls {
    /// Authorities that must have issued a peer's certificate.
    pub authorities: Vec<u8>,
    /// This node's certificate, followed by the intermediate ones.
    pub certificate: Vec<u8>,
    pub key: Vec<u8>,
    /// The name in every node's certificate; `None` if each certificate has the node's address.
    pub server_name: Option<String>,
}

impl PeerTls {
    pub(super) fn client(&self) -> ClientTlsConfig {
        let config = ClientTlsConfig::new()
            .ca_certificate(Certificate::from_pem(&self.authorities))
            .identity(Identity::from_pem(&self.certificate, &self.key));
        match &self.server_name {
            Some(name) => config.domain_name(name),
            None => config,
        }
    }

    /// Returns the server's configuration, which refuses callers without a certificate.
    pub fn server(&self) -> ServerTlsConfig {
        ServerTlsConfig::new()
            .identity(Identity::from_pem(&self.certificate, &self.key))
            .client_ca_root(Certificate::from_pem(&self.authorities))
            .client_auth_optional(false)
    }
}
