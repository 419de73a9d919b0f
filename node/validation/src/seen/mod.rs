//! The messages seen so far, by signer and by forwarder.
//!
//! Kept per forwarding peer and message id, as in the reference, and once more per message id alone: of two versions of a message the one that came
//! first counts, and the other is not passed on. Peers that reject a second version would take us for its author.
//!
//! Bounds, of each of the two memories. A signer's history holds `SLOTS_PER_EPOCH + 2` slots, and two more across forwarders; a slot pushes out the one that many slots before it. An entry
//! (forwarder and message id) is dropped when nothing was committed to it for that many slots, and the longest unused
//! entries are dropped while there are more than [`SeenState::MAX_SLOT_STATES`] slot states in all. Preferences are about the slots of two
//! epochs, and an epoch more of them is kept. When the clock is set back, entries about slots that are now to come are dropped. What is forgotten
//! makes the rules lenient and never punishes anyone.

mod signer;
mod update;

use std::hash::Hash;

use lru::LruCache;
use types::{MessageId, OperatorId, Slot};

use self::signer::SignerHistory;
pub(crate) use self::signer::{BuilderMessage, Observation, Phase};
pub use self::update::Update;
use crate::inbound::PeerKey;
use crate::refusal::Refusal;

pub(crate) type Key = (PeerKey, MessageId);

/// The memory behind the rules on repetition, order and number. Owned by the caller, changed only by
/// [`SeenState::commit`].
#[derive(Debug)]
pub struct SeenState {
    forwarded: Memory<Key>,
    /// Across all forwarders.
    by_id: Memory<MessageId>,
}

#[derive(Debug)]
struct Memory<K: Hash + Eq> {
    slots_kept: u64,
    slots_kept_ahead: u64,
    max_slot_states: usize,
    /// In the order of their last commits.
    entries: LruCache<K, Entry>,
    slot_states: usize,
}

#[derive(Debug)]
struct Entry {
    /// The wall-clock slot of the last commit.
    used_at: Slot,
    /// Slots that are kept of it.
    slots_kept: u64,
    /// At most a committee.
    signers: Vec<(OperatorId, SignerHistory)>,
}

impl Entry {
    fn slot_states(&self) -> usize {
        self.signers.iter().map(|(_, history)| history.len()).sum()
    }

    fn history(&self, signer: OperatorId) -> Option<&SignerHistory> {
        self.signers.iter().find(|(of, _)| *of == signer).map(|(_, history)| history)
    }

    /// Takes in what a signer did; true if that is the first of it in this slot and pushes nothing out.
    fn record(&mut self, signer: OperatorId, update: &Update) -> bool {
        let slots_kept = self.slots_kept;
        if let Some((_, history)) = self.signers.iter_mut().find(|(of, _)| *of == signer) {
            return history.record(update, slots_kept);
        }
        // Most entries stay at one signer or at a whole committee.
        if self.signers.is_empty() {
            self.signers.reserve_exact(update.signers.len());
        }
        let mut history = SignerHistory::default();
        let is_added = history.record(update, slots_kept);
        self.signers.push((signer, history));
        is_added
    }
}

/// What was seen before a message, of its signers under its message id.
pub(crate) struct Before<'a> {
    entry: Option<&'a Entry>,
    by_id: Option<&'a Entry>,
    update: &'a Update,
}

impl<'a> Before<'a> {
    fn histories(&self) -> impl Iterator<Item = Option<&'a SignerHistory>> {
        let entry = self.entry;
        self.update.signers.iter().map(move |signer| entry?.history(*signer))
    }

    /// Rules 46 to 49 and 68: no signer repeats a step or goes back.
    pub(crate) fn step_is_new(&self) -> Result<(), Refusal> {
        let mut states = self.histories().flatten().filter_map(|history| history.at(self.update.slot));
        states.try_for_each(|state| state.admits(self.update))
    }

    /// Rules 51 and 66: no signer returns to an earlier slot, where duties come one after the other.
    pub(crate) fn slot_is_not_behind(&self) -> Result<(), Refusal> {
        let behind = |history: &SignerHistory| history.highest_slot() > self.update.slot;
        if !self.update.slots_may_overlap && self.histories().flatten().any(behind) {
            return Err(Refusal::SlotAlreadyAdvanced);
        }
        Ok(())
    }

    /// Rules 55 and 71: no signer has more duties in an epoch than there are.
    pub(crate) fn duty_is_within_limit(&self) -> Result<(), Refusal> {
        let Some(limit) = self.update.duty_limit else {
            return Ok(());
        };
        let count = |history: Option<&SignerHistory>| {
            history.map_or(1, |history| history.duties_with(self.update.slot, self.update.epoch))
        };
        if self.histories().any(|history| count(history) > limit) {
            return Err(Refusal::TooManyDuties);
        }
        Ok(())
    }

    /// Rules 48 and 68 once more: no signer repeats a step by way of another forwarder. Checked last, so that the reference's reasons take precedence.
    pub(crate) fn is_first_version(&self) -> Result<(), Refusal> {
        let by_id = self
            .by_id
            .into_iter()
            .flat_map(|by_id| self.update.signers.iter().filter_map(|one| by_id.history(*one)));
        by_id
            .filter_map(|history| history.at(self.update.slot))
            .try_for_each(|state| state.admits_from_any_forwarder(self.update))
    }

    /// All of them, in their order.
    fn still_holds(&self) -> Result<(), Refusal> {
        match &self.update.observation {
            Observation::Consensus { .. } => {
                self.step_is_new()?;
                self.slot_is_not_behind()?;
            }
            Observation::PartialSignatures(_) | Observation::BuilderRoots { .. } => {
                self.slot_is_not_behind()?;
                self.step_is_new()?;
            }
        }
        self.duty_is_within_limit()?;
        self.is_first_version()
    }
}

impl SeenState {
    /// Slot states kept at most, some 200 bytes each: twice what a node on every subnet of the main network sees in the slots that are kept. Half as
    /// many are kept whoever forwarded them.
    pub const MAX_SLOT_STATES: usize = 1 << 20;

    /// An empty memory for a network with this many slots in an epoch.
    #[must_use]
    pub fn new(slots_per_epoch: u64) -> Self {
        Self::bounded(slots_per_epoch, Self::MAX_SLOT_STATES)
    }

    /// As [`Self::new`], with a bound of its own.
    #[must_use]
    pub fn bounded(slots_per_epoch: u64, max_slot_states: usize) -> Self {
        Self {
            forwarded: Memory::bounded(slots_per_epoch, 2, max_slot_states),
            // A committee's message is taken from just before its slot until `SLOTS_PER_EPOCH + 2` slots after. With fewer here, a late one would push out the present slot.
            by_id: Memory::bounded(slots_per_epoch, 4, max_slot_states / 2),
        }
    }

    /// Entries (forwarder and message id) in memory.
    #[must_use]
    pub fn len(&self) -> usize {
        self.forwarded.entries.len()
    }

    /// Whether nothing has been seen.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.forwarded.entries.is_empty()
    }

    /// Slot states in memory, by forwarder.
    #[must_use]
    pub const fn slot_states(&self) -> usize {
        self.forwarded.slot_states
    }

    #[cfg(test)]
    pub(crate) fn recount(&self) -> [(usize, usize); 2] {
        [self.forwarded.recount(), self.by_id.recount()]
    }

    /// What was seen before a message.
    pub(crate) fn before<'a>(&'a self, update: &'a Update) -> Before<'a> {
        let (entry, by_id) =
            (self.forwarded.entries.peek(&update.key), self.by_id.entries.peek(&update.key.1));
        Before { entry, by_id, update }
    }

    /// Remembers an accepted message, unless another one came in between that makes it break a rule after all. `now` is
    /// the slot of the wall clock.
    ///
    /// # Errors
    /// The rule it breaks now; nothing of it is remembered then.
    pub fn commit(&mut self, update: &Update, now: Slot) -> Result<(), Refusal> {
        self.forwarded.forget_the_future(now);
        self.by_id.forget_the_future(now);
        self.before(update).still_holds()?;
        self.forwarded.keep(&update.key, update, now);
        if !update.is_decided() {
            self.by_id.keep(&update.key.1, update, now);
        }
        Ok(())
    }
}

impl<K: Hash + Eq + Clone> Memory<K> {
    fn bounded(slots_per_epoch: u64, extra_slots: u64, max_slot_states: usize) -> Self {
        Self {
            slots_kept: slots_per_epoch.saturating_add(extra_slots),
            slots_kept_ahead: slots_per_epoch.saturating_mul(2).saturating_add(extra_slots),
            max_slot_states,
            entries: LruCache::unbounded(),
            slot_states: 0,
        }
    }

    /// What is counted, and what there is.
    #[cfg(test)]
    fn recount(&self) -> (usize, usize) {
        (self.slot_states, self.entries.iter().map(|(_, entry)| entry.slot_states()).sum())
    }

    fn keep(&mut self, key: &K, update: &Update, now: Slot) {
        self.apply(key, update, now);
        self.evict(now);
    }

    fn apply(&mut self, key: &K, update: &Update, now: Slot) {
        let slots_kept = if update.is_ahead { self.slots_kept_ahead } else { self.slots_kept };
        let empty = || Entry { used_at: now, slots_kept, signers: Vec::new() };
        let entry = self.entries.get_or_insert_mut_ref(key, empty);
        entry.used_at = now;
        for signer in &update.signers {
            let is_added = entry.record(*signer, update);
            self.slot_states = self.slot_states.saturating_add(usize::from(is_added));
        }
    }

    /// Signers whose clocks were ahead together with ours would be refused until those slots are over, and have their duties counted twice.
    fn forget_the_future(&mut self, now: Slot) {
        // Two threads may commit around the start of a slot.
        let is_future = |slot: Slot| slot > now.next();
        if !self.entries.peek_mru().is_some_and(|(_, newest)| is_future(newest.used_at)) {
            return;
        }
        self.entries.retain(|_, entry| {
            let is_invented = is_future(entry.used_at)
                && entry.signers.iter().any(|(_, history)| is_future(history.highest_slot()));
            if is_invented {
                self.slot_states = self.slot_states.saturating_sub(entry.slot_states());
            }
            entry.used_at = entry.used_at.min(now);
            !is_invented
        });
    }

    /// Drops what is too old or too much, the longest unused first; never what was just committed.
    fn evict(&mut self, now: Slot) {
        while self.entries.len() > 1 {
            let Some((_, oldest)) = self.entries.peek_lru() else {
                return;
            };
            let expired = now.checked_since(oldest.used_at).is_some_and(|age| age > oldest.slots_kept);
            if !expired && self.slot_states <= self.max_slot_states {
                return;
            }
            self.slot_states = self.slot_states.saturating_sub(oldest.slot_states());
            self.entries.pop_lru();
        }
    }
}
