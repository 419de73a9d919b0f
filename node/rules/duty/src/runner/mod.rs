//! The runner of all duties that begin with pre-consensus partial signatures: block proposal, aggregation and
//! sync contribution (Alan), the aggregator committee duty (Boole), builder registration and voluntary exit.
//! A [`DutySpec`] selects the duty.
//!
//! ```text
//!  Begin ─> BeginConsensus, Sign ─> Broadcast ─> quorum ─> Recombine
//!        ─> registration, exit: Submit ─> Ended
//!        ─> other duties: (select aggregators) ─> Fetch ─> consensus ─> decided
//!        ─> Sign ─> Broadcast ─> quorum ─> Recombine ─> Submit ─> Ended, once per validator and role
//! ```
//!
//! * In a single-validator duty, a bundle of partial signatures must have exactly the expected validator and
//!   signing roots, before and after consensus. An aggregator committee duty ignores signatures that it does
//!   not expect.
//! * The QBFT value of a proposal is the blinded block. An operator whose own block was decided submits the
//!   full block; the others submit the decided one.
//! * From Gloas on, the value of a proposal is the block and its payload root. If the beacon node built the
//!   payload, the payload envelope is signed with the block, in one bundle. Each reaches its quorum
//!   separately, so that a failure of the envelope does not affect the block. Every operator submits the
//!   block. Only an operator who has the payload submits the envelope, after the block, and its duty lasts
//!   until it has done so.
//! * Messages that arrive too early are buffered (see [`crate::waiting`]).
//! * Each validator duty ends with exactly one [`Outcome`](crate::Outcome).
//!
//! Sources: ssv-spec `ssv/{proposer,validator_registration,voluntary_exit,aggregator_committee}.go`,
//! `ssv/{aggregator,sync_committee_aggregator}.go` (Alan), `ssv/runner.go`, `ssv/runner_validations.go`.
//! Refusal codes and the order of checks are those of ssv-spec.
//!
//! # Deviations
//!
//! * Consensus does not wait for our beacon node: an operator without a value joins as soon as others have
//!   started, and uses its value for its own proposals once it arrives. ssv-spec processes no QBFT message
//!   until then, so f + 1 slow beacon nodes fail the duty.
//! * Consensus on a block does not wait for the RANDAO quorum either, because those partial signatures are
//!   sent only once.
//! * Any operator who has the full block publishes it. In ssv-spec only the leader of the deciding round
//!   does, who lacks the full block if it was prepared in an earlier round.
//! * Selection proofs are matched to subcommittees by signing root. ssv-spec pairs them by position, which
//!   gives the wrong subcommittee when two positions are in the same one.
//! * A validator's sync contributions go to consensus when all its selection proofs are recombined, not only
//!   the first ones.
//! * An aggregator committee duty fetches again when more selection proofs are recombined, and starts
//!   consensus when no fetch or recombination is pending, so that one invalid partial signature does not cost
//!   a validator its aggregate. ssv-spec continues with the first proofs.
//! * A value that was decided without this operator, because its beacon node was slow or its selection proofs
//!   were lost, is still checked, signed and submitted.
//! * This operator never signs two different objects for one validator duty. In aggregator committee data the
//!   first one counts; conflicting contributions in a single-validator duty are refused. ssv-spec signs
//!   whatever is decided.
//! * A validator that occurs more than five times in the decided data signs each object once. ssv-spec
//!   repeats the signatures, and gossip validation rejects that message.
//! * A validator duty that is missing from the decided aggregator committee data ends with an outcome.
//!   ssv-spec leaves the duty unfinished forever, and so does [`Runner::is_finished`], on which the refusal
//!   `NoRunningDuty` depends.

mod accept;
mod aggregate_check;
mod check;
mod decided;
mod expected;
mod outcome;
mod own_block;
mod post;
mod pre;
mod pre_tasks;
mod proposal_check;
mod request;
#[cfg(feature = "restore")]
mod restore;
mod selection;
mod setup;
mod stage;
mod value;

use std::collections::{BTreeMap, BTreeSet};

use qbft::Controller;
use types::beacon::AnyContribution;
use types::beacon::gloas::payload::BlindedEnvelope;
use types::beacon::gloas::proposal::OwnPayload;
use types::failure::FailureReason;
use types::{BeaconRole, CommitteeIndex, MessageId, OperatorId, RefusalCode, SignatureBytes, ValidatorIndex};

use crate::acceptance::ConsensusRunner;
use crate::collector::{PartialsCollector, SignatureId};
use crate::consensus::Consensus;
use crate::refusal::{Refusal, Result};
use crate::signature_exchange::SignatureExchange;
use crate::step::{Effect, Input, Stage, Step, duty_key};
use crate::waiting::EarlyMessages;

pub use check::{AggregationCheck, DutyValueCheck};
pub use request::{
    Aggregate, FetchRequest, FetchedData, ShareSignRequest, SignTask, SignedDutyMessage, Submission,
};
#[cfg(feature = "restore")]
pub use restore::{RunnerSnapshot, StoredSignature};
pub use selection::{AggregatorCandidate, AggregatorSelector, SelectionScope, SpecAggregatorSelector};
pub use setup::{DutySpec, PreviousDuty, ProposalForm, RunnerSetup, ValueCheckContext};

use decided::Decision;
use expected::ExpectedSignatures;
use outcome::PendingDuty;
use own_block::OwnBlock;
use value::SelectedAggregator;

/// The runner of one block proposal, aggregation, sync contribution, builder registration or voluntary exit.
#[derive(Debug)]
pub struct Runner {
    setup: RunnerSetup,
    plan: DutySpec,
    id: MessageId,
    begun: bool,
    /// The slot of this validator's previous duty of the same role. The runner refuses to begin a builder
    /// registration or voluntary exit at that slot or an earlier one.
    past: Option<types::Slot>,
    pre: SignatureExchange,
    pre_expected: ExpectedSignatures,
    post: SignatureExchange,
    post_expected: ExpectedSignatures,
    consensus: Consensus,
    /// The recombined pre-consensus signatures, such as selection proofs or the RANDAO reveal.
    proofs: BTreeMap<SignatureId, SignatureBytes>,
    /// Selection proofs that do not make their validator an aggregator.
    unselected: BTreeSet<SignatureId>,
    selected: Vec<SelectedAggregator>,
    fetching: bool,
    /// The number of requests for aggregates that the beacon node has not answered yet.
    pending_fetches: usize,
    /// The aggregates from all beacon node responses so far, latest response first. Responses arrive in any
    /// order.
    aggregates: Vec<(CommitteeIndex, Aggregate)>,
    /// The sync contributions from all beacon node responses so far, latest response first.
    contributions: Vec<AnyContribution>,
    /// Whether we have asked our beacon node for a block or for aggregates. If so, the duty is certain to
    /// need QBFT, so we may join an instance that other operators have started.
    fetch_started: bool,
    /// Operators whose QBFT round change arrived before our instance started. Once there are f + 1 of them,
    /// we join the instance without waiting for our own input value.
    round_change_senders: BTreeSet<OperatorId>,
    own_block: Option<OwnBlock>,
    /// The execution payload of our block and its blinded envelope, if our beacon node built it (from Gloas
    /// on).
    own_payload: Option<(OwnPayload, BlindedEnvelope)>,
    /// Whether the signature of the decided block has been recombined.
    has_block_signature: bool,
    /// The payload envelope's signature, while that of its block is missing.
    early_envelope: Option<(SignatureId, SignatureBytes)>,
    own_value: Option<Vec<u8>>,
    decision: Option<Decision>,
    /// Operators whose partial selection proofs have arrived, in an aggregator committee duty.
    proof_senders: BTreeSet<OperatorId>,
    /// Operators whose pre-consensus signing root differs from ours, in a single-validator duty.
    disagreeing: BTreeSet<OperatorId>,
    pending: BTreeMap<(ValidatorIndex, BeaconRole), PendingDuty>,
    /// Whether a validator's duty failed, or the decided value omitted the validator. ssv-spec leaves its
    /// runner unfinished in both cases. To match it, [`Self::is_finished`] returns `false` while this is set.
    unfinished_in_spec: bool,
    blocked_by: Option<FailureReason>,
    saw_own_value: bool,
    waiting: EarlyMessages,
}

impl Runner {
    /// Creates the runner of a duty. In an aggregator committee duty, validators whose keys are not in
    /// `setup` are left out.
    ///
    /// # Errors
    /// [`Refusal::NotOneShare`] if a single-validator duty does not have exactly one validator's keys,
    /// [`RefusalCode::NoValidatorShares`] if none of the duty's validators is ours, and the code for an empty
    /// or malformed duty.
    pub fn new(setup: RunnerSetup, plan: DutySpec, past: PreviousDuty) -> Result<Self> {
        let plan = validate_duty_spec(&setup, plan)?;
        let id = setup.message_id(&plan);
        let controller = past.controller.unwrap_or_else(|| Controller::new(setup.common.qbft_config(), id));
        let pending =
            plan.validator_duties().iter().map(|duty| (duty_key(duty), PendingDuty::default())).collect();
        Ok(Self {
            pre: setup.common.signature_exchange(Stage::Pre),
            pre_expected: ExpectedSignatures::default(),
            post: setup.common.signature_exchange(Stage::Post),
            post_expected: ExpectedSignatures::default(),
            consensus: Consensus::new(controller, plan.slot()),
            setup,
            plan,
            id,
            begun: false,
            past: past.slot,
            proofs: BTreeMap::new(),
            unselected: BTreeSet::new(),
            selected: Vec::new(),
            fetching: false,
            pending_fetches: 0,
            aggregates: Vec::new(),
            contributions: Vec::new(),
            fetch_started: false,
            round_change_senders: BTreeSet::new(),
            own_block: None,
            own_payload: None,
            has_block_signature: false,
            early_envelope: None,
            own_value: None,
            decision: None,
            proof_senders: BTreeSet::new(),
            disagreeing: BTreeSet::new(),
            pending,
            unfinished_in_spec: false,
            blocked_by: None,
            saw_own_value: false,
            waiting: EarlyMessages::for_non_committee_duty(),
        })
    }

    /// Returns the kind of duty that this runner performs, with the duty's data.
    #[must_use]
    pub const fn duty_spec(&self) -> &DutySpec {
        &self.plan
    }

    /// Sets the gas limit of a builder registration, unless the duty has already begun.
    pub const fn set_gas_limit(&mut self, gas_limit: u64) {
        if let (DutySpec::Registration(_, registration), false) = (&mut self.plan, self.begun) {
            registration.gas_limit = gas_limit;
        }
    }

    /// Returns ssv-spec's `Finished` flag. It is set when the duty expires or ends before consensus, or when
    /// every validator's duty has ended and none failed or was omitted from the decided value.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.begun && self.has_ended() && !self.unfinished_in_spec
    }

    /// Returns `true` if the duty of every validator has ended, successfully or not.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        self.pending.is_empty()
    }

    /// Returns the pre-consensus or post-consensus partial signatures received so far.
    #[must_use]
    pub const fn signatures(&self, stage: Stage) -> &PartialsCollector {
        match stage {
            Stage::Pre => self.pre.collector(),
            Stage::Post => self.post.collector(),
        }
    }

    /// Returns the QBFT controller, which may also hold the instance of the previous duty.
    #[must_use]
    pub const fn controller(&self) -> &Controller {
        self.consensus.controller()
    }

    /// Returns the value that QBFT decided, if there is one and it has passed our value check.
    #[must_use]
    pub fn decided_value(&self) -> Option<&[u8]> {
        self.decision.as_ref().map(|decision| decision.bytes.as_slice())
    }

    /// Returns the number of messages that arrived too early and were dropped because the buffer was full.
    #[must_use]
    pub const fn dropped_messages(&self) -> u64 {
        self.waiting.dropped_count()
    }

    /// Consumes the runner, and returns the state to pass to the next runner of this role and validator.
    #[cfg(feature = "restore")]
    #[must_use]
    pub fn into_previous_duty(self) -> PreviousDuty {
        let slot = self.begun.then(|| self.plan.slot()).or(self.past);
        PreviousDuty { controller: Some(self.consensus.into_controller()), slot }
    }

    /// Steps the runner's state machine: handles one input, and returns the effects that the caller must
    /// perform.
    pub fn step(&mut self, input: Input) -> Step {
        self.run_step(|runner, out| runner.dispatch(input, out))
    }

    /// Dispatches an input to its handler. Ignores inputs that only other runners use, such as the
    /// attestation data of a committee duty.
    fn dispatch(&mut self, input: Input, out: &mut Vec<Effect>) -> Result<()> {
        match input {
            Input::Begin => self.start_duty(out)?,
            Input::ConsensusPermitted(may_send) => {
                self.consensus.on_start_persisted(may_send);
                self.start_consensus_if_ready(out)?;
            }
            Input::Signed { stage, signatures } => self.on_signed(stage, &signatures, out)?,
            Input::Fetched(fetched) => self.on_duty_data(fetched, out)?,
            Input::Message(message) => self.on_message(message, out)?,
            Input::Timeout { round } => {
                let step = self.consensus.on_timeout(round);
                self.apply_qbft_step(step, out)?;
            }
            Input::SkipFirstRound => self.skip_first_round(out)?,
            Input::Recombined { stage: Stage::Pre, results } => {
                self.on_pre_consensus_recombined(results, out)?;
            }
            Input::Recombined { stage: Stage::Post, results } => {
                self.on_post_consensus_recombined(results, out)?;
            }
            Input::Submitted { ids, result } => self.on_submitted(&ids, result, out),
            Input::GiveUp => self.fail_pending_duties(out),
            Input::EarlierAttestationData(_)
            | Input::AttestationData(_)
            | Input::CommitteeDutySigned(_)
            | Input::CommitteeDutySubmitted { .. }
            | Input::PayloadAttestationData(_)
            | Input::ObjectsSigned(_) => {}
        }
        Ok(())
    }

    /// Begins the duty by requesting our pre-consensus partial signatures. Fails if this runner has already
    /// begun, or if a previous duty of this role was for the same or a later slot.
    fn start_duty(&mut self, out: &mut Vec<Effect>) -> Result<()> {
        let slot = self.plan.slot();
        let passed = if self.plan.uses_consensus() {
            self.consensus.has_reached_duty_slot()
        } else {
            self.past.is_some_and(|past| past >= slot)
        };
        if self.begun || passed {
            return Err(RefusalCode::DutyAlreadyPassed.into());
        }
        self.begun = true;
        let expected = pre_tasks::pre_consensus_tasks(&self.plan, &self.setup);
        self.pre_expected = ExpectedSignatures::new(expected, &self.setup.domains);
        if self.pre_expected.is_empty() {
            self.end_before_consensus(out);
            return Ok(());
        }
        if self.plan.uses_consensus() {
            out.push(Effect::BeginConsensus);
        }
        let tasks = self.pre_expected.tasks().to_vec();
        out.push(Effect::Sign(ShareSignRequest { stage: Stage::Pre, slot, tasks }));
        Ok(())
    }

    /// Returns `true` if the duty has begun and is not finished ([`Self::is_finished`]). Partial signatures
    /// are accepted only while it is running.
    fn is_running(&self) -> bool {
        self.begun && !self.is_finished()
    }

    /// Returns `true` if this is an aggregator committee duty, which aggregates for all validators of an SSV
    /// committee at once.
    const fn is_aggregator_committee(&self) -> bool {
        self.plan.single_duty().is_none()
    }
}

/// Validates the duty that a runner is to perform. For an aggregator committee duty, also removes
/// the validators whose keys we lack.
fn validate_duty_spec(setup: &RunnerSetup, plan: DutySpec) -> Result<DutySpec> {
    let ours = |validator| setup.common.keys.get(validator).is_some();
    let DutySpec::AggregatorCommittee(mut duty) = plan else {
        // Check that the setup holds the keys of exactly one validator before validating the duty. ssv-spec
        // checks in this order (`ssv/proposer.go` `NewProposerRunner`), so we return the same error.
        let held = setup.common.keys.len();
        if held != 1 {
            return Err(Refusal::NotOneShare { held });
        }
        for entry in plan.validator_duties() {
            entry.validate(setup.common.fork)?;
            if entry.role != plan.beacon_role() {
                return Err(RefusalCode::WrongBeaconRoleType.into());
            }
        }
        let is_ours = plan.single_duty().is_some_and(|duty| ours(duty.validator_index));
        return if is_ours { Ok(plan) } else { Err(RefusalCode::NoValidatorShares.into()) };
    };
    setup.common.retain_known_validators(&mut duty.validator_duties)?;
    duty.validate(ours)?;
    Ok(DutySpec::AggregatorCommittee(duty))
}
