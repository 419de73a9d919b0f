//! Mutual TLS; `capstan signer` accepts version 1.3 only. Each side trusts the authorities of one file, and
//! never those of the system.

use std::sync::Arc;

use rustls::client::Resumption;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::version::TLS13;
use rustls::{ClientConfig, RootCertStore, ServerConfig};

/// PEM texts for mutual TLS.
pub struct Tls<'a> {
    /// The CAs of the other side's certificate.
    pub authorities: &'a str,
    /// Our certificate (chain).
    pub certificate: &'a str,
    /// Its secret key.
    pub key: &'a str,
}

/// A bad TLS file or key pair.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// In [`Tls::authorities`].
    #[error("holds no usable PEM certificate")]
    Authorities,
    /// In [`Tls::certificate`].
    #[error("holds no PEM certificate")]
    Certificate,
    /// In [`Tls::key`].
    #[error("holds no unencrypted PEM key")]
    Key,
    /// A bad certificate/key pair.
    #[error("must be an X.509 version 3 certificate for the given key ({0})")]
    Pair(#[from] rustls::Error),
}

impl Tls<'_> {
    /// A signer's config, which requires client certificates.
    ///
    /// # Errors
    /// [`TlsError`].
    pub fn server(&self) -> Result<Arc<ServerConfig>, TlsError> {
        let provider = Arc::new(default_provider());
        let verifier =
            WebPkiClientVerifier::builder_with_provider(self.roots()?, Arc::clone(&provider)).build();
        let (chain, key) = self.own()?;
        let mut config = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])?
            .with_client_cert_verifier(verifier.map_err(|_| TlsError::Authorities)?)
            .with_single_cert(chain, key)?;
        // A resumed session would not notice that a certificate has expired.
        config.send_tls13_tickets = 0;
        Ok(Arc::new(config))
    }

    /// Node setup.
    ///
    /// # Errors
    /// [`TlsError`].
    pub fn client(&self) -> Result<Arc<ClientConfig>, TlsError> {
        let (roots, (chain, key)) = (self.roots()?, self.own()?);
        let mut config = ClientConfig::builder_with_provider(Arc::new(default_provider()))
            // A web3signer may only have TLS 1.2.
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_client_auth_cert(chain, key)?;
        config.resumption = Resumption::disabled();
        Ok(Arc::new(config))
    }

    fn roots(&self) -> Result<Arc<RootCertStore>, TlsError> {
        let mut roots = RootCertStore::empty();
        for authority in certificates(self.authorities).ok_or(TlsError::Authorities)? {
            roots.add(authority).map_err(|_| TlsError::Authorities)?;
        }
        Ok(Arc::new(roots))
    }

    fn own(&self) -> Result<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>), TlsError> {
        let chain = certificates(self.certificate).ok_or(TlsError::Certificate)?;
        Ok((chain, PrivateKeyDer::from_pem_slice(self.key.as_bytes()).map_err(|_| TlsError::Key)?))
    }
}

fn certificates(pem: &str) -> Option<Vec<CertificateDer<'static>>> {
    CertificateDer::pem_slice_iter(pem.as_bytes())
        .collect::<Result<Vec<_>, _>>()
        .ok()
        .filter(|all| !all.is_empty())
}
