//! The attestations that our committees have signed, and the suspected double votes that await their proof.
//!
//! **Bound**: the votes of [`Ledger::SLOTS`] slots, and [`MAX_DOUBLE_VOTES`]. The oldest is dropped: a second
//! signer goes on, and is found again.

use duty::CommitteeSubmission;
use journal::{DutyRecord, DutyRole};
use types::beacon::AttestationData;
use types::{
    BeaconRole, Epoch, PublicKeyBytes, Root, Signable, SignatureBytes, Slot, TreeHash, ValidatorIndex,
};

use crate::ledger::{Ledger, LedgerEntry};

/// One takes up to 1 MB, and a quarter of that on mainnet.
pub(crate) const MAX_DOUBLE_VOTES: usize = 16;

/// An attestation that a quorum of a validator's committee has signed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CommitteeVote {
    /// The key under which this node has verified the recombined signature.
    pub public_key: PublicKeyBytes,
    /// The validator's index.
    pub index: ValidatorIndex,
    /// The attestation's slot.
    pub slot: Slot,
    /// The epoch of that slot, which is its target.
    pub epoch: Epoch,
    /// The root of its data.
    pub data_root: Root,
}

impl CommitteeVote {
    pub(crate) fn of(record: &DutyRecord) -> Option<Self> {
        Some(Self {
            public_key: record.public_key,
            index: record.validator_index,
            slot: record.slot,
            epoch: record.epoch,
            data_root: record.attestation_data_root?,
        })
    }
}

/// An aggregate in a block that contradicts votes of our committees. Its signature is not checked yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DoubleVote {
    /// The slot of the block.
    pub block_slot: Slot,
    /// The aggregate's data.
    pub data: AttestationData,
    /// Its signers, by the word of one beacon node.
    pub signers: Vec<ValidatorIndex>,
    /// Its signature.
    pub signature: SignatureBytes,
    /// The votes with other data for the same target epoch.
    pub contradicted: Vec<CommitteeVote>,
}

impl Ledger {
    /// Records the data of attestations whose recombined signatures are verified.
    pub(crate) fn record_committee_votes(&self, submission: &CommitteeSubmission) {
        let slot = submission.slot;
        // The submission waits for this, and its attestations share their data: hash that once.
        let mut hashed: Option<(AttestationData, Root)> = None;
        let mut inner = self.inner.lock();
        for signed in &submission.objects {
            let Signable::Attestation(data) = signed.object else { continue };
            let known = hashed.filter(|(known, _)| *known == data);
            let data_root = known.map_or_else(|| data.tree_hash_root(), |(_, root)| root);
            hashed = Some((data, data_root));
            let index = signed.duty.validator_index;
            if let Some(entry) = inner.entry(slot, index, BeaconRole::Attester) {
                entry.record.attestation_data_root = Some(data_root);
            } else {
                let public_key = signed.duty.public_key;
                let vote = CommitteeVote { public_key, index, slot, epoch: data.target.epoch, data_root };
                inner.followed_votes.entry(slot).or_default().push(vote);
            }
        }
        inner.followed_votes.retain(|other, _| other.get().abs_diff(slot.get()) <= Self::SLOTS);
    }

    /// Returns the votes from the slot `first` on that have no duty record, because this node's share waited.
    pub(crate) fn followed_votes(&self, first: Slot) -> Vec<CommitteeVote> {
        self.inner.lock().followed_votes.range(first..).flat_map(|(_, votes)| votes).copied().collect()
    }

    /// Calls `visit` on every attestation duty from the slot `first` on.
    pub(crate) fn visit_attestations(&self, first: Slot, visit: impl FnMut(&LedgerEntry)) {
        let inner = self.inner.lock();
        let entries = inner.slots.range(first..).flat_map(|(_, entries)| entries);
        entries.filter(|entry| entry.record.role == DutyRole::Attester).for_each(visit);
    }

    pub(crate) fn add_double_vote(&self, double_vote: DoubleVote) {
        let waiting = &mut self.inner.lock().double_votes;
        waiting.push_front(double_vote);
        waiting.truncate(MAX_DOUBLE_VOTES);
    }

    /// Removes and returns the newest, so that it does not wait behind a faulty beacon node's earlier ones.
    pub(crate) fn take_double_vote(&self) -> Option<DoubleVote> {
        self.inner.lock().double_votes.pop_front()
    }
}
