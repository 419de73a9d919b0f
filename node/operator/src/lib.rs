//! Performs an operator's duties: slot clock, schedule, one task per committee, safety checks and duty
//! records.
//!
//! ```text
//! state (registry, beacon nodes)                         intake (network)
//!          |                                                 |
//!          v                                                 |
//! schedule: the duties of each committee in a slot           |
//!          |  Prepare, Begin                                 |  Message
//!          v                                                 v
//! committee: one task, one bounded mailbox, one runner for each duty
//!          |  effects
//!          v
//! committee/effects: stores, signs, publishes, sets timers and submits, in the order that the runner gave
//! ```
//!
//! [`Conductor::start`] starts all of these tasks, and its [`Overview`] reports their status. An [`Observer`]
//! keeps the same state and ledger without an operator key.

mod batching;
mod clock;
mod committee;
mod conductor;
mod drops;
mod intake;
mod ledger;
mod observer;
mod overview;
mod pool;
mod safety;
mod schedule;
mod state;
mod tasks;

pub use clock::{SlotClock, unix_micros, unix_millis};
pub use committee::blocks::settings::{AuthData, DEFAULT_GAS_LIMIT, DirectBuilder, Proposals};
pub use conductor::{Conductor, ConductorInputs, SafetyConfig, StartError};
pub use health::LIVENESS_FLAGS;
pub use intake::verdicts::GossipCounts;
pub use intake::{MessageHandler, ReachedBound, SignerKeys, ValidationQueues, validate_signed};
pub use journal::Party;
pub use ledger::{DutyCounts, Ledger};
pub use observer::{Observer, ObserverParts, dry_run};
pub use overview::subnet_activity::{SubnetActivity, SubnetSilence};
pub use overview::upcoming::UpcomingDuties;
pub use overview::{Overview, Status};
pub use pool::{CryptoPool, PoolClosed, PoolError};
pub use safety::arming::{JustifiedEpoch, ShareArmer};
pub use safety::clock_check::TimeEvidence;
pub use safety::clock_offset::ClockState;
pub use safety::doppelganger::DoppelgangerStatus;
pub use safety::duplicate_instance::DuplicateInstance;
pub use safety::freshness::{Awaited, RegistryAge, RegistryFreshness};
pub use safety::handover::{BlockAt, Handover};
pub use safety::identity::{MessageSigner, OperatorIdentity, OperatorKey, SignError};
pub use safety::lag::CpuLag;
pub use safety::lease::{Lease, SlotClaim};
pub use safety::registration_mismatch::{FieldDiff, RegistrationMismatch};
pub use safety::results::DutyOutcomes;
pub use safety::slowness::SlowDependency;
pub use state::condition::{AssignedValidator, Cause, UnusableShare, ValidatorCondition};
pub use state::costs::DutyCost;
pub use state::directory::{Committee, Directory, OwnValidator};
pub use state::directory_builder::DirectoryBuilder;
pub use state::ranks::Rank;
pub use state::selection::{SelectedValidators, ValidatorSelection};
pub use state::validator_statuses::Statuses;

/// The rules, free of I/O, for the QBFT rounds of a block proposal. They are exported for the model checks in
/// `node/models`.
pub mod block_rounds {
    pub use crate::committee::blocks::check::Objection;
    pub use crate::committee::blocks::first_round::{
        FirstRound, OwnBlock, SeenOperators, Verdict, WithheldBlock,
    };
    pub use crate::committee::blocks::round_times::RoundTimes;
    pub use crate::committee::duties::deadlines::cut_off;
}

/// Deprecated aliases of renamed types, kept for compatibility with earlier releases.
#[doc(hidden)]
pub use self::{
    ConductorInputs as Parts, CpuLag as Lag, DirectoryBuilder as Surveyor, DoppelgangerStatus as Observation,
    DuplicateInstance as SecondCopy, DutyCounts as Balance, DutyOutcomes as Results, FieldDiff as Difference,
    JustifiedEpoch as Justified, OperatorIdentity as Identity, RegistrationMismatch as Disagreement,
    RegistryFreshness as Freshness, SafetyConfig as Safety, SelectedValidators as Selected,
    ShareArmer as Armory, SlowDependency as Slow, SubnetActivity as Hearing, SubnetSilence as Unheard,
    TimeEvidence as ChainWitness, UnusableShare as Unusable, ValidationQueues as Gate,
    ValidatorCondition as Condition, ValidatorSelection as Selection,
};

types::renamed_methods! { Ledger:
    figures => duty_metrics(self: &Self) -> journal::Figures;
    of_committee => take_for_journal(self: &Self, slot: types::Slot, committee: types::CommitteeId) -> Vec<journal::DutyRecord>;
}

types::renamed_methods! { DirectoryBuilder:
    survey => build(self: &mut Self, set: &registry::ValidatorSet) -> std::sync::Arc<Directory>;
}

types::renamed_methods! { Overview:
    entered => times_entered(self: &Self, condition: ValidatorCondition) -> u64;
    figures => duty_metrics(self: &Self) -> journal::Figures;
    hearing => subnet_activity(self: &Self, fork: types::SsvFork) -> std::collections::BTreeMap<types::SubnetId, SubnetActivity>;
}

#[doc(hidden)]
impl dry_run::DryRun {
    /// Deprecated alias of [`Self::DECISION_TIMEOUT_SLOTS`], kept for compatibility with earlier releases.
    pub const PATIENCE_SLOTS: u64 = Self::DECISION_TIMEOUT_SLOTS;
}

types::renamed_methods! { ShareArmer:
    follow => run_justified_epoch_loop(self: std::sync::Arc<Self>, nodes: beacon::BeaconNodes) -> impl Future<Output = vault::HistoryError>;
    look => retry_pending(self: &Self) -> Result<(), vault::HistoryError>;
}

types::renamed_methods! { ClockState:
    after => next_state(self: Self, nodes: &[beacon::ClockOffset]) -> Self;
    is_unfit => exceeds_gossip_disparity(self: &Self) -> bool;
}

types::renamed_methods! { Conductor:
    second_copy => duplicate_instance(self: &Self) -> tokio::sync::watch::Receiver<Option<DuplicateInstance>>;
}
