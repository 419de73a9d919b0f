//! What a beacon node sees of who signs for a validator, and how a node hears of a slashing.

use std::sync::Arc;

use types::{Address, Epoch, Slot, ValidatorIndex};

use super::{World, now_ms, now_slot, with};
use crate::executor::{draw, now, sleep_until};
use crate::keys::Key;
use crate::product::operator::{SlotClock, end_of_pause};
use crate::product::vault::Vault;
use crate::scenario::{Fault, HEARING_SLOTS, Kind, Occasion, SLOT_MS, VALIDATORS};

/// The other client's attestation is out so far into its slot.
const ATTESTED_MS: i64 = 4_500;

impl World {
    /// Whether the committee or the other client has been heard in an epoch.
    fn is_live(&self, validator: u64, epoch: Epoch, kinds: &[Kind]) -> bool {
        let network = &self.rules.network;
        let submitted = |kind: &Kind| {
            let slots =
                (*kind, validator, network.first_slot(epoch))..=(*kind, validator, network.last_slot(epoch));
            self.on_chain.range(slots).next().is_some()
        };
        let is_out =
            |slot: Slot| self.place_of(slot) * SLOT_MS.cast_signed() + ATTESTED_MS <= now_ms().cast_signed();
        let is_elsewhere = self.scenario.is_run_elsewhere(validator, epoch);
        kinds.iter().any(submitted) || (is_elsewhere && is_out(self.vote_slot(validator, epoch)))
    }

    fn vote_slot(&self, validator: u64, epoch: Epoch) -> Slot {
        let duty = self.attester_duties(epoch, &[ValidatorIndex(validator)]).duties.pop();
        duty.map_or(self.rules.network.first_slot(epoch), |duty| duty.slot)
    }

    /// A beacon node knows this and the last epoch, if it tracks liveness. Those in which it restarted, it does not tell about.
    pub fn liveness(&self, epoch: Epoch, of: &[ValidatorIndex]) -> Option<Vec<(ValidatorIndex, bool)>> {
        let now = self.scenario.epoch_of(now_slot());
        let is_untracked = self
            .scenario
            .second_signer
            .as_ref()
            .is_some_and(|it| it.without_liveness.contains(&self.operator()));
        let kinds = [Kind::Attestation, Kind::Aggregate, Kind::Block];
        let restarts = self.scenario.incidents.iter().filter(|one| one.fault == Fault::BeaconRestart);
        let mut back =
            restarts.filter(|one| one.operators.contains(&self.operator()) && one.ms.end <= now_ms());
        let has_forgotten = back.any(|one| epoch <= self.scenario.epoch_of(one.ms.end / SLOT_MS));
        (!is_untracked && !has_forgotten && epoch <= now && now <= epoch.next())
            .then(|| of.iter().map(|index| (*index, self.is_live(index.0, epoch, &kinds))).collect())
    }

    /// The rewards of an epoch are known once the next one is over.
    pub fn attested(&self, epoch: Epoch, of: &[ValidatorIndex]) -> Option<Vec<(ValidatorIndex, bool)>> {
        (epoch.next() < self.scenario.epoch_of(now_slot())).then(|| {
            of.iter().map(|index| (*index, self.is_live(index.0, epoch, &[Kind::Attestation]))).collect()
        })
    }
}

/// Pauses the owner as `daemon` does: once the slashing is proven, which it is again after every start.
pub async fn hear_slashing(vault: Arc<Vault>, clock: SlotClock) {
    let slashing =
        with(|world| world.scenario.second_signer.clone()).filter(|it| it.occasion == Occasion::Slashing);
    let Some(slashing) = slashing else { return };
    let proven = slashing.slot * SLOT_MS * 1_000 + draw(HEARING_SLOTS * SLOT_MS * 1_000);
    sleep_until(proven.max(now())).await;
    vault.pause_owner(
        Address::ZERO,
        Key::of_validator(VALIDATORS).bytes(),
        Some(end_of_pause(clock.epoch())),
    );
    while vault.save_pauses().is_err() {
        sleep_until(now() + SLOT_MS * 1_000).await;
    }
}
