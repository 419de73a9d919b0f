//! Gossip messages that arrive before their slot are ignored. If they belong to a committee duty of ours,
//! they are still evidence that the other operators' clocks are ahead of ours.

use qbft::SignatureVerifier;
use types::{
    CommitteeId, Decode, MsgType, OperatorId, QbftMessage, RunnerRole, SignedSsvMessage, Slot, Wire,
};

use crate::committee::context::Context;

/// Maximum size of an early gossip message (one that arrives before its slot) that we examine for evidence
/// that our clock is behind. Only first-round messages of committee duties are examined, and they all fit.
const MAX_MESSAGE_BYTES: usize = 2_048;

/// Records the signer of an early message (one that arrived before its slot) as evidence that our clock is
/// behind. If other messages of that operator arrive on time, the message is skipped before its signature is
/// verified.
pub(super) fn record_future_slot_sender(context: &Context, data: &[u8]) {
    if let Some((committee, operator, slot)) = verify_future_slot_message(context, data) {
        context.monitors.quorums.record_future_slot(committee, operator, slot);
    }
}

/// Verifies a QBFT message that arrived before its slot. Returns its committee, signer and slot if it is
/// validly signed and is new evidence that our clock is behind.
fn verify_future_slot_message(context: &Context, data: &[u8]) -> Option<(CommitteeId, OperatorId, Slot)> {
    let id = validation::claimed_id(data)
        .filter(|id| id.role() == RunnerRole::Committee && data.len() <= MAX_MESSAGE_BYTES)?;
    let directory = context.directory.load();
    let committee = directory.committee(id.committee_id()).filter(|committee| committee.ours)?;
    let sizes = context.clock.rules().forks_at(context.clock.slot()).sizes();
    let message = SignedSsvMessage::from_wire(data, sizes).ok()?;
    let ([signer], [signature]) = (&message.operator_ids[..], &message.signatures[..]) else { return None };
    let signed = &message.ssv_message;
    if signed.msg_type != MsgType::Consensus || *signer == context.identity.id {
        return None;
    }
    let slot = QbftMessage::from_ssz_bytes(&signed.data).ok()?.height;
    let is_evidence =
        context.monitors.quorums.is_new_future_slot(committee.id, *signer, slot, context.clock.slot())
            && committee.keys.verify(*signer, &signed.signed_digest(), signature);
    is_evidence.then_some((committee.id, *signer, slot))
}
