//! Days on which a committee begins to sign, or hears of its owner's slashing, while a client outside SSV may run one of its validators.

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};
use types::Epoch;

use super::chain::{epoch, first_slot};
use super::{
    Chain, Change, Choice, Client, Committee, Duty, EQUIPPED, Fault, Incident, Kind, NEXT_EPOCH, SLOT_MS,
    SLOTS_PER_EPOCH, SPARE, Scenario, Setup,
};
use crate::dice::Dice;

/// The seeds from here on have such days, and no others do.
pub const SECOND_SIGNER_SEEDS: u64 = 1_000_000_000;
/// One of so many has no other client: it shows what the rule costs an honest owner.
pub const HONEST_EVERY: u64 = 5;
/// The validator that the other client runs.
pub const RUN_TWICE: u64 = 1;
/// The last epoch of a client that does not stop within the history.
const FOR_EVER: u64 = 40;
/// Every running node has heard of a slashing within so many slots.
pub const HEARING_SLOTS: u64 = 2;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SecondSigner {
    pub occasion: Occasion,
    /// When that happens.
    pub slot: u64,
    /// The epochs in which the other client signs, counted from the history's first. It never signs what the committee does.
    pub epochs: Vec<u64>,
    /// The operators whose beacon nodes do not report liveness.
    pub without_liveness: Vec<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Occasion {
    Registration,
    /// The removal in `registry` is a liquidation.
    Reactivation,
    /// Of another validator of the owner.
    Slashing,
    /// Of the committee's last node, long after the registration.
    FirstStart,
    /// One or more operators of a committee at work change to Capstan.
    NewDatabase,
    /// A standby machine joins an operator at work, and takes over.
    LateStandby,
    /// A registration with a quorum of Go nodes, of which f stop after the first attestation.
    GoNodesStop,
}

impl Occasion {
    /// A client outside SSV may run a validator on the first four.
    pub const ALL: [Self; 7] = [
        Self::Registration,
        Self::Reactivation,
        Self::Slashing,
        Self::FirstStart,
        Self::NewDatabase,
        Self::LateStandby,
        Self::GoNodesStop,
    ];
}

/// The epochs in which the other client signs. It may stop in that of the occasion, later, or never.
fn other_client(dice: &mut Dice, occasion: Occasion, slot: u64) -> Vec<u64> {
    let now = epoch(slot).unsigned_abs();
    let is_late = occasion == Occasion::FirstStart;
    let last = if dice.below(8) < 3 { FOR_EVER } else { now + dice.pick(&[0, 1, 2, 3, 3]) };
    // A client misses an attestation now and then: at a late start, also in the epochs that tell of it.
    let first_missed =
        if is_late { now - 2 } else { now + 1 + u64::from(occasion == Occasion::Slashing) * 2 };
    let missed = dice.one_in(3).then(|| first_missed + dice.below(if is_late { 5 } else { 3 }));
    (u64::from(!is_late)..=last).filter(|epoch| Some(*epoch) != missed).collect()
}

impl Scenario {
    pub(super) fn add_second_signer(&mut self, dice: &mut Dice, is_honest: bool) {
        let occasion = dice.pick(if is_honest { &Occasion::ALL[..] } else { &Occasion::ALL[..4] });
        self.choose(Choice::EveryEpoch);
        self.duties.clear();
        self.chain = Chain { follow_distance: dice.pick(&[0, 0, 2]), ..Chain::default() };
        let early = NEXT_EPOCH + dice.below(SLOTS_PER_EPOCH);
        let slot = match occasion {
            Occasion::Registration => self.register(0, early),
            Occasion::Reactivation => self.register(1, early),
            Occasion::Slashing => early,
            Occasion::FirstStart => self.start_late(dice),
            Occasion::NewDatabase => self.change_clients(dice),
            Occasion::LateStandby => self.add_late_standby(dice),
            Occasion::GoNodesStop => self.stop_go_nodes(dice, early),
        };
        let epochs = if is_honest { Vec::new() } else { other_client(dice, occasion, slot) };
        let count = if dice.one_in(6) { 1 + dice.below(self.size) } else { 0 };
        let without_liveness = dice.some(count, 1..=self.size);
        if Occasion::ALL[..4].contains(&occasion) {
            self.vary_the_committee(dice, slot, is_honest);
        }
        self.second_signer = Some(SecondSigner { occasion, slot, epochs, without_liveness });
        if dice.one_in(2) {
            self.add(first_slot(epoch(slot) + 2) + dice.pick(&[0, 0, 3, 8, 11]), RUN_TWICE, Kind::Block);
        }
    }

    /// The validator leaves in one slot, which is 0 if it was never there, and comes in another. Returns that.
    pub(super) fn register(&mut self, leaves: u64, slot: u64) -> u64 {
        let left = Change { slot: leaves, validator: RUN_TWICE, to: None, undone: None };
        self.registry = vec![left, Change { slot, to: Some(Committee::first(self.size)), ..left }];
        slot
    }

    /// The operators from this one on.
    pub(super) fn make_go_nodes(&mut self, first: u64) {
        self.traitors.clear();
        self.setups = (first..=self.size)
            .map(|operator| Setup { operator, client: Client::Go, ..Setup::default() })
            .collect();
    }

    /// Adds faults, Go nodes or a standby group to some days. `slot` is that of the occasion.
    fn vary_the_committee(&mut self, dice: &mut Dice, slot: u64, is_honest: bool) {
        if dice.one_in(3) {
            self.disturb_the_watch(dice, slot);
        }
        if dice.one_in(6) {
            // A quorum of Go nodes would sign beside the other client.
            let quorum = Committee::first(self.size).quorum() as u64;
            self.make_go_nodes(if is_honest { 2 } else { self.size + 2 - quorum });
        } else if dice.one_in(6) {
            self.choose(Choice::Standby);
            self.traitors.retain(|traitor| traitor.operator != EQUIPPED);
            let start = (slot + dice.below(3 * SLOTS_PER_EPOCH)) * SLOT_MS;
            self.suffer(Fault::Crash { events: 0 }, &[EQUIPPED], start..start + SLOTS_PER_EPOCH * SLOT_MS);
            if dice.one_in(2) || self.any_incident(|fault| fault == Fault::Reinstall) {
                let joins = slot * SLOT_MS + dice.below(start + SLOT_MS - slot * SLOT_MS);
                self.suffer(Fault::Reinstall, &[SPARE], 1..joins);
            }
        }
    }

    /// Some or all operators restart, or lose their beacon node, registry or disk, in the wait or soon after it.
    fn disturb_the_watch(&mut self, dice: &mut Dice, slot: u64) {
        let crash = Fault::Crash { events: 0 };
        let fault = dice.pick(&[
            crash,
            crash,
            Fault::BeaconFailing,
            Fault::BeaconRestart,
            Fault::BeaconLate,
            Fault::RegistryStalled,
            Fault::DiskFailing,
        ]);
        let count = dice.pick(&[1, self.size - 1, self.size, self.size]);
        let start = (slot - 1) * SLOT_MS + dice.below(3 * SLOTS_PER_EPOCH * SLOT_MS);
        let length = dice.pick(&[1_000, SLOT_MS, 10 * SLOT_MS, 26 * SLOT_MS]);
        self.incidents.push(Incident {
            fault,
            operators: dice.some(count, 1..=self.size),
            ms: start..start + length,
        });
    }

    /// Without its occasion a committee rightly signs beside the other client, so a failure must not shrink to that.
    pub(super) fn validate_occasion(&self) -> Result<()> {
        let Some(it) = self.second_signer.as_ref().filter(|it| !it.epochs.is_empty()) else { return Ok(()) };
        let starts_late = |operator| {
            let is_late = |one: &Incident| one.ms.start == 1 && epoch(one.ms.end / SLOT_MS) >= 3;
            let mut own = self.incidents.iter().filter(|one| one.operators.contains(&operator));
            own.any(|one| one.fault == Fault::Reinstall && is_late(one))
        };
        let is_there = match it.occasion {
            Occasion::Registration | Occasion::Reactivation => self.registry.len() == 2,
            Occasion::Slashing => true,
            Occasion::FirstStart => self.operators().all(starts_late),
            Occasion::NewDatabase | Occasion::LateStandby | Occasion::GoNodesStop => false,
        };
        ensure!(
            is_there,
            "a second signer needs a removal and a registration, a slashing, or first starts from epoch 3 on"
        );
        Ok(())
    }

    /// Whether the other client signs for a validator in an epoch.
    pub fn is_run_elsewhere(&self, validator: u64, Epoch(epoch): Epoch) -> bool {
        let signs = |it: &SecondSigner| it.epochs.iter().any(|its| self.epoch + its == epoch);
        validator == RUN_TWICE && self.second_signer.as_ref().is_some_and(signs)
    }

    /// The first epoch in which the committee knows better than to sign beside the other client. Before a slashing, its own signatures hide it.
    pub fn shown_from(&self) -> Option<Epoch> {
        let it = self.second_signer.as_ref()?;
        Some(if it.occasion == Occasion::Slashing {
            self.epoch_of(it.slot + HEARING_SLOTS).next()
        } else {
            Epoch(0)
        })
    }

    /// The first epoch in which a silent validator must sign again.
    fn end_of_wait(&self, it: &SecondSigner) -> Epoch {
        match it.occasion {
            Occasion::Registration | Occasion::Reactivation | Occasion::GoNodesStop => {
                return self.epoch_of(it.slot).saturating_add(2);
            }
            Occasion::FirstStart | Occasion::NewDatabase | Occasion::LateStandby => {
                return self.epoch_of(it.slot).next();
            }
            Occasion::Slashing => {}
        }
        // A node that was down hears of the slashing when it is back.
        let restarts = self.incidents.iter().filter(|one| matches!(one.fault, Fault::Crash { .. }));
        let heard = restarts.map(|one| one.ms.end / SLOT_MS).fold(it.slot + HEARING_SLOTS, u64::max);
        self.epoch_of(heard).saturating_add(3)
    }

    /// Slots by which silence may be known later. Where a beacon node knows no liveness, or has forgotten it, the chain tells an epoch
    /// later, and only once that has begun.
    pub fn lag(&self) -> u64 {
        let forgets = self.any_incident(|fault| fault == Fault::BeaconRestart);
        let is_untracked = self.second_signer.as_ref().is_some_and(|it| !it.without_liveness.is_empty());
        if forgets || is_untracked { SLOTS_PER_EPOCH + 1 } else { 0 }
    }

    /// Whether the rule may hold a duty: in the pause after a slashing, and for two epochs after the other client's last signature.
    pub fn may_await_silence(&self, duty: &Duty) -> bool {
        let Some(it) = &self.second_signer else { return false };
        let last = it.epochs.iter().max().filter(|_| duty.validator == RUN_TWICE);
        let silent = last.map_or(Epoch(0), |last| Epoch(self.epoch + last + 3));
        let is_watched = match it.occasion {
            Occasion::Registration | Occasion::Reactivation | Occasion::GoNodesStop => {
                duty.validator == RUN_TWICE
            }
            Occasion::Slashing => duty.slot + HEARING_SLOTS >= it.slot,
            Occasion::FirstStart => true,
            Occasion::NewDatabase | Occasion::LateStandby => false,
        };
        is_watched && self.epoch_of(duty.slot.saturating_sub(self.lag())) < self.end_of_wait(it).max(silent)
    }

    /// Former operators that have not seen the removal on their branch are a second signer, and hold the new
    /// ones for two epochs after their last duty.
    fn may_await_former_operators(&self, duty: &Duty) -> bool {
        let Some(split) = &self.chain.split else { return false };
        let Some([removed, _]) = self.handover(duty.validator, duty.slot, duty.slot) else { return false };
        let is_theirs = |it: &&Duty| {
            it.validator == duty.validator
                && matches!(it.kind, Kind::Attestation | Kind::Block)
                && (removed..=split.slots.end.min(duty.slot)).contains(&it.slot)
        };
        let is_recent = |it: &Duty| self.epoch_of(duty.slot) <= self.epoch_of(it.slot).saturating_add(2);
        self.any_incident(|fault| fault == Fault::LosingBranch)
            && self.duties.iter().filter(is_theirs).any(is_recent)
    }

    /// A node that is restored in the wait after a registration with the same operators has forgotten that it
    /// signed itself. That costs one epoch, as the threat model says.
    fn may_await_itself(&self, duty: &Duty) -> bool {
        let Some(change) = self.last_change(duty.validator, duty.slot) else { return false };
        let registered = self.epoch_of(change.slot);
        let is_in_the_wait = |one: &Incident| {
            (registered..=registered.next()).contains(&self.epoch_of(one.ms.start / SLOT_MS))
        };
        self.handover(duty.validator, duty.slot, duty.slot).is_none()
            && self.epoch_of(duty.slot) == registered.saturating_add(2)
            && self.incidents.iter().any(|one| one.fault == Fault::Restore && is_in_the_wait(one))
    }

    /// Whether a guard that protects against other signers may hold a duty.
    pub fn may_be_held(&self, duty: &Duty) -> bool {
        self.may_await_handover(duty)
            || self.may_await_silence(duty)
            || self.may_await_former_operators(duty)
            || self.may_await_itself(duty)
    }

    /// The slot until which the history must go on to show that validators resume, or that one stays held.
    pub(super) fn end_of_watch(&self) -> u64 {
        let Some(it) = &self.second_signer else { return 0 };
        let stops = it.epochs.iter().max().filter(|last| **last < FOR_EVER).map_or(0, |last| last + 3);
        let last = (self.end_of_wait(it).0 - self.epoch).max(stops);
        NEXT_EPOCH + last * SLOTS_PER_EPOCH + self.lag()
    }
}
