//! Minimum watermarks (floors) that are still incomplete, or "open", because the current slot or the
//! justified epoch is unknown ([`FloorStatus`]). They are enforced from memory, and stored once they are
//! complete.
//!
//! **Bound**: one entry for each share that is loaded for signing.

use std::collections::BTreeMap;

use parking_lot::{Mutex, MutexGuard};
use types::{Epoch, PublicKeyBytes};

use crate::error::{Result, SignRefusal};
use crate::floor::{FloorStatus, WatermarkFloor};
use crate::history::{SlashingDbTxn, Watermarks, WatermarksRow};
use crate::rules::RuleViolation;
use crate::vault::Vault;

/// Each key share's temporary minimum slashing protection watermarks. They are enforced from memory until the
/// node knows the current slot and the justified epoch, and can store final ones. Entries are added and
/// raised only inside database transactions, so they cannot race with changes to the stored watermarks.
#[derive(Default)]
pub(crate) struct OpenFloors(Mutex<BTreeMap<PublicKeyBytes, WatermarkFloor>>);

impl OpenFloors {
    /// Returns a key share's temporary minimum watermarks, or `None` if it is not waiting for final ones.
    pub(crate) fn get(&self, share: &PublicKeyBytes) -> Option<WatermarkFloor> {
        self.lock().get(share).copied()
    }

    /// Inserts a key share's temporary minimum watermarks. If the share already has some, the source epoch,
    /// target epoch and slot are each raised to the higher of the old and the new value.
    pub(crate) fn insert_or_raise(&self, share: PublicKeyBytes, floor: WatermarkFloor) {
        let mut all = self.lock();
        let old = all.get(&share).copied().unwrap_or(floor);
        let source = old.source.max(floor.source);
        let target = old.target.max(floor.target);
        all.insert(share, WatermarkFloor { source, target, slot: old.slot.max(floor.slot), ..floor });
    }

    /// Removes a key share's temporary minimum watermarks from memory.
    pub(crate) fn remove(&self, share: &PublicKeyBytes) {
        self.lock().remove(share);
    }

    /// Removes the temporary minimum watermarks of key shares whose final watermarks are now on disk.
    /// `stored` lists the entries as the caller read them; an entry that has changed since then is kept.
    pub(crate) fn remove_finalised(&self, stored: &[(PublicKeyBytes, WatermarkFloor)]) {
        let mut all = self.lock();
        for (share, floor) in stored {
            let is_unchanged = all.get(share) == Some(floor);
            if is_unchanged {
                all.remove(share);
            }
        }
    }

    /// Returns `true` if the share must not sign yet, because its minimum watermarks cannot be set until the
    /// node is sure of the current slot.
    pub(crate) fn awaits_clock_check(&self, share: &PublicKeyBytes) -> bool {
        self.get(share).is_some_and(|floor| floor.status == FloorStatus::OpenTime)
    }

    /// Refuses an attestation whose source epoch is below the key share's temporary minimum. That minimum is
    /// set when the share is loaded before the justified epoch is known. It keeps the attestation from
    /// surrounding one that was signed on another host.
    pub(crate) fn check_min_source(&self, share: &PublicKeyBytes, source: Epoch) -> Result<(), SignRefusal> {
        match self.get(share) {
            Some(floor) if source < floor.source => {
                Err(RuleViolation::SourceBelow { source_epoch: source, highest: floor.source }.into())
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Returns `watermarks` with the source epoch raised to the key share's temporary minimum source epoch. A
    /// share has such a minimum if it was loaded before the justified epoch was known, until that is known.
    pub(crate) fn with_min_source(&self, share: &PublicKeyBytes, watermarks: Watermarks) -> Watermarks {
        Watermarks {
            source: watermarks.source.max(self.get(share).map_or(Epoch(0), |floor| floor.source)),
            ..watermarks
        }
    }

    /// Counts the key shares whose minimum watermarks are still temporary. `status` selects what they are
    /// waiting for: the justified epoch, or the current slot.
    pub(crate) fn count_with_status(&self, status: FloorStatus) -> usize {
        self.lock().values().filter(|floor| floor.status == status).count()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<PublicKeyBytes, WatermarkFloor>> {
        self.0.lock()
    }
}

/// A share's `open` floor, and the `floor` that was computed from it and stored.
struct SettledFloor {
    share: PublicKeyBytes,
    open: WatermarkFloor,
    floor: WatermarkFloor,
}

impl Vault {
    /// Counts the key shares whose minimum slashing protection watermarks are still temporary. `status`
    /// selects what they are waiting for: the justified epoch, or the current slot.
    #[must_use]
    pub fn count_temporary_floors(&self, status: FloorStatus) -> usize {
        self.keys.floors.count_with_status(status)
    }

    /// Computes and stores the final minimum watermarks of key shares that were loaded before the current
    /// slot or the justified epoch was known.
    ///
    /// `present` is the floor of this moment, of which the target and the slot count. `justified` is the
    /// justified epoch of a synced beacon node. If an argument is `None`, the shares that need it keep
    /// waiting. A share does not need `justified` if its stored source watermark is already at or above the
    /// temporary minimum, because the justified epoch could only lower that minimum.
    ///
    /// # Errors
    /// The database failed. The floors stay incomplete then.
    pub fn finalize_watermark_floors(
        &self,
        present: Option<WatermarkFloor>,
        justified: Option<Epoch>,
    ) -> Result<()> {
        let floors = &self.keys.floors;
        let shares: Vec<_> = floors.lock().keys().copied().collect();
        if shares.is_empty() {
            return Ok(());
        }
        let settled = SlashingDbTxn::transact(&self.history, |transaction| {
            let mut settled = Vec::new();
            for share in &shares {
                let Some(open) = floors.get(share) else { continue };
                let Some(row) = transaction.watermarks(share)? else { continue };
                let lowest = if open.status == FloorStatus::OpenTime { present } else { Some(open) };
                let Some(lowest) = lowest else { continue };
                let target = lowest.target.max(open.target);
                let slot = lowest.slot.max(open.slot);
                let mut floor = WatermarkFloor::at_current_slot(target, slot, justified);
                if row.watermarks.source >= floor.source {
                    floor.status = FloorStatus::Known;
                }
                let armed = floor.status == FloorStatus::Known;
                let raised =
                    WatermarksRow { armed, watermarks: floor.raise_watermarks(Some(row.watermarks)), ..row };
                transaction.update_watermarks(share, Some(row), raised)?;
                settled.push(SettledFloor { share: *share, open, floor });
            }
            Ok(settled)
        })?;
        // Replacing or removing a share's temporary minimum watermarks can let it sign. So do it only now
        // that the transaction has committed, and the raised watermarks are on disk.
        let mut all = floors.lock();
        for SettledFloor { share, open, floor } in settled {
            let is_unchanged = all.get(&share) == Some(&open);
            if !is_unchanged {
                continue;
            }
            if floor.status == FloorStatus::Known {
                all.remove(&share);
            } else {
                all.insert(share, floor);
            }
        }
        Ok(())
    }
}
