//! No honest node takes its own messages for those of a duplicate instance.

use types::Slot;

use super::exemption::Exemption;
use super::{Invariant, require};
use crate::executor::host;
use crate::scenario::{Choice, SLOT_MS, SLOTS_PER_EPOCH};
use crate::world::{World, now_ms, now_slot};

/// In which slots a host has signed messages, by its own clock.
#[derive(Default)]
pub struct Spoken {
    latest: Slot,
    /// The latest slot that was still to come when its record was lost. Neither the disk nor the time can tell a node of it.
    untraceable: Option<Slot>,
}

impl World {
    /// The current host signs a message.
    pub fn note_message(&mut self) {
        let slot = self.rules.slot_at(self.wall_clock() / 1_000).unwrap_or_default();
        let machine = self.here();
        machine.spoken.latest = machine.spoken.latest.max(slot);
        if machine.disk.has_failed() {
            self.note_lost_records();
        }
    }

    /// The slot that the current host's clock or beacon node tells it has come.
    fn told_slot(&self) -> Slot {
        let behind_ms = self.scenario.unchecked_error_ms(self.machines[host()].name, now_ms()).min(0);
        self.scenario.any_slot((now_ms().cast_signed() + behind_ms).div_euclid(SLOT_MS.cast_signed()))
    }

    /// The current host starts with a restored or new signing history. A standby group has the starts of consensus in etcd.
    pub fn note_lost_history(&mut self) {
        self.note_lost_records();
        if !self.is_equipped_with(Choice::Standby) {
            self.consensus.forget(self.operator(), self.told_slot());
        }
    }

    /// The current host's disk lacks what it has said lately.
    pub fn note_lost_records(&mut self) {
        let now = self.told_slot();
        let spoken = &mut self.here().spoken;
        if spoken.latest > now {
            spoken.untraceable = Some(spoken.latest);
        }
    }

    /// The current host's clock is right again. It disregards a record that is more than two epochs ahead, and only the last slot is recorded.
    pub fn note_disregarded_records(&mut self) {
        let reach = self.scenario.slot(now_slot() + 2 * SLOTS_PER_EPOCH);
        if self.here().spoken.latest > reach {
            self.consensus.forget(self.operator(), self.scenario.slot(now_slot()));
            self.note_lost_records();
        }
    }

    /// Returns whether the current host's node has stopped for a duplicate instance.
    pub fn check_duplicate_instance(&mut self) -> bool {
        let machine = self.here();
        let process = machine.process.as_ref().filter(|_| machine.conduct.is_none());
        let Some(copy) = process.and_then(|process| process.duplicate_instance.borrow().clone()) else {
            return false;
        };
        require!(
            Some(copy.slot) <= machine.spoken.untraceable,
            Invariant::NoFalseBlame,
            "there is no duplicate instance, yet: {copy:?}"
        );
        self.exemptions.insert(Exemption::SecondCopy);
        true
    }
}
