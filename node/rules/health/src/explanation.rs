//! Whether one reason really explains another. A long-standing or minor cause must not hide a second problem.

use types::OperatorId;

use crate::{Awaited, Code, Reason, RegistryAge};

/// Other operators accept messages up to about this early, so a smaller clock error cuts nobody off.
const TOLERATED_MILLIS: u64 = 1_000;

impl Reason {
    /// Whether this reason causes `other`.
    #[must_use]
    pub fn explains(&self, other: &Self) -> bool {
        self.code().explains(other.code()) && self.explains_in_detail(other)
    }

    fn explains_in_detail(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::DiskFull { disk }, Self::HistoryFailed { .. } | Self::DiskSlow { .. }) => {
                disk.holds_history
            }
            (Self::DiskFull { disk }, Self::RegistryTooOld { age }) => {
                disk.holds_data && matches!(age.awaited, Awaited::Storage | Awaited::Tip)
            }
            (Self::DiskFull { disk }, _) => disk.holds_data,

            (
                Self::ClockOff { offset, .. },
                Self::ExecutionStalled { age } | Self::ChainHalted { age } | Self::RegistryTooOld { age },
            ) => is_recent_without_lead(age, offset.lead_millis()),
            (Self::ClockOff { offset, slot_millis }, Self::NoNewBlocks { .. }) => {
                offset.lead_millis() > *slot_millis
            }
            (Self::ClockOff { offset, .. }, _) if other.code() == Code::CommitteeNoQuorum => {
                offset.ahead_millis.unsigned_abs() >= TOLERATED_MILLIS
            }

            (Self::ForkUnsupported { has_begun, .. } | Self::ForkDisputed { has_begun, .. }, _) => *has_begun,
            (
                Self::BeaconUnavailable { .. } | Self::BeaconOptimistic { .. },
                Self::RegistryTooOld { age },
            ) => age.awaited == Awaited::BlockOrClient,
            (
                Self::Recovering { until, .. },
                Self::BeaconNodeFailsDuties { failures, .. }
                | Self::SignerFailsDuties { failures, .. }
                | Self::DutiesFailing { failures, .. }
                | Self::OthersHoldUpDuties { failures, .. }
                | Self::DutiesHeldUp { failures },
            ) => failures.last <= *until,
            (Self::Recovering { until, .. }, Self::BeaconNodeFailing { last, .. }) => last <= until,
            // An owner can keep a few shares silent for good.
            (
                Self::SharesWaiting { are_most_silent, .. } | Self::WatermarksAhead { are_most_silent, .. },
                Self::DutiesFailing { .. },
            ) => *are_most_silent,

            // A committee may be dead for good, so it explains only its own operators.
            (_, Self::SubnetSilent { operators, .. }) => {
                self.committee().is_none_or(|committee| are_among(operators, &committee.operators))
            }
            (
                Self::CommitteeNeverDecides { committee } | Self::CommitteeNotHeard { committee },
                Self::OthersHoldUpDuties { operators, .. },
            ) => are_among(operators, &committee.operators),
            (_, Self::OthersHoldUpDuties { operators, .. }) => {
                self.committee().is_none_or(|committee| are_among(operators, &committee.silent()))
            }
            _ => true,
        }
    }
}

/// Whether the registry would be recent enough without the clock's lead.
fn is_recent_without_lead(age: &RegistryAge, lead_millis: u64) -> bool {
    age.seconds
        .is_some_and(|seconds| seconds.saturating_sub(lead_millis.div_ceil(1_000)) <= age.limit_seconds)
}

fn are_among(some: &[OperatorId], all: &[OperatorId]) -> bool {
    some.iter().all(|one| all.contains(one))
}
