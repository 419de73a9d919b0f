//! Defines a committee's health, and when its problems count as the node's
//! (`decisions/0153-a-committees-health.md`).
//!
//! A live operator sends a message for every attestation of its committee. So a committee is measured by its
//! duties, not by time alone, and a verdict holds until the next duty: a validator has one per epoch.

mod all;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;

use types::{Address, CommitteeId, OperatorId, Slot, Thresholds};

pub use self::all::Committees;

/// Slots that an operator may always be silent for: a node that starts, ours or theirs, needs time to find
/// its peers.
const GRACE_SLOTS: u64 = 8;
/// Undecided attestations that span this many slots are not just bad luck. The last of them is judged two
/// slots later.
const UNDECIDED_SLOTS: u64 = 6;
/// Owners that a sentence names.
const NAMED_OWNERS: usize = 2;

types::named_enum! {
    /// A committee's state, the worst last.
    #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum State {
        /// It has no active validator, so it needs no quorum.
        Idle => "idle",
        /// Too few duties have been observed to judge the committee.
        #[default]
        Unknown => "unknown",
        /// It decides, with a spare operator.
        Working => "working",
        /// It reaches consensus, but has no operator to spare.
        NeedsEveryone => "needs_everyone",
        /// Too few operators are heard, but this node may be missing messages.
        NotHeard => "not_heard",
        /// A quorum is heard, but never decides.
        NeverDecides => "never_decides",
        /// Too many of its operators are silent.
        NoQuorum => "no_quorum",
    }
}

impl State {
    /// Whether consensus succeeds.
    #[must_use]
    pub const fn works(self) -> bool {
        matches!(self, Self::Working | Self::NeedsEveryone)
    }

    /// Whether consensus surely fails.
    #[must_use]
    pub const fn is_dead(self) -> bool {
        matches!(self, Self::NeverDecides | Self::NoQuorum)
    }

    /// Whether its duties fail at this node, whatever the cause.
    #[must_use]
    pub const fn is_failing(self) -> bool {
        self.is_dead() || matches!(self, Self::NotHeard)
    }
}

/// This node's observations of a committee with recent duties.
#[derive(Debug, Clone, Default)]
pub struct Evidence {
    /// Slot of the first observed duty.
    pub first: Slot,
    /// Slot of each operator's latest committee duty message. Other messages do not count: one that cannot
    /// attest may still register.
    pub heard: BTreeMap<OperatorId, Slot>,
    /// Slot of each operator's first message after its last outage.
    pub returned: BTreeMap<OperatorId, Slot>,
    /// The first duty that each operator sent no message for.
    pub missed: BTreeMap<OperatorId, Slot>,
    /// Slot of the latest attestation known to be decided.
    pub decided: Option<Slot>,
    /// Slots of the first and last later attestation that stayed undecided though this node took part.
    pub undecided: Option<(Slot, Slot)>,
    /// The last slot in which this node may have missed messages.
    pub deaf_at: Option<Slot>,
}

impl Evidence {
    /// Whether an operator whose last message was for slot `newest` has sent none for duties from `due` on,
    /// and its grace period is over.
    #[must_use]
    pub fn is_silent(&self, newest: Option<&Slot>, due: Slot, now: Slot) -> bool {
        newest.is_none_or(|slot| *slot < due)
            && newest.unwrap_or(&self.first).saturating_add(GRACE_SLOTS) <= now
    }

    /// Whether silent operators cost the quorum while this node still heard another operator, and so was not
    /// cut off itself.
    #[must_use]
    pub fn saw_quorum_end(&self, members: &[OperatorId], own: Option<OperatorId>) -> bool {
        let others = || members.iter().filter(|member| Some(**member) != own);
        let last_word = |member| self.heard.get(member).copied().unwrap_or(self.first);
        let newest = others().map(last_word).max().unwrap_or_default();
        let gone =
            others().filter(|member| last_word(member).saturating_add(GRACE_SLOTS / 2) <= newest).count();
        members.len().saturating_sub(gone) < Thresholds::of_size(members.len()).quorum_len()
    }

    /// Records an operator's message for a committee duty.
    pub fn hear(&mut self, operator: OperatorId, slot: Slot) {
        let newest = self.heard.get(&operator).copied();
        if newest.is_none_or(|newest| newest.saturating_add(GRACE_SLOTS / 2) < slot) {
            self.returned.insert(operator, slot);
        }
        self.heard.insert(operator, newest.map_or(slot, |newest| newest.max(slot)));
    }

    /// Records a decision. A late one clears only attestations up to its slot.
    pub fn decide(&mut self, slot: Slot) {
        self.decided = self.decided.max(Some(slot));
        let later = self.undecided.filter(|(_, last)| *last > slot);
        self.undecided = later.map(|(first, last)| (if first > slot { first } else { last }, last));
    }

    /// Records a late, undecided attestation.
    pub fn fail_to_decide(&mut self, slot: Slot) {
        if Some(slot) > self.decided {
            let (first, last) = self.undecided.unwrap_or((slot, slot));
            self.undecided = Some((first.min(slot), last.max(slot)));
        }
    }

    /// Returns the committee's health in slot `now`. `due` is the second-to-last finished duty, if any: one
    /// may be missed by chance. The `own` operator is never silent; its problems are the node's.
    #[must_use]
    pub fn judge(
        &self,
        members: &[OperatorId],
        own: Option<OperatorId>,
        due: Option<Slot>,
        now: Slot,
    ) -> Health {
        let (mut present, mut silent) = (BTreeMap::new(), BTreeMap::new());
        for member in members.iter().copied() {
            if Some(member) == own {
                present.insert(member, self.first);
            } else if let Some(due) = due.filter(|due| self.is_silent(self.heard.get(&member), *due, now)) {
                silent.insert(member, self.missed.get(&member).copied().unwrap_or(due));
            } else if let Some(slot) = self.heard.get(&member) {
                present.insert(member, *self.returned.get(&member).unwrap_or(slot));
            }
        }
        let quorum = Thresholds::of_size(members.len()).quorum_len();
        let last_word = silent.keys().filter_map(|member| self.heard.get(member)).max();
        let mut since = *last_word.unwrap_or(&self.first);
        let state = if members.len().saturating_sub(silent.len()) < quorum {
            // Duties during which we missed messages say nothing about the others.
            if self.deaf_at.is_some_and(|deaf| Some(deaf) >= due || deaf.saturating_add(GRACE_SLOTS) > now) {
                return Health { state: State::NotHeard, since, ..Health::default() };
            }
            State::NoQuorum
        } else if let Some(first) = self.stuck_since(members, own, quorum) {
            since = first;
            State::NeverDecides
        } else if self.decided.is_none() || present.len() < quorum {
            State::Unknown
        } else if present.len() == quorum {
            State::NeedsEveryone
        } else {
            State::Working
        };
        let signed = |count: usize| i64::try_from(count).unwrap_or(i64::MAX);
        let spare = (state != State::Unknown).then(|| signed(present.len()).saturating_sub(signed(quorum)));
        let absent = self.absent_from_last_duty(present.keys().copied().filter(|one| Some(*one) != own), now);
        Health { state, present, silent, absent, spare, since }
    }

    /// Those of `others` that sent nothing for the last duty that one of them did. For this slot's duty,
    /// messages may still come.
    fn absent_from_last_duty(&self, others: impl Iterator<Item = OperatorId>, now: Slot) -> Vec<OperatorId> {
        let last = self.heard.values().max().map(|newest| now.saturating_sub(1).min(*newest));
        others.filter(|other| self.heard.get(other).copied() < last).collect()
    }

    /// The first undecided attestation's slot, if there are too many. A quorum must have been heard to the
    /// end: operators that just went down also leave attestations undecided before they count as silent.
    fn stuck_since(&self, members: &[OperatorId], own: Option<OperatorId>, quorum: usize) -> Option<Slot> {
        let (first, last) = self.undecided?;
        let enough = first.saturating_add(UNDECIDED_SLOTS);
        let spoke =
            members.iter().filter(|member| Some(**member) == own || self.heard.get(*member) >= Some(&enough));
        (last >= enough && spoke.count() >= quorum).then_some(first)
    }
}

/// A committee's health. Displays as a short phrase.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Health {
    /// Current state.
    pub state: State,
    /// Participating operators, each with the first slot after its last outage. Soon after startup, one may
    /// be neither here nor silent.
    pub present: BTreeMap<OperatorId, Slot>,
    /// Silent operators, each with the first duty that it missed. Empty while this node may be missing
    /// messages.
    pub silent: BTreeMap<OperatorId, Slot>,
    /// Participating operators that missed the last duty, and do not count as silent yet.
    pub absent: Vec<OperatorId>,
    /// Participating operators beyond the quorum, if known.
    pub spare: Option<i64>,
    /// Slot of a silent operator's last message or first undecided duty.
    pub since: Slot,
}

fn join_with<T: ToString>(items: impl IntoIterator<Item = T>, by: &str) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(by)
}

impl fmt::Display for Health {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let since = self.since;
        match self.state {
            State::Idle => f.write_str("no active validator")?,
            State::Unknown => f.write_str("not known yet: too few duties to judge by")?,
            State::Working if self.spare == Some(1) => f.write_str("1 operator to spare")?,
            State::Working => write!(f, "{} operators to spare", self.spare.unwrap_or_default())?,
            State::NeedsEveryone => f.write_str("no operator to spare")?,
            State::NotHeard => write!(f, "no known quorum: this node may be deaf to it since slot {since}")?,
            State::NeverDecides => write!(f, "a quorum that never decides: no agreement since slot {since}")?,
            State::NoQuorum => f.write_str("no quorum")?,
        }
        if self.silent.is_empty() {
            return Ok(());
        }
        let noun = if self.silent.len() == 1 { "operator" } else { "operators" };
        let silent = join_with(self.silent.keys(), ", ");
        if self.state == State::NeverDecides {
            write!(f, ", and no messages from {noun} {silent}")
        } else {
            write!(f, ": no messages from {noun} {silent} since slot {since}")
        }
    }
}

/// A committee of this node. Displays as a sentence for the status and log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Committee {
    /// Its id.
    pub id: CommitteeId,
    /// Its operators, ascending.
    pub operators: Vec<OperatorId>,
    /// Its validators' owners, the one with the most validators first.
    pub owners: Vec<Address>,
    /// How many validators it runs.
    pub validators: u32,
    /// Whether `committees.acknowledged` names it.
    pub is_acknowledged: bool,
    /// Its health.
    pub health: Health,
}

impl Committee {
    /// Silent operators.
    #[must_use]
    pub fn silent(&self) -> Vec<OperatorId> {
        self.health.silent.keys().copied().collect()
    }

    /// Whether it is acknowledged as dead and not seen to work. It is then listed, but has no other effect.
    #[must_use]
    pub const fn is_excused(&self) -> bool {
        self.is_acknowledged && !self.health.state.works()
    }

    /// Whether duty failures are expected.
    #[must_use]
    pub const fn is_written_off(&self) -> bool {
        self.health.state.is_dead() || self.is_excused()
    }
}

impl fmt::Display for Committee {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { id, validators, health, .. } = self;
        let operators = join_with(&self.operators, "-");
        write!(f, "committee {id} ({validators} validators) has {health}; it is {operators}")?;
        if !self.owners.is_empty() {
            let named = self.owners.iter().take(NAMED_OWNERS).map(|owner| format!("{owner:#x}"));
            write!(f, ", used by {}", join_with(named, ", "))?;
        }
        match self.owners.len().saturating_sub(NAMED_OWNERS) {
            0 => Ok(()),
            more => write!(f, " and {more} more"),
        }
    }
}
