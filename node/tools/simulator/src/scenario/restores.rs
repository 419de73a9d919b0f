//! Restores after which a validator is asked for a vote that conflicts with a lost one.

use std::ops::Range;

use super::chain::first_slot;
use super::{Choice, EQUIPPED, Fault, Kind, NEXT_EPOCH, SLOT_MS, SPARE, Scenario, Split};
use crate::dice::Dice;

/// The validator whose duties are aimed at.
const VOTER: u64 = 2;

impl Scenario {
    pub(super) fn add_risky_restore(&mut self, dice: &mut Dice) {
        // It has a duty in every slot, and these histories are long.
        self.options.retain(|choice| *choice != Choice::SyncCommittee);
        self.choose(Choice::DifferentHeads);
        let count = dice.pick(&[1, 3, 4, 4]);
        let mut machines = dice.some(count, 1..=self.size);
        let day = dice.below(8);
        if day < 2 || dice.one_in(4) {
            self.choose(Choice::Standby);
            self.traitors.retain(|traitor| traitor.operator != EQUIPPED);
            machines.insert(0, SPARE);
        }
        match day {
            0 | 1 => self.restore_in_a_group(dice),
            2..5 => self.restore_with_a_slow_clock(dice, &machines),
            5 | 6 => self.restore_after_a_fast_clock(dice, &machines),
            _ => self.restore_after_a_split(dice, &machines),
        }
        if dice.one_in(4) {
            self.add_incident(dice);
        }
    }

    /// The holder is restored within or after a vote, and takes over again when its successor fails or is restored too.
    fn restore_in_a_group(&mut self, dice: &mut Dice) {
        let slot = NEXT_EPOCH + dice.below(2);
        let lost = slot * SLOT_MS + self.head_ms.min(4_000) + dice.below(8 * self.links.latency_ms + 60);
        self.suffer(Fault::Restore, &[EQUIPPED], lost..lost + dice.pick(&[500, 8_000, 20_000]));
        let (fault, fails) = (dice.pick(&[Fault::Restore, Fault::Frozen]), lost + dice.below(3 * SLOT_MS));
        self.suffer(fault, &[SPARE], fails..fails + (1 + dice.below(6)) * SLOT_MS);
        for later in [0, 2, 5, 8] {
            self.attest(slot + later, VOTER);
        }
        self.add(slot + 1 + dice.below(3), VOTER, Kind::Block);
        if dice.one_in(2) {
            self.depend_on_equipped();
        }
    }

    /// Right after the first vote of an epoch, which no block may show yet. A reorg gives the validator a second one.
    fn restore_with_a_slow_clock(&mut self, dice: &mut Dice, machines: &[u64]) {
        (self.head_ms, self.chain.skipped) = (dice.pick(&[2_000, 6_000, 6_000]), dice.pick(&[0, 0, 4]));
        self.duties.retain(|duty| duty.kind != Kind::Exit);
        let lost = NEXT_EPOCH * SLOT_MS + 5_900;
        self.attest(NEXT_EPOCH, VOTER);
        self.attest(NEXT_EPOCH + 4 + dice.below(4), VOTER);
        let right = lost + dice.pick(&[3_000, 12_000, 30_000]);
        self.set_clocks(dice, machines, -1, lost..right);
        self.suffer(Fault::Restore, machines, lost..lost + 500);
    }

    /// After duties that were done before their time, and before that time has come.
    fn restore_after_a_fast_clock(&mut self, dice: &mut Dice, machines: &[u64]) {
        let lost = (NEXT_EPOCH - 1) * SLOT_MS + 9_000;
        let ahead_ms = self.set_clocks(dice, machines, 1, 500..lost + 100);
        let slot = (lost + ahead_ms) / SLOT_MS - dice.below(2);
        self.attest(slot, VOTER);
        if slot > NEXT_EPOCH && dice.one_in(2) {
            self.add(slot, VOTER, Kind::Block);
        }
        self.suffer(Fault::Restore, machines, lost..lost + 500);
    }

    /// The beacon nodes' dates are right, or wrong by themselves, or by the same clock. Returns how far the clocks are off.
    fn set_clocks(&mut self, dice: &mut Dice, machines: &[u64], sign: i64, ms: Range<u64>) -> u64 {
        let (jump_ms, step_ms) =
            (sign * dice.pick(&[9_000, 25_000]), sign * dice.pick(&[1, 1, 3, 5]) * 60_000);
        let kind = dice.below(4);
        if kind > 1 {
            self.suffer(Fault::ClockStep { jump_ms: step_ms, is_shared: !dice.one_in(4) }, machines, ms);
            return step_ms.unsigned_abs();
        }
        if kind == 1 {
            let ahead_ms = dice.pick(&[jump_ms, jump_ms, -jump_ms]);
            self.suffer(Fault::WrongDate { ahead_ms }, machines, ms.clone());
        }
        self.suffer(Fault::Clock { jump_ms, drift_ppm: 0 }, machines, ms);
        jump_ms.unsigned_abs()
    }

    /// After a vote with a source that only a losing branch has justified. The restore comes before or after that branch has lost.
    fn restore_after_a_split(&mut self, dice: &mut Dice, machines: &[u64]) {
        self.duties.retain(|duty| duty.kind != Kind::Exit);
        let (slots, loser_justifies) = (1 + dice.below(3)..NEXT_EPOCH + 3, !dice.one_in(4));
        let healed = slots.end;
        self.chain.unjustified = dice.pick(&[-2, 0])..3;
        self.split(Split { slots, one_in: 4, minority_wins: loser_justifies, loser_justifies }, machines);
        let lost = (healed - 1) * SLOT_MS + dice.below(4 * SLOT_MS);
        self.suffer(Fault::Restore, machines, lost..lost + 500);
        self.attest(NEXT_EPOCH + 1, VOTER);
        self.attest(first_slot(2) + 3, VOTER);
    }
}
