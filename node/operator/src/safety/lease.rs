//! Tracks which slots this node has claimed in a standby group, where several nodes run one operator.
//! Slashing protection does not depend on these claims: the vault has its own fencing.
//!
//! **Bound**: the last [`KEPT_CLAIMS`] claimed slots, and one slot for each operator of each committee.

use std::collections::{BTreeMap, VecDeque};
use std::pin::Pin;
use std::sync::Arc;

use common::sync::Mutex;
use types::{CommitteeId, OperatorId, Root, RunnerRole, Slot, Thresholds};

/// Number of claimed slots to remember. Gossip accepts no messages that are this many slots late.
const KEPT_CLAIMS: usize = 128;

/// A standby group member's claim to perform the duties of a slot, with the state that its successor needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SlotClaim {
    /// The slot.
    pub slot: Slot,
    /// Whether a search found no duplicate instance outside the standby group, and the group has been active
    /// ever since.
    pub is_alone: bool,
    /// A hash of our validators' indices, if doppelganger protection has cleared them all.
    pub cleared: Option<Root>,
}

/// The lease that makes one node of a standby group the active one.
pub trait Lease: Send + Sync {
    /// Returns `true` if this node holds the lease, as far as it knows.
    fn is_held(&self) -> bool;

    /// Returns the latest slot claim of any member of the standby group.
    fn last_claim(&self) -> Option<SlotClaim>;

    /// Claims a slot. Resolves to `true` if this node is to perform its duties.
    fn claim(&self, claim: SlotClaim) -> Pin<Box<dyn Future<Output = bool> + Send + '_>>;

    /// Reports that the duty scheduler has reached a new slot. A node whose scheduler is stuck must not keep
    /// the lease.
    fn tick(&self);

    /// Reports that an honest operator's message was received for this slot's committee duty. The members of
    /// the standby group compare these slots to find one that is cut off from the network.
    fn heard_committee(&self, slot: Slot);

    /// Reports a duplicate instance of this operator outside the standby group. The next lease holder must
    /// search for it before it starts duties.
    fn heard_duplicate_instance(&self);
}

/// The slots in which this process is the active member of its standby group.
pub(crate) struct ClaimedSlots {
    pub lease: Arc<dyn Lease>,
    claimed: Mutex<ClaimState>,
}

/// The slots that this standby group member has claimed, and the latest slots of relevant gossip messages.
#[derive(Default)]
struct ClaimState {
    slots: VecDeque<Slot>,
    /// The latest slot in which an earlier lease holder took part in a committee duty. It may be in the
    /// future if that node's clock was wrong.
    last_consensus: Option<Slot>,
    /// The latest slot in which a starting instance of this operator probed for duplicates while this node
    /// was not the one to answer.
    last_probe: Option<Slot>,
    /// The last slot that was passed to [`Lease::heard_committee`].
    last_reported: Option<Slot>,
    /// For each committee and operator, the latest committee duty slot for which a message was received.
    /// Committees with nothing after `last_reported` are dropped.
    senders: BTreeMap<CommitteeId, BTreeMap<OperatorId, Slot>>,
}

impl ClaimedSlots {
    pub(crate) fn new(lease: Arc<dyn Lease>) -> Self {
        Self { lease, claimed: Mutex::default() }
    }

    /// Claims a slot in the standby group and remembers it. Returns `true` if this node is to perform its
    /// duties.
    pub(crate) async fn claim(&self, claim: SlotClaim) -> bool {
        let is_granted = self.lease.claim(claim).await;
        if is_granted {
            let slots = &mut self.claimed.lock().slots;
            slots.push_front(claim.slot);
            slots.truncate(KEPT_CLAIMS);
        }
        is_granted
    }

    /// Returns `true` if this process has claimed `slot` in its standby group.
    pub(crate) fn contains(&self, slot: Slot) -> bool {
        self.claimed.lock().slots.contains(&slot)
    }

    /// Sets the latest slot in which an earlier lease holder took part in a committee duty.
    pub(crate) fn set_last_consensus(&self, slot: Option<Slot>) {
        self.claimed.lock().last_consensus = slot;
    }

    /// Records that a starting instance of this operator probed for duplicates in `slot`, and this node did
    /// not answer.
    pub(crate) fn record_probe(&self, slot: Slot) {
        let mut claimed = self.claimed.lock();
        claimed.last_probe = claimed.last_probe.max(Some(slot));
    }

    /// Records other operators' messages for a committee duty, and reports the slot to the lease once f + 1
    /// operators have reached it. With fewer, a Byzantine operator could send to one member of the standby
    /// group only, and make the others look cut off.
    pub(crate) fn record_committee_message(
        &self,
        committee: CommitteeId,
        thresholds: Thresholds,
        signers: impl Iterator<Item = OperatorId>,
        slot: Slot,
    ) {
        let mut claimed = self.claimed.lock();
        if claimed.last_reported >= Some(slot) {
            return;
        }
        let senders = claimed.senders.entry(committee).or_default();
        for signer in signers {
            senders.entry(signer).and_modify(|newest| *newest = slot.max(*newest)).or_insert(slot);
        }
        if thresholds.has_partial_quorum(senders.values().filter(|newest| **newest >= slot).count()) {
            claimed.last_reported = Some(slot);
            claimed.senders.retain(|_, senders| senders.values().any(|newest| *newest > slot));
            drop(claimed);
            self.lease.heard_committee(slot);
        }
    }

    /// Returns `true` if `claim` rules out a duplicate instance outside the standby group, and no instance
    /// has probed for duplicates since. A failed lease holder may have left such a probe unanswered.
    pub(crate) fn rules_out_duplicate(&self, claim: SlotClaim) -> bool {
        claim.is_alone && self.claimed.lock().last_probe < Some(claim.slot)
    }

    /// Returns `true` if this member of the standby group may need messages for `slot`: it holds the lease,
    /// has claimed the slot, or could still claim it.
    pub(crate) fn needs_messages_for(&self, slot: Slot) -> bool {
        self.lease.is_held()
            || self.contains(slot)
            || self.lease.last_claim().is_none_or(|claim| claim.slot < slot)
    }

    /// Returns `true` if no other member of the standby group can have sent a message for this role and slot.
    /// That holds only for committee duties: a successor restarts exits, registrations and proposer
    /// preferences under their original slots.
    pub(crate) fn is_sole_sender(&self, role: RunnerRole, slot: Slot) -> bool {
        let claimed = self.claimed.lock();
        role == RunnerRole::Committee && Some(slot) > claimed.last_consensus && claimed.slots.contains(&slot)
    }
}
