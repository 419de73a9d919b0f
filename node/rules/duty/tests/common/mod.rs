//! A committee of runners in one process: messages travel through one queue whose order comes from a seed;
//! keys, signatures and recombination are real, RSA is replaced by a tag that only its owner can be given.

#![allow(clippy::unwrap_used, clippy::panic)]

mod deal;
mod tag;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use crypto::bls::{SecretKey, sign};
use crypto::threshold::CoefficientCache;
use duty::committee::RunnerSnapshot;
use duty::{
    AnyBeaconVote, AttestationIndex, CommitteeKeys, CommitteeRunner, CommitteeSetup, CommonSetup, Effect,
    Input, LocalAttestationData, Outcome, SignRequest, SignedObject, SigningResult, SubmitError, Watermark,
    WithholdReason, recombine,
};
use qbft::{CUT_OFF_ROUND, Committee, Controller, RoundRobin};
use rand_chacha::ChaCha20Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use types::{
    BeaconRole, BeaconVote, ByteList, Checkpoint, CommitteeDuty, CommitteeId, CommitteeIndex, DomainType,
    Domains, Encode, Epoch, List, MessageId, MsgType, OperatorId, PartialSignatureMessage,
    PartialSignatureMessages, PartialSignatureType, PublicKeyBytes, RefusalCode, Root, SignatureBytes,
    SignedSsvMessage, Slot, SsvFork, SsvMessage, Thresholds, ValidatorDuty, ValidatorIndex,
};

use deal::{Dealt, deal};
pub use tag::{Tag, signed_by};

pub const SLOT: Slot = Slot(41);
/// What beacon nodes say of the payload at Gloas: it is there.
pub const PAYLOAD_STATUS: CommitteeIndex = CommitteeIndex(1);

/// What an operator does wrong, or does not do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Conduct {
    Honest,
    /// Neither sends nor receives.
    Silent,
    /// Signs with a key that is not its share.
    BadShares,
    /// Receives everything, but must not send QBFT messages.
    Muted,
    /// Its beacon node does not answer.
    Blind,
    /// Its beacon node does not answer; it knows the checkpoints from an earlier slot, and the head of that
    /// slot.
    Slow,
    /// Its shares have signed for this epoch before.
    Voted,
    /// Its beacon node stands in another epoch.
    Elsewhere,
    /// What is sent to it is held back until it is released.
    Late,
    /// Its vault refuses the first attestation.
    Refusing,
    /// It withholds the first attestation, because that validator is under observation.
    Watching,
    /// Publishes a bundle of bad signatures before its good one.
    Equivocating,
}

pub struct Node {
    pub id: OperatorId,
    pub conduct: Conduct,
    pub machine: CommitteeRunner,
    pub timers: BTreeSet<u64>,
    /// Every numbered refusal, in order.
    pub refused: Vec<RefusalCode>,
    pub submitted: Vec<SignedObject>,
    pub outcomes: Vec<Outcome>,
    pub blamed: BTreeSet<OperatorId>,
    shares: BTreeMap<ValidatorIndex, SecretKey>,
    pub spoke: bool,
}

pub struct Sim {
    pub nodes: Vec<Node>,
    pub keys: Arc<CommitteeKeys>,
    setups: Vec<CommitteeSetup>,
    duty: CommitteeDuty,
    /// How beacon nodes answer a submission.
    pub beacon: Result<(), SubmitError>,
    /// Everything that was ever published.
    pub published: Vec<SignedSsvMessage>,
    held_back: Vec<(usize, SignedSsvMessage)>,
    wire: VecDeque<(usize, SignedSsvMessage)>,
    rng: ChaCha20Rng,
}

pub fn vote() -> BeaconVote {
    let checkpoint = |epoch: u64| Checkpoint { epoch: Epoch(epoch), root: Root::repeat_byte(7) };
    BeaconVote { block_root: Root::repeat_byte(0xbb), source: checkpoint(4), target: checkpoint(5) }
}

fn entry(role: BeaconRole, index: u64, public_key: PublicKeyBytes) -> ValidatorDuty {
    ValidatorDuty {
        role,
        public_key,
        slot: SLOT,
        validator_index: ValidatorIndex(index),
        committee_index: CommitteeIndex(index % 2),
        committee_length: 8,
        committees_at_slot: 2,
        validator_committee_index: index % 8,
        validator_sync_committee_indices: List::empty(),
    }
}

impl Sim {
    /// `validators` attesters, of which the first is in the sync committee too.
    pub fn new(seed: u64, validators: u64, conducts: &[Conduct]) -> Self {
        Self::with_index(seed, validators, conducts, AttestationIndex::Zero)
    }

    /// The same at a slot whose attestations have this index.
    pub fn with_index(
        seed: u64,
        validators: u64,
        conducts: &[Conduct],
        attestation_index: AttestationIndex,
    ) -> Self {
        let mut rng = ChaCha20Rng::seed_from_u64(seed);
        let operators: Vec<_> = (1..=conducts.len() as u64).map(|i| OperatorId(i * 31)).collect();
        let thresholds = Thresholds::of_size(operators.len());
        let Dealt { keys, public_keys, shares } = deal(100..100 + validators, &operators, &mut rng);
        let mut entries = Vec::new();
        for (index, public_key) in (100..).zip(public_keys) {
            entries.push(entry(BeaconRole::Attester, index, public_key));
            if index == 100 {
                entries.push(entry(BeaconRole::SyncCommittee, index, public_key));
            }
        }
        let keys: Arc<CommitteeKeys> = Arc::new(keys.into_iter().collect());
        let setup = |own| CommitteeSetup {
            common: CommonSetup {
                fork: SsvFork::Alan,
                domain: DomainType([0, 0, 4, 2]),
                committee_id: CommitteeId::of(&operators),
                committee: Committee::new(own, operators.clone(), thresholds),
                leader: Arc::new(RoundRobin::new(operators.clone(), None)),
                verifier: Arc::new(Tag),
                cut_off: CUT_OFF_ROUND,
                keys: Arc::clone(&keys),
            },
            domains: Domains::default(),
            attestation_index,
        };
        let duty = CommitteeDuty { slot: SLOT, validator_duties: entries };
        let setups: Vec<_> = operators.iter().map(|id| setup(*id)).collect();
        let nodes = operators.iter().zip(conducts).zip(shares).map(|((id, conduct), shares)| Node {
            id: *id,
            conduct: *conduct,
            machine: CommitteeRunner::new(setup(*id), duty.clone()).unwrap(),
            timers: BTreeSet::new(),
            refused: Vec::new(),
            submitted: Vec::new(),
            outcomes: Vec::new(),
            blamed: BTreeSet::new(),
            shares,
            spoke: false,
        });
        let nodes = nodes.collect();
        Self {
            nodes,
            keys: Arc::clone(&keys),
            setups,
            duty,
            beacon: Ok(()),
            published: Vec::new(),
            held_back: Vec::new(),
            wire: VecDeque::new(),
            rng,
        }
    }

    /// From the start to the end of `rounds` rounds.
    pub fn run(mut self, rounds: usize) -> Self {
        self.begin_all();
        self.deliver_all();
        for _ in 1..rounds {
            self.time_out_all();
            self.deliver_all();
        }
        self
    }

    pub fn feed(&mut self, place: usize, input: Input) {
        if self.nodes[place].conduct == Conduct::Silent {
            return;
        }
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            let step = self.nodes[place].machine.step(input);
            self.nodes[place].refused.extend(step.refusal.and_then(|refusal| refusal.code()));
            for effect in step.effects {
                self.carry_out(place, effect, &mut inputs);
            }
        }
    }

    fn carry_out(&mut self, place: usize, effect: Effect, inputs: &mut VecDeque<Input>) {
        let is_gloas = self.setups[place].attestation_index == AttestationIndex::Decided;
        let of_slot = |beacon| AnyBeaconVote { beacon, index: is_gloas.then_some(PAYLOAD_STATUS) };
        let node = &mut self.nodes[place];
        match effect {
            Effect::BeginConsensus => {
                inputs.push_back(Input::ConsensusPermitted(node.conduct != Conduct::Muted));
            }
            Effect::FetchAttestationData if node.conduct == Conduct::Blind => {
                inputs.push_back(Input::AttestationData(None));
            }
            Effect::FetchAttestationData if node.conduct == Conduct::Slow => {
                let watermarks = vec![Watermark { source: Epoch(3), target: Epoch(4) }];
                let vote = BeaconVote { block_root: Root::repeat_byte(0xaa), ..vote() };
                inputs.push_back(Input::EarlierAttestationData(LocalAttestationData::with_all_watermarks(
                    of_slot(vote),
                    watermarks,
                )));
            }
            Effect::FetchAttestationData => {
                let mut vote = vote();
                if node.conduct == Conduct::Elsewhere {
                    vote.target.epoch = Epoch(6);
                }
                let target = Epoch(if node.conduct == Conduct::Voted { 5 } else { 4 });
                let watermarks = vec![Watermark { source: Epoch(3), target }];
                inputs.push_back(Input::AttestationData(Some(LocalAttestationData::with_all_watermarks(
                    of_slot(vote),
                    watermarks,
                ))));
            }
            Effect::ArmTimer { round } => {
                node.timers.insert(round.get());
            }
            Effect::Broadcast(unsigned) => {
                if unsigned.message.msg_type == types::MsgType::Consensus {
                    node.spoke = true;
                }
                let message = signed_by(node.id, unsigned);
                self.publish(&message);
            }
            Effect::PublishDecided(message) => self.publish(&message),
            Effect::SignCommitteeDuty(request) => {
                if self.nodes[place].conduct == Conduct::Equivocating {
                    let lie = Input::CommitteeDutySigned(self.sign(place, &request, true));
                    inputs.push_back(lie);
                }
                let lies = self.nodes[place].conduct == Conduct::BadShares;
                inputs.push_back(Input::CommitteeDutySigned(self.sign(place, &request, lies)));
            }
            Effect::Recombine { stage, tasks } => {
                let results = recombine(&tasks, &self.keys, &mut CoefficientCache::default(), &mut self.rng);
                inputs.push_back(Input::Recombined { stage, results });
            }
            Effect::SubmitCommitteeDuty(submission) => {
                let objects =
                    submission.objects.iter().map(|o| (o.duty.validator_index, o.duty.role)).collect();
                node.submitted.extend(submission.objects);
                inputs.push_back(Input::CommitteeDutySubmitted { objects, result: self.beacon });
            }
            Effect::Reached(_) => {}
            Effect::BadPartialSignature { operator, .. } => {
                node.blamed.insert(operator);
            }
            Effect::Ended(outcome) => node.outcomes.push(outcome),
            other @ (Effect::Fetch(_)
            | Effect::FetchPayloadAttestationData
            | Effect::Sign(_)
            | Effect::Submit(_)
            | Effect::Disagrees { .. }) => panic!("{other:?}"),
        }
    }

    fn publish(&mut self, message: &SignedSsvMessage) {
        self.published.push(message.clone());
        for (place, node) in self.nodes.iter().enumerate() {
            let copy = (place, message.clone());
            if node.conduct == Conduct::Late {
                self.held_back.push(copy);
            } else {
                self.wire.push_back(copy);
            }
        }
    }

    /// Puts what was held back on the wire; what `wanted` does not want is lost.
    pub fn release(&mut self, wanted: impl Fn(&SignedSsvMessage) -> bool) {
        let held_back = std::mem::take(&mut self.held_back);
        self.wire.extend(held_back.into_iter().filter(|(_, message)| wanted(message)));
    }

    /// The node is killed and starts again, with a new runner that must not send QBFT messages in this slot.
    pub fn restart(&mut self, place: usize) {
        let machine = CommitteeRunner::new(self.setups[place].clone(), self.duty.clone()).unwrap();
        let node = &mut self.nodes[place];
        (node.machine, node.conduct, node.spoke) = (machine, Conduct::Muted, false);
        self.feed(place, Input::Begin);
    }

    /// The consensus of the committee's earlier slots up to `height`, as a node has it.
    pub fn earlier(&self, place: usize, height: Slot) -> Controller {
        let setup = &self.setups[place];
        Controller::restore(Arc::new(setup.common.qbft_config()), setup.message_id(), height, Vec::new())
    }

    /// A node's runner for the same duty at `slot`, after the consensus of earlier ones.
    pub fn after(&self, place: usize, earlier: Controller, slot: Slot) -> CommitteeRunner {
        let mut duty = CommitteeDuty { slot, ..self.duty.clone() };
        duty.validator_duties.iter_mut().for_each(|entry| entry.slot = slot);
        CommitteeRunner::with_controller(earlier, self.setups[place].clone(), duty).unwrap()
    }

    /// Replaces a node's runner by one with the same progress.
    pub fn put_together(&mut self, place: usize) {
        let machine = &self.nodes[place].machine;
        let watermarks = vec![Watermark { source: Epoch(3), target: Epoch(4) }];
        let progress = RunnerSnapshot {
            controller: machine.controller().clone(),
            running: machine.controller().instance(SLOT).is_some(),
            view: Some(LocalAttestationData::with_all_watermarks(vote(), watermarks)),
            post: machine.signatures().entries().collect(),
            decided_value: machine.decided_vote().map(|vote| vote.as_ssz_bytes()),
            finished: machine.is_finished(),
        };
        let setup = self.setups[place].clone();
        self.nodes[place].machine = CommitteeRunner::restore(setup, self.duty.clone(), progress).unwrap();
    }

    /// Whether messages are on their way.
    pub fn is_busy(&self) -> bool {
        !self.wire.is_empty()
    }

    /// Delivers `count` messages, or what there is.
    pub fn deliver(&mut self, count: usize) {
        for _ in 0..count {
            self.deliver_one();
        }
    }

    /// A message of this operator, with its tag.
    pub fn message(&self, place: usize, message: SsvMessage) -> SignedSsvMessage {
        signed_by(self.nodes[place].id, qbft::UnsignedMessage { message, full_data: ByteList::empty() })
    }

    /// The message id of the committee's duties.
    pub fn message_id(&self) -> MessageId {
        self.setups[0].message_id()
    }

    fn sign(&self, place: usize, request: &SignRequest, lies: bool) -> Vec<SigningResult> {
        let node = &self.nodes[place];
        let one = |task: &duty::runner::SignTask| {
            let role =
                if task.object.is_slashable() { BeaconRole::Attester } else { BeaconRole::SyncCommittee };
            let root = Domains::default().signing_root(&task.object);
            let root = if lies { Root::repeat_byte(0xee) } else { root };
            let key = &node.shares[&task.validator];
            let of = |conduct, withheld| (node.conduct == conduct).then_some(withheld);
            let withheld = of(Conduct::Refusing, WithholdReason::Refused)
                .or_else(|| of(Conduct::Watching, WithholdReason::Doppelganger));
            let withheld =
                withheld.filter(|_| role == BeaconRole::Attester && task.validator == ValidatorIndex(100));
            SigningResult {
                validator: task.validator,
                role,
                signature: withheld.map_or_else(|| Ok(sign(key, root)), Err),
            }
        };
        request.tasks.iter().map(one).collect()
    }

    /// Delivers everything on the wire in an order that the seed chooses.
    pub fn deliver_all(&mut self) {
        while self.deliver_one() {}
    }

    fn deliver_one(&mut self) -> bool {
        if self.wire.is_empty() {
            return false;
        }
        let pick = usize::try_from(self.rng.next_u64() % self.wire.len() as u64).unwrap();
        let (place, message) = self.wire.swap_remove_back(pick).unwrap();
        self.feed(place, Input::Message(message));
        true
    }

    pub fn begin_all(&mut self) {
        for place in 0..self.nodes.len() {
            self.feed(place, Input::Begin);
        }
    }

    /// Lets the latest armed timer of every node run out.
    pub fn time_out_all(&mut self) {
        for place in 0..self.nodes.len() {
            if let Some(round) = self.nodes[place].timers.last().copied() {
                self.feed(place, Input::Timeout { round: types::Round(round) });
            }
        }
    }

    /// Every submitted object carries the signature of its validator's key over the decided beacon vote.
    pub fn check_submitted(&self, place: usize) {
        for object in &self.nodes[place].submitted {
            let root = Domains::default().signing_root(&object.object);
            let key = &self.keys.get(object.duty.validator_index).unwrap().validator;
            let signature = crypto::bls::Signature::from_bytes(&object.signature).unwrap();
            assert!(crypto::bls::verify(key, root, &signature));
        }
    }
}

/// A bundle of one signature, with what a test changes.
pub struct Bundle {
    pub signer: OperatorId,
    pub slot: Slot,
    pub kind: PartialSignatureType,
}

impl Bundle {
    pub fn of(self, sim: &Sim, place: usize) -> SignedSsvMessage {
        let entry = PartialSignatureMessage {
            partial_signature: SignatureBytes([1; 96]),
            signing_root: Root::repeat_byte(1),
            signer: self.signer,
            validator_index: ValidatorIndex(100),
        };
        let messages = List::new(vec![entry]).unwrap();
        let bundle = PartialSignatureMessages { msg_type: self.kind, slot: self.slot, messages };
        let data = ByteList::new(bundle.as_ssz_bytes()).unwrap();
        sim.message(place, SsvMessage { msg_type: MsgType::PartialSignature, msg_id: sim.message_id(), data })
    }
}
