//! A server's certificate, read again when its files change: public authorities renew theirs every few weeks.

use std::fmt::Display;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::thread;
use std::time::Duration;

use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{Error, ServerConfig};

use super::{expiry, read_pem, unusable};
use crate::Unusable;
use crate::sync::Mutex;

/// How often the files are looked at.
const INTERVAL: Duration = Duration::from_secs(1);

/// Tells one content of a file from the next: inode, length and time of the last change. `None` for what is missing, or is no regular
/// file: a pipe can be read only once.
type Stamp = Option<(u64, u64, i64, i64)>;

/// A certificate chain and its key, as their files last held a usable pair.
#[derive(Debug)]
struct Certificate(Mutex<Arc<CertifiedKey>>);

/// A server's side of TLS. It follows the files until it is dropped, and names its `purpose` in the log. That
/// takes a thread: a disk that hangs must not hold up the node's duties.
///
/// # Errors
/// A file cannot be read, or the two do not belong together.
pub fn config(chain: &Path, key: &Path, purpose: &'static str) -> Result<Arc<ServerConfig>, Unusable> {
    let stamps = [chain, key].map(stamp);
    let certificate = Arc::new(Certificate(Mutex::new(take(chain, key)?)));
    let (followed, chain, key) = (Arc::downgrade(&certificate), chain.to_owned(), key.to_owned());
    thread::Builder::new()
        .name("certificate".to_owned())
        .spawn(move || follow(&followed, &chain, &key, stamps, purpose))
        .map_err(|error| Unusable(format!("cannot start a thread: {error}; raise the limit of tasks")))?;
    let builder = ServerConfig::builder_with_provider(Arc::new(default_provider()));
    let builder = builder.with_safe_default_protocol_versions().map_err(unusable)?;
    Ok(Arc::new(builder.with_no_client_auth().with_cert_resolver(certificate)))
}

/// Whether the files can be served.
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

/// Files that cannot be used are tried again and again, and warned of once.
fn follow(certificate: &Weak<Certificate>, chain: &Path, key: &Path, mut served: [Stamp; 2], purpose: &str) {
    let mut warned = served;
    loop {
        thread::sleep(INTERVAL);
        let Some(certificate) = certificate.upgrade() else { return };
        let now = [chain, key].map(stamp);
        if now == served || now.contains(&None) {
            continue;
        }
        match take(chain, key) {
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

/// Reads a pair in order to serve it.
fn take(chain: &Path, key: &Path) -> Result<Arc<CertifiedKey>, Unusable> {
    let pair = read(chain, key)?;
    pair.cert.iter().take(1).for_each(|certificate| expiry::record_der(chain, certificate));
    Ok(pair)
}

fn stamp(path: &Path) -> Stamp {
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
