//! One duty while it runs: its name, its runner, its timer, and its ledger entries.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use beacon::NodeId;
use duty::{CommitteeKeys, DutyPhase, Effect, End, FailureReason, Input, Milestone, Stage, Step, Warning};
use journal::{DutyRecord, StartCause};
use tokio::task::AbortHandle;
use types::beacon::ValidatorRegistration;
use types::beacon::gloas::preferences::ProposerPreferences;
use types::{
    BeaconRole, CommitteeId, MessageId, OperatorId, PublicKeyBytes, Round, RunnerRole, Slot, ValidatorIndex,
};

use crate::clock::{SlotClock, unix_micros};
use crate::committee::attestations::batches::BatchReservations;
use crate::committee::blocks::watch::BlockWatch;
use crate::committee::consensus::starts::ConsensusKey;
use crate::committee::duties::runner::DutyRunner;
use crate::committee::gas_limit::poll::GasPoll;
use crate::ledger::Ledger;
use crate::ledger::scope::Scope;
use crate::state::directory::Directory;
use crate::state::ranks::{Rank, RankTable};

/// The name of a duty: its slot, and what its messages are addressed to (role, and committee or validator).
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

/// A duty with what is needed to run it.
pub(crate) struct Assignment {
    /// Its runner.
    pub runner: DutyRunner,
    /// The parsed keys of its validators.
    pub keys: Arc<CommitteeKeys>,
    /// The shares that sign for them.
    pub signers: Arc<HashMap<ValidatorIndex, vault::Signer>>,
    /// The signing history has recorded, for this very assignment, that the node speaks in its consensus.
    pub is_start_recorded: bool,
    /// Where its gas limit is the committee's.
    pub gas_poll: Option<Box<GasPoll>>,
    /// The best of its validators' ranks.
    pub rank: Rank,
    /// Its validators of a lower rank than that. They share its consensus and its messages, and nothing else.
    pub lower_ranked: BTreeSet<ValidatorIndex>,
}

impl Assignment {
    pub(crate) fn new(
        runner: DutyRunner,
        keys: Arc<CommitteeKeys>,
        signers: Arc<HashMap<ValidatorIndex, vault::Signer>>,
    ) -> Self {
        let (rank, lower_ranked) = (Rank::Established, BTreeSet::new());
        Self { runner, keys, signers, is_start_recorded: false, gas_poll: None, rank, lower_ranked }
    }

    /// Takes its rank from its validators, and keeps it until it ends.
    pub(crate) fn take_rank(&mut self, order: &RankTable, directory: &Directory) {
        let role = self.id().role();
        let rank_of =
            |signer: &vault::Signer| order.of_validator(directory, &signer.validator).for_role(role);
        let best = self.signers.values().map(rank_of).min().unwrap_or_default();
        let lower_ranked = self.signers.iter().filter(|(_, signer)| rank_of(signer) > best);
        (self.rank, self.lower_ranked) = (best, lower_ranked.map(|(index, _)| *index).collect());
    }

    /// The name of the duty.
    pub(crate) fn id(&self) -> RunId {
        RunId { slot: self.runner.slot(), message_id: self.runner.message_id() }
    }
}

/// A running duty.
pub(crate) struct Run {
    pub id: RunId,
    pub scope: Scope,
    /// The parsed keys of its validators.
    pub keys: Arc<CommitteeKeys>,
    /// The shares that sign for them.
    pub signers: Arc<HashMap<ValidatorIndex, vault::Signer>>,
    /// The beacon node that told of the head of the slot: it has that head, so it is asked first.
    pub head_source: Option<NodeId>,
    /// As in its [`Assignment`].
    pub is_start_recorded: bool,
    /// As in its [`Assignment`].
    pub gas_poll: Option<Box<GasPoll>>,
    /// As in its [`Assignment`].
    pub rank: Rank,
    /// As in its [`Assignment`].
    pub lower_ranked: BTreeSet<ValidatorIndex>,
    /// Where the votes of other committees wait for this one.
    pub reservations: BatchReservations,
    /// The own partial signatures of a vote are being made. They are published even if the other operators have completed it by then.
    pub is_signing: bool,
    /// The last round that was skipped, or is about to be.
    pub skipped: Round,
    /// Of a proposal.
    pub block_watch: Option<Box<BlockWatch>>,
    /// A [`crate::committee::CommitteeEvent::RecheckBlock`] is on its way.
    pub is_recheck_pending: bool,
    /// Its runner has been told whether it may speak, and so can take part in consensus.
    pub is_permit_known: bool,
    /// Its consensus has decided. Shared with the task that asks for its block.
    pub is_decided: Arc<AtomicBool>,
    /// The beacon nodes kept its vote waiting until after its slot. Shared with the task that asks them.
    pub is_data_late: Arc<AtomicBool>,
    has_view: bool,
    runner: DutyRunner,
    timer: Option<AbortHandle>,
    /// What was told of this vote so far: that something was submitted, that something failed or was late, that the cause is this node's.
    told: (bool, bool, bool),
}

impl Run {
    pub(crate) fn new(committee: CommitteeId, assignment: Assignment) -> Self {
        let id = assignment.id();
        let Assignment { runner, keys, signers, is_start_recorded, gas_poll, rank, lower_ranked } =
            assignment;
        let role = id.role();
        let one = runner.entries().first().filter(|_| !role.is_committee_role());
        let validator = one.map(|duty| duty.validator_index);
        let scope = Scope { slot: id.slot, committee, role, validator };
        Self {
            id,
            scope,
            keys,
            signers,
            head_source: None,
            is_start_recorded,
            gas_poll,
            rank,
            lower_ranked,
            reservations: BatchReservations::default(),
            is_signing: false,
            skipped: Round::NONE,
            block_watch: None,
            is_recheck_pending: false,
            is_permit_known: false,
            is_decided: Arc::default(),
            is_data_late: Arc::default(),
            has_view: false,
            runner,
            timer: None,
            told: (false, false, false),
        }
    }

    /// Who speaks in the consensus of this duty.
    pub(crate) fn consensus_key(&self) -> ConsensusKey {
        ConsensusKey::of(self.id.slot, self.scope.committee, &self.id.message_id)
    }

    /// Its consensus, while that waits for the proposal of a round.
    pub(crate) fn awaiting_proposal(&self) -> Option<&qbft::Instance> {
        self.runner
            .instance()
            .filter(|instance| !instance.state().decided && instance.state().accepted_proposal.is_none())
    }

    /// The round of its consensus, once that has begun.
    pub(crate) fn round(&self) -> Option<Round> {
        self.runner.instance().map(|instance| instance.state().round)
    }

    /// Has the ledger told what became of the leaders' blocks, if this is a proposal.
    pub(crate) fn report_blocks(&mut self) {
        if let Some(watch) = &mut self.block_watch {
            watch.report(self.runner.instance().and_then(|instance| instance.state().decided_value.as_ref()));
        }
    }

    /// The shares of the attesters of this duty.
    pub(crate) fn attesting_shares(&self) -> Vec<PublicKeyBytes> {
        let entries = self.runner.entries().iter();
        let attesters = entries.filter(|duty| duty.role == BeaconRole::Attester);
        attesters
            .filter_map(|duty| self.signers.get(&duty.validator_index))
            .map(|signer| signer.share)
            .collect()
    }

    /// What is registered with builders, if that is the duty.
    pub(crate) const fn registration(&self) -> Option<&ValidatorRegistration> {
        self.runner.registration()
    }

    /// What builders are told of a proposal, if that is the duty.
    pub(crate) fn preferences(&self) -> Option<&ProposerPreferences> {
        if let DutyRunner::SignOnly(runner) = &self.runner { runner.preferences() } else { None }
    }

    /// Gives its registration or its preferences another gas limit.
    pub(crate) fn set_gas_limit(&mut self, gas_limit: u64) {
        match &mut self.runner {
            DutyRunner::Other(runner) => runner.set_gas_limit(gas_limit),
            DutyRunner::SignOnly(runner) => runner.set_gas_limit(gas_limit),
            DutyRunner::Committee(_) => {}
        }
    }

    /// Whether its validator only signs.
    pub(crate) const fn is_sign_only(&self) -> bool {
        matches!(self.runner, DutyRunner::SignOnly(_))
    }

    /// Takes over what a newer assignment of the same duty knows better.
    pub(crate) fn renew(&mut self, newer: &Self) {
        self.runner.renew(&newer.runner);
        if let (true, Some(poll), Some(newer)) = (self.is_sign_only(), &mut self.gas_poll, &newer.gas_poll) {
            poll.renew(newer);
        }
    }

    /// Whether every entry has its outcome, and nothing more is to come.
    pub(crate) fn has_ended(&self) -> bool {
        self.runner.has_ended()
    }

    /// Whether this is a vote, and the first of its validators to end in this way.
    pub(crate) fn take_first_result(&mut self, end: End) -> bool {
        // One owner's brake says nothing of the node, and must not hide how the other owners' validators fare.
        if end == End::Failed(FailureReason::SlashingBrake) {
            return false;
        }
        let told = if end == End::Submitted { &mut self.told.0 } else { &mut self.told.1 };
        matches!(self.runner, DutyRunner::Committee(_)) && !std::mem::replace(told, true)
    }

    /// Whether this is a vote that was submitted, and may still fail for its lower_ranked.
    pub(crate) fn waits_for_riders(&self) -> bool {
        self.told.0 && !self.lower_ranked.is_empty()
    }

    /// What a vote that should have ended by now is waiting for, once. A cause of this node's own comes first, and is told also if it
    /// shows only later: a vote that waited for a decision may be decided on a value that this node refuses.
    pub(crate) fn take_delay_reason(&mut self) -> Option<FailureReason> {
        let DutyRunner::Committee(runner) = &self.runner else { return None };
        let obstacles = runner.obstacles().filter(|reason| *reason != FailureReason::SlashingBrake);
        let reason = obstacles.map(|reason| self.first_cause(reason)).max_by_key(|reason| reason.is_own())?;
        let is_first_own = reason.is_own() && !std::mem::replace(&mut self.told.2, true);
        (self.take_first_result(End::Failed(reason)) || is_first_own).then_some(reason)
    }

    /// The runner has no clock. Data that come an outage later are refused, as the shares have signed on, or find the rounds over: what
    /// failed is the beacon node's answer in time.
    fn first_cause(&self, reason: FailureReason) -> FailureReason {
        use FailureReason::{
            DecidedValueRefused, NoAttestationData, NoProposal, NotDecided, OwnValueRefused,
        };
        let lacked_data = if self.is_data_late.load(Ordering::Relaxed) {
            matches!(reason, OwnValueRefused | DecidedValueRefused | NoProposal | NotDecided)
        } else {
            reason == OwnValueRefused && !self.has_view && matches!(self.runner, DutyRunner::Committee(_))
        };
        if lacked_data { NoAttestationData } else { reason }
    }

    /// Messages that found no place to wait.
    pub(crate) const fn dropped_messages(&self) -> u64 {
        self.runner.dropped_messages()
    }

    pub(crate) fn step(&mut self, input: Input) -> Step {
        self.is_permit_known |= matches!(input, Input::ConsensusPermitted(_));
        self.is_signing &= !matches!(input, Input::CommitteeDutySigned(_) | Input::GiveUp);
        // Without the own signatures this vote needs more of the others', so nobody waits for it.
        if matches!(&input, Input::CommitteeDutySigned(all) if all.iter().all(|one| one.signature.is_err())) {
            self.reservations = BatchReservations::default();
        }
        if let (Some(poll), Input::Message(message)) = (&mut self.gas_poll, &input) {
            poll.hear(message);
        }
        self.has_view |= matches!(input, Input::AttestationData(Some(_)));
        let mut step = self.runner.step(input);
        for effect in &mut step.effects {
            if let Effect::Ended(duty::Outcome { end: End::Failed(reason), .. }) = effect {
                *reason = self.first_cause(*reason);
            }
        }
        step
    }

    /// Replaces the round timer.
    pub(crate) fn set_timer(&mut self, timer: AbortHandle) {
        if let Some(old) = self.timer.replace(timer) {
            old.abort();
        }
    }
}

impl Drop for Run {
    fn drop(&mut self) {
        if let Some(timer) = self.timer.take() {
            timer.abort();
        }
    }
}

/// Writes down the start of a duty.
pub(crate) fn note_start(
    ledger: &Ledger,
    clock: &SlotClock,
    scope: Scope,
    cause: StartCause,
    head_event_unix_micros: Option<u64>,
) {
    let now = clock.micros_into(scope.slot, unix_micros());
    ledger.update_records(scope, |record| {
        record.micros.start = Some(now);
        record.start_cause = Some(cause);
        record.head_event_unix_micros = head_event_unix_micros;
    });
}

/// Says something of a duty beside its outcome, once.
pub(crate) fn warn(record: &mut DutyRecord, warning: Warning) {
    if !record.warnings.iter().any(|name| name == warning.name()) {
        record.warnings.push(warning.name().to_owned());
    }
}

/// Writes down what an effect says about the way of a duty.
pub(crate) fn note_effect(ledger: &Ledger, clock: &SlotClock, scope: Scope, effect: &Effect) {
    let slot = scope.slot;
    let now = Some(clock.micros_into(slot, unix_micros()));
    match effect {
        Effect::Reached(Milestone::Value) => ledger.update_records(scope, |record| record.micros.data = now),
        Effect::Reached(Milestone::Proposal { round, leader }) => ledger.update_records(scope, |record| {
            record.micros.proposal = now;
            record.round = Some(*round);
            record.leader = Some(*leader);
        }),
        Effect::Reached(Milestone::Decided { round }) => ledger.update_records(scope, |record| {
            record.micros.decided = now;
            record.round = Some(*round);
        }),
        Effect::Reached(Milestone::Quorum(Stage::Pre)) => {
            ledger.update_records(scope, |record| record.micros.pre_quorum = now);
        }
        Effect::Reached(Milestone::Quorum(Stage::Post)) => {
            ledger.update_records(scope, |record| record.micros.post_quorum = now);
        }
        Effect::SubmitCommitteeDuty(submission) => {
            for object in &submission.objects {
                let key = (object.duty.validator_index, object.duty.role);
                ledger.update_record(slot, key, |record| record.micros.submit_start = now);
            }
        }
        Effect::Submit(submission) => note_handover(ledger, scope, now, submission),
        Effect::BadPartialSignature { operator, validator } => {
            note_operator(ledger, scope, *operator, *validator, |record| &mut record.bad_partial_signatures);
        }
        Effect::Disagrees { operator, id: signed } => {
            note_operator(ledger, scope, *operator, signed.validator, |record| &mut record.disagreeing);
        }
        Effect::Ended(outcome) => {
            let key = (outcome.validator, outcome.role);
            if outcome.end == End::Submitted {
                ledger.update_record(slot, key, |record| record.micros.submitted = now);
            } else if matches!(outcome.end, End::Failed(reason) if reason.phase() == DutyPhase::Submission) {
                ledger.update_record(slot, key, |record| record.micros.failed = now);
            }
            ledger.end(slot, outcome.validator, outcome.role, outcome.end);
        }
        Effect::BeginConsensus
        | Effect::FetchAttestationData
        | Effect::Fetch(_)
        | Effect::FetchPayloadAttestationData
        | Effect::ArmTimer { .. }
        | Effect::Broadcast(_)
        | Effect::PublishDecided(_)
        | Effect::SignCommitteeDuty(_)
        | Effect::Sign(_)
        | Effect::Recombine { .. }
        | Effect::Reached(Milestone::Recombined(_)) => {}
    }
}

fn note_handover(ledger: &Ledger, scope: Scope, now: Option<u64>, submission: &duty::runner::Submission) {
    let validators: Vec<_> = match submission {
        duty::runner::Submission::Block { id: slot, .. }
        | duty::runner::Submission::Envelope { id: slot, .. } => {
            vec![slot.validator]
        }
        duty::runner::Submission::Objects(objects) => {
            objects.iter().map(|object| object.id.validator).collect()
        }
    };
    for validator in validators {
        ledger.update_records(Scope { validator: Some(validator), ..scope }, |record| {
            record.micros.submit_start = now
        });
    }
}

/// Adds an operator to a list of the record, once.
fn note_operator(
    ledger: &Ledger,
    scope: Scope,
    operator: OperatorId,
    validator: ValidatorIndex,
    list: fn(&mut DutyRecord) -> &mut Vec<OperatorId>,
) {
    ledger.update_records(Scope { validator: Some(validator), ..scope }, |record| {
        let operators = list(record);
        if !operators.contains(&operator) {
            operators.push(operator);
        }
    });
}
