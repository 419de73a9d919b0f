//! One committee of four, and the messages of its members, honest ones and others.

use std::sync::Arc;

use qbft::{
    Committee, Config, Effect, Instance, InstanceInput, ProcessingMessage, RoundRobin, State, Step,
    UnsignedMessage, Value,
};
use types::message::full_data_root;
use types::{
    ByteList, Decode, Encode, List, MessageId, OperatorId, QbftMessage, QbftMessageType, Round,
    SignedSsvMessage, Slot, SsvMessage, Thresholds,
};

use crate::world::{AnyValue, CUT_OFF, HashSigner, sign, value_of};

pub const ID: MessageId = MessageId([7; 56]);
/// 4 mod 4 = 0: operator 1 leads round 1, operator 2 round 2, operator 3 round 3.
pub const HEIGHT: Slot = Slot(4);

pub fn config(own: u64) -> Arc<Config> {
    let members: Vec<_> = (1..=4).map(OperatorId).collect();
    Arc::new(Config {
        committee: Committee::new(OperatorId(own), members.clone(), Thresholds::of_size(4)),
        leader_selector: Arc::new(RoundRobin::new(members, None)),
        verifier: Arc::new(HashSigner),
        cut_off: CUT_OFF,
        capacity: 2,
    })
}

pub fn instance(own: u64, round: u64) -> Instance {
    let mut state = State::new(ID, HEIGHT);
    state.round = Round(round);
    Instance::restore(config(own), state, Some(value_of(0)), Arc::new(AnyValue))
}

pub fn message(signed: SignedSsvMessage) -> ProcessingMessage {
    ProcessingMessage::new(signed).unwrap()
}

pub fn prepare(signer: u64, round: u64, value: &Value) -> ProcessingMessage {
    let unsigned = instance(signer, round).create_prepare(Round(round), full_data_root(value)).unwrap();
    message(sign(OperatorId(signer), unsigned))
}

pub fn prepares(round: u64, value: &Value) -> Vec<ProcessingMessage> {
    [1, 2, 3].map(|signer| prepare(signer, round, value)).to_vec()
}

pub fn commit(signer: u64, round: u64, value: &Value) -> SignedSsvMessage {
    sign(OperatorId(signer), instance(signer, round).create_commit(full_data_root(value)).unwrap())
}

/// The commits of round 1 in one message.
pub fn decided(signers: &[u64], value: &Value) -> SignedSsvMessage {
    let mut all = SignedSsvMessage { full_data: value.clone(), ..commit(signers[0], 1, value) };
    for signer in &signers[1..] {
        all.operator_ids.push(OperatorId(*signer)).unwrap();
        all.signatures.push(commit(*signer, 1, value).signatures[0].clone()).unwrap();
    }
    all
}

/// A round change to `round` by a `signer` that prepared `value` in round `prepared`.
pub fn prepared_change(signer: u64, round: u64, prepared: u64, value: &Value) -> SignedSsvMessage {
    let mut state = State::new(ID, HEIGHT);
    state.last_prepared_round = Round(prepared);
    state.last_prepared_value = Some(value.clone());
    prepares(prepared, value).into_iter().for_each(|prepare| {
        state.prepares.add(Arc::new(prepare));
    });
    let instance = Instance::restore(config(signer), state, None, Arc::new(AnyValue));
    sign(OperatorId(signer), instance.create_round_change(Round(round)).unwrap())
}

pub fn unprepared_change(signer: u64, round: u64) -> SignedSsvMessage {
    sign(OperatorId(signer), instance(signer, 1).create_round_change(Round(round)).unwrap())
}

pub fn proposal(
    signer: u64,
    round: u64,
    value: &Value,
    changes: &[SignedSsvMessage],
    prepares: &[ProcessingMessage],
) -> SignedSsvMessage {
    let changes: Vec<_> = changes.iter().cloned().map(message).collect();
    sign(OperatorId(signer), instance(signer, round).create_proposal(value, &changes, prepares).unwrap())
}

/// Changes the SSV message and signs again.
pub fn resigned(signed: &SignedSsvMessage, change: impl FnOnce(&mut SsvMessage)) -> SignedSsvMessage {
    let mut unsigned =
        UnsignedMessage { message: signed.ssv_message.clone(), full_data: signed.full_data.clone() };
    change(&mut unsigned.message);
    sign(signed.operator_ids[0], unsigned)
}

/// Changes the inner message and signs again.
pub fn altered(signed: &SignedSsvMessage, change: impl FnOnce(&mut QbftMessage)) -> SignedSsvMessage {
    let mut inner = QbftMessage::from_ssz_bytes(&signed.ssv_message.data).unwrap();
    change(&mut inner);
    resigned(signed, |message| message.data = ByteList::new(inner.as_ssz_bytes()).unwrap())
}

/// Replaces the round-change justification, in which a round change has its prepares.
pub fn with_justifications(signed: &SignedSsvMessage, items: &[SignedSsvMessage]) -> SignedSsvMessage {
    let items = items.iter().map(|item| ByteList::new(item.as_ssz_bytes()).unwrap()).collect();
    altered(signed, |inner| inner.round_change_justification = List::new(items).unwrap())
}

pub fn with_empty_signature(mut signed: SignedSsvMessage) -> SignedSsvMessage {
    signed.signatures.as_mut_slice()[0] = ByteList::empty();
    signed
}

pub fn with_second_signer(mut signed: SignedSsvMessage) -> SignedSsvMessage {
    let signature = signed.signatures[0].clone();
    signed.signatures.push(signature).unwrap();
    signed.operator_ids.push(OperatorId(4)).unwrap();
    signed
}

pub fn feed(instance: &mut Instance, signed: SignedSsvMessage) -> Step {
    instance.step(InstanceInput::Message(Arc::new(message(signed))))
}

/// What a step that was not refused sends.
pub fn said(step: &Step) -> Vec<QbftMessageType> {
    assert_eq!(step.refusal, None);
    let kind = |effect: &Effect| match effect {
        Effect::Broadcast(own) => Some(QbftMessage::from_ssz_bytes(&own.message.data).unwrap().msg_type),
        Effect::ArmTimer { .. } | Effect::Decided(_) | Effect::PublishDecided(_) => None,
    };
    step.effects.iter().filter_map(kind).collect()
}
