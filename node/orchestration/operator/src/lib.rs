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
//! [`OperatorService::start`] starts all of these tasks, and its [`Overview`] reports their status. An
//! [`Observer`] keeps the same state and ledger without an operator key.

mod batching;
mod clock;
mod committee;
mod conductor;
mod drops;
mod intake;
mod ledger;
mod monitor;
mod observer;
mod overview;
mod pool;
mod safety;
mod schedule;
mod state;
mod tasks;

pub use clock::{SlotClock, unix_micros, unix_millis};
pub use committee::blocks::owner_rules::{OwnerRules, RulesByOwner};
pub use committee::blocks::settings::{AuthData, DEFAULT_GAS_LIMIT, DirectBuilder, ProposalConfig};
pub use conductor::{OperatorInputs, OperatorService, SafetyConfig, StartError};
pub use health::LIVENESS_FLAGS;
pub use intake::verdicts::GossipCounts;
pub use intake::{ExceededLimit, MessageHandler, OperatorKeyLookup, ValidationQueues, validate_gossip};
pub use journal::Party;
pub use ledger::committee_votes::{CommitteeVote, DoubleVote};
pub use ledger::recent_inclusion::RoleInclusion;
pub use ledger::{DutyCounts, Ledger};
pub use monitor::lag::CpuLag;
pub use monitor::registration_mismatch::{FieldDiff, RegistrationMismatch};
pub use monitor::results::DutyOutcomes;
pub use monitor::slowness::SlowDependency;
pub use observer::{Observer, ObserverInputs, dry_run};
pub use overview::subnet_activity::{SubnetActivity, SubnetSilence};
pub use overview::upcoming::UpcomingDuties;
pub use overview::{Overview, Status};
pub use pool::{CryptoPool, PoolClosed, PoolError};
pub use safety::clock_check::BeaconTimes;
pub use safety::clock_offset::ClockState;
pub use safety::doppelganger::{DoppelgangerStatus, end_of_pause};
pub use safety::duplicate_instance::DuplicateInstance;
pub use safety::freshness::{Awaited, RegistryAge, RegistryFreshness};
pub use safety::handover::{BlockPosition, Handover};
pub use safety::identity::{MessageSigner, OperatorIdentity, OperatorKey, SignError};
pub use safety::lease::{Lease, SlotClaim};
pub use safety::share_loader::{JustifiedEpoch, ShareLoader};
pub use state::condition::{AssignedValidator, ConditionCause, UnusableShare, ValidatorCondition};
pub use state::costs::DutyCost;
pub use state::directory::{Committee, OwnValidator, RegistrySnapshot};
pub use state::directory_builder::SnapshotBuilder;
pub use state::ranks::PriorityTier;
pub use state::selection::{SelectedValidators, ValidatorSelection};
pub use state::validator_statuses::Statuses;

/// The rules, free of I/O, for the QBFT rounds of a block proposal. They are exported for the model checks in
/// `node/tools/models`.
pub mod block_rounds {
    pub use crate::committee::blocks::check::BlockObjection;
    pub use crate::committee::blocks::first_round::{
        FirstRoundState, OwnBlockStatus, RoundAction, SeenOperators, WithheldBlock,
    };
    pub use crate::committee::blocks::round_times::RoundDeadlines;
    pub use crate::committee::duties::deadlines::cutoff_round;
}
