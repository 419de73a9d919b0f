//! Remote signer status, in the API's form.

use crate::node::Known;

impl Known {
    pub(super) fn signer_status(&self) -> Option<api::Signer> {
        let status = self.signer.as_ref()?.status();
        Some(api::Signer {
            kind: status.kind.into(),
            address: status.address,
            version: status.version,
            is_up: status.problem.is_none(),
            problem: status.problem.map(|problem| problem.to_string()),
            warning: status.warning,
            round_trip_micros: status.round_trip.and_then(|time| time.as_micros().try_into().ok()),
            shares_loaded: status.shares_loaded,
            shares_missing: status.shares_missing,
            signed: status.signed,
            refused: status.refused,
            unanswered: status.unanswered,
        })
    }
}
