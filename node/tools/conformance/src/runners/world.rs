//! The world of the runner vectors: the machines of one committee or validator, and stubs around them that answer at once.

use std::collections::{BTreeMap, VecDeque};

use anyhow::{Context, Result, ensure};
use crypto::threshold::CoefficientCache;
use duty::runner::{FetchRequest, FetchedData, PreviousDuty, Submission};
use duty::{Effect, Input, SubmitError, recombine};
use rand_chacha::ChaCha20Rng;
use rand_chacha::rand_core::SeedableRng;
use types::{
    Decode, MsgType, PartialSignatureMessages, QbftMessage, QbftMessageType, RefusalCode, SignedSsvMessage,
    Slot,
};

use super::beacon;
use super::env::Env;
use super::machine::{Machine, RunnerUnderTest};
use super::model::Duty;
use super::output::Output;
use crate::codes;
use crate::qbft::world::signatures_verify;

/// One machine for each role and slot.
type Key = (i32, Slot);

/// A committee or validator under test, and what came out of it.
pub(super) struct World<'a> {
    pub(super) env: Env<'a>,
    pub(super) machines: BTreeMap<Key, RunnerUnderTest>,
    cache: CoefficientCache,
    rng: ChaCha20Rng,
    pub(super) output: Output,
}

impl<'a> World<'a> {
    pub(super) fn new(env: Env<'a>) -> Self {
        let output = Output::new(env.archive.edition);
        let (cache, rng) = (CoefficientCache::default(), ChaCha20Rng::seed_from_u64(7));
        Self { env, machines: BTreeMap::new(), cache, rng, output }
    }

    /// Adds a machine.
    pub(super) fn insert(&mut self, tested: RunnerUnderTest) -> Result<Key> {
        let key = (tested.role().number(), tested.slot());
        ensure!(self.machines.insert(key, tested).is_none(), "a second duty for a slot");
        Ok(key)
    }

    /// Starts a duty, up to the point where it waits for others.
    pub(super) fn start(&mut self, duty: &Duty, past: PreviousDuty) -> Result<()> {
        match self.create(duty, past)? {
            Some(key) => self.begin(key),
            None => Ok(()),
        }
    }

    /// Adds the machine of a duty without beginning it; `None` if the duty is refused.
    pub(super) fn create(&mut self, duty: &Duty, past: PreviousDuty) -> Result<Option<Key>> {
        match RunnerUnderTest::new(&self.env, duty, past)? {
            Ok(tested) => self.insert(tested).map(Some),
            Err(refusal) => {
                self.output.refused(&refusal);
                Ok(None)
            }
        }
    }

    /// Lets a duty begin.
    pub(super) fn begin(&mut self, key: Key) -> Result<()> {
        let tested = self.machines.get_mut(&key).context("no such duty")?;
        tested.begun = true;
        self.feed(key, Input::Begin)
    }

    /// A message from the network, for the duty of its role and slot.
    pub(super) fn message(&mut self, message: Option<SignedSsvMessage>) -> Result<()> {
        let Some(message) = self.admit(message) else { return Ok(()) };
        let key = self.addressee(&message).context("no duty was started")?;
        self.feed(key, Input::Message(message))
    }

    /// Refuses a message by what it can check on itself, and by its RSA signatures.
    pub(super) fn admit(&mut self, message: Option<SignedSsvMessage>) -> Option<SignedSsvMessage> {
        // Our type cannot be without a message inside.
        let Some(message) = message else {
            self.output.refuse(RefusalCode::NilSsvMessage);
            return None;
        };
        if let Err(code) = message.validate() {
            self.output.refuse(code);
            return None;
        }
        if !signatures_verify(&self.env.verifier, &message) {
            self.output.refuse(RefusalCode::SsvMessageHasInvalidSignature);
            return None;
        }
        Some(message)
    }

    /// The machine of the message's role and slot. Failing that, one of its role or any other, which then refuses it.
    fn addressee(&self, message: &SignedSsvMessage) -> Option<Key> {
        let role = message.ssv_message.msg_id.role().number();
        let exact = slot_of(message).map(|slot| (role, slot)).filter(|key| self.machines.contains_key(key));
        let of_role = || self.machines.keys().find(|(other, _)| *other == role);
        exact.or_else(|| of_role().or_else(|| self.machines.keys().next()).copied())
    }

    fn feed(&mut self, key: Key, input: Input) -> Result<()> {
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            let step = match self.machines.get_mut(&key).map(|tested| &mut tested.machine) {
                Some(Machine::Committee(runner)) => runner.step(input),
                Some(Machine::Other(runner)) => runner.step(input),
                None => anyhow::bail!("no such duty at this slot"),
            };
            if let Some(refusal) = &step.refusal {
                self.output.refused(refusal);
            }
            for effect in step.effects {
                inputs.extend(self.answer(effect)?);
            }
        }
        Ok(())
    }

    /// Carries out an effect, and returns what the machine is told about it.
    pub(super) fn answer(&mut self, effect: Effect) -> Result<Option<Input>> {
        Ok(match effect {
            Effect::BeginConsensus => Some(Input::ConsensusPermitted(true)),
            Effect::FetchAttestationData => Some(Input::AttestationData(Some(beacon::view(&self.env, 1)))),
            Effect::Fetch(fetch) => Some(Input::Fetched(Some(self.fetched(&fetch)?))),
            Effect::SignCommitteeDuty(request) => {
                let signed = self.env.sign_votes(&request)?;
                if signed.iter().any(|signed| signed.signature.is_err()) {
                    self.output.refuse(RefusalCode::SlashableAttestation);
                }
                Some(Input::CommitteeDutySigned(signed))
            }
            Effect::Sign(request) => {
                let signatures = self.env.sign_objects(&request)?;
                if signatures.iter().any(Result::is_err) {
                    self.output.stub_failed(codes::ENVELOPE_NOT_SIGNED);
                }
                Some(Input::Signed { stage: request.stage, signatures })
            }
            Effect::Recombine { stage, tasks } => {
                let keys = self.env.shares.keys();
                let results = recombine(&tasks, &keys, &mut self.cache, &mut self.rng);
                Some(Input::Recombined { stage, results })
            }
            Effect::SubmitCommitteeDuty(submission) => {
                let mut objects = Vec::new();
                for object in &submission.objects {
                    self.output.beacon_roots.push(beacon::submission_root(self.env.archive.edition, object)?);
                    objects.push((object.duty.validator_index, object.duty.role));
                }
                Some(Input::CommitteeDutySubmitted { objects, result: Ok(()) })
            }
            Effect::Submit(Submission::Block { id, .. }) if self.env.stubs.beacon_node.fail_block_submit => {
                self.output.stub_failed(codes::SUBMISSION_FAILED);
                Some(Input::Submitted { ids: vec![id], result: Err(SubmitError::Refused) })
            }
            Effect::Submit(submission) => {
                self.output.beacon_roots.extend(beacon::submission_roots(&submission));
                let ids = match submission {
                    Submission::Block { id, .. } | Submission::Envelope { id, .. } => vec![id],
                    Submission::Objects(objects) => objects.into_iter().map(|object| object.id).collect(),
                };
                Some(Input::Submitted { ids, result: Ok(()) })
            }
            Effect::Broadcast(unsigned) => {
                self.publish(unsigned)?;
                None
            }
            Effect::ArmTimer { .. }
            | Effect::FetchPayloadAttestationData
            | Effect::PublishDecided(_)
            | Effect::Reached(_)
            | Effect::BadPartialSignature { .. }
            | Effect::Disagrees { .. }
            | Effect::Ended(_) => None,
        })
    }

    fn fetched(&self, fetch: &FetchRequest) -> Result<FetchedData> {
        let edition = self.env.archive.edition;
        Ok(match fetch {
            FetchRequest::Block { slot, .. } => beacon::block(&self.env, *slot)?,
            FetchRequest::Aggregates { slot, committees, subcommittees } => {
                let aggregate =
                    |index: &types::CommitteeIndex| Ok((*index, beacon::aggregate(edition, *slot)?));
                let contribution = |index: &u64| beacon::contribution(edition, *slot, *index);
                FetchedData::Aggregates {
                    aggregates: committees.iter().map(aggregate).collect::<Result<_>>()?,
                    contributions: subcommittees.iter().map(contribution).collect(),
                }
            }
        })
    }

    fn publish(&mut self, unsigned: qbft::UnsignedMessage) -> Result<()> {
        let key = self.env.archive.keys.local(self.env.member.committee.len())?;
        self.output.publish(key, unsigned)
    }
}

/// The slot of the duty that a message is about.
pub(super) fn slot_of(message: &SignedSsvMessage) -> Option<Slot> {
    let data = &message.ssv_message.data;
    match message.ssv_message.msg_type {
        MsgType::Consensus => QbftMessage::from_ssz_bytes(data).ok().map(|inner| inner.height),
        MsgType::PartialSignature => {
            PartialSignatureMessages::from_ssz_bytes(data).ok().map(|inner| inner.slot)
        }
        MsgType::Dkg | MsgType::Other(_) => None,
    }
}

/// The slot that a message proposes a value for, if it does.
pub(super) fn proposal_slot(message: &SignedSsvMessage) -> Option<Slot> {
    if message.ssv_message.msg_type != MsgType::Consensus {
        return None;
    }
    let inner = QbftMessage::from_ssz_bytes(&message.ssv_message.data).ok()?;
    (inner.msg_type == QbftMessageType::Proposal).then_some(inner.height)
}
