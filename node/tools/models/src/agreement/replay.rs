//! Gives each step of a trace to real `qbft::Instance`s, as signed messages, and compares what they send.

use std::collections::HashMap;
use std::sync::Arc;

use qbft::{
    CUT_OFF_ROUND, Committee, Config, Effect, INSTANCE_CAPACITY, Instance, InstanceInput, LeaderSelector,
    ProcessingMessage, Refusal, UnsignedMessage, ValueCheck, ValueRefusal,
};
use types::message::full_data_root;
use types::{
    ByteList, Decode, Encode, MessageId, OperatorId, QbftMessage, QbftMessageType, Round, Slot, Thresholds,
};

use super::{Agreement, Duty, HONEST, Justification, State, Step, VALUES, Value};
use crate::search::{Trace, readable};
use crate::tag::{Tag, signed_by};

const OPERATORS: [OperatorId; 4] = [OperatorId(1), OperatorId(2), OperatorId(3), OperatorId(4)];
const LIAR: usize = HONEST;

struct LiarLeads;

impl LeaderSelector for LiarLeads {
    fn leader(&self, _: Slot, _: Round) -> OperatorId {
        OPERATORS[LIAR]
    }
}

struct AnyValue;

impl ValueCheck for AnyValue {
    fn check(&self, _: &[u8]) -> Result<(), ValueRefusal> {
        Ok(())
    }
}

fn bytes(value: Value) -> qbft::Value {
    qbft::Value::new(vec![value as u8]).unwrap()
}

const fn as_round(round: usize) -> Round {
    Round(round as u64)
}

fn state_in(duty: Duty, round: usize) -> qbft::State {
    qbft::State { round: as_round(round), ..qbft::State::new(MessageId([duty as u8; 56]), Slot(41)) }
}

fn instance(own: usize, state: qbft::State) -> Instance {
    let config = Config {
        committee: Committee::new(OPERATORS[own], OPERATORS.to_vec(), Thresholds::of_size(OPERATORS.len())),
        leader_selector: Arc::new(LiarLeads),
        verifier: Arc::new(Tag),
        cut_off: CUT_OFF_ROUND,
        capacity: INSTANCE_CAPACITY,
    };
    Instance::restore(Arc::new(config), state, None, Arc::new(AnyValue))
}

fn sign(signer: usize, message: UnsignedMessage) -> ProcessingMessage {
    ProcessingMessage::new(signed_by(OPERATORS[signer], message)).unwrap()
}

/// The prepares of the liar and two honest operators. In the other duty any two have prepared the value.
fn prepares(state: &State, duty: Duty, round: usize, value: Value) -> [ProcessingMessage; 3] {
    let [first, second] = if duty == Duty::This { state.preparers(round, value).unwrap() } else { [0, 1] };
    let root = full_data_root(&bytes(value));
    let author = instance(LIAR, state_in(duty, round));
    [first, second, LIAR].map(|signer| sign(signer, author.create_prepare(as_round(round), root).unwrap()))
}

/// The liar's round change, with the prepares of its claim in place of those that an honest operator would put there.
fn liars_round_change(state: &State, claim: Option<Duty>, round: usize, value: Value) -> ProcessingMessage {
    let mut own = state_in(claim.unwrap_or(Duty::This), round);
    if let Some(duty) = claim {
        own.last_prepared_round = as_round(round - 1);
        own.last_prepared_value = Some(bytes(value));
        for prepare in prepares(state, duty, round - 1, value) {
            own.prepares.add(Arc::new(prepare));
        }
    }
    let mut change = instance(LIAR, own).create_round_change(as_round(round)).unwrap();
    let id = state_in(Duty::This, round).id;
    let mut inner = QbftMessage::from_ssz_bytes(&change.message.data).unwrap();
    inner.identifier = ByteList::try_from(id.as_ref()).unwrap();
    change.message.msg_id = id;
    change.message.data = ByteList::new(inner.as_ssz_bytes()).unwrap();
    sign(LIAR, change)
}

struct Operators {
    instances: [Instance; HONEST],
    /// What the instances have sent, in the model's terms.
    state: State,
    round_changes: HashMap<(usize, Round), ProcessingMessage>,
}

impl Operators {
    fn round_change(&self, signer: usize, duty: Duty, round: usize) -> ProcessingMessage {
        if duty == Duty::This {
            return self.round_changes[&(signer, as_round(round))].clone();
        }
        sign(signer, instance(signer, state_in(duty, round)).create_round_change(as_round(round)).unwrap())
    }

    fn proposal(
        &self,
        justification: Option<Justification>,
        round: usize,
        value: Value,
    ) -> ProcessingMessage {
        let mut changes = Vec::new();
        if let Some(Justification { round_changes, claim }) = justification {
            changes.extend(round_changes.map(|(signer, duty)| self.round_change(signer, duty, round)));
            changes.push(liars_round_change(&self.state, claim, round, value));
        }
        let highest = changes.iter().max_by_key(|change| change.prepared_round());
        let signed = highest.map(|change| change.qbft_message().round_change_justifications().unwrap());
        let prepares: Vec<_> =
            signed.into_iter().flatten().map(|prepare| ProcessingMessage::new(prepare).unwrap()).collect();
        let liar = instance(LIAR, state_in(Duty::This, round));
        sign(LIAR, liar.create_proposal(&bytes(value), &changes, &prepares).unwrap())
    }

    /// Returns the refusal of the step, if any.
    fn take(&mut self, step: Step) -> Option<Refusal> {
        match step {
            Step::Timeout { of } => self.feed(of, InstanceInput::Timeout),
            Step::Proposal { to, round, value, justification } => {
                let proposal = self.proposal(justification, round, value);
                self.feed(to, InstanceInput::Message(Arc::new(proposal)))
            }
            Step::Prepares { to } => {
                let round = self.state.0[to].round();
                let value = self.state.0[to].sent(round).prepare.unwrap();
                let mut quorum = prepares(&self.state, Duty::This, round, value).into_iter();
                quorum.find_map(|prepare| self.feed(to, InstanceInput::Message(Arc::new(prepare))))
            }
        }
    }

    fn feed(&mut self, own: usize, input: InstanceInput) -> Option<Refusal> {
        let step = self.instances[own].step(input);
        for effect in step.effects {
            if let Effect::Broadcast(message) = effect {
                self.record(own, sign(own, message));
            }
        }
        step.refusal
    }

    fn record(&mut self, own: usize, message: ProcessingMessage) {
        let sent = self.state.0[own].sent_mut(message.round().get().try_into().unwrap());
        let value = VALUES.into_iter().find(|value| full_data_root(&bytes(*value)) == message.root());
        match message.kind() {
            QbftMessageType::Prepare => sent.prepare = value,
            QbftMessageType::Commit if value == sent.prepare => sent.commit = true,
            QbftMessageType::RoundChange => {
                sent.round_change = true;
                self.round_changes.insert((own, message.round()), message);
            }
            QbftMessageType::Proposal | QbftMessageType::Commit | QbftMessageType::Other(_) => {
                panic!("{message:?}")
            }
        }
    }
}

/// Panics at the first step after which an instance has sent something else than in the model.
pub fn replay(model: &Agreement, trace: &Trace<Agreement>) {
    let mut operators = Operators {
        instances: std::array::from_fn(|own| instance(own, state_in(Duty::This, 1))),
        state: trace.start,
        round_changes: HashMap::new(),
    };
    for (step, state) in &trace.steps {
        let refusal = operators.take(*step);
        assert_eq!(
            operators.state,
            *state,
            "qbft (refusal: {refusal:?}) and the model after {step:?} of\n{}",
            readable(model, trace),
        );
    }
}
