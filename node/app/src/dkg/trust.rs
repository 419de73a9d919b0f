//! The certificates that an initiator trusts: the public authorities, those of this machine, and those in a file.

use std::path::Path;
use std::sync::Arc;

use anyhow::Context;
use common::text;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, OtherError, RootCertStore, SignatureScheme,
};

use crate::exit::usage;

/// Checks the certificates of operators.
///
/// Most operators sign their own. By the habit of `openssl req -x509`, which the containers of `ssv-dkg` have too, such a certificate calls itself
/// an authority, and authorities are no servers to the library. One that was given as it is may be both, when everything else about it is right.
#[derive(Debug)]
struct Verifier {
    authorities: Arc<WebPkiServerVerifier>,
    given: Vec<CertificateDer<'static>>,
}

/// A client's side of TLS. In the file are authorities, or certificates of servers.
///
/// # Errors
/// The file cannot be read, or holds no certificate that can be used.
pub fn client(file: Option<&Path>) -> anyhow::Result<ClientConfig> {
    let mut roots = RootCertStore { roots: webpki_roots::TLS_SERVER_ROOTS.to_vec() };
    // Machines have some that cannot be read, and do without them.
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    let mut given = Vec::new();
    if let Some(path) = file {
        given = read(path)?;
        for certificate in &given {
            roots.add(certificate.clone()).map_err(|error| unusable(path, &error))?;
        }
    }
    let authorities = WebPkiServerVerifier::builder(Arc::new(roots)).build()?;
    let verifier = Arc::new(Verifier { authorities, given });
    Ok(ClientConfig::builder().dangerous().with_custom_certificate_verifier(verifier).with_no_client_auth())
}

fn read(path: &Path) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    let pem = text::read_pem(path).with_context(|| format!("cannot read {}", path.display()))?;
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    let certificates = certificates.map_err(|error| unusable(path, &error))?;
    if certificates.is_empty() { Err(unusable(path, &"there is none in it")) } else { Ok(certificates) }
}

fn unusable(path: &Path, why: &dyn std::fmt::Display) -> anyhow::Error {
    usage(format!("{} holds no certificates that can be used: {why}", path.display()))
}

/// Whether nothing is wrong with a certificate but that it calls itself an authority. That is looked at after the dates.
fn is_authority(error: &Error) -> bool {
    let Error::InvalidCertificate(CertificateError::Other(OtherError(cause))) = error else { return false };
    cause.to_string() == "CaUsedAsEndEntity"
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verified =
            self.authorities.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now);
        match verified {
            Err(error) if is_authority(&error) => {
                if !self.given.contains(end_entity) {
                    return Err(CertificateError::UnknownIssuer.into());
                }
                verify_server_name(&ParsedCertificate::try_from(end_entity)?, server_name)?;
                Ok(ServerCertVerified::assertion())
            }
            other => other,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.authorities.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.authorities.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.authorities.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const OWN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cli/certificates/own.pem");
    const OTHER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cli/certificates/authority.pem");

    /// As `openssl req -x509` makes it, for 127.0.0.1, until 2126.
    #[test]
    fn a_server_is_believed_with_the_certificate_that_was_given_under_its_name_and_in_its_time() {
        drop(rustls::crypto::aws_lc_rs::default_provider().install_default());
        let own = read(Path::new(OWN)).unwrap().remove(0);
        let is_believed = |given: &str, name: &'static str, year: u64| {
            let given = read(Path::new(given)).unwrap();
            let mut roots = RootCertStore::empty();
            given.iter().for_each(|certificate| roots.add(certificate.clone()).unwrap());
            let authorities = WebPkiServerVerifier::builder(Arc::new(roots)).build().unwrap();
            let now = UnixTime::since_unix_epoch(Duration::from_secs((year - 1970) * 31_556_952));
            let name = ServerName::try_from(name).unwrap();
            Verifier { authorities, given }.verify_server_cert(&own, &[], &name, &[], now).is_ok()
        };
        assert!(is_believed(OWN, "127.0.0.1", 2030));
        assert!(!is_believed(OTHER, "127.0.0.1", 2030));
        assert!(!is_believed(OWN, "127.0.0.2", 2030));
        assert!(!is_believed(OWN, "127.0.0.1", 2020) && !is_believed(OWN, "127.0.0.1", 2130));
    }
}
