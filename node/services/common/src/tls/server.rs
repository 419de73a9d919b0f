//! A server's certificate, reloaded when its files change: public CAs renew certificates every few weeks.

use std::fmt::Display;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{Error, ServerConfig};

use super::{expiry, read_pem, unusable};
use crate::Unusable;

/// Poll interval for the files.
const INTERVAL: Duration = Duration::from_secs(1);

/// Identifies a file's version: inode, length and change time. `None` if it is missing or not a regular file:
/// a pipe can be read only once.
type FileVersion = Option<(u64, u64, i64, i64)>;

/// The last valid certificate chain and key read from the files.
#[derive(Debug)]
struct Certificate(Mutex<Arc<CertifiedKey>>);

/// Builds a TLS server config that reloads the files until it is dropped; `purpose` is for the log. A thread
/// polls them, so that a hanging disk cannot delay the node's duties.
///
/// # Errors
/// A file cannot be read, or the key does not match the chain.
pub fn config(chain: &Path, key: &Path, purpose: &'static str) -> Result<Arc<ServerConfig>, Unusable> {
    let stamps = [chain, key].map(file_version);
    let certificate = Arc::new(Certificate(Mutex::new(load(chain, key)?)));
    let (followed, chain, key) = (Arc::downgrade(&certificate), chain.to_owned(), key.to_owned());
    thread::Builder::new()
        .name("certificate".to_owned())
        .spawn(move || reload_on_change(&followed, &chain, &key, stamps, purpose))
        .map_err(|error| Unusable(format!("cannot start a thread: {error}; raise the limit of tasks")))?;
    let builder = ServerConfig::builder_with_provider(Arc::new(default_provider()));
    let builder = builder.with_safe_default_protocol_versions().map_err(unusable)?;
    Ok(Arc::new(builder.with_no_client_auth().with_cert_resolver(certificate)))
}

/// Validates certificate and key.
///
/// # Errors
/// As [`config`].
pub fn check(chain: &Path, key: &Path) -> Result<(), Unusable> {
    read(chain, key).map(drop)
}

impl ResolvesServerCert for Certificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.0.lock()))
    }
}

/// Reloads the files when they change. Retries bad files, but warns once.
fn reload_on_change(
    certificate: &Weak<Certificate>,
    chain: &Path,
    key: &Path,
    mut served: [FileVersion; 2],
    purpose: &str,
) {
    let mut warned = served;
    loop {
        thread::sleep(INTERVAL);
        let Some(certificate) = certificate.upgrade() else { return };
        let now = [chain, key].map(file_version);
        if now == served || now.contains(&None) {
            continue;
        }
        match load(chain, key) {
            Ok(renewed) => {
                tracing::info!(file = %chain.display(), "serving a renewed certificate for {purpose}");
                *certificate.0.lock() = renewed;
                served = now;
            }
            Err(error) if now != warned => {
                tracing::warn!("{error:#}: still serving the previous certificate");
                warned = now;
            }
            Err(_) => {}
        }
    }
}

/// Loads the pair and notes expiry.
fn load(chain: &Path, key: &Path) -> Result<Arc<CertifiedKey>, Unusable> {
    let pair = read(chain, key)?;
    pair.cert.iter().take(1).for_each(|certificate| expiry::record_der(chain, certificate));
    Ok(pair)
}

fn file_version(path: &Path) -> FileVersion {
    let file = path.metadata().ok().filter(std::fs::Metadata::is_file)?;
    Some((file.ino(), file.len(), file.ctime(), file.ctime_nsec()))
}

fn read(certificates: &Path, key: &Path) -> Result<Arc<CertifiedKey>, Unusable> {
    let unusable = |path: &Path, why: &dyn Display| {
        Unusable(format!("{} cannot be used for HTTPS: {why}", path.display()))
    };
    let read = |path| read_pem(path).map_err(|error| unusable(path, &error));
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(read(certificates)?.as_bytes()).collect();
    let chain = chain.map_err(|error| unusable(certificates, &error))?;
    if chain.is_empty() {
        return Err(unusable(certificates, &"no certificate found in the file"));
    }
    let pem = read(key)?;
    if pem.contains("BEGIN ENCRYPTED") || pem.contains(",ENCRYPTED") {
        return Err(unusable(key, &"the key is encrypted: decrypt it with `openssl pkey`"));
    }
    let secret = PrivateKeyDer::from_pem_slice(pem.as_bytes()).map_err(|_| {
        unusable(key, &"no private key found in the file: expected PEM (PKCS #8, PKCS #1 or SEC1)")
    })?;
    CertifiedKey::from_der(chain, secret, &default_provider()).map(Arc::new).map_err(|error| {
        let (path, advice) = if matches!(error, Error::InconsistentKeys(_)) {
            (certificates, "the first certificate in the file must be that of the key")
        } else if matches!(error, Error::InvalidCertificate(_)) {
            (certificates, "it must be X.509 version 3: issue it with a subjectAltName")
        } else {
            (key, "use RSA of 2,048 to 8,192 bits, ECDSA on a NIST curve, or Ed25519")
        };
        unusable(path, &format_args!("{error}; {advice}"))
    })
}
