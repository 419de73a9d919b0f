//! Loads the key shares that the registry assigns to us into the vault, and stores the voluntary exits that
//! owners request. Each share gets a watermark floor: minimum slashing protection watermarks, derived from
//! the current slot. With its floor it gets a watch for a second signer ([`crate::safety::doppelganger`]).
//!
//! The watermark floor is only as good as the clock. With a fast clock a share would refuse every attestation
//! until that time has come; with a slow one it could attest in an epoch in which it has already attested
//! elsewhere. So the clock is first checked against the beacon nodes ([`crate::safety::clock_check`]). While
//! it is in doubt, new shares do not sign, but the registry keeps processing blocks. A share that the
//! database flags as loaded needs no new floor after a restart, and signs at once.

use std::sync::Arc;
use std::time::Duration;

use beacon::{BeaconError, BeaconNodes};
use parking_lot::Mutex;
use registry::{ArmFailed, Armer, Arming, ExitRequest, HistoryVersion, ShareKey, SharePlace, ShareToArm};
use types::{Epoch, PublicKeyBytes, Slot};
use vault::{
    EncryptedShare, ExitError, FloorStatus, HistoryError, SecretShare, SignerId, Vault, WatermarkFloor,
};

use crate::clock::{SlotClock, unix_millis};
use crate::safety::clock_check::{BeaconTimes, ClockCheckError, current_slot, is_plausible_timestamp};
use crate::safety::doppelganger::QUIET_EPOCHS;
use crate::state::exits;

/// The justified epoch last reported by one of our synced beacon nodes. Clones share the value.
#[derive(Debug, Clone, Default)]
pub struct JustifiedEpoch(Arc<Mutex<Option<Epoch>>>);

impl JustifiedEpoch {
    /// Returns the justified epoch, if it is known.
    #[must_use]
    pub fn get(&self) -> Option<Epoch> {
        *self.0.lock()
    }

    /// Fetches the justified epoch once. If no synced beacon node responds, the epoch becomes unknown and the
    /// error is returned.
    pub async fn refresh(&self, beacon: &BeaconNodes) -> Option<BeaconError> {
        let answer = beacon.justified().await;
        let answer = answer.inspect_err(|error| tracing::debug!(%error, "the justified epoch is not known"));
        *self.0.lock() = answer.as_ref().ok().copied();
        answer.err()
    }
}

/// Loads key shares into the vault so that they can sign, and unloads them when the registry removes them. It
/// also chooses each share's initial slashing protection watermarks, and stores the voluntary exit requests
/// of validator owners.
pub struct ShareLoader {
    vault: Arc<Vault>,
    clock: SlotClock,
    justified: JustifiedEpoch,
    beacon_times: Box<dyn Fn() -> BeaconTimes + Send + Sync>,
    /// If our clock is more than this many slots past the beacon nodes' head block, we suspect that it is
    /// fast. The clock check clamps this limit to between one and eight epochs.
    max_head_age_slots: u64,
}

impl ShareLoader {
    /// Creates the service that loads key shares into `vault` for signing. `beacon_times` returns the beacon
    /// nodes' current head slots and clock offsets, against which our clock is checked.
    #[must_use]
    pub fn new(
        vault: Arc<Vault>,
        clock: SlotClock,
        justified: JustifiedEpoch,
        beacon_times: impl Fn() -> BeaconTimes + Send + Sync + 'static,
    ) -> Self {
        Self { vault, clock, justified, beacon_times: Box::new(beacon_times), max_head_age_slots: 0 }
    }

    /// Sets the registry's maximum age (`safety.registry_max_age_s`), which also limits how old the head
    /// block may be when a new key share is enabled. An older head block suggests that our clock is fast, so
    /// the share waits. For this purpose the age is clamped to between one and eight epochs.
    #[must_use]
    pub fn with_registry_max_age(self, age: Option<Duration>) -> Self {
        let millis = age.map_or(0, |age| u64::try_from(age.as_millis()).unwrap_or(u64::MAX));
        Self {
            max_head_age_slots: millis.checked_div(self.clock.rules().network.slot_millis()).unwrap_or(0),
            ..self
        }
    }

    /// Follows the beacon chain's justified epoch in a background loop, once per slot. The loop also retries
    /// pending work on the slashing protection database ([`Self::retry_pending_watermarks`]), and returns
    /// only when that database has failed permanently.
    pub async fn run_justified_epoch_loop(self: Arc<Self>, beacon: BeaconNodes) -> HistoryError {
        let slot = Duration::from_millis(self.clock.rules().network.slot_millis());
        let asking = async {
            let mut is_logged = false;
            loop {
                let failure = self.justified.refresh(&beacon).await;
                let shares = self.vault.count_temporary_floors(FloorStatus::OpenSource);
                let failure = failure.filter(|_| shares > 0);
                if let Some(error) = failure.as_ref().filter(|_| !is_logged) {
                    tracing::warn!(
                        shares,
                        "justified epoch not known, so newly activated shares cannot attest if the chain stops justifying epochs: {error}"
                    );
                }
                is_logged = failure.is_some();
                tokio::time::sleep(slot).await;
            }
        };
        // Retry the database work in its own loop, so that a hanging request to a beacon node does not delay
        // the recovery of the slashing protection database.
        let looking = async {
            loop {
                let loader = Arc::clone(&self);
                let looked = tokio::task::spawn_blocking(move || loader.retry_pending_watermarks()).await;
                if let Some(error) = looked.ok().and_then(Result::err).and_then(permanent_failure) {
                    return error;
                }
                tokio::time::sleep(slot).await;
            }
        };
        tokio::select! {
            error = asking => error,
            error = looking => error,
        }
    }

    /// Recovers the slashing protection database after a failed write. Then sets the initial watermarks of
    /// the key shares that were waiting for a confirmed clock or for the justified epoch. Blocks the thread.
    ///
    /// # Errors
    /// The database failed.
    pub fn retry_pending_watermarks(&self) -> Result<(), HistoryError> {
        self.vault.recover()?;
        let is_waiting = self.vault.count_temporary_floors(FloorStatus::OpenTime) > 0;
        let now = is_waiting.then(|| self.checked_current_slot(None).ok()).flatten();
        let floor = now.map(|now| self.worst_case_watermarks(now, None));
        self.vault.finalize_watermark_floors(floor, self.justified.get())
    }

    /// Raises the slashing protection watermarks of all loaded key shares to the current epoch and the next
    /// slot. Used when this node takes over from another instance of the operator, because it does not know
    /// what that instance has signed.
    ///
    /// # Errors
    /// The beacon nodes do not confirm our clock, or the slashing protection database failed.
    pub fn raise_watermarks_to_now(&self) -> Result<(), ArmFailed> {
        // Skip the work only if no key share is loaded. Shares that a failed database write has stopped need
        // new watermarks too, because they will sign again once the database recovers.
        if self.vault.ready_share_count() == 0 && self.vault.disabled_shares().is_empty() {
            return Ok(());
        }
        let now = self.checked_current_slot(None)?;
        Ok(self
            .recover_vault()
            .raise_all_watermarks(self.worst_case_watermarks(now, self.justified.get()))?)
    }

    /// Tries to recover the slashing protection database from a failed write, and returns the vault. This
    /// lets a caller retry its write without waiting for the next [`Self::retry_pending_watermarks`].
    fn recover_vault(&self) -> &Vault {
        // Ignore a failed recovery: the caller's next database write will return the error.
        let _ = self.vault.recover();
        &self.vault
    }

    /// Returns worst-case slashing protection watermarks for a key share whose latest signatures are unknown,
    /// because the records were lost or are on another host. They forbid a block in the next slot too, as a
    /// node with a fast clock may have signed one already.
    fn worst_case_watermarks(&self, now: Slot, justified: Option<Epoch>) -> WatermarkFloor {
        let is_before_genesis = now == Slot(0) && self.clock.now().is_none();
        let slot = if is_before_genesis { now } else { now.next() };
        WatermarkFloor::at_current_slot(self.clock.rules().network.epoch_of(now), slot, justified)
    }

    /// Returns the current slot, after checking our clock against the beacon nodes. `last_block` is the
    /// timestamp of the newest execution block that assigns us a key share.
    fn checked_current_slot(&self, last_block: Option<u64>) -> Result<Slot, ClockCheckError> {
        current_slot(
            self.clock.rules(),
            unix_millis(),
            last_block,
            &(self.beacon_times)(),
            self.max_head_age_slots,
        )
    }

    /// Returns the temporary slashing protection watermarks that a key share has until our clock has been
    /// checked against the beacon nodes. The share cannot sign until then.
    ///
    /// A newly assigned share must wait before it signs, counted from `since`, the timestamp of the execution
    /// block that assigned it. Returns `None` for such a share if `since` is missing or in the future.
    fn temporary_watermarks(&self, since: Option<u64>, arming: Arming) -> Option<WatermarkFloor> {
        let rules = self.clock.rules();
        let since = match arming {
            Arming::Resume => None,
            Arming::Anew => {
                let time = since.filter(|time| {
                    is_plausible_timestamp(rules, unix_millis(), *time, &(self.beacon_times)())
                })?;
                rules.epoch_at(time.saturating_mul(1_000))
            }
        };
        Some(WatermarkFloor::placeholder(&rules.network, since))
    }

    /// Returns the epoch from which a key share that is enabled at slot `now` must wait, so that the
    /// validator's previous operators can stop signing. `since` is the timestamp of the execution block that
    /// assigned it. A share does not wait if it only resumes, or was assigned before genesis.
    fn assigned_in(&self, now: Slot, since: Option<u64>, arming: Arming) -> Option<Epoch> {
        match arming {
            Arming::Resume => None,
            Arming::Anew if let Some(time) = since => self.clock.rules().epoch_at(time.saturating_mul(1_000)),
            Arming::Anew => Some(self.clock.epoch_of(now)),
        }
    }

    /// Opens a watch on each key share that gets a floor. A quorum of its committee that the database knows
    /// of, from after the share's wait, has closed it already. Nobody has signed before the chain's first
    /// epoch is over, so a share that does not wait is watched only if the node starts later.
    fn open_watches(&self, shares: &[ShareToArm], now: Slot, arming: Arming) -> Result<(), HistoryError> {
        let vault = self.recover_vault();
        let without_wait = (self.clock.epoch_of(now) > Epoch(0)).then_some(Epoch(1));
        let mut watches = Vec::new();
        for ShareToArm { place, since, .. } in shares {
            if arming == Arming::Resume && vault.are_shares_loaded(&[place.share])? {
                continue;
            }
            let wait_end =
                self.assigned_in(now, *since, arming).map(|epoch| epoch.saturating_add(QUIET_EPOCHS));
            watches.extend(wait_end.or(without_wait).map(|from| (place.validator, from)));
        }
        if watches.is_empty() { Ok(()) } else { vault.open_watches(&watches) }
    }

    /// Returns the initial slashing protection watermarks for a key share that is enabled for signing at slot
    /// `now`. `since` is the timestamp of the execution block that assigned the share to us.
    fn initial_watermarks(&self, now: Slot, since: Option<u64>, arming: Arming) -> WatermarkFloor {
        let network = &self.clock.rules().network;
        let justified = self.justified.get();
        match self.assigned_in(now, since, arming) {
            Some(epoch) => WatermarkFloor::for_new_share(network, epoch, now, justified),
            None if arming == Arming::Resume => self.worst_case_watermarks(now, justified),
            None => WatermarkFloor::at_current_slot(network.epoch_of(now), now, justified),
        }
    }
}

/// Returns the slashing protection database's error if the failure is permanent. A transient error is logged,
/// and `None` is returned.
fn permanent_failure(error: HistoryError) -> Option<HistoryError> {
    if !error.is_transient() {
        return Some(error);
    }
    tracing::debug!(%error, "the slashing protection database is still failing");
    None
}

/// Converts a (validator public key, share public key) pair from the registry's type to the vault's.
const fn to_signer(place: &SharePlace) -> SignerId {
    SignerId { validator: place.validator, share: place.share }
}

impl Armer for ShareLoader {
    /// Records in the slashing protection database which validator each key share belongs to. Returns the
    /// shares that are already recorded for another validator.
    fn claim(&self, places: &[SharePlace]) -> Result<Vec<SharePlace>, ArmFailed> {
        let signers: Vec<SignerId> = places.iter().map(to_signer).collect();
        let foreign = self.recover_vault().bind_shares(&signers)?;
        Ok(foreign.into_iter().map(|SignerId { validator, share }| SharePlace { validator, share }).collect())
    }

    /// Binds each key share to the given validator in the slashing protection database, replacing the
    /// validator recorded earlier.
    fn rebind(&self, places: &[SharePlace]) -> Result<(), ArmFailed> {
        Ok(self.recover_vault().rebind_shares(&places.iter().map(to_signer).collect::<Vec<_>>())?)
    }

    /// Loads key shares into the vault for signing, each with its initial slashing protection watermarks.
    fn arm(&self, shares: Vec<ShareToArm>, arming: Arming) -> Result<(), ArmFailed> {
        let now = self.checked_current_slot(shares.iter().filter_map(|share| share.since).max());
        let floor_of = |&ShareToArm { since, .. }: &ShareToArm| match now {
            Ok(now) => Ok(self.initial_watermarks(now, since, arming)),
            Err(doubt) => self.temporary_watermarks(since, arming).ok_or(doubt),
        };
        let floors = shares.iter().map(floor_of).collect::<Result<Vec<_>, _>>()?;
        self.open_watches(&shares, now.unwrap_or_else(|_| self.clock.slot()), arming)?;
        let mut plain = Vec::new();
        let mut encrypted = Vec::new();
        for (ShareToArm { place, secret, .. }, floor) in shares.into_iter().zip(floors) {
            let SharePlace { validator, share } = place;
            match secret {
                ShareKey::Plain(secret) => plain.push((SecretShare { validator, share, secret }, floor)),
                ShareKey::Encrypted(ciphertext) => {
                    encrypted.push((EncryptedShare { signer: to_signer(&place), ciphertext }, floor));
                }
            }
        }
        let load_reason = match arming {
            Arming::Resume => vault::LoadReason::Resume,
            Arming::Anew => vault::LoadReason::Anew,
        };
        if !plain.is_empty() {
            self.recover_vault().load_shares_with_floors(plain, load_reason)?;
        }
        if !encrypted.is_empty() {
            self.recover_vault().load_encrypted_shares(encrypted, load_reason)?;
        }
        let shares = self.vault.count_temporary_floors(FloorStatus::OpenTime);
        if let Some(doubt) = now.err().filter(|_| shares > 0) {
            tracing::warn!(shares, "shares are waiting to be activated: {doubt}");
        }
        Ok(())
    }

    /// Unloads key shares from the vault, so that they no longer sign. Their slashing protection watermarks
    /// are kept.
    fn disarm(&self, places: &[SharePlace]) -> Result<(), ArmFailed> {
        self.recover_vault().unload_shares(&places.iter().map(to_signer).collect::<Vec<_>>())?;
        Ok(())
    }

    /// Deletes the stored voluntary exit requests of these validators.
    fn remove_exits(&self, validators: &[PublicKeyBytes]) -> Result<(), ArmFailed> {
        Ok(self.recover_vault().remove_exits(validators)?)
    }

    /// Stores the owners' voluntary exit requests durably.
    fn keep_exits(&self, requests: &[ExitRequest]) -> Result<(), ArmFailed> {
        if requests.is_empty() {
            return Ok(());
        }
        let exits: Vec<_> = requests.iter().map(|event| exits::pending_exit(&self.clock, event)).collect();
        for (exit, answer) in exits.iter().zip(self.recover_vault().put_exits(&exits)?) {
            match answer {
                Ok(is_new) if is_new => {
                    tracing::info!(validator = %exit.validator, slot = %exit.slot, "the owner requested a voluntary exit");
                }
                Ok(_) => {}
                // If the limit on stored exit requests is reached, drop this request and log it. Returning an
                // error would stop the registry from processing blocks.
                Err(error @ ExitError::TooMany) => {
                    tracing::error!(validator = %exit.validator, %error, "exit request lost: the owner must request the exit again");
                }
                Err(error @ ExitError::History(_)) => return Err(error.into()),
            }
        }
        Ok(())
    }

    /// Returns the id and generation of the slashing protection database (together, its "history version").
    /// The registry stores them, and compares them at the next start to detect that the database was replaced
    /// or restored from a backup.
    fn history_version(&self) -> HistoryVersion {
        let history_version = self.vault.history_version();
        HistoryVersion { id: history_version.id, generation: history_version.generation }
    }
}

#[cfg(test)]
mod tests;
