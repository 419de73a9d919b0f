//! The state of one duty, from its assignment by the schedule until it ends.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use duty::{CommitteeKeys, DutyEnd, FailureReason, Input, Stage, Step};
use types::{
    BeaconRole, CommitteeId, MessageId, PublicKeyBytes, Round, RunnerRole, Slot, ValidatorDuty,
    ValidatorIndex,
};

use crate::committee::attestations::batches::BatchReservations;
use crate::committee::blocks::publish::PayloadSender;
use crate::committee::blocks::watch::ProposalMonitor;
use crate::committee::consensus::timers::Timer;
use crate::committee::duties::followed::FollowedDuties;
use crate::committee::duties::runner::DutyRunner;
use crate::committee::gas_limit::poll::GasLimitVotes;
use crate::committee::signing::signer::Shares;
use crate::ledger::scope::DutyScope;
use crate::state::directory::RegistrySnapshot;
use crate::state::ranks::{PriorityTable, PriorityTier};
use crate::state::urgency::{Urgency, Work};

/// Identifies a running duty (`DutyRun`) by its slot and the ID of its SSV messages (role, and committee or
/// validator).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct DutyId {
    pub slot: Slot,
    pub message_id: MessageId,
}

impl DutyId {
    /// Returns the duty's role, which is part of its message ID.
    pub(crate) const fn role(&self) -> RunnerRole {
        self.message_id.role()
    }
}

/// A scheduled duty, with the runner and the keys that are needed to perform it.
pub(crate) struct ScheduledDuty {
    pub runner: DutyRunner,
    /// The parsed public keys of the duty's validators and of their shares.
    pub keys: Arc<CommitteeKeys>,
    /// This operator's key share for each validator of the duty.
    pub signers: Shares,
    /// The validator duties that this node only follows.
    pub followed: FollowedDuties,
    /// Whether the slashing protection database already records that this node joins the duty's QBFT
    /// instance. That record can be written in advance, when the duty is scheduled.
    pub is_start_recorded: bool,
    /// Tracks which gas limit the other operators have signed in their validator registration. `None`
    /// unless this node may sign their gas limit instead of its own.
    pub gas_limit_votes: Option<Box<GasLimitVotes>>,
    /// The duty's scheduling priority, which is the highest priority among its validators.
    pub rank: PriorityTier,
    /// The duty's validators whose scheduling priority is below `rank`. They share the duty's consensus and
    /// messages, but their signatures are recombined separately.
    pub lower_ranked: BTreeSet<ValidatorIndex>,
}

impl ScheduledDuty {
    pub(crate) fn new(runner: DutyRunner, keys: Arc<CommitteeKeys>, signers: Shares) -> Self {
        Self {
            runner,
            keys,
            signers,
            followed: FollowedDuties::default(),
            is_start_recorded: false,
            gas_limit_votes: None,
            rank: PriorityTier::Established,
            lower_ranked: BTreeSet::new(),
        }
    }

    /// Sets the duty's scheduling priority to the highest current priority of its validators. It stays fixed
    /// until the duty ends.
    pub(crate) fn set_priority(&mut self, order: &PriorityTable, directory: &RegistrySnapshot) {
        let role = self.id().role();
        let rank_of = |signer: &vault::SignerId| {
            Urgency::of(role, Work::Other, order.validator_priority(directory, &signer.validator)).rank
        };
        let best = self.signers.values().map(rank_of).min().unwrap_or_default();
        let lower_ranked = self.signers.iter().filter(|(_, signer)| rank_of(signer) > best);
        (self.rank, self.lower_ranked) = (best, lower_ranked.map(|(index, _)| *index).collect());
    }

    /// Returns the ID by which the committee's task identifies this duty.
    pub(crate) fn id(&self) -> DutyId {
        DutyId { slot: self.runner.slot(), message_id: self.runner.message_id() }
    }

    /// Returns the validator duties that this node owes: all but those that it only follows.
    pub(crate) fn owed(&self) -> impl Iterator<Item = &ValidatorDuty> {
        self.followed.owed(self.runner.duties())
    }

    /// Returns the public keys of this operator's shares that are to attest.
    pub(crate) fn attesting_shares(&self) -> Vec<PublicKeyBytes> {
        let attesters = self.owed().filter(|duty| duty.role == BeaconRole::Attester);
        attesters.filter_map(|duty| Some(self.signers.get(&duty.validator_index)?.share)).collect()
    }

    /// Updates a proposer preferences duty after a reorg, from `newer`, the same duty as scheduled on the new
    /// head. Does nothing for duties that run consensus.
    pub(crate) fn update_after_reorg(&mut self, newer: &Self) {
        let DutyRunner::SignOnly(runner) = &mut self.runner else { return };
        if let DutyRunner::SignOnly(newer) = &newer.runner {
            runner.update_preferences(newer);
        }
    }
}

/// A duty in progress: its runner, timer and progress flags, which the committee's task keeps until the duty
/// ends.
pub(crate) struct DutyRun {
    /// The QBFT round timer, or the timer that ends the wait for the other operators' gas limit. Replacing or
    /// dropping the handle cancels the timer.
    pub timer: Option<Timer>,
    pub id: DutyId,
    /// The key of this duty's records in the duty ledger.
    pub scope: DutyScope,
    pub duty: ScheduledDuty,
    /// All committees sign and recombine their attestations in shared batches. These reservations make those
    /// batches wait for this duty's request.
    pub reservations: BatchReservations,
    /// Whether our post-consensus partial signatures are still being made. The duty is kept until they are
    /// published, even if the other operators have completed it by then: SSV's performance score counts them.
    pub is_signing: bool,
    /// The latest QBFT round that this node has skipped, or is about to skip, because its leader is offline.
    pub skipped: Round,
    /// Present for block proposals.
    pub block_watch: Option<Box<ProposalMonitor>>,
    /// Hands the signed payload to the task that publishes its block. Present once the block is signed.
    pub payload_sender: Option<PayloadSender>,
    /// Whether a [`crate::committee::CommitteeEvent::RecheckBlock`] is already scheduled.
    pub is_recheck_pending: bool,
    /// The last round that had ended when this node reached it, so that it sent no round change for it.
    pub missed_round: Round,
    /// Whether the runner has received [`Input::ConsensusPermitted`], which either allows or forbids it to
    /// join consensus.
    pub has_consensus_answer: bool,
    /// Whether consensus has decided. Shared with the task that requests the block.
    pub is_decided: Arc<AtomicBool>,
    /// How often the runner has asked for aggregates. Shared with the tasks that request them.
    pub aggregate_fetches: Arc<AtomicUsize>,
    /// Whether the beacon nodes delayed the attestation data beyond the duty's slot. Set by the fetching
    /// task.
    pub is_data_late: Arc<AtomicBool>,
    has_data: bool,
    reported: HealthReportFlags,
}

/// Which results of a committee duty have been reported to the node's health checks. Each is reported once.
#[derive(Default)]
struct HealthReportFlags {
    submission: bool,
    failure_or_delay: bool,
    local_cause: bool,
}

/// Whether a duty received its attestation data in time, late or not at all. Duties that need none count as
/// `InTime`.
#[derive(Clone, Copy, Default)]
pub(crate) enum DataArrival {
    #[default]
    InTime,
    Missing,
    Late,
}

impl DataArrival {
    /// Returns `NoAttestationData` if missing or late data explain the failure, and `reason` otherwise.
    ///
    /// A runner has no clock, so it cannot tell that its data are late. After a beacon node outage, it may
    /// refuse the data because its shares have signed later attestations, or all QBFT rounds may have
    /// expired. The runner reports those symptoms, but the cause is the beacon node.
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

impl DutyRun {
    pub(crate) fn new(committee: CommitteeId, duty: ScheduledDuty) -> Self {
        let id = duty.id();
        let only_entry = duty.runner.duties().first().filter(|_| !id.role().is_committee_role());
        let validator = only_entry.map(|entry| entry.validator_index);
        Self {
            timer: None,
            id,
            scope: DutyScope { slot: id.slot, committee, role: id.role(), validator },
            duty,
            reservations: BatchReservations::default(),
            is_signing: false,
            skipped: Round::NONE,
            block_watch: None,
            payload_sender: None,
            is_recheck_pending: false,
            missed_round: Round::NONE,
            has_consensus_answer: false,
            is_decided: Arc::default(),
            aggregate_fetches: Arc::default(),
            is_data_late: Arc::default(),
            has_data: false,
            reported: HealthReportFlags::default(),
        }
    }

    /// Adds the proposed blocks to a block proposal duty's record: which QBFT leader's block was decided, and
    /// which leaders' blocks had a wrong parent or fee recipient.
    pub(crate) fn record_proposed_blocks(&mut self) {
        if let Some(watch) = &mut self.block_watch {
            let instance = self.duty.runner.instance();
            watch.record_blocks(instance.and_then(|instance| instance.state().decided_value.as_ref()));
        }
    }

    /// Marks a committee duty's success or failure as reported to the health checks. Returns `true` only for
    /// the first success and the first failure among its validators.
    pub(crate) fn try_mark_reported(&mut self, end: DutyEnd) -> bool {
        // Only a duty's first failure is reported, so this one would hide those of other owners' validators.
        if matches!(end, DutyEnd::Failed(reason) if reason.is_owners_doing()) {
            return false;
        }
        let HealthReportFlags { submission, failure_or_delay, .. } = &mut self.reported;
        let is_reported = if end == DutyEnd::Submitted { submission } else { failure_or_delay };
        matches!(self.duty.runner, DutyRunner::Committee(_)) && !std::mem::replace(is_reported, true)
    }

    /// Returns `true` if this committee duty was submitted for at least one validator, and includes
    /// low-priority validators. Their signatures are recombined separately, so they can still fail.
    pub(crate) fn may_be_partly_submitted(&self) -> bool {
        self.reported.submission && !self.duty.lower_ranked.is_empty()
    }

    /// Returns why a committee duty is overdue, or `None` if that was already reported. A duty can be
    /// reported a second time if the first cause was external (such as no QBFT decision) and the new one is
    /// local (such as our refusal to sign).
    pub(crate) fn take_delay_reason(&mut self) -> Option<FailureReason> {
        let DutyRunner::Committee(runner) = &self.duty.runner else { return None };
        self.duty.owed().next()?;
        let obstacles = runner.pending_failures().filter(|reason| !reason.is_owners_doing());
        let data = self.data_arrival();
        let reason =
            obstacles.map(|reason| data.root_cause(reason)).max_by_key(|reason| reason.is_own_fault())?;
        let is_first_local =
            reason.is_own_fault() && !std::mem::replace(&mut self.reported.local_cause, true);
        (self.try_mark_reported(DutyEnd::Failed(reason)) || is_first_local).then_some(reason)
    }

    /// Returns whether the duty's attestation data arrived in time, late, or not yet.
    pub(crate) fn data_arrival(&self) -> DataArrival {
        let is_missing = !self.has_data && matches!(self.duty.runner, DutyRunner::Committee(_));
        match self.is_data_late.load(Ordering::Relaxed) {
            true => DataArrival::Late,
            false if is_missing => DataArrival::Missing,
            false => DataArrival::InTime,
        }
    }

    /// Feeds one input to the runner, and updates the duty's progress flags from that input.
    pub(crate) fn step(&mut self, input: Input) -> Step {
        self.has_consensus_answer |= matches!(input, Input::ConsensusPermitted(_));
        self.is_signing &= !matches!(
            input,
            Input::CommitteeDutySigned(_) | Input::Signed { stage: Stage::Post, .. } | Input::GiveUp
        );
        self.has_data |= matches!(input, Input::AttestationData(Some(_)));
        // Our signer refused every partial signature, so this duty needs a full quorum from the other
        // operators, which takes longer. Release its reservations, so that the batches shared with other
        // committees do not wait for it.
        if matches!(&input, Input::CommitteeDutySigned(all) if all.iter().all(|one| one.signature.is_err())) {
            self.reservations = BatchReservations::default();
        }
        if let (Some(poll), Input::Message(message)) = (&mut self.duty.gas_limit_votes, &input) {
            poll.count_vote(message);
        }
        self.duty.runner.step(input)
    }
}
