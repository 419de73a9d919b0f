//! The registry's access to the vault: shares are armed with the floor of the moment, and exits that owners ask for are kept.
//!
//! The floor is no better than the clock. With one that is ahead a share would refuse every vote until that time has come, and with one that is behind it
//! would vote where it may have voted elsewhere. So the clock is held against the beacon nodes first ([`crate::safety::clock_check`]); while it
//! is in doubt the new shares wait, and the registry goes on without them. A share that a restart finds armed needs no floor, and does not wait for anything.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use beacon::{BeaconError, BeaconNodes};
use registry::{ArmFailed, Armer, Arming, ExitRequest, HistoryVersion, ShareKey, SharePlace, ShareToArm};
use types::{Epoch, PublicKeyBytes, Slot};
use vault::{ArmShare, Certainty, EncryptedShare, ExitError, Floor, HistoryError, Signer, Vault};

use crate::clock::{SlotClock, unix_millis};
use crate::safety::clock_check::{ClockDoubt, TimeEvidence, current_slot, is_plausible};
use crate::state::exits;

/// No justified epoch is known.
const UNKNOWN: u64 = u64::MAX;

/// The justified epoch of a synced beacon node of ours, as of a moment ago.
#[derive(Debug, Clone)]
pub struct JustifiedEpoch(Arc<AtomicU64>);

impl Default for JustifiedEpoch {
    fn default() -> Self {
        Self(Arc::new(AtomicU64::new(UNKNOWN)))
    }
}

impl JustifiedEpoch {
    /// The epoch, if one is known.
    #[must_use]
    pub fn get(&self) -> Option<Epoch> {
        Some(self.0.load(Ordering::Relaxed)).filter(|epoch| *epoch != UNKNOWN).map(Epoch)
    }

    /// Asks once. Nodes that are not synced, or do not answer, leave nothing known; then it returns what each has said.
    pub async fn refresh(&self, beacon: &BeaconNodes) -> Option<BeaconError> {
        let answer = beacon.justified().await;
        let answer = answer.inspect_err(|error| tracing::debug!(%error, "the justified epoch is not known"));
        self.0.store(answer.as_ref().map_or(UNKNOWN, |epoch| epoch.get()), Ordering::Relaxed);
        answer.err()
    }
}

/// Arms and disarms shares as the registry says, and keeps what their owners ask for.
pub struct ShareArmer {
    vault: Arc<Vault>,
    clock: SlotClock,
    justified: JustifiedEpoch,
    witness: Box<dyn Fn() -> TimeEvidence + Send + Sync>,
    /// Slots without a block after which the clock is in doubt.
    gap: u64,
}

impl ShareArmer {
    /// An armer for this vault. `witness` tells what the beacon nodes say of the time whenever it is asked.
    #[must_use]
    pub fn new(
        vault: Arc<Vault>,
        clock: SlotClock,
        justified: JustifiedEpoch,
        witness: impl Fn() -> TimeEvidence + Send + Sync + 'static,
    ) -> Self {
        Self { vault, clock, justified, witness: Box::new(witness), gap: 0 }
    }

    /// Where votes are signed for longer than an epoch without a block (`safety.registry_max_age_s`), shares are armed for as long.
    #[must_use]
    pub fn with_registry_max_age(self, age: Option<Duration>) -> Self {
        let millis = age.map_or(0, |age| u64::try_from(age.as_millis()).unwrap_or(u64::MAX));
        Self { gap: millis.checked_div(self.clock.rules().network.slot_millis()).unwrap_or(0), ..self }
    }

    /// Keeps the justified epoch up to date and [looks](Self::look), once a slot. Ends only when the history has failed in a way that cannot pass.
    pub async fn follow(self: Arc<Self>, beacon: BeaconNodes) -> HistoryError {
        let slot = Duration::from_millis(self.clock.rules().network.slot_millis());
        let asking = async {
            let mut is_told = false;
            loop {
                let failure = self.justified.refresh(&beacon).await;
                let shares = self.vault.open_floors(Certainty::OpenSource);
                let failure = failure.filter(|_| shares > 0);
                if let Some(error) = failure.as_ref().filter(|_| !is_told) {
                    tracing::warn!(
                        shares,
                        "justified epoch not known, so newly activated shares cannot attest if the chain stops justifying epochs: {error}"
                    );
                }
                is_told = failure.is_some();
                tokio::time::sleep(slot).await;
            }
        };
        // Apart, so that a beacon node that hangs does not hold up the recovery of the history.
        let looking = async {
            loop {
                let armer = Arc::clone(&self);
                let looked = tokio::task::spawn_blocking(move || armer.retry_pending()).await;
                if let Some(error) = looked.ok().and_then(Result::err).and_then(lasting) {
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

    /// Opens what can be opened by now: a history whose writes failed, and floors for which the time or the justified epoch was missing. Blocks.
    ///
    /// # Errors
    /// The history fails.
    pub fn retry_pending(&self) -> Result<(), HistoryError> {
        self.vault.recover()?;
        let is_waiting = self.vault.open_floors(Certainty::OpenTime) > 0;
        let now = is_waiting.then(|| self.present(None).ok()).flatten();
        let floor = now.map(|now| self.floor_without_history(now, None));
        self.vault.settle(floor.map(|floor| (floor.target, floor.slot)), self.justified.get())
    }

    /// Raises the watermarks of all armed shares to the floor of this moment, for a node that takes over from another copy of the operator.
    ///
    /// # Errors
    /// The clock is in doubt, or the history failed.
    pub fn raise_to_present(&self) -> Result<(), ArmFailed> {
        // A share that a failed write has stopped signs again soon.
        if self.vault.ready() == 0 && self.vault.stopped().is_empty() {
            return Ok(());
        }
        let now = self.present(None)?;
        Ok(self.for_writing().raise_all(self.floor_without_history(now, self.justified.get()))?)
    }

    /// The vault, for a write that somebody waits for and repeats at a pace of their own. It need not wait for the next [look](Self::look) too.
    fn for_writing(&self) -> &Vault {
        // If the history still fails, the write says so.
        let _ = self.vault.recover();
        &self.vault
    }

    /// The floor of a share whose latest records are lost, or on another machine. They may hold the next block, signed with a clock that was ahead.
    fn floor_without_history(&self, now: Slot, justified: Option<Epoch>) -> Floor {
        let is_before_genesis = now == Slot(0) && self.clock.now().is_none();
        let slot = if is_before_genesis { now } else { now.next() };
        Floor::now(self.clock.rules().network.epoch_of(now), slot, justified)
    }

    /// The current slot, if it is certain enough. `last_block` is the time of the newest block that gives us a share.
    fn present(&self, last_block: Option<u64>) -> Result<Slot, ClockDoubt> {
        current_slot(self.clock.rules(), unix_millis(), last_block, &(self.witness)(), self.gap)
    }

    /// The floor of a share that waits until the clock is certain. None where its waiting period could not be stored without the clock.
    fn waiting_floor(&self, since: Option<u64>, arming: Arming) -> Option<Floor> {
        let rules = self.clock.rules();
        let since = match arming {
            Arming::Resume => None,
            Arming::Anew => {
                let time =
                    since.filter(|time| is_plausible(rules, unix_millis(), *time, &(self.witness)()))?;
                rules.epoch_at(time.saturating_mul(1_000))
            }
        };
        Some(Floor::waiting(&rules.network, since))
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

/// The failure of a look, unless it may pass.
fn lasting(error: HistoryError) -> Option<HistoryError> {
    if !error.may_pass() {
        return Some(error);
    }
    tracing::debug!(%error, "the slashing protection database is still failing");
    None
}

const fn signer(place: &SharePlace) -> Signer {
    Signer { validator: place.validator, share: place.share }
}

impl Armer for ShareArmer {
    fn claim(&self, given: &[SharePlace]) -> Result<Vec<SharePlace>, ArmFailed> {
        let signers: Vec<Signer> = given.iter().map(signer).collect();
        let foreign = self.for_writing().claim(&signers)?;
        Ok(foreign.into_iter().map(|Signer { validator, share }| SharePlace { validator, share }).collect())
    }

    fn rebind(&self, firsts: &[SharePlace]) -> Result<(), ArmFailed> {
        Ok(self.for_writing().rebind(&firsts.iter().map(signer).collect::<Vec<_>>())?)
    }

    fn arm(&self, shares: Vec<ShareToArm>, arming: Arming) -> Result<(), ArmFailed> {
        let now = self.present(shares.iter().filter_map(|share| share.since).max());
        let (mut plain, mut encrypted) = (Vec::new(), Vec::new());
        for ShareToArm { place, secret, since } in shares {
            let SharePlace { validator, share } = place;
            let floor = match now {
                Ok(now) => self.floor(now, since, arming),
                Err(doubt) => self.waiting_floor(since, arming).ok_or(doubt)?,
            };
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
            self.for_writing().arm_each(plain, how)?;
        }
        if !encrypted.is_empty() {
            self.for_writing().arm_encrypted(encrypted, how)?;
        }
        if let (Err(doubt), shares @ 1..) = (now, self.vault.open_floors(Certainty::OpenTime)) {
            tracing::warn!(shares, "shares are waiting to be activated: {doubt}");
        }
        Ok(())
    }

    fn disarm(&self, places: &[SharePlace]) -> Result<(), ArmFailed> {
        self.for_writing().disarm(&places.iter().map(signer).collect::<Vec<_>>())?;
        Ok(())
    }

    fn remove_exits(&self, validators: &[PublicKeyBytes]) -> Result<(), ArmFailed> {
        Ok(self.for_writing().remove_exits(validators)?)
    }

    fn keep_exits(&self, requests: &[ExitRequest]) -> Result<(), ArmFailed> {
        if requests.is_empty() {
            return Ok(());
        }
        let exits: Vec<_> = requests.iter().map(|request| exits::pending(&self.clock, request)).collect();
        for (exit, answer) in exits.iter().zip(self.for_writing().put_exits(&exits)?) {
            match answer {
                Ok(is_new) if is_new => {
                    tracing::info!(validator = %exit.validator, slot = %exit.slot, "the owner requested a voluntary exit");
                }
                Ok(_) => {}
                // The blocks must not wait for that.
                Err(error @ ExitError::TooMany) => {
                    tracing::error!(validator = %exit.validator, %error, "exit request lost: the owner must request the exit again");
                }
                Err(error @ ExitError::History(_)) => return Err(error.into()),
            }
        }
        Ok(())
    }

    fn history_version(&self) -> HistoryVersion {
        let history_version = self.vault.history_version();
        HistoryVersion { id: history_version.id, generation: history_version.generation }
    }
}

#[cfg(test)]
mod tests;
