//! Agreement in one consensus instance, and the steps of its proof. A broken step is seen at once, long before a schedule turns it into two decisions.

use std::collections::BTreeSet;

use types::{QbftMessageType as Kind, Root, Round, Slot};

use super::exemption::Exemption;
use super::{Invariant, require};
use crate::scenario::Committee;

/// What honest operators said and decided in one instance.
pub struct Instance {
    slot: Slot,
    committee: Committee,
    traitors: usize,
    /// Without the steps of the faulty operators.
    said: Vec<Said>,
    decided: Option<Root>,
    /// Operators that spoke in it with a clock that was ahead, and were restored from a backup before its slot had come.
    forgetful: BTreeSet<u64>,
    /// Those of them that spoke again. Like traitors, they are taken to have signed whatever does harm.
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

#[derive(PartialEq)]
struct Said {
    operator: u64,
    kind: Kind,
    round: Round,
    /// Zero for round changes.
    root: Root,
}

impl Instance {
    /// An instance in which nobody has spoken, in a committee with so many traitors.
    pub const fn new(slot: Slot, committee: Committee, traitors: usize) -> Self {
        Self {
            slot,
            committee,
            traitors,
            said: Vec::new(),
            decided: None,
            forgetful: BTreeSet::new(),
            faulty: BTreeSet::new(),
        }
    }

    /// An operator loses its record of this instance.
    pub fn forget(&mut self, operator: u64) {
        if self.said.iter().any(|said| said.operator == operator) {
            self.forgetful.insert(operator);
        }
    }

    /// Checks an honest operator's step, or returns why it is not checked.
    pub fn check_step(&mut self, step: Step) -> Option<Exemption> {
        if self.forgetful.remove(&step.operator) {
            self.faulty.insert(step.operator);
            // Each quorum is granted its vote from now on, so its earlier votes would count twice.
            self.said.retain(|said| said.operator != step.operator);
        }
        let Some(needed) = self.correct_in_quorum() else { return Some(Exemption::WholeInstance) };
        if self.faulty.contains(&step.operator) {
            return Some(Exemption::OwnSteps);
        }
        self.record(step);
        self.check_grounds(step, needed);
        None
    }

    /// Checks an honest operator's decision, also after it has lost its record: a decision rests on the commits of a quorum, not on memory.
    pub fn check_decision(&mut self, round: Round, root: Root) {
        let (slot, Some(needed)) = (self.slot, self.correct_in_quorum()) else { return };
        require!(
            *self.decided.get_or_insert(root) == root,
            Invariant::Agreement,
            "two decisions in slot {slot}"
        );
        let commits = self.count(Kind::Commit, round, root);
        require!(
            commits >= needed,
            Invariant::Quorum,
            "a decision in slot {slot} on {commits} honest commits"
        );
    }

    /// How many correct operators make a quorum if all others join them; `None` if more than f are faulty.
    fn correct_in_quorum(&self) -> Option<usize> {
        let faulty = self.traitors + self.faulty.len();
        (faulty <= self.committee.tolerated()).then(|| self.committee.quorum() - faulty)
    }

    /// Notes a step, which must not contradict an earlier one of its operator.
    fn record(&mut self, Step { operator, kind, round, root, .. }: Step) {
        let slot = self.slot;
        // A round change promises that no earlier round gets another vote.
        let has_left =
            |old: &Said| old.operator == operator && old.kind == Kind::RoundChange && old.round > round;
        require!(
            !matches!(kind, Kind::Prepare | Kind::Commit) || !self.said.iter().any(has_left),
            Invariant::Justification,
            "{kind:?} in slot {slot}, round {round} after a change to a later round"
        );
        let said =
            Said { operator, kind, round, root: if kind == Kind::RoundChange { Root::ZERO } else { root } };
        match self.said.iter().find(|old| (old.operator, old.kind, old.round) == (operator, kind, round)) {
            Some(old) => require!(
                *old == said,
                Invariant::NoEquivocation,
                "two of {kind:?} in slot {slot}, round {round}"
            ),
            None => self.said.push(said),
        }
    }

    /// A step must follow from the earlier ones, of which a quorum has `needed`.
    fn check_grounds(&self, Step { operator, kind, round, root, data_round }: Step, needed: usize) {
        let slot = self.slot;
        match kind {
            Kind::Commit => {
                let prepares = self.count(Kind::Prepare, round, root);
                require!(
                    prepares >= needed,
                    Invariant::Quorum,
                    "a commit in slot {slot} on {prepares} honest prepares"
                );
            }
            Kind::Prepare if round > Round::FIRST => {
                let asked = self.count(Kind::RoundChange, round, Root::ZERO);
                require!(
                    asked >= needed,
                    Invariant::Justification,
                    "a prepare in round {round} on {asked} honest round changes"
                );
                let is_locked =
                    |old: &Said| old.root != root && self.count(Kind::Commit, old.round, old.root) >= needed;
                require!(
                    !self.commits_before(round).any(is_locked),
                    Invariant::Justification,
                    "a prepare in round {round} although another value may be decided"
                );
            }
            Kind::RoundChange => {
                let hides =
                    self.commits_before(round).any(|old| old.operator == operator && old.round > data_round);
                require!(
                    !hides,
                    Invariant::Justification,
                    "a round change in slot {slot} hides the prepared value"
                );
            }
            Kind::Proposal | Kind::Prepare | Kind::Other(_) => {}
        }
    }

    fn count(&self, kind: Kind, round: Round, root: Root) -> usize {
        self.said.iter().filter(|said| (said.kind, said.round, said.root) == (kind, round, root)).count()
    }

    fn commits_before(&self, round: Round) -> impl Iterator<Item = &Said> {
        self.said.iter().filter(move |said| said.kind == Kind::Commit && said.round < round)
    }
}
