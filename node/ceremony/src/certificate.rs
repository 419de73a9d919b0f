//! The server's certificate, read again when its files change: public authorities renew theirs every few weeks.

use std::fmt::Display;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::thread;
use std::time::Duration;

use common::sync::Mutex;
use common::text;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use crate::usage;

/// How often the files are looked at.
const INTERVAL: Duration = Duration::from_secs(1);

/// Tells one content of a file from the next: inode, length and time of the last change. `None` for what is missing, or is no regular
/// file: a pipe can be read only once.
type Stamp = Option<(u64, u64, i64, i64)>;

/// A certificate chain and its key, as their files last held a usable pair.
#[derive(Debug)]
pub(crate) struct Certificate(Mutex<Arc<CertifiedKey>>);

impl Certificate {
    /// Reads the files, and follows them until it is dropped. That takes a thread: a disk that hangs must not hold up the node's duties.
    pub fn open(chain: &Path, key: &Path) -> anyhow::Result<Arc<Self>> {
        let stamps = [chain, key].map(stamp);
        let certificate = Arc::new(Self(Mutex::new(read(chain, key)?)));
        let (followed, chain, key) = (Arc::downgrade(&certificate), chain.to_owned(), key.to_owned());
        thread::Builder::new()
            .name("certificate".to_owned())
            .spawn(move || follow(&followed, &chain, &key, stamps))?;
        Ok(certificate)
    }
}

impl ResolvesServerCert for Certificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(&self.0.lock()))
    }
}

/// Files that cannot be used are tried again and again, and warned of once.
fn follow(certificate: &Weak<Certificate>, chain: &Path, key: &Path, mut served: [Stamp; 2]) {
    let mut warned = served;
    loop {
        thread::sleep(INTERVAL);
        let Some(certificate) = certificate.upgrade() else { return };
        let now = [chain, key].map(stamp);
        if now == served || now.contains(&None) {
            continue;
        }
        match read(chain, key) {
            Ok(renewed) => {
                tracing::info!(file = %chain.display(), "serving a renewed certificate for key ceremonies");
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

fn stamp(path: &Path) -> Stamp {
    let file = path.metadata().ok().filter(std::fs::Metadata::is_file)?;
    Some((file.ino(), file.len(), file.ctime(), file.ctime_nsec()))
}

fn read(certificates: &Path, key: &Path) -> anyhow::Result<Arc<CertifiedKey>> {
    let unusable =
        |path: &Path, why: &dyn Display| usage(format!("{} cannot be used for HTTPS: {why}", path.display()));
    let read = |path| text::read_pem(path).map_err(|error| unusable(path, &error));
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(read(certificates)?.as_bytes()).collect();
    let chain = chain.map_err(|error| unusable(certificates, &error))?;
    if chain.is_empty() {
        return Err(unusable(certificates, &"no certificate found in the file"));
    }
    let secret =
        PrivateKeyDer::from_pem_slice(read(key)?.as_bytes()).map_err(|error| unusable(key, &error))?;
    let pair = CertifiedKey::from_der(chain, secret, &default_provider());
    Ok(Arc::new(pair.map_err(|error| unusable(certificates, &error))?))
}
