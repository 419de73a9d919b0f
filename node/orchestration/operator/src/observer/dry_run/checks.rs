//! Checks whether a decided value would be signed, with the value checks of the `duty` crate and the node's
//! own guards ([`crate::safety::signing_guards`]).

use std::collections::{BTreeSet, HashMap};
use std::slice;
use std::sync::Arc;

use duty::runner::{DutySpec, SignTask};
use duty::{
    AnyBeaconVote, AttestationIndex, BeaconVoteCheck, FailureReason, LocalAttestationData, Watermark,
};
use journal::DutyRole;
use parking_lot::Mutex;
use qbft::ValueCheck;
use types::rules::RoundEnd;
use types::signing::signing_root;
use types::{
    Address, AggregatorCommitteeDuty, BeaconDomainType, BeaconRole, Epoch, PublicKeyBytes, Root, Round,
    RunnerRole, Slot, TreeHash, ValidatorDuty,
};
use vault::SignerId;

use super::collector::{Decision, SigningRoots};
use super::tally::{DutyResult, Failure, Outcome};
use super::{DryRunTask, SlotState};
use crate::clock::unix_millis;
use crate::monitor::registration_mismatch::FieldDiff;
use crate::observer::pending::is_past_waiting_period;
use crate::safety::clock_check::{BeaconTimes, MaxSignableSlots};
use crate::safety::signing_guards::SigningHistory;
use crate::schedule::assign::RunnerFactory;
use crate::schedule::plan::DutyPlan;

/// The slashing protection watermarks (latest attestation epochs and block slot) that a validator would have
/// if the dry run signed.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Watermarks {
    vote: Option<Watermark>,
    block: Option<Slot>,
}

/// Stands in for the slashing protection database: the watermarks of each validator.
pub(super) type SimulatedHistory = Mutex<HashMap<PublicKeyBytes, Watermarks>>;

/// A dry run has signed nothing that could be slashed, and opens no watch: it judges only values that a
/// committee has decided.
impl SigningHistory for SimulatedHistory {
    fn is_owner_paused(&self, _: Address, _: Epoch) -> bool {
        false
    }

    fn last_target(&self, share: &PublicKeyBytes) -> Option<Epoch> {
        Some(self.lock().get(share)?.vote?.target)
    }

    fn watched_from(&self, _: &PublicKeyBytes, _: Address) -> Option<Epoch> {
        None
    }
}

impl DryRunTask {
    /// Checks whether we would have signed a decided value, and records the simulated outcome of each duty
    /// that it covers.
    pub(super) async fn check_decision(&self, state: &SlotState, decision: Decision) {
        let (plan, role) = (state.plans.get(&decision.committee), decision.id.role());
        if role == RunnerRole::Committee {
            // Ignore the decision of a committee for which the dry run planned no duty. If it should have
            // planned one, `compare_attesters` notices that the operator's live node signed for it, and
            // reports it.
            if let Some(plan) = plan.filter(|plan| !plan.committee_duties.is_empty()) {
                self.check_committee_duty(state, plan, &decision).await;
            }
            return;
        }
        let Some(duty_role) = beacon_role_for(role).and_then(DutyRole::of) else { return };
        let planned = plan.and_then(|plan| Some((plan, planned_duty_for(plan, state.slot, &decision)?)));
        let Some((plan, runner_plan)) = planned else {
            return self.record_outcome(state.slot, None, duty_role, Err(Failure::not_scheduled()));
        };
        let tasks = match self.signing_tasks(state, (plan, &runner_plan), &decision) {
            Ok(tasks) => tasks,
            Err(why) => {
                let validator = runner_plan.validator_duties().first().filter(|_| !role.is_committee_role());
                let index = validator.map(|it| it.validator_index);
                return self.record_outcome(state.slot, index, duty_role, Err(why));
            }
        };
        let mut ended = BTreeSet::new();
        for (task, role) in &tasks {
            if let Some(role) = DutyRole::of(*role).filter(|role| ended.insert((task.validator, *role))) {
                let result = self
                    .simulate_signing(state, task)
                    .and_then(|()| self.check_not_late(state.slot, &decision));
                self.record_outcome(state.slot, Some(task.validator), role, result);
            }
        }
        self.request_aggregates(state, plan, &tasks).await;
    }

    /// Checks whether each validator would have signed the decided beacon vote in time, and records the
    /// outcomes.
    async fn check_committee_duty(&self, state: &SlotState, plan: &DutyPlan, decision: &Decision) {
        let slot = state.slot;
        let own = self.own_beacon_vote(state).await;
        let is_gloas = self.node.clock.rules().forks_at(slot).beacon.is_gloas();
        let decided = AnyBeaconVote::decode(&decision.value, is_gloas);
        // A beacon vote that cannot be decoded gives no tasks. `check_beacon_vote` refuses it below.
        let task =
            |duty| Some(SignTask::new(duty, AttestationIndex::Decided.object_for(duty, slot, &decided?)));
        let tasks: Vec<_> = plan.committee_duties.iter().filter_map(task).collect();
        self.guards.wait_for_verification(&tasks).await;
        let mut verdicts = self.apply_guards(state, &tasks).into_iter();
        let fork_and_clock = self.check_fork_and_clock(slot);
        for duty in &plan.committee_duties {
            let verdict = verdicts.next().unwrap_or(Ok(()));
            let Some(role) = DutyRole::of(duty.role) else { continue };
            let key = duty.public_key;
            let is_slashable = role == DutyRole::Attester;
            let sign = || -> DutyResult {
                fork_and_clock.clone().and(verdict)?;
                let mut view = own.view.clone()?;
                if is_slashable {
                    view.watermarks
                        .extend(self.guards.history.lock().get(&key).and_then(|watermarks| watermarks.vote));
                }
                check_beacon_vote(&view, &decision.value)?;
                if let Some(AnyBeaconVote { beacon: vote, .. }) = decided.filter(|_| is_slashable) {
                    let watermark = Watermark { source: vote.source.epoch, target: vote.target.epoch };
                    self.guards.history.lock().entry(key).or_default().vote = Some(watermark);
                }
                own.in_time.clone()?;
                self.check_not_late(slot, decision)
            };
            self.record_outcome(slot, Some(duty.validator_index), role, sign());
        }
    }

    /// Returns a signing task for each block, aggregate or contribution in a decided value. Fails if the
    /// value is invalid, the chain's fork is unknown, or our clock is ahead of the chain.
    fn signing_tasks(
        &self,
        state: &SlotState,
        (plan, runner_plan): (&DutyPlan, &DutySpec),
        decision: &Decision,
    ) -> Result<Vec<(SignTask, BeaconRole)>, Failure> {
        self.check_fork_and_clock(state.slot)?;
        let recipients = self.node.freshness.proposal_recipients();
        let epoch = self.node.clock.epoch_of(state.slot);
        let factory = RunnerFactory {
            rules: self.node.clock.rules(),
            own: self.run.operator,
            committee: state.directory.committee(decision.committee).ok_or_else(Failure::not_scheduled)?,
            slot: state.slot,
            highest_block: &|_| Slot(0),
            bid_recipient: &|own| recipients.at_cutoff(own, epoch),
        };
        let entries = runner_plan.validator_duties().iter();
        let keys = entries.filter_map(|duty| {
            Some((duty.validator_index, Arc::clone(&plan.own.get(&duty.validator_index)?.keys)))
        });
        let watermarks =
            self.guards.history.lock().get(&decision.id.validator_key()).copied().unwrap_or_default();
        let setup = factory.runner_setup(plan, runner_plan, Arc::new(keys.collect()), watermarks.block);
        let checked = setup.value_check(runner_plan).check(&decision.value);
        if let Some(own) = plan.proposer_of(runner_plan)
            && checked.is_err()
            && setup.beacon_fork.is_gloas()
            && setup.facts.fee_recipient.is_none()
        {
            if !self.node.freshness.is_fresh_for_validator(state.slot, &own.public_key) {
                return Err(Failure::safety_refusal(FailureReason::RegistryTooOld));
            }
            let detail = "the registry is too new to know whom a bid for this block had to pay";
            return Err(Failure::new(Outcome::Excused, "waiting_period", detail));
        }
        checked.map_err(|refusal| Failure::value_refused(refusal.reason))?;
        setup
            .signing_tasks(runner_plan, &decision.value)
            .map_err(|refusal| Failure::value_refused(refusal.to_string()))
    }

    /// Simulates signing anything but a committee duty. A block raises the simulated watermark to its slot.
    pub(super) fn simulate_signing(&self, state: &SlotState, task: &SignTask) -> DutyResult {
        self.apply_guards(state, slice::from_ref(task)).into_iter().collect::<DutyResult>()?;
        if task.object.is_slashable() {
            self.guards.history.lock().entry(task.public_key).or_default().block = Some(state.slot);
        }
        Ok(())
    }

    /// Returns the verdict of the node's guards on each task of one decision.
    fn apply_guards(&self, state: &SlotState, tasks: &[SignTask]) -> Vec<DutyResult> {
        // An observer has no shares, so the validator's key stands for ours.
        let signer = |task: &SignTask| {
            (task.validator, SignerId { validator: task.public_key, share: task.public_key })
        };
        let verdicts = self.guards.check(state.slot, tasks, &tasks.iter().map(signer).collect());
        let mut results = Vec::new();
        for (task, verdict) in tasks.iter().zip(verdicts) {
            let verdict = verdict.map(drop).map_err(|why| Failure::safety_refusal(why.failure_reason()));
            results.push(self.check_waiting_period(state, task).and(verdict));
        }
        results
    }

    /// Fails if the chain is on a fork that this node does not know, or if our clock is ahead of the chain.
    /// Either would stop a real node from signing in `slot`.
    pub(super) fn check_fork_and_clock(&self, slot: Slot) -> DutyResult {
        let rules = self.node.clock.rules();
        let forks = self.beacon.fork_notices();
        if let Some(fork) = forks.iter().find(|fork| fork.forbids(rules.network.epoch_of(slot))) {
            return Err(Failure::new(Outcome::Refused, "unknown_fork", fork.to_string()));
        }
        if !MaxSignableSlots::at_time(rules, unix_millis(), &BeaconTimes::from_status(&self.beacon.status()))
            .allows_slot(slot)
        {
            let detail = "this machine's clock is ahead of the chain";
            return Err(Failure::new(Outcome::Refused, "clock_ahead", detail));
        }
        Ok(())
    }

    /// Stands in for the watermarks that a new share starts with: excuses the attestations and blocks of a
    /// validator that was registered in this or the previous epoch.
    fn check_waiting_period(&self, state: &SlotState, task: &SignTask) -> DutyResult {
        let rules = self.node.clock.rules();
        let epoch = rules.network.epoch_of(state.slot);
        if task.object.is_slashable()
            && !is_past_waiting_period(&state.directory, rules, &task.public_key, epoch)
        {
            let detail = "the validator was registered or reactivated in this or the previous epoch, and may have had other operators";
            return Err(Failure::new(Outcome::Excused, "waiting_period", detail));
        }
        Ok(())
    }

    /// Returns when a QBFT round ends, in milliseconds into the slot. For a block proposal, returns the end
    /// of the slot instead: its round timers start when each operator enters the round, which a dry run
    /// cannot see.
    pub(super) fn round_end_ms(&self, slot: Slot, role: RunnerRole, round: Round) -> u64 {
        let rules = self.node.clock.rules();
        match rules.round_end(slot, role, round) {
            Some(RoundEnd::SinceSlotStart(millis)) => millis,
            Some(RoundEnd::SinceRoundEntry(_)) | None => rules.network.slot_millis(),
        }
    }

    /// Returns a `Late` failure if the committee's decision reached this node after its QBFT round had ended.
    fn check_not_late(&self, slot: Slot, Decision { id, round, millis, .. }: &Decision) -> DutyResult {
        let end = self.round_end_ms(slot, id.role(), *round);
        if *millis <= end {
            return Ok(());
        }
        let detail =
            format!("the decision of round {round} came {millis} ms into the slot; it was due by {end} ms");
        Err(Failure::new(Outcome::Late, "decision_late", detail))
    }

    /// Compares our signing roots for validator registrations and proposer preferences with those that the
    /// operator's live node signed. These duties have no consensus, so they succeed only if a quorum of
    /// operators independently builds the same message.
    pub(super) fn compare_signing_roots(&self, state: &SlotState, signing_roots: &SigningRoots) {
        let guess = |duty: &ValidatorDuty, domain| {
            let own = state.directory.own_validator(&duty.public_key);
            self.node.monitors.field_diff_search(self.node.clock.rules(), own, domain, state.slot)
        };
        for plan in state.plans.values() {
            let compare = |duty: &ValidatorDuty, role, ours: Root, difference: &dyn Fn(Root) -> FieldDiff| {
                if let Some(theirs) = signing_roots.get(&(duty.validator_index, role)) {
                    let difference = (*theirs != ours).then(|| difference(*theirs));
                    let follows_gas_limit = plan.follows_gas_limit.contains(&duty.validator_index);
                    let result = check_matches_live_node(difference, follows_gas_limit);
                    self.record_outcome(state.slot, Some(duty.validator_index), role, result);
                }
            };
            for (duty, ours) in &plan.registrations {
                let guess = guess(duty, BeaconDomainType::ApplicationBuilder);
                let root = signing_root(ours.tree_hash_root(), guess.domain);
                compare(duty, DutyRole::ValidatorRegistration, root, &|theirs| {
                    guess.registration_diff(ours, theirs)
                });
            }
            for (duty, ours) in &plan.preferences {
                let guess = guess(duty, BeaconDomainType::ProposerPreferences);
                let root = signing_root(ours.tree_hash_root(), guess.domain);
                let difference = |theirs| guess.preferences_diff(ours, theirs);
                compare(duty, DutyRole::ProposerPreferences, root, &difference);
            }
        }
    }
}

/// Checks a decided beacon vote against our own attestation data and slashing protection watermarks.
fn check_beacon_vote(data: &LocalAttestationData, value: &[u8]) -> DutyResult {
    BeaconVoteCheck::new(data).check(value).map_err(|refusal| Failure::value_refused(refusal.reason))
}

/// Checks that our validator registration or proposer preferences match what the operator's live node signed.
/// The gas limit may differ if we have none configured, since we would then adopt the committee's.
fn check_matches_live_node(difference: Option<FieldDiff>, follows_gas_limit: bool) -> DutyResult {
    match difference {
        None => Ok(()),
        Some(FieldDiff { gas_limit: Some(_), fee_recipient: None, timestamp: None }) if follows_gas_limit => {
            Ok(())
        }
        Some(difference) => Err(Failure::new(
            Outcome::Refused,
            "signs_another",
            format!("the running node signs {difference}"),
        )),
    }
}

/// Maps the runner role of a proposal, aggregation or contribution to its beacon role, and other roles to
/// `None`. `AggregatorCommittee` maps to `Aggregator`, although its value may also hold contributions.
fn beacon_role_for(role: RunnerRole) -> Option<BeaconRole> {
    let roles = [
        (RunnerRole::Proposer, BeaconRole::Proposer),
        (RunnerRole::Aggregator, BeaconRole::Aggregator),
        (RunnerRole::AggregatorCommittee, BeaconRole::Aggregator),
        (RunnerRole::SyncCommitteeContribution, BeaconRole::SyncCommitteeContribution),
    ];
    roles.into_iter().find(|(runner, _)| *runner == role).map(|(_, role)| role)
}

/// Returns the planned proposal, aggregation or contribution that a decision is for, or `None` if we planned
/// none.
fn planned_duty_for(plan: &DutyPlan, slot: Slot, decision: &Decision) -> Option<DutySpec> {
    let runner = decision.id.role();
    if runner == RunnerRole::AggregatorCommittee {
        let duty = AggregatorCommitteeDuty { slot, validator_duties: plan.candidates.clone() };
        return (!plan.candidates.is_empty()).then_some(DutySpec::AggregatorCommittee(duty));
    }
    let (role, key) = (beacon_role_for(runner)?, decision.id.validator_key());
    let mut duties = plan.proposals.iter().chain(&plan.candidates);
    let duty = duties.find(|duty| duty.role == role && duty.public_key == key)?.clone();
    Some(if role == BeaconRole::Proposer {
        DutySpec::Proposal(duty)
    } else if role == BeaconRole::Aggregator {
        DutySpec::Aggregation(duty)
    } else {
        DutySpec::Contribution(duty)
    })
}
