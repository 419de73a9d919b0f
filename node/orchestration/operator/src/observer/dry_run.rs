//! A dry run simulates an operator without its key. It plans the operator's duties, requests their data from
//! the beacon nodes, and checks each decided value as if it had to sign it (`decisions/0141-trial.md`). It
//! submits nothing to the beacon nodes.
//!
//! **Bound**: the next slot, the current one and [`DryRun::DECISION_TIMEOUT_SLOTS`] before it, each with at
//! most `MAX_CONCURRENT_CHECKS` decided values being checked.

mod checks;
mod collector;
mod requests;
mod tally;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::ops::Range;
use std::sync::Arc;

use beacon::BeaconNodes;
use duty::FailureReason;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use journal::DutyRole;
use parking_lot::Mutex;
use tokio::sync::{OnceCell, mpsc, watch};
use types::{CommitteeId, Epoch, OperatorId, RunnerRole, Slot, Thresholds, ValidatorIndex};
use validation::Candidate;

use self::checks::SimulatedHistory;
use self::collector::{Decision, DecisionCollector};
use self::requests::{AggregateRequest, OwnBeaconVote};
pub use self::tally::{BeaconQuery, DryRunResults, FailureStats, Outcome, ResponseStats};
use self::tally::{DutyResult, Failure};
use crate::committee::attestations::data::AttestationDataCache;
use crate::committee::blocks::settings::ProposalConfig;
use crate::overview::Overview;
use crate::safety::doppelganger::DoppelgangerHandle;
use crate::safety::signing_guards::SigningGuards;
use crate::schedule::plan::{self, DutyPlan, PlanInputs};
use crate::state::directory::RegistrySnapshot;
use crate::state::heads::SeenHead;

/// Maximum number of a slot's decided values that are checked concurrently. The rest stay queued.
const MAX_CONCURRENT_CHECKS: usize = 256;

/// The settings and results of simulating an operator's duties without signing.
pub struct DryRun {
    operator: OperatorId,
    proposals: ProposalConfig,
    asks_block: bool,
    slots: Mutex<Range<Slot>>,
    collector: Mutex<DecisionCollector>,
    tally: Mutex<DryRunResults>,
}

impl DryRun {
    /// Number of slots to wait for a duty's QBFT decision before the duty counts as undecided. This is long
    /// enough to have seen whether a block includes the duty.
    pub const DECISION_TIMEOUT_SLOTS: u64 = 3;

    /// Creates a dry run for `operator`. If `asks_block` is set, it also requests one block from the beacon
    /// nodes, in a slot in which no SSV validator proposes.
    #[must_use]
    pub fn new(operator: OperatorId, proposals: ProposalConfig, asks_block: bool) -> Self {
        Self {
            operator,
            proposals,
            asks_block,
            slots: Mutex::new(Slot(0)..Slot(0)),
            collector: Mutex::new(DecisionCollector::new(operator)),
            tally: Mutex::default(),
        }
    }

    /// Sets the slots whose duties the dry run simulates. The range must start at least two slots in the
    /// future.
    pub fn set_slot_range(&self, slots: Range<Slot>) {
        *self.slots.lock() = slots;
    }

    /// Returns the dry run's results so far: counts of duty outcomes, causes of failure and beacon node
    /// response times.
    #[must_use]
    pub fn results(&self) -> DryRunResults {
        DryRunResults { dropped: self.collector.lock().dropped_count(), ..self.tally.lock().clone() }
    }

    /// Passes an accepted gossip message to the dry run, which collects decided values from it. The message
    /// arrived `micros` after the start of its slot.
    pub(super) fn on_message(&self, candidate: &Candidate, directory: &RegistrySnapshot, micros: u64) {
        if let Some(committee) = directory.committee(candidate.committee) {
            let quorum = Thresholds::of_size(committee.members.len()).quorum_len();
            let Candidate { message, content, committee, .. } = candidate;
            self.collector.lock().on_message((message, content), (*committee, quorum), micros / 1_000);
        }
    }
}

/// The task that simulates the operator's duties slot by slot.
pub(super) struct DryRunTask {
    run: Arc<DryRun>,
    node: Arc<Overview>,
    beacon: BeaconNodes,
    attestation_data: AttestationDataCache,
    heads: watch::Receiver<Option<SeenHead>>,
    /// The node's guards, on the history that each validator would have by now if the dry run signed. Removed
    /// validators are pruned from it in every slot.
    guards: SigningGuards<SimulatedHistory>,
}

/// The planned duties and fetched data of one slot of a dry run.
struct SlotState {
    slot: Slot,
    directory: Arc<RegistrySnapshot>,
    plans: BTreeMap<CommitteeId, DutyPlan>,
    own_beacon_vote: OnceCell<OwnBeaconVote>,
    /// The aggregates and sync contributions that the dry run has already requested from the beacon nodes.
    asked: Mutex<BTreeSet<AggregateRequest>>,
}

impl DryRunTask {
    pub(super) fn new(
        run: Arc<DryRun>,
        node: Arc<Overview>,
        beacon: BeaconNodes,
        heads: watch::Receiver<Option<SeenHead>>,
    ) -> Self {
        let attestation_data = AttestationDataCache::new(beacon.clone(), Arc::clone(&node.clock));
        let guards = SigningGuards::new(
            Arc::clone(&node.clock),
            beacon.clone(),
            Arc::default(),
            Arc::clone(&node.directory),
            node.freshness.clone(),
            DoppelgangerHandle::default(),
        );
        Self { run, node, beacon, attestation_data, heads, guards }
    }

    /// Simulates the operator's duties slot by slot, forever. No slot is simulated twice, even if the clock
    /// is set back.
    pub(super) async fn run(self) {
        let (clock, mut running, mut last) = (&self.node.clock, FuturesUnordered::new(), None);
        loop {
            let next = clock.next_slot();
            let is_wanted = Some(next) > last && self.run.slots.lock().contains(&next);
            // Start collecting the next slot's messages before it begins, because the other operators' clocks
            // may be ahead of ours.
            let decisions = is_wanted.then(|| self.run.collector.lock().start_slot(next));
            let mut begins = std::pin::pin!(clock.try_sleep_until(clock.slot_start_ms(next)));
            loop {
                tokio::select! {
                    _ = &mut begins => break,
                    Some(()) = running.next() => {}
                }
            }
            let Some(decisions) = decisions else { continue };
            if clock.now() == Some(next) {
                running.push(Box::pin(self.run_slot(next, decisions)));
                last = Some(next);
            } else {
                self.run.collector.lock().finish_slot(next);
            }
        }
    }

    /// Simulates all duties of one slot and records their outcomes.
    async fn run_slot(&self, slot: Slot, decisions: mpsc::Receiver<Decision>) {
        let state = self.plan_slot(slot);
        let own_beacon_vote = async {
            if state.plans.values().any(|plan| !plan.committee_duties.is_empty()) {
                self.own_beacon_vote(&state).await;
            }
        };
        let (decided, ..) = tokio::join!(
            self.check_decisions(&state, decisions),
            own_beacon_vote,
            self.request_block(&state),
            self.check_payload_attestations(&state),
        );
        let heard = self.run.collector.lock().finish_slot(slot);
        self.record_undecided_duties(&state, &decided);
        self.compare_attesters(&state, &heard.attesters);
        self.compare_signing_roots(&state, &heard.signing_roots);
        let mut tally = self.run.tally.lock();
        tally.slots = tally.slots.saturating_add(1);
    }

    /// Determines the duties that each of the operator's committees has in `slot`.
    fn plan_slot(&self, slot: Slot) -> SlotState {
        let (node, directory) = (&self.node, self.node.directory.load_full());
        self.guards.history.lock().retain(|key, _| directory.own_validator(key).is_some());
        let known = PlanInputs {
            rules: node.clock.rules(),
            directory: &directory,
            statuses: &node.statuses.snapshot(),
            duty_cache: &node.duty_cache,
            proposals: &self.run.proposals,
            // Plan attestations even for newly registered validators, for which a real node would still wait
            // before signing. The other operators may already attest for them.
            may_attest: &|_, epoch| epoch > Epoch(0),
            may_propose: &|_, _| true,
        };
        let mut plans = plan::plan_slot(&known, slot);
        let mut proposals = node.duty_cache.proposals_after(slot.saturating_sub(1));
        proposals.retain(|(_, duty)| duty.slot == slot);
        let recipients = node.freshness.proposal_recipients();
        let preferences =
            plan::plan_preferences(&known, &proposals, |own, epoch| recipients.at_cutoff(own, epoch));
        for (committee, plan) in preferences.ready {
            plans.entry(committee).or_default().merge(plan);
        }
        SlotState { slot, directory, plans, own_beacon_vote: OnceCell::new(), asked: Mutex::default() }
    }

    /// Checks whether we would sign each value that a committee decides, until
    /// [`DryRun::DECISION_TIMEOUT_SLOTS`] have passed. Returns the committees and roles that reached a
    /// decision.
    async fn check_decisions(
        &self,
        state: &SlotState,
        mut decisions: mpsc::Receiver<Decision>,
    ) -> HashSet<(CommitteeId, RunnerRole)> {
        let clock = &self.node.clock;
        let end = clock.slot_start_ms(state.slot.saturating_add(DryRun::DECISION_TIMEOUT_SLOTS));
        let mut is_over = std::pin::pin!(clock.sleep_until(end));
        let (mut decided, mut checks) = (HashSet::new(), FuturesUnordered::new());
        loop {
            tokio::select! {
                biased;
                Some(()) = checks.next() => {}
                Some(decision) = decisions.recv(), if checks.len() < MAX_CONCURRENT_CHECKS => {
                    decided.insert((decision.committee, decision.id.role()));
                    checks.push(Box::pin(self.check_decision(state, decision)));
                }
                () = &mut is_over, if checks.is_empty() => return decided,
            }
        }
    }

    /// Records the outcome of committee duties and proposals for which no QBFT decision arrived. If a block
    /// includes the duty, the committee must have decided without this node receiving it, so the duty counts
    /// as missed. Otherwise it does not count against this node.
    fn record_undecided_duties(&self, state: &SlotState, decided: &HashSet<(CommitteeId, RunnerRole)>) {
        let records = self.node.ledger.slot_records(state.slot).unwrap_or_default();
        let done = records.iter().filter(|record| record.included.is_some());
        let done: HashSet<_> = done.map(|record| (record.validator_index, record.role)).collect();
        for (committee, plan) in &state.plans {
            let roles =
                [(RunnerRole::Committee, &plan.committee_duties), (RunnerRole::Proposer, &plan.proposals)];
            let undecided = roles.into_iter().filter(|(role, _)| !decided.contains(&(*committee, *role)));
            for duty in undecided.flat_map(|(_, duties)| duties) {
                let Some(role) = DutyRole::of(duty.role) else { continue };
                let why = if done.contains(&(duty.validator_index, role)) {
                    let detail = "the duty is on chain, but the committee's decision did not reach this node";
                    Failure::new(Outcome::Missed, "decision_not_heard", detail)
                } else {
                    let detail =
                        "no decision was received, and the duty is not in the blocks of the next two slots";
                    Failure::new(Outcome::Excused, FailureReason::NotDecided.name(), detail)
                };
                self.record_outcome(state.slot, Some(duty.validator_index), role, Err(why));
            }
        }
    }

    /// Compares the attesters that the dry run planned with those that the operator's live node signed for.
    /// If the live node signed for a validator that the dry run did not plan, that duty counts as missed.
    fn compare_attesters(&self, state: &SlotState, attesters: &BTreeSet<ValidatorIndex>) {
        let planned = state.plans.values().flat_map(|plan| &plan.committee_duties);
        let planned: BTreeSet<_> = planned.map(|duty| duty.validator_index).collect();
        for validator in attesters.difference(&planned) {
            let failure = Failure::not_scheduled();
            self.record_outcome(state.slot, Some(*validator), DutyRole::Attester, Err(failure));
        }
        let mut tally = self.run.tally.lock();
        tally.voters = tally.voters.saturating_add(planned.len());
        tally.voters_signed = tally.voters_signed.saturating_add(attesters.intersection(&planned).count());
    }

    /// Records the simulated outcome of one duty.
    fn record_outcome(
        &self,
        slot: Slot,
        validator: Option<ValidatorIndex>,
        role: DutyRole,
        result: DutyResult,
    ) {
        self.run.tally.lock().record_outcome(slot, validator, role, result);
    }
}

#[cfg(test)]
mod tests;
