//! Gives each input of a trace to a real `duty::Runner`, with its `qbft` and real shares, and compares what it says and its round.

#[path = "../../../../rules/duty/tests/common/deal.rs"]
mod deal;
#[allow(dead_code, reason = "a proposal needs only its duty")]
#[path = "../../../../rules/duty/tests/common/duties.rs"]
mod duties;

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, LazyLock};

use crypto::threshold::CoefficientCache;
use duty::runner::{
    AggregatorCandidate, AggregatorSelector, DutySpec, FetchedData, PreviousDuty, ProposalForm, RunnerSetup,
    Submission, ValueCheckContext,
};
use duty::{CommitteeKeys, CommonSetup, Effect, Runner, recombine};
use operator::block_rounds::cutoff_round;
use qbft::{Committee, ProcessingMessage, RoundRobin};
use rand::SeedableRng;
use rand_chacha::ChaCha20Rng;
use types::beacon::AnyProposedBlock;
use types::{
    BeaconFork, BeaconRole, CommitteeId, DataVersion, DomainType, Domains, Epoch, MsgType, OperatorId,
    PresetName, QbftMessageType, Round, RunnerRole, SignedSsvMessage, Slot, SsvFork, Thresholds,
};

use self::deal::{Dealt, deal};
use self::duties::{SLOT, entry};
use super::machine::{Input, Machine, Said, Words};
use super::node::CHAIN;
use super::{LEADER, Rounds};
use crate::search::{Trace, readable};
use crate::tag::{Tag, signed_by};

const BLOCK: &[u8] = include_bytes!("../../../../rules/types/src/beacon/block/fixtures/capella.ssz");
/// Where a block's state root begins.
const STATE_ROOT: usize = 48;
/// In the order in which they lead in [`SLOT`].
const OPERATORS: [OperatorId; 4] = [OperatorId(2), OperatorId(3), OperatorId(4), OperatorId(1)];
const VALIDATOR: u64 = 100;

static DEALT: LazyLock<Dealt> =
    LazyLock::new(|| deal([VALIDATOR], &OPERATORS, &mut ChaCha20Rng::seed_from_u64(0)));

/// Each operator's differs.
fn block(operator: usize) -> AnyProposedBlock {
    let mut bytes = BLOCK.to_vec();
    bytes[STATE_ROOT] = operator.try_into().unwrap();
    AnyProposedBlock::decode(PresetName::Mainnet, DataVersion::Capella, &bytes).unwrap()
}

struct Operator {
    runner: Runner,
    said: Words,
    has_asked: bool,
    /// The round of the last timer.
    round: u64,
}

struct Operators {
    keys: Arc<CommitteeKeys>,
    all: [Operator; 4],
    messages: HashMap<(usize, Said), SignedSsvMessage>,
}

impl Operators {
    fn new() -> Self {
        let keys: Arc<CommitteeKeys> = Arc::new(DEALT.keys.iter().cloned().collect());
        let mut members = OPERATORS.to_vec();
        members.sort_unstable();
        let operator = |own| {
            let setup = RunnerSetup {
                common: CommonSetup {
                    fork: SsvFork::Alan,
                    domain: DomainType([0, 0, 4, 2]),
                    committee_id: CommitteeId::of(&members),
                    committee: Committee::new(own, members.clone(), Thresholds::of_size(4)),
                    leader: Arc::new(RoundRobin::new(members.clone(), None)),
                    verifier: Arc::new(Tag),
                    cut_off: cutoff_round(&CHAIN, RunnerRole::Proposer, SLOT),
                    keys: Arc::clone(&keys),
                },
                domains: Domains::default(),
                preset: PresetName::Mainnet,
                beacon_fork: BeaconFork::Capella,
                proposal_form: ProposalForm::Blinded,
                selection: Arc::new(NoSelection),
                facts: ValueCheckContext {
                    current_epoch: Epoch(1),
                    highest_block: Some(Slot(40)),
                    fee_recipient: None,
                },
            };
            let plan = DutySpec::Proposal(entry(BeaconRole::Proposer, VALIDATOR, DEALT.public_keys[0]));
            let runner = Runner::new(setup, plan, PreviousDuty::default()).unwrap();
            Operator { runner, said: Words::default(), has_asked: false, round: 0 }
        };
        Self { all: OPERATORS.map(operator), keys, messages: HashMap::new() }
    }

    /// The model's name of a message. No operator accepts one of a third round.
    fn name(&self, own: usize, message: &SignedSsvMessage) -> Option<Said> {
        if message.ssv_message.msg_type != MsgType::Consensus {
            return Some(if self.all[own].said.has(Said::Randao) { Said::Signature } else { Said::Randao });
        }
        let opened = ProcessingMessage::new(message.clone()).unwrap();
        let is_first_block = self
            .messages
            .get(&(LEADER, Said::Proposal1))
            .is_some_and(|first| first.full_data == message.full_data);
        let is_decision = opened.signers().len() > 1;
        Some(match (opened.kind(), opened.round().get()) {
            (QbftMessageType::Proposal, 1) => Said::Proposal1,
            (QbftMessageType::Prepare, 1) => Said::Prepare1,
            (QbftMessageType::Commit, 1) if is_decision => Said::Decided1,
            (QbftMessageType::Commit, 1) => Said::Commit1,
            (QbftMessageType::RoundChange, 2) => Said::RoundChange,
            (QbftMessageType::Proposal, 2) if is_first_block => Said::Proposal2OfFirstBlock,
            (QbftMessageType::Proposal, 2) => Said::Proposal2,
            (QbftMessageType::Prepare, 2) => Said::Prepare2,
            (QbftMessageType::Commit, 2) if is_decision && is_first_block => Said::Decided2OfFirstBlock,
            (QbftMessageType::Commit, 2) if is_decision => Said::Decided2,
            (QbftMessageType::Commit, 2) => Said::Commit2,
            _ => return None,
        })
    }

    fn publish(&mut self, own: usize, message: SignedSsvMessage) {
        if let Some(said) = self.name(own, &message) {
            self.all[own].said.add(said);
            self.messages.insert((own, said), message);
        }
    }

    /// Feeds an input, and whatever answers its effects at once.
    fn feed(&mut self, own: usize, input: Input) {
        let mut inputs = VecDeque::from([match input {
            Input::Begin => duty::Input::Begin,
            Input::Fetched => duty::Input::Fetched(Some(FetchedData::Block(Box::new(block(own))))),
            Input::Message { from, said } => duty::Input::Message(self.messages[&(from, said)].clone()),
            Input::Timeout { round } => duty::Input::Timeout { round: Round(round.into()) },
            Input::SkipFirstRound => duty::Input::SkipFirstRound,
        }]);
        while let Some(input) = inputs.pop_front() {
            for effect in self.all[own].runner.step(input).effects {
                inputs.extend(self.carry_out(own, effect));
            }
        }
    }

    fn carry_out(&mut self, own: usize, effect: Effect) -> Option<duty::Input> {
        match effect {
            Effect::BeginConsensus => return Some(duty::Input::ConsensusPermitted(true)),
            Effect::Sign(request) => {
                let signatures = request.tasks.iter().map(|task| {
                    let root = Domains::default().signing_root(&task.object);
                    Ok(crypto::bls::sign(&DEALT.shares[own][&task.validator], root))
                });
                return Some(duty::Input::Signed { stage: request.stage, signatures: signatures.collect() });
            }
            Effect::Recombine { stage, tasks } => {
                let random = &mut ChaCha20Rng::seed_from_u64(0);
                let results = recombine(&tasks, &self.keys, &mut CoefficientCache::default(), random);
                return Some(duty::Input::Recombined { stage, results });
            }
            Effect::Broadcast(message) => {
                let message = signed_by(OPERATORS[own], message);
                self.publish(own, message.clone());
                return Some(duty::Input::Message(message));
            }
            Effect::PublishDecided(message) => self.publish(own, message),
            Effect::Fetch(_) => self.all[own].has_asked = true,
            Effect::ArmTimer { round } => self.all[own].round = round.get(),
            Effect::Submit(Submission::Block { proposal, .. }) => {
                self.all[own].said.add(Said::Block);
                if !proposal.is_blinded() {
                    self.all[own].said.add(Said::Payload);
                }
            }
            Effect::Reached(_) => {}
            other @ (Effect::Submit(_)
            | Effect::FetchAttestationData
            | Effect::FetchPayloadAttestationData
            | Effect::SignCommitteeDuty(_)
            | Effect::SubmitCommitteeDuty(_)
            | Effect::BadPartialSignature { .. }
            | Effect::Disagrees { .. }
            | Effect::Ended(_)) => panic!("{other:?}"),
        }
        None
    }
}

#[derive(Debug)]
struct NoSelection;

impl AggregatorSelector for NoSelection {
    fn selects(&self, _: &AggregatorCandidate) -> bool {
        false
    }
}

/// Returns all that was said. Panics at the first input after which a runner differs from the model.
pub fn replay(model: &Rounds, trace: &Trace<Rounds>) -> Words {
    let (mut operators, mut old) = (Operators::new(), &trace.start);
    let list = |words: Words| words.beyond(Words::default()).collect::<Vec<_>>();
    for (step, state) in &trace.steps {
        model.take(old, *step, &mut |own, input, machine: &Machine| {
            operators.feed(own, input);
            let (real, mut said) = (&operators.all[own], machine.heard[own]);
            // The runner stands in for a Go node too, which keeps its payload to itself unless it leads.
            if old.nodes[own].is_go && real.said.has(Said::Payload) {
                said.add(Said::Payload);
            }
            assert_eq!(
                (list(real.said), real.round, real.has_asked),
                (list(said), machine.round.into(), machine.has_asked()),
                "the runner and the model of operator {} after {input:?} at tick {} of\n{}",
                own + 1,
                state.now,
                readable(model, trace),
            );
        });
        old = state;
    }
    let mut all = Words::default();
    operators.all.iter().flat_map(|operator| list(operator.said)).for_each(|said| all.add(said));
    all
}
