//! TLS client setup. Clients trust the public certificate authorities (CAs), the system's, and a file's.
//!
//! The public CAs are built in, so a container image needs no certificate store. No process-wide TLS provider
//! is needed.

pub mod expiry;
mod pinned;
#[cfg(feature = "server")]
pub mod server;

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};

use parking_lot::Mutex;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, OtherError, RootCertStore, SignatureScheme,
};
use zeroize::Zeroizing;

pub use self::pinned::pinned;
use crate::{Unusable, text};

/// The public and system CAs, loaded once: there are hundreds and we connect often.
static USUAL: LazyLock<Trusted> =
    LazyLock::new(|| Trusted::usual(rustls_native_certs::load_native_certs().certs));

/// The setting `ca_file`. It is process-wide, like the system's CAs, so that every client uses it.
static CA_FILE: LazyLock<Mutex<Option<CaFile>>> = LazyLock::new(|| Mutex::new(None));

struct CaFile {
    path: PathBuf,
    /// The default CAs plus the file's; `None` until it is read.
    trusted: Option<Trusted>,
}

/// Adds a file's certificates to [the default CAs](Trust::Usual), replacing any earlier file. It is read when
/// the first client is built, so a command that connects to nothing does not need it.
pub fn set_ca_file(path: &Path) {
    *CA_FILE.lock() = Some(CaFile { path: path.to_owned(), trusted: None });
}

/// Reads the file of [`set_ca_file`] now, if there is one.
///
/// # Errors
/// It cannot be read, or holds no certificate that can be used.
pub fn check_ca_file() -> Result<(), Unusable> {
    let is_set = CA_FILE.lock().is_some();
    if is_set { usual().map(drop) } else { Ok(()) }
}

fn usual() -> Result<Trusted, Unusable> {
    match &mut *CA_FILE.lock() {
        None => Ok(USUAL.clone()),
        Some(CaFile { trusted: Some(trusted), .. }) => Ok(trusted.clone()),
        Some(CaFile { path, trusted }) => {
            let read = read_pem(path).and_then(|pem| USUAL.clone().with(&pem));
            let read =
                read.map_err(|why| Unusable(format!("ca_file {} cannot be used: {why}", path.display())))?;
            Ok(trusted.insert(read).clone())
        }
    }
}

/// Trusted CAs, and the certificates that a server may present as its own.
#[derive(Clone)]
struct Trusted {
    roots: RootCertStore,
    given: Arc<[CertificateDer<'static>]>,
}

impl Trusted {
    fn usual(of_machine: Vec<CertificateDer<'static>>) -> Self {
        let mut roots = RootCertStore { roots: webpki_roots::TLS_SERVER_ROOTS.to_vec() };
        // Skips system certificates that cannot be parsed.
        roots.add_parsable_certificates(of_machine.iter().cloned());
        Self { roots, given: of_machine.into() }
    }

    fn with(mut self, pem: &str) -> Result<Self, Unusable> {
        let more = certificates(pem)?;
        more.iter().try_for_each(|certificate| self.roots.add(certificate.clone())).map_err(unusable)?;
        Ok(Self { given: self.given.iter().cloned().chain(more).collect(), ..self })
    }
}

/// The certificates that a client trusts, in PEM: those of CAs, or of the servers themselves.
#[derive(Debug, Clone, Copy, Default)]
pub enum Trust<'a> {
    /// The default: public CAs, the system's CAs, and those of [`set_ca_file`].
    #[default]
    Usual,
    /// Plus these
    Also(&'a str),
    /// Only these.
    Only(&'a str),
}

/// Verifies server certificates.
///
/// Many servers use a self-signed one. `openssl req -x509`, which `ssv-dkg` 3.1's images use too, flags it
/// as a CA, and rustls rejects a CA as a server certificate. We accept it if the system or a file trusts
/// exactly that certificate and it is otherwise valid.
#[derive(Debug)]
struct Verifier {
    authorities: Arc<WebPkiServerVerifier>,
    given: Arc<[CertificateDer<'static>]>,
}

/// Builds a TLS client config. `identity` is the client certificate and key in PEM, for mutual TLS.
///
/// # Errors
/// The certificates or the key cannot be used.
pub fn config(trust: Trust<'_>, identity: Option<&str>) -> Result<ClientConfig, Unusable> {
    let builder = ClientConfig::builder_with_provider(Arc::new(default_provider()));
    let builder = builder.with_safe_default_protocol_versions().map_err(unusable)?;
    let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(Verifier::new(trust)?));
    let Some(pem) = identity else { return Ok(builder.with_no_client_auth()) };
    let key = PrivateKeyDer::from_pem_slice(pem.as_bytes()).map_err(|_| unusable("no secret key in PEM"))?;
    builder.with_client_auth_cert(certificates(pem)?, key).map_err(unusable)
}

/// Builds a TLS client config that also trusts the certificates in `file`.
///
/// # Errors
/// The file cannot be read, or holds no usable certificate.
pub fn client(file: Option<&Path>) -> Result<ClientConfig, Unusable> {
    let Some(path) = file else { return config(Trust::Usual, None) };
    let made = read_pem(path).and_then(|pem| config(Trust::Also(&pem), None));
    made.map_err(|why| Unusable(format!("{} cannot be used for certificates: {why}", path.display())))
}

/// Appends advice to a connection error caused by TLS, for clients that use [the default CAs](Trust::Usual).
pub fn with_advice(why: String) -> String {
    let advice = [
        ("InvalidContentType", "this port has no TLS: use http:// or ws:// instead of https:// or wss://"),
        (
            "UnknownIssuer",
            "for a self-signed certificate or private CA, set SSL_CERT_FILE to the certificate or CA file, or name it in ca_file (CAPSTAN__CA_FILE)",
        ),
        (
            "not valid for name",
            "use a name from the certificate's subjectAltName, or issue one that has this name there",
        ),
    ];
    match advice.iter().find(|(words, _)| why.contains(words)) {
        Some((_, advice)) => format!("{why}: {advice}"),
        None => why,
    }
}

/// Reads a PEM file. For a binary file, suggests converting from DER or PKCS #12.
fn read_pem(path: &Path) -> Result<Zeroizing<String>, Unusable> {
    text::read_pem(path).map_err(|error| match error.kind() == ErrorKind::InvalidData {
        true => Unusable(format!("{error}; if it is DER or PKCS #12, convert it to PEM with openssl")),
        false => unusable(error),
    })
}

fn certificates(pem: &str) -> Result<Vec<CertificateDer<'static>>, Unusable> {
    let all: Vec<_> =
        CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<_, _>>().map_err(unusable)?;
    if all.is_empty() { Err(unusable("it holds no PEM certificate")) } else { Ok(all) }
}

fn unusable(why: impl std::fmt::Display) -> Unusable {
    Unusable(why.to_string())
}

impl Verifier {
    fn new(trust: Trust<'_>) -> Result<Self, Unusable> {
        Self::of(match trust {
            Trust::Usual => usual()?,
            Trust::Also(pem) => usual()?.with(pem)?,
            Trust::Only(pem) => Trusted { roots: RootCertStore::empty(), given: Arc::default() }.with(pem)?,
        })
    }

    fn of(Trusted { roots, given }: Trusted) -> Result<Self, Unusable> {
        let authorities =
            WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::new(default_provider()));
        Ok(Self { authorities: authorities.build().map_err(unusable)?, given })
    }
}

/// Whether the error is that a server presented a CA certificate. rustls checks that after the validity
/// dates.
fn is_ca_used_as_server(error: &Error) -> bool {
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
            Err(error) if is_ca_used_as_server(&error) => {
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

    const OWN: &str = include_str!("../../../tools/test-support/certificates/own.pem");
    const OTHER: &str = include_str!("../../../tools/test-support/certificates/authority.pem");

    /// As `openssl req -x509` makes it, for 127.0.0.1, until 2126.
    #[test]
    fn a_server_is_believed_with_the_certificate_that_was_given_under_its_name_and_in_its_time() {
        let own = certificates(OWN).unwrap().remove(0);
        let is_believed = |given: &str, name: &'static str, year: u64| {
            let now = UnixTime::since_unix_epoch(Duration::from_secs((year - 1970) * 31_556_952));
            let name = ServerName::try_from(name).unwrap();
            Verifier::new(Trust::Only(given)).unwrap().verify_server_cert(&own, &[], &name, &[], now).is_ok()
        };
        assert!(is_believed(OWN, "127.0.0.1", 2030));
        assert!(!is_believed(OTHER, "127.0.0.1", 2030));
        assert!(!is_believed(OWN, "127.0.0.2", 2030));
        assert!(!is_believed(OWN, "127.0.0.1", 2020) && !is_believed(OWN, "127.0.0.1", 2130));
    }

    /// `SSL_CERT_FILE` is how the clients of a node are given one.
    #[test]
    fn a_server_is_believed_with_its_own_certificate_if_the_machine_holds_it() {
        let own = certificates(OWN).unwrap().remove(0);
        let is_believed = |held: &str| {
            let now = UnixTime::since_unix_epoch(Duration::from_secs(60 * 31_556_952));
            let verifier = Verifier::of(Trusted::usual(certificates(held).unwrap())).unwrap();
            verifier
                .verify_server_cert(&own, &[], &ServerName::try_from("127.0.0.1").unwrap(), &[], now)
                .is_ok()
        };
        assert!(is_believed(OWN) && !is_believed(OTHER));
    }
}
