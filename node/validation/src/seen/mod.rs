//! The messages seen so far: one short [note](note) for each that was accepted, under its message id.
//!
//! The reference's rules look at what the same peer forwarded. One more looks at all forwarders: of two versions of a message the one that came
//! first counts, and the other is not passed on. Peers that reject a second version would take us for its author.
//!
//! Message ids, forwarders and roots are kept as fingerprints, under a key that never leaves the process. Nobody can aim for a collision, and one
//! by chance has a message ignored or a repetition passed on: no rule on what was seen punishes anyone.
//!
//! **Bounds.** A note is kept for two epochs and four slots: a message counts against the duties of its epoch, whose last slot is spoken of for
//! an epoch more, and preferences are sent as far ahead. The oldest notes go sooner while there are [`SeenState::MAX_SLOT_STATES`], and those of the
//! lowest slots while a message id has [`MAX_OF_AN_ID`]. When the clock is set back, notes about slots that are now to come are dropped. What is
//! forgotten makes the rules lenient.

mod before;
mod note;
mod update;

use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};
use std::hash::{BuildHasher, RandomState};

use types::Slot;

pub(crate) use self::before::Before;
use self::note::{Note, short};
pub use self::update::Update;
pub(crate) use self::update::{BuilderMessage, Observation, Phase};
use crate::refusal::Result;

/// Notes of one message id: four times what a committee of thirteen says. They are searched and moved under the caller's lock.
const MAX_OF_AN_ID: usize = 1 << 14;
/// Message ids of which one commit forgets what has expired. It adds one at most, so forgetting keeps up, and never takes long.
const FORGOTTEN_AT_ONCE: usize = 4;

/// The memory behind the rules on repetition, order and number. Owned by the caller, changed only by
/// [`SeenState::commit`].
#[derive(Debug)]
pub struct SeenState {
    slots_per_epoch: u64,
    max_notes: usize,
    /// The key of all fingerprints.
    key: RandomState,
    /// By the fingerprint of the message id.
    histories: HashMap<u64, History>,
    notes: usize,
    /// The message ids that got notes in each slot of the wall clock, the oldest first: the order of forgetting.
    noted: VecDeque<(u32, VecDeque<u64>)>,
}

/// What was accepted under one message id.
#[derive(Debug, Default)]
struct History {
    /// By their slots, and within one in the order of their coming. Never empty.
    notes: Vec<Note>,
    /// The last slot for which it stands in [`SeenState::noted`].
    listed_at: Option<u32>,
}

impl History {
    /// Room for so many more is taken at a time: most message ids have a few notes from each of four signers.
    const fn spare(&self) -> usize {
        (self.notes.len() / 8).saturating_add(4)
    }

    fn add(&mut self, note: Note) {
        if self.notes.len() >= MAX_OF_AN_ID {
            self.notes.drain(..MAX_OF_AN_ID / 8);
        }
        if self.notes.len() == self.notes.capacity() {
            self.notes.reserve_exact(self.spare());
        }
        self.notes.insert(self.notes.partition_point(|other| other.slot <= note.slot), note);
    }

    /// Returns how many went.
    fn retain(&mut self, is_kept: impl FnMut(&mut Note) -> bool) -> usize {
        let before = self.notes.len();
        self.notes.retain_mut(is_kept);
        if self.notes.capacity() > self.notes.len().saturating_add(self.spare()) {
            self.notes.shrink_to_fit();
        }
        before.saturating_sub(self.notes.len())
    }
}

impl SeenState {
    /// Messages remembered at most, some 40 bytes each: half as many again as a node on every subnet of the main network accepts in the slots that are kept.
    pub const MAX_SLOT_STATES: usize = 3 << 20;

    /// An empty memory for a network with this many slots in an epoch.
    #[must_use]
    pub fn new(slots_per_epoch: u64) -> Self {
        Self::bounded(slots_per_epoch, Self::MAX_SLOT_STATES)
    }

    /// As [`Self::new`], with a bound of its own.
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

    /// Message ids in memory.
    #[must_use]
    pub fn len(&self) -> usize {
        self.histories.len()
    }

    /// Whether nothing has been seen.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.histories.is_empty()
    }

    /// Messages in memory.
    #[must_use]
    pub const fn slot_states(&self) -> usize {
        self.notes
    }

    /// What was seen before a message.
    pub(crate) fn before<'a>(&'a self, update: &'a Update) -> Before<'a> {
        self.before_in(self.key.hash_one(update.id), update)
    }

    fn before_in<'a>(&'a self, id: u64, update: &'a Update) -> Before<'a> {
        let notes = self.histories.get(&id).map_or(&[][..], |history| &history.notes);
        Before::new(notes, update, &self.key, self.slots_per_epoch)
    }

    /// Remembers an accepted message, unless another one came in between that makes it break a rule after all. `now` is
    /// the slot of the wall clock.
    ///
    /// # Errors
    /// The rule it breaks now; nothing of it is remembered then.
    pub fn commit(&mut self, update: &Update, now: Slot) -> Result<()> {
        let now = self.follow_clock(short(now.get()));
        self.forget_the_old(now);
        let id = self.key.hash_one(update.id);
        let before = self.before_in(id, update);
        before.still_holds()?;
        let (first, more) = before.notes_of_it(now);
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

    /// The slot in which a commit counts. Two threads may commit around the start of a slot; a longer step back is the clock's.
    fn follow_clock(&mut self, now: u32) -> u32 {
        let latest = self.noted.back().map_or(now, |(at, _)| *at);
        if latest <= now.saturating_add(1) {
            return latest.max(now);
        }
        // Signers whose clocks were ahead together with ours would be refused until those slots are over.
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

    /// Drops some of what is too old, and what is too much.
    fn forget_the_old(&mut self, now: u32) {
        let slots_kept = short(self.slots_per_epoch.saturating_mul(2).saturating_add(4));
        for turn in 0.. {
            let Some((at, ids)) = self.noted.front_mut() else { return };
            let at = *at;
            let is_due = turn < FORGOTTEN_AT_ONCE && now.saturating_sub(at) > slots_kept;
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
    /// The notes that there are, whatever was counted.
    pub(crate) fn recount(&self) -> usize {
        self.histories.values().map(|history| history.notes.len()).sum()
    }

    /// What it has asked of the allocator.
    pub(crate) fn bytes(&self) -> usize {
        let table = self.histories.capacity().next_power_of_two() * (size_of::<(u64, History)>() + 1);
        let notes = self.histories.values().map(|history| history.notes.capacity() * size_of::<Note>());
        table + notes.sum::<usize>() + self.noted.iter().map(|(_, ids)| ids.capacity() * 8).sum::<usize>()
    }
}
