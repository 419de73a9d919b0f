//! Pending voluntary exits: requested by the validator's owner on the SSV contract, and not yet submitted to
//! a beacon node.
//!
//! An exit is irreversible, and the contract event that requests it is processed only once. So the request is
//! stored before it is acted on, it survives a restart, and [`crate::Vault::sign`] signs no
//! exit without one.
//!
//! **Bound**: one request per validator (the first one of the latest epoch), and at most [`MAX_PENDING`] in
//! all. Further ones are refused with [`ExitError::TooMany`].

use store::{HistoryTable, StoreError};
use types::beacon::VoluntaryExit;
use types::{PublicKeyBytes, Slot};

use crate::error::{HistoryError, Result, SignRefusal};
use crate::history::{SlashingDbTxn, decode_slot, read_rows, stored_slot};
use crate::permit::SignerId;
use crate::vault::Vault;

/// Maximum number of pending exit requests. It is far above the number of validators that an operator can
/// have.
pub const MAX_PENDING: usize = 1 << 16;

/// A voluntary exit that the owner has requested and that is not completed yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PendingExit {
    /// The slot of the exit duty, which is the same at every operator. Its epoch is the exit's epoch.
    pub slot: Slot,
    /// The exiting validator.
    pub validator: PublicKeyBytes,
}

/// Why an exit request was not stored.
#[derive(Debug, thiserror::Error)]
pub enum ExitError {
    /// Too many exits are pending.
    #[error("too many pending exits ({MAX_PENDING}): new requests are refused until some complete")]
    TooMany,
    /// The database failed.
    #[error(transparent)]
    History(#[from] HistoryError),
}

impl From<StoreError> for ExitError {
    fn from(error: StoreError) -> Self {
        Self::History(error.into())
    }
}

impl Vault {
    /// Stores an owner's request for a voluntary exit durably, and returns `true` if it is new. It replaces
    /// the validator's earlier request only if its epoch is later. A second request in the same epoch is
    /// useless: the signed message would be the same, and peers ignore a second exit duty.
    ///
    /// # Errors
    /// [`ExitError::TooMany`], or a database failure. The request is not stored then.
    pub fn put_exit(&self, exit: PendingExit) -> Result<bool, ExitError> {
        self.put_exit_with_limit(exit, MAX_PENDING)
    }

    /// Stores several exit requests like [`Self::put_exit`], in one transaction. The results are in the same
    /// order.
    ///
    /// # Errors
    /// The database failed. None of the requests is stored then.
    pub fn put_exits(&self, exits: &[PendingExit]) -> Result<Vec<Result<bool, ExitError>>> {
        self.put_exits_with_limit(exits, MAX_PENDING)
    }

    /// Stores a voluntary exit request, unless `max_pending` requests are already pending for other
    /// validators.
    pub(crate) fn put_exit_with_limit(
        &self,
        exit: PendingExit,
        max_pending: usize,
    ) -> Result<bool, ExitError> {
        self.put_exits_with_limit(&[exit], max_pending)?.pop().unwrap_or(Ok(false))
    }

    /// Stores voluntary exit requests in one transaction. Once `max_pending` requests are stored, a request
    /// is refused unless its validator already has one.
    fn put_exits_with_limit(
        &self,
        exits: &[PendingExit],
        max_pending: usize,
    ) -> Result<Vec<Result<bool, ExitError>>> {
        let epoch_of = |slot| self.chain.network.epoch_of(slot);
        SlashingDbTxn::transact(&self.history, |tables| {
            let mut count = tables.exit_rows()?.len();
            let mut answers = Vec::with_capacity(exits.len());
            for exit in exits {
                let held = tables.exit_slot(&exit.validator)?;
                answers.push(if held.is_some_and(|slot| epoch_of(slot) >= epoch_of(exit.slot)) {
                    Ok(false)
                } else if held.is_none() && count >= max_pending {
                    Err(ExitError::TooMany)
                } else {
                    tables.set_exit(exit)?;
                    count = count.saturating_add(usize::from(held.is_none()));
                    Ok(true)
                });
            }
            Ok(answers)
        })
    }

    /// Returns `true` if an exit request with this validator and slot is stored.
    ///
    /// # Errors
    /// The database failed.
    pub fn contains_exit(&self, exit: PendingExit) -> Result<bool> {
        Ok(stored_slot(self.slashing_db(), HistoryTable::Exits, &exit.validator.0)? == Some(exit.slot))
    }

    /// Returns the pending exit requests, in ascending order of slot.
    ///
    /// # Errors
    /// The database failed.
    pub fn pending_exits(&self) -> Result<Vec<PendingExit>> {
        let mut exits = read_rows(&self.history, HistoryTable::Exits, &[], decode_exit)?;
        exits.sort_unstable();
        Ok(exits)
    }

    /// Removes completed or abandoned exit requests, in one transaction. A newer request for the same
    /// validator is kept.
    ///
    /// # Errors
    /// The database failed. The requests stay pending, and will be processed again.
    pub fn remove_finished_exits(&self, exits: &[PendingExit]) -> Result<()> {
        SlashingDbTxn::transact(&self.history, |tables| {
            for exit in exits {
                if tables.exit_slot(&exit.validator)?.is_some_and(|slot| slot <= exit.slot) {
                    tables.remove_exit(&exit.validator)?;
                }
            }
            Ok(())
        })
    }

    /// Removes the exit requests of validators that were removed from the contract, so that they do not apply
    /// to a later registration.
    ///
    /// # Errors
    /// The database failed. The requests stay pending then.
    pub fn remove_exits(&self, validators: &[PublicKeyBytes]) -> Result<()> {
        SlashingDbTxn::transact(&self.history, |tables| {
            for validator in validators {
                if tables.exit_slot(validator)?.is_some() {
                    tables.remove_exit(validator)?;
                }
            }
            Ok(())
        })
    }

    /// Checks that the owner has requested this validator's exit for the epoch of `exit`.
    pub(crate) fn check_exit_requested(
        &self,
        signer: &SignerId,
        exit: &VoluntaryExit,
    ) -> Result<(), SignRefusal> {
        match stored_slot(self.slashing_db(), HistoryTable::Exits, &signer.validator.0) {
            Ok(Some(slot)) if self.chain.network.epoch_of(slot) == exit.epoch => Ok(()),
            Ok(_) => Err(SignRefusal::NotRequested),
            Err(error) => {
                tracing::error!(%error, "cannot read the pending exits: no exit is signed");
                Err(SignRefusal::NotRequested)
            }
        }
    }
}

/// Decodes a stored exit request: the key is the validator, the value the duty's slot.
pub(crate) fn decode_exit(key: &[u8], value: &[u8]) -> Result<PendingExit> {
    let validator = PublicKeyBytes::try_from(key).map_err(|_| HistoryError::Layout { table: "exits" })?;
    Ok(PendingExit { slot: decode_slot(value, HistoryTable::Exits)?, validator })
}

impl SlashingDbTxn<'_, '_> {
    /// Returns the duty slot of a validator's pending exit request.
    fn exit_slot(&mut self, validator: &PublicKeyBytes) -> Result<Option<Slot>> {
        self.get_slot(HistoryTable::Exits, &validator.0)
    }

    /// Returns the rows of all pending exit requests.
    fn exit_rows(&mut self) -> Result<Vec<store::Row>> {
        // The table's keys are 48-byte validator public keys, so this range covers every row.
        Ok(self.0.rows_between(HistoryTable::Exits, &[], &[0xff; 49])?)
    }

    /// Stores a validator's voluntary exit request, replacing any earlier one.
    fn set_exit(&mut self, exit: &PendingExit) -> Result<()> {
        Ok(self.0.put(HistoryTable::Exits, &exit.validator.0, &exit.slot.get().to_le_bytes())?)
    }

    /// Removes a validator's pending voluntary exit request.
    pub(crate) fn remove_exit(&mut self, validator: &PublicKeyBytes) -> Result<()> {
        Ok(self.0.remove(HistoryTable::Exits, &validator.0)?)
    }
}
