//! Loads key shares for signing, which sets their minimum slashing protection watermarks, and unloads them.

use types::{Epoch, PublicKeyBytes, Slot};

use crate::error::{LoadError, Result};
use crate::floor::{FloorStatus, WatermarkFloor};
use crate::history::{self, SlashingDbTxn, Watermarks, WatermarksRow};
use crate::keys::SecretShare;
use crate::permit::SignerId;
use crate::vault::Vault;

/// Why a key share is being loaded for signing: a restart, or a new assignment or reactivation. It decides
/// whether the share's slashing protection watermarks are kept, or raised to rule out conflicts with anything
/// signed on another host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoadReason {
    /// The node restarted. A share that the database flags as loaded for signing (`armed`) keeps its
    /// watermarks. Any other share may have signed elsewhere, so its watermarks are raised to a
    /// [`WatermarkFloor`].
    Resume,
    /// The key share was just assigned to us, or its cluster was reactivated. It may have signed elsewhere,
    /// so its slashing protection watermarks are always raised to safe minimums (a [`WatermarkFloor`]).
    Anew,
}

impl Vault {
    /// Stores the key shares' slashing protection watermarks, then loads their secret keys for signing. The
    /// watermarks are raised to at least `floor`, except for a share that only resumes signing after a
    /// restart ([`LoadReason::Resume`]). Idempotent.
    ///
    /// # Errors
    /// A secret key does not match its share's public key, or the database failed. No share is loaded then.
    pub fn load_shares(
        &self,
        shares: Vec<SecretShare>,
        floor: WatermarkFloor,
        arming: LoadReason,
    ) -> Result<(), LoadError> {
        self.load_shares_with_floors(shares.into_iter().map(|share| (share, floor)).collect(), arming)
    }

    /// Loads key shares for signing like [`Vault::load_shares`], but with separate minimum slashing
    /// protection watermarks (a [`WatermarkFloor`]) for each share.
    ///
    /// # Errors
    /// As [`Vault::load_shares`].
    pub fn load_shares_with_floors(
        &self,
        shares: Vec<(SecretShare, WatermarkFloor)>,
        arming: LoadReason,
    ) -> Result<(), LoadError> {
        for (share, _) in &shares {
            if share.secret.public_key().to_bytes() != share.share {
                return Err(LoadError::KeyMismatch { share: share.share });
            }
        }
        self.store_raised_watermarks(shares.iter().map(|(share, floor)| (share.signer(), *floor)), arming)?;
        for (share, _) in shares {
            self.keys.load(share.signer(), Some(share.secret));
        }
        Ok(())
    }

    /// Returns the target epoch of a share's latest recorded attestation. Use it to learn whether this node
    /// has really approved an attestation. The target watermark cannot show that, because loading the share
    /// or an EIP-3076 import also raises it.
    ///
    /// # Errors
    /// The database failed.
    pub fn last_attested_epoch(&self, share: &PublicKeyBytes) -> Result<Option<Epoch>> {
        Ok(history::read_attestations(&self.history, share)?.last().map(|record| record.target))
    }

    /// As [`Self::last_attested_epoch`], for blocks.
    ///
    /// # Errors
    /// The database failed.
    pub fn last_proposed_slot(&self, share: &PublicKeyBytes) -> Result<Option<Slot>> {
        Ok(history::read_proposed_slots(&self.history, share)?.pop())
    }

    /// Raises, stores and returns the slashing protection watermarks of key shares that are being loaded for
    /// signing, in one transaction. Each share comes with the minimums ([`WatermarkFloor`]) to raise them to.
    /// The minimums are ignored for a share that only resumes signing after a restart.
    pub(crate) fn store_raised_watermarks(
        &self,
        shares: impl Iterator<Item = (SignerId, WatermarkFloor)>,
        arming: LoadReason,
    ) -> Result<Vec<Watermarks>> {
        let floors = &self.keys.floors;
        let mut closed = Vec::new();
        let recorded = SlashingDbTxn::transact(&self.history, |tables| {
            let mut recorded = Vec::new();
            let mut by_validator = None;
            for (share, floor) in shares {
                let old = tables.watermarks(&share.share)?;
                let kept = old.filter(|row| row.armed && arming == LoadReason::Resume);
                let watermarks = kept.map_or_else(
                    || floor.raise_watermarks(old.map(|row| row.watermarks)),
                    |row| row.watermarks,
                );
                // Other validator clients export their signing history under the validator's public key, so
                // watermarks imported for that key apply to the share too.
                let imported =
                    tables.watermarks(&share.validator)?.filter(|row| row.known_validator().is_none());
                let watermarks = imported.map_or(watermarks, |row| watermarks.fieldwise_max(row.watermarks));
                // A floor is only as right as the clock and the beacon node. What the validator's earlier
                // shares signed here is certain.
                let watermarks = if old.is_some_and(|row| row.armed) {
                    watermarks
                } else {
                    let by_validator = match &by_validator {
                        Some(read) => read,
                        None => by_validator.insert(tables.watermarks_by_validator()?),
                    };
                    watermarks.fieldwise_max(by_validator.get(&share.validator).copied().unwrap_or_default())
                };
                let armed = kept.is_some() || floor.status == FloorStatus::Known;
                if armed {
                    closed.extend(floors.get(&share.share).map(|open| (share.share, open)));
                } else {
                    floors.insert_or_raise(share.share, floor.with_min_target(watermarks.target));
                }
                let row = WatermarksRow { armed, validator: share.validator, watermarks };
                tables.update_watermarks(&share.share, old, row)?;
                recorded.push(watermarks);
            }
            Ok(recorded)
        })?;
        floors.remove_finalised(&closed);
        Ok(recorded)
    }

    /// Binds each key share to the validator that it was registered for, by storing the pair. A share stays
    /// bound to its first validator. Returns the entries whose share is already bound to a different
    /// validator. The entries are processed in order, in one transaction.
    ///
    /// # Errors
    /// The database failed. Nothing is changed then.
    pub fn bind_shares(&self, signers: &[SignerId]) -> Result<Vec<SignerId>> {
        SlashingDbTxn::transact(&self.history, |tables| {
            let mut foreign = Vec::new();
            for signer in signers {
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

    /// Binds each key share to the given validator, replacing the stored one and keeping the share's
    /// watermarks. This is for a node that started from a snapshot of the SSV contract state (a registry
    /// checkpoint), which could be forged and name the wrong validator. The node calls this once it has read
    /// all contract events itself.
    ///
    /// # Errors
    /// The database failed. Nothing is changed then.
    pub fn rebind_shares(&self, signers: &[SignerId]) -> Result<()> {
        SlashingDbTxn::transact(&self.history, |tables| {
            for &SignerId { validator, share } in signers {
                let old = tables.watermarks(&share)?;
                let row = WatermarksRow { validator, ..old.unwrap_or_default() };
                tables.update_watermarks(&share, old, row)?;
            }
            Ok(())
        })
    }

    /// Returns `true` if the database lists all these shares as loaded for signing. A restart
    /// ([`LoadReason::Resume`]) then leaves their watermarks unchanged.
    ///
    /// # Errors
    /// The database failed.
    pub fn are_shares_loaded(&self, shares: &[PublicKeyBytes]) -> Result<bool> {
        for share in shares {
            if !self.watermarks_row(share)?.is_some_and(|row| row.armed) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Raises the slashing protection watermarks of all loaded key shares to at least the epochs and slot in
    /// `floor`. The watermarks of other shares are raised later, when those shares are loaded.
    ///
    /// # Errors
    /// The database failed.
    pub fn raise_all_watermarks(&self, floor: WatermarkFloor) -> Result<()> {
        let shares = history::read_shares(&self.history)?;
        SlashingDbTxn::transact(&self.history, |tables| {
            for (share, _) in &shares {
                let open = self.keys.floors.get(share);
                let Some(row) = tables.watermarks(share)?.filter(|row| row.armed || open.is_some()) else {
                    continue;
                };
                let status = open.map_or(floor.status, |open| open.status);
                if status != FloorStatus::Known {
                    self.keys.floors.insert_or_raise(*share, WatermarkFloor { status, ..floor });
                }
                let raised = WatermarksRow {
                    armed: status == FloorStatus::Known,
                    watermarks: floor.raise_watermarks(Some(row.watermarks)),
                    ..row
                };
                tables.update_watermarks(share, Some(row), raised)?;
            }
            Ok(())
        })
    }

    /// Unloads key shares, so that they stop signing at once. Their watermarks stay in the database, and are
    /// raised if the shares are loaded again.
    ///
    /// A share's secret key is dropped, unless another validator uses the same share.
    ///
    /// # Errors
    /// The database failed. The shares are unloaded nevertheless.
    pub fn unload_shares(&self, signers: &[SignerId]) -> Result<()> {
        let unused: Vec<&SignerId> = signers.iter().filter(|signer| self.keys.unload(**signer)).collect();
        unused.iter().for_each(|signer| self.keys.floors.remove(&signer.share));
        if let Some(remote) = &self.remote {
            unused.iter().for_each(|signer| remote.release(**signer));
        }
        SlashingDbTxn::transact(&self.history, |tables| {
            for signer in unused {
                if let Some(row) = tables.watermarks(&signer.share)?.filter(|row| row.armed) {
                    tables.set_watermarks(&signer.share, &WatermarksRow { armed: false, ..row })?;
                }
            }
            Ok(())
        })
    }
}
