//! Tracks observed duties until their outcome is known. A duty is added when its slot begins and checked in
//! every later slot.
//!
//! **Bound**: the duties of an epoch and a few slots, each with its committee's operators.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use beacon::BeaconNodes;
use journal::{DutyRole, StartCause};
use parking_lot::Mutex;
use types::{
    BeaconRole, ChainRules, CommitteeId, Epoch, OperatorId, PartialSignatureType, PublicKeyBytes, RunnerRole,
    Slot, ValidatorIndex,
};
use validation::{Candidate, Content};

use super::outcome;
use crate::committee::blocks::settings::ProposalConfig;
use crate::overview::Overview;
use crate::schedule::plan::{self, PlanInputs};
use crate::state::directory::RegistrySnapshot;

/// A validator that was registered or reactivated in epoch N attests and proposes from epoch N + 2 on.
const WAITING_EPOCHS: u64 = 2;

/// If an observed committee duty has no QBFT decision after this many slots, the observer records that the
/// committee failed to reach consensus.
const UNDECIDED_AFTER_SLOTS: u64 = 2;

/// Number of slots that an observer waits after a beacon node outage before it marks duties as failed. This
/// gives it time to check the blocks that it missed.
const CATCH_UP_SLOTS: u64 = 2;

/// Returns `true` if, in `epoch`, the validator was registered long enough ago ([`WAITING_EPOCHS`]) to attest
/// and propose.
pub(super) fn is_past_waiting_period(
    directory: &RegistrySnapshot,
    rules: &ChainRules,
    key: &PublicKeyBytes,
    epoch: Epoch,
) -> bool {
    let joined = directory.own_validator(key).and_then(|own| rules.epoch_at(own.joined?));
    joined.is_none_or(|joined| joined.saturating_add(WAITING_EPOCHS) <= epoch)
}

/// An observed duty whose outcome is not known yet.
struct PendingDuty {
    committee: CommitteeId,
    role: BeaconRole,
    /// The operators that sent a post-consensus signature for this validator.
    signers: BTreeSet<OperatorId>,
}

type Duties = BTreeMap<(Slot, ValidatorIndex, DutyRole), PendingDuty>;

/// The observer's task that tracks duties from the start of their slot until their outcome is known.
pub(super) struct PendingDuties {
    node: Arc<Overview>,
    duties: Mutex<Duties>,
}

impl PendingDuties {
    pub(super) fn new(node: Arc<Overview>) -> Self {
        Self { node, duties: Mutex::default() }
    }

    /// At the start of every slot, begins to track the slot's observed duties, and ends earlier ones whose
    /// outcome is now known. Never returns.
    pub(super) async fn run(self: Arc<Self>, beacon: BeaconNodes) {
        let (clock, mut ready_slots) = (&self.node.clock, CATCH_UP_SLOTS);
        loop {
            let next = clock.next_slot();
            clock.try_sleep_until(clock.slot_start_ms(next)).await;
            // Pause the tracking of duties while no beacon node is ready. Without seeing the blocks, an
            // observer cannot tell whether a duty was missed or whether only its gossip messages failed to
            // arrive.
            ready_slots = if beacon.status().is_ready() { ready_slots.saturating_add(1) } else { 0 };
            if ready_slots > CATCH_UP_SLOTS && clock.now() == Some(next) {
                self.track_duties_of_slot(next);
            }
            if ready_slots > CATCH_UP_SLOTS {
                self.end_resolved_duties(clock.slot());
            }
        }
    }

    /// Records the validators for which an operator has sent post-consensus signatures.
    pub(super) fn on_message(&self, candidate: &Candidate) {
        let Content::PartialSignatures(bundle) = &candidate.content else { return };
        if bundle.msg_type != PartialSignatureType::PostConsensus {
            return;
        }
        let is_block = candidate.message.ssv_message.msg_id.role() == RunnerRole::Proposer;
        let roles: &[_] =
            if is_block { &[DutyRole::Proposer] } else { &[DutyRole::Attester, DutyRole::SyncCommittee] };
        let mut duties = self.duties.lock();
        for signature in &bundle.messages {
            for role in roles {
                let duty = duties.get_mut(&(bundle.slot, signature.validator_index, *role));
                if let Some(duty) = duty.filter(|duty| duty.committee == candidate.committee) {
                    duty.signers.extend(&candidate.message.operator_ids);
                }
            }
        }
    }

    /// Creates records for the observed committee duties and proposals of `slot`, and starts tracking them.
    fn track_duties_of_slot(&self, slot: Slot) {
        let node = &self.node;
        let (rules, directory) = (node.clock.rules(), node.directory.load_full());
        let epoch = rules.network.epoch_of(slot);
        let is_past_waiting_period = |key, epoch| is_past_waiting_period(&directory, rules, &key, epoch);
        let known = PlanInputs {
            rules,
            directory: &directory,
            statuses: &node.statuses.snapshot(),
            duty_cache: &node.duty_cache,
            proposals: &ProposalConfig { builder: false, ..ProposalConfig::default() },
            // In epoch 0 an attestation's source equals its target, which no operator signs.
            may_attest: &|key, epoch| epoch > Epoch(0) && is_past_waiting_period(key, epoch),
            may_propose: &|key, _| is_past_waiting_period(key, epoch),
        };
        for (committee, mut plan) in plan::plan_slot(&known, slot) {
            plan.remove_followed();
            if !plan.committee_duties.is_empty() {
                node.monitors.quorums.record_duty(committee, slot);
            }
            let blocks =
                plan.proposals.into_iter().filter(|duty| is_past_waiting_period(duty.public_key, epoch));
            let duties: Vec<_> = plan.committee_duties.into_iter().chain(blocks).collect();
            node.ledger.schedule(epoch, committee, &duties);
            self.duties.lock().extend(duties.iter().filter_map(|duty| {
                let key = (slot, duty.validator_index, DutyRole::of(duty.role)?);
                Some((key, PendingDuty { committee, role: duty.role, signers: BTreeSet::new() }))
            }));
        }
    }

    /// Records the outcome of each observed duty for which it is known by slot `now`, and stops tracking that
    /// duty.
    fn end_resolved_duties(&self, now: Slot) {
        let Overview { ledger, journal, clock, .. } = &*self.node;
        let slots_per_epoch = clock.slots_per_epoch();
        let slots: BTreeSet<_> =
            self.duties.lock().keys().map(|(slot, ..)| *slot).filter(|slot| *slot < now).collect();
        for mut record in slots.into_iter().flat_map(|slot| ledger.slot_records(slot).unwrap_or_default()) {
            let key @ (slot, validator, _) = (record.slot, record.validator_index, record.role);
            let Some((role, signers)) =
                self.duties.lock().get(&key).map(|duty| (duty.role, duty.signers.len()))
            else {
                continue;
            };
            outcome::fill_step_times(&mut record, signers);
            let is_open = record.micros.decided.is_none() && record.included.is_none();
            if is_open
                && record.role != DutyRole::Proposer
                && slot.saturating_add(UNDECIDED_AFTER_SLOTS) == now
            {
                self.node.monitors.quorums.record_no_decision(record.committee_id, slot);
            }
            let Some(end) = outcome::infer_outcome(&record, now, slots_per_epoch) else { continue };
            ledger.update_record(slot, (validator, role), |kept| {
                kept.micros = journal::Micros { included: kept.micros.included, ..record.micros };
                (kept.round, kept.leader, kept.start_cause) =
                    (record.round, record.leader, Some(StartCause::Clock));
            });
            ledger.end_duty(slot, validator, role, end);
            journal.queue_write(slot, record.committee_id);
            self.duties.lock().remove(&key);
        }
        // Forget duties older than an epoch that are still pending, which happens if their records were
        // evicted.
        self.duties.lock().retain(|(slot, ..), _| slot.saturating_add(slots_per_epoch) >= now);
    }
}
