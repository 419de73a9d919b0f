//! From a seed to a scenario. Faults are aimed at the moments in which duties run.

use super::second_signer::{HONEST_EVERY, SECOND_SIGNER_SEEDS};
use super::{
    Activation, Chain, Change, Choice, Committee, Conduct, Duty, EXIT_DELAY, Fault, Incident, Kind,
    LATENCIES_MS, Links, NEXT_EPOCH, SLOT_MS, SLOTS_PER_EPOCH, Scenario, Spread, Traitor,
};
use crate::dice::Dice;

const CONDUCTS: [Conduct; 12] = [
    Conduct::Silent,
    Conduct::Late,
    Conduct::TwoProposals,
    Conduct::TwoVotes,
    Conduct::BadSignatures,
    Conduct::BadSignatureForOne,
    Conduct::WrongJustification,
    Conduct::Replay,
    Conduct::ForgedDecided,
    Conduct::Flood,
    Conduct::Twins,
    Conduct::LyingDisk,
];

/// Each option, and in one of how many histories it is on.
const OPTIONS: [(Choice, u64); 7] = [
    (Choice::RealCryptography, 500),
    (Choice::RealDatabase, 50),
    (Choice::DifferentHeads, 2),
    (Choice::SyncCommittee, 60),
    (Choice::SecondCopySearch, 3),
    (Choice::Relay, 2),
    (Choice::Repetition, 4),
];

/// Every fifth seed has [bad days](super::bad_days), but for the two below.
const BAD_DAYS_EVERY: u64 = 5;
/// The second seed after each of those is [a day of blocks](super::block_days).
const BLOCK_DAY: u64 = 2;
/// Of so many seeds, two that would have bad days are aimed at the [premises](super::premises) instead, from both sides.
const PREMISES_EVERY: u64 = 50;
const RISKY_RESTORE: u64 = 15;
const MOVE_IN_A_SPLIT: u64 = 35;

impl Scenario {
    pub fn of_seed(seed: u64) -> Self {
        let dice = &mut Dice::new(seed);
        let mut scenario = Self::drawn(seed, dice);
        if scenario.setups.is_empty() {
            scenario.choose_payloads(dice);
        }
        // One kind of lie with two sources: forged messages, or those of other duties.
        for traitor in &mut scenario.traitors {
            if traitor.conduct == Conduct::WrongJustification && dice.one_in(2) {
                traitor.conduct = Conduct::OtherInstance;
            }
        }
        scenario.choose_publishers(dice);
        scenario
    }

    fn drawn(seed: u64, dice: &mut Dice) -> Self {
        // The cost of a history grows with the square of the size, and more.
        let is_premise_day = [RISKY_RESTORE, MOVE_IN_A_SPLIT].contains(&(seed % PREMISES_EVERY));
        let has_bad_days = seed.is_multiple_of(BAD_DAYS_EVERY) && !is_premise_day;
        let is_long = has_bad_days || seed >= SECOND_SIGNER_SEEDS;
        let size = match dice.below(100) {
            _ if is_premise_day => 4,
            0..95 if is_long => 4,
            _ if is_long => 7,
            0..72 => 4,
            72..90 => 7,
            90..96 => 10,
            _ => 13,
        };
        let forks = [Activation::Never, Activation::Midway, Activation::Before];
        let traitors = dice.below(size / 3 + 1);
        let traitors = dice.some(traitors, 1..=size).into_iter();
        let mut scenario = Self {
            noise: dice.below(1 << 32),
            size,
            epoch: 100 + dice.below(130),
            boole: dice.pick(&forks),
            gloas: dice.pick(&forks),
            links: Links {
                latency_ms: dice.pick(&LATENCIES_MS),
                spread: dice.pick(&[Spread::Constant, Spread::Uniform, Spread::LongTail]),
                loss_percent: dice.pick(&[0, 0, 1, 5, 10]),
                lossy_until: NEXT_EPOCH + 2,
            },
            chain: Chain::default(),
            head_ms: dice.pick(&[500, 2_000, 2_900, 6_000]),
            options: OPTIONS
                .iter()
                .filter(|(_, times)| dice.one_in(*times))
                .map(|(choice, _)| *choice)
                .collect(),
            duties: Vec::new(),
            traitors: traitors.map(|operator| Traitor { operator, conduct: dice.pick(&CONDUCTS) }).collect(),
            incidents: Vec::new(),
            registry: Vec::new(),
            lost_registry: Vec::new(),
            beacon_nodes: Vec::new(),
            neighbour: None,
            second_signer: None,
            settings: Vec::new(),
            setups: Vec::new(),
            publishers: Vec::new(),
            reorg: None,
            new_recipient: None,
        };
        scenario.add_duties(dice);
        if seed >= SECOND_SIGNER_SEEDS {
            scenario.add_second_signer(dice, seed.is_multiple_of(HONEST_EVERY));
            return scenario;
        }
        if has_bad_days {
            scenario.add_bad_days(dice);
            return scenario;
        }
        if seed % BAD_DAYS_EVERY == BLOCK_DAY {
            scenario.add_block_day(dice);
        } else if seed % PREMISES_EVERY == MOVE_IN_A_SPLIT {
            scenario.add_move_in_a_split(dice);
        } else if seed % PREMISES_EVERY == RISKY_RESTORE {
            scenario.add_risky_restore(dice);
        } else if !dice.one_in(4) {
            // Nearly a quarter has no incident: the table of liveness is made of those.
            scenario.add_targeted_faults(dice);
            for _ in 0..dice.pick(&[1, 1, 2, 3, 5]) {
                scenario.add_incident(dice);
            }
        } else if size == 4 && dice.one_in(5) {
            scenario.add_checkpoint(dice);
        }
        let healed = scenario.healed();
        if healed > 1 {
            scenario.attest(healed, 0);
            scenario.attest(healed, 1);
        }
        scenario
    }

    pub(super) fn add(&mut self, slot: u64, validator: u64, kind: Kind) {
        let duty = Duty { slot, validator, kind };
        if !self.duties.contains(&duty) {
            self.duties.push(duty);
        }
    }

    pub(super) fn choose(&mut self, choice: Choice) {
        if !self.has(choice) {
            self.options.push(choice);
        }
    }

    pub(super) fn attest(&mut self, slot: u64, validator: u64) {
        self.add(slot, validator, Kind::Attestation);
    }

    fn add_duties(&mut self, dice: &mut Dice) {
        let slot = 1 + dice.below(NEXT_EPOCH);
        self.attest(slot, 1);
        if dice.one_in(4) {
            self.attest(slot, 2);
        }
        if dice.one_in(8) {
            self.add(slot, 1, Kind::Aggregate);
        }
        if dice.one_in(5) {
            self.add(1 + dice.below(NEXT_EPOCH), 1, Kind::Block);
        }
        if dice.one_in(8) && self.gloas != Activation::Never {
            self.add(NEXT_EPOCH, 2, Kind::PayloadVote);
        }
        if dice.one_in(10) {
            self.add(EXIT_DELAY + 1, 2, Kind::Exit);
        }
    }

    /// Sets up a situation in which a careless operator would sign something slashable or lose an exit. Unaimed faults would seldom do so.
    fn add_targeted_faults(&mut self, dice: &mut Dice) {
        let slot = self.duties[0].slot;
        let (start, next) = (slot * SLOT_MS, (slot + 1) * SLOT_MS);
        let count = self.size - dice.below(self.size / 2 + 1);
        let operators = dice.some(count, 1..=self.size);
        let incident = |fault, ms| Incident { fault, operators: operators.clone(), ms };
        match dice.below(32) {
            // A reorganisation gives the validator a second duty in the epoch while the first is undecided, or forgotten.
            0 | 1 => {
                self.attest(slot + 1, 1);
                self.incidents.push(incident(Fault::Stall, start..next + self.head_ms + dice.below(1_000)));
            }
            2 => {
                self.attest(slot + 1, 1);
                self.incidents.push(incident(Fault::Restore, next - 3_000..next - 2_000));
            }
            // A vote on another fork would surround the last one.
            3 => {
                self.attest(NEXT_EPOCH + 1, 1);
                self.attest(NEXT_EPOCH + 1, 2);
                self.incidents.push(incident(Fault::BeaconForked, next..(NEXT_EPOCH + 2) * SLOT_MS));
            }
            // Nodes restart with a clock that repeats the slot.
            4 | 5 => {
                let again = dice.pick(&self.duties).slot * SLOT_MS + 8_000;
                self.incidents.push(incident(Fault::Crash { events: 0 }, again - 1_000..again));
                self.incidents.push(incident(
                    Fault::Clock { jump_ms: -9_000, drift_ppm: 0 },
                    again - 500..again + SLOT_MS,
                ));
            }
            // The validator moves, and its old operators do not hear of it.
            6 if self.size == 4 => {
                self.registry.push(Change { slot, validator: 1, to: Some(Committee::SECOND), undone: None });
                let later = slot + SLOTS_PER_EPOCH * (1 + dice.below(2)) - dice.below(2);
                self.attest(later, 1);
                self.add(later, 1, Kind::Block);
                self.incidents.push(incident(Fault::RegistryStalled, start..(later + 1) * SLOT_MS));
            }
            // It is removed, and comes back by a reorganisation or a new registration.
            7 => {
                let (slot, is_undone) = (slot + dice.below(2), dice.one_in(2));
                let back = slot + 1 + dice.below(2);
                self.registry.push(Change {
                    slot,
                    validator: 1,
                    to: None,
                    undone: is_undone.then_some(back),
                });
                if !is_undone {
                    let (to, undone) =
                        (Some(Committee::first(self.size)), dice.one_in(3).then_some(back + 1));
                    self.registry.push(Change { slot: back, validator: 1, to, undone });
                }
                self.attest(back + 1, 1);
            }
            8 if dice.one_in(2) => self.hinder_exits(dice),
            9 | 10 => self.restart_with_wrong_clock(dice, &operators),
            // Nodes are restored right after the first vote of an epoch, while neither their clocks nor a block show that epoch.
            11 if dice.one_in(2) => {
                let (start, jump_ms) = (NEXT_EPOCH * SLOT_MS, -dice.pick(&[6_000, 9_000, 11_000]));
                self.head_ms = 6_000;
                self.attest(NEXT_EPOCH, 2);
                self.attest(NEXT_EPOCH + 3, 2);
                self.incidents.push(incident(Fault::Restore, start + 5_000..start + 5_900));
                self.incidents
                    .push(incident(Fault::Clock { jump_ms, drift_ppm: 0 }, start + 5_000..start + SLOT_MS));
            }
            // They are restored after a block that they signed before its slot.
            12 if dice.one_in(2) => {
                self.add(slot, 1, Kind::Block);
                let ahead = Fault::Clock { jump_ms: 9_000, drift_ppm: 0 };
                self.incidents.push(incident(ahead, 500..start - 4_000));
                self.incidents.push(incident(Fault::Restore, start - 4_000..start - 3_000));
            }
            // They search for a duplicate instance twice in one slot, and get the questions of the first search back.
            13 if dice.one_in(2) => {
                self.choose(Choice::SecondCopySearch);
                self.invite_replays(dice);
                self.incidents.push(incident(Fault::Clock { jump_ms: 13_000, drift_ppm: 0 }, 500..22_000));
                self.incidents.extend(
                    [1_000..3_500, 19_500..22_500].map(|ms| incident(Fault::Crash { events: 0 }, ms)),
                );
            }
            // Every beacon node fails between the start of a vote and its submission.
            14 => {
                let fails = start + self.head_ms.min(4_000) + 50;
                let operators = self.operators().collect();
                self.incidents.push(Incident {
                    fault: Fault::BeaconFailing,
                    operators,
                    ms: fails..fails + 4_000,
                });
            }
            15 => self.lend_round_changes(slot),
            _ => {}
        }
    }

    /// The vote of a slot goes into its second round. A traitor leads that round, also of the aggregate that follows.
    fn lend_round_changes(&mut self, slot: u64) {
        self.boole = Activation::Never;
        let [first, second] = [0, 1].map(|later| (self.slot(slot).get() + later) % self.size + 1);
        self.add(slot, 1, Kind::Aggregate);
        self.traitors = vec![Traitor { operator: second, conduct: Conduct::OtherInstance }];
        let start = slot * SLOT_MS;
        self.incidents.push(Incident {
            fault: Fault::Mute,
            operators: vec![first],
            ms: start..start + 5_900,
        });
    }

    /// Nobody hears a quorum when two exits are signed, or the chain refuses them until they are due for repetition.
    fn hinder_exits(&mut self, dice: &mut Dice) {
        let due = (EXIT_DELAY + 1) * SLOT_MS;
        self.add(EXIT_DELAY + 1, 0, Kind::Exit);
        self.add(EXIT_DELAY + 1, 2, Kind::Exit);
        self.invite_replays(dice);
        let (fault, count, length) = if dice.one_in(4) {
            (Fault::ExitsRefused, self.size, 110 * SLOT_MS)
        } else {
            (Fault::Partition, self.size / 2, 6_000)
        };
        self.incidents.push(Incident {
            fault,
            operators: dice.some(count, 1..=self.size),
            ms: due - 1_000..due + length,
        });
    }

    /// Nodes come to a slot again after a restart or a restore: their clocks were ahead before it, or are behind after it.
    fn restart_with_wrong_clock(&mut self, dice: &mut Dice, operators: &[u64]) {
        let reached = dice.pick(&self.duties).slot * SLOT_MS + dice.pick(&[200, 4_200, 8_000]);
        let jump: u64 = dice.pick(&[9_000, 13_000, 25_000]);
        let (stop, jump_ms, wrong) = if dice.one_in(2) && reached > jump + 1_000 {
            (reached - jump, jump.cast_signed(), 500..reached - jump + 100)
        } else {
            (reached, -jump.cast_signed(), reached..reached + 1_000 + dice.below(2 * jump))
        };
        let restart = dice.pick(&[Fault::Crash { events: 0 }, Fault::Restore]);
        // The floor keeps a restored node out of the consensus on attestations, but not of that on sync messages.
        if restart == Fault::Restore && jump_ms < 0 && self.size == 4 {
            self.choose(Choice::SyncCommittee);
        }
        for (fault, ms) in [(restart, stop..stop + 500), (Fault::Clock { jump_ms, drift_ppm: 0 }, wrong)] {
            self.incidents.push(Incident { fault, operators: operators.to_vec(), ms });
        }
        self.invite_replays(dice);
    }

    fn invite_replays(&mut self, dice: &mut Dice) {
        if dice.one_in(2) {
            let operator = self.traitors.pop().map_or(self.size, |traitor| traitor.operator);
            self.traitors.push(Traitor { operator, conduct: Conduct::Replay });
        }
    }

    pub(super) fn add_incident(&mut self, dice: &mut Dice) {
        let clock = Fault::Clock {
            jump_ms: dice.pick(&[0, 300, 2_500, 13_000, 40_000]) * dice.pick(&[-1, 1]),
            drift_ppm: dice.pick(&[0, -20_000, 20_000]),
        };
        let crash = Fault::Crash { events: dice.below(30 * self.size) };
        let rare = dice.pick(&[Fault::Restore, Fault::RegistryStalled, Fault::BeaconStale]);
        let fault = dice.pick(&[
            Fault::Partition,
            Fault::Mute,
            Fault::Deaf,
            Fault::CommitsLost,
            Fault::CommitsLost,
            Fault::Stall,
            Fault::Stall,
            Fault::BeaconLate,
            Fault::BeaconForked,
            Fault::BeaconFailing,
            Fault::DiskSlow,
            Fault::DiskFailing,
            Fault::PowerCut,
            clock,
            crash,
            crash,
            rare,
        ]);
        let duty = dice.pick(&self.duties);
        let begins =
            duty.slot * SLOT_MS + if duty.kind == Kind::Attestation { self.head_ms.min(4_000) } else { 0 };
        let start = if dice.one_in(3) {
            begins - dice.below(4_000)
        } else {
            begins + dice.below(4 * self.links.latency_ms + 20)
        };
        let longest = dice.pick(&[1_000, 6_000, 6_000, 24_000]);
        let count = if dice.one_in(3) { 1 } else { 1 + dice.below(self.size) };
        let operators = dice.some(count, self.operators());
        self.incidents.push(Incident { fault, operators, ms: start..start + 1 + dice.below(longest) });
    }
}
