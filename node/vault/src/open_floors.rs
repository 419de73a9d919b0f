//! Floors that are not known whole yet ([`Certainty`]). They hold in memory, and are stored when the rest is known.
//!
//! **Bound**: one for each share that is armed.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use types::{Epoch, PublicKeyBytes, Slot};

use crate::error::{HistoryError, Refused};
use crate::floor::{Certainty, Floor};
use crate::history::{Tables, Watermarks, WatermarksRow};
use crate::rules::RuleViolation;
use crate::vault::Vault;

/// By share key. Entries are made and raised inside transactions of the history, which puts them in order with the rows.
#[derive(Default)]
pub(crate) struct OpenFloors(Mutex<BTreeMap<PublicKeyBytes, Floor>>);

impl OpenFloors {
    pub(crate) fn get(&self, share: &PublicKeyBytes) -> Option<Floor> {
        self.lock().get(share).copied()
    }

    /// Holds a share to this floor, and to the open one that it had.
    pub(crate) fn open(&self, share: PublicKeyBytes, floor: Floor) {
        let mut all = self.lock();
        let old = all.get(&share).copied().unwrap_or(floor);
        let (source, target) = (old.source.max(floor.source), old.target.max(floor.target));
        all.insert(share, Floor { source, target, slot: old.slot.max(floor.slot), ..floor });
    }

    pub(crate) fn remove(&self, share: &PublicKeyBytes) {
        self.lock().remove(share);
    }

    /// Removes floors that are stored now, unless another has taken the place.
    pub(crate) fn close(&self, stored: &[(PublicKeyBytes, Floor)]) {
        let mut all = self.lock();
        for (share, floor) in stored {
            if all.get(share) == Some(floor) {
                all.remove(share);
            }
        }
    }

    pub(crate) fn is_waiting(&self, share: &PublicKeyBytes) -> bool {
        self.get(share).is_some_and(|floor| floor.certainty == Certainty::OpenTime)
    }

    /// Refuses a vote whose source is below the share's open floor.
    pub(crate) fn check_source(&self, share: &PublicKeyBytes, source: Epoch) -> Result<(), Refused> {
        match self.get(share) {
            Some(floor) if source < floor.source => {
                Err(RuleViolation::SourceBelow { source_epoch: source, highest: floor.source }.into())
            }
            Some(_) | None => Ok(()),
        }
    }

    /// The stored watermarks of a share with its open floor.
    pub(crate) fn apply_to(&self, share: &PublicKeyBytes, watermarks: Watermarks) -> Watermarks {
        Watermarks {
            source: watermarks.source.max(self.get(share).map_or(Epoch(0), |floor| floor.source)),
            ..watermarks
        }
    }

    pub(crate) fn count(&self, certainty: Certainty) -> usize {
        self.lock().values().filter(|floor| floor.certainty == certainty).count()
    }

    // The lock is held for plain map operations that do not panic half-way.
    fn lock(&self) -> MutexGuard<'_, BTreeMap<PublicKeyBytes, Floor>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Vault {
    /// How many armed shares have a floor of this kind.
    #[must_use]
    pub fn open_floors(&self, certainty: Certainty) -> usize {
        self.keys.floors.count(certainty)
    }

    /// Completes open floors, as far as that is possible with the present (the epoch, and the slot up to which no block is signed) and the justified
    /// epoch of a synced beacon node. A share that has voted under the plain rule needs no justified epoch.
    ///
    /// # Errors
    /// A failure of the history. The floors stay open then.
    pub fn settle(
        &self,
        present: Option<(Epoch, Slot)>,
        justified: Option<Epoch>,
    ) -> Result<(), HistoryError> {
        let floors = &self.keys.floors;
        let shares: Vec<_> = floors.lock().keys().copied().collect();
        if shares.is_empty() {
            return Ok(());
        }
        let settled = self.history.transact(|transaction| {
            let (mut tables, mut settled) = (Tables(transaction), Vec::new());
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
                if raised != row {
                    tables.set_watermarks(share, &raised)?;
                }
                settled.push((*share, open, floor));
            }
            Ok::<_, HistoryError>(settled)
        })?;
        // Only now: a share that waited must not sign before its floor is on disk.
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
