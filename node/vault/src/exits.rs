//! Exits in flight: what a validator's owner asked for on the contract and no beacon node has yet.
//!
//! An exit cannot be taken back, and the event that asks for it is seen once. So the request is durable before anything is done
//! about it, it is still there after a restart, and [`crate::Vault::sign_objects`] signs no exit without one.
//!
//! **Bound**: one request for each validator, the first of the newest epoch, and at most [`MAX_PENDING`] of them; what comes beyond is refused with
//! [`ExitError::TooMany`].

use store::{HistoryTable, StoreError};
use types::beacon::VoluntaryExit;
use types::{PublicKeyBytes, Slot};

use crate::error::{HistoryError, Refused};
use crate::history::{Tables, read_slot, stored_slot};
use crate::permit::Signer;
use crate::vault::Vault;

/// Requests that are held at once: many times what one operator may have as validators.
pub const MAX_PENDING: usize = 1 << 16;

/// An exit that was requested and is not done.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PendingExit {
    /// The slot of its duty, the same at every operator. Its epoch is that of the exit.
    pub slot: Slot,
    /// Who leaves.
    pub validator: PublicKeyBytes,
}

/// Why a request is not held.
#[derive(Debug, thiserror::Error)]
pub enum ExitError {
    /// Too many exits are pending.
    #[error("too many pending exits ({MAX_PENDING}): new requests are refused until some complete")]
    TooMany,
    /// The history failed.
    #[error(transparent)]
    History(#[from] HistoryError),
}

impl From<StoreError> for ExitError {
    fn from(error: StoreError) -> Self {
        Self::History(error.into())
    }
}

impl Vault {
    /// Records that an exit was requested; durable when this returns. True if it is new: a request of the same validator
    /// gives way only to one of a later epoch. In the same epoch the signed message would be the same, and peers ignore a second duty.
    ///
    /// # Errors
    /// [`ExitError::TooMany`]; a failure of the history. The request is not held then.
    pub fn put_exit(&self, exit: PendingExit) -> Result<bool, ExitError> {
        self.put_exit_within(exit, MAX_PENDING)
    }

    /// As [`Self::put_exit`] for each, in one transaction. Answers in their order.
    ///
    /// # Errors
    /// A failure of the history. None of the requests is held then.
    pub fn put_exits(&self, exits: &[PendingExit]) -> Result<Vec<Result<bool, ExitError>>, HistoryError> {
        self.put_exits_within(exits, MAX_PENDING)
    }

    pub(crate) fn put_exit_within(&self, exit: PendingExit, bound: usize) -> Result<bool, ExitError> {
        self.put_exits_within(&[exit], bound)?.pop().unwrap_or(Ok(false))
    }

    fn put_exits_within(
        &self,
        exits: &[PendingExit],
        bound: usize,
    ) -> Result<Vec<Result<bool, ExitError>>, HistoryError> {
        let epoch_of = |slot| self.chain().network.epoch_of(slot);
        self.history().transact(|transaction| {
            let mut tables = Tables(transaction);
            let mut count = tables.exits()?.len();
            let mut answers = Vec::with_capacity(exits.len());
            for exit in exits {
                let held = tables.exit(&exit.validator)?;
                answers.push(if held.is_some_and(|slot| epoch_of(slot) >= epoch_of(exit.slot)) {
                    Ok(false)
                } else if held.is_none() && count >= bound {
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

    /// Whether this very request is held.
    ///
    /// # Errors
    /// A failure of the history.
    pub fn holds_exit(&self, exit: PendingExit) -> Result<bool, HistoryError> {
        Ok(stored_slot(self.history(), HistoryTable::Exits, &exit.validator.0)? == Some(exit.slot))
    }

    /// The exits that were requested and are not done, oldest slot first.
    ///
    /// # Errors
    /// A failure of the history.
    pub fn pending_exits(&self) -> Result<Vec<PendingExit>, HistoryError> {
        let mut exits = Vec::new();
        self.history().visit(HistoryTable::Exits, &[], |key, value| {
            exits.push(pending(key, value)?);
            Ok::<(), HistoryError>(())
        })?;
        exits.sort_unstable();
        Ok(exits)
    }

    /// Removes requests that are done or given up, in one transaction. A newer request of the same validator stays.
    ///
    /// # Errors
    /// A failure of the history. The requests are still held then, and will be seen again.
    pub fn end_exits(&self, exits: &[PendingExit]) -> Result<(), HistoryError> {
        self.history().transact(|transaction| {
            let mut tables = Tables(transaction);
            for exit in exits {
                if tables.exit(&exit.validator)?.is_some_and(|slot| slot <= exit.slot) {
                    tables.remove_exit(&exit.validator)?;
                }
            }
            Ok(())
        })
    }

    /// Removes the requests of validators that were removed from the contract: a request must not carry over to a new registration.
    ///
    /// # Errors
    /// A failure of the history. The requests are still held then.
    pub fn remove_exits(&self, validators: &[PublicKeyBytes]) -> Result<(), HistoryError> {
        self.history().transact(|transaction| {
            let mut tables = Tables(transaction);
            for validator in validators {
                if tables.exit(validator)?.is_some() {
                    tables.remove_exit(validator)?;
                }
            }
            Ok(())
        })
    }

    /// Whether the history holds the request that this exit answers.
    pub(crate) fn check_exit(&self, signer: &Signer, exit: &VoluntaryExit) -> Result<(), Refused> {
        match stored_slot(self.history(), HistoryTable::Exits, &signer.validator.0) {
            Ok(Some(slot)) if self.chain().network.epoch_of(slot) == exit.epoch => Ok(()),
            Ok(_) => Err(Refused::NotRequested),
            Err(error) => {
                tracing::error!(%error, "cannot read the pending exits: no exit is signed");
                Err(Refused::NotRequested)
            }
        }
    }
}

pub(crate) fn pending(key: &[u8], value: &[u8]) -> Result<PendingExit, HistoryError> {
    let validator = PublicKeyBytes::try_from(key).map_err(|_| HistoryError::Layout { table: "exits" })?;
    Ok(PendingExit { slot: read_slot(value, HistoryTable::Exits)?, validator })
}

impl Tables<'_, '_> {
    fn exit(&mut self, validator: &PublicKeyBytes) -> Result<Option<Slot>, HistoryError> {
        self.slot(HistoryTable::Exits, &validator.0)
    }

    fn exits(&mut self) -> Result<Vec<store::Row>, HistoryError> {
        // Keys have 48 bytes, so all are below this bound.
        Ok(self.0.rows_between(HistoryTable::Exits, &[], &[0xff; 49])?)
    }

    fn set_exit(&mut self, exit: &PendingExit) -> Result<(), HistoryError> {
        Ok(self.0.put(HistoryTable::Exits, &exit.validator.0, &exit.slot.get().to_le_bytes())?)
    }

    fn remove_exit(&mut self, validator: &PublicKeyBytes) -> Result<(), HistoryError> {
        Ok(self.0.remove(HistoryTable::Exits, &validator.0)?)
    }
}
