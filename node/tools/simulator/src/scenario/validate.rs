//! Refuses scenarios that cannot run, or that would test less than they say.

use anyhow::{Context, Result, ensure};

use super::{
    Chain, Change, Choice, Committee, Duty, EQUIPPED, EXIT_DELAY, Fault, Incident, Kind, SIZES, SLOT_MS,
    SLOTS_PER_EPOCH, SPARE, Scenario, VALIDATORS,
};

/// Everything in a scenario is before this slot.
pub(super) const SLOTS: u64 = 1_000;
/// A day.
const LONGEST_STEP_MS: u64 = 86_400_000;

impl Scenario {
    pub fn validate(&self) -> Result<()> {
        ensure!(SIZES.contains(&self.size), "size must be 4, 7, 10 or 13");
        ensure!((16..1 << 20).contains(&self.epoch), "epoch must be from 16 to a million");
        ensure!(
            self.head_ms.max(self.links.latency_ms) < SLOT_MS,
            "head_ms and latency_ms must be less than a slot"
        );
        ensure!(self.links.lossy_until < SLOTS, "lossy_until must be below {SLOTS}");
        ensure!(self.links.loss_percent <= 100, "loss_percent must be at most 100");
        ensure!(
            self.traitors.len() as u64 <= self.size / 3,
            "more traitors than a committee of this size tolerates"
        );
        for (place, traitor) in self.traitors.iter().enumerate() {
            ensure!((1..=self.size).contains(&traitor.operator), "{traitor:?} is not in the committee");
            let is_first = self.traitors[..place].iter().all(|other| other.operator != traitor.operator);
            ensure!(is_first, "operator {} is a traitor twice", traitor.operator);
        }
        self.validate_chain().context("chain")?;
        let is_equipped = self.has(Choice::Standby) || self.has(Choice::RemoteSigner);
        ensure!(
            !is_equipped || self.conduct(EQUIPPED).is_none(),
            "operator {EQUIPPED} must be honest with Standby or RemoteSigner"
        );
        for duty in &self.duties {
            self.validate_duty(duty).with_context(|| format!("{duty:?}"))?;
        }
        for incident in &self.incidents {
            self.validate_incident(incident).with_context(|| format!("{incident:?}"))?;
        }
        ensure!(self.neighbour.is_none() || self.size <= 7, "a neighbour needs a size of 4 or 7");
        self.validate_registry()?;
        self.validate_split()?;
        self.validate_checkpoints()?;
        self.validate_proposals()?;
        self.validate_publishers()?;
        self.validate_occasion()?;
        ensure!(self.slots() < 2 * SLOTS, "the faults must end within {SLOTS} slots");
        Ok(())
    }

    fn validate_chain(&self) -> Result<()> {
        let Chain { follow_distance, skipped, empty, unjustified, .. } = &self.chain;
        ensure!(
            *follow_distance <= 5 && follow_distance.saturating_add(*skipped) < SLOTS_PER_EPOCH,
            "follow_distance must be at most 5, and less than an epoch together with skipped: longer gaps belong in empty"
        );
        ensure!(
            empty.is_empty() || (empty.start > 1 && empty.end < SLOTS),
            "empty must be within 2..{SLOTS}"
        );
        ensure!(
            unjustified.start > 7 - self.epoch.cast_signed() && unjustified.end <= SLOTS.cast_signed(),
            "unjustified must begin after the chain's epoch 7, and end by {SLOTS}"
        );
        Ok(())
    }

    pub(super) fn validate_registry(&self) -> Result<()> {
        for change in &self.registry {
            self.validate_change(change).with_context(|| format!("{change:?}"))?;
        }
        ensure!(
            self.registry.is_sorted_by_key(|change| change.slot),
            "registry must be in the order of slots"
        );
        Ok(())
    }

    fn validate_duty(&self, duty: &Duty) -> Result<()> {
        let first = if duty.kind == Kind::Exit { EXIT_DELAY + 1 } else { 1 };
        ensure!((first..SLOTS).contains(&duty.slot), "slot must be in {first}..{SLOTS}");
        ensure!(duty.validator < VALIDATORS, "validator must be below {VALIDATORS}");
        ensure!(duty.kind <= Kind::Exit, "the operators derive this kind of duty themselves");
        ensure!(
            duty.kind != Kind::Exit || self.chain.has_block((duty.slot - EXIT_DELAY).cast_signed()),
            "its request needs a block {EXIT_DELAY} slots before"
        );
        let attests = self.duties.contains(&Duty { kind: Kind::Attestation, ..*duty });
        ensure!(
            duty.kind != Kind::Aggregate || attests,
            "it needs an attestation of the same validator and slot"
        );
        let is_same = |other: &&Duty| {
            (other.kind, other.slot) == (duty.kind, duty.slot)
                && (duty.kind == Kind::Block || other.validator == duty.validator)
        };
        ensure!(self.duties.iter().filter(is_same).count() == 1, "its slot has this duty twice");
        Ok(())
    }

    fn validate_incident(&self, Incident { fault, operators, ms }: &Incident) -> Result<()> {
        let all = self.machines();
        ensure!(
            !operators.is_empty() && operators.iter().all(|one| all.contains(one)),
            "operators must be some of {all:?}"
        );
        ensure!(
            0 < ms.start && ms.start < ms.end && ms.end < SLOTS * SLOT_MS,
            "ms must be a range within 1..{}",
            SLOTS * SLOT_MS
        );
        if let Fault::Clock { jump_ms, drift_ppm } = fault {
            let largest = jump_ms.unsigned_abs().max(drift_ppm.unsigned_abs());
            ensure!(largest <= 100_000, "jump_ms and drift_ppm must be at most 100000 either way");
        }
        if let Fault::ClockStep { jump_ms: off, .. } | Fault::WrongDate { ahead_ms: off } = fault {
            ensure!(off.unsigned_abs() <= LONGEST_STEP_MS, "a clock or date must be off by a day at most");
        }
        let is_of =
            |choice, machines: &[u64]| self.has(choice) && operators.iter().all(|one| machines.contains(one));
        ensure!(
            *fault != Fault::EtcdDown || is_of(Choice::Standby, &[SPARE, EQUIPPED]),
            "it needs Standby, and operators {SPARE} or {EQUIPPED}"
        );
        ensure!(
            !matches!(fault, Fault::SignerDown | Fault::SignerDiskFailing)
                || is_of(Choice::RemoteSigner, &[EQUIPPED]),
            "it needs RemoteSigner, and operator {EQUIPPED}"
        );
        Ok(())
    }

    fn validate_change(&self, change: &Change) -> Result<()> {
        let exists = |to| to == Committee::first(self.size) || (to == Committee::SECOND && self.size == 4);
        ensure!(
            change.to.is_none_or(exists),
            "to must be the first committee or, at size 4, the four from 5"
        );
        ensure!(change.validator < VALIDATORS, "validator must be below {VALIDATORS}");
        // A validator that is removed in slot 0 was never there.
        let first = u64::from(change.to.is_some());
        ensure!((first..SLOTS).contains(&change.slot), "slot must be in {first}..{SLOTS}");
        let later = change.slot + 1..SLOTS;
        ensure!(change.undone.is_none_or(|undone| later.contains(&undone)), "undone must be in {later:?}");
        let has_block = |slot: u64| self.chain.has_block(slot.cast_signed());
        ensure!(has_block(change.slot) && change.undone.is_none_or(has_block), "its slots must have blocks");
        Ok(())
    }
}
