//! Attestations and sync committee messages of one committee and one slot, decided together.
//!
//! ```text
//!  Begin ─> BeginConsensus, FetchAttestationData ─> (permitted, view) ─> consensus on a BeaconVote
//!        ─> decided ─> Sign ─> Broadcast the bundle of partial signatures
//!        ─> quorum of bundles ─> Recombine ─> Submit ─> Ended, once for each validator and kind of duty
//! ```
//!
//! * The value in consensus is the vote of the leader's beacon node; every operator judges it with [`BeaconVoteCheck`].
//! * A node whose beacon node is slow takes part in consensus all the same if it knows the checkpoints of the epoch from an earlier slot: it
//!   judges votes by them, and leads from the second round on with the head of that slot if nothing newer has come. The leader of the first
//!   round waits for the own view. The reference waits in every case.
//! * From Gloas on the vote says whether the payload of the head is there. That of an earlier slot's view does not hold for this one, so a
//!   node whose beacon node is slow proposes nothing then.
//! * A node that may have spoken in this slot's consensus before a restart sends no consensus message, and signs what is decided:
//!   a second proposal or prepare could differ from the first, a signature is guarded by its watermark.
//! * Messages that come too early wait (see [`crate::waiting`]).
//! * One bad partial signature costs nobody a duty: it is dropped and reported, and the next good one completes the quorum.
//! * Each of the duty's entries leaves exactly one [`Outcome`].
//! * A machine may be handed the consensus of the committee's earlier slots ([`CommitteeRunner::after`]). A slot that it has reached
//!   or passed does not begin (40).
//!
//! Sources: ssv-spec `ssv/committee.go`, `ssv/committee_runner.go`, `ssv/runner.go`, `ssv/runner_validations.go`. Codes
//! and their order are those of the reference.
//!
//! # Deviations
//!
//! * What the vault refuses, or what is withheld, is left out of the bundle; the reference sends nothing at all then. Receivers count per validator,
//!   so the other validators keep their quorum.
//! * Attestations and sync committee messages are submitted independently of each other's success.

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
use types::{BeaconRole, CommitteeDuty, ValidatorIndex};

use crate::acceptance::ConsensusRunner;
use crate::answer::Withheld;
use crate::collector::{Collector, SignatureId};
use crate::consensus::Consensus;
use crate::reason::FailureReason;
use crate::refusal::Refusal;
use crate::signature_exchange::SignatureExchange;
use crate::step::{Effect, Input, Stage, Step, duty_key};
use crate::waiting::EarlyMessages;

pub use attestation_data::{LocalAttestationData, Watermark};
pub use beacon_vote::AnyBeaconVote;
pub use beacon_vote_check::BeaconVoteCheck;
pub use request::{CommitteeSubmission, SignRequest, Signed, SignedObject, SigningObject, SigningTask};
#[cfg(feature = "restore")]
pub use restore::Progress;
pub use setup::{AttestationIndex, Setup};

/// What stands between an entry of the duty and its outcome.
#[derive(Debug, Clone, Copy, Default)]
struct PendingDuty {
    /// Why the own partial signature is missing.
    withheld: Option<Withheld>,
    /// A quorum came together, but some of it was bad.
    saw_invalid: bool,
    /// The beacon nodes have it, and have not answered.
    submitting: bool,
}

/// The decided vote, and which entry of the duty each expected signature belongs to.
#[derive(Debug)]
struct Decision {
    vote: AnyBeaconVote,
    expected: BTreeMap<SignatureId, usize>,
}

/// The machine of one committee's duty.
#[derive(Debug)]
pub struct CommitteeRunner {
    setup: Setup,
    duty: CommitteeDuty,
    consensus: Consensus,
    begun: bool,
    local_data: Option<LocalAttestationData>,
    earlier_data: Option<LocalAttestationData>,
    check: Option<Arc<BeaconVoteCheck>>,
    decision: Option<Decision>,
    post: SignatureExchange,
    waiting: EarlyMessages,
    pending: BTreeMap<(ValidatorIndex, BeaconRole), PendingDuty>,
    blocked_by: Option<FailureReason>,
}

impl CommitteeRunner {
    /// The machine of this duty. Entries for validators without keys in the setup are left out.
    ///
    /// # Errors
    /// The first rule that the duty breaks: 24 for an empty duty, 25 if none of its validators is ours, and those of
    /// [`CommitteeDuty::validate`].
    pub fn new(setup: Setup, duty: CommitteeDuty) -> Result<Self, Refusal> {
        let earlier = Controller::new(setup.common.qbft_config(), setup.message_id());
        Self::after(earlier, setup, duty)
    }

    /// The machine of this duty, with the consensus of the committee's earlier slots: the height it has seen decides whether the
    /// duty is still to come.
    ///
    /// # Errors
    /// Those of [`CommitteeRunner::new`].
    pub fn after(earlier: Controller, setup: Setup, mut duty: CommitteeDuty) -> Result<Self, Refusal> {
        setup.common.retain_known(&mut duty.validator_duties)?;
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

    /// The duty this machine runs.
    #[must_use]
    pub const fn duty(&self) -> &CommitteeDuty {
        &self.duty
    }

    /// Whether every entry has its outcome.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.pending.is_empty()
    }

    /// The consensus of this duty, and of earlier ones if it was handed over.
    #[must_use]
    pub const fn controller(&self) -> &Controller {
        self.consensus.controller()
    }

    /// What [`CommitteeRunner::after`] takes for a later slot.
    #[cfg(feature = "restore")]
    #[must_use]
    pub fn into_controller(self) -> Controller {
        self.consensus.into_controller()
    }

    /// The partial signatures held.
    #[must_use]
    pub const fn signatures(&self) -> &Collector {
        self.post.collector()
    }

    /// The decided vote, if this operator accepts it.
    #[must_use]
    pub fn decided_vote(&self) -> Option<AnyBeaconVote> {
        self.decision.as_ref().map(|decision| decision.vote)
    }

    /// Messages that found no place to wait.
    #[must_use]
    pub const fn dropped_messages(&self) -> u64 {
        self.waiting.dropped()
    }

    /// Processes one input, and returns the effects to perform.
    pub fn step(&mut self, input: Input) -> Step {
        self.run_step(|runner, out| runner.dispatch(input, out))
    }

    fn dispatch(&mut self, input: Input, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        match input {
            Input::Begin => self.begin(out)?,
            Input::ConsensusPermitted(permitted) => {
                self.consensus.permit(permitted);
                self.start_if_ready(out)?;
            }
            Input::EarlierAttestationData(data) => self.on_earlier_attestation_data(data, out)?,
            Input::AttestationData(data) => self.on_attestation_data(data, out)?,
            Input::Message(message) => self.on_message(message, out)?,
            Input::Timeout { round } => self.on_timeout(round, out)?,
            Input::CommitteeDutySigned(signed) => self.on_signed(&signed, out)?,
            Input::Recombined { stage: Stage::Post, results } => self.on_recombined(results, out)?,
            Input::CommitteeDutySubmitted { objects, result } => self.on_submitted(&objects, result, out),
            Input::GiveUp => self.fail_pending(out),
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

    fn begin(&mut self, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        if self.begun || self.consensus.has_passed() {
            return Err(types::RefusalCode::DutyAlreadyPassed.into());
        }
        self.begun = true;
        out.extend([Effect::BeginConsensus, Effect::FetchAttestationData]);
        Ok(())
    }
}
