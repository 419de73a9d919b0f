//! The one definition of a committee's health, and of when its trouble is the node's (`decisions/0153-a-committees-health.md`).
//!
//! A living operator says something about every attestation of its committee. So a committee is measured by its duties, not by the clock alone,
//! and a verdict holds until the next duty: one validator has one in an epoch.

mod all;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;

use types::{Address, CommitteeId, OperatorId, Slot, Thresholds};

pub use self::all::Committees;

/// Slots that an operator may be silent whatever the duties are: a node that starts, ours or its own, needs some to find its peers.
const PATIENCE: u64 = 8;
/// Slots from the first to the last of the undecided attestations that are no bad luck any more. The last is judged two slots later.
const UNDECIDED: u64 = 6;
/// Owners that a sentence names.
const NAMED_OWNERS: usize = 2;

types::named_enum! {
    /// How a committee stands, the gravest last.
    #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum State {
        /// It has no active validator, so it needs no quorum.
        Idle => "idle",
        /// It has had too few duties since this node began to watch.
        #[default]
        Unknown => "unknown",
        /// It decides, and can lose an operator.
        Working => "working",
        /// It decides, and stops with the next operator that fails.
        NeedsEveryone => "needs_everyone",
        /// Too few of its operators are heard, but this node may be the deaf one.
        NotHeard => "not_heard",
        /// A quorum is heard, and agrees on nothing.
        NeverDecides => "never_decides",
        /// Too many of its operators are silent.
        NoQuorum => "no_quorum",
    }
}

impl State {
    /// The state of this name.
    #[must_use]
    pub fn parse(name: &str) -> Option<Self> {
        Self::from_name(name)
    }

    /// Whether it is known to decide.
    #[must_use]
    pub const fn works(self) -> bool {
        matches!(self, Self::Working | Self::NeedsEveryone)
    }

    /// Whether it is known to do nothing.
    #[must_use]
    pub const fn is_dead(self) -> bool {
        matches!(self, Self::NeverDecides | Self::NoQuorum)
    }

    /// Whether this node does no duties in it, whoever is the cause.
    #[must_use]
    pub const fn is_failing(self) -> bool {
        self.is_dead() || matches!(self, Self::NotHeard)
    }
}

/// What a node has seen of a committee that has had duties lately.
#[derive(Debug, Clone, Default)]
pub struct Evidence {
    /// The first duty since it is watched.
    pub first: Slot,
    /// The newest vote that each operator spoke about. Other messages do not count: registrations come also from one that cannot attest.
    pub heard: BTreeMap<OperatorId, Slot>,
    /// The first slot that each operator spoke about after its last pause.
    pub returned: BTreeMap<OperatorId, Slot>,
    /// The first duty that each operator has said nothing about.
    pub missed: BTreeMap<OperatorId, Slot>,
    /// The newest attestation that it is known to have decided.
    pub decided: Option<Slot>,
    /// The first and the last attestation since then that stayed undecided while this node did its part.
    pub undecided: Option<(Slot, Slot)>,
    /// The last slot in which this node may have missed what was said.
    pub deaf_at: Option<Slot>,
}

impl Evidence {
    /// Whether an operator whose last word was about `newest` has said nothing about the duties from slot `due` on, and patience is at an end.
    #[must_use]
    pub fn is_silent(&self, newest: Option<&Slot>, due: Slot, now: Slot) -> bool {
        newest.is_none_or(|slot| *slot < due) && newest.unwrap_or(&self.first).saturating_add(PATIENCE) <= now
    }

    /// Whether more operators fell silent than a quorum can spare, while this node went on hearing another. It was not deaf then.
    #[must_use]
    pub fn saw_quorum_end(&self, members: &[OperatorId], own: Option<OperatorId>) -> bool {
        let others = || members.iter().filter(|member| Some(**member) != own);
        let last_word = |member| self.heard.get(member).copied().unwrap_or(self.first);
        let newest = others().map(last_word).max().unwrap_or_default();
        let gone = others().filter(|member| last_word(member).saturating_add(PATIENCE / 2) <= newest).count();
        members.len().saturating_sub(gone) < Thresholds::of_size(members.len()).quorum_len()
    }

    /// Notes that an operator spoke about the vote of a slot.
    pub fn hear(&mut self, operator: OperatorId, slot: Slot) {
        let newest = self.heard.get(&operator).copied();
        if newest.is_none_or(|newest| newest.saturating_add(PATIENCE / 2) < slot) {
            self.returned.insert(operator, slot);
        }
        self.heard.insert(operator, newest.map_or(slot, |newest| newest.max(slot)));
    }

    /// Notes a decision. One that comes late clears only the attestations up to its own.
    pub fn decide(&mut self, slot: Slot) {
        self.decided = self.decided.max(Some(slot));
        let later = self.undecided.filter(|(_, last)| *last > slot);
        self.undecided = later.map(|(first, last)| (if first > slot { first } else { last }, last));
    }

    /// Notes an attestation that is late and undecided.
    pub fn fail_to_decide(&mut self, slot: Slot) {
        if Some(slot) > self.decided {
            let (first, last) = self.undecided.unwrap_or((slot, slot));
            self.undecided = Some((first.min(slot), last.max(slot)));
        }
    }

    /// The verdict in slot `now`. `due` is the last but one of the duties that are over, if there are two: one may be missed by bad luck.
    /// The `own` operator is never silent; its troubles are the node's.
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
            // A duty that passed while this node was deaf says nothing of the others.
            if self.deaf_at.is_some_and(|deaf| Some(deaf) >= due || deaf.saturating_add(PATIENCE) > now) {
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
        Health { state, present, silent, spare, since }
    }

    /// The first of the undecided attestations, if they are too many. A quorum must still have spoken at the end: operators that have just died
    /// leave attestations undecided too, before they count as silent.
    fn stuck_since(&self, members: &[OperatorId], own: Option<OperatorId>, quorum: usize) -> Option<Slot> {
        let (first, last) = self.undecided?;
        let enough = first.saturating_add(UNDECIDED);
        let spoke =
            members.iter().filter(|member| Some(**member) == own || self.heard.get(*member) >= Some(&enough));
        (last >= enough && spoke.count() >= quorum).then_some(first)
    }
}

/// The verdict on a committee. Shown, it is a few words.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Health {
    /// How it stands.
    pub state: State,
    /// The operators that take part, each with the first slot after its last pause. Soon after a start one may be neither here nor silent.
    pub present: BTreeMap<OperatorId, Slot>,
    /// The operators that do not, each with the first duty that it missed. None while this node may be the deaf one.
    pub silent: BTreeMap<OperatorId, Slot>,
    /// Operators that take part beyond the quorum, if that is known.
    pub spare: Option<i64>,
    /// The last word of a silent operator, or the first undecided attestation.
    pub since: Slot,
}

fn joined<T: ToString>(items: impl IntoIterator<Item = T>, by: &str) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(by)
}

impl fmt::Display for Health {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let since = self.since;
        match self.state {
            State::Idle => f.write_str("no active validator")?,
            State::Unknown => f.write_str("too few duties to judge by")?,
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
        let silent = joined(self.silent.keys(), ", ");
        if self.state == State::NeverDecides {
            write!(f, ", and no messages from {noun} {silent}")
        } else {
            write!(f, ": no messages from {noun} {silent} since slot {since}")
        }
    }
}

/// A committee of this node. Shown, it is the sentence of the status and the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Committee {
    /// Its name.
    pub id: CommitteeId,
    /// Its operators, ascending.
    pub operators: Vec<OperatorId>,
    /// The owners of its validators; the one with the most is the first.
    pub owners: Vec<Address>,
    /// How many validators it runs.
    pub validators: u32,
    /// Whether `committees.acknowledged` names it.
    pub is_acknowledged: bool,
    /// How it stands.
    pub health: Health,
}

impl Committee {
    /// The operators to ask.
    #[must_use]
    pub fn silent(&self) -> Vec<OperatorId> {
        self.health.silent.keys().copied().collect()
    }

    /// Whether the operator has said that it is dead, and nothing shows otherwise. It is then shown, and has no other effect.
    #[must_use]
    pub const fn is_excused(&self) -> bool {
        self.is_acknowledged && !self.health.state.works()
    }

    /// Whether its failed duties are no news.
    #[must_use]
    pub const fn is_written_off(&self) -> bool {
        self.health.state.is_dead() || self.is_excused()
    }
}

impl fmt::Display for Committee {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { id, validators, health, .. } = self;
        let operators = joined(&self.operators, "-");
        write!(f, "committee {id} ({validators} validators) has {health}; it is {operators}")?;
        if !self.owners.is_empty() {
            let named = self.owners.iter().take(NAMED_OWNERS).map(|owner| format!("{owner:#x}"));
            write!(f, ", used by {}", joined(named, ", "))?;
        }
        match self.owners.len().saturating_sub(NAMED_OWNERS) {
            0 => Ok(()),
            more => write!(f, " and {more} more"),
        }
    }
}
