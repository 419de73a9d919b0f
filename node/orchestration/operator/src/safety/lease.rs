//! Tracks which slots this node has claimed in a standby group, where several nodes run one operator.
//! Slashing protection does not depend on these claims: the vault separately keeps a node that has lost the
//! lease from signing.
//!
//! **Bound**: the last [`KEPT_CLAIMS`] claimed slots, and one slot for each operator of each committee.

use std::collections::{BTreeMap, VecDeque};
use std::pin::Pin;
use std::sync::Arc;

use parking_lot::Mutex;
use types::beacon::gloas::preferences::SignedProposerPreferences;
use types::{CommitteeId, OperatorId, Root, RunnerRole, Slot, Thresholds};

/// Number of claimed slots to remember. A node claims a slot when it performs that slot's duties for its
/// standby group. Older claims are not needed, because gossip validation ignores messages that old.
const KEPT_CLAIMS: usize = 128;

/// A node's claim to perform one slot's duties for its standby group (several nodes that run one operator).
/// It includes the results of the duplicate instance and doppelganger checks, so that a node that takes over
/// need not repeat them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SlotClaim {
    /// The slot.
    pub slot: Slot,
    /// Whether this operator is known to have no duplicate instance outside its standby group. That is so if
    /// a search of gossip found none, and the group has been running without a break since then.
    pub is_alone: bool,
    /// A hash of our validators' indices, if all of them have passed the doppelganger check.
    pub cleared: Option<Root>,
}

/// The lease that makes one node of a standby group (several nodes that run one operator) the active one.
pub trait Lease: Send + Sync {
    /// Returns `true` if this node believes that it holds the lease, which makes it the active node of its
    /// standby group.
    fn is_held(&self) -> bool;

    /// Returns the latest slot claim of any member of the standby group.
    fn last_claim(&self) -> Option<SlotClaim>;

    /// Claims a slot for this node within its standby group. Resolves to `true` if this node is to perform
    /// that slot's duties.
    fn claim(&self, claim: SlotClaim) -> Pin<Box<dyn Future<Output = bool> + Send + '_>>;

    /// Sends the duty scheduler's heartbeat to the lease, once per slot. A node whose scheduler is stuck must
    /// not keep the lease.
    fn tick(&self);

    /// Reports that this node received committee duty messages for `slot` from f + 1 operators. Each node of
    /// a standby group reports its latest such slot, so one that falls behind the others is known to be cut
    /// off from gossip.
    fn heard_committee(&self, slot: Slot);

    /// Reports to the lease that this node detected a duplicate instance of this operator outside the standby
    /// group. The next lease holder must search for it before it starts duties.
    fn on_duplicate_instance(&self);

    /// Gives this node's signed proposer preferences to its standby group, and resolves to the group's
    /// preferences for proposals from slot `now` on. Resolves to none if the group cannot be reached.
    fn exchange_preferences(
        &self,
        _now: Slot,
        _own: Vec<SignedProposerPreferences>,
    ) -> Pin<Box<dyn Future<Output = Vec<SignedProposerPreferences>> + Send + '_>> {
        Box::pin(async { Vec::new() })
    }
}

/// The slots in which this process is the active member of its standby group.
pub(crate) struct ClaimedSlots {
    pub lease: Arc<dyn Lease>,
    claimed: Mutex<ClaimState>,
}

/// The slots that this node has claimed in its standby group, and the latest slots in which it saw activity
/// from other nodes.
#[derive(Default)]
struct ClaimState {
    slots: VecDeque<Slot>,
    /// The latest slot in which a previous active node of the standby group took part in a committee duty. It
    /// may be in the future if that node's clock was fast.
    last_consensus: Option<Slot>,
    /// The latest slot in which we left a probe unanswered, because another node of our standby group was
    /// responsible for answering. A starting instance of this operator sends probes to find duplicates of
    /// itself.
    last_probe: Option<Slot>,
    /// The latest slot for which we reported to the standby group that this node receives other operators'
    /// messages ([`Lease::heard_committee`]).
    last_reported: Option<Slot>,
    /// The latest committee duty slot for which each operator sent us a message, by committee. Entries are
    /// dropped once their slots have been reported to the standby group.
    senders: BTreeMap<CommitteeId, BTreeMap<OperatorId, Slot>>,
}

impl ClaimedSlots {
    pub(crate) fn new(lease: Arc<dyn Lease>) -> Self {
        Self { lease, claimed: Mutex::default() }
    }

    /// Claims a slot in the standby group and remembers it. Returns `true` if this node is to perform its
    /// duties.
    pub(crate) async fn try_claim_slot(&self, claim: SlotClaim) -> bool {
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

    /// Stores the last slot in which a previous active node of the standby group took part in consensus on a
    /// committee duty.
    pub(crate) fn set_last_consensus_slot(&self, slot: Option<Slot>) {
        self.claimed.lock().last_consensus = slot;
    }

    /// Records that a newly started instance of this operator sent a probe message in `slot` to find
    /// duplicates, and this node did not answer it.
    pub(crate) fn record_duplicate_probe(&self, slot: Slot) {
        let mut claimed = self.claimed.lock();
        claimed.last_probe = claimed.last_probe.max(Some(slot));
    }

    /// Records other operators' messages for a committee duty. Once f + 1 operators have sent one for `slot`
    /// or later, tells the lease that this node is receiving gossip.
    ///
    /// One of f + 1 operators is honest and sends to everyone. If fewer were enough, Byzantine operators
    /// could send messages to only one node of the standby group, and make its other nodes look cut off from
    /// gossip.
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

    /// Returns `true` if the standby group's slot claim rules out a duplicate instance of this operator
    /// outside the group. The claim must state that there was none (`is_alone`), and no starting instance may
    /// have sent a probe since. If the active node failed before answering a probe, the sender may have
    /// started duties.
    pub(crate) fn can_skip_duplicate_search(&self, claim: SlotClaim) -> bool {
        claim.is_alone && self.claimed.lock().last_probe < Some(claim.slot)
    }

    /// Returns `true` if this member of the standby group may need messages for `slot`: it holds the lease,
    /// has claimed the slot, or could still claim it.
    pub(crate) fn needs_messages_for(&self, slot: Slot) -> bool {
        self.lease.is_held()
            || self.contains(slot)
            || self.lease.last_claim().is_none_or(|claim| claim.slot < slot)
    }

    /// Returns `true` if this node is the only member of its standby group that can have sent a message for
    /// this role and slot.
    ///
    /// This can be known only for committee duties. For exits and proposer preferences, a node that takes
    /// over sends messages with the duty's original slot, even if another node claimed that slot.
    pub(crate) fn is_sole_sender(&self, role: RunnerRole, slot: Slot) -> bool {
        let claimed = self.claimed.lock();
        role == RunnerRole::Committee && Some(slot) > claimed.last_consensus && claimed.slots.contains(&slot)
    }
}
