//! Fetches moving validators' known duties: block proposals and sync committee seats.

use std::collections::BTreeSet;

use beacon::SyncDuty;
use types::{Epoch, PublicKeyBytes, Slot, ValidatorIndex};

use super::Mover;

const OPTIMISTIC: &str = "the beacon node's head is optimistic";

/// Some validators' upcoming block proposals.
#[derive(Debug, Clone, Default)]
pub struct Schedule {
    /// From when.
    pub from: Slot,
    /// In the order of their slots.
    pub proposals: Vec<beacon::ProposerDuty>,
    /// The last slot whose proposer is known, if any is.
    pub known_until: Option<Slot>,
    /// Why later proposers are unknown.
    pub unknown: Option<String>,
}

impl Mover<'_> {
    /// Fetches proposals in this epoch and the next; later ones are not fixed.
    pub(super) async fn schedule(&self, keys: &[PublicKeyBytes], from: Slot) -> Schedule {
        let (rules, keys) = (&self.registry.rules, BTreeSet::from_iter(keys));
        let mut schedule = Schedule { from, ..Schedule::default() };
        for epoch in [rules.epoch_of(from), rules.epoch_of(from).next()] {
            match self.proposers(epoch, from).await {
                Ok(all) => {
                    schedule.proposals.extend(all.into_iter().filter(|duty| keys.contains(&duty.public_key)));
                    schedule.known_until = Some(rules.last_slot(epoch));
                }
                Err(why) => {
                    schedule.unknown = Some(format!("the proposers of epoch {epoch} are not known: {why}"));
                    break;
                }
            }
        }
        schedule
    }

    /// Returns the epoch's proposers from slot `from` on.
    async fn proposers(&self, epoch: Epoch, from: Slot) -> Result<Vec<beacon::ProposerDuty>, String> {
        let answer = self.beacon.nodes().proposer_duties(epoch).await.map_err(|error| error.to_string())?;
        if answer.execution_optimistic {
            return Err(OPTIMISTIC.to_owned());
        }
        let rules = &self.registry.rules;
        // A lagging beacon node returns wrong proposers, without an error.
        let fixed_by = rules.first_slot(epoch.saturating_sub(1)).saturating_sub(1);
        let head = self.beacon.head_slot();
        if head < fixed_by {
            return Err(format!(
                "the beacon node's head is at slot {head}, and they depend on slot {fixed_by}"
            ));
        }
        let of = |slot| {
            let duty = answer.duties.iter().find(|duty| duty.slot == Slot(slot));
            duty.copied().ok_or_else(|| format!("the beacon node names none for slot {slot}"))
        };
        // Nobody proposes the block of genesis.
        (rules.first_slot(epoch).max(from).get().max(1)..=rules.last_slot(epoch).get()).map(of).collect()
    }

    /// Returns these validators' sync committee duties in an epoch.
    pub(super) async fn seats(
        &self,
        epoch: Epoch,
        indices: &[ValidatorIndex],
    ) -> Result<Vec<SyncDuty>, String> {
        if indices.is_empty() {
            return Ok(Vec::new());
        }
        let unknown = |why: &str| format!("the sync committee of epoch {epoch} is not known: {why}");
        let answer = self.beacon.nodes().sync_duties(epoch, indices).await;
        let mut answer = answer.map_err(|error| unknown(&error.to_string()))?;
        if answer.execution_optimistic {
            return Err(unknown(OPTIMISTIC));
        }
        let indices = BTreeSet::from_iter(indices);
        answer.duties.retain(|duty| !duty.seats.is_empty() && indices.contains(&duty.validator_index));
        Ok(answer.duties)
    }
}
