//! Queues fee recipient changes from the contract until the validator registrations that announce them to
//! builders are due.
//!
//! * All operators use the same duty slot: four slots after the event's block
//!   (`operator/duties/validator_registration.go` of the Go node). The duty starts in that slot or the first
//!   one after it.
//! * Registrations are built from the [`crate::RegistrySnapshot`], the registry snapshot, so a change waits
//!   until the snapshot includes the change's block. Otherwise the previous recipient would be signed.
//! * Peers accept a validator's registrations only in slot order. If several changes of one owner are due
//!   together, only the newest is registered. A change is dropped if the owner's registration has already
//!   started for the same or a later slot.
//! * For a liquidated cluster the change waits until peers have had time to apply its reactivation.
//! * If a change's registration duty has expired, builders learn the new fee recipient from the validators'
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
use crate::schedule::repeated_registrations::RepeatedRegistrations;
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

/// A fee recipient change, as it applies to one of the owner's clusters.
#[derive(Debug)]
pub(crate) struct ClusterChange {
    /// The slot of the registration duty.
    pub slot: Slot,
    /// The slots of the last epoch in which the cluster was liquidated.
    pub liquidated_in: BTreeSet<Slot>,
}

/// The fee recipient changes that the registry has reported, queued until their registrations are due.
pub(crate) struct FeeRecipientChanges {
    events: broadcast::Receiver<RecipientChange>,
    waiting: BTreeSet<PendingChange>,
    /// For each owner, the slot of the newest registration duty that was started.
    begun: BTreeMap<Address, Slot>,
    /// The duty slots of changes that are due, but wait for their cluster's reactivation.
    postponed: BTreeMap<Cluster, Slot>,
    /// The slots of the last epoch in which each cluster was liquidated. They are recorded before a change is
    /// known, because the follow distance delays the news until after the change's duty slot.
    liquidated_in: BTreeMap<Cluster, BTreeSet<Slot>>,
    pub repeats: RepeatedRegistrations,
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
        }
    }

    /// Returns the clusters whose new fee recipient must be registered with builders now. Call it once per
    /// slot.
    pub(crate) fn take_due_clusters(
        &mut self,
        rules: &ChainRules,
        directory: &RegistrySnapshot,
        now: Slot,
    ) -> BTreeMap<Cluster, ClusterChange> {
        let owners = self.take_due(rules, directory.block, now);
        let mut must_wait = BTreeSet::new();
        for own in directory.own_validators() {
            let cluster = (own.committee, own.owner);
            if let Some(slot) = owners.get(&own.owner) {
                self.postponed.insert(cluster, *slot);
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
        for ((committee, owner), _) in self.postponed.extract_if(.., |_, slot| is_expired(rules, *slot, now))
        {
            tracing::warn!(%committee, %owner, "fee recipient change of a liquidated cluster: deferred to the next validator registration");
        }
        let due = self.postponed.extract_if(.., |cluster, _| !must_wait.contains(cluster));
        due.map(|(cluster, slot)| {
            let liquidated_in = self.liquidated_in.get(&cluster).cloned().unwrap_or_default();
            (cluster, ClusterChange { slot, liquidated_in })
        })
        .collect()
    }

    /// Returns the owners whose new fee recipient must be registered with builders now, each with the slot of
    /// the registration duty. Records these duties as started. `block` is the last execution block applied to
    /// the registry snapshot.
    fn take_due(&mut self, rules: &ChainRules, block: u64, now: Slot) -> BTreeMap<Address, Slot> {
        self.drain_events(rules);
        self.begun.retain(|_, slot| !is_expired(rules, *slot, now));
        self.repeats.prune(&rules.network, now);
        let waiting = std::mem::take(&mut self.waiting);
        let mut due = BTreeMap::new();
        for change in waiting {
            let PendingChange { slot, block: changed_in, owner } = change;
            if is_expired(rules, slot, now) {
                tracing::warn!(%slot, %owner, block = changed_in, "late fee recipient change: deferred to the next validator registration");
                // Operators that were in time may need this one for the quorum of their repeat.
                self.repeats.schedule(&rules.network, owner, slot);
            } else if slot > now || changed_in > block {
                self.waiting.insert(change);
            } else if self.begun.get(&owner) < Some(&slot) {
                tracing::info!(%slot, %owner, block = changed_in, "new fee recipient: registering it with builders");
                due.insert(owner, slot);
                self.begun.insert(owner, slot);
                self.repeats.schedule(&rules.network, owner, slot);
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
            |now| Vec::from_iter(changes.take_due_clusters(&rules, &directory, Slot(now)).into_keys());
        assert_eq!(due(504), [cluster]);
        assert!((505..=537).all(|now| due(now).is_empty()));
        assert!(changes.postponed.is_empty());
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
