//! Traitors run the product like everybody, and this stands between their nodes and the network. They share their keys with each other.

use std::collections::BTreeMap;

use network::Topic;
use types::consensus_data::ProposerConsensusData;
use types::message::full_data_root;
use types::{
    ByteList, DataVersion, Decode, Encode, List, OperatorId, PartialSignatureMessages, QbftMessage,
    QbftMessageType as Step, Root, Round, RunnerRole, SignedSsvMessage, Slot, SsvMessage,
};

use super::gossip::{Delivery, EVERYBODY, Hosts, arrive_at, consensus_step};
use super::{World, now_ms};
use crate::dice::Dice;
use crate::executor::{draw, draw_index, host, now};
use crate::keys::{self, Key};
use crate::scenario::{Committee, Conduct};

/// More messages than the intake holds of one peer.
const BURST: usize = 1_100;

impl World {
    /// Sends what the current host makes of a message of its node.
    pub(super) fn betray(&mut self, conduct: Conduct, topic: Topic, original: &SignedSsvMessage) {
        let mut forger = Forger { own: self.operator(), world: self, topic, original };
        let step = consensus_step(&original.ssv_message);
        let kind = step.as_ref().filter(|_| original.operator_ids.len() == 1).map(|step| step.msg_type);
        match (conduct, &step, kind) {
            (Conduct::Silent, ..) => {}
            (Conduct::Late, ..) => forger.send(original, EVERYBODY, draw(5_000_000)),
            (Conduct::Twins, ..) => forger.as_twin(),
            // It will replay this one, and the exit must not gain by that.
            (Conduct::Replay, ..) if original.ssv_message.msg_id.role() == RunnerRole::VoluntaryExit => {
                forger.spoil(|_| true);
            }
            (Conduct::Replay, ..) => forger.replay(),
            (Conduct::BadSignatures, None, _) => forger.spoil(|_| true),
            (Conduct::BadSignatureForOne, None, _) => forger.spoil(|validator| validator == 1),
            (Conduct::TwoProposals, Some(step), Some(Step::Proposal)) => forger.propose_twice(step),
            (Conduct::TwoVotes, Some(step), Some(Step::Prepare | Step::Commit)) => forger.vote_twice(step),
            (Conduct::WrongJustification, Some(step), Some(_)) => forger.justify_wrongly(step),
            (Conduct::OtherInstance, Some(step), Some(Step::Prepare)) => forger.borrow_round_changes(step),
            (Conduct::OtherInstance, Some(step), Some(Step::RoundChange)) => forger.borrow_prepares(step),
            (Conduct::ForgedDecided, Some(step), Some(Step::Prepare)) => forger.forge_decision(step),
            (Conduct::Flood, Some(step), Some(Step::Prepare)) if step.round == Round::FIRST => {
                forger.flood(step);
            }
            _ => forger.send(original, EVERYBODY, 0),
        }
    }
}

struct Forger<'a> {
    world: &'a mut World,
    own: u64,
    topic: Topic,
    original: &'a SignedSsvMessage,
}

/// A step of the same consensus without justifications.
fn bare(like: &QbftMessage, msg_type: Step, round: Round, root: Root) -> QbftMessage {
    QbftMessage {
        msg_type,
        round,
        root,
        data_round: Round::NONE,
        round_change_justification: List::empty(),
        prepare_justification: List::empty(),
        ..like.clone()
    }
}

fn bytes<const N: usize>(bytes: Vec<u8>) -> ByteList<N> {
    ByteList::new(bytes).expect("forgeries are small")
}

fn list<T>(items: impl IntoIterator<Item = T>) -> List<T, 13> {
    List::collect(items).expect("one for each operator at most")
}

impl Forger<'_> {
    fn committee(&self) -> Committee {
        self.world.scenario.committee_of(self.own)
    }

    fn quorum(&self) -> Vec<u64> {
        self.committee().operators().take(self.committee().quorum()).collect()
    }

    fn accomplices(&self) -> Vec<u64> {
        self.world.scenario.traitors.iter().map(|traitor| traitor.operator).collect()
    }

    /// A message in the name of `signers`. In the place of an honest operator's signature stands the forger's.
    fn sign(&self, content: &impl Encode, signers: &[u64], value: &[u8]) -> SignedSsvMessage {
        let ssv_message =
            SsvMessage { data: bytes(content.as_ssz_bytes()), ..self.original.ssv_message.clone() };
        let digest = ssv_message.signed_digest();
        let key = |signer: u64| self.world.scenario.conduct(signer).map_or(self.own, |_| signer);
        SignedSsvMessage {
            signatures: list(
                signers.iter().map(|signer| bytes(keys::sign_as_operator(key(*signer), &digest).to_vec())),
            ),
            operator_ids: list(signers.iter().copied().map(OperatorId)),
            ssv_message,
            full_data: bytes(value.to_vec()),
        }
    }

    fn send(&mut self, message: &SignedSsvMessage, audience: Hosts, delay: u64) {
        let delivery = self.world.enter(self.topic, message.as_ssz_bytes().into());
        self.world.send(delivery, audience, delay);
    }

    fn say(&mut self, content: &impl Encode, value: &[u8], audience: Hosts) {
        self.send(&self.sign(content, &[self.own], value), audience, 0);
    }

    /// A value that no honest operator proposes. Votes pass the value check, and so do variants of a proposed block.
    fn other_value(&self, step: &QbftMessage) -> Vec<u8> {
        let (role, mut value) = (self.original.ssv_message.msg_id.role(), self.original.full_data.to_vec());
        if role == RunnerRole::Committee {
            let data = self.world.attestation_data(step.height);
            let vote = types::BeaconVote {
                block_root: Root::repeat_byte(0xee),
                source: data.source,
                target: data.target,
            };
            let index = self.world.rules.forks_at(step.height).beacon.is_gloas().then_some(data.index);
            return crate::product::duty::AnyBeaconVote { beacon: vote, index }.as_ssz_bytes();
        }
        if role == RunnerRole::Proposer
            && let Ok(data) = ProposerConsensusData::from_ssz_bytes(&value)
        {
            let block =
                value.len() - data.data_ssz.len() + if data.version == DataVersion::Gloas { 36 } else { 0 };
            let state_root = block + 48;
            value[state_root] ^= 1;
            return value;
        }
        vec![0xee; 64]
    }

    /// The committee is divided anew every four seconds; each twin reaches one part.
    fn as_twin(&mut self) {
        let part = Dice::new(self.world.scenario.noise ^ (now_ms() / 4_000)).below(EVERYBODY);
        let is_first = host() as u64 + 1 == self.own;
        self.send(self.original, if is_first { part } else { !part }, 0);
    }

    /// Sends earlier messages of anybody again, of old rounds and slots too.
    fn replay(&mut self) {
        self.send(self.original, EVERYBODY, 0);
        for delay in [0, draw(20_000_000)] {
            let message = draw_index(self.world.gossip.len());
            let audience = self.world.gossip.unhelped_by(message);
            self.world.send(Delivery { message, from: host(), is_repetition: true }, audience, delay);
        }
    }

    fn spoil(&mut self, is_victim: impl Fn(u64) -> bool) {
        let mut bundle = PartialSignatureMessages::from_ssz_bytes(&self.original.ssv_message.data)
            .expect("the product's own bundle");
        for part in bundle.messages.as_mut_slice().iter_mut().filter(|part| is_victim(part.validator_index.0))
        {
            part.partial_signature =
                Key::of_share(part.validator_index.0, self.committee(), self.own).sign(Root::ZERO);
        }
        self.say(&bundle, &[], EVERYBODY);
    }

    /// Proposes a value, and has all traitors prepare and commit it.
    fn push(&mut self, proposal: &QbftMessage, value: &[u8], audience: Hosts) {
        let root = full_data_root(value);
        self.say(&QbftMessage { root, ..proposal.clone() }, value, audience);
        for signer in self.accomplices() {
            for kind in [Step::Prepare, Step::Commit] {
                self.send(
                    &self.sign(&bare(proposal, kind, proposal.round, root), &[signer], &[]),
                    audience,
                    0,
                );
            }
        }
    }

    fn propose_twice(&mut self, proposal: &QbftMessage) {
        let part = draw(EVERYBODY);
        self.push(proposal, &self.original.full_data, part);
        // Some get both.
        self.push(proposal, &self.other_value(proposal), !part | (draw(EVERYBODY) & draw(EVERYBODY)));
    }

    fn vote_twice(&mut self, vote: &QbftMessage) {
        let root = full_data_root(&self.other_value(vote));
        self.say(&QbftMessage { root, ..vote.clone() }, &[], draw(EVERYBODY));
        self.send(self.original, EVERYBODY, 0);
    }

    /// A quorum that is none: too few signers, one signer many times, or forged signatures.
    fn false_quorum<const N: usize>(&self, step: &QbftMessage) -> List<ByteList<N>, 13> {
        let signers = match draw(3) {
            0 => self.accomplices(),
            1 => vec![self.own; self.committee().quorum()],
            _ => self.quorum(),
        };
        list(signers.into_iter().map(|signer| bytes(self.sign(step, &[signer], &[]).as_ssz_bytes())))
    }

    fn justify_wrongly(&mut self, step: &QbftMessage) {
        let value = self.other_value(step);
        let (root, next) = (full_data_root(&value), step.round.next());
        match step.msg_type {
            // True round changes, for another value than they allow.
            Step::Proposal => self.push(step, &value, EVERYBODY),
            // It claims to have prepared its own value.
            Step::RoundChange => {
                let data_round = Round(step.round.0 - 1);
                let round_change_justification =
                    self.false_quorum(&bare(step, Step::Prepare, data_round, root));
                self.say(
                    &QbftMessage { root, data_round, round_change_justification, ..step.clone() },
                    &value,
                    EVERYBODY,
                );
            }
            // It opens the next round although nobody asked for it.
            Step::Prepare => {
                let round_change_justification =
                    self.false_quorum(&bare(step, Step::RoundChange, next, Root::ZERO));
                self.push(
                    &QbftMessage { round_change_justification, ..bare(step, Step::Proposal, next, root) },
                    &value,
                    EVERYBODY,
                );
            }
            Step::Commit | Step::Other(_) => self.send(self.original, draw(EVERYBODY), 0),
        }
    }

    /// A quorum for a step: the traitors' own messages, and what honest operators signed for other duties of the slot.
    fn borrowed_quorum<const N: usize>(&self, step: &QbftMessage) -> Option<List<ByteList<N>, 13>> {
        let mut by_signer = BTreeMap::new();
        for (signed, other) in self.world.gossip.recent_steps(step.height) {
            let is_alike = other == QbftMessage { identifier: other.identifier.clone(), ..step.clone() };
            if is_alike && other.identifier != step.identifier {
                by_signer.insert(signed.operator_ids[0].get(), signed);
            }
        }
        by_signer
            .extend(self.accomplices().into_iter().map(|signer| (signer, self.sign(step, &[signer], &[]))));
        let members: Vec<_> =
            self.committee().operators().filter_map(|member| by_signer.get(&member)).collect();
        (members.len() >= self.committee().quorum())
            .then(|| list(members.into_iter().map(|signed| bytes(signed.as_ssz_bytes()))))
    }

    /// The root and value of each proposal in a round of any duty of the slot.
    fn proposals(&self, slot: Slot, round: Round) -> impl Iterator<Item = (Root, Vec<u8>)> + use<> {
        let steps = self.world.gossip.recent_steps(slot).into_iter();
        steps
            .filter(move |(_, step)| step.msg_type == Step::Proposal && step.round == round)
            .map(|(signed, step)| (step.root, signed.full_data.to_vec()))
    }

    /// Opens the next round of this duty as soon as another one has got there.
    fn borrow_round_changes(&mut self, prepare: &QbftMessage) {
        self.send(self.original, EVERYBODY, 0);
        let next = prepare.round.next();
        let changes = self.borrowed_quorum(&bare(prepare, Step::RoundChange, next, Root::ZERO));
        let Some(round_change_justification) = changes else { return };
        // Of other duties than votes, it knows no second value that passes the value check.
        let value = if self.original.ssv_message.msg_id.role() == RunnerRole::Committee {
            Some(self.other_value(prepare))
        } else {
            let mut proposals = self.proposals(prepare.height, prepare.round);
            proposals.find(|(root, _)| *root == prepare.root).map(|(_, value)| value)
        };
        let Some(value) = value else { return };
        let proposal = bare(prepare, Step::Proposal, next, prepare.root);
        self.push(&QbftMessage { round_change_justification, ..proposal }, &value, EVERYBODY);
    }

    /// Claims to have prepared the value of another duty, if there is one with a quorum of prepares.
    fn borrow_prepares(&mut self, change: &QbftMessage) {
        let data_round = Round(change.round.0 - 1);
        for (root, value) in self.proposals(change.height, data_round) {
            let prepares = self.borrowed_quorum(&bare(change, Step::Prepare, data_round, root));
            if let Some(round_change_justification) = prepares {
                let claim = QbftMessage { root, data_round, round_change_justification, ..change.clone() };
                return self.say(&claim, &value, EVERYBODY);
            }
        }
        self.send(self.original, EVERYBODY, 0);
    }

    fn forge_decision(&mut self, step: &QbftMessage) {
        let value = self.other_value(step);
        let commit = bare(step, Step::Commit, step.round, full_data_root(&value));
        for signers in [self.quorum(), self.accomplices(), vec![self.own; self.committee().quorum()]] {
            self.send(&self.sign(&commit, &signers, &value), draw(EVERYBODY), 0);
        }
    }

    /// Every step of every round, and at times a burst at one host.
    fn flood(&mut self, step: &QbftMessage) {
        let audience = draw(EVERYBODY);
        for round in (1..=13).map(Round) {
            for kind in [Step::RoundChange, Step::Prepare, Step::Commit] {
                self.say(&bare(step, kind, round, step.root), &[], audience);
            }
        }
        if draw(8) == 0 {
            let delivery = self.world.enter(self.topic, self.original.as_ssz_bytes().into());
            arrive_at(
                now(),
                draw_index(self.world.machines.len()),
                Delivery { is_repetition: true, ..delivery },
                BURST,
            );
        }
    }
}
