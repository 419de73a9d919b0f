//! The signing pause after a slashing ("brake"). Once a validator is slashed, this node signs no attestation
//! or block for any validator of the same owner, until the node's operator releases the pause.
//!
//! A released pause never applies again. So when rows from a backup or a standby group are merged in,
//! "released" wins. A pause takes effect as soon as it is in memory, even if it cannot be stored yet. The
//! vault does not know the owners of shares, so its caller must check [`Vault::is_owner_paused`].
//!
//! **Bound**: one row for each slashed validator of this operator.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use store::{HistoryDb, HistoryTable};
use types::{Address, PublicKeyBytes};

use crate::error::{HistoryError, Result};
use crate::group::ReplicatedRow;
use crate::history::{SlashingDbTxn, read_rows};
use crate::vault::Vault;

/// Database key prefix of the rows that record a signing pause after a slashing (a "brake"). The rest of the
/// key is the owner's address and the slashed validator's public key. The value is one byte: 0 while the
/// pause applies, 1 once it is released.
const PREFIX: &[u8] = b"brake/";
/// First key byte of the rows that record a signing pause after a slashing, in the etcd database that active
/// and standby nodes share. The owner's address and the slashed validator's public key follow it.
pub(crate) const SHARED: u8 = b'b';

/// A signing pause after a slashing. Because `validator` was slashed, no attestation or block is
/// signed for any validator of `owner` until the node's operator releases the pause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlashingPause {
    /// The owner whose validators may not attest or propose.
    pub owner: Address,
    /// The validator that was slashed.
    pub validator: PublicKeyBytes,
    /// Whether the node's operator has manually ended this pause, so that the slashing no longer blocks
    /// signing.
    pub is_released: bool,
}

impl SlashingPause {
    /// Returns the database key of this pause: `prefix`, then the owner, then the slashed validator.
    fn db_key(&self, prefix: &[u8]) -> Vec<u8> {
        [prefix, self.owner.as_slice(), &self.validator.0[..]].concat()
    }

    /// Decodes a stored signing pause after a slashing. `key_suffix` is the row's key without its
    /// prefix.
    pub(crate) fn decode(key_suffix: &[u8], value: &[u8]) -> Option<Self> {
        let (owner, validator) = key_suffix.split_first_chunk::<20>()?;
        let is_released = match value {
            [0] => false,
            [1] => true,
            _ => return None,
        };
        Some(Self { owner: Address::from(*owner), validator: validator.try_into().ok()?, is_released })
    }

    /// Encodes this pause as a row of the etcd database that an operator's active and standby nodes share.
    pub(crate) fn to_etcd_row(self) -> ReplicatedRow {
        ReplicatedRow { key: self.db_key(&[SHARED]), value: vec![self.is_released.into()] }
    }
}

/// Maps (owner, slashed validator) to whether the signing pause caused by that slashing has been released.
type States = BTreeMap<(Address, PublicKeyBytes), bool>;

/// The in-memory set of signing pauses after slashings, including those not yet written to the
/// database.
#[derive(Default)]
pub(crate) struct SlashingPauses(Mutex<States>);

impl SlashingPauses {
    /// Loads the signing pauses after slashings from the database into memory.
    pub(crate) fn load(db: &HistoryDb) -> Result<Self> {
        let brakes = Self::default();
        brakes.merge(&read_pauses(db)?);
        Ok(brakes)
    }

    /// Adds signing pauses after slashings to the in-memory set. A released pause stays released.
    fn merge(&self, brakes: &[SlashingPause]) {
        let mut states = self.lock();
        for brake in brakes {
            *states.entry((brake.owner, brake.validator)).or_default() |= brake.is_released;
        }
    }

    /// Locks the map. Lock poisoning is ignored: no operation under this lock can leave the map inconsistent.
    fn lock(&self) -> MutexGuard<'_, States> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Reads all signing pauses after slashings from the database, including released ones.
///
/// # Errors
/// The database cannot be read, or has a malformed row.
pub fn read_pauses(db: &HistoryDb) -> Result<Vec<SlashingPause>> {
    read_rows(db, HistoryTable::Binding, PREFIX, |key, value| {
        let brake = key.strip_prefix(PREFIX).and_then(|name| SlashingPause::decode(name, value));
        brake.ok_or(HistoryError::Layout { table: "binding" })
    })
}

impl SlashingDbTxn<'_, '_> {
    /// Stores a signing pause after a slashing if the database lacks it, or has not recorded
    /// its release yet. A stored release is never undone. Returns `true` if the row was written.
    pub(crate) fn merge_pause(&mut self, brake: &SlashingPause) -> Result<bool> {
        let (key, value) = (brake.db_key(PREFIX), vec![u8::from(brake.is_released)]);
        let is_later = self.0.get(HistoryTable::Binding, &key)?.is_none_or(|stored| stored < value);
        if is_later {
            self.0.put(HistoryTable::Binding, &key, &value)?;
        }
        Ok(is_later)
    }
}

impl Vault {
    /// Returns `true` if `owner` is paused: one of its validators was slashed, so none of them may attest
    /// or propose until the node's operator releases the pause. Does no I/O.
    #[must_use]
    pub fn is_owner_paused(&self, owner: Address) -> bool {
        let of_owner = (owner, PublicKeyBytes([0; 48]))..=(owner, PublicKeyBytes([0xff; 48]));
        self.brakes.lock().range(of_owner).any(|(_, is_released)| !is_released)
    }

    /// Returns all signing pauses after slashings, including released ones, sorted by owner and
    /// validator. Does no I/O.
    #[must_use]
    pub fn slashing_pauses(&self) -> Vec<SlashingPause> {
        let states = self.brakes.lock();
        states
            .iter()
            .map(|(&(owner, validator), &is_released)| SlashingPause { owner, validator, is_released })
            .collect()
    }

    /// Pauses attestations and blocks for all validators of `owner`, because `validator`
    /// was slashed. The pause is only in memory until [`Self::save_pauses`] is called. Returns `false` if
    /// this validator's slashing has caused a pause before, even one that was since released.
    pub fn pause_owner(&self, owner: Address, validator: PublicKeyBytes) -> bool {
        let mut states = self.brakes.lock();
        let is_new = !states.contains_key(&(owner, validator));
        states.entry((owner, validator)).or_default();
        is_new
    }

    /// Saves the signing pauses after slashings that so far exist only in memory to the database.
    ///
    /// # Errors
    /// A database failure, or [`HistoryError::Fenced`]. The pauses still apply until the process ends.
    pub fn save_pauses(&self) -> Result<()> {
        let mut unsaved = self.slashing_pauses();
        if !unsaved.is_empty() {
            let stored = read_pauses(&self.history)?;
            unsaved.retain(|brake| !stored.contains(brake));
        }
        self.write_pauses(&unsaved)
    }

    /// Reloads the signing pauses after slashings from the database, to pick up those that other
    /// nodes of the standby group wrote. Call it before this node starts to sign for the group.
    ///
    /// # Errors
    /// The database failed.
    pub fn load_pauses(&self) -> Result<()> {
        read_pauses(&self.history).map(|stored| self.brakes.merge(&stored))
    }

    /// Ends an owner's signing pauses after slashings, and stores the release. Returns the slashed
    /// validators that had caused the pauses.
    ///
    /// # Errors
    /// A database failure, or [`HistoryError::Fenced`]. The pauses then still apply.
    pub fn release_pauses(&self, owner: Address) -> Result<Vec<PublicKeyBytes>> {
        self.release_pauses_if(|brake| brake.owner == owner)
    }

    /// As [`Self::release_pauses`], for the pauses that `is_meant` picks.
    ///
    /// # Errors
    /// The same.
    pub fn release_pauses_if(
        &self,
        is_meant: impl Fn(&SlashingPause) -> bool,
    ) -> Result<Vec<PublicKeyBytes>> {
        let engaged =
            self.slashing_pauses().into_iter().filter(|brake| is_meant(brake) && !brake.is_released);
        let released: Vec<_> = engaged.map(|brake| SlashingPause { is_released: true, ..brake }).collect();
        self.write_pauses(&released)?;
        self.brakes.merge(&released);
        Ok(released.iter().map(|brake| brake.validator).collect())
    }

    /// Writes signing pauses after slashings to the local database, and to the standby group's
    /// shared database if there is one.
    fn write_pauses(&self, brakes: &[SlashingPause]) -> Result<()> {
        if brakes.is_empty() {
            return Ok(());
        }
        SlashingDbTxn::transact(&self.history, |tables| {
            let mut rows = Vec::new();
            for brake in brakes {
                if tables.merge_pause(brake)? {
                    rows.push(brake.to_etcd_row());
                }
            }
            self.fence.as_ref().map_or(Ok(()), |fence| tables.replicate(&**fence, rows))
        })
    }
}
