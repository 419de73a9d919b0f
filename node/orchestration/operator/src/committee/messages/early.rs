//! Buffers messages for duties that this node has not created (prepared) yet, as happens when a peer's clock
//! is slightly ahead of ours.
//!
//! All duties of a slot are prepared together, so a message for a prepared slot that matches no duty is
//! dropped. Registrations and exits are triggered by contract events, which operators see at different times,
//! so their messages are buffered even if their slot is already prepared. Those of payload attestations are
//! kept until their slot is over, because such a duty may be created within it.
//!
//! **Bounds**: each operator has a [`QUOTA`]; the caller counts messages beyond it as dropped. Registrations
//! and exits have the separate [`EVENT_QUOTA`]. When that is full, the operator's oldest message is dropped,
//! because other operators may register validators that this one does not. Messages are dropped an epoch
//! after their slot. The last [`MAX_ENDED_DUTIES`] ended registrations and exits are remembered, so that
//! their late messages use no quota.

use std::collections::{BTreeSet, VecDeque};

use duty::{BufferQuotas, Quota};
use types::{RunnerRole, SignedSsvMessage, Slot};

use crate::committee::DutyId;
use crate::committee::duties::staggered_start::is_contract_triggered;

/// Limit on the messages buffered from one operator for duties that this node has not created yet. It is
/// sized for what an operator sends at the start of a slot: either one large message of partial signatures
/// (5,048 of them take 727 kB), or many small messages for single validators.
pub(crate) const QUOTA: Quota = Quota { messages: 64, bytes: 1 << 20 };
/// Assumed maximum number of validators in one committee. It is taken from the SSV protocol's limit on a
/// committee's aggregators.
pub(crate) const MAX_VALIDATORS: usize = 3_000;
/// Limit on the registration and exit messages buffered from one operator. Each message has one signature,
/// and an operator may send one for every validator of the committee at once.
const EVENT_QUOTA: Quota = Quota { messages: MAX_VALIDATORS, bytes: MAX_VALIDATORS << 10 };
/// Number of ended registration and exit duties that are remembered, so that their late messages are not
/// buffered.
const MAX_ENDED_DUTIES: usize = 2 * MAX_VALIDATORS;

/// The messages that one committee has received for duties that this node has not created yet.
pub(crate) struct EarlyMessages {
    messages: MessageQueue,
    /// The messages of validator registrations and exits.
    contract_triggered: MessageQueue,
    /// The slot for which this node most recently created duties. It decreases if the clock is set back.
    prepared: Option<Slot>,
    /// The registration and exit duties that have ended, ordered by slot.
    ended: BTreeSet<DutyId>,
}

/// Buffered early messages in order of arrival, counted against a quota for each operator.
struct MessageQueue {
    messages: VecDeque<(DutyId, SignedSsvMessage)>,
    quotas: BufferQuotas,
}

impl MessageQueue {
    /// Creates an empty queue in which each operator's messages are limited by `quota`.
    const fn with_quota(quota: Quota) -> Self {
        Self { messages: VecDeque::new(), quotas: BufferQuotas::per_operator(quota) }
    }

    /// Appends a message, or returns `false` if its sender's quota is full.
    fn try_push(&mut self, id: DutyId, message: SignedSsvMessage) -> bool {
        let has_room = self.quotas.try_reserve(&message);
        if has_room {
            self.messages.push_back((id, message));
        }
        has_room
    }

    /// Drops the oldest buffered message that has the same signers as `message`, to make room in their quota.
    fn drop_oldest_from_same_sender(&mut self, message: &SignedSsvMessage) {
        let oldest = self.messages.iter().position(|(_, held)| held.operator_ids == message.operator_ids);
        if let Some((_, held)) = oldest.and_then(|at| self.messages.remove(at)) {
            self.quotas.release(&held);
        }
    }

    /// Removes and returns the messages whose duty matches `should_take`, in order of arrival.
    fn take_matching(&mut self, should_take: impl Fn(&DutyId) -> bool) -> Vec<(DutyId, SignedSsvMessage)> {
        let held = std::mem::take(&mut self.messages).into_iter();
        let (taken, rest): (Vec<_>, Vec<_>) = held.partition(|(id, _)| should_take(id));
        self.messages = rest.into();
        taken.iter().for_each(|(_, message)| self.quotas.release(message));
        taken
    }
}

/// Returns `true` if the duty may be created after the other duties of its slot.
fn may_be_created_late(id: &DutyId) -> bool {
    id.role() == RunnerRole::PayloadAttester
}

impl Default for EarlyMessages {
    fn default() -> Self {
        Self {
            messages: MessageQueue::with_quota(QUOTA),
            contract_triggered: MessageQueue::with_quota(EVENT_QUOTA),
            prepared: None,
            ended: BTreeSet::new(),
        }
    }
}

impl EarlyMessages {
    /// Buffers a message until its duty is created. Returns `false` if this or an older message was dropped
    /// because the sender's quota is full. A message whose duty has ended or will never be created is
    /// discarded, but that returns `true`.
    pub(crate) fn buffer(&mut self, id: DutyId, message: SignedSsvMessage, now: Slot) -> bool {
        let is_useless = if is_contract_triggered(&id) {
            self.ended.contains(&id)
        } else {
            // Discard the message if its slot's duties were already created, since no duty will claim it.
            // Compare with the current slot too: after a fast clock is corrected, slots before the last
            // prepared one are still to come.
            (self.prepared == Some(id.slot) && !may_be_created_late(&id))
                || (id.slot < now && self.prepared.is_none_or(|last| id.slot < last))
        };
        if is_useless {
            return true;
        }
        if !is_contract_triggered(&id) {
            return self.messages.try_push(id, message);
        }
        if !self.contract_triggered.try_push(id, message.clone()) {
            self.contract_triggered.drop_oldest_from_same_sender(&message);
            self.contract_triggered.try_push(id, message);
            return false;
        }
        true
    }

    /// Removes and returns the buffered messages of the duties that now exist, as reported by `is_prepared`.
    /// Also records that the duties of `slot` have been created.
    pub(crate) fn take_for_created_duties(
        &mut self,
        slot: Slot,
        is_prepared: impl Fn(&DutyId) -> bool,
    ) -> Vec<(DutyId, SignedSsvMessage)> {
        self.prepared = Some(slot);
        let mut ready = self.messages.take_matching(&is_prepared);
        // All duties up to this slot have been created, so the messages still buffered for those slots belong
        // to no duty.
        self.messages.take_matching(|id| id.slot < slot || (id.slot == slot && !may_be_created_late(id)));
        ready.extend(self.contract_triggered.take_matching(&is_prepared));
        ready
    }

    /// Remembers that a registration or exit has ended, so that its late messages are not buffered.
    pub(crate) fn mark_duty_ended(&mut self, id: DutyId) {
        if !is_contract_triggered(&id) {
            return;
        }
        self.ended.insert(id);
        if self.ended.len() > MAX_ENDED_DUTIES {
            self.ended.pop_first();
        }
    }

    /// Drops the buffered messages of all slots before `before`.
    pub(crate) fn prune_before_slot(&mut self, before: Slot) {
        self.messages.take_matching(|id| id.slot < before);
        self.contract_triggered.take_matching(|id| id.slot < before);
    }

    /// Returns the number of buffered messages.
    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.messages.messages.len().saturating_add(self.contract_triggered.messages.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::{
        ByteList, DomainType, List, MessageId, MsgType, OperatorId, PublicKeyBytes, RunnerRole, SsvMessage,
    };

    fn id(slot: u64, role: RunnerRole, validator: usize) -> DutyId {
        let mut key = PublicKeyBytes([0; 48]);
        key.0[..8].copy_from_slice(&validator.to_be_bytes());
        DutyId { slot: Slot(slot), message_id: MessageId::validator(DomainType([0; 4]), role, &key) }
    }

    fn message(id: DutyId) -> SignedSsvMessage {
        message_of(1, id, 1)
    }

    fn message_of(signer: u64, id: DutyId, bytes: usize) -> SignedSsvMessage {
        let ssv_message = SsvMessage {
            msg_type: MsgType::PartialSignature,
            msg_id: id.message_id,
            data: ByteList::new(vec![1; bytes]).unwrap(),
        };
        SignedSsvMessage {
            signatures: List::empty(),
            operator_ids: List::new(vec![OperatorId(signer)]).unwrap(),
            ssv_message,
            full_data: ByteList::empty(),
        }
    }

    fn keep(early: &mut EarlyMessages, id: DutyId) {
        assert!(early.buffer(id, message(id), Slot(9)));
    }

    #[test]
    fn a_duty_gets_its_messages_and_those_of_no_duty_leave() {
        let mut early = EarlyMessages::default();
        let (ours, other) = (id(10, RunnerRole::Proposer, 1), id(10, RunnerRole::Proposer, 2));
        let later = id(11, RunnerRole::Proposer, 1);
        [ours, other, later, ours].into_iter().for_each(|id| keep(&mut early, id));
        let taken = early.take_for_created_duties(Slot(10), |id| *id == ours);
        assert_eq!(taken.iter().map(|(id, _)| *id).collect::<Vec<_>>(), [ours, ours]);
        assert_eq!(early.len(), 1);
        keep(&mut early, other);
        assert_eq!(early.len(), 1, "its slot is prepared, and it is not ours");
        assert_eq!(early.take_for_created_duties(Slot(11), |id| *id == later).len(), 1);
    }

    #[test]
    fn a_payload_attestation_that_is_created_within_its_slot_gets_its_messages() {
        let mut early = EarlyMessages::default();
        let [late, never] = [1, 2].map(|validator| id(9, RunnerRole::PayloadAttester, validator));
        keep(&mut early, late);
        assert!(early.take_for_created_duties(Slot(9), |_| false).is_empty());
        keep(&mut early, late);
        keep(&mut early, never);
        assert_eq!(early.take_for_created_duties(Slot(9), |id| *id == late).len(), 2);
        assert!(early.take_for_created_duties(Slot(10), |_| false).is_empty());
        assert_eq!(early.len(), 0);
    }

    #[test]
    fn messages_are_held_after_a_clock_that_was_ahead_is_corrected() {
        let mut early = EarlyMessages::default();
        early.take_for_created_duties(Slot(900), |_| false);
        let duty = id(10, RunnerRole::Proposer, 1);
        keep(&mut early, duty);
        assert_eq!(early.take_for_created_duties(Slot(10), |id| *id == duty).len(), 1);
        keep(&mut early, duty);
        assert_eq!(early.len(), 0, "its slot is prepared now");
    }

    #[test]
    fn messages_of_the_next_slot_are_held_while_the_clock_is_ahead() {
        let mut early = EarlyMessages::default();
        early.take_for_created_duties(Slot(9), |_| false);
        let duty = id(10, RunnerRole::Proposer, 1);
        assert!(early.buffer(duty, message(duty), Slot(900)));
        assert_eq!(early.take_for_created_duties(Slot(10), |id| *id == duty).len(), 1);
    }

    #[test]
    fn what_follows_from_an_event_waits_for_it_until_it_is_over() {
        let mut early = EarlyMessages::default();
        let exit = id(7, RunnerRole::VoluntaryExit, 1);
        early.take_for_created_duties(Slot(9), |_| false);
        keep(&mut early, exit);
        assert!(early.take_for_created_duties(Slot(10), |_| false).is_empty());
        assert_eq!(early.take_for_created_duties(Slot(11), |id| *id == exit).len(), 1);
        early.mark_duty_ended(exit);
        keep(&mut early, exit);
        assert_eq!(early.len(), 0);
        keep(&mut early, id(7, RunnerRole::VoluntaryExit, 2));
        early.prune_before_slot(Slot(8));
        assert_eq!(early.len(), 0);
    }

    #[test]
    fn registrations_that_are_not_ours_keep_nobody_else_out() {
        let mut early = EarlyMessages::default();
        let others = id(9, RunnerRole::ValidatorRegistration, 0);
        assert!(early.buffer(others, message_of(2, others, 1), Slot(9)));
        let newest = EVENT_QUOTA.messages + 9;
        for number in 0..=newest {
            let id = id(9, RunnerRole::ValidatorRegistration, number);
            assert_eq!(
                early.buffer(id, message(id), Slot(9)),
                number < EVENT_QUOTA.messages,
                "a drop is told of"
            );
        }
        assert_eq!(early.len(), EVENT_QUOTA.messages + 1);
        let duty = id(10, RunnerRole::Proposer, 1);
        assert!((0..QUOTA.messages).all(|_| early.buffer(duty, message(duty), Slot(9))));
        assert!(!early.buffer(duty, message(duty), Slot(9)));
        let newest = id(9, RunnerRole::ValidatorRegistration, newest);
        assert_eq!(early.take_for_created_duties(Slot(9), |id| *id == newest).len(), 1, "the oldest left");
        assert_eq!(
            early.take_for_created_duties(Slot(9), |id| *id == others).len(),
            1,
            "of who had too many"
        );
    }

    #[test]
    fn large_messages_of_one_operator_keep_nobody_else_out() {
        let mut early = EarlyMessages::default();
        let duty = id(10, RunnerRole::AggregatorCommittee, 1);
        let bundle = 700_000;
        assert!(early.buffer(duty, message_of(1, duty, bundle), Slot(9)));
        assert!(!early.buffer(duty, message_of(1, duty, bundle), Slot(9)));
        assert!(early.buffer(duty, message_of(2, duty, bundle), Slot(9)));
        assert_eq!(early.take_for_created_duties(Slot(10), |id| *id == duty).len(), 2);
        let next = id(11, RunnerRole::AggregatorCommittee, 1);
        assert!(
            early.buffer(next, message_of(1, next, bundle), Slot(10)),
            "what was taken has left its place"
        );
    }
}
