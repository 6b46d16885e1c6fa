//! Certificates for calls between nodes. Changed files are loaded without a restart and used for
//! new connections in both directions. Files that do not match each other, such as in the middle of
//! a renewal, are ignored.

use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use aeterna_cluster::peers::{PeerTls, Peers};
use futures_util::Stream;
use futures_util::StreamExt;
use parking_lot::RwLock;
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::crypto::{CryptoProvider, aws_lc_rs};
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::server::danger::ClientCertVerifier;
use tokio_rustls::rustls::{CertificateError, Error, RootCertStore, ServerConfig};
use tokio_rustls::server::TlsStream;
use tonic::transport::server::TcpIncoming;

use super::start::{self, StartError};
use crate::certificates::{self, Purpose, reload};
use crate::config::Config;

const HANDSHAKE: Duration = Duration::from_secs(5);
const HANDSHAKES: usize = 256;
/// Pause after a failed accept, such as for a lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

pub struct NodeCertificates {
    current: RwLock<(PeerTls, TlsAcceptor)>,
}

impl NodeCertificates {
    pub fn new(tls: PeerTls) -> Result<Arc<Self>, StartError> {
        let parsed = Parsed::of(&tls).map_err(StartError::Calls)?;
        let acceptor = parsed.acceptor().map_err(|error| StartError::Calls(error.to_string()))?;
        parsed.note();
        Ok(Arc::new(Self { current: RwLock::new((tls, acceptor)) }))
    }

    fn acceptor(&self) -> TlsAcceptor {
        self.current.read().1.clone()
    }

    fn refresh(
        &self,
        read: Result<Option<PeerTls>, StartError>,
        peers: &Peers,
    ) -> Result<(), String> {
        let Some(tls) = read.map_err(|error| error.to_string())? else { return Ok(()) };
        if self.current.read().0 == tls {
            return Ok(());
        }
        let parsed = Parsed::of(&tls)?;
        parsed.check_chain().map_err(|error| {
            format!("the certificate was not issued by an authority in `cluster.tls_ca`: {error}")
        })?;
        let acceptor = parsed.acceptor().map_err(|error| error.to_string())?;
        peers.renew_tls(tls.clone()).map_err(|error| error.to_string())?;
        parsed.note();
        *self.current.write() = (tls, acceptor);
        tracing::info!("loaded the new certificate for calls between nodes");
        Ok(())
    }

    /// Returns the connections of other nodes that have presented a valid certificate. Handshakes
    /// run concurrently, so a slow one does not delay others.
    pub fn accept(
        self: Arc<Self>,
        mut incoming: TcpIncoming,
    ) -> impl Stream<Item = io::Result<TlsStream<TcpStream>>> + use<> {
        let (accepted, streams) = mpsc::channel(HANDSHAKES);
        tokio::spawn(async move {
            let places = Arc::new(Semaphore::new(HANDSHAKES));
            loop {
                // The semaphore is never closed.
                let Ok(place) = Arc::clone(&places).acquire_owned().await else { return };
                let next = tokio::select! {
                    next = incoming.next() => next,
                    () = accepted.closed() => return,
                };
                let stream = match next {
                    Some(Ok(stream)) => stream,
                    Some(Err(error)) => {
                        tracing::warn!(%error, "cannot accept a call of another node");
                        sleep(ACCEPT_PAUSE).await;
                        continue;
                    }
                    None => return,
                };
                let (acceptor, accepted) = (self.acceptor(), accepted.clone());
                tokio::spawn(async move {
                    match timeout(HANDSHAKE, acceptor.accept(stream)).await {
                        Ok(Ok(stream)) => _ = accepted.send(stream).await,
                        Ok(Err(error)) => tracing::debug!(%error, "a TLS handshake failed"),
                        Err(_) => tracing::debug!("a TLS handshake took too long"),
                    }
                    drop(place);
                });
            }
        });
        futures_util::stream::unfold(streams, async |mut streams| {
            streams.recv().await.map(|stream| (Ok(stream), streams))
        })
    }
}

/// Reloads changed files until the node has ended.
pub async fn follow(certificates: Weak<NodeCertificates>, peers: Weak<Peers>, config: Config) {
    let refresh = || {
        let (certificates, peers) = (certificates.upgrade()?, peers.upgrade()?);
        Some(certificates.refresh(start::tls(&config), &peers))
    };
    reload::poll("cannot use the new certificate for calls between nodes", refresh).await;
}

struct Parsed {
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    verifier: Arc<dyn ClientCertVerifier>,
    provider: Arc<CryptoProvider>,
}

impl Parsed {
    fn of(tls: &PeerTls) -> Result<Self, String> {
        let provider = Arc::new(aws_lc_rs::default_provider());
        let certificates = |pem: &[u8], setting: &str| {
            let found = reload::parse_certificates(pem);
            found.ok_or_else(|| format!("`{setting}` has no valid PEM certificate"))
        };
        let chain = certificates(&tls.certificate, "cluster.tls_certificate")?;
        let key = reload::parse_key(&tls.key)
            .ok_or_else(|| "`cluster.tls_key` has no valid PEM private key".to_owned())?;
        let mut roots = RootCertStore::empty();
        for authority in certificates(&tls.authorities, "cluster.tls_ca")? {
            roots.add(authority).map_err(|error| format!("`cluster.tls_ca`: {error}"))?;
        }
        let verifier = WebPkiClientVerifier::builder_with_provider(roots.into(), provider.clone());
        let verifier = verifier.build().map_err(|error| error.to_string())?;
        Ok(Self { chain, key, verifier, provider })
    }

    /// Checks that nodes with the same authorities accept this certificate. Its expiry is ignored
    /// here.
    fn check_chain(&self) -> Result<(), Error> {
        let (own, between) = self.chain.split_first().ok_or(Error::NoCertificatesPresented)?;
        match self.verifier.verify_client_cert(own, between, UnixTime::now()) {
            Err(Error::InvalidCertificate(
                CertificateError::Expired
                | CertificateError::ExpiredContext { .. }
                | CertificateError::NotValidYet
                | CertificateError::NotValidYetContext { .. },
            )) => Ok(()),
            verified => verified.map(drop),
        }
    }

    fn acceptor(&self) -> Result<TlsAcceptor, Error> {
        let mut config = ServerConfig::builder_with_provider(self.provider.clone())
            .with_safe_default_protocol_versions()?
            .with_client_cert_verifier(Arc::clone(&self.verifier))
            .with_single_cert(self.chain.clone(), self.key.clone_key())?;
        config.alpn_protocols = vec![b"h2".to_vec()];
        Ok(TlsAcceptor::from(Arc::new(config)))
    }

    fn note(&self) {
        certificates::note(Purpose::Nodes, self.chain.first(), &self.provider);
    }
}

#[cfg(test)]
mod tests {
    use aeterna_cluster::peers::{PeersConfig, system_clock};
    use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};

    use super::*;

    fn peer_tls() -> PeerTls {
        let authority_key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let authority = params.self_signed(&authority_key).unwrap().pem();
        let issuer = Issuer::new(params, authority_key);
        let key = KeyPair::generate().unwrap();
        let params = CertificateParams::new(vec!["node.test".to_owned()]).unwrap();
        PeerTls {
            authorities: authority.into_bytes(),
            certificate: params.signed_by(&key, &issuer).unwrap().pem().into_bytes(),
            key: key.serialize_pem().into_bytes(),
            server_name: Some("node.test".to_owned()),
        }
    }

    #[tokio::test]
    async fn half_of_a_renewal_changes_nothing() {
        let (old, new) = (peer_tls(), peer_tls());
        let peers = Peers::new(&PeersConfig {
            cluster: uuid::Uuid::from_u128(1),
            name: "node-1".parse().unwrap(),
            keys: None,
            tls: Some(old.clone()),
            connect_timeout: Duration::from_secs(1),
            clock: system_clock(),
        });
        let (peers, certificates) = (peers.unwrap(), NodeCertificates::new(old.clone()).unwrap());
        let cut = new.certificate[..new.certificate.len() / 2].to_vec();
        for (what, half) in [
            ("PEM certificate", PeerTls { certificate: cut, ..new.clone() }),
            ("PEM certificate", PeerTls { authorities: Vec::new(), ..new.clone() }),
            ("private key", PeerTls { key: Vec::new(), ..new.clone() }),
            ("authority", PeerTls { authorities: old.authorities.clone(), ..new.clone() }),
            ("authority", PeerTls { authorities: new.authorities.clone(), ..old.clone() }),
            ("keys may not be consistent", PeerTls { key: old.key.clone(), ..new.clone() }),
        ] {
            let refused = certificates.refresh(Ok(Some(half)), &peers).unwrap_err();
            assert!(refused.contains(what), "{what}: {refused}");
            assert_eq!(certificates.current.read().0, old);
        }
        certificates.refresh(Ok(Some(new.clone())), &peers).unwrap();
        assert_eq!(certificates.current.read().0, new);
    }
}
