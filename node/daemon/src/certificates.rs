//! The node's own TLS certificates as causes. Nothing else shows their end on this side: it is the other side that refuses them.

use common::time::{iso8601, unix_seconds};
use health::Reason;

/// Public authorities renew a month ahead, so a renewal has failed by then.
const WARNING_SECONDS: u64 = 14 * 24 * 3_600;

/// One for each certificate that this process has loaded, and that has expired or soon will.
#[must_use]
pub fn reasons() -> Vec<Reason> {
    let now = unix_seconds();
    let ending =
        common::tls::expiry::all().into_iter().filter(|(_, end)| end.saturating_sub(now) < WARNING_SECONDS);
    let reason = |(file, end): (std::path::PathBuf, u64)| Reason::CertificateExpiring {
        file: file.display().to_string(),
        date: iso8601(end.saturating_mul(1_000)),
        has_expired: end < now,
    };
    ending.map(reason).collect()
}
