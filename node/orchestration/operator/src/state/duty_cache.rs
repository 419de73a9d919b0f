//! Caches the duties reported by the beacon node: attester duties of our validators, sync committee
//! membership of the validators on our subnets, and all proposers.
//!
//! A reorg that changes an entry's dependent root makes it stale. It is then fetched again, and stays in use
//! until the response arrives.
//!
//! **Bound**: three epochs and two sync committee periods.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use beacon::{
    AttesterDuties, AttesterDuty, Head, ProposerDuties, ProposerDuty, PtcDuties, PtcDuty, SyncDuty,
};
use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};
use types::{Epoch, Root, Slot, ValidatorIndex};

use crate::state::directory::RegistrySnapshot;

/// The number of epochs whose duties are cached.
pub(crate) const KEPT_EPOCHS: u64 = 3;
/// The number of sync committee periods whose duties are cached.
const KEPT_PERIODS: usize = 2;

/// A set of validator indices.
pub(crate) type IndexSet = BTreeSet<ValidatorIndex>;

/// Decides whether cached duties can be reused for a set of validators: the cache must cover exactly that
/// set, or at least that set.
#[derive(Debug, Clone, Copy)]
pub(crate) enum CachePolicy {
    Exactly,
    /// Cached duties are reused even if some of their validators have since been removed. Used when the node
    /// serves several owners. Otherwise one owner could remove a validator in every block, and so force a
    /// refetch of all owners' duties each time.
    AtLeast,
}

impl CachePolicy {
    /// Returns the rule for reusing cached duties: [`Self::AtLeast`] if our validators belong to several
    /// owners, and [`Self::Exactly`] otherwise.
    pub(crate) const fn for_registry(directory: &RegistrySnapshot) -> Self {
        if directory.has_several_owners { Self::AtLeast } else { Self::Exactly }
    }

    /// Returns `true` if duties that were fetched for the validators `fetched` cover the validators `wanted`.
    fn allows_reuse(self, fetched: &IndexSet, wanted: &IndexSet) -> bool {
        match self {
            Self::Exactly => fetched == wanted,
            Self::AtLeast => fetched.is_superset(wanted),
        }
    }
}

/// The cached duties of one kind for one epoch, with their dependent root.
#[derive(Debug)]
struct EpochEntry<T> {
    dependent_root: Root,
    is_stale: bool,
    /// The validators for which the duties were fetched. Empty for proposer duties, which are always fetched
    /// for all validators.
    indices: IndexSet,
    duties: T,
}

/// A cache of one kind of duties, by epoch. It keeps the [`KEPT_EPOCHS`] epochs nearest to the most recently
/// stored epoch. Keeping the highest epochs instead would be wrong: if our clock was once far ahead, entries
/// for future epochs would displace the current ones.
#[derive(Debug, Default)]
struct EpochCache<T>(BTreeMap<Epoch, EpochEntry<T>>);

impl<T> EpochCache<T> {
    /// Stores the duties of `epoch`, fetched for the validators `indices`. If the cache is full, evicts the
    /// epoch farthest from `epoch`.
    fn put(&mut self, epoch: Epoch, dependent_root: Root, indices: IndexSet, duties: T) {
        self.0.insert(epoch, EpochEntry { dependent_root, is_stale: false, indices, duties });
        while u64::try_from(self.0.len()).unwrap_or(u64::MAX) > KEPT_EPOCHS {
            evict_farthest_entry(&mut self.0, |other| other.get().abs_diff(epoch.get()));
        }
    }

    /// Returns the duties of `epoch`, even if they are stale.
    fn duties(&self, epoch: Epoch) -> Option<&T> {
        self.0.get(&epoch).map(|page| &page.duties)
    }

    /// Returns the entry of `epoch`, unless it is missing or a reorg has made it stale.
    fn fresh_entry(&self, epoch: Epoch) -> Option<&EpochEntry<T>> {
        self.0.get(&epoch).filter(|page| !page.is_stale)
    }

    /// Marks the epoch's cached duties as stale unless their dependent root is one of `roots`. Returns `true`
    /// if this call made them stale.
    fn invalidate(&mut self, epoch: Epoch, roots: &[Root]) -> bool {
        let page = self.0.get_mut(&epoch).filter(|page| !roots.contains(&page.dependent_root));
        page.is_some_and(|page| !std::mem::replace(&mut page.is_stale, true))
    }
}

/// Evicts the cache entry with the lowest or the highest key, whichever has the greater `distance`.
fn evict_farthest_entry<K: Ord, T>(cached: &mut BTreeMap<K, T>, distance: impl Fn(&K) -> u64) {
    if cached.keys().next_back().map(&distance) > cached.keys().next().map(&distance) {
        cached.pop_last();
    } else {
        cached.pop_first();
    }
}

/// The cached sync committee duties of one period, with the validators for which they were fetched.
#[derive(Debug, Default)]
struct SyncPeriodEntry {
    indices: IndexSet,
    duties: Vec<SyncDuty>,
}

/// The contents of the [`DutyCache`]: all fetched duties, by kind.
#[derive(Debug, Default)]
struct CachedDuties {
    attesters: EpochCache<HashMap<Slot, Vec<AttesterDuty>>>,
    proposers: EpochCache<Vec<ProposerDuty>>,
    /// Proposer duties with the dependent root that proposer preferences must name, from Gloas on.
    preferences: EpochCache<Vec<ProposerDuty>>,
    payloads: EpochCache<Vec<PtcDuty>>,
    /// The epoch of the last head event, and the root of the last block before that epoch.
    decisive: Option<(Epoch, Root)>,
    /// The sync committee duties of our validators, by period.
    periods: BTreeMap<u64, SyncPeriodEntry>,
    /// Those of the next period, fetched long before it. They are only shown: duties rest on `periods`.
    foreseen: Option<(u64, SyncPeriodEntry)>,
    /// The sync committee members among all validators on our subnets, by period.
    seated: BTreeMap<u64, IndexSet>,
}

/// The duties fetched from the beacon nodes, by epoch and sync committee period.
#[derive(Debug, Default)]
pub(crate) struct DutyCache(RwLock<CachedDuties>);

impl DutyCache {
    /// Returns `true` if fresh attester duties of `epoch` are cached for these validators.
    pub(crate) fn has_attesters(&self, epoch: Epoch, indices: &IndexSet, coverage: CachePolicy) -> bool {
        let cached = self.read();
        cached.attesters.fresh_entry(epoch).is_some_and(|page| coverage.allows_reuse(&page.indices, indices))
    }

    /// Returns the first kind of duties (attester, proposer or sync committee) that is not known for the
    /// `active` validators in `epoch`, which is in the sync committee `period`.
    pub(crate) fn missing_kind(&self, epoch: Epoch, period: u64, active: &IndexSet) -> Option<&'static str> {
        if active.is_empty() {
            None
        } else if !self.has_attester_duty_for_each(epoch, active) {
            Some("attester")
        } else if !self.has_proposers(epoch) {
            Some("proposer")
        } else {
            (!self.has_sync_period(period)).then_some("sync committee")
        }
    }

    /// Returns `true` if fresh proposer duties of `epoch` are cached.
    pub(crate) fn has_proposers(&self, epoch: Epoch) -> bool {
        self.read().proposers.fresh_entry(epoch).is_some()
    }

    /// Returns `true` if the sync committee duties of `period` are cached for these validators.
    pub(crate) fn has_sync_duties(&self, period: u64, indices: &IndexSet, coverage: CachePolicy) -> bool {
        self.read().periods.get(&period).is_some_and(|page| coverage.allows_reuse(&page.indices, indices))
    }

    /// Marks cached duties as stale if their dependent root differs from the one in the head event `head`,
    /// which is in `epoch`. Returns the epochs that became stale.
    ///
    /// Each head event is checked only once, and not again after the refetch. So if the event and the duties
    /// come from beacon nodes on different branches, we do not refetch in an endless loop.
    pub(crate) fn invalidate(&self, epoch: Epoch, head: &Head) -> BTreeSet<Epoch> {
        let (previous, current) = (head.previous_duty_dependent_root, head.current_duty_dependent_root);
        let next = epoch.saturating_add(1);
        let mut cached = self.write();
        let mut stale = BTreeSet::new();
        for (epoch, root) in [(epoch, previous), (next, current)] {
            let marked = [
                cached.attesters.invalidate(epoch, &[root]),
                // In the first epoch of Gloas, most beacon nodes name the last block before the fork.
                cached.payloads.invalidate(epoch, &[root, current]),
                cached.preferences.invalidate(epoch, &[root]),
            ];
            if marked.contains(&true) {
                stale.insert(epoch);
            }
        }
        // A beacon node may return the next epoch's proposer duties with its current head as their dependent
        // root. That root changes with every block, so a mismatch does not prove a reorg. Mark these duties
        // as stale only if `current_duty_dependent_root` has changed since the last head event, or the next
        // epoch's other duties have just become stale.
        let before = cached.decisive.replace((epoch, current));
        let is_reorg = before.is_some_and(|(of, root)| of == epoch && root != current);
        if (is_reorg || stale.contains(&next)) && cached.proposers.invalidate(next, &[current]) {
            stale.insert(next);
        }
        // Accept either of the head event's dependent roots for the current epoch's proposer duties. Before
        // Fulu they depend on `current_duty_dependent_root`. From Fulu on, proposers are fixed an epoch
        // earlier, so a beacon node may report `previous_duty_dependent_root` instead.
        if cached.proposers.invalidate(epoch, &[previous, current]) {
            stale.insert(epoch);
        }
        stale
    }

    /// Stores the attester duties of `epoch`.
    pub(crate) fn put_attesters(&self, epoch: Epoch, indices: IndexSet, duties: AttesterDuties) {
        let mut by_slot = HashMap::<_, Vec<_>>::new();
        for duty in duties.duties {
            by_slot.entry(duty.slot).or_default().push(duty);
        }
        self.write().attesters.put(epoch, duties.dependent_root, indices, by_slot);
    }

    /// Stores the proposer duties of `epoch`.
    pub(crate) fn put_proposers(&self, epoch: Epoch, duties: ProposerDuties) {
        self.write().proposers.put(epoch, duties.dependent_root, BTreeSet::new(), duties.duties);
    }

    /// Returns `true` if the proposer duties that proposer preferences need are cached for `epoch` and are
    /// not stale.
    pub(crate) fn has_preference_duties(&self, epoch: Epoch) -> bool {
        self.read().preferences.fresh_entry(epoch).is_some()
    }

    /// Returns whether the validator may send proposer preferences for `slot`, which requires that it
    /// proposes in that slot. Returns `None` if the cached proposer duties are missing or stale.
    pub(crate) fn may_send_preferences(
        &self,
        epoch: Epoch,
        slot: Slot,
        validator: ValidatorIndex,
    ) -> Option<bool> {
        let cached = self.read();
        let page = cached.preferences.fresh_entry(epoch)?;
        Some(page.duties.iter().any(|duty| duty.slot == slot && duty.validator_index == validator))
    }

    /// Stores the proposer duties from which proposer preferences are built.
    pub(crate) fn put_preference_duties(&self, epoch: Epoch, duties: ProposerDuties) {
        self.write().preferences.put(epoch, duties.dependent_root, BTreeSet::new(), duties.duties);
    }

    /// Returns the cached proposer duties after `slot`, each with the dependent root to put in its proposer
    /// preferences.
    pub(crate) fn proposals_after(&self, slot: Slot) -> Vec<(Root, ProposerDuty)> {
        let cached = self.read();
        let of = |page: &EpochEntry<Vec<ProposerDuty>>| {
            let root = page.dependent_root;
            page.duties.iter().map(move |duty| (root, *duty)).collect::<Vec<_>>()
        };
        let all = cached.preferences.0.values().filter(|page| !page.is_stale).flat_map(of);
        all.filter(|(_, duty)| duty.slot > slot).collect()
    }

    /// Returns `true` if fresh payload attestation (PTC) duties of `epoch` are cached for these validators.
    pub(crate) fn has_ptc_duties(&self, epoch: Epoch, indices: &IndexSet, coverage: CachePolicy) -> bool {
        let cached = self.read();
        cached.payloads.fresh_entry(epoch).is_some_and(|page| coverage.allows_reuse(&page.indices, indices))
    }

    /// Returns `true` if payload attestation (PTC) duties of `epoch` are cached, and no reorg has made them
    /// stale.
    pub(crate) fn knows_ptc_duties(&self, epoch: Epoch) -> bool {
        self.read().payloads.fresh_entry(epoch).is_some()
    }

    /// Stores the payload attestation (PTC) duties of `epoch`.
    pub(crate) fn put_ptc_duties(&self, epoch: Epoch, indices: IndexSet, duties: PtcDuties) {
        self.write().payloads.put(epoch, duties.dependent_root, indices, duties.duties);
    }

    /// Returns the payload attestation (PTC) duties of `slot`.
    pub(crate) fn ptc_duties(&self, epoch: Epoch, slot: Slot) -> Vec<PtcDuty> {
        let cached = self.read();
        let duties = cached.payloads.duties(epoch).into_iter().flatten();
        duties.filter(|duty| duty.slot == slot).copied().collect()
    }

    /// Returns `true` if each of these validators has an attester duty in `epoch`, as every active validator
    /// must.
    pub(crate) fn has_attester_duty_for_each(&self, epoch: Epoch, active: &IndexSet) -> bool {
        let cached = self.read();
        let duties = cached.attesters.duties(epoch).into_iter().flat_map(HashMap::values).flatten();
        active.is_subset(&duties.map(|duty| duty.validator_index).collect())
    }

    /// Returns `true` if any sync committee duties have been fetched for `period`.
    pub(crate) fn has_sync_period(&self, period: u64) -> bool {
        self.read().periods.contains_key(&period)
    }

    /// Stores our validators' sync committee duties of `period`.
    pub(crate) fn put_sync_duties(&self, period: u64, indices: IndexSet, duties: Vec<SyncDuty>) {
        self.add_sync_members(period, &duties);
        let mut cached = self.write();
        cached.periods.insert(period, SyncPeriodEntry { indices, duties });
        while cached.periods.len() > KEPT_PERIODS {
            evict_farthest_entry(&mut cached.periods, |other| other.abs_diff(period));
        }
    }

    /// Stores our validators' sync committee duties of a period that is still far away.
    pub(crate) fn put_foreseen_sync_duties(&self, period: u64, indices: IndexSet, duties: Vec<SyncDuty>) {
        self.write().foreseen = Some((period, SyncPeriodEntry { indices, duties }));
    }

    /// Returns `true` if the sync committee duties of `period` were foreseen for all these validators.
    pub(crate) fn has_foreseen_sync_duties(&self, period: u64, indices: &IndexSet) -> bool {
        let cached = self.read();
        cached.foreseen.as_ref().is_some_and(|(of, page)| *of == period && page.indices.is_superset(indices))
    }

    /// Returns our validators' sync committee duties of `period`, if they were fetched or foreseen.
    pub(crate) fn known_sync_duties(&self, period: u64) -> Option<Vec<SyncDuty>> {
        let cached = self.read();
        let foreseen = cached.foreseen.as_ref().filter(|(of, _)| *of == period).map(|(_, page)| page);
        cached.periods.get(&period).or(foreseen).map(|page| page.duties.clone())
    }

    /// Adds validators to the known members of the period's sync committee.
    pub(crate) fn add_sync_members(&self, period: u64, duties: &[SyncDuty]) {
        let mut cached = self.write();
        cached.seated.entry(period).or_default().extend(duties.iter().map(|duty| duty.validator_index));
        while cached.seated.len() > KEPT_PERIODS {
            evict_farthest_entry(&mut cached.seated, |other| other.abs_diff(period));
        }
    }

    /// Returns the attester duties of `epoch`, ordered by slot.
    pub(crate) fn epoch_attesters(&self, epoch: Epoch) -> Vec<AttesterDuty> {
        let cached = self.read();
        let duties = cached.attesters.duties(epoch).into_iter().flat_map(HashMap::values).flatten();
        let mut duties: Vec<_> = duties.copied().collect();
        duties.sort_unstable_by_key(|duty| (duty.slot, duty.validator_index));
        duties
    }

    pub(crate) fn attester_duties(&self, epoch: Epoch, slot: Slot) -> Vec<AttesterDuty> {
        let cached = self.read();
        cached.attesters.duties(epoch).and_then(|by_slot| by_slot.get(&slot)).cloned().unwrap_or_default()
    }

    /// Returns the proposer duties of `slot`. Empty if they are unknown.
    pub(crate) fn proposer_duties(&self, epoch: Epoch, slot: Slot) -> Vec<ProposerDuty> {
        let cached = self.read();
        let duties = cached.proposers.duties(epoch).into_iter().flatten();
        duties.filter(|duty| duty.slot == slot).copied().collect()
    }

    /// Returns whether the validator proposes in `slot`, or `None` if the epoch's proposers are unknown.
    pub(crate) fn is_proposer(&self, epoch: Epoch, slot: Slot, validator: ValidatorIndex) -> Option<bool> {
        let cached = self.read();
        let duties = cached.proposers.duties(epoch)?;
        Some(duties.iter().any(|duty| duty.slot == slot && duty.validator_index == validator))
    }

    /// Returns `true` if the validator is a known member of the period's sync committee.
    pub(crate) fn is_in_sync_committee(&self, period: u64, validator: ValidatorIndex) -> bool {
        self.read().seated.get(&period).is_some_and(|seated| seated.contains(&validator))
    }

    /// Returns our validators' sync committee duties of `period`.
    pub(crate) fn own_sync_duties(&self, period: u64) -> Vec<SyncDuty> {
        self.read().periods.get(&period).map(|page| page.duties.clone()).unwrap_or_default()
    }

    /// Locks the cached duties for reading.
    fn read(&self) -> RwLockReadGuard<'_, CachedDuties> {
        self.0.read()
    }

    /// Locks the cached duties for writing.
    fn write(&self) -> RwLockWriteGuard<'_, CachedDuties> {
        self.0.write()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::{CommitteeIndex, PublicKeyBytes};

    fn duties(root: u8, slots: &[u64]) -> AttesterDuties {
        let duty = |slot: &u64| AttesterDuty {
            public_key: PublicKeyBytes([1; 48]),
            validator_index: ValidatorIndex(*slot),
            slot: Slot(*slot),
            committee_index: CommitteeIndex(0),
            committee_length: 1,
            committees_at_slot: 1,
            validator_committee_index: 0,
        };
        AttesterDuties {
            dependent_root: Root::repeat_byte(root),
            execution_optimistic: false,
            duties: slots.iter().map(duty).collect(),
        }
    }

    fn head(previous: u8, current: u8) -> Head {
        Head {
            slot: Slot(8),
            block: Root::repeat_byte(9),
            epoch_transition: false,
            previous_duty_dependent_root: Root::repeat_byte(previous),
            current_duty_dependent_root: Root::repeat_byte(current),
            execution_optimistic: false,
        }
    }

    #[test]
    fn a_page_holds_for_its_validators_and_its_chain_and_stays_until_the_new_one_comes() {
        let duty_cache = DutyCache::default();
        let indices = BTreeSet::from([ValidatorIndex(8)]);
        duty_cache.put_attesters(Epoch(1), indices.clone(), duties(1, &[8, 9]));
        assert!(duty_cache.has_attesters(Epoch(1), &indices, CachePolicy::Exactly));
        assert!(!duty_cache.has_attesters(
            Epoch(1),
            &BTreeSet::from([ValidatorIndex(8), ValidatorIndex(9)]),
            CachePolicy::Exactly
        ));
        assert!(duty_cache.invalidate(Epoch(1), &head(1, 2)).is_empty());
        assert_eq!(duty_cache.invalidate(Epoch(1), &head(2, 2)), BTreeSet::from([Epoch(1)]));
        assert!(duty_cache.invalidate(Epoch(1), &head(2, 2)).is_empty(), "told once");
        assert!(!duty_cache.has_attesters(Epoch(1), &indices, CachePolicy::Exactly));
        assert_eq!(duty_cache.attester_duties(Epoch(1), Slot(9)).len(), 1);
        duty_cache.put_attesters(Epoch(1), indices.clone(), duties(2, &[8]));
        assert!(duty_cache.has_attesters(Epoch(1), &indices, CachePolicy::Exactly));
        assert!(duty_cache.attester_duties(Epoch(1), Slot(9)).is_empty());
    }

    #[test]
    fn payload_duties_may_depend_on_the_last_block_before_their_epoch() {
        let cache = DutyCache::default();
        let dependent_root = Root::repeat_byte(2);
        let duties = PtcDuties { dependent_root, execution_optimistic: false, duties: Vec::new() };
        cache.put_ptc_duties(Epoch(1), IndexSet::new(), duties);
        assert!(cache.invalidate(Epoch(1), &head(1, 2)).is_empty());
        assert_eq!(cache.invalidate(Epoch(1), &head(1, 3)), BTreeSet::from([Epoch(1)]));
    }

    fn proposals(root: u8, slot: u64) -> ProposerDuties {
        let duty = ProposerDuty {
            public_key: PublicKeyBytes([1; 48]),
            validator_index: ValidatorIndex(5),
            slot: Slot(slot),
        };
        ProposerDuties {
            dependent_root: Root::repeat_byte(root),
            execution_optimistic: false,
            duties: vec![duty],
        }
    }

    #[test]
    fn proposals_are_of_the_whole_chain_and_go_stale_too() {
        let duty_cache = DutyCache::default();
        assert_eq!(duty_cache.is_proposer(Epoch(1), Slot(9), ValidatorIndex(5)), None);
        duty_cache.put_proposers(Epoch(1), proposals(1, 9));
        let proposes = |slot, index| duty_cache.is_proposer(Epoch(1), Slot(slot), ValidatorIndex(index));
        assert_eq!((proposes(9, 5), proposes(9, 6), proposes(10, 5)), (Some(true), Some(false), Some(false)));
        assert!(duty_cache.invalidate(Epoch(1), &head(7, 1)).is_empty());
        assert!(duty_cache.invalidate(Epoch(1), &head(1, 7)).is_empty(), "the lookahead of Fulu");
        assert_eq!(duty_cache.invalidate(Epoch(1), &head(7, 8)), BTreeSet::from([Epoch(1)]));
        assert!(
            !duty_cache.has_proposers(Epoch(1)) && duty_cache.proposer_duties(Epoch(1), Slot(9)).len() == 1
        );
    }

    /// Their dependent root may be the head at the time of the question, which every block replaces.
    #[test]
    fn the_next_epochs_proposals_go_stale_with_a_reorg_and_not_with_a_block() {
        let duty_cache = DutyCache::default();
        assert!(duty_cache.invalidate(Epoch(1), &head(1, 2)).is_empty());
        duty_cache.put_proposers(Epoch(2), proposals(5, 16));
        assert!(duty_cache.invalidate(Epoch(1), &head(1, 2)).is_empty());
        assert_eq!(duty_cache.invalidate(Epoch(1), &head(1, 3)), BTreeSet::from([Epoch(2)]));
        assert!(!duty_cache.has_proposers(Epoch(2)));
    }

    #[test]
    fn seats_are_known_by_period() {
        let duty_cache = DutyCache::default();
        let duty = SyncDuty {
            public_key: PublicKeyBytes([1; 48]),
            validator_index: ValidatorIndex(5),
            seats: vec![3],
        };
        duty_cache.put_sync_duties(2, BTreeSet::from([ValidatorIndex(5), ValidatorIndex(6)]), vec![duty]);
        let sits = |period, index| duty_cache.is_in_sync_committee(period, ValidatorIndex(index));
        assert!(sits(2, 5) && !sits(2, 6) && !sits(1, 5));
    }

    #[test]
    fn old_epochs_leave() {
        let duty_cache = DutyCache::default();
        for epoch in 0..6 {
            duty_cache.put_attesters(Epoch(epoch), BTreeSet::new(), duties(1, &[epoch * 8]));
        }
        let kept: Vec<_> = (0..6)
            .filter(|epoch| duty_cache.has_attesters(Epoch(*epoch), &BTreeSet::new(), CachePolicy::Exactly))
            .collect();
        assert_eq!(kept, [3, 4, 5]);
    }
}
