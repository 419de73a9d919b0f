//! Days on which nodes with new signing histories come to validators that were registered long before, or Go nodes begin before Capstan.
//!
//! Each function that draws one returns the slot of its [`Occasion`].

use super::chain::first_slot;
use super::second_signer::RUN_TWICE;
use super::{Choice, EQUIPPED, Fault, Occasion, SLOT_MS, SLOTS_PER_EPOCH, SPARE, Scenario};
use crate::dice::Dice;

const EPOCH_MS: u64 = SLOTS_PER_EPOCH * SLOT_MS;

impl Scenario {
    /// No node runs for epochs. They are then started together, or within an epoch and a half.
    pub(super) fn start_late(&mut self, dice: &mut Dice) -> u64 {
        if dice.one_in(2) {
            self.register(0, 1);
        }
        let first = first_slot(dice.pick(&[3, 4, 5, 9])) * SLOT_MS + dice.below(EPOCH_MS);
        let spread = dice.pick(&[1, SLOT_MS, EPOCH_MS * 3 / 2]);
        let mut last = first;
        for operator in self.operators() {
            let start = first + dice.below(spread);
            self.suffer(Fault::Reinstall, &[operator], 1..start);
            last = last.max(start);
        }
        last / SLOT_MS
    }

    /// Mostly one operator does. Once it has heard every validator, f others stop.
    pub(super) fn change_clients(&mut self, dice: &mut Dice) -> u64 {
        let count = dice.pick(&[1, 1, 1, 1, 2, self.size]);
        let changing = dice.some(count, self.operators());
        let stop = first_slot(2) * SLOT_MS + dice.below(EPOCH_MS);
        let start = stop + dice.pick(&[1_000, SLOT_MS, 5 * SLOT_MS]);
        self.suffer(Fault::Reinstall, &changing, stop..start);
        if count == 1 && !dice.one_in(3) {
            self.traitors.clear();
            let others = self.operators().filter(|operator| !changing.contains(operator));
            let stopping = dice.some(self.size / 3, others);
            let heard = start + EPOCH_MS + 6 * SLOT_MS;
            self.suffer(Fault::Crash { events: 0 }, &stopping, heard..heard + 2 * EPOCH_MS);
        }
        start / SLOT_MS
    }

    /// On half of these days no duty completes without its operator.
    pub(super) fn add_late_standby(&mut self, dice: &mut Dice) -> u64 {
        self.choose(Choice::Standby);
        self.traitors.retain(|traitor| traitor.operator != EQUIPPED);
        if dice.one_in(2) {
            self.depend_on_equipped();
        }
        let start = first_slot(2) * SLOT_MS + dice.below(EPOCH_MS);
        let crash = start + dice.below(2 * EPOCH_MS);
        self.suffer(Fault::Reinstall, &[SPARE], 1..start);
        self.suffer(Fault::Crash { events: 0 }, &[EQUIPPED], crash..crash + 3 * EPOCH_MS);
        start / SLOT_MS
    }

    /// The only Capstan is needed from the validator's second attestation on.
    pub(super) fn stop_go_nodes(&mut self, dice: &mut Dice, slot: u64) -> u64 {
        self.make_go_nodes(2);
        let begin = self.epoch_of(self.chain.applied(slot)).next();
        let vote = self.regular_vote(RUN_TWICE, begin).expect("it attests in every epoch").0 - self.slot(0).0;
        let stop = (vote + 3) * SLOT_MS + dice.below(4 * SLOT_MS);
        let stopping = dice.some(self.size / 3, 2..=self.size);
        self.suffer(Fault::Crash { events: 0 }, &stopping, stop..stop + 3 * EPOCH_MS);
        self.register(0, slot)
    }

    /// Whether no node has run before its first start within the history.
    pub fn starts_late(&self) -> bool {
        self.second_signer.as_ref().is_some_and(|it| it.occasion == Occasion::FirstStart)
    }
}
