//! The seen state: one short [note](note) per accepted message, grouped by message ID.
//!
//! ssv 2.3's rules compare messages from the same peer. One more rule covers all peers: of two versions
//! of a message, the first counts and the other is not relayed, because peers that reject a second version
//! would blame us.
//!
//! Message IDs, forwarders and roots are stored as fingerprints (hashes) under a key that never leaves the
//! process. Nobody can force a collision, and a chance one only ignores a message or relays a duplicate: no
//! seen-state rule penalises a peer.
//!
//! **Bounds.** A note is kept for two epochs and four slots: a message counts against its epoch's duties,
//! whose messages arrive for one more epoch, and preferences are sent as far ahead. The oldest notes are
//! evicted early at [`SeenState::MAX_SLOT_STATES`], and those of the lowest slots when a message ID has
//! [`MAX_NOTES_PER_ID`]. When the clock is set back, notes on slots now in the future are dropped. Eviction
//! only makes the rules more lenient.

mod before;
mod note;
mod update;

use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};
use std::hash::{BuildHasher, RandomState};

use types::Slot;

pub(crate) use self::before::EarlierMessages;
use self::note::{Note, saturate_u32};
pub use self::update::Update;
pub(crate) use self::update::{BuilderMessage, Observation, Phase};
use crate::refusal::Result;

/// Max notes per message ID: four times what a committee of 13 sends. They are searched and moved under the
/// caller's lock.
const MAX_NOTES_PER_ID: usize = 1 << 14;
/// Message IDs whose expired notes one commit prunes. A commit adds at most one ID, so pruning keeps up and
/// never takes long.
const PRUNED_PER_COMMIT: usize = 4;

/// Accepted messages, for the rules on repeats, order and count. The caller owns it; only
/// [`SeenState::commit`] changes it.
#[derive(Debug)]
pub struct SeenState {
    slots_per_epoch: u64,
    max_notes: usize,
    /// Hash key for fingerprints.
    key: RandomState,
    /// Keyed by the message ID's hash.
    histories: HashMap<u64, History>,
    notes: usize,
    /// The message IDs that got notes in each wall-clock slot, oldest first: the order of eviction.
    noted: VecDeque<(u32, VecDeque<u64>)>,
}

/// The notes of one message ID.
#[derive(Debug, Default)]
struct History {
    /// Sorted by slot, then by arrival. Never empty.
    notes: Vec<Note>,
    /// The last slot that lists this ID in [`SeenState::noted`].
    listed_at: Option<u32>,
}

impl History {
    /// Capacity to add at a time. Small, since most message IDs have a few notes from each of four signers.
    const fn spare_capacity(&self) -> usize {
        (self.notes.len() / 8).saturating_add(4)
    }

    fn add(&mut self, note: Note) {
        if self.notes.len() >= MAX_NOTES_PER_ID {
            self.notes.drain(..MAX_NOTES_PER_ID / 8);
        }
        if self.notes.len() == self.notes.capacity() {
            self.notes.reserve_exact(self.spare_capacity());
        }
        self.notes.insert(self.notes.partition_point(|other| other.slot <= note.slot), note);
    }

    /// Returns removal count.
    fn retain(&mut self, is_kept: impl FnMut(&mut Note) -> bool) -> usize {
        let before = self.notes.len();
        self.notes.retain_mut(is_kept);
        if self.notes.capacity() > self.notes.len().saturating_add(self.spare_capacity()) {
            self.notes.shrink_to_fit();
        }
        before.saturating_sub(self.notes.len())
    }
}

impl SeenState {
    /// Max messages remembered, about 40 bytes each: 1.5 times what a node on every mainnet subnet accepts
    /// during the slots that are kept.
    pub const MAX_SLOT_STATES: usize = 3 << 20;

    /// Creates an empty seen state with the default size limit.
    #[must_use]
    pub fn new(slots_per_epoch: u64) -> Self {
        Self::bounded(slots_per_epoch, Self::MAX_SLOT_STATES)
    }

    /// Like [`Self::new`], with a custom limit.
    #[must_use]
    pub fn bounded(slots_per_epoch: u64, max_slot_states: usize) -> Self {
        Self {
            slots_per_epoch,
            max_notes: max_slot_states,
            key: RandomState::new(),
            histories: HashMap::new(),
            notes: 0,
            noted: VecDeque::new(),
        }
    }

    /// Number of message IDs.
    #[must_use]
    pub fn len(&self) -> usize {
        self.histories.len()
    }

    /// Whether nothing has been seen.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.histories.is_empty()
    }

    /// Number of messages.
    #[must_use]
    pub const fn slot_states(&self) -> usize {
        self.notes
    }

    /// Looks up the earlier messages.
    pub(crate) fn before<'a>(&'a self, update: &'a Update) -> EarlierMessages<'a> {
        self.before_in(self.key.hash_one(update.id), update)
    }

    fn before_in<'a>(&'a self, id: u64, update: &'a Update) -> EarlierMessages<'a> {
        let notes = self.histories.get(&id).map_or(&[][..], |history| &history.notes);
        EarlierMessages::new(notes, update, &self.key, self.slots_per_epoch)
    }

    /// Records an accepted message, unless one committed since its validation makes it break a rule. `now` is
    /// the wall-clock slot.
    ///
    /// # Errors
    /// The rule that the message now breaks; nothing is recorded then.
    pub fn commit(&mut self, update: &Update, now: Slot) -> Result<()> {
        let now = self.follow_clock(saturate_u32(now.get()));
        self.evict(now);
        let id = self.key.hash_one(update.id);
        let before = self.before_in(id, update);
        before.recheck()?;
        let (first, more) = before.notes_to_store(now);
        let history = self.histories.entry(id).or_default();
        let others = self.notes.saturating_sub(history.notes.len());
        first.into_iter().chain(more).for_each(|note| history.add(note));
        self.notes = others.saturating_add(history.notes.len());
        if history.listed_at.replace(now) != Some(now) {
            match self.noted.back_mut() {
                Some((at, ids)) if *at == now => ids.push_back(id),
                last => {
                    last.into_iter().for_each(|(_, ids)| ids.shrink_to_fit());
                    self.noted.push_back((now, VecDeque::from([id])));
                }
            }
        }
        Ok(())
    }

    /// Returns the slot to record a commit in. One slot back is a race of two threads; more means the clock
    /// was set back.
    fn follow_clock(&mut self, now: u32) -> u32 {
        let latest = self.noted.back().map_or(now, |(at, _)| *at);
        if latest <= now.saturating_add(1) {
            return latest.max(now);
        }
        // Otherwise signers whose clocks were ahead like ours would be refused until those slots pass.
        let is_future = |slot: u32| slot > now.saturating_add(1);
        self.histories.retain(|_, history| {
            let gone = history.retain(|note| {
                let is_invented = is_future(note.at) && is_future(note.slot);
                note.at = note.at.min(now);
                !is_invented
            });
            self.notes = self.notes.saturating_sub(gone);
            history.listed_at = None;
            !history.notes.is_empty()
        });
        self.noted.iter_mut().for_each(|(at, _)| *at = now.min(*at));
        now
    }

    /// Evicts some expired notes, and any over the limit.
    fn evict(&mut self, now: u32) {
        let slots_kept = saturate_u32(self.slots_per_epoch.saturating_mul(2).saturating_add(4));
        for turn in 0.. {
            let Some((at, ids)) = self.noted.front_mut() else { return };
            let at = *at;
            let is_due = turn < PRUNED_PER_COMMIT && now.saturating_sub(at) > slots_kept;
            if !is_due && self.notes < self.max_notes {
                return;
            }
            let id = ids.pop_front();
            if ids.is_empty() {
                self.noted.pop_front();
            }
            if let Some(Entry::Occupied(mut history)) = id.map(|id| self.histories.entry(id)) {
                self.notes = self.notes.saturating_sub(history.get_mut().retain(|note| note.at > at));
                if history.get().notes.is_empty() {
                    history.remove();
                }
            }
        }
    }
}

#[cfg(test)]
impl SeenState {
    /// Counts the notes, ignoring the cached count.
    pub(crate) fn recount(&self) -> usize {
        self.histories.values().map(|history| history.notes.len()).sum()
    }

    /// Heap memory in use, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        let table = self.histories.capacity().next_power_of_two() * (size_of::<(u64, History)>() + 1);
        let notes = self.histories.values().map(|history| history.notes.capacity() * size_of::<Note>());
        table + notes.sum::<usize>() + self.noted.iter().map(|(_, ids)| ids.capacity() * 8).sum::<usize>()
    }
}
