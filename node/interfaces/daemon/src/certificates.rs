//! Health reasons for the node's own TLS certificates. Nothing else shows their expiry here: it is the peer
//! that rejects them.

use common::time::{iso8601, unix_seconds};
use health::Reason;

/// Public CAs renew a month ahead, so renewal has failed by this point.
const WARNING_SECONDS: u64 = 14 * 24 * 3_600;

/// A reason for each loaded certificate that has expired or will expire soon.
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
