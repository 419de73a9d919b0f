//! The committee duty: a single QBFT instance decides the data for all attestations and sync committee
//! messages of one SSV committee in one slot.
//!
//! ```text
//!  Begin ─> BeginConsensus, FetchAttestationData ─> (both answered) ─> QBFT on a BeaconVote
//!        ─> decided ─> SignCommitteeDuty ─> Broadcast the bundle of partial signatures
//!        ─> quorum of bundles ─> Recombine ─> SubmitCommitteeDuty ─> Ended, once per validator and role
//! ```
//!
//! * The leader proposes the beacon vote of its beacon node. Every operator checks it with
//!   [`BeaconVoteCheck`].
//! * A node whose beacon node is slow still takes part in consensus if it knows the epoch's checkpoints from
//!   an earlier slot. It checks proposals against them and, from round 2 on, proposes that slot's head if
//!   nothing newer has arrived. The leader of round 1 waits for current attestation data. ssv-spec always
//!   waits.
//! * From Gloas on, the beacon vote says whether the head's payload is present. An earlier slot's answer does
//!   not hold for this slot, so a node whose beacon node is slow proposes nothing.
//! * A node that may have sent QBFT messages in this slot before a restart sends none, because a second
//!   proposal or prepare could differ from the first. It still signs the decided value: slashing protection
//!   guards that.
//! * Messages that arrive too early are buffered (see [`crate::waiting`]).
//! * An invalid partial signature is dropped and reported, and the next valid one completes the quorum.
//! * Each validator duty ends with exactly one [`Outcome`](crate::Outcome).
//! * A runner may be given the QBFT controller of earlier slots ([`CommitteeRunner::with_controller`]). A
//!   slot that the controller has already reached is refused with `DutyAlreadyPassed`.
//!
//! Sources: ssv-spec `ssv/committee.go`, `ssv/committee_runner.go`, `ssv/runner.go`,
//! `ssv/runner_validations.go`. Refusal codes and the order of checks are those of ssv-spec.
//!
//! # Deviations
//!
//! * Signatures that the vault refuses or withholds are left out of the bundle, whereas ssv-spec then sends
//!   nothing. Receivers collect signatures per validator, so the other validators keep their quorum.
//! * Attestations and sync committee messages are submitted independently, so one can succeed if the other
//!   fails.

mod accept;
mod attestation_data;
mod beacon_vote;
mod beacon_vote_check;
mod consensus;
mod outcome;
mod post;
mod request;
#[cfg(feature = "restore")]
mod restore;
mod setup;

use std::collections::BTreeMap;
use std::sync::Arc;

use qbft::Controller;
use types::failure::FailureReason;
use types::{BeaconRole, CommitteeDuty, ValidatorIndex};

use crate::acceptance::ConsensusRunner;
use crate::answer::WithholdReason;
use crate::collector::{PartialsCollector, SignatureId};
use crate::consensus::Consensus;
use crate::refusal::Refusal;
use crate::signature_exchange::SignatureExchange;
use crate::step::{Effect, Input, Stage, Step, duty_key};
use crate::waiting::EarlyMessages;

pub use attestation_data::{LocalAttestationData, Watermark};
pub use beacon_vote::AnyBeaconVote;
pub use beacon_vote_check::BeaconVoteCheck;
pub use request::{CommitteeSubmission, SignRequest, SignedObject, SigningResult};
#[cfg(feature = "restore")]
pub use restore::RunnerSnapshot;
pub use setup::{AttestationIndex, CommitteeSetup};

/// The progress of one validator's unfinished attestation or sync committee duty. It determines the failure
/// reason if the duty expires.
#[derive(Debug, Clone, Copy, Default)]
struct PendingDuty {
    /// The reason why this node did not create its partial signature for the validator, if it did not.
    withheld: Option<WithholdReason>,
    /// Whether a quorum of partial signatures was recombined into a signature that failed verification.
    saw_invalid: bool,
    /// Whether the attestation or sync committee message was submitted and the beacon nodes have not answered
    /// yet.
    submitting: bool,
}

/// The beacon vote that QBFT decided, and the signatures that the validators must produce for it. `expected`
/// maps each signature's id (validator and signing root) to an index into the duty's `validator_duties`.
#[derive(Debug)]
struct DecidedBeaconVote {
    vote: AnyBeaconVote,
    expected: BTreeMap<SignatureId, usize>,
}

/// The runner of a committee duty: the attestations and sync committee messages of one committee and slot.
#[derive(Debug)]
pub struct CommitteeRunner {
    setup: CommitteeSetup,
    duty: CommitteeDuty,
    consensus: Consensus,
    begun: bool,
    local_data: Option<LocalAttestationData>,
    earlier_data: Option<LocalAttestationData>,
    check: Option<Arc<BeaconVoteCheck>>,
    decision: Option<DecidedBeaconVote>,
    post: SignatureExchange,
    waiting: EarlyMessages,
    pending: BTreeMap<(ValidatorIndex, BeaconRole), PendingDuty>,
    blocked_by: Option<FailureReason>,
}

impl CommitteeRunner {
    /// Creates the runner of a committee duty. Validators whose keys are not in `setup` are left out.
    ///
    /// # Errors
    /// `NoBeaconDuties` for an empty duty, `NoValidatorShares` if none of its validators is ours, and the
    /// errors of [`CommitteeDuty::validate`].
    pub fn new(setup: CommitteeSetup, duty: CommitteeDuty) -> Result<Self, Refusal> {
        let earlier = Controller::new(setup.common.qbft_config(), setup.message_id());
        Self::with_controller(earlier, setup, duty)
    }

    /// Creates a runner that reuses `earlier`, the QBFT controller from the committee's earlier slots. If
    /// that controller has already started or decided an instance for the duty's slot or a later one, the
    /// runner will refuse to begin the duty.
    ///
    /// # Errors
    /// Returns the same errors as [`CommitteeRunner::new`].
    pub fn with_controller(
        earlier: Controller,
        setup: CommitteeSetup,
        mut duty: CommitteeDuty,
    ) -> Result<Self, Refusal> {
        setup.common.retain_known_validators(&mut duty.validator_duties)?;
        duty.validate(setup.common.fork)?;
        let pending =
            duty.validator_duties.iter().map(|entry| (duty_key(entry), PendingDuty::default())).collect();
        Ok(Self {
            consensus: Consensus::new(earlier, duty.slot),
            post: setup.common.signature_exchange(Stage::Post),
            setup,
            duty,
            begun: false,
            local_data: None,
            earlier_data: None,
            check: None,
            decision: None,
            waiting: EarlyMessages::for_committee_duty(),
            pending,
            blocked_by: None,
        })
    }

    /// Returns the committee duty that this runner performs.
    #[must_use]
    pub const fn duty(&self) -> &CommitteeDuty {
        &self.duty
    }

    /// Returns `true` if the duty of every validator has ended, successfully or not.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.pending.is_empty()
    }

    /// Returns the QBFT controller, which may also hold the instances of earlier slots.
    #[must_use]
    pub const fn controller(&self) -> &Controller {
        self.consensus.controller()
    }

    /// Consumes the runner and returns its QBFT controller, to pass to [`CommitteeRunner::with_controller`]
    /// for a later slot.
    #[cfg(feature = "restore")]
    #[must_use]
    pub fn into_controller(self) -> Controller {
        self.consensus.into_controller()
    }

    /// Returns the post-consensus partial signatures received so far.
    #[must_use]
    pub const fn signatures(&self) -> &PartialsCollector {
        self.post.collector()
    }

    /// Returns the decided beacon vote, if it has passed our value check.
    #[must_use]
    pub fn decided_vote(&self) -> Option<AnyBeaconVote> {
        self.decision.as_ref().map(|decision| decision.vote)
    }

    /// Returns the number of dropped messages: those that arrived before the duty could process them, and did
    /// not fit in the buffer for early messages.
    #[must_use]
    pub const fn dropped_messages(&self) -> u64 {
        self.waiting.dropped_count()
    }

    /// Advances the runner's state machine by one input, and returns the effects that the caller must
    /// perform.
    pub fn step(&mut self, input: Input) -> Step {
        self.run_step(|runner, out| runner.dispatch(input, out))
    }

    /// Passes the input to its handler. Inputs that apply only to other duty types are ignored.
    fn dispatch(&mut self, input: Input, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        match input {
            Input::Begin => self.start_duty(out)?,
            Input::ConsensusPermitted(permitted) => {
                self.consensus.on_start_persisted(permitted);
                self.start_consensus_if_ready(out)?;
            }
            Input::EarlierAttestationData(data) => self.on_fallback_attestation_data(data, out)?,
            Input::AttestationData(data) => self.on_attestation_data(data, out)?,
            Input::Message(message) => self.on_message(message, out)?,
            Input::Timeout { round } => self.on_timeout(round, out)?,
            Input::CommitteeDutySigned(signed) => self.on_signed(&signed, out)?,
            Input::Recombined { stage: Stage::Post, results } => self.on_recombined(results, out)?,
            Input::CommitteeDutySubmitted { objects, result } => self.on_submitted(&objects, result, out),
            Input::GiveUp => self.fail_pending_duties(out),
            Input::Recombined { stage: Stage::Pre, .. }
            | Input::SkipFirstRound
            | Input::Fetched(_)
            | Input::PayloadAttestationData(_)
            | Input::Signed { .. }
            | Input::ObjectsSigned(_)
            | Input::Submitted { .. } => {}
        }
        Ok(())
    }

    /// Begins the duty. Asks the caller to record on disk that we take part in this slot's consensus, and to
    /// fetch attestation data.
    fn start_duty(&mut self, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        if self.begun || self.consensus.has_reached_duty_slot() {
            return Err(types::RefusalCode::DutyAlreadyPassed.into());
        }
        self.begun = true;
        out.extend([Effect::BeginConsensus, Effect::FetchAttestationData]);
        Ok(())
    }
}
