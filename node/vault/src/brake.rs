//! The slashing brake: the owners for whom no attestation or block is to be signed, because one of their validators was slashed.
//!
//! A brake goes from engaged to released and never back, so a backup or the history of a standby group is merged by taking the later state. It holds
//! from the moment at which it is in memory, also while the disk or the group takes no write. The vault knows no owners of shares: its caller asks
//! [`Vault::is_braked`].
//!
//! **Bound**: one row for each validator of this operator that was slashed.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use store::{HistoryDb, HistoryTable};
use types::{Address, PublicKeyBytes};

use crate::error::HistoryError;
use crate::group::SharedRow;
use crate::history::Tables;
use crate::vault::Vault;

/// In the table `binding`, before the owner and the validator. The value is one byte: 1 once it is released.
const PREFIX: &[u8] = b"brake/";
/// The first byte of a shared key, before the same.
pub(crate) const SHARED: u8 = b'b';

/// The brake that one slashing has engaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Brake {
    /// Whose validators it stops.
    pub owner: Address,
    /// The validator that was slashed.
    pub validator: PublicKeyBytes,
    /// A person has released it.
    pub is_released: bool,
}

impl Brake {
    fn key(&self, prefix: &[u8]) -> Vec<u8> {
        [prefix, self.owner.as_slice(), &self.validator.0[..]].concat()
    }

    /// `name` is a key without its prefix.
    pub(crate) fn decode(name: &[u8], value: &[u8]) -> Option<Self> {
        let (owner, validator) = name.split_first_chunk::<20>()?;
        let is_released = match value {
            [0] => false,
            [1] => true,
            _ => return None,
        };
        Some(Self { owner: Address::from(*owner), validator: validator.try_into().ok()?, is_released })
    }

    pub(crate) fn shared(&self) -> SharedRow {
        SharedRow { key: self.key(&[SHARED]), value: vec![self.is_released.into()] }
    }
}

/// Whether each is released.
type States = BTreeMap<(Address, PublicKeyBytes), bool>;

/// The brakes in memory: those of the history, and those that could not be written yet.
#[derive(Default)]
pub(crate) struct Brakes(Mutex<States>);

impl Brakes {
    pub(crate) fn of(db: &HistoryDb) -> Result<Self, HistoryError> {
        let brakes = Self::default();
        brakes.raise(&stored(db)?);
        Ok(brakes)
    }

    fn raise(&self, brakes: &[Brake]) {
        let mut states = self.lock();
        for brake in brakes {
            *states.entry((brake.owner, brake.validator)).or_default() |= brake.is_released;
        }
    }

    // The lock is held for plain map operations that do not panic half-way.
    fn lock(&self) -> MutexGuard<'_, States> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) fn stored(db: &HistoryDb) -> Result<Vec<Brake>, HistoryError> {
    let mut brakes = Vec::new();
    db.visit(HistoryTable::Binding, PREFIX, |key, value| {
        let brake = key.strip_prefix(PREFIX).and_then(|name| Brake::decode(name, value));
        brake.map(|brake| brakes.push(brake)).ok_or(HistoryError::Layout { table: "binding" })
    })?;
    Ok(brakes)
}

impl Tables<'_, '_> {
    /// Stores a brake, unless that state or a later one is there. True if it was not.
    pub(crate) fn raise_brake(&mut self, brake: &Brake) -> Result<bool, HistoryError> {
        let (key, value) = (brake.key(PREFIX), vec![u8::from(brake.is_released)]);
        let is_later = self.0.get(HistoryTable::Binding, &key)?.is_none_or(|stored| stored < value);
        if is_later {
            self.0.put(HistoryTable::Binding, &key, &value)?;
        }
        Ok(is_later)
    }
}

impl Vault {
    /// Whether a brake of this owner is engaged. Does not block.
    #[must_use]
    pub fn is_braked(&self, owner: Address) -> bool {
        let of_owner = (owner, PublicKeyBytes([0; 48]))..=(owner, PublicKeyBytes([0xff; 48]));
        self.brakes.lock().range(of_owner).any(|(_, is_released)| !is_released)
    }

    /// Every brake, by owner and validator. Does not block.
    #[must_use]
    pub fn brakes(&self) -> Vec<Brake> {
        let states = self.brakes.lock();
        states
            .iter()
            .map(|(&(owner, validator), &is_released)| Brake { owner, validator, is_released })
            .collect()
    }

    /// Engages the brake for a slashed validator, in memory: call [`Self::save_brakes`] next. False if it was engaged before, released or not.
    pub fn engage_brake(&self, owner: Address, validator: PublicKeyBytes) -> bool {
        let mut states = self.brakes.lock();
        let is_new = !states.contains_key(&(owner, validator));
        states.entry((owner, validator)).or_default();
        is_new
    }

    /// Writes the brakes that are in memory only, if there are any.
    ///
    /// # Errors
    /// A failure of the history, or [`HistoryError::Fenced`]. They hold all the same, until the process ends.
    pub fn save_brakes(&self) -> Result<(), HistoryError> {
        let mut unsaved = self.brakes();
        if !unsaved.is_empty() {
            let stored = stored(&self.history)?;
            unsaved.retain(|brake| !stored.contains(brake));
        }
        self.write_brakes(&unsaved)
    }

    /// Takes over the brakes that were merged into the history. Call before a machine of a standby group signs.
    ///
    /// # Errors
    /// A failure of the history.
    pub fn load_brakes(&self) -> Result<(), HistoryError> {
        stored(&self.history).map(|stored| self.brakes.raise(&stored))
    }

    /// Releases the engaged brakes of an owner, durably. Returns the validators that had engaged them.
    ///
    /// # Errors
    /// A failure of the history, or [`HistoryError::Fenced`]. They stay engaged then.
    pub fn release_brakes(&self, owner: Address) -> Result<Vec<PublicKeyBytes>, HistoryError> {
        let engaged = self.brakes().into_iter().filter(|brake| brake.owner == owner && !brake.is_released);
        let released: Vec<_> = engaged.map(|brake| Brake { is_released: true, ..brake }).collect();
        self.write_brakes(&released)?;
        self.brakes.raise(&released);
        Ok(released.iter().map(|brake| brake.validator).collect())
    }

    fn write_brakes(&self, brakes: &[Brake]) -> Result<(), HistoryError> {
        if brakes.is_empty() {
            return Ok(());
        }
        self.history.transact(|transaction| {
            let (mut tables, mut rows) = (Tables(transaction), Vec::new());
            for brake in brakes {
                if tables.raise_brake(brake)? {
                    rows.push(brake.shared());
                }
            }
            self.fence.as_ref().map_or(Ok(()), |fence| tables.replicate(&**fence, rows))
        })
    }
}
