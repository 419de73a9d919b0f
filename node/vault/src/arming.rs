//! Arming lets a share sign, above a floor; disarming ends that.

use types::{Epoch, PublicKeyBytes};

use crate::error::{ArmError, HistoryError};
use crate::floor::{Certainty, Floor};
use crate::history::{self, Tables, Watermarks, WatermarksRow};
use crate::keys::ArmShare;
use crate::permit::Signer;
use crate::vault::Vault;

/// How the floor enters when a share is armed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arming {
    /// The share was ours all the time (a restart): watermarks of an armed share stay as they are, and the floor is for shares
    /// the history does not know or that were disarmed.
    Resume,
    /// The share was just assigned to us, or its cluster was reactivated: the floor holds in any case.
    Anew,
}

impl Vault {
    /// Arms shares at one floor: their watermarks are durable when this returns, and they can sign. Arming twice is arming once.
    ///
    /// # Errors
    /// A secret that is not that of its share; a failure of the history. Nothing is armed then.
    pub fn arm(&self, shares: Vec<ArmShare>, floor: Floor, arming: Arming) -> Result<(), ArmError> {
        self.arm_each(shares.into_iter().map(|share| (share, floor)).collect(), arming)
    }

    /// As [`Vault::arm`], each share at its own floor.
    ///
    /// # Errors
    /// As [`Vault::arm`].
    pub fn arm_each(&self, shares: Vec<(ArmShare, Floor)>, arming: Arming) -> Result<(), ArmError> {
        for (share, _) in &shares {
            if share.secret.public_key().to_bytes() != share.share {
                return Err(ArmError::KeyMismatch { share: share.share });
            }
        }
        self.record_armed(shares.iter().map(|(share, floor)| (share.signer(), *floor)), arming)?;
        for (share, _) in shares {
            self.keys.hold(share.signer(), Some(share.secret));
        }
        Ok(())
    }

    /// The target of the latest attestation that the history holds of a share. Unlike its watermark, that is never a floor.
    ///
    /// # Errors
    /// A failure of the history.
    pub fn last_target(&self, share: &PublicKeyBytes) -> Result<Option<Epoch>, HistoryError> {
        Ok(history::attestations(&self.history, share)?.last().map(|vote| vote.target))
    }

    /// Writes the watermarks of shares that are being armed, in one transaction, and returns them.
    pub(crate) fn record_armed(
        &self,
        shares: impl Iterator<Item = (Signer, Floor)>,
        arming: Arming,
    ) -> Result<Vec<Watermarks>, HistoryError> {
        let (floors, mut closed) = (&self.keys.floors, Vec::new());
        let recorded = self.history.transact(|transaction| {
            let mut tables = Tables(transaction);
            let mut recorded = Vec::new();
            for (share, floor) in shares {
                let old = tables.watermarks(&share.share)?;
                let kept = old.filter(|row| row.armed && arming == Arming::Resume);
                let watermarks =
                    kept.map_or_else(|| floor.raise(old.map(|row| row.watermarks)), |row| row.watermarks);
                // Other clients keep their history under the validator's key.
                let imported =
                    tables.watermarks(&share.validator)?.filter(|row| row.known_validator().is_none());
                let watermarks = imported.map_or(watermarks, |row| watermarks.raised_to(row.watermarks));
                let armed = kept.is_some() || floor.certainty == Certainty::Known;
                if armed {
                    closed.extend(floors.get(&share.share).map(|open| (share.share, open)));
                } else {
                    floors.open(share.share, floor.up_to(watermarks.target));
                }
                let row = WatermarksRow { armed, validator: share.validator, watermarks };
                if old != Some(row) {
                    tables.set_watermarks(&share.share, &row)?;
                }
                recorded.push(watermarks);
            }
            Ok::<_, HistoryError>(recorded)
        })?;
        floors.close(&closed);
        Ok(recorded)
    }

    /// Notes the validator that each share was given to us for, in this order, in one transaction. A share belongs to its first validator for ever:
    /// returns those that were asked for by another one.
    ///
    /// # Errors
    /// A failure of the history. Nothing is noted then.
    pub fn claim(&self, given: &[Signer]) -> Result<Vec<Signer>, HistoryError> {
        self.history.transact(|transaction| {
            let mut tables = Tables(transaction);
            let mut foreign = Vec::new();
            for signer in given {
                let row = tables.watermarks(&signer.share)?;
                match row.and_then(|row| row.known_validator()) {
                    Some(first) if first == signer.validator => {}
                    Some(_) => foreign.push(*signer),
                    None => {
                        let watermarks = row.map(|row| row.watermarks).unwrap_or_default();
                        let row = WatermarksRow { armed: false, validator: signer.validator, watermarks };
                        tables.set_watermarks(&signer.share, &row)?;
                    }
                }
            }
            Ok(foreign)
        })
    }

    /// Corrects whose these shares are, by a reading of the contract's whole history: a false checkpoint may have named another validator. Their
    /// watermarks stay.
    ///
    /// # Errors
    /// A failure of the history. Nothing is changed then.
    pub fn rebind(&self, firsts: &[Signer]) -> Result<(), HistoryError> {
        self.history.transact(|transaction| {
            let mut tables = Tables(transaction);
            for &Signer { validator, share } in firsts {
                let old = tables.watermarks(&share)?;
                let unknown = WatermarksRow { armed: false, validator, watermarks: Watermarks::default() };
                let row = WatermarksRow { validator, ..old.unwrap_or(unknown) };
                if old != Some(row) {
                    tables.set_watermarks(&share, &row)?;
                }
            }
            Ok(())
        })
    }

    /// Whether a restart finds all of these shares as it left them, so that [`Arming::Resume`] needs no floor.
    ///
    /// # Errors
    /// A failure of the history.
    pub fn are_armed(&self, shares: &[PublicKeyBytes]) -> Result<bool, HistoryError> {
        for share in shares {
            if !self.watermarks_row(share)?.is_some_and(|row| row.armed) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Raises the watermarks of every armed share to this floor. The others get a floor when they are armed.
    ///
    /// # Errors
    /// A failure of the history.
    pub fn raise_all(&self, floor: Floor) -> Result<(), HistoryError> {
        let shares = history::shares(&self.history)?;
        self.history.transact(|transaction| {
            let mut tables = Tables(transaction);
            for (share, _) in &shares {
                let open = self.keys.floors.get(share);
                let Some(row) = tables.watermarks(share)?.filter(|row| row.armed || open.is_some()) else {
                    continue;
                };
                let certainty = open.map_or(floor.certainty, |open| open.certainty);
                if certainty != Certainty::Known {
                    self.keys.floors.open(*share, Floor { certainty, ..floor });
                }
                let raised = WatermarksRow {
                    armed: certainty == Certainty::Known,
                    watermarks: floor.raise(Some(row.watermarks)),
                    ..row
                };
                if raised != row {
                    tables.set_watermarks(share, &raised)?;
                }
            }
            Ok(())
        })
    }

    /// Disarms shares: their secrets are dropped at once, their watermarks stay and the next arming raises them to the floor.
    ///
    /// # Errors
    /// A failure of the history. The secrets are gone all the same.
    pub fn disarm(&self, signers: &[Signer]) -> Result<(), HistoryError> {
        let unused: Vec<&Signer> = signers.iter().filter(|signer| self.keys.release(**signer)).collect();
        unused.iter().for_each(|signer| self.keys.floors.remove(&signer.share));
        if let Some(remote) = &self.remote {
            unused.iter().for_each(|signer| remote.release(**signer));
        }
        self.history.transact(|transaction| {
            let mut tables = Tables(transaction);
            for signer in unused {
                if let Some(row) = tables.watermarks(&signer.share)?.filter(|row| row.armed) {
                    tables.set_watermarks(&signer.share, &WatermarksRow { armed: false, ..row })?;
                }
            }
            Ok(())
        })
    }
}
