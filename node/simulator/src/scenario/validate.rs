//! Refuses scenarios that cannot run, or that would test less than they say.

use anyhow::{Context, Result, ensure};

use super::{
    Change, Committee, Duty, EXIT_DELAY, Fault, Incident, Kind, SIZES, SLOT_MS, Scenario, VALIDATORS,
};

/// Everything in a scenario is before this slot.
const SLOTS: u64 = 200;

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
        for duty in &self.duties {
            self.validate_duty(duty).with_context(|| format!("{duty:?}"))?;
        }
        for incident in &self.incidents {
            self.validate_incident(incident).with_context(|| format!("{incident:?}"))?;
        }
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
        let all = self.operators();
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
        Ok(())
    }

    fn validate_change(&self, change: &Change) -> Result<()> {
        let exists = |to| to == Committee::first(self.size) || (to == Committee::SECOND && self.size == 4);
        ensure!(
            change.to.is_none_or(exists),
            "to must be the first committee or, at size 4, the four from 5"
        );
        ensure!(change.validator < VALIDATORS, "validator must be below {VALIDATORS}");
        ensure!((1..SLOTS).contains(&change.slot), "slot must be in 1..{SLOTS}");
        let later = change.slot + 1..SLOTS;
        ensure!(change.undone.is_none_or(|undone| later.contains(&undone)), "undone must be in {later:?}");
        Ok(())
    }
}
