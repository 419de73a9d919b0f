//! The operator's only access to validator key shares, which cannot be made without its [`SigningGuards`]. It
//! calls the vault on blocking threads, because the vault waits for the disk and does BLS arithmetic.
//!
//! This file has the checks of the time, and the signer's status. [`partials`] signs, and [`database`] has
//! the other reads and writes of the slashing protection database.

mod database;
mod partials;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use duty::runner::ShareSignRequest;
use duty::{SignRequest, WithholdReason};
use types::{PublicKeyBytes, SignatureBytes, Slot, ValidatorIndex};
use vault::{FloorStatus, Vault};

use crate::clock::unix_millis;
use crate::monitor::slowness::SigningIoTimers;
use crate::monitor::waits::CallTimer;
use crate::pool::CryptoPool;
use crate::safety::clock_check::{self, BeaconTimes, MaxSignableSlots, REACH_EPOCHS};
use crate::safety::signing_guards::SigningGuards;

pub(crate) use database::ShareWatermarks;

/// This operator's key share for each validator of a duty.
pub(crate) type Shares = Arc<HashMap<ValidatorIndex, vault::SignerId>>;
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
    pub guards: Arc<SigningGuards<Vault>>,
    /// The thread pool for non-urgent signatures, or `None` if a remote signer makes them.
    pool: Option<CryptoPool>,
    /// Measures the duration of slashing protection database writes, including any etcd and remote signer
    /// calls that are part of them.
    waits: CallTimer,
    /// Measures the duration of calls to the disk, etcd and the remote signer separately.
    pub times: SigningIoTimers,
}

impl DutySigner {
    /// Creates a signer for the vault of `guards`.
    pub(crate) fn new(guards: SigningGuards<Vault>, pool: Option<CryptoPool>) -> Self {
        let times = SigningIoTimers::default();
        guards.history.set_io_timer(Arc::new(times.clone()));
        Self { guards: Arc::new(guards), pool, waits: CallTimer::default(), times }
    }

    fn vault(&self) -> &Arc<Vault> {
        &self.guards.history
    }

    /// Returns the beacon nodes' head slots and clock offsets, against which the local clock is checked
    /// before signing.
    fn beacon_time_reports(&self) -> BeaconTimes {
        BeaconTimes::from_status(&self.guards.beacon.status())
    }

    /// Returns the highest slots for which attestations and blocks may be signed at present.
    pub(crate) fn max_signable_slots(&self) -> MaxSignableSlots {
        MaxSignableSlots::at_time(self.guards.clock.rules(), unix_millis(), &self.beacon_time_reports())
    }

    /// Returns the upper limit for consensus slots read from the database: two epochs after the latest slot
    /// that our clock or a beacon node reports. A record with a later slot was written while our clock was
    /// wrong, and is ignored.
    pub(crate) fn latest_plausible_slot(&self) -> Slot {
        clock_check::max_plausible_slot(self.guards.clock.rules(), unix_millis(), &self.beacon_time_reports())
    }

    /// Returns `true` if the beacon nodes confirm that `slot` is not far in the future: their clocks allow
    /// signing for it, and it is at most two epochs after their newest block. This protects against a local
    /// clock that is far ahead.
    pub(crate) fn is_slot_near_chain_time(&self, slot: Slot) -> bool {
        let near = REACH_EPOCHS.saturating_mul(self.guards.clock.rules().network.slots_per_epoch());
        self.max_signable_slots().allows_slot(slot)
            && self.beacon_time_reports().newest_block.is_none_or(|block| slot <= block.saturating_add(near))
    }

    /// Returns how many key shares are loaded and allowed to sign.
    pub(crate) fn ready_share_count(&self) -> usize {
        self.vault().ready_share_count()
    }

    /// Returns how many key shares cannot sign until a beacon node confirms that the local clock is right.
    pub(crate) fn count_awaiting_clock_check(&self) -> usize {
        self.vault().count_temporary_floors(FloorStatus::OpenTime)
    }

    /// Returns how many key shares still wait for a beacon node to report the justified epoch. Until then,
    /// the lowest source epoch that they may sign is an estimate.
    pub(crate) fn count_awaiting_justified_epoch(&self) -> usize {
        self.vault().count_temporary_floors(FloorStatus::OpenSource)
    }

    /// Returns how many validators that moved here from other operators must still wait before they sign.
    pub(crate) fn pending_handover_count(&self) -> usize {
        self.guards.handover_tracker.waiting_count()
    }

    /// Returns the key shares that stopped signing because their slashing protection watermarks could not be
    /// written.
    pub(crate) fn disabled_shares(&self) -> HashSet<PublicKeyBytes> {
        self.vault().disabled_shares().into_iter().collect()
    }

    /// Returns why the slashing protection database cannot be written at the moment, or `None` if it works.
    pub(crate) fn database_failure(&self) -> Option<String> {
        self.vault().database_failure().or_else(|| self.stalled_write_error())
    }

    /// Returns an error message if a write to the slashing protection database has been running for more than
    /// a slot. This detects a hung disk, which reports no error itself.
    pub(crate) fn stalled_write_error(&self) -> Option<String> {
        let without_etcd = self.waits.oldest_call_age_excluding(&self.times.etcd);
        let waited = without_etcd.saturating_sub(self.times.remote_signer.oldest_call_age());
        (waited > self.guards.clock.times().slot()).then(|| {
            format!("a write to the slashing protection database has been stuck for {} s", waited.as_secs())
        })
    }

    /// Returns `true` if a slashing protection write, including its signing, took more than 1/12 of a slot
    /// during the last `within`. That is slow enough to explain a late duty.
    pub(crate) fn had_slow_write(&self, within: Duration) -> bool {
        self.waits.longest_call(within) > Some(self.guards.clock.times().slow_call())
    }
}
