//! The registry's access to the vault: shares are armed with the floor of the moment, and exits that owners ask for are kept.
//!
//! The floor is no better than the clock. With one that is ahead a share would refuse every vote until that time has come, and with one that is behind it
//! would vote where it may have voted elsewhere. So the clock is held against the beacon nodes first ([`crate::safety::clock_check`]); while it
//! may be ahead the registry's blocks wait. A share that a restart finds armed needs no floor, and does not wait for anything.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use beacon::BeaconNodes;
use registry::{ArmFailed, Armer, Arming, ExitRequest, HistoryMark, ShareKey, SharePlace, ShareToArm};
use types::{ChainRules, Epoch, PublicKeyBytes, Slot};
use vault::{ArmShare, EncryptedShare, ExitError, Floor, Signer, Vault};

use crate::clock::{SlotClock, unix_millis};
use crate::safety::clock_check::{ChainWitness, current_slot};
use crate::state::exits;

/// No justified epoch is known.
const UNKNOWN: u64 = u64::MAX;

/// The justified epoch of a synced beacon node of ours, as of a moment ago.
#[derive(Debug, Clone)]
pub struct Justified(Arc<AtomicU64>);

impl Default for Justified {
    fn default() -> Self {
        Self(Arc::new(AtomicU64::new(UNKNOWN)))
    }
}

impl Justified {
    /// The epoch, if one is known.
    #[must_use]
    pub fn get(&self) -> Option<Epoch> {
        Some(self.0.load(Ordering::Relaxed)).filter(|epoch| *epoch != UNKNOWN).map(Epoch)
    }

    /// Asks once. A node that is not synced, or does not answer, leaves nothing known.
    pub async fn refresh(&self, beacon: &BeaconNodes) {
        let known = match (beacon.status().is_ready(), beacon.finality().await) {
            (true, Ok(finality)) => finality.current_justified.epoch.get(),
            (false, Ok(_)) | (_, Err(_)) => UNKNOWN,
        };
        self.0.store(known, Ordering::Relaxed);
    }

    /// Asks in every slot, for ever.
    pub async fn follow(self, beacon: BeaconNodes, rules: Arc<ChainRules>) {
        let slot = Duration::from_millis(rules.network.slot_millis());
        loop {
            self.refresh(&beacon).await;
            tokio::time::sleep(slot).await;
        }
    }
}

/// Arms and disarms shares as the registry says, and keeps what their owners ask for.
pub struct Armory {
    vault: Arc<Vault>,
    clock: SlotClock,
    justified: Justified,
    witness: Box<dyn Fn() -> ChainWitness + Send + Sync>,
}

impl Armory {
    /// An armory for this vault. `witness` tells what the beacon nodes say of the time whenever it is asked.
    #[must_use]
    pub fn new(
        vault: Arc<Vault>,
        clock: SlotClock,
        justified: Justified,
        witness: impl Fn() -> ChainWitness + Send + Sync + 'static,
    ) -> Self {
        Self { vault, clock, justified, witness: Box::new(witness) }
    }

    /// Raises the marks of all armed shares to the floor of this moment, for a node that takes over from another copy of the operator.
    ///
    /// # Errors
    /// The clock is in doubt, or the history failed.
    pub fn raise_to_present(&self) -> Result<(), ArmFailed> {
        if self.vault.ready() == 0 {
            return Ok(());
        }
        let now = self.slot(&[], Arming::Anew)?;
        // Without a justified epoch the source stays: a floor that is too high silences a share for as long as the chain justifies nothing.
        let justified = self.justified.get().unwrap_or(Epoch(0));
        Ok(self.vault.raise_all(self.floor_without_history(now, Some(justified)))?)
    }

    /// The floor of a share whose latest records are lost, or on another machine. They may hold the next block, signed with a clock that was ahead.
    fn floor_without_history(&self, now: Slot, justified: Option<Epoch>) -> Floor {
        let is_before_genesis = now == Slot(0) && self.clock.now().is_none();
        let slot = if is_before_genesis { now } else { now.next() };
        Floor::now(self.clock.rules().network.epoch_of(now), slot, justified)
    }

    /// The current slot, once it is certain enough for these shares.
    fn slot(&self, shares: &[ShareToArm], arming: Arming) -> Result<Slot, ArmFailed> {
        let (rules, now) = (self.clock.rules(), unix_millis());
        let places: Vec<_> = shares.iter().map(|share| share.place.share).collect();
        if arming == Arming::Anew || !self.vault.are_armed(&places)? {
            let last_block = shares.iter().filter_map(|share| share.since).max();
            return Ok(current_slot(rules, now, last_block, &(self.witness)())?);
        }
        Ok(rules.slot_at(now).unwrap_or(Slot(0)))
    }

    fn floor(&self, now: Slot, since: Option<u64>, arming: Arming) -> Floor {
        let (rules, justified) = (self.clock.rules(), self.justified.get());
        let epoch = rules.network.epoch_of(now);
        let since = match (arming, since) {
            (Arming::Resume, _) => return self.floor_without_history(now, justified),
            (Arming::Anew, None) => Some(epoch),
            // Nobody signs before genesis; a block of long ago has no time, which is before it as well.
            (Arming::Anew, Some(time)) => rules.epoch_at(time.saturating_mul(1_000)),
        };
        since.map_or_else(
            || Floor::now(epoch, now, justified),
            |since| Floor::assigned(&rules.network, since, now, justified),
        )
    }
}

const fn signer(place: &SharePlace) -> Signer {
    Signer { validator: place.validator, share: place.share }
}

impl Armer for Armory {
    fn claim(&self, given: &[SharePlace]) -> Result<Vec<SharePlace>, ArmFailed> {
        let signers: Vec<Signer> = given.iter().map(signer).collect();
        let foreign = self.vault.claim(&signers)?;
        Ok(foreign.into_iter().map(|Signer { validator, share }| SharePlace { validator, share }).collect())
    }

    fn arm(&self, shares: Vec<ShareToArm>, arming: Arming) -> Result<(), ArmFailed> {
        let now = self.slot(&shares, arming)?;
        let (mut plain, mut encrypted) = (Vec::new(), Vec::new());
        for ShareToArm { place, secret, since } in shares {
            let (SharePlace { validator, share }, floor) = (place, self.floor(now, since, arming));
            match secret {
                ShareKey::Plain(secret) => plain.push((ArmShare { validator, share, secret }, floor)),
                ShareKey::Encrypted(ciphertext) => {
                    encrypted.push((EncryptedShare { signer: signer(&place), ciphertext }, floor));
                }
            }
        }
        let how = match arming {
            Arming::Resume => vault::Arming::Resume,
            Arming::Anew => vault::Arming::Anew,
        };
        if !plain.is_empty() {
            self.vault.arm_each(plain, how)?;
        }
        if !encrypted.is_empty() {
            self.vault.arm_encrypted(encrypted, how)?;
        }
        Ok(())
    }

    fn disarm(&self, places: &[SharePlace]) -> Result<(), ArmFailed> {
        self.vault.disarm(&places.iter().map(signer).collect::<Vec<_>>())?;
        Ok(())
    }

    fn remove_exits(&self, validators: &[PublicKeyBytes]) -> Result<(), ArmFailed> {
        Ok(self.vault.remove_exits(validators)?)
    }

    fn keep_exits(&self, requests: &[ExitRequest]) -> Result<(), ArmFailed> {
        if requests.is_empty() {
            return Ok(());
        }
        let exits: Vec<_> = requests.iter().map(|request| exits::pending(&self.clock, request)).collect();
        for (exit, answer) in exits.iter().zip(self.vault.put_exits(&exits)?) {
            match answer {
                Ok(is_new) if is_new => {
                    tracing::info!(validator = %exit.validator, slot = %exit.slot, "the owner asks for a voluntary exit");
                }
                Ok(_) => {}
                // The blocks must not wait for that.
                Err(error @ ExitError::TooMany) => {
                    tracing::error!(validator = %exit.validator, %error, "exit request lost: the owner must request it again");
                }
                Err(error @ ExitError::History(_)) => return Err(error.into()),
            }
        }
        Ok(())
    }

    fn mark(&self) -> HistoryMark {
        let mark = self.vault.history_mark();
        HistoryMark { id: mark.id, generation: mark.generation }
    }
}

#[cfg(test)]
mod tests;
