//! Nodes that start from a checkpoint which the contract has confirmed. One that it contradicts is refused, and such a node is simply down.

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};

use super::{
    Change, Choice, Committee, Fault, Incident, Kind, NEXT_EPOCH, SLOT_MS, SLOTS_PER_EPOCH, Scenario,
};
use crate::dice::Dice;

/// The validator that has moved to the second committee.
pub const MOVED: u64 = 1;
/// One that stays with the first.
pub const DISGUISED: u64 = 2;

/// What a checkpoint can have wrong, and the contract cannot tell.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Lie {
    /// Nothing that signing depends on: a fee recipient, or when a validator came.
    Harmless,
    /// Validator 2 has the shares that validator 1 had before it moved.
    FormerShares,
    /// Another account has registered validator 1 with the first committee, and that registration is said to count.
    IgnoredRegistration,
}

impl Scenario {
    /// A validator moves, and operators start from a checkpoint soon after. All have duties until the audit, and after it.
    pub(super) fn add_checkpoint(&mut self, dice: &mut Dice) {
        let (first, lie) =
            (Committee::first(4), dice.pick(&[Lie::Harmless, Lie::FormerShares, Lie::IgnoredRegistration]));
        self.registry.push(Change { slot: 1, validator: MOVED, to: Some(Committee::SECOND), undone: None });
        self.choose(Choice::DifferentHeads);
        self.duties.retain(|duty| duty.kind != Kind::Exit);
        let (start, later) = (2 * SLOT_MS + dice.below(3 * SLOT_MS), NEXT_EPOCH + 2 * SLOTS_PER_EPOCH);
        for epoch in [NEXT_EPOCH, later - SLOTS_PER_EPOCH, later] {
            self.attest(epoch + 3, MOVED);
            self.attest(epoch + 4, DISGUISED);
            self.add(epoch + 5, MOVED, Kind::Block);
        }
        let (ms, mut trusts, mut was_away) = (start..(later + 7) * SLOT_MS, dice.one_in(2), dice.one_in(3));
        let mut operators: Vec<u64> = first.operators().collect();
        if lie == Lie::Harmless && dice.one_in(2) {
            // The new operators start, and the old ones do not hear of the move.
            self.incidents.push(Incident { fault: Fault::RegistryStalled, operators, ms: SLOT_MS..ms.end });
            (operators, trusts, was_away) = (Committee::SECOND.operators().collect(), true, false);
        } else if lie == Lie::FormerShares && trusts && !was_away {
            self.traitors.clear();
            // More than one break a premise.
            let count = dice.pick(&[1, 1, 4]);
            operators = dice.some(count, first.operators());
        }
        self.incidents.push(Incident { fault: Fault::Checkpoint { lie, trusts, was_away }, operators, ms });
    }

    pub(super) fn validate_checkpoints(&self) -> Result<()> {
        for Incident { fault, ms, .. } in &self.incidents {
            let Fault::Checkpoint { lie, .. } = *fault else { continue };
            let is_before = |change: &Change| {
                self.chain.applied(change.slot) < ms.start / SLOT_MS && change.undone.is_none()
            };
            ensure!(
                self.registry.iter().all(is_before),
                "a checkpoint must come after all changes of the registry"
            );
            ensure!(ms.end > ms.start + 2_000, "the audit must come after the start from a checkpoint");
            let is_plain = !self.has(Choice::Standby) && !self.has(Choice::RemoteSigner);
            ensure!(is_plain, "a checkpoint is not run with Standby or RemoteSigner");
            let has_moved = self
                .last_change(MOVED, ms.start / SLOT_MS)
                .is_some_and(|it| it.to == Some(Committee::SECOND));
            ensure!(lie == Lie::Harmless || has_moved, "this lie needs validator {MOVED} to have moved");
        }
        Ok(())
    }
}
