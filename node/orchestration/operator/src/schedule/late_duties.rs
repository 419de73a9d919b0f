//! Starts duties that could not be planned as their slot began, and are useless a slot later:
//!
//! * payload attestations whose duties arrive within their slot. Beacon nodes name those of Gloas's first
//!   epoch only once the fork has begun, and a start or a failed request delays them too;
//! * proposer preferences for the next slot. A reorg in an epoch's last slot can make our validator its
//!   proposer, or the registry may pass the cutoff of the fee recipient only now.
//!
//! Blocks, attestations and sync committee messages cannot wait that long. If a beacon node names them only
//! once their epoch has begun, the epoch's first slot is planned a moment later.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use journal::DutyRole;
use types::rules::whole_millis;
use types::{CommitteeId, Slot};

use super::plan::{self, DutyPlan};
use super::{DutyScheduler, ShareWatermarks, SlotSnapshot};
use crate::batching::retry::{Retry, time_until};

impl DutyScheduler {
    /// In an epoch's first slot, waits briefly for the epoch's duties if some are not known. In later slots
    /// they are missing only through an outage, and waiting would delay the known ones in every slot.
    pub(crate) async fn wait_for_first_duties(&self, slot: Slot) {
        let clock = &self.context.clock;
        if slot != clock.rules().network.first_slot(self.epoch_of(slot)) {
            return;
        }
        let times = clock.times();
        let left = time_until(times, clock.at(slot, times.first_duties_until()));
        let mut retry = Retry::every(times.retry_pause(), left);
        while self.awaits_duties(slot) && retry.pause().await {}
    }

    /// Returns `true` if some duties of the epoch are not known, and no block of ours in `slot` is.
    fn awaits_duties(&self, slot: Slot) -> bool {
        let epoch = self.epoch_of(slot);
        let directory = self.context.directory.load();
        let active = self.context.statuses.attester_indices(&directory, epoch);
        let period = self.context.clock.sync_period_of(epoch);
        let proposers = self.duty_cache.proposer_duties(epoch, slot);
        self.duty_cache.missing_kind(epoch, period, &active).is_some()
            && !proposers.iter().any(|duty| active.contains(&duty.validator_index))
    }

    /// Looks for late duties during the rest of `slot`, if there can be any. `had_ptc_duties` says whether
    /// the payload attestations were known when the slot was planned.
    pub(super) async fn send_late_duties(&mut self, slot: Slot, had_ptc_duties: bool) {
        let clock = Arc::clone(&self.context.clock);
        let is_gloas = |slot| clock.rules().forks_at(slot).beacon.is_gloas();
        let ends_epoch = self.epoch_of(slot.next()) != self.epoch_of(slot);
        let expects_payloads = is_gloas(slot) && !had_ptc_duties;
        let expects_preferences = is_gloas(slot.next()) && (ends_epoch || self.preferences.is_waiting());
        if !expects_payloads && !expects_preferences {
            return;
        }
        for time in clock.times().late_duties_at() {
            clock.sleep_until_slot_offset(slot, whole_millis(time)).await;
            if clock.slot() != slot || self.is_ahead_of_chain(slot) {
                return;
            }
            self.start_late_duties(slot).await;
        }
    }

    /// Starts the proposer preferences and payload attestations that can be planned now, and were not before.
    pub(crate) async fn start_late_duties(&mut self, slot: Slot) {
        let snapshot = self.snapshot();
        let mut plans = self.plan_preferences(slot, &snapshot);
        let watermarks = self.share_watermarks(slot, &snapshot).await;
        for (committee, plan) in self.plan_late_payload_attestations(slot, &snapshot, &watermarks) {
            plans.entry(committee).or_default().merge(plan);
        }
        if !plans.is_empty() {
            self.dispatch_duties(slot, plans, (&snapshot, &watermarks)).await;
        }
    }

    /// Plans the payload attestations of `slot` that have no record in the duty ledger yet.
    fn plan_late_payload_attestations(
        &self,
        slot: Slot,
        snapshot: &SlotSnapshot,
        watermarks: &ShareWatermarks,
    ) -> BTreeMap<CommitteeId, DutyPlan> {
        let mut plans = self.plan_with_watermarks(snapshot, watermarks, |inputs| {
            plan::plan_payload_attestations(inputs, slot)
        });
        let forks = self.context.beacon.fork_notices();
        if plans.is_empty() || forks.iter().any(|fork| fork.forbids(self.epoch_of(slot))) {
            return BTreeMap::new();
        }
        let records = self.context.ledger.slot_records(slot).into_iter().flatten();
        let attesters = records.filter(|record| record.role == DutyRole::PayloadAttester);
        let scheduled: HashSet<_> = attesters.map(|record| record.validator_index).collect();
        plans.retain(|_, plan| {
            plan.payload_attestations.retain(|duty| !scheduled.contains(&duty.validator_index));
            !plan.payload_attestations.is_empty()
        });
        plans
    }
}
