//! The slashing brake: once a validator is slashed, no attestation or block is signed for any validator of
//! the same owner until the operator releases the brake.
//!
//! A brake goes from engaged to released and never back, so merging a backup or a standby group's rows keeps
//! the later state. A brake takes effect as soon as it is in memory, even while the disk or the group accepts
//! no writes. The vault does not know the owners of shares, so its caller must check [`Vault::is_braked`].
//!
//! **Bound**: one row for each slashed validator of this operator.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use store::{HistoryDb, HistoryTable};
use types::{Address, PublicKeyBytes};

use crate::error::HistoryError;
use crate::group::SharedRow;
use crate::history::{Tables, read_rows};
use crate::vault::Vault;

/// Key prefix in the table `binding`, followed by the owner and the validator. The value is one byte: 0 for
/// engaged, 1 for released.
const PREFIX: &[u8] = b"brake/";
/// Key prefix in a standby group's shared database, followed by the owner and the validator.
pub(crate) const SHARED: u8 = b'b';

/// A slashing brake: because `validator` was slashed, no attestation or block is signed for any validator of
/// `owner` until the brake is released.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Brake {
    /// The owner whose validators are stopped.
    pub owner: Address,
    /// The validator that was slashed.
    pub validator: PublicKeyBytes,
    /// Whether the operator has released the brake by hand.
    pub is_released: bool,
}

impl Brake {
    /// Returns the slashing brake's database key: `prefix`, owner, validator.
    fn key(&self, prefix: &[u8]) -> Vec<u8> {
        [prefix, self.owner.as_slice(), &self.validator.0[..]].concat()
    }

    /// Decodes a stored slashing brake. `name` is the row's key without its prefix.
    pub(crate) fn decode(name: &[u8], value: &[u8]) -> Option<Self> {
        let (owner, validator) = name.split_first_chunk::<20>()?;
        let is_released = match value {
            [0] => false,
            [1] => true,
            _ => return None,
        };
        Some(Self { owner: Address::from(*owner), validator: validator.try_into().ok()?, is_released })
    }

    /// Encodes the slashing brake as a row of a standby group's shared database.
    pub(crate) fn to_shared_row(&self) -> SharedRow {
        SharedRow { key: self.key(&[SHARED]), value: vec![self.is_released.into()] }
    }
}

/// Maps (owner, slashed validator) to whether that slashing brake is released.
type States = BTreeMap<(Address, PublicKeyBytes), bool>;

/// All slashing brakes in memory, including those that are not written to the database yet.
#[derive(Default)]
pub(crate) struct Brakes(Mutex<States>);

impl Brakes {
    /// Loads the slashing brakes from the database.
    pub(crate) fn load(db: &HistoryDb) -> Result<Self, HistoryError> {
        let brakes = Self::default();
        brakes.merge(&read_brakes(db)?);
        Ok(brakes)
    }

    /// Merges slashing brakes into memory. A released brake stays released.
    fn merge(&self, brakes: &[Brake]) {
        let mut states = self.lock();
        for brake in brakes {
            *states.entry((brake.owner, brake.validator)).or_default() |= brake.is_released;
        }
    }

    // Poisoning is ignored: no operation under this lock can leave the map inconsistent.
    fn lock(&self) -> MutexGuard<'_, States> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Reads all slashing brakes from the database.
pub(crate) fn read_brakes(db: &HistoryDb) -> Result<Vec<Brake>, HistoryError> {
    read_rows(db, HistoryTable::Binding, PREFIX, |key, value| {
        let brake = key.strip_prefix(PREFIX).and_then(|name| Brake::decode(name, value));
        brake.ok_or(HistoryError::Layout { table: "binding" })
    })
}

impl Tables<'_, '_> {
    /// Stores a slashing brake, unless it is stored already in the same state or as released. Returns `true`
    /// if it was written.
    pub(crate) fn merge_brake(&mut self, brake: &Brake) -> Result<bool, HistoryError> {
        let (key, value) = (brake.key(PREFIX), vec![u8::from(brake.is_released)]);
        let is_later = self.0.get(HistoryTable::Binding, &key)?.is_none_or(|stored| stored < value);
        if is_later {
            self.0.put(HistoryTable::Binding, &key, &value)?;
        }
        Ok(is_later)
    }
}

impl Vault {
    /// Returns `true` if a slashing brake stops this owner's validators. Does no I/O.
    #[must_use]
    pub fn is_braked(&self, owner: Address) -> bool {
        let of_owner = (owner, PublicKeyBytes([0; 48]))..=(owner, PublicKeyBytes([0xff; 48]));
        self.brakes.lock().range(of_owner).any(|(_, is_released)| !is_released)
    }

    /// Returns all slashing brakes, sorted by owner and validator. Does no I/O.
    #[must_use]
    pub fn brakes(&self) -> Vec<Brake> {
        let states = self.brakes.lock();
        states
            .iter()
            .map(|(&(owner, validator), &is_released)| Brake { owner, validator, is_released })
            .collect()
    }

    /// Engages the slashing brake for a slashed validator, in memory only: call [`Self::save_brakes`] next.
    /// Returns `false` if this validator already has a brake, engaged or released.
    pub fn engage_brake(&self, owner: Address, validator: PublicKeyBytes) -> bool {
        let mut states = self.brakes.lock();
        let is_new = !states.contains_key(&(owner, validator));
        states.entry((owner, validator)).or_default();
        is_new
    }

    /// Writes the slashing brakes that exist only in memory to the database.
    ///
    /// # Errors
    /// A database failure, or [`HistoryError::Fenced`]. The brakes still apply until the process ends.
    pub fn save_brakes(&self) -> Result<(), HistoryError> {
        let mut unsaved = self.brakes();
        if !unsaved.is_empty() {
            let stored = read_brakes(&self.history)?;
            unsaved.retain(|brake| !stored.contains(brake));
        }
        self.write_brakes(&unsaved)
    }

    /// Loads the slashing brakes that were merged into the database from a standby group. Call it before this
    /// member of the group signs.
    ///
    /// # Errors
    /// The database failed.
    pub fn load_brakes(&self) -> Result<(), HistoryError> {
        read_brakes(&self.history).map(|stored| self.brakes.merge(&stored))
    }

    /// Releases an owner's engaged slashing brakes and stores that. Returns the slashed validators that had
    /// caused them.
    ///
    /// # Errors
    /// A database failure, or [`HistoryError::Fenced`]. The brakes stay engaged then.
    pub fn release_brakes(&self, owner: Address) -> Result<Vec<PublicKeyBytes>, HistoryError> {
        let engaged = self.brakes().into_iter().filter(|brake| brake.owner == owner && !brake.is_released);
        let released: Vec<_> = engaged.map(|brake| Brake { is_released: true, ..brake }).collect();
        self.write_brakes(&released)?;
        self.brakes.merge(&released);
        Ok(released.iter().map(|brake| brake.validator).collect())
    }

    /// Writes slashing brakes to the database, and to the standby group's shared database if there is one.
    fn write_brakes(&self, brakes: &[Brake]) -> Result<(), HistoryError> {
        if brakes.is_empty() {
            return Ok(());
        }
        Tables::transact(&self.history, |tables| {
            let mut rows = Vec::new();
            for brake in brakes {
                if tables.merge_brake(brake)? {
                    rows.push(brake.to_shared_row());
                }
            }
            self.fence.as_ref().map_or(Ok(()), |fence| tables.replicate(&**fence, rows))
        })
    }
}
