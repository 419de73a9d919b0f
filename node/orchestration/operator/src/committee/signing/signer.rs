//! The operator's only access to validator key shares. It applies the guards of
//! [`crate::safety::slashable`]. It calls the vault, which stores the shares, on blocking threads, because
//! the vault waits for the disk and does BLS arithmetic.
//!
//! This file has the checks of the time and the head, and the signer's status. [`attestations`] and
//! [`objects`] sign, and [`database`] has the other reads and writes of the slashing protection database.

mod attestations;
mod database;
mod objects;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use beacon::BeaconNodes;
use duty::runner::ShareSignRequest;
use duty::{SignRequest, WithholdReason};
use types::{PublicKeyBytes, Root, SignatureBytes, Slot, ValidatorIndex};
use vault::{FloorStatus, Vault};

use crate::clock::{SlotClock, unix_millis};
use crate::monitor::slowness::SigningIoTimers;
use crate::monitor::waits::CallTimer;
use crate::pool::CryptoPool;
use crate::safety::clock_check::{self, BeaconTimes, MaxSignableSlots, REACH_EPOCHS};
use crate::safety::doppelganger::DoppelgangerHandle;
use crate::safety::freshness::RegistryFreshness;
use crate::safety::slashable::SigningGuards;
use crate::state::directory::RegistrySnapshot;

pub(crate) use attestations::wait_for_verification;
pub(crate) use database::ShareWatermarks;

/// This operator's key share for each validator of a duty.
pub(crate) type Shares = Arc<HashMap<ValidatorIndex, vault::SignerId>>;
/// A partial signature from the vault, or the vault's reason for refusing it.
type VaultResult = Result<vault::ShareSignature, vault::SignRefusal>;
/// A request to sign anything other than attestations and sync committee messages, with the key shares to
/// use.
pub(crate) type SignJob = (Shares, ShareSignRequest);
/// A request to sign the attestations and sync committee messages that QBFT has decided, with the key shares
/// to use.
pub(crate) type AttestationJob = (Shares, SignRequest);
/// A partial signature, or the reason why this node did not make it.
pub(crate) type SignResult = Result<SignatureBytes, WithholdReason>;

/// Makes partial signatures with validator key shares, after slashing protection and the other safety checks,
/// such as doppelganger protection.
#[derive(Clone)]
pub(crate) struct DutySigner {
    vault: Arc<Vault>,
    clock: Arc<SlotClock>,
    guards: SigningGuards,
    beacon: Option<BeaconNodes>,
    /// The thread pool for non-urgent signatures, or `None` if a remote signer makes them.
    pool: Option<CryptoPool>,
    /// Measures the duration of slashing protection database writes, including any etcd and remote signer
    /// calls that are part of them.
    waits: CallTimer,
    /// Measures the duration of calls to the disk, etcd and the remote signer separately.
    pub times: SigningIoTimers,
}

impl DutySigner {
    /// Creates a signer. `watch` tells which validators still wait for doppelganger protection. `freshness`
    /// tells whether our copy of the SSV registry is fresh enough to allow signing.
    pub(crate) fn new(
        vault: Arc<Vault>,
        clock: Arc<SlotClock>,
        watch: DoppelgangerHandle,
        freshness: RegistryFreshness,
    ) -> Self {
        let guards = SigningGuards {
            clock: Arc::clone(&clock),
            vault: Arc::clone(&vault),
            directory: Arc::default(),
            handovers: freshness.handover_tracker(),
            freshness,
            doppelganger: watch,
        };
        let times = SigningIoTimers::default();
        vault.set_io_timer(Arc::new(times.clone()));
        Self { vault, clock, guards, beacon: None, pool: None, waits: CallTimer::default(), times }
    }

    /// Sets the map from validators to their owners. After a slashing, signing is paused for all validators
    /// of the same owner, and the signer needs this map to refuse their attestations and blocks.
    pub(crate) fn with_validator_owners(self, directory: Arc<ArcSwap<RegistrySnapshot>>) -> Self {
        Self { guards: SigningGuards { directory, ..self.guards }, ..self }
    }

    /// Sets the beacon nodes that two safety checks rely on. The signer then refuses attestations and blocks
    /// for slots too far ahead of those nodes' clocks. It also refuses to sign for a head block that they
    /// have imported only optimistically.
    pub(crate) fn with_beacon_nodes(self, beacon: BeaconNodes) -> Self {
        Self { beacon: Some(beacon), ..self }
    }

    /// Sets the thread pool on which non-urgent signatures are made, at a lower priority than attestations
    /// and blocks.
    pub(crate) fn with_pool(self, pool: Option<CryptoPool>) -> Self {
        Self { pool, ..self }
    }

    /// Returns the beacon nodes' head slots and clock offsets, against which the local clock is checked
    /// before signing.
    fn beacon_time_reports(&self) -> BeaconTimes {
        self.beacon.as_ref().map(|beacon| BeaconTimes::from_status(&beacon.status())).unwrap_or_default()
    }

    /// Returns the highest slots for which attestations and blocks may be signed at present.
    pub(crate) fn max_signable_slots(&self) -> MaxSignableSlots {
        MaxSignableSlots::at_time(self.clock.rules(), unix_millis(), &self.beacon_time_reports())
    }

    /// Returns the upper limit for consensus slots read from the database: two epochs after the latest slot
    /// that our clock or a beacon node reports. A record with a later slot was written while our clock was
    /// wrong, and is ignored.
    pub(crate) fn latest_plausible_slot(&self) -> Slot {
        clock_check::max_plausible_slot(self.clock.rules(), unix_millis(), &self.beacon_time_reports())
    }

    /// Returns `true` if the beacon nodes confirm that `slot` is not far in the future: their clocks allow
    /// signing for it, and it is at most two epochs after their newest block. This protects against a local
    /// clock that is far ahead.
    pub(crate) fn is_slot_near_chain_time(&self, slot: Slot) -> bool {
        let near = REACH_EPOCHS.saturating_mul(self.clock.rules().network.slots_per_epoch());
        self.max_signable_slots().allows_slot(slot)
            && self.beacon_time_reports().newest_block.is_none_or(|block| slot <= block.saturating_add(near))
    }

    /// Returns `true` if our beacon nodes have imported this block only optimistically, without a verified
    /// execution payload. From Gloas on, its own payload counts only `with_payload`.
    fn is_optimistic(&self, head: Root, with_payload: bool) -> bool {
        self.beacon.as_ref().is_some_and(|beacon| {
            if with_payload { beacon.is_payload_unverified(head) } else { beacon.is_unverified(head) }
        })
    }

    /// Returns how many key shares are loaded and allowed to sign.
    pub(crate) fn ready_share_count(&self) -> usize {
        self.vault.ready_share_count()
    }

    /// Returns how many key shares cannot sign until a beacon node confirms that the local clock is right.
    pub(crate) fn count_awaiting_clock_check(&self) -> usize {
        self.vault.count_temporary_floors(FloorStatus::OpenTime)
    }

    /// Returns how many key shares still wait for a beacon node to report the justified epoch. Until then,
    /// the lowest source epoch that they may sign is an estimate.
    pub(crate) fn count_awaiting_justified_epoch(&self) -> usize {
        self.vault.count_temporary_floors(FloorStatus::OpenSource)
    }

    /// Returns how many validators that moved here from other operators must still wait before they sign.
    pub(crate) fn pending_handover_count(&self) -> usize {
        self.guards.handovers.waiting_count()
    }

    /// Returns the key shares that stopped signing because their slashing protection watermarks could not be
    /// written.
    pub(crate) fn disabled_shares(&self) -> HashSet<PublicKeyBytes> {
        self.vault.disabled_shares().into_iter().collect()
    }

    /// Returns why the slashing protection database cannot be written at the moment, or `None` if it works.
    pub(crate) fn database_failure(&self) -> Option<String> {
        self.vault.database_failure().or_else(|| self.stalled_write_error())
    }

    /// Returns an error message if a write to the slashing protection database has been running for more than
    /// a slot. This detects a hung disk, which reports no error itself.
    pub(crate) fn stalled_write_error(&self) -> Option<String> {
        let without_etcd = self.waits.oldest_call_age_excluding(&self.times.etcd);
        let waited = without_etcd.saturating_sub(self.times.remote_signer.oldest_call_age());
        (waited > self.clock.times().slot()).then(|| {
            format!("a write to the slashing protection database has been stuck for {} s", waited.as_secs())
        })
    }

    /// Returns `true` if a slashing protection write, including its signing, took more than 1/12 of a slot
    /// during the last `within`. That is slow enough to explain a late duty.
    pub(crate) fn had_slow_write(&self, within: Duration) -> bool {
        self.waits.longest_call(within) > Some(self.clock.times().slow_call())
    }
}

/// Converts the key vault's reason for refusing to sign into `WithholdReason`, the duty runner's type for it.
/// Remote signer failures become `SignerFailed`, and all others `Refused`.
const fn to_withhold_reason(why: vault::SignRefusal) -> WithholdReason {
    let is_remote = matches!(why, vault::SignRefusal::SignerDown | vault::SignRefusal::SignerRefused);
    if is_remote { WithholdReason::SignerFailed } else { WithholdReason::Refused }
}

/// Logs one warning for all signatures that the vault refused in one request.
fn log_refusals<T>(what: &'static str, answers: &[Result<T, vault::SignRefusal>]) {
    let mut refusals = answers.iter().filter_map(|answer| answer.as_ref().err());
    if let Some(refused) = refusals.next() {
        tracing::warn!(what, count = refusals.count().saturating_add(1), %refused, "signature refused");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remote_signer_that_fails_is_not_taken_for_slashing_protection() {
        let refusals =
            [vault::SignRefusal::SignerDown, vault::SignRefusal::SignerRefused, vault::SignRefusal::Stopped];
        let reasons = refusals.map(|why| to_withhold_reason(why).failure_reason().name());
        assert_eq!(reasons, ["signer_failed", "signer_failed", "signing_refused"]);
    }
}
