//! Scenarios of the days on which the chain, the clients or the machine fail for epochs. They are long, so only some seeds have one.

use std::ops::Range;

use super::{
    Change, Choice, Committee, Conduct, EQUIPPED, EXIT_DELAY, Fault, Incident, Kind, SLOT_MS,
    SLOTS_PER_EPOCH, SPARE, Scenario, Traitor,
};
use crate::dice::Dice;

/// How long the chain may go without finality, before a history or within it.
const LONG_EPOCHS: u64 = 100;
/// One in so many lives through all of those epochs.
const LONG_ONE_IN: u64 = 200;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Day {
    NoFinality,
    ThinChain,
    NoBlocks,
    Optimistic,
    Split,
    ClockStep,
    WrongDate,
    ValidatorsRefused,
    DataRefused,
    FailingDisk,
    Takeover,
    SignerOutage,
}

const DAYS: [Day; 14] = [
    Day::NoFinality,
    Day::NoFinality,
    Day::ThinChain,
    Day::NoBlocks,
    Day::Optimistic,
    Day::Split,
    Day::ClockStep,
    Day::ClockStep,
    Day::WrongDate,
    Day::ValidatorsRefused,
    Day::DataRefused,
    Day::FailingDisk,
    Day::Takeover,
    Day::SignerOutage,
];

impl Scenario {
    /// Up to three bad days, which may overlap.
    pub(super) fn add_bad_days(&mut self, dice: &mut Dice) {
        let days: Vec<_> = (0..dice.pick(&[1, 1, 2, 2, 3])).map(|_| dice.pick(&DAYS)).collect();
        let is_long = dice.one_in(LONG_ONE_IN) && !days.contains(&Day::Split);
        let first = if is_long { LONG_EPOCHS * SLOTS_PER_EPOCH } else { 2 };
        self.epoch += LONG_EPOCHS;
        self.choose(Choice::EveryEpoch);
        self.shape_chain(dice, &days, first);
        self.equip(dice, &days);
        for day in &days {
            let start = (first + dice.below(SLOTS_PER_EPOCH)) * SLOT_MS + dice.below(SLOT_MS);
            self.add_day(dice, *day, start);
        }
        if dice.one_in(3) {
            self.add_incident(dice);
        }
        if is_long {
            self.chain.unjustified = 1..LONG_EPOCHS.cast_signed() + 2 + dice.pick(&[0, 2, 10]);
            // These would take minutes.
            self.options.retain(|choice| ![Choice::SyncCommittee, Choice::RealCryptography].contains(choice));
        }
        if dice.one_in(4) {
            self.add(self.healed(), 1, Kind::Block);
        }
    }

    fn shape_chain(&mut self, dice: &mut Dice, days: &[Day], first: u64) {
        let (chain, is_thin) = (&mut self.chain, days.contains(&Day::ThinChain));
        chain.follow_distance = dice.pick(if is_thin { &[2, 3] } else { &[0, 0, 2, 5][..] });
        chain.skipped = dice.pick(if is_thin { &[1, 4, 4] } else { &[0, 0, 0, 1][..] });
        if days.contains(&Day::NoBlocks) {
            let start = first + dice.below(SLOTS_PER_EPOCH);
            chain.empty = start..start + dice.pick(&[4, 10, 20]);
        }
        if days.contains(&Day::NoFinality) || dice.one_in(3) {
            let long_ago = 1 - LONG_EPOCHS.cast_signed();
            let ends = if days.contains(&Day::Split) { [2, 3, 4] } else { [2, 4, 1_000] };
            chain.unjustified = dice.pick(&[long_ago, long_ago, -2, 1])..dice.pick(&ends);
        }
        let has_request = |slot: u64| chain.has_block((slot - EXIT_DELAY).cast_signed());
        self.duties.retain(|duty| duty.kind != Kind::Exit || has_request(duty.slot));
    }

    fn equip(&mut self, dice: &mut Dice, days: &[Day]) {
        for (choice, day) in [(Choice::Standby, Day::Takeover), (Choice::RemoteSigner, Day::SignerOutage)] {
            if days.contains(&day) || dice.one_in(10) {
                self.choose(choice);
                self.traitors.retain(|traitor| traitor.operator != EQUIPPED);
            }
        }
    }

    fn add_day(&mut self, dice: &mut Dice, day: Day, start: u64) {
        let count = dice.pick(&[1, self.size / 2, self.size - 1, self.size]);
        let some = dice.some(count, 1..=self.size);
        let ms = start..start + dice.pick(&[2, 4, 10, 18]) * SLOT_MS + dice.below(SLOT_MS);
        let lasting = start..ms.end.max(start + 26 * SLOT_MS);
        match day {
            Day::NoFinality => {
                if !dice.one_in(4) {
                    self.suffer(Fault::JustifiedRefused, &some, ms.clone());
                }
                self.arm_during(dice, &some, ms);
            }
            Day::ThinChain if dice.one_in(2) => self.change_registry(dice, start),
            Day::ThinChain | Day::NoBlocks => {}
            Day::Optimistic => {
                let count = 1 + dice.below(self.size / 2);
                let misled = dice.some(count, 1..=self.size);
                let others: Vec<_> = (1..=self.size).filter(|one| !misled.contains(one)).collect();
                let fault =
                    dice.pick(&[Fault::SpareOptimistic, Fault::SpareOptimistic, Fault::BeaconOptimistic]);
                if dice.one_in(4) {
                    self.suffer(fault, &some, ms);
                } else {
                    self.suffer(fault, &others, ms.clone());
                    self.suffer(Fault::BeaconMisled, &misled, ms.clone());
                    self.add(ms.start / SLOT_MS + 1, 1, Kind::Block);
                }
                self.busy_at_times(dice);
            }
            Day::Split => {
                self.suffer(Fault::BeaconSplit, &some, ms.clone());
                if dice.one_in(2) {
                    self.restart_during(dice, Fault::Rebuild, &some, ms);
                }
            }
            Day::ClockStep => {
                let jump_ms = dice.pick(&[1, 3, 5, 20, 60, 300]) * dice.pick(&[-60_000, 60_000, 60_000]);
                self.suffer(Fault::ClockStep { jump_ms, is_shared: dice.one_in(3) }, &some, ms.clone());
                match dice.below(4) {
                    0 => self.arm_during(dice, &some, ms),
                    1 => self.restart_during(
                        dice,
                        Fault::Crash { events: 0 },
                        &some,
                        ms.start..ms.end + SLOT_MS,
                    ),
                    _ => self.busy_at_times(dice),
                }
            }
            Day::WrongDate => {
                let ahead_ms = dice.pick(&[-20_000, -20_000, -3_600_000, 20_000, 3_600_000]);
                self.suffer(Fault::WrongDate { ahead_ms }, &some, lasting);
                self.arm_during(dice, &some, ms);
            }
            Day::ValidatorsRefused => {
                self.suffer(Fault::ValidatorsRefused, &some, ms.clone());
                self.restart_during(dice, Fault::Crash { events: 0 }, &some, ms);
            }
            Day::DataRefused => self.suffer(Fault::DataRefused, &some, lasting),
            Day::FailingDisk => {
                self.suffer(Fault::DiskFailing, &some, ms);
                if dice.one_in(4) {
                    self.change_registry(dice, start);
                }
            }
            Day::Takeover => self.add_takeovers(dice, ms),
            Day::SignerOutage => {
                self.suffer(
                    dice.pick(&[Fault::SignerDown, Fault::SignerDiskFailing]),
                    &[EQUIPPED],
                    ms.clone(),
                );
                self.depend_on_equipped();
                if dice.one_in(4) {
                    let asked = self.chain.next_block((start / SLOT_MS).saturating_sub(EXIT_DELAY) + 1);
                    self.duties.retain(|duty| duty.kind != Kind::Exit);
                    self.add(asked + EXIT_DELAY, 2, Kind::Exit);
                }
                if dice.one_in(2) {
                    self.arm_during(dice, &[EQUIPPED], ms);
                }
            }
        }
    }

    pub(super) fn suffer(&mut self, fault: Fault, operators: &[u64], ms: Range<u64>) {
        self.incidents.push(Incident { fault, operators: operators.to_vec(), ms });
    }

    /// A seat in the sync committee gives a duty in every slot, which costs ten times as much.
    fn busy_at_times(&mut self, dice: &mut Dice) {
        if self.size == 4 && dice.one_in(8) {
            self.choose(Choice::SyncCommittee);
        }
    }

    /// No duty completes without operator 1.
    pub(super) fn depend_on_equipped(&mut self) {
        let silent = |operator| Traitor { operator, conduct: Conduct::Silent };
        self.traitors = (2..2 + self.size / 3).map(silent).collect();
    }

    /// Shares are armed in one of the three ways.
    fn arm_during(&mut self, dice: &mut Dice, operators: &[u64], ms: Range<u64>) {
        match dice.below(3) {
            0 => self.change_registry(dice, ms.start),
            1 => self.restart_during(dice, Fault::Rebuild, operators, ms),
            _ => self.restart_during(dice, Fault::Restore, operators, ms),
        }
    }

    fn restart_during(&mut self, dice: &mut Dice, fault: Fault, operators: &[u64], ms: Range<u64>) {
        let stop = ms.start + dice.below(ms.end - ms.start - 1_000);
        self.suffer(fault, operators, stop..stop + 500);
    }

    /// Validator 1 is registered anew, moves, or is removed in a block that is taken back. One scenario has one such story.
    fn change_registry(&mut self, dice: &mut Dice, ms: u64) {
        if !self.registry.is_empty() {
            return;
        }
        let slot = self.chain.next_block(ms / SLOT_MS + 1);
        let later = self.chain.next_block(slot + 1 + dice.below(3));
        let (to, undone) = match dice.below(6) {
            0 => (None, Some(later)),
            1 => (Some(Committee::first(self.size)), Some(later)),
            2 if self.size == 4 => (Some(Committee::SECOND), None),
            _ => (Some(Committee::first(self.size)), None),
        };
        self.registry.push(Change { slot, validator: 1, to, undone });
        if to == Some(Committee::SECOND) && dice.one_in(2) {
            // The old operators see the move above their cursor, and then hear nothing more.
            let stall = self.chain.applied(slot) * SLOT_MS;
            self.suffer(Fault::RegistryStalled, &[1, 2, 3, 4], stall..stall + 10 * SLOT_MS);
        }
    }

    /// The holder fails, if possible within a vote, and perhaps its successor too.
    fn add_takeovers(&mut self, dice: &mut Dice, ms: Range<u64>) {
        let faults = [Fault::Frozen, Fault::Frozen, Fault::Crash { events: 0 }, Fault::EtcdDown];
        let slot = ms.start / SLOT_MS;
        self.attest(slot, 2);
        if dice.one_in(2) {
            // After a reorganisation the successor is asked for a second vote in the epoch.
            self.attest(slot + 2, 2);
        }
        let start = slot * SLOT_MS + self.head_ms.min(4_000) + dice.below(4 * self.links.latency_ms + 30);
        self.suffer(dice.pick(&faults), &[EQUIPPED], start..ms.end);
        if dice.one_in(2) {
            let second = ms.end + dice.below(4 * SLOT_MS) - 2 * SLOT_MS;
            self.suffer(dice.pick(&faults), &[SPARE], second..second + (1 + dice.below(6)) * SLOT_MS);
        }
        if dice.one_in(2) {
            self.depend_on_equipped();
        }
    }
}
