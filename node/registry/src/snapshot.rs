//! The state of the registry at a block, apart from a running node: to compare it and to hand it on.
//!
//! Operators, validators and owners are in it, which is what the digest covers and what every honest node has alike. Whatever
//! belongs to one operator alone (encrypted shares, signing history) is not.

mod compare;
mod copy;
mod elsewhere;
mod error;
mod file;
mod restore;

use std::fmt;
use std::path::Path;

use execution::BlockRef;
use store::{RegistryDb, RegistryTable};
use types::rules::NetworkRules;
use types::{Address, Root};

use crate::error::RegistryError;
use crate::keeper::UNDO_BLOCKS;
use crate::state::State;
use crate::state::digest::RowsDigest;
use crate::storage::binding;
use crate::storage::db;

pub use compare::{Difference, Differences};
pub use error::SnapshotError;

/// A result whose error is a [`SnapshotError`], unless another is named.
type Result<T, E = SnapshotError> = std::result::Result<T, E>;

/// Which registry a state is of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegistryName {
    /// The network's name.
    pub network: String,
    /// Its chain.
    pub chain_id: u64,
    /// The contract.
    pub contract: Address,
}

impl RegistryName {
    /// That of a network.
    #[must_use]
    pub fn of(rules: &NetworkRules) -> Self {
        Self { network: rules.name.clone(), chain_id: rules.chain_id, contract: rules.contract }
    }

    /// That of a database; `None` when it is bound to none yet.
    fn of_database(db: &RegistryDb) -> Result<Option<Self>, RegistryError> {
        let fact = |name: &[u8]| db.get(RegistryTable::Binding, name);
        let (Some(network), Some(chain), Some(contract)) =
            (fact(binding::NETWORK)?, fact(binding::CHAIN_ID)?, fact(binding::CONTRACT)?)
        else {
            return Ok(None);
        };
        let layout = RegistryError::Layout { table: "binding" };
        let (Ok(network), Ok(chain), Ok(contract)) = (
            String::from_utf8(network),
            <[u8; 8]>::try_from(chain.as_slice()),
            Address::try_from(contract.as_slice()),
        ) else {
            return Err(layout);
        };
        Ok(Some(Self { network, chain_id: u64::from_le_bytes(chain), contract }))
    }
}

impl fmt::Display for RegistryName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { network, chain_id, contract } = self;
        write!(f, "network {network} (chain {chain_id}, contract {contract})")
    }
}

/// The state of the registry at a block.
#[derive(Clone, Debug)]
pub struct Snapshot {
    /// Of which registry.
    pub of: RegistryName,
    /// At the end of this block.
    pub block: u64,
    /// The block's hash; `None` for an earlier block of a data folder, which keeps those of blocks with events only.
    pub block_hash: Option<Root>,
    state: State,
}

impl Snapshot {
    /// Reads the data folder of a node that runs or does not, at the last block it has read, or at one of the 256 before. The folder is
    /// not touched.
    ///
    /// # Errors
    /// [`SnapshotError`]
    pub fn of_data_folder(folder: &Path, block: Option<u64>) -> Result<Self> {
        copy::with(folder, |db| Self::of_database(db, block))
    }

    fn of_database(db: &RegistryDb, block: Option<u64>) -> Result<Self> {
        let of = RegistryName::of_database(db)?.ok_or(SnapshotError::Empty)?;
        let BlockRef { number: newest, hash } = db::load_cursor(db)?.ok_or(SnapshotError::Empty)?;
        let mut state = db::load_state(db)?;
        let wanted = block.unwrap_or(newest);
        if wanted > newest || wanted < newest.saturating_sub(UNDO_BLOCKS) {
            let oldest = newest.saturating_sub(UNDO_BLOCKS);
            return Err(SnapshotError::Block { wanted, oldest, newest });
        }
        let known = db::load_undo_index(db)?;
        for (number, _) in known.range(wanted.saturating_add(1)..).rev() {
            for row in db::load_undo(db, *number)?.rows.iter().rev() {
                let change = db::undoing(&state, row)?;
                state.absorb(&change);
            }
        }
        let block_hash = if wanted == newest { Some(hash) } else { known.get(&wanted).copied() };
        Ok(Self::new(of, wanted, block_hash, state))
    }

    fn new(of: RegistryName, block: u64, block_hash: Option<Root>, mut state: State) -> Self {
        state.shares = Default::default();
        Self { of, block, block_hash, state }
    }

    /// What every honest node has at this block.
    #[must_use]
    pub fn digest(&self) -> Root {
        RowsDigest::of(&self.state).at(self.block)
    }

    /// How many operators are registered.
    #[must_use]
    pub fn operators(&self) -> usize {
        self.state.operators.len()
    }

    /// How many validators are registered.
    #[must_use]
    pub fn validators(&self) -> usize {
        self.state.validators.len()
    }

    /// How many accounts have registered validators, or chosen a fee recipient.
    #[must_use]
    pub fn owners(&self) -> usize {
        self.state.owners.len()
    }
}
