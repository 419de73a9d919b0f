//! Agreement in one consensus instance, and the steps of its proof. A broken step is seen at once, long before a schedule turns it into two decisions.

use std::collections::BTreeSet;

use types::{QbftMessageType as Kind, Root, Round, Slot};

use super::exemption::Exemption;
use super::{Invariant, require, violate};
use crate::scenario::Committee;

/// What honest operators said and decided in one instance.
pub struct Instance {
    slot: Slot,
    committee: Committee,
    traitors: usize,
    said: Vec<Said>,
    decided: Option<Root>,
    /// Operators that have contradicted a step of which they had lost the record.
    faulty: BTreeSet<u64>,
}

/// A consensus message of one operator.
#[derive(Clone, Copy)]
pub struct Step {
    pub operator: u64,
    pub kind: Kind,
    pub round: Round,
    pub root: Root,
    /// The round of the prepared value that a round change carries.
    pub data_round: Round,
}

struct Said {
    operator: u64,
    kind: Kind,
    round: Round,
    /// Zero for round changes.
    root: Root,
    /// Its operator cannot know of it any more.
    is_lost: bool,
}

impl Said {
    /// The rule that a later step of the same operator breaks, if any.
    fn forbids(&self, step: Step) -> Option<(Invariant, &'static str)> {
        match (self.kind, step.kind) {
            // A round change promises that no earlier round gets another vote.
            (Kind::RoundChange, Kind::Prepare | Kind::Commit) if self.round > step.round => {
                Some((Invariant::Justification, "after a change to a later round"))
            }
            (Kind::Commit, Kind::RoundChange) if step.data_round < self.round && self.round < step.round => {
                Some((Invariant::Justification, "hides the prepared value"))
            }
            _ if (self.kind, self.round) == (step.kind, step.round) && self.root != step.root => {
                Some((Invariant::NoEquivocation, "is the second of its kind"))
            }
            _ => None,
        }
    }
}

impl Instance {
    /// An instance in which nobody has spoken, in a committee with so many traitors.
    pub const fn new(slot: Slot, committee: Committee, traitors: usize) -> Self {
        Self { slot, committee, traitors, said: Vec::new(), decided: None, faulty: BTreeSet::new() }
    }

    /// An operator loses its record of this instance.
    pub fn forget(&mut self, operator: u64) {
        self.said.iter_mut().filter(|said| said.operator == operator).for_each(|said| said.is_lost = true);
    }

    /// Checks an honest operator's step, and returns what had to be excused.
    pub fn check_step(&mut self, step: Step) -> impl Iterator<Item = Exemption> + use<> {
        let step = Step { root: if step.kind == Kind::RoundChange { Root::ZERO } else { step.root }, ..step };
        [self.record(step), self.check_grounds(step)].into_iter().flatten()
    }

    /// Checks an honest operator's decision, and returns what had to be excused.
    pub fn check_decision(&mut self, round: Round, root: Root) -> Option<Exemption> {
        let (slot, is_same) = (self.slot, *self.decided.get_or_insert(root) == root);
        let exemption = self.unless_too_many_are_faulty(is_same, Invariant::Agreement, "two decisions");
        let commits = self.count(Kind::Commit, round, root);
        require!(
            commits >= self.honest_in_quorum(),
            Invariant::Quorum,
            "a decision in slot {slot} on {commits} honest commits"
        );
        exemption
    }

    /// How many honest operators make a quorum if every traitor joins them. All their steps are known, also those that they have forgotten.
    fn honest_in_quorum(&self) -> usize {
        self.committee.quorum() - self.traitors
    }

    /// For what follows from two quorums having a correct operator in common. Nothing else depends on f.
    fn unless_too_many_are_faulty(&self, holds: bool, invariant: Invariant, what: &str) -> Option<Exemption> {
        let are_too_many = self.traitors + self.faulty.len() > self.committee.tolerated();
        require!(holds || are_too_many, invariant, "{what} in slot {}", self.slot);
        (!holds && are_too_many).then_some(Exemption::SecondValue)
    }

    /// Notes a step, which must not contradict one that its operator knows of.
    fn record(&mut self, step @ Step { operator, kind, round, root, .. }: Step) -> Option<Exemption> {
        let (mut exemption, mut is_new) = (None, true);
        for old in self.said.iter_mut().filter(|old| old.operator == operator) {
            match old.forbids(step) {
                Some(_) if old.is_lost => {
                    self.faulty.insert(operator);
                    exemption = Some(Exemption::OwnSteps);
                }
                Some((invariant, what)) => {
                    violate(invariant, format!("{kind:?} in slot {}, round {round} {what}", self.slot));
                }
                None if (old.kind, old.round) == (kind, round) => (old.is_lost, is_new) = (false, false),
                None => {}
            }
        }
        if is_new {
            self.said.push(Said { operator, kind, round, root, is_lost: false });
        }
        exemption
    }

    /// A step must follow from the steps of a quorum. That rests on what its operator has heard, not on its memory.
    fn check_grounds(&self, Step { kind, round, root, .. }: Step) -> Option<Exemption> {
        let (slot, needed) = (self.slot, self.honest_in_quorum());
        if kind == Kind::Commit {
            let prepares = self.count(Kind::Prepare, round, root);
            require!(
                prepares >= needed,
                Invariant::Quorum,
                "a commit in slot {slot} on {prepares} honest prepares"
            );
        }
        if kind != Kind::Prepare || round <= Round::FIRST {
            return None;
        }
        let asked = self.count(Kind::RoundChange, round, Root::ZERO);
        require!(
            asked >= needed,
            Invariant::Justification,
            "a prepare in round {round} on {asked} honest round changes"
        );
        let may_be_decided = |old: &Said| {
            old.kind == Kind::Commit
                && old.round < round
                && old.root != root
                && self.count(Kind::Commit, old.round, old.root) >= needed
        };
        let is_free = !self.said.iter().any(may_be_decided);
        self.unless_too_many_are_faulty(
            is_free,
            Invariant::Justification,
            "a prepare although another value may be decided",
        )
    }

    fn count(&self, kind: Kind, round: Round, root: Root) -> usize {
        self.said.iter().filter(|said| (said.kind, said.round, said.root) == (kind, round, root)).count()
    }
}
