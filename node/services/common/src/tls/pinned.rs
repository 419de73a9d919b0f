//! Certificate pinning: trusts only the certificate in the server's own file.
//!
//! A command reaches its node at a local address, which no public CA certifies.

use std::path::PathBuf;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, Error, SignatureScheme};

use super::{certificates, read_pem, unusable};
use crate::Unusable;

#[derive(Debug)]
struct Pinned {
    file: Option<PathBuf>,
    algorithms: WebPkiSupportedAlgorithms,
}

/// Builds a TLS client config that trusts only the first certificate in `file`, ignoring its names and dates;
/// with `None`, no server. The file is read at each handshake, since it may be renewed.
///
/// # Errors
/// TLS cannot be set up.
pub fn pinned(file: Option<PathBuf>) -> Result<ClientConfig, Unusable> {
    let provider = Arc::new(default_provider());
    let verifier = Arc::new(Pinned { file, algorithms: provider.signature_verification_algorithms });
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    Ok(builder
        .map_err(unusable)?
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_no_client_auth())
}

impl ServerCertVerifier for Pinned {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let file =
            self.file.as_deref().ok_or_else(|| Error::General("no certificate is configured".to_owned()))?;
        let shown = file.display();
        let chain = read_pem(file).and_then(|pem| certificates(&pem));
        let chain =
            chain.map_err(|why| Error::General(format!("cannot read the certificate {shown}: {why}")))?;
        if chain.first().is_some_and(|own| own == end_entity) {
            return Ok(ServerCertVerified::assertion());
        }
        Err(Error::General(format!(
            "the server's certificate is not that of {shown}: after a renewal try again, or see its log"
        )))
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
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
        self.algorithms.supported_schemes()
    }
}
