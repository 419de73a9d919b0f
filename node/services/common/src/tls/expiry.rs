//! Expiry dates of the certificates that this process presents. The list is process-wide, so that it covers
//! every server and client.
//!
//! **Bound**: one entry for each file that a setting names.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::Duration;

use parking_lot::Mutex;
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error, RootCertStore};

static IN_USE: LazyLock<Mutex<BTreeMap<PathBuf, u64>>> = LazyLock::new(Mutex::default);

/// Records that the first certificate of `pem`, the text of `file`, is in use.
pub fn record(file: &Path, pem: &str) {
    if let Ok(certificate) = CertificateDer::from_pem_slice(pem.as_bytes()) {
        record_der(file, &certificate);
    }
}

pub(super) fn record_der(file: &Path, certificate: &CertificateDer<'_>) {
    IN_USE.lock().extend(not_after(certificate).map(|end| (file.to_owned(), end)));
}

/// The file of each certificate in use, and when it expires, in Unix seconds.
pub fn all() -> BTreeMap<PathBuf, u64> {
    IN_USE.lock().clone()
}

/// Returns the expiry date. rustls reveals it only in an "expired" error, and checks that first.
fn not_after(certificate: &CertificateDer<'_>) -> Option<u64> {
    let (parsed, end_of_time) =
        (ParsedCertificate::try_from(certificate).ok()?, UnixTime::since_unix_epoch(Duration::MAX));
    let verdict =
        verify_server_cert_signed_by_trust_anchor(&parsed, &RootCertStore::empty(), &[], end_of_time, &[]);
    let Err(Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. })) = verdict else {
        return None;
    };
    Some(not_after.as_secs())
}
