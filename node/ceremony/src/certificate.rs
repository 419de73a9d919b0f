//! The server's certificate, read again when its files change: public authorities renew theirs every few weeks.

use std::fmt::Display;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use common::text;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use crate::usage;

/// Tells one content of a file from the next: inode, length and time of the last change. `None` while it is missing.
type Stamp = Option<(u64, u64, i64, i64)>;

/// A certificate chain and its key, as their files last held a usable pair.
#[derive(Debug)]
pub(crate) struct Certificate {
    chain: PathBuf,
    key: PathBuf,
    served: Mutex<([Stamp; 2], Arc<CertifiedKey>)>,
}

impl Certificate {
    /// Reads the files for the first time.
    pub fn open(chain: &Path, key: &Path) -> anyhow::Result<Self> {
        let served = Mutex::new(([chain, key].map(stamp), read(chain, key)?));
        Ok(Self { chain: chain.to_owned(), key: key.to_owned(), served })
    }
}

impl ResolvesServerCert for Certificate {
    /// Looking at two files costs far less than the handshake that asks.
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let mut served = self.served.lock().unwrap_or_else(PoisonError::into_inner);
        let (seen, pair) = &mut *served;
        let now = [self.chain.as_path(), &self.key].map(stamp);
        if *seen != now {
            *seen = now;
            match read(&self.chain, &self.key) {
                Ok(renewed) => {
                    tracing::info!(file = %self.chain.display(), "serving a renewed certificate for key ceremonies");
                    *pair = renewed;
                }
                Err(error) => tracing::warn!("{error:#}: the certificate from before is still served"),
            }
        }
        Some(Arc::clone(pair))
    }
}

fn stamp(path: &Path) -> Stamp {
    path.metadata().ok().map(|file| (file.ino(), file.len(), file.ctime(), file.ctime_nsec()))
}

fn read(certificates: &Path, key: &Path) -> anyhow::Result<Arc<CertifiedKey>> {
    let unusable =
        |path: &Path, why: &dyn Display| usage(format!("{} cannot be used for HTTPS: {why}", path.display()));
    let read = |path| text::read_pem(path).map_err(|error| unusable(path, &error));
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(read(certificates)?.as_bytes()).collect();
    let chain = chain.map_err(|error| unusable(certificates, &error))?;
    if chain.is_empty() {
        return Err(unusable(certificates, &"there is no certificate in it"));
    }
    let secret =
        PrivateKeyDer::from_pem_slice(read(key)?.as_bytes()).map_err(|error| unusable(key, &error))?;
    let pair = CertifiedKey::from_der(chain, secret, &default_provider());
    Ok(Arc::new(pair.map_err(|error| unusable(certificates, &error))?))
}
