//! The message times of one duty runner: when each operator's messages arrived, and which QBFT rounds this
//! node entered.
//!
//! Times are recorded on arrival, even if the runner has finished or refuses the message, because they show
//! what each operator did. All records of a runner share one set of times, so the cost of a message does not
//! grow with the number of validators.
//!
//! **Bounds**: [`journal::MAX_OPERATORS`] operators and [`MAX_ROUNDS`] rounds per runner.

use std::collections::BTreeMap;

use journal::{DutyRecord, Heard, MAX_OPERATORS, RoundHeard, RoundSpan, Times};
use types::{
    DomainType, MessageId, MsgType, PartialSignatureType, QbftMessageType, Round, SignedSsvMessage, Slot,
};

use super::scope::runner_roles;

/// Maximum number of QBFT rounds whose message times are recorded per duty runner. No role runs more rounds
/// than this.
const MAX_ROUNDS: usize = 16;

/// Identifies a duty runner by slot and message id (role, and committee or validator). The id's SSV domain is
/// always set to the default, so that the key does not depend on the fork.
pub(crate) type MessageTimesKey = (Slot, MessageId);

/// Returns the key of the duty runner with this slot and message id. Its message arrival times are stored
/// under that key.
pub(crate) fn runner_key(slot: Slot, id: &MessageId) -> MessageTimesKey {
    (slot, MessageId::new(DomainType::default(), id.role(), &id.executor()))
}

/// Returns the key of each duty runner that may perform this record's duty. The duty's message arrival times
/// are stored under one of them.
pub(crate) fn runner_keys(record: &DutyRecord) -> impl Iterator<Item = MessageTimesKey> + use<> {
    let domain = DomainType::default();
    let (slot, committee, validator) = (record.slot, record.committee_id, record.public_key);
    runner_roles(record.role).iter().map(move |&role| {
        if role.is_committee_role() {
            (slot, MessageId::committee(domain, role, &committee))
        } else {
            (slot, MessageId::validator(domain, role, &validator))
        }
    })
}

/// The arrival times of one runner's messages, by QBFT round and operator.
#[derive(Debug, Clone, Default)]
pub(crate) struct MessageTimes {
    rounds: BTreeMap<Round, RoundArrivals>,
    pre_signatures: Times,
    post_signatures: Times,
}

/// When this node entered one QBFT round, and when each operator's messages for that round arrived.
#[derive(Debug, Clone, Default)]
struct RoundArrivals {
    span: Option<RoundSpan>,
    heard: RoundHeard,
}

impl MessageTimes {
    /// Records a message's arrival time for each signer that has none yet. Returns `true` if any was new.
    pub(crate) fn record_message(&mut self, message: &SignedSsvMessage, micros: u64) -> bool {
        let Some(step) = DutyStep::from_message(message) else { return false };
        let Some(times) = self.step_arrivals(step) else { return false };
        let mut is_new = false;
        for operator in &message.operator_ids {
            if times.len() < MAX_OPERATORS && !times.contains_key(operator) {
                times.insert(*operator, micros);
                is_new = true;
            }
        }
        is_new
    }

    /// Records that this node entered a QBFT round.
    pub(crate) fn record_round_start(&mut self, round: Round, span: RoundSpan) {
        if let Some(times) = self.round_arrivals(round) {
            times.span.get_or_insert(span);
        }
    }

    /// Returns the message arrival times of a QBFT round, creating an empty set if needed. Returns `None` for
    /// a new round if [`MAX_ROUNDS`] rounds are already recorded.
    fn round_arrivals(&mut self, round: Round) -> Option<&mut RoundArrivals> {
        let has_room = self.rounds.len() < MAX_ROUNDS || self.rounds.contains_key(&round);
        has_room.then(|| self.rounds.entry(round).or_default())
    }

    /// Returns the message arrival times of one duty step, such as a round's prepares, or `None` if too many
    /// rounds are recorded.
    fn step_arrivals(&mut self, step: DutyStep) -> Option<&mut Times> {
        Some(match step {
            DutyStep::Proposal(round) => &mut self.round_arrivals(round)?.heard.proposals,
            DutyStep::Prepare(round) => &mut self.round_arrivals(round)?.heard.prepares,
            DutyStep::Commit(round) => &mut self.round_arrivals(round)?.heard.commits,
            DutyStep::RoundChange(round) => &mut self.round_arrivals(round)?.heard.round_changes,
            DutyStep::PreSignature => &mut self.pre_signatures,
            DutyStep::PostSignature => &mut self.post_signatures,
        })
    }

    /// Copies the message times and the rounds into a duty record.
    pub(crate) fn write_to_record(&self, record: &mut DutyRecord) {
        record.heard = self.heard(record.round);
        let spans = self.rounds.iter().filter_map(|(round, times)| Some((*round, times.span?)));
        record.rounds = spans.collect();
    }

    /// Returns the arrival times as a record shows them, if its duty was decided in round `decided`.
    pub(crate) fn heard(&self, decided: Option<Round>) -> Heard {
        let round =
            decided.filter(|round| self.rounds.contains_key(round)).or_else(|| self.round_to_report());
        let times = round.and_then(|round| self.rounds.get(&round)).map(|times| times.heard.clone());
        let times = times.unwrap_or_default();
        let others = self
            .rounds
            .iter()
            .filter(|(other, times)| Some(**other) != round && times.heard != RoundHeard::default());
        Heard {
            round,
            proposals: times.proposals,
            prepares: times.prepares,
            commits: times.commits,
            round_changes: times.round_changes,
            pre_signatures: self.pre_signatures.clone(),
            post_signatures: self.post_signatures.clone(),
            other_rounds: others.map(|(round, times)| (*round, times.heard.clone())).collect(),
        }
    }

    /// Returns the QBFT round to show in the duty's record: the last one that this node entered, or else the
    /// one with the most commits and prepares. The highest round seen would be unreliable, since a single
    /// operator can send a message for any round.
    fn round_to_report(&self) -> Option<Round> {
        let entered = self.rounds.iter().rev().find(|(_, times)| times.span.is_some());
        let furthest = || {
            self.rounds
                .iter()
                .max_by_key(|(_, times)| (times.heard.commits.len(), times.heard.prepares.len()))
        };
        entered.or_else(furthest).map(|(round, _)| *round)
    }
}

/// The step of a duty (QBFT phase or partial signature) that a message belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DutyStep {
    Proposal(Round),
    Prepare(Round),
    Commit(Round),
    RoundChange(Round),
    PreSignature,
    PostSignature,
}

impl DutyStep {
    /// Returns the duty step that a message belongs to. Reads the type and round at their fixed SSZ offsets,
    /// to avoid decoding the message again.
    fn from_message(message: &SignedSsvMessage) -> Option<Self> {
        let data: &[u8] = &message.ssv_message.data;
        let number = |place: usize| {
            let bytes = data.get(place..place.checked_add(8)?)?;
            Some(u64::from_le_bytes(bytes.try_into().ok()?))
        };
        let kind = number(0)?;
        match message.ssv_message.msg_type {
            MsgType::Consensus => {
                let round = Round(number(16)?);
                match QbftMessageType::from(kind) {
                    QbftMessageType::Proposal => Some(Self::Proposal(round)),
                    QbftMessageType::Prepare => Some(Self::Prepare(round)),
                    QbftMessageType::Commit => Some(Self::Commit(round)),
                    QbftMessageType::RoundChange => Some(Self::RoundChange(round)),
                    QbftMessageType::Other(_) => None,
                }
            }
            MsgType::PartialSignature => match PartialSignatureType::from(kind) {
                PartialSignatureType::PostConsensus => Some(Self::PostSignature),
                PartialSignatureType::Randao
                | PartialSignatureType::SelectionProof
                | PartialSignatureType::ContributionProofs
                | PartialSignatureType::ValidatorRegistration
                | PartialSignatureType::VoluntaryExit
                | PartialSignatureType::AggregatorCommittee
                | PartialSignatureType::PayloadAttestation
                | PartialSignatureType::ProposerPreferences
                | PartialSignatureType::BuilderRequestAuth => Some(Self::PreSignature),
                PartialSignatureType::Other(_) => None,
            },
            MsgType::Dkg | MsgType::Other(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::{
        BeaconRole, ByteList, CommitteeId, CommitteeIndex, Encode, Epoch, List, OperatorId,
        PartialSignatureMessage, PartialSignatureMessages, PublicKeyBytes, QbftMessage, Root, RunnerRole,
        SignatureBytes, SsvMessage, ValidatorDuty, ValidatorIndex,
    };

    const COMMITTEE: CommitteeId = CommitteeId([3; 32]);
    const VALIDATOR: PublicKeyBytes = PublicKeyBytes([1; 48]);

    fn signed(kind: MsgType, payload: &impl Encode, signers: &[u64]) -> SignedSsvMessage {
        let list = |signers: &[u64]| signers.iter().map(|id| OperatorId(*id)).collect::<Vec<_>>();
        SignedSsvMessage {
            signatures: List::empty(),
            operator_ids: List::try_from(list(signers)).unwrap(),
            ssv_message: SsvMessage {
                msg_type: kind,
                msg_id: MessageId::committee(DomainType([9; 4]), RunnerRole::Committee, &COMMITTEE),
                data: ByteList::try_from(payload.as_ssz_bytes()).unwrap(),
            },
            full_data: ByteList::empty(),
        }
    }

    fn consensus(kind: QbftMessageType, round: u64, signers: &[u64]) -> SignedSsvMessage {
        let message = QbftMessage {
            msg_type: kind,
            height: Slot(9),
            round: Round(round),
            identifier: ByteList::empty(),
            root: Root::repeat_byte(1),
            data_round: Round(0),
            round_change_justification: List::empty(),
            prepare_justification: List::empty(),
        };
        signed(MsgType::Consensus, &message, signers)
    }

    fn partial(kind: PartialSignatureType, signer: u64) -> SignedSsvMessage {
        let one = PartialSignatureMessage {
            partial_signature: SignatureBytes([0; 96]),
            signing_root: Root::repeat_byte(1),
            signer: OperatorId(signer),
            validator_index: ValidatorIndex(7),
        };
        let message = PartialSignatureMessages {
            msg_type: kind,
            slot: Slot(9),
            messages: List::try_from(vec![one]).unwrap(),
        };
        signed(MsgType::PartialSignature, &message, &[signer])
    }

    fn record(role: BeaconRole) -> DutyRecord {
        let duty = ValidatorDuty {
            role,
            public_key: VALIDATOR,
            slot: Slot(9),
            validator_index: ValidatorIndex(7),
            committee_index: CommitteeIndex(0),
            committee_length: 4,
            committees_at_slot: 1,
            validator_committee_index: 0,
            validator_sync_committee_indices: List::empty(),
        };
        DutyRecord::open(Epoch(1), COMMITTEE, &duty).unwrap()
    }

    fn who(times: &Times) -> Vec<(u64, u64)> {
        times.iter().map(|(operator, micros)| (operator.get(), *micros)).collect()
    }

    #[test]
    fn the_deciding_round_is_told_and_the_first_word_counts() {
        use QbftMessageType::{Commit, Prepare, Proposal, RoundChange};
        let mut times = MessageTimes::default();
        assert!(times.record_message(&consensus(Proposal, 1, &[2]), 10));
        assert!(times.record_message(&consensus(Prepare, 1, &[1]), 11));
        assert!(times.record_message(&consensus(RoundChange, 2, &[3]), 20));
        assert!(times.record_message(&consensus(Prepare, 2, &[1]), 21));
        assert!(!times.record_message(&consensus(Prepare, 2, &[1]), 22), "a second time tells nothing");
        assert!(times.record_message(&consensus(Prepare, 2, &[4]), 23));
        assert!(times.record_message(&consensus(Commit, 2, &[1, 3, 4]), 30), "a decided message");
        let mut record = record(BeaconRole::Attester);
        record.round = Some(Round(2));
        times.write_to_record(&mut record);
        let heard = &record.heard;
        assert_eq!(heard.round, Some(Round(2)));
        assert!(heard.proposals.is_empty());
        assert_eq!(who(&heard.prepares), [(1, 21), (4, 23)]);
        assert_eq!(who(&heard.commits), [(1, 30), (3, 30), (4, 30)]);
        assert_eq!(who(&heard.round_changes), [(3, 20)]);
        assert_eq!(heard.other_rounds.keys().collect::<Vec<_>>(), [&Round(1)]);
        assert_eq!(who(&heard.in_round(Round(1)).proposals), [(2, 10)]);
        assert!(heard.any_of(OperatorId(2)), "it spoke in the first round alone");
        record.round = Some(Round(1));
        times.write_to_record(&mut record);
        assert_eq!(
            (who(&record.heard.proposals), who(&record.heard.prepares)),
            (vec![(2, 10)], vec![(1, 11)])
        );
    }

    #[test]
    fn without_a_proposal_the_last_round_that_was_entered_is_told() {
        let mut times = MessageTimes::default();
        let span = RoundSpan::new;
        times.record_round_start(Round(1), span(1, 5));
        times.record_round_start(Round(2), span(5, 9));
        times.record_round_start(Round(2), span(6, 9));
        times.record_message(&consensus(QbftMessageType::RoundChange, 3, &[1]), 8);
        let mut record = record(BeaconRole::Attester);
        times.write_to_record(&mut record);
        assert_eq!(record.heard.round, Some(Round(2)));
        assert_eq!(record.rounds, [(Round(1), span(1, 5)), (Round(2), span(5, 9))].into());
    }

    #[test]
    fn partial_signatures_are_of_two_stages() {
        let mut times = MessageTimes::default();
        assert!(times.record_message(&partial(PartialSignatureType::Randao, 1), 5));
        assert!(times.record_message(&partial(PartialSignatureType::PostConsensus, 1), 6));
        assert!(!times.record_message(&partial(PartialSignatureType::Other(10), 2), 7));
        let mut record = record(BeaconRole::Proposer);
        times.write_to_record(&mut record);
        assert_eq!(who(&record.heard.pre_signatures), [(1, 5)]);
        assert_eq!(who(&record.heard.post_signatures), [(1, 6)]);
    }

    #[test]
    fn operators_and_rounds_are_bounded_and_nonsense_is_not_noted() {
        let mut times = MessageTimes::default();
        for operator in 1..=20 {
            times.record_message(&consensus(QbftMessageType::Prepare, 1, &[operator]), operator);
        }
        for round in 2..=40 {
            times.record_message(&consensus(QbftMessageType::Prepare, round, &[1]), round);
        }
        assert_eq!(times.rounds.len(), MAX_ROUNDS);
        assert_eq!(times.rounds[&Round(1)].heard.prepares.len(), MAX_OPERATORS);
        let mut short = consensus(QbftMessageType::Prepare, 1, &[1]);
        short.ssv_message.data = ByteList::try_from(vec![1_u8; 12]).unwrap();
        assert!(!times.record_message(&short, 1));
        assert!(!times.record_message(&consensus(QbftMessageType::Other(9), 1, &[1]), 1));
    }

    #[test]
    fn records_find_their_course_under_either_fork() {
        let of = |role, domain| {
            let id = if matches!(role, RunnerRole::Aggregator) {
                MessageId::validator(domain, role, &VALIDATOR)
            } else {
                MessageId::committee(domain, role, &COMMITTEE)
            };
            runner_key(Slot(9), &id)
        };
        let keys: Vec<_> = runner_keys(&record(BeaconRole::Aggregator)).collect();
        let (alan, boole) = (DomainType([1; 4]), DomainType([2; 4]));
        assert_eq!(keys, [of(RunnerRole::Aggregator, alan), of(RunnerRole::AggregatorCommittee, boole)]);
        let keys: Vec<_> = runner_keys(&record(BeaconRole::SyncCommittee)).collect();
        assert_eq!(keys, [of(RunnerRole::Committee, alan)]);
    }
}
