//! Whether one reason really accounts for another. A cause that lasts, or is too small, must not hide a second one.

use types::OperatorId;

use crate::{Awaited, Code, Reason, RegistryAge};

/// Other operators take messages that are up to about so early, so a smaller error of the clock cuts nobody off.
const TOLERATED_MILLIS: u64 = 1_000;

impl Reason {
    /// Whether the other is a consequence of this.
    #[must_use]
    pub fn explains(&self, other: &Self) -> bool {
        self.code().explains(other.code()) && self.fits(other)
    }

    fn fits(&self, other: &Self) -> bool {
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
            ) => is_recent_without(age, offset.lead_millis()),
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
            // An owner can keep a few shares silent for good.
            (
                Self::SharesWaiting { are_most_silent, .. } | Self::WatermarksAhead { are_most_silent, .. },
                Self::DutiesFailing { .. },
            ) => *are_most_silent,

            // A committee may be dead for good, so it accounts for its own operators alone.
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

/// Whether the registry would be recent enough by a clock that is not so far ahead.
fn is_recent_without(age: &RegistryAge, lead_millis: u64) -> bool {
    age.seconds
        .is_some_and(|seconds| seconds.saturating_sub(lead_millis.div_ceil(1_000)) <= age.limit_seconds)
}

fn are_among(some: &[OperatorId], all: &[OperatorId]) -> bool {
    some.iter().all(|one| all.contains(one))
}
