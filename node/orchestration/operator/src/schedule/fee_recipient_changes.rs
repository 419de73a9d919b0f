//! Queues fee recipient changes from the contract until the validator registrations that announce them to
//! builders are due.
//!
//! * All operators use the same duty slot: four slots after the event's block
//!   (`operator/duties/validator_registration.go` of ssv 2.3). The duty starts in that slot or the first
//!   one after it.
//! * Registrations are built from the [`crate::RegistrySnapshot`], the registry snapshot, so a change waits
//!   until the snapshot includes the change's block. Otherwise the previous recipient would be signed.
//! * Peers accept a validator's registrations only in slot order. If several changes of one owner are due
//!   together, only the newest is registered. A change is dropped if the owner's registration has already
//!   started for the same or a later slot.
//! * After a standby takeover, duties up to the previous member's last slot are dropped. It may have signed
//!   them with another gas limit, and ssv 2.3 penalises a second signature.
//! * For a liquidated cluster the change waits until peers have had time to apply its reactivation.
//! * If a change's registration duty has expired, builders learn the new fee recipient from its repeat or the
//!   next periodic registration.
//!
//! **Bounds**: [`MAX_PENDING_CHANGES`] changes; beyond that the oldest is dropped with a warning. Started
//! duties, and for each of our liquidated clusters one change and an epoch of slots, are kept until they
//! expire.

use std::collections::{BTreeMap, BTreeSet};

use registry::RecipientChange;
use tokio::sync::broadcast::{self, error::TryRecvError};
use types::rules::ChainRules;
use types::{Address, RunnerRole, Slot};

use crate::clock::duty_slot_of_event;
use crate::committee::duties::deadlines;
use crate::schedule::repeated_registrations::{RegistrationBatch, RepeatedRegistrations};
use crate::state::directory::RegistrySnapshot;
use crate::state::ranks::Cluster;

/// Maximum number of queued fee recipient changes.
const MAX_PENDING_CHANGES: usize = 1024;

/// A fee recipient change whose registration duty has not started yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct PendingChange {
    /// The slot of the registration duty.
    slot: Slot,
    /// The number of the execution block in which the owner changed the fee recipient.
    block: u64,
    owner: Address,
}

/// A fee recipient change or its repeat, as it applies to one of the owner's clusters.
#[derive(Debug)]
pub(crate) struct ClusterChange {
    pub batch: RegistrationBatch,
    /// The slots of the last epoch in which the cluster was liquidated.
    pub liquidated_in: BTreeSet<Slot>,
}

/// The fee recipient changes that the registry has reported, queued until their registrations are due.
pub(crate) struct FeeRecipientChanges {
    events: broadcast::Receiver<RecipientChange>,
    waiting: BTreeSet<PendingChange>,
    /// For each owner, the slot of the newest registration duty that was started.
    begun: BTreeMap<Address, Slot>,
    /// The registrations that are due, but wait for their cluster's reactivation.
    postponed: BTreeMap<Cluster, RegistrationBatch>,
    /// The slots of the last epoch in which each cluster was liquidated. They are recorded before a change is
    /// known, because the follow distance delays the news until after the change's duty slot.
    liquidated_in: BTreeMap<Cluster, BTreeSet<Slot>>,
    repeats: RepeatedRegistrations,
    /// The latest slot that another member of our standby group has claimed.
    other_claim: Option<Slot>,
}

impl FeeRecipientChanges {
    pub(crate) fn new(events: broadcast::Receiver<RecipientChange>) -> Self {
        Self {
            events,
            waiting: BTreeSet::new(),
            begun: BTreeMap::new(),
            postponed: BTreeMap::new(),
            liquidated_in: BTreeMap::new(),
            repeats: RepeatedRegistrations::default(),
            other_claim: None,
        }
    }

    /// Records that another member of our standby group has claimed `slot`.
    pub(crate) const fn record_other_claim(&mut self, slot: Slot) {
        self.other_claim = Some(slot);
    }

    /// Returns the clusters whose new fee recipient must be registered with builders now. Call it once per
    /// slot. `applied_secs` is the timestamp of the last execution block that the registry has applied.
    pub(crate) fn take_due_clusters(
        &mut self,
        rules: &ChainRules,
        directory: &RegistrySnapshot,
        applied_secs: Option<u64>,
        now: Slot,
    ) -> BTreeMap<Cluster, ClusterChange> {
        let changes = self.take_due(rules, directory.block, now).into_iter();
        let mut owners = self.take_due_repeats(rules, directory.block, applied_secs, now);
        owners.extend(changes.map(|(owner, slot)| (owner, RegistrationBatch { slot, turns: None })));
        let mut must_wait = BTreeSet::new();
        for own in directory.own_validators() {
            let cluster = (own.committee, own.owner);
            if let Some(batch) = owners.get(&own.owner) {
                self.postponed.insert(cluster, batch.clone());
            }
            if own.liquidated {
                self.liquidated_in.entry(cluster).or_default().insert(now);
            }
            if directory.may_seem_liquidated(own, rules.slot_start_millis(now), rules.network.slot_millis()) {
                must_wait.insert(cluster);
            }
        }
        self.liquidated_in.retain(|_, slots| {
            slots.retain(|slot| !is_expired(rules, *slot, now));
            !slots.is_empty()
        });
        for ((committee, owner), _) in
            self.postponed.extract_if(.., |_, batch| is_expired(rules, batch.slot, now))
        {
            tracing::warn!(%committee, %owner, "fee recipient change of a liquidated cluster: deferred to the next validator registration");
        }
        for ((committee, owner), _) in
            self.postponed.extract_if(.., |_, batch| Some(batch.slot) <= self.other_claim)
        {
            tracing::info!(%committee, %owner, "fee recipient registrations left to another standby group member");
        }
        let due = self.postponed.extract_if(.., |cluster, _| !must_wait.contains(cluster));
        due.map(|(cluster, batch)| {
            let liquidated_in = self.liquidated_in.get(&cluster).cloned().unwrap_or_default();
            (cluster, ClusterChange { batch, liquidated_in })
        })
        .collect()
    }

    /// Returns the owners whose new fee recipient must be registered with builders now, each with the slot of
    /// the registration duty. Records these duties as started. `block` is the last execution block applied to
    /// the registry snapshot.
    fn take_due(&mut self, rules: &ChainRules, block: u64, now: Slot) -> BTreeMap<Address, Slot> {
        self.drain_events(rules);
        self.begun.retain(|_, slot| !is_expired(rules, *slot, now));
        let waiting = std::mem::take(&mut self.waiting);
        let mut due = BTreeMap::new();
        for change in waiting {
            let PendingChange { slot, block: changed_in, owner } = change;
            if is_expired(rules, slot, now) {
                tracing::warn!(%slot, %owner, block = changed_in, "late fee recipient change: deferred to the next validator registration");
            } else if slot > now || changed_in > block {
                self.waiting.insert(change);
            } else if self.begun.get(&owner) < Some(&slot) {
                tracing::info!(%slot, %owner, block = changed_in, "new fee recipient: registering it with builders");
                due.insert(owner, slot);
                self.begun.insert(owner, slot);
            }
        }
        due
    }

    /// Returns the repeats that are due, by owner, and records them as started. Call it after
    /// [`Self::drain_events`]: the registry reports a block's changes before it publishes the block's
    /// timestamp.
    fn take_due_repeats(
        &mut self,
        rules: &ChainRules,
        block: u64,
        applied_secs: Option<u64>,
        now: Slot,
    ) -> BTreeMap<Address, RegistrationBatch> {
        let reported = applied_secs.map_or(Slot(0), |time| duty_slot_of_event(rules, time));
        let mut due = BTreeMap::new();
        for (owner, repeat) in self.repeats.take_up_to(reported.min(now), block) {
            let slot = repeat.slot;
            if is_expired(rules, slot, now) {
                tracing::warn!(%slot, %owner, "late fee recipient repeat: deferred to the next validator registration");
            } else if self.begun.get(&owner) < Some(&slot) {
                tracing::info!(%slot, %owner, "repeating registrations that relays may have ignored");
                self.begun.insert(owner, slot);
                due.insert(owner, repeat);
            }
        }
        due
    }

    /// Queues the fee recipient changes that the registry has reported since the last call.
    fn drain_events(&mut self, rules: &ChainRules) {
        loop {
            match self.events.try_recv() {
                Ok(change) => self.enqueue(rules, &change),
                Err(TryRecvError::Lagged(lost)) => {
                    tracing::warn!(
                        lost,
                        "fee recipient queue overflow: changes deferred to the next validator registration"
                    );
                }
                Err(TryRecvError::Empty | TryRecvError::Closed) => return,
            }
        }
    }

    /// Queues a fee recipient change. If the queue is full, drops the change with the earliest duty slot.
    fn enqueue(&mut self, rules: &ChainRules, change: &RecipientChange) {
        let slot = duty_slot_of_event(rules, change.timestamp);
        // Even if the change has expired here, other operators may need this node for their repeat's quorum.
        self.repeats.schedule(&rules.network, change.owner, slot, change.block.number);
        self.waiting.insert(PendingChange { slot, block: change.block.number, owner: change.owner });
        if self.waiting.len() > MAX_PENDING_CHANGES
            && let Some(PendingChange { slot, owner, .. }) = self.waiting.pop_first()
        {
            tracing::warn!(%slot, %owner, "too many fee recipient changes: deferred to the next validator registration");
        }
    }
}

/// Returns `true` if the registration duty of `slot` has expired.
fn is_expired(rules: &ChainRules, slot: Slot, now: Slot) -> bool {
    deadlines::is_expired(&rules.network, RunnerRole::ValidatorRegistration, slot, now)
}

#[cfg(test)]
mod tests {
    use super::*;
    use registry::BlockRef;
    use types::{CommitteeId, PublicKeyBytes, Root};

    use crate::schedule::plan::tests::chain;
    use crate::state::directory::OwnValidator;

    const OWNER: Address = Address::repeat_byte(1);

    /// An event in the block `number` of `slot`.
    fn change(rules: &ChainRules, owner: Address, slot: u64, number: u64) -> RecipientChange {
        let timestamp = rules.slot_start_millis(Slot(slot)) / 1_000;
        RecipientChange { owner, block: BlockRef { number, hash: Root::ZERO }, timestamp }
    }

    fn changes() -> (ChainRules, broadcast::Sender<RecipientChange>, FeeRecipientChanges) {
        let (tell, events) = broadcast::channel(4 * MAX_PENDING_CHANGES);
        (chain(), tell, FeeRecipientChanges::new(events))
    }

    #[test]
    fn a_change_is_due_once_four_slots_after_its_block() {
        let (rules, tell, mut changes) = changes();
        tell.send(change(&rules, OWNER, 500, 70)).unwrap();
        assert!(changes.take_due(&rules, 70, Slot(503)).is_empty());
        assert_eq!(changes.take_due(&rules, 70, Slot(504)), BTreeMap::from([(OWNER, Slot(504))]));
        assert!(changes.take_due(&rules, 70, Slot(505)).is_empty());
    }

    #[test]
    fn a_change_waits_for_the_directory_and_keeps_its_slot() {
        let (rules, tell, mut changes) = changes();
        tell.send(change(&rules, OWNER, 500, 70)).unwrap();
        assert!(
            changes.take_due(&rules, 69, Slot(508)).is_empty(),
            "the recipient of before would be signed"
        );
        assert_eq!(changes.take_due(&rules, 71, Slot(509)), BTreeMap::from([(OWNER, Slot(504))]));
        tell.send(change(&rules, OWNER, 600, 80)).unwrap();
        assert!(changes.take_due(&rules, 79, Slot(636)).is_empty());
        assert!(
            changes.take_due(&rules, 80, Slot(637)).is_empty(),
            "an epoch later nobody registers with us"
        );
    }

    #[test]
    fn an_owner_has_one_duty_and_never_one_before_another() {
        let (rules, tell, mut changes) = changes();
        tell.send(change(&rules, OWNER, 501, 71)).unwrap();
        tell.send(change(&rules, OWNER, 500, 70)).unwrap();
        let other = Address::repeat_byte(2);
        tell.send(change(&rules, other, 500, 70)).unwrap();
        let due = changes.take_due(&rules, 71, Slot(508));
        assert_eq!(due, BTreeMap::from([(OWNER, Slot(505)), (other, Slot(504))]));
        tell.send(change(&rules, OWNER, 501, 71)).unwrap();
        tell.send(change(&rules, OWNER, 500, 71)).unwrap();
        assert!(changes.take_due(&rules, 71, Slot(509)).is_empty(), "a chain that went back and came again");
        tell.send(change(&rules, OWNER, 502, 72)).unwrap();
        assert_eq!(changes.take_due(&rules, 72, Slot(509)), BTreeMap::from([(OWNER, Slot(506))]));
    }

    #[test]
    fn a_liquidated_cluster_holds_back_no_other_and_its_change_expires() {
        let (rules, tell, mut changes) = changes();
        let mut directory = RegistrySnapshot::with_fee_recipient(Address::ZERO);
        let active = OwnValidator::clone(directory.own_validators().next().unwrap());
        let cluster = (active.committee, active.owner);
        let liquidated = OwnValidator { committee: CommitteeId([4; 32]), liquidated: true, ..active };
        directory.own.insert(PublicKeyBytes([4; 48]), liquidated.into());
        tell.send(change(&rules, RegistrySnapshot::PAYING_OWNER, 500, 0)).unwrap();
        let mut due =
            |now| Vec::from_iter(changes.take_due_clusters(&rules, &directory, None, Slot(now)).into_keys());
        assert_eq!(due(504), [cluster]);
        assert!((505..=537).all(|now| due(now).is_empty()));
        assert!(changes.postponed.is_empty());
    }

    /// Reports the changes of the slots `events`, and returns the repeat that is due once the registry has
    /// applied the block of slot `applied`.
    fn repeat_after(events: &[u64], applied: u64, now: u64) -> Option<RegistrationBatch> {
        let (rules, tell, mut changes) = changes();
        let applied = change(&rules, OWNER, applied, 0).timestamp;
        let mut report = || {
            for slot in events {
                tell.send(change(&rules, OWNER, *slot, *slot)).unwrap();
            }
            changes.take_due(&rules, 500, Slot(now));
            changes.take_due_repeats(&rules, 500, Some(applied), Slot(now)).remove(&OWNER)
        };
        let repeat = report();
        assert_eq!(report(), None, "a reorg starts no repeat twice");
        repeat
    }

    #[test]
    fn a_repeat_waits_for_its_slot_and_for_the_registry_until_it_expires() {
        let is_due = |(applied, now)| repeat_after(&[500], applied, now).is_some();
        assert_eq!([(571, 575), (571, 607)].map(is_due), [true; 2]);
        assert_eq!([(570, 590), (574, 574), (571, 608)].map(is_due), [false; 3]);
        assert_eq!(repeat_after(&[500, 571], 571, 580), None, "a change that the snapshot lacks replaces it");
    }

    #[test]
    fn a_change_that_a_reorg_reports_again_is_no_second_change() {
        let turns = |events| repeat_after(events, 571, 580).unwrap().turns;
        assert_eq!(turns(&[470, 500, 470, 500]), Some(Slot(480)..=Slot(537)));
        assert_eq!(turns(&[499, 500]), None);
    }

    #[test]
    fn a_repeat_waits_for_a_snapshot_with_its_change() {
        let (rules, tell, mut changes) = changes();
        let mut directory = RegistrySnapshot::with_fee_recipient(Address::ZERO);
        tell.send(change(&rules, RegistrySnapshot::PAYING_OWNER, 500, 70)).unwrap();
        let applied = Some(change(&rules, OWNER, 571, 0).timestamp);
        assert!(changes.take_due_clusters(&rules, &directory, applied, Slot(580)).is_empty());
        directory.block = 70;
        assert_eq!(changes.take_due_clusters(&rules, &directory, applied, Slot(581)).len(), 1);
    }

    #[test]
    fn a_takeover_starts_nothing_that_the_previous_member_may_have_signed() {
        let is_due = |(claimed, now)| {
            let (rules, tell, mut changes) = changes();
            let directory = RegistrySnapshot::with_fee_recipient(Address::ZERO);
            tell.send(change(&rules, RegistrySnapshot::PAYING_OWNER, 500, 0)).unwrap();
            changes.record_other_claim(Slot(claimed));
            let applied = Some(change(&rules, OWNER, now - 9, 0).timestamp);
            !changes.take_due_clusters(&rules, &directory, applied, Slot(now)).is_empty()
        };
        assert_eq!([(503, 510), (504, 510)].map(is_due), [true, false], "the change");
        assert_eq!([(574, 581), (575, 581)].map(is_due), [true, false], "its repeat");
    }

    #[test]
    fn the_oldest_leaves_at_the_bound() {
        let (rules, tell, mut changes) = changes();
        for number in 0..=MAX_PENDING_CHANGES as u64 {
            tell.send(change(&rules, OWNER, 500 + number, 70 + number)).unwrap();
        }
        assert!(changes.take_due(&rules, 0, Slot(504)).is_empty());
        assert_eq!(changes.waiting.len(), MAX_PENDING_CHANGES);
        assert_eq!(changes.waiting.first().map(|waiting| waiting.block), Some(71));
    }
}
