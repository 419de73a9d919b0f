//! Read-only, non-blocking views of the registry and of beacon chain duties, as validation needs them.

use types::{CommitteeId, Epoch, OperatorId, PublicKeyBytes, Slot, ValidatorIndex};

/// The registry's view of a committee.
#[derive(Clone, Copy, Debug)]
pub struct CommitteeView<'a> {
    /// Its operators, ascending.
    pub operators: &'a [OperatorId],
    /// Number of its registered validators, even if unknown to the beacon chain. Limits its messages (rules
    /// 22, 55 and 72); a lower count would penalise honest peers for our own lag.
    pub registered: usize,
    /// The known beacon chain indices of its validators.
    pub validators: &'a [ValidatorIndex],
}

/// A validator's registry entry and beacon chain state.
#[derive(Clone, Copy, Debug)]
pub struct ValidatorView<'a> {
    /// Its committee.
    pub committee: CommitteeId,
    /// Its committee's operators, ascending.
    pub operators: &'a [OperatorId],
    /// Whether its cluster is liquidated.
    pub liquidated: bool,
    /// Its state on the beacon chain.
    pub standing: ValidatorStanding,
}

/// A validator's beacon chain state, reduced to what validation needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ValidatorStanding {
    /// The beacon node has not been asked yet, or does not know it.
    Unknown,
    /// Active.
    Attesting {
        /// Its index.
        index: ValidatorIndex,
    },
    /// Queued, with a known activation epoch.
    PendingFrom {
        /// Its index.
        index: ValidatorIndex,
        /// Its activation epoch.
        activation: Epoch,
    },
    /// Exited, slashed or waiting for its deposit.
    NotAttesting,
}

/// The registry as of its latest block.
pub trait RegistryView {
    /// Whether the operator is registered and not removed, with a usable key.
    fn has_operator(&self, id: OperatorId) -> bool;

    /// Looks up a committee.
    fn committee(&self, id: &CommitteeId) -> Option<CommitteeView<'_>>;

    /// Looks up a validator.
    fn validator(&self, key: &PublicKeyBytes) -> Option<ValidatorView<'_>>;
}

/// Whether a duty is assigned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DutyKnowledge {
    /// The duty is assigned.
    Yes,
    /// Unassigned.
    No,
    /// The duties of that epoch have not been fetched yet.
    NotFetched,
}

/// The beacon chain's duties of all validators on our subnets, and the exits their owners asked for.
pub trait DutyView {
    /// Whether the validator proposes at this slot.
    fn proposes(&self, slot: Slot, validator: ValidatorIndex) -> DutyKnowledge;

    /// Whether the validator has a proposal at this slot to send builders preferences for (Gloas). Possibly
    /// stale duties count as not fetched: an ignored message is not resent.
    fn tells_builders(&self, slot: Slot, validator: ValidatorIndex) -> DutyKnowledge {
        self.proposes(slot, validator)
    }

    /// Whether the validator attests to this slot's payload (Gloas). Known only if the duties are fetched
    /// from the beacon node.
    fn attests_payload(&self, _: Slot, _: ValidatorIndex) -> DutyKnowledge {
        DutyKnowledge::NotFetched
    }

    /// Whether the validator is in the sync committee of this epoch's period, or of the next epoch's: a
    /// period's members already sign in the last slot before it.
    fn in_sync_committee(&self, epoch: Epoch, validator: ValidatorIndex) -> bool;

    /// How many exits of the validator the registry recorded for this slot.
    fn exits(&self, slot: Slot, validator: &PublicKeyBytes) -> u64;
}

/// A view that knows of no duty: messages that need one are ignored, attestation and sync committee duties
/// are not affected.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoDuties;

impl DutyView for NoDuties {
    fn proposes(&self, _: Slot, _: ValidatorIndex) -> DutyKnowledge {
        DutyKnowledge::No
    }

    fn attests_payload(&self, _: Slot, _: ValidatorIndex) -> DutyKnowledge {
        DutyKnowledge::No
    }

    fn in_sync_committee(&self, _: Epoch, _: ValidatorIndex) -> bool {
        false
    }

    fn exits(&self, _: Slot, _: &PublicKeyBytes) -> u64 {
        0
    }
}
