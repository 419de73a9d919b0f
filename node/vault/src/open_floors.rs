//! Minimum watermarks (floors) that are still incomplete, or "open", because the current slot or the
//! justified epoch is unknown ([`Certainty`]). They are enforced from memory, and stored once they are
//! complete.
//!
//! **Bound**: one entry for each share that is loaded for signing.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use types::{Epoch, PublicKeyBytes, Slot};

use crate::error::{HistoryError, Refused};
use crate::floor::{Certainty, Floor};
use crate::history::{Tables, Watermarks, WatermarksRow};
use crate::rules::RuleViolation;
use crate::vault::Vault;

/// Key shares' minimum watermarks (floors) that are not final yet ("open"), because the current slot or the
/// justified epoch is unknown. Entries are added and raised only inside database transactions, so they cannot
/// race with changes to the stored watermarks.
#[derive(Default)]
pub(crate) struct OpenFloors(Mutex<BTreeMap<PublicKeyBytes, Floor>>);

impl OpenFloors {
    /// Returns a key share's minimum watermarks, if they are not final yet and so are kept in memory.
    pub(crate) fn get(&self, share: &PublicKeyBytes) -> Option<Floor> {
        self.lock().get(share).copied()
    }

    /// Keeps a key share's not yet final minimum watermarks (floor) in memory. If the share has an entry
    /// already, each value becomes the maximum of the old and the new one.
    pub(crate) fn insert_or_raise(&self, share: PublicKeyBytes, floor: Floor) {
        let mut all = self.lock();
        let old = all.get(&share).copied().unwrap_or(floor);
        let (source, target) = (old.source.max(floor.source), old.target.max(floor.target));
        all.insert(share, Floor { source, target, slot: old.slot.max(floor.slot), ..floor });
    }

    /// Removes a key share's not yet final minimum watermarks from memory.
    pub(crate) fn remove(&self, share: &PublicKeyBytes) {
        self.lock().remove(share);
    }

    /// Removes the in-memory minimum watermarks of shares whose final ones are now on disk. An entry that has
    /// changed since the caller read it is kept.
    pub(crate) fn remove_finalised(&self, stored: &[(PublicKeyBytes, Floor)]) {
        let mut all = self.lock();
        for (share, floor) in stored {
            if all.get(share) == Some(floor) {
                all.remove(share);
            }
        }
    }

    /// Returns `true` if the share must not sign yet, because its minimum watermarks cannot be set until the
    /// node is sure of the current slot.
    pub(crate) fn needs_current_slot(&self, share: &PublicKeyBytes) -> bool {
        self.get(share).is_some_and(|floor| floor.certainty == Certainty::OpenTime)
    }

    /// Refuses an attestation whose source epoch is below the minimum that is held in memory for this share.
    pub(crate) fn check_source(&self, share: &PublicKeyBytes, source: Epoch) -> Result<(), Refused> {
        match self.get(share) {
            Some(floor) if source < floor.source => {
                Err(RuleViolation::SourceBelow { source_epoch: source, highest: floor.source }.into())
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Returns `watermarks` with the source epoch raised to the share's in-memory minimum, if it has one.
    pub(crate) fn raise_source(&self, share: &PublicKeyBytes, watermarks: Watermarks) -> Watermarks {
        Watermarks {
            source: watermarks.source.max(self.get(share).map_or(Epoch(0), |floor| floor.source)),
            ..watermarks
        }
    }

    /// Returns the number of key shares whose minimum watermarks are not final yet. `certainty` selects the
    /// reason: an unknown justified epoch, or an unknown current slot.
    pub(crate) fn count(&self, certainty: Certainty) -> usize {
        self.lock().values().filter(|floor| floor.certainty == certainty).count()
    }

    /// Locks the map. Lock poisoning is ignored: no operation under this lock can leave the map inconsistent.
    fn lock(&self) -> MutexGuard<'_, BTreeMap<PublicKeyBytes, Floor>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Vault {
    /// Returns the number of key shares whose minimum watermarks (floor) are not final yet ("open").
    /// `certainty` selects the reason: an unknown justified epoch, or an unknown current slot.
    #[must_use]
    pub fn count_open_floors(&self, certainty: Certainty) -> usize {
        self.keys.floors.count(certainty)
    }

    /// Finalises and stores the minimum watermarks (floors) that were waiting for the current slot or the
    /// justified epoch. `present` is the current epoch, and the slot up to which no block may be signed.
    /// `justified` is the justified epoch of a synced beacon node. If an argument is `None`, the shares that
    /// need it keep waiting. A share whose stored source watermark is already at or above the minimum is
    /// finalised even without `justified`.
    ///
    /// # Errors
    /// The database failed. The floors stay incomplete then.
    pub fn complete_floors(
        &self,
        present: Option<(Epoch, Slot)>,
        justified: Option<Epoch>,
    ) -> Result<(), HistoryError> {
        let floors = &self.keys.floors;
        let shares: Vec<_> = floors.lock().keys().copied().collect();
        if shares.is_empty() {
            return Ok(());
        }
        let settled = Tables::transact(&self.history, |tables| {
            let mut settled = Vec::new();
            for share in &shares {
                let (Some(open), Some(row)) = (floors.get(share), tables.watermarks(share)?) else {
                    continue;
                };
                let mut floor = match (open.certainty, present) {
                    (Certainty::OpenTime, None) => continue,
                    (Certainty::OpenTime, Some((epoch, slot))) => {
                        Floor::now(epoch.max(open.target), slot.max(open.slot), justified)
                    }
                    (Certainty::OpenSource | Certainty::Known, _) => {
                        Floor::now(open.target, open.slot, justified)
                    }
                };
                if row.watermarks.source >= floor.source {
                    floor.certainty = Certainty::Known;
                }
                let armed = floor.certainty == Certainty::Known;
                let raised = WatermarksRow { armed, watermarks: floor.raise(Some(row.watermarks)), ..row };
                tables.update_watermarks(share, Some(row), raised)?;
                settled.push((*share, open, floor));
            }
            Ok(settled)
        })?;
        // Updating the in-memory entries lets the key shares sign, so do it only after the commit. A share
        // must not sign before its minimum watermarks are on disk.
        let mut all = floors.lock();
        for (share, open, floor) in settled {
            match (all.get(&share) == Some(&open), floor.certainty) {
                (false, _) => {}
                (true, Certainty::Known) => {
                    all.remove(&share);
                }
                (true, Certainty::OpenSource | Certainty::OpenTime) => {
                    all.insert(share, floor);
                }
            }
        }
        Ok(())
    }
}
