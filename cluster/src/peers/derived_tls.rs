//! TLS between nodes that have no configured certificates.
//!
//! HKDF derives an Ed25519 key from each cluster key. A node presents that of its first key in a self-signed
//! certificate, and accepts a peer that signs the handshake with that of any of its keys. Gossip has the same rule, so
//! nodes can call each other at each step of a [rotation](ClusterKeys). Only the public key of a certificate counts: it
//! does not expire, and no clock is read.

use std::sync::Arc;

use aws_lc_rs::signature::Ed25519KeyPair;
use rcgen::{CertificateParams, KeyPair, PKCS_ED25519, PublicKeyData};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    DigitallySignedStruct, DistinguishedName, Error, OtherError, PeerIncompatible, SignatureScheme,
};

use super::{PeersError, Refusal};
use crate::gossip::seal::{ClusterKey, ClusterKeys};

const PURPOSE: &[u8] = b"aeterna tls 1";
/// TLS needs a name for the server. The proof of each call says which node is meant.
pub(super) const SERVER_NAME: &str = "node.aeterna.invalid";

/// A certificate and its private key, as PEM.
pub(super) struct SelfSigned {
    pub certificate: String,
    pub key: String,
}

impl SelfSigned {
    pub(super) fn new(key: &ClusterKey) -> Result<Self, PeersError> {
        let key = key_pair(key)?;
        let params = CertificateParams::new([SERVER_NAME.to_owned()]);
        let certificate = params.and_then(|params| params.self_signed(&key));
        let certificate = certificate.map_err(|_| PeersError::Library)?;
        Ok(Self { certificate: certificate.pem(), key: key.serialize_pem() })
    }
}

fn key_pair(key: &ClusterKey) -> Result<KeyPair, PeersError> {
    let seed = key.derive(PURPOSE).map_err(|_| PeersError::Library)?;
    let pair = Ed25519KeyPair::from_seed_unchecked(&seed).map_err(|_| PeersError::Library)?;
    let document = pair.to_pkcs8v1().map_err(|_| PeersError::Library)?;
    let encoded = PrivatePkcs8KeyDer::from(document.as_ref());
    KeyPair::from_pkcs8_der_and_sign_algo(&encoded, &PKCS_ED25519).map_err(|_| PeersError::Library)
}

/// Accepts the servers and clients that have one of the cluster's keys.
#[derive(Debug)]
pub(super) struct KeyVerifier {
    public_keys: Vec<Vec<u8>>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl KeyVerifier {
    pub(super) fn new(keys: &ClusterKeys) -> Result<Self, PeersError> {
        let mut public_keys = Vec::new();
        for key in [&keys.current].into_iter().chain(&keys.other) {
            public_keys.push(key_pair(key)?.subject_public_key_info());
        }
        let provider = rustls::crypto::aws_lc_rs::default_provider();
        Ok(Self { public_keys, algorithms: provider.signature_verification_algorithms })
    }

    fn check(&self, certificate: &CertificateDer<'_>) -> Result<(), Error> {
        let presented = ParsedCertificate::try_from(certificate)?.subject_public_key_info();
        if self.public_keys.iter().any(|known| known[..] == presented[..]) {
            return Ok(());
        }
        Err(Error::Other(OtherError(Arc::new(Refusal::Key))))
    }
}

impl ServerCertVerifier for KeyVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check(certificate)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(PeerIncompatible::Tls12NotOfferedOrEnabled.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }
}

impl ClientCertVerifier for KeyVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check(certificate)?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(PeerIncompatible::Tls12NotOfferedOrEnabled.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Later releases must derive the same key. OpenSSL computed this one.
    #[test]
    fn the_derived_key_stays_the_same() {
        let key = key_pair(&ClusterKey::new(&[b'k'; 32]).unwrap()).unwrap();
        assert_eq!(
            key.public_key_pem().lines().nth(1),
            Some("MCowBQYDK2VwAyEAp5cieREy2i6vidQKi/ByQw0seZRvF0jn2xG8lh1LEAw=")
        );
    }
}
