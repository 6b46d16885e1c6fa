//! Mutual TLS between nodes, with configured certificates or with [one from the cluster key](super::derived_tls).

use std::sync::Arc;
use std::time::Duration;

use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::{CertificateError, Error, RootCertStore, ServerConfig};
use tonic::transport::{Certificate, ClientTlsConfig, Endpoint, Identity};

use super::PeersError;
use super::derived_tls::{KeyVerifier, SERVER_NAME, SelfSigned};
use crate::gossip::seal::ClusterKeys;

pub(super) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// A node's configured certificates, as PEM. `Debug` does not show the key.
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
    /// Checks that nodes with the same authorities accept this certificate. Its expiry is ignored.
    pub(super) fn check_chain(&self) -> Result<(), PeersError> {
        let chain = parse_certificates(&self.certificate, "cluster.tls_certificate")?;
        match self.verifier()?.verify_client_cert(&chain[0], &chain[1..], UnixTime::now()) {
            Ok(_)
            | Err(Error::InvalidCertificate(
                CertificateError::Expired
                | CertificateError::ExpiredContext { .. }
                | CertificateError::NotValidYet
                | CertificateError::NotValidYetContext { .. },
            )) => Ok(()),
            Err(error) => Err(PeersError::Tls(format!(
                "the certificate was not issued by an authority in `cluster.tls_ca`: {error}"
            ))),
        }
    }

    fn verifier(&self) -> Result<Arc<dyn ClientCertVerifier>, PeersError> {
        let mut roots = RootCertStore::empty();
        for authority in parse_certificates(&self.authorities, "cluster.tls_ca")? {
            let added = roots.add(authority);
            added.map_err(|error| PeersError::Tls(format!("`cluster.tls_ca`: {error}")))?;
        }
        let provider = Arc::new(default_provider());
        let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider);
        verifier.build().map_err(|error| PeersError::Tls(error.to_string()))
    }
}

/// The settings for both ends of a node's connections.
pub(super) struct TlsSettings {
    pub server: Arc<ServerConfig>,
    client: ClientTlsConfig,
    /// `None` with configured certificates, whose authorities are in `client`.
    key_verifier: Option<Arc<KeyVerifier>>,
}

impl TlsSettings {
    pub(super) fn configured(tls: &PeerTls) -> Result<Self, PeersError> {
        let server = server_config(&tls.certificate, &tls.key, tls.verifier()?)?;
        let mut client = client_config(&tls.certificate, &tls.key)
            .ca_certificate(Certificate::from_pem(&tls.authorities));
        if let Some(name) = &tls.server_name {
            client = client.domain_name(name);
        }
        let settings = Self { server, client, key_verifier: None };
        // Report wrong settings now, not on the first call.
        drop(settings.secure(Endpoint::from_static("https://127.0.0.1:1"))?);
        Ok(settings)
    }

    pub(super) fn derived(keys: &ClusterKeys) -> Result<Self, PeersError> {
        let SelfSigned { certificate, key } = SelfSigned::new(&keys.current)?;
        let verifier = Arc::new(KeyVerifier::new(keys)?);
        let certificate = certificate.as_bytes();
        let key = key.as_bytes();
        Ok(Self {
            server: server_config(certificate, key, Arc::clone(&verifier) as _)?,
            client: client_config(certificate, key).domain_name(SERVER_NAME),
            key_verifier: Some(verifier),
        })
    }

    pub(crate) fn is_derived(&self) -> bool {
        self.key_verifier.is_some()
    }

    pub(crate) fn secure(&self, endpoint: Endpoint) -> Result<Endpoint, PeersError> {
        let client = self.client.clone();
        let secured = match &self.key_verifier {
            Some(verifier) => endpoint.tls_config_with_verifier(client, Arc::clone(verifier) as _),
            None => endpoint.tls_config(client),
        };
        secured.map_err(|error| {
            let source = std::error::Error::source(&error).map(ToString::to_string);
            PeersError::Tls(source.unwrap_or_else(|| error.to_string()))
        })
    }
}

fn client_config(certificate: &[u8], key: &[u8]) -> ClientTlsConfig {
    ClientTlsConfig::new().identity(Identity::from_pem(certificate, key)).timeout(HANDSHAKE_TIMEOUT)
}

/// Both ends prefer AES-GCM, as that is the order of the provider's cipher suites.
fn server_config(
    certificate: &[u8],
    key: &[u8],
    verifier: Arc<dyn ClientCertVerifier>,
) -> Result<Arc<ServerConfig>, PeersError> {
    let chain = parse_certificates(certificate, "cluster.tls_certificate")?;
    // The parser's error may quote the key.
    let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| {
        PeersError::Tls("`cluster.tls_key` has no valid PEM private key".to_owned())
    })?;
    let refused = |error: Error| PeersError::Tls(error.to_string());
    let mut config = ServerConfig::builder_with_provider(Arc::new(default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(refused)?
        .with_client_cert_verifier(verifier)
        .with_single_cert(chain, key)
        .map_err(refused)?;
    config.alpn_protocols = vec![b"h2".to_vec()];
    Ok(Arc::new(config))
}

/// Returns at least one certificate.
fn parse_certificates(
    pem: &[u8],
    setting: &str,
) -> Result<Vec<CertificateDer<'static>>, PeersError> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    let found = found.ok().filter(|found| !found.is_empty());
    found.ok_or_else(|| PeersError::Tls(format!("`{setting}` has no valid PEM certificate")))
}
