//! Deprecated aliases of public items that have been renamed since a release. The alias of an enum variant
//! constructs it, but cannot be used in a pattern.

#![allow(non_upper_case_globals, reason = "some aliases stand in for enum variants")]

use std::sync::Arc;

use journal::{DutyRecord, DutyRole};
use registry::{ArmFailed, ValidatorRow, ValidatorSet};
use types::{BeaconRole, PublicKeyBytes, Slot, ValidatorIndex};

use crate::*;

types::renamed_methods! { Ledger:
    balance => duty_counts(self: &Self) -> DutyCounts;
    of_slot => slot_records(self: &Self, slot: Slot) -> Option<Vec<DutyRecord>>;
    end => end_duty(self: &Self, slot: Slot, validator: ValidatorIndex, role: BeaconRole, end: impl Into<duty::DutyEnd>);
    figures => duty_metrics(self: &Self) -> journal::Figures;
    of_committee => records_to_persist(self: &Self, slot: Slot, committee: types::CommitteeId) -> Vec<DutyRecord>;
}

types::renamed_methods! { SnapshotBuilder:
    of => for_selection(selection: ValidatorSelection) -> Self;
    survey => build(self: &mut Self, set: &ValidatorSet) -> Arc<RegistrySnapshot>;
}

types::renamed_methods! { Overview:
    gossip => gossip_counts(self: &Self) -> GossipCounts;
    proposes => has_own_proposal(self: &Self, slot: Slot) -> Option<bool>;
    waiting_shares => waiting_share_count(self: &Self) -> usize;
    entered => transition_count(self: &Self, condition: ValidatorCondition) -> u64;
    figures => duty_metrics(self: &Self) -> journal::Figures;
}

#[doc(hidden)]
impl dry_run::DryRun {
    /// Deprecated alias of [`Self::DECISION_TIMEOUT_SLOTS`], kept for compatibility with earlier releases.
    pub const PATIENCE_SLOTS: u64 = Self::DECISION_TIMEOUT_SLOTS;
}

types::renamed_methods! { ShareLoader:
    raise_to_present => raise_watermarks_to_now(self: &Self) -> Result<(), ArmFailed>;
    follow => run_justified_epoch_loop(self: Arc<Self>, nodes: beacon::BeaconNodes) -> impl Future<Output = vault::HistoryError>;
    look => retry_pending_watermarks(self: &Self) -> Result<(), vault::HistoryError>;
}

types::renamed_methods! { ClockState:
    problem => excessive_offset(self: &Self) -> Option<health::ClockOffset>;
    after => with_measurements(self: Self, nodes: &[beacon::ClockOffset]) -> Self;
}

types::renamed_methods! { OperatorService:
    ended => wait_for_task_exit(self: &Self) -> impl Future<Output = &'static str>;
    second_copy => duplicate_instance(self: &Self) -> tokio::sync::watch::Receiver<Option<DuplicateInstance>>;
}

#[doc(hidden)]
impl<P: MessageHandler> ValidationQueues<P> {
    /// Deprecated alias of [`Self::enqueue`], kept for compatibility with earlier releases.
    pub fn admit(&self, peer: &[u8], data: &[u8], message: P::Message) {
        self.enqueue(peer, data, message);
    }
}

types::renamed_methods! { SlotClock:
    start_of => slot_start_ms(self: &Self, slot: Slot) -> u64;
    micros_into => micros_into_slot(self: &Self, slot: Slot, at: u64) -> u64;
}

types::renamed_methods! { Observer:
    ended => wait_for_task_exit(self: &Self) -> impl Future<Output = &'static str>;
}

types::renamed_methods! { dry_run::DryRun:
    tally => results(self: &Self) -> dry_run::DryRunResults;
    judge => set_slot_range(self: &Self, slots: std::ops::Range<Slot>);
}

types::renamed_methods! { dry_run::DryRunResults:
    count => duty_count(self: &Self, role: DutyRole, outcome: dry_run::Outcome) -> u64;
}

types::renamed_methods! { BeaconTimes:
    of => from_status(status: &beacon::Status) -> Self;
}

types::renamed_methods! { RegistryFreshness:
    covers_validator => is_fresh_for_validator(self: &Self, slot: Slot, validator: &PublicKeyBytes) -> bool;
    covers => is_fresh_at(self: &Self, slot: Slot) -> bool;
    with_newest_block => with_head_slot_source(self: Self, newest_block: impl Fn() -> Option<Slot> + Send + Sync + 'static) -> Self;
}

types::renamed_methods! { AssignedValidator:
    because => explanation(self: &Self) -> String;
}

types::renamed_methods! { RegistrySnapshot:
    [const] known_validators => validator_count(self: &Self) -> usize;
    own => own_validator(self: &Self, key: &PublicKeyBytes) -> Option<&Arc<OwnValidator>>;
}

types::renamed_methods! { SelectedValidators:
    of => update_and_get(self: &mut Self, selection: &ValidatorSelection, set: &ValidatorSet) -> impl Iterator<Item = &Arc<ValidatorRow>>;
}

#[doc(hidden)]
impl SignError {
    /// Deprecated alias of [`Self::DuplicateInstance`].
    pub const SecondCopy: Self = Self::DuplicateInstance;
}
