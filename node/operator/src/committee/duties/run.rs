//! The state of one duty, from its assignment by the schedule until it ends.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use duty::{CommitteeKeys, End, FailureReason, Input, Step};
use types::{BeaconRole, CommitteeId, MessageId, PublicKeyBytes, Round, RunnerRole, Slot, ValidatorIndex};

use crate::committee::attestations::batches::BatchReservations;
use crate::committee::blocks::watch::BlockWatch;
use crate::committee::consensus::timers::Timer;
use crate::committee::duties::runner::DutyRunner;
use crate::committee::gas_limit::poll::GasLimitVotes;
use crate::committee::signing::signer::Shares;
use crate::ledger::scope::Scope;
use crate::state::directory::Directory;
use crate::state::ranks::{Rank, RankTable};

/// Identifies a duty by its slot and the ID of its SSV messages (role, and committee or validator).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct RunId {
    pub slot: Slot,
    pub message_id: MessageId,
}

impl RunId {
    pub(crate) const fn role(&self) -> RunnerRole {
        self.message_id.role()
    }
}

/// A scheduled duty, with the runner and the keys that are needed to perform it.
pub(crate) struct Assignment {
    pub runner: DutyRunner,
    /// The parsed public keys of the duty's validators and of their shares.
    pub keys: Arc<CommitteeKeys>,
    /// This operator's share of each validator.
    pub signers: Shares,
    /// Whether the start of consensus was recorded in the slashing protection database for this very
    /// assignment.
    pub is_start_recorded: bool,
    /// Present if the duty may adopt the gas limit that the other operators sign.
    pub gas_votes: Option<Box<GasLimitVotes>>,
    /// The highest service rank among the duty's validators.
    pub rank: Rank,
    /// Validators whose rank is below `rank`. They share the duty's consensus and messages, but no batches.
    pub lower_ranked: BTreeSet<ValidatorIndex>,
}

impl Assignment {
    pub(crate) fn new(runner: DutyRunner, keys: Arc<CommitteeKeys>, signers: Shares) -> Self {
        let (rank, lower_ranked) = (Rank::Established, BTreeSet::new());
        Self { runner, keys, signers, is_start_recorded: false, gas_votes: None, rank, lower_ranked }
    }

    /// Sets the duty's rank from the current ranks of its validators. It stays fixed until the duty ends.
    pub(crate) fn assign_rank(&mut self, order: &RankTable, directory: &Directory) {
        let role = self.id().role();
        let rank_of =
            |signer: &vault::Signer| order.of_validator(directory, &signer.validator).for_role(role);
        let best = self.signers.values().map(rank_of).min().unwrap_or_default();
        let lower_ranked = self.signers.iter().filter(|(_, signer)| rank_of(signer) > best);
        (self.rank, self.lower_ranked) = (best, lower_ranked.map(|(index, _)| *index).collect());
    }

    /// Returns the ID that the duty's run will have.
    pub(crate) fn id(&self) -> RunId {
        RunId { slot: self.runner.slot(), message_id: self.runner.message_id() }
    }

    /// Returns the public keys of this operator's shares of the duty's attesters.
    pub(crate) fn attesting_shares(&self) -> Vec<PublicKeyBytes> {
        let attesters = self.runner.duties().iter().filter(|duty| duty.role == BeaconRole::Attester);
        attesters.filter_map(|duty| Some(self.signers.get(&duty.validator_index)?.share)).collect()
    }

    /// Updates proposer preferences from a newer assignment of the same duty, as is needed after a reorg.
    pub(crate) fn renew(&mut self, newer: &Self) {
        let DutyRunner::SignOnly(runner) = &mut self.runner else { return };
        if let DutyRunner::SignOnly(newer) = &newer.runner {
            runner.renew(newer);
        }
        if let (Some(poll), Some(newer)) = (&mut self.gas_votes, &newer.gas_votes) {
            poll.renew(newer);
        }
    }
}

/// A duty that is prepared or running in its committee's task.
pub(crate) struct Run {
    /// The round timer, or the timer of the wait for a gas limit. Replacing or dropping it cancels it.
    pub timer: Option<Timer>,
    pub id: RunId,
    /// Selects the duty's records in the ledger.
    pub scope: Scope,
    pub duty: Assignment,
    /// The batches in which other committees wait for this committee duty.
    pub reservations: BatchReservations,
    /// Whether our partial signatures of a committee duty are being made. The run is kept until they are
    /// published, even if the other operators have completed the duty by then.
    pub is_signing: bool,
    /// The last round that was skipped because of a silent leader, or is about to be.
    pub skipped: Round,
    /// Present for block proposals.
    pub block_watch: Option<Box<BlockWatch>>,
    /// Whether a [`crate::committee::CommitteeEvent::RecheckBlock`] is already scheduled.
    pub is_recheck_pending: bool,
    /// Whether the runner has received [`Input::ConsensusPermitted`], with either answer.
    pub has_consensus_answer: bool,
    /// Whether consensus has decided. Shared with the task that requests the block.
    pub is_decided: Arc<AtomicBool>,
    /// Whether the beacon nodes delayed the attestation data beyond the duty's slot. Set by the fetching
    /// task.
    pub is_data_late: Arc<AtomicBool>,
    has_data: bool,
    reported: ReportedResults,
}

/// Which results of a committee duty have been reported to the node's health checks. Each is reported once.
#[derive(Default)]
struct ReportedResults {
    submission: bool,
    failure_or_delay: bool,
    local_cause: bool,
}

/// Whether a duty received its attestation data in time. Duties that need none count as `InTime`.
#[derive(Clone, Copy, Default)]
pub(crate) enum DataStatus {
    #[default]
    InTime,
    Missing,
    Late,
}

impl DataStatus {
    /// Returns `NoAttestationData` if missing or late data explain the failure, and `reason` otherwise.
    ///
    /// A runner has no clock. Data that arrive after an outage are refused because the shares have signed
    /// later attestations, or find all rounds expired. The runner reports that symptom, but the beacon node
    /// is the cause.
    pub(crate) const fn root_cause(self, reason: FailureReason) -> FailureReason {
        use FailureReason::{DecidedValueRefused, NoProposal, NotDecided, OwnValueRefused};
        let lacked_data = match self {
            Self::InTime => false,
            Self::Missing => matches!(reason, OwnValueRefused),
            Self::Late => matches!(reason, OwnValueRefused | DecidedValueRefused | NoProposal | NotDecided),
        };
        if lacked_data { FailureReason::NoAttestationData } else { reason }
    }
}

impl Run {
    pub(crate) fn new(committee: CommitteeId, duty: Assignment) -> Self {
        let id = duty.id();
        let only_entry = duty.runner.duties().first().filter(|_| !id.role().is_committee_role());
        let validator = only_entry.map(|entry| entry.validator_index);
        Self {
            timer: None,
            id,
            scope: Scope { slot: id.slot, committee, role: id.role(), validator },
            duty,
            reservations: BatchReservations::default(),
            is_signing: false,
            skipped: Round::NONE,
            block_watch: None,
            is_recheck_pending: false,
            has_consensus_answer: false,
            is_decided: Arc::default(),
            is_data_late: Arc::default(),
            has_data: false,
            reported: ReportedResults::default(),
        }
    }

    /// For a block proposal, records in the ledger which leader's block was decided and which were wrong.
    pub(crate) fn record_proposed_blocks(&mut self) {
        if let Some(watch) = &mut self.block_watch {
            let instance = self.duty.runner.instance();
            watch.record_blocks(instance.and_then(|instance| instance.state().decided_value.as_ref()));
        }
    }

    /// Returns `true` for the first submission and for the first failure among a committee duty's validators.
    pub(crate) fn claim_first_report(&mut self, end: End) -> bool {
        // One owner's slashing brake says nothing about this node, and must not hide other validators'
        // failures.
        if end == End::Failed(FailureReason::SlashingBrake) {
            return false;
        }
        let ReportedResults { submission, failure_or_delay, .. } = &mut self.reported;
        let is_reported = if end == End::Submitted { submission } else { failure_or_delay };
        matches!(self.duty.runner, DutyRunner::Committee(_)) && !std::mem::replace(is_reported, true)
    }

    /// Returns `true` if this committee duty has been submitted, and may still fail for lower-ranked
    /// validators.
    pub(crate) fn is_submitted_with_lower_ranks(&self) -> bool {
        self.reported.submission && !self.duty.lower_ranked.is_empty()
    }

    /// Returns why an overdue committee duty has not finished, unless that was already reported. A cause in
    /// this node takes priority, and is reported even after another cause: a duty that waited for a decision
    /// may then decide a value that this node refuses.
    pub(crate) fn take_delay_reason(&mut self) -> Option<FailureReason> {
        let DutyRunner::Committee(runner) = &self.duty.runner else { return None };
        let obstacles = runner.pending_failures().filter(|reason| *reason != FailureReason::SlashingBrake);
        let data = self.data_status();
        let reason = obstacles.map(|reason| data.root_cause(reason)).max_by_key(|reason| reason.is_own())?;
        let is_first_local = reason.is_own() && !std::mem::replace(&mut self.reported.local_cause, true);
        (self.claim_first_report(End::Failed(reason)) || is_first_local).then_some(reason)
    }

    /// Returns whether the duty's attestation data arrived in time, late, or not yet.
    pub(crate) fn data_status(&self) -> DataStatus {
        let is_missing = !self.has_data && matches!(self.duty.runner, DutyRunner::Committee(_));
        match self.is_data_late.load(Ordering::Relaxed) {
            true => DataStatus::Late,
            false if is_missing => DataStatus::Missing,
            false => DataStatus::InTime,
        }
    }

    /// Feeds one input to the runner, and tracks what the input says about the duty's progress.
    pub(crate) fn step(&mut self, input: Input) -> Step {
        self.has_consensus_answer |= matches!(input, Input::ConsensusPermitted(_));
        self.is_signing &= !matches!(input, Input::CommitteeDutySigned(_) | Input::GiveUp);
        self.has_data |= matches!(input, Input::AttestationData(Some(_)));
        // Without our partial signatures the quorum takes longer, so other committees stop waiting for this
        // duty.
        if matches!(&input, Input::CommitteeDutySigned(all) if all.iter().all(|one| one.signature.is_err())) {
            self.reservations = BatchReservations::default();
        }
        if let (Some(poll), Input::Message(message)) = (&mut self.duty.gas_votes, &input) {
            poll.receive(message);
        }
        self.duty.runner.step(input)
    }
}
