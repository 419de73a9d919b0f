//! What the manual asks for when it promises that nothing slashable is signed, and which scenarios break that.
//!
//! Only the scenario decides, so the product cannot excuse itself.

use std::collections::BTreeSet;

use super::chain::{epoch, first_slot};
use super::{
    Choice, Committee, EQUIPPED, Fault, Incident, Kind, MOVED, SLOT_MS, SLOTS_PER_EPOCH, SPARE, Scenario,
    VALIDATORS,
};

/// With a clock that is further ahead, the registry's age or the newest block stops every vote.
const UNNOTICED_MS: i64 = (2 * SLOTS_PER_EPOCH * SLOT_MS).cast_signed();

/// The README has each in full, with its page of the manual.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Premise {
    /// If the old operators follow a branch without the removal, the new operators' branch lacks blocks or does not justify.
    SplitShows,
    /// Around a restore, the node's clock or its beacon node's dates are right.
    TimeKnown,
    /// A node is not restored after it has followed a branch that justified more than the chain.
    JustifiedKnown,
    /// At most f operators are traitors or deceived by a false checkpoint: with trust, or by a copy whose original it hides.
    FewFaulty,
}

impl Premise {
    pub const ALL: [Self; 4] = [Self::SplitShows, Self::TimeKnown, Self::JustifiedKnown, Self::FewFaulty];
}

/// Situations in which the premises matter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Risk {
    MoveInASplit,
    /// Of those: the old operators go on signing on a branch without the removal.
    RemovalUnseen,
    RestoreWithAWrongClock,
    RestoreInASplit,
    RestoreInAGroup,
}

impl Risk {
    pub const ALL: [Self; 5] = [
        Self::MoveInASplit,
        Self::RemovalUnseen,
        Self::RestoreWithAWrongClock,
        Self::RestoreInASplit,
        Self::RestoreInAGroup,
    ];
}

/// Why two signatures are slashable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Conflict {
    /// Two votes for one target, or two blocks in one slot.
    Double,
    Surround,
}

impl Fault {
    const fn is_of_clock(self) -> bool {
        matches!(self, Self::Clock { .. } | Self::ClockStep { .. })
    }
}

impl Scenario {
    pub fn broken_premises(&self) -> BTreeSet<Premise> {
        let of_operators = self.operators().flat_map(|operator| self.broken_by_restores(operator));
        of_operators.chain((0..VALIDATORS).filter_map(|validator| self.broken_for_move(validator))).collect()
    }

    pub fn risks(&self) -> impl Iterator<Item = Risk> {
        let has_split = self.chain.split.is_some() || self.any_incident(|fault| fault == Fault::BeaconSplit);
        let restores = || self.incidents.iter().filter(|one| one.fault == Fault::Restore);
        let is_restored = move |machine: &u64| restores().any(|one| one.operators.contains(machine));
        let mut clocks = self.incidents.iter().filter(|one| one.fault.is_of_clock());
        let runs = [
            has_split && self.has_move(),
            !self.unseen_removals(MOVED).is_empty(),
            clocks.any(|one| one.operators.iter().any(is_restored)),
            has_split && restores().next().is_some(),
            self.has(Choice::Standby) && (SPARE..=EQUIPPED).any(|machine| is_restored(&machine)),
        ];
        Risk::ALL.into_iter().zip(runs).filter_map(|(risk, runs)| runs.then_some(risk))
    }

    /// The premise that would have kept this operator's share from such a pair.
    pub fn broken_for_operator(&self, operator: u64, conflict: Conflict) -> Option<Premise> {
        // The target of a floor does not depend on the justified epoch.
        let explains =
            |premise: &Premise| *premise != Premise::JustifiedKnown || conflict == Conflict::Surround;
        self.broken_by_restores(operator).find(explains)
    }

    /// The premise that would have kept the two committees of a validator apart.
    pub fn broken_for_move(&self, validator: u64) -> Option<Premise> {
        if validator == MOVED && self.has_too_many_faulty() {
            return Some(Premise::FewFaulty);
        }
        self.unseen_removals(validator).contains(&false).then_some(Premise::SplitShows)
    }

    fn broken_by_restores(&self, operator: u64) -> impl Iterator<Item = Premise> {
        // These have a second history, in etcd or at the signer.
        let is_covered =
            operator == EQUIPPED && (self.has(Choice::Standby) || self.has(Choice::RemoteSigner));
        let own = move || self.incidents.iter().filter(move |one| one.operators.contains(&operator));
        own().filter(move |one| one.fault == Fault::Restore && !is_covered).flat_map(move |restore| {
            let has_seen_more =
                own().any(|one| self.justifies_apart(one.fault) && one.ms.start < restore.ms.start);
            let is_misled = self.is_misled(operator, restore);
            [is_misled.then_some(Premise::TimeKnown), has_seen_more.then_some(Premise::JustifiedKnown)]
                .into_iter()
                .flatten()
        })
    }

    /// Whether a node that is restored takes it to be earlier than it is, or than it took it to be before.
    fn is_misled(&self, machine: u64, restore: &Incident) -> bool {
        let (lost, started) = (restore.ms.start, restore.ms.end);
        // A clock's error changes only where an incident begins or ends.
        let edges = self.incidents.iter().flat_map(|one| [one.ms.start, one.ms.end - 1, one.ms.end]);
        let mut errors = edges.map(|ms| (ms, self.unchecked_error_ms(machine, ms)));
        let was_ahead = |(ms, error_ms): (u64, i64)| {
            ms <= lost
                && (1..=UNNOTICED_MS).contains(&error_ms)
                && started < ms + error_ms.unsigned_abs() + SLOT_MS
        };
        let is_behind =
            |(ms, error_ms): (u64, i64)| error_ms < 0 && (started..started + SLOT_MS).contains(&ms);
        errors.any(|error| was_ahead(error) || is_behind(error))
    }

    /// How far a machine's clock is ahead at a moment, if its beacon node's dates are wrong too.
    pub fn unchecked_error_ms(&self, machine: u64, ms: u64) -> i64 {
        let (mut error_ms, mut is_unchecked) = (0, false);
        for incident in self.incidents.iter().filter(|one| one.hits(machine, ms)) {
            if let Fault::Clock { jump_ms, drift_ppm } = incident.fault {
                error_ms += jump_ms + (ms - incident.ms.start).cast_signed() * drift_ppm / 1_000_000;
            } else if let Fault::ClockStep { jump_ms, .. } = incident.fault {
                error_ms += jump_ms;
            }
            is_unchecked |=
                matches!(incident.fault, Fault::WrongDate { .. } | Fault::ClockStep { is_shared: true, .. });
        }
        if is_unchecked { error_ms } else { 0 }
    }

    /// For each branch on which a validator moves while its old operators can go on signing on the other: whether it shows the split.
    fn unseen_removals(&self, validator: u64) -> Vec<bool> {
        let (Some(split), Some(losing)) = (&self.chain.split, self.losing_branch()) else {
            return Vec::new();
        };
        let (old, fork, end) = (Committee::first(self.size), split.slots.start, split.slots.end);
        let shows = |own: &Self, other: &Self| {
            let [removed, registered] = own.handover(validator, end - 1, end - 1)?;
            let (waits, begins) = (first_slot(epoch(registered) + 1), first_slot(epoch(registered) + 2));
            let follows_other = |operator: &u64| {
                // Of a group's machines, either may sign.
                let spare = (*operator == EQUIPPED && self.has(Choice::Standby)).then_some(SPARE);
                let mut machines = spare.into_iter().chain([*operator]);
                self.conduct(*operator).is_some()
                    || machines
                        .any(|machine| self.is_on_losing_branch(machine, fork) == other.chain.is_losing)
            };
            // A removal up to the epoch of the registration stops them in time, and so does a branch without a later block.
            let goes_on = old.operators().filter(follows_other).count() >= old.quorum()
                && other.last_change(validator, waits - 1).is_none_or(|change| change.to == Some(old))
                && (waits..end).any(|slot| other.chain.has_block(slot.cast_signed()));
            // A block names no source, so only empty slots hold it back.
            let proposes =
                self.duties.iter().any(|duty| (duty.kind, duty.validator) == (Kind::Block, validator));
            let looks_split = |slot: u64| {
                // A registry may be a slot behind, and has applied the blocks up to its cursor.
                own.chain.looks_split(removed, own.chain.cursor(slot.cast_signed() - 1))
                    || (!proposes && own.chain.justified(epoch(slot)) + 2 < epoch(slot))
            };
            goes_on.then(|| looks_split(begins) && (begins..end).all(looks_split))
        };
        [shows(self, &losing), shows(&losing, self)].into_iter().flatten().collect()
    }

    fn has_too_many_faulty(&self) -> bool {
        let is_faulty = |operator: &u64| {
            self.conduct(*operator).is_some()
                || self.incidents.iter().any(|one| one.fault.deceives() && one.operators.contains(operator))
        };
        let committee = Committee::first(self.size);
        committee.operators().filter(is_faulty).count() > committee.tolerated()
    }
}
