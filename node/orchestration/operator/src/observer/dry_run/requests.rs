//! The beacon node requests of a dry run. None is sent before the operator's live node needs the same data.
//!
//! * Attestation data is requested when a real node would: on the slot's head event, or when attestations are
//!   due.
//! * Aggregates and contributions are requested once they are decided. By then the real node has subscribed
//!   to their subnets and received its response.
//! * One block is requested, away from any SSV validator's proposal, because an execution client stops
//!   improving a payload once it is fetched.

use std::time::Duration;

use beacon::{BeaconError, BlockRequest};
use duty::runner::SignTask;
use duty::{FailureReason, LocalAttestationData};
use journal::DutyRole;
use tokio::time::{Instant, timeout};
use types::{BeaconRole, CommitteeIndex, Root, Round, RunnerRole, Signable, Slot, TreeHash};

use super::tally::{BeaconQuery, DutyResult, Failure, Outcome};
use super::{DryRunTask, SlotState};
use crate::clock::unix_millis;
use crate::committee::duties::deadlines;
use crate::schedule::plan::DutyPlan;
use crate::schedule::wait_for_head;

/// Maximum number of block production requests in a dry run. No more are sent after the first success.
const BLOCK_ATTEMPTS: u64 = 3;

/// The beacon vote that our own beacon nodes would attest to.
pub(super) struct OwnBeaconVote {
    /// The attestation data from our beacon nodes, against which decided beacon votes are checked. If the
    /// request failed, the data of an earlier slot of the epoch is used, as it is on a real node that is not
    /// the QBFT leader.
    pub view: Result<LocalAttestationData, Failure>,
    /// `Ok` if the beacon node's attestation data arrived before the first QBFT round ended.
    pub in_time: DutyResult,
}

/// Identifies a requested aggregate by its data root, or a sync contribution by its head block root.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum AggregateRequest {
    Aggregate(Root, CommitteeIndex),
    Contribution(Root, u64),
}

impl DryRunTask {
    /// Returns our beacon vote for the slot. It is fetched once and shared by all committees.
    pub(super) async fn own_beacon_vote<'a>(&self, state: &'a SlotState) -> &'a OwnBeaconVote {
        state.own_beacon_vote.get_or_init(|| Box::pin(self.fetch_beacon_vote(state.slot))).await
    }

    /// Fetches our beacon vote (the attestation data) and records whether it arrived in time. Like a real
    /// node, sends the request on the slot's head event, or when attestations are due.
    async fn fetch_beacon_vote(&self, slot: Slot) -> OwnBeaconVote {
        let (clock, mut heads) = (&self.node.clock, self.heads.clone());
        let start = clock.slot_start_ms(slot);
        let due =
            start.saturating_add(deadlines::due_offset_millis(clock.rules(), RunnerRole::Committee, slot));
        let head_source = tokio::select! {
            biased;
            head = wait_for_head(&mut heads, slot) => head.head_source.filter(|_| head.slot == slot),
            _ = clock.try_sleep_until(due) => None,
        };
        let (said, began) = (parking_lot::Mutex::new(None), Instant::now());
        let note = |failure: &str| *said.lock() = Some(failure.to_owned());
        let deadline = clock.at(slot.next(), clock.times().dry_run_grace());
        let left = deadline.saturating_sub(unix_millis());
        let limit = Duration::from_millis(left);
        let vote = timeout(limit, self.attestation_data.fetch_beacon_vote(slot, head_source, &note)).await;
        let (vote, millis) = (vote.ok().flatten(), unix_millis().saturating_sub(start));
        let failure =
            said.lock().take().unwrap_or_else(|| "no beacon node responded within the slot".to_owned());
        let answer = vote.map(|_| began.elapsed()).ok_or(failure.as_str());
        self.run.tally.lock().record_response(BeaconQuery::AttestationData, answer);

        let (end, lack) =
            (self.round_end_ms(slot, RunnerRole::Committee, Round::FIRST), FailureReason::NoAttestationData);
        let in_time = match vote {
            Some(_) if millis <= end => Ok(()),
            Some(_) => {
                let detail =
                    format!("the attestation data came {millis} ms into the slot; round 1 ends at {end} ms");
                Err(Failure::new(Outcome::Late, "beacon_node_slow", detail))
            }
            None => Err(Failure::new(Outcome::Late, lack.name(), failure.as_str())),
        };
        let view = vote.or_else(|| self.attestation_data.fallback_beacon_vote(slot)).map(|vote| {
            let head = vote.beacon.block_root;
            let slot_block = (self.beacon.slot_of(head) == Some(slot)).then_some(head);
            LocalAttestationData { slot_block, ..LocalAttestationData::new(vote, Vec::new()) }
        });
        let view = view.ok_or_else(|| Failure::new(Outcome::Missed, lack.name(), failure));
        OwnBeaconVote { view, in_time }
    }

    /// Requests the decided aggregates and contributions from our beacon nodes, to test that they could
    /// supply them if we were the QBFT leader. Requests are sent only during the duty's slot, since beacon
    /// nodes do not keep the data longer.
    pub(super) async fn request_aggregates(
        &self,
        state: &SlotState,
        plan: &DutyPlan,
        tasks: &[(SignTask, BeaconRole)],
    ) {
        let (slot, clock) = (state.slot, &self.node.clock);
        let fork = clock.rules().forks_at(slot).beacon;
        let wanted: Vec<_> = tasks.iter().filter_map(|(task, _)| aggregate_request(task, plan)).collect();
        for asked in wanted {
            if clock.slot() != slot || !state.asked.lock().insert(asked) {
                continue;
            }
            match asked {
                AggregateRequest::Aggregate(root, committee) => {
                    let ask = Box::pin(self.beacon.aggregate(slot, fork, root, committee));
                    self.timed_request(BeaconQuery::Aggregate, ask).await.ok();
                }
                AggregateRequest::Contribution(head, subcommittee) => {
                    let ask = Box::pin(self.beacon.contribution(slot, subcommittee, head));
                    self.timed_request(BeaconQuery::Contribution, ask).await.ok();
                }
            }
        }
    }

    /// Simulates the slot's payload attestations. They have no consensus: each operator signs what its own
    /// beacon node saw.
    pub(super) async fn check_payload_attestations(&self, state: &SlotState) {
        let (slot, clock) = (state.slot, &self.node.clock);
        if state.plans.values().all(|plan| plan.payload_attestations.is_empty()) {
            return;
        }
        clock.sleep_until(clock.at(slot, clock.times().payload_votes_due())).await;
        let ask = Box::pin(self.beacon.payload_attestation_data(slot));
        let seen = match self.timed_request(BeaconQuery::Payload, ask).await {
            Ok(Some(data)) if clock.slot() == slot => self.check_fork_and_clock(slot).map(|()| data),
            Ok(Some(_)) => {
                Err(Failure::new(Outcome::Late, "beacon_node_slow", "the response came after the slot"))
            }
            Ok(None) => Err(Failure::new(Outcome::Excused, "no_block", "the slot has no block")),
            Err(failure) => Err(Failure::new(Outcome::Missed, FailureReason::NoOwnValue.name(), failure)),
        };
        for duty in state.plans.values().flat_map(|plan| &plan.payload_attestations) {
            let task = seen.clone().map(|data| SignTask::new(duty, Signable::PayloadAttestation(data)));
            let result = task.and_then(|task| self.simulate_signing(state, &task));
            self.record_outcome(slot, Some(duty.validator_index), DutyRole::PayloadAttester, result);
        }
    }

    /// Requests an unsigned block to test the beacon nodes, if this test is enabled and has not succeeded
    /// yet.
    pub(super) async fn request_block(&self, state: &SlotState) {
        let so_far = self.run.tally.lock().questions.get(&BeaconQuery::Block).cloned().unwrap_or_default();
        let is_wanted = self.run.asks_block && so_far.failed == so_far.asked && so_far.asked < BLOCK_ATTEMPTS;
        if is_wanted && self.has_no_proposal_nearby(state) {
            let request = BlockRequest::unsigned(state.slot);
            self.timed_request(BeaconQuery::Block, Box::pin(self.beacon.produce_block(&request))).await.ok();
        }
    }

    /// Returns `true` if no SSV validator proposes in this slot or an adjacent one, so that a test block
    /// request cannot disturb a real proposal. Other operators' validators count too, because they may share
    /// our beacon node. Returns `false` if the proposers are unknown.
    pub(super) fn has_no_proposal_nearby(&self, SlotState { slot, directory, .. }: &SlotState) -> bool {
        [slot.saturating_sub(1), *slot, slot.next()].into_iter().all(|slot| {
            let proposers = self.node.duty_cache.proposer_duties(self.node.clock.epoch_of(slot), slot);
            !proposers.is_empty()
                && proposers.iter().all(|duty| !directory.validators.contains_key(&duty.public_key))
        })
    }

    /// Awaits a beacon node request, and records its response time or error in the dry run's results.
    async fn timed_request<T>(
        &self,
        kind: BeaconQuery,
        request: impl Future<Output = Result<T, BeaconError>>,
    ) -> Result<T, String> {
        let began = Instant::now();
        let answer = request.await.map_err(|error| error.to_string());
        let took = answer.as_ref().map(|_| began.elapsed()).map_err(String::as_str);
        self.run.tally.lock().record_response(kind, took);
        answer
    }
}

/// Returns the beacon node request for the aggregate or sync contribution that `task` signs, or `None` if it
/// signs anything else.
fn aggregate_request(task: &SignTask, plan: &DutyPlan) -> Option<AggregateRequest> {
    if let Signable::Contribution(_) = &task.object {
        return Some(AggregateRequest::Contribution(
            task.object.head_block_root()?,
            task.object.subcommittee()?,
        ));
    }
    let Signable::Aggregate(aggregate) = &task.object else { return None };
    let mut candidates = plan.candidates.iter();
    let duty = candidates
        .find(|duty| duty.role == BeaconRole::Aggregator && duty.validator_index == task.validator)?;
    Some(AggregateRequest::Aggregate(aggregate.data().tree_hash_root(), duty.committee_index))
}
