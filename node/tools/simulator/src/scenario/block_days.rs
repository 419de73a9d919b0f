//! Scenarios of the ordinary days on which blocks get lost: an operator is down, and the others differ in software, clocks and speed.

use super::{
    Activation, Choice, Client, Conduct, Fault, Kind, NEXT_EPOCH, Reorg, SLOT_MS, Scenario, Setup, Traitor,
    VALIDATORS,
};
use crate::dice::Dice;

/// From a node without a relay to one that waits for its relay as long as the manual allows.
const BUILDING_MS: [u64; 7] = [100, 100, 300, 600, 1_200, 1_400, 1_800];

impl Scenario {
    /// Blocks in consecutive slots, so that the operators' parts in them turn, and up to two things that happen before them.
    pub(super) fn add_block_day(&mut self, dice: &mut Dice) {
        self.links.latency_ms = dice.pick(&[0, 20, 50, 50, 100, 200]);
        if !dice.one_in(10) {
            self.links.loss_percent = 0;
        }
        self.duties.retain(|duty| matches!(duty.kind, Kind::Attestation | Kind::Aggregate));
        self.options.retain(|choice| *choice != Choice::DifferentHeads);
        let first = dice.pick(&[2, NEXT_EPOCH, NEXT_EPOCH, NEXT_EPOCH, 7, 10]);
        for slot in first..first + dice.pick(&[2, 4]) {
            self.add(slot, slot % VALIDATORS, Kind::Block);
        }
        if dice.one_in(2) {
            self.attest(first - 1, 2);
        }
        self.set_up_operators(dice);
        self.choose_absentees(dice);
        for _ in 0..dice.below(3) {
            self.add_story(dice, first);
        }
        if self.size == 4 && dice.one_in(25) {
            self.outrun_go_nodes(dice);
        } else if self.size == 4 && dice.one_in(25) {
            self.outwait_go_nodes(dice);
        }
    }

    /// One operator is dead, and a quick Capstan has spent its last round when the two Go nodes arrive there. Unaimed draws seldom give that.
    fn outrun_go_nodes(&mut self, dice: &mut Dice) {
        let (dead, quick) = dice.pick(&[(1, 2), (2, 4), (3, 2), (4, 1)]);
        (self.gloas, self.links.latency_ms) = (Activation::Never, 20);
        self.traitors = vec![Traitor { operator: dead, conduct: Conduct::Silent }];
        for setup in &mut self.setups {
            (setup.client, setup.building_ms) =
                if setup.operator == quick { (Client::Capstan, 100) } else { (Client::Go, 2_000) };
        }
    }

    /// A slow Capstan must ask twice, the next leader is dead, and the two Go nodes are quick. Unaimed draws seldom give that either.
    fn outwait_go_nodes(&mut self, dice: &mut Dice) {
        let slow = 1 + dice.below(4);
        self.gloas = Activation::Never;
        self.traitors = vec![Traitor { operator: slow % 4 + 1, conduct: Conduct::Silent }];
        for setup in &mut self.setups {
            let (client, building_ms) = if setup.operator == slow {
                (Client::Capstan, 700 + dice.below(500))
            } else {
                (Client::Go, 100)
            };
            *setup =
                Setup { operator: setup.operator, client, building_ms, builds_locally: true, clock_ms: 0 };
        }
        let blocks = self.duties.iter().filter(|duty| duty.kind == Kind::Block);
        for moment in blocks.map(|duty| duty.slot * SLOT_MS - 500).collect::<Vec<_>>() {
            self.suffer(Fault::BeaconSwitched { is_noticed: false }, &[slow], moment..moment + 100);
        }
    }

    /// In other histories the beacon nodes differ only in who makes their payloads.
    pub(super) fn choose_payloads(&mut self, dice: &mut Dice) {
        if self.duties.iter().any(|duty| duty.kind == Kind::Block) && dice.one_in(2) {
            let count = 1 + dice.below(self.size);
            let local = |operator| Setup { operator, builds_locally: true, ..Setup::default() };
            self.setups = dice.some(count, 1..=self.size).into_iter().map(local).collect();
        }
    }

    fn set_up_operators(&mut self, dice: &mut Dice) {
        // Of four, so many differ from the rest.
        let mut quarters = |choices: &[u64]| dice.pick(choices);
        let (own_speed, off, local, go) = (
            quarters(&[0, 1, 4]),
            quarters(&[0, 0, 1, 3]),
            quarters(&[0, 2, 4]),
            quarters(&[0, 0, 0, 1, 2, 3]),
        );
        let usual = dice.pick(&BUILDING_MS);
        let gos = if self.gloas == Activation::Never { [Client::OldGo, Client::Go] } else { [Client::Go; 2] };
        for operator in 1..=self.size {
            let [own_speed, off, builds_locally, go] =
                [own_speed, off, local, go].map(|quarters| dice.below(4) < quarters);
            self.setups.push(Setup {
                operator,
                client: if go { dice.pick(&gos) } else { Client::Capstan },
                clock_ms: if off { dice.pick(&[100, 200, 350, 500]) * dice.pick(&[-1, 1]) } else { 0 },
                building_ms: if own_speed { dice.pick(&BUILDING_MS) } else { usual } + dice.below(100),
                builds_locally,
            });
        }
    }

    /// Mostly the committee has no operator to spare.
    fn choose_absentees(&mut self, dice: &mut Dice) {
        let conducts: &[Conduct] = match dice.below(8) {
            0..3 => &[Conduct::Silent],
            3 => &[Conduct::PaysStranger, Conduct::OldParent, Conduct::Silent],
            4 => return,
            _ => &[],
        };
        let count = if conducts.is_empty() { 0 } else { self.size / 3 };
        let operators = dice.some(count, 1..=self.size).into_iter();
        self.traitors =
            operators.map(|operator| Traitor { operator, conduct: dice.pick(conducts) }).collect();
    }

    fn add_story(&mut self, dice: &mut Dice, first: u64) {
        let (start, end) = (first * SLOT_MS, (first + 4) * SLOT_MS);
        let count = dice.pick(&[1, 1, self.size / 2, self.size]);
        let (one, some) = (dice.some(1, 1..=self.size), dice.some(count, 1..=self.size));
        let (any_time, shortly_before) = (2_000 + dice.below(start), start + 500 - dice.below(6_000));
        let moment = dice.pick(&[any_time, shortly_before]);
        match dice.below(10) {
            0 | 1 => self.suffer(Fault::BeaconStalled, &one, 1 + dice.below(start / 2)..end),
            2 => self.suffer(Fault::BeaconRestart, &some, moment - 1_000..moment + dice.below(2_000)),
            3 | 4 => {
                let fault = Fault::BeaconSwitched { is_noticed: dice.one_in(2) };
                self.suffer(fault, &some, moment..moment + 1_000);
            }
            5 => self.suffer(Fault::RecipientsRefused, &some, dice.pick(&[1, moment])..end),
            6 => {
                let former = dice.one_in(2).then(|| dice.below(VALIDATORS));
                self.reorg = Some(Reorg { slot: 1 + dice.below(NEXT_EPOCH - 1), former });
            }
            7 => {
                self.chain.follow_distance = dice.pick(&[0, 0, 2]);
                self.new_recipient = Some(first.saturating_sub(dice.below(4)).max(1));
            }
            8 => self.suffer(Fault::Crash { events: 0 }, &one, moment..end),
            _ => self.add_incident(dice),
        }
    }
}
