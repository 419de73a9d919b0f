//! What the operators of the main network say in a slot.
//!
//! The mix follows from the protocol, because no published figure gives it. A duty with consensus is, as the
//! reference counts for its score parameters (`ssv network/topics/params/message_rate.go`), one proposal, a
//! prepare and a commit of each operator, two decided messages (of a quorum and of all), and a bundle of
//! partial signatures of each operator after it; duties with a proof have a bundle of each operator before it
//! too. The duties of a slot:
//!
//! * a committee has one when a validator of it attests (one slot in 32) or is in the sync committee;
//! * every attester makes its selection proof, and aggregates with probability 16 in the size of its beacon
//!   committee;
//! * a validator in the sync committee makes its proof too, and contributes with probability 16 in a quarter
//!   of it;
//! * from Boole on a committee does both for all its validators at once: one bundle of proofs, and at most
//!   one consensus;
//! * a validator proposes with probability 1 in all of the beacon chain; a block counts for 100 kB;
//! * a validator's registration is signed anew every ten epochs, without consensus, until Glamsterdam.
//!
//! All rounds are first rounds, so there are no round changes. Proofs come at the start of the slot, as fast
//! as operators sign; votes follow the head, and aggregates begin at two thirds of a slot of 12 s, or from
//! Glamsterdam on at its half.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use crypto::bls::{self, SecretKey};
use rand_chacha::ChaCha20Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use types::{
    ByteList, DomainType, Encode, List, MessageId, MsgType, NetworkRules, OperatorId,
    PartialSignatureMessage, PartialSignatureMessages, PartialSignatureType, PublicKeyBytes, QbftMessage,
    QbftMessageType, Root, Round, RunnerRole, SignatureBytes, SignedSsvMessage, Slot, SsvFork, SsvMessage,
    ValidatorIndex, leader,
};

use super::{BEACON_VALIDATORS, Committee, MainNetwork};

/// What a message is, for the shares of the mix.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// The leader's value.
    Proposal,
    /// One operator's prepare.
    Prepare,
    /// One operator's commit.
    Commit,
    /// A quorum's commits in one.
    Decided,
    /// A bundle of partial signatures from which a committee learns who aggregates.
    SelectionProofs,
    /// Any other bundle of partial signatures.
    PartialSignatures,
}

impl Kind {
    /// All kinds.
    pub const ALL: [Self; 6] = [
        Self::Proposal,
        Self::Prepare,
        Self::Commit,
        Self::Decided,
        Self::SelectionProofs,
        Self::PartialSignatures,
    ];

    /// Its name in a table.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Proposal => "proposals",
            Self::Prepare => "prepares",
            Self::Commit => "commits",
            Self::Decided => "decided",
            Self::SelectionProofs => "selection proofs",
            Self::PartialSignatures => "partial signatures",
        }
    }
}

/// A message that its signers have not signed yet.
#[derive(Debug)]
pub struct Payload {
    /// What it is.
    pub kind: Kind,
    /// Place of its committee in the network's list.
    pub committee: usize,
    /// How far into its slot it comes, in milliseconds.
    pub at_millis: u64,
    /// What is signed.
    pub message: SsvMessage,
    /// Who signs.
    pub signers: Vec<OperatorId>,
    /// The value in consensus, where it travels.
    pub full_data: Vec<u8>,
}

impl Payload {
    /// The gossip payload with these signatures, one for each signer.
    ///
    /// # Errors
    /// When there are more than a message can carry.
    pub fn signed(&self, signatures: &[[u8; 256]]) -> anyhow::Result<Vec<u8>> {
        let signatures = signatures.iter().map(|signature| ByteList::new(signature.to_vec()));
        let message = SignedSsvMessage {
            signatures: List::new(signatures.collect::<Result<_, _>>()?)?,
            operator_ids: List::new(self.signers.clone())?,
            ssv_message: self.message.clone(),
            full_data: ByteList::new(self.full_data.clone())?,
        };
        Ok(message.as_ssz_bytes())
    }
}

/// Sizes of the values that consensus is about, in bytes.
const BEACON_VOTE: usize = 112;
const BEACON_VOTE_OF_GLOAS: usize = 120;
const AGGREGATE: usize = 730;
const CONTRIBUTION: usize = 420;
const BLOCK: usize = 100_000;

/// 16 of a beacon committee aggregate, and 16 of a quarter of the sync committee.
const ONE_AGGREGATES_IN: u64 = BEACON_VALIDATORS / 2_048 / 16;
const ONE_CONTRIBUTES_IN: u64 = 8;

/// Slots between two registrations of one validator.
const REGISTRATION_SLOTS: u64 = 320;

/// Milliseconds into the slot at which the first committee has the head, and within which all have it.
const HEAD: u64 = 1_500;
const HEAD_SPREAD: u64 = 1_000;
/// Milliseconds into the slot at which aggregates are due.
const AGGREGATES: u64 = 8_000;
const AGGREGATES_OF_GLOAS: u64 = 6_000;
/// Milliseconds that a committee's messages travel at least, and by how many committees and single messages
/// differ.
const TRAVEL: u64 = 20;
const TRAVEL_SPREAD: u64 = 150;
const JITTER: u64 = 60;
/// Milliseconds from one step of a duty to the next.
const STEP: u64 = 80;
/// Milliseconds in which an operator signs for one validator.
const SIGNING: u64 = 2;

/// No node verifies the partial signatures that it only relays, but Anchor 1.5 rejects one that is no point of
/// the curve.
static ANY_SIGNATURE: LazyLock<SignatureBytes> = LazyLock::new(|| {
    SecretKey::from_be_bytes(&[7; 32]).map(|key| bls::sign(&key, Root::ZERO)).unwrap_or_default()
});

/// All messages of a slot, in an order in which they may come.
///
/// # Errors
/// When a message does not fit its type, which is a defect of this module.
pub fn of_slot(network: &MainNetwork, slot: Slot) -> anyhow::Result<Vec<Payload>> {
    let mut payloads = Vec::new();
    for committee in network.committees.iter().enumerate() {
        payloads.extend(of_committee(&network.rules.network, &network.sync_committee, committee, slot)?);
    }
    Ok(payloads)
}

/// The messages of one committee, which has this place in the network's list.
pub(super) fn of_committee(
    rules: &NetworkRules,
    sync_committee: &BTreeSet<ValidatorIndex>,
    (place, committee): (usize, &Committee),
    slot: Slot,
) -> anyhow::Result<Vec<Payload>> {
    let mut rng = ChaCha20Rng::seed_from_u64(slot.get());
    rng.set_stream(u64::try_from(place)?);
    let travel = TRAVEL + rng.next_u64() % TRAVEL_SPREAD;
    let (domain, fork) = (rules.domain_at(slot), rules.fork_at(slot));
    let has_gloas = rules.glamsterdam.has_begun(rules.epoch_of(slot));
    let mut builder = Builder {
        rng,
        domain,
        fork,
        has_gloas,
        slot,
        committee,
        place,
        travel,
        now: 0,
        payloads: Vec::new(),
    };
    let validators = committee.validators.iter();
    let attesting: Vec<_> = validators.clone().filter(|(index, _)| attests(*index, slot)).collect();
    let syncing: Vec<_> = validators.filter(|(index, _)| sync_committee.contains(index)).collect();
    builder.votes(&indices(&[attesting.as_slice(), &syncing].concat()))?;
    match fork {
        SsvFork::Alan => builder.aggregates_one_by_one(&attesting, &syncing)?,
        SsvFork::Boole => builder.aggregates_together(&indices(&attesting), &indices(&syncing))?,
    }
    builder.validator_duties()?;
    Ok(builder.payloads)
}

type Validator = (ValidatorIndex, PublicKeyBytes);

fn indices(validators: &[&Validator]) -> Vec<ValidatorIndex> {
    validators.iter().map(|(index, _)| *index).collect()
}

struct Builder<'a> {
    rng: ChaCha20Rng,
    domain: DomainType,
    fork: SsvFork,
    has_gloas: bool,
    slot: Slot,
    committee: &'a Committee,
    place: usize,
    /// Milliseconds that its messages travel.
    travel: u64,
    /// Milliseconds into the slot at which the next message is said.
    now: u64,
    payloads: Vec<Payload>,
}

impl Builder<'_> {
    fn votes(&mut self, signing: &[ValidatorIndex]) -> anyhow::Result<()> {
        self.now = HEAD + self.rng.next_u64() % HEAD_SPREAD;
        let id = MessageId::committee(self.domain, RunnerRole::Committee, &self.committee.id);
        let vote = if self.has_gloas { BEACON_VOTE_OF_GLOAS } else { BEACON_VOTE };
        self.decide_and_sign(id, vote, signing)
    }

    const fn aggregates_due(&self) -> u64 {
        if self.has_gloas { AGGREGATES_OF_GLOAS } else { AGGREGATES }
    }

    fn aggregates_one_by_one(
        &mut self,
        attesting: &[&Validator],
        syncing: &[&Validator],
    ) -> anyhow::Result<()> {
        use PartialSignatureType as Type;
        let aggregate = (RunnerRole::Aggregator, Type::SelectionProof, ONE_AGGREGATES_IN, AGGREGATE);
        let contribution = (
            RunnerRole::SyncCommitteeContribution,
            Type::ContributionProofs,
            ONE_CONTRIBUTES_IN,
            CONTRIBUTION,
        );
        let duties =
            attesting.iter().map(|of| (of, aggregate)).chain(syncing.iter().map(|of| (of, contribution)));
        for (turn, ((index, key), (role, proof, many, value))) in (1..).zip(duties) {
            let id = MessageId::validator(self.domain, role, key);
            self.now = turn * SIGNING;
            self.bundles(id, proof, &[*index])?;
            if self.one_in(many) {
                self.now = self.aggregates_due();
                self.decide_and_sign(id, value, &[*index])?;
            }
        }
        Ok(())
    }

    fn aggregates_together(
        &mut self,
        attesting: &[ValidatorIndex],
        syncing: &[ValidatorIndex],
    ) -> anyhow::Result<()> {
        let all = [attesting, syncing].concat();
        if all.is_empty() {
            return Ok(());
        }
        let id = MessageId::committee(self.domain, RunnerRole::AggregatorCommittee, &self.committee.id);
        self.now = u64::try_from(all.len())? * SIGNING;
        self.bundles(id, PartialSignatureType::AggregatorCommittee, &all)?;
        let aggregating: Vec<_> =
            attesting.iter().copied().filter(|_| self.one_in(ONE_AGGREGATES_IN)).collect();
        let contributing: Vec<_> =
            syncing.iter().copied().filter(|_| self.one_in(ONE_CONTRIBUTES_IN)).collect();
        let value = aggregating.len() * AGGREGATE + contributing.len() * CONTRIBUTION;
        self.now = self.aggregates_due();
        self.decide_and_sign(id, value, &[aggregating, contributing].concat())
    }

    fn validator_duties(&mut self) -> anyhow::Result<()> {
        for (index, key) in &self.committee.validators {
            if proposes(*index, self.slot) {
                let id = MessageId::validator(self.domain, RunnerRole::Proposer, key);
                self.now = SIGNING;
                self.bundles(id, PartialSignatureType::Randao, &[*index])?;
                self.now += STEP;
                self.decide_and_sign(id, BLOCK, &[*index])?;
            }
            if !self.has_gloas && index.get() % REGISTRATION_SLOTS == self.slot.get() % REGISTRATION_SLOTS {
                let id = MessageId::validator(self.domain, RunnerRole::ValidatorRegistration, key);
                self.now = SIGNING;
                self.bundles(id, PartialSignatureType::ValidatorRegistration, &[*index])?;
            }
        }
        Ok(())
    }

    /// Consensus on a value of so many bytes, and the signatures after it; nothing if nobody would sign.
    fn decide_and_sign(
        &mut self,
        id: MessageId,
        value: usize,
        signing: &[ValidatorIndex],
    ) -> anyhow::Result<()> {
        if signing.is_empty() {
            return Ok(());
        }
        self.consensus(id, value)?;
        self.bundles(id, PartialSignatureType::PostConsensus, signing)
    }

    fn say(&mut self, kind: Kind, message: SsvMessage, signers: &[OperatorId], full_data: &[u8]) {
        let at_millis = self.now + self.travel + self.rng.next_u64() % JITTER;
        let (committee, signers, full_data) = (self.place, signers.to_vec(), full_data.to_vec());
        self.payloads.push(Payload { kind, committee, at_millis, message, signers, full_data });
    }

    fn consensus(&mut self, id: MessageId, value: usize) -> anyhow::Result<()> {
        let operators = self.committee.operators.as_slice();
        let mut data = vec![0; value];
        self.rng.fill_bytes(&mut data);
        let root = types::message::full_data_root(&data);
        let leader = leader(self.fork, operators, self.slot, Round::FIRST);
        let each: Vec<_> = operators.chunks(1).collect();
        let quorum = operators.split_at(operators.len() - (operators.len() - 1) / 3).0;
        for (kind, msg_type, signers, full_data) in [
            (Kind::Proposal, QbftMessageType::Proposal, [leader.as_slice()].as_slice(), data.as_slice()),
            (Kind::Prepare, QbftMessageType::Prepare, &each, &[]),
            (Kind::Commit, QbftMessageType::Commit, &each, &[]),
            (Kind::Decided, QbftMessageType::Commit, &[quorum, operators], &data),
        ] {
            let message = QbftMessage {
                msg_type,
                height: self.slot,
                round: Round::FIRST,
                identifier: ByteList::new(id.0.to_vec())?,
                root,
                data_round: Round::NONE,
                round_change_justification: List::empty(),
                prepare_justification: List::empty(),
            };
            let data = ByteList::new(message.as_ssz_bytes())?;
            let message = SsvMessage { msg_type: MsgType::Consensus, msg_id: id, data };
            for signers in signers {
                self.say(kind, message.clone(), signers, full_data);
            }
            // Who has decided signs at once.
            if kind != Kind::Decided {
                self.now += STEP;
            }
        }
        Ok(())
    }

    fn bundles(
        &mut self,
        id: MessageId,
        msg_type: PartialSignatureType,
        validators: &[ValidatorIndex],
    ) -> anyhow::Result<()> {
        use PartialSignatureType as Type;
        let is_proof =
            [Type::SelectionProof, Type::ContributionProofs, Type::AggregatorCommittee].contains(&msg_type);
        let kind = if is_proof { Kind::SelectionProofs } else { Kind::PartialSignatures };
        for operator in &self.committee.operators {
            let mut entries = Vec::with_capacity(validators.len());
            for index in validators {
                let mut root = Root::ZERO;
                self.rng.fill_bytes(&mut root.0);
                entries.push(PartialSignatureMessage {
                    partial_signature: *ANY_SIGNATURE,
                    signing_root: root,
                    signer: *operator,
                    validator_index: *index,
                });
            }
            let bundle =
                PartialSignatureMessages { msg_type, slot: self.slot, messages: List::new(entries)? };
            let data = ByteList::new(bundle.as_ssz_bytes())?;
            self.say(
                kind,
                SsvMessage { msg_type: MsgType::PartialSignature, msg_id: id, data },
                &[*operator],
                &[],
            );
        }
        Ok(())
    }

    fn one_in(&mut self, many: u64) -> bool {
        self.rng.next_u64().is_multiple_of(many.max(1))
    }
}

/// A scattered number for a validator and a moment.
const fn scatter(index: ValidatorIndex, moment: u64) -> u64 {
    let mixed = (index.get() ^ moment.rotate_left(32)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (mixed ^ (mixed >> 29)).wrapping_mul(0xbf58_476d_1ce4_e5b9) >> 20
}

/// Whether a validator attests in a slot: in one of the 32 of each epoch.
const fn attests(index: ValidatorIndex, slot: Slot) -> bool {
    scatter(index, slot.get() / 32) % 32 == slot.get() % 32
}

/// Whether a validator proposes in a slot.
pub(super) const fn proposes(index: ValidatorIndex, slot: Slot) -> bool {
    scatter(index, slot.get().wrapping_add(1 << 40)).is_multiple_of(BEACON_VALIDATORS)
}

#[cfg(test)]
mod tests {
    use super::super::FIRST_SLOT;
    use super::*;

    #[test]
    fn every_attester_sends_its_selection_proof_at_the_start_of_the_slot() {
        let mut network = MainNetwork::new().unwrap();
        network.committees.truncate(20);
        let validators = network.committees.iter().flat_map(|committee| &committee.validators);
        let attesters = validators.filter(|(index, _)| attests(*index, FIRST_SLOT)).count();
        let mut proofs = of_slot(&network, FIRST_SLOT).unwrap();
        proofs.retain(|of| {
            (of.kind, of.message.msg_id.role()) == (Kind::SelectionProofs, RunnerRole::Aggregator)
        });
        assert!(attesters > 50);
        assert_eq!(proofs.len(), 4 * attesters);
        assert!(proofs.iter().all(|proof| proof.at_millis < 300));
    }
}
