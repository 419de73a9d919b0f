//! Performs an operator's duties: slot clock, schedule, one task per committee, safety guards and duty
//! ledger.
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
pub use conductor::{Conductor, Parts, Safety, StartError};
pub use health::LIVENESS_FLAGS;
pub use intake::verdicts::GossipCounts;
pub use intake::{Gate, MessageHandler, ReachedBound, SignerKeys, validate_signed};
pub use journal::Party;
pub use ledger::{Balance, Ledger};
pub use observer::{Observer, ObserverParts, dry_run};
pub use overview::subnet_activity::{SubnetActivity, SubnetSilence};
pub use overview::upcoming::Upcoming;
pub use overview::{Overview, Status};
pub use pool::{CryptoPool, PoolClosed, PoolError};
pub use safety::arming::{JustifiedEpoch, ShareArmer};
pub use safety::clock_check::TimeEvidence;
pub use safety::clock_offset::ClockState;
pub use safety::doppelganger::DoppelgangerStatus;
pub use safety::duplicate_instance::DuplicateInstance;
pub use safety::freshness::{Awaited, Freshness, RegistryAge};
pub use safety::handover::{BlockAt, Handover};
pub use safety::identity::{Identity, MessageSigner, OperatorKey, SignError};
pub use safety::lag::Lag;
pub use safety::lease::{Lease, SlotClaim};
pub use safety::registration_mismatch::{Difference, Disagreement};
pub use safety::results::Results;
pub use safety::slowness::SlowParty;
pub use state::condition::{Assigned as AssignedValidator, Cause, Condition, Unusable};
pub use state::costs::Cost;
pub use state::directory::{Committee, Directory, OwnValidator};
pub use state::directory_builder::DirectoryBuilder;
pub use state::ranks::Rank;
pub use state::selection::{Selected, Selection};
pub use state::validator_statuses::Statuses;

/// The pure rules for the QBFT rounds of a block proposal, exported for the model in `node/models`.
pub mod block_rounds {
    pub use crate::committee::blocks::check::Objection;
    pub use crate::committee::blocks::first_round::{FirstRound, Heard, Held, OwnBlock, Verdict};
    pub use crate::committee::blocks::round_times::RoundTimes;
    pub use crate::committee::duties::deadlines::cut_off;
}

/// Earlier names of safety-related types, kept for compatibility.
#[doc(hidden)]
pub use self::{
    DoppelgangerStatus as Observation, DuplicateInstance as SecondCopy, JustifiedEpoch as Justified,
    ShareArmer as Armory, SlowParty as Slow, TimeEvidence as ChainWitness,
};

/// Earlier name of [`DirectoryBuilder`].
#[doc(hidden)]
pub use DirectoryBuilder as Surveyor;
/// Earlier name of [`SubnetActivity`].
#[doc(hidden)]
pub use SubnetActivity as Hearing;
/// Earlier name of [`SubnetSilence`].
#[doc(hidden)]
pub use SubnetSilence as Unheard;

#[doc(hidden)]
impl DirectoryBuilder {
    /// Earlier name of [`Self::build`].
    pub fn survey(&mut self, set: &registry::ValidatorSet) -> std::sync::Arc<Directory> {
        self.build(set)
    }
}

#[doc(hidden)]
impl Overview {
    /// Earlier name of [`Self::subnet_activity`].
    pub fn hearing(
        &self,
        fork: types::SsvFork,
    ) -> std::collections::BTreeMap<types::SubnetId, SubnetActivity> {
        self.subnet_activity(fork)
    }
}

#[doc(hidden)]
impl dry_run::DryRun {
    /// Earlier name of [`Self::DECISION_TIMEOUT_SLOTS`].
    pub const PATIENCE_SLOTS: u64 = Self::DECISION_TIMEOUT_SLOTS;
}

#[doc(hidden)]
impl ShareArmer {
    /// Earlier name of [`Self::retry_pending`].
    pub fn look(&self) -> Result<(), vault::HistoryError> {
        self.retry_pending()
    }
}

#[doc(hidden)]
impl ClockState {
    /// Deprecated alias of [`Self::next_state`], kept for compatibility with earlier releases.
    pub fn after(self, nodes: &[beacon::ClockOffset]) -> Self {
        self.next_state(nodes)
    }

    /// Earlier name of [`Self::exceeds_gossip_disparity`].
    #[must_use]
    pub fn is_unfit(&self) -> bool {
        self.exceeds_gossip_disparity()
    }
}

#[doc(hidden)]
impl Conductor {
    /// Earlier name of [`Self::duplicate_instance`].
    #[must_use]
    pub fn second_copy(&self) -> tokio::sync::watch::Receiver<Option<DuplicateInstance>> {
        self.duplicate_instance()
    }
}
