//! When the duties of a slot are due, in milliseconds after its start.
//!
//! | | Before Gloas | From Gloas on | 12 s slot |
//! |---|---|---|---|
//! | attestation, sync committee message | a third | a quarter | 4 s, 3 s |
//! | aggregate, contribution | two thirds | half | 8 s, 6 s |
//! | own payload | | half | 6 s |
//! | payload attestation | | three quarters | 9 s |
//!
//! Source: consensus-specs `specs/phase0/validator.md`, `specs/gloas/validator.md`.

use super::NetworkRules;
use crate::beacon::BeaconFork;

impl NetworkRules {
    /// When attestations and sync committee messages are due, however late the block is.
    #[must_use]
    pub const fn votes_due_millis(&self, fork: BeaconFork) -> u64 {
        if fork.is_gloas() { self.slot_millis() / 4 } else { self.slot_millis() / 3 }
    }

    /// When aggregates and contributions are due.
    #[must_use]
    pub const fn aggregates_due_millis(&self, fork: BeaconFork) -> u64 {
        if fork.is_gloas() { self.slot_millis() / 2 } else { self.slot_millis().saturating_mul(2) / 3 }
    }

    /// Deadline for a block's payload to be timely, from Gloas on.
    #[must_use]
    pub const fn payload_due_millis(&self) -> u64 {
        self.slot_millis() / 2
    }

    /// When payload attestations are due, from Gloas on.
    #[must_use]
    pub const fn payload_votes_due_millis(&self) -> u64 {
        self.slot_millis().saturating_mul(3) / 4
    }

    /// Capstan's deadline for this key of a beacon node's configuration; `None` if Capstan has no such duty.
    #[must_use]
    pub fn due_millis(&self, key: &str) -> Option<u64> {
        let (name, fork) =
            key.strip_suffix("_GLOAS").map_or((key, BeaconFork::Fulu), |name| (name, BeaconFork::Gloas));
        match name {
            "ATTESTATION_DUE_BPS" | "SYNC_MESSAGE_DUE_BPS" => Some(self.votes_due_millis(fork)),
            "AGGREGATE_DUE_BPS" | "CONTRIBUTION_DUE_BPS" => Some(self.aggregates_due_millis(fork)),
            "PAYLOAD_DUE_BPS" => Some(self.payload_due_millis()),
            "PAYLOAD_ATTESTATION_DUE_BPS" => Some(self.payload_votes_due_millis()),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn published_deadlines() {
        let rules = NetworkRules::builtin("mainnet").unwrap();
        let due = |fork| [rules.votes_due_millis(fork), rules.aggregates_due_millis(fork)];
        assert_eq!(due(BeaconFork::Fulu), [4_000, 8_000]);
        assert_eq!(due(BeaconFork::Gloas), [3_000, 6_000]);
        assert_eq!([rules.payload_due_millis(), rules.payload_votes_due_millis()], [6_000, 9_000]);
    }
}
