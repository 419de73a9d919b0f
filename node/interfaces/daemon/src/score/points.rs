//! The points that an operator earns and loses in its duties, by SSV's weights.

use std::collections::BTreeMap;

use journal::{DutyRecord, DutyRole, Outcome, Times};
use serde::{Deserialize, Serialize};
use types::{Epoch, OperatorId};

/// For proposing in a round that the operator leads. Every other step gives one point.
const LEAD_POINTS: u32 = 4;
/// One each for RANDAO, prepare, commit and block signature, plus leading one round in four.
const BLOCK_POINTS: u32 = 5;

types::named_enum! {
    /// Where points are lost.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Step {
        /// The node took no part in the duty: it was down, cut off or not allowed to sign.
        Absent => "absent",
        /// The partial signature before consensus.
        PreConsensus => "pre_consensus",
        /// The proposal in a round that this operator leads.
        Lead => "lead",
        /// The prepare in a round that had a proposal.
        Prepare => "prepare",
        /// The commit in such a round.
        Commit => "commit",
        /// The partial signature after consensus.
        PostConsensus => "post_consensus",
    }
}

/// The possible points, and the lost ones in the order of [`Step::ALL`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Points(pub u32, pub [u32; Step::ALL.len()]);

impl Points {
    fn count(&mut self, step: Step, points: u32, is_done: bool) {
        self.add(Self(points, Step::ALL.map(|one| if one == step && !is_done { points } else { 0 })));
    }

    fn add(&mut self, more: Self) {
        self.0 = self.0.saturating_add(more.0);
        self.1.iter_mut().zip(more.1).for_each(|(lost, more)| *lost = lost.saturating_add(more));
    }

    fn of(record: &DutyRecord, own: OperatorId) -> Self {
        let (mut points, has_sent) = (Self::default(), |times: &Times| times.contains_key(&own));
        for (round, _) in record.rounds.iter().filter(|(_, span)| span.leader == Some(own)) {
            points.count(Step::Lead, LEAD_POINTS, has_sent(&record.heard.in_round(*round).proposals));
        }
        // Also the rounds that the others went through without this node.
        let rounds = record.heard.round.iter().chain(record.heard.other_rounds.keys());
        for heard in rounds.map(|round| record.heard.in_round(*round)).filter(|it| !it.proposals.is_empty()) {
            points.count(Step::Prepare, 1, has_sent(&heard.prepares));
            points.count(Step::Commit, 1, has_sent(&heard.commits));
        }
        if !matches!(record.role, DutyRole::Attester | DutyRole::SyncCommittee) {
            points.count(Step::PreConsensus, 1, has_sent(&record.heard.pre_signatures));
        }
        points.count(Step::PostConsensus, 1, has_sent(&record.heard.post_signatures));
        points
    }
}

/// One validator's score counters.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredTally", into = "StoredTally")]
pub(super) struct Tally {
    /// Points for attestations, aggregates and sync committee duties we took part in.
    pub standard: Points,
    pub blocks: Points,
    /// The attestations that were due.
    pub attestations: u32,
    /// Attestations that the node took no part in. It cannot know their rounds, nor which aggregates it also
    /// missed.
    pub absences: u32,
}

/// A tuple, to save space: a file has one for each validator.
type StoredTally = (Points, Points, u32, u32);

impl From<StoredTally> for Tally {
    fn from((standard, blocks, attestations, absences): StoredTally) -> Self {
        Self { standard, blocks, attestations, absences }
    }
}

impl From<Tally> for StoredTally {
    fn from(tally: Tally) -> Self {
        (tally.standard, tally.blocks, tally.attestations, tally.absences)
    }
}

/// The tallies of some epochs, by validator index.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Sheet {
    pub first_epoch: u64,
    pub last_epoch: u64,
    pub validators: BTreeMap<u64, Tally>,
}

impl Sheet {
    pub(super) const fn of(epoch: Epoch) -> Self {
        Self { first_epoch: epoch.get(), last_epoch: epoch.get(), validators: BTreeMap::new() }
    }

    /// Counts what operator `own` did in a duty, if that is of a kind that SSV scores.
    pub(super) fn count(&mut self, record: &DutyRecord, own: OperatorId) {
        let is_scored = match record.role {
            DutyRole::Attester | DutyRole::SyncCommittee | DutyRole::Proposer => true,
            DutyRole::Aggregator | DutyRole::SyncCommitteeContribution => {
                record.outcome != Outcome::NotSelected
            }
            DutyRole::ValidatorRegistration
            | DutyRole::VoluntaryExit
            | DutyRole::PayloadAttester
            | DutyRole::ProposerPreferences => false,
        };
        if !is_scored {
            return;
        }
        let (index, is_absent) = (record.validator_index.get(), !record.heard.any_of(own));
        if is_absent && record.role == DutyRole::Proposer {
            return self.miss_block(index);
        }
        let tally = self.validators.entry(index).or_default();
        if record.role == DutyRole::Attester {
            tally.attestations = tally.attestations.saturating_add(1);
            tally.absences = tally.absences.saturating_add(is_absent.into());
        }
        if record.role == DutyRole::Proposer {
            tally.blocks.add(Points::of(record, own));
        } else if !is_absent || (record.role != DutyRole::Attester && !record.is_alone()) {
            tally.standard.add(Points::of(record, own));
        }
    }

    /// Counts an absence, unless the validator's attestation of this epoch is counted already.
    pub(super) fn expect_attestation(&mut self, index: u64) {
        let tally = self.validators.entry(index).or_default();
        if tally.attestations == 0 {
            (tally.attestations, tally.absences) = (1, 1);
        }
    }

    /// Counts a block in which the node took no part.
    pub(super) fn miss_block(&mut self, index: u64) {
        self.validators.entry(index).or_default().blocks.count(Step::Absent, BLOCK_POINTS, false);
    }

    /// The validators that had to attest.
    pub(super) fn attesters(&self) -> impl Iterator<Item = u64> {
        self.validators.iter().filter(|(_, tally)| tally.attestations > 0).map(|(index, _)| *index)
    }

    pub(super) fn add(&mut self, more: &Self) {
        self.first_epoch = self.first_epoch.min(more.first_epoch);
        self.last_epoch = self.last_epoch.max(more.last_epoch);
        for (index, more) in &more.validators {
            let tally = self.validators.entry(*index).or_default();
            tally.standard.add(more.standard);
            tally.blocks.add(more.blocks);
            tally.attestations = tally.attestations.saturating_add(more.attestations);
            tally.absences = tally.absences.saturating_add(more.absences);
        }
    }
}
