//! Which slots are this machine's, when several machines run one operator. The vault's fence does not depend on any of this.
//!
//! **Bound**: the last [`REMEMBERED`] slots that were claimed, and one slot for each operator of each committee.

use std::collections::{BTreeMap, VecDeque};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use types::{CommitteeId, OperatorId, Root, RunnerRole, Slot, Thresholds};

/// More slots than gossip accepts late messages for.
const REMEMBERED: usize = 128;

/// What the machine that takes on a slot tells the rest of its group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SlotClaim {
    /// The slot.
    pub slot: Slot,
    /// A search has found no copy of the operator outside the group, and the group has been at work since.
    pub is_alone: bool,
    /// A digest of the validators, if doppelganger protection has cleared them all.
    pub cleared: Option<Root>,
}

/// The lease of a standby group, as the conductor uses it.
pub trait Lease: Send + Sync {
    /// Whether this machine holds it, as far as it knows.
    fn is_held(&self) -> bool;

    /// The latest claim of any machine.
    fn last_claim(&self) -> Option<SlotClaim>;

    /// Claims a slot. True if its duties are this machine's.
    fn claim(&self, claim: SlotClaim) -> Pin<Box<dyn Future<Output = bool> + Send + '_>>;

    /// The schedule has come to another slot. A machine whose schedule is stuck must not keep the lease.
    fn tick(&self);

    /// An honest operator was heard in the vote of this slot. The machines compare that to find one that is cut off.
    fn heard_committee(&self, slot: Slot);

    /// A copy of this operator outside the group was heard: the next holder must search for it.
    fn heard_duplicate_instance(&self);
}

/// The slots that this process has claimed.
pub(crate) struct OwnSlots {
    pub lease: Arc<dyn Lease>,
    claimed: Mutex<Claimed>,
}

#[derive(Default)]
struct Claimed {
    slots: VecDeque<Slot>,
    /// Earlier holders have voted up to this slot, which may be in the future if one had a wrong clock.
    spoken: Option<Slot>,
    /// The latest slot in which a newcomer has asked for this operator and this machine was not the one to answer.
    asked: Option<Slot>,
    /// The last slot that was passed to [`Lease::heard_committee`].
    heard: Option<Slot>,
    /// The newest vote of each operator that has spoken in a later slot.
    voters: BTreeMap<CommitteeId, BTreeMap<OperatorId, Slot>>,
}

impl OwnSlots {
    pub(crate) fn new(lease: Arc<dyn Lease>) -> Self {
        Self { lease, claimed: Mutex::default() }
    }

    /// As [`Lease::claim`].
    pub(crate) async fn claim(&self, claim: SlotClaim) -> bool {
        let is_granted = self.lease.claim(claim).await;
        if is_granted {
            let slots = &mut self.claimed().slots;
            slots.push_front(claim.slot);
            slots.truncate(REMEMBERED);
        }
        is_granted
    }

    pub(crate) fn contains(&self, slot: Slot) -> bool {
        self.claimed().slots.contains(&slot)
    }

    pub(crate) fn set_last_consensus(&self, slot: Option<Slot>) {
        self.claimed().spoken = slot;
    }

    pub(crate) fn record_probe(&self, slot: Slot) {
        let mut claimed = self.claimed();
        claimed.asked = claimed.asked.max(Some(slot));
    }

    /// Other operators have spoken in a vote. It counts from f + 1 of them on: a liar could speak to one machine alone, and so make
    /// the others look cut off.
    pub(crate) fn record_committee_message(
        &self,
        committee: CommitteeId,
        thresholds: Thresholds,
        signers: impl Iterator<Item = OperatorId>,
        slot: Slot,
    ) {
        let mut claimed = self.claimed();
        if claimed.heard >= Some(slot) {
            return;
        }
        let voters = claimed.voters.entry(committee).or_default();
        for signer in signers {
            voters.entry(signer).and_modify(|newest| *newest = slot.max(*newest)).or_insert(slot);
        }
        if thresholds.has_partial_quorum(voters.values().filter(|newest| **newest >= slot).count()) {
            claimed.heard = Some(slot);
            claimed.voters.retain(|_, voters| voters.values().any(|newest| *newest > slot));
            drop(claimed);
            self.lease.heard_committee(slot);
        }
    }

    /// Whether the group is still alone after this claim. A newcomer that has asked since may have had no answer from a holder that failed.
    pub(crate) fn is_alone_after(&self, claim: SlotClaim) -> bool {
        claim.is_alone && self.claimed().asked < Some(claim.slot)
    }

    /// Whether a duty on this machine may need a message about this slot. A slot that nobody has claimed may still become its own.
    pub(crate) fn needs(&self, slot: Slot) -> bool {
        self.lease.is_held()
            || self.contains(slot)
            || self.lease.last_claim().is_none_or(|claim| claim.slot < slot)
    }

    /// Whether no other machine of the group sends such a message. Only votes count: a successor begins exits, registrations and preferences
    /// again under their old slots.
    pub(crate) fn is_exclusive(&self, role: RunnerRole, slot: Slot) -> bool {
        let claimed = self.claimed();
        role == RunnerRole::Committee && Some(slot) > claimed.spoken && claimed.slots.contains(&slot)
    }

    // The lock is held for plain operations that do not panic half-way.
    fn claimed(&self) -> MutexGuard<'_, Claimed> {
        self.claimed.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
