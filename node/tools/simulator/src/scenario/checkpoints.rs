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
    /// Validator 2 was really registered anew with those shares, which nodes do not sign with. The checkpoint has both registrations.
    CopyAndOriginal,
    /// The same, and it leaves out the removed registration of validator 1.
    CopyAlone,
}

impl Lie {
    /// Whether the chain has a registration of validator 2 with the former shares of validator 1.
    pub const fn copies(self) -> bool {
        matches!(self, Self::CopyAndOriginal | Self::CopyAlone)
    }

    /// Whether the checkpoint has one.
    pub const fn disguises(self) -> bool {
        self.copies() || matches!(self, Self::FormerShares)
    }
}

/// The receipt proofs that come with a checkpoint. The last three have the true ones, and one for a disguised validator 2.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Proofs {
    #[default]
    None,
    /// Of all that it lists and the chain has.
    True,
    /// Of a receipt that no block had.
    Forged,
    /// Of a block that is not in the chain any more.
    Orphaned,
    /// The true one of validator 1, with the same shares.
    OfAnother,
}

impl Fault {
    /// Whether the manual says that this makes an operator sign with a share of another validator.
    pub(super) const fn deceives(self) -> bool {
        let Self::Checkpoint { lie, proofs, trusts, was_away: false } = self else { return false };
        match lie {
            Lie::FormerShares => trusts,
            Lie::CopyAlone => trusts || !matches!(proofs, Proofs::None | Proofs::OfAnother),
            Lie::Harmless | Lie::IgnoredRegistration | Lie::CopyAndOriginal => false,
        }
    }
}

impl Scenario {
    /// A validator moves, and operators start from a checkpoint soon after. All have duties until the audit, and after it.
    pub(super) fn add_checkpoint(&mut self, dice: &mut Dice) {
        let lies = [Lie::Harmless, Lie::IgnoredRegistration, Lie::CopyAndOriginal, Lie::CopyAlone];
        let (first, lie) =
            (Committee::first(4), if dice.one_in(3) { Lie::FormerShares } else { dice.pick(&lies) });
        let proofs = if lie == Lie::FormerShares {
            dice.pick(&[Proofs::None, Proofs::Forged, Proofs::Orphaned, Proofs::OfAnother])
        } else {
            dice.pick(&[Proofs::None, Proofs::True, Proofs::True])
        };
        self.registry.push(Change { slot: 1, validator: MOVED, to: Some(Committee::SECOND), undone: None });
        // For those who have read the chain, a validator with copied shares is as good as removed.
        self.registry.extend(lie.copies().then_some(Change {
            slot: 1,
            validator: DISGUISED,
            to: None,
            undone: None,
        }));
        self.choose(Choice::DifferentHeads);
        self.duties.retain(|duty| duty.kind != Kind::Exit);
        let (start, later) = (2 * SLOT_MS + dice.below(3 * SLOT_MS), NEXT_EPOCH + 2 * SLOTS_PER_EPOCH);
        for epoch in [NEXT_EPOCH, later - SLOTS_PER_EPOCH, later] {
            self.attest(epoch + 3, MOVED);
            self.attest(epoch + 4, DISGUISED);
            self.add(epoch + 5, MOVED, Kind::Block);
        }
        let (ms, mut trusts, mut was_away) = (start..(later + 7) * SLOT_MS, dice.one_in(3), dice.one_in(4));
        let mut operators: Vec<u64> = first.operators().collect();
        if lie == Lie::Harmless && dice.one_in(2) {
            // The new operators start, and the old ones do not hear of the move.
            self.incidents.push(Incident { fault: Fault::RegistryStalled, operators, ms: SLOT_MS..ms.end });
            (operators, trusts, was_away) =
                (Committee::SECOND.operators().collect(), proofs == Proofs::None, false);
        }
        let fault = Fault::Checkpoint { lie, proofs, trusts, was_away };
        if fault.deceives() {
            self.traitors.clear();
            // More than one break a premise.
            let count = dice.pick(&[1, 1, 4]);
            operators = dice.some(count, first.operators());
        }
        self.incidents.push(Incident { fault, operators, ms });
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
            let is_removed =
                self.last_change(DISGUISED, ms.start / SLOT_MS).is_some_and(|it| it.to.is_none());
            ensure!(!lie.copies() || is_removed, "this lie needs validator {DISGUISED} to be removed");
        }
        Ok(())
    }
}
