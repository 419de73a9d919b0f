//! Every duty that begins with partial signatures: proposal, aggregation and contribution (Alan), the committee's aggregation
//! (Boole), builder registration and voluntary exit. One machine runs them all; a [`Plan`] says which one it is.
//!
//! ```text
//!  Begin ─> BeginConsensus, Sign ─> Broadcast ─> quorum ─> Recombine
//!        ─> registration, exit: Submit ─> Ended
//!        ─> the others: who is selected? ─> Fetch ─> consensus ─> decided
//!        ─> Sign ─> Broadcast ─> quorum ─> Recombine ─> Submit ─> Ended, once for each entry
//! ```
//!
//! * The duties of one validator are strict: a bundle is exactly what this operator expects (48, 49, 41), before consensus and
//!   after it. A committee's duty takes the entries that it knows and ignores the rest.
//! * The value of a proposal is the blinded block. An operator whose own block is the one decided gives it to the beacon
//!   nodes in full, everybody else the decided one.
//! * From Gloas on the value of a proposal is the block and the root of its payload. Where the own beacon node built the payload, its
//!   envelope is signed beside the block, in one bundle: each of the two comes to its own quorum, and one must not cost the other. Everybody
//!   submits the block; the envelope goes out where the payload is, and there the duty lasts until it is out.
//! * Messages that come too early wait (see [`crate::waiting`]).
//! * Each entry leaves exactly one [`Outcome`](crate::Outcome).
//!
//! Sources: ssv-spec `ssv/{proposer,validator_registration,voluntary_exit,aggregator_committee}.go`,
//! `ssv/{aggregator,sync_committee_aggregator}.go` (Alan), `ssv/runner.go`, `ssv/runner_validations.go`. Codes and their order
//! are those of the reference.
//!
//! # Deviations
//!
//! * Consensus does not wait for the own beacon node: an operator that is still asking, or has got nothing, takes part as soon as others are
//!   at it. Its own value is for proposals of its own, when it comes. The reference hears nothing until then, so f + 1
//!   slow beacon nodes cost the duty.
//! * Consensus on a block does not wait for the RANDAO quorum either: those partial signatures are sent once.
//! * Whoever has the full block publishes it. In the reference only the leader of the deciding round does, which lacks a block that was
//!   prepared in the round before.
//! * Selection proofs are matched to subcommittees by root. The reference pairs them by position, which names the wrong
//!   subcommittee when two positions lie in one.
//! * One validator's contributions go into consensus when all its proofs are whole, not with those that came first.
//! * A committee's aggregation asks again when selection proofs become whole after the first, and its consensus starts when nothing is on the
//!   way any more: one bad part must not cost a validator its aggregation. The reference goes on with those that came first.
//! * A decision that this operator had no part in, because its beacon node was slow or its selection proofs were lost, is judged,
//!   signed and submitted all the same.
//! * No decided data make this operator sign two different objects for one duty of a validator: of a committee's data the first
//!   counts, one validator's contradictory contributions are refused. The reference signs whatever is decided.
//! * A validator that decided data name more than five times signs each object once. The reference repeats it, and gossip rejects that bundle.
//! * An entry of a committee's duty that is not in the decided data ends as such. The reference leaves the duty open for good;
//!   so does [`Runner::is_finished`], on which the refusal with 4 depends.

mod accept;
mod check;
mod decided;
mod expected;
mod object;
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
use types::beacon::gloas::proposal::OwnPayload;
use types::{BeaconRole, CommitteeIndex, MessageId, OperatorId, RefusalCode, SignatureBytes, ValidatorIndex};

use crate::acceptance::ConsensusRunner;
use crate::collector::{Collector, SignatureId};
use crate::consensus::Consensus;
use crate::reason::FailureReason;
use crate::refusal::Refusal;
use crate::signature_exchange::SignatureExchange;
use crate::step::{Effect, Input, Stage, Step, duty_key};
use crate::waiting::EarlyMessages;

pub use check::{AggregationCheck, DutyCheck};
pub use object::{AggregateObject, Domains, ShareObject};
pub use request::{Aggregate, Fetch, Fetched, ShareRequest, ShareTask, SignedShareObject, Submission};
#[cfg(feature = "restore")]
pub use restore::{Progress, StoredSignature};
pub use selection::{ByProof, Claim, Selection, Subject};
pub use setup::{Plan, PreviousDuty, ProposalForm, RunnerSetup, ValueCheckContext};

use decided::Decision;
use expected::ExpectedSignatures;
use outcome::PendingDuty;
use own_block::OwnBlock;
use value::SelectedAggregator;

/// The machine of one duty.
#[derive(Debug)]
pub struct Runner {
    setup: RunnerSetup,
    plan: Plan,
    id: MessageId,
    begun: bool,
    /// The previous duty of the same role; a newer one must begin.
    past: Option<types::Slot>,
    pre: SignatureExchange,
    pre_expected: ExpectedSignatures,
    post: SignatureExchange,
    post_expected: ExpectedSignatures,
    consensus: Consensus,
    /// Whole signatures from before consensus.
    proofs: BTreeMap<SignatureId, SignatureBytes>,
    /// Selection proofs that do not select their validator.
    unselected: BTreeSet<SignatureId>,
    selected: Vec<SelectedAggregator>,
    fetching: bool,
    /// Requests for aggregates that have no answer yet.
    pending_fetches: usize,
    /// The aggregates of all answers so far, the newest first: answers come in any order.
    aggregates: Vec<(CommitteeIndex, Aggregate)>,
    /// The same for contributions.
    contributions: Vec<AnyContribution>,
    /// The own beacon node was asked at least once: there is something to agree on.
    fetch_started: bool,
    /// Operators of which a round change came before the own start.
    round_change_senders: BTreeSet<OperatorId>,
    own_block: Option<OwnBlock>,
    /// The payload of the own block, from Gloas on.
    own_payload: Option<OwnPayload>,
    own_value: Option<Vec<u8>>,
    decision: Option<Decision>,
    /// Operators whose selection proofs came.
    proof_senders: BTreeSet<OperatorId>,
    /// Operators of one validator's duty that signed something else than we did before consensus.
    disagreeing: BTreeSet<OperatorId>,
    pending: BTreeMap<(ValidatorIndex, BeaconRole), PendingDuty>,
    /// Entries that ended without being submitted or found unselected by the reference's measure.
    unfinished_in_spec: bool,
    blocked_by: Option<FailureReason>,
    saw_own_value: bool,
    waiting: EarlyMessages,
}

impl Runner {
    /// The machine of this duty. A committee's entries for validators without keys in the setup are left out.
    ///
    /// # Errors
    /// The keys of more or less than one validator for the duty of one ([`Refusal::NotOneShare`]); a duty that is malformed (91; a
    /// committee's 24, 82), or about nobody whose keys are in the setup (25).
    pub fn new(setup: RunnerSetup, plan: Plan, past: PreviousDuty) -> Result<Self, Refusal> {
        let plan = validate_plan(&setup, plan)?;
        let id = setup.message_id(&plan);
        let controller = past.controller.unwrap_or_else(|| Controller::new(setup.common.qbft_config(), id));
        let pending = plan.entries().iter().map(|duty| (duty_key(duty), PendingDuty::default())).collect();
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
            own_value: None,
            decision: None,
            proof_senders: BTreeSet::new(),
            disagreeing: BTreeSet::new(),
            pending,
            unfinished_in_spec: false,
            blocked_by: None,
            saw_own_value: false,
            waiting: EarlyMessages::for_other_duty(),
        })
    }

    /// The duty this machine runs.
    #[must_use]
    pub const fn plan(&self) -> &Plan {
        &self.plan
    }

    /// Gives a registration that has not begun another gas limit.
    pub const fn set_gas_limit(&mut self, gas_limit: u64) {
        if let (Plan::Registration(_, registration), false) = (&mut self.plan, self.begun) {
            registration.gas_limit = gas_limit;
        }
    }

    /// Whether the reference would call the duty finished.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.begun && self.has_ended() && !self.unfinished_in_spec
    }

    /// Whether every entry has its outcome.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        self.pending.is_empty()
    }

    /// The partial signatures of a stage.
    #[must_use]
    pub const fn signatures(&self, stage: Stage) -> &Collector {
        match stage {
            Stage::Pre => self.pre.collector(),
            Stage::Post => self.post.collector(),
        }
    }

    /// The consensus of this duty, and of the one before.
    #[must_use]
    pub const fn controller(&self) -> &Controller {
        self.consensus.controller()
    }

    /// The decided value, if this operator accepts it.
    #[must_use]
    pub fn decided_value(&self) -> Option<&[u8]> {
        self.decision.as_ref().map(|decision| decision.bytes.as_slice())
    }

    /// Messages that found no place to wait.
    #[must_use]
    pub const fn dropped_messages(&self) -> u64 {
        self.waiting.dropped()
    }

    /// What the next duty of this role and validator has to know.
    #[cfg(feature = "restore")]
    #[must_use]
    pub fn into_past(self) -> PreviousDuty {
        let slot = self.begun.then(|| self.plan.slot()).or(self.past);
        PreviousDuty { controller: Some(self.consensus.into_controller()), slot }
    }

    /// Processes one input, and returns the effects to perform.
    pub fn step(&mut self, input: Input) -> Step {
        self.run_step(|runner, out| runner.dispatch(input, out))
    }

    fn dispatch(&mut self, input: Input, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        match input {
            Input::Begin => self.begin(out)?,
            Input::ConsensusPermitted(may_send) => {
                self.consensus.permit(may_send);
                self.start_if_ready(out)?;
            }
            Input::Signed { stage, signatures } => self.on_signed(stage, &signatures, out)?,
            Input::Fetched(fetched) => self.on_fetched(fetched, out)?,
            Input::Message(message) => self.on_message(message, out)?,
            Input::Timeout { round } => {
                let step = self.consensus.on_timeout(round);
                self.apply(step, out)?;
            }
            Input::SkipFirstRound => self.skip_first_round(out)?,
            Input::Recombined { stage: Stage::Pre, results } => self.on_pre_recombined(results, out)?,
            Input::Recombined { stage: Stage::Post, results } => self.on_post_recombined(results, out)?,
            Input::Submitted { ids, result } => self.on_submitted(&ids, result, out),
            Input::GiveUp => self.fail_pending(out),
            Input::EarlierAttestationData(_)
            | Input::AttestationData(_)
            | Input::CommitteeDutySigned(_)
            | Input::CommitteeDutySubmitted { .. }
            | Input::PayloadAttestationData(_)
            | Input::ObjectsSigned(_) => {}
        }
        Ok(())
    }

    fn begin(&mut self, out: &mut Vec<Effect>) -> Result<(), Refusal> {
        let slot = self.plan.slot();
        let passed = if self.plan.has_consensus() {
            self.consensus.has_passed()
        } else {
            self.past.is_some_and(|past| past >= slot)
        };
        if self.begun || passed {
            return Err(RefusalCode::DutyAlreadyPassed.into());
        }
        self.begun = true;
        self.pre_expected = ExpectedSignatures::new(
            pre_tasks::pre_consensus_tasks(&self.plan, &self.setup),
            &self.setup.domains,
        );
        if self.pre_expected.is_empty() {
            self.end_before_consensus(out);
            return Ok(());
        }
        if self.plan.has_consensus() {
            out.push(Effect::BeginConsensus);
        }
        let tasks = self.pre_expected.tasks().to_vec();
        out.push(Effect::Sign(ShareRequest { stage: Stage::Pre, slot, tasks }));
        Ok(())
    }

    /// Whether partial signatures are of any use, by the reference's measure.
    fn is_running(&self) -> bool {
        self.begun && !self.is_finished()
    }

    const fn is_aggregator_committee(&self) -> bool {
        self.plan.validator().is_none()
    }
}

fn validate_plan(setup: &RunnerSetup, plan: Plan) -> Result<Plan, Refusal> {
    let ours = |validator| setup.common.keys.get(validator).is_some();
    let Plan::AggregatorCommittee(mut duty) = plan else {
        // The reference's constructors look at the shares before there is a duty (`ssv/proposer.go` `NewProposerRunner`).
        let held = setup.common.keys.len();
        if held != 1 {
            return Err(Refusal::NotOneShare { held });
        }
        for entry in plan.entries() {
            entry.validate(setup.common.fork)?;
            if entry.role != plan.beacon_role() {
                return Err(RefusalCode::WrongBeaconRoleType.into());
            }
        }
        let is_ours = plan.validator().is_some_and(|duty| ours(duty.validator_index));
        return if is_ours { Ok(plan) } else { Err(RefusalCode::NoValidatorShares.into()) };
    };
    setup.common.retain_known(&mut duty.validator_duties)?;
    duty.validate(ours)?;
    Ok(Plan::AggregatorCommittee(duty))
}
