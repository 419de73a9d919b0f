//! The scheduler of a node in a standby group: several instances of one operator, of which only one is active
//! at a time. An instance performs duties only in slots that it has claimed for itself. In the other slots it
//! stays ready to take over.

use std::sync::Arc;

use types::Slot;

use super::{DuplicateSearchTrigger, DutyScheduler, MAX_ABSENCE_SLOTS, SEARCHING, exits};
use crate::clock::unix_millis;
use crate::intake::duplicate_search::{DuplicateSearcher, MAX_MESH_WAIT_SLOTS, SearchOutcome};
use crate::safety::duplicate_instance::SearchStage;
use crate::safety::lease::{ClaimedSlots, SlotClaim};

/// Returns `true` if `claim`, a standby group member's reservation of a slot's duties, is at most
/// [`MAX_ABSENCE_SLOTS`] from `slot`. A claim also carries the results of the duplicate instance and
/// doppelganger checks, which we reuse only if it is recent.
fn is_claim_recent(claim: &SlotClaim, slot: Slot) -> bool {
    slot.get().abs_diff(claim.slot.get()) <= MAX_ABSENCE_SLOTS
}

impl DutyScheduler {
    /// Runs the scheduler forever as a member of a standby group. In each slot, this instance performs the
    /// duties if it is the group's active one, and otherwise stands by.
    pub(super) async fn run_in_standby_group(mut self, own: &ClaimedSlots) {
        let clock = Arc::clone(&self.context.clock);
        let (mut last, mut risk) = (clock.now(), DuplicateSearchTrigger::default());
        // The slot in which the last search found no duplicate instance of this operator.
        let mut silent = None;
        loop {
            let Some(slot) = clock.now().filter(|now| Some(*now) != last) else {
                last = last.filter(|_| clock.now().is_some());
                clock.try_sleep_until(clock.slot_start_ms(last.map_or(Slot(0), Slot::next))).await;
                continue;
            };
            last = Some(slot);
            own.lease.tick();
            let is_held = self.wait_for_lease(own, slot).await;
            let last_claim = own.lease.last_claim();
            if let Some(claim) = last_claim.filter(|claim| !own.contains(claim.slot)) {
                // A member with a fast clock claims future slots.
                self.changes.record_other_claim(claim.slot.min(slot));
            }
            let recent = last_claim.filter(|claim| is_claim_recent(claim, slot));
            if let Some(digest) = recent.and_then(|claim| claim.cleared) {
                self.context.doppelganger.lock().inherit_start_check(digest);
            }
            let is_cut_off = risk.needs_search(0, *self.context.network.connected().borrow(), false);
            if is_held && !own.contains(slot.saturating_sub(1)) {
                own.set_last_consensus_slot(self.last_committee_duty_slot().await);
            }
            let has_searched = silent.take().map(Slot::next) == Some(slot);
            let is_alone = has_searched
                || (!is_cut_off && recent.is_some_and(|claim| own.can_skip_duplicate_search(claim)));
            let has_committee = self.context.directory.load().own_committees().next().is_some();
            if let Some(searcher) = self.searcher.as_ref().filter(|_| is_held && has_committee && !is_alone) {
                silent = self.search_for_duplicate(searcher, own).await;
                risk = DuplicateSearchTrigger::default();
                continue;
            }
            let cleared = self.context.doppelganger.lock().passed_start_check();
            if is_held && own.try_claim_slot(SlotClaim { slot, is_alone, cleared }).await {
                self.run_slot(slot).await;
            } else {
                self.run_standby_slot(slot, recent).await;
                self.routes.send_slot_tick(slot).await;
            }
        }
    }

    /// Waits until this instance holds the standby group's lease, which makes it the active one. Returns
    /// `false` if it has not obtained the lease by a third into the slot, when attestations are due.
    async fn wait_for_lease(&self, own: &ClaimedSlots, slot: Slot) -> bool {
        let clock = &self.context.clock;
        let times = clock.times();
        let in_time = clock.slot_start_ms(slot)..clock.at(slot, times.lease_wait_until());
        while !own.lease.is_held() {
            if !in_time.contains(&unix_millis()) {
                return false;
            }
            tokio::time::sleep(times.lease_poll()).await;
        }
        // The process may have been suspended while it waited, so check that the slot has not passed.
        clock.slot() == slot
    }

    /// Returns the latest slot in which any instance of the standby group took part in a committee duty.
    async fn last_committee_duty_slot(&self) -> Option<Slot> {
        let committees = self.context.directory.load().own_committees().map(|own| own.id).collect();
        self.context.signer.last_committee_duty_slots(committees).await.into_iter().flatten().max()
    }

    /// Searches for a duplicate instance of this operator outside the standby group. Returns the slot in
    /// which the search found no duplicate, or `None` if it did not get that result. A group member may send
    /// messages only in slots that it has claimed (reserved), so the search stops if a claim fails.
    async fn search_for_duplicate(&self, searcher: &DuplicateSearcher, own: &ClaimedSlots) -> Option<Slot> {
        let claim_next = || async move {
            let slot = self.context.clock.slot().next();
            own.lease.tick();
            own.try_claim_slot(SlotClaim { slot, is_alone: false, cleared: None }).await.then_some(slot)
        };
        // Claim (reserve) the next slot in the standby group first, so that only the active instance starts
        // the search, which takes it off the network for a while. An instance that was suspended may have
        // lost the group's lease without noticing, and its claim then fails.
        let mut claimed = claim_next().await?;
        tracing::info!(
            "checking for a duplicate instance of this operator outside the standby group before starting duties"
        );
        let detector = self.context.identity.duplicate_detector();
        let (mut search, mut silent) = (searcher.start_search().await, None);
        for tries in 0_u64.. {
            let (slot, found) = search.search_next_slot().await;
            if found != SearchOutcome::Inconclusive {
                silent = (found == SearchOutcome::NoDuplicate && slot == claimed).then_some(slot);
                break;
            }
            if tries >= MAX_MESH_WAIT_SLOTS {
                detector.set_search_overdue(true);
                self.fail_slot_duties(slot, Some(SEARCHING)).await;
            }
            let Some(next) = claim_next().await else { break };
            claimed = next;
        }
        search.end();
        detector.set_search_overdue(false);
        detector.set_stage(SearchStage::Active);
        silent
    }

    /// Stands by during a slot in which another instance of the standby group is active. That instance starts
    /// the slot's validator registrations and proposer preferences. We record them as started, so that we do
    /// not send them a second time if we take over.
    async fn run_standby_slot(&mut self, slot: Slot, recent: Option<SlotClaim>) {
        self.context.monitors.results.prune_while_standby(slot);
        if recent.is_some_and(|claim| claim.slot == slot && (claim.is_alone || self.searcher.is_none())) {
            let snapshot = self.snapshot();
            self.plan_recipient_changes(slot, &snapshot);
            self.plan_preferences(slot, &snapshot);
        }
        exits::end_finished_exits(&self.context, &self.routes).await;
    }
}
