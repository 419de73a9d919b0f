//! Starts duties that could not be planned as their slot began, and are useless a slot later:
//!
//! * payload attestations whose duties arrive within their slot. Beacon nodes name those of Gloas's first
//!   epoch only once the fork has begun, and a start or a failed request delays them too;
//! * proposer preferences for the next slot. A reorg in an epoch's last slot can make our validator its
//!   proposer, or the registry may pass the cutoff of the fee recipient only now.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use journal::DutyRole;
use types::{CommitteeId, Slot};

use super::plan::{self, DutyPlan};
use super::{DutyScheduler, SlotSnapshot};

/// When the scheduler looks for late duties, in twelfths of a slot. Payload attestations are signed at 9/12,
/// and count until the slot ends.
const POLLS_TWELFTHS: [u64; 3] = [6, 8, 10];

impl DutyScheduler {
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
        for twelfths in POLLS_TWELFTHS {
            clock.sleep_until_slot_offset(slot, (clock.slot_millis() / 12).saturating_mul(twelfths)).await;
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
        for (committee, plan) in self.plan_late_payload_attestations(slot, &snapshot) {
            plans.entry(committee).or_default().merge(plan);
        }
        if !plans.is_empty() {
            let watermarks = self.share_watermarks(slot, &snapshot).await;
            self.dispatch_duties(slot, plans, (&snapshot, &watermarks)).await;
        }
    }

    /// Plans the payload attestations of `slot` that have no record in the duty ledger yet.
    fn plan_late_payload_attestations(
        &self,
        slot: Slot,
        snapshot: &SlotSnapshot,
    ) -> BTreeMap<CommitteeId, DutyPlan> {
        let mut plans = plan::plan_payload_attestations(&self.plan_inputs(snapshot), slot);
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
