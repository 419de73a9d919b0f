//! The signing pause after a slashing ("brake"). Once a validator is slashed, this node signs no attestation
//! or block for any validator of the same owner: until an epoch, or until the node's operator releases the
//! pause. A pause with an end also opens a [watch](crate::watch) on each of the owner's validators.
//!
//! When rows from a backup or a standby group are merged in, the longer pause wins, and "released" wins over
//! all. A pause takes effect as soon as it is in memory, even if it cannot be stored yet. The vault does not
//! know the owners of shares, so its caller must check [`Vault::is_owner_paused`].
//!
//! **Bound**: one row for each slashed validator of this operator.

use std::collections::BTreeMap;

use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use store::{HistoryDb, HistoryTable};
use types::{Address, Epoch, PublicKeyBytes};

use crate::error::{HistoryError, Result};
use crate::group::ReplicatedRow;
use crate::history::{SlashingDbTxn, read_rows};
use crate::vault::Vault;

/// Database key prefix of the rows that record a signing pause after a slashing (a "brake"). The rest of the
/// key is the owner's address and the slashed validator's public key. The value is one byte, 1 once the
/// pause is released and otherwise 0, followed by the epoch of its end if it has one.
const PREFIX: &[u8] = b"brake/";
/// First key byte of the rows that record a signing pause after a slashing, in the etcd database that active
/// and standby nodes share. The owner's address and the slashed validator's public key follow it.
pub(crate) const SHARED: u8 = b'b';

/// A signing pause after a slashing. Because `validator` was slashed, no attestation or block is
/// signed for any validator of `owner`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlashingPause {
    /// The owner whose validators may not attest or propose.
    pub owner: Address,
    /// The validator that was slashed.
    pub validator: PublicKeyBytes,
    /// Whether the node's operator has manually ended this pause, so that the slashing no longer blocks
    /// signing.
    pub is_released: bool,
    /// The first epoch after the pause. `None` if only a release ends it, or has ended it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Epoch>,
}

impl SlashingPause {
    /// Returns `true` if the pause applies in `epoch`.
    #[must_use]
    pub fn holds_in(&self, epoch: Epoch) -> bool {
        !self.is_released && self.until.is_none_or(|until| epoch < until)
    }

    /// Returns `true` if a merge keeps this state of a pause and drops the `other`.
    fn outranks(&self, other: &Self) -> bool {
        let rank = |pause: &Self| (pause.is_released, pause.until.is_none(), pause.until);
        rank(self) > rank(other)
    }

    fn encode(&self) -> Vec<u8> {
        let until = self.until.into_iter().flat_map(|until| until.get().to_le_bytes());
        [u8::from(self.is_released)].into_iter().chain(until).collect()
    }

    /// Returns the database key of this pause: `prefix`, then the owner, then the slashed validator.
    fn db_key(&self, prefix: &[u8]) -> Vec<u8> {
        [prefix, self.owner.as_slice(), &self.validator.0[..]].concat()
    }

    /// Decodes a stored signing pause after a slashing. `key_suffix` is the row's key without its
    /// prefix.
    pub(crate) fn decode(key_suffix: &[u8], value: &[u8]) -> Option<Self> {
        let (owner, validator) = key_suffix.split_first_chunk::<20>()?;
        let (is_released, until) = match value {
            [0] => (false, None),
            [0, until @ ..] => (false, Some(Epoch(u64::from_le_bytes(until.try_into().ok()?)))),
            [1] => (true, None),
            _ => return None,
        };
        Some(Self { owner: Address::from(*owner), validator: validator.try_into().ok()?, is_released, until })
    }

    /// Encodes this pause as a row of the etcd database that an operator's active and standby nodes share.
    pub(crate) fn to_etcd_row(self) -> ReplicatedRow {
        ReplicatedRow { key: self.db_key(&[SHARED]), value: self.encode() }
    }
}

/// The pauses by owner and slashed validator.
type States = BTreeMap<(Address, PublicKeyBytes), SlashingPause>;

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
            let state = states.entry((brake.owner, brake.validator)).or_insert(*brake);
            if brake.outranks(state) {
                *state = *brake;
            }
        }
    }

    /// Returns an owner's pauses.
    pub(crate) fn of_owner(&self, owner: Address) -> Vec<SlashingPause> {
        let keys = (owner, PublicKeyBytes([0; 48]))..=(owner, PublicKeyBytes([0xff; 48]));
        self.lock().range(keys).map(|(_, pause)| *pause).collect()
    }

    fn lock(&self) -> MutexGuard<'_, States> {
        self.0.lock()
    }
}

/// Reads all signing pauses after slashings from the database, including released ones.
///
/// # Errors
/// The database cannot be read, or has a malformed row.
pub fn read_pauses(db: &HistoryDb) -> Result<Vec<SlashingPause>> {
    read_rows(db, HistoryTable::Binding, PREFIX, decode_row)
}

fn decode_row(key: &[u8], value: &[u8]) -> Result<SlashingPause> {
    let brake = key.strip_prefix(PREFIX).and_then(|name| SlashingPause::decode(name, value));
    brake.ok_or(HistoryError::Layout { table: "binding" })
}

impl SlashingDbTxn<'_, '_> {
    /// Stores a signing pause after a slashing, unless the stored one is as long or released. Returns `true`
    /// if the row was written.
    pub(crate) fn merge_pause(&mut self, brake: &SlashingPause) -> Result<bool> {
        let key = brake.db_key(PREFIX);
        let stored = self.0.get(HistoryTable::Binding, &key)?.map(|value| decode_row(&key, &value));
        let is_later = stored.transpose()?.is_none_or(|stored| brake.outranks(&stored));
        if is_later {
            self.0.put(HistoryTable::Binding, &key, &brake.encode())?;
        }
        Ok(is_later)
    }
}

impl Vault {
    /// Returns `true` if no validator of `owner` may attest or propose in `epoch`, because one of them was
    /// slashed. Does no I/O.
    #[must_use]
    pub fn is_owner_paused(&self, owner: Address, epoch: Epoch) -> bool {
        self.brakes.of_owner(owner).iter().any(|pause| pause.holds_in(epoch))
    }

    /// Returns all signing pauses after slashings, including released ones, sorted by owner and
    /// validator. Does no I/O.
    #[must_use]
    pub fn slashing_pauses(&self) -> Vec<SlashingPause> {
        self.brakes.lock().values().copied().collect()
    }

    /// Pauses attestations and blocks for all validators of `owner`, because `validator` was slashed: before
    /// the epoch `until`, or else until a release. The pause is only in memory until [`Self::save_pauses`] is
    /// called. Returns `false` if this validator's slashing has caused a pause before, even one that is over.
    pub fn pause_owner(&self, owner: Address, validator: PublicKeyBytes, until: Option<Epoch>) -> bool {
        let mut states = self.brakes.lock();
        let is_new = !states.contains_key(&(owner, validator));
        states.entry((owner, validator)).or_insert(SlashingPause {
            owner,
            validator,
            is_released: false,
            until,
        });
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

    /// Reloads the signing pauses after slashings and the watches from the database, to pick up those that
    /// other nodes of the standby group wrote. Call it before this node starts to sign for the group.
    ///
    /// # Errors
    /// The database failed.
    pub fn load_pauses_and_watches(&self) -> Result<()> {
        self.brakes.merge(&read_pauses(&self.history)?);
        self.watches.reload(&self.history)
    }

    /// Ends those of an owner's signing pauses that wait for a release, and stores that. Returns the slashed
    /// validators that had caused the pauses.
    ///
    /// # Errors
    /// A database failure, or [`HistoryError::Fenced`]. The pauses then still apply.
    pub fn release_pauses(&self, owner: Address) -> Result<Vec<PublicKeyBytes>> {
        self.release_pauses_if(|brake| brake.owner == owner && brake.until.is_none())
    }

    /// As [`Self::release_pauses`], for the pauses that `is_meant` picks. One with an end takes its watches
    /// with it.
    ///
    /// # Errors
    /// The same.
    pub fn release_pauses_if(
        &self,
        is_meant: impl Fn(&SlashingPause) -> bool,
    ) -> Result<Vec<PublicKeyBytes>> {
        let engaged =
            self.slashing_pauses().into_iter().filter(|brake| is_meant(brake) && !brake.is_released);
        let released: Vec<_> =
            engaged.map(|brake| SlashingPause { is_released: true, until: None, ..brake }).collect();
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
